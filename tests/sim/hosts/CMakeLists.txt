# An operator follows the guides, or makes mistakes. Longer runs: ./dev soak sim-recovery.
add_executable(sim_hosts main.c mistakes.c oracle.c procedures.c run.c)
set_target_properties(sim_hosts PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_link_libraries(sim_hosts PRIVATE sim_support meta_register raft PkgConfig::JANSSON)
target_link_options(sim_hosts PRIVATE LINKER:--wrap=raft_message_encode,--wrap=acceptor_store_serve)

shale_sim_test(hosts_0 check sim_hosts --seeds 12 --base 1)
shale_sim_test(hosts_1 check sim_hosts --seeds 12 --base 13)
shale_sim_test(hosts_discarded_replacements full sim_hosts --seeds 1 --base 9100134)
# A replaced machine resumes after its replacement was removed.
shale_sim_test(hosts_removed_replacement check sim_hosts --seeds 1 --base 31)
