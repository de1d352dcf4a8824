/* See copy_across.h. */
#include "copy_across.h"

#include "context_events.h"
#include "object_read.h"
#include "object_writer.h"
#include "quota_check.h"

struct across {
    struct context *context;
    struct meta_client *meta;
    const struct object_copy *order;
    const struct encryption *source, *target;
    bool is_stale;
};

/* For calls that concern the source. */
static enum s3_error check_source(struct across *across, enum err err)
{
    across->is_stale = err == ERR_NOT_FOUND || err == ERR_STALE;
    return s3_error_from(across->is_stale ? ERR_STALE : err, "copy source");
}

static enum s3_error find_source(struct io *io, struct across *across, struct object **out_object)
{
    const struct object_copy *order = across->order;
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = order->source_stamp};
    return check_source(across, meta_version_find(io, across->meta, order->source_bucket_id,
                                                  order->source_key, &ref, true, out_object));
}

static enum s3_error append_piece(struct io *io, void *writer, struct buf *buf, size_t offset,
                                  size_t bytes)
{
    return object_writer_append(io, writer, buf, offset, bytes);
}

/* The source is looked up under the guard, so that its blocks are protected. */
static enum s3_error pump(struct io *io, struct across *across, struct range range,
                          struct read_guard *guard, struct object_writer *writer)
{
    AUTO(object) object = NULL;
    AUTO(object_reader) reader = NULL;
    TRY(find_source(io, across, &object));
    TRY(check_source(across, object_reader_open(io, across->context, object, across->source, range,
                                                guard, &reader)));
    return object_reader_run(io, reader, append_piece, writer);
}

/* Write a range of the source as the object, or as a part. Fills what object_writer_finish
 * fills. */
static enum s3_error write_range(struct io *io, struct across *across, struct range range,
                                 uint64_t upload_id, uint32_t part_number, struct object_put *put,
                                 struct object_writer **out_writer)
{
    struct context *context = across->context;
    const struct object_copy *order = across->order;
    AUTO(object_writer) writer = NULL;
    struct read_guard guard;
    TRY(object_writer_new(io, context, order->key, upload_id, part_number, order->storage_class,
                          across->target, range.bytes, &writer));
    read_guard_begin(io, context->gateway->options.storage, &guard);
    enum s3_error error = pump(io, across, range, &guard, writer);
    read_guard_end(io, context->gateway->options.storage, &guard);
    TRY(error);
    TRY(object_writer_finish(io, writer, put));
    *out_writer = TAKE(writer);
    return S3_OK;
}

static enum s3_error copy_whole(struct io *io, struct across *across, const struct object *object,
                                struct object_written *out_written)
{
    struct context *context = across->context;
    const struct object_copy *order = across->order;
    struct object_checksum plain =
        encryption_convert_checksum(across->source, &order->etag, &order->checksum);
    struct object_put put = {
        .conditions = order->conditions,
        .etag = order->etag,
        .checksum = encryption_convert_checksum(across->target, &order->etag, &plain),
        .attributes = order->attributes,
        .tags = order->replace_tags ? order->tags : object->tags,
        .protection = order->protection,
    };
    AUTO(object_writer) writer = NULL;
    TRY(write_range(io, across, (struct range){.bytes = object->bytes}, 0, 0, &put, &writer));
    enum err err = object_writer_commit(io, writer, &put, out_written);
    return context_written(context, &order->conditions, err, "object copy");
}

/* --- objects with several parts; their checksums are never masked here --- */

/* Sets the id of `part` to that of its copy. */
static enum s3_error copy_part(struct io *io, struct across *across, uint64_t upload_id,
                               uint64_t offset, struct part *part)
{
    struct object_put put = {.etag = part->etag, .checksum = part->checksum};
    struct object_written written;
    AUTO(object_writer) writer = NULL;
    TRY(write_range(io, across, (struct range){.offset = offset, .bytes = part->bytes}, upload_id,
                    part->number, &put, &writer));
    enum err err = object_writer_commit(io, writer, &put, &written);
    if (err == ERR_NOT_FOUND)
        return S3_FAIL(S3_SLOW_DOWN, "the upload of a copy was aborted");
    TRY(s3_error_from(err, "part put"));
    part->id = written.stamp;
    return S3_OK;
}

static enum s3_error fill_upload(struct io *io, struct across *across, uint64_t upload_id,
                                 struct part_page *page, struct object_written *out_written)
{
    const struct object_copy *order = across->order;
    uint64_t offset = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        TRY(copy_part(io, across, upload_id, offset, &page->parts[i]));
        offset += page->parts[i].bytes;
    }
    struct upload_complete complete = {.bucket_id = order->bucket_id,
                                       .key = order->key,
                                       .upload_id = upload_id,
                                       .conditions = order->conditions,
                                       .parts = page->parts,
                                       .part_count = page->count,
                                       .etag = order->etag,
                                       .checksum = order->checksum};
    enum err err =
        meta_upload_complete(io, context_event_client(across->context), &complete, out_written);
    return context_written(across->context, &order->conditions, err, "object copy");
}

static enum s3_error copy_parts(struct io *io, struct across *across, const struct object *object,
                                struct object_written *out_written)
{
    const struct object_copy *order = across->order;
    AUTO(part_page) page = NULL;
    TRY(check_source(across,
                     meta_object_parts(io, across->meta, object, 0, META_PARTS_MAX, &page)));
    if (page->count != order->etag.part_count)
        return S3_FAIL(S3_INTERNAL_ERROR, "the copy source's part count does not match its ETag");
    struct upload_create create = {.bucket_id = order->bucket_id,
                                   .key = order->key,
                                   .attributes = order->attributes,
                                   .tags = order->replace_tags ? order->tags : object->tags,
                                   .protection = order->protection,
                                   .storage_class = order->storage_class,
                                   .encryption = bytes_slice(&across->target->envelope)};
    uint64_t upload_id = 0;
    enum err err = meta_upload_create(io, across->meta, &create, &upload_id);
    TRY(context_written(across->context, &(struct write_conditions){0}, err, "upload create"));
    enum s3_error error = fill_upload(io, across, upload_id, page, out_written);
    if (error != S3_OK) /* if this fails too, the upload is listed like any that was abandoned */
        (void)meta_upload_abort(io, across->meta, order->bucket_id, order->key, upload_id);
    return error;
}

static enum s3_error copy_object(struct io *io, struct across *across, struct encryption *target,
                                 struct object_written *out_written)
{
    AUTO(object) object = NULL;
    TRY(find_source(io, across, &object));
    TRY(quota_check(io, across->context, across->order->key, 0, 0, object->bytes));
    TRY(encryption_create_key(io, across->context, target));
    return across->order->etag.part_count > 0 ? copy_parts(io, across, object, out_written)
                                              : copy_whole(io, across, object, out_written);
}

enum s3_error copy_across(struct io *io, struct context *context, const struct object_copy *order,
                          const struct encryption *source, struct encryption *target,
                          bool *out_stale, struct object_written *out_written)
{
    struct across across = {.context = context,
                            .meta = context->gateway->options.meta,
                            .order = order,
                            .source = source,
                            .target = target};
    enum s3_error error = copy_object(io, &across, target, out_written);
    *out_stale = across.is_stale;
    return error;
}
