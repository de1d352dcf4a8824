/* The metrics of buckets; see admin_usage.h. They are read at each scrape instead of being kept in
 * the registry, which could not forget a deleted bucket. */
#include "admin_usage.h"

#include "admin_json.h"
#include "admin_snapshots.h"
#include "base/compare.h"
#include "base/mem.h"
#include "meta/quota.h"
#include "meta/retained.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "s3/json_fields.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define READ_TIMEOUT_NS (5 * IO_NS_PER_S) /* below the default timeout of a scrape */

enum series {
    SERIES_READY,
    SERIES_OBJECTS,
    SERIES_OBJECT_BYTES,
    SERIES_NONCURRENT_VERSIONS,
    SERIES_NONCURRENT_BYTES,
    SERIES_DELETE_MARKERS,
    SERIES_UPLOADS,
    SERIES_UPLOAD_BYTES,
    SERIES_USED_BYTES,
    SERIES_QUOTA_BYTES,
    SERIES_QUOTA_OBJECTS,
    SERIES_SNAPSHOT_BYTES,
    SERIES_POINT_BYTES,
    SERIES_COUNT,
};

enum {
    LINE_BYTES_MAX = 128 + META_BUCKET_NAME_BYTES_MAX,
    TEXT_BYTES_MAX = (SERIES_COUNT + 1) * (META_BUCKET_USAGE_LIST_MAX + 2) * LINE_BYTES_MAX,
};

static const struct {
    const char *name, *help;
} SERIES[SERIES_COUNT] = {
    [SERIES_READY] = {"shale_bucket_usage_ready", "1 once the bucket has been counted."},
    [SERIES_OBJECTS] = {"shale_bucket_objects", "Current objects."},
    [SERIES_OBJECT_BYTES] = {"shale_bucket_object_bytes", "Bytes of current objects."},
    [SERIES_NONCURRENT_VERSIONS] = {"shale_bucket_noncurrent_versions", "Noncurrent versions."},
    [SERIES_NONCURRENT_BYTES] = {"shale_bucket_noncurrent_bytes", "Bytes of noncurrent versions."},
    [SERIES_DELETE_MARKERS] = {"shale_bucket_delete_markers", "Delete markers."},
    [SERIES_UPLOADS] = {"shale_bucket_uploads", "Incomplete multipart uploads."},
    [SERIES_UPLOAD_BYTES] = {"shale_bucket_upload_bytes", "Bytes of incomplete multipart uploads."},
    [SERIES_USED_BYTES] = {"shale_bucket_used_bytes", "Bytes that count toward the quota."},
    [SERIES_QUOTA_BYTES] = {"shale_bucket_quota_bytes", "The byte quota, if there is one."},
    [SERIES_QUOTA_OBJECTS] = {"shale_bucket_quota_objects", "The object quota, if there is one."},
    [SERIES_SNAPSHOT_BYTES] = {"shale_bucket_snapshot_bytes", "Bytes that only snapshots keep."},
    [SERIES_POINT_BYTES] = {"shale_bucket_recovery_point_bytes",
                            "Bytes that recovery points keep."},
};

/* False: the bucket has no sample in this series. */
static bool sample(const struct bucket_report *report, const struct snapshot_space *space,
                   enum series series, uint64_t *out_value)
{
    const struct bucket_usage *usage = &report->usage;
    bool is_ready = report->state == BUCKET_USAGE_READY;
    const uint64_t values[SERIES_COUNT] = {
        [SERIES_READY] = is_ready,
        [SERIES_OBJECTS] = usage->objects,
        [SERIES_OBJECT_BYTES] = usage->object_bytes,
        [SERIES_NONCURRENT_VERSIONS] = usage->noncurrent_versions,
        [SERIES_NONCURRENT_BYTES] = usage->noncurrent_bytes,
        [SERIES_DELETE_MARKERS] = usage->delete_markers,
        [SERIES_UPLOADS] = usage->uploads,
        [SERIES_UPLOAD_BYTES] = usage->upload_bytes,
        [SERIES_USED_BYTES] = bucket_usage_total_bytes(usage),
        [SERIES_QUOTA_BYTES] = report->quota.bytes,
        [SERIES_QUOTA_OBJECTS] = report->quota.objects,
        [SERIES_SNAPSHOT_BYTES] = space->held.bytes,
        [SERIES_POINT_BYTES] = space->points.bytes,
    };
    *out_value = values[series];
    if (series == SERIES_SNAPSHOT_BYTES)
        return space->is_known;
    if (series == SERIES_POINT_BYTES)
        return is_ready && space->are_points_known;
    if (series == SERIES_QUOTA_BYTES || series == SERIES_QUOTA_OBJECTS)
        return values[series] != 0;
    return is_ready || series == SERIES_READY;
}

