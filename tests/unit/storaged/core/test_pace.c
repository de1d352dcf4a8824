/* The share of the time that repair takes, from what clients have under way. */
#include "pace.h"
#include "runtime/io.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SECONDS = 20 };

struct world {
    struct pace_meter meter;
    struct pace pace;
    uint64_t now_ns;
};

static struct world new_world(void)
{
    return (struct world){.now_ns = 12345 * IO_NS_PER_S};
}

/* For some seconds `rate` requests a second come, evenly, and take `ms` each; repair does blocks of
 * `block_ms` one after the other. The part of the time in which it worked. */
static double run(struct world *world, unsigned rate, unsigned ms, unsigned block_ms, int spare)
{
    uint64_t begun_ns = world->now_ns;
    uint64_t end_ns = begun_ns + SECONDS * IO_NS_PER_S;
    uint64_t begins = 0, ends = 0, worked_ns = 0;
    uint64_t block_end_ns = begun_ns + block_ms * IO_NS_PER_MS;
    for (; world->now_ns < end_ns; world->now_ns += IO_NS_PER_MS / 4) {
        uint64_t passed_ns = world->now_ns - begun_ns;
        for (; begins * IO_NS_PER_S < passed_ns * rate; begins++)
            pace_meter_begin(&world->meter, world->now_ns);
        for (; passed_ns >= ms * IO_NS_PER_MS &&
               ends * IO_NS_PER_S < (passed_ns - ms * IO_NS_PER_MS) * rate;
             ends++)
            pace_meter_end(&world->meter, world->now_ns);
        if (world->now_ns < block_end_ns)
            continue;
        worked_ns += block_ms * IO_NS_PER_MS;
        pace_look(&world->pace, &world->meter, world->now_ns);
        block_end_ns =
            pace_rest_until(&world->pace, world->now_ns, block_ms * IO_NS_PER_MS, spare) +
            block_ms * IO_NS_PER_MS;
    }
    for (; ends < begins; ends++)
        pace_meter_end(&world->meter, world->now_ns);
    return (double)worked_ns / (double)(end_ns - begun_ns);
}

static void expect_share(unsigned rate, unsigned ms, int spare, double least, double most)
{
    static const unsigned block_ms[] = {1, 7, 400};
    for (size_t i = 0; i < sizeof block_ms / sizeof block_ms[0]; i++) {
        struct world world = new_world();
        double share = run(&world, rate, ms, block_ms[i], spare);
        assert_true(share >= least);
        assert_true(share <= most);
    }
}

static void without_clients_repair_works_all_the_time(void **state)
{
    (void)state;
    for (int spare = -1; spare <= 3; spare++)
        expect_share(0, 0, spare, 0.97, 1.0);
}

static void a_few_requests_a_second_cost_repair_next_to_nothing(void **state)
{
    (void)state;
    expect_share(6, 2, 2, 0.85, 1.0);
    expect_share(6, 20, 2, 0.55, 0.95);
}

static void busy_clients_leave_repair_its_least_share(void **state)
{
    (void)state;
    expect_share(2000, 10, 2, 0.08, 0.13);
    expect_share(2000, 10, 1, 0.17, 0.24);
    expect_share(2000, 10, 0, 0.45, 0.55);
    expect_share(2000, 10, -1, 0.45, 0.55);
}

static void more_clients_never_get_less(void **state)
{
    (void)state;
    double before = 1.0;
    for (unsigned rate = 1; rate <= 1024; rate *= 2) {
        struct world world = new_world();
        double share = run(&world, rate, 4, 5, 2);
        assert_true(share <= before + 0.02);
        before = share;
    }
    assert_true(before < 0.2);
}

static void repair_speeds_up_soon_after_the_clients_left(void **state)
{
    (void)state;
    struct world world = new_world();
    (void)run(&world, 2000, 10, 5, 2);
    assert_false(pace_is_alone(&world.pace));
    assert_true(run(&world, 0, 0, 5, 2) > 0.85);
    assert_true(pace_is_alone(&world.pace));
}

