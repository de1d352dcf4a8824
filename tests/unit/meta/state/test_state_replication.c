/* Replication in the state machine (meta/replication.h, I260 to I264). Two buckets in different
 * ranges stand for two sites, and the test is the worker. */
#include "meta/expire.h"
#include "meta/prefix_rename.h"
#include "meta/replication_receive.h"
#include "meta/unsent_count.h"
#include "seeds.h"
#include "snapshot_fixture.h"

enum { A, B, LINK = 77, DAY_MS = 86400 * 1000, IN_FLIGHT_MAX = 16 };

static struct {
    struct bucket buckets[2];
    uint64_t incarnations[2];
    bool is_pair;
    bool is_rejoining; /* B is a former primary */
    uint64_t skipped_ms;
    unsigned contents_sent;
    uint64_t random;
} sites;

static unsigned draw(unsigned count)
{
    sites.random = sites.random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(sites.random >> 33) % count;
}

/* The functions of the fixture then act on this site. */
static uint64_t at(unsigned site)
{
    the.bucket = sites.buckets[site];
    return the.bucket.id;
}

static void open_sites(bool has_versions)
{
    open_world();
    memset(&sites, 0, sizeof sites);
    sites.buckets[A] = the.bucket;
    sites.incarnations[A] = sites.incarnations[B] = 1;
    EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT("other"), NAME, NAME, &sites.buckets[B]));
    at(B);
    split("");
    uint8_t lock[LOCK_DEFAULT_BYTES];
    lock_default_encode(&(struct lock_default){.mode = LOCK_NONE}, lock);
    for (unsigned site = A; has_versions && site <= B; site++) {
        at(site);
        set_versioning(VERSIONING_ENABLED);
        EXPECT_OK(meta_bucket_config_put(NULL, the.client, the.bucket.id, BUCKET_CONFIG_OBJECT_LOCK,
                                         slice_of(lock, sizeof lock)));
    }
    at(A);
}

static const struct replication_rule EVERYTHING = {
    .is_enabled = true, .has_existing = true, .has_markers = true, .has_deletions = true};

/* NULL removes the link. */
static enum err try_link(unsigned site, const struct replication_rule *rule)
{
    struct replication_config config = {.site = (uint16_t)(1 + site),
                                        .link_count = rule != NULL,
                                        .rule_count = rule != NULL,
                                        .links = {{.id = LINK, .is_site = sites.is_pair}}};
    if (rule != NULL)
        config.rules[0] = *rule;
    config.rules[0].link_id = LINK;
    config.links[0].skipped_ms = sites.skipped_ms;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    EXPECT_OK(replication_config_encode(&value, &config));
    return meta_bucket_config_put(NULL, the.client, sites.buckets[site].id,
                                  BUCKET_CONFIG_REPLICATION, bytes_slice(&value));
}

static struct link_status status_of(unsigned site)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct replication_config config;
    struct link_status statuses[REPLICATION_LINKS_MAX];
    uint64_t id = sites.buckets[site].id;
    EXPECT_OK(meta_bucket_config_find(NULL, the.client, id, BUCKET_CONFIG_REPLICATION, &value));
    EXPECT_OK(replication_config_decode(bytes_slice(&value), &config));
    EXPECT_OK(meta_replication_status(NULL, the.client, id, &config, statuses));
    return statuses[0];
}

/* --- the worker --- */

struct send {
    unsigned from;
    uint64_t group, pass, read_ms;
    char key[16];
    struct replication_item item;
    struct object *object; /* NULL: a deletion, or the version was gone */
    enum err err;
};

static void send_deinit(struct send *send)
{
    object_free(TAKE(send->object));
}

static enum err deliver(const struct send *send)
{
    const struct object *object = send->object;
    if (object == NULL && !send->item.is_deletion)
        return OK;
    struct received_change change = {
        .bucket_id = sites.buckets[!send->from].id,
        .key = TEXT(send->key),
        .version = object != NULL ? replicated_version_of(object) : send->item.deleted,
        .tags = object != NULL ? object->tags : TEXT(""),
        .is_deletion = object == NULL,
        .read_ms = send->read_ms,
        .sender = 1 + send->from,
        .site = (uint16_t)(1 + !send->from),
        .may_unlock = true,
        .is_from_site = sites.is_pair,
        .is_void = sites.is_rejoining && send->from == B && (object == NULL || object->is_marker)};
    bool is_stored = false;
    enum err err = meta_replication_receive(NULL, the.client, &change, NULL, &is_stored);
    if (err != ERR_WOULD_BLOCK || object == NULL)
        return err;
    struct block_ref block;
    struct rename_copy contents = {
        .put = {.bytes = object->bytes, .inline_bytes = object->inline_bytes}};
    if (object->layout != LAYOUT_INLINE)
        contents.put = block_put(send->key, (uint32_t)object->bytes, &block);
    contents.put.bucket_id = change.bucket_id;
    contents.put.key = change.key;
    sites.contents_sent++;
    TRY(meta_replication_receive(NULL, the.client, &change, &contents, &is_stored));
    assert_true(is_stored);
    return OK;
}

static void report(const struct send *send, uint32_t count)
{
    struct replication_result result = {
        .key = TEXT(send->key),
        .ref = send->item.ref,
        .counter = send->item.counter,
        .read_ms = send->object != NULL || send->item.is_deletion ? send->read_ms : 0,
        .reason = TEXT(send->err == OK ? "" : err_text(send->err))};
    struct replication_report report = {.bucket_id = sites.buckets[send->from].id,
                                        .link_id = LINK,
                                        .pass = send->pass,
                                        .peer = {1 + !send->from, sites.incarnations[!send->from]},
                                        .results = &result,
                                        .count = count};
    EXPECT_OK(meta_replication_report(NULL, the.client, send->group, &report));
}

