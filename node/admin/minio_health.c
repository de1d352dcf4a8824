/* See minio_health.h. */
#include "minio_health.h"

#include "meta/voters.h"
#include "node/health.h"
#include "node/maintenance.h"
#include "runtime/watchdog.h"

enum probe { PROBE_NONE, PROBE_LIVE, PROBE_READY, PROBE_WRITE, PROBE_READ };

static enum probe probe_of(struct slice path)
{
    static const struct {
        const char *path;
        enum probe probe;
    } probes[] = {
        {"/minio/health/live", PROBE_LIVE},
        {"/minio/health/ready", PROBE_READY},
        {"/minio/health/cluster", PROBE_WRITE},
        {"/minio/health/cluster/read", PROBE_READ},
    };
    for (unsigned i = 0; i < sizeof probes / sizeof probes[0]; i++) {
        if (slice_equal_text(path, probes[i].path))
            return probes[i].probe;
    }
    return PROBE_NONE;
}

/* The query has it among its pairs. */
static bool has_pair(struct slice query, struct slice start)
{
    while (query.bytes > 0) {
        if (slice_starts_with(query, start))
            return true;
        query = slice_skip(query, slice_find(query, '&') + 1);
    }
    return false;
}

static bool is_signed(const struct exchange *exchange, struct slice query)
{
    return s3_head_find(&exchange->head, "Authorization") != NULL ||
           has_pair(query, SLICE_LITERAL("X-Amz-")) || has_pair(query, SLICE_LITERAL("X-Goog-")) ||
           has_pair(query, SLICE_LITERAL("Signature="));
}

struct root_status {
    struct meta_group *group;
    uint32_t voters; /* also known to a process without a replica */
    bool read_only;
};

static void read_root_status(struct io *io, void *argument)
{
    struct root_status *root = argument;
    struct meta_group_status status;
    struct meta_voters voters;
    meta_group_status(io, root->group, &status);
    meta_group_voters(root->group, &voters);
    root->voters = voters.current.count;
    root->read_only = status.read_only;
}

static unsigned judge(struct io *io, struct node *node, struct exchange *exchange, enum probe probe,
                      bool maintenance)
{
    if (probe == PROBE_LIVE) /* needs no node */
        return 200;
    if (io_has_stalled_reactor(io)) /* it may be the one that checks the readiness */
        return 503;
    struct root_status status = {.group = node_meta(node)};
    if (probe == PROBE_READY)
        return node_ready(node) ? 200 : 503;
    io_call(io, io_reactor(io, 0), read_root_status, &status);
    const char *name = probe == PROBE_WRITE ? "X-Minio-Write-Quorum" : "X-Minio-Read-Quorum";
    exchange_header_format(exchange, name, "%u", status.voters / 2 + 1);
    if (maintenance)
        return node_can_stop_self(io, node) ? 200 : 412;
    if (problems_stop(node_health_of(node), probe == PROBE_WRITE ? SERVICE_WRITES : SERVICE_READS))
        return 503;
    return node_ready(node) || (probe == PROBE_READ && status.read_only) ? 200 : 503;
}

bool minio_health_serve(struct io *io, struct node *node, struct exchange *exchange)
{
    size_t mark = slice_find(exchange->head.target, '?');
    struct slice query = slice_skip(exchange->head.target, mark + 1);
    enum probe probe = probe_of(slice_first(exchange->head.target, mark));
    bool reads = slice_equal_text(exchange->head.method, "GET") || exchange_is_head(exchange);
    /* An OPTIONS request is a health check unless it is a CORS preflight for a bucket "minio". */
    bool options = slice_equal_text(exchange->head.method, "OPTIONS") &&
                   s3_head_find(&exchange->head, "Access-Control-Request-Method") == NULL;
    if (probe == PROBE_NONE || !(reads || options) || is_signed(exchange, query))
        return false;
    if (options)
        exchange_header_text(exchange, "Allow", "GET, HEAD, OPTIONS");
    bool maintenance = has_pair(query, SLICE_LITERAL("maintenance=true"));
    unsigned status = judge(io, node, exchange, probe, maintenance);
    exchange_header_text(exchange, "Cache-Control", "no-store");
    (void)exchange_respond(io, exchange, status, slice_of(NULL, 0)); /* the client left */
    return true;
}
