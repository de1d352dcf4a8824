/* One record on its way to a drive. */
#include "shard.h"

#include "base/crc.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "drive_invariants.h"
#include <assert.h>

enum {
    ZERO_COPY_BYTES_MIN = 128 << 10, /* smaller pieces are copied together */
    /* A one-shot record up to here goes to the segment that is written directly (appender.h). */
    DIRECT_BYTES_MAX = 128 << 10,
    /* Filling the page cache with every shard of a larger block costs a cluster a quarter of the
     * upload's processor time. */
    UNCACHED_BLOCK_BYTES_MIN = 4 << 20,
    CHUNKS_HELD_MAX = 2, /* of a stream, in our memory */
    CHUNKS_IN_FLIGHT_MAX = 8,
    TAIL_BYTES_MAX = 256 << 10,
    TAIL_BYTES_FIRST = 64 << 10,  /* of a record of unknown length */
    PARTS_MAX = IO_PARTS_MAX - 2, /* header and footer are parts of their own */
    /* Beyond so many parts everything is copied, in large pieces, so that PARTS_MAX is enough. */
    ZERO_COPY_PARTS_MAX = PARTS_MAX - 3,
};
/* Short, because the other shards of the block wait meanwhile. */
#define LATE_ARRIVAL_NS (60 * IO_NS_PER_S) /* as long as a request to another host may take */
#define SPACE_WAIT_NS_MAX (5 * IO_NS_PER_S)

/* A record being written. Stays on its reactor. */
struct shard {
    uint32_t references; /* the writer's and one for each write under way */
    struct appender *appender;
    struct shard_options options;
    struct record record;
    uint8_t *hint_memory;
    struct hasher *hasher;
    struct io_part parts[PARTS_MAX]; /* payload not handed to a write yet; buffers referenced */
    unsigned part_count;
    uint32_t parts_bytes;
    struct buf *tail; /* the last part, when it is ours and can take more */
    size_t tail_end;
    bool has_lead; /* parts[0] has room for the header right before it */
    struct reservation place;
    bool reserved;
    bool streamed;
    uint32_t summed_bytes;    /* of payload; their cell CRCs came with them */
    uint32_t submitted_bytes; /* of payload */
    uint64_t extent_bytes;
    uint64_t allocated_bytes; /* of the extent, if the stream's length is unknown */
    unsigned writes;
    uint64_t bytes_in_flight; /* of these writes */
    uint64_t bytes_held;      /* of these, in our buffers */
    bool finished;            /* the last write was begun */
    bool needs_sync;          /* of a stream, until its final sync was begun */
    uint64_t failed_syncs;    /* of the appender, when the record was reserved */
    bool freed;               /* by its writer */
    bool done;                /* durable, or given up */
    uint64_t begun_ns;
    enum err err;
    struct signal progress;
};

/* Repair writes many records at a time, which share a sync and are sorted by writeback. */
static bool is_repair(const struct shard *shard)
{
    return shard->options.replaces && !shard->options.uses_reserve;
}

static uint32_t declared_bytes(const struct shard *shard)
{
    uint32_t expected = shard->options.payload_bytes_expected;
    return expected > 0 ? expected : shard->options.payload_bytes_max;
}

/* Of a slow upload (storaged/fine_stripes.h). Its units are collected in the page cache. */
static bool is_trickle(const struct shard *shard)
{
    uint32_t unit_bytes = shard->options.geometry.unit_bytes;
    return unit_bytes < GEOMETRY_UNIT_BYTES_MAX && unit_bytes < declared_bytes(shard) &&
           !shard->options.replaces;
}

static bool is_uncached(const struct shard *shard)
{
    uint64_t block_bytes =
        (uint64_t)shard->options.payload_bytes_expected * shard->options.geometry.data_shards;
    return shard->appender->is_clustered && block_bytes >= UNCACHED_BLOCK_BYTES_MIN &&
           !is_repair(shard) && !is_trickle(shard);
}

static uint32_t chunk_bytes(const struct shard *shard)
{
    if (is_trickle(shard))
        return shard->options.geometry.unit_bytes;
    if (!shard->streamed)
        return record_one_shot_bytes_max(shard->options.geometry.data_shards);
    return shard->options.geometry.data_shards == 1 || is_uncached(shard) ? SHARD_CHUNK_BYTES
                                                                          : GEOMETRY_UNIT_BYTES_MAX;
}

/* Each uncached write may seek, so units wait for each other, but only behind a running write:
 * the shards of a slow upload must not hold memory. */
