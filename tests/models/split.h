/* A model of metadata that is partitioned into key ranges, and the specification of its protocol.
 * It uses no product code.
 *
 * The root group holds the buckets, the leases and the directory of ranges. Each object group owns
 * the keys [start, end), and links to the group that starts at `end`. Ranges split and never merge,
 * so `start` is constant and `end` only falls. Rows outside the bounds are called foreign.
 *
 * Splitting
 *  1. The root records (parent, key, child id), for one split of a parent at a time. Any
 *     coordinator proposes Split to the parent until it is confirmed. Only then does it update the
 *     directory and remove the record, in one entry. A recorded split is never abandoned.
 *  2. Split has no effect unless key < end, and is refused while the parent's last split is
 *     unfinished (rule 6). The parent sets end = key and links to the child. The child gets
 *     [key, old end) and the old link. It inherits the log index and term, the stamp counter and
 *     all rows, except the sessions and the free list.
 *  3. The child's membership is the parent's at that entry, with the same replica ids. A replica
 *     that is not in it, such as a later copy that replays the entry, creates no child.
 *  4. A replica applies Split in five steps, and no other entry meanwhile:
 *       a. Checkpoint the store as of the previous entry into a pending directory inside its own,
 *          and write the child's changes and its empty log there.
 *       b. Sync the pending directory.
 *       c. Write the parent's batch. From here on, any flush may prevent a replay.
 *       d. Flush the parent. From here on, no replay can create the child again.
 *       e. Rename the directory, durably, and start the child. If the host has a replica of the
 *          child already, remove the pending directory instead.
 *  5. At start-up, a pending directory goes on to step e if the parent's store contains its Split.
 *     Otherwise it is removed.
 *  6. The parent does not change its membership, or give up a replica, until it commits
 *     SplitEnd(child). It proposes that once each voter of the child has started, or has been
 *     replaced by the child. The model has no time, and so omits the exception of I95 for a child
 *     that stays unavailable.
 *
 * Routing
 *  7. A group checks its bounds in apply, and in the snapshot of a read. It responds ERR_MOVED with
 *     its link, which the caller follows, so routing works with any old directory and no root.
 *  8. Sessions belong to one group and are checked before the bounds. A write with an unknown
 *     outcome is repeated there, under the same sequence, until it has a result. It goes to another
 *     group only after ERR_MOVED. If the session has expired, the outcome stays unknown.
 *  9. An operation on all ranges is a sweep: it addresses the owner of a cursor key, and advances
 *     the cursor to the `end` in the response. It never takes a bound from the directory. A listing
 *     is a sweep that returns no foreign row.
 *
 * Blocks
 * 10. A copy shares blocks only if its group owns both keys. Otherwise the bytes are copied.
 * 11. Cleanup entries drop all foreign rows, including those left from earlier splits, and free
 *     nothing. They mark a block as shared if the group still has a referrer for it.
 * 12. Until then foreign rows count as referrers, and nothing else changes them. In particular an
 *     intent has an object key, and only the owner of that key expires it.
 * 13. When the last referrer of a block goes, the block joins the free list unless it is shared.
 * 14. The root records a lease as closed only after a sweep has committed its refusal.
 * 15. The orphan pass is a sweep. It collects a block only if each response says, from one
 *     snapshot, that the group refuses the lease and has no referrer.
 *
 * Deleting a bucket
 * 16. The root numbers the attempt, and a sweep commits Freeze(n). A group keeps the highest
 *     attempts that it has frozen and thawed, and refuses writes, which are retried, while
 *     frozen > thawed. Freeze(n) fails if n <= thawed or if the group owns an object of the bucket.
 * 17. The root commits the decision, to delete or to abort, only while attempt n is the latest and
 *     is undecided. It keeps the decision until a sweep has committed Close or Thaw(n), and any
 *     coordinator resumes from that record.
 *
 * Raft is reduced to one committed log per group, which grows while a majority runs, and to atomic
 * membership changes, so Split must also be refused while a membership is joint. The root is one
 * linearizable state, and there is one bucket. The model has no versions, readers, repair or bucket
 * settings. Nor does it say how to divide the rows that have no object key: manifests, jobs, queued
 * events, backup holds and counters. */
