/* See object_read.h. */
#include "object_read.h"

#include "admission.h"
#include "base/mem.h"
#include "gateway/chunk_cipher.h"
#include "runtime/sync.h"
#include "storaged/block_parts.h"

enum {
    EXTENT_PAGE_MAX = 1024,
    EXTRA_EXTENTS_MAX = 1 << 20, /* of all readers together: about 50 MiB */
    /* For how many extents to ask: parts but the last have 5 MiB or more. */
    EXTENT_BYTES_USUAL = 5 << 20,
    BUSY_WAIT_MS = 5,
    RELOADS_MAX = 3,
    /* Of what needs several pieces: two of them stay in the processor's cache from the file to the
     * socket, which is worth 10 to 15 % of a long answer. In a cluster, halving the number of
     * requests to other hosts is worth more. */
    STREAMED_PIECE_BYTES = 512 << 10,
};
#define BUSY_WAIT_NS_MAX (5 * IO_NS_PER_S)
static_assert((int)TRANSFER_PIECE_BYTES_MAX <= (int)BLOCK_READ_BYTES_MAX);
static_assert(BLOCK_PART_ALIGN_BYTES % CHUNK_BYTES == 0, "a part is decrypted by itself");

struct object_reader {
    struct context *context;
    const struct object *object;
    struct object *reloaded; /* NULL, or `object`: the same version, looked up again */
    uint64_t offset;         /* of the next byte to read */
    uint64_t end;
    bool has_chunks;                   /* the object is encrypted */
    struct chunk_decryptor *decryptor; /* NULL: pieces are the stored bytes */
    struct read_guard *guard;          /* NULL until it is open */
    struct extent *extents;
    uint32_t extent_count;
    uint32_t extent_index; /* of the extent where `offset` is, or before it */
    uint32_t extra_count;  /* its share of the gateway's extra_extents */
    bool begun;            /* a piece was read */
    struct download_memory memory;
};

/* A piece on its way: filled by a fiber of its own while the one before is being used. */
struct fetch {
    struct object_reader *reader;
    enum s3_error error;
    uint32_t stored_offset, stored_bytes; /* what is read of the block */
    bool is_streamed; /* the response takes several sends anyway, so the piece may have parts */
    struct block_parts parts; /* none: the range has ended */
};

static void drop_extents(struct object_reader *reader)
{
    atomic_fetch_sub(&reader->context->gateway->extra_extents, reader->extra_count);
    mem_free(TAKE(reader->extents));
    reader->extent_count = reader->extent_index = reader->extra_count = 0;
}

void object_reader_free(struct object_reader *reader)
{
    if (reader == NULL)
        return;
    if (reader->guard != NULL)
        read_guard_narrow(reader->guard, NULL, 0);
    chunk_decryptor_free(reader->decryptor);
    object_free(reader->reloaded);
    drop_extents(reader);
    mem_free(reader);
}

/* Append the extents of the range from *offset on, at most one page, and advance *offset. */
static enum err load_page(struct io *io, struct object_reader *reader, uint64_t *offset)
{
    /* The pages double, because appended parts can be far smaller. */
    uint64_t usual = (reader->end - *offset) / EXTENT_BYTES_USUAL + 2 + reader->extent_count;
    AUTO(extent_page) page = NULL;
    TRY(meta_object_extents(io, reader->context->gateway->options.meta, reader->object, *offset,
                            (uint32_t)(usual < EXTENT_PAGE_MAX ? usual : EXTENT_PAGE_MAX), &page));
    if (page->count == 0)
        return FAIL(ERR_CORRUPT, "extents end before the object does");
    reader->extents =
        mem_resize(reader->extents, (reader->extent_count + page->count) * sizeof(struct extent));
    for (uint32_t i = 0; i < page->count && *offset < reader->end; i++) {
        const struct extent *extent = &page->extents[i];
        if (*offset < extent->offset || *offset >= extent->offset + extent->bytes)
            return FAIL(ERR_CORRUPT, "extents have a gap");
        reader->extents[reader->extent_count++] = *extent;
        *offset = extent->offset + extent->bytes;
    }
    return OK;
}

static bool reserve_page(struct object_reader *reader)
{
    _Atomic uint32_t *used = &reader->context->gateway->extra_extents;
    if (atomic_fetch_add(used, EXTENT_PAGE_MAX) >= EXTRA_EXTENTS_MAX) {
        atomic_fetch_sub(used, EXTENT_PAGE_MAX);
        return false;
    }
    reader->extra_count += EXTENT_PAGE_MAX;
    return true;
}

/* All that are left of the range, because those of a deleted version cannot be looked up later. If
 * memory for them is used up, the rest is loaded when it is reached. */
