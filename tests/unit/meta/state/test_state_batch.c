/* Entries that share a batch: later entries see their rows at once, and readers only once the batch
 * is written (I9). Every test that uses the fixture also compares the hashes (I10). */
#include "fixture.h"

FIXTURE_SERVER

static enum err create(struct world *world, const char *name)
{
    struct bucket bucket;
    return meta_bucket_create(NULL, world->client, slice_of_text(name), SLICE_LITERAL("owner"),
                              SLICE_LITERAL(""), &bucket);
}

static bool is_readable(struct world *world, const char *name)
{
    struct bucket bucket;
    enum err err = meta_bucket_find(NULL, world->client, slice_of_text(name), &bucket);
    assert_true(err == OK || err == ERR_NOT_FOUND);
    return err == OK;
}

static void begin_job(struct world *world)
{
    state_begin_batches(world->server->state, STATE_BATCH_ROWS_MAX);
}

static void seal_job(struct world *world)
{
    assert_int_equal(state_seal_batch(the_lane(), world->server->state), OK);
}

/* Leaves one bucket in the sealed batch, whose index it returns, and one in the next. */
static uint64_t hold_two_buckets(struct world *world)
{
    begin_job(world);
    assert_int_equal(create(world, "sealed"), OK);
    seal_job(world);
    uint64_t index = world->server->log_count;
    begin_job(world);
    assert_int_equal(create(world, "filling"), OK);
    return index;
}

static void entries_see_held_rows_before_readers_do(void **unused)
{
    (void)unused;
    AUTO_VALUE(world) world;
    world_init(&world);
    hold_two_buckets(&world);
    assert_int_equal(create(&world, "sealed"), ERR_EXISTS);
    assert_int_equal(create(&world, "filling"), ERR_EXISTS);
    assert_false(is_readable(&world, "sealed"));

    assert_int_equal(state_write_sealed(the_lane(), world.server->state), OK);
    assert_true(is_readable(&world, "sealed"));
    assert_false(is_readable(&world, "filling"));
    assert_int_equal(state_end_batches(the_lane(), world.server->state), OK);
    assert_true(is_readable(&world, "filling"));
}

static void a_late_writer_restores_no_older_rows(void **unused)
{
    (void)unused;
    AUTO_VALUE(world) world;
    world_init(&world);
    hold_two_buckets(&world);
    assert_int_equal(meta_bucket_delete(NULL, world.client, SLICE_LITERAL("sealed"), 0), OK);
    assert_int_equal(state_end_batches(the_lane(), world.server->state), OK);
    assert_int_equal(state_write_sealed(the_lane(), world.server->state), OK);
    assert_false(is_readable(&world, "sealed"));
    assert_int_equal(create(&world, "sealed"), OK);
}

static void a_snapshot_has_the_position_of_its_rows(void **unused)
{
    (void)unused;
    AUTO_VALUE(world) world;
    world_init(&world);
    uint64_t before = world.server->log_count;
    uint64_t sealed = hold_two_buckets(&world);
    struct state_position position;
    kv_snapshot_free(state_snapshot_new(world.server->state, &position));
    assert_int_equal(position.index, before);
    assert_int_equal(state_write_sealed(the_lane(), world.server->state), OK);
    kv_snapshot_free(state_snapshot_new(world.server->state, &position));
    assert_int_equal(position.index, sealed);
    assert_int_equal(position.hash, world.server->log[sealed - 1].hash);
}

static void a_crash_between_two_batches_replays_the_second(void **unused)
{
    (void)unused;
    AUTO_VALUE(world) world;
    world_init(&world);
    struct meta_group *server = world.server;
    uint64_t sealed = hold_two_buckets(&world);
    assert_int_equal(state_write_sealed(the_lane(), server->state), OK);
    state_free(server->state);
    assert_int_equal(state_open(the_lane(), server->kv, &server->state), OK);
    assert_int_equal(state_position(server->state).index, sealed);
    assert_true(is_readable(&world, "sealed"));
    assert_false(is_readable(&world, "filling"));

    for (uint64_t index = sealed + 1; index <= server->log_count; index++) {
        const struct recorded *lost = &server->log[index - 1];
        AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
        assert_int_equal(state_apply(the_lane(), server->state, index, lost->term,
                                     slice_of(lost->data, lost->bytes), &answer),
                         OK);
        assert_int_equal(state_position(server->state).hash, lost->hash);
    }
    assert_true(is_readable(&world, "filling"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_see_held_rows_before_readers_do),
        cmocka_unit_test(a_late_writer_restores_no_older_rows),
        cmocka_unit_test(a_snapshot_has_the_position_of_its_rows),
        cmocka_unit_test(a_crash_between_two_batches_replays_the_second),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
