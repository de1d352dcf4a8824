/* The routes of a pair of sites (node/site/site.h). Each change responds with the status. */
#include "admin.h"

#include "admin_auth.h"
#include "admin_call.h"
#include "admin_json.h"
#include "base/duration.h"
#include "base/mem.h"
#include "gateway/principal.h"
#include "meta/retained.h"
#include "meta/site_fence.h"
#include "s3/date.h"
#include "site.h"

enum { BODY_BYTES_MAX = 32 << 10 };

static struct admin_result refuse_read_only(void)
{
    return admin_failure(503, "manage the site", "the metadata is read-only; recover it");
}

static struct admin_result refuse_loss(const char *action)
{
    return admin_failure(409, action, "this can give up acknowledged changes; pass --accept-loss");
}

static struct admin_result refuse_time(void)
{
    return admin_failure(400, "read the time",
                         "it must be like 2027-01-31T14:05:00Z, an age such as 15m, or the name of "
                         "a recovery point");
}

static struct admin_result respond(struct io *io, struct site *site, const char *action,
                                   enum err err, const char *cause)
{
    json_t *status = NULL;
    if (err == OK)
        err = site_status(io, site, &status);
    if (err == OK)
        return admin_ok(status);
    if (cause != NULL)
        return admin_failure(409, action, "%s", cause);
    return admin_failure_of(action, err);
}

struct admin_result admin_show_site(struct io *io, const struct admin_call *call)
{
    struct site *site = node_site(call->node);
    if (site == NULL)
        return refuse_read_only();
    return respond(io, site, "read the status of the site", OK, NULL);
}

static struct admin_result change(struct io *io, const struct admin_call *call, const char *action,
                                  enum err (*command)(struct io *io, struct site *site,
                                                      char **out_cause))
{
    struct site *site = node_site(call->node);
    AUTO_STRING cause = NULL;
    if (site == NULL)
        return refuse_read_only();
    enum err err = command(io, site, &cause);
    return respond(io, site, action, err, cause);
}

struct admin_result admin_switch_site(struct io *io, const struct admin_call *call)
{
    return change(io, call, "switch the sites", site_switch);
}

struct admin_result admin_cancel_site_change(struct io *io, const struct admin_call *call)
{
    return change(io, call, "cancel a change of roles", site_cancel);
}

/* A time, the name of a point, or a duration that ends now. *out_ms stays 0 if it is absent. False:
 * it is none of them. */
static bool read_time(struct io *io, struct slice value, uint64_t *out_ms)
{
    AUTO_STRING text = slice_to_text(value);
    uint64_t seconds = 0;
    if (duration_parse(text, &seconds) == OK && seconds * 1000 < io_wall_ms(io))
        *out_ms = io_wall_ms(io) - seconds * 1000;
    else if (value.data != NULL)
        return (s3_date_parse_extended(value, out_ms) || point_name_parse(value, out_ms)) &&
               *out_ms != 0;
    return true;
}

struct admin_result admin_promote_site(struct io *io, const struct admin_call *call)
{
    AUTO_STRING cause = NULL;
    struct site_promotion promotion = {.keeps_everything =
                                           admin_query_switch(call->query, "everything"),
                                       .merges = admin_query_switch(call->query, "merge"),
                                       .is_dry_run = admin_query_switch(call->query, "dry_run")};
    struct site *site = node_site(call->node);
    if (site == NULL)
        return refuse_read_only();
    if (!read_time(io, admin_query_text(call->query, "to"), &promotion.point_ms))
        return refuse_time();
    if (!promotion.is_dry_run && !admin_query_switch(call->query, "accept_loss"))
        return refuse_loss("promote the site");
    enum err err = site_promote(io, site, promotion, &cause);
    return respond(io, site, "promote the site", err, cause);
}

static struct admin_result list(struct io *io, const struct admin_call *call, const char *action,
                                site_query_fn *command, struct site_query query)
{
    AUTO_STRING cause = NULL;
    json_auto_t *response = query.response = json_object();
    struct site *site = node_site(call->node);
    if (site == NULL)
        return refuse_read_only();
    enum err err = command(io, site, &query, &cause);
    if (err == OK)
        return admin_ok(json_incref(response));
    return respond(io, site, action, err, cause);
}

struct admin_result admin_list_site_unshared(struct io *io, const struct admin_call *call)
{
    return list(io, call, "list what stays behind", site_list_unshared, (struct site_query){0});
}

struct admin_result admin_list_site_points(struct io *io, const struct admin_call *call)
{
    struct site_query points = {0};
    if (!read_time(io, admin_query_text(call->query, "since"), &points.since_ms))
        return refuse_time();
    return list(io, call, "read the recovery points", site_list_points, points);
}

struct admin_result admin_list_site_changes(struct io *io, const struct admin_call *call)
{
    struct site_query changes = {.bucket = admin_query_text(call->query, "bucket"),
                                 .after = admin_query_text(call->query, "after"),
                                 .after_stamp = admin_query_number(call->query, "after_stamp")};
    if (!read_time(io, admin_query_text(call->query, "since"), &changes.since_ms))
        return refuse_time();
    return list(io, call, "list the changes", site_list_changes, changes);
}

