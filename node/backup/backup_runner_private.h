/* What backup_runner.c shares with backup_control.c and backup_check.c. */
#pragma once
#include "backup_runner.h"
#include "range_holds.h"
#include "runtime/sync.h"

struct backup_check {
    uint64_t due_ns;           /* 0: not scheduled */
    uint64_t verified_ms;      /* when this host last read a whole backup */
    uint32_t unreadable_count; /* consecutive checks without a result */
    bool yields;               /* a new backup is due or running */
};

struct backup_runner {
    struct backup_runner_options options;
    const struct storage_identity *identity;
    struct lane *lane; /* created on first use */
    struct fiber_group fibers;
    struct fiber *worker;
    bool has_published;
    uint64_t directory_file_bytes_max; /* 0, except in tests of continuation files */
    uint64_t run_id;                   /* that the worker has claimed last */
    uint64_t written_bytes;            /* by its last attempt, even if that failed */
    uint64_t unreachable_since_ns; /* a backup is due, but the directory is not here; 0: not so */
    struct range_holds ranges;     /* of the task */
    struct backup_check check;
    const char *problem;
    struct replica_holds replica_holds;
    bool defers_rewrites;
    struct gauge *replica_held_bytes;
    struct gauge *configured, *last_success, *overdue, *failures, *unprotected, *held_bytes;
};

/* A store for the destination. Does not touch it. */
enum err backup_runner_store(struct io *io, struct backup_runner *runner,
                             const struct backup_destination *destination,
                             struct backup_store **out_store);
/* The store of a configuration, with its marker checked. On any error `out_cause` says why.
 * ERR_NOT_FOUND: this host does not have the directory. */
enum err backup_runner_open(struct io *io, struct backup_runner *runner,
                            const struct backup_config *config, struct backup_store **out_store,
                            char out_cause[BACKUP_CAUSE_BYTES]);

/* Start a check of the last backup's file as the worker, if one is due on this host. A file that is
 * missing or damaged is recorded as a failure, which makes a new backup due. Does not wait. */
void backup_check_step(struct io *io, struct backup_runner *runner, const struct backup_view *view,
                       enum backup_space space);
