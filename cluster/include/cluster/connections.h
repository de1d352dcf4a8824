/* The connections of this host to the others of its cluster: a `struct rpc_peer` for each member of
 * the table but itself.
 *
 * A host stays connected to the members that it observes, so that a failure is known before a
 * request waits for it, and exchanges status reports with its monitors (monitors.h). In a small
 * cluster every member is a monitor. In a large one three are: a host observes only them and the
 * members whose state is in doubt, and other connections are opened on demand. What a peer is good
 * for: rpc/rpc.h. */
#pragma once
#include "cluster/members.h"
#include "rpc/rpc.h"
#include "runtime/metrics.h"

struct connections;

enum {
    /* A cluster is large if a host has this many others. */
    CONNECTIONS_LARGE_MIN = 14,
    MONITORS_MAX = 3, /* of a large cluster */
};

/* To nobody yet. `io` is their home. ERR_BUSY. */
enum err connections_new(struct io *io, struct rpc *rpc, struct metrics *metrics,
                         struct connections **out_connections);
/* Waits until calls to others ended. From the home, after rpc_stop. */
void connections_free(struct io *io, struct connections *connections);
/* Follow the table: who is new in it is connected, who changed the address is looked for there at
 * the next connect, and calls to who is not in it any more end with ERR_CLOSED. Waits for these.
 * From the home, by one fiber at a time. */
void connections_follow(struct io *io, struct connections *connections,
                        const struct members *members, uint64_t own_node_id);

/* From any reactor; the peer is good until the caller's next wait, and a call that begins before it
 * may wait. NULL: no other member. */
struct rpc_peer *connections_find(struct io *io, const struct connections *connections,
                                  uint64_t node_id);
/* The node ids of the others. Returns how many there are. From any reactor. */
uint32_t connections_list(struct io *io, const struct connections *connections,
                          uint64_t out_node_ids[CLUSTER_HOSTS_MAX]);
/* For judges of connections: the node id of who was called. 0: nobody of the cluster, any more. */
uint64_t connections_whom(struct io *io, const struct connections *connections,
                          const struct rpc_peer *called);

struct host_state {
    uint64_t node_id;
    char address[HOST_ADDRESS_BYTES_MAX];
    bool here;        /* it answers */
    bool is_cut_off;  /* a monitor reaches it; this host does not, and is not refused */
    bool is_observed; /* by this host itself, and not only by its monitors */
    bool was_here;    /* at any time since this host has started */
    uint64_t
        since_ms; /* 1970 UTC: here or away; of a host that never was here: since it is known */
    uint64_t latency_ns; /* as in struct rpc_peer_state, and so are these */
    uint64_t failures;
    char trouble[RPC_REASON_BYTES_MAX + 1];
};
/* As they were within the last second. From any thread. Returns how many there are. */
uint32_t connections_show(struct connections *connections,
                          struct host_state out[CLUSTER_HOSTS_MAX]);

/* --- status reports, which tell a host what it need not ask; on the home reactor --- */

#define REPORTED_MS_MAX (UINT64_C(1) << 53) /* keeps arithmetic on a peer's times in range */

/* A WebHDFS listener that clients can reach under the host's name in the cluster. */
struct host_listener {
    uint16_t port;   /* 0: there is none */
    uint64_t issuer; /* identifies the authority of its certificate; 0: it has no TLS */
};

/* What only one process knows, and the status of every host reports; a bit each. The numbers are
 * sent in heartbeats. */
enum host_problem {
    HOST_SKIPPED_ITEMS = 1, /* of its provisioning file */
    HOST_FAILING_REPLICATION = 2,
    HOST_LOST_TARGET_CREDENTIALS = 4,
    HOST_DAMAGED_SNAPSHOTS = 8,
    HOST_FAILING_SCHEDULES = 16, /* of snapshots; or overdue ones */
};

/* What a process says about itself. */
struct host_report {
    uint64_t digest;    /* of its drives; 0: none */
    uint64_t system_ms; /* its own clock; 0: not reported */
    uint64_t agreed_ms; /* its cluster time; 0: it has none */
    bool sees_outlier;  /* among the clocks */
    uint32_t problems;  /* enum host_problem; unknown bits are passed on */
    struct host_listener listener;
};

/* The parts of this process's reports. `describe` sets the three fields of the clock. It is called,
 * and the gauge is read, until connections_free. */
void connections_announce(struct connections *connections, uint64_t digest);
typedef void clock_describe_fn(struct io *io, const void *context, struct host_report *report);
void connections_announce_clock(struct connections *connections, clock_describe_fn *describe,
                                const void *context);
void connections_announce_skipped(struct connections *connections, struct gauge *skipped_items);
/* Replaces all problems but HOST_SKIPPED_ITEMS. */
void connections_announce_problems(struct connections *connections, uint32_t problems);

/* `describe` is called twice a second or more, until it is replaced by NULL. */
typedef struct host_listener listener_describe_fn(struct io *io, const void *context);
void connections_announce_listener(struct connections *connections, listener_describe_fn *describe,
                                   const void *context);

struct listener_route {
    struct host_listener own, other;
    char address[HOST_ADDRESS_BYTES_MAX]; /* of the other host */
};
/* Find the other host that has the IP address of a client; IPv6 is in brackets. False unless it is
 * online, and both it and this host have a listener. From any thread. */
bool connections_route_client(struct connections *connections, struct slice ip,
                              struct listener_route *out_route);

/* The last report that came from the host itself, with its times advanced to the present. False:
 * none came within about a second and a half. */
bool connections_report(struct io *io, const struct connections *connections, uint64_t node_id,
                        struct host_report *out_report);
/* The digest that the host has reported, here or to a monitor, within the last two seconds or so.
 * 0: unknown, or the host may be offline or unreachable from here. */
uint64_t connections_digest(struct io *io, const struct connections *connections, uint64_t node_id);
/* The responding monitors of a large cluster. 0: there are none, or this host is a monitor too. */
uint32_t connections_list_monitors(struct io *io, const struct connections *connections,
                                   uint64_t out_node_ids[MONITORS_MAX]);
/* The hosts with which the member table must be exchanged: those not known to have the same one. In
 * a large cluster, the monitors stand for all if any responds. Returns their number. */
uint32_t connections_list_unsynchronized(struct io *io, const struct connections *connections,
                                         uint64_t out_node_ids[CLUSTER_HOSTS_MAX]);

struct process_ids {
    uint32_t count;
    uint64_t of[CLUSTER_HOSTS_MAX]; /* of hosts and gateways; any further ones are left out */
};
/* The processes whose recent reports, here or to a monitor, have this problem. This one may be
 * among them. */
struct process_ids connections_list_with(struct io *io, const struct connections *connections,
                                         enum host_problem problem);

/* --- partial failures (cluster/diagnosis.h); on the home reactor --- */

/* `directory` is copied, and empty if no metadata replica of this host is slow. */
void connections_announce_slow_replica(struct connections *connections, const char *directory);
/* From the reports of the last seconds. The caller frees it. NULL: no member has any symptom. */
struct diagnosis *connections_diagnose(struct io *io, const struct connections *connections);
/* The hosts to which large messages from here do not pass. */
struct process_ids connections_list_blocked(const struct connections *connections);
/* Those, and the hosts to which many packets have just been lost. */
struct process_ids connections_list_unreliable(const struct connections *connections);
/* As in struct host_state. */
bool connections_is_cut_off(const struct connections *connections, uint64_t node_id);
/* Large messages fail on two links, or the pings on all links have just become slow. */
bool connections_suspect_own_network(const struct connections *connections);
