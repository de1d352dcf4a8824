/* What the files of the server share. Nobody outside of server*.c, group*.c and tests includes
 * this.
 *
 *     driver: feeds raft, writes the log, sends messages (home reactor; a step never waits)
 *     apply fiber: committed entries --> apply lane --> write lane --> the owner, which answers
 *     flush fiber: store flush --> cut of the log
 *
 * Everything is touched on `home` only, except what is atomic or marked otherwise. */
#pragma once
#include "base/list.h"
#include "entry.h"
#include "hash_history.h"
#include "log.h"
#include "log_speed.h"
#include "runtime/lane.h"
#include "runtime/sync.h"
#include "server_group.h"
#include "server_owner.h"
#include "server_parity.h"
#include "server_purge.h"
#include "state.h"

enum {
    SERVER_TICK_MS = 50,
    SERVER_TICK_ENTRY_MS = 5000,
    SERVER_TICK_ENTRY_FULL_MS = 60000,
    SERVER_READ_THREADS = 3, /* on a small host */
    SERVER_FLUSH_S = 60,
    SERVER_APPLY_ENTRIES_MAX = 256, /* of one lane job */
    SERVER_APPLY_BYTES_MAX = 1 << 20,
    /* Of changes in memory, while there is no space to flush them. */
    SERVER_UNFLUSHED_BYTES_MAX = 48 << 20, /* a leader proposes nothing more */
    SERVER_CRAMMED_BYTES_MAX = 56 << 20,   /* nothing more is applied */
};

struct held_message {
    struct list_node node;
    uint64_t to;
    uint64_t wait_sequence;
    struct bytes bytes;
};

/* A write of raft and the ticket of the log that makes it durable. */
struct server_write {
    struct list_node node;
    struct raft_token token;
    uint64_t ticket;
    uint64_t begun_ns;
};

struct meta_server {
    struct meta_server_options options;
    struct server_seams seams;
    char *directory;
    struct io *home;
    const struct server_owner *owner;
    struct meta_group *group; /* for the owner; opaque here */
    struct file *identity;    /* holds the lock */
    struct meta_log *log;
    struct kv *kv;
    struct state *state;
    struct raft *raft;
    struct lane *apply_lane, *write_lane, *flush_lane, *read_lane;
    struct fiber_group fibers;
    /* By reactor, touched there only: calls that use the state. */
    struct fiber_group *readers;

    /* driver */
    struct fiber *driver; /* NULL: has ended */
    struct list reads;    /* handed to raft */
    struct list writes;   /* struct server_write */
    struct list held;     /* struct held_message that wait for a write */
    struct list received; /* struct held_message from peers */
    uint64_t sequence_durable;
    struct log_speed log_speed;
    uint64_t tick_next_ns;
    uint64_t busy_ns; /* when it last wrote, or woke late */
    uint64_t tick_entry_ns;
    uint64_t tick_index;  /* of the last Tick that it proposed */
    uint32_t quiet_ticks; /* Ticks in a row that end there */
    enum raft_role role;
    uint64_t term;
    _Atomic uint64_t led_term; /* for the owner: the last one in which it led */
    uint64_t durable_term;
    uint64_t durable_ns; /* when a write of the log last ended, or the replica started */
    uint64_t woken_ns;   /* when the last one ended that may have woken its disk */
    uint64_t compact_to;
    bool stopping;
    bool failed;
    bool diverged;      /* failed because its state differs from that of the others */
    bool has_conflict;  /* failed because it and the leader disagree on committed entries */
    bool passing;       /* failed for a shortage: its log is whole, and it can be opened again */
    bool reads_only;    /* no quorum: raft does not run, the state is that of the whole log */
    uint32_t successor; /* which voter is asked next to take over from a log that hangs */
    uint64_t stay_until_ns;    /* no handover before then, while the quorum needs this log */
    uint64_t transfer_next_ns; /* no transfer away from a full disk before */
    bool needs_copy;           /* for the owner: it lacks entries that the leader has cut */
    struct raft_entry *scratch;
    uint64_t scratch_capacity;
    uint64_t boot;

    /* apply */
    struct signal to_apply;
    uint64_t committed;
    _Atomic uint64_t applied;
    uint64_t applied_term;
    struct state_position position;
    struct hash_history hash_history;
    uint64_t compared_index;  /* for the owner: where its state was last compared at rest */
    uint64_t unflushed_bytes; /* of applied entries */
    struct signal to_flush;
    uint64_t flushed;
    uint64_t store_bytes;        /* on disk, at the last flush */
    struct budget_holder holder; /* `budget` is set while the flush fiber runs */
    struct {
        _Atomic uint64_t bytes, held_bytes;
        _Atomic bool is_denied, returns_space;
    } claim; /* server_publish_claim */
    bool is_flushing;
    uint64_t flush_granted_bytes; /* from the grant of a flush's space until its end */
    bool lacks_space;             /* to flush */
    uint64_t stuck_at_ns;         /* when an urgent flush stops waiting for space; 0: none waits */
    bool flush_denied;   /* it lacks space although the file system reports enough: a quota */
    bool is_stuck;       /* not even a flush that deletions wait for finds space */
    bool is_compacting;  /* in steps */
    bool has_steps_left; /* that did not fit, or had to wait */
    bool compacts_in_steps;
    uint64_t freed_ns;          /* when it last cut the log or took a step */
    uint64_t covered_ns;        /* when the drive last had a cycle free */
    uint64_t quorum_covered_ns; /* for the owner: the same of the followers that a leader needs */
    uint64_t quorum_logged_ns;  /* likewise, when they could last log a deletion */
    uint64_t held_bytes_max;    /* see server_may_grow */
    bool pressed;               /* a nearly full drive waits for the space that a flush frees */
    bool reclaiming;            /* the space of deleted objects is being freed */
    struct signal stops;        /* woken when the replica stops */
    struct server_purge purge;
    struct server_parity parity;

