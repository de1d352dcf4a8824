/* Buckets that span key ranges: configuration, deletion, usage, quotas and events (I98 to I101).
 *
 * The real client runs against stores without Raft. An operation is repeated once for each of its
 * calls, with something else happening just before that call. */
#include "fake_io.h"
#include "group_of_range.h"
#include "install_rows.h"
#include "meta/event_streams.h"
#include "meta/features.h"
#include "meta/install.h"
#include "meta/quota.h"
#include "split_fixture.h"
#include "state_backup.h"

#define TEXT(text) slice_of_text(text)
#define NAME SLICE_LITERAL("wide")
#define HOOK SLICE_LITERAL("hook")

enum { NEVER = UINT32_MAX, INSTALLS_MAX = 64 };

static const char *const KEYS[] = {"a", "h", "k", "q", "x"};
enum { KEY_COUNT = sizeof KEYS / sizeof KEYS[0] };

static struct {
    struct cluster cluster;
    struct meta_group handles[STORES_MAX]; /* only their addresses matter */
    struct meta_client *client;
    struct bucket bucket; /* split before "g" and before "p" */
    uint64_t down_group;
    bool has_crashed; /* the caller reaches no group */
    uint32_t calls_left;
    void (*interfere)(void);
    /* Every install that was proposed, to deliver it again late. */
    struct bytes installs[INSTALLS_MAX];
    uint32_t install_count;
    enum err other_err; /* of the interference */
} the;

/* --- the groups --- */

bool lane_is_current(const struct lane *lane)
{
    return lane == the_lane();
}

static struct store *store_of(const struct meta_group *group)
{
    return &the.cluster.stores[group - the.handles];
}

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    (void)io, (void)root;
    *out_group = &the.handles[cluster_store(&the.cluster, id) - the.cluster.stores];
    return OK;
}

bool meta_group_ready(const struct meta_group *group)
{
    return store_of(group)->group != the.down_group;
}

static enum err reach(const struct meta_group *group)
{
    if (the.calls_left != NEVER && the.calls_left-- == 0)
        the.interfere();
    return the.has_crashed || !meta_group_ready(group) ? ERR_TIMEOUT : OK;
}

enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice encoded,
                            struct bytes *out_result)
{
    (void)io;
    TRY(reach(group));
    struct command command;
    EXPECT_OK(command_decode(encoded, &command));
    bool is_install = command.type == COMMAND_INSTALL_BUCKET ||
                      command.type == COMMAND_INSTALL_CLUSTER ||
                      command.type == COMMAND_DELETION_COMMIT;
    if (is_install && the.install_count < INSTALLS_MAX) {
        the.installs[the.install_count] = (struct bytes){.max = ENTRY_BYTES_MAX};
        bytes_append(&the.installs[the.install_count++], encoded);
    }
    struct result result = store_propose(&the.cluster, store_of(group), &command);
    command_deinit(&command);
    result_encode(out_result, &result);
    return OK;
}

enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query)
{
    (void)io;
    TRY(reach(group));
    return query_run_encoded(the_lane(), store_of(group)->state, type, query);
}

/* --- the world --- */

static struct key_position position_of(const char *key)
{
    return (struct key_position){the.bucket.id, TEXT(key)};
}

static void clean_all(void)
{
    for (uint32_t i = 0; i < the.cluster.count; i++)
        store_clean(&the.cluster, &the.cluster.stores[i]);
}

/* Leaves the foreign rows on both sides. */
static void split(const char *key)
{
    store_clean(&the.cluster, cluster_owner(&the.cluster, position_of(key)));
    cluster_split(&the.cluster, position_of(key));
}

static void open_unsplit(void)
{
    memset(&the, 0, sizeof the);
    the.calls_left = NEVER;
    cluster_init(&the.cluster);
    fake_io.wall_ms = &the.cluster.wall_ms;
    the.client = meta_client_new(&the.handles[0]);
    EXPECT_OK(meta_feature_level_raise(NULL, the.client, FEATURE_LEVEL_10));
    for (int i = 0; i < BUCKET_COUNT; i++) { /* the fixture has used these ids without names */
        char name[] = {(char)('0' + i), '\0'};
        EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT(name), NAME, NAME, &the.bucket));
    }
    EXPECT_OK(meta_bucket_create(NULL, the.client, NAME, NAME, NAME, &the.bucket));
}

