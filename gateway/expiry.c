/* See gateway/expiry.h. This file decides when a pass runs, and stores its progress. */
#include "gateway/expiry.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "expiry_scan.h"
#include "meta/backup.h"
#include "meta/range_tasks.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "meta/site_fence.h"
#include "transition_pool.h"

#include <inttypes.h>

enum {
    PASSES_A_DAY = 24, /* at most */
    INTERVAL_MS_MIN = 1000,
    RETRY_MS_MAX = 60 * 1000,
    PAUSE_MS = 5,        /* between two pages: clients come first */
    CHECKPOINT_MS = 500, /* the work that a restart can lose */
    EXPIRING_RANGES_MAX = 8,
    CLOCK_WATCH_MS = 60 * 1000,
};

struct expiry {
    struct expiry_options options;
    struct bucket_names *names;
    struct transition_limits limits;
    /* By kind of work. A turn lasts for one page, so the ranges of a host advance side by side. */
    struct semaphore turns[RANGE_WORK_TRANSITION + 1];
};

struct expiry_task {
    struct range_task range;
    uint64_t due_ms; /* of the first pass, unless the range changes */

    struct transition_pool pool; /* of RANGE_WORK_TRANSITION */

    /* Of RANGE_WORK_UPLOADS. */
    uint64_t idle_since_ms;    /* of the running pass */
    uint64_t clock_offset_ms;  /* of the wall clock from the monotonic one, at the last step */
    uint64_t watched_since_ns; /* since then clients could send parts, and the clock was steady */
    uint64_t next_pass_ns;
};

/* What a task knows about one bucket. */
struct pass {
    struct expiry *expiry;
    const struct range_task *task;
    struct transition_pool *pool; /* NULL: it deletes */
    enum range_work work;
    const struct key_range *range;
    struct lifecycle *rules; /* NULL: the bucket has none */
    struct hash128 rules_hash;
    struct lifecycle_schedule schedule;
};

static void pass_deinit(struct pass *pass)
{
    lifecycle_free(pass->rules);
}

static uint64_t interval_ms(const struct expiry *expiry)
{
    return MAX(expiry->options.day_ms / PASSES_A_DAY, INTERVAL_MS_MIN);
}

/* --- the schedule of a bucket --- */

static enum err load_rules(struct io *io, struct pass *pass, uint64_t bucket_id)
{
    AUTO_VALUE(bytes) text = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = meta_bucket_config_find(io, pass->expiry->options.meta, bucket_id,
                                           BUCKET_CONFIG_LIFECYCLE, &text);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (lifecycle_load(bytes_slice(&text), &pass->rules) != S3_OK)
        return FAIL(ERR_CORRUPT, "cannot parse the stored lifecycle rules bucket_id=%" PRIu64,
                    bucket_id);
    pass->rules_hash = hash128_of(bytes_slice(&text));
    return OK;
}

static enum err store(struct io *io, struct pass *pass, enum schedule_action action)
{
    return meta_schedule_store(io, pass->expiry->options.meta, pass->task->group, pass->work,
                               action, &pass->schedule);
}

static bool has_these_rules(const struct pass *pass)
{
    return hash128_equal(&pass->schedule.rules_hash, &pass->rules_hash) &&
           pass->schedule.day_ms == pass->expiry->options.day_ms;
}

/* When a change since the last pass began can first have an effect. */
static uint64_t changes_due_ms(const struct pass *pass)
{
    const struct lifecycle_schedule *schedule = &pass->schedule;
    uint64_t since_ms = schedule->changed_ms;
    if (since_ms == SCHEDULE_NEVER)
        return SCHEDULE_NEVER;
    if (pass->work == RANGE_WORK_TRANSITION)
        return lifecycle_soonest_ms(pass->rules, LIFECYCLE_TRANSITION, since_ms, schedule->day_ms);
    return MIN(lifecycle_soonest_ms(pass->rules, LIFECYCLE_EXPIRE, since_ms, schedule->day_ms),
               lifecycle_soonest_ms(pass->rules, LIFECYCLE_ABORT, since_ms, schedule->day_ms));
}

