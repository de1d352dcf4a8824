/* See worker.h. */
#include "worker.h"

#include "base/log.h"
#include "base/mem.h"
#include "job_news.h"
#include "jobs.h"
#include "move.h"
#include "placement.h"
#include "rebalance_settings.h"
#include "reencode.h"
#include "repair.h"
#include "runtime/task.h"
#include <inttypes.h>

enum {
    BACKOFF_S_MAX = 60,
    RETRYING_MAX = 64, /* more are given back, or they would leave no room for new jobs */
};

struct worker_job {
    struct job_run run;
    struct volume source; /* the row that is read; for a move, the job's own */
    enum task_state { TASK_WAITING, TASK_RUNNING, TASK_FAILED, TASK_DONE } state;
    bool listed;           /* the map holds the job, and it is this host's */
    uint32_t failures;     /* see failures_of */
    uint64_t failed_bytes; /* run.bytes at the last of them */
    enum err err;
    uint64_t again_ns;
};

struct worker {
    struct worker_job *tasks[JOB_REPORT_JOBS_MAX]; /* oldest first */
    uint32_t task_count;
    struct fiber_group running;
    bool stale; /* the map is known to have changed */
};

struct worker *worker_new(void)
{
    struct worker *worker = mem_new(struct worker);
    fiber_group_init(&worker->running);
    return worker;
}

void worker_free(struct worker *worker)
{
    for (uint32_t i = 0; i < worker->task_count; i++)
        mem_free(worker->tasks[i]);
    mem_free(worker);
}

void worker_refresh(struct io *io, struct storage *storage)
{
    struct worker *worker = storage->repair->worker;
    worker->stale = true;
    task_wake(io, &WORKER_TASK, storage);
}

/* --- one attempt --- */

static bool knows_sources(const struct worker_job *task)
{
    const struct volume *source = &task->source;
    for (unsigned slot = 0; slot < (unsigned)source->data_shards + source->parity_shards; slot++) {
        if (targets_find(task->run.storage, &source->slots[slot]) == NULL)
            return false;
    }
    return true;
}

static enum err attempt(struct io *io, struct worker_job *task)
{
    struct job_run *run = &task->run;
    run->target_failed = false;
    /* The coordinator may know of drives that joined since this host last looked. */
    if (!job_run_targets_serve(run) || !knows_sources(task))
        TRY(placement_reconcile(io, run->storage));
    run->target_failed = !job_run_targets_serve(run);
    if (run->target_failed)
        return ERR_FENCED;
    return run->volume.state == VOLUME_FILLING ? reencode_run(io, run) : move_run(io, run);
}

/* Attempts that failed since the job last wrote anything. */
static uint32_t failures_of(const struct worker_job *task)
{
    return task->run.bytes == task->failed_bytes ? task->failures : 0;
}

static void back_off(struct io *io, struct worker_job *task, enum err err)
{
    task->failures = failures_of(task);
    task->failed_bytes = task->run.bytes;
    uint64_t seconds = UINT64_C(1) << (task->failures < 6 ? task->failures : 6);
    task->failures++;
    task->err = err;
    task->again_ns =
        io_now_ns(io) + (seconds < BACKOFF_S_MAX ? seconds : BACKOFF_S_MAX) * IO_NS_PER_S;
    log_debug("repair: job ended early volume=%" PRIu64 " cause=%s", task->run.volume.id,
              err_text(err));
}

static uint32_t count_retrying(const struct worker *worker)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < worker->task_count; i++)
        count += worker->tasks[i]->state != TASK_FAILED && failures_of(worker->tasks[i]) > 0;
    return count;
}

static void task_fiber(struct io *io, void *argument)
{
    struct worker_job *task = argument;
    struct job_run *run = &task->run;
    struct storage *storage = run->storage;
    run->failures = failures_of(task);
    enum err err = attempt(io, task);
    task->state = TASK_WAITING;
    if (err == OK || err == ERR_STALE) {
        task->state = TASK_DONE;
    } else if (!job_run_is_stopped(run)) {
        back_off(io, task, err);
        if (run->target_failed || count_retrying(storage->repair->worker) > RETRYING_MAX)
            task->state = TASK_FAILED;
    }
    job_reporter_wake(io, storage);
    worker_refresh(io, storage);
}