static void open_world(void)
{
    open_unsplit();
    split("g");
    split("p");
}

static void close_world(void)
{
    for (uint32_t i = 0; i < the.install_count; i++)
        bytes_deinit(&the.installs[i]);
    meta_client_free(the.client);
    cluster_deinit(&the.cluster);
}

static enum err put_written(const char *key, uint32_t bytes, struct object_written *out_written)
{
    static const uint8_t zeros[1024];
    struct object_put put = {.bucket_id = the.bucket.id,
                             .key = TEXT(key),
                             .bytes = bytes,
                             .inline_bytes = slice_of(zeros, bytes)};
    return meta_object_put(NULL, the.client, &put, out_written);
}

static enum err put(const char *key, uint32_t bytes)
{
    struct object_written written;
    return put_written(key, bytes, &written);
}

static void remove_key(const char *key)
{
    struct command_delete delete = {.bucket_id = the.bucket.id, .key = TEXT(key)};
    EXPECT_OK(cluster_propose(&the.cluster, COMMAND(OBJECT_DELETE, .delete = delete)).err);
}

/* From the rows of their owners, not from the counters. */
static struct bucket_usage recount(void)
{
    struct bucket_usage usage = {0};
    for (struct store *store = the.cluster.stores; store < the.cluster.stores + the.cluster.count;
         store++) {
        FOR_EACH_ROW (store, row_key_1(TABLE_CURRENT, the.bucket.id)) {
            struct slice key;
            struct version_row version;
            EXPECT_OK(row_key_read_name(kv_iterator_key(row), TABLE_CURRENT, &key, NULL));
            EXPECT_OK(version_row_decode_head(kv_iterator_value(row), &version));
            bool owns = state_owns(store->state, (struct key_position){the.bucket.id, key});
            usage.objects += owns;
            usage.object_bytes += owns ? version.bytes : 0;
        }
    }
    return usage;
}

/* The coordinator, long after. */
static void resume(void)
{
    uint32_t pending = 1;
    the.cluster.wall_ms += 100 * 1000;
    EXPECT_OK(meta_install_resume(NULL, the.client, &pending));
    assert_int_equal(pending, 0);
    assert_int_equal(store_count_rows(&the.cluster.stores[0], TABLE_PENDING_SCOPE), 0);
}

/* Newest first, and to every group. */
static void replay_installs(void)
{
    for (uint32_t i = the.install_count; i-- > 0;) {
        struct command command;
        EXPECT_OK(command_decode(bytes_slice(&the.installs[i]), &command));
        for (uint32_t j = 0; j < the.cluster.count; j++)
            (void)store_propose(&the.cluster, &the.cluster.stores[j], &command);
        command_deinit(&command);
    }
}

static void crash(void)
{
    the.has_crashed = true;
}

static void split_all(void)
{
    split("c");
    split("j");
    split("w");
}

struct race {
    void (*prepare)(void);
    enum err (*operation)(void);
    void (*check)(enum err err);
};

static void run_race(const struct race *race, void (*interfere)(void))
{
    bool has_interfered = true;
    for (uint32_t call = 0; has_interfered; call++) {
        race->prepare();
        the.interfere = interfere;
        the.calls_left = call;
        the.other_err = ERR_CANCELED;
        enum err err = race->operation();
        has_interfered = the.calls_left == NEVER;
        assert_true(has_interfered || call > 1);
        assert_true(the.has_crashed || !meta_err_passes(err));
        the.calls_left = NEVER;
        the.has_crashed = false;
        race->check(err);
        close_world();
    }
}

/* --- configuration --- */

static enum err set_versioning(uint8_t versioning)
{
    return meta_bucket_config_put(NULL, the.client, the.bucket.id, BUCKET_CONFIG_VERSIONING,
                                  slice_of(&versioning, 1));
}

static enum err enable_versioning(void)
{
    return set_versioning(VERSIONING_ENABLED);
}

static void expect_versioning(enum bucket_versioning versioning)
{
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        struct object_written written;
        EXPECT_OK(put_written(KEYS[i], 1, &written));
        assert_int_equal(written.versioning, versioning);
    }
}

