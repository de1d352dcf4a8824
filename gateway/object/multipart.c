/* See multipart.h. */
#include "multipart.h"

#include "base/compare.h"
#include "base/text.h"
#include "gateway/expiry.h"
#include "imported.h"
#include "meta/expire.h"
#include "quota_check.h"
#include "s3/condition.h"
#include "upload_text.h"

#include <inttypes.h>

enum { RENEWALS_PER_LIMIT = 4 };

enum s3_error multipart_create(struct io *io, struct context *context, struct object_draft *draft,
                               uint64_t *out_upload_id)
{
    if (draft->upload_conditions.kind != CONDITION_NONE)
        TRY(context_require_feature(io, context, FEATURE_UPLOAD_CONDITIONS,
                                    "create a multipart upload with If-Match or If-None-Match"));
    /* An object that the object quota has no room for would be refused only at completion. */
    TRY(quota_check(io, context, s3_request_key(context->request), 0, 0, 0));
    TRY(encryption_create_key(io, context, &draft->encryption));
    struct upload_create create = {
        .bucket_id = context->bucket.id,
        .key = s3_request_key(context->request),
        .attributes = bytes_slice(&draft->attributes),
        .tags = bytes_slice(&draft->tags),
        .checksum_algorithm = (uint8_t)draft->checksum,
        .checksum_type = (uint8_t)draft->checksum_type,
        .protection = draft->protection,
        .storage_class = draft->storage_class,
        .encryption = bytes_slice(&draft->encryption.envelope),
        .conditions = draft->upload_conditions,
    };
    enum err err = meta_upload_create(io, context->gateway->options.meta, &create, out_upload_id);
    return context_written(context, &create.conditions, err, "upload create");
}

enum s3_error multipart_missing(struct context *context)
{
    struct slice text = s3_request_query(context->request, "uploadId");
    s3_failure_add(&context->failure, "UploadId", text);
    return S3_FAIL(S3_NO_SUCH_UPLOAD, "upload=%.*s", SLICE_PRINT(text));
}

enum s3_error multipart_id(struct context *context, uint64_t *out_upload_id)
{
    if (!upload_text_parse(s3_request_query(context->request, "uploadId"), out_upload_id))
        return multipart_missing(context);
    return S3_OK;
}

enum s3_error multipart_find(struct io *io, struct context *context, struct upload **out_upload)
{
    uint64_t id;
    TRY(multipart_id(context, &id));
    enum err err = meta_upload_find(io, context->gateway->options.meta, context->bucket.id,
                                    s3_request_key(context->request), id, out_upload);
    if (err == ERR_NOT_FOUND)
        return multipart_missing(context);
    return s3_error_from(err, "upload lookup");
}

enum s3_error multipart_check_part_conditions(struct context *context, const struct upload *upload)
{
    struct write_conditions sent;
    TRY(context_write_conditions(context, &sent));
    if (sent.kind == CONDITION_NONE || (sent.kind == upload->conditions.kind &&
                                        object_etag_equal(&sent.etag, &upload->conditions.etag)))
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                       "cannot apply If-Match or If-None-Match to a part; send it with "
                       "CreateMultipartUpload or CompleteMultipartUpload");
}

enum s3_error multipart_keep_active(struct io *io, struct context *context, uint64_t upload_id,
                                    uint64_t created_ms, struct intent_keeper **out_keeper)
{
    const struct gateway_options *options = &context->gateway->options;
    struct slice key = s3_request_key(context->request);
    /* Also if this host aborts no upload, because another one may. */
    uint64_t limit_ms = options->idle_upload_ms != 0 ? options->idle_upload_ms : options->day_ms;
    uint64_t interval_ms = MIN(limit_ms, EXPIRY_DAY_MS) / RENEWALS_PER_LIMIT;
    /* A younger upload lasts until the first renewal, so most parts cost no entry. */
    if (created_ms + interval_ms <= io_wall_ms(io)) {
        enum err err = meta_upload_renew(io, options->meta, context->bucket.id, key, upload_id, 0);
        if (err == ERR_NOT_FOUND)
            return multipart_missing(context);
        TRY(s3_error_from(err, "upload renewal"));
    }
    return s3_error_from(intent_keeper_start_upload(io, &context->fibers, options->meta,
                                                    context->bucket.id, key, upload_id, interval_ms,
                                                    out_keeper),
                         "upload renewal");
}

enum s3_error multipart_part_number(struct context *context, uint32_t *out_number)
{
    uint64_t number;
    struct slice text = s3_request_query(context->request, "partNumber");
    if (text_parse_u64(text, META_PARTS_MAX, &number) != OK || number == 0)
        return s3_fail_argument(&context->failure, "partNumber", text,
                                "Part number must be an integer between 1 and 10000, inclusive.");
    *out_number = (uint32_t)number;
    return S3_OK;
}

enum s3_error multipart_abort(struct io *io, struct context *context)
{
    struct slice initiated = s3_request_header(context->request, "x-amz-if-match-initiated-time");
    if (imported_is_requested(context) || initiated.data != NULL) {
        AUTO(upload) upload = NULL;
        TRY(multipart_find(io, context, &upload));
        TRY(imported_check_upload(context, upload));
        TRY(abort_condition_check(initiated, upload->created_ms, &context->failure));
    }
    uint64_t id;
    TRY(multipart_id(context, &id));
    enum err err = meta_upload_abort(io, context->gateway->options.meta, context->bucket.id,
                                     s3_request_key(context->request), id);
    if (err == ERR_NOT_FOUND)
        return multipart_missing(context);
    return s3_error_from(err, "upload abort");
}

struct algorithm_text multipart_algorithm_text(enum checksum_algorithm algorithm)
{
    struct algorithm_text lower = {0};
    const char *name = checksum_name(algorithm);
    for (size_t i = 0; name[i] != '\0' && i + 1 < sizeof lower.text; i++)
        lower.text[i] = (char)(name[i] >= 'A' && name[i] <= 'Z' ? name[i] - 'A' + 'a' : name[i]);
    return lower;
}
