/* How fast the jobs of one host run.
 *
 * All jobs of a host share REPAIR_WORKERS blocks in flight, which bounds their memory. Beside
 * clients, on whichever host those are, fewer blocks are in flight and jobs rest (pace.h). Jobs
 * that restore no lost shards are throttled further: all hosts together take the share of the time
 * that one would, each host takes an equal part of the rate limit, and they wait while paused.
 *
 * On the home reactor. */
#pragma once
#include "job_run.h"
#include "job_wire.h"
#include "runtime/sync.h"

struct throttle {
    struct semaphore blocks;
    struct pace pace; /* of throttled jobs; the others share repair's */
    struct pace_budget budget;
    uint32_t hosts; /* that run throttled jobs, counting this one */
};

/* One block's permission to run. */
struct throttle_ticket {
    uint64_t begun_ns;
    uint32_t units;    /* of the semaphore */
    uint32_t estimate; /* bytes charged in advance */
    bool urgent;
};

/* With no other host known to be busy. */
void throttle_init(struct throttle *throttle);
/* Take the coordinator's reply. */
void throttle_hear(struct storage *storage, const struct job_reply *reply);
/* This host's part of a report: its clients' demand, in millionths. */
uint64_t throttle_demand_ppm(struct io *io, struct storage *storage);
/* True while bytes that were written have not been paid for under the rate limit. */
bool throttle_has_debt(struct io *io, struct storage *storage);

/* Wait until the run may copy a block of `block_bytes`. ERR_CANCELED: the run was stopped. */
enum err throttle_enter(struct io *io, struct job_run *run, uint32_t block_bytes,
                        struct throttle_ticket *out_ticket);
/* The block is done, and `bytes` were written for it. */
void throttle_leave(struct io *io, struct job_run *run, const struct throttle_ticket *ticket,
                    uint64_t bytes);
