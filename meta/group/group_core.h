/* What the files of the group share: the replicas of one group in this process, seen from their
 * callers. Nobody outside of group*.c, server*.c and their tests includes this.
 *
 *     caller (any reactor) --call--> inbox --+--> waiting --> raft --> outstanding   (proposals)
 *                                            +--> reads of the leader                (reads)
 *
 * The calls and the session are the group's, not a replica's: when the leader fails or loses its
 * leadership they stay, and the next leader in this process goes on with them. Everything is
 * touched on the group's home only (group_reactor.h), except what is atomic or marked otherwise. */
#pragma once
#include "base/list.h"
#include "meta/group.h"
#include "meta/slow_replicas.h"
#include "meta/survivor.h"
#include "meta/voters.h"
#include "runtime/sync.h"
#include "server_calls.h"
#include "server_group.h"
#include "server_owner.h"
#include "state.h"
#include <pthread.h>
#include <stdatomic.h>

enum {
    GROUP_REPLICAS_MAX = 16,
    GROUP_WAITING_MAX = 16384, /* calls not yet handed to raft; ERR_BUSY beyond */
    GROUP_OUTSTANDING_MAX = SESSION_RESULTS_MAX - 96,
    GROUP_OUTSTANDING_BYTES_MAX = 64 << 20,
    GROUP_HASHES_MAX = 8, /* points at which states are compared, the last ones */
};

struct bucket_grants;
struct bucket_holder;
struct group_drive;
struct group_hosts;
struct group_ranges;
struct load_meter;
struct meta_server;
struct range_group;
struct reconciler;
struct remote_query;

enum call_kind { CALL_PROPOSAL, CALL_READ };

/* A caller's request; lives on the stack of its fiber until it is answered. */
struct call {
    struct list_node node;
    enum call_kind kind;
    struct group_port *port;
    uint64_t deadline_ns;
    enum err err;
    struct fiber_group answered; /* of the caller's reactor: runs until answered */
};

struct proposal {
    struct call call;
    struct slice command;
    struct bytes *result;
    uint64_t accepted_ns;
    uint64_t session;
    uint64_t sequence; /* kept over all attempts under one session */
    uint64_t index;    /* where it was proposed last */
    uint64_t term;
    /* An attempt was made at a replica that is not followed any more, so only the session's
     * result can tell whether it took effect. */
    bool uncertain;
    bool forwarded; /* it is on its way to the leader's host, or there */
};

struct read_call {
    struct call call;
    uint64_t ticket;
    uint64_t index;              /* 0: not granted yet */
    struct meta_server *server;  /* answered OK: read its state, with `readers` counted */
    struct remote_query *remote; /* not NULL: another host may answer, and `server` is then NULL */
};

/* The group as one reactor sees it. */
struct group_port {
    struct meta_group *group;
    struct io *io;
    unsigned index;
    struct fiber_group running; /* calls and flushers of this reactor */
    bool closed;
    bool flushing;
    uint64_t closed_count; /* of replicas; each one voids the read points of this reactor */
    struct list outgoing;  /* calls for the home reactor, sent once a turn */
    struct list answers;   /* of the home reactor: answered calls of this port, sent once a step */
};

/* The fibers that carry one kind of request. */
struct errands {
    uint32_t running;
    bool begins; /* one of them is about to take what waits */
};

/* Calls on their way to the host that leads. */
struct group_forward {
    struct list asking; /* reads: an index or a result was asked for in the round of their ticket */
    uint64_t round;
    struct list errands;                      /* fibers that ask and wait */
    struct errands rounds, batches, openings; /* the last: of the session */
    struct errands point_reads, scans;        /* requests with queries */
    bool replica_is_new;   /* it has yet to catch up with the leader for the first time */
    uint64_t leader_index; /* meanwhile, the last read index */
    uint64_t awaited_index, awaited_since_ns; /* for group_query_watch_replica */
    uint64_t stalled_index; /* queries go to the leader until the replica has applied it */
    bool was_current;       /* a replica here has kept up with a leader since the start */
    bool stopped;
    bool leader_responds; /* to the last request for a read index or point reads */
    struct fiber_group fibers;
};

/* States at one index, by replica (I10). */
struct group_hash {
    uint64_t index;
    uint32_t count;
    struct meta_server *servers[GROUP_REPLICAS_MAX];
    uint64_t hashes[GROUP_REPLICAS_MAX];
};

/* Which commands a replica can store. The numbers are sent in heartbeats. */
enum replica_space {
    SPACE_FOR_ALL = 0,
    SPACE_IN_LOG_ONLY = 1, /* all commands, but not for long: its store cannot be flushed */
    SPACE_FOR_DELETIONS = 2,
    SPACE_FOR_NOTHING = 3,
};

