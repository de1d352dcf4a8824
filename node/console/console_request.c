/* See console_request.h. */
#include "console_request.h"

#include "admin_explain.h"
#include "base/mem.h"
#include "s3/json_text.h"

#include <stdarg.h>
#include <stdio.h>

enum { MESSAGE_BYTES_MAX = 2048, FORM_BYTES_MAX = 256 << 10 };
#define BODY_NS_MAX (10 * IO_NS_PER_S)

bool console_refuse(struct io *io, const struct console_request *request, unsigned status,
                    const char *format, ...)
{
    char message[MESSAGE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message, sizeof message, format, arguments); /* a long one is cut */
    va_end(arguments);
    admin_respond_json(io, request->exchange, status,
                       json_pack("{s:o}", "error", admin_json_text(message)));
    return false;
}

bool console_refuse_unavailable(struct io *io, const struct console_request *request)
{
    exchange_header_text(request->exchange, "Retry-After", "1");
    return console_refuse(io, request, 503,
                          "cannot read the metadata; retry when the cluster has a quorum");
}

struct slice console_query(const struct console_request *request)
{
    return slice_skip(request->target, slice_find(request->target, '?') + 1);
}

struct slice console_header(const struct exchange *exchange, const char *name)
{
    const struct s3_header *header = s3_head_find(&exchange->head, name);
    return header == NULL ? slice_of(NULL, 0) : header->value;
}

json_t *console_text_or_null(struct slice text)
{
    json_t *string = text.bytes == 0 ? NULL : json_stringn((const char *)text.data, text.bytes);
    return string != NULL ? string : json_null();
}

/* --- JSON bodies --- */

static void remove_nulls(json_t *object)
{
    const char *name;
    json_t *value;
    void *next;
    json_object_foreach_safe(object, next, name, value)
    {
        if (json_is_null(value))
            (void)json_object_del(object, name); /* it exists */
    }
}

/* The object follows `prefix`. */
static bool read_object(struct io *io, struct console_request *request, struct slice prefix,
                        size_t bytes_max)
{
    AUTO_VALUE(bytes) text = {.max = bytes_max};
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + BODY_NS_MAX);
    enum err err = exchange_read_all(io, request->exchange, &text);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == ERR_LIMIT)
        return console_refuse(io, request, 413, "cannot read the request: it exceeds %zu bytes",
                              bytes_max);
    if (err != OK)
        return console_refuse(io, request, 400, "cannot read the request: its body is incomplete");
    struct slice json = slice_skip(bytes_slice(&text), prefix.bytes);
    struct json_problem problem = {.text = "the form has no field json"};
    if (slice_starts_with(bytes_slice(&text), prefix))
        request->body = json_text_parse_object(json, &problem);
    if (text.bytes > 0)
        explicit_bzero(text.data, text.bytes);
    if (request->body == NULL)
        return console_refuse(io, request, 400,
                              "cannot read the request: it is not a JSON object: %s", problem.text);
    return true;
}

bool console_read_body(struct io *io, struct console_request *request, size_t bytes_max)
{
    /* A page of another origin cannot send this type without a preflight, which is refused. It
     * could otherwise use up the sign-in attempts of its visitor. */
    struct slice type = console_header(request->exchange, "Content-Type");
    if (!slice_equal_nocase(slice_trim(slice_first(type, slice_find(type, ';'))),
                            SLICE_LITERAL("application/json")))
        return console_refuse(io, request, 415,
                              "cannot read the request: send Content-Type: application/json");
    return read_object(io, request, SLICE_LITERAL(""), bytes_max);
}

bool console_read_form(struct io *io, struct console_request *request)
{
    return read_object(io, request, SLICE_LITERAL("json="), FORM_BYTES_MAX);
}

bool console_unpack(struct io *io, const struct console_request *request, json_t *object,
                    const char *format, ...)
{
    json_error_t error;
    va_list arguments;
    remove_nulls(object);
    va_start(arguments, format);
    int result = json_vunpack_ex(object, &error, JSON_STRICT, format, arguments);
    va_end(arguments);
    return result == 0 ||
           console_refuse(io, request, 400, "cannot read the request: %s", error.text);
}

/* --- decisions --- */

bool console_decide(struct io *io, const struct console_request *request,
                    struct principal *principal, const struct access_question *question,
                    struct access_decision *out_decision)
{
    enum s3_error error = principal_decide(io, principal, question, out_decision);
    if (error == S3_OK)
        return true;
    if (s3_error_status(error) >= 500)
        return console_refuse_unavailable(io, request);
    admin_respond(io, request->exchange, admin_refuse_question(question, error));
    return false;
}

bool console_require(struct io *io, const struct console_request *request,
                     const struct access_question *question)
{
    AUTO_VALUE(access_decision) decision = {0};
    if (!console_decide(io, request, request->principal, question, &decision))
        return false;
    return decision.allowed ||
           console_refuse(io, request, 403, "access denied: this requires %s", question->action);
}

bool console_confine(struct io *io, const struct console_request *request, struct slice bucket)
{
    const struct account_id *team = principal_account(request->principal);
    struct bucket found = {0};
    if (!account_is_team(team) || bucket.bytes == 0)
        return true;
    enum err err = meta_bucket_find(io, node_meta_client(request->node), bucket, &found);
    if (err != OK && err != ERR_NOT_FOUND)
        return console_refuse_unavailable(io, request);
    return account_owns(team, &found) ||
           console_refuse(io, request, 404, "no such bucket in your account");
}
