/* The voters of the metadata group and whether they run, as this host sees them. */
#pragma once
#include "meta/group.h"

enum { META_VOTER_SET_MAX = 16 };

struct meta_voter_set {
    uint32_t count;
    struct meta_voter {
        uint64_t host; /* 0: this host. Of a voter whose host is not known: its replica id */
        bool runs;     /* here, or reported within the last two seconds; its drive does not hang */
        bool is_full;  /* it runs, but lacks space for its log or its store */
    } of[META_VOTER_SET_MAX];
};

struct meta_voters {
    uint32_t wanted;               /* by the number of hosts, or of drives with up to two hosts */
    struct meta_voter_set current; /* empty: not known yet */
    /* During a membership change a majority of the former voters is needed too; otherwise empty. */
    struct meta_voter_set former;
    /* The only voter is on one of this host's two drives, and nothing else has its changes. */
    bool lacks_learner;
};

/* A host without a replica knows them from heartbeats. Does not wait, and works without a leader.
 * From the home reactor, as are the next two. */
void meta_group_voters(const struct meta_group *group, struct meta_voters *out_voters);
/* The hosts that may keep a replica and are not being removed; at least 1. */
uint32_t meta_group_eligible_hosts(const struct meta_group *group);
/* This host has no replica, and the leader is known not to expect one of it. */
bool meta_group_is_spared(const struct meta_group *group);

/* Visit each key range other than the root's, with its voters as meta_group_voters reported them
 * at its last change or heartbeat. Does not wait, nor may `visit`. From the home reactor. */
void meta_group_visit_range_voters(const struct meta_group *root,
                                   void (*visit)(void *context, uint64_t group,
                                                 const struct meta_voters *voters),
                                   void *context);

/* Name the hosts that are being removed, possibly this one; their votes then move to other hosts.
 * `hosts_min` replaces the option of that name. Does not wait. From the home reactor. */
void meta_group_set_leaving(struct meta_group *group, const uint64_t *hosts, uint32_t count,
                            uint32_t hosts_min);

/* If this host leads, begin to transfer the leadership to a voter on another host, a different one
 * each time. `why` is logged. Does not wait. From the home reactor. */
void meta_group_yield_leadership(struct meta_group *group, const char *why);

/* Whether a group that has no leader may have a replica on a host that is being removed. Its votes
 * cannot move, and it may need that host to return or to be recovered. */
bool meta_group_may_need_leaving(struct io *io, struct meta_group *group);
/* Whether the same is true of this host and some key range. Both from the home reactor. */
bool meta_group_ranges_may_need(struct io *io, struct meta_group *root, uint64_t host);

/* True if this host leads and every voter of the committed membership is known to be on a host that
 * remains. That stays true in *out_term until the leaving hosts change. From the home reactor. */
bool meta_group_has_moved_votes(const struct meta_group *group, uint64_t *out_term);
