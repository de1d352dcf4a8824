/* See minio_series.h. */
#include "minio_series.h"

#include "admin_traffic.h"
#include "meta/quota.h"
#include "meta/storage_class.h"
#include "node/health.h"
#include "node/traffic.h"
#include "rpc/gateway_id.h"
#include "runtime/deadline.h"
#include "storaged/locate.h"
#include "storaged/topology.h"
#include "storaged/write_state.h"

#include <ctype.h>
#include <inttypes.h>

#define USAGE_TIMEOUT_NS (2 * IO_NS_PER_S)
#define SET_LABELS "pool=\"0\",set=\"0\","

struct page {
    struct bytes *out;
    const char *server;
};

/* `labels` is empty or ends with a comma. */
static void add_sample(const struct page *page, const char *name, const char *labels,
                       uint64_t value)
{
    bytes_append_format(page->out, "%s{%sserver=\"", name, labels);
    admin_append_label(page->out, page->server);
    bytes_append_format(page->out, "\"} %" PRIu64 "\n", value);
}

static void add_gauge(const struct page *page, const char *name, const char *labels, uint64_t value)
{
    bytes_append_format(page->out, "# TYPE %s gauge\n", name);
    add_sample(page, name, labels, value);
}

/* --- capacity --- */

struct drive_totals {
    uint32_t online, offline;
    uint64_t size_bytes;                    /* of the drives for data */
    uint64_t total_bytes, free_bytes;       /* of those that have reported their use */
    uint64_t usable_bytes, available_bytes; /* the same without their reserves */
};

static uint64_t excess(uint64_t value, uint64_t limit)
{
    return value > limit ? value - limit : 0;
}

static void count_drive(const struct storage *storage, struct drive_totals *totals,
                        const struct other_drive *drive)
{
    uint32_t sharers = drive->sharers;
    bool is_online = drive->state == DRIVE_STATE_OK || drive->state == DRIVE_STATE_FULL ||
                     drive->state == DRIVE_STATE_DRAINING;
    totals->online += is_online;
    totals->offline += !is_online;
    if (drive->metadata_only)
        return;
    totals->size_bytes += storage_drive_size(storage, &drive->id, drive->total_bytes) / sharers;
    totals->total_bytes += drive->total_bytes / sharers;
    totals->free_bytes += drive->free_bytes / sharers;
    totals->usable_bytes += excess(drive->total_bytes, drive->reserve_bytes) / sharers;
    if (drive->state == DRIVE_STATE_OK || !is_online)
        totals->available_bytes += excess(drive->free_bytes, drive->reserve_bytes) / sharers;
}

static struct drive_totals count_drives(struct io *io, struct node *node)
{
    struct storage *storage = node_storage(node);
    AUTO_VALUE(drive_listing) listing = storage_list_drives(io, storage, true);
    struct drive_totals totals = {0};
    for (uint32_t i = 0; i < listing.count; i++)
        count_drive(storage, &totals, &listing.of[i]);
    return totals;
}

/* The drives that have not reported are taken to be as full as the others. */
static uint64_t extrapolate(const struct drive_totals *drives, uint64_t bytes)
{
    if (drives->total_bytes == 0 || drives->total_bytes == drives->size_bytes)
        return bytes;
    return (uint64_t)((double)bytes / (double)drives->total_bytes * (double)drives->size_bytes);
}

static uint64_t without_parity(uint64_t bytes, struct redundancy profile)
{
    unsigned width = (unsigned)profile.data_shards + profile.parity_shards;
    return width > 0 ? bytes / width * profile.data_shards : 0;
}

static void add_capacity(struct io *io, struct storage *storage, const struct drive_totals *drives,
                         const struct page *page)
{
    struct redundancy profile = storage_usual_policy(io, storage, STORAGE_CLASS_STANDARD).profile;
    /* With unequal drives, some still have space when new objects are refused. */
    bool is_full = storage_write_state_now(io, storage).state == STORAGE_WRITES_NO_SPACE;
    add_gauge(page, "minio_cluster_capacity_raw_total_bytes", "", drives->size_bytes);
    add_gauge(page, "minio_cluster_capacity_raw_free_bytes", "",
              extrapolate(drives, drives->free_bytes));
    add_gauge(page, "minio_cluster_capacity_usable_total_bytes", "",
              without_parity(extrapolate(drives, drives->usable_bytes), profile));
    add_gauge(page, "minio_cluster_capacity_usable_free_bytes", "",
              is_full ? 0 : without_parity(extrapolate(drives, drives->available_bytes), profile));
}