/* Do the range's steps, and read any one item. False: it has none. */
static bool read_item(unsigned site, uint64_t group, bool has_failed, struct send *send)
{
    uint64_t id = sites.buckets[site].id;
    AUTO_VALUE(range_replication) range = {0};
    *send = (struct send){.from = site, .group = group};
    for (bool goes_on = true; goes_on;) {
        EXPECT_OK(meta_replication_of_range(NULL, the.client, group, id, &range));
        goes_on = range.needs_step;
        if (goes_on)
            EXPECT_OK(meta_replication_step(NULL, the.client, group, id));
    }
    if (range.link_count == 0)
        return false;
    send->pass = range.links[0].pass;
    if (range.links[0].peer.incarnation != sites.incarnations[!site]) {
        report(send, 0);
        return true; /* with nothing to deliver */
    }
    struct queue_query query = {.bucket_id = id,
                                .link_id = LINK,
                                .has_failed = has_failed,
                                .after.queued_ms = draw(2) * QUEUE_BACK,
                                .max = 8};
    AUTO(replication_page) page = NULL;
    EXPECT_OK(meta_replication_queue(NULL, the.client, group, &query, &page));
    if (page->count == 0) { /* this worker has no barrier */
        query.after.queued_ms ^= QUEUE_BACK;
        replication_page_free(TAKE(page));
        EXPECT_OK(meta_replication_queue(NULL, the.client, group, &query, &page));
    }
    if (page->count == 0)
        return false;
    send->item = page->items[draw(page->count)];
    send->read_ms = page->read_ms;
    snprintf(send->key, sizeof send->key, "%.*s", SLICE_PRINT(send->item.key));
    if (!send->item.is_deletion)
        (void)meta_version_find(NULL, the.client, id, send->item.key, &send->item.ref, true,
                                &send->object);
    return true;
}

/* Whether anything was confirmed. */
static bool send_all(unsigned site)
{
    bool has_sent = false;
    for (uint32_t i = 0; i < 2 * the.cluster.count; i++) {
        for (unsigned failures = 0; failures < 20;) {
            AUTO_VALUE(send) send;
            if (!read_item(site, the.cluster.stores[i / 2].group, i % 2, &send))
                break;
            send.err = deliver(&send);
            report(&send, send.key[0] != '\0');
            has_sent |= send.err == OK;
            failures += send.err != OK;
        }
    }
    return has_sent;
}

static void expire_copies(uint64_t before_ms)
{
    for (unsigned site = A; site <= B; site++)
        for (bool has_more = true; has_more;)
            EXPECT_OK(meta_retained_expire(NULL, the.client, sites.buckets[site].id, before_ms,
                                           &has_more));
}

static void converge(void)
{
    for (unsigned rounds = 0; (int)send_all(A) | (int)send_all(B); rounds++)
        assert_true(rounds < 10);
}

/* --- what clients see --- */

static struct list_page *versions_at(unsigned site)
{
    struct list_page *page = NULL;
    struct list_query query = {.bucket_id = sites.buckets[site].id, .max = META_LIST_MAX};
    EXPECT_OK(meta_version_list(NULL, the.client, &query, &page));
    return page;
}

static struct object *version_at(unsigned site, struct slice key, uint64_t stamp)
{
    struct object *object = NULL;
    struct version_ref ref = {VERSION_STAMPED, stamp};
    (void)meta_version_find(NULL, the.client, sites.buckets[site].id, key, &ref, true, &object);
    return object;
}

static void expect_same_versions(void)
{
    AUTO(list_page) a = versions_at(A);
    AUTO(list_page) b = versions_at(B);
    assert_int_equal(a->count, b->count);
    for (uint32_t i = 0; i < a->count; i++) {
        assert_int_equal(a->entries[i].stamp, b->entries[i].stamp);
        AUTO(object) x = version_at(A, a->entries[i].key, a->entries[i].stamp);
        AUTO(object) y = version_at(B, a->entries[i].key, a->entries[i].stamp);
        assert_non_null(y);
        assert_int_equal(x->has_id, y->has_id);
        assert_int_equal(x->is_marker, y->is_marker);
        assert_int_equal(x->modified_ms, y->modified_ms);
        assert_int_equal(x->lock.hold, y->lock.hold);
        assert_int_equal(x->lock.mode, y->lock.mode);
        assert_int_equal(x->lock.until_ms, y->lock.until_ms);
        assert_true(slice_equal(x->tags, y->tags));
        assert_true(slice_equal(x->inline_bytes, y->inline_bytes));
    }
}

static enum replication_status status_of_key(const char *key)
{
    AUTO(object) object = find(key);
    return object->replication.status;
}

static uint64_t stamp_of(const char *key)
{
    AUTO(object) object = find(key);
    return object->stamp;
}

static enum err delete_version(struct slice key, uint64_t id, bool bypass)
{
    struct version_ref ref = version_ref_of_id(id);
    return meta_version_delete(NULL, the.client, the.bucket.id, key, &ref,
                               &(struct write_conditions){.bypass = bypass},
                               &(struct version_deleted){0});
}

static enum err lock_version(struct slice key, uint64_t stamp, struct object_lock lock,
                             bool sets_hold)
{
    struct version_ref ref = {VERSION_STAMPED, stamp};
    return meta_version_lock(NULL, the.client, the.bucket.id, key, &ref, &lock, sets_hold, true);
}

/* --- one way --- */

