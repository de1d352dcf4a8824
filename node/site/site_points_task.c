/* The task that lets recovery points expire and returns to one; see site_points.h. It goes on after
 * the pair has ended. */
#include "site_points.h"

#include "base/mem.h"
#include "site_cuts.h"
#include "site_removal.h"

enum {
    STEP_MS = 500,
    UNPAIRED_MS = 5000,
    PASS_MS = 30000,
    CATCH_UP_FACTOR = 2,
    /* This share of the period stays even if a fast clock has ended its points. */
    SHARES = 24,
};

struct keeper {
    uint64_t read_ns, pass_ns; /* of the last reading of the settings, and the last pass */
    uint64_t keep_s;           /* at that pass */
    bool has_more;
    struct restore_cursor cursor;
};

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

void points_advance(struct point_settings *settings, const struct point_facts *facts)
{
    uint64_t keep_ms = points_keep_ms(settings);
    if (settings->clock_ms == 0)
        settings->clock_ms = facts->now_ms;
    else if (settings->clock_ms < facts->now_ms)
        settings->clock_ms =
            least(facts->now_ms, settings->clock_ms + CATCH_UP_FACTOR * facts->elapsed_ms);
    uint64_t now_ms = least(facts->now_ms, settings->clock_ms);
    if (facts->oldest_ms == 0 || now_ms < keep_ms)
        return;
    uint64_t end_ms = facts->is_held ? 0 : now_ms - keep_ms;
    if (end_ms > facts->oldest_ms && end_ms > settings->oldest_ms)
        settings->oldest_ms = end_ms;
}

/* --- a pass --- */

struct pass {
    uint64_t ended_ms; /* what is older is dropped */
    struct point_list points;
    struct retained_usage held;
    bool has_more;
};

static void pass_deinit(struct pass *pass)
{
    point_list_deinit(&pass->points);
}

/* What has ended and cannot be dropped, such as a locked bucket, must not keep the rest. */
static enum err visit_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                             void *context)
{
    struct pass *pass = context;
    struct retained_usage usage = {0};
    bool has_more = false;
    TRY(site_held_by_bucket(io, run, bucket, &usage));
    bool is_due = usage.oldest_ms != 0 && usage.oldest_ms < pass->ended_ms;
    bool has_copies = !run->cuts.records || usage.oldest_ms <= run->cuts.copies_end_ms;
    usage.oldest_ms = is_due ? pass->ended_ms : usage.oldest_ms;
    retained_usage_add(&pass->held, &usage);
    if (is_due && has_copies)
        TRY(meta_retained_expire(io, run->site->options.meta, bucket->id, pass->ended_ms,
                                 &has_more));
    enum err err = bucket_is_hidden(bucket)
                       ? site_expire_bucket(io, run, bucket, &pass->points, pass->ended_ms)
                       : OK;
    pass->has_more |= has_more || err == ERR_NOT_EMPTY;
    return err == ERR_NOT_EMPTY || err == ERR_LOCKED ? OK : err;
}

/* A promoted site may lack the writes that made a change harmless, so its copies stay until the
 * other site is back or is given up. */
static enum err run_pass(struct site_run *run, struct keeper *keeper, struct point_settings before)
{
    const struct site_options *options = &run->site->options;
    struct io *io = run->io;
    struct point_settings after = before;
    AUTO_VALUE(pass)
    pass = {.ended_ms = least(before.oldest_ms, io_wall_ms(io) - points_keep_ms(&before) / SHARES)};
    bool is_held = run->own.is_forced || site_restore_stage(run, &before) != STAGE_NONE ||
                   !options->may_delete(options->context);
    enum err err = site_thin_points(run, least(before.clock_ms, io_wall_ms(io)),
                                    points_keep_ms(&before), is_held, &pass.points);
    if (err == OK)
        err = site_visit_all(run, visit_bucket, &pass);
    struct point_facts facts = {
        .now_ms = io_wall_ms(io),
        .elapsed_ms = keeper->pass_ns != 0 ? (io_now_ns(io) - keeper->pass_ns) / IO_NS_PER_MS : 0,
        .oldest_ms = pass.held.oldest_ms,
        .is_held = is_held};
    keeper->pass_ns = io_now_ns(io);
    keeper->keep_s = before.keep_s;
    if (keeper->has_more) /* the last decision has yet to be carried out */
        facts.oldest_ms = 0;
    points_advance(&after, &facts);
    keeper->has_more = pass.has_more || after.oldest_ms > before.oldest_ms;
    if (after.oldest_ms == 0 && (run->own.role == SITE_STANDBY || pass.held.oldest_ms != 0))
        after.oldest_ms = 1;
    after.held_bytes = pass.held.total.bytes;
    if (run->own.role == SITE_NONE && err == OK && !run->cuts.records && pass.held.oldest_ms == 0 &&
        !pass.held.has_skipped)
        after = (struct point_settings){.keep_s = before.keep_s};
    TRY(meta_point_settings_replace(io, run->meta, before, after));
    return err;
}

static enum err work(struct io *io, struct task *task, const struct point_settings *settings)
{
    struct keeper *keeper = task->state;
    AUTO(site_run) run = NULL;
    uint64_t pass_ms = least(PASS_MS, points_keep_ms(settings));
    bool is_due = keeper->has_more || keeper->pass_ns == 0 || keeper->keep_s != settings->keep_s ||
                  io_now_ns(io) >= keeper->pass_ns + pass_ms * IO_NS_PER_MS;
    if (!is_due && settings->restore_ms == 0 && settings->oldest_ms != 0)
        return task_skip(task);
    TRY(site_run_new(io, task->owner, &run));
    if (site_restore_stage(run, settings) == STAGE_NONE) {
        keeper->cursor = (struct restore_cursor){0};
        is_due |= settings->oldest_ms == 0 && run->own.role == SITE_STANDBY;
        return is_due ? run_pass(run, keeper, *settings) : task_skip(task);
    }
    TRY(site_restore_step(run, settings, &keeper->cursor));
    task->pause_ms = 1;
    return OK;
}

static enum err step(struct io *io, struct task *task)
{
    struct site *site = task->owner;
    struct keeper *keeper = task->state;
    struct point_settings settings;
    if (!site->options.is_coordinator(site->options.context)) {
        *keeper = (struct keeper){0};
        return task_idle(task);
    }
    task->is_idle = !site_is_active(site);
    if (task->is_idle && io_now_ns(io) < keeper->read_ns + UNPAIRED_MS * IO_NS_PER_MS)
        return task_skip(task);
    keeper->read_ns = io_now_ns(io);
    TRY(meta_point_settings_find(io, site->options.meta, &settings));
    if (task->is_idle && settings.clock_ms == 0)
        return task_idle(task);
    enum err err = work(io, task, &settings);
    return err == ERR_FENCED || err == ERR_PRECONDITION ? task_skip(task) : err;
}

static const struct task_type POINTS_TASK =
    TASK("recovery-points", step, STEP_MS, .delay_ms = STEP_MS);

enum err site_points_start(struct io *io, struct site *site)
{
    return task_start(io, &POINTS_TASK, site, mem_new(struct keeper));
}
