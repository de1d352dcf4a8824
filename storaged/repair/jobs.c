/* See jobs.h. */
#include "jobs.h"

#include "base/mem.h"
#include "coordinator.h"
#include "job_news.h"
#include "repair.h"
#include "runtime/task.h"
#include "volumes.h"
#include <assert.h>

enum {
    WATCHES_MAX = 1024,
    RATE_SAMPLES = 30,
    HOST_FORGET_S = 3,
    LOADS_MAX = META_HOSTS_MAX + META_GATEWAYS_MAX,
};

struct watch {
    struct job_progress progress;
    uint64_t heard_ns;
};

struct host_load {
    uint64_t host, heard_ns;
    uint64_t demand_ppm;
    bool throttled;
};

struct jobs {
    struct watch watches[WATCHES_MAX];
    uint32_t watch_count;
    struct host_load hosts[LOADS_MAX];
    uint64_t bytes; /* that all workers have reported */
    struct sample {
        uint64_t at_ns, bytes;
    } samples[RATE_SAMPLES]; /* oldest first */
    uint32_t sample_count;
};

struct jobs *jobs_new(void)
{
    return mem_new(struct jobs);
}

void jobs_free(struct jobs *jobs)
{
    mem_free(jobs);
}

const char *job_kind_name(enum rebalance_job_kind kind)
{
    static const char *const names[JOB_KINDS] = {"move", "rebuild", "reencode"};
    return names[kind];
}

const char *job_state_name(enum job_state state)
{
    static const char *const names[] = {"queued",   "running", "paused",
                                        "retrying", "failed",  "silent"};
    return names[state];
}

/* --- a row --- */

uint64_t job_id(const struct volume *volume)
{
    return volume->state == VOLUME_FILLING ? volume->id : volume->repair.id;
}

uint32_t job_slots(const struct volume *volume)
{
    if (volume->state != VOLUME_FILLING)
        return volume->repair.slots;
    return (uint32_t)((UINT64_C(1) << (volume->data_shards + volume->parity_shards)) - 1);
}

const struct drive_id *job_destination(const struct volume *volume, unsigned slot)
{
    assert((job_slots(volume) >> slot & 1) != 0);
    return volume->state == VOLUME_FILLING ? &volume->slots[slot] : &volume->repair.drives[slot];
}

uint64_t job_worker(const struct storage *storage, const struct volume *volume)
{
    uint64_t own = storage->identity.node_id;
    if (storage->peers.find == NULL)
        return own;
    uint32_t slots = job_slots(volume);
    if (slots == 0)
        return 0;
    /* Ids follow each other at regular distances, so they are mixed by Fibonacci hashing. */
    uint64_t mixed = job_id(volume) * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    for (uint64_t skip = mixed * (uint64_t)__builtin_popcount(slots) >> 32; skip > 0; skip--)
        slots &= slots - 1;
    const struct target *target =
        targets_find(storage, job_destination(volume, (unsigned)__builtin_ctz(slots)));
    return target == NULL ? 0 : target->host != 0 ? target->host : own;
}

/* --- for the planner --- */

void jobs_announce(struct io *io, struct storage *storage, const struct volume *volume)
{
    job_news_send(io, storage, job_worker(storage, volume));
}

static struct watch *find_watch(struct jobs *jobs, uint64_t volume, uint64_t id)
{
    for (uint32_t i = 0; i < jobs->watch_count; i++) {
        const struct job_progress *job = &jobs->watches[i].progress;
        if (job->volume == volume && job->id == id)
            return &jobs->watches[i];
    }
    return NULL;
}

/* NULL: the table is full. */
static struct watch *watch_of(struct jobs *jobs, const struct job_progress *job, uint64_t now_ns)
{
    struct watch *watch = find_watch(jobs, job->volume, job->id);
    if (watch != NULL || jobs->watch_count == WATCHES_MAX)
        return watch;
    watch = &jobs->watches[jobs->watch_count++];
    *watch = (struct watch){.progress = *job, .heard_ns = now_ns};
    return watch;
}

struct job_progress jobs_progress(struct io *io, struct storage *storage,
                                  const struct volume *volume)
{
    assert(job_id(volume) != 0);
    uint64_t now_ns = io_now_ns(io);
    struct job_progress job = {.volume = volume->id,
                               .id = job_id(volume),
                               .worker = job_worker(storage, volume),
                               .kind = volume->state == VOLUME_FILLING ? JOB_REENCODE : JOB_MOVE};
    struct watch *watch = watch_of(storage->repair->jobs, &job, now_ns);
    if (watch == NULL)
        return job;
    if (now_ns - watch->heard_ns >= JOB_SILENT_S * IO_NS_PER_S)
        watch->progress.state = JOB_SILENT;
    return watch->progress;
}