static void existing_and_new_versions_arrive_and_the_status_follows(void **state)
{
    (void)state;
    open_sites(true);
    put_object("a", LAYOUT_BLOCKS);
    put_object("a", LAYOUT_INLINE);
    remove_key("a");
    put_object("z", LAYOUT_INLINE);
    split("m");
    EXPECT_OK(try_link(A, &EVERYTHING));
    assert_int_equal(status_of(A).up_to_ms, 0);
    converge();
    expect_same_versions();
    assert_true(status_of(A).is_drained);
    assert_int_equal(status_of_key("z"), REPLICATION_COMPLETED);

    uint64_t written_ms = the.cluster.wall_ms;
    put_object("b", LAYOUT_BLOCKS);
    EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT("z"), NAME));
    the.cluster.wall_ms += 7 * (uint64_t)DAY_MS;
    struct link_status status = status_of(A);
    assert_int_equal(status.up_to_ms, written_ms - REPLICATION_TOLERANCE_MS);
    assert_int_equal(status.sum.backlog.versions, 2);
    assert_int_equal(status.sum.backlog.bytes, BLOCK_BYTES + SMALL_BYTES);
    assert_int_equal(status_of_key("z"), REPLICATION_PENDING);
    converge();
    expect_same_versions();
    assert_int_equal(status_of(A).up_to_ms, the.cluster.wall_ms - REPLICATION_TOLERANCE_MS);

    unsigned sent = sites.contents_sent; /* P3 */
    sites.incarnations[B]++;
    AUTO_VALUE(send) heartbeat;
    assert_true(read_item(A, the.cluster.stores[2].group, false, &heartbeat));
    assert_int_equal(status_of(A).up_to_ms, 0);
    assert_int_equal(status_of_key("z"), REPLICATION_PENDING);
    converge();
    assert_int_equal(sites.contents_sent, sent);
    assert_true(status_of(A).is_drained);
    close_world();
}

static void a_rule_selects_by_prefix_and_tags_and_keeps_deletions_at_home(void **state)
{
    (void)state;
    static const uint8_t wanted[] = {1, 1, 1, 'k', 1, 'v'};
    static const uint8_t both[] = {1, 2, 1, 'j', 1, 'v', 1, 'k', 1, 'v'};
    open_sites(true);
    put_object("p/old", LAYOUT_INLINE);
    EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT("p/old"), slice_of(both, 10)));
    EXPECT_OK(try_link(A, &(struct replication_rule){.is_enabled = true,
                                                     .prefix = TEXT("p/"),
                                                     .tags = slice_of(wanted, sizeof wanted)}));
    static const char *const keys[] = {"p/tagged", "q/tagged", "p/plain"};
    for (unsigned i = 0; i < 3; i++) {
        put_object(keys[i], LAYOUT_INLINE);
        EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT(keys[i]),
                                  slice_of(both, i < 2 ? sizeof both : 0)));
    }
    converge();
    assert_int_equal(status_of_key("p/plain"), REPLICATION_NONE);
    uint64_t stamp = stamp_of("p/tagged");
    remove_key("p/tagged");
    EXPECT_OK(delete_version(TEXT("p/tagged"), stamp, false));
    converge();
    AUTO(list_page) arrived = versions_at(B);
    assert_int_equal(arrived->count, 1);
    assert_int_equal(arrived->entries[0].stamp, stamp);
    assert_int_equal(total_rows(TABLE_PENDING) + total_rows(TABLE_PENDING_QUEUE), 0);
    close_world();
}

static void a_refused_version_is_reported_and_holds_back_time_and_lifecycle(void **state)
{
    (void)state;
    open_sites(false);
    assert_int_equal(try_link(A, &EVERYTHING), ERR_INVALID);
    set_versioning(VERSIONING_ENABLED);
    EXPECT_OK(try_link(A, &EVERYTHING));
    assert_int_equal(meta_bucket_config_put(NULL, the.client, the.bucket.id,
                                            BUCKET_CONFIG_VERSIONING, TEXT("\2")),
                     ERR_LOCKED);
    EXPECT_OK(
        meta_bucket_config_put(NULL, the.client, the.bucket.id, BUCKET_CONFIG_LIFECYCLE, NAME));
    converge();
    put_object("a", LAYOUT_INLINE);
    converge(); /* the target keeps no versions */
    AUTO(replication_page) failures = NULL;
    EXPECT_OK(meta_replication_failures(NULL, the.client, the.bucket.id, LINK, 5, &failures));
    assert_int_equal(failures->count, 1);
    assert_true(slice_equal_text(failures->items[0].reason, err_text(ERR_PRECONDITION)));
    assert_int_equal(status_of_key("a"), REPLICATION_FAILED);
    assert_false(status_of(A).is_drained);
    struct expire_request expire = {.kind = EXPIRE_CURRENT,
                                    .bucket_id = the.bucket.id,
                                    .key = TEXT("a"),
                                    .stamp = stamp_of("a"),
                                    .rules_hash = hash128_of(NAME)};
    assert_int_equal(meta_expire(NULL, the.client, &expire), ERR_LOCKED);

    EXPECT_OK(try_link(A, NULL)); /* P6 */
    converge();
    assert_int_equal(status_of_key("a"), REPLICATION_NONE);
    for (enum row_table table = TABLE_PENDING; table <= TABLE_LINKS; table++)
        assert_int_equal(total_rows(table), 0);
    EXPECT_OK(meta_expire(NULL, the.client, &expire));
    close_world();
}

/* The ranges do their steps, but nothing is sent until the former time has passed. */
static void set_clock_back_for_a_while(void)
{
    the.cluster.wall_ms -= DAY_MS;
    for (uint32_t i = 0; i < the.cluster.count; i++) {
        AUTO_VALUE(send) send;
        (void)read_item(A, the.cluster.stores[i].group, false, &send);
    }
    the.cluster.wall_ms += 2 * DAY_MS;
}

static void changes_under_a_fast_clock_hold_back_the_time_until_they_arrive(void **state)
{
    (void)state;
    for (unsigned deletes = 0; deletes < 2; deletes++) {
        open_sites(true);
        EXPECT_OK(try_link(A, &EVERYTHING));
        put_object("a", LAYOUT_INLINE);
        converge();
        uint64_t true_ms = the.cluster.wall_ms;
        the.cluster.wall_ms += DAY_MS;
        if (deletes)
            EXPECT_OK(delete_version(TEXT("a"), stamp_of("a"), false));
        for (unsigned i = 0; !deletes && i < 600; i++) /* more than one step takes */
            put_object("a", LAYOUT_INLINE);
        set_clock_back_for_a_while();
        assert_int_equal(status_of(A).sum.backlog.deletions, deletes);
        assert_true(status_of(A).up_to_ms < true_ms);
        converge();
        assert_true(status_of(A).is_drained);
        close_world();
    }
}