/* Whatever the outcome, all keys come to agree with the root. */
static void check_versioning(enum err err)
{
    if (err == OK)
        expect_versioning(VERSIONING_ENABLED);
    resume();
    replay_installs();
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    EXPECT_OK(
        meta_bucket_config_find(NULL, the.client, the.bucket.id, BUCKET_CONFIG_VERSIONING, &value));
    assert_true(err != ERR_TIMEOUT || value.data[0] == VERSIONING_SUSPENDED);
    expect_versioning(value.data[0]);
}

/* What GetBucketVersioning shows holds for every key, without the coordinator's help. */
static void check_versioning_as_read(enum err err)
{
    (void)err;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    EXPECT_OK(
        meta_bucket_config_find(NULL, the.client, the.bucket.id, BUCKET_CONFIG_VERSIONING, &value));
    EXPECT_OK(meta_install_bucket(NULL, the.client, the.bucket.id));
    expect_versioning(value.data[0]);
}

static void open_suspended(void)
{
    open_world();
    EXPECT_OK(set_versioning(VERSIONING_SUSPENDED));
}

static void an_acknowledged_change_holds_for_every_key(void **state)
{
    (void)state;
    const struct race race = {open_suspended, enable_versioning, check_versioning};
    run_race(&race, split_all);
    run_race(&race, crash);
    run_race(&race, replay_installs);
}

static void object_lock_protects_the_versions_of_every_range(void **state)
{
    (void)state;
    open_world();
    uint8_t lock[LOCK_DEFAULT_BYTES];
    lock_default_encode(&(struct lock_default){.mode = LOCK_COMPLIANCE, .days = 1}, lock);
    EXPECT_OK(enable_versioning());
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, the.bucket.id, BUCKET_CONFIG_OBJECT_LOCK,
                                     slice_of(lock, sizeof lock)));
    assert_int_equal(set_versioning(VERSIONING_SUSPENDED), ERR_LOCKED);
    /* As from a root that has lost both changes in a recovery. */
    struct bucket_install lost = {.bucket_id = the.bucket.id, .version = 1 << 30, .is_open = true};
    struct store *last = cluster_owner(&the.cluster, position_of("x"));
    EXPECT_OK(
        store_propose(&the.cluster, last, COMMAND(INSTALL_BUCKET, .bucket_install = lost)).err);
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        struct object_written written;
        EXPECT_OK(put_written(KEYS[i], 1, &written));
        struct command_delete delete = {.bucket_id = the.bucket.id,
                                        .key = TEXT(KEYS[i]),
                                        .ref = {.choice = VERSION_STAMPED, .stamp = written.stamp}};
        assert_int_equal(
            cluster_propose(&the.cluster, COMMAND(VERSION_DELETE, .delete = delete)).err,
            ERR_LOCKED);
    }
    close_world();
}

static void an_unavailable_range_affects_only_its_keys(void **state)
{
    (void)state;
    open_world();
    uint8_t enabled = VERSIONING_ENABLED;
    uint32_t pending = 0;
    struct bucket other;
    the.down_group = cluster_owner(&the.cluster, position_of("h"))->group;
    EXPECT_OK(meta_bucket_create(NULL, the.client, HOOK, NAME, NAME, &other));
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, other.id, BUCKET_CONFIG_VERSIONING,
                                     slice_of(&enabled, 1)));
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, the.bucket.id, BUCKET_CONFIG_TAGS, NAME));
    assert_int_equal(meta_bucket_delete(NULL, the.client, NAME, 0), ERR_TIMEOUT);
    EXPECT_OK(meta_bucket_find(NULL, the.client, NAME, &other));
    EXPECT_OK(put("a", 1));

    AUTO(bucket_report_page) page = NULL;
    EXPECT_OK(meta_bucket_usage_list(NULL, the.client, TEXT(""), &page));
    assert_int_equal(page->count, BUCKET_COUNT + 2);
    for (uint32_t i = 0; i < page->count; i++)
        assert_int_equal(page->reports[i].state, strcmp(page->reports[i].name, "wide") == 0
                                                     ? BUCKET_USAGE_UNAVAILABLE
                                                     : BUCKET_USAGE_READY);

    assert_int_equal(enable_versioning(), ERR_OUTCOME_UNKNOWN);
    the.cluster.wall_ms += 10 * 1000;
    EXPECT_OK(meta_install_resume(NULL, the.client, &pending));
    assert_int_equal(pending, 1);
    struct object_written written;
    EXPECT_OK(put_written("x", 1, &written));
    assert_int_equal(written.versioning, VERSIONING_ENABLED);
    the.down_group = 0;
    resume();
    expect_versioning(VERSIONING_ENABLED);
    close_world();
}

