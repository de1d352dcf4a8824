/* The client over groups that split (I96, I97). Each group is a store, and queries pass through
 * their encodings. */
#include "calls.h"
#include "meta/best_effort_list.h"
#include "meta/features.h"
#include "query_object.h"
#include "split_fixture.h"

#define KEY(text) SLICE_LITERAL(text)
#define AT(bucket_id, text) ((struct key_position){(bucket_id), SLICE_LITERAL(text)})

/* --- the groups --- */

struct site;
/* Passed to the client as a struct meta_group. */
struct handle {
    struct site *site;
    uint64_t group;
    enum err failure;     /* of every call */
    bool loses_responses; /* to proposals */
    unsigned calls;
};

struct site {
    struct cluster cluster;
    struct handle handles[STORES_MAX + 1]; /* by group */
    struct meta_client *client;
};

bool lane_is_current(const struct lane *lane)
{
    return lane == the_lane();
}

static struct handle *handle_of(struct meta_group *group)
{
    return (struct handle *)(void *)group;
}

static struct meta_group *group_of(struct site *site, uint64_t id)
{
    assert_in_range(id, META_ROOT_GROUP, STORES_MAX);
    return (struct meta_group *)(void *)&site->handles[id];
}

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    (void)io;
    *out_group = group_of(handle_of(root)->site, id);
    return OK;
}

bool meta_group_ready(const struct meta_group *group)
{
    (void)group;
    return true;
}

enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice encoded,
                            struct bytes *out_result)
{
    (void)io;
    struct handle *handle = handle_of(group);
    struct cluster *cluster = &handle->site->cluster;
    struct command command;
    handle->calls++;
    TRY(handle->failure);
    EXPECT_OK(command_decode(encoded, &command));
    struct result result = store_propose(cluster, cluster_store(cluster, handle->group), &command);
    command_deinit(&command);
    result_encode(out_result, &result);
    return handle->loses_responses ? ERR_OUTCOME_UNKNOWN : OK;
}

enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query)
{
    (void)io;
    struct handle *handle = handle_of(group);
    handle->calls++;
    TRY(handle->failure);
    return query_run_encoded(
        the_lane(), cluster_store(&handle->site->cluster, handle->group)->state, type, query);
}

/* One that knows nothing of earlier splits. */
static void site_new_client(struct site *site)
{
    meta_client_free(site->client);
    site->client = meta_client_new(group_of(site, META_ROOT_GROUP));
}

static struct site *site_new(void)
{
    struct site *site = mem_new(struct site);
    cluster_init(&site->cluster);
    for (uint64_t id = 0; id <= STORES_MAX; id++)
        site->handles[id] = (struct handle){.site = site, .group = id};
    site_new_client(site);
    EXPECT_OK(meta_feature_level_raise(NULL, site->client, FEATURE_LEVEL_10));
    return site;
}

static void site_free(struct site *site)
{
    meta_client_free(site->client);
    cluster_deinit(&site->cluster);
    mem_free(site);
}
DEFINE_AUTO(site, site_free)

/* Both sides keep their foreign rows. Returns the child. */
static uint64_t split(struct site *site, struct key_position at)
{
    store_clean(&site->cluster, cluster_owner(&site->cluster, at));
    return cluster_split(&site->cluster, at)->group;
}

/* The same, but the directory does not learn of it. */
static uint64_t split_unlisted(struct site *site, struct key_position at)
{
    struct cluster *cluster = &site->cluster;
    struct store *parent = cluster_owner(cluster, at);
    struct command_split split = {.parent = parent->group, .at = at};
    store_clean(cluster, parent);
    split.child = cluster_propose(cluster, COMMAND(SPLIT_BEGIN, .split = split)).written.stamp;
    EXPECT_OK(store_propose(cluster, parent, COMMAND(SPLIT, .split = split)).err);
    return split.child;
}

static enum err put(struct site *site, struct key_position at, uint8_t mark)
{
    struct object_put put = {.bucket_id = at.bucket_id, .key = at.key, .etag = {.md5 = {mark}}};
    return meta_object_put(NULL, site->client, &put, &(struct object_written){0});
}

static uint8_t mark_of(struct site *site, struct key_position at)
{
    AUTO(object) object = NULL;
    EXPECT_OK(meta_object_find(NULL, site->client, at.bucket_id, at.key, false, &object));
    return object->etag.md5[0];
}

/* --- keys --- */

