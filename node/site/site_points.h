/* The recovery points of a site (meta/retained.h): their expiry, their description, and the return
 * to one. Nothing here is reachable by the other site (I278). */
#pragma once
#include "meta/key_range.h"
#include "meta/retained.h"
#include "site_run.h"

enum { POINTS_KEEP_S = 86400 };

static inline uint64_t points_keep_ms(const struct point_settings *settings)
{
    return (settings->keep_s != 0 ? settings->keep_s : POINTS_KEEP_S) * 1000;
}

/* The last two are stored only by earlier releases, which merged the former primary's unsent writes
 * after the first pass. A second pass undoes what those have replaced. The numbers are stored. */
enum restore_stage {
    STAGE_NONE = 0,
    STAGE_FIRST_PASS = 1,
    STAGE_WAITING = 2,
    STAGE_SECOND_PASS = 3
};

/* A promotion that was interrupted before it took effect leaves a request that never applies. */
static inline enum restore_stage site_restore_stage(const struct site_run *run,
                                                    const struct point_settings *settings)
{
    bool applies = run->own.role == SITE_PRIMARY && settings->restore_role == run->own.since_ms;
    return applies ? (enum restore_stage)settings->restore_stage : STAGE_NONE;
}
static inline bool site_is_restoring(const struct site_run *run,
                                     const struct point_settings *settings)
{
    return site_restore_stage(run, settings) == STAGE_FIRST_PASS;
}

/* --- site_points_task.c --- */

enum err site_points_start(struct io *io, struct site *site);

struct point_facts {
    uint64_t now_ms;
    uint64_t elapsed_ms; /* since the last call, by the monotonic clock */
    uint64_t oldest_ms;  /* of any copy or hidden bucket; 0: there is none */
    bool is_held;        /* nothing expires by its age */
};
/* Decide which points end now. A pure function. Lack of space ends none,
 * or a mass overwrite would erase the originals. */
void points_advance(struct point_settings *settings, const struct point_facts *facts);

/* --- site_points_report.c --- */

/* meta_retained_usage, with the contents of a discarded bucket as of its removal. */
enum err site_held_by_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                             struct retained_usage *usage);
/* ERR_INVALID unless the site has a point of this time. */
enum err site_check_point(struct site_run *run, const struct point_settings *settings,
                          uint64_t time_ms);
/* Add "recovery_points" to the status, and their problems to the run. */
enum err site_points_status(struct site_run *run, json_t *status);

/* --- site_restore.c --- */

/* Ask for the return to a point, unless that is 0, before the role of `since_ms` is stored. */
enum err site_restore_request(struct site_run *run, uint64_t time_ms, uint64_t since_ms);
/* ERR_INVALID during a return. */
enum err site_require_restored(struct site_run *run);
/* Whether the former primary must not begin to send yet. */
enum err site_restore_holds_peer(struct site_run *run, bool *out_holds);
/* Disable the lifecycle rules that delete objects. */
enum err site_disable_expirations(struct io *io, struct site_run *run, const struct bucket *bucket);
/* Before the bucket becomes writable: disable the lifecycle rules that could undo the return. */
enum err site_restore_prepare(struct io *io, struct site_run *run, const struct bucket *bucket);
/* The number of rules that this disables. */
enum err site_count_expirations(struct io *io, struct site_run *run, const struct bucket *bucket,
                                uint32_t *out_count);

/* Starts zeroed. Starting again changes nothing twice. */
struct restore_cursor {
    uint64_t time_ms;
    struct bucket bucket;
    bool is_in_bucket;
    struct key_bound after;
    uint64_t after_stamp;
    enum err err; /* of a bucket in this pass */
};
/* One page of one bucket. */
enum err site_restore_step(struct site_run *run, const struct point_settings *settings,
                           struct restore_cursor *cursor);
