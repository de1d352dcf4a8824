/* See admin_replication.h. The bucket and the target are in the query, so that the audit log shows
 * them; the credentials are in the body, which is never logged. */
#include "admin_replication.h"

#include "admin_json.h"
#include "admin_replication_verify.h"
#include "base/mem.h"
#include "gateway/replication_setup.h"
#include "meta/iterators.h"
#include "replication_status.h"
#include "runtime/fan_out.h"
#include "site.h"

enum {
    BODY_BYTES_MAX = 64 << 10,
    BUCKETS_PAGE = 200,          /* that have links */
    EXAMINED_BUCKETS_MAX = 1000, /* for one page */
    BUCKETS_AT_ONCE = 64,        /* their reads share round trips */
    FAILURES_OF_BUCKET_MAX = 100,
    FAILURES_IN_LIST_MAX = 3,
};

struct call {
    struct site *site;
    struct gateway *gateway;
    struct meta_client *meta;
    struct exchange *exchange;
    const struct admin_route *route;
    const struct admin_query *query;
    struct slice bucket;
    char *target; /* or NULL */
    json_t *fields;
    uint64_t bytes_per_second;
    bool is_paused;
    struct link_settings settings; /* borrows from the three members before it */
    struct bytes error;            /* empty after a failure: replication_append_cause explains it */
    json_t *response;
};
typedef enum err call_fn(struct io *io, struct call *call);

static void call_deinit(struct call *call)
{

    mem_free(call->target);
    json_decref(call->fields);
    bytes_deinit(&call->error);
    json_decref(call->response);
}

static enum err refuse(struct call *call, const char *cause)
{
    bytes_append_text(&call->error, cause);
    return ERR_INVALID;
}

/* --- status --- */

static enum err show_bucket(struct io *io, struct call *call)
{
    struct bucket bucket;
    json_t *targets = json_array();
    call->response = json_pack("{s:o, s:n}", "targets", targets, "next");
    TRY(meta_bucket_find(io, call->meta, call->bucket, &bucket));
    uint64_t site_ms_max = 0;
    TRY(site_link_time_max(io, call->site, &site_ms_max));
    struct gateway *checker = admin_query_switch(call->query, "check") ? call->gateway : NULL;
    return replication_status_describe(io, call->meta, checker, &bucket, FAILURES_OF_BUCKET_MAX,
                                       site_ms_max, targets);
}

/* The buckets of a page that have links. */
struct linked_page {
    struct meta_client *meta;
    uint64_t site_ms_max;
    struct bucket *buckets; /* room for BUCKETS_PAGE */
    json_t *targets;        /* an array for each of them */
};

/* *out_next is the name after which the next page begins, or stays NULL. */
static enum err find_linked(struct io *io, struct slice after, struct linked_page *page,
                            char **out_next)
{
    AUTO_VALUE(bucket_iterator)
    buckets = {.client = page->meta,
               .after = after,
               .looks_up = true,
               .kinds = BUCKET_CONFIG_BIT(BUCKET_CONFIG_REPLICATION),
               .selection = selection_of_kinds(BUCKET_CONFIG_BIT(BUCKET_CONFIG_REPLICATION))};
    struct bucket last = {0};
    for (uint32_t examined = 0; bucket_iterator_next(io, &buckets); examined++) {
        size_t count = json_array_size(page->targets);
        if (count == BUCKETS_PAGE || examined == EXAMINED_BUCKETS_MAX) {
            *out_next = mem_format("%s", last.name);
            break;
        }
        last = *buckets.bucket;
        if (buckets.lookup.kinds != 0 &&
            buckets.lookup.values[BUCKET_CONFIG_REPLICATION].bytes == 0)
            continue;
        page->buckets[count] = last;
        (void)json_array_append_new(page->targets, json_array()); /* only memory can fail */
    }
    return buckets.err;
}

static enum err describe_linked(struct io *io, uint32_t index, void *context)
{
    struct linked_page *page = context;
    return replication_status_describe(io, page->meta, NULL, &page->buckets[index],
                                       FAILURES_IN_LIST_MAX, page->site_ms_max,
                                       json_array_get(page->targets, index));
}