static void append_header(struct bytes *out, const char *name, const char *help)
{
    bytes_append_format(out, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
}

static void render(const struct bucket_report_page *page, const struct snapshot_space *spaces,
                   struct bytes *out)
{
    for (enum series series = 0; series < SERIES_COUNT; series++) {
        append_header(out, SERIES[series].name, SERIES[series].help);
        for (uint32_t i = 0; i < page->count; i++) {
            uint64_t value = 0;
            /* Valid bucket names have no character that a label would need escaped. */
            if (sample(&page->reports[i], &spaces[i], series, &value))
                bytes_append_format(out, "%s{bucket=\"%s\"} %" PRIu64 "\n", SERIES[series].name,
                                    page->reports[i].name, value);
        }
    }
    append_header(out, "shale_bucket_metrics_truncated",
                  "1 if there are more buckets than the metrics show.");
    bytes_append_format(out, "shale_bucket_metrics_truncated %d\n", page->next[0] != '\0');
}

/* --- more buckets than fit --- */

enum { SHOWN_MAX = META_BUCKET_USAGE_LIST_MAX, READS_AT_ONCE = 32 };

struct choice {
    struct meta_client *meta;
    struct candidate {
        uint64_t rank; /* among the buckets of its account */
        struct bucket bucket;
    } of[2 * SHOWN_MAX];
    uint32_t count;
    uint64_t deadline_ns;
    struct bucket_report *reports; /* one for each, as the next */
    struct snapshot_space *spaces;
};

static int compare_candidates(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return a->rank != b->rank ? (a->rank > b->rank) - (a->rank < b->rank)
                              : strcmp(a->bucket.name, b->bucket.name);
}

static void keep_first(struct choice *choice)
{
    qsort(choice->of, choice->count, sizeof *choice->of, compare_candidates);
    choice->count = MIN(choice->count, (uint32_t)SHOWN_MAX);
}

static enum err choose(struct io *io, struct choice *choice)
{
    AUTO_VALUE(bucket_iterator) buckets = {.client = choice->meta};
    json_auto_t *counts = json_object();
    while (bucket_iterator_next(io, &buckets)) {
        if (bucket_is_hidden(buckets.bucket))
            continue;
        struct account_id account = account_of_owner(buckets.bucket->owner);
        uint64_t rank = number_of(counts, account.number);
        (void)json_object_set_new(counts, account.number, admin_json_number(rank + 1));
        choice->of[choice->count++] = (struct candidate){rank, *buckets.bucket};
        if (choice->count == 2 * SHOWN_MAX)
            keep_first(choice);
    }
    keep_first(choice);
    return buckets.err;
}

static void read_chosen(struct io *io, uint32_t index, void *context)
{
    const struct choice *choice = context;
    const struct bucket *bucket = &choice->of[index].bucket;
    SCOPED_DETACHED_DEADLINE(io, choice->deadline_ns);
    if (io_now_ns(io) < choice->deadline_ns &&
        meta_bucket_usage_find(io, choice->meta, bucket, &choice->reports[index]) == OK)
        choice->spaces[index] = admin_snapshot_space_of(io, choice->meta, bucket->id);
}

/* Replace the buckets of the page. One that cannot be read in time is shown as not ready. */
static enum err share_page(struct io *io, struct meta_client *meta, struct bucket_report_page *page,
                           struct snapshot_space *spaces)
{
    AUTO_FREE struct choice *choice = mem_new(struct choice);
    choice->meta = meta;
    choice->deadline_ns = io_deadline(io);
    choice->reports = page->reports;
    choice->spaces = spaces;
    TRY(choose(io, choice));
    page->count = choice->count;
    for (uint32_t i = 0; i < choice->count; i++) {
        page->reports[i] = (struct bucket_report){.state = BUCKET_USAGE_UNAVAILABLE};
        memcpy(page->reports[i].name, choice->of[i].bucket.name, sizeof page->reports[i].name);
    }
    return fan_out(io, choice->count, READS_AT_ONCE, read_chosen, choice);
}

/* --- the route --- */

static enum err read_buckets(struct io *io, struct meta_client *meta,
                             struct bucket_report_page **out_page, struct snapshot_space *spaces)
{
    SCOPED_DETACHED_TIMEOUT(io, READ_TIMEOUT_NS);
    AUTO(bucket_report_page) page = NULL;
    AUTO_VALUE(access_iterator) accounts = {.client = meta, .kind = ACCESS_ACCOUNT};
    bool has_accounts = false;
    TRY(meta_bucket_usage_list(io, meta, slice_of(NULL, 0), &page));
    if (page->next[0] != '\0')
        TRY(accounts_are_available(io, meta, &has_accounts));
    if (has_accounts && access_iterator_next(io, &accounts))
        TRY(share_page(io, meta, page, spaces));
    else
        admin_find_snapshot_space(io, meta, slice_of(NULL, 0), page->reports, page->count, spaces);
    *out_page = TAKE(page);
    return OK;
}

void admin_show_bucket_metrics(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO(bucket_report_page) page = NULL;
    AUTO_FREE struct snapshot_space *spaces = mem_alloc_array(SHOWN_MAX, sizeof *spaces);
    if (read_buckets(io, node_meta_client(admin->node), &page, spaces) != OK) {
        admin_respond_error(io, exchange, 503,
                            "cannot read the usage: the metadata is unavailable; retry when the "
                            "cluster has a quorum");
        return;
    }
    AUTO_VALUE(bytes) text = {.max = TEXT_BYTES_MAX};
    render(page, spaces, &text);
    assert(!text.overflow);
    exchange_header_text(exchange, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    (void)exchange_respond(io, exchange, 200, bytes_slice(&text)); /* fails if the client left */
}
