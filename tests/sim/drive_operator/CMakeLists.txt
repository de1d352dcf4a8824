add_executable(sim_drive_operator bays.c operator.c oracle.c)
set_target_properties(sim_drive_operator PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_link_libraries(sim_drive_operator PRIVATE sim_support PkgConfig::JANSSON)

shale_sim_test(drive_operator_0 check sim_drive_operator --seeds 8 --base 1)
shale_sim_test(drive_operator full sim_drive_operator --seeds 200 --base 9)
# One of three missing drives returns after a start with --accept-loss.
shale_sim_test(drive_operator_return check sim_drive_operator --seeds 1 --base 52070)