static enum err load_extents(struct io *io, struct object_reader *reader)
{
    uint64_t offset = reader->offset;
    do {
        TRY(load_page(io, reader, &offset));
    } while (offset < reader->end && reserve_page(reader));
    return OK;
}

/* A lifecycle transition may have given the version other blocks, with the same bytes. */
static enum err reload_extents(struct io *io, struct object_reader *reader)
{
    struct version_ref ref = version_ref_of_object(reader->object);
    enum err err = ERR_STALE;
    for (unsigned i = 0; i < RELOADS_MAX && err == ERR_STALE; i++) {
        struct object *object = NULL;
        drop_extents(reader);
        err =
            meta_version_find(io, reader->context->gateway->options.meta, reader->object->bucket_id,
                              reader->object->key, &ref, false, &object);
        if (err == ERR_NOT_FOUND && reader->object->layout == LAYOUT_PARTS)
            return load_extents(io, reader); /* an append keeps the parts */
        if (err != OK)
            return err == ERR_NOT_FOUND ? FAIL(ERR_STALE, "version was deleted") : err;
        object_free(reader->reloaded);
        reader->object = reader->reloaded = object;
        err = load_extents(io, reader);
    }
    return err;
}

static enum err load_more_extents(struct io *io, struct object_reader *reader)
{
    struct storage_client *storage = reader->context->gateway->options.storage;
    read_guard_end(io, storage, reader->guard);
    read_guard_begin(io, storage, reader->guard);
    enum err err = reload_extents(io, reader);
    if (err != OK)
        drop_extents(reader);
    read_guard_narrow(reader->guard, reader->extents, reader->extent_count);
    return err;
}

static enum err find_extent(struct io *io, struct object_reader *reader, struct extent *out_extent)
{
    for (;; reader->extent_index++) {
        if (reader->extent_index == reader->extent_count)
            TRY(load_more_extents(io, reader));
        const struct extent *extent = &reader->extents[reader->extent_index];
        if (reader->offset < extent->offset + extent->bytes) {
            read_guard_narrow(reader->guard, extent, reader->extent_count - reader->extent_index);
            *out_extent = *extent;
            return OK;
        }
    }
}

enum err object_reader_open(struct io *io, struct context *context, const struct object *object,
                            const struct encryption *encryption, struct range range,
                            struct read_guard *guard, struct object_reader **out_reader)
{
    assert(range.offset + range.bytes <= object->bytes);
    assert(!guard->narrowed); /* I55 */
    AUTO(object_reader) reader = mem_new(struct object_reader);
    reader->context = context;
    reader->object = object;
    reader->has_chunks = object->encryption.bytes > 0;
    if (reader->has_chunks && encryption != NULL) {
        assert(encryption->has_key);
        reader->decryptor = chunk_decryptor_new(encryption->data_key.bytes);
    }
    reader->offset = range.offset;
    reader->end = range.offset + range.bytes;
    /* Now, so that a version that is gone shows before anything was answered. */
    if (range.bytes > 0 && object->layout != LAYOUT_INLINE)
        TRY(load_extents(io, reader));
    reader->guard = guard;
    read_guard_narrow(guard, reader->extents, reader->extent_count);
    *out_reader = TAKE(reader);
    return OK;
}

uint32_t object_reader_part_number(const struct object_reader *reader)
{
    assert(reader->extent_count > 0);
    return reader->extents[0].part_number;
}

static bool yields_chunks(const struct object_reader *reader)
{
    return reader->has_chunks && reader->decryptor == NULL;
}

/* Reduce the stored bytes that were fetched to the plaintext that belongs to the range. */
static enum err decode(const struct object_reader *reader, const struct extent *extent,
                       struct fetch *fetch)
{
    uint32_t stored_offset = fetch->stored_offset;
    for (unsigned i = 0; i < fetch->parts.count && !yields_chunks(reader); i++) {
        struct io_part *part = &fetch->parts.of[i];
        uint32_t stored_bytes = (uint32_t)part->bytes;
        uint64_t from = extent->offset + stored_offset;
        uint64_t bytes = stored_bytes;
        if (reader->decryptor != NULL) {
            TRY(chunk_decrypt(reader->decryptor, extent, stored_offset,
                              part->buf->data + part->offset, stored_bytes));
            from = extent->offset + chunks_plain_bytes(stored_offset);
            bytes = chunks_plain_bytes(stored_bytes);
        }
        uint64_t start = i == 0 ? reader->offset : from;
        uint64_t end = from + bytes < reader->end ? from + bytes : reader->end;
        assert(from <= start && start < end);
        part->offset += (size_t)(start - from);
        part->bytes = (size_t)(end - start);
        stored_offset += stored_bytes;
    }
    return OK;
}

