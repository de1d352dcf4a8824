/* The planner, checked against the promises in plan.h. The model verifies for every
 * job that it lowers no tolerance and overfills no drive, and for every plan that it terminates. */
#include "model.h"
#include "seeds.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define TIB (1024 * GIB)

static void assert_all_have(const struct model *model, uint8_t data_shards, uint8_t parity_shards)
{
    for (uint32_t i = 0; i < model->cluster.volume_count; i++) {
        assert_int_equal(model->volumes[i].placement.profile.data_shards, data_shards);
        assert_int_equal(model->volumes[i].placement.profile.parity_shards, parity_shards);
    }
}

/* Every drive in service is within 10 % of its part of the capacity. */
static void assert_balanced(const struct model *model)
{
    double capacity = 0;
    for (uint32_t i = 0; i < model->cluster.drive_count; i++)
        capacity += model->drives[i].standing == DRIVE_IN_SERVICE
                        ? (double)model->drives[i].capacity_bytes
                        : 0;
    for (uint32_t i = 0; i < model->cluster.drive_count; i++) {
        double share =
            (double)model_stored_bytes(model) * (double)model->drives[i].capacity_bytes / capacity;
        if (model->drives[i].standing == DRIVE_IN_SERVICE)
            assert_in_range((uint64_t)(1000 * (double)model_drive_bytes(model, i) / share), 900,
                            1100);
        else
            assert_int_equal(model_drive_bytes(model, i), 0);
    }
    assert_true(plan_is_finished(&model->plan));
}

static void assert_blocked(const struct model *model, const char *part)
{
    char text[BACKLOG_TEXT_BYTES];
    plan_explain(&model->plan.obstacle, text);
    assert_false(plan_is_finished(&model->plan));
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", text, part);
}

/* A balanced cluster of hosts with one drive each. */
static struct model *settled_cluster(uint64_t seed, unsigned hosts, unsigned volumes,
                                     uint64_t volume_bytes)
{
    struct model *model = model_new(seed);
    model_add_hosts(model, hosts, 1, 16 * TIB, 0);
    model_write(model, volumes, volume_bytes, true);
    model_run(model);
    model_reset_counts(model);
    return model;
}

/* --- growing --- */

static void doubling_the_hosts_moves_little_more_than_the_minimum(void **state)
{
    (void)state;
    static const struct {
        unsigned volumes;
        uint64_t bytes;
    } cases[] = {{64, 16 * MIB}, {200, 100 * GIB}};
    SEEDS_EACH (seed, 4) {
        AUTO(model) model =
            settled_cluster(seed, 6, cases[seed % 2].volumes, cases[seed % 2].bytes);
        uint64_t minimum = model_stored_bytes(model) / 2;
        model_add_hosts(model, 6, 1, 16 * TIB, 0);
        model_round(model);
        assert_in_range(model->plan.remaining[WORK_BALANCE].bytes, minimum - minimum / 100,
                        minimum + minimum / 100);
        model_run(model);
        assert_balanced(model);
        assert_true(model_written(model) <= minimum + minimum / 5);
        assert_int_equal(model->reencoded, 0);
    }
}

static void a_seventh_host_gets_its_share(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 4) {
        AUTO(model) model = settled_cluster(seed, 6, 60, 16 * MIB);
        model_add_hosts(model, 1, 1, 16 * TIB, 0);
        model_run(model);
        assert_balanced(model);
        assert_true(model_written(model) <= model_stored_bytes(model) / 7 * 6 / 5);
        assert_int_equal(model->reencoded, 0);
    }
}

static void huge_volumes_are_split_only_where_whole_slots_cannot_balance(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 8) {
        AUTO(model) model = model_new(seed);
        model_add_hosts(model, 6, 1, 16 * TIB, 0);
        model_write(model, 6, TIB, seed % 2 == 0);
        model_add_hosts(model, 1, 1, 16 * TIB, 0);
        model_run(model);
        assert_balanced(model);
        assert_true(model->reencoded < model_stored_bytes(model) / 4);
    }
    AUTO(model) model = model_new(1); /* 36 equal slots suit 12 hosts as they are */
    model_add_hosts(model, 6, 1, 16 * TIB, 0);
    model_write(model, 6, TIB, false);
    model_add_hosts(model, 6, 1, 16 * TIB, 0);
    model_run(model);
    assert_balanced(model);
    assert_int_equal(model->reencoded, 0);
    assert_int_equal(model_written(model), model_stored_bytes(model) / 2);
}

static void unequal_hosts_are_filled_in_proportion(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 4) {
        AUTO(model) model = model_new(seed);
        model_add_hosts(model, 6, 1, 4 * TIB, 0);
        model_write(model, 150, 10 * GIB, true);
        model_add_hosts(model, 3, 1, 8 * TIB, 0);
        model_add_hosts(model, 3, 2, 3 * TIB, 0);
        model_run(model);
        assert_balanced(model);
    }
}

static void a_host_too_large_for_the_profile_holds_one_shard_of_everything(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 8, 120, GIB);
    model_add_hosts(model, 1, 4, 100 * TIB, 0);
    model_run(model);
    uint64_t sixth = model_stored_bytes(model) / 6;
    assert_in_range(model_host_bytes(model, 9), sixth - sixth / 10, sixth + MIB);
    for (uint64_t host = 1; host <= 8; host++)
        assert_in_range(model_host_bytes(model, host), sixth * 5 / 8 * 9 / 10,
                        sixth * 5 / 8 * 11 / 10);
    assert_true(plan_is_finished(&model->plan));
}

