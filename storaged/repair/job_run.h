/* One attempt of a worker at a job. On the home reactor. */
#pragma once
#include "needed.h"
#include "storage.h"
#include "storaged/rebalance.h"

struct job_run {
    struct storage *storage;
    struct volume volume; /* the row that holds the job */
    /* The worker keeps these current while the job runs. */
    int spare;            /* shards that the source can still lose, which sets the pace */
    bool urgent;          /* the source has lost shards: neither pause nor rate limit applies */
    _Atomic bool stopped; /* the job was cancelled, or must give way to an urgent one */
    uint32_t failures;    /* earlier attempts in a row that made no progress */
    /* Results. */
    uint64_t bytes;     /* of shards written */
    bool target_failed; /* a destination drive failed, so the job must be cancelled */
};

/* True if the attempt must end now, with ERR_CANCELED. */
static inline bool job_run_is_stopped(const struct job_run *run)
{
    return run->stopped || atomic_load(&run->storage->stopping);
}

/* Lower ranks go first: rebuilds by their spare shards, then those that lack the drives to finish,
 * and then all other jobs. */
enum { JOB_RANKS = CODEC_PARITY_SHARDS_MAX + 2 };
static inline unsigned job_run_rank(const struct job_run *run)
{
    return !run->urgent ? JOB_RANKS - 1 : run->spare < 0 ? JOB_RANKS - 2 : (unsigned)run->spare;
}

/* What the job does, as status and metrics name it. */
enum rebalance_job_kind job_run_kind(const struct job_run *run);
/* True if every destination drive is online and is not being drained. */
bool job_run_targets_serve(const struct job_run *run);
/* ERR_STALE: the metadata no longer holds this job, so what the run has seen may mean nothing. */
enum err job_run_check(struct io *io, struct job_run *run);
/* True if the job has waited long enough for offline drives, and may commit without the blocks that
 * need them. */
bool job_run_may_defer(const struct job_run *run);

/* Count shards that were written. */
void job_run_count(struct job_run *run, uint64_t bytes);

/* Call this before committing the end of the job. It makes sure that the coordinator has heard of
 * the unreadable blocks, so that repair retries them.
 * ERR_FENCED with target_failed: a destination drive no longer serves. */
enum err job_run_before_commit(struct io *io, struct job_run *run);
