/* The metadata service of this process: its replicas of one Raft group, on its drives.
 *
 * All of them live on one home reactor and exchange their messages by function calls. A background
 * fiber keeps as many as the drives allow: 1 drive: 1 voter; 2: 1 voter and a learner; 3: 3 voters;
 * 4: 4 voters; 5 and more: 5 voters. With other hosts (struct meta_peers) a host has at most one:
 * 2 hosts: 1 voter and a learner; 3: 3 voters; 4: 3 and a learner; 5 and more: 5 voters. Further
 * hosts have none. Only hosts that may keep a replica count.
 * Every host takes every call: writes are carried out by the leader's, reads by its own replica,
 * once that has what was acknowledged when they began, or else by another host's.
 * A replica whose log or store fails stops alone, the others go
 * on, and another one is made in its place from a copy of a sound one, under a new id (I3).
 *
 * Files of a drive: `meta` (replica), `meta.gone-<id>` (a replica that was given up; deleted once
 * the group needs it no more), `meta.old-<id>` and `meta.superseded-<id>` (set aside by a recovery,
 * kept), `meta.diverged-<id>` (its state differed, kept), `meta.incarnation`. */
#pragma once
#include "base/bytes.h"
#include "base/slice.h"
#include "kv/kv.h"
#include "meta/incarnation.h"
#include "meta/types.h"
#include "runtime/io.h"
#include "runtime/metrics.h"

enum {
    META_DRIVES_MAX = 64,
    META_VOTERS_WANTED_MAX = 5,
    META_REPLACE_AFTER_S = 60,
    META_REQUEST_BYTES_MAX = 4 << 20, /* between the groups of two hosts; answers too */
};

struct budget;
struct meta_commits;
struct meta_group;

/* See group_preference.h. */
enum drive_rank { DRIVE_RANK_ORDINARY, DRIVE_RANK_PREFERRED, DRIVE_RANK_RETIRING };

struct meta_group_drive {
    const char *directory; /* DIR/meta; the DIR exists while usable */
    uint8_t drive[16];     /* of its superblock: another id is another drive, also in its place */
    bool usable;
    bool hangs; /* keeps its replica, which does not count as running meanwhile */
    bool full;  /* keeps its replica until there is a place for it on another drive */
    bool tight; /* still counts as full if it was: replicas must not come and go with their size */
    enum drive_rank rank;
    struct budget *budget; /* runtime/budget.h; NULL: each replica has its own */
};

/* The other hosts of the cluster, by ids that are never 0. Key ranges call from any reactor. */
struct meta_peers {
    uint64_t own_host;
    /* All other members, those that are away too. Returns how many: at most META_HOSTS_MAX - 1 on
     * a member. A caller that is no member, and so is listed nowhere, must be `replicaless`. */
    uint32_t (*hosts)(struct io *io, void *context, uint64_t out_hosts[META_HOSTS_MAX]);
    /* A message for a replica there: its meta_group_receive gets it, or it is lost, late or
     * doubled. Does not wait; borrows. */
    void (*send)(struct io *io, void *context, uint64_t to_host, struct slice message);
    /* Ask the group there: its meta_group_serve answers. Waits, at most until the fiber's
     * deadline. On an error it is not known whether the request was carried out. */
    enum err (*call)(struct io *io, void *context, uint64_t to_host, struct slice request,
                     struct bytes *out_reply);
    /* The group takes what other hosts send: from within meta_group_start on, since there may be no
     * leader without them. NULL: no more; waits until no meta_group_serve runs. May be NULL. */
    void (*attach)(struct io *io, void *context, struct meta_group *group);
    void *context;
};

/* The lease without which the groups of a host neither acknowledge nor read (I87). All groups of a
 * process share one. Zeros: none is needed. */
struct meta_lease_hook {
    /* Wait until the lease is held, at most until the fiber's deadline. Called on any reactor.
     * ERR_TIMEOUT, ERR_CANCELED, ERR_FENCED. */
    enum err (*await)(struct io *io, void *context);
    void *context;
};

