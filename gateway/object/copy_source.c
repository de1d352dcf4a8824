/* See copy_source.h. */
#include "copy_source.h"

#include "authorize.h"
#include "context_events.h"
#include "minio_names.h"
#include "s3/condition.h"
#include "version_id.h"
#include "visibility.h"

void copy_source_deinit(struct copy_source *source)
{
    bytes_deinit(&source->arena);
    bytes_deinit(&source->spelling);
}

enum s3_error copy_source_open(struct io *io, struct context *context, struct copy_source *source)
{
    struct slice header = s3_request_header(context->request, "x-amz-copy-source");
    assert(source->arena.bytes == 0);
    source->arena.max = header.bytes + 1;
    TRY(s3_copy_source_parse(header, &source->arena, &context->failure, &source->name));
    if (context_trail(context) != NULL)
        request_trail_set_source(context->trail, source->name.bucket, source->name.key);
    TRY(version_id_parse(context, source->name.version_id, &source->version));
    TRY(authorize_bucket_lookup(
        context, context_find_source(io, context, source->name.bucket, &source->bucket)));
    if (!context_expects_owner(context, "x-amz-source-expected-bucket-owner", &source->bucket))
        return S3_FAIL(S3_ACCESS_DENIED, "source bucket owner does not match the expected owner");
    struct named_object named = {
        .key = source->name.key, .version_id = source->name.version_id, .version = source->version};
    TRY(minio_names_resolve(io, context, &source->bucket, &named, &source->spelling));
    source->name.key = named.key;
    source->version = named.version;
    struct request_details details = {
        .key = named.key, .version = &source->version, .version_id = named.version_id};
    TRY(authorize_source(io, context, &source->bucket, &details));
    if (source->bucket.group != context->bucket.group)
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                           "Copies between buckets of different groups are not implemented.");
    return S3_OK;
}

static enum s3_error check_conditions(struct context *context, const struct object *object)
{
    const struct s3_request *request = context->request;
    struct etag etag = etag_of_object(&object->etag);
    struct read_conditions conditions = {
        .if_match = s3_request_header(request, "x-amz-copy-source-if-match"),
        .if_none_match = s3_request_header(request, "x-amz-copy-source-if-none-match"),
        .if_modified_since = s3_request_header(request, "x-amz-copy-source-if-modified-since"),
        .if_unmodified_since = s3_request_header(request, "x-amz-copy-source-if-unmodified-since"),
    };
    struct condition_target target = {
        .exists = true,
        .etag = etag_slice(&etag),
        .modified_ms = object->modified_ms,
        .size = object->bytes,
    };
    return copy_conditions_check(&conditions, &target, &context->failure);
}

enum s3_error copy_source_find(struct io *io, struct context *context,
                               const struct copy_source *source, struct encryption *encryption,
                               struct object **out_object)
{
    AUTO(object) object = NULL;
    bool by_id = source->version.choice != VERSION_LATEST;
    enum err err = version_id_find(io, context->gateway->options.meta, NULL, &source->bucket,
                                   source->name.key, source->version, true, &object);
    if (err == OK && object->is_marker && by_id)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "The source of a copy request may not specifically refer to a delete "
                           "marker by version id.");
    if (err == ERR_NOT_FOUND || (err == OK && object->is_marker)) {
        TRY(visibility_of_missing_key(io, context, &source->bucket, source->name.key));
        s3_failure_add(&context->failure, "Key", source->name.key);
        return S3_FAIL(by_id ? S3_NO_SUCH_VERSION : S3_NO_SUCH_KEY, "copy source");
    }
    TRY(s3_error_from(err, "copy source lookup"));
    struct request_details found = {.key = source->name.key,
                                    .version = &source->version,
                                    .version_id = source->name.version_id,
                                    .object = object};
    if (context->authorized_by_tags) /* the key can have been overwritten since */
        TRY(authorize_source(io, context, &source->bucket, &found));
    TRY(encryption_open_source(io, context, &source->bucket, source->name.key, object, encryption));
    TRY(check_conditions(context, object));
    context_note_read(context, source->name.bucket, object);
    *out_object = TAKE(object);
    return S3_OK;
}
