# One component is sick, and the status must name it. Longer runs: ./dev soak sim-diagnosis.
add_executable(sim_diagnosis clients.c faults.c main.c named_task.c oracle.c)
set_target_properties(sim_diagnosis PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_link_libraries(sim_diagnosis PRIVATE sim_support PkgConfig::JANSSON)

shale_sim_test(diagnosis_0 check sim_diagnosis --seeds 18 --base 1)
shale_sim_test(diagnosis_saturated_leader check sim_diagnosis --seeds 1 --base 7349)
shale_sim_test(diagnosis_lossy_leader full sim_diagnosis --seeds 1 --base 7330)
shale_sim_test(diagnosis_transfers_on_lossy_link full sim_diagnosis --seeds 1 --base 76)
shale_sim_test(diagnosis_deletion_after_repair full sim_diagnosis --seeds 1 --base 9920242)
shale_sim_test(diagnosis_all_slow full sim_diagnosis --seeds 1 --base 87300248)
shale_sim_test(diagnosis_stuck_response full sim_diagnosis --seeds 1 --base 770200113)
shale_sim_test(diagnosis_deaf_successor full sim_diagnosis --seeds 1 --base 770200166)
