/* The policy, the planner and the estimates with fast drives. The model checks every job against
 * I57 and I642, and every plan against I58. */
#include "model.h"
#include "seeds.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define DISK_BYTES (1024 * GIB)
#define SSD_BYTES (16 * GIB)
enum { HOT = 1, FIRST_SSD = 12 };

static void set_class(struct model *model, uint8_t data_shards, uint8_t parity_shards, bool fast)
{
    model->layout.profiles[HOT] = (struct redundancy){data_shards, parity_shards};
    model->layout.fast[HOT] = fast;
    model_refresh(model);
}

static void write_class(struct model *model, uint8_t storage_class, unsigned count, uint64_t bytes)
{
    model->storage_class = storage_class;
    model_write(model, count, bytes, true);
}

/* Three hosts of four disks and two SSDs, with 4+2 in both classes. */
static struct model *mixed_cluster(uint64_t seed, bool is_hot_fast)
{
    struct model *model = model_new(seed);
    model_add_hosts(model, 3, 4, DISK_BYTES, 0);
    for (uint64_t host = 1; host <= 3; host++)
        model_add_drives(model, host, 2, SSD_BYTES, true);
    set_class(model, 4, 2, is_hot_fast);
    write_class(model, 0, 100, 256 * MIB);
    write_class(model, HOT, 50, 256 * MIB);
    model_run(model);
    assert_true(plan_is_finished(&model->plan));
    model_reset_counts(model);
    return model;
}

static void set_drive(struct model *model, uint32_t drive, enum drive_standing standing)
{
    model->drives[drive].standing = standing;
    model->drives[drive].online = standing != DRIVE_LOST;
    model_refresh(model);
}

static unsigned count_misplaced_slots(const struct model *model)
{
    unsigned count = 0;
    for (const struct plan_volume *volume = model->volumes;
         volume < model->volumes + model->cluster.volume_count; volume++) {
        for (unsigned slot = 0; slot < plan_width(volume->placement.profile); slot++)
            count += model->drives[volume->placement.drives[slot]].fast !=
                     model->layout.fast[volume->storage_class];
    }
    return count;
}

static void assert_all_tolerate_a_host_with_4_2(const struct model *model)
{
    for (uint32_t i = 0; i < model->cluster.volume_count; i++) {
        struct tolerance tolerance = model_tolerance(model, &model->volumes[i].placement);
        assert_int_equal(model->volumes[i].placement.profile.data_shards, 4);
        assert_int_equal(tolerance.drives, 2);
        assert_int_equal(tolerance.hosts, 1);
    }
}

static void assert_contains(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", text, part);
}

static void assert_blocked(const struct model *model, const char *part)
{
    char text[BACKLOG_TEXT_BYTES];
    plan_explain(&model->plan.obstacle, text);
    assert_false(plan_is_finished(&model->plan));
    assert_contains(text, part);
}

static void assert_at_rest_in_tiers(const struct model *model)
{
    assert_true(plan_is_finished(&model->plan));
    assert_int_equal(count_misplaced_slots(model), 0);
}

/* --- the policy --- */

static void hosts_with_only_fast_drives_do_not_change_the_standard_policy(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 3, 4, DISK_BYTES, 0);
    model_add_hosts(model, 2, 0, 0, 0);
    model_add_drives(model, 4, 2, SSD_BYTES, true);
    model_add_drives(model, 5, 2, SSD_BYTES, true);
    set_class(model, 2, 2, true);
    for (uint64_t lost = 4; lost <= 6; lost++) {
        struct storage_policy standard = policy_derive(&model->layout);
        assert_memory_equal(&standard.profile, (&(struct redundancy){4, 2}),
                            sizeof standard.profile);
        assert_int_equal(standard.host_failures, 1);
        /* The remaining SSDs share a host, so the class overflows rather than tolerate less. */
        struct storage_policy hot = policy_derive_class(&model->layout, HOT);
        assert_int_equal(hot.host_failures, 1);
        assert_int_equal(hot.profile.data_shards, lost == 4 ? 2 : 0);
        if (lost < 6)
            model_set_host(model, lost, DRIVE_LOST, false);
    }
}

/* As the coordinator does. */
static void raise_promises(struct model *model)
{
    for (uint8_t id = 0; id <= (uint8_t)HOT; id++)
        model->layout.promises[id] = policy_raise_promise(&model->layout, id);
    model_refresh(model);
}

