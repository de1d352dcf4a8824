/* GetBucketWebsite. */
#include "bucket_config.h"
#include "operations.h"
#include "s3/website.h"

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