static void a_failed_write_under_a_fast_clock_needs_its_own_skip(void **state)
{
    (void)state;
    open_sites(false);
    set_versioning(VERSIONING_ENABLED);
    sites.skipped_ms = the.cluster.wall_ms;
    EXPECT_OK(try_link(A, &EVERYTHING));
    converge();
    the.cluster.wall_ms += DAY_MS;
    put_object("a", LAYOUT_INLINE);
    converge(); /* the target keeps no versions */
    set_clock_back_for_a_while();
    assert_int_equal(status_of(A).sum.backlog.failed, 1);
    assert_int_equal(status_of(A).sum.oldest_write_ms, 0);
    sites.skipped_ms = the.cluster.wall_ms;
    EXPECT_OK(try_link(A, &EVERYTHING));
    assert_int_equal(status_of(A).sum.oldest_write_ms, UINT64_MAX);
    assert_int_equal(status_of(A).up_to_ms, 0);
    close_world();
}

/* Its gateway may have acknowledged it, and has failed before deleting the source. */
static void a_committed_rename_holds_back_the_time_until_its_source_is_deleted(void **state)
{
    (void)state;
    open_sites(true);
    split("m");
    EXPECT_OK(try_link(A, &EVERYTHING));
    put_object("a", LAYOUT_INLINE);
    converge();
    assert_true(status_of(A).is_drained);
    struct command_across across = lock_for_rename("a", "x");
    struct result committed =
        cluster_propose(&the.cluster, COMMAND(RENAME_COMMIT, .across = across));
    EXPECT_OK(committed.err);
    converge();
    assert_false(status_of(A).is_drained);
    assert_true(status_of(A).sum.oldest_ms <= committed.written.modified_ms);

    across.is_committed = true;
    EXPECT_OK(cluster_propose(&the.cluster, COMMAND(RENAME_END, .across = across)).err);
    assert_true(status_of(A).sum.oldest_ms <= committed.written.modified_ms);
    converge();
    assert_true(status_of(A).is_drained);
    expect_same_versions();
    close_world();
}

static void a_late_duplicate_does_not_bring_back_a_deleted_version(void **state)
{
    (void)state;
    open_sites(true);
    EXPECT_OK(try_link(A, &EVERYTHING));
    converge();
    put_object("a", LAYOUT_INLINE);
    AUTO_VALUE(send) late;
    assert_true(read_item(A, META_ROOT_GROUP, false, &late));
    EXPECT_OK(delete_version(TEXT("a"), stamp_of("a"), false));
    converge();
    assert_int_equal(deliver(&late), ERR_STALE);
    the.cluster.wall_ms += 2 * (uint64_t)REPLICATION_WINDOW_MS + 1;
    converge();
    assert_int_equal(total_rows(TABLE_PENDING), 0);
    assert_int_equal(deliver(&late), ERR_COMPACTED);
    close_world();
}

static void a_null_version_of_the_target_is_not_replaced(void **state)
{
    (void)state;
    open_sites(false);
    for (unsigned site = A; site <= B; site++) {
        at(site);
        put_object("a", site == A ? LAYOUT_INLINE : LAYOUT_BLOCKS);
        set_versioning(VERSIONING_ENABLED);
    }
    EXPECT_OK(try_link(A, &EVERYTHING));
    converge();
    assert_int_equal(status_of(A).sum.backlog.failed, 1);
    at(A);
    EXPECT_OK(delete_version(TEXT("a"), 0, false));
    converge();
    at(B);
    AUTO(object) own = find("a");
    assert_int_equal(own->layout, LAYOUT_BLOCKS);
    close_world();
}

static void a_null_version_of_another_source_is_not_replaced(void **state)
{
    (void)state;
    open_sites(false);
    put_object("first", LAYOUT_INLINE);
    put_object("a", LAYOUT_INLINE);
    set_versioning(VERSIONING_ENABLED);
    EXPECT_OK(try_link(A, &EVERYTHING));
    converge();
    AUTO(object) object = find("a");
    for (unsigned i = 0; i < 4; i++) {
        struct received_change change = {.bucket_id = sites.buckets[B].id,
                                         .key = TEXT("a"),
                                         .version = replicated_version_of(object),
                                         .is_deletion = i >= 2,
                                         .read_ms = the.cluster.wall_ms,
                                         .sender = 3};
        bool is_stored = false;
        change.version.stamp = i % 2 == 0 ? object->stamp - 1 : object->stamp + 1;
        change.version.modified_ms++;
        assert_int_equal(meta_replication_receive(NULL, the.client, &change, NULL, &is_stored),
                         change.is_deletion ? OK : ERR_MISMATCH);
        expect_same_versions();
    }
    close_world();
}

static void only_the_examined_data_of_a_locked_version_is_replaced(void **state)
{
    (void)state;
    open_sites(true);
    put_object("a", LAYOUT_BLOCKS);
    AUTO(object) lost = find("a");
    EXPECT_OK(lock_version(TEXT("a"), lost->stamp, (struct object_lock){.hold = true}, true));
    struct received_change change = {.bucket_id = the.bucket.id,
                                     .key = TEXT("a"),
                                     .version = replicated_version_of(lost),
                                     .read_ms = the.cluster.wall_ms,
                                     .sender = 3,
                                     .lost_serial = object_serial(lost)};
    struct block_ref blocks[2];
    for (unsigned i = 0; i < 2; i++) {
        struct rename_copy contents = {.put = block_put("a", (uint32_t)lost->bytes, &blocks[i])};
        bool is_stored = false;
        EXPECT_OK(meta_replication_receive(NULL, the.client, &change, &contents, &is_stored));
        assert_int_equal(is_stored, i == 0);
    }
    AUTO(object) repaired = find("a");
    assert_true(block_id_equal(repaired->blocks[0].id, blocks[0].id));
    assert_int_equal(repaired->stamp, lost->stamp);
    assert_true(repaired->lock.hold);
    assert_false(repaired->replication.is_replica);
    close_world();
}