/* Drain the host's drives of one tier, and restart it without them. */
static void leave_tier(struct model *model, uint64_t host, bool fast)
{
    for (unsigned step = 0; step < 2; step++) {
        for (uint32_t i = 0; i < model->cluster.drive_count; i++) {
            if (model->drives[i].site.host == host && model->drives[i].fast == fast)
                set_drive(model, i, step == 0 ? DRIVE_DRAINING : DRIVE_LOST);
        }
        if (step == 1)
            model->layout.hosts[host - 1].flags.tiers = fast ? HOST_ORDINARY : HOST_FAST;
        raise_promises(model);
        model_run(model);
    }
}

static void assert_hot_tolerates(const struct model *model, int32_t hosts, int32_t zones)
{
    assert_true(model->cluster.volume_count > 0);
    for (uint32_t i = 0; i < model->cluster.volume_count; i++) {
        struct tolerance tolerance = model_tolerance(model, &model->volumes[i].placement);
        assert_int_equal(tolerance.hosts, hosts);
        assert_int_equal(tolerance.zones, zones);
    }
}

static void a_class_keeps_its_hosts_when_ssds_are_removed(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 3, 1, DISK_BYTES, 0);
    model_add_drives(model, 1, 2, SSD_BYTES, true);
    model_add_drives(model, 2, 2, SSD_BYTES, true);
    set_class(model, 1, 1, true);
    raise_promises(model);
    write_class(model, HOT, 10, 64 * MIB);
    leave_tier(model, 2, true);
    assert_hot_tolerates(model, 1, 0);
    assert_blocked(model, "to the fast drives");
    assert_int_equal(policy_derive_class(&model->layout, HOT).profile.data_shards, 0);

    policy_renew_promise(&model->layout, HOT);
    raise_promises(model);
    model_run(model);
    assert_at_rest_in_tiers(model);
    assert_hot_tolerates(model, 0, 0);
    assert_false(policy_falls_short(&model->layout, HOT));
}

static void a_class_keeps_its_zones_when_ssds_are_removed(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    for (const char *zone = "abc"; *zone != '\0'; zone++)
        model_add_hosts(model, 2, 1, DISK_BYTES, *zone);
    for (uint64_t host = 1; host <= 3; host++)
        model_add_drives(model, host, 1, SSD_BYTES, true);
    set_class(model, 1, 1, true);
    raise_promises(model);
    assert_false(policy_falls_short(&model->layout, HOT));
    write_class(model, HOT, 10, 64 * MIB);
    leave_tier(model, 3, true);
    assert_hot_tolerates(model, 1, 1);
    assert_blocked(model, "to the fast drives");
}

static void standard_keeps_its_hosts_when_one_has_only_ssds_left(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 5, 2, DISK_BYTES, 0);
    model_add_drives(model, 5, 1, SSD_BYTES, true);
    raise_promises(model);
    leave_tier(model, 5, false);
    struct storage_policy policy = policy_derive(&model->layout);
    assert_int_equal(policy.host_failures, 2);
    assert_memory_equal(&policy.profile, (&(struct redundancy){2, 2}), sizeof policy.profile);
    model->layout.hosts[4].leaving = true;
    assert_int_equal(policy_derive(&model->layout).host_failures, 1);
}

static void growth_without_ssds_falls_short_until_it_is_accepted(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 1, 2, DISK_BYTES, 0);
    model_add_drives(model, 1, 4, SSD_BYTES, true);
    set_class(model, 2, 2, true);
    policy_renew_promise(&model->layout, HOT); /* consent on one host is none for three */
    assert_false(policy_falls_short(&model->layout, HOT));
    model_add_hosts(model, 2, 2, DISK_BYTES, 0);
    raise_promises(model);
    assert_true(policy_falls_short(&model->layout, HOT));
    assert_int_equal(policy_standard_rule(&model->layout, HOT).host_failures, 1);
    assert_int_equal(policy_derive_class(&model->layout, HOT).profile.data_shards, 2);

    policy_renew_promise(&model->layout, HOT);
    raise_promises(model);
    assert_false(policy_falls_short(&model->layout, HOT));

    /* Once the class has caught up, the consent is used up. */
    model_add_drives(model, 2, 2, SSD_BYTES, true);
    raise_promises(model);
    model_add_hosts(model, 2, 2, DISK_BYTES, 0);
    raise_promises(model);
    assert_true(policy_falls_short(&model->layout, HOT));

    /* Four hosts can hold 2+2 so that any two may fail. */
    model_add_drives(model, 3, 1, SSD_BYTES, true);
    model_add_drives(model, 4, 1, SSD_BYTES, true);
    assert_false(policy_falls_short(&model->layout, HOT));
    raise_promises(model);
    assert_int_equal(policy_derive_class(&model->layout, HOT).host_failures, 2);
}

