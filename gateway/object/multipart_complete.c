/* See multipart_complete.h. */
#include "multipart_complete.h"

#include "completion.h"
#include "context_events.h"
#include "imported.h"
#include "meta/prefix_crc.h"
#include "multipart.h"

void multipart_result_deinit(struct multipart_result *result)
{
    encryption_deinit(&result->encryption);
    upload_free(result->upload);
    object_free(result->object);
}

/* The upload is gone. When it made the object that is there, of these parts, the client did not
 * hear the answer and asks again: it gets the same one. */
static enum s3_error find_completed(struct io *io, struct context *context, uint64_t upload_id,
                                    const struct body_complete_multipart *list,
                                    struct multipart_result *result)
{
    enum err err = meta_object_find(io, context->gateway->options.meta, context->bucket.id,
                                    s3_request_key(context->request), false, &result->object);
    if (err == ERR_NOT_FOUND)
        return multipart_missing(context);
    TRY(s3_error_from(err, "object lookup"));
    const struct object *object = result->object;
    struct object_etag etag;
    if (object->upload_id != upload_id || !completion_etag(context, list, &etag) ||
        !object_etag_equal(&etag, &object->etag))
        return multipart_missing(context);
    struct upload completed = {.encryption = object->encryption};
    TRY(encryption_open_upload(io, context, &completed, ENCRYPTION_NEED_CHECKSUMS,
                               &result->encryption));
    result->stored = (struct object_stored){
        .written = {.stamp = object->stamp,
                    .modified_ms = object->modified_ms,
                    .versioning = object->has_id ? VERSIONING_ENABLED : VERSIONING_NEVER},
        .bytes = object->bytes,
        .etag = object->etag,
        .checksum =
            encryption_convert_checksum(&result->encryption, &object->etag, &object->checksum),
        .tags = object->tags,
    };
    return S3_OK;
}

/* A missing key is an error for a condition, a missing upload for everybody. */
static enum s3_error not_found(struct io *io, struct context *context,
                               const struct write_conditions *conditions)
{
    AUTO(upload) upload = NULL;
    TRY(multipart_find(io, context, &upload));
    return context_written(context, conditions, ERR_NOT_FOUND, "upload complete");
}

enum s3_error multipart_commit(struct io *io, struct context *context, const struct upload *upload,
                               const struct encryption *encryption,
                               const struct completion *completion,
                               struct object_stored *out_stored)
{
    struct object_checksum checksum = checksum_to_object(&completion->checksum);
    for (uint64_t i = 0, offset = 0; i < completion->part_count; i++) {
        prefix_crc_add_part(&checksum.crc32c, offset, completion->parts[i].checksum.crc32c);
        offset += completion->parts[i].bytes;
    }
    struct upload_complete complete = {
        .bucket_id = context->bucket.id,
        .key = upload->key,
        .upload_id = upload->id,
        .parts = completion->parts,
        .part_count = completion->part_count,
        .etag = completion->etag,
        .checksum = encryption_convert_checksum(encryption, &completion->etag, &checksum),
    };
    TRY(context_write_conditions(context, &complete.conditions));
    TRY(imported_conditions(io, context, &complete.conditions));
    struct object_written written;
    enum err err = meta_upload_complete(io, context_event_client(context), &complete, &written);
    const struct write_conditions *reported =
        complete.conditions.kind != CONDITION_NONE ? &complete.conditions : &upload->conditions;
    if (err == ERR_NOT_FOUND)
        return not_found(io, context, reported);
    if (err == ERR_INVALID)
        return S3_FAIL(S3_INVALID_PART, "a part was replaced concurrently");
    TRY(context_written(context, reported, err, "upload complete"));
    context_note_write(context, complete.key, &written);
    *out_stored = (struct object_stored){
        .written = written,
        .bytes = completion->bytes,
        .etag = completion->etag,
        .checksum = checksum,
        .tags = upload->tags,
    };
    return S3_OK;
}

enum s3_error multipart_complete(struct io *io, struct context *context,
                                 const struct body_complete_multipart *list,
                                 struct multipart_result *result)
{
    struct meta_client *meta = context->gateway->options.meta;
    struct slice key = s3_request_key(context->request);
    uint64_t id;
    TRY(multipart_id(context, &id));
    enum err err = meta_upload_find(io, meta, context->bucket.id, key, id, &result->upload);
    if (err == ERR_NOT_FOUND)
        return find_completed(io, context, id, list, result);
    TRY(s3_error_from(err, "upload lookup"));
    const struct upload *upload = result->upload;
    struct encryption *encryption = &result->encryption;
    TRY(encryption_open_upload(io, context, upload, ENCRYPTION_NEED_CHECKSUMS, encryption));

    AUTO(part_page) parts = NULL;
    err = meta_part_list(io, meta, context->bucket.id, key, id, 0, META_PARTS_MAX, &parts);
    if (err == ERR_NOT_FOUND) { /* completed or aborted since the lookup */
        encryption_deinit(encryption);
        *encryption = (struct encryption){0};
        return find_completed(io, context, id, list, result);
    }
    TRY(s3_error_from(err, "part list"));
    encryption_unmask_parts(encryption, parts);
    bool has_checksums = encryption->has_key || !encryption_hides_digests(encryption);
    AUTO_VALUE(completion) completion = {0};
    TRY(completion_build(context, upload, list, parts, has_checksums, &completion));
    TRY(completion_check(context, upload, list, &completion));
    return multipart_commit(io, context, upload, encryption, &completion, &result->stored);
}
