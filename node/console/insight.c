/* Figures for the console's pages that no other API has: traffic, and previews of lifecycle rules.
 */
#include "base/mem.h"
#include "console_request.h"
#include "gateway/expiry.h"
#include "node/traffic.h"
#include "s3/lifecycle.h"
#include "s3/policy_admin.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PREVIEW_ITEMS_MAX = 100,
    PREVIEW_ITEMS_BYTES_MAX = 24 << 10, /* of keys; JSON can need six bytes for each */
    PREVIEW_ENTRIES_MAX = 20000,
    PREVIEW_DAYS_MAX = 36500,
};
#define PREVIEW_NS_MAX (5 * IO_NS_PER_S)

/* --- traffic --- */

static json_t *describe_latency(const struct histogram_snapshot *latency)
{
    json_t *bounds = json_array();
    json_t *counts = json_array();
    for (unsigned i = 0; i <= HISTOGRAM_BOUNDS; i++) {
        if (i < HISTOGRAM_BOUNDS)
            (void)json_array_append_new(bounds, admin_json_number(histogram_bound_ns(i) / 1000));
        (void)json_array_append_new(counts, admin_json_number(latency->counts[i]));
    }
    return json_pack("{s:o, s:o, s:o}", "sum_us", admin_json_number(latency->sum_ns / 1000),
                     "bounds_us", bounds, "counts", counts);
}

static json_t *describe_host(const struct host_traffic *host, uint64_t now_ms)
{
    const struct traffic *traffic = &host->traffic;
    char id[2 * sizeof host->node_id + 1];
    (void)snprintf(id, sizeof id, "%016" PRIx64, host->node_id); /* it fits */
    return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "host", id, "now_ms",
                     admin_json_number(now_ms), "requests", admin_json_number(traffic->requests),
                     "client_errors", admin_json_number(traffic->client_errors), "server_errors",
                     admin_json_number(traffic->server_errors), "received_bytes",
                     admin_json_number(traffic->received_bytes), "sent_bytes",
                     admin_json_number(traffic->sent_bytes), "active",
                     admin_json_number(host->active), "latency",
                     describe_latency(&traffic->latency));
}

/* Hosts are not summed here: a sum would jump whenever one of them is missing or restarts. */
void console_show_traffic(struct io *io, struct console_request *request)
{
    struct access_question question = {.action = s3_admin_action_name(ADMIN_SERVER_INFO)};
    if (!console_require(io, request, &question))
        return;
    uint64_t now_ms = io_wall_ms(io);
    struct host_traffic *hosts = mem_alloc_array(NODE_TRAFFIC_HOSTS_MAX, sizeof *hosts);
    uint32_t count = node_traffic_collect(io, request->node, hosts);
    json_t *own = describe_host(&hosts[0], now_ms);
    json_t *others = json_array();
    for (uint32_t i = 1; i < count; i++)
        (void)json_array_append_new(others, describe_host(&hosts[i], now_ms));
    mem_free(hosts);
    (void)json_object_set_new(own, "others", others);
    admin_respond_json(io, request->exchange, 200, own);
}

/* --- lifecycle previews --- */

struct findings {
    uint64_t count, bytes;
    size_t key_bytes;
    json_t *items;
};

static void findings_deinit(struct findings *findings)
{
    json_decref(findings->items);
}

static const char *kind_text(enum expire_kind kind)
{
    switch (kind) {
    case EXPIRE_CURRENT:
        break;
    case EXPIRE_NONCURRENT:
        return "noncurrent";
    case EXPIRE_WITH_KEY:
        return "version";
    case EXPIRE_MARKER:
        return "marker";
    case EXPIRE_UPLOAD:
    case EXPIRE_IDLE_UPLOAD:
        return "upload";
    }
    return "current";
}

static void add_finding(void *context, enum expire_kind kind, const struct lifecycle_object *object)
{
    struct findings *findings = context;
    findings->count++;
    findings->bytes += object->bytes;
    findings->key_bytes += object->key.bytes;
    if (findings->count > PREVIEW_ITEMS_MAX || findings->key_bytes > PREVIEW_ITEMS_BYTES_MAX)
        return;
    (void)json_array_append_new(findings->items,
                                json_pack("{s:s, s:o, s:o, s:o}", "kind", kind_text(kind), "key",
                                          console_text_or_null(object->key), "bytes",
                                          admin_json_number(object->bytes), "modified_ms",
                                          admin_json_number(object->modified_ms)));
}