static bool may_write_early(const struct shard *shard)
{
    return is_uncached(shard) && shard->writes == 0 && shard->parts_bytes > 0 &&
           shard->parts_bytes % GEOMETRY_UNIT_BYTES_MAX == 0;
}

static enum budget_class class_of(const struct shard_options *options)
{
    return options->uses_reserve ? BUDGET_RECLAMATION
           : options->replaces   ? BUDGET_REPAIR
                                 : BUDGET_DATA;
}

enum err shard_open(struct io *io, struct appender *appender, const struct shard_options *options,
                    struct shard **out_shard)
{
    TRY(drive_check(appender->drive));
    if (drive_index_is_full(appender->drive))
        return FAIL(ERR_BUSY, "the drive's index has a full backlog");
    uint64_t bytes = 2 * RECORD_HEADER_BYTES + record_align(options->payload_bytes_expected);
    TRY(budget_take(io, appender->drive->health.space, class_of(options), bytes));
    struct shard *shard = mem_new(struct shard);
    shard->references = 1;
    shard->appender = appender;
    shard->options = *options;
    shard->options.hint = NULL;
    shard->record.block = options->key.block;
    shard->record.slot = options->key.slot;
    shard->record.data_shards = options->geometry.data_shards;
    shard->record.parity_shards = options->geometry.parity_shards;
    shard->record.unit_bytes = options->geometry.unit_bytes;
    shard->record.epoch = options->epoch;
    shard->record.incarnation = appender->drive->superblock->incarnation;
    shard->hasher = hasher_new();
    shard->hint_memory = record_copy_hint(options->hint, &shard->record.hint);
    signal_init(&shard->progress);
    shard->begun_ns = io_now_ns(io);
    if (options->replaces)
        atomic_store(&appender->drive->late_until_ns, shard->begun_ns + LATE_ARRIVAL_NS);
    *out_shard = shard;
    return OK;
}

static void drop_parts(struct shard *shard)
{
    for (unsigned i = 0; i < shard->part_count; i++)
        buf_unref(shard->parts[i].buf);
    shard->part_count = 0;
    shard->parts_bytes = 0;
    shard->tail = NULL;
    shard->has_lead = false;
}

static void unref(struct shard *shard)
{
    assert(shard->references > 0);
    if (--shard->references > 0)
        return;
    assert(shard->done); /* or its extent would hold back the watermark for ever */
    assert(shard->bytes_in_flight == 0);
    assert(shard->bytes_held == 0);
    struct drive *drive = shard->appender->drive;
    if (shard->reserved)
        drive_segment_release(drive, shard->place.segment);
    drop_parts(shard);
    hasher_free(shard->hasher);
    mem_free(shard->hint_memory);
    mem_free(shard);
}

/* The record will never be whole; its blocks are free once nothing is written there any more. */
static void give_up(struct shard *shard)
{
    assert(!shard->done);
    assert(shard->writes == 0);
    shard->done = true;
    if (!shard->reserved)
        return;
    drive_extent_abandon(shard->appender->drive, shard->place.segment, shard->place.offset,
                         shard->submitted_bytes > 0 || shard->finished);
}

void shard_free(struct shard *shard)
{
    if (shard == NULL)
        return;
    assert(!shard->freed);
    shard->freed = true;
    if (!shard->done && shard->writes == 0)
        give_up(shard);
    unref(shard);
}

/* --- taking payload --- */

static void count_payload(struct shard *shard, struct slice bytes)
{
    struct record *record = &shard->record;
    hasher_update(shard->hasher, bytes);
    while (bytes.bytes > 0) {
        uint32_t cell = record->payload_bytes / RECORD_CELL_BYTES;
        uint32_t room = RECORD_CELL_BYTES - record->payload_bytes % RECORD_CELL_BYTES;
        struct slice piece = slice_first(bytes, room);
        if (record->payload_bytes >= shard->summed_bytes)
            record->cell_crcs[cell] = crc32c_update(record->cell_crcs[cell], piece);
        record->payload_bytes += (uint32_t)piece.bytes;
        bytes = slice_skip(bytes, piece.bytes);
    }
}