struct meta_group_options {
    uint8_t cluster_id[16];
    uint64_t group_id;
    struct kv_provider *kv;
    struct metrics *metrics;
    uint64_t log_segment_bytes; /* 0: it grows */
    uint64_t flush_log_bytes;   /* flush a store after this much log, 0 = 64 MiB */
    /* No metadata exists anywhere: make the first replica. Without it, a host of several that has
     * none gets a copy from another one. */
    bool create;
    bool creates_latest; /* as in struct meta_server_options */
    /* This host never makes a replica, and needs no drives. One that its drives already hold runs
     * until the leader has moved it to another host. Requires `peers`, and excludes `create`. */
    bool replicaless;
    /* Look whether the drive is still in its place, before a replica is made there: what is
     * made in a directory that was emptied or unmounted keeps its drive from being replaced.
     * NULL: as told. */
    bool (*drive_is_here)(struct io *io, void *context, const uint8_t drive[16]);
    /* The newest one that the caller knows of, and with `peers` the one under which it admits
     * them. */
    struct meta_incarnation incarnation;
    /* A drive has a newer one: the group is fenced, and must be started again with it. May wait,
     * and may be NULL. */
    void (*superseded)(struct io *io, void *context, const struct meta_incarnation *newer);
    /* With `peers`: a leader lacks entries that a replica here has committed. The group is fenced,
     * and the host must stay out of the cluster (I426). May wait. NULL: the replica is replaced. */
    void (*conflicts)(struct io *io, void *context);
    /* Set numbers that are equal for hosts in the same zone or rack, the more important level
     * first; voters are spread over them. 0: unknown. Any reactor; no wait. May be NULL. */
    void (*host_domains)(void *context, uint64_t host, uint8_t out_domains[2]);
    /* True if that host is known to be `replicaless`. Its heartbeats say so too, so this matters
     * for hosts that are offline. Any reactor; no wait. May be NULL. */
    bool (*host_is_replicaless)(void *context, uint64_t host);
    void *context;
    bool drives_may_sleep; /* runtime/spin_up.h */
    bool auto_recover;     /* without a quorum: go on alone where nothing can be lost */
    /* Of this process's previous group (meta/survivor.h), or NULL. Without a quorum, a replica of
     * the root that has them goes on alone. Borrowed during the start. */
    const struct meta_commits *commits;
    const struct meta_peers *peers; /* copied; NULL: there are no other hosts */
    uint32_t hosts_min; /* that the cluster is to have, so that it does not count on fewer */
    /* A voter whose host is silent for this long is replaced, if another host can take its place.
     * 0 = META_REPLACE_AFTER_S. */
    uint32_t replace_after_s;
    struct meta_lease_hook lease;
};

/* `io` is the home reactor. Opens every replica that is found; with `create` and none found, makes
 * the first one on the first usable drive. Returns when the group serves, or can only read; with
 * other hosts it waits for them as long as it takes, and says in the log for whom.
 *
 * ERR_CORRUPT: acknowledged entries may be missing, or there is no metadata at all; ERR_MISMATCH
 * (another cluster), ERR_UNSUPPORTED, ERR_LOCKED; each with a log line that says what to do. */
enum err meta_group_start(struct io *io, const struct meta_group_options *options,
                          const struct meta_group_drive *drives, uint32_t count,
                          struct meta_group **out_group);
/* The drives as they are now: one was added, fenced, emptied or came back. Copied; does not wait;
 * the replicas follow in the background. From the home reactor. */
enum err meta_group_set_drives(struct io *io, struct meta_group *group,
                               const struct meta_group_drive *drives, uint32_t count);
/* Wait until the wanted voters (and the learner) are there and up to date. A fresh node waits for
 * this before it serves. ERR_TIMEOUT. From the home reactor. */
enum err meta_group_settle(struct io *io, struct meta_group *group, uint64_t deadline_ns);
/* The host is shutting down: from now on, a write whose leader was lost fails with
 * ERR_OUTCOME_UNKNOWN once no successor is elected within a few seconds, instead of waiting for its
 * deadline. After 15 seconds no call waits any longer. Does not wait. From the home reactor. */
void meta_group_begin_stop(struct meta_group *group);
/* Refuse new calls, let running ones end, flush the stores, close. From the home reactor. */
void meta_group_stop(struct io *io, struct meta_group *group);
/* The metadata is superseded: stop all replicas at once and for good, and refuse every call. Does
 * not wait. From the home reactor, as are the next three. */