static void a_laptop_reaches_the_target_in_bounded_ranges_and_in_one_pass(void **state)
{
    (void)state;
    static const unsigned joining[] = {2, 5, 6, 11};
    for (unsigned i = 0; i < sizeof joining / sizeof joining[0]; i++) {
        AUTO(model) model = model_new(i + 1);
        model_add_hosts(model, 1, 1, TIB, 0);
        model_write(model, 1, 200 * GIB, false);
        assert_all_have(model, 1, 0);
        model->cluster.is_stable = false; /* missing parity does not wait */
        model_add_hosts(model, joining[i], 1, TIB, 0);
        model_run(model);
        assert_all_have(model, i == 0 ? 2 : 4, i == 0 ? 1 : 2);
        assert_balanced(model);
        assert_int_equal(model_written(model), model->written[WORK_TOLERANCE]);
        assert_int_equal(model_written(model), model_stored_bytes(model));
        assert_true(model->largest_range <= 200 * GIB / 16);
    }
}

static void narrow_blocks_and_imbalance_wait_for_a_stable_layout(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 6, 20, GIB);
    model_set_host(model, 3, DRIVE_IN_SERVICE, false);
    model_write(model, 5, GIB, false);
    model_set_host(model, 3, DRIVE_IN_SERVICE, true);
    model_add_hosts(model, 1, 1, 16 * TIB, 0);
    model->cluster.is_stable = false;
    model_run(model);
    assert_int_equal(model->jobs, 0);
    assert_true(model->plan.awaits_stability);
    assert_int_equal(model->plan.remaining[WORK_PROFILE].volumes, 5);
    assert_int_equal(model->plan.remaining[WORK_PROFILE].bytes, 5 * GIB * 6 / 4);
    model->cluster.is_stable = true;
    model_run(model);
    assert_all_have(model, 4, 2);
    assert_balanced(model);
}

static void small_changes_do_not_restart_balancing(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 12, 600, GIB);
    model_write(model, 3, GIB, false);
    model_run(model);
    assert_int_equal(model->jobs, 0);
    assert_true(plan_is_finished(&model->plan));
}

/* --- failures --- */

static void no_host_of_twelve_performs_a_quarter_of_a_rebuild(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 4) {
        AUTO(model) model = settled_cluster(seed, 11, 100, 16 * MIB);
        model->cluster.is_stable = false;
        model_add_hosts(model, 1, 1, 16 * TIB, 0); /* an empty host must not attract all of it */
        uint64_t lost = model_host_bytes(model, 1);
        model_set_host(model, 1, DRIVE_LOST, false);
        model_run(model);
        assert_int_equal(model_written(model), lost);
        for (uint64_t host = 1; host <= 12; host++)
            assert_true(model->written_by_host[host] <= lost / 4);
    }
}

static void the_largest_cluster_rebuilds_on_hosts_of_every_number(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, META_HOSTS_MAX, 1, TIB, 0);
    model_write(model, 600, 16 * MIB, false);
    model->cluster.is_stable = false;
    model_set_host(model, 1, DRIVE_LOST, false);
    model_set_host(model, META_HOSTS_MAX, DRIVE_LOST, false);
    uint64_t lost = model_host_bytes(model, 1) + model_host_bytes(model, META_HOSTS_MAX);
    model_run(model);
    assert_int_equal(model_written(model), lost);
    uint64_t upper_half = 0;
    for (uint64_t host = META_HOSTS_MAX / 2; host < META_HOSTS_MAX; host++)
        upper_half += model->written_by_host[host];
    assert_in_range(upper_half, lost / 4, lost * 3 / 4);
}

static void a_rebuild_takes_precedence_and_begins_with_the_least_redundancy(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 8, 200, 10 * GIB);
    model_add_hosts(model, 2, 1, 16 * TIB, 0);
    model_round(model); /* these jobs never end, as if they were paused */
    assert_true(model->cluster.running_count > 0);
    model_set_host(model, 1, DRIVE_LOST, false);
    model_set_host(model, 2, DRIVE_LOST, false);
    model_round(model);
    assert_true(model->plan.job_count > 0);
    for (uint32_t i = 0; i < model->plan.job_count; i++)
        assert_int_equal(model->plan.jobs[i].reason, WORK_REBUILD);
    assert_int_equal(__builtin_popcount(model->plan.jobs[0].slots), 2);
    for (uint32_t i = 0; i < model->cluster.running_count; i++) {
        const struct plan_job *job = &model->running[i];
        const struct plan_placement *source = &model->volumes[job->volume].placement;
        assert_true(model_tolerance(model, source).drives == 2 ||
                    model_tolerance(model, &job->placement).drives >
                        model_tolerance(model, source).drives);
    }
    model_run(model);
    assert_balanced(model);
}

