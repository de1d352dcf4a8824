/* See record_check.h. */
#include "record_check.h"

#include "base/compare.h"
#include "base/crc.h"
#include "base/hash.h"
#include "base/mem.h"
#include <assert.h>
#include <inttypes.h>
#include <string.h>

enum {
    RUN_BYTES = 3 << 19, /* of one read */
    /* Until the footer is decoded, it is unknown how much of a record's end is payload. */
    END_BYTES = RECORD_FOOTER_BYTES_MAX + RECORD_ALIGN_BYTES,
};

/* --- headers and footers --- */

/* The footer ends the record, of which `tail` is the last part. Its first block has its length. */
static enum err decode_footer(struct slice tail, const struct segment_identity *identity,
                              const struct index_record *record, struct record *out)
{
    for (uint32_t bytes = RECORD_ALIGN_BYTES;
         bytes <= RECORD_FOOTER_BYTES_MAX && bytes <= tail.bytes; bytes *= 2) {
        struct slice footer = slice_skip(tail, tail.bytes - bytes);
        if (record_claimed_bytes(footer.data, identity) == bytes)
            return record_decode(footer, identity, RECORD_FOOTER, record->offset, out);
    }
    return FAIL(ERR_CORRUPT, "streamed record without a footer");
}

static enum err match_row(const struct record *found, const struct index_record *record)
{
    if (!block_id_equal(found->block, record->key.block) || found->slot != record->key.slot ||
        record_total_bytes(found->kind, found->payload_bytes, &found->hint) != record->bytes)
        return FAIL(ERR_CORRUPT, "record does not match its index row");
    return OK;
}

static enum err read_exactly(struct io *io, struct file *file, struct buf *buf, size_t at,
                             uint64_t bytes, uint64_t offset)
{
    size_t got = 0;
    TRY(io_read(io, file, buf, at, (size_t)bytes, offset, &got));
    return got == bytes ? OK : FAIL(ERR_CORRUPT, "record beyond the end of its segment");
}

static enum err read_footer(struct io *io, struct file *file,
                            const struct segment_identity *identity,
                            const struct index_record *record, struct buf *memory,
                            struct record *out)
{
    if (record->bytes < RECORD_FOOTER_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "record is too short for a footer");
    TRY(read_exactly(io, file, memory, RECORD_HEADER_BYTES, RECORD_FOOTER_BYTES_MAX,
                     record->offset + record->bytes - RECORD_FOOTER_BYTES_MAX));
    TRY(decode_footer(buf_slice(memory, RECORD_HEADER_BYTES, RECORD_FOOTER_BYTES_MAX), identity,
                      record, out));
    return match_row(out, record);
}

/* A footer repeats its header, so it is enough by itself. */
static enum err identify(struct io *io, struct file *file, const struct segment_identity *identity,
                         const struct index_record *record, struct buf *memory, struct record *out)
{
    enum err err = read_exactly(io, file, memory, 0, RECORD_HEADER_BYTES, record->offset);
    if (err == OK)
        err = record_decode(buf_slice(memory, 0, RECORD_HEADER_BYTES), identity, RECORD_HEADER,
                            record->offset, out);
    if (err == OK && out->kind == RECORD_ONE_SHOT)
        return match_row(out, record);
    enum err footer_err = read_footer(io, file, identity, record, memory, out);
    return err == OK || footer_err == OK ? footer_err : err;
}

static enum err identify_through(struct io *io, struct drive *drive, bool direct,
                                 const struct index_record *record, struct buf *memory,
                                 struct record *out)
{
    TRY(drive_check(drive));
    struct segment_file *segment = drive_segment_acquire(drive, record->segment);
    if (segment == NULL)
        return FAIL(ERR_NOT_FOUND, "missing segment=%" PRIu64, record->segment);
    struct file *file = NULL;
    enum err err = drive_segment_file(io, drive, segment, direct, &file);
    if (err == OK)
        err = identify(io, file, &segment->identity, record, memory, out);
    drive_segment_release(drive, segment);
    return err == ERR_MISMATCH ? ERR_CORRUPT : err;
}