static enum err new_tail(struct shard *shard)
{
    assert(shard->part_count < PARTS_MAX);
    bool first = shard->record.payload_bytes == 0;
    size_t lead = first ? RECORD_HEADER_BYTES : 0;
    size_t bytes = first ? TAIL_BYTES_FIRST : TAIL_BYTES_MAX;
    uint32_t expected = shard->options.payload_bytes_expected;
    if (expected > shard->record.payload_bytes) {
        bytes = (size_t)record_align(expected - shard->record.payload_bytes);
        if (bytes > TAIL_BYTES_MAX)
            bytes = TAIL_BYTES_MAX;
    }
    if (bytes > chunk_bytes(shard))
        bytes = chunk_bytes(shard);
    struct buf *buf = NULL;
    TRY(buf_pool_get(shard->options.pool, lead + bytes, &buf));
    shard->tail = buf;
    shard->tail_end = lead + bytes;
    shard->has_lead = shard->has_lead || first;
    shard->parts[shard->part_count++] = (struct io_part){.buf = buf, .offset = lead};
    return OK;
}

/* Bytes taken of what is offered: at most up to the end of the chunk. */
static enum err take_piece(struct shard *shard, struct buf *buf, size_t offset, size_t bytes,
                           size_t *out_taken)
{
    size_t room = chunk_bytes(shard) - shard->parts_bytes;
    size_t taken = bytes < room ? bytes : room;
    struct io_part *last = shard->part_count > 0 ? &shard->parts[shard->part_count - 1] : NULL;
    bool aligned = last == NULL || last->bytes % RECORD_ALIGN_BYTES == 0;
    bool is_long = taken >= ZERO_COPY_BYTES_MIN || taken == chunk_bytes(shard);
    if (aligned && offset % RECORD_ALIGN_BYTES == 0 && is_long &&
        shard->part_count < ZERO_COPY_PARTS_MAX) {
        taken = taken / RECORD_ALIGN_BYTES * RECORD_ALIGN_BYTES;
        shard->parts[shard->part_count++] =
            (struct io_part){.buf = buf_ref(buf), .offset = offset, .bytes = taken};
        shard->tail = NULL;
    } else {
        if (shard->tail == NULL)
            TRY(new_tail(shard));
        last = &shard->parts[shard->part_count - 1];
        size_t tail_room = shard->tail_end - last->offset - last->bytes;
        taken = taken < tail_room ? taken : tail_room;
        memcpy(last->buf->data + last->offset + last->bytes, buf->data + offset, taken);
        last->bytes += taken;
        if (taken == tail_room)
            shard->tail = NULL;
    }
    shard->parts_bytes += (uint32_t)taken;
    count_payload(shard, slice_of(buf->data + offset, taken));
    *out_taken = taken;
    return OK;
}

/* --- writing --- */

static struct buf *header_buf(struct shard *shard, uint32_t payload_bytes, uint32_t block_bytes)
{
    struct record header = shard->record;
    header.payload_bytes = payload_bytes;
    header.block_bytes = block_bytes;
    header.kind = shard->streamed ? RECORD_STREAMED : RECORD_ONE_SHOT;
    header.offset = shard->place.offset;
    header.durable_offset = shard->place.durable_offset;
    if (shard->streamed) {
        header.cell_count = 0;
        header.payload_hash = (struct hash128){.bytes = {0}};
    }
    /* In the room before the first bytes when there is one, so that a small record is one piece. */
    struct buf *buf = shard->has_lead ? shard->parts[0].buf : buf_new(RECORD_HEADER_BYTES);
    record_encode(&header, &shard->place.segment->identity, RECORD_HEADER, buf->data);
    return buf;
}

static void push_part(struct write_op *op, struct io_part part)
{
    assert(op->part_count < IO_PARTS_MAX);
    assert(part.bytes % RECORD_ALIGN_BYTES == 0);
    op->parts[op->part_count++] = part;
    op->bytes += part.bytes;
}

/* Move the collected payload into a write, with the header before the first. Only the last
 * part of a record ends within a block; the rest of that block is zeroed, in memory that is
 * ours. */
