/* See admin_usage.h. */
#include "admin_usage.h"

#include "abandoned_uploads.h"
#include "admin_json.h"
#include "admin_scope.h"
#include "admin_snapshots.h"
#include "base/mem.h"
#include "gateway/budget.h"
#include "meta/quota.h"

#include <inttypes.h>

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)
enum { TEAM_PAGE_BUCKETS = 100 };

/* --- responses --- */

static const char *state_text(enum bucket_usage_state state)
{
    switch (state) {
    case BUCKET_USAGE_UPGRADE_PENDING:
        return "upgrade_pending";
    case BUCKET_USAGE_COUNTING:
        return "counting";
    case BUCKET_USAGE_UNAVAILABLE:
        return "unavailable";
    case BUCKET_USAGE_READY:
        break;
    }
    return "ready";
}

static json_t *describe_usage(const struct bucket_usage *usage)
{
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {
        {"objects", usage->objects},
        {"object_bytes", usage->object_bytes},
        {"noncurrent_versions", usage->noncurrent_versions},
        {"noncurrent_bytes", usage->noncurrent_bytes},
        {"delete_markers", usage->delete_markers},
        {"uploads", usage->uploads},
        {"upload_bytes", usage->upload_bytes},
        {"total_objects", bucket_usage_total_objects(usage)},
        {"total_bytes", bucket_usage_total_bytes(usage)},
    };
    json_t *object = json_object();
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        (void)json_object_set_new(object, fields[i].name, admin_json_number(fields[i].value));
    return object;
}

static json_t *describe_limit(uint64_t limit)
{
    return limit == 0 ? json_null() : admin_json_number(limit);
}

static json_t *describe_held(bool is_known, struct bucket_quota held)
{
    return !is_known ? NULL
                     : json_pack("{s:o, s:o}", "objects", admin_json_number(held.objects), "bytes",
                                 admin_json_number(held.bytes));
}

static json_t *describe_abandoned(struct abandoned_uploads found)
{
    if (found.count == 0 && found.is_exact)
        return NULL;
    return json_pack("{s:o, s:o, s:b}", "uploads", admin_json_number(found.count), "bytes",
                     admin_json_number(found.bytes), "exact", (int)found.is_exact);
}

static json_t *describe(const struct bucket_report *report, const struct snapshot_space *space,
                        struct abandoned_uploads abandoned)
{
    bool is_ready = report->state == BUCKET_USAGE_READY;
    return json_pack(
        "{s:o, s:s, s:o, s:{s:o, s:o}, s:o*, s:o*, s:o*}", "bucket", admin_json_text(report->name),
        "state", state_text(report->state), "usage",
        is_ready ? describe_usage(&report->usage) : json_null(), "quota", "bytes",
        describe_limit(report->quota.bytes), "objects", describe_limit(report->quota.objects),
        "snapshots", describe_held(space->is_known, space->held), "recovery_points",
        describe_held(space->are_points_known && space->points.objects > 0, space->points),
        "abandoned_uploads", describe_abandoned(abandoned));
}

static struct admin_result refuse_failed(const char *action, enum err err)
{
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action, "no such bucket");
    return admin_failure_of(action, err);
}

struct admin_result admin_refuse_budget(const char *action, uint64_t missing_bytes)
{
    if (missing_bytes == 0)
        return admin_failure(409, action, "the account has a quota, so each bucket needs one");
    return admin_failure(409, action,
                         "it exceeds the account's quota by %" PRIu64
                         " bytes; lower the quota of a bucket, or delete objects or snapshots",
                         missing_bytes);
}

/* --- routes --- */

static enum err add_team_page(struct io *io, const struct admin_call *call, struct slice after,
                              json_t *list, json_t **out_next)
{
    AUTO_VALUE(bytes) terms = {0};
    AUTO_VALUE(bucket_iterator)
    buckets = account_bucket_candidates(call->meta, admin_account(call), &terms);
    struct upload_search search = upload_search_begin(io);
    buckets.after = after;
    while (*out_next == NULL && bucket_iterator_next(io, &buckets)) {
        struct bucket_report report;
        enum err err = budget_counts(admin_account(call), buckets.bucket)
                           ? meta_bucket_usage_find(io, call->meta, buckets.bucket, &report)
                           : ERR_NOT_FOUND;
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        struct snapshot_space space = admin_snapshot_space_of(io, call->meta, buckets.bucket->id);
        (void)json_array_append_new(
            list, describe(&report, &space, upload_search_run(io, &search, call->meta, &report)));
        if (json_array_size(list) == TEAM_PAGE_BUCKETS)
            *out_next = admin_json_text(report.name);
    }
    return buckets.err;
}