/* --- the list of tasks --- */

static struct worker_job *find_task(const struct worker *worker, const struct volume *row)
{
    for (uint32_t i = 0; i < worker->task_count; i++) {
        const struct volume *own = &worker->tasks[i]->run.volume;
        if (own->id == row->id && job_id(own) == job_id(row))
            return worker->tasks[i];
    }
    return NULL;
}

static void take_job(struct storage *storage, const struct volume *row)
{
    struct worker *worker = storage->repair->worker;
    struct worker_job *task = find_task(worker, row);
    if (task == NULL && worker->task_count == JOB_REPORT_JOBS_MAX)
        return; /* the coordinator finds it silent */
    if (task == NULL) {
        task = worker->tasks[worker->task_count++] = mem_new(struct worker_job);
        *task = (struct worker_job){.run = {.storage = storage, .volume = *row}, .source = *row};
    }
    task->listed = true;
}

/* Whether the job was completed or cancelled, one of its two copies is garbage now. */
static void release(struct io *io, struct worker_job *task)
{
    job_news_send_all(io, task->run.storage, &task->run.volume);
    if (task->source.id != task->run.volume.id)
        job_news_send_all(io, task->run.storage, &task->source);
    mem_free(task);
}

static void take_jobs(struct io *io, struct storage *storage, const struct volume_list *jobs)
{
    struct worker *worker = storage->repair->worker;
    for (uint32_t i = 0; i < worker->task_count; i++)
        worker->tasks[i]->listed = false;
    for (uint32_t i = 0; i < jobs->count; i++) {
        if (job_worker(storage, &jobs->entries[i]->volume) == storage->identity.node_id)
            take_job(storage, &jobs->entries[i]->volume);
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < worker->task_count; i++) {
        struct worker_job *task = worker->tasks[i];
        if (!task->listed)
            task->run.stopped = true;
        if (task->listed || task->state == TASK_RUNNING)
            worker->tasks[kept++] = task;
        else
            release(io, task);
    }
    worker->task_count = kept;
}

/* --- urgency --- */

static bool is_abandoned(const struct drive_page *drives, const struct drive_id *id)
{
    for (uint32_t i = 0; i < drives->count; i++) {
        if (drive_id_equal(&drives->drives[i].id, id))
            return drives->drives[i].standing != DRIVE_IN_SERVICE;
    }
    return true;
}

/* An offline drive makes a job urgent only if it is lost or draining, because hosts are restarted
 * during a pause. The list of drives is read into *drives when it is first needed. */
static enum err assess(struct io *io, struct worker_job *task, struct drive_page **drives)
{
    struct storage *storage = task->run.storage;
    AUTO(volume_entry) found = NULL;
    if (task->listed && task->run.volume.state == VOLUME_FILLING &&
        reencode_find_source(io, storage, &task->run.volume, &found) == OK &&
        found->volume.id != task->run.volume.id)
        task->source = found->volume;
    const struct volume *source = &task->source;
    int spare = source->parity_shards;
    bool urgent = false;
    for (unsigned slot = 0; slot < (unsigned)source->data_shards + source->parity_shards; slot++) {
        if (target_is_ok(targets_find(storage, &source->slots[slot])))
            continue;
        if (*drives == NULL)
            TRY(meta_drive_list(io, storage->meta, drives));
        spare--;
        urgent = urgent || is_abandoned(*drives, &source->slots[slot]);
    }
    task->run.spare = spare;
    task->run.urgent = urgent;
    return OK;
}

/* --- scheduling --- */

/* The most urgent task that could start; NULL: none. */
static struct worker_job *next_task(const struct storage *storage, uint64_t now_ns)
{
    const struct worker *worker = storage->repair->worker;
    struct worker_job *best = NULL;
    for (uint32_t i = 0; i < worker->task_count; i++) {
        struct worker_job *task = worker->tasks[i];
        if (task->state != TASK_WAITING || !task->listed || task->again_ns > now_ns ||
            (!task->run.urgent && jobs_are_paused(storage)))
            continue;
        if (best == NULL || job_run_rank(&task->run) < job_run_rank(&best->run))
            best = task;
    }
    return best;
}