static struct write_op *new_write(struct shard *shard, uint32_t header_payload_bytes,
                                  uint32_t block_bytes)
{
    struct write_op *op = mem_new(struct write_op);
    op->shard = shard;
    op->file = shard->place.file;
    op->offset = shard->place.offset;
    op->must_be_durable = !shard->streamed;
    op->defers_writeback = is_trickle(shard);
    if (shard->submitted_bytes == 0) {
        struct buf *header = header_buf(shard, header_payload_bytes, block_bytes);
        if (shard->has_lead) {
            shard->parts[0].offset = 0;
            shard->parts[0].bytes += RECORD_HEADER_BYTES;
        } else {
            push_part(op, (struct io_part){.buf = header, .bytes = RECORD_HEADER_BYTES});
        }
    } else {
        op->offset += RECORD_HEADER_BYTES + shard->submitted_bytes;
    }
    for (unsigned i = 0; i < shard->part_count; i++) {
        struct io_part part = shard->parts[i];
        size_t whole = (size_t)record_align(part.bytes);
        if (whole > part.bytes) {
            assert(i + 1 == shard->part_count);
            memset(part.buf->data + part.offset + part.bytes, 0, whole - part.bytes);
            part.bytes = whole;
        }
        push_part(op, part);
    }
    shard->submitted_bytes += shard->parts_bytes;
    shard->part_count = 0;
    shard->parts_bytes = 0;
    shard->tail = NULL;
    shard->has_lead = false;
    return op;
}

static void drop_buffers(struct write_op *op)
{
    if (op->part_count > 0)
        op->shard->bytes_held -= op->bytes;
    for (; op->part_count > 0; op->part_count--)
        buf_unref(op->parts[op->part_count - 1].buf);
}

static enum err submit(struct io *io, struct shard *shard, struct write_op *op)
{
    assert(shard->reserved);
    assert(!shard->done);
    if (op->bytes > 0) { /* other records lie on both sides */
        assert(op->offset >= shard->place.offset);
        assert(op->offset + op->bytes <= shard->place.offset + shard->extent_bytes);
    }
    shard->references++;
    shard->writes++;
    shard->bytes_in_flight += op->bytes;
    shard->bytes_held += op->bytes;
    uint64_t bytes = op->bytes;
    enum err err = appender_write(io, shard->appender, op);
    if (err == OK)
        return OK;
    shard->bytes_in_flight -= bytes;
    shard->writes--;
    shard->references--;
    shard->err = err;
    drop_buffers(op);
    mem_free(op);
    return err;
}

/* Durable: it can be found from now on, whether its writer still waits or not. */
static void complete(struct io *io, struct shard *shard)
{
    assert(!shard->needs_sync); /* I346 */
    assert(shard->submitted_bytes == shard->record.payload_bytes);
    struct drive *drive = shard->appender->drive;
    struct place place = place_of_record(&shard->record, shard->place.segment->identity.segment,
                                         shard->extent_bytes);
    /* A write that its writer did not wait for may end, or even arrive, after the shard was written
     * again. */
    enum index_add how = INDEX_ADD_FIRST;
    if (shard->options.replaces)
        how = INDEX_ADD_REPLACES;
    else if (shard->begun_ns < atomic_load(&drive->late_until_ns))
        how = INDEX_ADD_AGAIN;
    drive_index_add(drive, shard->place.segment, &shard->options.key, &place, how);
    shard->done = true;
    appender_drain(io, shard->appender);
}

/* I346: writes end in any order, so the sync is not attached to the one with the footer. */
static void submit_sync(struct io *io, struct shard *shard)
{
    assert(shard->writes == 0);
    struct write_op *op = mem_new(struct write_op);
    *op = (struct write_op){.shard = shard, .file = shard->place.file, .must_be_durable = true};
    shard->needs_sync = false;
    (void)submit(io, shard, op); /* sets shard->err */
}

void shard_buffered(struct io *io, struct write_op *op)
{
    drop_buffers(op);
    signal_wake_all(io, &op->shard->progress);
}

void shard_written(struct io *io, struct write_op *op, enum err err)
{
    struct shard *shard = op->shard;
    assert(shard->writes > 0);
    shard->writes--;
    shard->bytes_in_flight -= op->bytes;
    drop_buffers(op);
    mem_free(op);
    /* The kernel reports lost pages to one sync, which may have been that of another record. */
    if (err == OK && shard->failed_syncs != shard->appender->failed_syncs)
        err = ERR_NO_SPACE;
    if (err != OK && shard->err == OK)
        shard->err = err;
    if (shard->err == OK && !shard->finished && !shard->freed && may_write_early(shard))
        (void)submit(io, shard, new_write(shard, declared_bytes(shard), 0)); /* sets shard->err */
    if (shard->err == OK && shard->finished && shard->needs_sync && shard->writes == 0)
        submit_sync(io, shard);
    if (shard->writes == 0 && !shard->done && (shard->finished || shard->freed)) {
        if (shard->finished && shard->err == OK)
            complete(io, shard);
        else
            give_up(shard);
    }
    drive_assert_valid(shard->appender->drive);
    signal_wake_all(io, &shard->progress);
    unref(shard);
}

