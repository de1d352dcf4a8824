/* Buckets that keep versions, against a plain list of them: random puts, deletes, copies and tags
 * while versioning is switched, then every version is looked up and listed. In the end all versions
 * are deleted, and nothing may be left. */
#include "fixture.h"
#include "recount.h"
#include "seeds.h"

FIXTURE_SERVER

enum { KEYS = 4, VERSIONS_MAX = 400, STEPS = 120, SEEDS = 60 };

struct known {
    unsigned key;
    uint64_t stamp;
    bool has_id, is_marker;
    char text[24];
    bool has_tags;
};

struct model {
    struct world world;
    enum bucket_versioning versioning;
    struct known versions[VERSIONS_MAX]; /* oldest first */
    unsigned count;
    uint64_t random;
};

static const char *const key_names[KEYS] = {"a", "dir/b", "dir/b0", "e"};

static unsigned draw(struct model *model, unsigned limit)
{
    model->random ^= model->random << 13;
    model->random ^= model->random >> 7;
    model->random ^= model->random << 17;
    return (unsigned)(model->random >> 11) % limit;
}

static struct slice key_of(unsigned key)
{
    return slice_of_text(key_names[key]);
}

/* --- the model --- */

static struct known *latest(struct model *model, unsigned key)
{
    for (unsigned i = model->count; i > 0; i--) {
        if (model->versions[i - 1].key == key)
            return &model->versions[i - 1];
    }
    return NULL;
}

static void drop(struct model *model, const struct known *known)
{
    unsigned at = (unsigned)(known - model->versions);
    memmove(&model->versions[at], &model->versions[at + 1],
            (--model->count - at) * sizeof *model->versions);
}

/* What a new version, or a marker, does to the others. */
static void add(struct model *model, const struct known *known)
{
    bool replaces_null = model->versioning != VERSIONING_ENABLED;
    for (unsigned i = 0; replaces_null && i < model->count; i++) {
        if (model->versions[i].key == known->key && !model->versions[i].has_id)
            drop(model, &model->versions[i--]);
    }
    assert_true(model->count < VERSIONS_MAX);
    model->versions[model->count++] = *known;
}

/* --- what clients do --- */

static void put(struct model *model, unsigned key)
{
    struct known known = {.key = key, .has_id = model->versioning == VERSIONING_ENABLED};
    (void)snprintf(known.text, sizeof known.text, "%u", draw(model, 1000000));
    struct object_put request = {.bucket_id = model->world.bucket_id,
                                 .key = key_of(key),
                                 .bytes = strlen(known.text),
                                 .inline_bytes = slice_of_text(known.text)};
    struct block_ref block = block_next(&model->world, 10);
    if (draw(model, 3) == 0) { /* some are blocks */
        request.inline_bytes = slice_of(NULL, 0);
        request.blocks = &block;
        request.leases = &model->world.lease;
        request.block_count = 1;
        request.bytes = block.bytes;
        known.text[0] = '\0';
    }
    struct object_written written;
    assert_int_equal(meta_object_put(NULL, model->world.client, &request, &written), OK);
    assert_int_equal(written.versioning, model->versioning);
    known.stamp = written.stamp;
    add(model, &known);
}

static void delete_current(struct model *model, unsigned key)
{
    struct version_ref current = {.choice = VERSION_CURRENT};
    struct write_conditions none = {.kind = CONDITION_NONE};
    struct version_deleted deleted;
    const struct known *old = latest(model, key);
    bool existed = old != NULL && !old->is_marker;
    assert_int_equal(meta_version_delete(NULL, model->world.client, model->world.bucket_id,
                                         key_of(key), &current, &none, &deleted),
                     OK);
    assert_int_equal(deleted.existed, existed);
    assert_int_equal(deleted.is_marker, model->versioning != VERSIONING_NEVER);
    if (model->versioning == VERSIONING_NEVER) {
        if (existed)
            drop(model, old);
        return;
    }
    struct known marker = {.key = key,
                           .stamp = deleted.stamp,
                           .has_id = model->versioning == VERSIONING_ENABLED,
                           .is_marker = true};
    assert_int_equal(deleted.has_id, marker.has_id);
    add(model, &marker);
}

static struct version_ref ref_of(const struct known *known)
{
    return known->has_id ? (struct version_ref){VERSION_STAMPED, known->stamp}
                         : (struct version_ref){.choice = VERSION_NULL};
}

