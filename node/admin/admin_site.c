/* The routes of a pair of sites (node/site/site.h). Each change responds with the status. */
#include "admin.h"

#include "admin_auth.h"
#include "admin_json.h"
#include "admin_request.h"
#include "base/duration.h"
#include "base/mem.h"
#include "gateway/principal.h"
#include "meta/site_fence.h"
#include "s3/date.h"
#include "site.h"

enum { BODY_BYTES_MAX = 32 << 10 };

/* NULL after a response. */
static struct site *site_of(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct site *site = node_site(admin->node);
    if (site == NULL)
        admin_refuse(io, exchange, 503, "manage the site", "the metadata is read-only; recover it");
    return site;
}

static void respond(struct io *io, struct site *site, struct exchange *exchange, const char *action,
                    enum err err, const char *cause)
{
    json_t *status = NULL;
    if (err == OK)
        err = site_status(io, site, &status);
    if (err == OK)
        admin_respond_json(io, exchange, 200, status);
    else if (cause != NULL)
        admin_refuse(io, exchange, 409, action, "%s", cause);
    else
        admin_refuse_err(io, exchange, action, err);
}

void admin_show_site(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct site *site = site_of(io, admin, exchange);
    if (site != NULL)
        respond(io, site, exchange, "read the status of the site", OK, NULL);
}

static void change(struct io *io, const struct admin *admin, struct exchange *exchange,
                   const char *action,
                   enum err (*command)(struct io *io, struct site *site, char **out_cause))
{
    struct site *site = site_of(io, admin, exchange);
    AUTO_STRING cause = NULL;
    if (site == NULL)
        return;
    enum err err = command(io, site, &cause);
    respond(io, site, exchange, action, err, cause);
}

void admin_switch_site(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    change(io, admin, exchange, "switch the sites", site_switch);
}

void admin_cancel_site_switch(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    change(io, admin, exchange, "cancel the switch", site_cancel_switch);
}

static bool is_accepted(struct io *io, struct exchange *exchange, const char *action)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    bool accepts = admin_query_switch(&query, "accept_loss");
    if (!accepts)
        admin_refuse(io, exchange, 409, action,
                     "this can give up acknowledged changes; pass --accept-loss");
    return accepts;
}

/* A time, or a duration that ends now. *out_ms stays 0 if it is absent. False: it has responded. */
static bool read_time(struct io *io, struct exchange *exchange, struct slice value,
                      uint64_t *out_ms)
{
    AUTO_STRING text = slice_to_text(value);
    uint64_t seconds = 0;
    if (duration_parse(text, &seconds) == OK && seconds * 1000 < io_wall_ms(io))
        *out_ms = io_wall_ms(io) - seconds * 1000;
    else if (value.data == NULL)
        return true;
    else if (!s3_date_parse_extended(value, out_ms) || *out_ms == 0) {
        admin_refuse(io, exchange, 400, "read the time",
                     "it must be like 2027-01-31T14:05:00Z, or an age such as 15m");
        return false;
    }
    return true;
}

void admin_promote_site(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    AUTO_STRING cause = NULL;
    uint64_t point_ms = 0;
    struct site *site = site_of(io, admin, exchange);
    if (site == NULL || !read_time(io, exchange, admin_query_text(&query, "to"), &point_ms) ||
        !is_accepted(io, exchange, "promote the site"))
        return;
    enum err err = site_promote(io, site, point_ms, &cause);
    respond(io, site, exchange, "promote the site", err, cause);
}

static void list(struct io *io, const struct admin *admin, struct exchange *exchange,
                 const char *action, site_query_fn *command, struct site_query query)
{
    AUTO_STRING cause = NULL;
    json_auto_t *response = query.response = json_object();
    struct site *site = site_of(io, admin, exchange);
    if (site == NULL)
        return;
    enum err err = command(io, site, &query, &cause);
    if (err == OK)
        admin_respond_json(io, exchange, 200, json_incref(response));
    else
        respond(io, site, exchange, action, err, cause);
}

void admin_list_site_unshared(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    list(io, admin, exchange, "list what stays behind", site_list_unshared, (struct site_query){0});
}