/* group_survivor.h */
struct group_survivor {
    bool sees_commits; /* since a replica has led, or since the group was split off */
    bool is_needed;    /* no leader serves reads, or its drive stalls */
    _Atomic enum meta_outage outage;
    struct meta_position committed; /* the last entry that any replica may have applied */
    uint64_t shown_index;           /* up to which a survivor has served reads */
    uint64_t former_child;          /* the range that followed this one when a replica first led */
    uint64_t tick_ns;               /* when the replicas are next checked for a stall */
    struct meta_commits *kept;      /* meta_group_keep_commits; may be NULL */
};

/* What other reactors know of a group. */
struct group_summary {
    struct meta_voters voters;
    bool serves;                          /* group_serves_as_leader */
    uint64_t served_ns;                   /* as in struct group_hosts; only with other hosts */
    uint64_t running[GROUP_REPLICAS_MAX]; /* ids of the replicas here, and then zeros */
    struct slow_replica slow_replica;
};

struct meta_group {
    struct io *home;
    struct meta_peers peers;   /* `call` NULL: there are no other hosts */
    struct group_hosts *hosts; /* those; NULL: none */
    struct meta_lease_hook lease;
    struct group_port *ports;
    unsigned port_count;
    struct fiber_group fibers;
    struct signal changed; /* role, readiness, membership or failure */
    bool draining;         /* no call may begin any more */

    struct meta_server *replicas[GROUP_REPLICAS_MAX]; /* running or failed, until detached */
    uint32_t replica_count;
    struct meta_server *leader; /* the one of them that led last; NULL: it is gone */
    _Atomic bool has_quorum;    /* of voters that run in this process: one leads, or soon will */
    _Atomic bool returning;     /* a replica is about to be opened again: calls wait for it */

    struct list inbox;       /* calls that arrived */
    struct list waiting;     /* proposals not handed to raft; those that were before come first */
    struct list outstanding; /* proposals handed to raft or to the leader's host, by sequence */
    uint64_t outstanding_bytes;
    _Atomic size_t command_bytes_max; /* read by proposers on every reactor */
    struct group_forward forward;     /* when another host leads */
    struct list foreign;              /* struct foreign: proposals of other hosts, handed to raft */
    struct list lent;                 /* struct lent_copy */

    uint32_t served_queries;   /* of other hosts, in progress */
    struct list paged_results; /* large ones, until they are fetched */
    uint64_t paged_bytes;
    _Atomic bool encodes_queries; /* meta/query_mode.h */

    struct proposal opening; /* of the session */
    bool session_opening;
    uint64_t session;
    uint64_t sequence_next;
    uint64_t boot;

    /* Read by all reactors. `serving` is the replica whose state is a linearizable point at every
     * moment while it stands here. */
    _Atomic(struct meta_server *) serving;
    /* The replica here that leads, or NULL. Its state and its atomic fields can be read until the
     * reader waits, because closing it visits every reactor (group_wait_readers). */
    _Atomic(struct meta_server *) leading;
    struct group_survivor survivor;
    pthread_mutex_t summary_mutex;
    struct group_summary summary;
    _Atomic bool ready;
    _Atomic uint64_t leading_host; /* 0: nobody leads */

    uint64_t retain_from;     /* entries above are kept for a new replica; UINT64_MAX: none */
    uint64_t retain_until_ns; /* not longer */

    enum replica_space quorum_space; /* of the followers that the leader here needs to commit */
    uint64_t full_log_refusals;
    _Atomic uint64_t avoided_hosts[META_AVOIDED_HOSTS_MAX]; /* in the root */
    _Atomic uint32_t host_warnings;                         /* likewise */
    struct {
        uint64_t term, ticked_ns; /* of the last tick of a leader here */
        uint64_t punctual_ns;     /* when a tick last came in time */
        uint32_t late_ticks;      /* since then */
        uint64_t ignored_until_ns;
    } stalls; /* group_slow.c */
    struct {
        uint64_t term,
            since_ns;      /* since when the leader of that term should hand over; 0: not so */
        uint64_t next_ns;  /* no attempt before */
        uint32_t attempts; /* in quick succession */
    } takeover;            /* likewise */
    struct group_hash hashes[GROUP_HASHES_MAX];

    struct reconciler *reconciler; /* NULL: a single replica without drives */
    struct group_ranges *ranges;   /* of the root: the groups of the key ranges (group_ranges.h) */
    struct range_group *range;     /* of such a group: its entry there */
    struct load_meter *load;       /* NULL on a small single host, where nothing splits */
    struct bucket_grants *grants;  /* bucket_lease.h; NULL except in the root of a cluster */
    struct bucket_holder *holder;  /* likewise */
    const char *label;             /* for log lines: " range=<id>", or empty for the root */

