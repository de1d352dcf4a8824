/* The metadata replica of this process: Raft group, log, state machine.
 *
 * Lives on one home reactor; calls may come from any. Start order: log recovery, state store,
 * replay, election (at once when alone), the no-op of the term. */
#pragma once
#include "base/bytes.h"
#include "kv/kv.h"
#include "meta/types.h"
#include "runtime/io.h"
#include "runtime/metrics.h"

struct budget;
struct meta_server;

struct meta_server_options {
    const char *directory; /* holds log/ and state/ of the replica; made when `create` */
    bool create;           /* first start: the directory must be empty or missing */
    bool creates_latest;   /* with `create`: the store has, or gets, the latest feature level */
    uint8_t cluster_id[16];
    uint64_t replica_id; /* random, made at format */
    uint64_t group_id;
    struct kv_provider *kv; /* where the state store lives */
    struct budget *budget;  /* of its drive; NULL: it has its own */
    struct metrics *metrics;
    struct metrics *host_metrics; /* for what the host reports of all groups; NULL: `metrics` */
    uint64_t log_segment_bytes;   /* 0: it grows */
    uint64_t flush_log_bytes;     /* flush the store after this much log, 0 = 64 MiB */
    bool drive_may_sleep;         /* runtime/spin_up.h */
};

struct meta_replica_identity {
    uint8_t cluster_id[16];
    uint64_t replica_id;
    uint64_t group_id;
};
/* Whose replica is in the directory. ERR_NOT_FOUND: none was made whole; ERR_CORRUPT,
 * ERR_UNSUPPORTED. */
enum err meta_server_identify(struct io *io, const char *directory,
                              struct meta_replica_identity *out_identity);
/* Whether a replica was made whole in the directory. */
enum err meta_server_probe(struct io *io, const char *directory, bool *out_made);

struct meta_server_status {
    uint64_t term, commit, applied;
    uint64_t log_bytes;
    uint64_t state_hash; /* incremental hash of everything applied */
    bool leader, fenced;
};
void meta_server_status(struct io *io, struct meta_server *server,
                        struct meta_server_status *out_status);