struct admin_result admin_merge_site_point(struct io *io, const struct admin_call *call)
{
    struct site_query merge = {.bucket = admin_query_text(call->query, "bucket"),
                               .after = admin_query_text(call->query, "after"),
                               .point = admin_query_text(call->query, "point"),
                               .is_dry_run = admin_query_switch(call->query, "dry_run")};
    return list(io, call, "merge the point", site_merge, merge);
}

struct admin_result admin_keep_site_points(struct io *io, const struct admin_call *call)
{
    const struct principal *principal = call->caller->principal;
    bool is_root =
        principal == NULL || (principal_is_root(principal) && !principal_is_limited(principal));
    AUTO_STRING cause = NULL;
    uint64_t seconds = admin_query_number(call->query, "seconds");
    struct site *site = node_site(call->node);
    if (site == NULL)
        return refuse_read_only();
    enum err err = site_keep_points(io, site, (struct site_keep){seconds, is_root}, &cause);
    if (err == OK)
        return admin_ok(json_pack("{s:o}", "keep_seconds", admin_json_number(seconds)));
    return respond(io, site, "set the life of recovery points", err, cause);
}

static struct admin_result end_review(struct io *io, const struct admin_call *call,
                                      struct site_acceptance request)
{
    AUTO_STRING cause = NULL;
    struct site *site = node_site(call->node);
    if (site == NULL)
        return refuse_read_only();
    enum err err = site_accept(io, site, request, &cause);
    return respond(io, site, "end the review", err, cause);
}

struct admin_result admin_review_site(struct io *io, const struct admin_call *call)
{
    struct site_acceptance request = {.bucket = admin_query_text(call->query, "bucket"),
                                      .is_dry_run = admin_query_switch(call->query, "dry_run")};
    return end_review(io, call, request);
}

struct admin_result admin_resume_site(struct io *io, const struct admin_call *call)
{
    struct site_acceptance request = {.opens_all_buckets = true,
                                      .is_dry_run = admin_query_switch(call->query, "dry_run")};
    return end_review(io, call, request);
}

struct admin_result admin_remove_site(struct io *io, const struct admin_call *call)
{
    return change(io, call, "end the pair", site_remove);
}

struct admin_result admin_discard_site_bucket(struct io *io, const struct admin_call *call)
{
    AUTO_STRING cause = NULL;
    struct site *site = node_site(call->node);
    if (site == NULL)
        return refuse_read_only();
    struct slice bucket = admin_query_text(call->query, "bucket"),
                 point = admin_query_text(call->query, "point");
    const char *action = point.bytes > 0 ? "discard the point" : "discard the bucket";
    if (bucket.bytes > 0 && point.bytes > 0)
        return admin_failure(400, action, "name either a bucket or a point");
    if (!admin_query_switch(call->query, "accept_loss"))
        return refuse_loss(action);
    enum err err = point.bytes > 0 ? site_discard_point(io, site, point, &cause)
                                   : site_discard(io, site, bucket, &cause);
    return respond(io, site, action, err, cause);
}

static json_t *read_fields(struct io *io, const struct admin_call *call, char **out_cause)
{
    AUTO_VALUE(bytes) body = {.max = BODY_BYTES_MAX};
    if (exchange_read_all(io, call->exchange, &body) != OK) {
        *out_cause = mem_format("the body is incomplete, or exceeds %d bytes", BODY_BYTES_MAX);
        return NULL;
    }
    json_auto_t *fields = admin_parse_fields(call->route, bytes_slice(&body), out_cause);
    if (body.bytes > 0)
        explicit_bzero(body.data, body.bytes);
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(fields, name, value)
    {
        if (!json_is_string(value)) {
            *out_cause = mem_format("the field %s must be a string", name);
            return NULL;
        }
    }
    return json_incref(fields);
}

struct admin_result admin_add_site(struct io *io, const struct admin_call *call)
{
    AUTO_STRING cause = NULL;
    struct site *site = node_site(call->node);
    if (site == NULL)
        return refuse_read_only();
    json_auto_t *fields = read_fields(io, call, &cause);
    if (fields == NULL)
        return admin_failure(400, "pair the sites", "%s", cause);
    struct site_pairing pairing = {
        .peer_url = json_string_value(json_object_get(fields, "url")),
        .own_url = json_string_value(json_object_get(fields, "own_url")),
        .peer_ca = json_string_value(json_object_get(fields, "ca")),
        .own_ca = json_string_value(json_object_get(fields, "own_ca")),
        .access_key = json_string_value(json_object_get(fields, "access_key")),
        .secret_key = json_string_value(json_object_get(fields, "secret_key")),
        .allows_http = admin_query_switch(call->query, "allow_http")};
    enum err err = site_add(io, site, &pairing, &cause);
    return respond(io, site, "pair the sites", err, cause);
}

bool admin_check_site_open(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_STRING cause = NULL;
    enum err err = meta_site_check_open(io, node_meta_client(admin->node), &cause);
    if (cause != NULL)
        admin_respond(io, exchange, admin_failure(409, "change this setting", "%s", cause));
    else if (err != OK)
        admin_respond(io, exchange, admin_failure_of("change this setting", err));
    return err == OK;
}