/* --- the planner --- */

static void a_change_of_tier_moves_the_class_and_nothing_else(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 4) {
        AUTO(model) model = mixed_cluster(seed, false);
        for (unsigned turn = 0; turn < 2; turn++) {
            set_class(model, 4, 2, turn == 0);
            model_reset_counts(model);
            model_run(model);
            assert_at_rest_in_tiers(model);
            assert_all_tolerate_a_host_with_4_2(model);
            uint64_t hot_bytes = 0;
            for (uint32_t i = 0; i < model->cluster.volume_count; i++)
                hot_bytes +=
                    model->volumes[i].storage_class == HOT ? model->volumes[i].bytes / 4 * 6 : 0;
            assert_in_range(model->written[WORK_PROFILE], hot_bytes, hot_bytes + MIB);
            assert_int_equal(model->reencoded, 0);
        }
    }
}

static void a_change_of_tier_and_profile_writes_the_data_once(void **state)
{
    (void)state;
    AUTO(model) model = mixed_cluster(1, false);
    set_class(model, 2, 1, true);
    model_run(model);
    assert_at_rest_in_tiers(model);
    assert_int_equal(model->written[WORK_PROFILE], model->reencoded);
}

static void a_class_is_weakened_only_after_its_packs_have_left(void **state)
{
    (void)state;
    for (unsigned fast = 0; fast < TIER_COUNT; fast++) {
        AUTO(model) model = mixed_cluster(1, true);
        set_class(model, 4, fast ? 0 : 2, fast);
        struct plan_cluster cluster = model->cluster;
        cluster.targets[HOT].may_hold_packs = true;
        for (unsigned is_stuck = 0; is_stuck < 2; is_stuck++) {
            cluster.has_stuck_pack = is_stuck;
            plan_round(&cluster, &model->plan);
            assert_int_equal(model->plan.job_count, 0);
            assert_false(plan_is_finished(&model->plan));
            assert_int_equal(model->plan.obstacle.kind, is_stuck ? OBSTACLE_PACKS : OBSTACLE_NONE);
        }
        assert_blocked(model, "cannot move packs");
        model_run(model);
        assert_at_rest_in_tiers(model);
        assert_true(model->written[WORK_PROFILE] > 0);
    }
}

static void an_offline_host_starts_no_rebuild_during_a_change_of_tier(void **state)
{
    (void)state;
    AUTO(model) model = mixed_cluster(1, false);
    set_class(model, 4, 2, true);
    model_set_host(model, 1, DRIVE_IN_SERVICE, false);
    model_run(model);
    assert_int_equal(model->plan.remaining[WORK_REBUILD].volumes, 0);
    assert_int_equal(model->written[WORK_REBUILD], 0);
}

static void a_slot_without_a_spare_ssd_borrows_a_disk_and_returns(void **state)
{
    (void)state;
    static const enum drive_standing standings[] = {DRIVE_LOST, DRIVE_DRAINING};
    for (unsigned i = 0; i < 2; i++) {
        AUTO(model) model = mixed_cluster(1, true);
        struct plan_absence absences[MODEL_DRIVES_MAX];
        model->drives[FIRST_SSD].online = false;
        plan_absences(&model->cluster, absences);
        assert_true(absences[FIRST_SSD].can_move);
        set_drive(model, FIRST_SSD, standings[i]);
        model_run(model);
        assert_int_equal(model_drive_bytes(model, FIRST_SSD), 0);
        assert_int_equal(count_misplaced_slots(model), 50);
        assert_all_tolerate_a_host_with_4_2(model);
        assert_blocked(model, "to the fast drives: its profile needs 6 online fast drives");
        model_add_drives(model, 1, 1, SSD_BYTES, true);
        model_run(model);
        assert_at_rest_in_tiers(model);
        assert_all_tolerate_a_host_with_4_2(model);
    }
}