struct admin_result admin_list_usage(struct io *io, const struct admin_call *call)
{
    static const char action[] = "list the usage";
    struct slice after = admin_query_text(call->query, "after");
    if (after.bytes > META_BUCKET_NAME_BYTES_MAX)
        return admin_failure(400, action, "?after= is too long for the name of a bucket");
    if (account_is_team(admin_account(call))) {
        json_auto_t *list = json_array();
        json_auto_t *next = NULL;
        enum err err = add_team_page(io, call, after, list, &next);
        return err == OK ? admin_ok(json_pack("{s:O, s:O?}", "buckets", list, "next", next))
                         : refuse_failed(action, err);
    }
    AUTO(bucket_report_page) page = NULL;
    enum err err = meta_bucket_usage_list(io, call->meta, after, &page);
    if (err != OK)
        return refuse_failed(action, err);
    AUTO_FREE struct snapshot_space *spaces = mem_alloc_array(page->count, sizeof *spaces);
    admin_find_snapshot_space(io, call->meta, after, page->reports, page->count, spaces);
    json_t *buckets = json_array();
    struct upload_search search = upload_search_begin(io);
    for (uint32_t i = 0; i < page->count; i++) {
        const struct bucket_report *report = &page->reports[i];
        struct abandoned_uploads abandoned = upload_search_run(io, &search, call->meta, report);
        (void)json_array_append_new(buckets, describe(report, &spaces[i], abandoned));
    }
    json_t *next = page->next[0] == '\0' ? json_null() : admin_json_text(page->next);
    return admin_ok(json_pack("{s:o, s:o}", "buckets", buckets, "next", next));
}

/* Apply `change`, unless it is NULL, and read the result. */
static enum err access_bucket(struct io *io, struct meta_client *meta,
                              const struct account_id *scope, struct slice name,
                              struct quota_change *change, struct bucket_report *out_report,
                              struct snapshot_space *out_space, uint64_t *out_missing_bytes)
{
    struct bucket bucket;
    TRY(admin_find_bucket(io, meta, scope, name, &bucket));
    if (change != NULL) {
        change->bucket_id = bucket.id;
        TRY(budget_set_quota(io, meta, &bucket, change, out_missing_bytes));
    }
    TRY(meta_bucket_usage_find(io, meta, &bucket, out_report));
    *out_space = admin_snapshot_space_of(io, meta, bucket.id);
    return OK;
}

static struct admin_result respond_bucket(struct io *io, struct node *node,
                                          const struct account_id *scope, struct slice name,
                                          struct quota_change *change)
{
    const char *action = change != NULL ? "set the quota" : "show the usage";
    struct bucket_report report;
    struct snapshot_space space;
    uint64_t missing_bytes = 0;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum err err = access_bucket(io, node_meta_client(node), scope, name, change, &report, &space,
                                 &missing_bytes);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == OK) {
        struct upload_search search = upload_search_begin(io);
        return admin_ok(describe(&report, &space,
                                 upload_search_run(io, &search, node_meta_client(node), &report)));
    }
    if (err == ERR_QUOTA)
        return admin_refuse_budget(action, missing_bytes);
    if (change != NULL && err == ERR_PRECONDITION)
        return admin_failure(
            409, action,
            "the bucket is still being counted after the upgrade; try again when its usage is "
            "shown");
    return refuse_failed(action, err);
}

struct admin_result admin_usage_of(struct io *io, struct node *node, struct slice bucket_name)
{
    return respond_bucket(io, node, &DEFAULT_ACCOUNT, bucket_name, NULL);
}

struct admin_result admin_show_quota(struct io *io, const struct admin_call *call)
{
    return respond_bucket(io, call->node, admin_account(call),
                          admin_query_text(call->query, "bucket"), NULL);
}

struct admin_result admin_set_quota(struct io *io, const struct admin_call *call)
{
    struct quota_change change = {
        .sets_bytes = admin_query_text(call->query, "bytes").data != NULL,
        .sets_objects = admin_query_text(call->query, "objects").data != NULL,
        .quota = {.bytes = admin_query_number(call->query, "bytes"),
                  .objects = admin_query_number(call->query, "objects")},
    };
    if (change.sets_bytes || change.sets_objects)
        return respond_bucket(io, call->node, admin_account(call),
                              admin_query_text(call->query, "bucket"), &change);
    return admin_failure(400, "set the quota", "specify bytes=N, objects=N or both");
}
