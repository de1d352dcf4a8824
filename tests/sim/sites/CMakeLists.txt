# Replication between two simulated clusters. Longer runs: ./dev soak sim-sites.
add_library(sim_two_sites STATIC EXCLUDE_FROM_ALL clients.c contents.c faults.c history.c
            inventory.c network.c operator.c oracle.c pair.c rename_round.c renames.c run.c
            drill.c readers.c s3_calls.c secrets.c sim_site.c site_ending.c snapshots.c)
target_link_libraries(sim_two_sites PUBLIC sim_support node_admin s3_remote)
add_executable(sim_sites main.c)
add_executable(sim_site_access site_access.c)
add_executable(sim_site_loss site_loss.c)
add_executable(sim_site_points ledger.c points.c site_points.c survey.c writers.c)
add_executable(sim_site_cancel ledger.c points.c site_cancel.c survey.c writers.c)
foreach(program sim_sites sim_site_access sim_site_loss sim_site_points sim_site_cancel)
    set_target_properties(${program} PROPERTIES
                          RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
    target_link_libraries(${program} PRIVATE sim_two_sites)
endforeach()

shale_sim_test(sites_0 test sim_sites --seeds 1 --base 4)
shale_sim_test(sites_1 check sim_sites --seeds 6 --base 5)
shale_sim_test(sites_2 check sim_sites --seeds 1 --base 86100) # a write during the first pass
# The task takes over from the command that promotes, while requests to the peer hang.
shale_sim_test(sites_3 check sim_sites --seeds 1 --base 492190032)
shale_sim_test(site_access_0 test sim_site_access --seeds 1 --base 2)
shale_sim_test(site_access_1 check sim_site_access --seeds 8 --base 3)
shale_sim_test(site_loss_0 test sim_site_loss --seeds 1 --base 1)
shale_sim_test(site_loss_1 check sim_site_loss --seeds 8 --base 2)
# The promotion comes while the standby is creating a bucket.
shale_sim_test(site_loss_2 check sim_site_loss --seeds 1 --base 492190006)
shale_sim_test(site_cancel_0 test sim_site_cancel --seeds 1 --base 2)
shale_sim_test(site_cancel_1 check sim_site_cancel --seeds 4 --base 5)
shale_sim_test(site_points_0 test sim_site_points --seeds 1 --base 2)
shale_sim_test(site_points_1 check sim_site_points --seeds 4 --base 5)
# The promoted site has a bucket that the primary had deleted before the link had seen it.
shale_sim_test(site_points_2 check sim_site_points --seeds 1 --base 863395)
shale_sim_test(site_cancel_copy_races_promotion full sim_site_cancel --seeds 1 --base 20271288)
shale_sim_test(site_cancel_discard_races_promotion full sim_site_cancel --seeds 1 --base 20285109)
