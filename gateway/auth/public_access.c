/* See public_access.h. */
#include "public_access.h"

#include "access_records.h"
#include "caller.h"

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

void public_access_write(struct xml_writer *xml, uint8_t bits)
{
    xml_element_bool(xml, "BlockPublicAcls", (bits & PUBLIC_ACCESS_BLOCK_ACLS) != 0);
    xml_element_bool(xml, "IgnorePublicAcls", (bits & PUBLIC_ACCESS_IGNORE_ACLS) != 0);
    xml_element_bool(xml, "BlockPublicPolicy", (bits & PUBLIC_ACCESS_BLOCK_POLICY) != 0);
    xml_element_bool(xml, "RestrictPublicBuckets", (bits & PUBLIC_ACCESS_RESTRICT_BUCKETS) != 0);
}

enum s3_error public_access_blocks(struct io *io, struct context *context,
                                   const struct bucket *bucket, uint8_t *out_bits)
{
    return public_access_blocked(io, context, bucket, (struct former_bucket){0}, out_bits);
}

enum s3_error public_access_blocked(struct io *io, struct context *context,
                                    const struct bucket *bucket, struct former_bucket former,
                                    uint8_t *out_bits)
{
    AUTO_VALUE(bytes) present = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    const struct slice *value = former_bucket_setting(former, BUCKET_CONFIG_PUBLIC_ACCESS);
    enum err err =
        value != NULL || bucket->id == 0
            ? OK
            : context_bucket_config(io, context, bucket->id, BUCKET_CONFIG_PUBLIC_ACCESS, &present);
    TRY(s3_error_from(err == ERR_NOT_FOUND ? OK : err, "public access block"));
    struct account_id id =
        bucket->id != 0 ? account_of_owner(bucket->owner) : *caller_account(context);
    const struct account_record *account = NULL;
    TRY(account_record_find(io, context, &id, &account));
    *out_bits = public_access_decode(value != NULL ? *value : bytes_slice(&present)) |
                account->public_access;
    return S3_OK;
}
