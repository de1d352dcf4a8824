/* See object_stream.h. */
#include "object_stream.h"

#include "base/array.h"
#include "base/mem.h"
#include "context_events.h"
#include "meta/prefix_crc.h"
#include "multipart.h"
#include "quota_check.h"

struct stream {
    struct context *context;
    const struct object_draft *draft;
    struct body_reader *reader;
    struct multipart_digest *digest;
    struct part *parts;
    struct upload_complete complete; /* of the parts so far */
    uint64_t bytes;
    struct prefix_crc crc;
};

static void stream_deinit(struct stream *stream)
{
    multipart_digest_free(stream->digest);
    mem_free(stream->parts);
}

static enum s3_error commit_part(struct io *io, struct stream *stream, struct object_writer *writer,
                                 struct object_put *put, const struct digest_values *values)
{
    struct checksum checksum = digest_checksum(values, stream->draft->checksum);
    struct object_written written;
    object_writer_digests(io, writer, values->md5, &checksum, put);
    TRY(multipart_commit_part(io, stream->context, writer, put, &written));
    uint32_t number = ++stream->complete.part_count;
    ARRAY_RESIZE(stream->parts, number);
    stream->parts[number - 1] = (struct part){.number = number, .id = written.stamp};
    prefix_crc_add_part(&stream->crc, stream->bytes, object_writer_crc(writer));
    stream->bytes += put->bytes;
    multipart_digest_add(stream->digest, put->etag.md5, &checksum, put->bytes);
    return S3_OK;
}

static enum s3_error receive_part(struct io *io, struct stream *stream)
{
    const struct upload_complete *complete = &stream->complete;
    uint32_t number = complete->part_count + 1;
    uint64_t bytes = body_reader_part_bytes(stream->reader);
    if (number > META_PARTS_MAX)
        return S3_FAIL(S3_ENTITY_TOO_LARGE, "a body needs more than %d parts", META_PARTS_MAX);
    TRY(quota_check(io, stream->context, complete->key, complete->upload_id, number, bytes));
    AUTO(object_writer) writer = NULL;
    TRY(object_writer_new(io, stream->context, complete->key, complete->upload_id, number,
                          stream->draft->storage_class, &stream->draft->encryption, bytes,
                          &writer));
    struct object_put put = {0};
    struct digest_values values;
    TRY(object_writer_receive(io, writer, stream->reader, &put, &values));
    return commit_part(io, stream, writer, &put, &values);
}

static bool upload_is_gone(struct io *io, const struct stream *stream)
{
    const struct upload_complete *complete = &stream->complete;
    AUTO(upload) upload = NULL;
    return meta_upload_find(io, stream->context->gateway->options.meta, complete->bucket_id,
                            complete->key, complete->upload_id, &upload) == ERR_NOT_FOUND;
}

static enum s3_error receive_rest(struct io *io, struct stream *stream,
                                  struct object_stored *out_stored)
{
    struct context *context = stream->context;
    struct upload_complete *complete = &stream->complete;
    AUTO(intent_keeper) keeper = NULL;
    TRY(multipart_keep_active(io, context, complete->upload_id, io_wall_ms(io), &keeper));
    while (body_reader_continues(stream->reader))
        TRY(receive_part(io, stream));
    struct etag etag;
    struct checksum whole;
    multipart_digest_finish(stream->digest, &etag, &whole);
    (void)etag_parse(etag_slice(&etag), &complete->etag); /* it is one of ours */
    struct object_checksum checksum = checksum_to_object(&whole);
    checksum.crc32c = stream->crc;
    complete->checksum =
        encryption_convert_checksum(&stream->draft->encryption, &complete->etag, &checksum);
    complete->parts = stream->parts;
    struct object_written written;
    enum err err = meta_upload_complete(io, context_event_client(context), complete, &written);
    if (err == ERR_INVALID || (err == ERR_NOT_FOUND && upload_is_gone(io, stream)))
        return S3_FAIL(S3_NO_SUCH_UPLOAD, "the upload of a long body was changed or aborted");
    TRY(context_written(context, &complete->conditions, err, "upload complete"));
    context_note_write(context, complete->key, &written);
    *out_stored = (struct object_stored){
        .written = written,
        .bytes = stream->bytes,
        .etag = complete->etag,
        .checksum = checksum,
        .tags = bytes_slice(&stream->draft->tags),
    };
    return S3_OK;
}

enum s3_error object_stream_continue(struct io *io, struct context *context,
                                     struct object_draft *draft, struct body_reader *reader,
                                     struct object_writer *writer, struct object_put *put,
                                     const struct digest_values *values,
                                     struct object_stored *out_stored)
{
    draft->checksum_type = checksum_type_allowed(draft->checksum, CHECKSUM_FULL_OBJECT)
                               ? CHECKSUM_FULL_OBJECT
                               : CHECKSUM_COMPOSITE;
    AUTO_VALUE(stream)
    stream = {
        .context = context,
        .draft = draft,
        .reader = reader,
        .digest =
            multipart_digest_new(context->gateway->methods, draft->checksum, draft->checksum_type),
        .complete = {.bucket_id = put->bucket_id, .key = put->key, .conditions = draft->conditions},
    };
    TRY(multipart_create(io, context, draft, &stream.complete.upload_id));
    object_writer_make_first_part(writer, stream.complete.upload_id);
    enum s3_error error = commit_part(io, &stream, writer, put, values);
    if (error == S3_OK)
        error = receive_rest(io, &stream, out_stored);
    if (error != S3_OK) /* if this fails too, the upload is listed like any that was abandoned */
        (void)meta_upload_abort(io, context->gateway->options.meta, put->bucket_id, put->key,
                                stream.complete.upload_id);
    return error;
}
