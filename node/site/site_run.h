/* What the files of this folder share: the site, and one piece of work on its record. */
#pragma once
#include "base/mem.h"
#include "gateway/replication_identity.h"
#include "meta/recovery_points.h"
#include "meta/settings.h"
#include "runtime/task.h"
#include "site.h"
#include "site_json.h"
#include "site_peer.h"
#include "site_report.h"

enum { SITE_BUCKET_PAGE = 100 };

struct site {
    struct site_options options;
    char cluster[SITE_CLUSTER_CHARS + 1];
    struct site_worker *worker; /* site_task.c */
    struct site_data data;
    uint64_t thinned_from, thinned_to; /* after the newest point (site_thinning.c) */
};
extern const struct task_type SITE_TASK;

/* A round of the task, a command, or a request of the peer. */
struct site_run {
    struct io *io;
    struct site *site;
    struct site_record record; /* zero in a cluster that is not paired */
    struct bytes stored;
    struct meta_client *meta; /* with the record's token, so it fails once that has changed */
    struct site_view own;
    struct site_cuts cuts;
    uint64_t recoveries;    /* for replication_peer_of */
    uint64_t contacts_root; /* own.root when own.contacts was stored */
    struct bytes peer_ca;
    struct replication_credentials credentials; /* empty: the key that sealed them is lost */
    struct site_peer *peer;                     /* from the first call on */
    bool has_old_peer;                          /* site_refuse_old_peer has been called */
    struct site_problems problems;
    char *cause; /* of ERR_INVALID or ERR_IO, or NULL */
};
void site_run_free(struct site_run *run);
DEFINE_AUTO(site_run, site_run_free)
/* False outside a pair, and before site_adopt_cuts. */
static inline bool site_uses_cuts(const struct site_run *run)
{
    return run->cuts.pair_id != 0 && run->cuts.pair_id == run->record.pair_id;
}
/* Replace run->cuts. ERR_PRECONDITION: they have changed. */
enum err site_cuts_store(struct site_run *run, const struct site_cuts *cuts);

/* One read, whereas site_run_new takes several. */
enum err site_is_paired(struct io *io, struct site *site, bool *out_paired);
/* Read the record. Errors: meta/client.h. */
enum err site_run_new(struct io *io, struct site *site, struct site_run **out_run);
/* Store run->record with a new token; SITE_NONE removes it. ERR_PRECONDITION: it has changed. */
enum err site_run_store(struct site_run *run);
/* site_role_apply, and then site_run_store. `peer` is NULL if the event needs none. */
enum err site_run_apply(struct site_run *run, enum site_event event, const struct site_view *peer);
/* The same for the event that a contact means, if any, and then site_check_peer. */
enum err site_run_react(struct site_run *run, const struct site_view *peer, bool is_response);
/* ERR_INVALID: the peer must be upgraded first. Format 13 has the same view as 14, and shows only
 * in the requests for settings and cuts, which then call the second function. */
enum err site_check_peer(struct site_run *run, const struct site_view *peer);
enum err site_refuse_old_peer(struct site_run *run);

/* Set run->cause. Returns ERR_INVALID. */
enum err site_refuse(struct site_run *run, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Add a line to the status. */
void site_problem(struct site_run *run, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Take run->cause if it explains `err`, and otherwise name the error. The caller frees it. */
char *site_take_cause(struct site_run *run, enum err err);

/* site_peer_call in the name of the pair, with run->cause. Takes `request`. `out_response` may be
 * NULL. */
enum err site_call(struct site_run *run, const char *operation, json_t *request,
                   json_t **out_response);
/* Before the peer is told run->own. The promotion can no longer be cancelled afterwards. */
enum err site_announce(struct site_run *run);
/* Send run->own, with this `drained`. Errors: site_call and site_run_store. */
enum err site_greet(struct site_run *run, uint64_t drained, json_t **out_response);

/* A row that holds a JSON object for the present role. It is empty if it is of an earlier one. */
enum err site_row_load(struct site_run *run, enum site_row row, json_t **out_object);
/* Drops elements of the array `list` from the end until the object fits. */
enum err site_row_store(struct site_run *run, enum site_row row, json_t *object, const char *list);
/* SITE_ROW_LEVEL */
enum err site_level_store(struct site_run *run, uint64_t peer_level);
/* SITE_ROW_PROGRESS, without a time that a recovery or a jump of the clock has withdrawn. */
enum err site_report_load(struct site_run *run, struct site_report *out_report);

typedef enum err site_bucket_fn(struct io *io, struct site_run *run, const struct bucket *bucket,
                                void *context);
/* Call `visit`, concurrently, for up to SITE_BUCKET_PAGE buckets behind `after`, except for the
 * lost-and-found bucket. A deleted bucket is no error, and the first error is returned at the end.
 * out_last  the `after` of the next page, also after an error of `visit`; empty: there is none. */
enum err site_visit_page(struct site_run *run, const char *after, site_bucket_fn *visit,
                         void *context, char out_last[META_BUCKET_NAME_BYTES_MAX + 1]);
/* The same for all pages. */
enum err site_visit_all(struct site_run *run, site_bucket_fn *visit, void *context);
