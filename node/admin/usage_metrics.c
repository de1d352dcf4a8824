/* The metrics of buckets; see admin_usage.h. They are read at each scrape instead of being kept in
 * the registry, which could not forget a deleted bucket. */
#include "admin_usage.h"

#include "admin_json.h"
#include "admin_snapshots.h"
#include "base/mem.h"
#include "meta/quota.h"

#include <assert.h>
#include <inttypes.h>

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

void admin_show_bucket_metrics(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO(bucket_report_page) page = NULL;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + READ_TIMEOUT_NS);
    enum err err =
        meta_bucket_usage_list(io, node_meta_client(admin->node), slice_of(NULL, 0), &page);
    struct snapshot_space *spaces = NULL;
    if (err == OK) {
        spaces = mem_alloc_array(page->count, sizeof *spaces);
        admin_find_snapshot_space(io, node_meta_client(admin->node), slice_of(NULL, 0),
                                  page->reports, page->count, spaces);
    }
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err != OK) {
        admin_respond_error(io, exchange, 503,
                            "cannot read the usage: the metadata is unavailable; retry when the "
                            "cluster has a quorum");
        return;
    }
    AUTO_VALUE(bytes) text = {.max = TEXT_BYTES_MAX};
    render(page, spaces, &text);
    mem_free(spaces);
    assert(!text.overflow);
    exchange_header_text(exchange, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    (void)exchange_respond(io, exchange, 200, bytes_slice(&text)); /* fails if the client left */
}