#pragma once
#include "model.h"

/* The invariants, by the message for their violation. */
#define OWNERSHIP "a key does not have exactly one owner"
#define LINEARIZABILITY "a request is not linearizable, or a write did not take effect exactly once"
#define LISTING "a listing omits an object that existed throughout"
#define LIVE_BLOCK "a live block was collected"
#define LEAK "an unreferenced block is never collected"
#define CLOSED_LEASE "a block became live under a closed lease"
#define DELETED_BUCKET "a deleted bucket has an object"
#define VOTER_RESET "a voter forgot what it had acknowledged"
#define QUORUM "a group lost its majority to the failure of at most one host"
#define DIVERGENCE "replicas differ at the same index"
#define PROGRESS "work does not finish after the faults have ended"

/* The comments name the rule that each one breaks. */
enum bug {
    BUG_NONE,
    BUG_DIRECTORY_FIRST,          /* 1 */
    BUG_SPLIT_REPEATED,           /* 2 */
    BUG_CHILD_WITHOUT_LINK,       /* 2 */
    BUG_CHILD_WITHOUT_STAMP,      /* 2 */
    BUG_CHILD_WITHOUT_MARKS,      /* 2 */
    BUG_CHILD_WITHOUT_REFUSALS,   /* 2 */
    BUG_CHILD_WITHOUT_FREEZE,     /* 2 */
    BUG_CHILD_ID_BY_HOST,         /* 3 */
    BUG_CHECKPOINT_OF_LAST_FLUSH, /* 4a */
    BUG_CHECKPOINT_NOT_SYNCED,    /* 4b */
    BUG_START_BEFORE_FLUSH,       /* 4d */
    BUG_CHILD_OVERWRITTEN,        /* 4e */
    BUG_PENDING_ALWAYS_REMOVED,   /* 5 */
    BUG_MEMBERSHIP_DURING_SPLIT,  /* 6 */
    BUG_WRITE_IGNORES_BOUNDS,     /* 7 */
    BUG_READ_IGNORES_BOUNDS,      /* 7 */
    BUG_BOUNDS_BEFORE_SESSION,    /* 8 */
    BUG_REROUTE_AFTER_TIMEOUT,    /* 8 */
    BUG_RETRY_IN_NEW_SESSION,     /* 8 */
    BUG_LIST_BY_DIRECTORY,        /* 9 */
    BUG_LIST_FOREIGN,             /* 9 */
    BUG_COPY_FROM_FOREIGN,        /* 10 */
    BUG_COPY_SHARES_ACROSS,       /* 10 */
    BUG_CLEANUP_FREES,            /* 11 */
    BUG_CLEANUP_OF_LAST_SPLIT,    /* 11 */
    BUG_FOREIGN_NO_REFERRER,      /* 12 */
    BUG_FOREIGN_INTENT_EXPIRES,   /* 12 */
    BUG_SHARED_FREED,             /* 13 */
    BUG_REFUSE_BY_DIRECTORY,      /* 14 */
    BUG_ORPHANS_BY_DIRECTORY,     /* 15 */
    BUG_ORPHANS_BY_ROOT_LEASE,    /* 15 */
    BUG_FREEZE_BY_DIRECTORY,      /* 16 */
    BUG_FREEZE_COUNTS_FOREIGN,    /* 16 */
    BUG_FREEZE_AFTER_THAW,        /* 16 */
    BUG_THAW_ANY_ATTEMPT,         /* 16 */
    BUG_DECIDE_ANY_ATTEMPT,       /* 17 */
    BUG_ABORT_NOT_RECORDED,       /* 17 */
    BUG_THAW_BY_DIRECTORY,        /* 17 */
    BUG_COUNT,
};

