/* What the files behind cluster/cluster.h share. It is used on the home reactor alone. */
#pragma once
#include "cluster/cluster.h"
#include "cluster/founding.h"
#include "incumbent.h"
#include "runtime/sync.h"

enum {
    KIND_FOUNDING = 1,         /* claims u8 -> struct founding_word */
    KIND_MEMBERS = 2,          /* struct members -> struct members */
    KIND_REMOVED = 0x0f0,      /* node id u64 -> that host was removed u8 */
    KIND_CLAIM = 0x0f1,        /* struct claim -> struct verdict */
    KIND_RETURN = 0x0f2,       /* struct claim -> enum return_ruling u8 */
    KIND_FAILED_START = 0x0f3, /* struct report -> struct members */
};

/* In memory that core dumps leave out. */
struct secrets {
    uint8_t key[HOST_KEY_BYTES];
    uint8_t secret[CLUSTER_SECRET_BYTES_MAX];
    size_t secret_bytes;
};

struct seed {
    struct cluster *cluster;
    uint32_t place;     /* in the list */
    uint64_t node_id;   /* of the member that responded there last; 0: none did */
    bool has_successor; /* a call to the member at its address has reached another one */
    bool is_silent;     /* its probe has timed out */
    struct rpc_peer *peer;
};

struct cluster {
    struct io *home;
    struct host_list list;
    cluster_keep_fn *keep;
    cluster_keep_fn *keep_replaced;
    cluster_keep_fn *keep_starts;
    enum err (*discard_votes)(struct io *io, void *context);
    cluster_keep_fn *keep_everywhere;
    bool (*has_quorum)(void *context);
    enum err (*check_outdated)(struct io *io, void *context, struct rpc_peer *member,
                               bool *out_is_outdated);
    enum err (*leave_own_cluster)(struct io *io, void *context);
    void *context;
    cluster_admit_fn *admit;
    void *admit_context;
    uint8_t incarnation[HELLO_INCARNATION_BYTES_MAX]; /* of the hello */
    struct secrets *secrets;
    uint8_t key[HOST_KEY_BYTES]; /* public */
    bool is_plain;
    struct founding founding;
    struct hello hello;
    struct members members;  /* with this one, once it joined */
    struct members replaced; /* the last entries of hosts that have lost their seats */
    struct members lineage;  /* its own entries at its latest starts, oldest first, without a gap */
    bool has_conflict;
    uint64_t withdrawn_life; /* the last start of a member that stays out (I426); 0: none */
    uint64_t refuser_life;   /* likewise, of one that has refused this process as outdated */
    uint64_t stored_starts;  /* written to the host file; not below durable_starts */
    uint64_t durable_starts; /* may be announced; not below hello.starts */
    uint64_t advanced_ns;    /* when the count was last due; 0: it does not advance */
    struct tombstones tombstones;
    bool was_member;       /* before this start: a host keeps no table until it has joined */
    bool is_entry_pending; /* its own entry is in the table, but not yet durable */
    bool lacks_host_file;  /* at its start; or that file knew no other host */
    bool was_removed;
    bool is_displaced;
    bool has_left_seat;     /* since this start */
    bool has_taken_seat;    /* from another host, likewise */
    bool is_seat_contested; /* a table has shown `rival`; see cluster_contest_seat */
    bool has_lost_seat;     /* this process can never have it back */
    struct member rival;    /* has or had this host's seat, at the same address */
    bool has_reported_copy;
    bool is_gateway;
    struct rpc *rpc;
    struct rpc *probe_rpc;
    struct list probes;
    struct bytes saved_endpoints;
    struct inquiry inquiries[CLUSTER_HOSTS_MAX];
    struct fiber_group searches; /* of the inquiries */
    struct signal inquired;
    bool is_closed; /* no inquiry begins any more */
    struct sighting *sightings[CLUSTER_HOSTS_MAX];
    uint32_t sighting_count;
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
    bool stopping;
    uint64_t witness_due_ns; /* until when a doubtful entry needs a third host's word */
    uint64_t said_ns;        /* in the log, for whom it waits */
    uint32_t same, foreign;  /* hosts of this and of another cluster, when it met them */
};

static inline struct slice cluster_secret(const struct cluster *cluster)
{
    return slice_of(cluster->secrets->secret, cluster->secrets->secret_bytes);
}

static inline bool cluster_is_foreign(const struct cluster *cluster, const struct hello *other)
{
    return cluster_id_is_set(other->cluster_id) &&
           memcmp(other->cluster_id, cluster->hello.cluster_id, CLUSTER_ID_BYTES) != 0;
}

