/* See object_read.h. */
#include "object_read.h"

#include "admission.h"
#include "base/array.h"
#include "base/compare.h"
#include "base/mem.h"
#include "gateway/chunk_cipher.h"
#include "meta/manifest.h"
#include "piece_read.h"
#include "read_window.h"
#include "runtime/reactor_roles.h"
#include "runtime/sync.h"
#include "storaged/frames.h"

enum {
    EXTENT_PAGE_MAX = 1024,
    EXTENTS_AHEAD = 8,           /* that are kept loaded while the rest is deferred */
    EXTRA_EXTENTS_MAX = 1 << 20, /* of all readers together: about 50 MiB */
    /* For how many extents to ask: parts but the last have 5 MiB or more. */
    EXTENT_BYTES_USUAL = 5 << 20,
    RELOADS_MAX = 3,
    CACHED_READ_TURNS = 3, /* of the reactor, in which a read from the page cache ends */
    /* Of what needs several pieces: two of them stay in the processor's cache from the file to the
     * socket, which is worth 10 to 15 % of a long answer. In a cluster, halving the number of
     * requests to other hosts is worth more. */
    STREAMED_PIECE_BYTES = 512 << 10,
    LOCKSTEP_PIECE_BYTES = 256 << 10,
};
/* Many responses to an open range are abandoned sooner. The collector waits for this long. */
#define DEFER_NS_MAX (100 * IO_NS_PER_MS)
/* For so long it also waits for a load that fails, as during an election. */
#define RETRY_NS_MAX (15 * IO_NS_PER_S)
#define RETRY_PAUSE_NS (100 * IO_NS_PER_MS)
/* A consumer that spends this long on one piece loses what was read ahead. */
#define CONSUME_NS_MAX IO_NS_PER_S
/* On average, for a small piece: at this pace it would not lose a large one. */
#define BRISK_NS_MAX (CONSUME_NS_MAX / 32)
static_assert((int)TRANSFER_PIECE_BYTES_MAX <= (int)BLOCK_READ_BYTES_MAX);
static_assert(BLOCK_PART_ALIGN_BYTES % CHUNK_BYTES == 0, "a part is decrypted by itself");
static_assert((int)FRAME_PLAIN_BYTES == (int)CHUNK_BYTES, "pieces consist of either");

struct object_reader {
    struct context *context;
    const struct object *object;
    struct object *reloaded; /* NULL, or `object`: the same version, looked up again */
    uint64_t offset;         /* of the next byte to fetch */
    uint64_t end, range_bytes;
    bool has_chunks;                   /* the object is encrypted */
    struct chunk_decryptor *decryptor; /* NULL: pieces are the stored bytes */
    struct read_guard *guard;          /* NULL until it is open */
    struct extent *extents;
    uint32_t extent_count;
    uint32_t extent_index; /* of the extent where `offset` is, or before it */
    uint32_t extra_count;  /* its share of the gateway's extra_extents */
    /* The guard is not narrowed yet, and keeps the extents that are missing (meta/manifest.h). */
    bool is_loading;
    uint64_t defer_until_ns; /* they are then loaded only as they are approached */
    struct fiber *loader;    /* NULL: none runs */
    struct signal progress;  /* of the loader, or of the fetches that it keeps ahead of */
    bool is_closing;
    bool begun;   /* a piece was read */
    bool is_fine; /* the stripes of the last piece */
    struct download_memory memory;
    struct read_window window;
    struct list fetches;       /* in order, without the one that the consumer has */
    struct fiber_group fibers; /* of the fetches, the loader and the reclaimer */
    struct signal fetched;
    uint32_t streaming_count; /* of streamed fetches that are running */
    struct io *worker;        /* runs all of those, because they share the decryptor */
    struct fiber *reclaimer;  /* NULL: none runs */
    struct fetch *consumed;   /* the one that the consumer has, or NULL */
    uint64_t consuming_ns;    /* since when */
    struct extent ahead;      /* the last one whose index was prefetched */
    bool is_prefetching;
    struct exchange *response; /* whose body the range is, or NULL */
};

