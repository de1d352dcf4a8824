/* Merging the catalogs of a lost history into a recovered root (I119, I149). */
#include "fixture.h"
#include "meta/catalog.h"
#include "meta/features.h"
#include "meta/recovery.h"
#include "meta/volumes.h"

FIXTURE_SERVER

#define MUST(function, world, ...)                                                                 \
    assert_int_equal(function(NULL, (world)->client, __VA_ARGS__), OK)

enum { SEEDS = 60, STEPS = 40, BLOCKS = 6, ORIGINS_MAX = 3, DRIVES = 6, CATALOGS = 4 };
#define FIRST_BLOCK (UINT64_C(1) << TERM_SEQUENCES_BITS)

static void fill_and_seal(struct world *world)
{
    uint64_t intent = 0;
    for (unsigned i = 0; i < BLOCKS; i++) {
        struct block_ref ref = block_next(world, 100);
        MUST(meta_block_stage, world, world->bucket_id, SLICE_LITERAL("key"), &world->lease, &ref,
             &intent);
    }
    MUST(meta_lease_close, world, &world->lease);
    MUST(meta_volume_seal, world, world->volume.id, &world->volume);
}

static void begin(struct world *world)
{
    world_init_at(world, FEATURE_LEVEL_4);
    MUST(meta_feature_level_raise, world, FEATURE_LEVEL_11);
    fill_and_seal(world);
}

static void recover(struct world *world)
{
    struct command command = {.type = COMMAND_RECOVERED,
                              .recovered = {.incarnation = 1, .id = 1, .holds = true}};
    world->server->term += (uint64_t)META_EPOCH_SPAN << META_EPOCH_TERM_BITS;
    assert_int_equal(server_entry(world->server, &(struct entry_header){0}, &command).err, OK);
}

/* Returns whether there was a conflict. */
static bool merge(struct world *world, struct world *lost)
{
    AUTO_VALUE(meta_catalog) catalog = {0};
    bool conflict = false;
    MUST(meta_catalog_read, lost, 0, true, &catalog);
    MUST(meta_catalog_merge_layout, world, &catalog, &conflict);
    return conflict;
}

static struct volume holder_of(struct world *world, uint64_t origin, uint64_t block)
{
    struct block_id id = {origin, FIRST_BLOCK + block};
    struct volume volume;
    MUST(meta_block_locate, world, id, &id);
    MUST(meta_volume_find, world, id.volume, &volume);
    return volume;
}

static void move(struct world *world, uint64_t id, unsigned slot, uint8_t drive)
{
    struct drive_record record = {.id = drive_of(drive), .node_id = 1};
    struct drive_id drives[META_SHARDS_MAX] = {record.id, record.id};
    struct volume volume;
    MUST(meta_drive_register, world, &record);
    if (meta_repair_start(NULL, world->client, id, 1u << slot, drives, &volume) == OK)
        MUST(meta_repair_done, world, id, volume.repair.id, &volume);
}

static struct reencode_outcome start_job(struct world *world, uint64_t source, uint64_t end)
{
    struct reencode_request request = {source, end, 1, 1, {drive_of(2), drive_of(1)}};
    struct volume job;
    MUST(meta_reencode_start, world, &request, &job);
    return (struct reencode_outcome){.job = job.id, .source = source};
}

/* --- random histories --- */

struct history {
    struct world world;
    uint64_t random;
    uint64_t origins[ORIGINS_MAX];
    unsigned origin_count;
    struct reencode_outcome job;
    uint64_t job_block;
};

static unsigned draw(uint64_t *random, unsigned bound)
{
    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(*random >> 33) % bound;
}

static void end_job(struct history *history)
{
    struct world *world = &history->world;
    struct volume volume;
    unsigned outcome = draw(&history->random, 5);
    history->job.stranded = &history->job_block;
    history->job.stranded_count = outcome == 1 || outcome == 3;
    if (outcome == 0)
        MUST(meta_reencode_cancel, world, history->job.job, &volume);
    else
        MUST(meta_reencode_done, world, &history->job, &volume);
    if (outcome == 2)
        (void)meta_volume_remove(NULL, world->client, history->job.source); /* if it has retired */
    history->job.job = 0;
}

