/* Which replicas there are to be, and the next step towards them: pure functions of a view.
 *
 * The leader's host looks, takes one step and looks again. Each step is a membership change that
 * Raft makes safe, or concerns a replica that is in no membership; so whoever looks next, after a
 * crash or a change of leader, goes on from what is there. */
#pragma once
#include "meta/group.h"
#include "meta/ranges.h"
#include "raft/raft.h"

enum {
    PLAN_REPLICAS_MAX = 32,
    PLAN_REPLICA_HOSTS_MAX = META_VOTERS_WANTED_MAX, /* the cap */
};

struct plan_replica {
    uint64_t id;
    uint64_t host; /* 0: this one, while there are no others */
    bool runs;
    bool silent;   /* its host is, for a while: runs, as far as is known */
    bool ready;    /* has nearly everything */
    bool full;     /* is on a full drive and is to leave it */
    bool joins;    /* was made to become a member */
    bool leaving;  /* its host is being removed or is replicaless, so it must not vote */
    bool overdue;  /* silent for so long that another host may take its place */
    bool retiring; /* its host has been told to delete a replica that is no member */
    bool ahead;    /* its host is online and reports a later term than the leader's */
    /* The zone and the rack of its host, the one that matters more first. 0: unknown. */
    uint8_t domains[2];
};

/* An online host that has no replica and can make one. */
struct plan_spare {
    uint64_t host;
    uint8_t domains[2];
    bool full; /* its last replica was */
    bool invited, copying;
};

struct plan_view {
    struct raft_membership membership; /* committed, not joint */
    uint64_t leader;
    uint64_t lagging; /* needs entries that were cut; 0: none */
    struct plan_replica
        replicas[PLAN_REPLICAS_MAX]; /* those that run or are known to have failed */
    uint32_t replica_count;
    uint32_t hosts;           /* 0: only this one */
    uint32_t hosts_leaving;   /* of those; fewer than all */
    uint64_t own_host;        /* where the leader is */
    uint32_t drives;          /* of this host */
    uint32_t drives_able;     /* that have a replica, or could */
    bool place;               /* one of them takes a new replica now */
    bool shrinks;             /* plan_shrinks was true for RECONCILE_SHRINK_NS */
    bool capped;              /* only PLAN_REPLICA_HOSTS_MAX hosts are to have a replica */
    struct range_hints hints; /* followed where nothing else speaks against them */
    uint32_t spare_count;
    struct plan_spare spares[META_HOSTS_MAX];
};

/* The hosts that may keep a replica and are not being removed. */
static inline uint32_t plan_hosts_remaining(const struct plan_view *view)
{
    return view->hosts - view->hosts_leaving;
}

struct plan_wanted {
    uint32_t voters, learners;
};
/* By the drives of one host. */
struct plan_wanted plan_wanted_of(uint32_t drives);

struct plan_count {
    struct plan_wanted wanted;
    uint32_t running; /* replicas */
    uint64_t live[RAFT_VOTERS_MAX];
    uint64_t ready[RAFT_LEARNERS_MAX]; /* learners that run and have nearly everything */
    uint32_t live_count, dead_count, ready_count;
    uint32_t behind_count; /* voters that run and do not have nearly everything */
    /* One learner more than wanted, while a voter moves from a full drive to another one. */
    uint32_t moving;
};
void plan_count(const struct plan_view *view, struct plan_count *out);

/* Voters that nobody replaces are to be left out, once this was so for a while: the drive may come
 * back. */
bool plan_shrinks(const struct plan_view *view);
/* The wanted voters are there, and up to date. */
bool plan_is_settled(const struct plan_count *count);

enum plan_kind {
    PLAN_NOTHING,
    PLAN_WAIT,     /* for a replica to catch up, or for a drive */
    PLAN_CHANGE,   /* the membership, to `target` */
    PLAN_MAKE,     /* a replica, on a drive that takes one */
    PLAN_DELETE,   /* `replica`, which is in no membership */
    PLAN_REMAKE,   /* `replica` is to be given up: the log was cut before it had all */
    PLAN_TRANSFER, /* the leadership, to the voter `replica` */
};
struct plan_step {
    enum plan_kind kind;
    uint64_t replica;
    struct raft_membership target;
    const char *why; /* for people */
};
struct plan_step plan_next(const struct plan_view *view);
/* The same with several hosts, of which each has at most one replica: up to two hosts the voters
 * are on the drives of the first one, and the other has a copy; from three on there are 3 or 5
 * voters, each on another host, spread over zones and racks. PLAN_DELETE and PLAN_REMAKE may be
 * another host's to carry out. Leaving hosts do not count. Without the cap they keep a learner,
 * from which they serve requests until they stop. */
struct plan_step plan_hosts_next(const struct plan_view *view);
/* Enough hosts have a replica, and the voters keep up. */
bool plan_hosts_are_settled(const struct plan_view *view);
/* How badly these voters are placed; lower is better. NULL stands for one that is gone. */
uint32_t plan_voter_cost(const struct plan_replica *const *voters, uint32_t count);
/* By how much the cost falls at best if `candidate` takes the place of a voter other than the
 * leader; a move that is hinted and costs nothing gains 1. Unless that is 0,
 * *out_at (may be NULL) is the voter's place in the membership. */
uint32_t plan_exchange_gain(const struct plan_view *view, const struct plan_replica *candidate,
                            uint32_t *out_at);

/* --- the cap (I75) ---
 *
 * With more than five hosts, five have a voter and the others have nothing. A voter is replaced by
 * inviting a spare host, whose copy joins as a learner, catches up and is exchanged for the voter,
 * which is then removed and deleted. None of this is stored: a new leader decides afresh. */

/* Whether a replica that is no voter has a use as a learner. */
bool plan_needs(const struct plan_view *view, const struct plan_replica *replica);
/* The host is to make a second replica, because its only one is on a full drive. */
bool plan_moves_within_host(const struct plan_view *view, uint64_t host);
struct plan_invitations {
    uint32_t count;
    uint64_t hosts[PLAN_REPLICA_HOSTS_MAX];
};
/* The spare hosts that are to make a replica. Empty if the cap leaves room for every host. */
struct plan_invitations plan_invite(const struct plan_view *view);

/* Before anything else, and while nothing is committed: a sole voter commits nothing without its
 * learners, so it lets go of those that do not run. PLAN_CHANGE or PLAN_NOTHING. */
struct plan_step plan_let_go(const struct plan_view *view);
