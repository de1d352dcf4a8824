/* The routes of snapshots (docs/reference/snapshots.md). */
#pragma once
#include "admin_call.h"
#include "gateway/budget.h"
#include "meta/bucket_snapshots.h"

/* --- admin_snapshots.c --- */

admin_handler_fn admin_create_snapshot, admin_delete_snapshot, admin_lock_snapshot,
    admin_set_snapshot_schedule, admin_remove_snapshot_schedule;

/* --- admin_snapshot_request.c --- */

/* A request about one bucket. Each function that returns false or NULL has set `result`. */
struct snapshot_request {
    struct io *io;
    struct exchange *exchange;
    struct meta_client *meta;
    const char *action; /* for messages */
    const struct admin_query *query;
    const struct account_id *scope; /* admin_account */
    struct admin_result result;     /* the handler returns it */
    struct bucket bucket;
    struct snapshot_list *list;
};
struct snapshot_request snapshot_request_of(struct io *io, const struct admin_call *call,
                                            const char *action);
void snapshot_request_deinit(struct snapshot_request *request);
/* Find the bucket of the parameter `bucket`, and its list. */
bool snapshot_request_open(struct snapshot_request *request);
/* Before a new snapshot: a team needs room for it in its quota. Release the claim afterwards. */
bool snapshot_request_claim(struct snapshot_request *request, struct budget_claim *out_claim);
/* Judges the new snapshot `name` again, because writes can have filled the bucket between the claim
 * and the snapshot. If it does not fit, it is deleted, and the result is set. */
bool snapshot_request_confirm(struct snapshot_request *request, const char *name);
/* The complete snapshot that this parameter names. */
const struct bucket_snapshot *snapshot_request_find(struct snapshot_request *request,
                                                    const char *parameter);
/* Set the result to an error of meta/bucket_snapshots.h. */
void snapshot_request_fail(struct snapshot_request *request, enum err err);
/* The same unless `err` is OK, which it returns as true. */
bool snapshot_request_check(struct snapshot_request *request, enum err err);
/* Evaluates to false. */
#define SNAPSHOT_REFUSE(request, status, ...)                                                      \
    ((request)->result = admin_failure(status, (request)->action, __VA_ARGS__), false)

/* --- admin_snapshot_list.c --- */

admin_handler_fn admin_list_snapshots;
json_t *admin_describe_snapshot(const struct bucket *bucket, const struct bucket_snapshot *snapshot,
                                uint64_t now_ms);
/* Set the result to the entry of the request's bucket in the list. */
void admin_respond_snapshots(struct snapshot_request *request);

/* What only the snapshots of a bucket keep. */
struct snapshot_space {
    bool is_known; /* the bucket has used snapshots, and all its ranges have responded */
    struct bucket_quota held;
    bool are_points_known;
    struct bucket_quota points; /* what the recovery points of a site keep */
};
/* Fill `out_spaces`, which is zeroed, for these consecutive buckets. Whatever cannot be read in
 * time stays unknown. */
void admin_find_snapshot_space(struct io *io, struct meta_client *meta, struct slice after,
                               const struct bucket_report *reports, uint32_t count,
                               struct snapshot_space *out_spaces);
/* The same for one bucket. */
struct snapshot_space admin_snapshot_space_of(struct io *io, struct meta_client *meta,
                                              uint64_t bucket_id);

/* --- admin_snapshot_keys.c: these name keys, so a user must also be allowed to list them --- */

admin_handler_fn admin_diff_snapshot, admin_restore_snapshot;