static void the_cluster_scope_reaches_every_range(void **state)
{
    (void)state;
    open_world();
    for (int enables = 1; enables >= 0; enables--) {
        struct command_holds holds = {.action = enables ? HOLDS_ENABLE : HOLDS_DISABLE};
        EXPECT_OK(cluster_propose(&the.cluster, COMMAND(HOLDS, .holds = holds)).err);
        EXPECT_OK(meta_install_cluster(NULL, the.client));
        replay_installs();
        for (uint32_t i = 0; i < the.cluster.count; i++) {
            struct meta_holds found;
            bool releasing = false;
            EXPECT_OK(
                state_holds_find(the_lane(), the.cluster.stores[i].state, &found, &releasing));
            assert_int_equal(found.enabled, enables);
        }
    }
    /* A range that is ahead of the root, as after a recovery, follows it again. */
    struct scope_row root;
    FOR_EACH_ROW (&the.cluster.stores[0], row_key_1(TABLE_SCOPE, CLUSTER_SCOPE))
        EXPECT_OK(scope_row_decode(kv_iterator_value(row), &root));
    struct bucket_install closed = {.bucket_id = the.bucket.id, .version = root.version};
    EXPECT_OK(store_propose(&the.cluster, cluster_owner(&the.cluster, position_of("x")),
                            COMMAND(INSTALL_BUCKET, .bucket_install = closed))
                  .err);
    assert_int_equal(put("x", 1), ERR_NOT_FOUND);
    EXPECT_OK(meta_install_all(NULL, the.client));
    resume();
    EXPECT_OK(put("x", 1));
    close_world();
}

/* --- deletion --- */

static enum err delete_bucket(void)
{
    return meta_bucket_delete(NULL, the.client, NAME, 0);
}

static void check_deletion(enum err err)
{
    struct bucket found;
    replay_installs();
    enum err exists = meta_bucket_find(NULL, the.client, NAME, &found);
    assert_true(exists == OK || exists == ERR_NOT_FOUND);
    if (err == OK || err == ERR_NOT_FOUND)
        assert_int_equal(exists, ERR_NOT_FOUND);
    if (exists == ERR_NOT_FOUND)
        assert_int_equal(recount().objects, 0);
    if (err == ERR_NOT_EMPTY)
        assert_int_equal(the.other_err, OK);
    for (unsigned i = 0; i < KEY_COUNT; i++) /* without waiting for the coordinator */
        assert_int_equal(put(KEYS[i], 1), exists);
    resume();
    replay_installs();
    assert_int_equal(delete_bucket(), exists == OK ? ERR_NOT_EMPTY : ERR_NOT_FOUND);
}

static void put_first(void)
{
    the.other_err = put("a", 1);
}

static void put_middle(void)
{
    the.other_err = put("k", 1);
}

static void split_and_put(void)
{
    split_all();
    put_middle();
}

static void put_and_split(void)
{
    put_middle();
    split_all();
}

/* The first proposer must not take the second attempt for its own. */
static void put_and_begin_again(void)
{
    put_middle();
    (void)cluster_propose(&the.cluster, COMMAND(DELETION_BEGIN, .bucket = {.name = NAME}));
}

static void delete_too(void)
{
    (void)delete_bucket(); /* check_deletion looks at the outcome */
}

static void configure(void)
{
    (void)enable_versioning(); /* the bucket may be gone */
}

static void a_deleted_bucket_has_no_object(void **state)
{
    (void)state;
    void (*const others[])(void) = {put_first,  put_middle, split_and_put, put_and_split,
                                    delete_too, configure,  crash,         put_and_begin_again};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        run_race(&(struct race){open_world, delete_bucket, check_deletion}, others[i]);
    run_race(&(struct race){open_unsplit, delete_bucket, check_deletion}, put_and_split);
    run_race(&(struct race){open_unsplit, delete_bucket, check_deletion}, split_all);
}