enum err record_identify(struct io *io, struct drive *drive, const struct index_record *record,
                         struct buf *memory, struct record *out)
{
    enum err err = identify_through(io, drive, false, record, memory, out);
    if (err == ERR_CORRUPT || err == ERR_IO)
        err = identify_through(io, drive, true, record, memory, out);
    return err;
}

/* --- whole records, from front to back --- */

/* A part of a segment in memory. It only moves forward, so no byte is read twice. */
struct window {
    struct file *file;
    struct buf *buf;
    uint64_t from, to; /* what it holds */
    uint64_t end;      /* nothing is read beyond it */
};

/* The slice is valid until the next call. */
static enum err window_view(struct io *io, struct window *window, uint64_t offset, size_t bytes,
                            struct slice *out)
{
    struct buf *buf = window->buf;
    if (offset < window->from || offset + bytes > window->to) {
        size_t kept = offset >= window->from && offset < window->to ? window->to - offset : 0;
        if (kept > 0)
            memmove(buf->data, buf->data + (offset - window->from), kept);
        window->from = offset;
        window->to = offset + kept;
        uint64_t rest = window->end - window->to;
        size_t got = rest < buf->capacity - kept ? (size_t)rest : buf->capacity - kept;
        TRY(io_read(io, window->file, buf, kept, got, window->to, &got));
        window->to += got / RECORD_ALIGN_BYTES * RECORD_ALIGN_BYTES;
    }
    if (offset + bytes > window->to)
        return FAIL(ERR_CORRUPT, "record beyond the end of its segment");
    *out = buf_slice(buf, offset - window->from, bytes);
    return OK;
}

/* Of the payload as it was read. */
struct sums {
    struct hasher *hasher;
    uint32_t bytes;
    uint32_t cell_crcs[RECORD_CELLS_MAX];
};

static void add_cell(struct sums *sums, struct slice cell)
{
    assert(sums->bytes < RECORD_PAYLOAD_BYTES_MAX);
    sums->cell_crcs[sums->bytes / RECORD_CELL_BYTES] = crc32c_update(0, cell);
    hasher_update(sums->hasher, cell);
    sums->bytes += (uint32_t)cell.bytes;
}

static enum err match_sums(const struct sums *sums, const struct record *found)
{
    assert(sums->bytes == found->payload_bytes);
    for (uint32_t cell = 0; cell < record_cells(sums->bytes); cell++) {
        if (sums->cell_crcs[cell] != found->cell_crcs[cell])
            return FAIL(ERR_CORRUPT, "checksum mismatch in cell %u", cell);
    }
    struct hash128 hash = hasher_value(sums->hasher);
    return hash128_equal(&hash, &found->payload_hash) ? OK
                                                      : FAIL(ERR_CORRUPT, "payload hash mismatch");
}

static enum err check_one(struct io *io, struct window *window,
                          const struct segment_identity *identity,
                          const struct index_record *record)
{
    if (record->bytes < RECORD_HEADER_BYTES ||
        record->bytes > RECORD_HEADER_BYTES + RECORD_PAYLOAD_BYTES_MAX + RECORD_FOOTER_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "index row has an invalid record size");
    AUTO(hasher) hasher = hasher_new();
    struct sums sums = {.hasher = hasher};
    struct record found;
    struct slice view = {0};
    TRY(window_view(io, window, record->offset, RECORD_HEADER_BYTES, &view));
    TRY(record_decode(view, identity, RECORD_HEADER, record->offset, &found));
    uint64_t at = record->offset + RECORD_HEADER_BYTES;
    uint64_t end = record->offset + record->bytes;
    for (; at + RECORD_CELL_BYTES + END_BYTES <= end; at += RECORD_CELL_BYTES) {
        TRY(window_view(io, window, at, RECORD_CELL_BYTES, &view));
        add_cell(&sums, view);
    }
    TRY(window_view(io, window, at, (size_t)(end - at), &view));
    if (found.kind == RECORD_STREAMED)
        TRY(decode_footer(view, identity, record, &found));
    TRY(match_row(&found, record));
    for (view = slice_first(view, found.payload_bytes - sums.bytes); view.bytes > 0;) {
        struct slice cell = slice_first(view, RECORD_CELL_BYTES);
        add_cell(&sums, cell);
        view = slice_skip(view, cell.bytes);
    }
    return match_sums(&sums, &found);
}

