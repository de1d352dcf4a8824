/* See public_access.h. */
#include "public_access.h"

void public_access_encode(const struct body_public_access_block *block,
                          uint8_t out[PUBLIC_ACCESS_BYTES])
{
    out[0] = 1;
    out[1] = (uint8_t)((block->block_acls ? PUBLIC_ACCESS_BLOCK_ACLS : 0) |
                       (block->ignore_acls ? PUBLIC_ACCESS_IGNORE_ACLS : 0) |
                       (block->block_policy ? PUBLIC_ACCESS_BLOCK_POLICY : 0) |
                       (block->restrict_buckets ? PUBLIC_ACCESS_RESTRICT_BUCKETS : 0));
}

uint8_t public_access_decode(struct slice value)
{
    if (value.bytes == 0)
        return 0;
    return value.bytes == PUBLIC_ACCESS_BYTES && value.data[0] == 1 ? value.data[1] : UINT8_MAX;
}

enum s3_error public_access_blocks(struct io *io, struct context *context, uint64_t bucket_id,
                                   uint8_t *out_bits)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    *out_bits = 0;
    enum err err =
        context_bucket_config(io, context, bucket_id, BUCKET_CONFIG_PUBLIC_ACCESS, &value);
    if (err == ERR_NOT_FOUND)
        return S3_OK;
    TRY(s3_error_from(err, "public access block"));
    *out_bits = public_access_decode(bytes_slice(&value));
    return S3_OK;
}

enum s3_error public_access_blocked(struct io *io, struct context *context, uint64_t bucket_id,
                                    struct former_bucket former, uint8_t *out_bits)
{
    const struct slice *value = former_bucket_setting(former, BUCKET_CONFIG_PUBLIC_ACCESS);
    if (value == NULL)
        return public_access_blocks(io, context, bucket_id, out_bits);
    *out_bits = public_access_decode(*value);
    return S3_OK;
}
