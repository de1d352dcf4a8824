/* The planner decides which shards move where, and in which order. Pure.
 *
 * There are two kinds of job. A move copies or rebuilds some slots of a volume on other drives. A
 * re-encoding writes the first blocks of a volume to a new volume with any profile and drives. Each
 * round sees the cluster and the running jobs, and returns the jobs to start and to cancel, in the
 * order of enum work_reason.
 *
 * Each tier is planned like a cluster of its own, to which the other tier's drives look as if they
 * were draining. A slot of a fast class that must leave its drive, and finds no fast one, borrows
 * an ordinary drive until there is (I642).
 *
 * I57: a move never lowers the number of drives, hosts, zones or racks whose loss a block survives.
 * Only a re-encoding, or a move off a draining drive or the other tier, may give up tolerance
 * beyond the target.
 * I58: the plan terminates. Every job reduces the bytes that have a reason to move, or else the sum
 * over all drives of load^2 / capacity. */
#pragma once
#include "footprint.h"
#include "meta/storage_class.h"
#include "spread.h"
#include "storaged/backlog.h"
#include "storaged/estimate.h"

enum {
    PLAN_DRIVES_MAX = 4096,
    PLAN_SITES_MAX = 256, /* hosts, zones and racks are numbered below this */
    PLAN_JOBS_MAX = 256,  /* started, and cancelled, in one round */
    PLAN_NAME_BYTES = 128,
    PLAN_NO_DRIVE = UINT16_MAX,
};

static_assert((int)LADDER_DRIVES_MAX < (int)PLAN_DRIVES_MAX);
static_assert((int)TOLERANCE_HOSTS_MAX <= (int)PLAN_SITES_MAX);

struct plan_drive {
    struct spread_site site;
    enum drive_standing standing; /* DRIVE_DRAINING also if its host is leaving */
    bool fast;
    bool online;
    bool is_saturated; /* its host is, so balancing writes nothing to it */
    bool may_return;   /* it was given up, but its host is offline and cannot confirm the loss */
    bool may_share;    /* it is offline, and its file system is unknown */
    /* 1 + the index of the first drive on its file system, whose size and room it repeats.
     * 0: it has its own. */
    uint16_t file_system;
    uint64_t capacity_bytes;
    uint64_t room_bytes; /* free above its reserve */
    const char *name;    /* for messages; may be NULL */
};

/* A profile, and for each slot an index into the cluster's drives. */
struct plan_placement {
    struct redundancy profile;
    uint16_t drives[META_SHARDS_MAX];
};

struct plan_volume {
    uint64_t id;
    uint64_t bytes, blocks;     /* live, before encoding */
    uint64_t padded_bytes;      /* as in struct volume_size */
    uint32_t first_block_bytes; /* the smallest possible range; 0: assume the average block */
    struct plan_placement placement;
    uint8_t shunned_host; /* its last job failed there, so others are preferred; 0: none */
    uint8_t storage_class;
    bool cannot_reencode; /* its range is empty, and only unreadable blocks remain */
    bool has_unreadable;  /* a move could wait for such a block, whereas a re-encoding strands it */
    bool is_restorable;   /* an earlier volume has the records of an unreadable block */
    bool postponed;       /* its last job failed a moment ago */
};

/* What the volumes of one storage class should look like. */
struct plan_target {
    struct redundancy profile; /* {0, 0}: the drives can hold none */
    struct spread_rule rule;
    uint8_t parity_min; /* the committed parity, which only an operator lowers */
    /* The data shards that the profile would have if no drive had been given up. No volume is
     * narrowed below this, so that an outage alone never costs space and two rewrites. */
    uint8_t data_shards_min;
    /* The class tolerates less than the packs in its volumes need, so its stored blocks follow
     * the target only when those have left (I644). */
    bool may_hold_packs;
    bool fast;
    bool is_set;      /* an operator has set the profile, so no removal lowers its parity */
    const char *name; /* of the class, for refusals; NULL: STANDARD */
};

enum plan_action {
    PLAN_MOVE,
    PLAN_REENCODE,
    PLAN_RETIRE, /* the volume is empty and cannot move */
};

struct plan_job {
    enum plan_action action;
    enum work_reason reason;         /* ignored in running jobs */
    uint32_t volume;                 /* index of the volume; of the source for PLAN_REENCODE */
    struct plan_placement placement; /* of the blocks afterwards */
    uint32_t slots;                  /* that are written, a bit each */
    uint64_t bytes;                  /* of the blocks, before encoding */
    uint64_t room_bytes;             /* PLAN_REENCODE: the most space that a slot may take */
    uint64_t written_bytes;          /* of shards, by a running job */
    bool stalled;                    /* running, but without progress: it occupies no drive */
};

/* How far balancing has had to go. Each stage writes more for the same gain than the one before. */
enum plan_stage {
    BALANCE_IDLE,
    BALANCE_DIRECT,   /* from drives above their share to drives below it */
    BALANCE_PAIRWISE, /* from any drive to an emptier one */
    BALANCE_SPLIT,    /* parts of volumes whose slots are too large to help */
};