    struct counter *proposals_total, *refused_total, *hash_mismatches_total;
    struct counter *remote_queries_total, *query_requests_total;
    struct counter *leader_reads_total, *bucket_leases_total;
    struct histogram *proposal_seconds;
    struct gauge *ready_gauge;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): no declaration can have them. */
/* Over the first `count` pointers of an array. Like a loop with an index, it sees additions. */
#define GROUP_POINTER_EACH(type, name, array, count)                                               \
    for (type *const *name##_at = (array), *name = NULL;                                           \
         name##_at < (array) + (count) && (name = *name##_at, true); name##_at++)
/* NOLINTEND(bugprone-macro-parentheses) */
#define GROUP_REPLICA_EACH(name, group)                                                            \
    GROUP_POINTER_EACH(struct meta_server, name, (group)->replicas, (group)->replica_count)
#define GROUP_DRIVE_EACH(name, r)                                                                  \
    GROUP_POINTER_EACH(struct group_drive, name, (r)->drives, (r)->drive_count)

/* --- group_state.c --- */
/* The caller runs on the home of the group (I380). */
void group_assert_home(const struct meta_group *group);
struct raft_status group_raft_status(const struct meta_server *server);
bool group_replica_runs(const struct meta_server *server);
/* Such a replica may still send heartbeats, but can acknowledge no entry. */
bool group_drive_hangs(const struct meta_server *server);
/* The same, or a write of its log has taken ten seconds. The storage may be unable to say so,
 * because it has nothing to write or waits for a proposal of its own. */
bool group_replica_hangs(const struct meta_server *server);
/* Whether the replicas here that `counts` accepts are a quorum of the membership of `server`. */
bool group_has_local_quorum(const struct meta_server *server,
                            bool (*counts)(const struct meta_server *server));
/* `server` may be NULL. */
bool group_replica_leads(const struct meta_server *server);
struct meta_server *group_replica(const struct meta_group *group, uint64_t replica_id);
/* NULL: no open replica of this host has that id. */
struct group_drive *group_drive_of(const struct reconciler *reconciler, uint64_t replica_id);
/* The replica here that reads go to while another host leads; NULL. */
struct meta_server *group_reader(const struct meta_group *group);
/* A replica of this process leads. */
bool group_leads(const struct meta_group *group);
/* It has also committed an entry, which it never does if too few voters can follow its log. */
bool group_serves_as_leader(const struct meta_group *group);
/* Lacks entries that the leader's log no longer has, so it helps to commit only after a copy.
 * False if `leader` does not lead. */
bool group_is_stranded(const struct meta_server *leader, uint64_t replica_id);
/* Has nearly everything that the leader has. */
bool group_keeps_up(const struct meta_server *leader, uint64_t replica_id);
/* The leader's, when it is committed and no other one follows; else NULL. */
const struct raft_membership *group_settled_membership(const struct meta_group *group);
/* See `replace_after_s` of the options. */
uint64_t group_replace_after_ns(const struct reconciler *reconciler);
/* Look now at what the drives and replicas need. */
void group_reconcile_wake(struct meta_group *group);
/* Whether the drive is still in its place. */
bool group_drive_is_here(struct io *io, const struct reconciler *reconciler,
                         const struct group_drive *drive);

/* --- group_calls.c --- */
void group_init(struct io *io, struct meta_group *group, struct metrics *metrics);
/* After group_end_calls; no replica is attached. */
void group_deinit(struct meta_group *group);
/* Refuse new calls and wait for those that run, at most a while. */
void group_end_calls(struct io *io, struct meta_group *group);
/* Wait for the host's lease: before a read, and between a commit and its acknowledgement (I87). */
enum err group_await_lease(struct io *io, const struct meta_group *group);
/* Answer a call that is in no list any more. Sent by group_send_answers. */
void group_answer(struct meta_group *group, struct call *call, enum err err);
void group_send_answers(struct meta_group *group);
/* Likewise for each call of a list. */
void group_answer_all(struct meta_group *group, struct list *calls, enum err err);
/* Wait until no fiber of any reactor uses the replica, which serves no more. */
void group_wait_readers(struct io *io, struct meta_group *group, struct meta_server *server);
/* Wait until a replica of this host is at a linearizable point. It can be read until
 * group_read_end. ERR_NOT_LEADER: there is none. */
enum err group_read_begin(struct io *io, struct meta_group *group, struct meta_server **out_server);
void group_read_end(struct io *io, struct meta_group *group, struct meta_server *server);
/* Run `fn` in between: on this reactor if `memory_first`, and on a lane if it would block. */
enum err group_read_state(struct io *io, struct meta_server *server, meta_read_fn *fn,
                          void *argument, bool memory_first);
/* The index that covers everything acknowledged until now, for another host. ERR_NOT_LEADER. */
enum err group_read_index(struct io *io, struct meta_group *group, uint64_t *out_index);
static inline struct proposal *proposal_of(struct call *call)
{
    return CONTAINER_OF(call, struct proposal, call);
}
static inline struct read_call *read_of(struct call *call)
{
    return CONTAINER_OF(call, struct read_call, call);
}
static inline void call_move(struct call *call, struct list *from, struct list *to)
{
    list_remove(from, &call->node);
    list_push_back(to, &call->node);
}

/* --- group_lead.c --- */
void group_attach(struct meta_server *server);
void group_detach(struct meta_server *server);
/* Recompute who serves, what other reactors may rely on, and the fate of calls nobody can take. */
void group_update(struct meta_group *group);
/* All voters are here and nobody leads: elect somebody now. */
void group_hurry(struct meta_group *group);
/* Let the replica that can take calls know of them. */
void group_wake(struct meta_group *group);
/* Answer calls whose deadline has passed, and reads that wait for a leader that is long gone. */
void group_expire(struct meta_group *group, uint64_t now_ns);
/* A step of the leader's driver: reads to raft, proposals to `waiting`. */
void group_take_calls(struct meta_server *server);
/* Hand waiting proposals to raft. */
void group_propose_waiting(struct meta_server *server);
/* Give a proposal its place in the session, and the header of its entry. */
struct entry_header group_number(struct meta_group *group, struct proposal *proposal);
/* Hand an admitted command of this or another host to raft. */
enum err group_append(struct meta_server *leader, const struct entry_header *header,
                      struct slice command, uint64_t *out_index, uint64_t *out_term);
/* The session has room for it. */
bool group_may_propose(const struct meta_group *group, const struct proposal *proposal);
/* It has left `waiting`. */
void group_note_outstanding(struct meta_group *group, struct proposal *proposal);
void group_take_out(struct meta_group *group, struct proposal *proposal);
/* The entry of a proposal was applied by the leader with `result`. */
void group_settle(struct meta_group *group, struct proposal *proposal, struct slice result);
/* The entry of a proposal is not in the log, and will not be. */
void group_repeat(struct meta_group *group, struct proposal *proposal);
/* Of the proposals that a replica here has logged, when none will apply them soon. */
void group_repeat_own_proposals(struct meta_group *group);
/* The result of the OpenSession entry; empty: it did not come to be. */
void group_session_opened(struct meta_group *group, struct slice result);
/* Keep the entries that follow a copy of this replica. */
void group_retain(const struct meta_server *source);
/* Entries above this index are kept for a new replica. */
uint64_t group_retained(const struct meta_server *server);
/* What every member has, also those that are away; UINT64_MAX: there are no others. */
uint64_t group_slowest(const struct meta_server *server);
/* The replica's state at an index that all replicas compare (I10). */
void group_note_hash(struct meta_server *server, uint64_t index, uint64_t hash);
/* Stop a replica whose state is wrong; closing it sets it aside. */
void group_replica_diverged(struct meta_group *group, struct meta_server *server, uint64_t index);

/* --- group_forward.c --- */
void group_forward_init(struct meta_group *group);
/* Send what waits to the host that leads, if one does. */
void group_forward(struct meta_group *group);
/* Nothing more is sent; waits for what was. */
void group_forward_stop(struct io *io, struct meta_group *group);

/* --- group_foreign.c: proposals of other hosts --- */
struct foreign {
    struct list_node node;
    uint64_t index, term;
    enum err err; /* OK: `result`; ERR_OUTCOME_UNKNOWN */
    struct bytes result;
    struct fiber_group *answered; /* runs until it is */
};
/* It was applied, or is not in the log and will not be (empty result). */
void group_foreign_settle(struct meta_group *group, struct foreign *foreign, struct slice result);
/* No replica here leads any more: who asked asks the next leader. */
void group_foreign_give_up(struct meta_group *group);

/* --- group_owner.c: starting a replica --- */
/* One replica of `group`: opened and attached to it, and what it opened is left to the caller:
 * server_stop_replica after group_detach. ERR_CORRUPT, ERR_MISMATCH (another cluster or replica),
 * ERR_UNSUPPORTED (version), ERR_LOCKED, each with a log line that says what and where. */
enum err server_start_in(struct io *io, const struct meta_server_options *options,
                         const struct server_seams *seams, struct meta_group *group,
                         struct meta_server **out_server);

/* --- group_settle.c --- */
/* The leader has applied `batch`: answer the proposals in it, and repeat displaced ones. */
void group_settle_batch(struct meta_group *group, const struct applied_batch *batch);