static void a_lost_slot_goes_to_the_safest_drive_there_is(void **state)
{
    (void)state;
    enum { HOSTS = 8, DRIVES = 7 };
    /* Digits are hosts. The first slot is lost. */
    static const struct {
        const char *zones, *slots, *free_drives;
        uint8_t parity;
        char expected; /* 0: none */
    } cases[] = {
        {NULL, "123456", "2347", 2, '7'},     /* a host without a shard */
        {"aabbccba", "123456", "7", 2, '7'},  /* also if its zone is full */
        {"aabbccba", "123456", "78", 2, '8'}, /* but not if another zone has room */
        {NULL, "123456", "2", 2, '2'},        /* a host whose loss the block survives */
        {NULL, "112233", "23", 2, 0},         /* no other */
        {NULL, "111111", "1", 2, '1'},        /* except the one that it was on */
        {NULL, "1", "2", 0, '2'},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO(model) model = model_new(i + 1);
        for (unsigned host = 0; host < HOSTS; host++)
            model_add_hosts(model, 1, DRIVES, TIB,
                            cases[i].zones != NULL ? cases[i].zones[host] : 0);
        model_write(model, 1, GIB, false);
        model->volumes[0].cannot_reencode = true;
        for (uint32_t drive = 0; drive < HOSTS * DRIVES; drive++)
            model->drives[drive].online =
                drive % DRIVES == DRIVES - 1 &&
                strchr(cases[i].free_drives, (int)('1' + drive / DRIVES)) != NULL;
        struct plan_placement *placement = &model->volumes[0].placement;
        unsigned width = (unsigned)strlen(cases[i].slots);
        placement->profile =
            (struct redundancy){(uint8_t)(width - cases[i].parity), cases[i].parity};
        for (unsigned slot = 0; slot < width; slot++) {
            placement->drives[slot] =
                (uint16_t)((unsigned)(cases[i].slots[slot] - '1') * DRIVES + slot);
            model->drives[placement->drives[slot]].online = slot > 0;
        }
        model->drives[placement->drives[0]].standing = DRIVE_LOST;
        model_round(model);
        uint16_t chosen = model->plan.jobs[0].placement.drives[0];
        assert_int_equal(model->plan.job_count == 0 ? 0 : '1' + chosen / DRIVES, cases[i].expected);
    }
}

static void an_outage_alone_neither_narrows_nor_balances(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 6, 20, GIB);
    model_set_host(model, 5, DRIVE_IN_SERVICE, false);
    model_run(model);
    model_set_host(model, 5, DRIVE_LOST, false);
    model_set_host(model, 6, DRIVE_LOST, false);
    model_run(model);
    assert_int_equal(model->jobs, 0);
    assert_blocked(model, "cannot rebuild placement group 1: its profile needs 6 suitable drives");
    assert_blocked(model, "re-encode with `shale admin redundancy set 2+2`");
    model->drives[4].may_return = model->drives[5].may_return = true;
    model_run(model);
    assert_blocked(model, "too few drives to take its shards; start that host");

    model->layout.hosts[4].leaving = model->layout.hosts[5].leaving = true;
    model_refresh(model);
    model_run(model);
    assert_all_have(model, 2, 2);
    assert_balanced(model);

    model_add_hosts(model, 1, 1, 16 * TIB, 0);
    model_set_host(model, 1, DRIVE_IN_SERVICE, false);
    model_reset_counts(model);
    model_run(model);
    assert_int_equal(model->jobs, 0);
}

static void a_job_whose_destination_fails_is_replaced(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 8, 1, GIB);
    model->cluster.is_stable = false;
    model_set_host(model, model->drives[model->volumes[0].placement.drives[0]].site.host,
                   DRIVE_LOST, false);
    model_round(model);
    const struct plan_job *job = &model->running[0];
    uint64_t host = model->drives[job->placement.drives[__builtin_ctz(job->slots)]].site.host;
    model_set_host(model, host, DRIVE_IN_SERVICE, false);
    model_run(model);
    assert_int_equal(model->written_by_host[host], 0);
    assert_int_equal(model->plan.remaining[WORK_REBUILD].volumes, 0);
}

static void stranded_blocks_are_reported_and_hold_up_nothing_else(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 3, 10, 16 * MIB);
    model->volumes[0].cannot_reencode = true;
    model_add_hosts(model, 3, 1, 16 * TIB, 0);
    model_run(model);
    assert_int_equal(model->plan.remaining[WORK_TOLERANCE].volumes, 1);
    assert_blocked(model, "cannot re-encode placement group 1: it holds blocks that could not be");
}

static void unreadable_volumes_wait_for_their_host_or_get_few_jobs(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 1, 100, MIB);
    model_add_hosts(model, 8, 1, 16 * TIB, 0);
    model_set_host(model, 1, DRIVE_LOST, false);
    model->drives[0].may_return = true;
    model_round(model);
    assert_int_equal(model->jobs, 0);
    assert_blocked(model, "fewer than 1 of its 1 drives are online");
    model->drives[0].may_return = false;
    for (unsigned round = 0; round < 4; round++)
        model_round(model); /* none of the jobs ends */
    assert_in_range(model->jobs, 1, 32);
}

static void a_stalled_reencoding_gives_way_to_a_rebuild(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 3, 1, TIB, 0);
    model_write(model, 1, GIB, false);
    model_add_hosts(model, 1, 1, TIB, 0);
    model_add_hosts(model, 6, 1, 16 * TIB, 0);
    model->drives[0].room_bytes = 0; /* so that it is no destination */
    model_round(model);
    assert_int_equal(model->running[0].action, PLAN_REENCODE);
    model_set_host(model, 1, DRIVE_LOST, false);
    model_round(model);
    assert_int_equal(model->plan.cancel_count, 0);
    model->running[0].stalled = true;
    model_round(model);
    model_round(model);
    assert_int_equal(model->cluster.running_count, 1);
    assert_int_equal(model->running[0].action, PLAN_MOVE);
}

static void rebuilds_finish_and_new_profiles_wait_while_a_range_is_down(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 4, 20, 16 * MIB);
    model_add_hosts(model, 4, 1, 16 * TIB, 0);
    model_round(model);
    assert_int_equal(model->running[0].action, PLAN_REENCODE);
    model->cluster.lacks_range = true;
    model_set_host(model, 1, DRIVE_LOST, false);
    model_run(model);
    assert_int_equal(model_host_bytes(model, 1), 0);
    assert_blocked(model, "shale admin ranges");
    model->cluster.lacks_range = false;
    model_run(model);
    assert_true(plan_is_finished(&model->plan));
}

