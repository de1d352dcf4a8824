/* See operator.h. */
#include "operator.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/replication_setup.h"
#include "oracle.h"
#include "rename_round.h"
#include "run.h"
#include "s3_calls.h"
#include "site.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    POLL_MS = 500,
    DRAIN_MS_MAX = 400 * 1000, /* more than the longest pause before a failed change is retried */
};

static enum err add_link(struct io *io, struct host *host, void *error)
{
    const struct plan *plan = &host->site->run->plan;
    AUTO_STRING url = mem_format("%s://%s/" BUCKET, plan->encrypts ? "https" : "http",
                                 site_peer(host->site)->name);
    struct link_request request = {
        .bucket = SLICE_LITERAL(BUCKET),
        .url = url,
        .settings = {.access_key = sim_access_key, .secret_key = sim_secret_key},
        .has_deletions = plan->has_deletions};
    struct link_outcome outcome;
    return replication_add(io, node_gateway(host->node), &request, &outcome, error);
}

static enum err resync(struct io *io, struct host *host, void *error)
{
    struct gateway *gateway = node_gateway(host->node);
    if (host->site->run->plan.is_pair)
        TRY(replication_resync(io, gateway, SLICE_LITERAL(FILES_BUCKET), NULL, error));
    return replication_resync(io, gateway, SLICE_LITERAL(BUCKET), NULL, error);
}

static enum err remove_link(struct io *io, struct host *host, void *error)
{
    return replication_remove(io, node_gateway(host->node), SLICE_LITERAL(BUCKET), NULL, error);
}

static void insist(struct io *io, struct sim_site *site, host_fn *command, const char *name)
{
    uint64_t until_ms = run_now_ms(site->run) + PATIENCE_MS;
    log_info("operator: replication %s at %s", name, site->name);
    for (;; run_sleep(io, POLL_MS)) {
        AUTO_VALUE(bytes) error = {.max = REPLICATION_ERROR_BYTES_MAX};
        if (host_call(io, site_ready_host(site), command, &error) == OK)
            return;
        if (run_now_ms(site->run) > until_ms)
            run_fail(site->run, "replication %s keeps failing at %s: %.*s", name, site->name,
                     SLICE_PRINT(bytes_slice(&error)));
    }
}

void operator_link(struct io *io, struct sim_site *site)
{
    insist(io, site, add_link, "add");
}

void operator_resync(struct io *io, struct sim_site *site)
{
    insist(io, site, resync, "resync");
}

enum err operator_unlink(struct io *io, struct sim_site *site)
{
    AUTO_VALUE(bytes) error = {.max = REPLICATION_ERROR_BYTES_MAX};
    log_info("operator: replication remove at %s", site->name);
    return host_call(io, site_ready_host(site), remove_link, &error);
}

struct link_query {
    const char *bucket;
    struct link_status status;
};

static enum err read_status(struct io *io, struct host *host, void *argument)
{
    struct link_query *query = argument;
    struct meta_client *meta = node_meta_client(host->node);
    struct site *site = node_site(host->node);
    struct link_status statuses[REPLICATION_LINKS_MAX];
    AUTO(replication_draft) draft = NULL;
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, slice_of_text(query->bucket), &bucket));
    TRY(replication_draft_load(io, meta, bucket.id, &draft));
    if (draft->config.link_count == 0)
        return ERR_NOT_FOUND;
    TRY(meta_replication_status(io, meta, bucket.id, &draft->config, statuses));
    uint64_t ms_max = UINT64_MAX; /* as in GET /replication */
    if (draft->config.links[0].is_site && !statuses[0].is_drained)
        TRY(site_link_time_max(io, site, &ms_max));
    query->status = statuses[0];
    if (query->status.up_to_ms > ms_max)
        query->status.up_to_ms = ms_max;
    return OK;
}

enum err operator_status(struct io *io, struct sim_site *site, struct link_status *out_status)
{
    struct link_query query = {.bucket = BUCKET};
    TRY(host_call(io, site_ready_host(site), read_status, &query));
    *out_status = query.status;
    return OK;
}

static enum err read_failure(struct io *io, struct host *host, void *argument)
{
    struct link_query *query = argument;
    struct link_report *report = &query->status.sum;
    struct meta_client *meta = node_meta_client(host->node);
    AUTO(replication_page) page = NULL;
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, slice_of_text(query->bucket), &bucket));
    TRY(meta_replication_failures(io, meta, bucket.id, report->id, 1, &page));
    if (page->count > 0)
        snprintf(report->error, sizeof report->error, "%.*s", SLICE_PRINT(page->items[0].reason));
    return OK;
}

static bool is_drained(struct io *io, struct sim_site *site, const char *bucket, uint64_t begun_ms,
                       const char *violation)
{
    struct link_query query = {.bucket = bucket};
    const struct link_status *status = &query.status;
    uint64_t waited_ms = run_now_ms(site->run) - begun_ms;
    uint64_t wall_ms = site_wall_ms(io, site) - waited_ms;
    if (!site_sends(site) ||
        (host_call(io, site_ready_host(site), read_status, &query) == OK &&
         (strcmp(bucket, BUCKET) != 0 ||
          oracle_check_up_to(io, site, status->up_to_ms, "P4: the reported time has passed")) &&
         status->is_drained && status->up_to_ms >= wall_ms))
        return true;
    if (waited_ms <= DRAIN_MS_MAX)
        return false;
    (void)host_call(io, site_ready_host(site), read_failure, &query); /* for the message */
    run_fail(site->run,
             "%s site=%s bucket=%s copying=%d skipped=%d pending=%" PRIu64 " failed=%" PRIu64
             " error=%s",
             violation, site->name, bucket, status->sum.is_copying, status->has_skipped,
             status->sum.backlog.versions, status->sum.backlog.failed, status->sum.error);
}

/* A site can queue what it has just received, so the first is asked again. */
void operator_wait_until_drained(struct io *io, struct run *run, const char *violation)
{
    uint64_t begun_ms = run_now_ms(run);
    for (unsigned drained = 0; drained < 2 * SITES;) {
        struct sim_site *site = &run->sites[drained % SITES];
        if (is_drained(io, site, BUCKET, begun_ms, violation) &&
            (!run->plan.is_pair || is_drained(io, site, FILES_BUCKET, begun_ms, violation))) {
            drained++;
        } else {
            drained = 0;
            run_sleep(io, POLL_MS);
        }
    }
}