static void calls_follow_links_that_the_directory_lacks(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    EXPECT_OK(put(site, AT(1, "x"), 1));
    split_unlisted(site, AT(1, "m"));
    EXPECT_OK(put(site, AT(1, "x"), 2));
    site_new_client(site);
    assert_int_equal(mark_of(site, AT(1, "x")), 2); /* the root still has a row with 1 */
    site->handles[META_ROOT_GROUP].failure = ERR_TIMEOUT;
    assert_int_equal(mark_of(site, AT(1, "x")), 2);
}

static void a_lagging_directory_does_not_send_calls_back_to_the_parent(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    AUTO(range_directory) directory = NULL;
    split_unlisted(site, AT(1, "m"));
    EXPECT_OK(put(site, AT(1, "x"), 1));
    EXPECT_OK(client_ranges(NULL, site->client, &directory));
    site->handles[META_ROOT_GROUP].calls = 0;
    EXPECT_OK(put(site, AT(1, "x"), 2));
    assert_int_equal(site->handles[META_ROOT_GROUP].calls, 0);
}

static void an_unavailable_group_affects_only_its_keys(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    EXPECT_OK(put(site, AT(1, "a/1"), 1));
    EXPECT_OK(put(site, AT(1, "b/1"), 2));
    EXPECT_OK(put(site, AT(1, "c/1"), 3));
    site->handles[split(site, AT(1, "b/"))].failure = ERR_NOT_LEADER;
    split(site, AT(1, "c/"));
    assert_int_equal(mark_of(site, AT(1, "c/1")), 3);
    assert_int_equal(put(site, AT(1, "b/1"), 4), ERR_TIMEOUT);

    struct list_query query = {.bucket_id = 1, .max = 10};
    AUTO(list_page) page = NULL;
    bool skipped = false;
    assert_int_equal(meta_version_list(NULL, site->client, &query, &page), ERR_TIMEOUT);
    EXPECT_OK(meta_version_list_available(NULL, site->client, &query, &skipped, &page));
    assert_true(skipped);
    assert_int_equal(page->count, 2);
    assert_true(slice_equal(page->entries[1].key, KEY("c/1")));
    for (const char *const *prefix = (const char *const[]){"a", "c/", NULL}; *prefix != NULL;
         prefix++) {
        list_page_free(TAKE(page));
        query.prefix = slice_of_text(*prefix);
        EXPECT_OK(meta_object_list(NULL, site->client, &query, &page));
        assert_int_equal(page->count, 1);
    }
}

static void a_write_with_an_unknown_outcome_goes_to_no_other_group(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    uint64_t child = split(site, AT(1, "m"));
    site->handles[META_ROOT_GROUP].loses_responses = true;
    assert_int_equal(put(site, AT(1, "x"), 1), ERR_OUTCOME_UNKNOWN);
    assert_int_equal(site->handles[child].calls, 0);
}

static void only_a_copy_within_a_range_shares(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    AUTO(object) source = NULL;
    struct object_written written;
    EXPECT_OK(put(site, AT(1, "x"), 1));
    EXPECT_OK(meta_object_find(NULL, site->client, 1, KEY("x"), false, &source));
    split(site, AT(1, "m"));
    struct object_copy copy = {.source_bucket_id = 1,
                               .source_key = KEY("x"),
                               .source_stamp = source->stamp,
                               .bucket_id = 1};
    for (unsigned i = 0; i < 2; i++) { /* before and after the client knows the bound */
        copy.key = KEY("a");
        assert_int_equal(meta_object_copy(NULL, site->client, &copy, &written), ERR_MOVED);
    }
    site_new_client(site);
    copy.key = KEY("y");
    EXPECT_OK(meta_object_copy(NULL, site->client, &copy, &written));
    assert_int_equal(mark_of(site, AT(1, "y")), 1);
}

static void an_upload_and_its_intent_follow_their_key(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    struct lease leases[2] = {{.volume = VOLUME, .to = LEASE_SEQUENCES}};
    struct block_ref blocks[] = {block_use_of(0, 10).ref, block_use_of(1, 20).ref};
    struct object_put part = {.bucket_id = 1,
                              .key = KEY("x"),
                              .bytes = 30,
                              .blocks = blocks,
                              .leases = leases,
                              .block_count = 2};
    struct upload_complete complete = {.bucket_id = 1, .key = KEY("x"), .part_count = 1};
    struct object_written written;
    leases[1] = leases[0];
    EXPECT_OK(meta_upload_create(NULL, site->client,
                                 &(struct upload_create){.bucket_id = 1, .key = KEY("x")},
                                 &complete.upload_id));
    EXPECT_OK(meta_block_stage(NULL, site->client, 1, KEY("x"), leases, blocks, &part.intent));
    split(site, AT(1, "m"));
    site_new_client(site); /* it does not know the feature level either */
    EXPECT_OK(meta_intent_renew(NULL, site->client, 1, KEY("x"), part.intent));
    EXPECT_OK(meta_part_put(NULL, site->client, complete.upload_id, 1, &part, &written));
    complete.parts = &(struct part){.number = 1, .id = written.stamp};
    EXPECT_OK(meta_upload_complete(NULL, site->client, &complete, &written));

    AUTO(object) object = NULL;
    AUTO(extent_page) extents = NULL;
    EXPECT_OK(meta_object_find(NULL, site->client, 1, KEY("x"), false, &object));
    split(site, AT(1, "w"));
    store_clean(&site->cluster, cluster_owner(&site->cluster, AT(1, "m")));
    EXPECT_OK(meta_object_extents(NULL, site->client, object, 0, 10, &extents));
    assert_int_equal(extents->count, 2);
}