static bool parse_rules(struct io *io, const struct console_request *request, const char *document,
                        struct lifecycle **out_rules)
{
    AUTO_VALUE(s3_failure) failure = {0};
    enum s3_error error = strlen(document) > LIFECYCLE_BYTES_MAX
                              ? S3_MALFORMED_XML
                              : lifecycle_parse(slice_of_text(document), &failure, out_rules);
    return error == S3_OK || console_refuse(io, request, 400, "cannot read the rules: %.*s",
                                            SLICE_PRINT(s3_failure_message(&failure, error)));
}

static bool aborts_uploads(const struct lifecycle *rules)
{
    for (uint32_t i = 0; i < rules->rule_count; i++)
        if (rules->rules[i].enabled && rules->rules[i].upload_days > 0)
            return true;
    return false;
}

/* A preview lists keys, and its filters test tags, as a stored rule does. */
static bool may_preview(struct io *io, const struct console_request *request, struct slice bucket,
                        const struct lifecycle *rules)
{
    const char *const actions[] = {"s3:PutLifecycleConfiguration", "s3:ListBucketVersions",
                                   aborts_uploads(rules) ? "s3:ListBucketMultipartUploads" : NULL};
    for (size_t i = 0; i < sizeof actions / sizeof actions[0] && actions[i] != NULL; i++)
        if (!console_require(io, request,
                             &(struct access_question){.action = actions[i], .bucket = bucket}))
            return false;
    return true;
}

static enum err run_preview(struct io *io, struct meta_client *meta, struct slice name,
                            struct expiry_preview *preview)
{
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, name, &bucket));
    return expiry_preview(io, meta, &bucket, preview);
}

void console_preview_lifecycle(struct io *io, struct console_request *request)
{
    AUTO(lifecycle) rules = NULL;
    const char *bucket = NULL;
    const char *document = NULL;
    json_int_t days = 0;
    if (!console_unpack(io, request, request->body, "{s:s, s:s, s?I}", "bucket", &bucket, "rules",
                        &document, "days_ahead", &days))
        return;
    if (days < 0 || days > PREVIEW_DAYS_MAX || bucket[0] == '\0') {
        (void)console_refuse(io, request, 400,
                             "cannot preview the rules: name a bucket, and 0 to %d days ahead",
                             PREVIEW_DAYS_MAX);
        return;
    }
    if (!parse_rules(io, request, document, &rules) ||
        !may_preview(io, request, slice_of_text(bucket), rules))
        return;
    AUTO_VALUE(findings) findings = {.items = json_array()};
    uint64_t day_ms = request->console->options.day_ms;
    struct expiry_preview preview = {
        .rules = rules,
        .day_ms = day_ms != 0 ? day_ms : EXPIRY_DAY_MS,
        .entries_max = PREVIEW_ENTRIES_MAX,
        .until_ns = io_now_ns(io) + PREVIEW_NS_MAX,
        .found = add_finding,
        .context = &findings,
    };
    preview.at_ms = io_wall_ms(io) + (uint64_t)days * preview.day_ms;
    io_set_urgent(io, false);
    uint64_t former_ns = io_set_deadline(io, preview.until_ns + PREVIEW_NS_MAX);
    enum err err =
        run_preview(io, node_meta_client(request->node), slice_of_text(bucket), &preview);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == OK)
        admin_respond_json(
            io, request->exchange, 200,
            json_pack("{s:o, s:b, s:o, s:o, s:O}", "scanned", admin_json_number(preview.entries),
                      "complete", preview.is_complete, "count", admin_json_number(findings.count),
                      "bytes", admin_json_number(findings.bytes), "items", findings.items));
    else if (err == ERR_NOT_FOUND)
        (void)console_refuse(io, request, 404, "cannot preview the rules: no such bucket");
    else
        (void)console_refuse_unavailable(io, request);
}