static void delete_one(struct model *model, const struct known *known)
{
    struct version_ref ref = ref_of(known);
    struct write_conditions none = {.kind = CONDITION_NONE};
    struct version_deleted deleted;
    for (unsigned i = 0; i < 2; i++) { /* the second time it is not there */
        assert_int_equal(meta_version_delete(NULL, model->world.client, model->world.bucket_id,
                                             key_of(known->key), &ref, &none, &deleted),
                         OK);
        assert_int_equal(deleted.existed, i == 0);
        assert_int_equal(deleted.is_marker, i == 0 && known->is_marker);
    }
    drop(model, known);
}

static void copy(struct model *model, const struct known *source, unsigned key)
{
    struct object_copy request = {.source_bucket_id = model->world.bucket_id,
                                  .source_key = key_of(source->key),
                                  .source_stamp = source->stamp,
                                  .bucket_id = model->world.bucket_id,
                                  .key = key_of(key)};
    struct object_written written;
    enum err err = meta_object_copy(NULL, model->world.client, &request, &written);
    assert_int_equal(err, source->is_marker ? ERR_STALE : OK);
    if (err != OK)
        return;
    struct known made = *source;
    made.key = key;
    made.stamp = written.stamp;
    made.has_id = model->versioning == VERSIONING_ENABLED;
    add(model, &made);
}

static void tag(struct model *model, struct known *known)
{
    struct version_ref ref = ref_of(known);
    enum err err = meta_version_tag(NULL, model->world.client, model->world.bucket_id,
                                    key_of(known->key), &ref, SLICE_LITERAL("tags"));
    assert_int_equal(err, known->is_marker ? ERR_NOT_FOUND : OK);
    known->has_tags = !known->is_marker;
}

static void switch_versioning(struct model *model)
{
    uint8_t state = (uint8_t)(VERSIONING_ENABLED + draw(model, 2));
    assert_int_equal(meta_bucket_config_put(NULL, model->world.client, model->world.bucket_id,
                                            BUCKET_CONFIG_VERSIONING, slice_of(&state, 1)),
                     OK);
    model->versioning = (enum bucket_versioning)state;
}

static void step(struct model *model)
{
    unsigned key = draw(model, KEYS);
    unsigned choice = draw(model, 100);
    struct known *any = model->count == 0 ? NULL : &model->versions[draw(model, model->count)];
    if (choice < 3)
        switch_versioning(model);
    else if (choice < 25)
        delete_current(model, key);
    else if (choice < 40 && any != NULL)
        delete_one(model, any);
    else if (choice < 50 && any != NULL)
        copy(model, any, key);
    else if (choice < 55 && any != NULL)
        tag(model, any);
    else
        put(model, key);
}

/* --- what clients see --- */

static void expect(const struct known *known, const struct object *object)
{
    assert_int_equal(object->stamp, known->stamp);
    assert_int_equal(object->has_id, known->has_id);
    assert_int_equal(object->is_marker, known->is_marker);
    assert_int_equal(object->tags.bytes > 0, known->has_tags);
    if (known->text[0] != '\0')
        assert_true(slice_equal_text(object->inline_bytes, known->text));
}

static void look_up(struct model *model)
{
    struct world *world = &model->world;
    for (unsigned i = 0; i < model->count; i++) {
        AUTO(object) object = NULL;
        struct version_ref ref = ref_of(&model->versions[i]);
        assert_int_equal(meta_version_find(NULL, world->client, world->bucket_id,
                                           key_of(model->versions[i].key), &ref, true, &object),
                         OK);
        expect(&model->versions[i], object);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        const struct known *known = latest(model, key);
        struct version_ref ref = {.choice = VERSION_LATEST};
        AUTO(object) object = NULL;
        AUTO(object) current = NULL;
        assert_int_equal(meta_version_find(NULL, world->client, world->bucket_id, key_of(key), &ref,
                                           true, &object),
                         known == NULL ? ERR_NOT_FOUND : OK);
        if (known != NULL)
            expect(known, object);
        bool gone = known == NULL || known->is_marker;
        assert_int_equal(
            meta_object_find(NULL, world->client, world->bucket_id, key_of(key), true, &current),
            gone ? ERR_NOT_FOUND : OK);
    }
}

static void expect_entry(struct model *model, const struct list_entry *entry,
                         const struct known *known)
{
    assert_true(slice_equal(entry->key, key_of(known->key)));
    assert_int_equal(entry->stamp, known->stamp);
    assert_int_equal(entry->has_id, known->has_id);
    assert_int_equal(entry->is_marker, known->is_marker);
    assert_int_equal(entry->is_latest, known == latest(model, known->key));
}

