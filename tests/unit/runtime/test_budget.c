/* runtime/budget.h, on a simulated file system that two drives share. */
#include "runtime/budget.h"
#include "runtime/sim.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)
#define DISK_BYTES (2048 * MIB) /* has the smallest reserve */
#define RESERVE_BYTES (128 * MIB)

struct scene {
    void (*play)(struct io *io, struct scene *scene);
    struct sim_machine *machine;
    struct budget *first, *second;
    struct budget_holder holder;
    struct budget_claim claim;
    bool has_ended;
};

static struct budget_claim claim(struct budget_holder *holder)
{
    return CONTAINER_OF(holder, struct scene, holder)->claim;
}

static void leave_free(struct io *io, struct scene *scene, uint64_t bytes)
{
    struct space_info space;
    sim_clear_faults(scene->machine);
    assert_int_equal(io_space(io, "/", &space), OK);
    sim_set_fault(scene->machine,
                  &(struct sim_fault){.prefix = "", .taken_bytes = space.free_bytes - bytes});
    assert_int_equal(budget_poll(io, scene->first), OK);
    assert_int_equal(budget_poll(io, scene->second), OK);
}

static void scene_fiber(struct io *io, void *argument)
{
    struct scene *scene = argument;
    struct list drives;
    list_init(&drives);
    assert_int_equal(io_make_directory(io, "/a"), OK);
    assert_int_equal(io_make_directory(io, "/b"), OK);
    assert_int_equal(budget_open(io, "/a", &drives, &scene->first), OK);
    assert_int_equal(budget_open(io, "/b", &drives, &scene->second), OK);
    assert_int_equal(budget_create_files(io, scene->first), OK);
    budget_add_holder(scene->first, &scene->holder);
    scene->claim.held_bytes = 100 * MIB; /* so the reserve files have their full size */
    assert_int_equal(budget_tick(io, scene->first), OK);
    scene->play(io, scene);
    budget_remove_holder(&scene->holder);
    budget_close(scene->first, &drives);
    budget_close(scene->second, &drives);
    scene->has_ended = true;
}

static bool has_ended(void *scene)
{
    return ((struct scene *)scene)->has_ended;
}