static enum err show(struct io *io, struct call *call)
{
    struct slice after = admin_query_text(call->query, "after");
    if (after.bytes > META_BUCKET_NAME_BYTES_MAX || (after.bytes > 0 && call->bucket.bytes > 0))
        return refuse(call, "`after` must be the `next` of a response about all buckets");
    if (call->bucket.bytes > 0)
        return show_bucket(io, call);
    if (admin_query_switch(call->query, "check"))
        return refuse(call, "`check` needs a bucket");
    AUTO_FREE struct bucket *buckets = mem_alloc_array(BUCKETS_PAGE, sizeof *buckets);
    json_auto_t *of_buckets = json_array();
    AUTO_STRING next = NULL;
    struct linked_page page = {.meta = call->meta, .buckets = buckets, .targets = of_buckets};
    TRY(site_link_time_max(io, call->site, &page.site_ms_max));
    TRY(find_linked(io, after, &page, &next));
    uint32_t count = (uint32_t)json_array_size(of_buckets);
    TRY(fan_out_try(io, count, BUCKETS_AT_ONCE, describe_linked, &page));
    json_t *targets = json_array();
    for (uint32_t i = 0; i < count; i++)
        (void)json_array_extend(targets, json_array_get(of_buckets, i)); /* only memory can fail */
    call->response = json_pack("{s:o, s:s?}", "targets", targets, "next", next);
    return OK;
}

static enum err verify(struct io *io, struct call *call)
{
    return admin_replication_verify_page(io, call->gateway, call->query, call->target,
                                         &call->response, &call->error);
}

/* --- changes --- */

static enum err read_fields(struct io *io, struct call *call)
{
    AUTO_VALUE(bytes) text = {.max = BODY_BYTES_MAX};
    if (exchange_read_all(io, call->exchange, &text) != OK)
        return refuse(call, "the request body is too long or incomplete");
    if (text.bytes == 0)
        return OK;
    AUTO_STRING cause = NULL;
    call->fields = admin_parse_fields(call->route, bytes_slice(&text), &cause);
    explicit_bzero(text.data, text.bytes);
    if (call->fields == NULL)
        return refuse(call, cause);
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(call->fields, name, value)
    {
        if (!json_is_string(value))
            return refuse(call, "each field of the body must be a string");
    }
    return OK;
}

static const char *field(const struct call *call, const char *name)
{
    return json_string_value(json_object_get(call->fields, name));
}

static enum err read_settings(struct io *io, struct call *call)
{
    TRY(read_fields(io, call));
    call->bytes_per_second = admin_query_number(call->query, "bytes_per_second");
    call->is_paused = admin_query_switch(call->query, "paused");
    call->settings = (struct link_settings){
        .access_key = field(call, "access_key"),
        .secret_key = field(call, "secret_key"),
        .region = field(call, "region"),
        .ca = field(call, "ca"),
        .annotation = field(call, "annotation"),
        .bytes_per_second = admin_query_text(call->query, "bytes_per_second").data != NULL
                                ? &call->bytes_per_second
                                : NULL,
        .is_paused = admin_query_text(call->query, "paused").data != NULL ? &call->is_paused : NULL,
    };
    return OK;
}

static json_t *describe_outcome(const struct link_outcome *outcome)
{
    const struct {
        bool is_done;
        const char *name;
    } steps[] = {
        {outcome->has_created_bucket, "created_target_bucket"},
        {outcome->has_enabled_target_versioning, "enabled_target_versioning"},
        {outcome->has_enabled_versioning, "enabled_versioning"},
        {outcome->has_added_link, "added_target"},
        {outcome->has_changed && !outcome->has_added_link, "updated_target"},
    };
    json_t *changes = json_array();
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        if (steps[i].is_done)
            (void)json_array_append_new(changes, json_string(steps[i].name));
    }
    return json_pack("{s:o, s:b}", "changes", changes, "cannot_unlock",
                     outcome->has_object_lock && !outcome->may_unlock);
}

