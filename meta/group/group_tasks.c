/* See meta/range_tasks.h. A group is named by its position, as in group_at. */
#include "group_tasks.h"

#include "bucket_cache.h"
#include "group_ranges.h"
#include "meta/bucket_snapshots.h"
#include "meta/range_tasks.h"
#include "server_core.h"
#include "state_range_work.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SUPERVISE_MS = 1000,
    GATHER_MS = 20, /* after a wake-up, so that a busy host pays for many changes at once */
};

struct range_tasks {
    struct meta_group *root;
    struct range_job jobs[RANGE_WORK_KINDS]; /* `type` NULL: there is none */
    uint64_t stepped_ns;                     /* when the last step of the supervisor ended */
    bool is_running[RANGE_GROUPS_MAX + 1];   /* scratch space of a step */
};

/* --- who runs the tasks of a group --- */

/* A host that is alone keeps its tasks through an election among its drives. */
static bool leads(const struct meta_group *group)
{
    return group->peers.call == NULL || meta_group_leading_host(group) == group->peers.own_host;
}

static bool serves(const struct meta_group *group)
{
    return group_is_in_use(group) && leads(group);
}

static bool may_run(const struct range_job *job)
{
    return job->may_run == NULL || job->may_run(job->owner);
}

bool range_task_is_ours(const struct range_task *task)
{
    return serves(group_at(task->tasks->root, task->position)) && may_run(task->job);
}

bool range_tasks_serve(const struct range_tasks *tasks, uint64_t group)
{
    if (group == META_ROOT_GROUP)
        return serves(tasks->root);
    const struct range_group *range = group_ranges_find(tasks->root->ranges, group);
    return range != NULL && serves(range->group);
}

uint32_t range_task_host_count(const struct range_task *task)
{
    const struct range_tasks *tasks = task->tasks;
    uint64_t hosts[META_HOSTS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i <= group_range_count(tasks->root); i++) {
        uint64_t host = meta_group_leading_host(group_at(tasks->root, i));
        uint32_t at = 0;
        while (at < count && hosts[at] != host)
            at++;
        if (at == count && count < META_HOSTS_MAX && host != 0)
            hosts[count++] = host;
    }
    return count > 0 ? count : 1;
}

/* --- changes --- */

/* A new leader's state may have been opened after the last change, so its term counts as one. An
 * entry counts once it is applied, because only then will a query see it. */
static struct range_version version_of(const struct range_task *task)
{
    const struct meta_server *leader = group_at(task->tasks->root, task->position)->leading;
    if (leader == NULL)
        return task->seen;
    uint64_t applied = leader->applied; /* first, so that `index` covers all work up to it */
    uint64_t index = state_work_index(leader->state, task->job->work);
    return (struct range_version){.term = leader->led_term,
                                  .index = index < applied ? index : applied};
}

static bool versions_differ(struct range_version a, struct range_version b)
{
    return a.term != b.term || a.index != b.index;
}

bool range_task_bucket_has_changed(const struct range_task *task, uint64_t bucket_id)
{
    const struct meta_server *leader = group_at(task->tasks->root, task->position)->leading;
    struct range_version before = task->seen_before;
    return !task->was_watching || task->seen.term != before.term ||
           (leader != NULL && state_bucket_work_index(leader->state, bucket_id) > before.index);
}

bool range_task_take_change(struct range_task *task)
{
    task->was_watching = task->is_watching;
    task->seen_before = task->seen;
    task->seen = version_of(task); /* only once: the group may be applying on another reactor */
    task->is_watching = true;
    return !task->was_watching || versions_differ(task->seen, task->seen_before);
}

uint64_t meta_snapshot_change_mark(const struct meta_group *root)
{
    const struct meta_server *leader = root->leader;
    if (!group_replica_leads(leader) ||
        !(state_any_bucket_has(leader->state, BUCKET_CONFIG_SNAPSHOTS) ||
          state_any_bucket_has(leader->state, BUCKET_CONFIG_SNAPSHOT_SCHEDULE)))
        return 0;
    /* Another replica counts its versions by itself. */
    return leader->term << 32 ^ bucket_cache_version(state_bucket_cache(leader->state));
}

/* --- the supervisor --- */

void *range_task_begin(struct task *task)
{
    struct range_task *own = task->state;
    task->subject = own->subject;
    return own;
}

/* A task owns itself, so that it can be canceled by itself. */
static void start_task(struct io *io, const struct range_tasks *tasks, const struct range_job *job,
                       uint32_t position)
{
    const struct range_group *range = group_at(tasks->root, position)->range;
    struct range_task *task = mem_alloc(job->state_bytes);
    *task = (struct range_task){.group = range != NULL ? range->id : META_ROOT_GROUP,
                                .owner = job->owner,
                                .tasks = tasks,
                                .job = job,
                                .position = position};
    (void)snprintf(task->subject, sizeof task->subject, "range %" PRIu64, task->group); /* fits */
    (void)task_start(io, job->type, task, task); /* or the next step tries again */
}