static bool is_sparse(const struct shard *shard)
{
    return shard->streamed && shard->options.payload_bytes_expected == 0;
}

static enum err reserve(struct io *io, struct shard *shard, enum append_mode mode, uint64_t bytes)
{
    assert(!shard->reserved);
    struct reservation place;
    TRY(appender_reserve(io, shard->appender, mode, bytes, is_sparse(shard), &place));
    shard->place = place;
    shard->reserved = true;
    shard->failed_syncs = shard->appender->failed_syncs;
    shard->extent_bytes = bytes;
    shard->record.offset = place.offset;
    shard->record.durable_offset = place.durable_offset;
    return OK;
}

/* More than a one-shot record takes: reserve for the declared length, or for the largest block. */
static enum err begin_stream(struct io *io, struct shard *shard)
{
    uint32_t bytes = declared_bytes(shard);
    shard->streamed = true;
    shard->needs_sync = true;
    return reserve(io, shard, is_uncached(shard) ? APPEND_UNCACHED : APPEND_CACHED,
                   record_total_bytes(RECORD_STREAMED, bytes, &shard->record.hint));
}

/* A stream that is refused cannot begin again, so it waits here for space that is on its way. */
static enum err take_space(struct io *io, const struct shard *shard, uint64_t bytes)
{
    const struct shard_options *options = &shard->options;
    uint64_t since_ns = io_now_ns(io);
    for (;;) {
        enum err err =
            budget_take(io, shard->appender->drive->health.space, class_of(options), bytes);
        if (err == OK || options->space_comes == NULL ||
            io_now_ns(io) - since_ns > SPACE_WAIT_NS_MAX ||
            !options->space_comes(io, options->storage, since_ns))
            return err;
    }
}

/* Most streams of unknown length end long before their maximum, so their extent gets its space as
 * they grow. Doubling keeps the pieces few, and never holds more than the stream has written. */
static enum err allocate_to(struct io *io, struct shard *shard, uint64_t end, bool is_last)
{
    uint64_t from = shard->allocated_bytes;
    if (!is_sparse(shard) || end <= from)
        return OK;
    assert(end <= shard->extent_bytes);
    uint64_t to = 2 * end < shard->extent_bytes ? 2 * end : shard->extent_bytes;
    const struct budget *space = shard->appender->drive->health.space;
    if (is_last || 2 * (to - from) > budget_available_bytes(space, class_of(&shard->options)))
        to = end;
    TRY(take_space(io, shard, to - from));
    TRY(appender_allocate(io, shard->appender, shard->place.file, shard->place.offset + from,
                          to - from));
    shard->allocated_bytes = to;
    return shard->err;
}

static enum err flush_chunk(struct io *io, struct shard *shard)
{
    if (!shard->reserved)
        TRY(begin_stream(io, shard));
    TRY(allocate_to(io, shard, RECORD_HEADER_BYTES + shard->record.payload_bytes, false));
    TRY(submit(io, shard, new_write(shard, declared_bytes(shard), 0)));
    while (shard->err == OK &&
           (shard->bytes_held >= CHUNKS_HELD_MAX * chunk_bytes(shard) ||
            shard->bytes_in_flight >= CHUNKS_IN_FLIGHT_MAX * chunk_bytes(shard)))
        TRY(signal_wait(io, &shard->progress, 0));
    return shard->err;
}

enum err shard_append(struct io *io, struct shard *shard, struct buf *buf, size_t offset,
                      size_t bytes)
{
    assert(!shard->finished);
    TRY(shard->err);
    if (bytes > declared_bytes(shard) - shard->record.payload_bytes)
        return FAIL(ERR_LIMIT, "payload exceeds the declared size");
    while (bytes > 0) {
        /* A full first chunk may be all there is: only more bytes make it a stream. */
        if (shard->parts_bytes == chunk_bytes(shard))
            TRY(flush_chunk(io, shard));
        size_t taken = 0;
        TRY(take_piece(shard, buf, offset, bytes, &taken));
        offset += taken;
        bytes -= taken;
        bool more = shard->record.payload_bytes < declared_bytes(shard);
        if ((shard->streamed || is_trickle(shard)) && more &&
            (shard->parts_bytes == chunk_bytes(shard) || may_write_early(shard)))
            TRY(flush_chunk(io, shard));
    }
    return OK;
}