static uint64_t next_pass_ms(const struct pass *pass, uint64_t now_ms)
{
    const struct lifecycle_schedule *schedule = &pass->schedule;
    if (schedule->stage != PASS_FINISHED || !has_these_rules(pass))
        return now_ms;
    uint64_t due_ms = MIN(schedule->due_ms, changes_due_ms(pass));
    if (schedule->finished_ms > now_ms + interval_ms(pass->expiry))
        return due_ms; /* a clock was wrong */
    return MAX(due_ms, schedule->finished_ms + interval_ms(pass->expiry));
}

/* A pass that was interrupted goes on also under new rules, or rules that change often would keep
 * it from the last keys. Another one then follows. */
static enum err begin_or_resume(struct io *io, struct pass *pass)
{
    struct lifecycle_schedule *schedule = &pass->schedule;
    if (!has_these_rules(pass))
        schedule->due_ms = 0;
    schedule->rules_hash = pass->rules_hash;
    schedule->day_ms = pass->expiry->options.day_ms;
    if (schedule->stage != PASS_FINISHED)
        return OK;
    schedule->stage = PASS_VERSIONS;
    schedule->cursor.key_bytes = 0;
    schedule->due_ms = schedule->changed_ms = SCHEDULE_NEVER;
    return store(io, pass, SCHEDULE_BEGIN);
}

/* --- a pass --- */

static enum err take_turn(struct io *io, struct pass *pass, struct scan *scan)
{
    struct semaphore *turns = &pass->expiry->turns[pass->work];
    TRY(semaphore_take(io, turns, 1, UINT64_MAX));
    enum err err = range_task_is_ours(pass->task) ? scan_page(io, scan) : ERR_NOT_LEADER;
    if (err == OK && scan_should_pause(scan))
        err = io_sleep_ms(io, PAUSE_MS);
    semaphore_give(io, turns, 1);
    return err;
}

/* If the pass ends here, another must follow for the versions that were on their way (I170). */
static enum err checkpoint(struct io *io, struct pass *pass, const struct scan *scan)
{
    uint64_t due_ms = pass->schedule.due_ms;
    pass->schedule.due_ms = scan_has_unmoved(scan) ? 0 : due_ms;
    enum err err = store(io, pass, SCHEDULE_ADVANCE);
    pass->schedule.due_ms = due_ms;
    return err;
}

static enum err scan_pages(struct io *io, struct pass *pass, const struct bucket *bucket)
{
    struct expiry *expiry = pass->expiry;
    struct scan_options options = {.meta = expiry->options.meta,
                                   .expiry = &expiry->options,
                                   .bucket = bucket,
                                   .rules = pass->rules,
                                   .schedule = &pass->schedule,
                                   .range = pass->range,
                                   .pool = pass->pool};
    AUTO(scan) scan = scan_new(&options);
    enum err err = OK;
    for (uint64_t stored_ns = io_now_ns(io); err == OK && pass->schedule.stage != PASS_FINISHED;) {
        if (io_now_ns(io) - stored_ns >= CHECKPOINT_MS * IO_NS_PER_MS) {
            TRY(checkpoint(io, pass, scan));
            stored_ns = io_now_ns(io);
        }
        err = take_turn(io, pass, scan);
    }
    if (scan_has_unmoved(scan))
        pass->schedule.due_ms = 0;
    return err;
}

/* ERR_LOCKED: a recovery awaits acceptance. It may have lost a legal hold, a tag or a change of the
 * rules, and a restore keeps the newest rules (I149), which may delete what it brings back. */
static enum err check_not_recovered(struct io *io, struct meta_client *meta)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, meta, &recovery));
    enum err err = recovery.holds ? OK : meta_restored_find(io, meta, &(struct meta_restored){0});
    return err == OK ? ERR_LOCKED : err == ERR_NOT_FOUND ? OK : err;
}

