/* The operations that describe files, directories and the service. */
#include "webhdfs_tree.h"

#include "caller.h"
#include "meta/quota.h"
#include "visibility.h"

#include <inttypes.h>

/* A batch and the entry that shows that there are more then fit one page of the metadata. */
enum { BATCH_ENTRIES = META_LIST_MAX - 10 };

const char *webhdfs_user(const struct context *context)
{
    return context->user[0] != '\0' ? context->user : context->is_root ? "root" : "anonymous";
}

static void write_name(struct webhdfs_call *call, struct slice name)
{
    AUTO_VALUE(bytes) guarded = {.max = sizeof WEBHDFS_COLON_GUARD + S3_KEY_BYTES_MAX};
    if (slice_find(name, ':') < name.bytes) {
        bytes_append_text(&guarded, WEBHDFS_COLON_GUARD);
        bytes_append(&guarded, name);
        name = bytes_slice(&guarded);
    }
    webhdfs_json_string(call, name);
}

/* Policies decide on access, so as in S3A everything appears to be the caller's, and open to all.
 * A directory has no time either. An old one would make cleanup jobs take it for abandoned. */
static void write_status(struct io *io, struct webhdfs_call *call,
                         const struct webhdfs_entry *entry)
{
    bool is_file = entry->kind == ENTRY_FILE;
    struct slice user = slice_of_text(webhdfs_user(call->context));
    bytes_append_text(&call->json, "{\"pathSuffix\":");
    write_name(call, entry->name);
    bytes_append_text(&call->json, ",\"owner\":");
    webhdfs_json_string(call, user);
    bytes_append_text(&call->json, ",\"group\":");
    webhdfs_json_string(call, user);
    bytes_append_format(&call->json,
                        ",\"type\":\"%s\",\"length\":%" PRIu64 ",\"modificationTime\":%" PRIu64
                        ",\"accessTime\":0,\"blockSize\":%d,\"replication\":%d,"
                        "\"permission\":\"%s\"}",
                        is_file ? "FILE" : "DIRECTORY", entry->bytes,
                        is_file ? entry->modified_ms : io_wall_ms(io),
                        is_file ? META_BLOCK_BYTES_MAX : 0, is_file, is_file ? "666" : "777");
}

enum s3_error webhdfs_get_file_status(struct io *io, struct webhdfs_call *call)
{
    struct webhdfs_entry entry;
    TRY(tree_stat(io, call->context, &call->request.path, &entry));
    bytes_append_text(&call->json, "{\"FileStatus\":");
    write_status(io, call, &entry);
    return webhdfs_respond_json(io, call, "}");
}

/* --- listings --- */

struct statuses {
    struct webhdfs_call *call;
    uint64_t count, max;
    bool has_more;
};

static enum s3_error add_status(struct io *io, void *argument, const struct webhdfs_entry *entry,
                                bool *out_stop)
{
    struct statuses *statuses = argument;
    *out_stop = statuses->has_more = statuses->count == statuses->max;
    if (statuses->has_more)
        return S3_OK;
    TRY(webhdfs_json_element(io, statuses->call, &statuses->count));
    write_status(io, statuses->call, entry);
    return S3_OK;
}

/* tree_stat, except that it takes the root and buckets for directories without a request: their
 * listing, which follows, may be allowed where HeadBucket is not. */
static enum s3_error stat_before_listing(struct io *io, struct webhdfs_call *call,
                                         struct webhdfs_entry *out_entry)
{
    *out_entry = (struct webhdfs_entry){.kind = ENTRY_DIRECTORY};
    return webhdfs_path_key(&call->request.path).bytes == 0
               ? S3_OK
               : tree_stat(io, call->context, &call->request.path, out_entry);
}

/* The directory has been removed since stat_before_listing, and a file may have its name now. */
static enum s3_error check_listed(struct webhdfs_call *call, enum s3_error error)
{
    return error == S3_NO_SUCH_KEY && !call->context->exchange->responded ? tree_stale(call)
                                                                          : error;
}

