/* See imported.h. */
#include "imported.h"

#include "attributes.h"
#include "caller.h"
#include "gateway/import_notices.h"
#include "gateway/policy_submit.h"
#include "s3/date.h"
#include "s3/import_origin.h"
#include "s3/sigv4.h"
#include "version_id.h"

#define ORIGIN IMPORT_ORIGIN
enum { ORIGIN_BYTES_MAX = 64 };

bool imported_is_requested(const struct context *context)
{
    return s3_request_header(context->request, ORIGIN).data != NULL;
}

bool imported_is_permitted(const struct context *context)
{
    return context->is_root && context->session.kind == SESSION_NONE;
}

static enum s3_error admit(struct context *context)
{
    if (!imported_is_permitted(context))
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "Only the root credentials can import objects.");
    struct slice origin = s3_request_header(context->request, ORIGIN);
    bool is_valid = origin.bytes > 0 && origin.bytes <= ORIGIN_BYTES_MAX;
    for (size_t i = 0; is_valid && i < origin.bytes; i++)
        is_valid = origin.data[i] > ' ' && origin.data[i] <= '~';
    if (!is_valid)
        return s3_fail_argument(&context->failure, ORIGIN, origin,
                                "The origin must be 1 to 64 visible ASCII characters.");
    /* Ignoring it would add a version where the caller means to replace one. */
    if (s3_request_header(context->request, ORIGIN "-repair").data != NULL)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "Only a server of 0.12.0 to 0.14.0 can repair an import.");
    return S3_OK;
}

/* Not a route of the admin listener, because an import need not be able to reach that. */
static enum s3_error note_outcome(struct io *io, struct context *context)
{
    struct slice name = s3_request_header(context->request, ORIGIN "-outcome");
    struct slice subject = slice_first(s3_request_header(context->request, ORIGIN "-subject"),
                                       IMPORT_SUBJECT_BYTES_MAX);
    if (name.data == NULL)
        return S3_OK;
    for (unsigned outcome = 0; outcome < IMPORT_OUTCOME_COUNT; outcome++) {
        if (slice_equal_text(name, import_outcome_name(outcome)))
            return s3_error_from(
                import_notice_put(io, context->gateway->options.meta, subject, outcome),
                "import notice");
    }
    return s3_fail_argument(&context->failure, ORIGIN "-outcome", name, "Unknown outcome.");
}

enum s3_error imported_probe(struct io *io, struct context *context)
{
    if (!imported_is_requested(context))
        return S3_OK;
    TRY(admit(context));
    TRY(note_outcome(io, context));
    struct policy_rules rules = {0};
    TRY(s3_error_from(policy_rules_find(io, context->gateway->options.meta,
                                        account_is_team(caller_account(context)), &rules),
                      "policy dialect"));
    exchange_header_text(context->exchange, S3_POLICY_DIALECT_HEADER,
                         rules.form == S3_POLICY_MARKED ? "minio" : "aws");
    exchange_header(context->exchange, ORIGIN, s3_request_header(context->request, ORIGIN));
    return S3_OK;
}

enum s3_error imported_add_origin(struct context *context, struct bytes *attributes)
{
    if (!imported_is_requested(context))
        return S3_OK;
    TRY(admit(context));
    return attributes_add(attributes, ORIGIN, s3_request_header(context->request, ORIGIN));
}

static enum s3_error read_predecessor(struct context *context, struct import_request *import)
{
    struct slice id = s3_request_header(context->request, ORIGIN "-after");
    struct slice etag = s3_request_header(context->request, ORIGIN "-after-etag");
    if (id.data == NULL)
        return S3_OK;
    TRY(version_id_parse(context, id, &import->after));
    if (etag.data != NULL && !etag_parse(etag, &import->after_etag))
        return s3_fail_argument(&context->failure, ORIGIN "-after-etag", etag, "Invalid ETag.");
    return context_header_number(context, ORIGIN "-after-time", 0, S3_DATE_MS_MAX,
                                 &import->after_ms);
}

enum s3_error imported_conditions(struct io *io, struct context *context,
                                  struct write_conditions *conditions)
{
    if (!imported_is_requested(context))
        return S3_OK;
    TRY(admit(context));
    if (conditions->kind != CONDITION_NONE || conditions->modified_ms != 0 || conditions->has_bytes)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "An import cannot have other conditions.");
    struct import_request import = {0};
    uint64_t is_null = 0;
    TRY(context_header_number(context, ORIGIN "-null", 0, 1, &is_null));
    TRY(context_header_number(context, ORIGIN "-time", UINT64_MAX, S3_DATE_MS_MAX,
                              &import.modified_ms));
    /* Later versions of the key would inherit a time in the future. */
    if (import.modified_ms > io_wall_ms(io) + S3_SKEW_MS_MAX)
        return s3_fail_argument(&context->failure, ORIGIN "-time",
                                s3_request_header(context->request, ORIGIN "-time"),
                                "The modification time is missing or in the future.");
    TRY(read_predecessor(context, &import));
    import.is_null = is_null == 1;
    *conditions = (struct write_conditions){.kind = CONDITION_IMPORT, .import = import};
    return S3_OK;
}

enum s3_error imported_report_origin(struct context *context, const struct object *object)
{
    if (!imported_is_requested(context))
        return S3_OK;
    TRY(admit(context));
    struct slice origin = attributes_find(object->attributes, ORIGIN);
    if (origin.bytes > 0 && object->is_marker)
        s3_failure_add(&context->failure, "ImportOrigin", origin);
    else if (origin.bytes > 0)
        exchange_header(context->exchange, ORIGIN, origin);
    return S3_OK;
}

enum s3_error imported_check_upload(struct context *context, const struct upload *upload)
{
    if (!imported_is_requested(context))
        return S3_OK;
    TRY(admit(context));
    if (attributes_find(upload->attributes, ORIGIN).bytes == 0)
        return S3_FAIL(S3_PRECONDITION_FAILED, "the upload was not begun by an import");
    return S3_OK;
}