enum {
    KEYS = 6,
    GROUPS = 4, /* group 0 is nobody's child, so 0 also means "none" */
    HOSTS = 3,
    CLIENTS = 3,
    DELETERS = 2,
    BLOCKS = 64, /* 0 means "none" */
    LEASE_BLOCKS = 4,
    LOG_MAX = 1536,
    WRITES_MAX = 1024,
    DELAYED_MAX = 8,
};

/* --- the state machine of an object group: split_state.c --- */

enum command_type {
    COMMAND_NONE,
    /* in a session */
    COMMAND_PUT,
    COMMAND_STAGE,      /* a block under an intent */
    COMMAND_PUT_STAGED, /* ends the intent */
    COMMAND_COPY,
    COMMAND_DELETE,
    /* without a session, so any of them may be applied again much later */
    COMMAND_OPEN_SESSION,
    COMMAND_EXPIRE_SESSION,
    COMMAND_EXPIRE_INTENTS,
    COMMAND_SPLIT,
    COMMAND_SPLIT_END,
    COMMAND_CLEANUP,
    COMMAND_FREE_DONE,
    COMMAND_REFUSE,
    COMMAND_FREEZE,
    COMMAND_THAW,
    COMMAND_CLOSE,
    /* not logged */
    QUERY_GET,
    QUERY_LIST,
    QUERY_ORPHANS,
};

struct command {
    enum command_type type;
    uint8_t key, source_key, block, child, client;
    uint16_t session, sequence, attempt;
    uint16_t write;  /* identifies it for the checks */
    uint64_t blocks; /* of COMMAND_REFUSE */
};

enum status {
    STATUS_OK,
    STATUS_MOVED,
    STATUS_BUSY, /* try again */
    STATUS_SESSION_CLOSED,
    STATUS_NOT_FOUND,
    STATUS_NOT_EMPTY,
    STATUS_REFUSED,
};

struct result {
    enum status status;
    unsigned end, link; /* of the group */
    bool is_new;        /* the command was executed now, and not repeated */
    unsigned key, block, session;
    uint64_t blocks;
};

/* Has no padding, so that replicas can be compared as bytes. */
struct store {
    uint64_t shared, free, refused; /* sets of blocks */
    uint64_t cleanup;               /* the keys that it has yet to visit */
    unsigned index, stamp;
    unsigned start, end, link;
    unsigned splitting; /* the child, until SplitEnd */
    unsigned frozen, thawed, closed;
    unsigned objects[KEYS], stamps[KEYS], intents[KEYS]; /* blocks, but for the stamps */
    struct session {
        unsigned id, sequence;
        enum status status;
    } sessions[CLIENTS];
};

static inline bool command_has_session(const struct command *command)
{
    return command->type >= COMMAND_PUT && command->type <= COMMAND_DELETE;
}

static inline bool command_is_query(const struct command *command)
{
    return command->type >= QUERY_GET;
}

struct result store_apply(struct store *store, const struct command *command, enum bug bug);
struct result store_query(const struct store *store, const struct command *query, enum bug bug);
/* Whether the command is a Split that takes effect as the next entry. */
bool store_splits(const struct store *store, const struct command *command, enum bug bug);
/* The first state of the child, from the parent before it applies `split`. */
struct store store_child(const struct store *parent, const struct command *split, enum bug bug);
/* The blocks that the rows of the keys [from, to) refer to. */
uint64_t store_referenced(const struct store *store, unsigned from, unsigned to);

/* --- the world --- */

/* The last step of rule 4 that a replica has taken. */
enum stage { STAGE_NONE, STAGE_CHECKPOINTED, STAGE_SYNCED, STAGE_APPLIED, STAGE_FLUSHED };

