/* tree_list; see webhdfs_tree.h.
 *
 * Clients resume a listing after a name, so it must be in the order of names. That of keys differs:
 * the directory "a" precedes "a.txt", but its prefix "a/" follows it. Each page is therefore
 * sorted, after adding the directories of later pages that belong before its greatest name. */
#include "webhdfs_tree.h"

#include "base/array.h"
#include "base/mem.h"
#include "object_list.h"
#include "visibility.h"
#include "webhdfs_open_file.h"

#include <stdlib.h>

enum { READINGS_MAX = 8 };

static bool are_equal(const struct list_page *a, const struct list_page *b)
{
    bool is_equal = a->count == b->count;
    for (uint32_t i = 0; is_equal && i < a->count; i++)
        is_equal = slice_equal(a->entries[i].key, b->entries[i].key) &&
                   a->entries[i].stamp == b->entries[i].stamp;
    return is_equal;
}

/* A page from several key ranges is read until two readings agree. A directory that never rests
 * must still be listed, so the last reading counts. */
static enum s3_error read_stored(struct io *io, struct context *context,
                                 const struct list_query *query, struct list_page **out_page)
{
    AUTO(list_page) page = NULL;
    for (unsigned i = 0; i < READINGS_MAX; i++) {
        AUTO(list_page) former = TAKE(page);
        TRY(object_list(io, context, query, &page));
        if (!meta_prefix_is_split(context->gateway->options.meta, query->bucket_id,
                                  query->prefix) ||
            (former != NULL && are_equal(former, page)))
            break;
    }
    *out_page = TAKE(page);
    return S3_OK;
}

enum s3_error tree_read_page(struct io *io, struct context *context, struct list_query query,
                             struct list_page **open, struct list_page **out_page)
{
    AUTO(list_page) page = NULL;
    query.bucket_id = context->bucket.id;
    query.max = META_LIST_MAX;
    if (*open == NULL)
        TRY(open_file_list(io, context, query, open));
    TRY(read_stored(io, context, &query, &page));
    if (page->count == 0 && query.prefix.bytes > 0) { /* even an empty one would have its marker */
        struct path_status status = {.key = slice_first(query.prefix, query.prefix.bytes - 1),
                                     .asked = PATH_DIRECTORY};
        if (query.after.bytes > 0 || (*open)->count > 0)
            TRY(s3_error_from(
                meta_paths_find(io, context->gateway->options.meta, query.bucket_id, &status, 1),
                "path lookup"));
        if (status.found == 0)
            return S3_FAIL(S3_NO_SUCH_KEY, "the directory is gone");
    }
    *out_page = TAKE(page);
    return S3_OK;
}

struct listing {
    struct slice prefix;
    tree_visit_fn *visit;
    void *argument;
    struct bytes last_name; /* the names up to this one are done */
    struct bytes last_key;  /* the next page follows it */
    struct list_page *open; /* the children that are or contain open files */
    struct webhdfs_entry *entries;
    size_t count;
    bool is_done;
};

static void listing_deinit(struct listing *listing)
{
    bytes_deinit(&listing->last_name);
    bytes_deinit(&listing->last_key);
    list_page_free(listing->open);
    mem_free(listing->entries);
}

static void replace(struct bytes *bytes, struct slice text)
{
    bytes_clear(bytes);
    bytes_append(bytes, text);
}

static enum s3_error list_buckets(struct io *io, struct context *context, void *argument)
{
    struct listing *listing = argument;
    AUTO_VALUE(bucket_filter) filter = {0};
    TRY(bucket_filter_init(io, context, &filter));
    AUTO_VALUE(bucket_iterator)
    buckets = bucket_filter_iterator(context, &filter, slice_of(NULL, 0),
                                     bytes_slice(&listing->last_name));
    while (!listing->is_done && bucket_iterator_next(io, &buckets)) {
        struct webhdfs_entry entry = {.name = slice_of_text(buckets.bucket->name),
                                      .kind = ENTRY_DIRECTORY};
        bool is_shown = false;
        TRY(bucket_filter_shows(io, context, &filter, &buckets, &is_shown));
        if (is_shown)
            TRY(listing->visit(io, listing->argument, &entry, &listing->is_done));
        replace(&listing->last_name, entry.name);
    }
    TRY(s3_error_from(buckets.err, "bucket list"));
    listing->is_done = true;
    return S3_OK;
}

/* Of equal names, the first hides the others. */
static int compare_entries(const void *left, const void *right)
{
    const struct webhdfs_entry *a = left;
    const struct webhdfs_entry *b = right;
    int order = slice_compare(a->name, b->name);
    if (order == 0)
        order = (int)a->is_open - (int)b->is_open;
    return order != 0 ? order : (int)a->kind - (int)b->kind;
}