#define SCENE(name)                                                                                \
    static void play_##name(struct io *io, struct scene *scene);                                   \
    static void name(void **state)                                                                 \
    {                                                                                              \
        (void)state;                                                                               \
        run(play_##name);                                                                          \
    }                                                                                              \
    static void play_##name(struct io *io, struct scene *scene)

static void run(void (*play)(struct io *io, struct scene *scene))
{
    struct sim *sim = sim_new(&(struct sim_options){.seed = 1, .disk_bytes = DISK_BYTES});
    struct scene scene = {.play = play, .machine = sim_machine_new(sim, 1), .holder.claim = claim};
    assert_int_equal(sim_spawn(scene.machine, 0, scene_fiber, &scene), OK);
    assert_true(sim_run(sim, has_ended, &scene, sim_now_ns(sim) + 600 * IO_NS_PER_S));
    sim_free(sim);
}

SCENE(each_class_leaves_space_for_those_before_it)
{
    leave_free(io, scene, 200 * MIB);
    for (int class = BUDGET_DATA; class >= BUDGET_RECLAMATION; class--) {
        uint64_t bytes = budget_available_bytes(scene->first, (enum budget_class)class);
        assert_true(bytes > 0);
        assert_int_equal(budget_take(io, scene->first, (enum budget_class)class, bytes), OK);
        assert_int_equal(budget_take(io, scene->first, (enum budget_class)class, 1), ERR_NO_SPACE);
    }
}

/* Repair has gone as far as it may, and a flush of 33 MiB was due. A leader stops accepting deletes
 * when 48 MiB are unflushed, so without this flush nothing that they free comes back. */
SCENE(a_full_drive_has_space_for_the_flush_that_deletes_wait_for)
{
    leave_free(io, scene, RESERVE_BYTES);
    uint64_t repair_bytes = budget_available_bytes(scene->second, BUDGET_REPAIR);
    leave_free(io, scene, RESERVE_BYTES - repair_bytes - 33 * MIB);
    assert_int_equal(budget_acquire(io, scene->second, BUDGET_DELETION, 49 * MIB), OK);
}

SCENE(drives_on_one_file_system_share_grants_and_claims)
{
    scene->claim.bytes = 20 * MIB;
    leave_free(io, scene, RESERVE_BYTES + 50 * MIB);
    assert_int_equal(budget_take(io, scene->first, BUDGET_DATA, 20 * MIB), OK);
    assert_int_equal(budget_available_bytes(scene->second, BUDGET_DATA), 10 * MIB);
    assert_int_equal(budget_take(io, scene->second, BUDGET_DATA, 20 * MIB), ERR_NO_SPACE);
    assert_true(budget_refuses_data(scene->second));
    assert_true(budget_patience_ns(scene->second, io_now_ns(io)) > 0);

    assert_int_equal(budget_poll(io, scene->second), OK); /* the grant was not used */
    assert_false(budget_refuses_data(scene->second));
    assert_int_equal(budget_take(io, scene->second, BUDGET_DATA, 20 * MIB), OK);
}

SCENE(a_writer_waits_while_the_metadata_has_been_granted_the_last_space)
{
    leave_free(io, scene, RESERVE_BYTES + 15 * MIB);
    assert_int_equal(budget_patience_ns(scene->first, io_now_ns(io)), 0);
    assert_int_equal(budget_take(io, scene->first, BUDGET_METADATA, 16 * MIB), OK);
    assert_int_equal(budget_available_bytes(scene->first, BUDGET_DATA), 0);
    assert_true(budget_patience_ns(scene->first, io_now_ns(io)) > 0);
}

SCENE(only_deletions_and_reclamation_get_the_reserve_file)
{
    leave_free(io, scene, 20 * MIB); /* the file has 32 MiB */
    assert_int_equal(budget_acquire(io, scene->first, BUDGET_METADATA, MIB), ERR_NO_SPACE);
    assert_int_equal(budget_acquire(io, scene->first, BUDGET_DELETION, MIB), OK);
    assert_int_equal(scene->first->free_bytes, 20 * MIB);
    assert_int_equal(budget_acquire(io, scene->first, BUDGET_DELETION, 40 * MIB), OK);
}

SCENE(eight_starts_find_space_although_others_take_every_byte)
{
    leave_free(io, scene, 0);
    for (unsigned i = 0; i < 8; i++) {
        leave_free(io, scene, 0);
        assert_int_equal(scene->first->free_bytes, 0);
        budget_prepare_start(io, scene->first);
        assert_int_equal(scene->first->free_bytes, BUDGET_START_BYTES);
    }
}

static void the_reserve_of_any_drive_covers_a_cycle(void **state)
{
    (void)state;
    for (uint64_t total = 48 * MIB; total < UINT64_C(1) << 50; total += total / 7) {
        struct budget_sizes sizes = budget_sizes_of(total);
        assert_true(sizes.step_bytes >= MIB); /* a thousand of the longest keys */
        assert_true(sizes.cycle_bytes >= 3 * sizes.step_bytes);
        assert_true(sizes.cycle_bytes < sizes.reserve_bytes);
    }
}

SCENE(stores_share_the_step_for_flushes_and_compact_one_at_a_time)
{
    struct scene other = {.holder.claim = claim, .claim.is_store = true};
    scene->claim.is_store = true;
    budget_add_holder(scene->second, &other.holder);
    for (uint64_t free_bytes = 2 * RESERVE_BYTES - MIB; free_bytes >= 32 * MIB; free_bytes /= 2) {
        leave_free(io, scene, free_bytes);
        uint64_t flush_bytes =
            budget_unflushed_bytes_max(scene->first) + budget_unflushed_bytes_max(scene->second);
        uint64_t compaction_bytes = 0;
        assert_true(flush_bytes <= RESERVE_BYTES / 4);
        assert_true(budget_begin_compaction(scene->first, &compaction_bytes));
        assert_false(budget_begin_compaction(scene->second, &(uint64_t){0}));
        assert_true(flush_bytes + compaction_bytes <= free_bytes);
        budget_end_compaction(scene->first);
    }
    budget_remove_holder(&other.holder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_class_leaves_space_for_those_before_it),
        cmocka_unit_test(a_full_drive_has_space_for_the_flush_that_deletes_wait_for),
        cmocka_unit_test(drives_on_one_file_system_share_grants_and_claims),
        cmocka_unit_test(a_writer_waits_while_the_metadata_has_been_granted_the_last_space),
        cmocka_unit_test(only_deletions_and_reclamation_get_the_reserve_file),
        cmocka_unit_test(the_reserve_of_any_drive_covers_a_cycle),
        cmocka_unit_test(stores_share_the_step_for_flushes_and_compact_one_at_a_time),
        cmocka_unit_test(eight_starts_find_space_although_others_take_every_byte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