static void a_spare_ssd_is_preferred_to_a_disk(void **state)
{
    (void)state;
    AUTO(model) model = mixed_cluster(1, true);
    model_add_drives(model, 1, 1, SSD_BYTES, true);
    set_drive(model, FIRST_SSD, DRIVE_LOST);
    model_run(model);
    assert_at_rest_in_tiers(model);
    assert_int_equal(model->written[WORK_PROFILE], 0);
}

static void all_ssds_can_be_drained(void **state)
{
    (void)state;
    AUTO(model) model = mixed_cluster(1, true);
    for (uint32_t drive = FIRST_SSD; drive < FIRST_SSD + 6; drive++)
        set_drive(model, drive, DRIVE_DRAINING);
    model_run(model);
    assert_int_equal(count_misplaced_slots(model), 6 * 50);
    assert_all_tolerate_a_host_with_4_2(model);
    assert_blocked(model, "to the fast drives");
    set_class(model, 4, 2, false);
    model_run(model);
    assert_at_rest_in_tiers(model);
}

static void a_lost_disk_is_never_rebuilt_on_an_ssd(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 1, 6, DISK_BYTES, 0);
    model_add_drives(model, 1, 2, SSD_BYTES, true);
    model_write(model, 10, 64 * MIB, true);
    set_drive(model, 0, DRIVE_LOST);
    model_run(model);
    assert_int_equal(model_written(model), 0);
    assert_blocked(model, "cannot rebuild");
}

static void moves_leave_a_tenth_of_the_fast_drives_free(void **state)
{
    (void)state;
    static const struct redundancy profiles[] = {{4, 2}, {2, 1}};
    for (unsigned i = 0; i < 2; i++) {
        AUTO(model) model = mixed_cluster(1, false);
        write_class(model, HOT, 300, 256 * MIB);
        set_class(model, profiles[i].data_shards, profiles[i].parity_shards, true);
        model_run(model);
        assert_blocked(model, "to the fast drives");
        for (uint32_t drive = FIRST_SSD; drive < FIRST_SSD + 6; drive++)
            assert_in_range(model_drive_bytes(model, drive), SSD_BYTES / 100 * 85,
                            SSD_BYTES / 100 * 90 + MIB);
    }
}

static void change_at_random(struct model *model)
{
    static const struct redundancy profiles[] = {{4, 2}, {2, 2}, {2, 1}};
    uint32_t drive = (uint32_t)random_below(&model->random, model->cluster.drive_count);
    struct redundancy profile = profiles[random_below(&model->random, 3)];
    struct plan_drive old = model->drives[drive];
    bool is_whole =
        model->plan.remaining[WORK_REBUILD].volumes == 0 && model->cluster.running_count == 0;
    switch (random_below(&model->random, 6)) {
    case 0:
        set_class(model, profile.data_shards, profile.parity_shards,
                  random_below(&model->random, 3) > 0);
        break;
    case 1:
        model_add_drives(model, old.site.host, 1, old.capacity_bytes, old.fast);
        break;
    case 2:
        if (old.standing == DRIVE_IN_SERVICE)
            set_drive(model, drive, DRIVE_DRAINING);
        break;
    case 3:
        model->foreign_bytes[drive] +=
            old.room_bytes / 100 * (model->cluster.running_count == 0 ? 95 : 0);
        model_refresh(model);
        break;
    default: /* the rest of the draw */
        if (is_whole)
            set_drive(model, drive, DRIVE_LOST);
        break;
    }
}

static void random_histories_end_in_the_right_tiers_or_name_an_obstacle(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 24) {
        AUTO(model) model = mixed_cluster(seed, seed % 2 == 0);
        for (unsigned step = 0; step < 12; step++) {
            change_at_random(model);
            if (random_below(&model->random, 3) == 0) {
                model_round(model); /* the next change meets running jobs */
                continue;
            }
            model_run(model);
            if (plan_is_finished(&model->plan))
                assert_at_rest_in_tiers(model);
            else
                assert_blocked(model, "cannot ");
            for (uint32_t i = 0; i < model->cluster.volume_count; i++)
                assert_true(model->volumes[i].placement.profile.data_shards >= 2);
        }
    }
}

/* --- estimates --- */

static struct storage_estimate estimate_fast(struct model *model, uint8_t data_shards,
                                             uint8_t parity_shards, bool allows_lower_parity)
{
    struct storage_change change = {.sets_profile = true,
                                    .storage_class = HOT,
                                    .profile = {data_shards, parity_shards},
                                    .fast = true,
                                    .allows_lower_parity = allows_lower_parity};
    struct storage_estimate estimate;
    set_class(model, 4, 2, false);
    struct plan_cluster before = model->cluster;
    set_class(model, data_shards, parity_shards, true);
    plan_estimate(&before, &model->cluster, &change, &estimate);
    return estimate;
}

