# Random disasters under the oracle for recoveries. Longer runs: ./dev full sim-recovery.
add_executable(sim_disaster main.c activity.c damage.c evidence.c history.c operator.c oracle.c
               run.c ../sim_admin_call.c ../sim_encryption.c ../sim_request.c ../sim_seeds.c
               ../sim_segment.c ../sim_story.c)
set_target_properties(sim_disaster PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_include_directories(sim_disaster PRIVATE ..)
target_link_libraries(sim_disaster PRIVATE node_admin node cluster gateway s3 meta storaged
                      meta_format storaged_format kv runtime_sim base)
shale_see_private(sim_disaster runtime_sim)

shale_sim_test(disaster_0 "quick;full" sim_disaster --seeds 4 --base 1)
shale_sim_test(disaster_1 full sim_disaster --seeds 4 --base 5)