static void step(struct history *history)
{
    struct world *world = &history->world;
    uint64_t *random = &history->random;
    unsigned block = draw(random, BLOCKS);
    struct volume volume =
        holder_of(world, history->origins[draw(random, history->origin_count)], block);
    struct volume_range range = volume_range(&volume);
    unsigned action = draw(random, 10);
    if (action == 0 && history->origin_count < ORIGINS_MAX) {
        MUST(meta_volume_create, world, 1, 1, volume.slots, &world->volume);
        MUST(meta_lease_open, world, world->volume.id, 1, 1, &world->lease);
        world->sequence = world->lease.from;
        fill_and_seal(world);
        history->origins[history->origin_count++] = world->volume.id;
    } else if (action < 5) {
        move(world, volume.id, action % 2, (uint8_t)(1 + draw(random, DRIVES)));
    } else if (history->job.job != 0) {
        end_job(history);
    } else if (range.from <= FIRST_BLOCK + block) {
        history->job_block = FIRST_BLOCK + block;
        history->job = start_job(world, volume.id, action < 7 ? range.to : history->job_block + 1);
    } else if (range.from == range.to) {
        history->job_block = FIRST_BLOCK + block;
        history->job = start_job(world, volume.id, history->job_block + 1);
    }
}

static void run_history(struct history *history, uint64_t seed, unsigned steps,
                        struct meta_catalog *catalogs)
{
    *history = (struct history){.random = seed, .origins = {1}, .origin_count = 1};
    begin(&history->world);
    for (unsigned i = 0; i < steps; i++) {
        step(history);
        if (catalogs != NULL && (i + 1) % (STEPS / CATALOGS) == 0)
            MUST(meta_catalog_read, &history->world, 0, false, catalogs++);
    }
}

static void assert_same_places(struct world *world, struct history *lost)
{
    for (unsigned i = 0; i < lost->origin_count * BLOCKS; i++) {
        struct volume expected = holder_of(&lost->world, lost->origins[i / BLOCKS], i % BLOCKS);
        struct volume found = holder_of(world, lost->origins[i / BLOCKS], i % BLOCKS);
        assert_int_equal(found.id, expected.id);
        assert_int_equal(found.state, VOLUME_SEALED);
        assert_true(found.epoch >= expected.epoch);
        for (unsigned slot = 0; slot < 2; slot++) {
            assert_true(drive_id_equal(&found.slots[slot], &expected.slots[slot]));
            assert_int_equal(found.slot_epochs[slot], expected.slot_epochs[slot]);
            MUST(meta_drive_set_standing, world, &found.slots[slot], DRIVE_IN_SERVICE);
        }
    }
}

static void catalogs_merge_in_any_order_and_repeatedly(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct history lost;
        struct history stale;
        struct meta_catalog catalogs[CATALOGS] = {0};
        struct meta_catalog results[2] = {0};
        bool conflict = false;
        run_history(&lost, seed, STEPS, catalogs);
        run_history(&stale, seed, draw(&lost.random, STEPS), NULL);
        recover(&stale.world);
        for (unsigned round = 0; round < 2; round++) {
            unsigned order = draw(&lost.random, CATALOGS);
            for (unsigned i = 0; i < CATALOGS; i++) {
                MUST(meta_catalog_merge_layout, &stale.world, &catalogs[i ^ order], &conflict);
                if ((i ^ order) == CATALOGS - 1)
                    assert_same_places(&stale.world, &lost);
            }
            assert_same_places(&stale.world, &lost);
            MUST(meta_catalog_read, &stale.world, 0, false, &results[round]);
            meta_catalog_deinit(&results[round]);
        }
        assert_false(conflict);
        assert_int_equal(results[0].map_hash, results[1].map_hash);
        for (unsigned i = 0; i < CATALOGS; i++)
            meta_catalog_deinit(&catalogs[i]);
        world_deinit(&lost.world);
        world_deinit(&stale.world);
    }
}

/* --- work of the recovered root before the merge --- */