static enum s3_error list_status(struct io *io, struct webhdfs_call *call)
{
    const struct webhdfs_request *request = &call->request;
    bool is_batch = request->operation == WEBHDFS_LISTSTATUS_BATCH;
    struct statuses statuses = {.call = call, .max = is_batch ? BATCH_ENTRIES : UINT64_MAX};
    struct webhdfs_entry entry;
    TRY(stat_before_listing(io, call, &entry));
    if (is_batch)
        bytes_append_text(&call->json, "{\"DirectoryListing\":{\"partialListing\":");
    bytes_append_text(&call->json, "{\"FileStatuses\":{\"FileStatus\":[");
    if (entry.kind == ENTRY_FILE)
        write_status(io, call, &entry);
    else
        TRY(check_listed(call, tree_list(io, call->context, &request->path,
                                         is_batch ? request->start_after : slice_of(NULL, 0),
                                         add_status, &statuses)));
    if (is_batch) /* clients only compare the number with zero */
        bytes_append_format(&call->json, "]}},\"remainingEntries\":%d", statuses.has_more);
    return webhdfs_respond_json(io, call, is_batch ? "}}" : "]}}");
}

enum s3_error webhdfs_list_status(struct io *io, struct webhdfs_call *call)
{
    return tree_retry(io, call, list_status);
}

/* --- totals --- */

struct totals {
    struct context *context;
    inner_request_fn *add; /* adds the directory that the request lists */
    uint64_t bytes, files, directories;
    uint64_t quota_bytes; /* 0: none */
};

/* Count the directories of `key` that `former` does not have, and then the file. `start` is the
 * length of the listed prefix. */
static void count_key(struct totals *totals, const struct list_entry *entry, struct slice former,
                      size_t start)
{
    struct slice key = entry->key;
    while (start < key.bytes) {
        struct slice rest = slice_skip(key, start);
        struct slice name = slice_first(rest, slice_find(rest, '/'));
        if (!webhdfs_name_valid(name))
            return;
        start += name.bytes + 1;
        if (name.bytes < rest.bytes) {
            totals->directories += !slice_starts_with(former, slice_first(key, start));
        } else {
            totals->files++;
            totals->bytes += entry->bytes;
        }
    }
}

static enum s3_error find_usage(struct io *io, struct context *context,
                                struct bucket_report *out_report)
{
    enum err err =
        meta_bucket_usage_find(io, context->gateway->options.meta, &context->bucket, out_report);
    return context_written(context, &(struct write_conditions){0}, err, "bucket usage");
}