/* The entry borrows from `listed`. */
static struct webhdfs_entry entry_of(const struct listing *listing, const struct list_entry *listed,
                                     bool is_open)
{
    struct slice name = slice_skip(listed->key, listing->prefix.bytes);
    name.bytes -= listed->is_prefix;
    return listed->is_prefix
               ? (struct webhdfs_entry){.name = name, .kind = ENTRY_DIRECTORY, .is_open = is_open}
               : (struct webhdfs_entry){name, ENTRY_FILE, listed->bytes, listed->modified_ms,
                                        is_open};
}

/* Take the entries of the page, and the open ones that belong among them. Returns the greatest
 * name of the page. */
static struct slice take_page(struct listing *listing, const struct list_page *page)
{
    struct slice greatest = {0};
    listing->count = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        struct webhdfs_entry entry = entry_of(listing, &page->entries[i], false);
        listing->entries[listing->count++] = entry;
        if (slice_compare(entry.name, greatest) > 0)
            greatest = entry.name;
    }
    for (uint32_t i = 0; i < listing->open->count; i++) {
        struct webhdfs_entry entry = entry_of(listing, &listing->open->entries[i], true);
        if (!page->truncated || slice_compare(entry.name, greatest) < 0)
            listing->entries[listing->count++] = entry;
    }
    return greatest;
}

static enum s3_error add_later_directories(struct io *io, struct context *context,
                                           struct listing *listing, struct slice greatest)
{
    AUTO_VALUE(bytes) prefix = {.max = S3_KEY_BYTES_MAX};
    for (size_t i = 1; i < greatest.bytes; i++) {
        struct slice name = slice_first(greatest, i);
        if (greatest.data[i] > '/' || slice_compare(name, bytes_slice(&listing->last_name)) <= 0)
            continue;
        replace(&prefix, listing->prefix);
        bytes_append(&prefix, name);
        bytes_append_byte(&prefix, '/');
        bool exists = false;
        TRY(tree_has_keys(io, context, bytes_slice(&prefix), &exists));
        if (exists)
            listing->entries[listing->count++] =
                (struct webhdfs_entry){.name = name, .kind = ENTRY_DIRECTORY};
    }
    return S3_OK;
}

static enum s3_error list_page_by_name(struct io *io, struct context *context,
                                       struct listing *listing)
{
    struct list_query query = {.prefix = listing->prefix,
                               .delimiter = SLICE_LITERAL("/"),
                               .after = bytes_slice(&listing->last_key)};
    AUTO(list_page) page = NULL;
    TRY(tree_read_page(io, context, query, &listing->open, &page));
    ARRAY_RESIZE(listing->entries, page->count + listing->open->count + (size_t)S3_KEY_BYTES_MAX);
    struct slice greatest = take_page(listing, page);
    if (page->truncated) {
        replace(&listing->last_key, page->entries[page->count - 1].key);
        TRY(add_later_directories(io, context, listing, greatest));
    }
    qsort(listing->entries, listing->count, sizeof *listing->entries, compare_entries);
    for (size_t i = 0; i < listing->count && !listing->is_done; i++) {
        const struct webhdfs_entry *entry = &listing->entries[i];
        if (slice_compare(entry->name, bytes_slice(&listing->last_name)) <= 0)
            continue;
        replace(&listing->last_name, entry->name);
        if (webhdfs_name_valid(entry->name))
            TRY(listing->visit(io, listing->argument, entry, &listing->is_done));
    }
    listing->is_done |= !page->truncated;
    return S3_OK;
}

static enum s3_error list_children(struct io *io, struct context *context, void *argument)
{
    struct listing *listing = argument;
    while (!listing->is_done)
        TRY(list_page_by_name(io, context, listing));
    return S3_OK;
}

enum s3_error tree_list(struct io *io, struct context *context, const struct webhdfs_path *path,
                        struct slice after, tree_visit_fn *visit, void *argument)
{
    AUTO_VALUE(listing)
    listing = {.prefix = webhdfs_path_prefix(path),
               .visit = visit,
               .argument = argument,
               .last_name.max = S3_KEY_BYTES_MAX,
               .last_key.max = S3_KEY_BYTES_MAX};
    bool lists_buckets = webhdfs_path_bucket(path).bytes == 0;
    bytes_append(&listing.last_name, after);
    if (after.bytes > 0) {
        bytes_append(&listing.last_key, listing.prefix);
        bytes_append(&listing.last_key, after);
    }
    if (listing.last_key.overflow || slice_find(after, '/') < after.bytes ||
        (lists_buckets && after.bytes > S3_BUCKET_NAME_BYTES_MAX))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT,
                           "cannot read startAfter: it must be a name within the directory");
    struct s3_pair query[3];
    struct inner_request request = lists_buckets ? tree_request("GET", S3_OP_LIST_BUCKETS, path)
                                                 : tree_listing(path, false, query);
    return inner_request_run(io, context, &request, lists_buckets ? list_buckets : list_children,
                             &listing);
}