/* Adds nothing unless every bucket is counted, because a partial sum would look like lost data. */
static void add_usage(struct io *io, struct node *node, const struct page *page)
{
    uint64_t buckets = 0, objects = 0, versions = 0, markers = 0, bytes = 0;
    char after[META_BUCKET_NAME_BYTES_MAX + 1] = "";
    SCOPED_TIMEOUT(io, USAGE_TIMEOUT_NS);
    do {
        AUTO(bucket_report_page) list = NULL;
        if (meta_bucket_usage_list(io, node_meta_client(node), slice_of_text(after), &list) != OK)
            return;
        for (uint32_t i = 0; i < list->count; i++, buckets++) {
            const struct bucket_usage *usage = &list->reports[i].usage;
            if (list->reports[i].state != BUCKET_USAGE_READY)
                return;
            objects += usage->objects;
            versions += bucket_usage_total_objects(usage) + usage->delete_markers;
            markers += usage->delete_markers;
            bytes += bucket_usage_total_bytes(usage);
        }
        memcpy(after, list->next, sizeof after);
    } while (after[0] != '\0');
    add_gauge(page, "minio_cluster_bucket_total", "", buckets);
    add_gauge(page, "minio_cluster_usage_object_total", "", objects);
    add_gauge(page, "minio_cluster_usage_version_total", "", versions);
    add_gauge(page, "minio_cluster_usage_deletemarker_total", "", markers);
    add_gauge(page, "minio_cluster_usage_total_bytes", "", bytes);
}

/* --- health --- */

static void add_members(const struct callees *callees, const struct drive_totals *drives,
                        const struct page *page)
{
    uint32_t online = 0, offline = 0;
    for (uint32_t i = 0; i < callees->count; i++) {
        online += !node_id_is_gateway(callees->of[i].id) && !callees->of[i].is_offline;
        offline += callees->of[i].is_offline;
    }
    add_gauge(page, "minio_cluster_nodes_online_total", "", online);
    add_gauge(page, "minio_cluster_nodes_offline_total", "", offline);
    add_gauge(page, "minio_cluster_drive_online_total", "", drives->online);
    add_gauge(page, "minio_cluster_drive_offline_total", "", drives->offline);
    add_gauge(page, "minio_cluster_drive_total", "", drives->online + drives->offline);
    /* The names of older releases, whose alerts would otherwise never fire. */
    add_gauge(page, "minio_cluster_disk_online_total", "", drives->online);
    add_gauge(page, "minio_cluster_disk_offline_total", "", drives->offline);
    add_gauge(page, "minio_cluster_disk_total", "", drives->online + drives->offline);
}

/* Shale has no erasure sets. Alerts subtract a quorum from the online drives, so the quorums are
 * chosen to make that the number of further failures that are tolerated, or -1 during an outage. */
static void add_health(struct io *io, struct node *node, uint32_t online, const struct page *page)
{
    struct node_health health = health_recent(io, node_health_of(node));
    int32_t data = health.data.tolerates.drives, metadata = health.metadata.tolerates.drives;
    int32_t tolerated = data < metadata ? data : metadata;
    bool writes = node_ready(node) && !problems_stop(node_health_of(node), SERVICE_WRITES);
    uint64_t read_quorum = tolerated < 0 ? online + 1 : excess(online, (uint64_t)tolerated);
    uint64_t write_quorum =
        writes ? storage_policy(node_storage(node)).parity_floor + 1u : online + 1;
    if (write_quorum < read_quorum)
        write_quorum = read_quorum;
    bool is_healthy = writes && tolerated >= 0;
    add_gauge(page, "minio_cluster_health_status", "", is_healthy);
    add_gauge(page, "minio_cluster_write_quorum", "", write_quorum);
    add_gauge(page, "minio_cluster_health_erasure_set_status", SET_LABELS, is_healthy);
    add_gauge(page, "minio_cluster_health_erasure_set_online_drives", SET_LABELS, online);
    add_gauge(page, "minio_cluster_health_erasure_set_read_quorum", SET_LABELS, read_quorum);
    add_gauge(page, "minio_cluster_health_erasure_set_write_quorum", SET_LABELS, write_quorum);
}

/* --- traffic --- */