static enum s3_error add_keys(struct io *io, struct context *context, void *argument)
{
    struct totals *totals = argument;
    struct slice prefix = s3_request_query(context->request, "prefix");
    AUTO(list_page) page = NULL;
    totals->directories++;
    do {
        AUTO(list_page) previous = TAKE(page);
        struct slice former =
            previous != NULL ? previous->entries[previous->count - 1].key : slice_of(NULL, 0);
        AUTO(list_page) open = NULL;
        struct list_query query = {.prefix = prefix, .after = former};
        TRY(tree_read_page(io, context, query, &open, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            count_key(totals, &page->entries[i], former, prefix.bytes);
            former = page->entries[i].key;
        }
    } while (page->truncated);
    struct bucket_report report = {0};
    if (prefix.bytes == 0)
        TRY(find_usage(io, context, &report));
    totals->quota_bytes = report.quota.bytes;
    return S3_OK;
}

static enum s3_error add_usage(struct io *io, struct context *context, void *argument)
{
    struct totals *totals = argument;
    struct bucket_report report;
    TRY(find_usage(io, context, &report));
    totals->bytes += bucket_usage_total_bytes(&report.usage);
    totals->quota_bytes = report.quota.bytes;
    return S3_OK;
}

/* The totals of the root leave out the buckets that the caller cannot list. */
static enum s3_error add_bucket(struct io *io, void *argument, const struct webhdfs_entry *entry,
                                bool *out_stop)
{
    struct totals *totals = argument;
    struct webhdfs_path path = {.text = "/", .bytes = 1};
    struct s3_pair query[3];
    TRY(webhdfs_path_append(&path, entry->name, NULL));
    struct inner_request request = tree_listing(&path, true, query);
    enum s3_error error =
        inner_request_run_aside(io, totals->context, &request, totals->add, totals);
    totals->quota_bytes = 0;
    *out_stop = false;
    return error == S3_ACCESS_DENIED || error == S3_NO_SUCH_BUCKET ? S3_OK : error;
}

static enum s3_error add_up(struct io *io, const struct webhdfs_path *path, struct totals *totals)
{
    if (webhdfs_path_bucket(path).bytes == 0) {
        totals->directories++;
        return tree_list(io, totals->context, path, slice_of(NULL, 0), add_bucket, totals);
    }
    struct s3_pair query[3];
    struct inner_request request = tree_listing(path, true, query);
    return inner_request_run(io, totals->context, &request, totals->add, totals);
}

static enum s3_error summarize(struct io *io, struct webhdfs_call *call)
{
    struct webhdfs_entry entry;
    TRY(stat_before_listing(io, call, &entry));
    struct totals totals = {.context = call->context,
                            .add = add_keys,
                            .bytes = entry.bytes,
                            .files = entry.kind == ENTRY_FILE};
    if (entry.kind == ENTRY_DIRECTORY)
        TRY(check_listed(call, add_up(io, &call->request.path, &totals)));
    bytes_append_format(&call->json,
                        "{\"ContentSummary\":{\"directoryCount\":%" PRIu64 ",\"fileCount\":%" PRIu64
                        ",\"length\":%" PRIu64 ",\"spaceConsumed\":%" PRIu64,
                        totals.directories, totals.files, totals.bytes, totals.bytes);
    bytes_append_format(&call->json, ",\"spaceQuota\":%" PRId64,
                        totals.quota_bytes != 0 ? (int64_t)totals.quota_bytes : -1);
    return webhdfs_respond_json(io, call, ",\"quota\":-1,\"typeQuota\":{}}}");
}

enum s3_error webhdfs_get_content_summary(struct io *io, struct webhdfs_call *call)
{
    return tree_retry(io, call, summarize);
}

struct report_reader {
    struct meta_client *meta;
    struct bucket_report_page *page;
    uint32_t next;
};

static void report_reader_deinit(struct report_reader *reader)
{
    bucket_report_page_free(reader->page);
}

/* Read the next page, but skip what comes long before `name`. */
static enum err read_reports(struct io *io, struct report_reader *reader, struct slice name)
{
    AUTO(bucket_report_page) former = TAKE(reader->page);
    struct slice passed = slice_of_text(former != NULL ? former->next : "");
    struct slice before = slice_first(name, name.bytes - 1);
    reader->next = 0;
    return meta_bucket_usage_list(
        io, reader->meta, slice_compare(passed, before) > 0 ? passed : before, &reader->page);
}

/* The names ascend from call to call. A bucket that has just been deleted adds nothing. */
static enum err add_reported(struct io *io, struct report_reader *reader, struct slice name,
                             uint64_t *bytes)
{
    for (;;) {
        const struct bucket_report_page *page = reader->page;
        if (page == NULL || reader->next == page->count) {
            if (page != NULL && page->next[0] == '\0')
                return OK;
            TRY(read_reports(io, reader, name));
            continue;
        }
        const struct bucket_report *report = &page->reports[reader->next];
        int order = slice_compare(slice_of_text(report->name), name);
        if (order == 0 && report->state == BUCKET_USAGE_UNAVAILABLE)
            return FAIL(ERR_TIMEOUT, "a key range is unavailable bucket=%s", report->name);
        if (order == 0)
            *bytes += bucket_usage_total_bytes(&report->usage);
        if (order >= 0)
            return OK;
        reader->next++;
    }
}

/* Like add_bucket, but without a request for each. */
static enum s3_error add_all_usage(struct io *io, struct context *context, void *argument)
{
    struct totals *totals = argument;
    AUTO_VALUE(bucket_filter) filter = {0};
    TRY(bucket_filter_init(io, context, &filter));
    AUTO_VALUE(bucket_iterator)
    buckets = bucket_filter_iterator(context, &filter, slice_of(NULL, 0), slice_of(NULL, 0));
    buckets.looks_up = true;
    AUTO_VALUE(report_reader) reports = {.meta = buckets.client};
    while (bucket_iterator_next(io, &buckets)) {
        bool counts = false;
        TRY(bucket_filter_shows(io, context, &filter, &buckets, &counts));
        if (counts)
            TRY(visibility_of_setting(io, context, &buckets, S3_OP_LIST_OBJECTS_V2, &counts));
        if (counts)
            TRY(s3_error_from(
                add_reported(io, &reports, slice_of_text(buckets.bucket->name), &totals->bytes),
                "bucket usage"));
    }
    return s3_error_from(buckets.err, "bucket list");
}

/* The usage and the quota of the bucket. The size of the cluster is for administrators to know. */
enum s3_error webhdfs_get_status(struct io *io, struct webhdfs_call *call)
{
    struct totals totals = {.context = call->context, .add = add_usage};
    struct webhdfs_path bucket = call->request.path;
    bucket.bytes -= webhdfs_path_prefix(&bucket).bytes;
    struct inner_request all = tree_request("GET", S3_OP_LIST_BUCKETS, &bucket);
    TRY(webhdfs_path_bucket(&bucket).bytes > 0
            ? add_up(io, &bucket, &totals)
            : inner_request_run(io, call->context, &all, add_all_usage, &totals));
    uint64_t capacity = totals.quota_bytes != 0 ? totals.quota_bytes : INT64_MAX;
    bytes_append_format(
        &call->json,
        "{\"FsStatus\":{\"capacity\":%" PRIu64 ",\"used\":%" PRIu64 ",\"remaining\":%" PRIu64,
        capacity, totals.bytes, capacity > totals.bytes ? capacity - totals.bytes : 0);
    return webhdfs_respond_json(io, call, "}}");
}

/* --- operations that look at no object --- */

/* Only the block size and the absence of a trash say anything about Shale. */
enum s3_error webhdfs_get_server_defaults(struct io *io, struct webhdfs_call *call)
{
    bytes_append_format(&call->json,
                        "{\"FsServerDefaults\":{\"blockSize\":%d,\"trashInterval\":0,"
                        "\"replication\":1,\"bytesPerChecksum\":512,\"checksumType\":2,"
                        "\"writePacketSize\":65536,\"fileBufferSize\":4096,"
                        "\"encryptDataTransfer\":false,\"keyProviderUri\":\"\"",
                        META_BLOCK_BYTES_MAX);
    return webhdfs_respond_json(io, call, "}}");
}

enum s3_error webhdfs_get_home_directory(struct io *io, struct webhdfs_call *call)
{
    AUTO_VALUE(bytes) path = {.max = META_ACCESS_NAME_BYTES_MAX + sizeof "/user/"};
    if (!caller_is_known(call->context))
        return S3_FAIL(S3_ACCESS_DENIED, "anonymous request");
    bytes_append_format(&path, "/user/%s", webhdfs_user(call->context));
    bytes_append_text(&call->json, "{\"Path\":");
    webhdfs_json_string(call, bytes_slice(&path));
    return webhdfs_respond_json(io, call, "}");
}

/* Jobs fail if these are refused. Hadoop and Spark also set the mode of a file that they are still
 * writing, which may not have been recorded yet. */
enum s3_error webhdfs_set_attributes(struct io *io, struct webhdfs_call *call)
{
    struct webhdfs_entry entry;
    enum s3_error error = tree_stat(io, call->context, &call->request.path, &entry);
    if (error != S3_NO_SUCH_KEY || call->request.operation == WEBHDFS_SETTIMES)
        TRY(error);
    exchange_reset_answer(call->context->exchange);
    return context_respond_empty(io, call->context, 200);
}
