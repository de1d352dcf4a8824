/* Listings. The root lists buckets. A page of objects, versions or uploads is filled from one key
 * range after the other.
 *
 * Each range lists only its own keys, so an entry can repeat only if it is a common prefix with
 * keys on both sides of a bound. The listing therefore continues behind such a prefix (I97). */
#include "client_core.h"
#include "install_calls.h"
#include "list_builder.h"
#include "list_prefix.h"
#include "meta/best_effort_list.h"
#include "meta/bucket_snapshots.h"
#include "meta/features.h"
#include "meta/open_files.h"
#include "query_bucket.h"
#include "query_object.h"

/* The first position after all keys that start with `prefix`. */
static void set_behind_prefix(struct key_bound *bound, uint64_t bucket_id, struct slice prefix)
{
    prefix = slice_first(prefix, META_KEY_BYTES_MAX);
    while (prefix.bytes > 0 && prefix.data[prefix.bytes - 1] == UINT8_MAX)
        prefix.bytes--;
    key_bound_set(bound, (struct key_position){bucket_id + (prefix.bytes == 0), prefix});
    if (prefix.bytes > 0)
        bound->key[prefix.bytes - 1]++;
}

static bool is_before(const struct key_bound *a, const struct key_bound *b)
{
    return key_position_compare(key_bound_position(a), key_bound_position(b)) < 0;
}

/* No entry of the listing precedes this position. */
static void set_first(struct key_bound *bound, const struct list_query *query)
{
    struct slice after = slice_first(query->after, META_KEY_BYTES_MAX);
    struct slice prefix = slice_first(query->prefix, META_KEY_BYTES_MAX);
    if (after.bytes > 0 && list_common_prefix(query, after).bytes == after.bytes)
        set_behind_prefix(bound, query->bucket_id, after);
    else
        key_bound_set(bound,
                      (struct key_position){query->bucket_id,
                                            slice_compare(after, prefix) > 0 ? after : prefix});
}

/* The entries of `first`, followed by `count` entries of `second`, as far as their details fit. */
static struct list_page *join_pages(const struct list_page *first, const struct list_page *second,
                                    uint32_t count)
{
    AUTO_VALUE(list_builder) builder = list_builder_empty();
    uint32_t taken = 0;
    for (uint32_t i = 0; i < first->count; i++)
        list_add_copy(&builder, &first->entries[i]);
    while (taken < count && !list_is_full(&builder))
        list_add_copy(&builder, &second->entries[taken++]);
    return list_build(&builder, second->truncated || taken < second->count);
}

enum err client_list_in(struct io *io, struct meta_client *client, const struct key_range *range,
                        struct key_list_query *query)
{
    struct key_position listed = {query->list.bucket_id, query->list.prefix};
    for (unsigned attempts = 0;;) {
        enum err err = client_query_in(io, client, range, &key_list_query, query);
        if (err != ERR_LOCKED)
            return err;
        TRY(client_await_prefix(io, client, range->group, listed, &attempts));
    }
}

/* For background work, which checks its reasons again when it commits. */
static enum err list_stored(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *query)
{
    return client_list_in(io, client, range, query);
}

/* A locked version may have been renamed already (I201). One that is locked in the second reading
 * has been found undecided, or was locked later, so it existed during this call. */
static enum err list_settled(struct io *io, struct meta_client *client,
                             const struct key_range *range, void *context)
{
    struct key_list_query *query = context;
    TRY(client_list_in(io, client, range, query));
    if (!query->page->has_rename_lock)
        return OK;
    list_page_free(TAKE(query->page));
    struct key_position prefix = {query->list.bucket_id,
                                  slice_first(query->list.prefix, META_KEY_BYTES_MAX)};
    enum err err = client_settle_renames(io, client, range, prefix);
    TRY(err == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : err); /* a listing changes nothing */
    return client_list_in(io, client, range, query);
}

/* Add the entries of the range that owns *cursor to *page, which may be NULL, and advance the
 * cursor. A page that is full only learns whether it is truncated. */