struct plan_cluster {
    const struct plan_drive *drives;
    const struct plan_volume *volumes; /* neither filling nor retired */
    const struct plan_job *running;    /* at most one for each volume */
    uint32_t drive_count, volume_count, running_count;
    struct plan_target targets[STORAGE_CLASS_COUNT];
    bool is_stable; /* the drives have not changed for --rebalance-delay */
    /* A recovery is not accepted yet. Vacated shards are not freed, or are needed by the metadata
     * that was set aside, so only work that adds redundancy is done (I36). */
    bool is_held;
    /* A key range is unavailable. Sizes lack its share, so a volume with blocks but no bytes may be
     * empty. Work that waits for stability waits for the range too. */
    bool lacks_range;
    bool has_stuck_pack;                /* one of those that a target may hold does not leave */
    enum plan_stage stages[TIER_COUNT]; /* the result of the previous round */
    uint64_t slot_bytes_min; /* positive; slots are not made smaller unless space is short */
    uint64_t seed;
};

enum plan_obstacle_kind {
    OBSTACLE_NONE,
    OBSTACLE_UNREADABLE, /* fewer than k drives of the volume are online */
    OBSTACLE_DRIVES,     /* too few suitable drives are online */
    OBSTACLE_NARROWER,   /* only a narrower profile fits, and no operator has asked for one */
    OBSTACLE_HOST,       /* either of these two, while a host of the volume may return */
    OBSTACLE_SPACE,
    OBSTACLE_STRANDED, /* blocks stayed behind because re-encoding could not read them */
    OBSTACLE_HELD,
    OBSTACLE_RANGE,
    OBSTACLE_PACKS,
    OBSTACLE_DEGRADED,  /* balancing waits for drives that are offline */
    OBSTACLE_SATURATED, /* balancing waits for a host that is saturated */
};

struct plan_obstacle {
    enum plan_obstacle_kind kind;
    enum work_reason reason;
    uint64_t volume;           /* id */
    bool fast;                 /* its class is */
    bool changes_tier;         /* it has slots in the other tier, and nothing more urgent to do */
    struct redundancy profile; /* that was to be placed; OBSTACLE_NARROWER: that would fit */
    uint32_t drives;           /* needed */
    uint32_t drives_with_room; /* OBSTACLE_SPACE: of the drives that could take a slot */
    uint64_t room_bytes;       /* OBSTACLE_SPACE: needed on each */
    char fullest[PLAN_NAME_BYTES]; /* OBSTACLE_SPACE: a drive that lacks it; may be empty */
};

struct plan {
    struct plan_job jobs[PLAN_JOBS_MAX];
    uint32_t job_count;
    uint32_t cancels[PLAN_JOBS_MAX]; /* indexes of running jobs */
    uint32_t cancel_count;
    struct work_amount remaining[WORK_REASONS]; /* running jobs included */
    uint32_t blocked_reasons;                   /* bit per reason of which no job can start */
    struct plan_obstacle obstacle;              /* the most urgent one */
    bool awaits_stability;
    enum plan_stage stages[TIER_COUNT];
};

/* Plan one round. The cost is linear in the number of volumes, with a small constant. */
void plan_round(const struct plan_cluster *cluster, struct plan *out_plan);

/* True if nothing is running, planned, waiting or blocked. */
bool plan_is_finished(const struct plan *plan);

/* What depends on a drive that is offline. */
struct plan_absence {
    bool is_named; /* by a volume or a running job */
    bool no_spare; /* one more loss would make one of its volumes unreadable */
    bool can_move; /* another drive could take one of its slots, or it has none */
};

/* One entry per drive; only those of offline drives are meaningful. */
void plan_absences(const struct plan_cluster *cluster, struct plan_absence *out_absences);

/* "cannot X: cause; remedy", or an empty string for OBSTACLE_NONE. */
void plan_explain(const struct plan_obstacle *obstacle, char out_text[BACKLOG_TEXT_BYTES]);

/* For each drive, the number of drives in service on its file system, but at least 1. Its size and
 * room count for a total only if divided by that. */
void plan_count_sharers(const struct plan_cluster *cluster, uint16_t out_counts[PLAN_DRIVES_MAX]);

/* Compare the cluster with the same drives and volumes after `change`, which the caller has applied
 * to the standings and targets of `after`. Running jobs are ignored. */
void plan_estimate(const struct plan_cluster *before, const struct plan_cluster *after,
                   const struct storage_change *change, struct storage_estimate *out_estimate);

static inline unsigned plan_width(struct redundancy profile)
{
    return (unsigned)profile.data_shards + profile.parity_shards;
}

/* The space that the volume's blocks take with this profile. */
static inline struct footprint plan_footprint(const struct plan_volume *volume,
                                              struct redundancy profile)
{
    struct block_sum sum = {volume->bytes, volume->padded_bytes, volume->blocks};
    return footprint_of(sum, profile);
}
