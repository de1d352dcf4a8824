/* See backup_schedule.h. */
#include "backup_schedule.h"

enum {
    RETRY_MS_MIN = 2000,
    RETRY_DOUBLINGS_MAX = 9, /* about 17 minutes */
    EARLY_GAP_MS_MIN = 10 * 1000,
    EARLY_GAP_FACTOR = 4, /* times the duration of the last backup */
    OVERDUE_GRACE_MS = 10 * 1000,
    CLOCK_SKEW_MS_MAX = 5 * 60 * 1000,
};

/* A time far in the future means that the clock was set back. It must not stop the backups. */
static bool has_passed(const struct backup_view *view, uint64_t since_ms, uint64_t duration_ms)
{
    return view->now_ms >= since_ms + duration_ms || since_ms > view->now_ms + CLOCK_SKEW_MS_MAX;
}

static bool has_backup(const struct backup_view *view)
{
    return view->status.last.name[0] != '\0';
}

static uint64_t interval_ms(const struct backup_view *view)
{
    return view->config.interval_s * UINT64_C(1000);
}

bool backup_is_running(const struct backup_view *view)
{
    const struct backup_run *run = &view->status.run;
    return run->id != 0 && !has_passed(view, run->renewed_ms, BACKUP_RUN_LEASE_MS);
}

bool backup_is_protected(const struct backup_view *view)
{
    return has_backup(view) && view->holds.enabled &&
           view->status.last.index >= view->holds.released_through;
}

bool backup_is_lost(const struct backup_view *view)
{
    return !has_backup(view) && view->status.last.finished_ms != 0;
}

static bool may_retry(const struct backup_view *view)
{
    const struct backup_failure *failure = &view->status.failure;
    uint32_t doublings = failure->count - 1;
    uint64_t wait_ms = (uint64_t)RETRY_MS_MIN
                       << (doublings < RETRY_DOUBLINGS_MAX ? doublings : RETRY_DOUBLINGS_MAX);
    if (view->config.interval_s != 0 && wait_ms > interval_ms(view))
        wait_ms = interval_ms(view);
    return has_passed(view, failure->time_ms, wait_ms);
}

/* Completing a backup releases the held blocks, and saves changed keys (I116). The gap lets one
 * backup cover a series of changes. */
static bool is_due_early(const struct backup_view *view, enum backup_space space)
{
    const struct backup_success *last = &view->status.last;
    uint64_t took_ms =
        last->finished_ms > last->created_ms ? last->finished_ms - last->created_ms : 0;
    bool frees_space = space != BACKUP_SPACE_AMPLE && view->holds.blocks > 0 && !view->releasing;
    return (frees_space || view->key_change_index > last->index) &&
           has_passed(view, last->finished_ms, EARLY_GAP_MS_MIN + EARLY_GAP_FACTOR * took_ms);
}

bool backup_is_due(const struct backup_view *view, enum backup_space space)
{
    const struct backup_status *status = &view->status;
    if (view->config.id == 0)
        return false;
    if (status->requested > status->served)
        return true;
    if (status->failure.count > 0)
        return may_retry(view);
    return status->run.id != 0 /* it was interrupted */ || !backup_is_protected(view) ||
           is_due_early(view, space) ||
           (view->config.interval_s != 0 &&
            has_passed(view, status->last.created_ms, interval_ms(view)));
}

bool backup_must_give_up_holds(const struct backup_view *view, enum backup_space space)
{
    return space == BACKUP_SPACE_NONE && view->status.failure.count > 0 && view->holds.blocks > 0 &&
           !view->releasing;
}

bool backup_is_overdue(const struct backup_view *view)
{
    uint64_t since_ms = has_backup(view) ? view->status.last.finished_ms : view->config.since_ms;
    return view->config.interval_s != 0 &&
           view->now_ms >= since_ms + 2 * interval_ms(view) + OVERDUE_GRACE_MS;
}

const char *backup_problem(const struct backup_view *view)
{
    if (view->newer_catalog_host != 0)
        return "a host has a newer catalog than the restore used: see `shale admin backup`";
    if (backup_is_lost(view))
        return "the last metadata backup is missing or damaged: see `shale admin backup`";
    if (has_backup(view) && !backup_is_protected(view) && !backup_is_running(view))
        return "deleted objects of the last metadata backup are no longer kept: see `shale admin "
               "backup`";
    if (view->status.failure.count > 0)
        return "the last metadata backup failed: see `shale admin backup`";
    /* The first backup after a restore is overdue from the start. */
    if (backup_is_overdue(view) && !(view->restored && !has_backup(view)))
        return "the metadata backup is overdue: see `shale admin backup`";
    if (view->status.failure.cause[0] != '\0')
        return "old metadata backups cannot be removed: see `shale admin backup`";
    return NULL;
}