static void foreign_rows_do_not_keep_a_bucket(void **state)
{
    (void)state;
    open_unsplit();
    EXPECT_OK(put("a", 1));
    EXPECT_OK(put("x", 1));
    split("g");
    remove_key("a");
    assert_int_equal(delete_bucket(), ERR_NOT_EMPTY);
    remove_key("x");
    EXPECT_OK(delete_bucket());
    clean_all();
    EXPECT_OK(meta_bucket_create(NULL, the.client, NAME, NAME, NAME, &the.bucket));
    EXPECT_OK(put("a", 1));
    close_world();
}

/* --- usage and quotas --- */

enum { QUOTA_BYTES = 1000 };

static void set_quota(uint64_t bytes, uint64_t objects)
{
    struct quota_change change = {the.bucket.id, true, true, {bytes, objects}};
    EXPECT_OK(meta_quota_put(NULL, the.client, &change));
}

static void expect_exact_usage(void)
{
    struct bucket_report report;
    struct bucket_usage expected = recount();
    EXPECT_OK(meta_bucket_usage_find(NULL, the.client, &the.bucket, &report));
    assert_memory_equal(&report.usage, &expected, sizeof expected);
    AUTO(bucket_report_page) page = NULL;
    EXPECT_OK(meta_bucket_usage_list(NULL, the.client, TEXT("w"), &page));
    assert_memory_equal(&page->reports[0].usage, &expected, sizeof expected);
}

static uint32_t next_random(uint64_t *seed, uint32_t end)
{
    *seed = *seed * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(*seed >> 33) % end;
}

/* The same verdicts as one store gives, through splits and changes of the limits. */
static void run_quota_model(uint64_t seed)
{
    static const char *const splits[] = {"m", "", "e", "t", "r"};
    uint32_t sizes[26] = {0}; /* 0: no object */
    struct bucket_quota quota = {0};
    open_unsplit();
    for (unsigned step = 0; step < 300; step++) {
        if (step % 50 == 49 && step / 50 < 5)
            split(splits[step / 50]);
        if (step % 40 == 0) {
            quota = (struct bucket_quota){next_random(&seed, 3) * 400U, next_random(&seed, 3) * 6U};
            set_quota(quota.bytes, quota.objects);
        }
        uint32_t at = next_random(&seed, 26);
        uint32_t bytes = next_random(&seed, 3) == 0 ? 0 : 1 + next_random(&seed, 100);
        char key[] = {(char)('a' + at), '\0'};
        struct bucket_usage usage = recount();
        bool is_refused = (quota.bytes != 0 && bytes > sizes[at] &&
                           usage.object_bytes + bytes - sizes[at] > quota.bytes) ||
                          (quota.objects != 0 && sizes[at] == 0 && usage.objects >= quota.objects);
        if (bytes == 0) {
            remove_key(key);
        } else {
            struct quota_request early = {
                .bucket_id = the.bucket.id, .key = TEXT(key), .bytes = bytes};
            assert_int_equal(meta_quota_check(NULL, the.client, &early),
                             is_refused ? ERR_QUOTA : OK);
            assert_int_equal(put(key, bytes), is_refused ? ERR_QUOTA : OK);
        }
        sizes[at] = bytes == 0 || !is_refused ? bytes : sizes[at];
        expect_exact_usage();
    }
    close_world();
}

static void usage_and_quotas_are_exact_across_splits(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++)
        run_quota_model(seed);
}

static void open_with_quota(void)
{
    open_world();
    set_quota(QUOTA_BYTES, 0);
    EXPECT_OK(put("q0", 100));
}

static enum err put_large(void)
{
    return put("h", 500);
}

/* Each range takes all that it can get. */
static void fill(void)
{
    for (unsigned i = 0; i < 2 * QUOTA_BYTES / 100; i++) {
        char key[16];
        snprintf(key, sizeof key, "%s%u", KEYS[(i + 1) % KEY_COUNT], (unsigned)recount().objects);
        enum err err = put(key, 100);
        assert_true(err == OK || err == ERR_QUOTA);
    }
}

