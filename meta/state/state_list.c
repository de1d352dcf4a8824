/* Reads of ranges: listings of objects, buckets, volumes and leases. */
#include "base/array.h"
#include "list_builder.h"
#include "list_prefix.h"
#include "meta/list_details.h"
#include "read_owned.h"
#include "row_summaries.h"
#include "snapshot_rows.h"
#include <assert.h>

/* --- objects and uploads --- */

struct list_builder list_builder_empty(void)
{
    return (struct list_builder){.keys = {.max = (size_t)META_LIST_MAX * META_KEY_BYTES_MAX},
                                 .details = {.max = PAGE_DETAILS_BYTES_MAX}};
}

struct list_builder list_builder_for(struct state *state)
{
    struct list_builder builder = list_builder_empty();
    builder.may_have_locks = state_any_rename_lock(state);
    return builder;
}

void list_builder_deinit(struct list_builder *builder)
{
    mem_free(builder->entries);
    bytes_deinit(&builder->keys);
    bytes_deinit(&builder->details);
}

struct list_entry *list_add(struct list_builder *builder, struct slice key)
{
    ARRAY_GROW(builder->entries, builder->count, builder->capacity);
    bytes_append(&builder->keys, key);
    struct list_entry *entry = &builder->entries[builder->count++];
    *entry = (struct list_entry){.key = {.bytes = key.bytes}};
    return entry;
}

void list_add_copy(struct list_builder *builder, const struct list_entry *entry)
{
    *list_add(builder, entry->key) = *entry;
    if (entry->details.bytes > 0)
        bytes_append(&builder->details, entry->details);
}

/* To the last entry. */
static void add_details(struct list_builder *builder, const struct object *object)
{
    size_t former_bytes = builder->details.bytes;
    list_details_encode(&builder->details, object);
    builder->entries[builder->count - 1].details.bytes = builder->details.bytes - former_bytes;
}

static void add_details_of_row(struct list_builder *builder, const struct version_row *row)
{
    add_details(builder, &(struct object){.stamp = row->stamp,
                                          .modified_ms = row->modified_ms,
                                          .bytes = row->bytes,
                                          .etag = row->etag,
                                          .checksum = row->checksum,
                                          .storage_class = row->storage_class,
                                          .attributes = row->attributes,
                                          .tags = row->tags,
                                          .acl = row->acl,
                                          .encryption = row->encryption});
}

void list_add_found(struct list_builder *builder, const struct list_entry *entry,
                    const struct object *found)
{
    list_add_copy(builder, entry);
    if (found == NULL || found->is_marker)
        return;
    add_details(builder, found);
    if (entry->is_prefix)
        return;
    struct list_entry *added = &builder->entries[builder->count - 1];
    added->modified_ms = found->modified_ms;
    added->bytes = found->bytes;
    added->etag = found->etag;
    added->checksum_algorithm = found->checksum.algorithm;
    added->checksum_type = found->checksum.type;
    added->storage_class = found->storage_class;
}

bool list_is_full(const struct list_builder *builder)
{
    return builder->details.bytes >= PAGE_DETAILS_BYTES;
}

struct list_page *list_build(const struct list_builder *builder, bool truncated)
{
    assert(!builder->details.overflow);
    size_t entry_bytes = builder->count * sizeof *builder->entries;
    struct list_page *page =
        mem_alloc(sizeof *page + entry_bytes + builder->keys.bytes + builder->details.bytes);
    struct list_entry *entries = (struct list_entry *)(page + 1);
    uint8_t *keys = (uint8_t *)(entries + builder->count);
    uint8_t *details = keys + builder->keys.bytes;
    if (entry_bytes > 0)
        memcpy(entries, builder->entries, entry_bytes);
    if (builder->keys.bytes > 0)
        memcpy(keys, builder->keys.data, builder->keys.bytes);
    if (builder->details.bytes > 0)
        memcpy(details, builder->details.data, builder->details.bytes);
    for (uint32_t i = 0; i < builder->count; i++) {
        entries[i].key.data = keys;
        entries[i].details.data = details;
        keys += entries[i].key.bytes;
        details += entries[i].details.bytes;
    }
    *page = (struct list_page){.entries = entries,
                               .count = builder->count,
                               .truncated = truncated,
                               .has_rename_lock = builder->has_rename_lock};
    return page;
}