/* A drive that hangs answers no request: none ends, and yet clients want something. */
static void requests_that_do_not_end_count(void **state)
{
    (void)state;
    struct world world = new_world();
    pace_look(&world.pace, &world.meter, world.now_ns);
    for (unsigned i = 0; i < 30; i++)
        pace_meter_begin(&world.meter, world.now_ns);
    for (unsigned i = 0; i < 10; i++)
        pace_look(&world.pace, &world.meter, world.now_ns += IO_NS_PER_S / 2);
    assert_true(world.pace.demand > 29 && world.pace.demand < 31);
}

static void clients_of_other_hosts_count(void **state)
{
    (void)state;
    struct world world = new_world();
    world.pace.elsewhere = 10;
    assert_false(pace_is_alone(&world.pace));
    assert_true(run(&world, 0, 0, 7, PACE_NOT_URGENT) < 0.12);
}

static void hosts_divide_the_share_of_work_that_is_not_urgent(void **state)
{
    (void)state;
    struct world world = new_world();
    world.pace.sharers = 4;
    assert_true(run(&world, 0, 0, 7, PACE_NOT_URGENT) > 0.97);
    world.pace.elsewhere = 10;
    assert_true(4 * run(&world, 0, 0, 7, PACE_NOT_URGENT) < 0.12);
    world.now_ns = world.pace.resting_ns > world.now_ns ? world.pace.resting_ns : world.now_ns;
    assert_true(run(&world, 0, 0, 7, 0) > 0.45);
}

static void batches_that_end_during_a_rest_count_toward_the_share(void **state)
{
    (void)state;
    struct world world = new_world();
    world.pace.elsewhere = 10;
    uint64_t until_ns = 0;
    for (uint64_t ms = 400; ms <= 800; ms += 400)
        until_ns =
            pace_rest_until(&world.pace, world.now_ns + ms * IO_NS_PER_MS, ms * IO_NS_PER_MS, 1);
    assert_in_range((until_ns - world.now_ns) / IO_NS_PER_MS, 5 * 800, 5 * 850);
}

/* Blocks of `bytes` are written as soon as the budget allows it; returns bytes per second. */
static double spend(struct pace_budget *budget, uint64_t *now_ns, double rate, int64_t bytes)
{
    double total = 0;
    for (unsigned ms = 0; ms < 100 * 1000; ms++, *now_ns += IO_NS_PER_MS) {
        if (pace_budget_paid_ns(budget, *now_ns, rate) > *now_ns)
            continue;
        pace_budget_charge(budget, bytes);
        total += (double)bytes;
    }
    return total / 100;
}

static void the_rate_limit_holds_for_any_block_size_and_after_idle_time(void **state)
{
    (void)state;
    struct pace_budget budget = {0};
    uint64_t now_ns = IO_NS_PER_S;
    for (int64_t bytes = 2000; bytes <= 2000000; bytes *= 10) {
        now_ns += 3600 * IO_NS_PER_S;
        assert_in_range((uint64_t)spend(&budget, &now_ns, 1e6, bytes), 980000, 1030000);
    }
}

static void a_changed_rate_limit_applies_to_what_is_owed(void **state)
{
    (void)state;
    struct pace_budget budget = {.paid_ns = IO_NS_PER_S};
    pace_budget_charge(&budget, 1000);
    assert_int_equal(pace_budget_paid_ns(&budget, IO_NS_PER_S, 1), 1001 * IO_NS_PER_S);
    assert_int_equal(pace_budget_paid_ns(&budget, IO_NS_PER_S, 500), 3 * IO_NS_PER_S);
    assert_int_equal(pace_budget_paid_ns(&budget, IO_NS_PER_S, 0), IO_NS_PER_S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_clients_repair_works_all_the_time),
        cmocka_unit_test(a_few_requests_a_second_cost_repair_next_to_nothing),
        cmocka_unit_test(busy_clients_leave_repair_its_least_share),
        cmocka_unit_test(more_clients_never_get_less),
        cmocka_unit_test(repair_speeds_up_soon_after_the_clients_left),
        cmocka_unit_test(requests_that_do_not_end_count),
        cmocka_unit_test(clients_of_other_hosts_count),
        cmocka_unit_test(hosts_divide_the_share_of_work_that_is_not_urgent),
        cmocka_unit_test(the_rate_limit_holds_for_any_block_size_and_after_idle_time),
        cmocka_unit_test(a_changed_rate_limit_applies_to_what_is_owed),
        cmocka_unit_test(batches_that_end_during_a_rest_count_toward_the_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