static void the_later_move_of_each_slot_wins(void **unused)
{
    (void)unused;
    static const struct {
        uint8_t repaired_to, second_slot;
    } cases[] = {{6, 5}, {5, 2} /* I25 */};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_VALUE(world) lost;
        AUTO_VALUE(world) own;
        begin(&lost);
        begin(&own);
        move(&lost, 1, 0, 3);
        move(&lost, 1, 0, 4);
        move(&lost, 1, 1, 5);
        recover(&own);
        move(&own, 1, 0, cases[i].repaired_to);
        assert_false(merge(&own, &lost));
        assert_int_equal(holder_of(&own, 1, 0).slots[0].bytes[0], cases[i].repaired_to);
        assert_int_equal(holder_of(&own, 1, 0).slots[1].bytes[0], cases[i].second_slot);
    }
}

static void a_block_that_was_stranded_for_lack_of_the_catalog_is_found(void **unused)
{
    (void)unused;
    AUTO_VALUE(world) lost;
    AUTO_VALUE(world) own;
    struct volume volume;
    begin(&lost);
    begin(&own);
    struct reencode_outcome missed = start_job(&lost, 1, UINT64_MAX);
    MUST(meta_reencode_done, &lost, &missed, &volume);
    recover(&own);
    struct reencode_outcome later = start_job(&own, 1, FIRST_BLOCK + 2);
    later.stranded = &(uint64_t){FIRST_BLOCK};
    later.stranded_count = 1;
    MUST(meta_reencode_done, &own, &later, &volume);
    struct reencode_outcome running = start_job(&own, 1, UINT64_MAX);
    assert_false(merge(&own, &lost));
    assert_int_equal(meta_reencode_done(NULL, own.client, &running, &volume), ERR_STALE);
    for (unsigned block = 0; block < BLOCKS; block++)
        assert_int_equal(holder_of(&own, 1, block).id, block == 1 ? later.job : missed.job);
}

static void strand_first_block(struct world *world, uint64_t source, uint64_t end,
                               struct volume *out_job)
{
    struct reencode_outcome outcome = start_job(world, source, end);
    outcome.stranded = &(uint64_t){FIRST_BLOCK};
    outcome.stranded_count = 1;
    MUST(meta_reencode_done, world, &outcome, out_job);
}

static void an_older_catalog_does_not_undo_a_retry(void **unused)
{
    (void)unused;
    AUTO_VALUE(world) older;
    AUTO_VALUE(world) newer;
    AUTO_VALUE(world) own;
    struct world *worlds[] = {&older, &newer, &own};
    struct volume volume;
    for (unsigned i = 0; i < 3; i++) {
        begin(worlds[i]);
        strand_first_block(worlds[i], 1, UINT64_MAX, &volume);
    }
    strand_first_block(&newer, 1, FIRST_BLOCK + 1, &volume);
    recover(&own);
    struct reencode_outcome running = start_job(&own, 1, FIRST_BLOCK + 1);
    assert_false(merge(&own, &newer));
    assert_false(merge(&own, &older));
    assert_int_equal(holder_of(&own, 1, 0).id, volume.id);
    assert_int_equal(meta_reencode_done(NULL, own.client, &running, &volume), ERR_STALE);
}

static void a_merge_never_takes_a_slot_from_under_new_blocks(void **unused)
{
    (void)unused;
    for (uint32_t level = FEATURE_LEVEL_10; level <= FEATURE_LEVEL_11; level++) {
        AUTO_VALUE(world) lost;
        AUTO_VALUE(world) own;
        world_init_at(&lost, FEATURE_LEVEL_4);
        world_init_at(&own, FEATURE_LEVEL_4);
        MUST(meta_feature_level_raise, &lost, FEATURE_LEVEL_10);
        MUST(meta_feature_level_raise, &own, level);
        fill_and_seal(&lost);
        move(&lost, 1, 0, 3);
        recover(&own);
        bool is_leased = meta_lease_open(NULL, own.client, 1, 1, 2, &own.lease) == OK;
        assert_int_equal(is_leased, level == FEATURE_LEVEL_10);
        MUST(meta_feature_level_raise, &own, FEATURE_LEVEL_11);
        assert_int_equal(merge(&own, &lost), is_leased);
        assert_int_equal(holder_of(&own, 1, 0).slots[0].bytes[0], is_leased ? 1 : 3);
    }
}

