/* Keeps the replicas as the drives allow. One fiber on the home reactor, one change at a time. */
#pragma once
#include "group_core.h"
#include "group_plan.h"
#include "group_survey.h"

enum {
    RECONCILE_TRIES_MAX = 3, /* new replicas on one drive, an hour */
    RECONCILE_SOON_MS = 5,   /* between looks while something is to be done */
    RECONCILE_IDLE_MS = 1000,
    GROUP_LAG_MAX = 100,      /* entries a learner may lack when it becomes a voter */
    RECONCILE_AGAIN_MS = 500, /* before a replica is opened that stopped for a shortage */
};
#define RECONCILE_NO_SPACE_NS (30 * IO_NS_PER_S) /* between attempts on a drive without space */
#define RECONCILE_DECLINE_NS (10 * IO_NS_PER_S)
#define RECONCILE_TRIES_NS (3600 * IO_NS_PER_S)
/* A voter whose drive is gone is left out without a successor only after this. */
#define RECONCILE_SHRINK_NS (60 * IO_NS_PER_S)

struct group_copy;

enum spared_mark { MARK_UNKNOWN, MARK_ABSENT, MARK_PRESENT };

struct group_drive {
    char *directory;
    uint8_t drive[16];
    struct budget *budget; /* a reference, or NULL */
    enum drive_rank rank;
    bool displaced; /* its replica is to move to a drive of a better rank */
    bool usable;
    bool hangs;
    bool full;      /* takes no new replica, and gives its own away */
    bool listed;    /* else it is gone, and goes from here too when its replica is closed */
    bool unknown;   /* may hold a replica that was not looked for yet */
    bool is_back;   /* usable again since the last look, so writes wait for its replica */
    bool broken;    /* holds one that failed, and is not opened again */
    bool reopened;  /* the drive was, since its replica was last looked for */
    bool left;      /* its replica ended with the drive, not by a fault of its own */
    bool returns;   /* its replica stopped for a shortage and is opened again */
    bool keeps;     /* what it holds is put aside for good, should a new one be made */
    bool joins;     /* its replica is new and no member yet */
    bool leftovers; /* given up replicas may lie beside it */
    bool busy;      /* a fiber of its own closes its replica; nobody else touches the files */
    enum spared_mark mark;      /* group_mark_spared */
    struct meta_server *server; /* or NULL */
    uint64_t again_ns;          /* not opened before */
    uint64_t absent_until_ns;   /* was not in its place: nothing is made there before */
    uint64_t
        tries_ns[RECONCILE_TRIES_MAX]; /* that were its own fault or succeeded, the oldest first */
    uint64_t no_space_until_ns;        /* it counts as full until then */
    uint64_t busy_ns;                  /* when it last became `busy` */
    uint64_t closed_bytes;             /* of group_measure_closed; 0: not measured */
    uint64_t copy_after_ns;            /* group_catch_up has failed, and pauses until then */
    enum err copy_err;                 /* with this, or OK if the source was at fault */
};

struct reconciler {
    struct meta_group *group;
    struct meta_group_options options;
    struct meta_incarnation incarnation; /* of every replica that runs */
    uint64_t superseded_count;
    _Atomic bool differs;  /* the last comparison found different states */
    _Atomic bool disputed; /* and did not show which one is right */
    struct group_drive *drives[META_DRIVES_MAX + GROUP_REPLICAS_MAX];
    uint32_t drive_count;
    struct signal wake;
    struct fiber_group fibers;
    uint64_t abandon_ns; /* no call waits beyond this; 0 until meta_group_begin_stop */
    bool stopping;
    bool read_only;
    enum meta_outage start_outage; /* if `read_only` */
    bool is_looking;               /* the fiber may be waiting for the files of any drive */
    bool settled;                  /* complete, and all hosts are online */
    bool complete;                 /* of the leader: the wanted replicas exist and keep up */
    _Atomic bool copying;          /* a replica is being made */
    uint64_t declines_until_ns;    /* a copy failed, so the leader had better invite another host */
    uint64_t remake_next_ns;       /* group_ask_for_remake sends nothing before */
    bool moves;                    /* a voter leaves a full drive */
    uint64_t shrink_since_ns;      /* a voter is to be left out since then; 0: none */
    uint64_t complain_after_ns;    /* of a voter that cannot catch up */
    struct {
        uint64_t replica, pause_ns, until_ns;
    } let_go; /* the last learner that stalled, which is not taken back before then */
    struct counter *rebuilt_total;
    struct gauge *voters, *voters_missing;
    uint64_t leaving[META_HOSTS_MAX]; /* meta_group_set_leaving */
    uint32_t leaving_count;
};

