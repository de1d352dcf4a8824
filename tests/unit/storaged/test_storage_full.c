/* Drives that fill up, all or some of them, while others are gone. */
#include "drives_test.h"
#include "runtime/budget.h"

enum { DRIVES = 6 };
#define DISK_BYTES (UINT64_C(64) << 30)
#define RESERVE_BYTES (UINT64_C(2) << 30)

/* Somebody else leaves at most so much of a drive. */
static void leave_free(struct node *node, const char *directory, uint64_t bytes)
{
    sim_set_fault(node->machine,
                  &(struct sim_fault){.prefix = directory, .taken_bytes = DISK_BYTES - bytes});
}

static enum storage_writes writes_of(struct io *io, const struct node *node)
{
    char text[STORAGE_WRITES_TEXT_BYTES];
    return storage_writes(io, node->storage, text);
}

/* Stands for a metadata replica on the first drive. */
struct replica {
    struct budget_holder holder;
    struct budget_claim claim;
};

static struct budget_claim claim_of(struct budget_holder *holder)
{
    return CONTAINER_OF(holder, struct replica, holder)->claim;
}

static void start_with_replica(struct io *io, struct node *node, struct replica *replica)
{
    assert_int_equal(node_start(io, node), OK);
    replica->holder.claim = claim_of;
    budget_add_holder(status_at(io, node, "/d0").budget, &replica->holder);
}

static void stop_with_replica(struct io *io, struct node *node, struct replica *replica)
{
    budget_remove_holder(&replica->holder);
    node_stop(io, node);
}

static void pull(struct node *node, const char *directory, const char *away)
{
    assert_int_equal(sim_move_directory(node->machine, directory, away), OK);
}

/* Of the drives: how many have only a tenth left, are at their reserve, are gone. */
struct full_case {
    uint32_t scarce, full, gone;
    enum err err; /* of a block, with `profile` on OK */
    struct redundancy profile;
    enum storage_writes writes;
};

static const struct full_case CASES[] = {
    {0, 0, 0, OK, {4, 2}, STORAGE_WRITES_WHOLE},
    {6, 0, 0, OK, {4, 2}, STORAGE_WRITES_WHOLE},
    {4, 0, 2, OK, {2, 2}, STORAGE_WRITES_NARROW},
    {4, 1, 1, OK, {2, 2}, STORAGE_WRITES_NARROW},
    {0, 1, 0, OK, {3, 2}, STORAGE_WRITES_NARROW},
    {0, 3, 0, OK, {1, 2}, STORAGE_WRITES_NARROW},
    {0, 4, 0, ERR_NO_SPACE, {0, 0}, STORAGE_WRITES_NO_SPACE},
    {0, 2, 2, ERR_NO_SPACE, {0, 0}, STORAGE_WRITES_NO_SPACE},
    {0, 6, 0, ERR_NO_SPACE, {0, 0}, STORAGE_WRITES_NO_SPACE},
};

static void require_case(struct io *io, struct node *node, const struct full_case *wanted)
{
    struct known_block block;
    struct lease lease = {0};
    enum err err = write_one(io, node, 77, 300000, &block, &lease);
    if (err == OK && wanted->err == ERR_NO_SPACE)
        err = storage_check_space(node->client); /* the gateway asks first */
    assert_int_equal(err, wanted->err);
    assert_int_equal(writes_of(io, node), wanted->writes);
    if (err != OK)
        return;
    assert_int_equal(block.ref.missing, 0);
    assert_int_equal(lease.data_shards, wanted->profile.data_shards);
    assert_int_equal(lease.parity_shards, wanted->profile.parity_shards);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
}