/* Without asking for more, so that the round in progress continues. */
static void spend_allowances(void)
{
    static const uint8_t zeros[100];
    for (unsigned i = 0; i < 10 * KEY_COUNT; i++) {
        char key[16];
        snprintf(key, sizeof key, "%s-%u", KEYS[i % KEY_COUNT], (unsigned)recount().objects);
        struct command_put direct = {.bucket_id = the.bucket.id,
                                     .key = TEXT(key),
                                     .bytes = sizeof zeros,
                                     .inline_bytes = slice_of(zeros, sizeof zeros)};
        (void)cluster_propose(&the.cluster, COMMAND(OBJECT_PUT, .put = direct));
    }
}

static void put_small(void)
{
    EXPECT_OK(put("a", 300));
}

static void check_quota(enum err err)
{
    if (err == ERR_QUOTA)
        assert_true(recount().object_bytes + 500 > QUOTA_BYTES);
    replay_installs();
    spend_allowances();
    assert_true(recount().object_bytes <= QUOTA_BYTES);
    fill();
    assert_int_equal(recount().object_bytes, QUOTA_BYTES);
    expect_exact_usage();
}

static void ranges_never_exceed_a_quota_together(void **state)
{
    (void)state;
    void (*const others[])(void) = {fill, spend_allowances, put_small, split_all, crash};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        run_race(&(struct race){open_with_quota, put_large, check_quota}, others[i]);
}

/* --- events --- */

static struct event_target find_target(void)
{
    struct event_target target;
    EXPECT_OK(meta_event_target_find(NULL, the.client, HOOK, &target, NULL));
    return target;
}

static enum err set_rules(uint64_t target_id)
{
    struct event_rules rules = {.bucket = NAME, .owner = NAME, .count = target_id != 0};
    rules.rules[0] =
        (struct event_rule){.target_id = target_id, .types = EVENT_BIT(EVENT_CREATED_PUT)};
    return meta_event_rules_put(NULL, the.client, the.bucket.id, &rules);
}

static void add_target(void)
{
    struct event_target target = {
        .name = "hook", .type = EVENT_TARGET_WEBHOOK, .backlog_max = 9999};
    EXPECT_OK(meta_event_target_put(NULL, the.client, &target, HOOK));
}

/* The size of an object counts the puts of its key. */
static void put_next(uint32_t *counts, unsigned key)
{
    EXPECT_OK(put(KEYS[key], ++counts[key]));
}

static void expect_next(uint32_t *counts, const struct event *event)
{
    unsigned key = 0;
    while (!slice_equal_text(event->key, KEYS[key]))
        key++;
    assert_int_equal(event->bytes, ++counts[key]);
}

/* The queues of the ranges, as their leaders keep them. */
struct queues {
    struct event_queue of[STORES_MAX];
};

/* The last range that may deliver does so, since an ancestor that went first would prove nothing.
 * Acknowledges at most `max` events of a page, like a round that is cut short. */
static uint32_t deliver(struct queues *queues, uint32_t *counts, uint32_t max)
{
    AUTO(event_page) page = NULL;
    struct event_queue *queue = NULL;
    uint64_t positions[EVENT_PAGE_MAX];
    struct event_ack ack = {.target_id = find_target().id, .positions = positions};
    for (uint32_t i = the.cluster.count; page == NULL || page->count == 0;) {
        if (i == 0)
            return 0;
        queue = &queues->of[--i];
        queue->group = the.cluster.stores[i].group;
        queue->target_id = ack.target_id;
        event_page_free(TAKE(page));
        enum err err = meta_event_queue_read(NULL, the.client, queue, &page);
        assert_true(err == OK || err == ERR_WOULD_BLOCK || queue->group == the.down_group);
    }
    for (; ack.count < page->count && ack.count < max; ack.count++) {
        expect_next(counts, &page->events[ack.count]);
        positions[ack.count] = page->events[ack.count].position;
    }
    EXPECT_OK(meta_event_ack(NULL, the.client, queue->group, &ack));
    return ack.count;
}