/* Hosts of one, two and three drives, of different sizes. */
static struct model *uneven_cluster(void)
{
    struct model *model = model_new(1);
    model_add_hosts(model, 2, 1, TIB, 0);
    model_add_hosts(model, 2, 2, TIB / 2, 0);
    model_add_hosts(model, 2, 3, TIB / 4, 0);
    model_write(model, 30, 16 * MIB, true);
    model_run(model);
    model_reset_counts(model);
    return model;
}

static void a_removal_reencodes_the_known_data_while_a_range_is_down(void **state)
{
    (void)state;
    AUTO(model) model = uneven_cluster();
    model->cluster.lacks_range = true;
    model->volumes[0].bytes = 0; /* its blocks, if any, belong to that range */
    model_set_host(model, 4, DRIVE_DRAINING, true);
    model_set_host(model, 5, DRIVE_DRAINING, true);
    model_set_host(model, 6, DRIVE_DRAINING, false);
    model_run(model);
    assert_int_not_equal(model->reencoded, 0);
    assert_int_equal(model_host_bytes(model, 5) + model_host_bytes(model, 6), 0);
    assert_blocked(model, "shale admin ranges");
}

static void a_move_that_an_unreadable_block_stalls_gives_way_to_a_reencoding(void **state)
{
    (void)state;
    AUTO(model) model = uneven_cluster();
    model->drives[model->cluster.drive_count - 1].standing = DRIVE_DRAINING;
    model_refresh(model);
    model_round(model);
    assert_int_equal(model->running[0].action, PLAN_MOVE);
    model->running[0].stalled = true;
    model_round(model);
    assert_int_equal(model->plan.cancel_count, 0);
    model->volumes[model->running[0].volume].has_unreadable = true;
    model_round(model);
    assert_int_equal(model->plan.cancel_count, 1);
    model_run(model);
    assert_int_not_equal(model->reencoded, 0);
    assert_true(plan_is_finished(&model->plan));
}

static void only_redundancy_is_restored_until_a_recovery_is_accepted(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 5, 20, 16 * MIB);
    model->cluster.is_held = true;
    model_add_hosts(model, 3, 1, 16 * TIB, 0);
    model_set_host(model, 1, DRIVE_LOST, false);
    model_run(model);
    assert_int_equal(model_host_bytes(model, 1), 0);
    assert_int_equal(model_written(model), model->written[WORK_REBUILD]);
    assert_blocked(model, "shale admin recovery accept");
    model->cluster.is_held = false;
    model_run(model);
    assert_all_have(model, 4, 2);
    assert_balanced(model);
}

/* A rebuild leaves this placement behind if it runs while the other hosts are away. */
static void shards_on_one_host_are_spread_before_a_recovery_is_accepted(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 3, 8, 16 * TIB, 0);
    model_write(model, 1, 16 * MIB, false);
    struct plan_placement *placement = &model->volumes[0].placement;
    assert_int_equal(model_tolerance(model, placement).hosts, 1);
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++)
        placement->drives[slot] = (uint16_t)slot;
    assert_int_equal(model_tolerance(model, placement).hosts, 0);
    model->cluster.is_held = true;
    model_refresh(model);
    model_run(model);
    assert_int_equal(model_tolerance(model, placement).hosts, 1);
}

static void an_empty_volume_is_not_retired_until_a_recovery_is_accepted(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 1, 4, 16 * TIB, 0);
    model_write(model, 1, 16 * MIB, false);
    model->volumes[0].bytes = model->volumes[0].blocks = 0;
    model_add_hosts(model, 1, 1, 16 * TIB, 0); /* too small to take its share of the slots */
    model->cluster.is_held = true;
    model_run(model);
    assert_int_equal(model->cluster.volume_count, 1);
    assert_true(plan_is_finished(&model->plan));
    model->cluster.is_held = false;
    model_run(model);
    assert_int_equal(model->cluster.volume_count, 0);
}

/* --- shrinking --- */

static void shrinking_narrows_with_equal_parity(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 8, 40, GIB);
    model_write(model, 4, 0, false); /* empty volumes must let go of the drives too */
    model->cluster.is_stable = false;
    uint64_t leaving = model_host_bytes(model, 1) + model_host_bytes(model, 2);
    model_set_host(model, 1, DRIVE_DRAINING, true);
    model_set_host(model, 2, DRIVE_DRAINING, true);
    model_run(model);
    assert_int_equal(model_written(model), leaving);
    assert_int_equal(model->reencoded, 0);
    model_set_host(model, 3, DRIVE_DRAINING, true);
    model_set_host(model, 4, DRIVE_DRAINING, true);
    model_run(model);
    assert_all_have(model, 2, 2);
    assert_balanced(model);
}

static void removing_an_offline_host_is_a_rebuild(void **state)
{
    (void)state;
    for (uint8_t hosts = 6; hosts <= 7; hosts++) { /* by re-encoding, and by moving */
        AUTO(model) model = settled_cluster(1, hosts, 10, GIB);
        model->cluster.is_stable = false;
        model_set_host(model, 1, DRIVE_DRAINING, false);
        model_run(model);
        assert_int_equal(model_host_bytes(model, 1), 0);
        assert_int_equal(model->written[WORK_REBUILD], model_written(model));
        assert_all_have(model, hosts == 6 ? 3 : 4, 2);
    }
}

