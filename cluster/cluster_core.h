/* What the files behind cluster/cluster.h share. It is used on the home reactor alone. */
#pragma once
#include "cluster/cluster.h"
#include "cluster/founding.h"
#include "hello.h"
#include "runtime/sync.h"

/* In memory that core dumps leave out. */
struct secrets {
    uint8_t key[HOST_KEY_BYTES];
    uint8_t secret[CLUSTER_SECRET_BYTES_MAX];
    size_t secret_bytes;
};

struct seed {
    struct cluster *cluster;
    uint32_t place;   /* in the list */
    uint64_t node_id; /* of the member that responded there last; 0: none did */
    struct rpc_peer *peer;
};

struct cluster {
    struct io *home;
    struct host_list list;
    enum err (*keep)(struct io *io, void *context, struct slice text);
    enum err (*check_growth)(struct io *io, void *context);
    void *context;
    cluster_admit_fn *admit;
    void *admit_context;
    uint8_t incarnation[HELLO_INCARNATION_BYTES_MAX]; /* of the hello */
    struct secrets *secrets;
    uint8_t key[HOST_KEY_BYTES]; /* public */
    bool is_plain;
    struct founding founding;
    struct hello hello;
    struct members members; /* with this one, once it joined */
    struct tombstones tombstones;
    bool was_member;       /* before this start: a host keeps no table until it has joined */
    bool is_entry_pending; /* its own entry is in the table, but not yet durable */
    bool was_removed;
    bool is_displaced;
    bool has_left_seat; /* since this start */
    bool is_gateway;
    struct rpc *rpc;
    struct buf_pool *pool;
    struct connections *connections;
    struct seed seeds[CLUSTER_HOSTS_MAX]; /* the others of the list */
    uint32_t seed_count;
    struct fiber_group fibers;
    struct signal changed;
    struct signal refreshed;
    uint64_t refreshes_asked, refreshes_done;
    bool has_met; /* the others are asked nothing more about founding */
    bool table_changed;
    bool allows_growth;
    bool stopping;
    uint64_t witness_due_ns; /* until when a doubtful entry needs a third host's word */
    uint64_t said_ns;        /* in the log, for whom it waits */
    uint32_t same, foreign;  /* hosts of this and of another cluster, when it met them */
};

static inline struct slice cluster_secret(const struct cluster *cluster)
{
    return slice_of(cluster->secrets->secret, cluster->secrets->secret_bytes);
}

/* --- handshake.c --- */

/* The context is the cluster. On any reactor. */
rpc_judge_fn cluster_judge;

/* --- member_merge.c --- */

/* How many members the table may have. */
uint32_t cluster_members_max(const struct cluster *cluster);
/* Continue as an additional host. `own` is this host's entry in the table. */
void cluster_leave_seat(struct cluster *cluster, struct member *own);
/* Merge the encoded table of `sender`. ERR_BUSY: the sender's own entry has to wait. */
enum err cluster_take_members(struct cluster *cluster, struct slice text, uint64_t sender);