/* One piece of the range. */
struct fetch {
    struct list_node node;
    struct object_reader *reader;
    uint64_t offset; /* in the object */
    uint32_t extent_index;
    struct extent extent; /* a copy, because the loader moves the array */
    /* What is read of the block, or of its plaintext if it is framed. It is streamed if the
     * response takes several sends anyway, so that the piece may have parts. */
    struct block_span span;
    uint64_t deadline_ns;
    struct fiber *fiber; /* NULL: it has ended */
    enum s3_error error;
    struct block_parts parts;
    struct piece_times times;
};

static void fetch_free(struct fetch *fetch)
{
    block_parts_deinit(&fetch->parts);
    mem_free(fetch);
}
DEFINE_AUTO(fetch, fetch_free)

/* --- extents --- */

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

/* Where the extents that are not loaded begin. */
static uint64_t missing_offset(const struct object_reader *reader)
{
    if (reader->extent_count == 0)
        return reader->offset;
    const struct extent *last = &reader->extents[reader->extent_count - 1];
    return last->offset + last->bytes;
}

static bool is_loaded(const struct object_reader *reader)
{
    return missing_offset(reader) >= reader->end;
}

static bool has_extents_ahead(const struct object_reader *reader)
{
    return reader->extent_count - reader->extent_index >= EXTENTS_AHEAD;
}

static bool is_deferring(struct io *io, const struct object_reader *reader)
{
    return reader->is_loading && io_now_ns(io) < reader->defer_until_ns;
}

/* The pages double, because appended parts can be far smaller than usual. */
static uint32_t page_extents(struct io *io, const struct object_reader *reader)
{
    uint64_t count = (reader->end - missing_offset(reader)) / EXTENT_BYTES_USUAL + 2;
    if (is_deferring(io, reader))
        count = MIN(count, (uint64_t)2 * EXTENTS_AHEAD);
    return (uint32_t)MIN(count + reader->extent_count, (uint64_t)EXTENT_PAGE_MAX);
}

/* Append at most `max` of the extents that are missing. */
static enum err load_page(struct io *io, struct object_reader *reader, uint32_t max)
{
    struct meta_client *meta = reader->context->gateway->options.meta;
    uint64_t offset = missing_offset(reader);
    AUTO(extent_page) page = NULL;
    bool is_kept = false;
    TRY(reader->is_loading
            ? meta_guarded_extents(io, meta, reader->object, offset, max, &page, &is_kept)
            : meta_object_extents(io, meta, reader->object, offset, max, &page));
    if (!is_kept)
        reader->defer_until_ns = 0;
    if (page->count == 0)
        return FAIL(ERR_CORRUPT, "extents end before the object does");
    ARRAY_RESIZE(reader->extents, reader->extent_count + page->count);
    for (uint32_t i = 0; i < page->count && offset < reader->end; i++) {
        const struct extent *extent = &page->extents[i];
        if (offset < extent->offset || offset >= extent->offset + extent->bytes)
            return FAIL(ERR_CORRUPT, "extents have a gap");
        reader->extents[reader->extent_count++] = *extent;
        offset = extent->offset + extent->bytes;
    }
    return OK;
}

static bool reserve_extents(struct object_reader *reader, uint32_t count)
{
    _Atomic uint32_t *used = &reader->context->gateway->extra_extents;
    if (atomic_fetch_add(used, count) >= EXTRA_EXTENTS_MAX) {
        atomic_fetch_sub(used, count);
        return false;
    }
    reader->extra_count += count;
    return true;
}

/* All that are left of the range, because those of a deleted version cannot be looked up once the
 * guard is narrowed; but only the first page while the rest is deferred. If memory for them is used
 * up, the rest is loaded when it is reached. */
static enum err load_extents(struct io *io, struct object_reader *reader)
{
    uint32_t count = page_extents(io, reader);
    for (;;) {
        TRY(load_page(io, reader, count));
        count = page_extents(io, reader);
        if (is_loaded(reader) || is_deferring(io, reader) || !reserve_extents(reader, count))
            return OK;
    }
}

static void end_loading(struct object_reader *reader)
{
    reader->is_loading = false;
    read_guard_narrow(reader->guard, reader->extents, reader->extent_count);
}