static void events_are_delivered_once_and_in_order_across_splits(void **state)
{
    (void)state;
    static const char *const splits[] = {"g", "p", "j"};
    uint32_t written[KEY_COUNT] = {0};
    uint32_t delivered[KEY_COUNT] = {0};
    uint32_t watched[KEY_COUNT] = {0};
    uint32_t backlog = EVENT_PAGE_MAX + 100;
    AUTO(event_watch) watch = NULL;
    open_unsplit();
    add_target();
    EXPECT_OK(set_rules(find_target().id));
    EXPECT_OK(meta_event_watch_open(NULL, the.client, the.bucket.id, &watch));
    struct queues queues = {0};
    for (unsigned i = 0; i < backlog; i++) /* so that the first page has no key of the child */
        put_next(written, 0);
    for (unsigned round = 0; round < 4; round++) {
        for (unsigned i = 0; i < 3 * KEY_COUNT; i++, backlog++)
            put_next(written, i % KEY_COUNT);
        if (round < 3)
            split(splits[round]);
        backlog -= deliver(&queues, delivered, 7);
        assert_int_equal(find_target().backlog.events, backlog);
    }
    while (backlog > 0) {
        uint32_t count = deliver(&queues, delivered, backlog > 100 ? 100 : 2);
        assert_true(count > 0);
        backlog -= count;
    }
    assert_memory_equal(delivered, written, sizeof written);
    clean_all();
    for (uint32_t i = 0; i < the.cluster.count; i++)
        assert_int_equal(store_count_rows(&the.cluster.stores[i], TABLE_EVENT), 0);

    for (unsigned i = 0; i < 2; i++) {
        AUTO(event_page) page = NULL;
        bool lost = true;
        EXPECT_OK(meta_event_watch_read(NULL, watch, &page, &lost));
        assert_false(lost);
        for (uint32_t j = 0; j < page->count; j++)
            expect_next(watched, &page->events[j]);
    }
    assert_memory_equal(watched, written, sizeof written);
    close_world();
}

static void a_range_that_waits_for_its_parent_holds_back_its_own_child(void **state)
{
    (void)state;
    uint32_t written[KEY_COUNT] = {0};
    uint32_t delivered[KEY_COUNT] = {0};
    open_unsplit();
    add_target();
    EXPECT_OK(set_rules(find_target().id));
    struct queues queues = {0};
    put_next(written, 1);
    split("g");
    put_next(written, KEY_COUNT - 1);
    split("p");
    put_next(written, KEY_COUNT - 1);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(deliver(&queues, delivered, 1), 1);
    close_world();
}

static void a_range_waits_also_for_keys_that_it_has_passed_on(void **state)
{
    (void)state;
    uint32_t written[KEY_COUNT] = {0};
    uint32_t delivered[KEY_COUNT] = {0};
    struct queues queues = {0};
    open_unsplit();
    add_target();
    EXPECT_OK(set_rules(find_target().id));
    put_next(written, KEY_COUNT - 1);
    split("g");
    put_next(written, KEY_COUNT - 1);
    split("p");
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(deliver(&queues, delivered, 1), 1);
    close_world();
}

static void an_unavailable_range_delays_other_events_only_for_a_while(void **state)
{
    (void)state;
    uint32_t written[KEY_COUNT] = {0};
    uint32_t delivered[KEY_COUNT] = {0};
    open_world();
    add_target();
    EXPECT_OK(set_rules(find_target().id));
    struct queues queues = {0};
    put_next(written, KEY_COUNT - 1);
    the.down_group = cluster_owner(&the.cluster, position_of("h"))->group;
    assert_int_equal(deliver(&queues, delivered, 1), 0);
    the.cluster.wall_ms += EVENT_ORDER_WAIT_MS;
    assert_int_equal(deliver(&queues, delivered, 1), 1);
    close_world();
}

static void an_unavailable_range_delays_no_events_of_other_families(void **state)
{
    (void)state;
    uint32_t written[KEY_COUNT] = {0};
    uint32_t delivered[KEY_COUNT] = {0};
    struct queues queues = {0};
    open_unsplit();
    split("p");
    split("g"); /* it precedes the other child, but never had its keys */
    add_target();
    EXPECT_OK(set_rules(find_target().id));
    put_next(written, KEY_COUNT - 1);
    the.down_group = cluster_owner(&the.cluster, position_of("h"))->group;
    assert_int_equal(deliver(&queues, delivered, 1), 1);
    close_world();
}

static void open_with_target(void)
{
    open_world();
    add_target();
}

static enum err remove_target(void)
{
    return meta_event_target_remove(NULL, the.client, HOOK);
}

