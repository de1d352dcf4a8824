/* The routes for the rate limits of buckets and users (gateway/request/rate_limiter.h). */
#include "admin_call.h"

#include "admin_json.h"
#include "admin_scope.h"
#include "gateway/access_edit.h"
#include "gateway/bucket.h"
#include "gateway/permissions.h"
#include "meta/iterators.h"
#include "meta/rate_limits.h"

static json_t *describe(const char *kind, struct slice name, struct rate_limits limits)
{
    return json_pack("{s:s, s:s%, s:o, s:o}", "kind", kind, "name", (const char *)name.data,
                     name.bytes, "requests",
                     limits.requests != 0 ? admin_json_number(limits.requests) : json_null(),
                     "bytes", limits.bytes != 0 ? admin_json_number(limits.bytes) : json_null());
}

/* --- all --- */

static void add_if_set(json_t *list, const char *kind, struct slice name, struct rate_limits limits)
{
    if (rate_limits_are_set(limits))
        (void)json_array_append_new(list, describe(kind, name, limits)); /* only memory */
}

static enum err list_buckets(struct io *io, const struct admin_call *call, json_t *list)
{
    const struct account_id *account = admin_account(call);
    AUTO_VALUE(bucket_iterator)
    buckets = {.client = call->meta,
               .looks_up = true,
               .selection = selection_of_kinds(BUCKET_CONFIG_BIT(BUCKET_CONFIG_LIMITS))};
    while (bucket_iterator_next(io, &buckets)) {
        if (!account_is_team(account) || account_owns(account, buckets.bucket))
            add_if_set(list, "bucket", slice_of_text(buckets.bucket->name), buckets.bucket->limits);
    }
    return buckets.err;
}

static enum err list_users(struct io *io, const struct admin_call *call, json_t *list)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    selection_add(&terms, SELECT_WORD, SLICE_LITERAL("limits"));
    AUTO_VALUE(access_iterator)
    users = {.client = call->meta, .kind = ACCESS_USER, .selection = selection_of(0, &terms)};
    while (access_iterator_next(io, &users)) {
        json_auto_t *record =
            json_loadb((const char *)users.value.data, users.value.bytes, 0, NULL);
        if (admin_sees(call, users.name))
            add_if_set(list, "user", account_local_name(admin_account(call), users.name),
                       permissions_limits_in(record));
    }
    return users.err;
}

struct admin_result admin_list_limits(struct io *io, const struct admin_call *call)
{
    json_auto_t *list = json_array();
    enum err err = list_buckets(io, call, list);
    if (err == OK)
        err = list_users(io, call, list);
    return err == OK ? admin_ok(json_pack("{s:O}", "limits", list))
                     : admin_failure_of("list the rate limits", err);
}

/* --- one bucket or user; a `change` of NULL only reads --- */

static const char *action_of(const struct rate_limits *change)
{
    return change != NULL ? "set the rate limits" : "show the rate limits";
}

static struct admin_result serve_bucket(struct io *io, const struct admin_call *call,
                                        struct slice name, const struct rate_limits *change)
{
    const struct setting_conflict *conflict = NULL;
    uint8_t stored[RATE_LIMITS_STORED_BYTES];
    struct bucket bucket;
    enum err err = admin_find_bucket(io, call->meta, admin_account(call), name, &bucket);
    if (err == OK && change != NULL)
        err = bucket_configure(io, call->meta, &bucket, BUCKET_CONFIG_LIMITS,
                               rate_limits_encode(*change, stored), &conflict);
    if (err == OK)
        return admin_ok(describe("bucket", name, change != NULL ? *change : bucket.limits));
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action_of(change), "no such bucket");
    return conflict != NULL ? admin_failure(409, action_of(change), "%s", conflict->cause)
                            : admin_failure_of(action_of(change), err);
}

static struct admin_result serve_user(struct io *io, const struct admin_call *call,
                                      struct slice name, const struct rate_limits *change)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    json_auto_t *record = NULL;
    enum err err = OK;
    if (name.bytes <= META_ACCESS_NAME_BYTES_MAX)
        err = access_record_find(&editor, ACCESS_USER, name, &record);
    if (err == OK && record == NULL)
        return admin_failure(404, action_of(change), "no such user");
    if (err == OK && change != NULL)
        err = access_record_change(
            &editor, ACCESS_USER,
            &(struct record_change){.name = name, .must_exist = true, .limits = change});
    if (err == OK)
        return admin_ok(describe("user", account_local_name(admin_account(call), name),
                                 change != NULL ? *change : permissions_limits_in(record)));
    return editor.cause[0] != '\0' ? admin_error(access_status(&editor, err), editor.cause)
                                   : admin_failure_of(action_of(change), err);
}

static struct admin_result serve(struct io *io, const struct admin_call *call,
                                 const struct rate_limits *change)
{
    struct slice bucket = admin_query_text(call->query, "bucket");
    return bucket.data != NULL
               ? serve_bucket(io, call, bucket, change)
               : serve_user(io, call, admin_query_text(call->query, "user"), change);
}

struct admin_result admin_show_limits(struct io *io, const struct admin_call *call)
{
    return serve(io, call, NULL);
}

struct admin_result admin_set_limits(struct io *io, const struct admin_call *call)
{
    struct rate_limits limits = {.requests = admin_query_number(call->query, "requests"),
                                 .bytes = admin_query_number(call->query, "bytes")};
    return serve(io, call, &limits);
}