/* --- access (I149) --- */

enum { NAMES = 4 };
static const char *const names[NAMES] = {"a", "b", "c", "d"};

/* Row 0 is the bucket's policy, and the others are users. Value 0 deletes the row. */
static void set_row(struct world *world, unsigned row, uint8_t value)
{
    struct slice bytes = slice_of(&value, value != 0);
    enum err err = row == 0 ? meta_bucket_config_put(NULL, world->client, world->bucket_id,
                                                     BUCKET_CONFIG_POLICY, bytes)
                            : meta_access_put(NULL, world->client, ACCESS_USER,
                                              slice_of_text(names[row]), bytes);
    assert_true(err == OK || (err == ERR_NOT_FOUND && value == 0));
}

static uint8_t get_row(struct world *world, unsigned row)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = row == 0 ? meta_bucket_config_find(NULL, world->client, world->bucket_id,
                                                      BUCKET_CONFIG_POLICY, &value)
                            : meta_access_find(NULL, world->client, ACCESS_USER,
                                               slice_of_text(names[row]), &value);
    assert_true(err == OK || err == ERR_NOT_FOUND);
    return value.bytes > 0 ? value.data[0] : 0;
}

/* A user's record is its id. */
static enum err check_user(struct io *io, struct meta_client *client, struct slice user,
                           uint64_t user_id, bool *out_is_enabled)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(meta_access_find(io, client, ACCESS_USER, user, &value));
    *out_is_enabled = true;
    return value.data[0] == user_id ? OK : ERR_NOT_FOUND;
}

static void change_rows(struct world *world, uint64_t *random, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        unsigned row = draw(random, NAMES);
        set_row(world, row, (uint8_t)draw(random, 3));
    }
}

static void each_access_row_ends_with_its_latest_value(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world;
        struct world lost;
        struct meta_catalog catalogs[CATALOGS] = {0};
        uint8_t own[NAMES] = {0};
        uint64_t random = seed;
        begin(&world);
        begin(&lost);
        change_rows(&world, &(uint64_t){seed}, NAMES);
        change_rows(&lost, &random, NAMES);
        for (unsigned i = 0; i < CATALOGS; i++) {
            change_rows(&lost, &random, NAMES);
            MUST(meta_catalog_read, &lost, 0, true, &catalogs[i]);
        }
        recover(&world);
        unsigned newest_at = draw(&random, 2 * CATALOGS);
        for (unsigned i = 0; i < 2 * CATALOGS; i++) {
            unsigned row = draw(&random, 4 * NAMES);
            if (row < NAMES)
                set_row(&world, row, own[row] = (uint8_t)(10 + i));
            MUST(meta_catalog_merge_access, &world,
                 &catalogs[i == newest_at ? CATALOGS - 1 : draw(&random, CATALOGS - 1)],
                 check_user);
        }
        for (unsigned row = 0; row < NAMES; row++)
            assert_int_equal(get_row(&world, row), own[row] != 0 ? own[row] : get_row(&lost, row));
        for (unsigned i = 0; i < CATALOGS; i++)
            meta_catalog_deinit(&catalogs[i]);
        world_deinit(&world);
        world_deinit(&lost);
    }
}

static void a_later_hold_revives_no_user_that_was_deleted_in_between(void **unused)
{
    (void)unused;
    struct world world;
    struct world lost;
    struct meta_recovery record;
    AUTO_VALUE(meta_catalog) catalog = {0};
    begin(&world);
    begin(&lost);
    set_row(&world, 1, 1);
    set_row(&lost, 1, 1);
    set_row(&lost, 1, 2);
    MUST(meta_catalog_read, &lost, 0, true, &catalog);
    recover(&world);
    MUST(meta_recovery_find, &world, &record);
    MUST(meta_recovery_accept, &world, &record);
    assert_int_equal(meta_catalog_merge_access(NULL, world.client, &catalog, check_user),
                     ERR_PRECONDITION);
    set_row(&world, 1, 0);
    recover(&world);
    MUST(meta_catalog_merge_access, &world, &catalog, check_user);
    assert_int_equal(get_row(&world, 1), 0);
    world_deinit(&world);
    world_deinit(&lost);
}

