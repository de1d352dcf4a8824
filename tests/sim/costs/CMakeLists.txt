# Stories that count messages, reads and written bytes (cost.h). All are in one program.
add_executable(sim_costs
               main.c
               collection.c
               buckets.c
               cost.c
               downloads.c
               drives.c
               idle.c
               lifecycle.c
               rebuilds.c
               requests.c
               round_trips.c
               saturation.c
               status.c
               transfers.c
               uploads.c)
set_target_properties(sim_costs PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_link_libraries(sim_costs PRIVATE sim_support)

shale_sim_test(costs_requests_objects check sim_costs 1 1 requests_cost_the_same_with_more)
shale_sim_test(costs_requests_16 check sim_costs 1 1 requests_cost_the_same_with_16)
shale_sim_test(costs_requests_256 full sim_costs 1 1 requests_cost_the_same_with_256)
shale_sim_test(download_local check sim_costs 1 1 a_download_fetches)
shale_sim_test(download_round_trips check sim_costs 1 1 a_large_download_waits)
shale_sim_test(download_seeks check sim_costs 1 1 cold_downloads)
shale_sim_test(download_stalled check sim_costs 1 1 a_client_that_stalls)
shale_sim_test(download_abandoned check sim_costs 1 1 a_long_download_earns_its_window)
shale_sim_test(download_bad_drive full sim_costs 1 1 a_download_soon)
shale_sim_test(download_copy full sim_costs 1 3 a_large_copy)
shale_sim_test(queued_link check sim_costs 1 1 a_queue_on_one_link)
shale_sim_test(small_beside_large check sim_costs 1 1 small_requests_pass)
shale_sim_test(saturated_100_mbit full sim_costs 1 2 links_of_100_mbit)
shale_sim_test(saturated_10_mbit full sim_costs 1 3 links_of_10_mbit)
shale_sim_test(download_slow check sim_costs 1 1 a_download_does_not_wait)
shale_sim_test(download_corrupt check sim_costs 1 4 a_download_replaces)
shale_sim_test(costs_audit check sim_costs 1 1 only_the_coordinator_asks)
shale_sim_test(costs_idle_objects full sim_costs 1 1 idle_minute_costs_the_same_with_more_objects)
shale_sim_test(costs_idle_hosts full sim_costs 1 1 an_idle_host_costs_the_same_with_more_hosts)
shale_sim_test(costs_deletions_objects check sim_costs 1 1 deletions_cost_the_same_with_more)
shale_sim_test(costs_deletions_16 check sim_costs 1 1 deletions_cost_the_same_with_16)
shale_sim_test(costs_deletions_256 full sim_costs 1 1 deletions_cost_the_same_with_256)
shale_sim_test(costs_idle_blocks full sim_costs 1 1 idling_costs_the_same_with_more_blocks)
shale_sim_test(costs_idle_blocks_alone check sim_costs 1 1 a_single_host_idles)
shale_sim_test(costs_full_search check sim_costs 1 1 a_full_search)
shale_sim_test(costs_start check sim_costs 1 1 a_start_touches)
shale_sim_test(ssds_latency check sim_costs 1 1 small_puts_wait_for_no)
shale_sim_test(ssds_failure check sim_costs 1 2 ssds_may_fail)
shale_sim_test(ssds_migration full sim_costs 1 3 ssds_come_and_go)
shale_sim_test(leaks_orphan check sim_costs 1 1 an_orphan)
shale_sim_test(leaks_partition check sim_costs 1 1 a_partitioned_drive)
shale_sim_test(leaks_shared check sim_costs 1 1 a_shared_block)
shale_sim_test(costs_idle_ranges check sim_costs 1 1 idle_writes_are_the_same_with_16)
shale_sim_test(costs_idle_ranges_256 full sim_costs 1 1 idle_writes_are_the_same_with_256)
shale_sim_test(costs_drive_sleep check sim_costs 1 1 drives_that_may_sleep)
shale_sim_test(costs_idle_writes check sim_costs 1 1 idle_writes_are_the_same_with_more)

foreach(story distant_hosts_rebuild_large_objects_quickly
        distant_hosts_rebuild_small_objects_quickly)
    shale_sim_test(costs_${story} full sim_costs 1 1 ${story})
endforeach()
foreach(story a_rebuild_reads_and_writes_in_long_runs
        small_objects_are_rebuilt_in_batches
        moves_and_reencoding_work_in_batches
        the_scrub_reads_in_long_runs
        the_time_remaining_ignores_the_wait_for_a_new_drive
        a_raised_share_speeds_up_a_running_rebuild
        a_second_failure_puts_the_least_protected_blocks_first)
    shale_sim_test(costs_${story} check sim_costs 1 1 ${story})
endforeach()

shale_sim_test(bucket_revocation test sim_costs 1 1 a_bucket_change_revokes)
foreach(story the_root_does_no_work only_busy_hosts a_bucket_change_outwaits
        a_new_leader_outwaits leases_return commit_notices)
    shale_sim_test(${story} check sim_costs 1 1 ${story})
endforeach()
foreach(story a_large_upload_waits_for_few_round_trips
        a_lone_upload_is_written_in_long_runs
        a_cluster_writes_an_upload_in_long_runs
        small_uploads_share_their_flushes
        uploads_avoid_a_slow_drive_of_one_host
        a_slow_drive_that_the_profile_needs_is_used)
    shale_sim_test(costs_${story} check sim_costs 1 1 ${story})
endforeach()
foreach(story uploads_avoid_a_slow_drive_of_four_hosts
        uploads_avoid_a_slow_drive_of_eight_hosts
        large_uploads_avoid_a_slow_drive
        busy_or_distant_drives_are_not_slow)
    shale_sim_test(costs_${story} full sim_costs 1 1 ${story})
endforeach()
shale_sim_test(range_leases full sim_costs 1 1 the_root_is_not_asked)
foreach(story expiring_costs_the_same_with_more_objects
        expiring_costs_the_same_with_8_ranges
        rules_that_are_not_due_read_no_objects
        expiring_keeps_up_with_32_connections
        deleting_the_rules_stops_a_pass
        the_versions_of_one_key_expire_in_one_pass
        a_pass_completes_on_a_host_that_keeps_restarting
        small_requests_take_few_round_trips
        multipart_requests_take_few_round_trips
        deleting_1000_keys_takes_ten_round_trips
        a_slow_writer_leaves_few_packs
        empty_event_queues_cost_nothing
        updating_a_target_repeats_no_confirmed_event)
    shale_sim_test(costs_${story} check sim_costs 1 1 ${story})
endforeach()
shale_sim_test(costs_expiring_256_ranges full sim_costs 1 1 expiring_costs_the_same_with_256_ranges)
