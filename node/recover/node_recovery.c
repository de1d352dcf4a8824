/* See node_recovery.h. */
#include "node_recovery.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/range_recovery.h"
#include "meta/recovery.h"
#include "runtime/task.h"

#include <inttypes.h>

enum { REFRESH_MS = 2000, LEADER_MS = 100 };

struct node_recovery {
    const struct node_fence *fence;
    struct storage *storage;
    struct meta_group *group;
    struct meta_client *meta;
    bool may_collect;
    bool holds;
    bool has_reported, has_reinstalled;
    uint64_t reported_count; /* meta_group_superseded_count at the last report */
    struct gauge *hold, *diverged, *conflict;
};

static enum err report(struct io *io, struct node_recovery *recovery)
{
    uint64_t superseded_count = meta_group_superseded_count(recovery->group);
    if (recovery->has_reported && superseded_count == recovery->reported_count)
        return OK;
    AUTO_FREE struct drive_status *drives = mem_alloc_array(STORAGE_DRIVES_MAX, sizeof *drives);
    uint32_t count = storage_drives(io, recovery->storage, drives, STORAGE_DRIVES_MAX);
    uint64_t host = storage_identity_of(recovery->storage)->node_id;
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        AUTO_STRING path = mem_format("%s/meta", drives[i].directory);
        if (storage_drive_is_here(io, recovery->storage, &drives[i].id))
            err = meta_recovery_report(io, recovery->meta, path, host);
    }
    TRY(err);
    recovery->has_reported = true;
    recovery->reported_count = superseded_count;
    return OK;
}

static enum err refresh(struct io *io, struct node_recovery *recovery)
{
    struct meta_recovery record;
    TRY(meta_recovery_find(io, recovery->meta, &record));
    uint32_t diverged = 0;
    for (uint32_t i = 0; i < record.set_aside_count; i++)
        diverged += !record.set_aside[i].accepted;
    gauge_set(recovery->hold, record.holds);
    gauge_set(recovery->diverged, diverged);
    if (record.holds && !recovery->holds)
        log_warn("node: the space of data written before the recovery is not reclaimed until you "
                 "run `shale admin recovery accept` incarnation=%" PRIu64,
                 record.incarnation);
    bool lifted = recovery->holds && !record.holds;
    recovery->holds = record.holds;
    if (lifted && recovery->may_collect) {
        log_info("node: the recovery was accepted; reclaiming the space that was held");
        (void)storage_collect(io, recovery->storage); /* or the next regular pass does it */
    }
    return OK;
}

static enum err adopt_ranges(struct io *io, struct node_recovery *recovery)
{
    struct range_adoption adoption = {.host = storage_identity_of(recovery->storage)->node_id,
                                      .has_met = node_fence_has_met,
                                      .context = recovery->fence};
    enum err err = meta_ranges_adopt(io, recovery->meta, recovery->group, &adoption);
    while (meta_err_passes(err) && io_sleep_ms(io, LEADER_MS) == OK)
        err = meta_ranges_adopt(io, recovery->meta, recovery->group, &adoption);
    return io_canceled(io) ? ERR_CANCELED : err;
}

/* Until this is done, a key range may have other settings for a bucket than the root. */
static enum err reinstall(struct io *io, struct node_recovery *recovery)
{
    if (!recovery->has_reinstalled)
        TRY(meta_ranges_reinstall(io, recovery->meta));
    recovery->has_reinstalled = true;
    return OK;
}

/* Each part runs even if another fails. */
static enum err look(struct io *io, struct task *task)
{
    struct node_recovery *recovery = task->owner;
    bool was_recovered = meta_group_incarnation(recovery->group)->number > 0;
    enum err errs[3] = {OK};
    if (was_recovered) {
        gauge_set(recovery->conflict, io_now_ns(io) < recovery->fence->conflict_until_ns);
        errs[0] = report(io, recovery);
        errs[1] = reinstall(io, recovery);
    }
    if (was_recovered || meta_group_has_ranges(recovery->group))
        errs[2] = refresh(io, recovery);
    TRY(meta_ranges_reconcile(io, recovery->meta, recovery->group));
    return errs[0] != OK ? errs[0] : errs[1] != OK ? errs[1] : errs[2];
}

/* A task of its own, because it counts whole buckets. */
static enum err settle(struct io *io, struct task *task)
{
    struct node_recovery *recovery = task->owner;
    return meta_ranges_settle(io, recovery->meta, recovery->group);
}

static const struct task_type LOOK_TASK = TASK("recovery", look, REFRESH_MS);
static const struct task_type SETTLE_TASK =
    TASK("recovery-settle", settle, REFRESH_MS, .delay_ms = REFRESH_MS);

static enum err start_tasks(struct io *io, struct node_recovery *recovery)
{
    TRY(task_start(io, &SETTLE_TASK, recovery, NULL));
    return task_start(io, &LOOK_TASK, recovery, NULL);
}

static void register_metrics(struct node_recovery *recovery, struct metrics *metrics,
                             uint64_t incarnation)
{
    gauge_set(metrics_gauge(metrics, "shale_meta_incarnation", NULL,
                            "Number of forced metadata recoveries."),
              (int64_t)incarnation);
    recovery->hold = metrics_gauge(metrics, "shale_recovery_hold", NULL,
                                   "1 while data from before a recovery is not reclaimed.");
    recovery->diverged =
        metrics_gauge(metrics, "shale_recovery_diverged_replicas", NULL,
                      "Superseded replicas with changes whose loss has not been accepted.");
    recovery->conflict =
        metrics_gauge(metrics, "shale_recovery_conflict", NULL,
                      "1 while an independently recovered host is being rejected.");
}

enum err node_recovery_start(struct io *io, const struct node_fence *fence,
                             struct meta_client *meta, struct metrics *metrics,
                             struct node_recovery **out_recovery)
{
    struct node_recovery *recovery = mem_new(struct node_recovery);
    *recovery = (struct node_recovery){
        .fence = fence, .storage = fence->storage, .group = fence->group, .meta = meta};
    *out_recovery = recovery;
    uint64_t incarnation = meta_group_incarnation(recovery->group)->number;
    register_metrics(recovery, metrics, incarnation);
    if (incarnation == 0)
        return start_tasks(io, recovery);
    TRY(adopt_ranges(io, recovery));
    enum err err = report(io, recovery);
    while (meta_err_passes(err) && io_sleep_ms(io, LEADER_MS) == OK)
        err = report(io, recovery);
    (void)reinstall(io, recovery); /* the worker tries again */
    if (io_canceled(io))
        return ERR_CANCELED;
    if (err != OK)
        log_warn("node: cannot report superseded replicas yet cause=%s", err_text(err));
    return start_tasks(io, recovery);
}

void node_recovery_allow_collection(struct node_recovery *recovery)
{
    recovery->may_collect = true;
}

bool node_recovery_holds(const struct node_recovery *recovery)
{
    return recovery != NULL && recovery->holds;
}

void node_recovery_stop(struct io *io, struct node_recovery *recovery)
{
    task_stop(io, NULL, recovery);
    mem_free(recovery);
}
