/* How fast the jobs of one host run.
 *
 * The jobs of a host share a number of batches in flight (job_pass.h), which follows its drives and
 * its memory, and a budget of buffers. The least protected blocks get the next batch. Beside
 * clients, on whichever host those are, fewer batches are in flight and jobs rest (pace.h). Jobs
 * that restore no lost shards are throttled further: all hosts together take the share of the time
 * that one would, each host takes an equal part of the rate limit, and they wait while paused.
 *
 * On the home reactor. */
#pragma once
#include "job_run.h"
#include "job_wire.h"
#include "runtime/sync.h"

struct throttle {
    uint64_t buffer_bytes;
    struct semaphore buffers;    /* what is left of those */
    uint32_t batches;            /* in flight */
    uint32_t waiting[JOB_RANKS]; /* runs that want to begin another */
    struct signal batch_ended;
    struct pace pace; /* of throttled jobs; the others share repair's */
    struct pace_budget budget;
    uint32_t hosts; /* that run throttled jobs, counting this one */
};

/* One batch's permission to run. */
struct throttle_ticket {
    uint64_t begun_ns;
    uint32_t block_count; /* 1..PREFETCH_SHARDS_MAX */
    uint32_t estimate;    /* bytes charged in advance */
    bool urgent;
};

/* With no other host known to be busy. */
void throttle_init(struct throttle *throttle, uint64_t buffer_bytes);
/* The batches in flight while no client is served. */
uint32_t throttle_batches_max(const struct storage *storage);
/* Take the coordinator's reply. */
void throttle_hear(struct storage *storage, const struct job_reply *reply);
/* This host's part of a report: its clients' demand, in millionths. */
uint64_t throttle_demand_ppm(struct io *io, struct storage *storage);
/* True while bytes that were written have not been paid for under the rate limit. */
bool throttle_has_debt(struct io *io, struct storage *storage);

/* Wait until the run may copy a batch, which consists of the first few of `blocks`.
 * ERR_CANCELED: the run was stopped. */
enum err throttle_enter(struct io *io, struct job_run *run, const struct block_ref *blocks,
                        uint32_t count, struct throttle_ticket *out_ticket);
/* The batch is done, and `bytes` were written for it. */
void throttle_leave(struct io *io, struct job_run *run, const struct throttle_ticket *ticket,
                    uint64_t bytes);

/* Wait until the copy of one block may hold so many bytes of buffers. ERR_CANCELED. */
enum err throttle_take_buffers(struct io *io, struct storage *storage, uint64_t bytes);
/* That copy has ended. */
void throttle_give_buffers(struct io *io, struct storage *storage, uint64_t bytes);