static enum err run_pass(struct io *io, struct pass *pass)
{
    struct expiry *expiry = pass->expiry;
    struct lifecycle_schedule *schedule = &pass->schedule;
    struct bucket bucket;
    TRY(check_not_recovered(io, expiry->options.meta));
    TRY(meta_bucket_of_id(io, expiry->options.meta, expiry->names, schedule->cursor.bucket_id,
                          &bucket));
    TRY(begin_or_resume(io, pass));
    enum err err = scan_pages(io, pass, &bucket);
    /* A version that cannot move for a long time must not keep passes from the earlier keys. */
    if (pass->work == RANGE_WORK_TRANSITION && (err == ERR_NO_SPACE || err == ERR_BUSY)) {
        schedule->stage = PASS_FINISHED;
        schedule->due_ms = 0;
    }
    if (schedule->stage != PASS_FINISHED)
        return err;
    schedule->finished_ms = io_wall_ms(io);
    TRY(store(io, pass, SCHEDULE_ADVANCE));
    return err;
}

/* Run the bucket's pass if it is due, and lower *due_ms to the time of the next one. */
static enum err visit_bucket(struct io *io, struct pass *pass, uint64_t bucket_id, uint64_t *due_ms)
{
    TRY(load_rules(io, pass, bucket_id));
    TRY(meta_schedule_find(io, pass->expiry->options.meta, pass->task->group, bucket_id, pass->work,
                           &pass->schedule));
    if (pass->rules == NULL || !scan_is_needed(pass->rules, pass->work, bucket_id, pass->range))
        return store(io, pass, SCHEDULE_REMOVE);
    if (next_pass_ms(pass, io_wall_ms(io)) <= io_wall_ms(io))
        TRY(run_pass(io, pass));
    *due_ms = MIN(*due_ms, next_pass_ms(pass, io_wall_ms(io)));
    return OK;
}

static enum err abort_idle_uploads(struct io *io, struct pass *pass, uint64_t bucket_id,
                                   uint64_t idle_since_ms)
{
    static const struct lifecycle no_rules;
    struct expiry *expiry = pass->expiry;
    struct bucket bucket;
    TRY(load_rules(io, pass, bucket_id));
    TRY(meta_bucket_of_id(io, expiry->options.meta, expiry->names, bucket_id, &bucket));
    pass->work = RANGE_WORK_EXPIRATION; /* whose turns it shares */
    pass->schedule = (struct lifecycle_schedule){.rules_hash = pass->rules_hash,
                                                 .day_ms = expiry->options.day_ms,
                                                 .stage = PASS_UPLOADS,
                                                 .cursor.bucket_id = bucket_id};
    struct scan_options options = {.meta = expiry->options.meta,
                                   .bucket = &bucket,
                                   .rules = pass->rules != NULL ? pass->rules : &no_rules,
                                   .schedule = &pass->schedule,
                                   .range = pass->range,
                                   .idle_since_ms = idle_since_ms};
    AUTO(scan) scan = scan_new(&options);
    while (pass->schedule.stage != PASS_FINISHED)
        TRY(take_turn(io, pass, scan));
    return OK;
}

/* --- the task of a range --- */

/* The rules, the bucket or the range have just changed. */
static bool is_outdated(enum err err)
{
    return err == ERR_STALE || err == ERR_MOVED || err == ERR_NOT_FOUND;
}

static enum err visit_buckets(struct io *io, struct expiry_task *own, enum range_work work)
{
    struct expiry *expiry = own->range.owner;
    AUTO_VALUE(range_buckets) buckets = {0};
    TRY(meta_range_buckets(io, expiry->options.meta, own->range.group, work, &buckets));
    enum err result = OK;
    for (uint32_t i = 0; i < buckets.count; i++) {
        AUTO_VALUE(pass)
        pass = {.expiry = expiry,
                .task = &own->range,
                .pool = work == RANGE_WORK_TRANSITION ? &own->pool : NULL,
                .work = work,
                .range = &buckets.range};
        enum err err = work == RANGE_WORK_UPLOADS
                           ? abort_idle_uploads(io, &pass, buckets.of[i].id, own->idle_since_ms)
                           : visit_bucket(io, &pass, buckets.of[i].id, &own->due_ms);
        if (err == ERR_CANCELED || err == ERR_LOCKED || err == ERR_MOVED ||
            !range_task_is_ours(&own->range))
            return err != OK ? err : ERR_NOT_LEADER;
        if (err != OK && !is_outdated(err))
            log_warn("lifecycle: cannot finish a bucket; the next pass continues bucket_id=%" PRIu64
                     " range=%" PRIu64 " cause=%s",
                     buckets.of[i].id, own->range.group, err_text(err));
        result = result == OK || (is_outdated(result) && err != OK) ? err : result;
    }
    return result;
}