enum err shard_flush(struct io *io, struct shard *shard)
{
    assert(!shard->finished);
    TRY(shard->err);
    /* Only the last write may end within a block, and it takes the footer along. */
    if (shard->parts_bytes >= GEOMETRY_UNIT_BYTES_MAX &&
        shard->parts_bytes % RECORD_ALIGN_BYTES == 0 &&
        shard->record.payload_bytes < declared_bytes(shard))
        TRY(flush_chunk(io, shard));
    while (shard->err == OK && shard->bytes_held > 0)
        TRY(signal_wait(io, &shard->progress, 0));
    return shard->err;
}

enum err shard_append_summed(struct io *io, struct shard *shard, struct io_part part,
                             const uint32_t *cell_crcs)
{
    struct record *record = &shard->record;
    bool fits = record->payload_bytes % RECORD_CELL_BYTES == 0 &&
                part.bytes <= declared_bytes(shard) - record->payload_bytes;
    if (cell_crcs != NULL && fits) {
        uint32_t first = record->payload_bytes / RECORD_CELL_BYTES;
        uint32_t count = record_cells((uint32_t)part.bytes);
        assert(first + count <= sizeof record->cell_crcs / sizeof record->cell_crcs[0]);
        memcpy(record->cell_crcs + first, cell_crcs, count * sizeof cell_crcs[0]);
        shard->summed_bytes = record->payload_bytes + (uint32_t)part.bytes;
    }
    return shard_append(io, shard, part.buf, part.offset, part.bytes);
}

/* A write of its own, or the last part of the last write of the payload: recovery checks the
 * payload against the footer, so nothing has to be durable before it. */
static struct write_op *add_footer(struct shard *shard, struct write_op *op)
{
    assert(shard->submitted_bytes == shard->record.payload_bytes);
    struct record *record = &shard->record;
    uint32_t bytes = record_footer_bytes(record->payload_bytes, &record->hint);
    struct buf *footer = buf_new(bytes);
    record_encode(record, &shard->place.segment->identity, RECORD_FOOTER, footer->data);
    if (op == NULL) {
        op = mem_new(struct write_op);
        op->shard = shard;
        op->file = shard->place.file;
        op->offset =
            shard->place.offset + RECORD_HEADER_BYTES + record_align(shard->submitted_bytes);
    }
    push_part(op, (struct io_part){.buf = footer, .bytes = bytes});
    return op;
}

static enum err finish_record(struct io *io, struct shard *shard)
{
    struct record *record = &shard->record;
    if (!shard->reserved && record->payload_bytes > record_one_shot_bytes_max(record->data_shards))
        TRY(begin_stream(io, shard));
    uint64_t total = record_total_bytes(shard->streamed ? RECORD_STREAMED : RECORD_ONE_SHOT,
                                        record->payload_bytes, &record->hint);
    if (!shard->reserved)
        TRY(reserve(io, shard,
                    total <= DIRECT_BYTES_MAX && !is_repair(shard) ? APPEND_SHORT : APPEND_CACHED,
                    total));
    TRY(allocate_to(io, shard, total, true));
    record->kind = shard->streamed ? RECORD_STREAMED : RECORD_ONE_SHOT;
    drive_extent_trim(shard->appender->drive, shard->place.segment, shard->place.offset, total);
    shard->extent_bytes = total;
    struct write_op *op = NULL;
    if (!shard->streamed || shard->parts_bytes > 0)
        op = new_write(shard, shard->streamed ? declared_bytes(shard) : record->payload_bytes,
                       record->block_bytes);
    if (shard->streamed)
        op = add_footer(shard, op);
    shard->finished = true;
    return submit(io, shard, op);
}

enum err shard_finish(struct io *io, struct shard *shard, uint32_t block_bytes)
{
    assert(!shard->finished);
    TRY(shard->err);
    shard->record.block_bytes = block_bytes;
    shard->record.payload_hash = hasher_value(shard->hasher);
    shard->record.cell_count = record_cells(shard->record.payload_bytes);
    enum err err = finish_record(io, shard);
    if (err != OK && shard->err == OK)
        shard->err = err;
    return err;
}

enum err shard_wait(struct io *io, struct shard *shard)
{
    assert(shard->finished);
    while (!shard->done && (shard->err == OK || shard->writes > 0))
        TRY(signal_wait(io, &shard->progress, 0));
    return shard->err;
}

struct hash128 shard_hash(const struct shard *shard)
{
    return shard->record.payload_hash;
}