/* Giving up narrows the guard, after which a deletion can cut the download short (I55). */
static enum err load_page_patiently(struct io *io, struct object_reader *reader, uint32_t max)
{
    uint64_t until_ns = io_now_ns(io) + RETRY_NS_MAX;
    enum err err = load_page(io, reader, max);
    while (meta_err_passes(err) && !reader->is_closing && io_now_ns(io) < until_ns) {
        TRY(io_sleep_until(io, io_now_ns(io) + RETRY_PAUSE_NS));
        err = load_page(io, reader, max);
    }
    return err;
}

/* Keeps ahead of the fetches, and loads all that is left once the response has lasted for a while.
 * After an error, too, the rest is loaded when it is reached. */
static void load_deferred(struct io *io, void *argument)
{
    struct object_reader *reader = argument;
    reader->loader = io_self(io);
    while (!is_loaded(reader) && !reader->is_closing && !io_canceled(io)) {
        if (is_deferring(io, reader) && has_extents_ahead(reader)) {
            (void)signal_wait(io, &reader->progress, reader->defer_until_ns); /* look again */
            continue;
        }
        uint32_t count = page_extents(io, reader);
        if (!reserve_extents(reader, count) || load_page_patiently(io, reader, count) != OK)
            break;
        signal_wake_all(io, &reader->progress);
    }
    reader->loader = NULL;
    end_loading(reader);
    signal_wake_all(io, &reader->progress);
}

static void start_loader(struct io *io, struct object_reader *reader)
{
    if (fiber_group_spawn(io, &reader->fibers, load_deferred, reader) == OK)
        return;
    reader->defer_until_ns = 0;
    load_deferred(io, reader);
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

static struct object_reader *reader_new(struct context *context, const struct object *object,
                                        const struct encryption *encryption, struct range range)
{
    assert(range.offset + range.bytes <= object->bytes);
    struct object_reader *reader = mem_new(struct object_reader);
    reader->context = context;
    reader->object = object;
    reader->window.is_local = !context->gateway->options.is_clustered;
    list_init(&reader->fetches);
    fiber_group_init(&reader->fibers);
    signal_init(&reader->fetched);
    signal_init(&reader->progress);
    reader->has_chunks = object->encryption.bytes > 0;
    if (reader->has_chunks && encryption != NULL) {
        assert(encryption->has_key);
        reader->decryptor = chunk_decryptor_new(encryption->data_key.bytes);
    }
    reader->offset = range.offset;
    reader->range_bytes = range.bytes;
    reader->end = range.offset + range.bytes;
    return reader;
}

/* At the opening, so that a version that is gone shows before anything was answered. */
static enum err load_first_extents(struct io *io, struct object_reader *reader,
                                   struct read_guard *guard)
{
    assert(!guard->narrowed); /* I55 */
    if (reader->range_bytes > 0 && reader->object->layout != LAYOUT_INLINE)
        TRY(load_extents(io, reader));
    reader->guard = guard;
    if (reader->defer_until_ns == 0 || is_loaded(reader))
        end_loading(reader);
    return OK;
}

enum err object_reader_open(struct io *io, struct context *context, const struct object *object,
                            const struct encryption *encryption, struct range range,
                            struct read_guard *guard, struct object_reader **out_reader)
{
    AUTO(object_reader) reader = reader_new(context, object, encryption, range);
    TRY(load_first_extents(io, reader, guard));
    *out_reader = TAKE(reader);
    return OK;
}

enum err object_reader_open_response(struct io *io, struct context *context,
                                     const struct object *object,
                                     const struct encryption *encryption, struct range range,
                                     struct object_reader **out_reader)
{
    AUTO(object_reader) reader = reader_new(context, object, encryption, range);
    assert(range.bytes == 0 || !reader->has_chunks || reader->decryptor != NULL);
    reader->response = context->exchange;
    /* For a shorter range, bytes_to_read needs all extents. */
    if (object->layout == LAYOUT_PARTS && range.bytes > TRANSFER_PIECE_BYTES_MAX) {
        reader->is_loading = true;
        reader->defer_until_ns = io_now_ns(io) + DEFER_NS_MAX;
    }
    TRY(load_first_extents(io, reader, &context->guard));
    *out_reader = TAKE(reader);
    return OK;
}

uint32_t object_reader_part_number(const struct object_reader *reader)
{
    assert(reader->extent_count > 0);
    return reader->extents[0].part_number;
}

/* --- one piece --- */

static bool yields_chunks(const struct object_reader *reader)
{
    return reader->has_chunks && reader->decryptor == NULL;
}

/* Reduce the stored bytes that were fetched to the plaintext that belongs to the range. */
static enum err decode(const struct object_reader *reader, const struct extent *extent,
                       struct fetch *fetch)
{
    uint32_t stored_offset = fetch->span.offset;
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
        uint64_t start = i == 0 ? fetch->offset : from;
        uint64_t end = from + bytes < reader->end ? from + bytes : reader->end;
        assert(from <= start && start < end);
        part->offset += (size_t)(start - from);
        part->bytes = (size_t)(end - start);
        stored_offset += stored_bytes;
    }
    return OK;
}

