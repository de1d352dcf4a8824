/* Which key range splits next, and which voters and leaders move: pure functions of a layout.
 *
 * Voters are balanced by their number on each host, and leaders by their number and then by load.
 * Every step lowers the imbalance, so the plan terminates. The root counts but never moves, because
 * its leader is the coordinator. */
#pragma once
#include "meta/ranges.h"
#include "range_settings.h"

enum {
    RANGE_SPLIT_HOSTS_MIN = 3, /* in a cluster; with fewer, one host holds all voters */
    RANGE_SPLITS_MAX = 2,      /* in progress, including their cleanup */
    RANGE_MOVES_MAX = 2,       /* of voters, in progress */
    /* Further ranges would only add overhead: the leaders already cover the hosts. */
    RANGE_LOAD_SPLITS_PER_HOST = 4,
    RANGE_REACTORS_MAX = 32,           /* that get a range of their own by load */
    RANGE_REPLICAS_PER_HOST_MAX = 256, /* each takes threads, descriptors and fibers */
};

/* A host that may keep a replica and is not being removed. */
struct range_host {
    uint64_t id;
    bool is_online;
    bool is_on_trial;   /* it replaced a host lately, which may be a mistake that is undone */
    uint8_t domains[2]; /* as in meta_group_options.host_domains */
};

struct range_facts {
    uint64_t group;
    bool is_settled; /* and available */
    bool is_splitting;
    bool is_hot;            /* its load has been above the threshold for long enough */
    bool is_indivisible;    /* it had no split point lately */
    bool has_refused_hints; /* lately */
    uint64_t leader;        /* 0: it is unavailable */
    uint32_t voter_count;
    uint64_t voters[META_VOTER_SET_MAX];
    uint64_t bytes, operations;
    struct range_hints hints;
};

struct range_layout {
    struct range_settings settings;
    bool is_paused;         /* by `shale admin rebalance pause`, so voters stay */
    bool loads_are_steady;  /* no leader has changed within the period that a load covers */
    bool is_single_host;    /* there is no cluster */
    uint32_t reactor_count; /* of this host */
    uint64_t drive_bytes;   /* of the smallest drive that can get a replica; 0: unknown */
    uint32_t host_count, range_count;
    struct range_host hosts[META_HOSTS_MAX];
    struct range_facts *ranges;
};

static inline bool range_hints_are_empty(const struct range_hints *hints)
{
    return hints->leader_host == 0 && hints->from_host == 0;
}
/* Whether the range is where its hints want it. */
bool range_has_followed_hints(const struct range_facts *range);

/* No range splits once there are this many. */
uint32_t range_count_max(uint32_t hosts);
uint32_t range_count_max_of_single_host(uint32_t reactors);
/* Nor once the logs of idle replicas would take half of a drive, because ranges never merge. */
bool range_count_fills_drives(uint32_t count, uint32_t hosts, uint64_t drive_bytes);
/* The range that most needs a split, or NULL. */
const struct range_facts *range_plan_split(const struct range_layout *layout,
                                           enum range_split_reason *out_reason);
/* Give hints to some of the ranges that have none. Existing hints count as followed. */
void range_plan_balance(struct range_layout *layout);