/* The youngest of the least urgent jobs gives way to a lower rank. It keeps what it has written. */
static void make_room(struct worker *worker, unsigned rank)
{
    unsigned rank_min = rank + 1;
    struct worker_job *youngest = NULL;
    for (uint32_t i = 0; i < worker->task_count; i++) {
        struct worker_job *task = worker->tasks[i];
        if (task->state == TASK_RUNNING && task->run.stopped)
            return;
        if (task->state == TASK_RUNNING && job_run_rank(&task->run) >= rank_min) {
            youngest = task;
            rank_min = job_run_rank(&task->run);
        }
    }
    if (youngest != NULL)
        youngest->run.stopped = true;
}

static enum err start_tasks(struct io *io, struct storage *storage)
{
    struct worker *worker = storage->repair->worker;
    while (!atomic_load(&storage->stopping)) {
        struct worker_job *task = next_task(storage, io_now_ns(io));
        if (task == NULL)
            break;
        if (worker->running.running >= JOBS_PER_WORKER &&
            worker->running.running >= throttle_batches_max(storage)) {
            make_room(worker, job_run_rank(&task->run));
            break;
        }
        task->state = TASK_RUNNING;
        task->run.stopped = false;
        enum err err = fiber_group_spawn(io, &worker->running, task_fiber, task);
        if (err != OK)
            task->state = TASK_WAITING;
        TRY(err);
    }
    return OK;
}

/* --- a round --- */

static enum err run_round(struct io *io, struct storage *storage)
{
    struct repair *repair = storage->repair;
    struct worker *worker = repair->worker;
    /* An idle worker relies on news, and on the periodic refresh if news is lost. */
    bool refreshes = worker->stale || worker->task_count > 0;
    worker->stale = false;
    if (refreshes)
        TRY(volumes_refresh(io, storage));
    jobs_prune(io, storage);
    AUTO(volume_list) jobs = volumes_list(storage, VOLUMES_JOBS);
    take_jobs(io, storage, jobs);
    if (worker->task_count == 0)
        buf_pool_trim(repair->pool);
    if (worker->task_count > 0 || storage_is_steward(storage))
        TRY(rebalance_settings_load(io, storage));
    AUTO(drive_page) drives = NULL;
    for (uint32_t i = 0; i < worker->task_count; i++)
        TRY(assess(io, worker->tasks[i], &drives));
    return start_tasks(io, storage);
}

static enum err step(struct io *io, struct task *task)
{
    enum err err = run_round(io, task->owner);
    (void)io_set_deadline(io, 0); /* it was for the round */
    progress_show(io, task->owner);
    return err;
}

static void stop_jobs(struct io *io, struct task *task)
{
    struct worker *worker = ((struct storage *)task->owner)->repair->worker;
    for (uint32_t i = 0; i < worker->task_count; i++)
        worker->tasks[i]->run.stopped = true;
    fiber_group_wait(io, &worker->running);
}

const struct task_type WORKER_TASK =
    TASK("repair-worker", step, 1000, .finish = stop_jobs,
         .timeout_ms = REPAIR_META_TIMEOUT_S * 1000, .completes_step = true);

/* --- reports --- */

static enum job_state state_of(const struct worker_job *task)
{
    if (task->state == TASK_FAILED)
        return JOB_FAILED;
    if (!task->run.urgent && jobs_are_paused(task->run.storage))
        return JOB_PAUSED;
    if (task->state != TASK_WAITING)
        return JOB_RUNNING;
    return failures_of(task) > 0 ? JOB_RETRYING : JOB_QUEUED;
}

void worker_describe(const struct storage *storage, struct job_report *report)
{
    const struct worker *worker = storage->repair->worker;
    for (uint32_t i = 0; i < worker->task_count; i++) {
        const struct worker_job *task = worker->tasks[i];
        if (!task->listed)
            continue;
        report->throttled = report->throttled || (task->state == TASK_RUNNING && !task->run.urgent);
        report->jobs[report->job_count++] = (struct job_progress){.volume = task->run.volume.id,
                                                                  .id = job_id(&task->run.volume),
                                                                  .kind = job_run_kind(&task->run),
                                                                  .state = state_of(task),
                                                                  .bytes = task->run.bytes,
                                                                  .failures = failures_of(task),
                                                                  .err = task->err};
    }
}
