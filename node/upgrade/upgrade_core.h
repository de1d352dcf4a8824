/* What upgrade.c shares with the operator's commands in upgrade_control.c, and with
 * upgrade_floor.c. */
#pragma once
#include "cluster/cluster.h"
#include "meta/features.h"
#include "runtime/sync.h"
#include "upgrade.h"
#include "upgrade_decision.h"

#include <stdatomic.h>

enum { UPGRADE_RACES_MAX = 4 }; /* lost updates of the decision before a command gives up */
#define UPGRADE_CALL_NS (5 * IO_NS_PER_S)

static const struct upgrade_decision UPGRADE_HELD = {.is_held = true};
static const struct upgrade_decision UPGRADE_FINALIZED = {.finalized_level = FEATURE_LEVEL_LATEST};

struct upgrade {
    struct io *home;
    struct storage *storage;
    struct cluster *cluster;
    struct host_list hosts;
    struct meta_group *root;
    struct meta_client *meta;
    struct gauge *level_gauge;
    struct host_release release; /* of this process; never changes */
    atomic_bool wants_hold;      /* --hold-upgrade, until the metadata records it */
    uint64_t reminder_ns;        /* when to log the hold again */
    struct fiber_group users;    /* of the storage: RPC handlers */
    bool stopping;
    bool had_old_drives, had_old_level; /* below the floor, at this start */
    bool has_floor;
    bool is_counting; /* and has logged that */
    bool is_counted;
    uint64_t blocker_id; /* the last one logged, with its reason */
    enum err blocker_err;
};

struct member_report {
    struct host_release release;
    bool wants_hold;
    uint32_t drives_version; /* 0: its release does not tell */
};

/* Who raises the level. */
enum initiator {
    BY_ITSELF,   /* respects a hold */
    BY_OPERATOR, /* ends it */
    BY_RECOVERY, /* ends it, and does not wait for offline hosts */
};

/* Unless `prepare` is 0, the member records that level on its drives before it responds. */
enum err upgrade_call_member(struct io *io, struct upgrade *upgrade, uint64_t node_id,
                             uint8_t prepare, uint64_t timeout_ns,
                             struct member_report *out_report);
/* From `level`, without the others' consent. ERR_PRECONDITION, with a log line: it is held. */
enum err upgrade_raise_to_floor(struct io *io, struct upgrade *upgrade, uint32_t level);
/* OK: every member and gateway supports the latest level. */
enum err upgrade_check_support(struct io *io, struct upgrade *upgrade, enum initiator initiator);
/* Read and publish the level without raising it. ERR_UNSUPPORTED: it is not the latest. */
enum err upgrade_follow_level(struct io *io, struct upgrade *upgrade);
