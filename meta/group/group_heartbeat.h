/* Heartbeats between the groups of the hosts: twice a second, and when something changes. A request
 * and its reply have the same form, so one call informs both sides.
 *
 *     a host with a replica     calls the others that have one
 *     a host without a replica  calls the leader, or the voters while the leader is overdue
 *     the leader                also calls members that it does not hear or has new orders for
 *
 * A host that finds no leader in this way searches the members, a few at a time. A caller that is
 * no member gets a reply and is not remembered. */
#pragma once
#include "base/codec.h"
#include "group_core.h"
#include "meta/voters.h"

enum { HEARTBEAT_MS = 500 };

struct host_replica {
    uint64_t id;
    bool full; /* its drive is */
    enum replica_space space;
    bool hangs; /* its drive does, or its log for another cause than space */
};

/* Of a replica that runs on this host. */
struct host_replica group_describe_replica(const struct meta_group *group,
                                           const struct meta_server *server);

struct host_word {
    uint64_t host; /* who speaks */
    uint64_t term;
    bool leads; /* the leader of that term is here, and serves */
    /* Of who leads. */
    bool settled;      /* all hosts are online, and the replicas that they call for keep up */
    uint64_t slowest;  /* what every member has of the log */
    uint64_t unwanted; /* a replica of the listener that is to go; 0: none */
    uint32_t replica_count;
    struct host_replica replicas[GROUP_REPLICAS_MAX]; /* that run */
};

enum heartbeat_flag {
    /* About the sender. */
    HEARTBEAT_CAPPED = 1 << 0,      /* always set; 0.14.0 reads remotely only once it has seen it */
    HEARTBEAT_REPLICALESS = 1 << 1, /* it never makes a replica */
    HEARTBEAT_HAS_ROOM = 1 << 2,    /* it could make one now */
    HEARTBEAT_COPYING = 1 << 3,     /* it is making one */
    /* From the leader. */
    HEARTBEAT_COMPLETE = 1 << 4, /* the wanted replicas exist and keep up */
    HEARTBEAT_LISTED = 1 << 5,   /* the receiver is known to be a member */
    HEARTBEAT_INVITED = 1 << 6,  /* the receiver is to make a replica */
    HEARTBEAT_RETIRED = 1 << 7,  /* `unwanted` is not in the committed membership: delete it */
    /* About the sender. */
    HEARTBEAT_LACKS_DRIVE = 1 << 8, /* group_lacks_drive */
};

/* As meta_group_voters, but this host has its id too. */
void group_named_voters(const struct meta_group *group, struct meta_voters *out_voters);
/* Of such voters. */
void voters_walk(struct codec *codec, struct meta_voters *voters);

struct heartbeat {
    struct host_word word;
    uint16_t flags;
    struct meta_voters voters; /* as the sender sees them; no host is 0 */
};
void heartbeat_walk(struct codec *codec, struct heartbeat *heartbeat);

/* Sends heartbeats until group_hosts_stop. `argument` is the group. */
void group_heartbeat_fiber(struct io *io, void *argument);
/* For REMOTE_HEARTBEAT. */
enum err group_serve_heartbeat(struct io *io, struct meta_group *group, struct slice fields,
                               struct bytes *out_fields);