static enum err add(struct io *io, struct call *call)
{
    TRY(read_settings(io, call));
    struct link_request request = {.bucket = call->bucket,
                                   .url = call->target,
                                   .settings = call->settings,
                                   .has_no_rule = admin_query_switch(call->query, "no_rule"),
                                   .prefix = admin_query_text(call->query, "prefix"),
                                   .has_deletions = admin_query_switch(call->query, "deletions"),
                                   .storage_class = admin_query_text(call->query, "storage_class")};
    if (request.has_no_rule &&
        (request.prefix.bytes > 0 || request.has_deletions || request.storage_class.bytes > 0))
        return refuse(call, "a prefix, deletions and a storage class need a rule");
    struct link_outcome outcome;
    enum err err = replication_add(io, call->gateway, &request, &outcome, &call->error);
    if (err != OK && (outcome.has_created_bucket || outcome.has_enabled_target_versioning ||
                      outcome.has_enabled_versioning))
        bytes_append_text(&call->error,
                          "; the buckets are partly prepared, and repeating the command continues");
    TRY(err);
    call->response = describe_outcome(&outcome);
    return OK;
}

static enum err set(struct io *io, struct call *call)
{
    TRY(read_settings(io, call));
    if (json_object_size(call->fields) == 0 && call->settings.bytes_per_second == NULL &&
        call->settings.is_paused == NULL)
        return refuse(call, "no setting was given");
    return replication_set(io, call->gateway, call->bucket, call->target, &call->settings,
                           &call->error);
}

static enum err skip(struct io *io, struct call *call)
{
    return replication_skip(io, call->gateway, call->bucket, call->target, &call->error);
}

static enum err resync(struct io *io, struct call *call)
{
    return replication_resync(io, call->gateway, call->bucket, call->target, &call->error);
}

static enum err remove_link(struct io *io, struct call *call)
{
    return replication_remove(io, call->gateway, call->bucket, call->target, &call->error);
}

/* --- requests --- */

static unsigned status_of(enum err err, bool is_of_target)
{
    if (err == ERR_INVALID)
        return 400;
    if (err == ERR_NOT_FOUND)
        return 404;
    if (err == ERR_LIMIT || err == ERR_UNSUPPORTED || err == ERR_LOCKED || err == ERR_PRECONDITION)
        return 409;
    return err == ERR_IO && is_of_target ? 502 : 503;
}

static struct admin_result serve(struct io *io, const struct admin_call *outer, const char *what,
                                 call_fn *fn)
{
    AUTO_VALUE(call)
    call = {.gateway = node_gateway(outer->node),
            .site = node_site(outer->node),
            .meta = outer->meta,
            .exchange = outer->exchange,
            .route = outer->route,
            .query = outer->query,
            .error = {.max = REPLICATION_ERROR_BYTES_MAX}};
    struct slice target = admin_query_text(call.query, "target");
    call.bucket = admin_query_text(call.query, "bucket");
    call.target = target.bytes > 0 ? slice_to_text(target) : NULL;
    enum err err = slice_find(target, '\0') < target.bytes
                       ? refuse(&call, "the target is malformed")
                       : fn(io, &call);
    if (err == OK)
        return admin_ok(call.response != NULL ? TAKE(call.response) : json_object());
    unsigned status = status_of(err, call.error.bytes > 0);
    if (call.error.bytes == 0)
        replication_append_cause(&call.error, err);
    return admin_failure(status, what, "%.*s", SLICE_PRINT(bytes_slice(&call.error)));
}

struct admin_result admin_show_replication(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "show the replication", show);
}

struct admin_result admin_verify_replication(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "verify the target", verify);
}

struct admin_result admin_add_replication(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "add the target", add);
}

struct admin_result admin_set_replication(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "change the target", set);
}

struct admin_result admin_skip_replication(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "skip the failed versions", skip);
}

struct admin_result admin_resync_replication(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "resynchronize the target", resync);
}

struct admin_result admin_remove_replication(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "remove the target", remove_link);
}