/* What holds the range from `offset` on in this extent: whole chunks or frames, if any. */
static struct block_span locate(const struct object_reader *reader, const struct extent *extent,
                                uint64_t offset)
{
    uint64_t from = offset - extent->offset;
    uint64_t end = reader->end - extent->offset;
    if (reader->has_chunks || extent->ref.framed) {
        uint64_t unit = reader->has_chunks ? CHUNK_PLAIN_BYTES : FRAME_PLAIN_BYTES;
        from = from / unit * CHUNK_BYTES;
        end = (end + unit - 1) / unit * CHUNK_BYTES;
    }
    end = MIN(end, (uint64_t)(extent->ref.framed ? extent->bytes : extent->ref.bytes));
    return (struct block_span){.offset = (uint32_t)from, .bytes = (uint32_t)(end - from)};
}

enum err object_read_stored(struct io *io, struct context *context, const struct block_ref *block,
                            uint32_t offset, uint32_t bytes, struct buf **out_buf,
                            size_t *out_offset)
{
    struct block_parts parts = {.count = 0};
    TRY(piece_read_stored(io, context->gateway, block,
                          (struct block_span){.offset = offset, .bytes = bytes}, &parts));
    *out_buf = parts.of[0].buf;
    *out_offset = parts.of[0].offset;
    return OK;
}

static enum err fetch_inline(struct object_reader *reader, struct fetch *fetch)
{
    struct extent extent = extent_of_small(reader->object);
    assert(reader->end <= extent.bytes);
    fetch->span = locate(reader, &extent, fetch->offset);
    struct io_part part = {.bytes = fetch->span.bytes};
    part.buf = reserved_buf(reader->context, part.bytes);
    memcpy(part.buf->data, reader->object->inline_bytes.data + fetch->span.offset, part.bytes);
    fetch->parts.of[fetch->parts.count++] = part;
    return decode(reader, &extent, fetch);
}

/* The whole version is read whatever the range, because its checksum covers all of it. */
static enum err fetch_packed(struct io *io, struct object_reader *reader, struct fetch *fetch)
{
    const struct object *object = reader->object;
    struct extent extent = extent_of_small(object);
    struct block_span slot = {.offset = object->pack.offset, .bytes = extent.ref.bytes};
    TRY(piece_read_stored(io, reader->context->gateway, &object->blocks[0], slot, &fetch->parts));
    const struct io_part *part = &fetch->parts.of[0];
    TRY(packed_bytes_check(&object->pack, buf_slice(part->buf, part->offset, part->bytes)));
    return decode(reader, &extent, fetch);
}

static enum err fetch_parts(struct io *io, struct object_reader *reader, struct fetch *fetch)
{
    if (reader->object->layout == LAYOUT_INLINE)
        return fetch_inline(reader, fetch);
    if (reader->object->layout == LAYOUT_PACKED)
        return fetch_packed(io, reader, fetch);
    const struct extent *extent = &fetch->extent;
    const struct gateway *gateway = reader->context->gateway;
    if (extent->ref.framed && reader->has_chunks) /* I620 */
        return FAIL(ERR_CORRUPT, "encrypted version has a framed block");
    TRY(extent->ref.framed
            ? piece_read_framed(io, gateway, extent, fetch->span, &fetch->parts)
            : piece_read_stored(io, gateway, &extent->ref, fetch->span, &fetch->parts));
    return decode(reader, extent, fetch);
}