/* NULL: the task is not one of this job. */
static struct range_task *task_of_job(const struct task *task, const struct range_job *job)
{
    struct range_task *own = task->type == job->type ? task->state : NULL;
    return own != NULL && own->job == job ? own : NULL;
}

static void supervise_job(struct io *io, struct range_tasks *tasks, const struct range_job *job)
{
    uint32_t count = group_range_count(tasks->root) + 1;
    bool is_fit = may_run(job);
    memset(tasks->is_running, 0, count * sizeof tasks->is_running[0]);
    LIST_EACH(struct task, task, task_all(io), node)
    {
        struct range_task *own = task_of_job(task, job);
        if (own == NULL)
            continue;
        tasks->is_running[own->position] = true; /* a successor waits for its end */
        if (!is_fit || !serves(group_at(tasks->root, own->position)))
            task_cancel(io, job->type, own);
        else if ((job->work == RANGE_WORK_EVENTS || job->work == RANGE_WORK_REPLICATION) &&
                 versions_differ(version_of(own), own->seen))
            task_wake(io, job->type, own);
    }
    for (uint32_t i = 0; is_fit && i < count; i++) {
        if (!tasks->is_running[i] && serves(group_at(tasks->root, i)))
            start_task(io, tasks, job, i);
    }
}

static enum err supervise(struct io *io, struct task *task)
{
    struct range_tasks *tasks = *(struct range_tasks **)task->state;
    if (io_now_ns(io) < tasks->stepped_ns + SUPERVISE_MS * IO_NS_PER_MS)
        TRY(io_sleep_ms(io, GATHER_MS));
    task->is_woken = false;
    tasks->root->ranges->has_task_news = false;
    for (unsigned i = 0; i < RANGE_WORK_KINDS; i++) {
        if (tasks->jobs[i].type != NULL)
            supervise_job(io, tasks, &tasks->jobs[i]);
    }
    tasks->stepped_ns = io_now_ns(io);
    return OK;
}

static struct task *find_any_task(struct io *io, const struct range_tasks *tasks, bool is_stopping)
{
    LIST_EACH(struct task, task, task_all(io), node)
    {
        for (unsigned i = 0; i < RANGE_WORK_KINDS; i++) {
            if (task_of_job(task, &tasks->jobs[i]) != NULL && task->is_stopping == is_stopping)
                return task;
        }
    }
    return NULL;
}

/* All are canceled first, so that their waits end side by side. */
static void stop_all(struct io *io, struct task *supervisor)
{
    const struct range_tasks *tasks = *(struct range_tasks **)supervisor->state;
    const struct task *task = NULL;
    while ((task = find_any_task(io, tasks, false)) != NULL)
        task_cancel(io, task->type, task->owner);
    while ((task = find_any_task(io, tasks, true)) != NULL)
        task_stop(io, task->type, task->owner);
}

static const struct task_type SUPERVISOR_TASK =
    TASK("range-tasks", supervise, SUPERVISE_MS, .finish = stop_all, .delay_ms = GATHER_MS);

/* `root` only names the task, and may have been freed. */
static void wake_supervisor(struct io *io, void *root)
{
    task_wake(io, &SUPERVISOR_TASK, root);
}

void group_tasks_note_batch(struct meta_group *group, const struct applied_batch *batch)
{
    struct group_ranges *ranges = group_ranges_of(group);
    if (ranges != NULL && group->leader != NULL &&
        (state_work_index(group->leader->state, RANGE_WORK_EVENTS) >= batch->first_index ||
         state_work_index(group->leader->state, RANGE_WORK_REPLICATION) >= batch->first_index) &&
        !atomic_exchange(&ranges->has_task_news, true))
        io_post(ranges->root->home, wake_supervisor, ranges->root);
}

enum err range_tasks_start(struct io *io, struct meta_group *root, struct range_tasks **out_tasks)
{
    struct range_tasks *tasks = mem_new(struct range_tasks);
    tasks->root = root;
    *out_tasks = tasks;
    /* The root owns the supervisor, so that any group can wake it. */
    return task_start(io, &SUPERVISOR_TASK, root, mem_copy(out_tasks, sizeof *out_tasks));
}

void range_tasks_add(struct range_tasks *tasks, const struct range_job *job)
{
    assert(tasks->jobs[job->work].type == NULL);
    assert(job->state_bytes >= sizeof(struct range_task));
    tasks->jobs[job->work] = *job;
}

void range_tasks_stop(struct io *io, struct range_tasks *tasks)
{
    if (tasks != NULL)
        task_stop(io, &SUPERVISOR_TASK, tasks->root);
}

void range_tasks_free(struct range_tasks *tasks)
{
    mem_free(tasks);
}