void meta_group_fence(struct io *io, struct meta_group *group);
/* Does not change after the start. */
const struct meta_incarnation *meta_group_incarnation(const struct meta_group *group);
/* Replicas that the group has set aside as superseded since its start. */
uint64_t meta_group_superseded_count(const struct meta_group *group);
/* The states of the hosts' replicas differ, and no majority shows which is right. */
bool meta_group_is_disputed(const struct meta_group *group);
/* True while calls are served: somebody leads and is reached. From any reactor. */
bool meta_group_ready(const struct meta_group *group);
/* A leader is in contact and has committed an entry. A follower is ready without the latter. On the
 * group's reactor. */
bool meta_group_is_served(const struct meta_group *group);
/* Calls may wait for a group that is not ready: a replica ran out of something and is opened again
 * at once, or the voters of this process can elect a leader by themselves. From any reactor. */
bool meta_group_may_wait(const struct meta_group *group);
/* The host where the leader is, as far as is known here; 0: nobody leads, or there are no other
 * hosts. From any reactor. */
uint64_t meta_group_leading_host(const struct meta_group *group);

enum meta_replica_role { META_FOLLOWER, META_LEADER, META_LEARNER, META_OUTSIDER };
struct meta_replica_status {
    uint8_t drive[16];
    uint64_t id; /* 0: no replica on this drive */
    enum meta_replica_role role;
    uint64_t term, applied;
    uint64_t state_hash;
    bool failed;
};
struct meta_group_status {
    uint32_t voters_wanted, voters, voters_missing; /* missing: wanted, but not running */
    uint32_t voters_of_all_hosts;
    uint32_t learners;
    uint64_t leader; /* replica id; 0: none */
    uint64_t term, commit, applied;
    uint64_t log_bytes;
    bool read_only; /* no quorum; reads come from a surviving replica */
    uint32_t replica_count;
    struct meta_replica_status replicas[META_DRIVES_MAX];
};
/* From any reactor. */
void meta_group_status(struct io *io, struct meta_group *group,
                       struct meta_group_status *out_status);

/* --- for other hosts --- */

/* The reactor on which the next two must get this message or request: the home of the root, or of
 * the key range that it names. `input` may be any bytes. */
struct io *meta_group_reactor_for(struct io *io, struct slice input);
/* A message for a replica of this host arrived. Copied; dropped when too many wait. */
void meta_group_receive(struct meta_group *group, struct slice message);
/* Carry out what another host's group asked through `call`. Bytes of a peer: checked like any
 * input. Waits. OK: there is a reply, also to what was refused. ERR_INVALID: that was
 * no request. */
enum err meta_group_serve(struct io *io, struct meta_group *group, struct slice request,
                          struct bytes *out_reply);

/* --- without a quorum, while the node does not run --- */

struct log_tail;
struct meta_recover_options {
    const char *const *directories; /* DIR/meta of each drive */
    uint32_t count;
    struct kv_provider *kv;
    /* A replica of the root that was set aside on one of the drives. It is recovered in place of
     * the current ones, which become superseded. May be NULL. */
    const char *former;
    /* Names the replica to recover, and replaces its log. May be NULL. */
    const struct log_tail *tail;
    bool accept_loss;
    bool dry_run;      /* only report */
    bool upgrades;     /* to feature level 11; the caller keeps earlier releases out (I30) */
    bool has_register; /* it will fence the missing replicas, so the report does not warn of them */
    bool lacks_adoption; /* the format has key ranges, but a root cannot adopt those it missed */
    /* One line of the report; may be NULL. */
    void (*report)(void *context, const char *line);
    void *context;
};
/* Make the replica that goes furthest the only voter of a new incarnation; its log is
 * kept to the end, and the next start commits it. The others are put aside as `meta.old-<id>`.
 * Refuses, and changes nothing: ERR_EXISTS: a quorum is there, nothing to recover;
 * ERR_PRECONDITION: acknowledged entries may be missing and accept_loss is not given;
 * ERR_UNSUPPORTED: they may be missing, with `lacks_adoption` and key ranges on the drives;
 * ERR_NOT_FOUND: no replica; ERR_LOCKED: in use; ERR_INVALID: `former` is no such replica. */
enum err meta_recover(struct io *io, const struct meta_recover_options *options);
/* Set all replicas aside and forget their incarnation, so that the next start takes the metadata
 * from other drives or hosts. May be repeated after a crash. ERR_LOCKED: in use. */
enum err meta_set_aside(struct io *io, const struct meta_recover_options *options);
