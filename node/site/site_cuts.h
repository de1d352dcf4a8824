/* Replication by consistent cuts (docs/internals/site-cuts.md). The standby asks for one cut at a
 * time, and records a recovery point when the primary has nothing of it left to send. If a large
 * object delays that, later changes are sent early, beside the cut. */
#pragma once
#include "site_copy.h"

/* --- site_cuts.c: at the standby --- */

/* A moment, by the monotonic clock and by that of the primary. Zero: none. */
struct site_moment {
    uint64_t own_ns, peer_ms;
};

/* What the task remembers between its rounds. Starts zeroed. */
struct cut_follower {
    struct site_moment requested; /* of the open cut */
    /* When all buckets of the primary last had a link, and marks on all that was unsent. */
    uint64_t linked_history, linked_version;
    uint64_t passed; /* identifies the changes of access that the horizon has passed */
};

struct cut_round {
    const struct site_view *peer;
    struct site_moment greeted; /* before `peer` was read */
    bool has_buckets;           /* those of site_cuts_buckets */
    bool has_offered;           /* the standby has no marks, and no pass */
    bool is_stuck;              /* it has a problem that keeps it from that */
    /* The results. */
    struct site_moment up_to; /* an exact point has all that was acknowledged before it */
    bool is_current;          /* that is `greeted` */
    bool is_urgent;           /* the next round should follow at once */
    const char *waiting_for;  /* or NULL */
    char object[SITE_PROBLEM_BYTES_MAX]; /* `waiting_for` can point to it */
};
/* The buckets that the standby is to have. */
struct bucket_set {
    uint64_t cut; /* 0: the live ones, because no cut can complete */
    uint64_t id;  /* two cuts with the same id have the same buckets */
};
struct bucket_set site_cuts_buckets(const struct site_run *run, const struct site_view *peer);
/* The settings and the links were both read after `peer`, and are complete. */
void site_cuts_note_linked(const struct site_run *run, struct cut_follower *follower,
                           const struct site_view *peer);
enum err site_cuts_follow(struct site_run *run, struct cut_follower *follower,
                          struct cut_round *round);

/* --- site_cuts_serve.c: at the primary --- */

site_operation_fn site_serve_open, site_serve_cut;
/* Now and then: end a cut that was left half open, or whose held rows take the last space.
 * *suspect is the generation at the last call. */
enum err site_cuts_watch(struct site_run *run, uint64_t *suspect);

/* --- site_thinning.c --- */

/* Which points end now. A pure function.
 * end_ms  when the site ceased to make points; 0: it still does. */
void points_thin(const struct point_list *points, uint64_t now_ms, uint64_t keep_ms,
                 uint64_t end_ms, bool *out_ends);
/* Remove those, and the undo records that only they needed. *points, which starts zeroed, gets the
 * remaining ones. */
enum err site_thin_points(struct site_run *run, uint64_t now_ms, uint64_t keep_ms, bool is_held,
                          struct point_list *points);

/* --- site_cuts_report.c --- */

/* Add their fields to "recovery_points" of the status, and to the response of GET /site/points. */
enum err site_cuts_status(struct site_run *run, json_t *summary);
enum err site_cuts_list(struct site_run *run, uint64_t since_ms, json_t *response);
/* ERR_INVALID unless a point with this name is set aside. */
enum err site_find_set_aside(struct site_run *run, struct slice name,
                             struct recovery_point *out_point);
/* Whether this is a former primary that has yet to complete a cut as the standby. Its live buckets
 * can still have the versions that it set aside. */
enum err site_find_catching_up(struct site_run *run, bool *out_is_catching_up);