/* Only the lost history has the keys. Each is named like its user. */
static void a_key_returns_only_to_the_user_that_had_it(void **unused)
{
    enum { UNKNOWN = 1, REMOVED, REPLACED, ID = 7 };
    (void)unused;
    struct world world;
    struct world lost;
    AUTO_VALUE(meta_catalog) catalog = {0};
    begin(&world);
    begin(&lost);
    set_row(&world, REMOVED, ID);
    set_row(&world, REPLACED, ID);
    for (unsigned row = UNKNOWN; row <= REPLACED; row++) {
        struct identity key = {.access_key = {names[row][0]},
                               .secret_key = "secret",
                               .user = {names[row][0]},
                               .user_id = ID};
        set_row(&lost, row, ID);
        MUST(meta_access_key_put, &lost, &key);
    }
    MUST(meta_catalog_read, &lost, 0, true, &catalog);
    recover(&world);
    set_row(&world, REMOVED, 0);
    set_row(&world, REPLACED, ID + 1);
    MUST(meta_catalog_merge_access, &world, &catalog, check_user);
    for (unsigned row = UNKNOWN; row <= REPLACED; row++) {
        AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
        assert_int_equal(
            meta_access_find(NULL, world.client, ACCESS_KEY, slice_of_text(names[row]), &value),
            row == UNKNOWN ? OK : ERR_NOT_FOUND);
    }
    world_deinit(&world);
    world_deinit(&lost);
}

static void a_bucket_that_the_lost_history_deleted_admits_only_root(void **unused)
{
    (void)unused;
    struct world world;
    struct world lost;
    AUTO_VALUE(meta_catalog) catalog = {0};
    begin(&world);
    begin(&lost);
    struct bucket bucket;
    MUST(meta_bucket_create, &world, SLICE_LITERAL("only-here"), SLICE_LITERAL("root"),
         SLICE_LITERAL(""), &bucket);
    world.bucket_id = bucket.id;
    set_row(&world, 0, 1);
    MUST(meta_catalog_read, &lost, 0, true, &catalog);
    recover(&world);
    struct bucket later;
    MUST(meta_bucket_create, &world, SLICE_LITERAL("later"), SLICE_LITERAL("root"),
         SLICE_LITERAL(""), &later);
    MUST(meta_catalog_merge_access, &world, &catalog, check_user);
    AUTO_VALUE(bytes) policy = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    MUST(meta_bucket_config_find, &world, bucket.id, BUCKET_CONFIG_POLICY, &policy);
    assert_non_null(memmem(policy.data, policy.bytes, "NotPrincipal", strlen("NotPrincipal")));

    set_row(&world, 0, 2); /* by the operator */
    MUST(meta_catalog_merge_access, &world, &catalog, check_user);
    assert_int_equal(get_row(&world, 0), 2);
    world.bucket_id = later.id;
    assert_int_equal(get_row(&world, 0), 0);
    world_deinit(&world);
    world_deinit(&lost);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(catalogs_merge_in_any_order_and_repeatedly),
        cmocka_unit_test(the_later_move_of_each_slot_wins),
        cmocka_unit_test(each_access_row_ends_with_its_latest_value),
        cmocka_unit_test(a_later_hold_revives_no_user_that_was_deleted_in_between),
        cmocka_unit_test(a_key_returns_only_to_the_user_that_had_it),
        cmocka_unit_test(a_bucket_that_the_lost_history_deleted_admits_only_root),
        cmocka_unit_test(a_block_that_was_stranded_for_lack_of_the_catalog_is_found),
        cmocka_unit_test(an_older_catalog_does_not_undo_a_retry),
        cmocka_unit_test(a_merge_never_takes_a_slot_from_under_new_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