static void fill_and_pull(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    const struct full_case *wanted = &CASES[many_of(node)->count];
    for (uint32_t i = 0; i < DRIVES; i++) {
        if (i < wanted->scarce)
            leave_free(node, node->directories[i], DISK_BYTES / 20);
        else if (i < wanted->scarce + wanted->full)
            leave_free(node, node->directories[i], RESERVE_BYTES / 2);
        else if (i < wanted->scarce + wanted->full + wanted->gone)
            pull(node, node->directories[i], i % 2 == 0 ? "/away0" : "/away1");
    }
    assert_int_equal(io_sleep_ms(io, 3500), OK);
    require_case(io, node, wanted);
    read_blocks(io, node);
    /* There is space again. */
    sim_clear_faults(node->machine);
    assert_int_equal(io_sleep_ms(io, 3500), OK);
    struct known_block block;
    struct lease lease;
    assert_int_equal(storage_check_space(node->client), OK);
    assert_int_equal(write_one(io, node, 78, 300000, &block, &lease), OK);
    assert_int_equal(lease.data_shards, DRIVES - wanted->gone - 2);
    node_stop(io, node);
}

static void redundancy_narrows_before_writes_are_refused(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < sizeof CASES / sizeof CASES[0]; i++) {
        struct many *many = many_new(i + 1, DRIVES);
        many->count = i;
        node_run(&many->node, fill_and_pull);
        many_free(many);
    }
}

/* There is more than the reserve, but not enough for what is asked. */
static void ask_for_too_much(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(io_sleep_ms(io, 3000), OK); /* its own files are made */
    uint64_t free_bytes = status_at(io, node, "/d0").free_bytes;
    uint64_t taken_bytes = free_bytes - RESERVE_BYTES - (40 << 20);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d0", .taken_bytes = taken_bytes});
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    assert_int_equal(status_at(io, node, "/d0").state, DRIVE_STATE_OK);
    struct known_block block;
    struct lease lease;
    for (unsigned i = 0; i < 8; i++) {
        enum err err = write_one(io, node, i, 8 << 20, &block, &lease);
        if (err == OK)
            continue;
        assert_int_equal(err, ERR_NO_SPACE);
        assert_int_equal(status_at(io, node, "/d0").state, DRIVE_STATE_FULL);
        assert_int_equal(writes_of(io, node), STORAGE_WRITES_NO_SPACE);
        many_of(node)->count++;
    }
    assert_true(many_of(node)->count > 0);
    sim_clear_faults(node->machine);
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    assert_int_equal(status_at(io, node, "/d0").state, DRIVE_STATE_OK);
    assert_int_equal(write_one(io, node, 9, 8 << 20, &block, &lease), OK);
    node_stop(io, node);
}

static void a_drive_that_refuses_says_that_it_is_full(void **state)
{
    (void)state;
    struct many *many = many_new(1, 1);
    node_run(&many->node, ask_for_too_much);
    many_free(many);
}

/* A quota: the file system says that there is space, and gives none. */
static void deny_space(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d0/", .full = true});
    unsigned missing = 0;
    for (unsigned i = 0; i < 60; i++) {
        struct known_block block;
        struct lease lease;
        assert_int_equal(write_one(io, node, i, 2000000, &block, &lease), OK);
        missing += block.ref.missing != 0;
        assert_int_equal(io_sleep_ms(io, 100), OK);
    }
    assert_int_equal(status_at(io, node, "/d0").state, DRIVE_STATE_FULL);
    assert_int_equal(writes_of(io, node), STORAGE_WRITES_NARROW);
    require_profile(io, node, 3, 2);
    assert_true(missing < 20); /* of the first second */
    sim_clear_faults(node->machine);
    assert_int_equal(io_sleep_ms(io, 3500), OK);
    assert_int_equal(status_at(io, node, "/d0").state, DRIVE_STATE_OK);
    require_profile(io, node, 4, 2);
    node_stop(io, node);
}

static void a_drive_with_a_quota_is_written_around(void **state)
{
    (void)state;
    struct many *many = many_new(1, DRIVES);
    node_run(&many->node, deny_space);
    many_free(many);
}

