/* The replica planner: pure functions of the leader's view of one Raft group.
 *
 * group_plan_choose.c chooses the replicas, and group_plan.c picks the next safe step towards them.
 * The leader's host looks, takes one step and looks again. Each step is a membership change that
 * Raft makes safe, or concerns a replica that is in no membership. Nothing is stored, so after a
 * crash or a change of leader the plan continues from whatever exists.
 *
 * Every voter has a failure domain of its own. With three or more hosts that is a host, and the 3
 * or 5 voters are spread over zones and racks. With fewer it is a drive of the leader's host,
 * because a majority of two hosts would need both. Every other host keeps one learner, up to the
 * cap (I75). Leaving hosts do not count; without the cap they keep a learner, from which they serve
 * requests until they stop. */
#pragma once
#include "meta/group.h"
#include "meta/ranges.h"
#include "raft/raft.h"

enum {
    PLAN_REPLICAS_MAX = 32,
    PLAN_REPLICA_HOSTS_MAX = META_VOTERS_WANTED_MAX, /* the cap */
};

/* Each replica is on a drive of its own. */
struct plan_replica {
    uint64_t id;
    uint64_t host;
    bool runs;
    bool silent;        /* its host is, for a while: runs, as far as is known */
    bool stalled;       /* its host is online, but it cannot append (I701) */
    bool unfit;         /* would hold up a sole voter if it became a learner now */
    bool ready;         /* has nearly everything */
    bool full;          /* is to leave its drive: that is full, or see group_preference.h */
    bool joins;         /* was made to become a member */
    bool leaving;       /* its host is being removed or is replicaless, so it must not vote */
    bool overdue;       /* silent for so long that another host may take its place */
    bool retiring;      /* its host has been told to delete a replica that is no member */
    bool ahead;         /* its host is online and reports a later term than the leader's */
    bool backs_commits; /* has all that is committed and can log more, unless it is silent */
    /* The zone and the rack of its host, the one that matters more first. 0: unknown. */
    uint8_t domains[2];
};

/* It takes no entries now, whatever the cause, but is not lost. */
static inline bool plan_is_absent(const struct plan_replica *replica)
{
    return replica->silent || replica->stalled;
}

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
    struct plan_replica
        replicas[PLAN_REPLICAS_MAX]; /* those that run or are known to have failed */
    uint32_t replica_count;
    uint32_t hosts;           /* including this one */
    uint32_t hosts_leaving;   /* of those; fewer than all */
    uint64_t own_host;        /* where the leader is */
    uint32_t drives;          /* of this host */
    uint32_t drives_able;     /* that have a replica, or could */
    bool place;               /* one of them takes a new replica now */
    bool shrinks;             /* plan_status.shrinks was true for RECONCILE_SHRINK_NS */
    struct range_hints hints; /* followed where nothing else speaks against them */
    uint32_t spare_count;
    struct plan_spare spares[META_HOSTS_MAX];
};

/* The hosts that may keep a replica and are not being removed. */
static inline uint32_t plan_hosts_remaining(const struct plan_view *view)
{
    return view->hosts - view->hosts_leaving;
}

/* Whether the voters belong on separate hosts, rather than on the drives of the leader's. */
static inline bool plan_spans_hosts(const struct plan_view *view)
{
    return plan_hosts_remaining(view) >= 3;
}

/* Whether the cap leaves some hosts without a replica. */
static inline bool plan_is_capped(const struct plan_view *view)
{
    return plan_hosts_remaining(view) > PLAN_REPLICA_HOSTS_MAX;
}

/* --- which replicas there are to be --- */

struct plan_wanted {
    uint32_t voters, learners;
};
/* By the drives of one host. */
struct plan_wanted plan_wanted_of(uint32_t drives);
/* By the number of hosts, which is at least three. */
uint32_t plan_voters_on_hosts(uint32_t hosts);

/* NULL unless the replica runs. */
const struct plan_replica *plan_find(const struct plan_view *view, uint64_t id);
/* The running voter on `host`, or NULL. */
const struct plan_replica *plan_find_voter_on(const struct plan_view *view, uint64_t host);
/* The voter that the hints want to move, until it has moved; otherwise NULL. */
const struct plan_replica *plan_find_hinted_voter(const struct plan_view *view);
/* It runs, is not absent, keeps up and is not leaving. */
bool plan_is_current(const struct plan_view *view, uint64_t id);

struct plan_status {
    bool complete;     /* the wanted replicas exist and keep up */
    bool misses_voter; /* a voter does not run */
    bool moves;        /* a voter is leaving a full drive for another one of the leader's host */
    bool shrinks;      /* voters are to be left out if this lasts: their drives may come back */
    bool is_held_up;   /* by a replica that is stalled, or cannot join yet */
    bool makes;        /* the leader's host is to make a replica now */
};
struct plan_status plan_assess(const struct plan_view *view);

struct plan_choice {
    struct raft_membership members;
    const char *why; /* NULL: they are the present members */
    bool waits;      /* the voters must change, but their successors are not ready */
};
/* The best membership that one change can reach from the present members. The present one wins
 * every tie, so a group that is well placed stays where it is. */
struct plan_choice plan_choose(const struct plan_view *view);
/* The present voters, without the learners that are missing. */
struct plan_choice plan_choose_survivors(const struct plan_view *view);
/* Whether a running replica outside the membership is to become a learner, or else be deleted. */
bool plan_admits(const struct plan_view *view, const struct plan_replica *outsider);
/* Such a replica has to wait, because a sole voter would commit nothing without it. */
bool plan_postpones(const struct plan_view *view, const struct plan_replica *outsider);

/* Another host is to make a second replica, because its only one is to leave its drive. */
bool plan_moves_within_host(const struct plan_view *view, uint64_t host);
struct plan_invitations {
    uint32_t count;
    uint64_t hosts[PLAN_REPLICA_HOSTS_MAX];
};
/* The spare hosts that are to make a replica. Empty if the cap leaves room for every host. */
struct plan_invitations plan_invite(const struct plan_view *view);

/* --- the next step --- */

enum plan_kind {
    PLAN_NOTHING,
    PLAN_WAIT,     /* for a replica to catch up, or for a drive */
    PLAN_CHANGE,   /* the membership, to `target` */
    PLAN_MAKE,     /* a replica, on a drive that takes one */
    PLAN_DELETE,   /* `replica`, which is in no membership */
    PLAN_TRANSFER, /* the leadership, to the voter `replica` */
};
struct plan_step {
    enum plan_kind kind;
    uint64_t replica;
    struct raft_membership target;
    const char *why; /* for people */
};
/* PLAN_DELETE may be another host's to carry out. */
struct plan_step plan_next(const struct plan_view *view);
/* Before anything else, and while nothing is committed: a sole voter commits nothing without its
 * learners, so it lets go of those that are absent or lost. PLAN_CHANGE or PLAN_NOTHING. */
struct plan_step plan_let_go(const struct plan_view *view);
/* Whether the member `replica` may be given up before it has a successor or, if that is 0, whether
 * a closed replica may be deleted (I76, I701). `successor_fits`: in the space that this frees. */
bool plan_may_give_up(const struct plan_view *view, uint64_t replica, bool successor_fits);
