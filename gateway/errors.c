/* The answer to a refused request (S3 API Reference, "Error Responses", "REST error responses"). */
#include "bucket_region.h"
#include "cross_origin.h"
#include "dispatch.h"
#include "version_id.h"

#include "base/text.h"
#include "gateway/link_page.h"
#include "s3/date.h"
#include "s3_control.h"

enum {
    ERROR_DOCUMENT_BYTES_MAX = 256 << 10,
    RETRY_AFTER_SECONDS = 1,
};

/* Clients of STS, IAM and AWS's other Query APIs cannot read S3's form of an error, nor can those
 * of S3 Control. A request that could not be parsed is recognized by its head. */
static bool is_query_request(const struct context *context)
{
    if (s3_control_is_requested(&context->exchange->head))
        return true;
    if (context->request != NULL)
        return s3_request_operation(context->request) == S3_OP_SECURITY_TOKEN;
    const struct s3_head *head = &context->exchange->head;
    const struct s3_header *type = s3_head_find(head, "content-type");
    struct slice form = SLICE_LITERAL("application/x-www-form-urlencoded");
    return slice_equal_text(head->method, "POST") && slice_equal_text(head->target, "/") &&
           type != NULL && slice_equal_nocase(slice_first(type->value, form.bytes), form);
}

static void write_document(struct bytes *document, const struct context *context,
                           enum s3_error error)
{
    bool of_sts = is_query_request(context);
    struct xml_writer xml = xml_document(document, of_sts ? "ErrorResponse" : "Error", false);
    if (of_sts) { /* AWS STS API Reference, "Common Errors" */
        xml_open(&xml, "Error");
        xml_element_text(&xml, "Type", s3_error_status(error) < 500 ? "Sender" : "Receiver");
    }
    xml_element_text(&xml, "Code", s3_error_code(error));
    struct slice message = s3_failure_message(&context->failure, error);
    struct slice summary = bytes_slice(&context->failure.summary);
    xml_element(&xml, "Message", summary.bytes > 0 ? summary : message);
    if (summary.bytes > 0)
        xml_element(&xml, "Detail", message);
    bool has_key = false; /* a copy source that is missing has named its own */
    for (uint32_t i = 0; i < context->failure.detail_count; i++) {
        const struct s3_failure_detail *detail = &context->failure.details[i];
        xml_element(&xml, detail->element, bytes_slice(&detail->text));
        has_key = has_key || strcmp(detail->element, "Key") == 0;
    }
    if (of_sts)
        xml_close(&xml);
    else if (context->request != NULL) {
        if (error == S3_NO_SUCH_KEY && !has_key)
            xml_element(&xml, "Key", s3_request_key(context->request));
        xml_element(&xml, "Resource", s3_request_path(context->request));
    }
    char id[17];
    uint8_t raw[8];
    for (int i = 0; i < 8; i++)
        raw[i] = (uint8_t)(context->exchange->request_id >> (56 - 8 * i));
    text_hex(slice_of(raw, sizeof raw), id);
    xml_element_text(&xml, "RequestId", id);
    if (!of_sts)
        xml_element_text(&xml, "HostId", "shale");
    xml_finish(&xml);
}

static bool is_presigned(const struct context *context)
{
    if (context->request == NULL)
        return false;
    enum s3_auth_kind kind = s3_request_credential(context->request)->kind;
    return kind == S3_AUTH_V4_QUERY || kind == S3_AUTH_V2_QUERY;
}

/* S3 has no error code for an expired URL: it is AccessDenied with the element Expires. */
static bool has_expired(const struct s3_failure *failure, enum s3_error error)
{
    for (uint32_t i = 0; i < failure->detail_count; i++)
        if (strcmp(failure->details[i].element, "Expires") == 0)
            return true;
    return error == S3_EXPIRED_TOKEN;
}

void error_answer(struct io *io, struct context *context, enum s3_error error)
{
    struct exchange *exchange = context->exchange;
    if (exchange->responded) {
        exchange->close = true;
        return;
    }
    if (error == S3_NOT_MODIFIED) {
        (void)exchange_respond(io, exchange, 304, slice_of(NULL, 0)); /* or it left */
        return;
    }
    if (error != S3_INVALID_RANGE) {
        exchange_reset_answer(exchange);
        cross_origin_headers(context);
    }
    if (context->found_marker) {
        struct version_id id = version_id_of(context->marker_has_id, context->marker_stamp);
        exchange_header_text(exchange, "x-amz-delete-marker", "true");
        exchange_header_text(exchange, "x-amz-version-id", id.text);
        char modified[S3_DATE_HTTP_CHARS + 1];
        s3_date_format_http(context->marker_modified_ms, modified);
        exchange_header_text(exchange, "Last-Modified", modified);
    }
    unsigned status = s3_error_status(error);
    /* SDKs discover the region with an unsigned HeadBucket. The bucket's own region would tell
     * that it exists. A HEAD that is signed for the wrong region has no body to name it in. */
    if ((status == 403 && context->request != NULL &&
         s3_request_operation(context->request) == S3_OP_HEAD_BUCKET) ||
        (error == S3_AUTHORIZATION_HEADER_MALFORMED && context->gateway->options.s3.region != NULL))
        exchange_header_text(exchange, "x-amz-bucket-region", gateway_region(context->gateway));
    if (status == 503)
        exchange_header_format(exchange, "Retry-After", "%d", RETRY_AFTER_SECONDS);
    if (context->failure.allow[0] != '\0')
        exchange_header_text(exchange, "Allow", context->failure.allow);
    if (is_presigned(context) && link_page_is_wanted(exchange)) {
        link_page_respond(io, exchange, status, s3_error_code(error),
                          has_expired(&context->failure, error));
        return;
    }
    AUTO_VALUE(bytes) document = {.max = ERROR_DOCUMENT_BYTES_MAX};
    write_document(&document, context, error);
    (void)context_respond_xml(io, context, status, &document);
}
