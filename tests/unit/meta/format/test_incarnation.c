/* Incarnations (meta/incarnation.h), and what a recovery does to the state machine. */
#include "fixture.h"
#include "meta/features.h"
#include "meta/incarnation.h"
#include "state_recovery.h"

FIXTURE_SERVER

static const struct meta_incarnation never_recovered;

static struct meta_incarnation recover_at(const struct meta_incarnation *parent, uint64_t random,
                                          uint64_t last_term, uint64_t last_index)
{
    struct meta_incarnation next;
    assert_int_equal(meta_incarnation_next(parent, last_term, last_term, last_index,
                                           (uint64_t[]){random, 2 * random}, &next),
                     OK);
    return next;
}

static struct meta_incarnation recover(const struct meta_incarnation *parent, uint64_t random)
{
    return recover_at(parent, random, parent->lineage[0].term + 5, 100);
}

static void only_a_descendant_supersedes(void **state)
{
    (void)state;
    struct meta_incarnation a = recover(&never_recovered, 1);
    struct meta_incarnation b = recover(&never_recovered, 2);
    struct meta_incarnation a2 = recover(&a, 3);
    struct meta_incarnation a3 = recover(&a2, 4);
    struct meta_incarnation other_a2 = recover(&a, 5);
    const struct {
        const struct meta_incarnation *first, *second;
        enum meta_incarnation_order order, reverse;
    } cases[] = {
        {&never_recovered, &never_recovered, META_INCARNATION_SAME, META_INCARNATION_SAME},
        {&a2, &a2, META_INCARNATION_SAME, META_INCARNATION_SAME},
        {&never_recovered, &a, META_INCARNATION_NEWER, META_INCARNATION_OLDER},
        {&a, &a3, META_INCARNATION_NEWER, META_INCARNATION_OLDER},
        {&a, &b, META_INCARNATION_UNRELATED, META_INCARNATION_UNRELATED},
        {&b, &a3, META_INCARNATION_UNRELATED, META_INCARNATION_UNRELATED},
        {&other_a2, &a3, META_INCARNATION_UNRELATED, META_INCARNATION_UNRELATED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(meta_incarnation_compare(cases[i].first, cases[i].second), cases[i].order);
        assert_int_equal(meta_incarnation_compare(cases[i].second, cases[i].first),
                         cases[i].reverse);
    }
}

static void a_log_has_diverged_if_it_goes_beyond_what_a_recovery_kept(void **state)
{
    (void)state;
    struct meta_incarnation first = recover_at(&never_recovered, 1, 7, 100);
    uint64_t term = first.lineage[0].term;
    struct meta_incarnation second = recover_at(&first, 2, term + 1, 200);
    struct meta_incarnation rewound = recover_at(&first, 3, 7, 50); /* from a superseded replica */
    const struct {
        const struct meta_incarnation *incarnation;
        uint64_t last_term, last_index;
        bool lacks;
    } cases[] = {
        {&first, 7, 100, false},     {&first, 7, 101, true},         {&first, 8, 90, true},
        {&first, 6, 150, false},     {&second, 7, 100, false},       {&second, 7, 101, true},
        {&second, term, 150, false}, {&second, term + 1, 201, true}, {&rewound, 7, 60, true},
        {&rewound, 7, 50, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(meta_incarnation_supersedes(cases[i].incarnation, cases[i].last_term));
        assert_int_equal(
            meta_incarnation_lacks(cases[i].incarnation, cases[i].last_term, cases[i].last_index),
            cases[i].lacks);
    }
    assert_false(meta_incarnation_supersedes(&first, term));
    assert_false(meta_incarnation_supersedes(&never_recovered, 0));
}

/* With the largest jump each time. */
static void epochs_last_for_hundreds_of_recoveries_and_never_wrap(void **state)
{
    (void)state;
    struct meta_incarnation current = never_recovered;
    for (;;) {
        struct meta_incarnation next;
        struct meta_incarnation decoded;
        uint64_t term = current.lineage[0].term + 1;
        uint64_t epochs_left = META_EPOCH_END - (term >> META_EPOCH_TERM_BITS);
        uint64_t random[2] = {(epochs_left - 2 * META_EPOCH_SPAN) / 128, current.number * 2};
        enum err err = meta_incarnation_next(&current, term, term, UINT64_MAX, random, &next);
        if (err == ERR_LIMIT)
            break;
        assert_int_equal(err, OK);
        assert_true(next.lineage[0].term >= term + (1 << META_EPOCH_TERM_BITS));
        assert_true(next.lineage[0].term < UINT64_C(1) << (64 - TERM_SEQUENCES_BITS));
        assert_int_equal(meta_incarnation_compare(&current, &next), META_INCARNATION_NEWER);
        AUTO_VALUE(bytes) encoded = {.max = META_INCARNATION_BYTES_MAX};
        meta_incarnation_encode(&next, &encoded);
        assert_int_equal(meta_incarnation_decode(bytes_slice(&encoded), &decoded), OK);
        assert_memory_equal(&decoded, &next, sizeof next);
        assert_int_equal(
            meta_incarnation_decode(slice_of(encoded.data, encoded.bytes - 1), &decoded),
            ERR_CORRUPT);
        current = next;
    }
    assert_true(current.number > 500);
    assert_int_equal(meta_incarnation_decode(slice_of("", 1), &current), ERR_CORRUPT);
}

/* --- the state machine --- */

static void enter(struct world *world, const struct meta_incarnation *incarnation, bool holds)
{
    struct command command = {.type = COMMAND_RECOVERED,
                              .recovered = {.incarnation = incarnation->number,
                                            .id = incarnation->lineage[0].id,
                                            .holds = holds}};
    world->server->term = incarnation->lineage[0].term;
    assert_int_equal(server_entry(world->server, &(struct entry_header){0}, &command).err, OK);
}

enum { ID_SESSION, ID_BUCKET, ID_VOLUME, ID_STAMP, ID_BLOCK, ID_KINDS };

static void issue_ids(struct world *world, const char *bucket_name, uint64_t out_ids[ID_KINDS])
{
    struct bucket bucket;
    struct volume volume;
    struct lease lease;
    struct object_written written;
    struct object_put put = {.bucket_id = world->bucket_id, .key = SLICE_LITERAL("key")};
    server_open_session(world->server);
    assert_int_equal(meta_bucket_create(NULL, world->client, slice_of_text(bucket_name),
                                        SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket),
                     OK);
    assert_int_equal(meta_volume_create(NULL, world->client, 1, 1, world->volume.slots, &volume),
                     OK);
    assert_int_equal(meta_object_put(NULL, world->client, &put, &written), OK);
    assert_int_equal(meta_lease_open(NULL, world->client, world->volume.id, 1, 1, &lease), OK);
    out_ids[ID_SESSION] = world->server->session;
    out_ids[ID_BUCKET] = bucket.id;
    out_ids[ID_VOLUME] = volume.id;
    out_ids[ID_STAMP] = written.stamp;
    out_ids[ID_BLOCK] = lease.from;
}

/* Three histories with a common beginning: one goes on, two are recovered independently. */
static void no_id_is_issued_in_two_histories(void **state)
{
    (void)state;
    enum { HISTORIES = 3, ROUNDS = 20 };
    uint64_t ids[HISTORIES * ROUNDS][ID_KINDS];
    for (unsigned history = 0; history < HISTORIES; history++) {
        struct world world;
        struct meta_incarnation incarnation = recover(&never_recovered, history);
        uint32_t level = 0;
        world_init_at(&world, FEATURE_LEVEL_4);
        if (history > 0)
            enter(&world, &incarnation, false);
        for (unsigned round = 0; round < ROUNDS; round++) {
            AUTO_STRING name = mem_format("bucket-%u", round);
            issue_ids(&world, name, ids[history * ROUNDS + round]);
        }
        assert_int_equal(meta_feature_level(NULL, world.client, &level), OK);
        assert_int_equal(level, history > 0 ? FEATURE_LEVEL_5 : FEATURE_LEVEL_4);
        world_deinit(&world);
    }
    for (unsigned kind = 0; kind < ID_KINDS; kind++) {
        for (unsigned i = 1; i < HISTORIES * ROUNDS; i++)
            assert_true(ids[i - 1][kind] < ids[i][kind]);
    }
}

static enum block_status status_of(struct world *world, uint64_t term)
{
    struct block_id id = {.volume = world->volume.id, .sequence = term << TERM_SEQUENCES_BITS};
    enum block_status status = BLOCK_LIVE;
    assert_int_equal(meta_block_status(NULL, world->client, &id, 1, &status), OK);
    return status;
}

static void blocks_of_other_incarnations_are_held_until_the_loss_is_accepted(void **state)
{
    (void)state;
    struct world world;
    struct meta_recovery record;
    struct meta_incarnation first = recover(&never_recovered, 1);
    struct meta_incarnation second = recover(&first, 2);
    uint64_t own = second.lineage[0].term;
    uint64_t newer = recover(&second, 3).lineage[0].term;
    world_init(&world);
    assert_int_equal(status_of(&world, 2), BLOCK_UNKNOWN);
    enter(&world, &first, true);
    enter(&world, &second, false); /* does not lift the hold of the first */
    assert_int_equal(status_of(&world, 2), BLOCK_HELD);
    assert_int_equal(status_of(&world, newer), BLOCK_HELD);
    assert_int_equal(status_of(&world, own), BLOCK_UNKNOWN);
    assert_int_equal(meta_recovery_find(NULL, world.client, &record), OK);
    assert_int_equal(meta_recovery_accept(NULL, world.client, &record), OK);
    assert_int_equal(status_of(&world, 2), BLOCK_NEVER);
    assert_int_equal(status_of(&world, newer), BLOCK_UNKNOWN); /* this one may be superseded */
    assert_int_equal(status_of(&world, own), BLOCK_UNKNOWN);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_descendant_supersedes),
        cmocka_unit_test(a_log_has_diverged_if_it_goes_beyond_what_a_recovery_kept),
        cmocka_unit_test(epochs_last_for_hundreds_of_recoveries_and_never_wrap),
        cmocka_unit_test(no_id_is_issued_in_two_histories),
        cmocka_unit_test(blocks_of_other_incarnations_are_held_until_the_loss_is_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
