/* The routes of a pair of sites (node/site/site.h). Each change responds with the status. */
#include "admin.h"

#include "admin_json.h"
#include "admin_request.h"
#include "base/mem.h"
#include "meta/site_fence.h"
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

void admin_promote_site(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    if (is_accepted(io, exchange, "promote the site"))
        change(io, admin, exchange, "promote the site", site_promote);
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