/* --- a split during a call --- */

struct interrupted_query {
    struct object_find_query find; /* first, for the hooks of its type */
    struct site *site;
};

static enum err split_and_find(struct lane *lane, struct state *state, void *argument)
{
    struct interrupted_query *query = argument;
    split(query->site, AT(1, "m"));
    store_clean(&query->site->cluster, &query->site->cluster.stores[0]);
    return object_find_query.run(lane, state, &query->find);
}

static void a_read_that_overlaps_a_cleanup_does_not_miss_its_key(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    struct query_type type = object_find_query;
    struct interrupted_query query = {.find = {.bucket_id = 1, .key = KEY("x")}, .site = site};
    type.run = split_and_find;
    EXPECT_OK(put(site, AT(1, "x"), 1));
    assert_int_equal(query_run(the_lane(), site->cluster.stores[0].state, &type, &query),
                     ERR_MOVED);
}

struct sweep {
    struct site *site;
    uint32_t visited; /* a bit per group */
};

static enum err split_and_propose(struct io *io, struct meta_client *client,
                                  const struct key_range *range, void *context)
{
    struct sweep *sweep = context;
    if (sweep->site->cluster.count == 1)
        split(sweep->site, AT(1, "m"));
    else if (sweep->site->cluster.count == 2)
        split_unlisted(sweep->site, AT(2, "m"));
    sweep->visited |= 1u << range->group;
    struct result result;
    return client_propose_to(io, client, range->group, COMMAND(EXPAND), &result);
}

static void a_sweep_reaches_children_that_appear_during_it(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    struct sweep sweep = {.site = site};
    EXPECT_OK(client_sweep(NULL, site->client, KEY_POSITION_FIRST, KEY_POSITION_END,
                           split_and_propose, &sweep));
    assert_int_equal(sweep.visited, 1u << 1 | 1u << 2 | 1u << 3);
}

/* --- scans --- */

static void key_rotation_finds_each_envelope_once(void **unused)
{
    (void)unused;
    AUTO(site) site = site_new();
    for (unsigned i = 0; i < 6; i++) {
        struct object_put put = {.bucket_id = VERSIONED_BUCKET,
                                 .key = slice_of(&"ace"[i / 2], 1),
                                 .encryption = KEY("old")};
        EXPECT_OK(meta_object_put(NULL, site->client, &put, &(struct object_written){0}));
    }
    split(site, AT(VERSIONED_BUCKET, "e"));
    for (unsigned pass = 0; pass < 2; pass++) {
        AUTO_VALUE(bytes) cursor = {.max = META_REWRAP_CURSOR_BYTES_MAX};
        unsigned found = 0;
        do {
            AUTO(envelope_page) page = NULL;
            EXPECT_OK(meta_envelopes_scan(NULL, site->client, bytes_slice(&cursor), &page));
            for (uint32_t i = 0; i < page->count; i++, found++) {
                assert_true(
                    slice_equal(page->envelopes[i].envelope, pass == 0 ? KEY("old") : KEY("new")));
                page->envelopes[i].replacement = KEY("new");
            }
            if (page->count == 2 && site->cluster.count == 2) /* between the two envelopes */
                split(site, AT(VERSIONED_BUCKET, "b"));
            if (page->count > 0)
                EXPECT_OK(meta_envelopes_replace(NULL, site->client, page->envelopes, page->count));
            bytes_clear(&cursor);
            bytes_append(&cursor, bytes_slice(&page->cursor));
        } while (cursor.bytes > 0);
        assert_int_equal(found, 6);
    }
    assert_int_equal(site->cluster.count, 3);
}

static unsigned draw(uint64_t *random, unsigned count)
{
    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(*random >> 33) % count;
}

