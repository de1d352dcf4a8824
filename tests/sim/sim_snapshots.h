/* Snapshots of buckets beside any workload: sim_cluster --snapshots.
 *
 * A driver takes snapshots of the other clients' buckets, and deletes some. Until then, each must
 * list and return what it did the first time (P8). In the end it deletes them all, and nothing may
 * stay preserved (P9). What a snapshot has in the first place is judged by the clients that know
 * their own history: sim_snapshot_chains.h (P7) and sim_renames.h (P10). */
#pragma once
#include "linearizability.h"
#include "sim_cluster.h"

enum { SNAPSHOT_KEY_BYTES = 48, SNAPSHOT_KEYS_MAX = HISTORY_KEYS };

struct snapshot_counts {
    uint64_t taken, reads, restores;
};

struct taken_snapshot {
    const char *bucket;
    char name[8];
    uint64_t bucket_id, generation;
    uint64_t began_ns, ended_ns; /* of its request */
    bool is_in_use;              /* the driver leaves it alone until its taker clears this */
    uint64_t listing_hash;       /* 0: it has not been listed */
    struct seen_key {
        char key[SNAPSHOT_KEY_BYTES];
        bool exists;
        struct value value;
    } seen[SNAPSHOT_KEYS_MAX];
    unsigned seen_count;
};

struct snapshot_driver {
    struct world *world;
    struct snapshot_counts *counts;
    struct taken_snapshot *taken[32];
    unsigned count, pending_count, next_name;
    unsigned fibers;
    unsigned paused_fibers;
    bool is_stopping, is_paused;
};

void snapshots_start(struct world *world, struct snapshot_counts *counts);
/* Pause the driver and its client, and wait until the deleted snapshots have been swept. Both do
 * nothing if no driver runs. */
void snapshots_pause(struct world *world);
void snapshots_resume(struct world *world);
/* Once the faults, the other clients' snapshots and the splits have ended: read every snapshot
 * again, delete it, wait until nothing is preserved, and end the driver. Returns the id of a bucket
 * that is empty now, for leaks_await_bucket_freed; 0 if no driver runs. */
uint64_t snapshots_finish(struct world *world);

/* --- for clients, in a fiber of the outside machine --- */

/* Waits while the driver is paused. False: the fiber must end. */
bool snapshots_next_round(struct io *io, struct snapshot_driver *driver);
/* One attempt. NULL: it has failed. `bucket` is borrowed for good. */
struct taken_snapshot *snapshots_take(struct io *io, struct world *world, const char *bucket);
/* Repeat the GET until it is answered, and end the process if the answer has changed. */
struct value snapshots_read_key(struct io *io, struct world *world, struct taken_snapshot *snapshot,
                                const char *key);

/* Its call in a history, without the values. */
static inline struct call snapshot_as_call(const struct taken_snapshot *snapshot)
{
    return (struct call){.kind = CALL_SNAPSHOT,
                         .began_ns = snapshot->began_ns,
                         .ended_ns = snapshot->ended_ns,
                         .status = 200};
}

/* A host that is ready, if some draws find one. */
struct host *snapshots_draw_host(struct world *world);
/* Run `call` with the metadata client of some host. ERR_CLOSED: the host does not serve.
 * ERR_OUTCOME_UNKNOWN also if it has died meanwhile. */
typedef enum err meta_call_fn(struct io *io, struct meta_client *meta, void *argument);
enum err snapshots_call_meta(struct io *io, struct world *world, meta_call_fn *call,
                             void *argument);