/* --- bases (I269) --- */

static uint64_t rename_key(const char *from, const char *to)
{
    AUTO(object) source = find(from);
    struct rename_request request = {
        the.bucket.id, TEXT(from), TEXT(to), source->stamp,
        .source_access = rename_access_hash(source->tags, source->acl, source->attributes)};
    struct object_written written;
    EXPECT_OK(meta_rename(NULL, the.client, &request, &written));
    return source->stamp;
}

/* Returns the stamp of the version that they belong to. */
static uint64_t expect_bases(const char *key, uint32_t count, const uint64_t *stamps)
{
    struct queue_query query = {
        .bucket_id = the.bucket.id, .link_id = LINK, .key = TEXT(key), .max = 1};
    AUTO(replication_page) page = NULL;
    EXPECT_OK(meta_replication_key_queue(NULL, the.client, &query, &page));
    const struct version_bases *bases = &page->items[0].bases;
    assert_int_equal(bases->count, count);
    for (uint32_t i = 0; i < count; i++)
        assert_true(bases->of[i].first == stamps[i] && bases->of[i].last == stamps[i]);
    return bases->stamp;
}

static void bases_follow_renames_but_no_overwrite(void **state)
{
    (void)state;
    open_sites(false);
    sites.is_pair = true;
    EXPECT_OK(try_link(A, &EVERYTHING));
    put_object("a", LAYOUT_BLOCKS);
    uint64_t stamps[2] = {rename_key("a", "b")};
    rename_key("b", "c");
    stamps[1] = rename_key("c", "d");
    AUTO(object) renamed = find("d");
    assert_int_equal(expect_bases("d", 2, stamps), renamed->stamp);
    expect_bases("c", 0, stamps);
    put_object("d", LAYOUT_BLOCKS);
    stamps[0] = rename_key("d", "e");
    expect_bases("e", 1, stamps);
    close_world();
}

static void only_a_version_that_has_waited_itself_is_overdue(void **state)
{
    (void)state;
    open_sites(false);
    sites.is_pair = true;
    EXPECT_OK(try_link(A, &EVERYTHING));
    put_object("arrived", LAYOUT_BLOCKS);
    converge();
    at(A);
    put_object("moved", LAYOUT_BLOCKS);
    put_object("replaced", LAYOUT_BLOCKS);
    the.cluster.wall_ms += 2 * UNSENT_OVERDUE_MS;
    rename_key("arrived", "x");
    assert_int_equal(status_of(A).sum.unsent_deleted, 0);
    rename_key("moved", "y");
    put_object("replaced", LAYOUT_BLOCKS);
    assert_int_equal(status_of(A).sum.unsent_deleted, 2 * UNSENT_OVERDUE_WEIGHT);
    rename_key("y", "moved"); /* from here on, new versions have old marks */
    rename_key("moved", "z");
    put_object("replaced", LAYOUT_BLOCKS);
    assert_int_equal(status_of(A).sum.unsent_deleted, 2 * UNSENT_OVERDUE_WEIGHT + 3);
    close_world();
}

/* With one more part of this number, unless that is 0. */
static enum err receive_on(const struct object *base, const char *key, uint32_t part_number)
{
    struct received_change change = {.bucket_id = the.bucket.id,
                                     .key = TEXT(key),
                                     .version = replicated_version_of(base),
                                     .read_ms = the.cluster.wall_ms,
                                     .sender = 3,
                                     .is_from_site = true,
                                     .base = {base->key, base->stamp, object_serial(base)}};
    struct rename_copy contents = {.has_parts = part_number != 0,
                                   .put = {.bucket_id = the.bucket.id,
                                           .key = change.key,
                                           .storage_class = base->storage_class}};
    if (contents.has_parts) {
        struct block_ref block;
        struct object_put part = block_put(key, BLOCK_BYTES, &block);
        EXPECT_OK(
            meta_prefix_begin_parts(NULL, the.client, the.bucket.id, change.key, &contents.intent));
        EXPECT_OK(meta_rename_part(NULL, the.client, contents.intent, part_number, &part));
        change.version.bytes += BLOCK_BYTES;
    }
    change.version.stamp++;
    contents.put.bytes = change.version.bytes;
    bool is_stored = false;
    enum err err = meta_replication_receive(NULL, the.client, &change, &contents, &is_stored);
    assert_int_equal(is_stored, err == OK);
    EXPECT_OK(meta_intent_drop(NULL, the.client, the.bucket.id, change.key, contents.intent));
    return err;
}

static void a_version_shares_the_storage_of_its_base_and_frees_it_last(void **state)
{
    (void)state;
    for (enum object_layout layout = LAYOUT_INLINE; layout <= LAYOUT_PACKED; layout++) {
        open_world();
        put_object("a", layout);
        AUTO(object) base = find("a");
        EXPECT_OK(receive_on(base, "a", 0));
        AUTO(object) replaced = find("a");
        EXPECT_OK(receive_on(replaced, "b", 0));
        remove_key("a");
        AUTO(object) renamed = find("b");
        assert_int_equal(renamed->layout, layout);
        assert_true(slice_equal(renamed->inline_bytes, base->inline_bytes));
        if (!layout_is_small(layout)) {
            EXPECT_OK(receive_on(renamed, "b", 3));
            AUTO(object) appended = find("b");
            AUTO(extent_page) extents = extents_of(appended);
            assert_int_equal(extents->count, the.blocks_written);
            assert_true(block_id_equal(extents->extents[0].ref.id, base->write_id));
        }
        assert_int_equal(total_rows(TABLE_FREE), 0);
        remove_key("b");
        EXPECT_OK(
            meta_retained_expire(NULL, the.client, the.bucket.id, UINT64_MAX, &(bool){false}));
        expect_nothing_left();
        close_world();
    }
}