/* By delimiter keys are enough, most of the time. */
static void seek(struct kv_iterator *iterator, const struct list_query *query, struct row_key *key)
{
    if (query->delimiter.bytes > 0)
        kv_iterator_seek_key(iterator, row_key_slice(key));
    else
        kv_iterator_seek(iterator, row_key_slice(key));
}

void list_seek_behind(struct kv_iterator *iterator, enum row_table table,
                      const struct list_query *query, struct slice prefix)
{
    struct row_key key = row_key_name_prefix(table, query->bucket_id, prefix);
    row_key_next_prefix(&key);
    seek(iterator, query, &key);
}

void list_seek(struct kv_iterator *iterator, enum row_table table, const struct list_query *query)
{
    struct row_key key = row_key_name_prefix(table, query->bucket_id, query->prefix);
    if (query->after.bytes == 0 || slice_compare(query->after, query->prefix) < 0) {
        seek(iterator, query, &key);
        return;
    }
    struct slice common = list_common_prefix(query, query->after);
    if (common.bytes > 0 && common.bytes == query->after.bytes) {
        list_seek_behind(iterator, table, query, common);
        return;
    }
    if (table == TABLE_UPLOAD && query->after_upload != 0 && query->after_upload != UINT64_MAX) {
        key = row_key_upload(query->bucket_id, query->after, query->after_upload + 1);
        seek(iterator, query, &key);
        return;
    }
    /* Keys end with a NUL and have none inside, so this is behind all rows of the key `after`,
     * and before longer keys. */
    key = row_key_name_prefix(table, query->bucket_id, query->after);
    key.data[key.bytes++] = 1;
    seek(iterator, query, &key);
}

struct list_entry *list_add_object(struct list_builder *builder, struct slice key,
                                   const struct version_row *row)
{
    struct list_entry *entry = list_add(builder, key);
    entry->stamp = row->stamp;
    entry->serial = version_row_serial(row);
    entry->modified_ms = row->modified_ms;
    entry->renamed_ms = row->renamed_ms;
    entry->bytes = row->bytes;
    entry->etag = row->etag;
    entry->checksum_algorithm = row->checksum.algorithm;
    entry->checksum_type = row->checksum.type;
    entry->storage_class = row->storage_class;
    builder->has_rename_lock |= row->has_rename_lock;
    if (builder->with_details && !row->is_marker)
        add_details_of_row(builder, row);
    return entry;
}

static enum err decode_row(const struct list_builder *builder, struct slice value,
                           struct version_row *out_row)
{
    return builder->with_details ? version_row_decode(value, out_row)
                                 : version_row_decode_head(value, out_row);
}

static enum err list_object(struct list_builder *builder, struct slice key, struct slice value)
{
    struct version_row row;
    TRY(decode_row(builder, value, &row));
    (void)list_add_object(builder, key, &row); /* it is complete */
    return OK;
}

/* The row under the iterator is the first of the common prefix that was just added, and may be its
 * only one. `is_prefix_itself`: it has no other key than that. */
static enum err note_first_row(struct list_builder *builder, struct kv_iterator *iterator,
                               enum row_table table, bool is_prefix_itself)
{
    bool has_details = builder->with_details && is_prefix_itself;
    if (!(builder->may_have_locks || has_details) || table != TABLE_CURRENT)
        return OK;
    struct version_row row;
    kv_iterator_settle(iterator);
    if (!kv_iterator_valid(iterator))
        return kv_iterator_error(iterator);
    TRY(decode_row(builder, kv_iterator_value(iterator), &row));
    builder->has_rename_lock |= row.has_rename_lock;
    if (has_details)
        add_details_of_row(builder, &row);
    return OK;
}

static enum err list_upload(struct list_builder *builder, struct slice key, uint64_t upload_id,
                            struct slice value)
{
    struct upload_row row;
    TRY(upload_row_decode(value, &row));
    struct list_entry *entry = list_add(builder, key);
    entry->stamp = upload_id;
    entry->upload_id = upload_id;
    entry->modified_ms = row.created_ms;
    entry->checksum_algorithm = row.checksum_algorithm;
    entry->checksum_type = row.checksum_type;
    entry->storage_class = row.storage_class;
    return OK;
}