static void queue_an_event(void)
{
    the.other_err = set_rules(find_target().id);
    EXPECT_OK(put("h", 1));
    EXPECT_OK(set_rules(0));
}

static void check_removal(enum err err)
{
    if (the.other_err == OK) {
        uint64_t discarded = 0;
        assert_int_equal(err, ERR_NOT_EMPTY);
        EXPECT_OK(meta_event_target_purge(NULL, the.client, HOOK, &discarded));
        assert_int_equal(discarded, 1);
        err = remove_target();
    }
    EXPECT_OK(err);
    resume();
    replay_installs();
    for (uint32_t i = 0; i < the.cluster.count; i++)
        assert_int_equal(store_count_rows(&the.cluster.stores[i], TABLE_EVENT_TARGET), 0);
    EXPECT_OK(put("h", 1));
}

static void a_target_with_a_backlog_in_any_range_stays(void **state)
{
    (void)state;
    run_race(&(struct race){open_with_target, remove_target, check_removal}, queue_an_event);
}

static void a_setting_that_was_read_holds_for_every_key(void **state)
{
    (void)state;
    run_race(&(struct race){open_suspended, enable_versioning, check_versioning_as_read}, crash);
}

static void a_client_that_knows_of_no_split_finds_every_backlog(void **state)
{
    (void)state;
    uint64_t discarded = 0;
    open_with_target();
    queue_an_event();
    AUTO(meta_client) remover = meta_client_new(&the.handles[0]);
    AUTO(meta_client) purger = meta_client_new(&the.handles[0]);
    assert_int_equal(meta_event_target_remove(NULL, remover, HOOK), ERR_NOT_EMPTY);
    EXPECT_OK(meta_event_target_purge(NULL, purger, HOOK, &discarded));
    assert_int_equal(discarded, 1);
    close_world();
}

/* Another root, recovered independently into a later epoch, has installed its own rows. */
static void the_versions_of_an_abandoned_root_are_overtaken(void **state)
{
    (void)state;
    uint8_t suspended = VERSIONING_SUSPENDED;
    open_suspended();
    for (uint32_t i = 1; i < the.cluster.count; i++) {
        struct bucket_install install = {
            .bucket_id = the.bucket.id, .version = (UINT64_C(7) << 40) + i, .is_open = true};
        for (unsigned j = 0; j < INSTALLED_CONFIG_COUNT; j++) {
            if (installed_configs[j] == BUCKET_CONFIG_VERSIONING)
                install.configs[j] = slice_of(&suspended, 1);
        }
        struct command *command = COMMAND(INSTALL_BUCKET, .bucket_install = install);
        EXPECT_OK(store_propose(&the.cluster, &the.cluster.stores[i], command).err);
    }
    EXPECT_OK(enable_versioning());
    check_versioning(OK);
    EXPECT_OK(set_versioning(VERSIONING_SUSPENDED));
    expect_versioning(VERSIONING_SUSPENDED);
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_acknowledged_change_holds_for_every_key),
        cmocka_unit_test(object_lock_protects_the_versions_of_every_range),
        cmocka_unit_test(an_unavailable_range_affects_only_its_keys),
        cmocka_unit_test(the_cluster_scope_reaches_every_range),
        cmocka_unit_test(a_deleted_bucket_has_no_object),
        cmocka_unit_test(foreign_rows_do_not_keep_a_bucket),
        cmocka_unit_test(usage_and_quotas_are_exact_across_splits),
        cmocka_unit_test(ranges_never_exceed_a_quota_together),
        cmocka_unit_test(events_are_delivered_once_and_in_order_across_splits),
        cmocka_unit_test(a_range_that_waits_for_its_parent_holds_back_its_own_child),
        cmocka_unit_test(a_range_waits_also_for_keys_that_it_has_passed_on),
        cmocka_unit_test(an_unavailable_range_delays_other_events_only_for_a_while),
        cmocka_unit_test(an_unavailable_range_delays_no_events_of_other_families),
        cmocka_unit_test(a_target_with_a_backlog_in_any_range_stays),
        cmocka_unit_test(a_setting_that_was_read_holds_for_every_key),
        cmocka_unit_test(a_client_that_knows_of_no_split_finds_every_backlog),
        cmocka_unit_test(the_versions_of_an_abandoned_root_are_overtaken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