static void only_the_examined_base_in_the_same_range_and_class_is_shared(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_PARTS);
    put_object("small", LAYOUT_INLINE);
    split("x");
    AUTO(object) base = find("a");
    AUTO(object) small = find("small");
    struct object repaired = *base, moved = *base, shorter = *base;
    repaired.serial = object_serial(base) + 1;
    moved.storage_class = 1;
    shorter.bytes--;
    assert_int_equal(receive_on(base, "z", 0), ERR_WOULD_BLOCK);
    assert_int_equal(receive_on(&repaired, "b", 0), ERR_WOULD_BLOCK);
    assert_int_equal(receive_on(&moved, "b", 0), ERR_WOULD_BLOCK);
    assert_int_equal(receive_on(&shorter, "b", 0), ERR_INVALID);
    assert_int_equal(receive_on(&shorter, "b", 3), ERR_INVALID);
    assert_int_equal(receive_on(base, "b", 2), ERR_INVALID);
    assert_int_equal(receive_on(small, "b", 2), ERR_INVALID);
    put_object("a", LAYOUT_PARTS);
    assert_int_equal(receive_on(base, "b", 3), ERR_WOULD_BLOCK);
    assert_false(exists("b"));
    close_world();
}

static void the_first_version_of_a_cluster_is_accepted(void **state)
{
    (void)state;
    open_sites(true);
    struct received_change change = {
        .bucket_id = sites.buckets[B].id,
        .key = TEXT("a"),
        .version = {.stamp = 0, .has_id = true, .is_marker = true, .modified_ms = 1},
        .read_ms = UINT64_C(1) << 50,
        .sender = 1};
    bool is_stored = false;
    assert_int_equal(meta_replication_receive(NULL, the.client, &change, NULL, &is_stored),
                     ERR_INVALID);
    change.version.stamp = 1;
    EXPECT_OK(meta_replication_receive(NULL, the.client, &change, NULL, &is_stored));
    AUTO(list_page) arrived = versions_at(B);
    assert_int_equal(arrived->count, 1);
    assert_int_equal(arrived->entries[0].stamp, 1);
    close_world();
}

/* Of the same write in one of several histories, which differ from its entry on. */
static uint64_t stamp_in_epoch(uint64_t epoch)
{
    open_sites(true);
    EXPECT_OK(try_link(A, &EVERYTHING));
    the.cluster.wall_ms += 60000;
    put_object("a", LAYOUT_INLINE);
    the.cluster.wall_ms -= 60000;
    the.cluster.stores[0].epoch = epoch;
    put_object("a", LAYOUT_INLINE);
    uint64_t stamp = stamp_of("a");
    close_world();
    return stamp;
}

static void a_recovery_repeats_no_id_while_the_stamps_are_ahead_of_the_clock(void **state)
{
    (void)state;
    assert_int_equal(stamp_in_epoch(0), stamp_in_epoch(0));
    assert_int_not_equal(stamp_in_epoch(0), stamp_in_epoch(1));
}

/* --- both ways --- */

static void a_lock_prevails_over_a_deletion_that_has_not_seen_it(void **state)
{
    (void)state;
    open_sites(true);
    EXPECT_OK(try_link(A, &EVERYTHING));
    EXPECT_OK(try_link(B, &EVERYTHING));
    put_object("a", LAYOUT_BLOCKS);
    uint64_t stamp = stamp_of("a");
    converge();
    EXPECT_OK(delete_version(TEXT("a"), stamp, false));
    at(B);
    EXPECT_OK(lock_version(TEXT("a"), stamp, (struct object_lock){.hold = true}, true));
    converge();
    expect_same_versions();
    at(A);
    assert_true(exists("a"));
    EXPECT_OK(lock_version(TEXT("a"), stamp, (struct object_lock){.hold = false}, true));
    EXPECT_OK(delete_version(TEXT("a"), stamp, false));
    converge();
    at(B);
    assert_false(exists("a"));
    expect_nothing_left();
    close_world();
}

static void the_deletions_of_a_former_primary_are_undone(void **state)
{
    (void)state;
    static const char *const keys[] = {"deleted", "erased", "overwritten", "inline"};
    for (enum bucket_versioning versioning = VERSIONING_NEVER; versioning <= VERSIONING_SUSPENDED;
         versioning++) {
        open_sites(false);
        sites.is_pair = true;
        for (unsigned site = A; site <= B; site++) {
            at(site);
            EXPECT_OK(try_link(site, &EVERYTHING));
            if (versioning != VERSIONING_NEVER)
                set_versioning((uint8_t)versioning);
        }
        for (unsigned i = 0; i < 4; i++)
            put_object(keys[i], i < 3 ? LAYOUT_BLOCKS : LAYOUT_INLINE);
        converge();
        sites.is_rejoining = true;
        remove_key(keys[0]);
        EXPECT_OK(delete_version(TEXT(keys[1]),
                                 versioning == VERSIONING_ENABLED ? stamp_of(keys[1]) : 0, false));
        for (unsigned i = 2; i < 4; i++) {
            put_object(keys[i], LAYOUT_INLINE);
            remove_key(keys[i]);
        }
        converge();
        expect_same_versions();
        assert_true(status_of(A).is_drained && status_of(B).is_drained);
        for (unsigned i = 0; i < 4; i++)
            assert_true(exists(keys[i]));
        at(A);
        AUTO(list_page) page = versions_at(A);
        for (uint32_t i = 0; i < page->count; i++)
            EXPECT_OK(delete_version(page->entries[i].key,
                                     page->entries[i].has_id ? page->entries[i].stamp : 0, false));
        converge();
        expire_copies(UINT64_MAX);
        expect_nothing_left();
        close_world();
    }
}

