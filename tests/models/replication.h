/* A model of replication between two sites, and the specification of its protocol. It uses no
 * product code. Every clock is within TOLERANCE of real time, and WINDOW is much longer.
 *
 * Versions
 *  1. A stamp is a version's id and its place in the history. A key has at most one null version,
 *     which also has a stamp. Tags, legal hold and GOVERNANCE retention each have a clock of the
 *     same kind. The COMPLIANCE date is a separate field that only grows, and applies until it
 *     expires. Setting it, or deleting with a bypass, clears GOVERNANCE under a new clock.
 *  2. A range issues plain stamps, from a counter, until it is linked or recovered. Then it issues
 *     clock stamps (top bit, time, counter, site), above every stamp and clock that it has issued
 *     or received. Linking switches both buckets, and is refused if both have had plain stamps.
 *  3. The child of a split inherits the clock, the log index, the cursor and the rows of its keys.
 *
 * Sending
 *  4. The entry that changes a version sets its pending row, whose counter is the log index. A new
 *     row takes the entry's time. A received change sets none, except under rule 11.
 *  5. If the rule replicates permanent deletions, a deletion leaves a tombstone, which is the
 *     version without its data, and a pending row. Otherwise it removes the pending row too.
 *  6. A cursor queues all versions, replicas and tombstones included, with time 0. A new pass,
 *     whose number is never reused, begins when the incarnation of either site changes.
 *  7. A worker notes the time, reads the row and the version or tombstone in one linearizable read,
 *     and sends them. Its acknowledgement counts only in the same pass. It removes the row if the
 *     counter is unchanged, and otherwise raises the row's time to that of the read.
 *
 * Receiving
 *  8. A range refuses a send that was read more than WINDOW ago, or that does not name both its own
 *     incarnation and the one that it has recorded for the sender from a heartbeat.
 *  9. Of two states with one id, the higher (stamp, revival, is_deleted) wins. If the stamps are
 *     equal, each field takes the higher clock, and the later COMPLIANCE date holds. The same stamp
 *     with other contents is refused.
 * 10. A version that loses to a tombstone is refused, so its sender tries again.
 * 11. A deletion merges its fields first. If the version is still locked, the target keeps it,
 *     raises its revival above the deletion's and queues it, so that it returns to the sender. But
 *     if the deletion's own retention has not expired by the target's clock, it is refused.
 * 12. A locked null version refuses every send with a higher stamp.
 * 13. A tombstone is dropped 2 * WINDOW after it was written or last acknowledged, but not while it
 *     is pending or ahead of the cursor.
 *
 * Status
 * 14. A range's T is the lowest time of its rows and of the start of the read, less TOLERANCE. It
 *     has none during a pass. A bucket's T is the lowest of its ranges, which must all name the
 *     same incarnation of the target. A version is COMPLETED from the removal of its row until its
 *     next change, but not while it is ahead of the cursor.
 * 15. A recovery changes the site's incarnation, and issues no stamp for 2 * TOLERANCE.
 *
 * Sites
 * 16. Sites replicate in both directions at all times, with deletions. The standby only refuses
 *     client writes, so a change of roles needs no pass. It keeps a T from the primary only for the
 *     incarnation that the T names.
 * 17. A planned switch makes each range read-only, then waits for its pass and its rows. The
 *     standby accepts the promotion only in the incarnation that all ranges named.
 * 18. A promotion raises the epoch. On contact, the site with the lower epoch becomes the standby.
 *
 * Limits, which the checks allow
 *  a. A deleted version returns if it has a lock that the deleting site had not seen (rule 11). In
 *     one-way replication it only stays at the target.
 *  b. After a recovery, a deleted version may return if the recovered site lacks its tombstone and
 *     the other drops its own before it learns of the recovery, or does not send.
 *  c. Of concurrent null versions, or changes to one field, only the highest stamp survives. A
 *     one-way target keeps what a recovered source has lost, and that supersedes the older state.
 *  d. T and COMPLETED describe the incarnation of the target that the source last heard of.
 *  e. Rule 12 holds back T, and a planned switch, until the lock ends.
 *
 * A range is one linearizable state, and a delete marker is a version like any other. Recoveries do
 * not roll back links, roles or epochs. There is no third site, lifecycle or filter. The order of
 * deletions (I267), and those of a former primary (I276), are left to tests/sim/sites. */
#pragma once
#include "model.h"

