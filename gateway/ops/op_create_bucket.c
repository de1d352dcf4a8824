/* CreateBucket. */
#include "bucket_request.h"
#include "operations.h"
#include "tag_set.h"
#include "xml_body.h"

enum s3_error op_create_bucket(struct io *io, struct context *context)
{
    AUTO(body_parser) parser = NULL;
    AUTO_VALUE(bytes) tags = {.max = TAGS_BYTES_MAX};
    struct bucket_options options = {0};
    if (xml_body_present(context)) {
        const struct body *body;
        TRY(xml_body_read(io, context, BODY_CREATE_BUCKET, &parser, &body));
        const struct body_tagging *tagging = &body->create_bucket.tagging;
        TRY(tags_check(tagging->tags, tagging->tag_count, TAG_BUCKET_COUNT_MAX, &context->failure));
        tags_encode(&tags, tagging->tags, tagging->tag_count);
        options.tags = bytes_slice(&tags);
        options.location = body->create_bucket.location_constraint;
    }
    TRY(bucket_request_create(io, context, &options));
    exchange_header_format(context->exchange, "Location", "/%s", context->bucket.name);
    exchange_header_format(context->exchange, "x-amz-bucket-arn", "arn:aws:s3:::%s",
                           context->bucket.name);
    return context_respond_empty(io, context, 200);
}
