/* What the routes of snapshots share; see admin_snapshots.h. */
#include "admin_snapshots.h"

#include "admin_scope.h"
#include "admin_usage.h"
#include "base/cause.h"
#include "base/log.h"
#include "meta/lost_found_bucket.h"
#include "runtime/deadline.h"

enum { WITHDRAW_S = 10 };

struct snapshot_request snapshot_request_of(struct io *io, const struct admin_call *call,
                                            const char *action)
{
    return (struct snapshot_request){.io = io,
                                     .exchange = call->exchange,
                                     .meta = call->meta,
                                     .action = action,
                                     .scope = admin_account(call),
                                     .query = call->query};
}

void snapshot_request_deinit(struct snapshot_request *request)
{
    snapshot_list_free(request->list);
}

void snapshot_request_fail(struct snapshot_request *request, enum err err)
{
    const char *conflict =
        err == ERR_EXISTS ? "the bucket has a snapshot of this name"
        : err == ERR_MISMATCH
            ? "a snapshot of another bucket has the same alias; choose another name"
        : err == ERR_LIMIT     ? "the bucket has 1000 snapshots; delete one"
        : err == ERR_COMPACTED ? "the snapshot has been deleted, or a recovery has damaged it"
                               : NULL;
    if (conflict != NULL)
        (void)SNAPSHOT_REFUSE(request, 409, "%s", conflict); /* always false */
    else if (err == ERR_NOT_FOUND)
        (void)SNAPSHOT_REFUSE(request, 404, "no such %s",
                              request->list == NULL ? "bucket" : "snapshot"); /* likewise */
    else
        request->result = admin_failure_of(request->action, err);
}

static enum err load(struct io *io, struct snapshot_request *request)
{
    TRY(admin_find_bucket(io, request->meta, request->scope,
                          admin_query_text(request->query, "bucket"), &request->bucket));
    return meta_snapshot_list(io, request->meta, request->bucket.id, &request->list);
}

bool snapshot_request_check(struct snapshot_request *request, enum err err)
{
    if (err != OK)
        snapshot_request_fail(request, err);
    return err == OK;
}

bool snapshot_request_open(struct snapshot_request *request)
{
    if (!snapshot_request_check(request, load(request->io, request)))
        return false;
    /* A snapshot would keep `recovery discard` from deleting it. */
    return !bucket_is_lost_found(&request->bucket) ||
           SNAPSHOT_REFUSE(request, 409, "the lost-and-found bucket has no snapshots");
}

bool snapshot_request_claim(struct snapshot_request *request, struct budget_claim *out_claim)
{
    *out_claim =
        (struct budget_claim){BUDGET_SNAPSHOT, *request->scope, .bucket = request->bucket.name};
    enum err err = budget_claim(request->io, request->meta, out_claim);
    if (err != OK)
        request->result = err == ERR_QUOTA
                              ? admin_refuse_budget(request->action, out_claim->missing_bytes)
                              : admin_failure_of(request->action, err);
    return err == OK;
}

bool snapshot_request_confirm(struct snapshot_request *request, const char *name)
{
    struct io *io = request->io;
    struct budget_claim claim;
    if (snapshot_request_claim(request, &claim)) {
        budget_release(io, request->meta, &claim, OK);
        return true;
    }
    SCOPED_DETACHED_TIMEOUT(io, WITHDRAW_S * IO_NS_PER_S);
    AUTO(snapshot_list) list = NULL;
    enum err err = meta_snapshot_list(io, request->meta, request->bucket.id, &list);
    const struct bucket_snapshot *taken =
        err == OK ? snapshot_list_find(list, slice_of_text(name)) : NULL;
    if (taken != NULL)
        err = meta_snapshot_delete(io, request->meta, request->bucket.id, taken->generation);
    if (err != OK && err != ERR_NOT_FOUND)
        log_warn("admin: kept a snapshot that may exceed its account's quota bucket=%s name=%s "
                 "cause=%s",
                 request->bucket.name, name, cause_of(err).text);
    return false;
}

const struct bucket_snapshot *snapshot_request_find(struct snapshot_request *request,
                                                    const char *parameter)
{
    const struct bucket_snapshot *snapshot =
        snapshot_list_find(request->list, admin_query_text(request->query, parameter));
    bool is_usable = snapshot == NULL
                         ? snapshot_request_check(request, ERR_NOT_FOUND)
                         : snapshot->is_complete ||
                               SNAPSHOT_REFUSE(request, 409, "the snapshot is not complete");
    return is_usable ? snapshot : NULL;
}