/* Only the metadata writes, so the file system's figures do not show the quota. */
static void deny_replica(struct io *io, struct node *node)
{
    struct replica replica = {0};
    start_with_replica(io, node, &replica);
    assert_int_equal(writes_of(io, node), STORAGE_WRITES_WHOLE);
    replica.claim.is_denied = true;
    assert_int_equal(writes_of(io, node), STORAGE_WRITES_NO_SPACE); /* before any poll */
    assert_int_equal(io_sleep_ms(io, 3500), OK);
    assert_int_equal(status_at(io, node, "/d0").state, DRIVE_STATE_FULL);
    replica.claim.is_denied = false;
    assert_int_equal(io_sleep_ms(io, 2500), OK);
    assert_int_equal(writes_of(io, node), STORAGE_WRITES_WHOLE);
    stop_with_replica(io, node, &replica);
}

static void a_drive_that_denies_a_replica_space_is_full_at_once(void **state)
{
    (void)state;
    struct many *many = many_new(1, 1);
    node_run(&many->node, deny_replica);
    many_free(many);
}

static void deny_shard(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(io_sleep_ms(io, 3000), OK);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d0/", .full = true});
    struct known_block block;
    struct lease lease;
    assert_int_equal(write_one(io, node, 1, 2000000, &block, &lease), ERR_NO_SPACE);
    assert_int_equal(writes_of(io, node), STORAGE_WRITES_NO_SPACE);
    sim_clear_faults(node->machine);
    node_stop(io, node);
}

static void a_drive_that_denies_a_shard_space_is_full_at_once(void **state)
{
    (void)state;
    struct many *many = many_new(1, 1);
    node_run(&many->node, deny_shard);
    many_free(many);
}

static enum drive_state state_with_free(struct io *io, struct node *node, uint64_t bytes)
{
    leave_free(node, "/d0", bytes);
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    return status_at(io, node, "/d0").state;
}

static void hover_above_reserve(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(io_sleep_ms(io, 3000), OK); /* its own files are made */
    uint64_t reserve = RESERVE_BYTES + DISK_BYTES - status_at(io, node, "/d0").free_bytes;
    assert_int_equal(state_with_free(io, node, reserve + (8 << 20)), DRIVE_STATE_OK);
    assert_int_equal(state_with_free(io, node, reserve - (8 << 20)), DRIVE_STATE_FULL);
    assert_int_equal(state_with_free(io, node, reserve + (8 << 20)), DRIVE_STATE_FULL);
    assert_int_equal(state_with_free(io, node, reserve + (24 << 20)), DRIVE_STATE_OK);
    node_stop(io, node);
}

static void a_full_drive_needs_16_mib_above_its_reserve_to_accept_objects_again(void **state)
{
    (void)state;
    struct many *many = many_new(1, 1);
    node_run(&many->node, hover_above_reserve);
    many_free(many);
}

/* --- space of deleted objects --- */

static void give_back_soon(struct io *io, void *argument)
{
    struct node *node = argument;
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    sim_clear_faults(node->machine);
}

static void write_after_a_delete(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    leave_free(node, "/d0", RESERVE_BYTES / 2);
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    uint64_t begun_ns = io_now_ns(io);
    assert_int_equal(storage_await_space(io, node->client), ERR_NO_SPACE);
    assert_int_equal(io_now_ns(io), begun_ns); /* nothing was deleted */
    storage_expect_space(io, node->client);
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    assert_int_equal(fiber_group_spawn(io, &fibers, give_back_soon, node), OK);
    assert_int_equal(storage_await_space(io, node->client), OK);
    struct known_block block;
    struct lease lease;
    assert_int_equal(write_one(io, node, 9, 1 << 20, &block, &lease), OK);
    fiber_group_wait(io, &fibers);
    /* Deletes that free nothing hold up a write for some seconds only. */
    leave_free(node, "/d0", RESERVE_BYTES / 2);
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    begun_ns = io_now_ns(io);
    storage_expect_space(io, node->client);
    assert_int_equal(storage_await_space(io, node->client), ERR_NO_SPACE);
    assert_true(io_now_ns(io) - begun_ns < 6 * IO_NS_PER_S);
    node_stop(io, node);
}