/* The stored bytes that hold what is left of the range in this extent: whole chunks, if any. */
static void locate(const struct object_reader *reader, const struct extent *extent,
                   struct fetch *fetch)
{
    uint64_t from = reader->offset - extent->offset;
    uint64_t end = reader->end - extent->offset;
    if (reader->has_chunks) {
        from = from / CHUNK_PLAIN_BYTES * CHUNK_BYTES;
        end = (end + CHUNK_PLAIN_BYTES - 1) / CHUNK_PLAIN_BYTES * CHUNK_BYTES;
    }
    fetch->stored_offset = (uint32_t)from;
    fetch->stored_bytes = (uint32_t)((end < extent->ref.bytes ? end : extent->ref.bytes) - from);
}

static enum err read_once(struct io *io, const struct gateway *gateway,
                          const struct block_ref *block, uint32_t offset, struct fetch *fetch)
{
    struct storage_client *storage = gateway->options.storage;
    if (fetch->is_streamed)
        return block_read_parts(io, storage, block, offset, fetch->stored_bytes, gateway->pool,
                                &fetch->parts);
    struct io_part part = {.bytes = fetch->stored_bytes};
    TRY(block_read(io, storage, block, offset, fetch->stored_bytes, gateway->pool, &part.buf,
                   &part.offset));
    fetch->parts.of[fetch->parts.count++] = part;
    return OK;
}

/* Read fetch->stored_bytes from `offset` of the block. */
static enum err read_stored(struct io *io, const struct gateway *gateway,
                            const struct block_ref *block, uint32_t offset, struct fetch *fetch)
{
    uint64_t until_ns = io_now_ns(io) + BUSY_WAIT_NS_MAX;
    for (;;) {
        enum err err = read_once(io, gateway, block, offset, fetch);
        if (err != ERR_BUSY || io_now_ns(io) >= until_ns)
            return err;
        TRY(io_sleep_ms(io, BUSY_WAIT_MS));
    }
}

enum err object_read_stored(struct io *io, struct context *context, const struct block_ref *block,
                            uint32_t offset, uint32_t bytes, struct buf **out_buf,
                            size_t *out_offset)
{
    struct fetch fetch = {.stored_bytes = bytes};
    TRY(read_stored(io, context->gateway, block, offset, &fetch));
    *out_buf = fetch.parts.of[0].buf;
    *out_offset = fetch.parts.of[0].offset;
    return OK;
}

static enum err read_block(struct io *io, struct object_reader *reader, const struct extent *extent,
                           struct fetch *fetch)
{
    TRY(read_stored(io, reader->context->gateway, &extent->ref, fetch->stored_offset, fetch));
    return decode(reader, extent, fetch);
}

struct distant_read {
    struct object_reader *reader;
    const struct extent *extent;
    struct fetch *fetch;
    enum err err;
};

static void read_there(struct io *io, void *argument)
{
    struct distant_read *read = argument;
    io_set_request(io, read->reader->context->exchange->request_id);
    read->err = read_block(io, read->reader, read->extent, read->fetch);
}

/* Few streams leave processors idle: one reads and checks what another one sends. */
static enum err read_in_parallel(struct io *io, struct object_reader *reader,
                                 const struct extent *extent, struct fetch *fetch)
{
    const struct gateway *gateway = reader->context->gateway;
    unsigned count = gateway->reactor_count;
    if (!reader->begun || atomic_load(&gateway->streams) > count / 2)
        return read_block(io, reader, extent, fetch);
    struct distant_read read = {.reader = reader, .extent = extent, .fetch = fetch};
    unsigned other = (io_reactor_index(io) + count / 2) % count;
    io_call(io, io_reactor(io, other), read_there, &read);
    return read.err;
}

static enum s3_error fetch_inline(struct object_reader *reader, struct fetch *fetch)
{
    struct extent extent = extent_of_small(reader->object);
    assert(reader->end <= extent.bytes);
    locate(reader, &extent, fetch);
    struct io_part part = {.bytes = fetch->stored_bytes};
    part.buf = reserved_buf(reader->context, part.bytes);
    memcpy(part.buf->data, reader->object->inline_bytes.data + fetch->stored_offset, part.bytes);
    fetch->parts.of[fetch->parts.count++] = part;
    return s3_error_from(decode(reader, &extent, fetch), "object read");
}