/* The invariants, by the message for their violation. */
#define ORDER "a write does not supersede what its site held"
#define DIVERGENCE "the sites differ after the faults have ended"
#define PROGRESS "the sites do not stop sending after the faults have ended"
#define RESYNC "a resynchronization changed a version"
#define WATERMARK "a change from before T is not at the target"
#define COMPLETED "a COMPLETED version is not at the target"
#define RETURNED "a deleted version returned"
#define DESTROYED "replication removed a version that no replicated request had removed"
#define LOCK "replication removed a locked version"
#define PROMOTION "a promoted site lacks a change that it should have"
#define PRIMARY "there is not exactly one primary after contact"

/* The comments name the rule that each one breaks. */
enum bug {
    BUG_NONE,
    BUG_ONE_RETENTION_FIELD,     /* 1 */
    BUG_BYPASS_KEEPS_RETENTION,  /* 1 */
    BUG_CLOCK_IGNORES_RECEIVED,  /* 2 */
    BUG_PLAIN_ON_BOTH_SIDES,     /* 2 */
    BUG_PLAIN_UNTIL_REPLICA,     /* 2 */
    BUG_PLAIN_AFTER_RECOVERY,    /* 2 */
    BUG_CHILD_WITHOUT_CURSOR,    /* 3 */
    BUG_COUNTER_PER_ROW,         /* 4 */
    BUG_ECHO,                    /* 4 */
    BUG_GONE_MEANS_DELETED,      /* 5 */
    BUG_CURSOR_ROWS_TIMED,       /* 6 */
    BUG_CURSOR_SKIPS_TOMBSTONES, /* 6 */
    BUG_NO_PASS_FOR_TARGET,      /* 6 */
    BUG_NO_PASS_FOR_SOURCE,      /* 6 */
    BUG_STALE_READ,              /* 7 */
    BUG_ACK_ANY_COUNTER,         /* 7 */
    BUG_ACK_ANY_PASS,            /* 7 */
    BUG_NO_WINDOW,               /* 8 */
    BUG_ANY_SOURCE_INCARNATION,  /* 8 */
    BUG_ANY_TARGET_INCARNATION,  /* 8 */
    BUG_LAST_NULL_WINS,          /* 9 */
    BUG_LAST_FIELD_WINS,         /* 9 */
    BUG_NO_TOMBSTONE_IF_ABSENT,  /* 9 */
    BUG_TOMBSTONE_ACCEPTS,       /* 10 */
    BUG_DELETION_WITHOUT_FIELDS, /* 11 */
    BUG_DELETION_IGNORES_LOCK,   /* 11 */
    BUG_LOCK_REFUSES_DELETION,   /* 11 */
    BUG_REVIVAL_BY_SLOW_CLOCK,   /* 11 */
    BUG_LOCKED_NULL_REPLACED,    /* 12 */
    BUG_PENDING_TOMBSTONE_DROPS, /* 13 */
    BUG_TOMBSTONE_NOT_RESTARTED, /* 13 */
    BUG_TOMBSTONE_DROPS_IN_PASS, /* 13 */
    BUG_T_OF_QUEUE_HEAD,         /* 14 */
    BUG_T_WITHOUT_TOLERANCE,     /* 14 */
    BUG_T_MIXES_INCARNATIONS,    /* 14 */
    BUG_COMPLETED_DURING_PASS,   /* 14 */
    BUG_STAMPS_RIGHT_AFTER,      /* 15 */
    BUG_STANDBY_WITHOUT_PASS,    /* 16 */
    BUG_T_SURVIVES_RECOVERY,     /* 16 */
    BUG_SWITCH_WHILE_WRITABLE,   /* 17 */
    BUG_SWITCH_DURING_PASS,      /* 17 */
    BUG_SWITCH_ANY_INCARNATION,  /* 17 */
    BUG_STEP_DOWN_DROPS_ROWS,    /* 18 */
    BUG_PROMOTION_IN_SAME_EPOCH, /* 18 */
    BUG_COUNT,
};

enum event {
    EVENT_REVIVAL,
    EVENT_NULL_BLOCKED,
    EVENT_TOMBSTONE_MET,
    EVENT_RETURN_AFTER_RECOVERY,
    EVENT_ROW_RETIMED,
    EVENT_FORCED_PROMOTION,
    EVENT_FAILBACK,
    EVENT_COUNT,
};

enum {
    SITES = 2,
    KEYS = 2,
    ENTRIES = 4, /* of a key; the first is for the null version */
    MESSAGES = 8,
    CHANGES_MAX = 64,
    TOLERANCE = 2,
    WINDOW = 12,
    CLOCK_STAMP = 1 << 30,
};

enum field_name { FIELD_TAGS, FIELD_HOLD, FIELD_GOVERNANCE, FIELD_COUNT };

