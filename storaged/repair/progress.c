/* See progress.h. */
#include "progress.h"

#include "base/mem.h"
#include "jobs.h"
#include "peer.h"
#include "rebalance_settings.h"
#include "repair.h"
#include "runtime/deadline.h"
#include "volumes.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { STALLED_FAILURES = 3 }; /* attempts in a row that wrote nothing */

/* The coordinator rests between rounds, for seconds if there are very many volumes. */
static uint64_t patience_ns(bool fresh)
{
    return (fresh ? 12 : 2) * IO_NS_PER_S;
}

const char *rebalance_state_name(enum rebalance_state state)
{
    static const char *const names[] = {"idle", "running", "waiting", "paused", "blocked"};
    return names[state];
}

/* --- composing a status --- */

static void explain_stall(const struct job_progress *job, char out[BACKLOG_TEXT_BYTES])
{
    bool unreadable = job->err == ERR_FENCED || job->err == ERR_CORRUPT;
    (void)snprintf(out, BACKLOG_TEXT_BYTES, "cannot move placement group %" PRIu64 ": %s; %s",
                   job->volume, unreadable ? "some blocks are unreadable" : err_text(job->err),
                   unreadable
                       ? "attach any missing or replaced drives (a replaced host needs a new "
                         "address); if none is left, delete the objects that `shale admin "
                         "unreadable` lists and the snapshots that keep them"
                       : "check the log of the host that runs the job"); /* it fits */
}

/* True if one of the jobs is making progress. */
static bool add_jobs(struct io *io, struct storage *storage, struct rebalance_status *status)
{
    AUTO(volume_list) rows = volumes_list(storage, VOLUMES_JOBS);
    bool active = false;
    for (uint32_t i = 0; i < rows->count; i++) {
        struct job_progress job = jobs_progress(io, storage, &rows->entries[i]->volume);
        /* Its worker's report may predate the change of the setting. */
        if (job.state == JOB_PAUSED && !status->settings.paused)
            job.state = JOB_QUEUED;
        if (job.failures >= STALLED_FAILURES && status->backlog.blocked[0] == '\0')
            explain_stall(&job, status->backlog.blocked);
        if (job.failures < STALLED_FAILURES && job.state != JOB_PAUSED)
            active = true;
        if (status->job_count < REBALANCE_JOBS_MAX)
            status->jobs[status->job_count++] = job;
    }
    return active;
}

static enum rebalance_state state_of(const struct rebalance_status *status, bool active)
{
    const struct storage_backlog *backlog = &status->backlog;
    if (backlog->settled)
        return REBALANCE_IDLE;
    if (status->settings.paused && backlog->remaining[WORK_REBUILD].volumes == 0)
        return REBALANCE_PAUSED;
    if (active)
        return REBALANCE_RUNNING;
    if (backlog->blocked[0] != '\0')
        return REBALANCE_BLOCKED;
    return backlog->wait_s > 0 ? REBALANCE_WAITING : REBALANCE_RUNNING;
}

/* From its backlog; the rest is zero. */
static void complete(struct io *io, struct storage *storage, struct rebalance_status *status)
{
    status->settings = storage->repair->settings;
    bool active = !status->backlog.settled && add_jobs(io, storage, status);
    for (unsigned reason = 0; reason < WORK_REASONS; reason++)
        status->bytes_left += status->backlog.remaining[reason].bytes;
    status->state = state_of(status, active);
    if (status->state != REBALANCE_RUNNING)
        return;
    status->bytes_per_s = jobs_rate(storage);
    /* The average lags behind a limit that was just set. */
    uint64_t rate = status->bytes_per_s;
    uint64_t limit = status->settings.limit_bytes_per_s;
    if (limit != 0 && limit < rate && status->backlog.remaining[WORK_REBUILD].volumes == 0)
        rate = limit;
    if (rate > 0)
        status->seconds_left = status->bytes_left / rate + 1;
}

static enum err read_here(struct io *io, struct storage *storage, bool fresh,
                          struct rebalance_status *status)
{
    TRY(rebalance_settings_load(io, storage));
    if (!storage_backlog(storage, &status->backlog) || (fresh && status->backlog.settled))
        TRY(storage_backlog_refresh(io, storage, &status->backlog));
    complete(io, storage, status);
    return OK;
}