static enum err list_open_file(struct list_builder *builder, struct slice key, uint64_t intent,
                               struct slice value)
{
    struct list_entry *entry = list_add(builder, key);
    entry->stamp = intent;
    return number_row_decode(value, &entry->modified_ms);
}

/* The entry for the row under the iterator; moves behind it, or behind its common prefix with
 * one seek. */
static enum err list_row(struct kv_iterator *iterator, enum row_table table,
                         const struct list_query *query, struct list_builder *builder)
{
    bool has_id = table != TABLE_CURRENT;
    struct slice key;
    uint64_t id = 0;
    TRY(row_key_read_name(kv_iterator_key(iterator), table, &key, has_id ? &id : NULL));
    struct slice common = list_common_prefix(query, key);
    if (common.bytes > 0) {
        struct list_entry *entry = list_add(builder, common);
        entry->is_prefix = true;
        TRY(note_first_row(builder, iterator, table, common.bytes == key.bytes));
        /* The iterator's key moves with it: seek by the copy. */
        struct slice copy =
            slice_skip(bytes_slice(&builder->keys), builder->keys.bytes - entry->key.bytes);
        list_seek_behind(iterator, table, query, copy);
        return OK;
    }
    kv_iterator_settle(iterator);
    if (!kv_iterator_valid(iterator))
        return kv_iterator_error(iterator);
    if (table == TABLE_UPLOAD)
        TRY(list_upload(builder, key, id, kv_iterator_value(iterator)));
    else if (table == TABLE_OPEN_FILE)
        TRY(list_open_file(builder, key, id, kv_iterator_value(iterator)));
    else
        TRY(list_object(builder, key, kv_iterator_value(iterator)));
    kv_iterator_next(iterator);
    return OK;
}

static enum err list_rows(struct kv_iterator *iterator, enum row_table table,
                          const struct list_query *query, struct list_builder *builder,
                          bool *out_truncated)
{
    list_seek(iterator, table, query);
    while (builder->count < query->max && !list_is_full(builder) && kv_iterator_valid(iterator))
        TRY(list_row(iterator, table, query, builder));
    *out_truncated = kv_iterator_valid(iterator);
    return kv_iterator_error(iterator);
}

enum err state_list(struct lane *lane, struct state *state, const struct list_query *query,
                    enum row_table table, struct list_page **out_page)
{
    assert(query->max <= META_LIST_MAX);
    /* No key lies between a longer text and its first META_KEY_BYTES_MAX bytes. */
    struct list_query clipped = *query;
    clipped.after = slice_first(query->after, META_KEY_BYTES_MAX);
    struct list_builder builder = list_builder_for(state);
    builder.with_details = query->with_details;
    bool truncated = false;
    enum err err = OK;
    if (query->max > 0 && query->prefix.bytes <= META_KEY_BYTES_MAX) {
        struct row_key prefix = row_key_name_prefix(table, query->bucket_id, query->prefix);
        AUTO(kv_iterator) iterator = read_owned(lane, state, NULL, &prefix);
        err = list_rows(iterator, table, &clipped, &builder, &truncated);
    }
    if (err == OK)
        *out_page = list_build(&builder, truncated);
    list_builder_deinit(&builder);
    return err;
}

/* --- versions: their tables side by side --- */

struct version_walk {
    const struct list_query *query;
    struct list_builder *builder;
    struct kv_iterator *current, *history;
    struct kv_iterator *preserved; /* NULL: not wanted. Its rows come last for each key */
    struct bytes name;             /* of the last version that was listed, or before the page */
};

enum err list_name_under(struct kv_iterator *iterator, enum row_table table, struct slice *out)
{
    uint64_t stamp = 0;
    if (!kv_iterator_valid(iterator)) {
        TRY(kv_iterator_error(iterator));
        return ERR_NOT_FOUND;
    }
    return row_key_read_name(kv_iterator_key(iterator), table, out,
                             table != TABLE_CURRENT ? &stamp : NULL);
}