enum event {
    EVENT_POWER_CUT, /* one for each stage */
    EVENT_REPLAYED_SPLIT = EVENT_POWER_CUT + STAGE_FLUSHED + 1,
    EVENT_CHILD_EXISTED,
    EVENT_SPLIT_OF_CHILD,
    EVENT_MOVED_AFTER_TIMEOUT,
    EVENT_RESULT_FROM_FORMER_OWNER,
    EVENT_LISTING_MOVED,
    EVENT_SHARED_BLOCK,
    EVENT_FROZEN_SPLIT,
    EVENT_BUCKET_DELETED,
    EVENT_BUCKET_THAWED,
    EVENT_COUNT,
};

struct replica {
    unsigned id;                 /* 0: the host has none */
    struct store store, flushed; /* a power cut leaves the second */
    enum stage stage;
    unsigned child; /* in the pending directory */
    struct store pending;
};

struct group {
    bool exists;
    unsigned parent, first_index;
    unsigned members[HOSTS], first_members[HOSTS]; /* replica ids */
    bool has_voted[HOSTS];                         /* of the members */
    struct replica replicas[HOSTS];
    struct store committed; /* the result of the whole log */
    struct command log[LOG_MAX];
};

enum bucket_state { BUCKET_LIVE, BUCKET_FREEZING, BUCKET_THAWING, BUCKET_CLOSING, BUCKET_GONE };

struct root {
    unsigned directory[KEYS];
    struct command splits[GROUPS]; /* by parent */
    unsigned group_count;
    uint64_t closed; /* the blocks of closed leases */
    enum bucket_state bucket;
    uint16_t attempt;
};

/* A process with one request or sweep in progress. */
struct caller {
    struct command command; /* COMMAND_NONE: idle */
    unsigned group;
    unsigned directory[KEYS]; /* cached */
};

struct client {
    struct caller caller;
    uint16_t sessions[GROUPS];
    uint16_t sequence;
    bool is_uncertain;
    uint64_t unlisted; /* keys that have existed since the listing began, and were not returned */
};

enum write_state { WRITE_OPEN, WRITE_APPLIED, WRITE_FAILED };

struct world {
    struct model *model;
    enum bug bug;
    bool is_calm; /* the faults have ended, and no new work begins */
    /* Drawn for each seed. */
    unsigned loss_percent, cut_percent, slow_host;
    bool deletes_bucket;

    bool is_down[HOSTS];
    unsigned replica_count;
    struct group groups[GROUPS];
    struct root root;
    struct delayed {
        unsigned group;
        struct command command;
    } delayed[DELAYED_MAX];

    struct client clients[CLIENTS];
    struct caller lease_closer, collector, deleters[DELETERS];
    uint64_t orphans; /* the collector's candidates */
    unsigned block_count;
    uint64_t stored; /* the blocks on the drives */

    /* What a single store would hold. Only the checks read it. */
    unsigned objects[KEYS], stamps[KEYS];
    enum write_state writes[WRITES_MAX];
    uint16_t write_count;
};

/* --- groups and their replicas: split_group.c --- */

void groups_init(struct world *world);
/* Each member has its replica. */
bool group_is_complete(const struct group *group);
/* Send a request over the faulty network. False: no response, and the outcome is unknown. */
bool group_call(struct world *world, unsigned group, const struct command *command,
                struct result *out_result);
void deliver_delayed(struct world *world);
void advance_replica(struct world *world);
void flush_replica(struct world *world);
void replace_replica(struct world *world);
void lose_replica(struct world *world);
void cut_power(struct world *world);
void restart_host(struct world *world);

/* --- the invariants: split_check.c --- */

/* At the moment when a group commits a command or answers a query. */
void check_result(struct world *world, const struct group *group, const struct command *command,
                  const struct result *result);
/* When a client receives the final result of a write. */
void check_response(struct world *world, const struct command *command, enum status status);
void check_blocks(struct world *world);
uint64_t live_keys(const struct world *world);
uint64_t live_blocks(const struct world *world);