static void a_write_after_a_delete_waits_for_its_space(void **state)
{
    (void)state;
    struct many *many = many_new(1, 1);
    node_run(&many->node, write_after_a_delete);
    many_free(many);
}

/* --- space that the metadata borrows --- */

static void write_while_space_is_borrowed(struct io *io, struct node *node)
{
    struct replica replica = {.claim.returns_space = true};
    start_with_replica(io, node, &replica);
    leave_free(node, "/d0", RESERVE_BYTES - (64 << 20));
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    assert_int_equal(storage_check_space(node->client), ERR_NO_SPACE);
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    assert_int_equal(fiber_group_spawn(io, &fibers, give_back_soon, node), OK);
    struct known_block block;
    struct lease lease;
    assert_int_equal(write_one(io, node, 9, 1 << 20, &block, &lease), OK);
    fiber_group_wait(io, &fibers);

    /* Without a loan there is nothing to wait for. */
    replica.claim.returns_space = false;
    assert_int_equal(io_sleep_ms(io, 20000), OK);
    leave_free(node, "/d0", RESERVE_BYTES - (64 << 20));
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    uint64_t begun_ns = io_now_ns(io);
    assert_int_equal(storage_await_space(io, node->client), ERR_NO_SPACE);
    assert_int_equal(io_now_ns(io), begun_ns);
    stop_with_replica(io, node, &replica);
}

static void a_write_waits_for_space_that_is_borrowed(void **state)
{
    (void)state;
    struct many *many = many_new(1, 1);
    node_run(&many->node, write_while_space_is_borrowed);
    many_free(many);
}

static void finish_reclaiming_late(struct io *io, void *argument)
{
    struct replica *replica = argument;
    assert_int_equal(io_sleep_ms(io, 12000), OK);
    replica->claim = (struct budget_claim){0};
}

static void write_while_reclaiming(struct io *io, struct node *node)
{
    leave_free(node, "/d0", RESERVE_BYTES + (60 << 20));
    struct replica replica = {.claim.bytes = 64 << 20};
    start_with_replica(io, node, &replica);
    assert_int_equal(io_sleep_ms(io, 1500), OK);
    assert_int_equal(storage_check_space(node->client), ERR_NO_SPACE);
    replica.claim.returns_space = true;
    assert_int_equal(io_sleep_ms(io, 20000), OK);
    uint64_t begun_ns = io_now_ns(io);
    assert_int_equal(storage_await_space(io, node->client), ERR_NO_SPACE);
    assert_in_range(io_now_ns(io) - begun_ns, 15 * IO_NS_PER_S, 16 * IO_NS_PER_S);

    struct fiber_group fibers;
    fiber_group_init(&fibers);
    assert_int_equal(fiber_group_spawn(io, &fibers, finish_reclaiming_late, &replica), OK);
    assert_int_equal(storage_await_space(io, node->client), OK);
    fiber_group_wait(io, &fibers);
    stop_with_replica(io, node, &replica);
}

static void a_write_waits_up_to_fifteen_seconds_while_space_is_reclaimed(void **state)
{
    (void)state;
    struct many *many = many_new(1, 1);
    node_run(&many->node, write_while_reclaiming);
    many_free(many);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(redundancy_narrows_before_writes_are_refused),
        cmocka_unit_test(a_drive_that_refuses_says_that_it_is_full),
        cmocka_unit_test(a_drive_with_a_quota_is_written_around),
        cmocka_unit_test(a_drive_that_denies_a_replica_space_is_full_at_once),
        cmocka_unit_test(a_drive_that_denies_a_shard_space_is_full_at_once),
        cmocka_unit_test(a_full_drive_needs_16_mib_above_its_reserve_to_accept_objects_again),
        cmocka_unit_test(a_write_after_a_delete_waits_for_its_space),
        cmocka_unit_test(a_write_waits_for_space_that_is_borrowed),
        cmocka_unit_test(a_write_waits_up_to_fifteen_seconds_while_space_is_reclaimed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