enum { TEXT_BYTES = 4 };

static struct slice draw_text(uint64_t *random, unsigned bytes_min, unsigned bytes_max,
                              uint8_t text[TEXT_BYTES])
{
    unsigned bytes = bytes_min + draw(random, bytes_max - bytes_min + 1);
    for (unsigned i = 0; i < bytes; i++)
        text[i] = (uint8_t)"/0a\xff"[draw(random, 4)];
    return slice_of(text, bytes);
}

/* All pages, as text that does not depend on stamps. */
static struct bytes list_all(struct site *site, enum list_subject subject, struct list_query query)
{
    struct bytes text = {.max = 1 << 20};
    AUTO(list_page) page = NULL;
    do {
        AUTO(list_page) before = TAKE(page);
        EXPECT_OK((subject == LIST_OBJECTS ? meta_object_list
                   : subject == LIST_UPLOADS
                       ? meta_upload_list
                       : meta_version_list)(NULL, site->client, &query, &page));
        for (const struct list_entry *entry = page->entries; entry < page->entries + page->count;
             entry++) {
            bytes_append(&text, entry->key);
            bytes_append_format(&text, " %d %d %d %u,", entry->is_prefix, entry->is_latest,
                                entry->is_marker, entry->etag.md5[0]);
            query.after = entry->key;
            query.after_upload = entry->upload_id;
            query.after_stamp = subject == LIST_VERSIONS ? entry->stamp : 0;
        }
        bytes_append_text(&text, "\n");
    } while (page->truncated);
    return text;
}

static void change_key(struct site *site, struct key_position at, unsigned kind, uint8_t mark)
{
    struct upload_create create = {.bucket_id = at.bucket_id, .key = at.key};
    if (kind == 0)
        EXPECT_OK(meta_object_delete(NULL, site->client, at.bucket_id, at.key,
                                     &(struct write_conditions){0}, &(bool){false}));
    else if (kind == 1)
        EXPECT_OK(meta_upload_create(NULL, site->client, &create, &(uint64_t){0}));
    else
        EXPECT_OK(put(site, at, mark));
}

static void compare_listings(uint64_t random)
{
    AUTO(site) site = site_new();
    AUTO(site) single = site_new();
    for (unsigned step = 0; step < 200; step++) {
        uint8_t texts[4][TEXT_BYTES];
        struct key_position at = {1 + draw(&random, 2), draw_text(&random, 1, 4, texts[0])};
        unsigned kind = draw(&random, 4);
        change_key(site, at, kind, (uint8_t)step);
        change_key(single, at, kind, (uint8_t)step);
        at.key = slice_first(at.key, draw(&random, 5));
        const struct key_bound *start =
            &store_bounds(cluster_owner(&site->cluster, at))->range.start;
        if (step % 25 == 24 && site->cluster.count < STORES_MAX &&
            key_position_compare(key_bound_position(start), at) < 0)
            split(site, at);
        if (draw(&random, 10) == 0)
            site_new_client(site);
        struct list_query query = {.bucket_id = 1 + draw(&random, 2),
                                   .prefix = draw_text(&random, 0, 1, texts[1]),
                                   .delimiter = draw_text(&random, 0, 2, texts[2]),
                                   .after = draw_text(&random, 0, 2, texts[3]),
                                   .max = 1 + draw(&random, 12)};
        enum list_subject subject = (enum list_subject)draw(&random, 3);
        AUTO_VALUE(bytes) listed = list_all(site, subject, query);
        AUTO_VALUE(bytes) expected = list_all(single, subject, query);
        assert_int_equal(listed.bytes, expected.bytes);
        assert_memory_equal(listed.data, expected.data, listed.bytes);
    }
    assert_true(site->cluster.count > 3);
}

static void listings_are_those_of_a_single_group(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= 20; seed++)
        compare_listings(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(calls_follow_links_that_the_directory_lacks),
        cmocka_unit_test(a_lagging_directory_does_not_send_calls_back_to_the_parent),
        cmocka_unit_test(an_unavailable_group_affects_only_its_keys),
        cmocka_unit_test(a_write_with_an_unknown_outcome_goes_to_no_other_group),
        cmocka_unit_test(only_a_copy_within_a_range_shares),
        cmocka_unit_test(an_upload_and_its_intent_follow_their_key),
        cmocka_unit_test(a_read_that_overlaps_a_cleanup_does_not_miss_its_key),
        cmocka_unit_test(a_sweep_reaches_children_that_appear_during_it),
        cmocka_unit_test(key_rotation_finds_each_envelope_once),
        cmocka_unit_test(listings_are_those_of_a_single_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