static void fetch_here(struct io *io, struct fetch *fetch)
{
    block_parts_deinit(&fetch->parts);
    fetch->error = s3_error_from(fetch_parts(io, fetch->reader, fetch), "object read");
}

static void fetch_there(struct io *io, void *argument)
{
    struct fetch *fetch = argument;
    io_set_request(io, fetch->reader->context->exchange->request_id);
    fetch_here(io, fetch);
}

static bool has_idle_reactors(const struct gateway *gateway)
{
    unsigned count = gateway->reactor_count - first_worker_reactor(gateway->reactor_count);
    return atomic_load(&gateway->streams) <= count / 2;
}

/* Few streams leave processors idle: one reads and checks what another one sends. */
static struct io *choose_worker(struct io *io, const struct object_reader *reader)
{
    const struct gateway *gateway = reader->context->gateway;
    unsigned first = first_worker_reactor(gateway->reactor_count);
    unsigned count = gateway->reactor_count - first;
    if (!reader->begun || !has_idle_reactors(gateway))
        return io;
    return io_reactor(io, first + (io_reactor_index(io) + count / 2 - first) % count);
}

/* Background work yields to the whole window as to one request. */
static void fetch_streamed(struct io *io, struct object_reader *reader, struct fetch *fetch)
{
    struct storage_client *storage = reader->context->gateway->options.storage;
    if (reader->streaming_count++ == 0) {
        storage_demand_begin(io, storage);
        reader->worker = choose_worker(io, reader);
    }
    if (reader->worker == io)
        fetch_here(io, fetch);
    else
        io_call(io, reader->worker, fetch_there, fetch);
    if (--reader->streaming_count == 0)
        storage_demand_end(io, storage);
}

static void fetch_run(struct io *io, struct fetch *fetch)
{
    uint64_t begun_ns = io_now_ns(io);
    assert(fetch->span.is_streamed || fetch->reader->streaming_count == 0);
    if (fetch->span.is_streamed)
        fetch_streamed(io, fetch->reader, fetch);
    else
        fetch_here(io, fetch);
    fetch->times.fetch_ns = io_now_ns(io) - begun_ns;
}

static void fetch_fiber(struct io *io, void *argument)
{
    struct fetch *fetch = argument;
    (void)io_set_deadline(io, fetch->deadline_ns);
    fetch->fiber = io_self(io);
    fetch_run(io, fetch);
    fetch->fiber = NULL;
    signal_wake_all(io, &fetch->reader->fetched);
}

/* --- the window --- */

static bool has_own_blocks(const struct object_reader *reader)
{
    return reader->object->layout != LAYOUT_INLINE && reader->object->layout != LAYOUT_PACKED;
}

static bool lacks_extent(const struct object_reader *reader)
{
    return has_own_blocks(reader) && reader->extent_index == reader->extent_count;
}

static bool is_processor_bound(const struct object_reader *reader)
{
    return reader->window.piece_count == READ_WINDOW_PIECES_MIN && reader->window.is_local;
}

/* Reading ahead from the page cache gains nothing on a busy host, and the bytes would leave the
 * processor's cache before they are sent. */
static bool reads_in_lockstep(const struct object_reader *reader)
{
    return is_processor_bound(reader) && reader->window.recent_stalls == 0 &&
           !has_idle_reactors(reader->context->gateway);
}

