/* The working state of one planning round, shared by the files of this folder. */
#pragma once
#include "erasure/codec.h"
#include "plan.h"

enum { PLANNER_TEXT_BYTES = 32, HOST_FAILURES_MAX = 2 };
enum { FAST_MARGIN_PERCENT = 100 - LADDER_PERCENT_USED_MAX }; /* no move into the tier uses it */
enum { GROWTH_MARGIN_PERCENT = 2 }; /* left to clients by jobs that take more than they free */

enum level { LEVEL_HOST, LEVEL_ZONE, LEVEL_RACK, LEVELS };

/* What the shards of a placement survive, not counting those on lost drives. */
struct survival {
    int8_t drives; /* negative: fewer than k shards remain */
    uint8_t failures[LEVELS];
    uint8_t largest[LEVELS]; /* the most shards in one host, zone or rack */
};

/* The most that one drive, and one host, zone or rack, can hold without loss of tolerance. */
struct limits {
    double drive, of[LEVELS];
};

/* A target, fitted to the drives that stay in service. */
struct goal {
    bool known;
    struct redundancy profile; /* {0, 0}: none fits */
    struct survival survives;  /* when placed as well as possible */
};

/* What is wrong with one volume. */
struct diagnosis {
    uint8_t reason; /* enum work_reason; WORK_BALANCE: nothing is; WORK_REASONS: other tier */
    int8_t spare;   /* online shards beyond k */
    bool reencodes; /* it should get the goal's profile */
    bool has_job;
};

/* Rebuilds have job slots of their own, so that other jobs, which may be paused, delay none. Their
 * queue is the number of spare shards, and they wait only for rebuilds of that queue or less. */
enum { QUEUE_OTHER = CODEC_PARITY_SHARDS_MAX, QUEUES };

struct drive_load {
    double stored; /* space taken once the running and planned jobs are done */
    double kept;   /* the same without the volumes that will be re-encoded */
    double small;  /* in slots below the noise level of balancing */
    double share;  /* what it would store in a balanced cluster */
    uint64_t room_bytes;
    uint16_t jobs[QUEUES];
    float job_bytes[QUEUES];
};

struct planner {
    const struct plan_cluster *cluster; /* `tier`, or `whole` while a slot borrows a drive */
    const struct plan_cluster *whole;
    struct plan_cluster tier; /* in which the drives of the other tier are draining */
    bool fast;
    uint32_t volume_count; /* of the tier's classes */
    struct plan *plan;
    uint64_t random;
    struct diagnosis *diagnoses; /* by volume */
    struct drive_load loads[PLAN_DRIVES_MAX];
    uint32_t host_rebuilds[PLAN_SITES_MAX];
    uint32_t jobs[WORK_REASONS]; /* running or planned, and not stalled */
    uint32_t unreadable_jobs;    /* on volumes with fewer than k online shards */
    struct goal goals[STORAGE_CLASS_COUNT];
    /* The most data shards that fit, plus one; 0: not computed yet. */
    uint8_t widest[HOST_FAILURES_MAX + 1][DOMAIN_ZONE + 1][CODEC_PARITY_SHARDS_MAX + 1];
    struct limits limits;
    double final_bytes;                /* space taken once every volume has its final profile */
    double doubt_bytes;                /* that re-encoding may take in addition (footprint.h) */
    double final_payload_bytes;        /* in `final_bytes` */
    double reencode_bytes, move_bytes; /* payload that remains, without balancing */
    bool degraded;                     /* a volume with data has a slot that is offline or lost */
};

enum attempt { ATTEMPT_STARTED, ATTEMPT_BUSY, ATTEMPT_BLOCKED };

static inline bool profile_equal(struct redundancy a, struct redundancy b)
{
    return a.data_shards == b.data_shards && a.parity_shards == b.parity_shards;
}

static inline uint32_t all_slots(struct redundancy profile)
{
    return (1u << plan_width(profile)) - 1;
}

/* The payload of a slot, in which work and rates are measured. It is no measure of space. */
static inline uint64_t shard_bytes(uint64_t bytes, struct redundancy profile)
{
    return (bytes + profile.data_shards - 1) / profile.data_shards;
}

/* The space that `bytes` of the volume take in the average slot of this profile. */
static inline double slot_space(const struct plan_volume *volume, uint64_t bytes,
                                struct redundancy profile)
{
    double part = volume->bytes > 0 ? (double)bytes / (double)volume->bytes : 0;
    return (double)plan_footprint(volume, profile).slot_bytes * part;
}

/* True also for a drive and itself. */
static inline bool drives_share_space(const struct plan_cluster *cluster, uint32_t a, uint32_t b)
{
    uint16_t file_system = cluster->drives[a].file_system;
    return a == b || (file_system != 0 && file_system == cluster->drives[b].file_system);
}

static inline bool drive_is_usable(const struct plan_drive *drive)
{
    return drive->standing == DRIVE_IN_SERVICE && drive->online && drive->capacity_bytes > 0;
}

/* --- plan_survey.c --- */

/* True if the cluster has a fast drive or class. */
bool cluster_has_fast_tier(const struct plan_cluster *cluster);
/* Diagnose the tier's volumes, and add up the loads and the remaining work. `plan` is zeroed first.
 */
struct planner *planner_new(const struct plan_cluster *cluster, bool fast, struct plan *plan);
void planner_free(struct planner *planner);
DEFINE_AUTO(planner, planner_free)