static void a_fast_class_must_fit_and_tolerate_as_much_as_before(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 3, 4, DISK_BYTES, 0);
    assert_contains(estimate_fast(model, 2, 2, true).refusal, "there are 0 fast drives");
    model_add_drives(model, 1, 4, SSD_BYTES, true);
    assert_contains(estimate_fast(model, 4, 2, true).refusal, "there are 4 fast drives on 1 host");
    assert_contains(estimate_fast(model, 2, 2, false).refusal,
                    "host failures that data tolerates would fall from 1 to 0");
    assert_int_equal(estimate_fast(model, 2, 2, true).verdict, ESTIMATE_OK);
}

static void each_tier_has_its_own_capacity(void **state)
{
    (void)state;
    AUTO(model) model = mixed_cluster(1, false);
    struct storage_estimate estimate = estimate_fast(model, 4, 2, false);
    assert_int_equal(estimate.verdict, ESTIMATE_OK);
    assert_int_equal(estimate.tiers[false].drives, 12);
    assert_int_equal(estimate.tiers[true].drives, 6);
    assert_in_range(estimate.tiers[false].usable_bytes, 8 * DISK_BYTES - GIB, 8 * DISK_BYTES + GIB);
    assert_in_range(estimate.after.usable_bytes, 4 * SSD_BYTES / 10 * 9 - MIB,
                    4 * SSD_BYTES / 10 * 9 + MIB);
    assert_true(estimate.move_bytes >= estimate.after.stored_bytes);
    set_class(model, 4, 2, false);
    write_class(model, HOT, 300, 256 * MIB);
    assert_int_equal(estimate_fast(model, 4, 2, false).verdict, ESTIMATE_NO_SPACE);
}

static void a_host_that_a_fast_class_needs_cannot_be_removed(void **state)
{
    (void)state;
    AUTO(model) model = mixed_cluster(1, true);
    model_add_hosts(model, 1, 4, DISK_BYTES, 0);
    struct plan_drive drives[MODEL_DRIVES_MAX];
    memcpy(drives, model->drives, sizeof drives);
    struct plan_cluster before = model->cluster;
    before.drives = drives;
    model_set_host(model, 1, DRIVE_DRAINING, true);
    struct storage_estimate estimate;
    plan_estimate(&before, &model->cluster, &(struct storage_change){.removed_count = 1},
                  &estimate);
    assert_int_equal(estimate.verdict, ESTIMATE_TOO_FEW_DRIVES);
    assert_contains(estimate.refusal, "class HOT needs 6 fast drives");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_with_only_fast_drives_do_not_change_the_standard_policy),
        cmocka_unit_test(a_class_keeps_its_hosts_when_ssds_are_removed),
        cmocka_unit_test(a_class_keeps_its_zones_when_ssds_are_removed),
        cmocka_unit_test(standard_keeps_its_hosts_when_one_has_only_ssds_left),
        cmocka_unit_test(growth_without_ssds_falls_short_until_it_is_accepted),
        cmocka_unit_test(a_change_of_tier_moves_the_class_and_nothing_else),
        cmocka_unit_test(a_change_of_tier_and_profile_writes_the_data_once),
        cmocka_unit_test(a_class_is_weakened_only_after_its_packs_have_left),
        cmocka_unit_test(an_offline_host_starts_no_rebuild_during_a_change_of_tier),
        cmocka_unit_test(a_slot_without_a_spare_ssd_borrows_a_disk_and_returns),
        cmocka_unit_test(a_spare_ssd_is_preferred_to_a_disk),
        cmocka_unit_test(all_ssds_can_be_drained),
        cmocka_unit_test(a_lost_disk_is_never_rebuilt_on_an_ssd),
        cmocka_unit_test(moves_leave_a_tenth_of_the_fast_drives_free),
        cmocka_unit_test(random_histories_end_in_the_right_tiers_or_name_an_obstacle),
        cmocka_unit_test(a_fast_class_must_fit_and_tolerate_as_much_as_before),
        cmocka_unit_test(each_tier_has_its_own_capacity),
        cmocka_unit_test(a_host_that_a_fast_class_needs_cannot_be_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