/* Seek to the newest version of the marker's key in one table. *out_stamp 0: it has none there. */
static enum err seek_newest(struct kv_iterator *iterator, enum row_table table,
                            const struct list_query *query, uint64_t *out_stamp)
{
    struct row_key key = row_key_name_prefix(table, query->bucket_id, query->after);
    key.data[key.bytes++] = 0;
    kv_iterator_seek(iterator, row_key_slice(&key));
    struct version_row row = {.stamp = 0};
    if (kv_iterator_valid(iterator) &&
        slice_starts_with(kv_iterator_key(iterator), row_key_slice(&key)))
        TRY(version_row_decode_head(kv_iterator_value(iterator), &row));
    *out_stamp = row.stamp;
    return kv_iterator_error(iterator);
}

static enum err seek_versions(struct version_walk *walk)
{
    const struct list_query *query = walk->query;
    bool is_key = list_common_prefix(query, query->after).bytes < query->after.bytes;
    bool is_within = is_key && slice_compare(query->after, query->prefix) >= 0;
    bool is_past_versions = walk->preserved != NULL && stamp_is_preserved(query->after_stamp);
    if (walk->preserved != NULL && is_within && query->after_stamp != 0) {
        struct row_key key = row_key_preserved(
            query->bucket_id, query->after, is_past_versions ? query->after_stamp - 1 : UINT64_MAX);
        kv_iterator_seek(walk->preserved, row_key_slice(&key));
    } else if (walk->preserved != NULL) {
        list_seek(walk->preserved, TABLE_PRESERVED, query);
    }
    if (query->after_stamp < 2 || !is_within || is_past_versions) {
        list_seek(walk->current, TABLE_CURRENT, query);
        list_seek(walk->history, TABLE_HISTORY, query);
        return OK;
    }
    /* The page starts within a key. If the newer versions have been deleted since the previous
     * page, an older one has moved to the current table and is the latest now. */
    uint64_t current = 0;
    uint64_t history = 0;
    TRY(seek_newest(walk->current, TABLE_CURRENT, query, &current));
    TRY(seek_newest(walk->history, TABLE_HISTORY, query, &history));
    if (current >= query->after_stamp)
        kv_iterator_next(walk->current);
    if (current >= query->after_stamp || history >= query->after_stamp)
        bytes_append(&walk->name, query->after);
    struct row_key key = row_key_history(query->bucket_id, query->after, query->after_stamp - 1);
    kv_iterator_seek(walk->history, row_key_slice(&key));
    return OK;
}

/* The next version in order; moves behind it, or in both tables behind its common prefix. */
static enum err list_version(struct version_walk *walk, enum row_table table, struct slice name)
{
    struct kv_iterator *iterator = table == TABLE_CURRENT   ? walk->current
                                   : table == TABLE_HISTORY ? walk->history
                                                            : walk->preserved;
    struct slice common = list_common_prefix(walk->query, name);
    if (common.bytes > 0) {
        struct list_entry *entry = list_add(walk->builder, common);
        entry->is_prefix = true;
        TRY(note_first_row(walk->builder, iterator, table, false));
        struct slice keys = bytes_slice(&walk->builder->keys);
        struct slice copy = slice_skip(keys, keys.bytes - entry->key.bytes);
        list_seek_behind(walk->current, TABLE_CURRENT, walk->query, copy);
        list_seek_behind(walk->history, TABLE_HISTORY, walk->query, copy);
        return OK;
    }
    kv_iterator_settle(iterator);
    if (!kv_iterator_valid(iterator))
        return kv_iterator_error(iterator);
    struct version_row row;
    TRY(decode_row(walk->builder, kv_iterator_value(iterator), &row));
    struct list_entry *entry = list_add_object(walk->builder, name, &row);
    entry->has_id = row.has_id;
    entry->is_marker = row.is_marker;
    entry->lock = row.lock;
    entry->is_latest = table != TABLE_PRESERVED && !slice_equal(name, bytes_slice(&walk->name));
    bytes_clear(&walk->name);
    bytes_append(&walk->name, name);
    kv_iterator_next(iterator);
    return OK;
}

static enum err list_versions(struct version_walk *walk, bool *out_truncated)
{
    TRY(seek_versions(walk));
    static const enum row_table tables[] = {TABLE_CURRENT, TABLE_HISTORY, TABLE_PRESERVED};
    struct kv_iterator *iterators[] = {walk->current, walk->history, walk->preserved};
    for (;;) {
        struct slice least = {0};
        enum row_table table = TABLE_CURRENT;
        *out_truncated = false;
        for (size_t i = 0; i < COUNT_OF(tables) && iterators[i] != NULL; i++) {
            struct slice name;
            enum err err = list_name_under(iterators[i], tables[i], &name);
            if (err == ERR_NOT_FOUND)
                continue;
            TRY(err);
            if (!*out_truncated || slice_compare(name, least) < 0) {
                least = name;
                table = tables[i];
            }
            *out_truncated = true;
        }
        if (!*out_truncated || walk->builder->count == walk->query->max ||
            list_is_full(walk->builder))
            return OK;
        TRY(list_version(walk, table, least));
    }
}