/* Computed on first use. */
const struct goal *planner_goal(struct planner *planner, uint8_t storage_class);
/* True if the drives in service, online or not, can hold the profile under the rule. */
bool planner_fits(struct planner *planner, struct spread_rule rule, struct redundancy profile);
/* The class's rule, as far as the volume's parity allows. */
struct spread_rule planner_rule(const struct planner *planner, const struct plan_volume *volume);
/* True if the volume's class is of the planner's tier. */
bool planner_owns(const struct planner *planner, uint32_t volume);
/* The slots whose drives really have this standing. */
uint32_t planner_slots(const struct planner *planner, const struct plan_placement *placement,
                       enum drive_standing standing);
/* The slots on drives of the other tier that are in service. */
uint32_t planner_foreign_slots(const struct planner *planner,
                               const struct plan_placement *placement);
/* True if a move of the volume may write to ordinary drives, although its class is fast. */
bool planner_may_borrow(const struct planner *planner, const struct plan_volume *volume);
/* Set aside the space that a job needs. This is all that the other tier's jobs are charged. */
void planner_reserve(struct planner *planner, const struct plan_job *job);
/* Charge a running or planned job to its drives. */
void planner_account(struct planner *planner, const struct plan_job *job);
/* True if a drive of the job already has as many jobs as it should. */
bool planner_is_busy(const struct planner *planner, const struct plan_job *job);
/* Add the job to the plan unless its drives are busy. */
enum attempt planner_start(struct planner *planner, const struct plan_job *job);

/* --- plan_place.c --- */

/* What the slots to be placed need. */
struct demand {
    struct spread_rule rule;
    double slot_space;
    uint64_t room_bytes;
    unsigned margin_percent; /* of a drive's capacity that must stay free in addition */
    bool is_rebuild;
    uint8_t shunned_host;                 /* 0: none */
    const struct plan_placement *avoided; /* whose drives are not chosen; may be NULL */
};

/* Slots with PLAN_NO_DRIVE do not count. */
struct survival place_survival(const struct plan_cluster *cluster,
                               const struct plan_placement *placement);
/* True if `a` survives every kind of failure at least as often as `b`. */
bool survival_covers(struct survival a, struct survival b);
/* True if the rule's failures are survived. */
bool survival_satisfies(struct survival survival, struct spread_rule rule);
/* What must remain of `before` where only the target has to be kept. */
struct survival survival_promised(struct survival before, const struct plan_target *target);
/* True if a slot of the placement is on the drive. */
bool place_uses(const struct plan_placement *placement, uint32_t drive);
/* The bytes that the demand may still write to the drive; 0 if it is not usable. */
uint64_t place_room(const struct planner *planner, const struct demand *demand, uint32_t drive);
/* True if the drive is usable, is not avoided and has room. */
bool place_accepts(const struct planner *planner, const struct demand *demand, uint32_t drive);
/* Choose drives for `slots`: spread as widely as possible, and otherwise the emptiest. Returns the
 * slots that got one; the others are set to PLAN_NO_DRIVE. */
uint32_t place_slots(struct planner *planner, const struct demand *demand, uint32_t slots,
                     struct plan_placement *placement);
/* Exchange the drives of `slots` for emptier ones wherever that costs no tolerance. */
void place_refine(struct planner *planner, const struct demand *demand, uint32_t slots,
                  struct plan_placement *placement);
/* As spread_relocate. Returns the slots that `placement` now has on other drives. */
uint32_t place_relocate(struct planner *planner, const struct demand *demand,
                        struct plan_placement *placement);

/* --- plan_jobs.c --- */

/* Plan the next job of a volume that has a reason to move. Sets `out_obstacle` if it is blocked. */
enum attempt jobs_plan(struct planner *planner, uint32_t volume,
                       struct plan_obstacle *out_obstacle);
/* True if the slot could be rebuilt on another drive, were its drive given up. */
bool jobs_can_replace(struct planner *planner, uint32_t volume, unsigned slot);
/* True if the drives have room for a re-encoding of at least one of the volume's blocks. */
bool jobs_can_reencode(struct planner *planner, uint32_t volume);
/* True if a re-encoding is to do the work of a move, because some block cannot be read (I131). */
bool jobs_avoid_move(const struct planner *planner, uint32_t volume);
/* The size of the slots that re-encoding creates. */
uint64_t jobs_slot_bytes(const struct planner *planner);
/* The inverse of slot_space, for a volume that has bytes. */
uint64_t jobs_range_for(const struct plan_volume *volume, double space, struct redundancy profile);
/* The space that the fullest slot of the volume's first `bytes` takes with this profile. */
uint64_t jobs_room_needed(const struct plan_volume *volume, uint64_t bytes,
                          struct redundancy profile);
/* The fewest bytes that can be re-encoded. */
uint64_t jobs_range_min(const struct plan_volume *volume);

/* --- plan_shares.c --- */

/* Add `bytes` per slot of a placement with this survival. */
void limits_add(struct limits *limits, struct redundancy profile, struct survival survives,
                double bytes);
/* Set each drive's share of `total` bytes: in proportion to capacity, within the limits. */
void shares_assign(struct planner *planner, double total);
/* The most that the drives in service hold within the limits, if each has `capacities[i]`. */
double shares_capacity(const struct plan_cluster *cluster, const double *capacities,
                       const struct limits *limits);

/* --- plan_balance.c --- */

/* The payload that balancing will move after all other work. */
double balance_forecast(struct planner *planner);
/* Determine what remains to be balanced, and if `may_start`, plan jobs for it. */
void balance_plan(struct planner *planner, bool may_start);

/* --- plan_explain.c --- */

/* "1.5 GiB". Returns `out_text`. */
const char *explain_size(double bytes, char out_text[PLANNER_TEXT_BYTES]);