static enum err list_range(struct io *io, struct meta_client *client, struct key_list_query keys,
                           bool *skipped, struct key_bound *cursor, struct list_page **page)
{
    const struct list_query whole = keys.list;
    const struct list_query *query = &whole;
    uint32_t listed = *page != NULL ? (*page)->count : 0;
    uint32_t room = query->max - listed;
    if (listed > 0) {
        keys.list.max = room > 0 ? room : 1;
        keys.list.after = (*page)->entries[listed - 1].key;
        keys.list.after_upload = keys.list.after_stamp = 0;
    }
    struct key_range range;
    enum err err = client_visit(io, client, key_bound_position(cursor),
                                skipped != NULL ? list_stored : list_settled, &keys, &range);
    if (err == ERR_TIMEOUT && skipped != NULL && range.group != META_ROOT_GROUP) {
        *skipped = true;
        keys.page = mem_new(struct list_page);
    } else {
        TRY(err);
    }
    AUTO(list_page) before = TAKE(*page);
    AUTO(list_page) more = keys.page;
    *page = listed == 0 ? TAKE(more) : join_pages(before, more, room > 0 ? more->count : 0);
    *cursor = range.end;
    const struct list_entry *last =
        (*page)->count > 0 ? &(*page)->entries[(*page)->count - 1] : NULL;
    if (last != NULL && last->is_prefix) {
        set_behind_prefix(&range.start, query->bucket_id, last->key);
        if (is_before(cursor, &range.start))
            *cursor = range.start;
    }
    return OK;
}

/* `skipped` NULL: every range must answer. */
static enum err list_keys(struct io *io, struct meta_client *client,
                          const struct key_list_query *keys, bool *skipped,
                          struct list_page **out_page)
{
    const struct list_query *query = &keys->list;
    if (query->max > META_LIST_MAX)
        return FAIL(ERR_INVALID, "invalid list max=%u", query->max);
    AUTO(list_page) page = NULL;
    struct key_bound cursor;
    struct key_bound end;
    set_first(&cursor, query);
    set_behind_prefix(&end, query->bucket_id, query->prefix);
    do { /* the cursor rises with each range */
        TRY(list_range(io, client, *keys, skipped, &cursor, &page));
    } while (!page->truncated && query->max > 0 && is_before(&cursor, &end));
    *out_page = TAKE(page);
    return OK;
}

static enum err list(struct io *io, struct meta_client *client, enum list_subject subject,
                     const struct list_query *query, bool *skipped, struct list_page **out_page)
{
    return list_keys(io, client, &(struct key_list_query){.subject = subject, .list = *query},
                     skipped, out_page);
}

/* Continues wherever a range has stopped early, since S3 clients expect full pages. */
static enum err list_snapshot(struct io *io, struct meta_client *client,
                              const struct list_query *query, struct list_page **out_page)
{
    AUTO(list_page) page = mem_new(struct list_page);
    struct list_query rest = *query;
    struct key_bound after;
    for (bool continues = true; continues;) { /* `after` rises */
        AUTO(list_page) more = NULL;
        AUTO(list_page) before = TAKE(page);
        TRY(list(io, client, LIST_SNAPSHOT, &rest, NULL, &more));
        continues = more->count > 0 && more->entries[more->count - 1].change == KEY_SKIPPED;
        page = join_pages(before, more, more->count - continues);
        continues &= page->count + 1 == before->count + more->count; /* all have fitted */
        if (continues) {
            key_bound_set(&after, (struct key_position){.key = more->entries[more->count - 1].key});
            rest.after = key_bound_position(&after).key;
            rest.max = query->max - page->count;
        }
    }
    *out_page = TAKE(page);
    return OK;
}

/* `subject` is LIST_OBJECTS or LIST_VERSIONS, here and in the next two. */
static enum err list_page_of(struct io *io, struct meta_client *client, enum list_subject subject,
                             const struct list_query *query, struct list_page **out_page)
{
    return subject == LIST_OBJECTS && query->snapshot != 0
               ? list_snapshot(io, client, query, out_page)
               : list(io, client, subject, query, NULL, out_page);
}