enum err state_version_list(struct lane *lane, struct state *state, const struct list_query *query,
                            struct list_page **out_page)
{
    assert(query->max <= META_LIST_MAX);
    struct list_query plain = *query;
    plain.after = slice_first(query->after, META_KEY_BYTES_MAX);
    struct list_builder builder = list_builder_for(state);
    builder.with_details = query->with_details;
    bool truncated = false;
    enum err err = OK;
    if (query->max > 0 && query->prefix.bytes <= META_KEY_BYTES_MAX) {
        struct row_key current =
            row_key_name_prefix(TABLE_CURRENT, query->bucket_id, query->prefix);
        struct row_key history =
            row_key_name_prefix(TABLE_HISTORY, query->bucket_id, query->prefix);
        /* One point in time: a version changes its table when another comes or goes. */
        AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
        AUTO(kv_iterator) currents = read_owned(lane, state, snapshot, &current);
        AUTO(kv_iterator) histories = read_owned(lane, state, snapshot, &history);
        struct row_key copies =
            row_key_name_prefix(TABLE_PRESERVED, query->bucket_id, query->prefix);
        AUTO(kv_iterator)
        preserved = query->with_preserved && query->delimiter.bytes == 0
                        ? read_owned(lane, state, snapshot, &copies)
                        : NULL;
        struct version_walk walk = {.query = &plain,
                                    .preserved = preserved,
                                    .builder = &builder,
                                    .current = currents,
                                    .history = histories,
                                    .name = {.max = META_KEY_BYTES_MAX}};
        err = list_versions(&walk, &truncated);
        bytes_deinit(&walk.name);
    }
    if (err == OK)
        *out_page = list_build(&builder, truncated);
    list_builder_deinit(&builder);
    return err;
}

/* --- buckets, volumes, leases --- */

static enum err list_buckets(struct lane *lane, struct state *state,
                             bool (*selects)(const struct bucket_row *row),
                             const struct selection *selection, struct slice prefix,
                             struct slice after, uint32_t max, struct bucket_page **out_page)
{
    AUTO(bucket_page) page = mem_new(struct bucket_page);
    uint32_t capacity = 0;
    if (prefix.bytes > META_BUCKET_NAME_BYTES_MAX || after.bytes > META_KEY_BYTES_MAX) {
        *out_page = TAKE(page);
        return OK;
    }
    struct row_key from = row_key_bytes(TABLE_BUCKET_NAME, prefix);
    struct row_key start = row_key_bytes(TABLE_BUCKET_NAME, after);
    start.data[start.bytes++] = 0;
    bool from_start = after.bytes == 0 || slice_compare(after, prefix) < 0;
    struct slice first = row_key_slice(from_start ? &from : &start);
    AUTO_VALUE(selected_rows) rows = {0};
    TRY(row_summaries_select(lane, state_kv(state), state_row_summaries(state), selection, &from,
                             first, &rows));
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &from);
    for (bool has_row = selected_rows_first(&rows, iterator, first); has_row;
         has_row = selected_rows_next(&rows, iterator)) {
        struct bucket_row row;
        TRY(bucket_row_decode(kv_iterator_value(iterator), &row));
        if (!selects(&row))
            continue;
        if (page->count == max) {
            page->truncated = true;
            break;
        }
        ARRAY_APPEND(page->buckets, page->count, capacity, row.bucket);
    }
    TRY(kv_iterator_error(iterator));
    *out_page = TAKE(page);
    return OK;
}

static bool is_visible_bucket(const struct bucket_row *row)
{
    return row->state != BUCKET_CREATING; /* otherwise nobody was told that it exists */
}

enum err state_bucket_list(struct lane *lane, struct state *state,
                           const struct selection *selection, struct slice prefix,
                           struct slice after, uint32_t max, struct bucket_page **out_page)
{
    return list_buckets(lane, state, is_visible_bucket, selection, prefix, after, max, out_page);
}

