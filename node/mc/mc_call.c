/* See mc_call.h. */
#include "mc_call.h"

#include "admin_audit.h"
#include "admin_delegation.h"
#include "admin_json.h"
#include "admin_rights.h"
#include "base/mem.h"
#include "gateway/cluster_dialect.h"
#include "gateway/exchange_memory.h"
#include "s3/date.h"
#include "s3/json_text.h"
#include "s3/uri.h"

#include <openssl/crypto.h>

enum { TEXT_BYTES_MAX = 1 << 20 }; /* exceeds any encoded part of a request, and any record */

void mc_fail(struct mc_call *call, unsigned status, const char *code, const char *format, ...)
{
    va_list arguments;
    if (call->status != 0)
        return;
    va_start(arguments, format);
    (void)vsnprintf(call->message, sizeof call->message, format, arguments); /* can be cut */
    va_end(arguments);
    call->status = status;
    call->code = code;
}

/* Programs such as Terraform's provider tell that something no longer exists from the code, from
 * words of the message or, for a key, from the whole message. These are part of the protocol. */
void mc_fail_missing(struct mc_call *call, enum access_kind kind, const char *detail)
{
    if (kind == ACCESS_USER)
        mc_fail(call, 404, "XMinioAdminNoSuchUser", "The specified user does not exist. (%s)",
                detail);
    else if (kind == ACCESS_GROUP)
        mc_fail(call, 404, "XMinioAdminNoSuchGroup", "The specified group does not exist. (%s)",
                detail);
    else if (kind == ACCESS_POLICY)
        mc_fail(call, 404, "XMinioAdminNoSuchPolicy", "The canned policy does not exist. (%s)",
                detail);
    else
        mc_fail(call, 404, "XMinioInvalidIAMCredentials",
                "The specified service account is not found (Specified service account does not "
                "exist)");
}

bool mc_found(struct mc_call *call, enum err err)
{
    if (err != OK && err != ERR_NOT_FOUND)
        mc_fail(call, 503, "ServiceUnavailable",
                "cannot read the metadata: %s; retry when the cluster has a quorum", err_text(err));
    return err == OK;
}

/* --- the request --- */

const char *mc_parameter(const struct mc_call *call, const char *name)
{
    const char *value = json_string_value(json_array_get(json_object_get(call->query, name), 0));
    return value != NULL ? value : "";
}

/* MinIO's decoder takes null for an absent field, and its SDKs rely on that. */
static void remove_nulls(json_t *body)
{
    const char *name = NULL;
    json_t *value = NULL;
    void *next = NULL;
    json_object_foreach_safe(body, next, name, value)
    {
        if (json_is_null(value))
            (void)json_object_del(body, name); /* it exists */
    }
}

json_t *mc_unpack(struct mc_call *call, const char *format, ...)
{
    json_error_t error;
    va_list arguments;
    struct json_problem problem;
    json_t *body = json_text_parse_object(call->text, &problem);
    remove_nulls(body);
    va_start(arguments, format);
    if (body == NULL)
        MC_REFUSE(call, "cannot parse the request: it is not a JSON object: %s", problem.text);
    else if (json_vunpack_ex(body, &error, JSON_STRICT, format, arguments) != 0)
        MC_REFUSE(call, "cannot parse the request: %s", error.text);
    va_end(arguments);
    if (call->status == 0)
        return body;
    json_decref(body);
    return NULL;
}

/* --- the admin API --- */

char *mc_target(const char *path, ...)
{
    AUTO_VALUE(bytes) target = {.max = TEXT_BYTES_MAX};
    va_list arguments;
    char separator = '?';
    bytes_append_text(&target, path);
    va_start(arguments, path);
    for (const char *name; (name = va_arg(arguments, const char *)) != NULL;) {
        const char *value = va_arg(arguments, const char *);
        if (value == NULL)
            continue;
        bytes_append_format(&target, "%c%s=", separator, name);
        s3_uri_encode(&target, slice_of_text(value), false);
        separator = '&';
    }
    va_end(arguments);
    assert(!target.overflow);
    return slice_to_text(bytes_slice(&target));
}

static void translate_failure(struct mc_call *call, unsigned status, const char *message)
{
    static const struct {
        const char *words;
        enum access_kind kind;
    } missing[] = {
        {"user '", ACCESS_USER},     {"no such user", ACCESS_USER}, {"group '", ACCESS_GROUP},
        {"policy '", ACCESS_POLICY}, {"key '", ACCESS_KEY},
    };
    for (size_t i = 0; status == 404 && i < sizeof missing / sizeof missing[0]; i++)
        if (strstr(message, missing[i].words) != NULL)
            return mc_fail_missing(call, missing[i].kind, message);
    bool lacks_bucket = status == 404 && strstr(message, "no such bucket") != NULL;
    const char *code = lacks_bucket    ? "NoSuchBucket"
                       : status == 403 ? "AccessDenied"
                       : status == 409 ? "OperationAborted"
                       : status >= 500 ? "ServiceUnavailable"
                                       : "XMinioAdminInvalidArgument";
    mc_fail(call, status, code, "%s", message);
}