static void small_writes_are_not_moved_to_offset_a_large_block(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 7, 2, TIB, 0);
    model_write(model, 1, 64 * MIB, false);
    model->volumes[0].blocks = 1;
    model_write(model, 10, MIB / 8, false);
    model_run(model);
    assert_int_equal(model->jobs, 0);
    assert_true(plan_is_finished(&model->plan));
}

/* --- little space --- */

/* Other files take the rest of each drive. */
static void leave_room(struct model *model, uint64_t bytes)
{
    for (uint32_t i = 0; i < model->cluster.drive_count; i++) {
        assert_true(model->drives[i].room_bytes >= bytes);
        model->foreign_bytes[i] = model->drives[i].room_bytes - bytes;
    }
    model_refresh(model);
}

static void a_nearly_full_cluster_proceeds_in_small_ranges(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 4, 1, 10 * GIB, 0);
    model_write(model, 4, 5030 * MIB, false);
    leave_room(model, 4 * MIB);
    model_add_hosts(model, 2, 1, 10 * GIB, 0);
    model_run(model);
    assert_all_have(model, 4, 2);
    assert_balanced(model);
}

static void full_drives_are_relieved_before_their_data_is_reencoded(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 3, 1, GIB, 0);
    model_write(model, 16, 125 * MIB, false);
    leave_room(model, 0);
    model_add_hosts(model, 3, 1, GIB, 0);
    model_run(model);
    assert_all_have(model, 4, 2);
    assert_balanced(model);
}

static void drives_that_other_files_have_filled_are_relieved(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 24) {
        AUTO(model) model = model_new(seed);
        unsigned full = 1 + (unsigned)(seed % 6);
        model_add_hosts(model, 6, 1, 100 * GIB, 0);
        model_write(model, 100, 256 * MIB, true);
        for (unsigned i = 0; i < full; i++)
            model->foreign_bytes[i] = model->drives[i].room_bytes;
        model_add_hosts(model, 3, 1, 100 * GIB, 0);
        model_refresh(model);
        model_run(model);
        for (unsigned i = 0; i < full; i++) {
            assert_true(model->drives[i].room_bytes >= 2 * GIB);
            assert_true(model_drive_bytes(model, i) > 3 * GIB); /* and is not emptied */
        }
        model_reset_counts(model);
        model_run(model);
        assert_int_equal(model->jobs, 0);
    }
}

static void a_cluster_without_space_says_what_it_needs(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 1, 1, 10 * GIB, 0);
    model_write(model, 1, 5 * GIB, false);
    model_add_hosts(model, 1, 1, 100 * MIB, 0);
    model_run(model);
    assert_true(model->reencoded > 190 * MIB);
    assert_blocked(model, "cannot re-encode placement group 1: 1+1 needs 3.0 MiB above the reserve "
                          "on 2 drives, and 1 has that much");
    model_add_hosts(model, 1, 1, 10 * GIB, 0);
    model_run(model);
    assert_int_equal(model->plan.remaining[WORK_TOLERANCE].volumes, 0);
}

/* --- anything --- */

static void change_at_random(struct model *model, bool has_zones)
{
    uint64_t host = 1 + random_below(&model->random, model->layout.host_count);
    uint64_t kind = random_below(&model->random, 6);
    uint32_t staying = 0;
    for (uint32_t i = 0; i < model->layout.host_count; i++)
        staying += !model->layout.hosts[i].leaving && model->layout.hosts[i].drives > 0;
    bool stays = !model->layout.hosts[host - 1].leaving && model->layout.hosts[host - 1].drives > 0;
    if (kind < 2 && staying > 3 && stays)
        model_set_host(model, host, kind == 0 ? DRIVE_LOST : DRIVE_DRAINING, kind != 0);
    for (uint64_t n = kind >= 2 ? kind / 2 : 0; n > 0 && model->layout.host_count < 12; n--)
        model_add_hosts(model, 1, 1 + (unsigned)random_below(&model->random, 3),
                        (1 + random_below(&model->random, 4)) * TIB,
                        has_zones ? (char)('a' + random_below(&model->random, 4)) : 0);
}

static void assert_at_target(const struct model *model)
{
    const struct plan_target *target = &model->cluster.targets[0];
    for (uint32_t i = 0; i < model->cluster.volume_count; i++) {
        const struct plan_placement *placement = &model->volumes[i].placement;
        struct tolerance tolerates = model_tolerance(model, placement);
        assert_true(tolerates.drives >= target->profile.parity_shards);
        assert_true(tolerates.hosts >= target->rule.host_failures);
        assert_true(tolerates.zones >= (target->rule.domain == DOMAIN_ZONE));
        for (unsigned slot = 0; slot < plan_width(placement->profile); slot++)
            assert_int_equal(model->drives[placement->drives[slot]].standing, DRIVE_IN_SERVICE);
    }
}

static void random_histories_end_at_the_target_or_name_an_obstacle(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 24) {
        AUTO(model) model = model_new(seed);
        bool has_zones = seed % 2 == 0;
        model_add_hosts(model, 1, 1 + (unsigned)(seed % 3), TIB, has_zones ? 'a' : 0);
        model_write(model, 1 + (unsigned)(seed % 5), 64 * MIB, true);
        for (unsigned step = 0; step < 10; step++) {
            change_at_random(model, has_zones);
            if (random_below(&model->random, 3) == 0) {
                model_round(model); /* the next change meets running jobs */
                continue;
            }
            model_run(model);
            if (plan_is_finished(&model->plan))
                assert_at_target(model);
            else
                assert_blocked(model, "cannot ");
            model_reset_counts(model);
            model_run(model);
            assert_int_equal(model->jobs, 0);
            if (model->cluster.targets[0].profile.data_shards > 0)
                model_write(model, 2, 16 * MIB, true);
        }
    }
}