static void a_read_only_bucket_only_receives(void **state)
{
    (void)state;
    open_sites(false);
    sites.is_pair = true;
    EXPECT_OK(try_link(A, &EVERYTHING));
    EXPECT_OK(meta_bucket_read_only_put(NULL, the.client, sites.buckets[B].id, true));
    put_object("a", LAYOUT_INLINE);
    converge();
    expect_same_versions();
    struct object_put put = {.bucket_id = at(B), .key = TEXT("b")};
    assert_int_equal(meta_object_put(NULL, the.client, &put, &(struct object_written){0}),
                     ERR_FENCED);
    assert_int_equal(meta_object_tag(NULL, the.client, put.bucket_id, TEXT("a"), NAME), ERR_FENCED);
    assert_int_equal(delete_version(TEXT("a"), 0, false), ERR_FENCED);
    EXPECT_OK(meta_bucket_find(NULL, the.client, TEXT("other"), &the.bucket));
    assert_true(the.bucket.is_read_only);
    AUTO(object) object = NULL;
    EXPECT_OK(meta_version_find(NULL, the.client, put.bucket_id, TEXT("a"),
                                &(struct version_ref){.choice = VERSION_NULL}, false, &object));
    struct received_change change = {.bucket_id = put.bucket_id,
                                     .key = TEXT("a"),
                                     .version = replicated_version_of(object),
                                     .is_deletion = true,
                                     .read_ms = the.cluster.wall_ms,
                                     .sender = 3};
    bool is_stored = false;
    assert_int_equal(meta_replication_receive(NULL, the.client, &change, NULL, &is_stored),
                     ERR_FENCED);
    expect_same_versions();
    close_world();
}

static void change_a_version(unsigned site, bool has_locks)
{
    AUTO(list_page) page = versions_at(site);
    if (page->count == 0)
        return;
    const struct list_entry *entry = &page->entries[draw(page->count)];
    struct version_ref ref = {VERSION_STAMPED, entry->stamp};
    struct object_lock lock = {(enum lock_mode)draw(3), the.cluster.wall_ms + draw(20), draw(2)};
    unsigned choice = draw(has_locks ? 4 : 2);
    enum err err =
        choice == 0   ? delete_version(entry->key, entry->has_id ? entry->stamp : 0, draw(2))
        : choice == 1 ? meta_version_tag(NULL, the.client, the.bucket.id, entry->key, &ref,
                                         slice_of(&sites.random, sizeof sites.random))
                      : lock_version(entry->key, entry->stamp, lock, choice == 2);
    assert_true(err == OK || err == ERR_LOCKED || (err == ERR_NOT_FOUND && entry->is_marker));
}

static void take_step(struct send in_flight[IN_FLIGHT_MAX], bool has_locks)
{
    static const char *const keys[] = {"a", "n", "z"};
    const char *key = keys[draw(3)];
    struct send *send = &in_flight[draw(IN_FLIGHT_MAX)];
    unsigned site = draw(2);
    unsigned choice = draw(16);
    the.cluster.wall_ms += draw(3);
    at(site);
    if (choice < 2) {
        put_object(key, choice == 0 ? LAYOUT_INLINE : LAYOUT_BLOCKS);
    } else if (choice == 2) {
        remove_key(key);
    } else if (choice < 6) {
        change_a_version(site, has_locks);
    } else if (choice < 10) {
        send_deinit(send);
        (void)read_item(site, the.cluster.stores[draw(the.cluster.count)].group, draw(4) == 0,
                        send);
    } else if (choice < 15 && send->key[0] != '\0') { /* it stays, to be delivered again */
        send->err = deliver(send);
        if (draw(2) == 0)
            report(send, 1);
    } else if (choice == 15 && draw(8) == 0) {
        sites.incarnations[site]++;
    }
}

static void sites_converge_whatever_the_order_of_messages(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 120) {
        struct send in_flight[IN_FLIGHT_MAX] = {0};
        bool has_locks = seed % 3 == 0;
        print_message("\rseed %llu ", (unsigned long long)seed);
        open_sites(has_locks);
        sites.random = seed;
        sites.is_pair = true;
        put_object("a", LAYOUT_INLINE); /* with a stamp of the counter */
        EXPECT_OK(try_link(A, &EVERYTHING));
        EXPECT_OK(try_link(B, &EVERYTHING));
        for (unsigned i = 0; i < 200; i++) {
            if (i == 100) {
                at(draw(2));
                split("m");
            }
            for (unsigned site = A; seed % 3 == 1 && i % 50 == 25 && site <= B; site++) {
                at(site);
                set_versioning(i % 100 == 25 ? VERSIONING_ENABLED : VERSIONING_SUSPENDED);
            }
            take_step(in_flight, has_locks);
        }
        the.cluster.wall_ms += 1000;
        converge();
        (void)total_rows(TABLE_PENDING); /* runs the cleanups */
        assert_true(status_of(A).is_drained && status_of(B).is_drained);
        assert_int_equal(status_of(A).sum.backlog.bytes + status_of(B).sum.backlog.versions, 0);
        assert_int_equal(status_of(A).sum.backlog.deletions + status_of(B).sum.backlog.deletions,
                         0);
        expect_same_versions();
        AUTO(list_page) before = versions_at(A);
        for (unsigned i = 0; i < IN_FLIGHT_MAX; i++) {
            if (in_flight[i].key[0] != '\0')
                (void)deliver(&in_flight[i]);
            send_deinit(&in_flight[i]);
        }
        converge(); /* a revived version may have got a lost change of its fields */
        expect_same_versions();
        AUTO(list_page) after = versions_at(A);
        assert_int_equal(after->count, before->count); /* P5 */
        close_world();
    }
}

/* --- recovery points (I278) --- */

