/* A promotion rolls back objects, but not the users and settings that have protected them. It
 * therefore holds their former values (meta/access_history.h), and the later grants wait for an
 * operator's review (I471).
 *
 * SETTING_SITE_ACCESS has the SITE_ROW_VERSION of the last change of a bucket's access settings. */
#pragma once
#include "site_horizon.h"

/* Hold every value that is in force under this horizon. */
enum err site_hold_since(struct site_run *run, uint64_t horizon);

/* Whether the bucket's access settings have changed after this SITE_ROW_VERSION. */
enum err site_access_changed_after(struct io *io, struct site_run *run, const struct bucket *bucket,
                                   uint64_t version, bool *out_has_changed);
/* Whether no history can tell who may read the bucket after a return to the point. */
enum err site_find_unknown(struct io *io, struct site_run *run, const struct bucket *bucket,
                           const struct recovery_point *point, bool undoes_tags,
                           bool *out_is_unknown);
/* Hold an unknown value for it, before its changes are undone. It then admits only root. */
enum err site_hold_unknown(struct io *io, struct site_run *run, const struct bucket *bucket);

/* Two arrays of the admin API. */
struct waiting_list {
    json_t *waiting;    /* records with a former value, up to a limit */
    json_t *restricted; /* buckets that admit only root */
};
/* Add both to `object`, which owns them. */
struct waiting_list waiting_list_in(json_t *object);
/* The name of an item of `waiting`, or NULL if it is no bucket. */
const char *waiting_bucket_at(struct waiting_list list, size_t index);
/* What a promotion to this point would hold, apart from its buckets, which the second function adds
 * one by one. Without a point, whose generation is then 0, the first lists them too. */
enum err site_preview_waiting(struct site_run *run, const struct recovery_point *point,
                              struct waiting_list list);
enum err site_preview_bucket(struct io *io, struct site_run *run, const char *name,
                             uint64_t horizon, bool is_unknown, struct waiting_list list);
/* What is in force. What is held becomes a problem of the run, so this is not for the task, whose
 * problems are stored. */
enum err site_report_waiting(struct site_run *run, struct waiting_list list);

struct waiting_choice {
    bool users;         /* and groups, policies and keys */
    bool buckets;       /* all of them */
    const char *bucket; /* or NULL */
    bool is_dry_run;
};
/* Release the held values of the chosen records, and of those that are gone. To a standby, that is
 * a grant like any other. Sets *has_any, which may be NULL, if a chosen one was held. */
enum err site_release(struct site_run *run, struct waiting_choice choice, bool *has_any);
/* Choose none, which spares requests the history if nothing remains. */
enum err site_tidy_held(struct site_run *run);

/* Longer than a recovery point lasts, unless it is set aside. */
#define HISTORY_KEEP_MS ((SITE_KEEP_S_MAX + 86400) * UINT64_C(1000))
/* Drop the histories that are not held, and have not changed for that long before this time. */
enum err site_forget_history(struct site_run *run, uint64_t time_ms);
