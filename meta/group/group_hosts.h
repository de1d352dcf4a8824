/* The other members of the cluster, and what each said in its last heartbeat (group_heartbeat.h).
 * Nothing of this is kept on a drive. */
#pragma once
#include "group_core.h"
#include "group_heartbeat.h"

/* Nobody waits for it any more. */
#define HOST_SILENT_NS (2 * IO_NS_PER_S)
/* Its replicas count as lost, even if no other host can take their place. */
#define HOST_OUT_NS (600 * IO_NS_PER_S)
/* Calls stop waiting for a leader. An election takes one to two seconds. */
#define LEADERLESS_NS (5 * IO_NS_PER_S)

/* What the leader here wants of a host. */
struct host_orders {
    uint64_t term;     /* in which they were decided */
    uint64_t unwanted; /* a replica that is to go; 0: none */
    bool retired;      /* because it is no member; otherwise it lags and is made anew */
    bool invited;      /* to make a replica */
    bool sent;
};

struct group_hosts;
struct group_host {
    struct group_hosts *hosts;
    uint64_t id;            /* 0: this place is free */
    bool listed;            /* else it is to be forgotten */
    uint16_t flags;         /* enum heartbeat_flag */
    uint64_t since_ns;      /* it is known */
    uint64_t heard_ns;      /* its last heartbeat; 0: never */
    uint64_t full_until_ns; /* a replica there was full lately, and a new one would be too */
    struct host_word word;
    struct host_orders orders; /* see group_host_orders */
    struct fiber *caller;      /* of the heartbeat that is under way */
};
struct group_hosts {
    struct meta_group *group;
    struct group_host of[META_HOSTS_MAX];
    uint32_t used;             /* all places from here on are free */
    struct meta_voters voters; /* as another host reported them; no host is 0 */
    uint64_t voters_term;
    struct fiber *pacer; /* sends the heartbeats; NULL until the replicas are open */
    uint32_t round;      /* of heartbeats */
    struct signal tell;
    struct fiber_group fibers;
    bool stopping;
    bool ended;         /* nobody here looks after the group any more */
    uint64_t led_ns;    /* when a leader was known last */
    uint64_t served_ns; /* likewise, of one that had committed an entry */
    uint64_t said_ns;   /* in the log, for whom calls wait */
};

/* Nobody is known yet. */
void group_hosts_start(struct io *io, struct meta_group *group);
/* No heartbeat is sent or taken any more. */
void group_hosts_stop(struct io *io, struct meta_group *group);
/* Who is in the cluster now. */
void group_hosts_follow(struct io *io, struct meta_group *group);
/* Something that others are to know changed. */
void group_hosts_tell(struct meta_group *group);

/* The first host, or the one after `host`; NULL at the end. */
struct group_host *group_host_next(const struct meta_group *group, const struct group_host *host);
/* Over the other hosts, if there are any. */
#define GROUP_HOST_EACH(name, group)                                                               \
    for (struct group_host * (name) = group_host_next(group, NULL); (name) != NULL;                \
         (name) = group_host_next(group, name))
/* NULL: it is not listed. */
struct group_host *group_host_find(const struct meta_group *group, uint64_t id);
struct group_host *group_host_of_replica(const struct meta_group *group, uint64_t replica);
/* Where the leader is; NULL: here, or nobody knows. */
struct group_host *group_leading_host(const struct meta_group *group);
/* The id of that host or of this one. ERR_NOT_LEADER. */
enum err group_find_leader(const struct meta_group *group, uint64_t *out_host);
/* Said something lately. */
bool group_host_is_here(const struct meta_group *group, const struct group_host *host);
bool group_host_is_replicaless(const struct meta_group *group, const struct group_host *host);
/* How many of these replicas are here, or were reported by a host. */
uint32_t group_count_located(const struct meta_group *group, const uint64_t *ids, uint32_t count);
/* A replica runs here, and the host of each voter in its membership is known. */
bool group_knows_voter_hosts(const struct meta_group *group);
/* NULL: that host is offline, or none has reported the replica. */
struct group_host *group_online_host_of(const struct meta_group *group, uint64_t replica);

/* On the leader's host. Orders of an earlier term are void: the membership may have changed. */
struct host_orders *group_host_orders(const struct meta_group *group, struct group_host *host);
/* The leader does not want a replica of another host, which is told so. False: it knows, or is not
 * heard. */
bool group_refuse_replica(struct meta_group *group, uint64_t replica, bool retired);
/* Somebody leads, or did a moment ago: calls may wait. */
bool group_hosts_hope(const struct meta_group *group);
