/* Which shards lag, which hosts count as saturated, and how their share develops. */
#include "base/mem.h"
#include "saturation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { HOSTS = 8, FAIR_SHARDS = 160 /* per host and second */, WIDTH = 6 };

static void a_shard_lags_only_far_behind_the_other_hosts(void **state)
{
    (void)state;
    static const struct {
        uint64_t hosts[WIDTH], ms[WIDTH];
        int lagging; /* -1: not compared */
    } cases[] = {
        {{1, 2, 3, 4, 5, 6}, {2, 3, 2, 40, 2, 3}, 1 << 3},
        {{1, 2, 3, 4, 5, 6}, {1, 1, 1, 9, 1, 1}, 0},              /* too little to matter */
        {{1, 2, 3, 4, 5, 6}, {900, 800, 900, 1900, 950, 900}, 0}, /* a large block */
        {{0, 2, 3, 4, 5, 6}, {1, 80, 80, 90, 80, 80}, 0},         /* the writer's link is slow */
        {{0, 0, 2, 2, 3, 3}, {1, 1, 80, 80, 90, 90}, 0},          /* the same on three hosts */
        {{0, 0, 2, 2, 3, 3}, {1, 1, 2, 2, 90, 90}, 3 << 4},
        {{1, 2, 3, 4, 5, 6}, {50, 2, 2, 2, 2, 60}, 1 | 1 << 5},
        {{0, 0, 0, 2, 2, 2}, {1, 1, 1, 90, 90, 90}, -1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct shard_timing shards[WIDTH];
        for (unsigned slot = 0; slot < WIDTH; slot++)
            shards[slot] = (struct shard_timing){cases[i].hosts[slot], cases[i].ms[slot] * 1000000};
        uint32_t lagging = 0;
        assert_int_equal(saturation_compare(shards, WIDTH, &lagging) ? (int)lagging : -1,
                         cases[i].lagging);
    }
}

static void each_step_of_the_penalty_halves_the_eligible_blocks(void **state)
{
    (void)state;
    uint64_t random = 1;
    unsigned eligible[PENALTY_MAX + 1] = {0};
    for (unsigned i = 0; i < 8000; i++) {
        for (unsigned penalty = saturation_draw_penalty(&random); penalty > 0; penalty--)
            eligible[penalty]++;
    }
    assert_int_equal(eligible[1], 8000);
    assert_in_range(eligible[2], 3800, 4200);
    assert_in_range(eligible[3], 1850, 2150);
    assert_in_range(eligible[4], 900, 1100);
}

/* Hosts whose shards all lag while they get more than they can take. */
struct model {
    struct saturation saturation;
    struct load_penalties penalties;
    uint32_t capacities[HOSTS]; /* shards per second */
    uint32_t demand;            /* the same, for a host that is not saturated */
    uint64_t now_s;
    unsigned lagging_s, changes; /* of host 0; changes of whether it is saturated */
    uint64_t shards;             /* of host 0 */
};

static struct model *model_new(void)
{
    struct model *model = mem_new(struct model);
    for (unsigned i = 0; i < HOSTS; i++)
        model->capacities[i] = UINT32_MAX;
    model->demand = FAIR_SHARDS;
    model->now_s = 1000;
    return model;
}

/* The volumes that were made to avoid a host take about half of the blocks for which it is
 * eligible. */
static uint32_t shards_of(const struct model *model, uint64_t host)
{
    return model->demand >> load_penalties_find(&model->penalties, host);
}

static void run(struct model *model, unsigned seconds)
{
    for (unsigned second = 0; second < seconds; second++) {
        for (uint64_t host = 0; host < HOSTS; host++) {
            uint32_t shards = shards_of(model, host);
            uint32_t lagging = shards > model->capacities[host] ? shards : 0;
            if (shards > 0)
                saturation_add(&model->saturation, (struct load_sample){host, shards, lagging},
                               model->now_s);
        }
        model->shards += shards_of(model, 0);
        model->lagging_s += shards_of(model, 0) > model->capacities[0];
        bool was_saturated = load_penalties_find(&model->penalties, 0) > 0;
        saturation_update(&model->saturation, HOSTS, ++model->now_s, &model->penalties);
        model->changes += was_saturated != (load_penalties_find(&model->penalties, 0) > 0);
    }
}

static void a_saturated_host_loses_its_share_and_regains_it(void **state)
{
    (void)state;
    struct model *model = model_new();
    run(model, 100);
    model->capacities[0] = 0;
    run(model, 20);
    for (unsigned second = 0; second < 3600; second++) {
        assert_in_range(shards_of(model, 0), 1, FAIR_SHARDS / 3);
        run(model, 1);
    }
    model->capacities[0] = UINT32_MAX;
    run(model, 90);
    assert_int_equal(model->penalties.count, 0);
    assert_int_equal(model->changes, 2);
    mem_free(model);
}

static void few_shards_suffice_if_all_of_them_lag(void **state)
{
    (void)state;
    struct model *model = model_new();
    model->demand = 1;
    model->capacities[0] = 0;
    run(model, 10);
    assert_int_equal(model->changes, 1);
    mem_free(model);
}

static void short_stalls_change_nothing(void **state)
{
    (void)state;
    struct model *model = model_new();
    for (unsigned i = 0; i < 100; i++) {
        model->capacities[0] = 0;
        run(model, 4);
        model->capacities[0] = UINT32_MAX;
        run(model, 17);
    }
    assert_int_equal(model->changes, 0);
    mem_free(model);
}

/* Avoiding such a host makes it fast again, which invites oscillation. */
static void a_weak_host_settles_near_what_it_can_take(void **state)
{
    (void)state;
    for (uint32_t capacity = FAIR_SHARDS / 10; capacity < FAIR_SHARDS; capacity += 16) {
        struct model *model = model_new();
        model->capacities[0] = capacity;
        run(model, 1200);
        model->lagging_s = model->changes = 0;
        model->shards = 0;
        run(model, 3600);
        assert_in_range(model->lagging_s, 0, 3600 / 30);
        assert_in_range(model->changes, 0, 16);
        assert_in_range(model->shards / 3600, capacity / 2, capacity + capacity / 20);
        model->capacities[0] = UINT32_MAX;
        run(model, 600);
        assert_int_equal(model->penalties.count, 0);
        mem_free(model);
    }
}

static void at_most_a_quarter_of_the_hosts_are_avoided(void **state)
{
    (void)state;
    struct model *model = model_new();
    for (unsigned host = 0; host < 4; host++)
        model->capacities[host] = 0;
    run(model, 100);
    assert_int_equal(model->penalties.count, HOSTS / 4);
    mem_free(model);
}

static void an_idle_cluster_forgets_everything(void **state)
{
    (void)state;
    struct model *model = model_new();
    model->capacities[0] = 0;
    run(model, 20);
    assert_int_equal(model->penalties.count, 1);
    model->demand = 0;
    run(model, 180);
    assert_int_equal(model->penalties.count, 0);
    run(model, 700);
    assert_int_equal(model->saturation.count, 0);
    mem_free(model);
}

static void a_new_coordinator_continues_with_the_penalties(void **state)
{
    (void)state;
    struct model *model = model_new();
    model->capacities[0] = 0;
    run(model, 20);
    model->now_s = 7; /* another host's clock */
    saturation_resume(&model->saturation, &model->penalties, model->now_s);
    run(model, 60);
    assert_int_equal(load_penalties_find(&model->penalties, 0), PENALTY_MAX);
    assert_int_equal(model->changes, 1);
    mem_free(model);
}

static void impossible_messages_are_refused(void **state)
{
    (void)state;
    uint8_t report[] = {1, 1, 7, 0, 0, 0, 0, 0, 0, 0, 5, 0};
    uint8_t penalties[] = {1, 1, 7, 0, 0, 0, 0, 0, 0, 0, 0};
    for (uint8_t value = 0; value < 8; value++) {
        struct load_report samples = {.count = 0};
        report[sizeof report - 1] = value;
        struct codec codec = codec_reader(slice_of(report, sizeof report));
        load_report_walk(&codec, &samples);
        assert_int_equal(codec_finish(&codec, "report"), value <= 5 ? OK : ERR_CORRUPT);

        struct load_penalties hosts = {.count = 0};
        penalties[sizeof penalties - 1] = value;
        codec = codec_reader(slice_of(penalties, sizeof penalties));
        load_penalties_walk(&codec, &hosts);
        assert_int_equal(codec_finish(&codec, "penalties"),
                         value >= 1 && value <= PENALTY_MAX ? OK : ERR_CORRUPT);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shard_lags_only_far_behind_the_other_hosts),
        cmocka_unit_test(each_step_of_the_penalty_halves_the_eligible_blocks),
        cmocka_unit_test(a_saturated_host_loses_its_share_and_regains_it),
        cmocka_unit_test(few_shards_suffice_if_all_of_them_lag),
        cmocka_unit_test(short_stalls_change_nothing),
        cmocka_unit_test(a_weak_host_settles_near_what_it_can_take),
        cmocka_unit_test(at_most_a_quarter_of_the_hosts_are_avoided),
        cmocka_unit_test(an_idle_cluster_forgets_everything),
        cmocka_unit_test(a_new_coordinator_continues_with_the_penalties),
        cmocka_unit_test(impossible_messages_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
