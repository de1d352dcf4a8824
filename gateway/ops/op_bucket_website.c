/* PutBucketWebsite, GetBucketWebsite and DeleteBucketWebsite. */
#include "bucket_config.h"
#include "meta/features.h"
#include "operations.h"
#include "xml_body.h"

static enum s3_error find_feature_level(struct io *io, struct context *context, uint32_t *out_level)
{
    return s3_error_from(meta_feature_level(io, context->gateway->options.meta, out_level),
                         "feature level");
}

enum s3_error op_put_bucket_website(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(body_parser) parser = NULL;
    const struct body *body = NULL;
    TRY(xml_body_read(io, context, BODY_WEBSITE, &parser, &body));
    uint32_t level = 0;
    TRY(find_feature_level(io, context, &level));
    if (!level_has(level, FEATURE_WEBSITES))
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                           "Websites need format version 8; finish the upgrade first.");
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    website_encode(&stored, &body->website);
    if (stored.overflow)
        return S3_FAIL_SAY(&context->failure, S3_MAX_MESSAGE_LENGTH_EXCEEDED,
                           "The keys, prefixes and host names of the routing rules exceed 63 KiB.");
    TRY(bucket_config_put(io, context, BUCKET_CONFIG_WEBSITE, bytes_slice(&stored)));
    return context_respond_empty(io, context, 200);
}

enum s3_error op_get_bucket_website(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(bucket_config_get(io, context, BUCKET_CONFIG_WEBSITE, S3_NO_SUCH_WEBSITE_CONFIGURATION,
                          &stored));
    struct website_rule rules[WEBSITE_RULES_MAX];
    struct website website;
    TRY(s3_error_from(website_decode(bytes_slice(&stored), rules, &website),
                      "website configuration"));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    website_write(&website, &document);
    return context_respond_xml(io, context, 200, &document);
}

enum s3_error op_delete_bucket_website(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    uint32_t level = 0;
    TRY(find_feature_level(io, context, &level));
    /* Below that level none exists, and older hosts reject the command. */
    if (level_has(level, FEATURE_WEBSITES))
        TRY(bucket_config_put(io, context, BUCKET_CONFIG_WEBSITE, slice_of(NULL, 0)));
    return context_respond_empty(io, context, 204);
}