enum { REQUESTS, ERRORS, CLIENT_ERRORS, SERVER_ERRORS, RECEIVED, SENT, COUNTER_COUNT };
static const char *const COUNTERS[COUNTER_COUNT] = {
    [REQUESTS] = "minio_s3_requests_total",
    [ERRORS] = "minio_s3_requests_errors_total",
    [CLIENT_ERRORS] = "minio_s3_requests_4xx_errors_total",
    [SERVER_ERRORS] = "minio_s3_requests_5xx_errors_total",
    [RECEIVED] = "minio_s3_traffic_received_bytes",
    [SENT] = "minio_s3_traffic_sent_bytes",
};

/* MinIO's name for an operation is Amazon's in lower case, with these exceptions. */
static char *api_label(const char *operation)
{
    static const struct {
        const char *amazon, *minio;
    } renamed[] = {
        {"CreateBucket", "putbucket"},
        {"CreateMultipartUpload", "newmultipartupload"},
        {"DeleteBucketReplication", "deletebucketreplicationconfig"},
        {"DeleteObjects", "deletemultipleobjects"},
        {"GetBucketLifecycleConfiguration", "getbucketlifecycle"},
        {"GetBucketNotificationConfiguration", "getbucketnotification"},
        {"GetBucketReplication", "getbucketreplicationconfig"},
        {"GetObjectLockConfiguration", "getbucketobjectlockconfig"},
        {"ListObjects", "listobjectsv1"},
        {"ListParts", "listobjectparts"},
        {"PostObject", "postpolicybucket"},
        {"PutBucketLifecycleConfiguration", "putbucketlifecycle"},
        {"PutBucketNotificationConfiguration", "putbucketnotification"},
        {"PutBucketReplication", "putbucketreplicationconfig"},
        {"PutObjectLockConfiguration", "putbucketobjectlockconfig"},
        {"UploadPart", "putobjectpart"},
        {"UploadPartCopy", "copyobjectpart"},
    };
    for (size_t i = 0; i < sizeof renamed / sizeof renamed[0]; i++) {
        if (strcmp(operation, renamed[i].amazon) == 0)
            operation = renamed[i].minio;
    }
    AUTO_STRING name = mem_format("%s", operation);
    for (char *at = name; *at != '\0'; at++)
        *at = (char)(isalnum((uint8_t)*at) ? tolower((uint8_t)*at) : '_');
    return mem_format("api=\"%s\",", name);
}

static void add_host(void *context, const struct callee *callee, const struct load_list *list)
{
    struct bytes *samples = context;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct load *load = &list->rows[i].load;
        AUTO_STRING label = api_label(list->rows[i].name);
        const uint64_t values[] = {[REQUESTS] = load->requests,
                                   [ERRORS] = load->client_errors + load->server_errors,
                                   [CLIENT_ERRORS] = load->client_errors,
                                   [SERVER_ERRORS] = load->server_errors};
        for (size_t k = 0; k < sizeof values / sizeof values[0]; k++) {
            if (values[k] > 0)
                add_sample(&(struct page){&samples[k], callee->name}, COUNTERS[k], label,
                           values[k]);
        }
    }
    add_sample(&(struct page){&samples[RECEIVED], callee->name}, COUNTERS[RECEIVED], "",
               list->other.received_bytes);
    add_sample(&(struct page){&samples[SENT], callee->name}, COUNTERS[SENT], "",
               list->other.sent_bytes);
}

/* The format requires the samples of one metric to be adjacent. */
static void add_traffic(struct io *io, struct node *node, struct callees *callees,
                        struct bytes *out)
{
    struct bytes samples[COUNTER_COUNT];
    for (unsigned i = 0; i < COUNTER_COUNT; i++)
        samples[i] = (struct bytes){.max = out->max};
    node_traffic_operations(io, node, callees, add_host, samples);
    for (unsigned i = 0; i < COUNTER_COUNT; i++) {
        bytes_append_format(out, "# TYPE %s counter\n", COUNTERS[i]);
        bytes_append(out, bytes_slice(&samples[i]));
        out->overflow |= samples[i].overflow;
        bytes_deinit(&samples[i]);
    }
}

void minio_series_render(struct io *io, struct node *node, struct bytes *out)
{
    AUTO(callees) callees = callees_find(io, node);
    struct page page = {out, callees->of[0].name};
    struct drive_totals drives = count_drives(io, node);
    add_capacity(io, node_storage(node), &drives, &page);
    add_members(callees, &drives, &page);
    add_health(io, node, drives.online, &page);
    add_usage(io, node, &page);
    add_traffic(io, node, callees, out);
}
