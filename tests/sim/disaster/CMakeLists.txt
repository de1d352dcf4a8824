# Random disasters under the oracle for recoveries. Longer runs: ./dev soak sim-recovery.
add_executable(sim_disaster main.c activity.c damage.c evidence.c history.c operator.c oracle.c
               run.c)
set_target_properties(sim_disaster PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_link_libraries(sim_disaster PRIVATE sim_support node_admin meta_format storaged_format)
shale_see_private(sim_disaster runtime_sim)

shale_sim_test(disaster_0 check sim_disaster --seeds 4 --base 1)
shale_sim_test(disaster_1 full sim_disaster --seeds 4 --base 5)
shale_sim_test(disaster_hold_in_recovered_range full sim_disaster --seeds 1 --base 9910064)
shale_sim_test(disaster_leases_of_a_lost_host full sim_disaster --seeds 1 --base 20270214)