/* Choose what to read of the present extent, and advance the reader past it. */
static void plan_piece(struct object_reader *reader, struct fetch *fetch)
{
    fetch->extent = reader->extents[reader->extent_index];
    const struct extent *extent = &fetch->extent;
    fetch->span = locate(reader, extent, fetch->offset);
    size_t bytes_max = reader->memory.piece_bytes;
    /* The first piece is a whole stripe: what is lost shows before anything was answered. */
    size_t streamed = bytes_max;
    if (bytes_max > STREAMED_PIECE_BYTES && is_processor_bound(reader))
        streamed = reads_in_lockstep(reader) ? LOCKSTEP_PIECE_BYTES : STREAMED_PIECE_BYTES;
    bool is_first = !reader->begun && list_empty(&reader->fetches);
    fetch->span.is_streamed =
        bytes_max == TRANSFER_PIECE_BYTES_MAX && (!is_first || fetch->span.bytes > bytes_max);
    /* Pieces end where cells do, so that the next one starts on one. */
    if (fetch->span.bytes > bytes_max)
        fetch->span.bytes = (uint32_t)(streamed - fetch->span.offset % streamed);
    uint32_t stored_end = fetch->span.offset + fetch->span.bytes;
    uint64_t end =
        extent->offset + (reader->has_chunks ? chunks_plain_bytes(stored_end) : stored_end);
    assert(end > reader->offset);
    reader->offset = end < reader->end ? end : reader->end;
    fetch->span.is_probe = is_first && end < reader->end;
    reader->extent_index += end >= extent->offset + extent->bytes;
}

static void prefetch(struct io *io, void *argument)
{
    struct object_reader *reader = argument;
    piece_prefetch_index(io, reader->context->gateway, &reader->ahead);
    reader->is_prefetching = false;
}

/* Otherwise every piece that is read ahead in the next block would first wait for its index. A
 * short block is read together with that. */
static void look_ahead(struct io *io, struct object_reader *reader, uint32_t extent_index)
{
    if (!reader->begun || reader->is_prefetching || extent_index + 1 >= reader->extent_count)
        return;
    const struct extent *next = &reader->extents[extent_index + 1];
    if (!next->ref.framed || next->ref.bytes <= TRANSFER_PIECE_BYTES_MAX ||
        next->offset <= reader->ahead.offset)
        return;
    reader->ahead = *next;
    reader->is_prefetching = true;
    if (fiber_group_spawn(io, &reader->fibers, prefetch, reader) != OK)
        reader->is_prefetching = false;
}

static void start_fetch(struct io *io, struct object_reader *reader)
{
    struct fetch *fetch = mem_new(struct fetch);
    fetch->reader = reader;
    fetch->offset = reader->offset;
    fetch->extent_index = reader->extent_index;
    fetch->parts.is_fine = reader->is_fine;
    fetch->deadline_ns = reader->begun ? 0 : io_deadline(io);
    if (has_own_blocks(reader))
        plan_piece(reader, fetch);
    else
        reader->offset = reader->end;
    list_push_back(&reader->fetches, &fetch->node);
    if (reader->loader != NULL && !has_extents_ahead(reader))
        signal_wake_all(io, &reader->progress);
    look_ahead(io, reader, fetch->extent_index);
    if (!fetch->span.is_streamed ||
        fiber_group_spawn(io, &reader->fibers, fetch_fiber, fetch) != OK)
        fetch_run(io, fetch);
}

/* Drop the last fetches that have ended, and go back to where they began. */
static void rewind_window(struct object_reader *reader, uint32_t kept_count)
{
    while (reader->fetches.count > kept_count) {
        struct fetch *fetch = CONTAINER_OF(reader->fetches.head.previous, struct fetch, node);
        if (fetch->fiber != NULL)
            return;
        reader->offset = fetch->offset;
        reader->extent_index = fetch->extent_index;
        list_remove(&reader->fetches, &fetch->node);
        fetch_free(fetch);
    }
}

/* Free even the piece that is being sent. Its rest is read again when the client resumes. */
static void release_pieces(struct object_reader *reader)
{
    struct fetch *fetch = reader->consumed;
    struct exchange *response = reader->response;
    struct exchange_withdrawal withdrawal;
    rewind_window(reader, 0);
    if (!list_empty(&reader->fetches) || !exchange_withdraw(response, &withdrawal))
        return;
    uint64_t offset = reader->end - (response->content_bytes - response->body_bytes_sent);
    assert(fetch->offset <= offset && offset <= reader->offset);
    if (offset < reader->offset)
        reader->extent_index = fetch->extent_index;
    reader->offset = offset;
    block_parts_deinit(&fetch->parts);
    download_memory_pause(&reader->memory, withdrawal.buffer_bytes);
}