void group_reconcile_fiber(struct io *io, void *argument);
/* Valid between two looks. Too slow for a server. */
void group_assert_valid(const struct meta_group *group);

/* --- group_drive.c --- */
/* Open the replica of a drive, which must be there. */
enum err group_open_replica(struct io *io, struct reconciler *reconciler, struct group_drive *drive,
                            bool reads_only);
/* Make the first replica of a group, alone. */
enum err group_create_first(struct io *io, struct reconciler *reconciler,
                            struct group_drive *drive);
/* Open the replica on a drive that was added or came back, if there is one. False: to be tried
 * again. */
bool group_open_back(struct io *io, struct reconciler *reconciler, struct group_drive *drive);
/* Close the replica of a drive. */
void group_close_replica(struct io *io, struct reconciler *reconciler, struct group_drive *drive);
/* The same, and its files go. */
void group_delete_replica(struct io *io, struct reconciler *reconciler, struct group_drive *drive);
/* The space of the drive's replica, which is closed, and of those that were given up. */
uint64_t group_measure_closed(struct io *io, const struct group_drive *drive);
/* Replicas that were given up and put aside go: all that the membership names run. */
void group_clear_leftovers(struct io *io, struct reconciler *r, struct group_drive *drive);
/* Record whether this host is meant to have no replica, which `shale fsck` cannot tell from a lost
 * one. The file is only a hint, so it is not synced, and a failure waits for the next start. */
void group_mark_spared(struct io *io, const struct reconciler *reconciler,
                       struct group_drive *drive, bool is_spared);
void group_drive_free(struct group_drive *drive);
/* Its files are, or those of another drive in the same place. */
bool group_drive_in_use(const struct reconciler *reconciler, const struct group_drive *drive);
struct meta_server_options group_server_options(const struct reconciler *reconciler,
                                                const struct group_drive *drive,
                                                uint64_t replica_id, bool create);
struct server_seams group_server_seams(struct io *io, const struct reconciler *reconciler,
                                       const struct group_drive *drive);
uint64_t group_new_replica_id(struct io *io);

/* --- group_make.c --- */
bool group_drive_takes_replica(struct io *io, const struct reconciler *reconciler,
                               const struct group_drive *drive);
/* The leader may choose this host for a new replica. */
bool group_offers_room(struct io *io, const struct reconciler *reconciler);
/* The group is complete without a replica that has failed, so its files go. Until then, it holds
 * back the deletion of old packs (I115). */
void group_discard_failed(struct io *io, struct reconciler *reconciler, struct group_drive *drive);
typedef enum err group_copy_fn(struct io *io, struct reconciler *reconciler,
                               struct group_drive *drive, struct group_copy *copy);
/* Give `use` a copy of the state, and have the leader keep the entries that follow it.
 * *out_has_source_failed: the error is that of the leader's host. */
enum err group_use_copy(struct io *io, struct reconciler *reconciler, struct group_drive *drive,
                        group_copy_fn *use, bool *out_has_source_failed);
/* ERR_NO_SPACE: the copy would fill the drive. `moves`: its voter leaves a full drive. */
enum err group_check_room(struct io *io, const struct group_drive *drive,
                          const struct group_copy *copy, bool moves);
/* Make a replica on a drive that takes one. */
void group_make_replica(struct io *io, struct reconciler *reconciler, struct group_drive *drive);