static enum err status_here(struct io *io, struct storage *storage, bool fresh,
                            struct rebalance_status *out)
{
    if (!storage_is_steward(storage) || storage->reads_only)
        return ERR_NOT_LEADER;
    memset(out, 0, sizeof *out);
    SCOPED_DETACHED_TIMEOUT(io, patience_ns(fresh));
    return read_here(io, storage, fresh, out);
}

/* --- asking for it --- */

enum err progress_encode(struct io *io, struct storage *storage, bool fresh, struct bytes *out)
{
    struct rebalance_status *status = mem_new(struct rebalance_status);
    struct codec codec = codec_writer(out);
    enum err err = status_here(io, storage, fresh, status);
    if (err == OK)
        rebalance_status_walk(&codec, status);
    mem_free(status);
    TRY(err);
    return codec_finish(&codec, "rebalance status");
}

enum err rebalance_status(struct io *io, struct storage *storage, bool fresh,
                          struct rebalance_status *out)
{
    assert(io == storage->home);
    if (storage_is_steward(storage))
        return status_here(io, storage, fresh, out);
    uint64_t coordinator = storage->peers.steward(storage->peers.context);
    if (coordinator == 0 || coordinator == storage->identity.node_id)
        return ERR_NOT_LEADER;
    uint8_t head = fresh;
    struct rpc_request request = {
        .kind = WIRE_REBALANCE_STATUS, .class = RPC_CONSENSUS, .head = slice_of(&head, 1)};
    AUTO_VALUE(rpc_answer) answer = {0};
    TRY(WITH_DETACHED_TIMEOUT(io, patience_ns(fresh) + IO_NS_PER_S,
                              peer_ask(io, storage, coordinator, &request, &answer)));
    /* The response lacks the repair share. */
    TRY(WITH_DETACHED_TIMEOUT(io, patience_ns(false),
                              rebalance_settings_read(io, storage->meta, &out->settings)));
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    rebalance_status_walk(&codec, out);
    return codec_finish(&codec, "rebalance status of the coordinator");
}

/* --- metrics --- */

void progress_gauges_init(struct progress_gauges *gauges, struct metrics *metrics)
{
    for (unsigned reason = 0; reason < WORK_REASONS; reason++) {
        AUTO_STRING labels = mem_format("reason=\"%s\"", work_reason_text(reason));
        gauges->remaining[reason] =
            metrics_gauge(metrics, "shale_rebalance_remaining_bytes", labels,
                          "Bytes of shards that jobs have to write, by reason.");
    }
    gauges->jobs = metrics_gauge(metrics, "shale_rebalance_jobs", NULL, "Jobs in the cluster.");
    gauges->blocked = metrics_gauge(metrics, "shale_rebalance_blocked", NULL,
                                    "1 while some data cannot be moved.");
    gauges->paused =
        metrics_gauge(metrics, "shale_rebalance_paused", NULL, "1 while rebalancing is paused.");
    gauges->limit = metrics_gauge(metrics, "shale_rebalance_limit_bytes_per_second", NULL,
                                  "The rate limit of rebalancing; 0 if there is none.");
    gauges->seconds_left = metrics_gauge(metrics, "shale_rebalance_remaining_seconds", NULL,
                                         "Estimated time until rebalancing ends; 0 if unknown.");
}

void progress_show(struct io *io, struct storage *storage)
{
    const struct progress_gauges *gauges = &storage->repair->gauges;
    AUTO_FREE struct rebalance_status *status = mem_new(struct rebalance_status);
    if (storage_backlog(storage, &status->backlog))
        complete(io, storage, status);
    for (unsigned reason = 0; reason < WORK_REASONS; reason++)
        gauge_set(gauges->remaining[reason], (int64_t)status->backlog.remaining[reason].bytes);
    gauge_set(gauges->jobs, status->backlog.jobs);
    gauge_set(gauges->blocked,
              status->backlog.blocked[0] != '\0' && status->state != REBALANCE_PAUSED);
    gauge_set(gauges->paused, status->settings.paused);
    gauge_set(gauges->limit, (int64_t)status->settings.limit_bytes_per_s);
    gauge_set(gauges->seconds_left, (int64_t)status->seconds_left);
}