/* While nothing is due and the range does not change, a step reads and sends nothing. */
static enum err step(struct io *io, struct task *task, enum range_work work)
{
    struct expiry_task *own = range_task_begin(task);
    uint64_t interval = interval_ms(own->range.owner);
    enum err err = OK;
    if (range_task_take_change(&own->range) || own->due_ms <= io_wall_ms(io)) {
        own->due_ms = SCHEDULE_NEVER;
        err = visit_buckets(io, own, work);
    }
    uint64_t now_ms = io_wall_ms(io);
    if (err != OK)
        own->due_ms = 0;
    bool passes = is_outdated(err) || meta_err_passes(err) || err == ERR_LOCKED;
    task->pause_ms = err == OK ? MIN(interval, MAX(own->due_ms, now_ms) - now_ms)
                     : passes  ? MIN(interval, RETRY_MS_MAX)
                               : interval;
    task->pause_ms = err == ERR_MOVED ? INTERVAL_MS_MIN : MAX(task->pause_ms, INTERVAL_MS_MIN);
    task->is_idle = err == ERR_LOCKED || !range_task_is_ours(&own->range);
    return is_outdated(err) ? OK : err;
}

static enum err expiration_step(struct io *io, struct task *task)
{
    return step(io, task, RANGE_WORK_EXPIRATION);
}

static enum err transition_step(struct io *io, struct task *task)
{
    struct expiry_task *own = task->state;
    struct expiry *expiry = own->range.owner;
    if (own->pool.limits == NULL)
        transition_pool_init(&own->pool, &expiry->options, &own->range, &expiry->limits);
    return step(io, task, RANGE_WORK_TRANSITION);
}

static void transition_finish(struct io *io, struct task *task)
{
    transition_pool_stop(io, &((struct expiry_task *)task->state)->pool);
}

static const struct task_type TASKS[] = {
    [RANGE_WORK_EXPIRATION] = TASK("lifecycle-expiration", expiration_step, INTERVAL_MS_MIN),
    [RANGE_WORK_TRANSITION] =
        TASK("lifecycle-transition", transition_step, INTERVAL_MS_MIN, .finish = transition_finish),
};

/* --- idle uploads --- */

enum err expiry_adopt_new_store(struct io *io, struct meta_client *meta)
{
    AUTO(bucket_page) buckets = NULL;
    TRY(meta_bucket_list(io, meta, slice_of(NULL, 0), slice_of(NULL, 0), 1, &buckets));
    return buckets->count > 0
               ? OK
               : meta_setting_put(io, meta, SETTING_IDLE_UPLOADS, 0, NULL, SLICE_LITERAL("\1"));
}

/* ERR_NOT_FOUND: nobody has asked for aborts. ERR_FENCED: clients cannot renew
 * their uploads. ERR_LOCKED: a recovery may have lost a rule or the latest parts. */
static enum err check_may_abort(struct io *io, const struct expiry_options *options)
{
    AUTO_VALUE(bytes) setting = {.max = META_SETTING_BYTES_MAX};
    AUTO_STRING cause = NULL;
    if (options->idle_upload_ms == 0 && options->idle_upload_interval_ms == 0)
        TRY(meta_setting_find(io, options->meta, SETTING_IDLE_UPLOADS, 0, &setting));
    TRY(meta_site_check_open(io, options->meta, &cause));
    return check_not_recovered(io, options->meta);
}

/* Uploads also look idle after an outage, and after a jump of the clock. So the task, which begins
 * when its host is ready and leads the range, first lets the limit pass on the monotonic clock, or
 * a day if that is less (I600). */