void admin_list_site_points(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    struct site_query points = {0};
    if (read_time(io, exchange, admin_query_text(&query, "since"), &points.since_ms))
        list(io, admin, exchange, "read the recovery points", site_list_points, points);
}

void admin_list_site_changes(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    struct site_query changes = {.bucket = admin_query_text(&query, "bucket"),
                                 .after = admin_query_text(&query, "after"),
                                 .after_stamp = admin_query_number(&query, "after_stamp")};
    if (read_time(io, exchange, admin_query_text(&query, "since"), &changes.since_ms))
        list(io, admin, exchange, "list the changes", site_list_changes, changes);
}

static void keep_points(struct io *io, const struct admin *admin, struct exchange *exchange,
                        bool is_root)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    AUTO_STRING cause = NULL;
    uint64_t seconds = admin_query_number(&query, "seconds");
    struct site *site = site_of(io, admin, exchange);
    if (site == NULL)
        return;
    enum err err = site_keep_points(io, site, (struct site_keep){seconds, is_root}, &cause);
    if (err == OK)
        admin_respond_json(io, exchange, 200,
                           json_pack("{s:o}", "keep_seconds", admin_json_number(seconds)));
    else
        respond(io, site, exchange, "set the life of recovery points", err, cause);
}

void admin_keep_site_points(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    keep_points(io, admin, exchange, true);
}

void admin_keep_site_points_as(struct io *io, const struct admin *admin, struct exchange *exchange,
                               const struct admin_caller *caller)
{
    keep_points(io, admin, exchange,
                principal_is_root(caller->principal) && !principal_is_limited(caller->principal));
}

void admin_resume_site(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    change(io, admin, exchange, "resume copying", site_resume);
}

void admin_remove_site(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    change(io, admin, exchange, "end the pair", site_remove);
}

void admin_discard_site_bucket(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    AUTO_STRING cause = NULL;
    struct site *site = site_of(io, admin, exchange);
    if (site == NULL || !is_accepted(io, exchange, "discard the bucket"))
        return;
    enum err err = site_discard(io, site, admin_query_text(&query, "bucket"), &cause);
    respond(io, site, exchange, "discard the bucket", err, cause);
}

static json_t *read_fields(struct io *io, struct exchange *exchange, char **out_cause)
{
    AUTO_VALUE(bytes) body = {.max = BODY_BYTES_MAX};
    if (exchange_read_all(io, exchange, &body) != OK) {
        *out_cause = mem_format("the body is incomplete, or exceeds %d bytes", BODY_BYTES_MAX);
        return NULL;
    }
    json_auto_t *fields = admin_parse_fields(exchange, bytes_slice(&body), out_cause);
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

void admin_add_site(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    AUTO_STRING cause = NULL;
    struct site *site = site_of(io, admin, exchange);
    if (site == NULL)
        return;
    json_auto_t *fields = read_fields(io, exchange, &cause);
    if (fields == NULL) {
        admin_refuse(io, exchange, 400, "pair the sites", "%s", cause);
        return;
    }
    struct site_pairing pairing = {
        .peer_url = json_string_value(json_object_get(fields, "url")),
        .own_url = json_string_value(json_object_get(fields, "own_url")),
        .peer_ca = json_string_value(json_object_get(fields, "ca")),
        .own_ca = json_string_value(json_object_get(fields, "own_ca")),
        .access_key = json_string_value(json_object_get(fields, "access_key")),
        .secret_key = json_string_value(json_object_get(fields, "secret_key")),
        .allows_http = admin_query_switch(&query, "allow_http")};
    enum err err = site_add(io, site, &pairing, &cause);
    respond(io, site, exchange, "pair the sites", err, cause);
}

bool admin_check_site_open(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_STRING cause = NULL;
    enum err err = meta_site_check_open(io, node_meta_client(admin->node), &cause);
    if (cause != NULL)
        admin_refuse(io, exchange, 409, "change this setting", "%s", cause);
    else if (err != OK)
        admin_refuse_err(io, exchange, "change this setting", err);
    return err == OK;
}