/* --- cluster.c --- */

/* `listen` NULL: it only calls. */
enum err cluster_open_rpc(struct io *io, struct cluster *cluster, const char *listen,
                          const struct hello *shown, rpc_judge_fn *judge, struct rpc **out_rpc);
/* Log which hosts of the list are unreachable, unless that was done recently. */
void cluster_complain(struct io *io, struct cluster *cluster, const char *what);
/* Sets `was_removed`. Without a response, nothing is learned. */
void cluster_ask_if_removed(struct io *io, struct cluster *cluster, struct rpc_peer *peer);
/* New connections get `cluster->hello` as it is now. */
void cluster_show_hello(struct cluster *cluster);
/* Write the host file with cluster_options.keep_everywhere. */
enum err cluster_keep_everywhere(struct io *io, struct cluster *cluster);

/* --- start_count.c; only from the fiber that writes the host file --- */

/* Load the lineage, which must lead to the start that `cluster->hello.starts` still counts. */
enum err start_count_load(struct cluster *cluster, struct slice text);
void start_count_add(struct cluster *cluster, const struct member *own);
/* Whether a start that another host has recorded ran on other drives than these. */
bool start_count_lacks(const struct cluster *cluster, uint64_t starts, uint64_t life);
/* What this host has recorded of the others belongs to another history than theirs. */
void start_count_forget_others(struct cluster *cluster);
/* Advance the count if that is due. */
void start_count_step(struct io *io, struct cluster *cluster);
/* Advance it a last time, and tell other members. Takes six seconds at most. */
void start_count_finish(struct io *io, struct cluster *cluster);

/* --- claim.c --- */

/* Responds to a request, on the home reactor. */
typedef enum err cluster_respond_fn(struct io *io, struct cluster *cluster,
                                    const struct rpc_arrival *arrival, struct bytes *out_response);
cluster_respond_fn cluster_judge_claim, cluster_judge_return;
/* Its replacement was removed: ask the members whether this host may be an additional one, or else
 * give way. Takes seconds. */
bool cluster_may_rejoin(struct io *io, struct cluster *cluster);
/* If the seat is contested, ask the members, and then take it back or give way. Takes seconds. */
void cluster_contest_seat(struct io *io, struct cluster *cluster);

/* --- sightings.c --- */

cluster_respond_fn sightings_take_report;
/* A replaced host at the IP address `source` has asked for the place of the member at `address`. */
void sightings_note_replaced(struct io *io, struct cluster *cluster, uint64_t node_id,
                             const char *address, const char *source);
void sightings_free(struct cluster *cluster);

/* --- reentry.c --- */

/* Before the claim: continue from the entry that other hosts have of this one. Waits for one that
 * knows it, or for all of the list. */
enum err reentry_recall(struct io *io, struct cluster *cluster);
/* If `peer` has refused this host's key, send it the table on another connection. */
void reentry_introduce(struct io *io, struct cluster *cluster, struct rpc_peer *peer,
                       const char *address);

/* --- handshake.c --- */

/* The context is the cluster. On any reactor. */
rpc_judge_fn cluster_judge;
/* Whether the peer has refused this process because another one runs with its node id. */
bool cluster_is_refused_as_copy(const struct cluster *cluster, struct rpc_peer *peer);

/* --- member_merge.c --- */

/* The latest entry of a member or of a replaced host. NULL: there is none. */
const struct member *cluster_last_start(struct cluster *cluster, uint64_t node_id);
/* As members_put, and remember the host that loses its seat. */
enum err cluster_put_member(struct cluster *cluster, const struct member *member);
/* Continue as an additional host. `own` is this host's entry in the table. */
void cluster_leave_seat(struct cluster *cluster, struct member *own);
/* Whether a replaced host may have its place back, once its replacement is absent (I138).
 * is_reached  this host has found the process `life` at `address`. */
bool cluster_admits_return(struct cluster *cluster, uint64_t node_id, uint64_t life,
                           const char *address, bool is_reached);
/* Become the successor of `cluster->rival`, unless this host is that already. */
void cluster_take_seat_back(struct io *io, struct cluster *cluster);
/* Merge the encoded table of `sender`. ERR_BUSY: the sender's own entry has to wait.
 * source  the IP address from which it has called; NULL: this host has called it. */
enum err cluster_take_members(struct io *io, struct cluster *cluster, struct slice text,
                              uint64_t sender, const char *source);