bool jobs_are_paused(const struct storage *storage)
{
    return storage->repair->settings.paused;
}

/* --- reports --- */

/* The host's entry, or else the one that was heard of longest ago. */
static struct host_load *load_of(struct jobs *jobs, uint64_t host)
{
    struct host_load *oldest = &jobs->hosts[0];
    for (unsigned i = 0; i < LOADS_MAX; i++) {
        if (jobs->hosts[i].host == host)
            return &jobs->hosts[i];
        if (jobs->hosts[i].heard_ns < oldest->heard_ns)
            oldest = &jobs->hosts[i];
    }
    return oldest;
}

static struct job_reply sum_others(const struct jobs *jobs, uint64_t host, uint64_t now_ns)
{
    struct job_reply reply = {0};
    for (unsigned i = 0; i < LOADS_MAX; i++) {
        const struct host_load *load = &jobs->hosts[i];
        if (load->host == host || now_ns - load->heard_ns > HOST_FORGET_S * IO_NS_PER_S)
            continue;
        reply.demand_ppm += load->demand_ppm;
        reply.throttled += load->throttled;
    }
    return reply;
}

enum err jobs_take_report(struct io *io, struct storage *storage, uint64_t host,
                          const struct job_report *report, struct job_reply *out_reply)
{
    if (!storage_is_steward(storage))
        return ERR_NOT_LEADER;
    struct repair *repair = storage->repair;
    struct jobs *jobs = repair->jobs;
    uint64_t now_ns = io_now_ns(io);
    *load_of(jobs, host) = (struct host_load){host, now_ns, report->demand_ppm, report->throttled};
    jobs->bytes += report->bytes;
    if (host != storage->identity.node_id)
        repair->blocks_elsewhere += report->blocks;
    for (uint32_t i = 0; i < report->job_count; i++) {
        struct watch *watch = watch_of(jobs, &report->jobs[i], now_ns);
        if (watch == NULL)
            continue;
        watch->progress = report->jobs[i];
        watch->progress.worker = host;
        watch->heard_ns = now_ns;
    }
    for (uint32_t i = 0; i < report->finding_count; i++)
        repair_note_unreadable(storage, report->findings[i].block, report->findings[i].unreadable);
    if (report->finding_count > 0)
        repair_show(storage);
    if (report->changed)
        task_wake(io, &COORDINATOR_TASK, storage);
    *out_reply = sum_others(jobs, host, now_ns);
    return OK;
}

/* --- upkeep --- */

static bool is_in_map(const struct storage *storage, const struct job_progress *job)
{
    AUTO(volume_entry) entry = volumes_peek(storage, job->volume);
    return entry != NULL && job_id(&entry->volume) == job->id;
}

static void sample_rate(struct jobs *jobs, uint64_t now_ns)
{
    struct sample *last = jobs->sample_count > 0 ? &jobs->samples[jobs->sample_count - 1] : NULL;
    if (last != NULL && now_ns - last->at_ns < IO_NS_PER_S)
        return;
    if (last != NULL && jobs->watch_count == 0 && last->bytes == jobs->bytes)
        jobs->sample_count = 0; /* idle time says nothing about the next jobs */
    if (jobs->sample_count == RATE_SAMPLES)
        memmove(jobs->samples, jobs->samples + 1, --jobs->sample_count * sizeof jobs->samples[0]);
    jobs->samples[jobs->sample_count++] = (struct sample){now_ns, jobs->bytes};
}

void jobs_prune(struct io *io, struct storage *storage)
{
    struct jobs *jobs = storage->repair->jobs;
    uint64_t now_ns = io_now_ns(io);
    if (!storage_is_steward(storage)) {
        jobs->watch_count = jobs->sample_count = 0;
        return;
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < jobs->watch_count; i++) {
        if (is_in_map(storage, &jobs->watches[i].progress))
            jobs->watches[kept++] = jobs->watches[i];
    }
    jobs->watch_count = kept;
    sample_rate(jobs, now_ns);
}

uint64_t jobs_rate(const struct storage *storage)
{
    const struct jobs *jobs = storage->repair->jobs;
    if (jobs->sample_count < 2)
        return 0;
    const struct sample *first = &jobs->samples[0];
    const struct sample *last = &jobs->samples[jobs->sample_count - 1];
    return (uint64_t)((double)(last->bytes - first->bytes) * IO_NS_PER_S /
                      (double)(last->at_ns - first->at_ns));
}
