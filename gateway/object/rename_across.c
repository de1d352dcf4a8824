/* See rename_across.h. */
#include "rename_across.h"

#include "context_events.h"
#include "meta/chunks.h"
#include "meta/prefix_rename.h"
#include "object_read.h"
#include "quota_check.h"
#include "transfer.h"

struct across {
    struct context *context;
    struct meta_client *meta;
    struct rename_copy copy;
    struct transfer transfer;
    enum err verdict; /* why the rename cannot go on; the error of the step is then void */
    /* The copy borrows from these two. */
    struct bytes small;
    struct object_writer *writer;
    struct intent_keeper *keeper;
};

static void across_init(struct across *across, struct context *context, const struct object *source,
                        struct slice key)
{
    *across = (struct across){.context = context,
                              .meta = context->gateway->options.meta,
                              .transfer = {.context = context,
                                           .source_bucket_id = source->bucket_id,
                                           .source_stamp = source->stamp,
                                           .source_serial = object_serial(source),
                                           .source_key = source->key,
                                           .key = key,
                                           .storage_class = source->storage_class},
                              .copy = {.modified_ms = source->modified_ms,
                                       .source_stamp = source->stamp,
                                       .source_has_id = source->has_id,
                                       .has_parts = source->layout == LAYOUT_PARTS,
                                       .put = {.bucket_id = source->bucket_id,
                                               .key = key,
                                               .bytes = source->bytes,
                                               .etag = source->etag,
                                               .checksum = source->checksum,
                                               .attributes = source->attributes,
                                               .tags = source->tags,
                                               .storage_class = source->storage_class,
                                               .encryption = source->encryption}},
                              .small = {.max = META_INLINE_ENCRYPTED_BYTES_MAX}};
}

static void across_deinit(struct across *across)
{
    intent_keeper_free(across->keeper);
    object_writer_free(across->writer);
    bytes_deinit(&across->small);
}

static enum s3_error commit_part(struct io *io, void *argument, struct part *part,
                                 struct object_writer *writer, struct object_put *put)
{
    struct across *across = argument;
    enum err err = meta_rename_part(io, across->meta, across->copy.intent, part->number, put);
    across->verdict = err == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : err; /* of a part only */
    if (err != OK)
        return S3_SLOW_DOWN;
    object_writer_committed(writer);
    return S3_OK;
}

static enum s3_error copy_parts(struct io *io, struct across *across, const struct object *source)
{
    AUTO(part_page) page = NULL;
    TRY(transfer_list_parts(io, &across->transfer, source, &page));
    return transfer_parts(io, &across->transfer, source, page, across->copy.intent, commit_part,
                          across);
}

/* The packer may have moved the bytes since the first lookup. */
static enum s3_error read_small(struct io *io, struct across *across, struct bytes *out)
{
    AUTO(object) object = NULL;
    AUTO(buf) buf = NULL;
    TRY(transfer_find(io, &across->transfer, &object));
    struct slice stored = object->inline_bytes;
    if (object->layout == LAYOUT_PACKED) {
        uint32_t bytes = (uint32_t)chunks_bytes_of(object->bytes, object->encryption);
        size_t at = 0;
        TRY(s3_error_from(object_read_stored(io, across->context, &object->blocks[0],
                                             object->pack.offset, bytes, &buf, &at),
                          "rename source read"));
        stored = buf_slice(buf, at, bytes);
        TRY(s3_error_from(packed_bytes_check(&object->pack, stored), "rename source read"));
    }
    bytes_append(out, stored);
    return S3_OK;
}

static enum s3_error copy_contents(struct io *io, struct across *across,
                                   const struct object *source)
{
    struct context *context = across->context;
    struct storage_client *storage = context->gateway->options.storage;
    struct slice key = across->transfer.key;
    if (across->copy.intent != 0)
        TRY(s3_error_from(intent_keeper_start(io, &context->fibers, across->meta, source->bucket_id,
                                              key, across->copy.intent, &across->keeper),
                          "intent renewal"));
    across->transfer.keeper = across->keeper;
    TRY(s3_error_from(storage_await_space(io, storage), "space"));
    if (source->has_id) /* only to save the copy; otherwise the source makes room for it */
        TRY(quota_check(io, context, key, 0, 0, source->bytes));
    if (source->layout == LAYOUT_PARTS)
        return copy_parts(io, across, source);
    if (source->layout == LAYOUT_BLOCKS)
        return transfer_whole(io, &across->transfer, source, &across->copy.put, &across->writer);
    struct read_guard guard;
    read_guard_begin(io, storage, &guard);
    enum s3_error error = read_small(io, across, &across->small);
    read_guard_end(io, storage, &guard);
    across->copy.put.inline_bytes = bytes_slice(&across->small);
    return error;
}

/* Otherwise the intent expires. */
static void drop_intent(struct io *io, const struct across *across)
{
    const struct rename_copy *copy = &across->copy;
    if (copy->intent != 0)
        (void)meta_intent_drop(io, across->meta, copy->put.bucket_id, copy->put.key, copy->intent);
}

/* Unless the intent could not be opened, which `opened` tells. After S3_OK, see the verdict. */
static enum s3_error write_copy(struct io *io, struct across *across, const struct object *source,
                                enum err opened)
{
    across->verdict = opened == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : opened;
    enum s3_error error = opened == OK ? copy_contents(io, across, source) : S3_OK;
    if (error == S3_OK)
        return S3_OK;
    drop_intent(io, across);
    if (across->transfer.is_stale)
        across->verdict = ERR_STALE;
    return across->verdict != OK ? S3_OK : error;
}

enum s3_error rename_across(struct io *io, struct context *context, struct rename_request request,
                            const struct object *source, enum err *out_verdict,
                            struct object_written *out_written)
{
    AUTO_VALUE(across) across;
    across_init(&across, context, source, request.key);
    request.source_stamp = source->stamp;
    TRY(write_copy(io, &across, source,
                   meta_rename_begin(io, across.meta, &request, &across.copy.intent, out_written)));
    *out_verdict = across.verdict;
    if (across.verdict != OK)
        return S3_OK;
    *out_verdict =
        meta_rename_commit(io, context_event_client(context), &request, &across.copy, out_written);
    if (*out_verdict == OK && across.writer != NULL)
        object_writer_committed(across.writer);
    return S3_OK;
}

enum s3_error rename_across_stage(struct io *io, struct context *context, uint64_t lock,
                                  const struct object *source, struct slice key,
                                  enum err *out_verdict)
{
    AUTO_VALUE(across) across;
    across_init(&across, context, source, key);
    enum err opened =
        across.copy.has_parts
            ? meta_prefix_begin_parts(io, across.meta, source->bucket_id, key, &across.copy.intent)
            : OK;
    TRY(write_copy(io, &across, source, opened));
    /* A locked source changes only if its lock is lost. */
    *out_verdict = across.verdict == ERR_STALE ? ERR_STALE_EPOCH : across.verdict;
    if (across.verdict != OK)
        return S3_OK;
    *out_verdict = meta_prefix_stage(io, context_event_client(context), lock, &across.copy);
    if (*out_verdict != OK)
        drop_intent(io, &across);
    else if (across.writer != NULL)
        object_writer_committed(across.writer);
    return S3_OK;
}