static void run_request(struct mc_call *call, struct exchange *exchange, bool only_authorizes)
{
    if (!only_authorizes)
        return admin_serve_caller(call->io, call->admin, exchange, call->caller);
    /* No handler runs that could judge the body. */
    bool is_allowed =
        exchange->framing.content_length > 0
            ? admin_authorize_by_actions(call->io, call->admin->node, call->caller, exchange)
            : admin_authorize(call->io, call->admin->node, call->caller, exchange);
    if (!is_allowed && slice_equal_text(exchange->head.method, "POST"))
        admin_audit(call->admin->node, call->caller, exchange);
}

static json_t *request(struct mc_call *call, const char *method, const char *target,
                       struct slice body, bool only_authorizes)
{
    if (strlen(target) > S3_TARGET_BYTES_MAX)
        MC_REFUSE(call, "cannot process the request: its names are too long");
    if (call->status != 0)
        return NULL;
    AUTO_VALUE(memory_exchange) memory;
    memory_exchange_init(&memory, method, slice_of_text(target), body, EXCHANGE_BODY_BYTES_MAX);
    memory.exchange.framing.content_length = body.bytes;
    memory.exchange.request_id = call->exchange->request_id;
    run_request(call, &memory.exchange, only_authorizes);
    if (!memory.exchange.responded)
        return NULL;
    json_t *response = json_loadb((const char *)memory.answer.data, memory.answer.bytes, 0, NULL);
    OPENSSL_cleanse(memory.answer.data, memory.answer.bytes);
    if (memory.exchange.status == 200)
        return response;
    translate_failure(call, memory.exchange.status, mc_text(response, "error"));
    json_decref(response);
    return NULL;
}

json_t *mc_get(struct mc_call *call, const char *target)
{
    return request(call, "GET", target, slice_of(NULL, 0), false);
}

json_t *mc_post(struct mc_call *call, const char *target, struct slice body)
{
    return request(call, "POST", target, body, false);
}

void mc_change(struct mc_call *call, const char *target)
{
    json_decref(mc_post(call, target, slice_of(NULL, 0)));
}

bool mc_permit(struct mc_call *call, const char *method, const char *target, struct slice body)
{
    json_decref(request(call, method, target, body, true));
    return call->status == 0;
}

bool mc_permit_secret(struct mc_call *call, const char *user, const char *access_key)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(delegation) delegation = NULL;
    struct key_change change = {.user = user, .access_key = access_key, .sets_secret = true};
    if (call->status != 0)
        return false;
    enum s3_error error = delegation_new(call->io, call->caller->principal,
                                         call->caller->is_federated, &failure, &delegation);
    if (error == S3_OK)
        error = delegation_check_key(call->io, delegation, &change, &failure);
    if (error != S3_OK)
        mc_fail(call, s3_error_status(error), s3_error_code(error), "%.*s",
                SLICE_PRINT(s3_failure_message(&failure, error)));
    return error == S3_OK;
}

/* --- the metadata --- */

json_t *mc_record(struct mc_call *call, enum access_kind kind, const char *name)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    json_t *record = NULL;
    if (call->status == 0 && name[0] != '\0' && strlen(name) <= META_ACCESS_NAME_BYTES_MAX &&
        mc_found(call, meta_access_find(call->io, node_meta_client(call->admin->node), kind,
                                        slice_of_text(name), &value)))
        record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    if (record == NULL)
        mc_fail_missing(call, kind, name);
    return record;
}

bool mc_has_minio_dialect(struct mc_call *call)
{
    enum cluster_dialect dialect = DIALECT_UNSET;
    return call->status == 0 &&
           mc_found(call, cluster_dialect_find(call->io, node_meta_client(call->admin->node),
                                               &dialect)) &&
           dialect_is_minio(dialect);
}

char *mc_key_holder(struct mc_call *call, const char *access_key)
{
    if (call->status != 0 || access_key[0] == '\0' ||
        strlen(access_key) > META_ACCESS_NAME_BYTES_MAX)
        return NULL;
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    enum err err = key == NULL ? ERR_BUSY
                               : meta_identity_find(call->io, node_meta_client(call->admin->node),
                                                    slice_of_text(access_key), key);
    char *holder = mc_found(call, err) && key != NULL ? mem_format("%s", key->user) : NULL;
    OPENSSL_secure_clear_free(key, sizeof *key);
    return holder;
}

/* --- JSON --- */

const char *mc_text(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL ? text : "";
}

bool mc_contains(const json_t *array, const char *text)
{
    return admin_json_index(array, slice_of_text(text)) < json_array_size(array);
}

char *mc_join(const json_t *array)
{
    AUTO_VALUE(bytes) list = {.max = TEXT_BYTES_MAX};
    for (size_t i = 0; i < json_array_size(array); i++) {
        if (i > 0)
            bytes_append_byte(&list, ',');
        bytes_append(&list, slice_of_text(json_string_value(json_array_get(array, i))));
    }
    assert(!list.overflow);
    return slice_to_text(bytes_slice(&list));
}

json_t *mc_names_with(const json_t *records, const char *field, const char *text)
{
    json_t *names = json_array();
    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *record = json_array_get(records, i);
        if (mc_contains(json_object_get(record, field), text))
            (void)json_array_append(names, json_object_get(record, "name"));
    }
    return names;
}

json_t *mc_time(uint64_t ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms, text);
    return json_string(text);
}
