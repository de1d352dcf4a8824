/* The stories of sim_costs, by the file that has them. */
#pragma once
#include "sim_story.h"

/* rebuilds.c */
void large_drives(struct host *host, struct node_options *options);
void sleeping_drives(struct host *host, struct node_options *options);
void small_batches(struct host *host, struct node_options *options);
void a_rebuild_reads_and_writes_in_long_runs(struct world *world);
void small_objects_are_rebuilt_in_batches(struct world *world);
void distant_hosts_rebuild_large_objects_quickly(struct world *world);
void distant_hosts_rebuild_small_objects_quickly(struct world *world);
void moves_and_reencoding_work_in_batches(struct world *world);
void the_scrub_reads_in_long_runs(struct world *world);
void the_time_remaining_ignores_the_wait_for_a_new_drive(struct world *world);
void a_raised_share_speeds_up_a_running_rebuild(struct world *world);
void a_second_failure_puts_the_least_protected_blocks_first(struct world *world);

/* collection.c */
void deletions_cost_the_same_with_more_objects(struct world *world);
void deletions_cost_the_same_with_16_ranges(struct world *world);
void deletions_cost_the_same_with_256_ranges(struct world *world);
void idling_costs_the_same_with_more_blocks(struct world *world);
void a_single_host_idles_as_cheaply_with_more_blocks(struct world *world);
void a_full_search_costs_the_same_with_more_ranges(struct world *world);
void an_orphan_goes_when_its_lease_has_closed(struct world *world);
void an_orphan_is_found_again_after_a_crash(struct world *world);
void an_orphan_goes_when_its_dead_writer_returns(struct world *world);
void a_partitioned_drive_catches_up(struct world *world);
void a_shared_block_is_freed_as_promptly_as_others(struct world *world);

/* downloads.c */
void a_large_download_waits_for_few_round_trips(struct world *world);
void a_large_copy_waits_little_longer_than_an_upload(struct world *world);
void a_download_soon_avoids_a_bad_drive(struct world *world);
void cold_downloads_read_long_runs(struct world *world);
void a_client_that_stalls_or_leaves_loses_its_window(struct world *world);
void a_long_download_earns_its_window(struct world *world);

/* drives.c */
void a_start_touches_no_sealed_segment(struct world *world);
void ssds_come_and_go_on_a_host(struct world *world);
void ssds_come_and_go_in_a_cluster(struct world *world);
void ssds_may_fail_as_the_status_says(struct world *world);
void small_puts_wait_for_no_hard_disk(struct world *world);

/* idle.c */
void idle_writes_are_the_same_with_16_ranges(struct world *world);
void idle_writes_are_the_same_with_256_ranges(struct world *world);
void idle_writes_are_the_same_with_more_objects(struct world *world);
void drives_that_may_sleep_are_left_alone(struct world *world);

/* buckets.c */
void the_root_does_no_work_for_keys_of_other_ranges(struct world *world);
void the_root_is_not_asked_about_each_range(struct world *world);
void only_busy_hosts_hold_bucket_leases(struct world *world);
void a_bucket_change_revokes_leases_in_a_round_trip(struct world *world);
void a_bucket_change_outwaits_an_unreachable_holder(struct world *world);
void a_new_leader_outwaits_the_leases_of_its_predecessor(struct world *world);
void leases_return_after_the_proposer_of_a_change_has_crashed(struct world *world);
void commit_notices_ride_on_other_messages(struct world *world);

/* lifecycle.c */
void expiring_costs_the_same_with_more_objects(struct world *world);
void expiring_costs_the_same_with_8_ranges(struct world *world);
void expiring_costs_the_same_with_256_ranges(struct world *world);
void rules_that_are_not_due_read_no_objects(struct world *world);
void expiring_keeps_up_with_32_connections(struct world *world);
void deleting_the_rules_stops_a_pass(struct world *world);
void the_versions_of_one_key_expire_in_one_pass(struct world *world);
void a_pass_completes_on_a_host_that_keeps_restarting(struct world *world);
void a_slow_writer_leaves_few_packs(struct world *world);
void empty_event_queues_cost_nothing(struct world *world);
void updating_a_target_repeats_no_confirmed_event(struct world *world);

/* requests.c */
void requests_cost_the_same_with_more_objects(struct world *world);
void requests_cost_the_same_with_16_ranges(struct world *world);
void requests_cost_the_same_with_256_ranges(struct world *world);

/* round_trips.c */
void small_requests_take_few_round_trips(struct world *world);
void multipart_requests_take_few_round_trips(struct world *world);
void deleting_1000_keys_takes_ten_round_trips(struct world *world);

/* saturation.c */
void a_queue_on_one_link_makes_no_drive_slow(struct world *world);
void links_of_100_mbit_are_only_slow(struct world *world);
void links_of_10_mbit_are_only_slow(struct world *world);
void small_requests_pass_large_transfers(struct world *world);

/* status.c */
void only_the_coordinator_asks_the_ranges_for_the_audit(struct world *world);
void an_idle_minute_costs_the_same_with_more_objects(struct world *world);
void an_idle_host_costs_the_same_with_more_hosts(struct world *world);

/* uploads.c */
void a_large_upload_waits_for_few_round_trips(struct world *world);
void a_lone_upload_is_written_in_long_runs(struct world *world);
void a_cluster_writes_an_upload_in_long_runs(struct world *world);
void small_uploads_share_their_flushes(struct world *world);
void uploads_avoid_a_slow_drive_of_one_host(struct world *world);
void uploads_avoid_a_slow_drive_of_four_hosts(struct world *world);
void uploads_avoid_a_slow_drive_of_eight_hosts(struct world *world);
void large_uploads_avoid_a_slow_drive(struct world *world);
void a_slow_drive_that_the_profile_needs_is_used(struct world *world);
void busy_or_distant_drives_are_not_slow(struct world *world);

/* transfers.c */
void a_download_fetches_only_what_its_host_lacks(struct world *world);
void a_download_does_not_wait_for_a_slow_local_shard(struct world *world);
void a_download_replaces_a_corrupt_local_shard(struct world *world);
