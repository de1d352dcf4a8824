/* objects.copy, objects.rewrite, which always finishes in one call, and objects.move. */
#include "gcs_crc.h"
#include "gcs_operations.h"
#include "gcs_resource.h"
#include "gcs_write.h"
#include "meta/unchanged.h"
#include "object_copy.h"
#include "object_rename.h"
#include "s3/name.h"
#include "version_id.h"

struct copying {
    const struct gcs_write *write;
    struct gcs_read source;
    struct gcs_preconditions source_preconditions;
    struct write_conditions source_conditions;
    bool *has_raced;
};

static enum s3_error copy(struct io *io, struct context *context, void *argument)
{
    struct copying *copying = argument;
    const struct gcs_write *write = copying->write;
    TRY(gcs_preconditions_pin(io, context, &write->preconditions, true));
    AUTO_VALUE(object_draft)
    draft = {.source_conditions = copying->source_conditions,
             .attributes.max = META_ATTRIBUTES_BYTES_MAX,
             .allows_any_size = true,
             .allows_unchanged_copy = true};
    if (write->has_metadata)
        bytes_append(&draft.attributes, bytes_slice(&write->attributes));
    AUTO(object) source = NULL;
    struct object_stored stored;
    enum s3_error error = object_copy(io, context, &draft, &source, &stored);
    *copying->has_raced = error == S3_PRECONDITION_FAILED || error == S3_NO_SUCH_KEY;
    TRY(error);
    return gcs_resource_of_write(io, write->call, &stored,
                                 write->has_metadata ? bytes_slice(&write->attributes)
                                                     : source->attributes,
                                 draft.storage_class, &draft.encryption);
}

static enum s3_error check_source_headers(struct gcs_call *call, const struct object *source)
{
    struct etag etag = etag_of_object(&source->etag);
    struct read_conditions conditions = {
        .if_match = gcs_header(call, "x-goog-copy-source-if-match"),
        .if_none_match = gcs_header(call, "x-goog-copy-source-if-none-match"),
        .if_modified_since = gcs_header(call, "x-goog-copy-source-if-modified-since"),
        .if_unmodified_since = gcs_header(call, "x-goog-copy-source-if-unmodified-since"),
    };
    struct condition_target target = {true, etag_slice(&etag), source->modified_ms, source->bytes};
    return copy_conditions_check(&conditions, &target, &call->context->failure);
}

static enum s3_error attempt(struct io *io, void *argument, bool *out_has_raced)
{
    struct copying *copying = argument;
    copying->has_raced = out_has_raced;
    const struct gcs_write *write = copying->write;
    struct context *context = write->call->context;
    AUTO(object) source = NULL;
    TRY(gcs_read_object(io, context, &copying->source, &source));
    TRY(gcs_preconditions_check(&copying->source_preconditions, source));
    TRY(check_source_headers(write->call, source));
    copying->source_conditions = unchanged_condition(source);
    AUTO_VALUE(bytes) name = {.max = 4 * (size_t)S3_KEY_BYTES_MAX};
    bytes_append_format(&name, "%s/", context->bucket.name);
    s3_uri_encode(&name, source->key, true);
    if (gcs_read_is_noncurrent(context))
        bytes_append_format(&name, "?versionId=%s", version_id_of(true, source->stamp).text);
    AUTO_VALUE(gcs_encryption) encryption = {0};
    TRY(gcs_encryption_add_source(&encryption, source,
                                  slice_equal(write->bucket, copying->source.bucket) &&
                                      slice_equal(write->key, source->key)));
    struct s3_header headers[] = {
        [GCS_ENCRYPTION_HEADERS] = {SLICE_LITERAL("x-amz-copy-source"), bytes_slice(&name)},
        {SLICE_LITERAL("x-amz-metadata-directive"),
         slice_of_text(write->has_metadata ? "REPLACE" : NULL)},
        {SLICE_LITERAL("x-amz-storage-class"), write->storage_class},
    };
    TRY(gcs_encryption_headers(io, context, &encryption, write->bucket, headers));
    struct inner_request request = {
        .method = "PUT",
        .operation = S3_OP_COPY_OBJECT,
        .bucket = write->bucket,
        .key = write->key,
        .headers = headers,
        .header_count = sizeof headers / sizeof headers[0],
        .conditions = gcs_conditions_of(&write->preconditions),
    };
    return inner_request_run(io, context, &request, copy, copying);
}

