/* The cluster as this host takes part in it: who it is, how it founds or joins, who the others are.
 *
 *     cluster_open     it answers others
 *     cluster_meet     waits until it is known which cluster this is
 *     cluster_join     the drives belong to it: a member, connected to the others
 *     cluster_settle   it has the metadata: who comes may join
 *
 * A gateway takes the first three steps too, but it does not listen, keeps nothing, and is never
 * in the member table. The members admit it by the secret, as they admit each other.
 *
 * Everything from the home reactor but what is marked otherwise. */
#pragma once
#include "base/bytes.h"
#include "cluster/connections.h"
#include "cluster/host_list.h"
#include "cluster/tombstones.h"

struct cluster;

enum {
    CLUSTER_SECRET_BYTES_MIN = 32,
    CLUSTER_SECRET_BYTES_MAX = 256,
    CLUSTER_KEPT_BYTES_MAX = 48 << 10,
};

#define CLUSTER_CONFLICT_FILE "history-conflict"

/* What another host says about its metadata and its release. */
struct cluster_visitor {
    bool is_of_cluster; /* otherwise only its release is to be judged */
    uint64_t member;    /* its node id if it is in the member table, otherwise 0 */
    const char *address;
    struct slice incarnation; /* as in its cluster_options; not validated */
    uint32_t format_version;  /* the latest that its release supports */
};
/* Whether the visitor may work with this host; called on the home reactor for every handshake, and
 * may wait briefly. ERR_STALE: one of the two must change its incarnation first; the handshake is
 * completed so that the visitor learns this host's, but it is no member. Any other error refuses
 * it. With an error, `out_reason` is for the logs of both hosts. */
typedef enum err cluster_admit_fn(struct io *io, void *context,
                                  const struct cluster_visitor *visitor, struct bytes *out_reason);

typedef enum err cluster_keep_fn(struct io *io, void *context, struct slice text);

struct cluster_options {
    const struct host_list *list; /* copied, as are the next ones */
    struct slice secret;
    bool joins_only; /* it cannot keep the metadata, and so never founds a cluster */
    bool plain;      /* no encryption with other hosts that set this: for closed networks */
    bool gateway;    /* the list has only seeds; `keep` is not called */
    /* What the drives say; zeros and empty: nothing yet. */
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    uint64_t node_id;
    struct slice kept;       /* what `keep` was given last */
    struct slice replaced;   /* likewise, `keep_replaced` */
    struct slice starts;     /* likewise, `keep_starts` */
    bool has_conflict;       /* the host has withdrawn; see CLUSTER_CONFLICT_FILE */
    struct slice endpoints;  /* as endpoints_options.saved */
    bool settled;            /* they hold, or have held, data of the cluster */
    bool may_lack_host_file; /* they may all be newer than the last call of `keep` */
    struct metrics *metrics;
    size_t buffer_bytes; /* for what other hosts send; 0: 64 MiB */
    /* Write it to the drives, durably. Secret. */
    cluster_keep_fn *keep;
    /* As `keep`, but an error unless every drive has it. */
    cluster_keep_fn *keep_everywhere;
    /* As `keep`, for the list of replaced hosts, which is another file of the same format. */
    cluster_keep_fn *keep_replaced;
    cluster_keep_fn *keep_starts; /* likewise, for the list of its own starts; may be NULL */
    /* The drives are outdated copies: durably set aside every replica and acceptor, so that the
     * host can join. NULL: it is refused. */
    enum err (*discard_votes)(struct io *io, void *context);
    /* Without a host file: whether this member knows the drives to be outdated. May be NULL. */
    enum err (*check_outdated)(struct io *io, void *context, struct rpc_peer *member,
                               bool *out_is_outdated);
    /* Set if the drives hold only a cluster that has never served, and called if the other hosts
     * have another one: durably make the drives count as empty. cluster_meet fails all the same. */
    enum err (*leave_own_cluster)(struct io *io, void *context);
    /* Whether the metadata has a leader, as far as this host knows. NULL: it has none. */
    bool (*has_quorum)(void *context);
    void *context;
    struct slice incarnation; /* of the metadata, opaque here; empty: never recovered */
    uint64_t starts_min;      /* the count of starts continues from here at least */
    cluster_admit_fn *admit;  /* NULL: every host of the cluster is admitted */
    void *admit_context;
    const struct tombstones *tombstones; /* copied; NULL: none */
};

