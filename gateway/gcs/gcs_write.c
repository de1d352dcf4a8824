/* See gcs_write.h. */
#include "gcs_write.h"

#include "gcs_metadata.h"
#include "gcs_resource.h"
#include "object_put.h"

#define TEXT_MEMBERS "name bucket storageClass md5Hash crc32c"
#define UNSUPPORTED_MEMBERS                                                                        \
    "acl contexts customerEncryption eventBasedHold kmsKeyName retention temporaryHold"

void gcs_write_deinit(struct gcs_write *write)
{
    bytes_deinit(&write->attributes);
}

enum s3_error gcs_resource_check(struct gcs_call *call, json_t *resource, struct slice bucket,
                                 struct slice key)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(resource, name, value)
    {
        struct slice word = slice_of_text(name);
        if (!gcs_is_empty(value) && gcs_list_has(UNSUPPORTED_MEMBERS, word))
            return gcs_refuse(call, "field", word);
        if (gcs_is_empty(value) || !gcs_names(TEXT_MEMBERS, word))
            continue;
        if (!json_is_string(value))
            return GCS_INVALID(call, "The value of %s must be a string.", name);
        if ((strcmp(name, "name") == 0 && !slice_equal(gcs_member(resource, name), key)) ||
            (strcmp(name, "bucket") == 0 && !slice_equal(gcs_member(resource, name), bucket)))
            return GCS_INVALID(call, "The %s in the body differs from that in the URL.", name);
    }
    return S3_OK;
}

enum s3_error gcs_write_read(struct gcs_write *write, json_t *resource)
{
    struct gcs_call *call = write->call;
    if (write->key.bytes == 0)
        return GCS_INVALID(call, "The object needs a name.");
    TRY(gcs_preconditions_read(call, "if", &write->preconditions));
    TRY(gcs_resource_check(call, resource, write->bucket, write->key));
    TRY(gcs_hashes_add(call, &write->hashes, true, gcs_member(resource, "md5Hash")));
    TRY(gcs_hashes_add(call, &write->hashes, false, gcs_member(resource, "crc32c")));
    if (gcs_member(resource, "storageClass").bytes > 0)
        write->storage_class = gcs_member(resource, "storageClass");
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(resource, name, value)
    {
        write->has_metadata |= gcs_metadata_is_editable(name) && !json_is_null(value);
    }
    return gcs_metadata_encode(call, resource, slice_of(NULL, 0), &write->attributes);
}

struct inner_request gcs_write_request(struct gcs_write *write, enum s3_operation operation)
{
    static const struct s3_pair uploads = {.name = {(const uint8_t *)"uploads", 7},
                                           .value = {(const uint8_t *)"", 0}};
    bool is_put = operation == S3_OP_PUT_OBJECT;
    write->headers[GCS_ENCRYPTION_HEADERS] =
        (struct s3_header){SLICE_LITERAL("x-amz-storage-class"), write->storage_class};
    gcs_hashes_to_inner(&write->hashes, write->headers + GCS_ENCRYPTION_HEADERS + 1);
    return (struct inner_request){
        .method = is_put ? "PUT" : "POST",
        .operation = operation,
        .bucket = write->bucket,
        .key = write->key,
        .query = &uploads,
        .query_count = !is_put,
        .headers = write->headers,
        .header_count = GCS_ENCRYPTION_HEADERS + (is_put ? 3 : 1),
        .conditions = gcs_conditions_of(&write->preconditions),
    };
}

enum s3_error gcs_write_draft(struct io *io, const struct gcs_write *write,
                              struct object_draft *draft)
{
    TRY(object_draft_read(io, write->call->context, draft));
    bytes_clear(&draft->attributes);
    bytes_append(&draft->attributes, bytes_slice(&write->attributes));
    draft->allows_any_size = true;
    draft->checksum = CHECKSUM_CRC32C;
    draft->checksum_type = CHECKSUM_FULL_OBJECT;
    return S3_OK;
}

static enum s3_error put(struct io *io, struct context *context, void *argument)
{
    const struct gcs_write *write = argument;
    AUTO_VALUE(object_draft) draft = {0};
    struct object_stored stored;
    TRY(gcs_preconditions_pin(io, context, &write->preconditions, false));
    TRY(gcs_write_draft(io, write, &draft));
    TRY(gcs_written(object_put(io, context, &draft, NULL, &stored)));
    return gcs_resource_of_write(io, write->call, &stored, bytes_slice(&draft.attributes),
                                 draft.storage_class, &draft.encryption);
}

enum s3_error gcs_write_put(struct io *io, struct gcs_write *write, struct body_source body)
{
    struct inner_request request = gcs_write_request(write, S3_OP_PUT_OBJECT);
    request.body = body;
    return inner_request_run(io, write->call->context, &request, put, write);
}