static enum err check_all(struct io *io, struct file *file, const struct segment_identity *identity,
                          const struct index_record *records, uint32_t count, uint32_t *out_intact)
{
    struct window window = {.file = file};
    for (uint32_t i = 0; i < count; i++) {
        if (records[i].offset + records[i].bytes > window.end)
            window.end = records[i].offset + records[i].bytes;
    }
    uint64_t bytes = window.end - records[0].offset;
    AUTO(buf) buf = buf_new(bytes < RUN_BYTES ? (size_t)bytes : RUN_BYTES);
    window.buf = buf;
    for (; *out_intact < count; ++*out_intact)
        TRY(check_one(io, &window, identity, &records[*out_intact]));
    return OK;
}

enum err record_check_run(struct io *io, struct drive *drive, const struct index_record *records,
                          uint32_t count, uint32_t *out_intact)
{
    assert(count > 0);
    assert(records[0].segment == records[count - 1].segment);
    *out_intact = 0;
    TRY(drive_check(drive));
    struct segment_file *segment = drive_segment_acquire(drive, records[0].segment);
    if (segment == NULL)
        return FAIL(ERR_NOT_FOUND, "missing segment=%" PRIu64, records[0].segment);
    struct file *file = NULL;
    enum err err = drive_segment_file(io, drive, segment, true, &file);
    if (err == OK)
        err = check_all(io, file, &segment->identity, records, count, out_intact);
    drive_segment_release(drive, segment);
    return err == ERR_MISMATCH ? ERR_CORRUPT : err;
}

enum err record_check(struct io *io, struct drive *drive, const struct index_record *record)
{
    return record_check_run(io, drive, record, 1, &(uint32_t){0});
}

/* --- payloads --- */

static enum err check_cells(struct io *io, struct file *file, const struct place *place,
                            const uint32_t *cell_crcs)
{
    uint64_t from = place->offset + RECORD_HEADER_BYTES;
    AUTO(buf) buf = buf_new(MIN(place->bytes, RUN_BYTES));
    struct window window = {file, buf, .end = from + record_align(place->payload_bytes)};
    for (uint32_t cell = 0; cell < record_cells(place->payload_bytes); cell++) {
        struct slice view = {0};
        TRY(window_view(io, &window, from + (uint64_t)cell * RECORD_CELL_BYTES,
                        record_cell_bytes(place->payload_bytes, cell), &view));
        if (!record_cell_matches(cell_crcs, place->payload_bytes, cell, view))
            return FAIL(ERR_CORRUPT, "checksum mismatch in cell %u", cell);
    }
    return OK;
}

static enum err check_payload(struct io *io, struct file *file,
                              const struct segment_identity *identity, const struct shard_key *key,
                              struct place *place)
{
    /* A row that recovery made from a trailer has no lengths. */
    if (place->block_bytes > 0 && place->cell_count == record_cells(place->payload_bytes))
        return check_cells(io, file, place, place->cell_crcs);
    struct index_record record = record_at(key, place);
    AUTO(buf) memory = buf_new(RECORD_HEADER_BYTES + RECORD_FOOTER_BYTES_MAX);
    AUTO_FREE struct record *found = mem_new(struct record);
    TRY(identify(io, file, identity, &record, memory, found));
    struct place complete = place_of_record(found, place->segment, place->bytes);
    complete.bad = place->bad;
    complete.is_unproven = place->is_unproven;
    *place = complete;
    return check_cells(io, file, place, found->cell_crcs);
}

enum err record_check_payload(struct io *io, struct drive *drive, const struct shard_key *key,
                              struct place *place)
{
    struct segment_file *segment = drive_segment_acquire(drive, place->segment);
    if (segment == NULL)
        return FAIL(ERR_NOT_FOUND, "missing segment=%" PRIu64, place->segment);
    struct file *file = NULL;
    enum err err = drive_segment_file(io, drive, segment, true, &file);
    if (err == OK)
        err = check_payload(io, file, &segment->identity, key, place);
    drive_segment_release(drive, segment);
    return err == ERR_MISMATCH ? ERR_CORRUPT : err;
}