static enum err uploads_step(struct io *io, struct task *task)
{
    struct expiry_task *own = range_task_begin(task);
    const struct expiry_options *options = &((struct expiry *)own->range.owner)->options;
    uint64_t limit_ms = options->idle_upload_ms != 0 ? options->idle_upload_ms : options->day_ms;
    uint64_t grace_ms = MIN(limit_ms, EXPIRY_DAY_MS);
    uint64_t fraction_ms = MAX(grace_ms / PASSES_A_DAY, INTERVAL_MS_MIN);
    uint64_t interval =
        options->idle_upload_interval_ms != 0 ? options->idle_upload_interval_ms : fraction_ms;
    uint64_t now_ns = io_now_ns(io), now_ms = io_wall_ms(io);
    uint64_t offset_ms = now_ms - now_ns / IO_NS_PER_MS; /* it may wrap */
    uint64_t jump_ms = MIN(offset_ms - own->clock_offset_ms, own->clock_offset_ms - offset_ms);
    bool is_first = own->next_pass_ns == 0;
    if (is_first || jump_ms > fraction_ms)
        own->watched_since_ns = now_ns;
    own->clock_offset_ms = offset_ms;
    task->pause_ms = MIN(fraction_ms, CLOCK_WATCH_MS);
    if (now_ns < own->next_pass_ns)
        return task_skip(task);
    own->next_pass_ns = now_ns + interval * IO_NS_PER_MS;
    enum err err = is_first ? OK : check_may_abort(io, options);
    if (err != OK) {
        own->watched_since_ns = own->next_pass_ns; /* the obstacle may last until then */
        return task_idle(task);
    }
    if (now_ns >= own->watched_since_ns + grace_ms * IO_NS_PER_MS && now_ms > limit_ms) {
        own->idle_since_ms = now_ms - limit_ms;
        err = visit_buckets(io, own, RANGE_WORK_UPLOADS);
    }
    task->is_idle = !range_task_is_ours(&own->range);
    return is_outdated(err) ? OK : err;
}

static const struct task_type UPLOADS_TASK =
    TASK("lifecycle-uploads", uploads_step, INTERVAL_MS_MIN);

/* --- life cycle --- */

static bool may_run(void *owner)
{
    const struct expiry *expiry = owner;
    return expiry->options.may_run(expiry->options.context);
}

struct expiry *expiry_start(struct range_tasks *tasks, const struct expiry_options *options)
{
    struct expiry *expiry = mem_new(struct expiry);
    expiry->options = *options;
    expiry->names = bucket_names_new();
    transition_limits_init(&expiry->limits, options->gateway);
    for (enum range_work work = RANGE_WORK_EXPIRATION; work <= RANGE_WORK_TRANSITION; work++) {
        semaphore_init(&expiry->turns[work], EXPIRING_RANGES_MAX, UINT32_MAX);
        range_tasks_add(tasks, &(struct range_job){.work = work,
                                                   .type = &TASKS[work],
                                                   .state_bytes = sizeof(struct expiry_task),
                                                   .owner = expiry,
                                                   .may_run = may_run});
    }
    if (options->idle_upload_ms != EXPIRY_NEVER)
        range_tasks_add(tasks, &(struct range_job){.work = RANGE_WORK_UPLOADS,
                                                   .type = &UPLOADS_TASK,
                                                   .state_bytes = sizeof(struct expiry_task),
                                                   .owner = expiry,
                                                   .may_run = may_run});
    return expiry;
}

void expiry_free(struct expiry *expiry)
{
    if (expiry != NULL)
        bucket_names_free(expiry->names);
    mem_free(expiry);
}

/* --- previews --- */

enum err expiry_preview(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                        struct expiry_preview *preview)
{
    struct lifecycle_schedule schedule = {.day_ms = preview->day_ms, .stage = PASS_VERSIONS};
    AUTO(scan)
    scan = scan_new(&(struct scan_options){.meta = meta,
                                           .bucket = bucket,
                                           .rules = preview->rules,
                                           .schedule = &schedule,
                                           .preview = preview});
    while (schedule.stage != PASS_FINISHED && preview->entries < preview->entries_max &&
           io_now_ns(io) < preview->until_ns) {
        TRY(scan_page(io, scan));
        TRY(io_sleep_ms(io, PAUSE_MS));
    }
    preview->is_complete = schedule.stage == PASS_FINISHED && !scan_has_skipped(scan);
    return OK;
}
