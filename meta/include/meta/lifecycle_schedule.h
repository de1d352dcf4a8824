/* Where lifecycle passes stand, and when the next ones are needed.
 *
 * A key range stores a schedule for each bucket with rules and each kind of pass. The pass records
 * its position, and the earliest time at which anything that it has seen falls due. The state
 * machine records what has changed since the pass began. Together they cover every version and
 * upload of the range (I170). Both sides of a split inherit the schedules, and a range that a
 * recovery widens loses them. Errors: meta/client.h. */
#pragma once
#include "base/hash.h"
#include "meta/range_work.h"

#define SCHEDULE_NEVER UINT64_MAX

/* The numbers are stored. */
enum pass_stage { PASS_FINISHED = 0, PASS_VERSIONS = 1, PASS_UPLOADS = 2 };

struct lifecycle_schedule {
    uint64_t revision;         /* 0: none is stored */
    struct hash128 rules_hash; /* the times below hold for these rules, */
    uint64_t day_ms;           /* and for days of this length */
    enum pass_stage stage;
    struct key_bound cursor; /* its bucket is the schedule's; the stage is done through its key */
    uint64_t finished_ms;    /* the end of the last complete pass; 0: none */
    uint64_t due_ms;
    /* Kept by the state machine: the earliest time from which the age of something new counts. 0
     * after a change that can make old versions due, such as a new tag. */
    uint64_t changed_ms;
};

/* `work` is RANGE_WORK_EXPIRATION or RANGE_WORK_TRANSITION. A bucket without a schedule gets a
 * zeroed one. */
enum err meta_schedule_find(struct io *io, struct meta_client *client, uint64_t group,
                            uint64_t bucket_id, enum range_work work,
                            struct lifecycle_schedule *out_schedule);

/* The numbers are stored. */
enum schedule_action {
    SCHEDULE_BEGIN = 0, /* a pass, which will see all changes so far */
    SCHEDULE_ADVANCE = 1,
    SCHEDULE_REMOVE = 2,
};
/* Replace the schedule that has this revision, and update the revision. ERR_STALE: another host was
 * faster. ERR_MOVED: the bucket has left the range. */
enum err meta_schedule_store(struct io *io, struct meta_client *client, uint64_t group,
                             enum range_work work, enum schedule_action action,
                             struct lifecycle_schedule *schedule);