/* The whole version is read whatever the range, because its checksum covers all of it. */
static enum err fetch_packed(struct io *io, struct object_reader *reader, struct fetch *fetch)
{
    const struct object *object = reader->object;
    struct extent extent = extent_of_small(object);
    fetch->stored_offset = 0;
    fetch->stored_bytes = extent.ref.bytes;
    TRY(read_stored(io, reader->context->gateway, &object->blocks[0], object->pack.offset, fetch));
    const struct io_part *part = &fetch->parts.of[0];
    TRY(packed_bytes_check(&object->pack, buf_slice(part->buf, part->offset, part->bytes)));
    return decode(reader, &extent, fetch);
}

static enum err fetch_block(struct io *io, struct object_reader *reader, struct fetch *fetch)
{
    struct extent extent;
    TRY(find_extent(io, reader, &extent));
    locate(reader, &extent, fetch);
    size_t bytes_max = reader->memory.piece_bytes;
    /* The first piece is a whole stripe: what is lost shows before anything was answered. */
    bool shrinks = reader->begun && !reader->context->gateway->options.is_clustered;
    size_t streamed =
        shrinks && bytes_max > STREAMED_PIECE_BYTES ? STREAMED_PIECE_BYTES : bytes_max;
    fetch->is_streamed =
        bytes_max == TRANSFER_PIECE_BYTES_MAX && (reader->begun || fetch->stored_bytes > bytes_max);
    /* Pieces end where cells do, so that the next one starts on one. */
    if (fetch->stored_bytes > bytes_max)
        fetch->stored_bytes = (uint32_t)(streamed - fetch->stored_offset % streamed);
    return read_in_parallel(io, reader, &extent, fetch);
}

static enum s3_error fetch_next(struct io *io, struct object_reader *reader, struct fetch *fetch)
{
    if (reader->offset == reader->end)
        return S3_OK;
    if (reader->object->layout == LAYOUT_INLINE) {
        TRY(fetch_inline(reader, fetch));
    } else if (reader->object->layout == LAYOUT_PACKED) {
        TRY(s3_error_from(fetch_packed(io, reader, fetch), "object read"));
    } else {
        TRY(s3_error_from(fetch_block(io, reader, fetch), "object read"));
    }
    for (unsigned i = 0; i < fetch->parts.count; i++) {
        size_t bytes = fetch->parts.of[i].bytes;
        reader->offset += yields_chunks(reader) ? chunks_plain_bytes(bytes) : bytes;
    }
    reader->begun = true;
    return S3_OK;
}

static void fetch_run(struct io *io, void *argument)
{
    struct fetch *fetch = argument;
    fetch->error = fetch_next(io, fetch->reader, fetch);
    if (fetch->error != S3_OK)
        block_parts_deinit(&fetch->parts);
}

/* Releases the parts. */
static enum s3_error hand_over(struct io *io, struct block_parts *parts, object_piece_fn *piece,
                               void *argument)
{
    enum s3_error error = S3_OK;
    for (unsigned i = 0; i < parts->count && error == S3_OK; i++)
        error = piece(io, argument, parts->of[i].buf, parts->of[i].offset, parts->of[i].bytes);
    block_parts_deinit(parts);
    return error;
}

static enum s3_error run_pieces(struct io *io, struct object_reader *reader, struct fetch current,
                                object_piece_fn *piece, void *argument)
{
    while (current.error == S3_OK && current.parts.count > 0) {
        struct fetch next = {.reader = reader};
        struct fiber_group ahead;
        fiber_group_init(&ahead);
        /* Nobody reads ahead while memory is scarce: slow clients would keep all of it. */
        bool started = reader->offset < reader->end &&
                       reader->memory.piece_bytes == TRANSFER_PIECE_BYTES_MAX &&
                       fiber_group_spawn(io, &ahead, fetch_run, &next) == OK;
        enum s3_error error = hand_over(io, &current.parts, piece, argument);
        fiber_group_wait(io, &ahead);
        if (error != S3_OK) {
            block_parts_deinit(&next.parts);
            return error;
        }
        if (reader->offset < reader->end)
            download_memory_adapt(&reader->memory, started);
        if (!started || next.error == S3_SLOW_DOWN) {
            next = (struct fetch){.reader = reader};
            fetch_run(io, &next);
        }
        current = next;
    }
    return current.error;
}

enum s3_error object_reader_run(struct io *io, struct object_reader *reader, object_piece_fn *piece,
                                void *argument)
{
    TRY(admit_download(io, reader->context, reader->end - reader->offset, &reader->memory));
    struct fetch first = {.reader = reader};
    fetch_run(io, &first);
    bool more = reader->offset < reader->end;
    atomic_fetch_add(&reader->context->gateway->streams, more);
    enum s3_error error = run_pieces(io, reader, first, piece, argument);
    atomic_fetch_sub(&reader->context->gateway->streams, more);
    memory_reservation_deinit(&reader->memory.reservation);
    return error;
}
