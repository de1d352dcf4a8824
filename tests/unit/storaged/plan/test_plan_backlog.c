/* A plan is finished only when no work remains, which `shale admin rebalance wait` relies on. */
#include "model.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Every volume has a shard on each of the first six hosts, so none can move without one of them. */
static void balancing_remains_while_a_host_restarts(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 6, 1, 1024 * GIB, 0);
    model_write(model, 20, GIB, true);
    model_run(model);
    model_set_host(model, 3, DRIVE_IN_SERVICE, false);
    model_run(model);
    assert_true(plan_is_finished(&model->plan));

    model_add_hosts(model, 6, 1, 1024 * GIB, 0);
    model_reset_counts(model);
    model_run(model);
    assert_int_equal(model->jobs, 0);
    assert_false(plan_is_finished(&model->plan));
    assert_int_equal(model->plan.obstacle.kind, OBSTACLE_DEGRADED);

    model_set_host(model, 3, DRIVE_IN_SERVICE, true);
    model_run(model);
    assert_true(model->jobs > 0);
    assert_true(plan_is_finished(&model->plan));
}

/* The host is far below its share, as if new blocks had avoided it for long. */
static void balancing_waits_for_a_saturated_host(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 7, 1, 1024 * GIB, 0);
    model_write(model, 200, GIB, true);
    model_run(model);
    model_add_hosts(model, 2, 1, 1024 * GIB, 0);
    model->drives[8].is_saturated = true;
    model_reset_counts(model);
    model_run(model);
    assert_int_equal(model_drive_bytes(model, 8), 0);
    assert_true(model_drive_bytes(model, 7) > model_stored_bytes(model) / 10);
    assert_int_equal(model->reencoded, 0);
    assert_false(plan_is_finished(&model->plan));
    assert_int_equal(model->plan.obstacle.kind, OBSTACLE_SATURATED);

    model->drives[8].is_saturated = false;
    model_run(model);
    assert_true(plan_is_finished(&model->plan));
    assert_true(model_drive_bytes(model, 8) > model_stored_bytes(model) / 10);
}

static void a_rebuild_does_not_wait_for_a_saturated_host(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 7, 1, 1024 * GIB, 0);
    model_write(model, 20, GIB, true);
    model->drives[0].is_saturated = true;
    model_set_host(model, 3, DRIVE_LOST, false);
    model_run(model);
    assert_true(model->written[WORK_REBUILD] > 0);
    assert_int_equal(model->plan.remaining[WORK_REBUILD].volumes, 0);
}

static unsigned lost_slots(const struct model *model, const struct plan_job *job)
{
    const struct plan_placement *source = &model->volumes[job->volume].placement;
    unsigned lost = 0;
    for (unsigned slot = 0; slot < plan_width(source->profile); slot++)
        lost += model->drives[source->drives[slot]].standing == DRIVE_LOST;
    return lost;
}

static void volumes_without_a_spare_shard_do_not_wait_for_other_rebuilds(void **state)
{
    (void)state;
    AUTO(model) model = model_new(1);
    model_add_hosts(model, 9, 1, 1024 * GIB, 0);
    model_write(model, 400, GIB, true);
    model_set_host(model, 3, DRIVE_LOST, false);
    do
        model_round(model);
    while (model->plan.job_count > 0); /* until every drive is busy */
    model_set_host(model, 4, DRIVE_LOST, false);
    model_round(model);
    assert_true(model->plan.job_count > 0);
    for (uint32_t i = 0; i < model->plan.job_count; i++)
        assert_int_equal(lost_slots(model, &model->plan.jobs[i]), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(balancing_remains_while_a_host_restarts),
        cmocka_unit_test(balancing_waits_for_a_saturated_host),
        cmocka_unit_test(a_rebuild_does_not_wait_for_a_saturated_host),
        cmocka_unit_test(volumes_without_a_spare_shard_do_not_wait_for_other_rebuilds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
