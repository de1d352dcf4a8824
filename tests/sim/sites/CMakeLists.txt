# Replication between two simulated clusters. Longer runs: ./dev full sim-sites.
add_executable(sim_sites main.c clients.c faults.c history.c inventory.c network.c operator.c
               oracle.c pair.c rename_round.c renames.c run.c s3_calls.c sim_site.c snapshots.c)
set_target_properties(sim_sites PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_link_libraries(sim_sites PRIVATE sim_support node_admin s3_remote)

shale_sim_test(sites_0 quick sim_sites --seeds 1 --base 4)
shale_sim_test(sites_1 "quick;full" sim_sites --seeds 6 --base 5)