enum s3_error gcs_write_copy(struct io *io, const struct gcs_write *write, struct gcs_read source)
{
    struct copying copying = {.write = write, .source = source};
    TRY(gcs_preconditions_read(write->call, "ifSource", &copying.source_preconditions));
    return gcs_repeat(io, attempt, &copying);
}

enum s3_error gcs_object_copy(struct io *io, struct gcs_call *call)
{
    struct gcs_number generation;
    TRY(gcs_parameter_number(call, "sourceGeneration", &generation));
    AUTO_VALUE(gcs_write)
    write = {.call = call, .bucket = call->destination_bucket, .key = call->destination_key};
    TRY(gcs_read_json(io, call, call->body));
    /* Clients send back the resource of the source. Only the URL names the copy. */
    (void)json_object_del(call->request, "name"); /* it can be absent */
    (void)json_object_del(call->request, "bucket");
    TRY(gcs_write_read(&write, call->request));
    return gcs_write_copy(
        io, &write, (struct gcs_read){call->bucket, call->key, .generation = generation.value});
}

enum s3_error gcs_object_rewrite(struct io *io, struct gcs_call *call)
{
    TRY(gcs_object_copy(io, call));
    json_t *size = json_object_get(call->response, "size");
    call->response = json_pack("{s:s, s:O, s:O, s:b, s:o}", "kind", "storage#rewriteResponse",
                               "totalBytesRewritten", size, "objectSize", size, "done", true,
                               "resource", call->response);
    return S3_OK;
}

/* --- move --- */

struct moving {
    struct gcs_call *call;
    struct object_renaming renaming;
};

static enum s3_error move(struct io *io, struct context *context, void *argument)
{
    const struct moving *moving = argument;
    struct gcs_call *call = moving->call;
    struct object_written written;
    TRY(object_rename(io, context, &moving->renaming, &written));
    AUTO(object) object = NULL;
    if (meta_version_find(
            io, context->gateway->options.meta, context->bucket.id, call->destination_key,
            &(struct version_ref){VERSION_STAMPED, written.stamp}, false, &object) == OK) {
        struct gcs_hashes hashes = gcs_hashes_of_stored(object);
        gcs_crc_supply(io, call, object, GCS_CRC_REQUESTED, &hashes);
        return gcs_resource_new(io, call, object, &hashes, &call->response);
    }
    /* It has been moved all the same, and was probably replaced at once. */
    call->response = json_pack("{s:s, s:s, s:o, s:o}", "kind", "storage#object", "bucket",
                               context->bucket.name, "name", gcs_string(call->destination_key),
                               "generation", gcs_decimal(written.stamp));
    return S3_OK;
}

enum s3_error gcs_object_move(struct io *io, struct gcs_call *call)
{
    struct gcs_preconditions preconditions;
    struct gcs_preconditions of_source;
    TRY(gcs_preconditions_read(call, "if", &preconditions));
    TRY(gcs_preconditions_read(call, "ifSource", &of_source));
    TRY(s3_key_check(call->key));
    struct moving moving = {
        .call = call,
        .renaming = {.source_key = call->key,
                     .source_version = gcs_conditions_of(&of_source),
                     .conditions = gcs_conditions_of(&preconditions),
                     .client_token = gcs_header(call, "x-goog-gcs-idempotency-token")},
    };
    struct inner_request request = {
        .method = "PUT",
        .operation = S3_OP_RENAME_OBJECT,
        .bucket = call->bucket,
        .key = call->destination_key,
        .query = &(struct s3_pair){SLICE_LITERAL("renameObject"), .value = SLICE_LITERAL("")},
        .query_count = 1,
        .conditions = moving.renaming.conditions,
    };
    return inner_request_run(io, call->context, &request, move, &moving);
}