static void a_round_over_100000_volumes_starts_a_bounded_number_of_jobs(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 6, 1, 16 * TIB, 0);
    model_write(model, 100000, 512 * MIB, false);
    model_add_hosts(model, 6, 1, 16 * TIB, 0);
    model_round(model);
    assert_in_range(model->plan.job_count, 6, 12);
}

/* --- estimates --- */

static struct storage_estimate estimate_removal(struct model *model, unsigned hosts,
                                                bool allows_lower_parity)
{
    struct plan_drive drives[MODEL_DRIVES_MAX];
    memcpy(drives, model->drives, sizeof drives);
    struct plan_cluster before = model->cluster;
    before.drives = drives;
    if (allows_lower_parity)
        model->layout.parity_committed = 0;
    for (uint64_t host = 1; host <= hosts; host++)
        model->layout.hosts[host - 1].leaving = true;
    for (uint64_t host = 1; host <= hosts; host++)
        model_set_host(model, host, DRIVE_DRAINING, true);
    struct storage_change change = {.removed_count = hosts,
                                    .allows_lower_parity = allows_lower_parity};
    struct storage_estimate estimate;
    plan_estimate(&before, &model->cluster, &change, &estimate);
    return estimate;
}

static void the_estimate_of_a_removal_comes_true(void **state)
{
    (void)state;
    for (unsigned hosts = 1; hosts <= 4; hosts++) {
        AUTO(model) model = settled_cluster(hosts, 8, 100, GIB);
        model->cluster.is_stable = false;
        struct storage_estimate estimate = estimate_removal(model, hosts, false);
        assert_int_equal(estimate.verdict, ESTIMATE_OK);
        assert_int_equal(estimate.before.hosts, 8);
        assert_int_equal(estimate.after.hosts, 8 - hosts);
        assert_int_equal(estimate.after.tolerates.hosts, 2);
        assert_int_equal(estimate.after.capacity_bytes, (8 - hosts) * 16 * TIB);
        struct redundancy profile = estimate.after.profile;
        uint64_t usable = estimate.after.capacity_bytes / plan_width(profile) * profile.data_shards;
        assert_in_range(estimate.after.usable_bytes, usable - MIB, usable + MIB);
        model_run(model);
        assert_all_have(model, profile.data_shards, 2);
        uint64_t stored = model_used_bytes(model);
        assert_in_range(estimate.after.stored_bytes, stored - MIB, stored + MIB);
        assert_in_range(estimate.move_bytes + estimate.reencode_bytes, model_written(model) - MIB,
                        model_written(model) + MIB);
    }
}

static void a_removal_is_refused_with_the_arithmetic(void **state)
{
    (void)state;
    AUTO(model) full = model_new(1);
    model_add_hosts(full, 6, 1, 10 * GIB, 0);
    model_write(full, 30, GIB, false);
    struct storage_estimate estimate = estimate_removal(full, 2, false);
    assert_int_equal(estimate.verdict, ESTIMATE_NO_SPACE);
    assert_non_null(strstr(estimate.refusal, "would take 61.1 GiB with 2+2, of which 4 drives on 4 "
                                             "hosts can hold 39.2 GiB"));

    AUTO(model) few = settled_cluster(1, 4, 10, GIB);
    assert_int_equal(estimate_removal(few, 2, false).verdict, ESTIMATE_TOO_FEW_DRIVES);
    AUTO(model) allowed = settled_cluster(1, 4, 10, GIB);
    assert_int_equal(estimate_removal(allowed, 2, true).verdict, ESTIMATE_OK);
    model_run(allowed);
    assert_all_have(allowed, 1, 1);

    AUTO(model) dense = model_new(1);
    model_add_hosts(dense, 6, 2, TIB, 0);
    model_write(dense, 10, GIB, false);
    estimate = estimate_removal(dense, 2, false);
    assert_int_equal(estimate.verdict, ESTIMATE_LOWER_PARITY);
    assert_non_null(
        strstr(estimate.refusal, "host failures that data tolerates would fall from 2 to 1"));
}

static void a_refusal_names_the_class_whose_setting_does_not_fit(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 4, 1, GIB);
    model->volumes[0].storage_class = STORAGE_CLASS_GLACIER;
    model->cluster.targets[STORAGE_CLASS_GLACIER] =
        (struct plan_target){.profile = {1, 3}, .parity_min = 3, .is_set = true, .name = "GLACIER"};
    struct storage_estimate estimate = estimate_removal(model, 1, true);
    assert_int_equal(estimate.verdict, ESTIMATE_TOO_FEW_DRIVES);
    assert_non_null(strstr(estimate.refusal, "shale admin classes set GLACIER K+M"));
    assert_null(strstr(estimate.refusal, "--allow-lower-parity"));
}

static struct storage_estimate estimate_profile(struct model *model, struct redundancy profile)
{
    struct plan_cluster after = model->cluster;
    after.targets[0].profile = profile;
    after.targets[0].parity_min = profile.parity_shards;
    struct storage_change change = {
        .sets_profile = true, .profile = profile, .allows_lower_parity = true};
    struct storage_estimate estimate;
    plan_estimate(&model->cluster, &after, &change, &estimate);
    return estimate;
}