/* How often the host was started when this was kept; 0: it is damaged. */
uint64_t cluster_kept_starts(struct slice kept);

/* ERR_EXISTS (the port is in use), ERR_INVALID (no address of this machine), ERR_CORRUPT, each with
 * a log line. */
enum err cluster_open(struct io *io, const struct cluster_options *options,
                      struct cluster **out_cluster);
/* Ask all known addresses whether this process may run as `node_id`, which is 0 for empty drives.
 * Takes seconds at most. With a log line, ERR_MISMATCH: another process has its id or seat;
 * ERR_STALE: the drives are outdated copies. ERR_FENCED: cluster_was_removed. */
enum err cluster_claim(struct io *io, struct cluster *cluster, uint64_t node_id);
/* Waits as long as it takes, and says in the log for whom. ERR_MISMATCH: the drives are of another
 * cluster than the other hosts. ERR_INVALID: there is no cluster, and no host of the list can found
 * one. Includes cluster_claim and its errors. */
enum err cluster_meet(struct io *io, struct cluster *cluster);
/* This host makes the cluster; false: it has joined one. */
bool cluster_founds(const struct cluster *cluster);
/* Zeros: the founder's drives are to make one up. */
const uint8_t *cluster_id_of(const struct cluster *cluster);
/* The drives are made. Waits for the first of the others, unless this host founds or knows them.
 * ERR_LIMIT: the cluster has CLUSTER_HOSTS_MAX hosts. */
enum err cluster_join(struct io *io, struct cluster *cluster,
                      const uint8_t cluster_id[CLUSTER_ID_BYTES], uint64_t node_id);
void cluster_settle(struct cluster *cluster);
/* Exchange the member table with the others now, and connect to the members that it adds.
 * ERR_TIMEOUT: that has not finished by `until_ns`. ERR_CANCELED. */
enum err cluster_refresh(struct io *io, struct cluster *cluster, uint64_t until_ns);
/* From now on, and in cluster_rest, advance the count of starts so that earlier copies of the
 * drives become outdated. */
void cluster_advance_starts(struct cluster *cluster);
/* The others run on restored copies. As cluster_rest, but forget their starts, so that their
 * originals are admitted. */
void cluster_withdraw(struct io *io, struct cluster *cluster);
/* Nothing is kept any more (cluster_options.keep); hosts are called and answered as before. */
void cluster_rest(struct io *io, struct cluster *cluster);
/* No host is called or answered any more. The rpc and the connections live until the end. */
void cluster_stop(struct io *io, struct cluster *cluster);
void cluster_free(struct io *io, struct cluster *cluster);

struct rpc *cluster_rpc(const struct cluster *cluster);
struct connections *cluster_connections(const struct cluster *cluster);
/* As the others reach this host. */
const char *cluster_own_address(const struct cluster *cluster);
/* Of the list that the hosts are started with, without the addresses of removed hosts. */
uint32_t cluster_hosts_listed(const struct cluster *cluster);
/* The member table, which includes this host unless it is a gateway.
 * Valid until the caller's next wait. */
const struct members *cluster_members(const struct cluster *cluster);

/* The removed hosts that this one knows. Valid until the caller's next wait. */
const struct tombstones *cluster_tombstones(const struct cluster *cluster);
/* Drop these hosts from the member table, and refuse them from now on. Copied; does not wait. */
void cluster_set_tombstones(struct cluster *cluster, const struct tombstones *tombstones);
/* Another host has reported that this one was removed from the cluster. */
bool cluster_was_removed(const struct cluster *cluster);
/* Another process has this host's id or seat. It must restart, so that cluster_claim decides. */
bool cluster_is_displaced(const struct cluster *cluster);

/* A member that has refused this process as an outdated copy or stays out because of it, or 0.
 * From the home reactor. */
uint64_t cluster_find_objector(struct io *io, struct cluster *cluster);

/* What a host sends to ask for a sealed key: it names the formats that the host can read. */
struct slice cluster_seal_request(void);
/* Append `key`, encrypted with the cluster secret. The result is safe to send over a plain
 * connection. */
void cluster_seal(struct io *io, const struct cluster *cluster, const uint8_t key[32],
                  struct bytes *out);
/* ERR_CORRUPT: `sealed` is malformed, was modified, or was made with another secret. */
enum err cluster_unseal(const struct cluster *cluster, struct slice sealed, uint8_t out_key[32]);
