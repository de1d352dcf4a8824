/* Snapshots after forced recoveries (I253, I255, I256). The root owns no key of the bucket. */
#include "meta/catalog.h"
#include "meta/install.h"
#include "meta/recovery.h"
#include "snapshot_fixture.h"
#include "state_recovery.h"
#include "state_successor.h"

enum { DAY_MS = 86400000 };

static void begin(void)
{
    open_world();
    split("");
    put_object("a", LAYOUT_BLOCKS);
}

static struct store *root(void)
{
    return &the.cluster.stores[0];
}

static void save(const struct store *store, const char *path)
{
    EXPECT_OK(kv_checkpoint(the_lane(), store->kv, path));
}

static void turn_back(struct store *store, const char *path)
{
    state_free(store->state);
    kv_close(store->kv);
    *store = (struct store){.group = store->group, .kv = store_open(the.cluster.world, path)};
    EXPECT_OK(state_open(the_lane(), store->kv, &store->state));
}

static void install(void)
{
    EXPECT_OK(meta_install_all(NULL, the.client));
    EXPECT_OK(meta_install_bucket(NULL, the.client, the.bucket.id));
    sweep_all();
}

/* From the replica that was saved. */
static void recover_root(void)
{
    turn_back(root(), "root-replica");
    root()->epoch = META_EPOCH_SPAN;
    EXPECT_OK(
        store_apply(&the.cluster, root(), &(struct entry_header){0},
                    COMMAND(RECOVERED, .recovered = {.incarnation = 1, .id = 1, .holds = true}))
            .err);
    install();
}

/* The file of the real one needs the whole runtime. */
enum err meta_recovery_find(struct io *io, struct meta_client *client,
                            struct meta_recovery *out_recovery)
{
    (void)io, (void)client;
    return state_recovery_find(the_lane(), root()->state, NULL, out_recovery);
}

static void accept_recovery(void)
{
    struct meta_recovery record;
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    EXPECT_OK(meta_recovery_find(NULL, the.client, &record));
    record.holds = false;
    recovery_encode(&record, &value);
    EXPECT_OK(meta_setting_put(NULL, the.client, SETTING_RECOVERY, 0, NULL, bytes_slice(&value)));
}

static void read_catalog(struct meta_catalog *catalog)
{
    EXPECT_OK(meta_catalog_read(NULL, the.client, 0, true, catalog));
}

/* As node/recover/catalog_merger.c does. */
static void merge(const struct meta_catalog *catalog)
{
    EXPECT_OK(meta_catalog_merge_access(NULL, the.client, catalog, NULL));
    EXPECT_OK(meta_catalog_merge_buckets(NULL, the.client, catalog));
    EXPECT_OK(meta_catalog_merge_access(NULL, the.client, catalog, NULL));
    install();
}

static struct snapshot_list *list_snapshots(void)
{
    struct snapshot_list *list = NULL;
    EXPECT_OK(meta_snapshot_list(NULL, the.client, the.bucket.id, &list));
    return list;
}

static void lock_snapshot(uint64_t generation)
{
    EXPECT_OK(meta_snapshot_lock(NULL, the.client, the.bucket.id, generation,
                                 the.cluster.wall_ms + DAY_MS));
}

static void expect_locked_and_intact(uint64_t generation)
{
    assert_true(exists_in(generation, "a"));
    assert_int_equal(meta_snapshot_delete(NULL, the.client, the.bucket.id, generation), ERR_LOCKED);
}

static uint64_t begin_snapshot(void)
{
    struct command_snapshot command = {SNAPSHOT_BEGIN, the.bucket.id, NAME, {.name = "monday"}};
    return cluster_propose(&the.cluster, COMMAND(SNAPSHOT, .snapshot = command)).written.stamp;
}

static enum err complete_snapshot(uint64_t generation)
{
    struct command_snapshot command = {SNAPSHOT_COMPLETE, the.bucket.id,
                                       .snapshot.generation = generation};
    EXPECT_OK(meta_install_bucket(NULL, the.client, the.bucket.id));
    return cluster_propose(&the.cluster, COMMAND(SNAPSHOT, .snapshot = command)).err;
}

static void missed_snapshots_and_locks_outlast_changes_before_the_merge(void **state)
{
    (void)state;
    AUTO_VALUE(meta_catalog) catalog = {0};
    begin();
    uint64_t deleted = take_snapshot("saturday");
    uint64_t sunday = take_snapshot("sunday");
    save(root(), "root-replica");
    uint64_t monday = take_snapshot("monday");
    uint64_t tuesday = take_snapshot("tuesday");
    lock_snapshot(sunday);
    lock_snapshot(monday);
    delete_snapshot(deleted);
    remove_key("a");
    read_catalog(&catalog);

    recover_root();
    uint64_t namesake = take_snapshot("monday");
    sweep_all();
    merge(&catalog);
    AUTO(snapshot_list) list = list_snapshots();
    assert_int_equal(list->count, 4);
    assert_null(snapshot_list_at(list, deleted));
    assert_int_equal(snapshot_list_find(list, TEXT("monday"))->generation, namesake);
    expect_locked_and_intact(sunday);
    expect_locked_and_intact(monday);
    assert_false(exists_in(namesake, "a"));

    delete_snapshot(tuesday);
    merge(&catalog);
    AUTO(snapshot_list) later = list_snapshots();
    assert_null(snapshot_list_at(later, tuesday));
    the.cluster.wall_ms += DAY_MS;
    for (uint32_t i = 0; i < later->count; i++)
        delete_snapshot(later->of[i].generation);
    expect_nothing_preserved();
    close_world();
}