static void a_smaller_profile_that_needs_a_full_drive_is_refused(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 3, 4, GIB);
    model_add_hosts(model, 1, 1, TIB, 0);
    model->drives[3].room_bytes = 0;
    model->drives[3].name = "/mnt/full";
    struct storage_estimate estimate = estimate_profile(model, (struct redundancy){3, 1});
    assert_int_equal(estimate.verdict, ESTIMATE_NO_SPACE);
    assert_int_equal(estimate.after.full_drives, 1);
    assert_int_equal(estimate_profile(model, (struct redundancy){2, 1}).verdict, ESTIMATE_OK);
    model->cluster.targets[0].profile = (struct redundancy){3, 1};
    model->cluster.targets[0].parity_min = 1;
    plan_round(&model->cluster, &model->plan);
    assert_blocked(model, "the fullest is /mnt/full");
}

/* A block of one page takes five pages with 2+1, and nine with 4+2. */
static void tiny_blocks_are_judged_by_their_records(void **state)
{
    (void)state;
    enum { BLOCK_BYTES = 512, VOLUMES = 20, BLOCKS = 2000 };
    const uint64_t page_of_each = (uint64_t)VOLUMES * BLOCKS * 4096;
    for (unsigned pages = 8; pages <= 12; pages += 4) {
        AUTO(model) model = model_new(1);
        model->block_bytes = BLOCK_BYTES;
        model->layout.profiles[0] = (struct redundancy){2, 1};
        model_add_hosts(model, 1, 6, pages * page_of_each / 6, 0);
        model_write(model, VOLUMES, (uint64_t)BLOCKS * BLOCK_BYTES, false);
        struct storage_estimate estimate = estimate_profile(model, (struct redundancy){4, 2});
        assert_in_range(estimate.before.stored_bytes, 5 * page_of_each, 5 * page_of_each + 100);
        assert_int_equal(estimate.after.stored_bytes, 9 * page_of_each);
        assert_int_equal(estimate.verdict, pages < 9 ? ESTIMATE_NO_SPACE : ESTIMATE_OK);

        /* The model fails if a job overfills a drive. */
        model->layout.profiles[0] = (struct redundancy){4, 2};
        model_refresh(model);
        model_run(model);
        assert_int_equal(plan_is_finished(&model->plan), estimate.verdict == ESTIMATE_OK);
    }
}

static void a_change_that_needs_the_margin_of_the_clients_is_refused(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model->layout.profiles[0] = (struct redundancy){2, 1};
    model_add_hosts(model, 1, 4, 10 * GIB, 0);
    model_write(model, 39, GIB / 2, false);
    struct storage_estimate estimate = estimate_profile(model, (struct redundancy){2, 2});
    assert_true(estimate.after.stored_bytes < estimate.after.capacity_bytes);
    assert_int_equal(estimate.verdict, ESTIMATE_NO_SPACE);
}

static void a_profile_that_cannot_be_spread_is_refused_with_the_limit(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 3, 4, TIB, 0);
    assert_string_equal(estimate_profile(model, (struct redundancy){8, 2}).refusal,
                        "8+2 needs 10 drives, and there are 12 drives on 3 hosts, but the loss of "
                        "1 host would take more than 2 of its shards; add drives or hosts, or "
                        "choose a narrower profile such as 4+2");
}

static void a_shared_file_system_counts_once(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model->layout.profiles[0] = (struct redundancy){2, 1};
    model_add_hosts(model, 1, 6, 12 * GIB, 0);
    model_write(model, 5, GIB, false);
    uint64_t used = model_used_bytes(model);
    for (unsigned i = 0; i < 6; i++) {
        model->drives[i].file_system = 1;
        model->drives[i].room_bytes = 12 * GIB - used;
    }
    struct storage_estimate estimate = estimate_profile(model, (struct redundancy){4, 2});
    assert_int_equal(estimate.verdict, ESTIMATE_OK);
    assert_in_range(estimate.after.usable_bytes, 8 * GIB - MIB, 8 * GIB + MIB);
    assert_int_equal(estimate_profile(model, (struct redundancy){2, 4}).verdict, ESTIMATE_NO_SPACE);

    /* The other directories get what a draining one holds, and an offline one adds nothing. */
    model->drives[4].standing = DRIVE_DRAINING;
    estimate = estimate_profile(model, (struct redundancy){3, 1});
    assert_in_range(estimate.after.capacity_bytes, 12 * GIB - MIB, 12 * GIB + MIB);
    model->drives[4].standing = DRIVE_IN_SERVICE;
    model->drives[5].online = false;
    model->drives[5].room_bytes = 0;
    estimate = estimate_profile(model, (struct redundancy){4, 2});
    assert_in_range(estimate.after.capacity_bytes, 12 * GIB - MIB, 12 * GIB + MIB);
}

static void a_change_must_fit_if_an_unknown_file_system_is_shared(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model->layout.profiles[0] = (struct redundancy){3, 1};
    model_add_hosts(model, 1, 6, 12 * GIB, 0);
    model_write(model, 31, GIB, false);
    model->drives[5].online = false;
    model->drives[5].room_bytes = 0;
    assert_int_equal(estimate_profile(model, (struct redundancy){3, 3}).verdict, ESTIMATE_OK);

    /* That needs over 10 GiB on each drive, which two lack if they have the same room. */
    model->drives[5].may_share = true;
    struct storage_estimate estimate = estimate_profile(model, (struct redundancy){3, 3});
    assert_int_equal(estimate.verdict, ESTIMATE_NO_SPACE);
    assert_non_null(strstr(estimate.refusal, "which is unknown"));
    assert_int_equal(estimate_profile(model, (struct redundancy){3, 2}).verdict, ESTIMATE_OK);
}