static bool is_unfinished_bucket(const struct bucket_row *row)
{
    return row->state == BUCKET_CREATING && row->attempt == BUCKET_ATTEMPT_CONFIGURED;
}

enum err state_bucket_list_unfinished(struct lane *lane, struct state *state, uint32_t max,
                                      struct bucket_page **out_page)
{
    return list_buckets(lane, state, is_unfinished_bucket, NULL, slice_of(NULL, 0),
                        slice_of(NULL, 0), max, out_page);
}

/* Names and values go behind the records, which are as many as a page may have. */
enum err state_access_list(struct lane *lane, struct state *state, enum access_kind kind,
                           const struct selection *selection, struct slice after,
                           struct access_page **out_page)
{
    struct access_record records[META_ACCESS_LIST_MAX];
    uint32_t count = 0;
    AUTO_VALUE(bytes) texts = {.max = META_ACCESS_LIST_MAX * ROW_VALUE_BYTES_MAX};
    struct row_key all = row_key_access(kind, slice_of(NULL, 0));
    struct row_key start = row_key_access(kind, slice_first(after, META_ACCESS_NAME_BYTES_MAX));
    if (after.bytes > 0)
        start.data[start.bytes++] = 0;
    AUTO_VALUE(selected_rows) rows = {0};
    TRY(row_summaries_select(lane, state_kv(state), state_row_summaries(state), selection, &all,
                             row_key_slice(&start), &rows));
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &all);
    bool has_row = selected_rows_first(&rows, iterator, row_key_slice(&start));
    for (; has_row && count < META_ACCESS_LIST_MAX; count++) {
        struct slice name = slice_skip(kv_iterator_key(iterator), all.bytes);
        struct slice value;
        TRY(bytes_row_decode(kv_iterator_value(iterator), &value));
        records[count] = (struct access_record){.name = slice_of(NULL, name.bytes),
                                                .value = slice_of(NULL, value.bytes)};
        bytes_append(&texts, name);
        bytes_append(&texts, value);
        has_row = selected_rows_next(&rows, iterator);
    }
    TRY(kv_iterator_error(iterator));
    struct access_page *page = mem_alloc(sizeof *page + count * sizeof *records + texts.bytes);
    *page = (struct access_page){
        .records = (struct access_record *)(page + 1), .count = count, .truncated = has_row};
    const uint8_t *at = (const uint8_t *)(page->records + count);
    if (texts.bytes > 0)
        memcpy(page->records + count, texts.data, texts.bytes);
    for (uint32_t i = 0; i < count; i++) {
        page->records[i].name = slice_of(at, records[i].name.bytes);
        page->records[i].value = slice_of(at + records[i].name.bytes, records[i].value.bytes);
        at += records[i].name.bytes + records[i].value.bytes;
    }
    *out_page = page;
    return OK;
}

enum err state_volume_list(struct lane *lane, struct state *state, struct volume_page **out_page)
{
    AUTO(volume_page) page = mem_new(struct volume_page);
    uint32_t capacity = 0;
    struct row_key prefix = row_key_table(TABLE_VOLUME);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct volume_row row;
        TRY(volume_row_decode(kv_iterator_value(iterator), &row));
        ARRAY_APPEND(page->volumes, page->count, capacity, row.volume);
    }
    TRY(kv_iterator_error(iterator));
    *out_page = TAKE(page);
    return OK;
}

enum err state_lease_stale(struct lane *lane, struct state *state, uint64_t holder, uint64_t boot,
                           uint32_t max, struct lease_found *out_leases, uint32_t *out_count)
{
    uint32_t count = 0;
    struct row_key prefix = row_key_table(TABLE_LEASE);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator) && count < max; kv_iterator_next(iterator)) {
        uint64_t numbers[2];
        struct lease_row row;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_LEASE, 2, numbers));
        TRY(lease_row_decode(kv_iterator_value(iterator), &row));
        if (row.holder == holder && row.boot != boot)
            out_leases[count++] =
                (struct lease_found){.volume = numbers[0], .from = numbers[1], .to = row.to};
    }
    TRY(kv_iterator_error(iterator));
    *out_count = count;
    return OK;
}