/* The tags tell the objects apart. */
static void change_the_primary(unsigned steps, bool has_versions)
{
    static const char *const keys[] = {"a", "n", "z"};
    for (; steps > 0; steps--) {
        const char *key = keys[draw(3)];
        unsigned choice = draw(10), versioning = 1 + draw(2);
        for (unsigned site = A; choice == 9 && has_versions && site <= B; site++) {
            at(site);
            set_versioning((uint8_t)versioning);
        }
        at(A);
        if (choice < 4) {
            put_object(key, choice < 2 ? LAYOUT_INLINE : LAYOUT_BLOCKS);
            EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT(key),
                                      slice_of(&sites.random, sizeof sites.random)));
        } else if (choice == 4) {
            remove_key(key);
        } else {
            change_a_version(A, false);
        }
        the.cluster.wall_ms += draw(2) * draw(90000);
        if (steps == 1 || draw(2) == 0)
            converge();
    }
}

static void return_to(uint64_t point_ms)
{
    struct key_bound after;
    for (struct list_query query = {.bucket_id = at(B), .max = 1};;) {
        AUTO(list_page) page = NULL;
        struct retained_stamp stamp;
        EXPECT_OK(meta_preserved_list(NULL, the.client, &query, &page));
        if (page->count == 0)
            return;
        key_bound_set(&after, (struct key_position){.key = page->entries[0].key});
        query.after = key_bound_position(&after).key;
        query.after_stamp = page->entries[0].stamp;
        if (!retained_stamp_decode(query.after_stamp, &stamp) || stamp.time_ms < point_ms)
            continue;
        EXPECT_OK(meta_retained_restore(NULL, the.client, query.bucket_id, query.after,
                                        query.after_stamp, false));
        query.after_stamp = stamp.is_removed ? query.after_stamp : 0;
    }
}

/* `generation` 0: the current objects. */
static void expect_objects_of(uint64_t snapshot, uint64_t generation)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {.bucket_id = at(B), .snapshot = snapshot, .max = 10};
    EXPECT_OK(meta_snapshot_diff(NULL, the.client, &query, generation, &page));
    for (uint32_t i = 0; i < page->count; i++)
        assert_int_equal(page->entries[i].change, KEY_ADDED);
    AUTO(object) wanted = find_in(snapshot, "n");
    AUTO(object) found = generation != 0 ? find_in(generation, "n") : find("n");
    assert_true(wanted == NULL || (found != NULL && slice_equal(wanted->tags, found->tags)));
}

static void a_point_has_what_a_snapshot_has_and_every_version(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 100) {
        print_message("\rseed %llu ", (unsigned long long)seed);
        open_sites(false);
        sites.random = seed;
        sites.is_pair = true;
        EXPECT_OK(try_link(A, &EVERYTHING));
        EXPECT_OK(try_link(B, &EVERYTHING));
        change_the_primary(20, seed % 4 != 0);
        AUTO(list_page) versions = versions_at(B);
        at(B);
        uint64_t snapshot = take_snapshot("oracle"), other = take_snapshot("other");
        uint64_t point_ms = ++the.cluster.wall_ms;
        change_the_primary(30, seed % 4 != 0);
        at(B);
        split("m");
        delete_snapshot(other);
        sweep_all();
        expire_copies(point_ms);
        expect_objects_of(snapshot, point_generation(point_ms));
        uint64_t later = take_snapshot("later"), later_ms = ++the.cluster.wall_ms;
        return_to(point_ms);
        expect_objects_of(later, point_generation(later_ms));
        delete_snapshot(later);
        expect_objects_of(snapshot, 0);
        for (uint32_t i = 0; i < versions->count; i++) {
            const struct list_entry *entry = &versions->entries[i];
            struct version_ref ref = {VERSION_STAMPED, entry->stamp};
            AUTO(object) object = NULL;
            if (entry->has_id)
                EXPECT_OK(meta_version_find(NULL, the.client, the.bucket.id, entry->key, &ref, true,
                                            &object));
        }
        converge();
        assert_true(status_of(A).is_drained && status_of(B).is_drained);
        expect_same_versions();
        expect_objects_of(snapshot, 0);
        delete_snapshot(snapshot);
        (void)total_rows(TABLE_PRESERVED); /* runs the cleanups */
        expire_copies(UINT64_MAX);
        expect_nothing_preserved();
        close_world();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(existing_and_new_versions_arrive_and_the_status_follows),
        cmocka_unit_test(a_rule_selects_by_prefix_and_tags_and_keeps_deletions_at_home),
        cmocka_unit_test(a_refused_version_is_reported_and_holds_back_time_and_lifecycle),
        cmocka_unit_test(changes_under_a_fast_clock_hold_back_the_time_until_they_arrive),
        cmocka_unit_test(a_failed_write_under_a_fast_clock_needs_its_own_skip),
        cmocka_unit_test(a_committed_rename_holds_back_the_time_until_its_source_is_deleted),
        cmocka_unit_test(a_late_duplicate_does_not_bring_back_a_deleted_version),
        cmocka_unit_test(a_null_version_of_the_target_is_not_replaced),
        cmocka_unit_test(a_null_version_of_another_source_is_not_replaced),
        cmocka_unit_test(only_the_examined_data_of_a_locked_version_is_replaced),
        cmocka_unit_test(the_deletions_of_a_former_primary_are_undone),
        cmocka_unit_test(only_a_version_that_has_waited_itself_is_overdue),
        cmocka_unit_test(bases_follow_renames_but_no_overwrite),
        cmocka_unit_test(a_version_shares_the_storage_of_its_base_and_frees_it_last),
        cmocka_unit_test(only_the_examined_base_in_the_same_range_and_class_is_shared),
        cmocka_unit_test(the_first_version_of_a_cluster_is_accepted),
        cmocka_unit_test(a_recovery_repeats_no_id_while_the_stamps_are_ahead_of_the_clock),
        cmocka_unit_test(a_lock_prevails_over_a_deletion_that_has_not_seen_it),
        cmocka_unit_test(a_point_has_what_a_snapshot_has_and_every_version),
        cmocka_unit_test(a_read_only_bucket_only_receives),
        cmocka_unit_test(sites_converge_whatever_the_order_of_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
