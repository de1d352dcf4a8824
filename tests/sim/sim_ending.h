/* The ending of every simulation of a host or cluster: after any history, the store starts,
 * deletes and writes again. Once the faults are repaired, it
 *
 *   1. stops all hosts, cleanly or not and idle or not, and starts them in a random order;
 *   2. reads every version, and expects those that were listed before the stop;
 *   3. with `takes_census`, compares the status with the disks, also after a drain (sim_census.h);
 *   4. deletes all snapshots, uploads, versions, markers and buckets that are not locked;
 *   5. waits until the simulated disks, not the product's reports, show the space returned;
 *   6. writes and compresses through every host, reads it back, and streams unknown lengths.
 *
 * Except in the census, it uses only S3 and the admin API. It aborts if a step fails. */
#pragma once
#include "sim_request.h"

struct ending_host {
    void *context; /* for the functions of struct ending */
    struct sim_machine *machine;
    struct metrics *metrics;
    struct kv_memory_world *stores; /* NULL unless they may take space from the disk */
    struct node *const *node;       /* NULL there: it does not serve */
    const char *const *directories; /* the drives in service */
    uint32_t directory_count;
};

struct ending {
    struct sim *sim;
    const char *story;
    uint64_t seed;
    const struct ending_host *hosts; /* all that are meant to run */
    uint32_t host_count;
    bool encrypts;      /* sim_encryption.h */
    bool has_lost_data; /* beyond the redundancy, so a listed version may be unreadable */
    bool takes_census;

    /* Return once the server has ended; it may have already. Not clean: a crash. */
    void (*stop)(void *host, bool is_clean);
    void (*start)(void *host);
    /* On reactor 0: the node or NULL. A node stays valid until it is released. */
    struct node *(*acquire)(struct io *io, void *host);
    void (*release)(struct io *io, void *host);
    /* The simulation's own check of the contents, after the restart. May be NULL. */
    void (*verify)(void *context);
    void *context;
};

/* Call it outside any fiber, when no client runs. The hosts are running afterwards. */
void ending_run(const struct ending *ending);