/* A client may take the first pieces quickly, if only into its socket, and then stop for hours. */
static void reclaim(struct io *io, void *argument)
{
    struct object_reader *reader = argument;
    reader->reclaimer = io_self(io);
    while (io_sleep_until(io, io_now_ns(io) + CONSUME_NS_MAX / 2) == OK) {
        if (reader->consumed == NULL || io_now_ns(io) - reader->consuming_ns < CONSUME_NS_MAX)
            continue;
        reader->window.piece_count = READ_WINDOW_PIECES_MIN;
        rewind_window(reader, READ_WINDOW_PIECES_MIN - 1);
        download_memory_hold(&reader->memory, reader->fetches.count + 1);
        if (reader->response != NULL && download_memory_is_wanted(&reader->memory))
            release_pieces(reader);
    }
    reader->reclaimer = NULL;
}

/* Video players and Hadoop request the rest of a file and close early. A response that is longer
 * than the window can afford to earn it first. */
static uint32_t wanted_pieces(const struct object_reader *reader)
{
    const struct exchange *response = reader->response;
    uint32_t count = reads_in_lockstep(reader) ? 1 : reader->window.piece_count;
    if (response == NULL ||
        reader->range_bytes <= (uint64_t)READ_WINDOW_PIECES_MAX * TRANSFER_PIECE_BYTES_MAX)
        return count;
    uint64_t earned = 1 + 2 * (response->body_bytes_sent / TRANSFER_PIECE_BYTES_MAX);
    return earned < count ? (uint32_t)earned : count;
}

/* Half a window at a time, so that each drive gets a run of adjacent reads and seeks once. */
static enum err refill_window(struct io *io, struct object_reader *reader)
{
    struct list *fetches = &reader->fetches;
    while (list_empty(fetches) && lacks_extent(reader) && reader->loader != NULL)
        TRY(signal_wait(io, &reader->progress, UINT64_MAX));
    /* Fetches refer to the loaded extents, and rely on the guard that loading replaces. */
    if (list_empty(fetches) && lacks_extent(reader))
        TRY(load_more_extents(io, reader));
    uint32_t count = download_memory_adapt(&reader->memory, fetches->count, wanted_pieces(reader),
                                           atomic_load(&reader->context->gateway->streams));
    bool refills = fetches->count <= count / 2;
    while (refills && fetches->count < count && reader->offset < reader->end &&
           !lacks_extent(reader))
        start_fetch(io, reader);
    if (count > READ_WINDOW_PIECES_MIN)
        download_memory_hold(&reader->memory, fetches->count);
    return OK;
}

/* The fetch has timeouts of its own. */
static enum err await_fetch(struct io *io, struct fetch *fetch)
{
    uint64_t begun_ns = io_now_ns(io);
    for (unsigned i = 0; i < CACHED_READ_TURNS && fetch->fiber != NULL; i++)
        TRY(io_yield(io));
    uint64_t yielded_ns = io_now_ns(io);
    fetch->times.yield_ns = yielded_ns - begun_ns;
    if (fetch->fiber == NULL)
        return OK;
    struct object_reader *reader = fetch->reader;
    if (!reader->begun &&
        signal_wait(io, &reader->fetched, yielded_ns + READ_STALL_NS_MIN) == ERR_TIMEOUT) {
        read_window_open_early(&reader->window, atomic_load(&reader->context->gateway->streams));
        TRY(refill_window(io, reader));
    }
    while (fetch->fiber != NULL)
        TRY(signal_wait(io, &reader->fetched, UINT64_MAX));
    fetch->times.stall_ns = io_now_ns(io) - yielded_ns;
    return OK;
}

