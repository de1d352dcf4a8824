/* See version_source.h. */
#include "version_source.h"

static enum err classify(enum err err)
{
    if (err == ERR_STALE)
        return ERR_NOT_FOUND;
    bool is_known = err == OK || err == ERR_NOT_FOUND || err == ERR_CANCELED || err == ERR_CORRUPT;
    return is_known ? err : ERR_BUSY;
}

enum err version_source_open(struct io *io, struct version_source *source, struct context *context,
                             uint64_t bucket_id, const struct replication_item *item)
{
    const struct gateway_options *options = &context->gateway->options;
    source->context = context;
    fiber_group_init(&source->pumping);
    signal_init(&source->changed);
    read_guard_begin(io, options->storage, &source->guard);
    source->is_guarded = true;
    struct version_ref ref =
        item->held_stamp != 0 ? version_ref_of_stored(item->held_stamp) : item->ref;
    return classify(
        meta_version_find(io, options->meta, bucket_id, item->key, &ref, true, &source->object));
}

enum err version_source_reopen(struct io *io, struct version_source *source,
                               const struct replication_item *item)
{
    struct context *context = source->context;
    AUTO(object) former = TAKE(source->object);
    version_source_close(io, source);
    *source = (struct version_source){0};
    TRY(version_source_open(io, source, context, former->bucket_id, item));
    const struct object *object = source->object;
    bool is_same = object->stamp == former->stamp && object_serial(object) == object_serial(former);
    bool has_grown = former->layout == LAYOUT_PARTS && object->manifest == former->manifest &&
                     block_id_equal(object->write_id, former->write_id) &&
                     object->bytes >= former->bytes; /* I202 */
    return is_same || has_grown ? OK : ERR_BUSY;
}

void version_source_release(struct io *io, struct version_source *source)
{
    if (source->is_guarded)
        read_guard_end(io, source->context->gateway->options.storage, &source->guard);
    source->is_guarded = false;
}

enum err version_source_select(struct io *io, struct version_source *source,
                               const struct encryption *encryption, struct range range)
{
    const struct object *object = source->object;
    if (object->layout != LAYOUT_INLINE || (object->encryption.bytes > 0 && encryption != NULL))
        return classify(object_reader_open(io, source->context, object, encryption, range,
                                           &source->guard, &source->reader));
    source->piece = slice_skip(object->inline_bytes, range.offset);
    if (object->encryption.bytes == 0)
        source->piece = slice_first(source->piece, range.bytes);
    version_source_release(io, source);
    return OK;
}

/* Neither side has a deadline: the request and the reads of blocks have their own. */
static enum err await_change(struct io *io, struct version_source *source)
{
    enum err err = signal_wait(io, &source->changed, io_now_ns(io) + IO_DEFAULT_TIMEOUT_NS);
    return err == ERR_TIMEOUT ? OK : err;
}

static enum s3_error offer_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                                 size_t bytes)
{
    struct version_source *source = argument;
    source->piece = buf_slice(buf, offset, bytes);
    source->is_wanted = false;
    signal_wake_all(io, &source->changed);
    while (!source->is_wanted) {
        if (await_change(io, source) != OK)
            return S3_SLOW_DOWN;
    }
    return S3_OK;
}

static void pump(struct io *io, void *argument)
{
    struct version_source *source = argument;
    source->pump = io_self(io);
    source->error = object_reader_run(io, source->reader, offer_piece, source);
    source->pump = NULL;
    signal_wake_all(io, &source->changed);
}

static enum err fetch_piece(struct io *io, struct version_source *source)
{
    if (source->reader == NULL)
        return FAIL(ERR_CORRUPT, "the inline bytes are shorter than their version");
    source->is_wanted = true;
    signal_wake_all(io, &source->changed);
    if (!source->has_begun) {
        source->has_begun = true;
        TRY(fiber_group_spawn(io, &source->pumping, pump, source));
    }
    while (source->is_wanted && source->pump != NULL)
        TRY(await_change(io, source));
    if (!source->is_wanted)
        return OK;
    return source->error == S3_SLOW_DOWN ? ERR_BUSY : ERR_CORRUPT;
}

enum err version_source_read(struct io *io, struct version_source *source, size_t bytes_max,
                             struct slice *out_piece)
{
    if (source->piece.bytes == 0)
        TRY(fetch_piece(io, source));
    *out_piece = slice_first(source->piece, bytes_max);
    source->piece = slice_skip(source->piece, out_piece->bytes);
    return OK;
}

void version_source_close(struct io *io, struct version_source *source)
{
    if (source->pump != NULL)
        io_cancel(io, source->pump);
    if (source->has_begun)
        fiber_group_wait(io, &source->pumping);
    object_reader_free(TAKE(source->reader));
    version_source_release(io, source);
    object_free(TAKE(source->object));
}
