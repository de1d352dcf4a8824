/* Progress and control of background data movement, for the admin API.
 *
 * The coordinator knows the state, and the other hosts ask it, so every host gives the same answer.
 * The settings are stored in the metadata. All functions run on reactor 0. */
#pragma once
#include "storaged/backlog.h"

enum { REBALANCE_JOBS_MAX = 256 }; /* listed in a status */

enum rebalance_job_kind { JOB_MOVE, JOB_REBUILD, JOB_REENCODE, JOB_KINDS };

enum job_state {
    JOB_QUEUED,   /* its worker has not begun yet */
    JOB_RUNNING,  /* includes resting for the pace or the rate limit */
    JOB_PAUSED,   /* by the operator */
    JOB_RETRYING, /* an attempt failed; the worker tries again and keeps what it has written */
    JOB_FAILED,   /* a destination drive failed; the coordinator must cancel the job */
    JOB_SILENT,   /* its worker does not report; the coordinator must cancel the job */
};

struct job_progress {
    uint64_t volume; /* the row that holds the job */
    uint64_t id;
    uint64_t worker; /* host; 0: unknown */
    enum rebalance_job_kind kind;
    enum job_state state;
    uint64_t bytes;    /* of shards written so far */
    uint32_t failures; /* attempts that failed since it last wrote anything */
    enum err err;      /* of the last of those */
};

struct rebalance_settings {
    bool paused;
    uint64_t limit_bytes_per_s;   /* for the whole cluster; 0: none */
    uint8_t repair_share_percent; /* of the time, at least, beside clients; 0: automatic */
};

enum rebalance_state {
    REBALANCE_IDLE,    /* nothing remains */
    REBALANCE_RUNNING, /* jobs run, or are about to */
    REBALANCE_WAITING, /* for --rebalance-delay */
    REBALANCE_PAUSED,  /* work remains and the operator has paused it */
    REBALANCE_BLOCKED, /* work remains and none of it can proceed */
};

struct rebalance_status {
    enum rebalance_state state;
    struct rebalance_settings settings;
    struct storage_backlog backlog;
    uint64_t bytes_left;   /* the backlog, less what running jobs have written */
    uint64_t bytes_per_s;  /* recently, on all hosts */
    uint64_t seconds_left; /* 0: unknown, or nothing remains */
    uint32_t job_count;
    struct job_progress jobs[REBALANCE_JOBS_MAX];
};

/* Stable lower-case names, for JSON and metric labels. */
const char *rebalance_state_name(enum rebalance_state state);
/* Likewise. */
const char *job_kind_name(enum rebalance_job_kind kind);
/* Likewise. */
const char *job_state_name(enum job_state state);

/* Ask the coordinator. With `fresh`, REBALANCE_IDLE comes from a planning round that began after
 * this call, so it reflects every change committed before.
 * Fails if the coordinator is unreachable. */
enum err rebalance_status(struct io *io, struct storage *storage, bool fresh,
                          struct rebalance_status *out);

/* Read the stored settings. Unlike the other functions, from any reactor. Errors as in
 * meta/client.h, and ERR_CORRUPT. */
enum err rebalance_settings_read(struct io *io, struct meta_client *meta,
                                 struct rebalance_settings *out_settings);
/* Store whether data movement is paused. */
enum err rebalance_set_paused(struct io *io, struct storage *storage, bool paused);
/* Store the rate limit; 0 removes it. */
enum err rebalance_set_limit(struct io *io, struct storage *storage, uint64_t bytes_per_s);
/* Store repair's least share, 0..100. */
enum err rebalance_set_repair_share(struct io *io, struct storage *storage, uint8_t percent);