/* Has no padding, so that versions can be compared as bytes. */
struct version {
    unsigned stamp; /* 0: none */
    unsigned write; /* the contents: the number of the change that created it */
    unsigned revival, compliance_until;
    uint16_t is_null, is_deleted;
    struct field {
        unsigned clock, value;
    } fields[FIELD_COUNT];
};

struct entry {
    struct version version;
    unsigned tombstone_time;
    struct row {
        unsigned counter; /* 0: not pending */
        unsigned time;
        unsigned position; /* in commit order, for BUG_T_OF_QUEUE_HEAD */
    } row;
    bool is_completed;
};

/* What a recovery rolls back. After the split, each key has the range with its number. */
struct store {
    bool is_split;
    struct range {
        unsigned clock, index, pass, cursor, peer_incarnation;
        bool is_read_only;
    } ranges[KEYS];
    struct key {
        struct entry entries[ENTRIES];
        uint64_t changes, removed; /* for the checks: made here, and the writes removed here */
    } keys[KEYS];
};

/* Visits the ranges one at a time. */
struct sweep {
    unsigned key, time, incarnation;
};

struct site {
    struct store store, backup;
    unsigned incarnation, epoch;
    unsigned primary_watermark; /* the T that it has received */
    bool is_standby, is_switching, has_object_lock;
    bool is_cut_off; /* its requests do not arrive, but those of the peer do */
    struct sweep status, drain;
};

struct message {
    enum { MESSAGE_NONE, MESSAGE_SEND, MESSAGE_ACK } type;
    unsigned source, key, counter, pass, read_time, source_incarnation, target_incarnation;
    struct version version;
};

enum mode { MODE_ONE_WAY, MODE_TWO_WAY, MODE_SITES, MODE_COUNT };

struct world {
    struct model *model;
    enum bug bug;
    /* Drawn for each seed. */
    enum mode mode;
    bool replicates_deletions;
    unsigned null_percent, recoveries_left;

    bool is_linked, is_calm, was_forced;
    unsigned now, pass_count, version_counts[KEYS];
    struct site sites[SITES];
    struct message messages[MESSAGES];

    /* The history of the clients, with the state that each request left. For the checks only. */
    struct change {
        unsigned key, time;
        struct version version;
    } changes[CHANGES_MAX];
    unsigned change_count;
    uint64_t excused; /* the writes under limit b */
};

static inline bool is_live(const struct version *version)
{
    return version->stamp != 0 && !version->is_deleted;
}

static inline bool is_sender(const struct world *world, unsigned site)
{
    return world->is_linked && (site == 0 || world->mode != MODE_ONE_WAY);
}

static inline struct range *range_of(struct store *store, unsigned key)
{
    return &store->ranges[store->is_split ? key : 0];
}

static inline unsigned range_end(const struct store *store, unsigned key)
{
    return store->is_split ? key + 1 : KEYS;
}

/* --- the state machine of a range: replication_range.c --- */

unsigned read_clock(struct world *world);
unsigned issue_stamp(struct world *world, unsigned site, unsigned key);
bool is_locked(const struct version *version, unsigned time);
/* The entry with the version's id, or else an empty one. */
struct entry *find_entry(struct key *key, const struct version *version);
/* Commit a client's request, which leaves this state. */
void commit_change(struct world *world, unsigned site, unsigned key, const struct version *version);
void begin_pass(struct world *world, unsigned site, unsigned key);
void advance_cursor(struct world *world, unsigned site, unsigned key);
/* False: refused. */
bool receive(struct world *world, const struct message *send);
void acknowledge(struct world *world, const struct message *ack);
void drop_tombstones(struct world *world, unsigned site, unsigned key);
/* Of the range that owns the key. 0: none. */
unsigned range_watermark(struct world *world, unsigned site, unsigned key);

/* --- the invariants: replication_check.c --- */

/* Before a client's request, or a send, replaces a state. */
void check_change(struct world *world, const struct key *key, const struct version *version);
void check_received(struct world *world, struct key *key, const struct version *before,
                    const struct version *after);
/* The peer has each change that the site made before `time` and has not lost. */
void check_replicated(struct world *world, unsigned site, unsigned time, const char *violation);
void check_at_peer(struct world *world, unsigned site, unsigned key, const struct version *version,
                   const char *violation);
void check_converged(struct world *world);
/* Apply limit b. */
void excuse_forgotten_deletions(struct world *world);
/* The same, for a tombstone that was dropped before its site learned of a recovery. */
void excuse_dropped_tombstone(struct world *world, struct key *key, const struct version *dropped);
