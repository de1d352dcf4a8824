/* Redundancy that was lost comes back.
 *
 * On the home reactor. The coordinator starts jobs (jobs.h), and a worker on every host runs them.
 * A job that moves or rebuilds slots has these steps:
 *
 *   start    the metadata names the targets; the epoch grows, no lease is given any more
 *   copy     the blocks live now, while blocks under way end and leases close
 *   list     with all leases closed the list of live blocks is final: each is checked or written
 *   done     the slots are on their new drives; what older records there are counts no more
 *
 * Its state is in the metadata: a process that starts anew goes on with the list, and skips
 * shards that are there with the repair's epoch. A target that fails cancels the repair.
 *
 * The coordinator also writes single shards again where they belong (mend.c): of blocks that were
 * acknowledged with shards missing, and those that reads or the scrub found damaged.
 *
 * Beside clients both work only a share of the time (pace.h). */
#pragma once
#include "audit_cache.h"
#include "job_reporter.h"
#include "progress.h"
#include "storage.h"
#include "throttle.h"

enum {
    REPAIR_UNREADABLE_MAX = 1024,
    REPAIR_VOLUMES_MAX = 1024, /* unreadable ones that are listed */
    REPAIR_META_TIMEOUT_S = 10,
};

/* A drive that does not serve, since when. */
struct absence {
    struct drive_id id;
    uint64_t since_ns;
    bool seen;
};

/* A volume of which fewer than k drives are online. */
struct repair_volume {
    uint64_t id;
    uint64_t blocks; /* live ones */
};

/* Work for other reactors. Each kind has its own rotation: with one for all, the heavier kind could
 * always fall on the same reactors. */
enum offload_kind { OFFLOAD_COPY, OFFLOAD_READ, OFFLOAD_KINDS };

struct repair {
    struct buf_pool *pool;
    uint64_t offloads[OFFLOAD_KINDS];
    struct fiber_mutex prefetching[STORAGE_DRIVES_LIFE_MAX]; /* by drive index; prefetch.h */
    struct absence absences[STORAGE_CLUSTER_DRIVES_MAX];
    uint32_t absence_count;
    /* Live blocks of the volumes that have offline drives, and of those with too few others. */
    uint64_t degraded_in_volumes, unreadable_in_volumes;
    struct repair_volume volumes[REPAIR_VOLUMES_MAX];
    uint32_t volume_count;
    struct block_id unreadable[REPAIR_UNREADABLE_MAX];
    uint32_t unreadable_count;
    struct block_id overflow[REPAIR_UNREADABLE_MAX]; /* further ones, until losses.c stores them */
    uint32_t overflow_count;
    uint64_t overflow_cursor; /* the next stored row to examine */
    uint32_t losses_level;    /* the feature level when the list was last stored; 0: never */
    /* Of the blocks that this host wrote with shards missing: how many `degraded_listed` accounts
     * for, and how many it will after the next pass over the list. */
    uint64_t written_listed, written_listed_next;
    uint64_t degraded_listed; /* blocks on the metadata's repair list, when last looked */
    struct pace pace;         /* beside clients */
    struct counter *bytes, *blocks, *scrub_repairs;
    bool mends_reported;        /* a shard that was reported and is no more in the queue */
    uint32_t mend_online;       /* drives, when mend.c last counted them */
    uint64_t degraded_since_ns; /* 0: nothing is */
    uint64_t blocks_then;       /* repair_blocks_done in that moment */
    struct gauge *degraded_gauge, *unreadable_gauge, *volumes_gauge, *queue_gauge;

    struct rebalance_settings settings; /* as last read */
    struct coordinator *coordinator;
    struct jobs *jobs;
    struct worker *worker;
    struct job_reporter reporter;
    struct throttle throttle;
    uint64_t job_bytes;        /* written by this host's jobs */
    uint64_t blocks_elsewhere; /* repaired by other hosts, while this one was the coordinator */
    struct counter *written[JOB_KINDS];
    struct progress_gauges gauges;
    struct audit_cache audits;
};

/* Jobs keep their buffers within `buffer_bytes`. */
struct repair *repair_new(struct metrics *metrics, uint64_t buffer_bytes);
/* Nothing that was written from its pool is under way any more. */
void repair_free(struct repair *repair);

/* --- shared by the fibers --- */

/* The reactors other than home, in turn; home if it is the only one. Work sent there may use
 * nothing of `struct repair` except its pool. */
struct io *repair_next_reactor(struct storage *storage, enum offload_kind kind);
/* After a block that took `busy_ns` and of which `spare` more shards may be lost: rest as the pace
 * wants it (pace.h). False: the storage stops. */
bool repair_pause(struct io *io, struct storage *storage, uint64_t busy_ns, int spare);
/* Fewer than k of the block's shards are good, or no longer so few. */
void repair_note_unreadable(struct storage *storage, struct block_id block, bool unreadable);
/* Whether the coordinator's list has the block. */
bool repair_is_unreadable(const struct repair *repair, struct block_id block);
/* Blocks that were repaired on any host, as far as this one has heard. */
uint64_t repair_blocks_done(const struct repair *repair);
void repair_show(struct storage *storage);
/* Shards of the slots of the drive that is away count as gone for good: it was emptied. True also
 * for a drive that this host does not know, so workers use gone.h. */
bool repair_drive_is_gone(const struct storage *storage, const struct drive_id *drive);

/* --- mend.c --- */

/* Repairs single shards. Its owner is the storage. */
extern const struct task_type MEND_TASK;
/* Rebuild these slots of the block now, as far as their drives are online. */
enum err mend_block(struct io *io, struct storage *storage, struct block_id id, uint32_t slots);