static enum s3_error take_fetch(struct io *io, struct object_reader *reader,
                                struct fetch **out_fetch)
{
    struct fetch *fetch = CONTAINER_OF(list_first(&reader->fetches), struct fetch, node);
    if (fetch->fiber != NULL)
        TRY(s3_error_from(await_fetch(io, fetch), "object read"));
    /* The window itself may have been too much for another host. */
    if (fetch->error == S3_SLOW_DOWN && reader->begun && fetch->span.is_streamed) {
        reader->window.piece_count = READ_WINDOW_PIECES_MIN;
        fetch_run(io, fetch);
    }
    TRY(fetch->error);
    if (has_own_blocks(reader) && !reader->is_loading)
        read_guard_narrow(reader->guard, &reader->extents[fetch->extent_index],
                          reader->extent_count - fetch->extent_index);
    list_remove(&reader->fetches, &fetch->node);
    reader->begun = true;
    reader->is_fine = fetch->parts.is_fine;
    *out_fetch = fetch;
    return S3_OK;
}

static enum s3_error hand_over(struct io *io, struct object_reader *reader, object_piece_fn *piece,
                               void *argument)
{
    AUTO(fetch) fetch = NULL;
    TRY(take_fetch(io, reader, &fetch));
    reader->consumed = fetch;
    reader->consuming_ns = io_now_ns(io);
    enum s3_error error = S3_OK;
    for (unsigned i = 0; error == S3_OK && i < fetch->parts.count; i++) { /* see release_pieces */
        const struct io_part *part = &fetch->parts.of[i];
        error = piece(io, argument, part->buf, part->offset, part->bytes);
    }
    fetch->times.consume_ns = io_now_ns(io) - reader->consuming_ns;
    reader->consumed = NULL;
    read_window_update(&reader->window, fetch->times);
    reader->memory.is_slow &= reader->window.consume_ns > BRISK_NS_MAX;
    return error;
}

static enum s3_error run_pieces(struct io *io, struct object_reader *reader, object_piece_fn *piece,
                                void *argument)
{
    while (!list_empty(&reader->fetches)) {
        TRY(hand_over(io, reader, piece, argument));
        if (reader->offset < reader->end || !list_empty(&reader->fetches))
            TRY(s3_error_from(refill_window(io, reader), "object read"));
    }
    assert(reader->offset == reader->end);
    return S3_OK;
}

/* A read keeps its buffers until the drive responds, even if it is canceled. So the fetches of a
 * client that has left run to their end, under its reservation. */
static void close_window(struct io *io, struct object_reader *reader)
{
    reader->is_closing = true;
    signal_wake_all(io, &reader->progress);
    if (reader->loader != NULL && io_canceled(io))
        io_cancel(io, reader->loader);
    if (reader->reclaimer != NULL)
        io_cancel(io, reader->reclaimer);
    LIST_EACH(struct fetch, fetch, &reader->fetches, node)
    {
        if (fetch->fiber != NULL && io_canceled(io))
            io_cancel(io, fetch->fiber);
    }
    fiber_group_wait(io, &reader->fibers);
    rewind_window(reader, 0);
}

/* A short range can need whole frames or chunks. Exact only up to the size of a piece. */
static uint64_t bytes_to_read(const struct object_reader *reader)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0;
         has_own_blocks(reader) && i < reader->extent_count && bytes < TRANSFER_PIECE_BYTES_MAX;
         i++) {
        const struct extent *extent = &reader->extents[i];
        bytes += locate(reader, extent, MAX(reader->offset, extent->offset)).bytes;
    }
    return MAX(bytes, reader->range_bytes);
}

enum s3_error object_reader_run(struct io *io, struct object_reader *reader, object_piece_fn *piece,
                                void *argument)
{
    if (reader->is_loading) /* first, because the admission may take long */
        start_loader(io, reader);
    enum s3_error error = admit_download(io, reader->context, reader->range_bytes,
                                         bytes_to_read(reader), &reader->memory);
    if (error != S3_OK) {
        close_window(io, reader);
        return error;
    }
    if (reader->offset < reader->end)
        start_fetch(io, reader);
    bool more = reader->offset < reader->end;
    atomic_fetch_add(&reader->context->gateway->streams, more);
    if (more)
        (void)fiber_group_spawn(io, &reader->fibers, reclaim, reader); /* or it keeps its memory */
    error = run_pieces(io, reader, piece, argument);
    close_window(io, reader);
    atomic_fetch_sub(&reader->context->gateway->streams, more);
    memory_reservation_deinit(&reader->memory.reservation);
    return error;
}