static void jobs_share_the_room_of_a_file_system(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model->layout.profiles[0] = (struct redundancy){5, 1};
    model_add_hosts(model, 1, 6, 12 * GIB, 0);
    model_write(model, 8, GIB, false);
    model->layout.profiles[0] = (struct redundancy){4, 2};
    model_refresh(model);
    for (unsigned i = 0; i < 6; i++) {
        model->drives[i].file_system = 1;
        model->drives[i].room_bytes = 300 * MIB; /* of which 2% of the size are left to clients */
    }
    plan_round(&model->cluster, &model->plan);
    assert_int_equal(model->plan.job_count, 1);
    assert_in_range(6 * model->plan.jobs[0].room_bytes, 50 * MIB, 55 * MIB);
}

static void an_offline_drive_does_not_inflate_the_capacity(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 4, 1, 4 * GIB, 0);
    for (unsigned i = 0; i < 3; i++)
        model->drives[i].room_bytes = GIB; /* other programs use the rest */
    model->drives[3].online = false;
    model->drives[3].room_bytes = 0;
    assert_int_equal(estimate_profile(model, (struct redundancy){2, 2}).before.capacity_bytes,
                     4 * GIB);
}

static void the_remaining_work_excludes_what_jobs_have_written(void **state)
{
    (void)state;
    AUTO(model) model = settled_cluster(1, 3, 4, GIB);
    model_add_hosts(model, 1, 1, 16 * TIB, 0);
    model_round(model);
    uint64_t total = model->plan.remaining[WORK_TOLERANCE].bytes;
    model->running[0].written_bytes = MIB;
    model_round(model);
    assert_int_equal(model->plan.remaining[WORK_TOLERANCE].bytes, total - MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(doubling_the_hosts_moves_little_more_than_the_minimum),
        cmocka_unit_test(a_seventh_host_gets_its_share),
        cmocka_unit_test(huge_volumes_are_split_only_where_whole_slots_cannot_balance),
        cmocka_unit_test(unequal_hosts_are_filled_in_proportion),
        cmocka_unit_test(a_host_too_large_for_the_profile_holds_one_shard_of_everything),
        cmocka_unit_test(a_laptop_reaches_the_target_in_bounded_ranges_and_in_one_pass),
        cmocka_unit_test(narrow_blocks_and_imbalance_wait_for_a_stable_layout),
        cmocka_unit_test(small_changes_do_not_restart_balancing),
        cmocka_unit_test(no_host_of_twelve_performs_a_quarter_of_a_rebuild),
        cmocka_unit_test(the_largest_cluster_rebuilds_on_hosts_of_every_number),
        cmocka_unit_test(a_rebuild_takes_precedence_and_begins_with_the_least_redundancy),
        cmocka_unit_test(a_lost_slot_goes_to_the_safest_drive_there_is),
        cmocka_unit_test(an_outage_alone_neither_narrows_nor_balances),
        cmocka_unit_test(a_job_whose_destination_fails_is_replaced),
        cmocka_unit_test(stranded_blocks_are_reported_and_hold_up_nothing_else),
        cmocka_unit_test(unreadable_volumes_wait_for_their_host_or_get_few_jobs),
        cmocka_unit_test(a_stalled_reencoding_gives_way_to_a_rebuild),
        cmocka_unit_test(rebuilds_finish_and_new_profiles_wait_while_a_range_is_down),
        cmocka_unit_test(a_removal_reencodes_the_known_data_while_a_range_is_down),
        cmocka_unit_test(a_move_that_an_unreadable_block_stalls_gives_way_to_a_reencoding),
        cmocka_unit_test(only_redundancy_is_restored_until_a_recovery_is_accepted),
        cmocka_unit_test(shards_on_one_host_are_spread_before_a_recovery_is_accepted),
        cmocka_unit_test(an_empty_volume_is_not_retired_until_a_recovery_is_accepted),
        cmocka_unit_test(shrinking_narrows_with_equal_parity),
        cmocka_unit_test(removing_an_offline_host_is_a_rebuild),
        cmocka_unit_test(small_writes_are_not_moved_to_offset_a_large_block),
        cmocka_unit_test(a_nearly_full_cluster_proceeds_in_small_ranges),
        cmocka_unit_test(full_drives_are_relieved_before_their_data_is_reencoded),
        cmocka_unit_test(drives_that_other_files_have_filled_are_relieved),
        cmocka_unit_test(a_cluster_without_space_says_what_it_needs),
        cmocka_unit_test(random_histories_end_at_the_target_or_name_an_obstacle),
        cmocka_unit_test(a_round_over_100000_volumes_starts_a_bounded_number_of_jobs),
        cmocka_unit_test(the_estimate_of_a_removal_comes_true),
        cmocka_unit_test(a_removal_is_refused_with_the_arithmetic),
        cmocka_unit_test(a_refusal_names_the_class_whose_setting_does_not_fit),
        cmocka_unit_test(a_smaller_profile_that_needs_a_full_drive_is_refused),
        cmocka_unit_test(tiny_blocks_are_judged_by_their_records),
        cmocka_unit_test(a_change_that_needs_the_margin_of_the_clients_is_refused),
        cmocka_unit_test(a_profile_that_cannot_be_spread_is_refused_with_the_limit),
        cmocka_unit_test(a_shared_file_system_counts_once),
        cmocka_unit_test(a_change_must_fit_if_an_unknown_file_system_is_shared),
        cmocka_unit_test(jobs_share_the_room_of_a_file_system),
        cmocka_unit_test(an_offline_drive_does_not_inflate_the_capacity),
        cmocka_unit_test(the_remaining_work_excludes_what_jobs_have_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
