/* The routes below /tenants, which offer the operations of tenancy.h. */
#include "admin_call.h"

#include "admin_json.h"
#include "base/mem.h"
#include "tenancy.h"

enum { BODY_BYTES_MAX = 128 << 10, ATTEMPTS_MAX = 8, NAME_BYTES_MAX = 63 };

typedef enum err operation_fn(struct tenancy *tenancy, const struct tenancy_request *request,
                              json_t **out_result);

/* Copy the parameters that are texts into `texts`. Returns the name of an invalid one, or NULL. */
static const char *read_texts(const struct admin_query *query, json_t *texts)
{
    static const struct {
        const char *name;
        size_t bytes_max; /* of a name in lower case; 0: any text */
    } parameters[] = {
        {"tenant", NAME_BYTES_MAX},
        {"tenant_id", TENANCY_ID_BYTES_MAX},
        {"id", TENANCY_ID_BYTES_MAX},
        {"issuer", TENANCY_ID_BYTES_MAX + 1 + NAME_BYTES_MAX},
        {"bucket", 0},
        {"access", 0},
        {"prefix", 0},
    };
    for (size_t i = 0; i < sizeof parameters / sizeof parameters[0]; i++) {
        struct slice value = admin_query_text(query, parameters[i].name);
        if (value.data == NULL)
            continue;
        AUTO_STRING text = slice_to_text(value);
        bool is_name = value.bytes <= parameters[i].bytes_max &&
                       strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == value.bytes;
        if (strlen(text) != value.bytes || (parameters[i].bytes_max != 0 && !is_name) ||
            json_object_set_new(texts, parameters[i].name, json_string(text)) != 0)
            return parameters[i].name;
    }
    return NULL;
}

static enum err run(struct tenancy *tenancy, operation_fn *operation,
                    const struct tenancy_request *request, json_t **out_result)
{
    enum err err = ERR_PRECONDITION;
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX && err == ERR_PRECONDITION; attempt++) {
        tenancy->reason = NULL;
        err = operation(tenancy, request, out_result);
    }
    return err;
}

static struct admin_result serve(struct io *io, const struct admin_call *call, const char *action,
                                 operation_fn *operation, const json_t *body)
{
    json_auto_t *texts = json_pack("{s:s}", "prefix", "");
    const char *invalid = read_texts(call->query, texts);
    if (invalid != NULL)
        return admin_failure(400, action, "invalid parameter '%s'", invalid);
    struct tenancy_request request = {
        .tenant = json_string_value(json_object_get(texts, "tenant")),
        .tenant_id = json_string_value(json_object_get(texts, "tenant_id")),
        .resource = json_string_value(json_object_get(texts, "id")),
        .generation = admin_query_number(call->query, "generation"),
        .bucket = json_string_value(json_object_get(texts, "bucket")),
        .settings = json_object_get(body, "settings"),
        .shares = json_object_get(body, "shares"),
        .quota_bytes = admin_query_number(call->query, "quota"),
        .issuer = json_string_value(json_object_get(texts, "issuer")),
        .access = json_string_value(json_object_get(texts, "access")),
        .prefix = json_string_value(json_object_get(texts, "prefix")),
    };
    AUTO_VALUE(tenancy)
    tenancy = {.io = io, .node = call->node, .meta = call->meta};
    json_t *result = NULL;
    enum err err = run(&tenancy, operation, &request, &result);
    if (err == OK)
        return admin_ok(result);
    if (err == ERR_INVALID && tenancy.reason != NULL) {
        AUTO_STRING message = mem_format("cannot %s: %s", action, tenancy.cause);
        return (struct admin_result){409, json_pack("{s:o, s:s}", "error", admin_json_text(message),
                                                    "reason", tenancy.reason)};
    }
    return admin_failure_of(action, err);
}

static enum err list(struct tenancy *tenancy, const struct tenancy_request *request,
                     json_t **out_result)
{
    (void)request;
    json_auto_t *result =
        json_pack("{s:s, s:[], s:[]}", "region", gateway_region(node_gateway(tenancy->node)),
                  "buckets", "grants");
    /* The grants come first, so that the bucket of each is listed as it was then or later. */
    TRY(tenancy_list_grants(tenancy, json_object_get(result, "grants")));
    TRY(tenancy_list_buckets(tenancy, json_object_get(result, "buckets")));
    *out_result = TAKE(result);
    return OK;
}

struct admin_result admin_list_tenants(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "list the tenants", list, NULL);
}

struct admin_result admin_declare_tenant_bucket(struct io *io, const struct admin_call *call)
{
    static const char action[] = "provide the bucket";
    AUTO_VALUE(bytes) text = {.max = BODY_BYTES_MAX};
    AUTO_STRING cause = NULL;
    if (exchange_read_all(io, call->exchange, &text) != OK)
        return admin_failure(400, action, "the request body is incomplete or exceeds 128 KiB");
    json_auto_t *body = admin_parse_fields(call->route, bytes_slice(&text), &cause);
    if (body == NULL)
        return admin_failure(400, action, "%s", cause);
    return serve(io, call, action, tenancy_declare, body);
}

struct admin_result admin_assign_tenant_bucket(struct io *io, const struct admin_call *call)
{
    static const char action[] = "change the owner of the bucket";
    if ((admin_query_text(call->query, "tenant").data == NULL) !=
        (admin_query_text(call->query, "tenant_id").data == NULL))
        return admin_failure(400, action, "pass both 'tenant' and 'tenant_id', or neither");
    return serve(io, call, action, tenancy_assign, NULL);
}

struct admin_result admin_grant_tenant(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "grant access", tenancy_grant, NULL);
}

struct admin_result admin_revoke_tenant(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "revoke the grant", tenancy_revoke, NULL);
}