static enum err add_looked_up(struct io *io, struct meta_client *client, enum list_subject subject,
                              const struct list_query *query, const struct list_entry *entry,
                              struct list_builder *builder)
{
    AUTO(object) object = NULL;
    struct version_ref ref = {.choice = VERSION_CURRENT};
    if (subject == LIST_VERSIONS)
        ref = entry->has_id ? (struct version_ref){VERSION_STAMPED, entry->stamp}
                            : (struct version_ref){VERSION_NULL, 0};
    else if (query->snapshot != 0)
        ref = (struct version_ref){VERSION_IN_SNAPSHOT, query->snapshot};
    if (subject == LIST_OBJECTS || !(entry->is_prefix || entry->is_marker)) {
        enum err err =
            meta_version_find(io, client, query->bucket_id, entry->key, &ref, false, &object);
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    list_add_found(builder, entry, object);
    return OK;
}

/* A host of an earlier release may have to answer, and cannot list details (I30). */
static enum err list_at_level(struct io *io, struct meta_client *client, enum list_subject subject,
                              const struct list_query *query, struct list_page **out_page)
{
    enum err err =
        query->with_details ? client_require_level(io, client, FEATURE_LIST_DETAILS) : OK;
    if (err != ERR_UNSUPPORTED)
        return err == OK ? list_page_of(io, client, subject, query, out_page) : err;
    AUTO_VALUE(list_builder) builder = list_builder_empty();
    AUTO(list_page) page = NULL;
    struct list_query plain = *query;
    plain.with_details = false;
    TRY(list_page_of(io, client, subject, &plain, &page));
    while (builder.count < page->count && !list_is_full(&builder))
        TRY(add_looked_up(io, client, subject, query, &page->entries[builder.count], &builder));
    *out_page = list_build(&builder, page->truncated || builder.count < page->count);
    return OK;
}

enum err meta_object_list(struct io *io, struct meta_client *client, const struct list_query *query,
                          struct list_page **out_page)
{
    return list_at_level(io, client, LIST_OBJECTS, query, out_page);
}

enum err meta_snapshot_diff(struct io *io, struct meta_client *client,
                            const struct list_query *query, uint64_t compared,
                            struct list_page **out_page)
{
    struct key_list_query keys = {.subject = LIST_CHANGES, .list = *query, .compared = compared};
    return list_keys(io, client, &keys, NULL, out_page);
}

enum err meta_version_list(struct io *io, struct meta_client *client,
                           const struct list_query *query, struct list_page **out_page)
{
    return list_at_level(io, client, LIST_VERSIONS, query, out_page);
}

enum err meta_preserved_list(struct io *io, struct meta_client *client,
                             const struct list_query *query, struct list_page **out_page)
{
    return list(io, client, LIST_PRESERVED, query, NULL, out_page);
}

enum err meta_upload_list(struct io *io, struct meta_client *client, const struct list_query *query,
                          struct list_page **out_page)
{
    return list(io, client, LIST_UPLOADS, query, NULL, out_page);
}

enum err meta_open_file_list(struct io *io, struct meta_client *client,
                             const struct list_query *query, struct list_page **out_page)
{
    return list(io, client, LIST_OPEN_FILES, query, NULL, out_page);
}

enum err meta_version_list_available(struct io *io, struct meta_client *client,
                                     const struct list_query *query, bool *skipped,
                                     struct list_page **out_page)
{
    return list(io, client, LIST_VERSIONS, query, skipped, out_page);
}

enum err meta_upload_list_available(struct io *io, struct meta_client *client,
                                    const struct list_query *query, bool *skipped,
                                    struct list_page **out_page)
{
    return list(io, client, LIST_UPLOADS, query, skipped, out_page);
}

enum err meta_version_list_range(struct io *io, struct meta_client *client,
                                 const struct list_query *query, bool *skipped,
                                 struct list_page **out_page, struct key_bound *out_next)
{
    struct key_list_query keys = {.subject = query->with_preserved ? LIST_STORED : LIST_VERSIONS,
                                  .list = *query};
    struct key_bound end;
    set_first(out_next, query);
    set_behind_prefix(&end, query->bucket_id, query->prefix);
    uint64_t group = client_route(io, client, key_bound_position(out_next));
    uint64_t former_ns =
        group != META_ROOT_GROUP ? client_limit_wait(io, client, group) : io_deadline(io);
    *out_page = NULL;
    enum err err = list_range(io, client, keys, skipped, out_next, out_page);
    (void)io_set_deadline(io, former_ns);
    if (!is_before(out_next, &end))
        out_next->key_bytes = 0;
    return err;
}

enum err meta_bucket_list(struct io *io, struct meta_client *client, struct slice prefix,
                          struct slice after, uint32_t max, struct bucket_page **out_page)
{
    if (max == 0 || max > BUCKET_LIST_MAX)
        return FAIL(ERR_INVALID, "invalid bucket list max=%u", max);
    struct bucket_list_query query = {.prefix = prefix, .after = after, .max = max};
    TRY(client_query(io, client, &bucket_list_query, &query));
    *out_page = query.page;
    return OK;
}
