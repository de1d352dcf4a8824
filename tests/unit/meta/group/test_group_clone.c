/* The first replica of a restored or recovered group is durable once it has been created. */
#include "backup_rows.h"
#include "base/log.h"
#include "base/mem.h"
#include "group_clone.h"
#include "kv/memory.h"
#include "replica_path.h"
#include "runtime/sim.h"
#include "server_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* A power cut keeps about half of the names that were not synced. */
enum { SEEDS = 16, GROUP = 9, REPLICA = 3, INDEX = 50, TERM = 2 };

struct world {
    struct sim *sim;
    struct sim_machine *machine;
    struct kv_memory_world *stores;
    enum err (*body)(struct io *io, struct world *world);
    enum err err;
    bool is_done;
    uint64_t stored_index;
};

static void body_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    world->err = world->body(io, world);
    world->is_done = true;
}

static bool is_done(void *world)
{
    return ((const struct world *)world)->is_done;
}

static enum err run(struct world *world, enum err (*body)(struct io *io, struct world *world))
{
    world->body = body;
    world->is_done = false;
    assert_int_equal(sim_spawn(world->machine, 0, body_fiber, world), OK);
    assert_true(sim_run(world->sim, is_done, world, UINT64_MAX));
    return world->err;
}

static uint64_t last_flush(void *context, uint64_t bound)
{
    (void)context, (void)bound;
    return 0;
}

static enum err fill(struct io *io, struct group_clone *clone)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    struct row_key key = row_key_table(TABLE_APPLIED);
    applied_row_encode(&value, &(struct applied_row){.index = INDEX, .term = TERM});
    rows_append(&rows, row_key_slice(&key), bytes_slice(&value));
    return group_clone_write(io, clone, bytes_slice(&rows), NULL);
}

static enum err create(struct io *io, struct world *world)
{
    static const uint64_t random[2] = {1, 2};
    AUTO_STRING directory = NULL;
    struct meta_incarnation incarnation;
    TRY(meta_incarnation_next(&(struct meta_incarnation){0}, TERM, 0, 0, random, &incarnation));
    TRY(io_make_directory(io, "/d"));
    TRY(io_sync_directory(io, "/"));
    TRY(group_clone_make_place(io, "/d/meta", GROUP, &directory));
    struct group_clone clone = {
        .range = {.group = GROUP}, .position = {.term = TERM, .index = INDEX}, .fill = fill};
    struct meta_server_options options = {.directory = directory,
                                          .cluster_id = {1},
                                          .replica_id = REPLICA,
                                          .kv = kv_memory_provider(world->stores),
                                          .log_segment_bytes = 1 << 20};
    return group_clone_create(io, &clone, &options, &incarnation);
}

static enum err read_index(struct lane *lane, struct world *world)
{
    AUTO_STRING directory = replica_path_of_range("/d/meta", GROUP);
    AUTO_STRING path = server_store_path(directory, REPLICA);
    AUTO(kv) kv = NULL;
    AUTO(state) state = NULL;
    TRY(server_open_store(lane, kv_memory_provider(world->stores), path, false, NULL, &kv));
    TRY(state_open(lane, kv, &state));
    world->stored_index = state_position(state).index;
    return OK;
}

static void read_on_lane(struct lane *lane, void *argument)
{
    struct world *world = argument;
    world->err = read_index(lane, world);
}

static enum err find(struct io *io, struct world *world)
{
    AUTO_STRING directory = replica_path_of_range("/d/meta", GROUP);
    AUTO(lane) lane = NULL;
    bool has_replica = false;
    TRY(meta_server_probe(io, directory, &has_replica));
    if (!has_replica)
        return ERR_NOT_FOUND;
    TRY(lane_new(io, "test", 1, &lane));
    TRY(lane_run(io, lane, read_on_lane, world));
    return world->err;
}

static void a_new_replica_and_its_rows_survive_a_power_cut(void **unused)
{
    (void)unused;
    log_set_level(LOG_ERROR);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.sim = sim_new(&(struct sim_options){.seed = seed}),
                              .stores = kv_memory_world_new()};
        world.machine = sim_machine_new(world.sim, 1);
        assert_int_equal(run(&world, create), OK);
        sim_power_cut(world.machine);
        kv_memory_crash(world.stores, last_flush, NULL);
        sim_power_on(world.machine);
        assert_int_equal(run(&world, find), OK);
        assert_int_equal(world.stored_index, INDEX);
        sim_free(world.sim);
        kv_memory_world_free(world.stores);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_replica_and_its_rows_survive_a_power_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
