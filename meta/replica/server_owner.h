/* What a replica reports to its owner, and what it asks of it.
 *
 * A replica drives Raft, its log and its state store. Callers, sessions, the other replicas and the
 * network belong to the owner (meta/group). Every function runs on the home reactor, and only
 * `adopt_child` may wait. */
#pragma once
#include "base/bytes.h"
#include "raft/raft.h"
#include "runtime/io.h"

struct meta_server;

enum {
    SERVER_HASH_EVERY = 10000, /* entries between two reports of the state's hash */
};

struct applied_entry {
    struct raft_entry entry;
    size_t result_end; /* in the batch's results */
    uint64_t hash;     /* of the state after it */
};

/* Consecutive entries that were applied together; valid during the call only. */
struct applied_batch {
    uint64_t first_index;
    uint32_t count; /* at least 1 */
    const struct applied_entry *entries;
    struct slice results;
};

struct server_owner {
    /* The replica is open, and its fibers are about to start. */
    void (*opened)(struct meta_server *server);
    /* The start failed, before or after `opened`; the replica is freed next. */
    void (*abandoned)(struct meta_server *server);
    /* Its role, term or membership may have changed, or its driver has ended. It is called before
     * any message of the new term is sent, which reads without a quorum round rely on (I7). */
    void (*changed)(struct meta_server *server);
    /* It has failed and acknowledges nothing more. */
    void (*failed)(struct meta_server *server);

    /* Time has passed; also called while the replica only reads or has failed. */
    void (*expire)(struct meta_server *server, uint64_t now_ns);
    /* Raft has ticked, and the replica is the leader. */
    void (*leader_ticked)(struct meta_server *server);

    /* One step of the driver calls these in order, acting on Raft's output in between. */
    void (*take_calls)(struct meta_server *server);
    void (*propose)(struct meta_server *server);
    void (*step_ended)(struct meta_server *server);

    /* Raft has granted or failed some of `server->reads`. */
    void (*reads_decided)(struct meta_server *server, const struct raft_output *output);
    /* `server->applied` has advanced over this batch. */
    void (*applied)(struct io *io, struct meta_server *server, const struct applied_batch *batch);
    /* The hash of the state at a multiple of SERVER_HASH_EVERY (I10). */
    void (*hashed)(struct meta_server *server, uint64_t index, uint64_t hash);
    /* A follower needs entries that the log no longer has. */
    void (*follower_lags)(struct meta_server *server);

    /* The directory `pending` holds a replica of the group `child`, which a Split created
     * (server_split.h). Move it into place and start it, unless the drive has one already. After an
     * error the call is repeated. */
    enum err (*adopt_child)(struct io *io, struct meta_server *server, uint64_t child,
                            const char *pending);

    /* Deliver a Raft message, or drop it. It may take the memory of the message. */
    void (*send)(struct meta_server *server, uint64_t to, struct bytes *message);
    /* Log compaction must keep the entries above this index; UINT64_MAX: none. */
    uint64_t (*retained)(const struct meta_server *server);
    /* The index that every member has, offline ones included; UINT64_MAX: there are no others. */
    uint64_t (*slowest)(const struct meta_server *server);
};
