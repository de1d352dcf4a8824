/* Work costs what it changes, not what is stored: sim_costs [FIRST_SEED [SEEDS [STORY]]]. */
#include "stories.h"

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        STORY(deletions_cost_the_same_with_more_objects, 3, 1),
        STORY(deletions_cost_the_same_with_16_ranges, 3, 1),
        STORY(deletions_cost_the_same_with_256_ranges, 3, 1),
        STORY(idling_costs_the_same_with_more_blocks, 3, 1),
        STORY(a_single_host_idles_as_cheaply_with_more_blocks, 1, 1),
        STORY(a_full_search_costs_the_same_with_more_ranges, 3, 1),
        STORY(an_orphan_goes_when_its_lease_has_closed, 3, 1),
        STORY(an_orphan_is_found_again_after_a_crash, 3, 1),
        STORY(a_partitioned_drive_catches_up, 3, 1),
        STORY(a_shared_block_is_freed_as_promptly_as_others, 3, 1),
        STORY(idle_writes_are_the_same_with_16_ranges, 3, 1),
        STORY(idle_writes_are_the_same_with_256_ranges, 3, 1),
        STORY(idle_writes_are_the_same_with_more_objects, 3, 1),
        STORY(the_root_does_no_work_for_keys_of_other_ranges, 6, 1),
        STORY(the_root_is_not_asked_about_each_range, 3, 1),
        STORY(only_busy_hosts_hold_bucket_leases, 3, 1),
        STORY(no_bucket_lease_is_granted_during_an_upgrade, 3, 1),
        STORY(a_bucket_change_revokes_leases_in_a_round_trip, 3, 1),
        STORY(a_bucket_change_outwaits_an_unreachable_holder, 3, 1),
        STORY(a_new_leader_outwaits_the_leases_of_its_predecessor, 3, 1),
        STORY(leases_return_after_the_proposer_of_a_change_has_crashed, 3, 1),
        STORY(commit_notices_ride_on_other_messages, 4, 1),
        STORY(expiring_costs_the_same_with_more_objects, 3, 1),
        STORY(expiring_costs_the_same_with_8_ranges, 3, 1),
        STORY(expiring_costs_the_same_with_256_ranges, 3, 1),
        STORY(rules_that_are_not_due_read_no_objects, 1, 1),
        STORY(expiring_keeps_up_with_32_connections, 3, 1),
        STORY(deleting_the_rules_stops_a_pass, 3, 1),
        STORY(the_versions_of_one_key_expire_in_one_pass, 3, 1),
        STORY(a_pass_completes_on_a_host_that_keeps_restarting, 1, 1),
        STORY(a_slow_writer_leaves_few_packs, 3, 1),
        STORY(empty_event_queues_cost_nothing, 3, 1),
        STORY(updating_a_target_repeats_no_confirmed_event, 1, 1),
        STORY(requests_cost_the_same_with_more_objects, 3, 1),
        STORY(requests_cost_the_same_with_16_ranges, 3, 1),
        STORY(requests_cost_the_same_with_256_ranges, 3, 1),
        STORY(only_the_coordinator_asks_the_ranges_for_the_audit, 3, 1),
        STORY(an_idle_minute_costs_the_same_with_more_objects, 3, 1),
        STORY(an_idle_host_costs_the_same_with_more_hosts, 16, 1),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
