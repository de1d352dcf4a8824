/* See ownership.h. */
#include "ownership.h"

static const char *const names[] = {
    [OWNERSHIP_ENFORCED] = "BucketOwnerEnforced",
    [OWNERSHIP_UNSET] = NULL,
    [OWNERSHIP_PREFERRED] = "BucketOwnerPreferred",
    [OWNERSHIP_WRITER] = "ObjectWriter",
};

const char *ownership_name(enum ownership ownership)
{
    return names[ownership];
}

bool ownership_parse(struct slice name, enum ownership *out_ownership)
{
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (names[i] != NULL && slice_equal_text(name, names[i])) {
            *out_ownership = (enum ownership)i;
            return true;
        }
    return false;
}

enum s3_error ownership_find(struct io *io, struct context *context, uint64_t bucket_id,
                             enum ownership *out_ownership)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    *out_ownership = OWNERSHIP_ENFORCED;
    enum err err = context_bucket_config(io, context, bucket_id, BUCKET_CONFIG_OWNERSHIP, &value);
    if (err == ERR_NOT_FOUND)
        return S3_OK;
    TRY(s3_error_from(err, "bucket ownership"));
    if (value.bytes != 1 || value.data[0] > OWNERSHIP_WRITER)
        return S3_FAIL(S3_INTERNAL_ERROR, "invalid stored ownership setting bucket=%s",
                       context->bucket.name);
    *out_ownership = (enum ownership)value.data[0];
    return S3_OK;
}