/* In pages of any length; by the delimiter "dir/" is one entry. */
static void list(struct model *model, bool by_delimiter)
{
    struct list_query query = {.bucket_id = model->world.bucket_id,
                               .delimiter = slice_of_text(by_delimiter ? "/" : ""),
                               .max = 1 + draw(model, 7)};
    char after[16] = "";
    unsigned key = 0;
    unsigned at = model->count; /* the next one is below */
    bool truncated = true;
    while (truncated) {
        AUTO(list_page) page = NULL;
        assert_int_equal(meta_version_list(NULL, model->world.client, &query, &page), OK);
        for (uint32_t i = 0; i < page->count; i++) {
            const struct list_entry *entry = &page->entries[i];
            if (entry->is_prefix) {
                assert_true(by_delimiter && slice_equal_text(entry->key, "dir/"));
                assert_true(latest(model, 1) != NULL || latest(model, 2) != NULL);
                key = 3;
                at = model->count;
                continue;
            }
            while (key < KEYS) {
                while (at > 0 && model->versions[at - 1].key != key)
                    at--;
                if (at > 0)
                    break;
                key++;
                at = model->count;
            }
            assert_true(key < KEYS);
            expect_entry(model, entry, &model->versions[--at]);
        }
        truncated = page->truncated;
        if (!truncated)
            break;
        const struct list_entry *last = &page->entries[page->count - 1];
        memcpy(after, last->key.data, last->key.bytes);
        query.after = slice_of(after, last->key.bytes);
        query.after_stamp = last->is_prefix ? 0 : last->stamp;
    }
    for (; key < KEYS; key++, at = model->count) {
        while (at > 0 && model->versions[at - 1].key != key)
            at--;
        assert_int_equal(at, 0); /* nothing was left out */
    }
}

static void expect_no_rows(struct model *model)
{
    static const enum row_table tables[] = {TABLE_CURRENT, TABLE_HISTORY, TABLE_NULL, TABLE_INLINE,
                                            TABLE_REFERRER};
    for (unsigned i = 0; i < sizeof tables / sizeof *tables; i++) {
        struct row_key prefix = row_key_table(tables[i]);
        struct row_key end = prefix;
        row_key_next_prefix(&end);
        AUTO(kv_iterator)
        iterator = kv_iterator_new(the_lane(), model->world.server->kv, NULL,
                                   row_key_slice(&prefix), row_key_slice(&end));
        kv_iterator_seek(iterator, row_key_slice(&prefix));
        assert_false(kv_iterator_valid(iterator));
    }
}

static void run_seed(uint64_t seed)
{
    struct model *model = mem_new(struct model);
    model->random = seed * 0x9e3779b97f4a7c15;
    world_init(&model->world);
    for (unsigned i = 0; i < STEPS; i++) {
        step(model);
        if (i == seed % (STEPS / 2))
            count_all_buckets(&model->world);
        if (i >= seed % (STEPS / 2))
            expect_usage_matches_recount(&model->world);
        if (i % 8 == 0) {
            look_up(model);
            list(model, i % 16 == 0);
        }
    }
    while (model->count > 0)
        delete_one(model, &model->versions[draw(model, model->count)]);
    look_up(model);
    expect_no_rows(model);
    expect_usage_matches_recount(&model->world);
    assert_int_equal(meta_bucket_delete(NULL, model->world.client, SLICE_LITERAL("bucket"), 0), OK);
    world_deinit(&model->world);
    mem_free(model);
}

static void versions_are_what_a_plain_list_says(void **state)
{
    (void)state;
    SEEDS_EACH (seed, SEEDS) {
        print_message("seed %llu\n", (unsigned long long)seed);
        run_seed(seed);
    }
}

/* What clients name it by would not be there. */
static void a_bucket_with_markers_only_is_not_empty(void **state)
{
    (void)state;
    struct model *model = mem_new(struct model);
    model->random = 1;
    world_init(&model->world);
    switch_versioning(model);
    delete_current(model, 0);
    assert_int_equal(meta_bucket_delete(NULL, model->world.client, SLICE_LITERAL("bucket"), 0),
                     ERR_NOT_EMPTY);
    world_deinit(&model->world);
    mem_free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(versions_are_what_a_plain_list_says),
        cmocka_unit_test(a_bucket_with_markers_only_is_not_empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
