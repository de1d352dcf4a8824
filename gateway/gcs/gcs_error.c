/* See gcs_error.h. */
#include "gcs_error.h"

#include "access.h"
#include "caller.h"
#include "gcs_signed_url.h"

enum { DOCUMENT_BYTES_MAX = 16 << 10 };

/* Clients fetch a new token after a 401. */
static bool asks_for_token(const struct gcs_call *call, enum s3_error error)
{
    if (gcs_is_signed_url(call))
        return false;
    if (error == S3_ACCESS_DENIED)
        return !call->is_xml && !caller_is_known(call->context);
    return access_is_failed_login(error) || error == S3_INVALID_TOKEN ||
           error == S3_EXPIRED_TOKEN || error == S3_AUTHORIZATION_HEADER_MALFORMED;
}

unsigned gcs_error_status(const struct gcs_call *call, enum s3_error error)
{
    if (error == S3_NOT_IMPLEMENTED) /* Google's clients would retry a 501 */
        return 400;
    if (error == S3_REQUEST_TIMEOUT)
        return 408;
    return asks_for_token(call, error) ? 401 : s3_error_status(error);
}

static const char *reason_of(enum s3_error error, unsigned status)
{
    static const struct {
        unsigned status;
        const char *reason;
    } reasons[] = {
        {401, "authError"},       {403, "forbidden"},
        {404, "notFound"},        {405, "methodNotAllowed"},
        {408, "requestTimeout"},  {409, "conflict"},
        {412, "conditionNotMet"}, {416, "requestedRangeNotSatisfiable"},
    };
    if (error == S3_NOT_IMPLEMENTED)
        return "unsupported";
    if (error == S3_QUOTA_EXCEEDED)
        return "quotaExceeded";
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (reasons[i].status == status)
            return reasons[i].reason;
    return status >= 500 ? "backendError" : "invalid";
}

static struct slice message_of(const struct gcs_call *call, enum s3_error error)
{
    const struct s3_failure *failure = &call->context->failure;
    if (error == S3_INVALID_RANGE) /* gcsfs looks for the last two words */
        return SLICE_LITERAL("The requested range is not satisfiable.");
    if (error == S3_INVALID_ACCESS_KEY_ID && failure->message.bytes == 0)
        return SLICE_LITERAL("The key of this service account does not exist.");
    return s3_failure_message(failure, error);
}

json_t *gcs_error_json(const struct gcs_call *call, enum s3_error error)
{
    unsigned status = gcs_error_status(call, error);
    json_auto_t *message = gcs_string(message_of(call, error));
    return json_pack("{s:{s:i, s:O, s:[{s:O, s:s, s:s}]}}", "error", "code", (int)status, "message",
                     message, "errors", "message", message, "domain", "global", "reason",
                     reason_of(error, status));
}

void gcs_error_respond(struct io *io, struct gcs_call *call, enum s3_error error)
{
    struct exchange *exchange = call->context->exchange;
    if (exchange->responded) {
        exchange->close = true;
        return;
    }
    if (error == S3_NOT_MODIFIED) {
        (void)exchange_respond(io, exchange, 304, slice_of(NULL, 0)); /* or it left */
        return;
    }
    if (error != S3_INVALID_RANGE) /* which has a Content-Range */
        exchange_reset_answer(exchange);
    unsigned status = gcs_error_status(call, error);
    if (status == 401)
        exchange_header_text(exchange, "WWW-Authenticate", "Bearer realm=\"shale\"");
    if (status == 503)
        exchange_header_text(exchange, "Retry-After", "1");
    AUTO_VALUE(bytes) document = {.max = DOCUMENT_BYTES_MAX};
    if (call->is_xml) {
        struct xml_writer xml = xml_document(&document, "Error", false);
        xml_element_text(&xml, "Code",
                         status == 401 ? "AuthenticationRequired" : s3_error_code(error));
        xml_element(&xml, "Message", message_of(call, error));
        xml_finish(&xml);
    } else {
        json_auto_t *body = gcs_error_json(call, error);
        gcs_append_json(&document, body);
    }
    exchange_header_text(exchange, "Content-Type",
                         call->is_xml ? "application/xml" : "application/json; charset=UTF-8");
    (void)exchange_respond(io, exchange, status, bytes_slice(&document)); /* or it left */
}