static void what_no_catalog_has_is_freed_after_the_hold(void **state)
{
    (void)state;
    begin();
    save(root(), "root-replica");
    (void)take_snapshot("monday");
    remove_key("a");
    recover_root();
    uint64_t tuesday = take_snapshot("tuesday");
    sweep_all();
    assert_int_equal(total_rows(TABLE_PRESERVED), 1);
    accept_recovery();
    delete_snapshot(tuesday);
    expect_nothing_preserved();
    close_world();
}

static void a_snapshot_whose_completion_was_missed_outlasts_its_withdrawal(void **state)
{
    (void)state;
    AUTO_VALUE(meta_catalog) catalog = {0};
    begin();
    uint64_t monday = begin_snapshot();
    save(root(), "root-replica");
    EXPECT_OK(complete_snapshot(monday));
    lock_snapshot(monday);
    remove_key("a");
    read_catalog(&catalog);
    recover_root();
    assert_int_equal(complete_snapshot(monday), ERR_NOT_FOUND);
    EXPECT_OK(meta_snapshot_withdraw(NULL, the.client, the.bucket.id, monday));
    sweep_all();
    merge(&catalog);
    expect_locked_and_intact(monday);
    close_world();
}

/* The surviving host stopped while the snapshot was being taken. */
static void a_range_that_has_missed_the_install_does_not_begin_the_snapshot_again(void **state)
{
    (void)state;
    AUTO_VALUE(meta_catalog) catalog = {0};
    AUTO(object) object = NULL;
    begin();
    uint64_t monday = begin_snapshot();
    save(root(), "root-replica");
    save(&the.cluster.stores[1], "range-replica");
    put_object("b", LAYOUT_INLINE);
    EXPECT_OK(complete_snapshot(monday));
    assert_true(exists_in(monday, "b"));
    read_catalog(&catalog);
    turn_back(&the.cluster.stores[1], "range-replica");
    recover_root();
    merge(&catalog);
    assert_int_equal(try_find_in(monday, "b", &object), ERR_COMPACTED);
    close_world();
}

static void a_missed_bucket_returns_for_its_snapshots_alone(void **state)
{
    (void)state;
    AUTO_VALUE(meta_catalog) catalog = {0};
    struct bucket bucket;
    struct bucket_snapshot snapshot;
    begin();
    save(root(), "root-replica");
    struct bucket older = the.bucket;
    EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT("emptied"), NAME, NAME, &the.bucket));
    put_object("a", LAYOUT_BLOCKS);
    lock_snapshot(take_snapshot("monday"));
    remove_key("a");
    read_catalog(&catalog);
    struct bucket emptied = the.bucket;
    the.bucket = older;
    recover_root();
    the.bucket = emptied;
    merge(&catalog);
    EXPECT_OK(meta_snapshot_resolve(NULL, the.client, TEXT("emptied-monday-s3alias"), &bucket,
                                    &snapshot));
    expect_locked_and_intact(snapshot.generation);
    close_world();
}

/* Two roots were recovered independently, and the range has followed the other one. */
static void snapshots_continue_above_the_generations_of_an_abandoned_root(void **state)
{
    (void)state;
    begin();
    save(root(), "root-replica");
    root()->epoch = 2 * (uint64_t)META_EPOCH_SPAN;
    EXPECT_OK(store_apply(&the.cluster, root(), &(struct entry_header){0},
                          COMMAND(RECOVERED, .recovered = {.incarnation = 1, .id = 2}))
                  .err);
    (void)take_snapshot("monday");
    put_object("b", LAYOUT_INLINE);
    recover_root();
    assert_true(exists_in(take_snapshot("tuesday"), "b"));
    close_world();
}

/* The sweep passes over the rows that a split has left behind, and a recovery then takes them. */
static void a_range_that_takes_back_its_rows_sweeps_them(void **state)
{
    (void)state;
    open_world();
    split("g");
    put_object("z", LAYOUT_BLOCKS);
    uint64_t monday = take_snapshot("monday");
    remove_key("z");
    struct store *parent = &the.cluster.stores[1];
    struct successor_trim trim = {.range = store_bounds(parent)->range};
    split("p");
    delete_snapshot(monday);
    sweep_all();
    while (trim.stage != TRIM_DONE)
        EXPECT_OK(state_successor_trim(the_lane(), parent->state, &trim));
    expect_nothing_preserved();
    close_world();
}

static enum err store_catalog(struct io *io, void *catalog, uint64_t host)
{
    (void)io, (void)host;
    read_catalog(catalog);
    return OK;
}

static void the_catalogs_have_what_was_acknowledged(void **state)
{
    (void)state;
    for (unsigned locks = 0; locks < 2; locks++) {
        AUTO_VALUE(meta_catalog) catalog = {0};
        begin();
        save(root(), "root-replica");
        meta_catalog_attach(the.client, store_catalog, &catalog);
        uint64_t monday = take_snapshot("monday");
        if (locks)
            lock_snapshot(monday);
        recover_root();
        merge(&catalog);
        AUTO(snapshot_list) list = list_snapshots();
        assert_int_equal(list->count, 1);
        assert_int_equal(list->of[0].locked_until_ms != 0, locks);
        close_world();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(missed_snapshots_and_locks_outlast_changes_before_the_merge),
        cmocka_unit_test(what_no_catalog_has_is_freed_after_the_hold),
        cmocka_unit_test(a_snapshot_whose_completion_was_missed_outlasts_its_withdrawal),
        cmocka_unit_test(a_range_that_has_missed_the_install_does_not_begin_the_snapshot_again),
        cmocka_unit_test(a_missed_bucket_returns_for_its_snapshots_alone),
        cmocka_unit_test(snapshots_continue_above_the_generations_of_an_abandoned_root),
        cmocka_unit_test(a_range_that_takes_back_its_rows_sweeps_them),
        cmocka_unit_test(the_catalogs_have_what_was_acknowledged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