    /* server_split.h */
    uint64_t split_proposed; /* index of the last Split that it proposed in this term */
    bool has_pending_child;
    bool is_handing_over;

    struct counter *flushes_total, *applied_total;
    struct gauge *applied_index, *log_bytes;
};

/* --- server_open.c --- */
/* Make or find the directory, the log and the store; `server` is filled as far as it came. */
enum err server_open(struct io *io, struct meta_server *server);
void server_close(struct io *io, struct meta_server *server);
/* Make a replica durably without opening it. `seed->fill` creates the store, and may use only the
 * options of the replica that it is given. */
enum err server_create_files(struct io *io, const struct meta_server_options *options,
                             struct server_seed *seed);
char *server_store_path(const char *directory, uint64_t replica_id);
/* `budget` sizes its compactions, unless it is NULL. ERR_CORRUPT: it is missing. */
enum err server_open_store(struct lane *lane, struct kv_provider *provider, const char *path,
                           bool create, const struct budget *budget, struct kv **out_kv);

/* --- server.c --- */
/* Open a replica and start its fibers. `owner` and `group` must outlive it. */
enum err server_start_replica(struct io *io, const struct meta_server_options *options,
                              const struct server_seams *seams, const struct server_owner *owner,
                              struct meta_group *group, struct meta_server **out_server);
/* Make a replica durably from `seams->seed`, and close it again without starting it. */
enum err server_build_replica(struct io *io, const struct meta_server_options *options,
                              const struct server_seams *seams);
void server_wake(struct meta_server *server);
/* The replica stops: it takes no part in anything any more. ERR_COMPACTED: it is given up in favour
 * of a new copy, and `what` says why. */
void server_fail(struct meta_server *server, enum err err, const char *what);
/* End the fibers, flush, close and free; no caller uses it any more. */
void server_stop_replica(struct io *io, struct meta_server *server);
enum err server_propose_entry(struct meta_server *server, const struct entry_header *header,
                              struct slice command, uint64_t *out_index, uint64_t *out_term);
/* The leader's log has no space for a write, and the other voters have not committed it. If that
 * lasts, they could not elect a successor either, and a transfer would only stop reads as well. */
bool server_stalls_for_space(const struct meta_server *server);
/* The term below which this replica's host disregards a leader. A candidate whose drive is full or
 * hangs cannot store its new term. It then sends nothing, and the former leader stays in office. */
uint64_t server_leader_term_min(const struct meta_server *server);
/* For how long a write of the log has been outstanding. 0: none is, or its disk may be waking. */
uint64_t server_log_delay_ns(const struct meta_server *server, uint64_t now_ns);
/* That delay is two seconds or more. */
bool server_log_hangs(const struct meta_server *server, uint64_t now_ns);
/* The membership in force at `index`, which the log must not have been cut beyond. */
struct raft_membership server_membership_at(const struct meta_server *server, uint64_t index);

/* --- server_apply.c --- */
void server_apply_fiber(struct io *io, void *argument);

/* --- server_flush.c --- */
void server_flush_fiber(struct io *io, void *argument);
/* On each tick: a budget on another reactor cannot ask the replica for its claim. */
void server_publish_claim(struct meta_server *server);
bool server_is_flush_due(const struct meta_server *server);
/* Its log and its store accept a command of this size. */
bool server_has_space(const struct meta_server *server, size_t bytes, bool frees_space);
/* Its drive has a whole cycle free, which whatever adds to the metadata must leave (I590). */
bool server_covers_cycle(const struct meta_server *server);
/* Without that, whether it still accepts deletions that leave something behind, such as events. */
bool server_may_grow(const struct meta_server *server);
/* A flush or a compaction is returning space, so what does not fit now should wait for it. */
bool server_frees_space(const struct meta_server *server);
/* On a nearly full drive, a leader proposes no changes of objects until a flush has ended. */
bool server_awaits_flush(const struct meta_server *server);
/* Of the entries of one apply job. */
size_t server_apply_bytes_max(const struct meta_server *server);
/* Wait while the store holds all that a flush can write to a nearly full drive; and, for a second
 * at most, while writes outrun a flush and so outgrow the store's memory. */
enum err server_throttle_apply(struct io *io, struct meta_server *server);
/* There is no space to flush, and the store holds so much in memory. */
bool server_is_crammed(const struct meta_server *server, uint64_t bytes_max);
/* Up to which the log may be cut once the store is flushed up to `flushed`. */
uint64_t server_cut_index(const struct meta_server *server, uint64_t flushed);
/* A flush now would free a segment of the log. */
bool server_flush_would_cut_log(const struct meta_server *server);
/* Flush now and cut the log. */
enum err server_flush(struct io *io, struct meta_server *server);

/* --- server_reclaim.c --- */
void server_reclaim_fiber(struct io *io, void *argument);
/* On that fiber: have what is applied flushed, and the log cut. False: not within seconds. */
bool server_await_flush(struct io *io, struct meta_server *server);
/* On the flush fiber: while the drive lacks a cycle, compact in steps until that is done or a flush
 * is due and can be afforded. Otherwise leave compactions to the store. */
enum err server_compact(struct io *io, struct meta_server *server);

/* --- server_group.c --- */
void server_send_messages(struct meta_server *server, const struct raft_output *output);
/* Send what waited for the writes that are durable now. */
void server_release_messages(struct meta_server *server);
void server_receive_messages(struct meta_server *server);
void server_load(struct meta_server *server, const struct raft_output *output);
void server_group_deinit(struct meta_server *server);
