/* Cells of one shard, checked. */
#include "shard_reader.h"

#include "bad_marks.h"
#include "base/cause.h"
#include "base/crc.h"
#include "base/hash.h"
#include "base/mem.h"
#include "drive_inventory.h"
#include "erasure/geometry.h"
#include <assert.h>
#include <inttypes.h>

/* --- footers: CRCs that are too many for an index row --- */

static uint32_t *find_footer(struct shard_reader *reader, uint32_t cell_count)
{
    struct drive *drive = reader->drive;
    uint32_t *crcs = NULL;
    pthread_mutex_lock(&drive->mutex);
    for (unsigned i = 0; crcs == NULL && i < DRIVE_FOOTERS_MAX; i++) {
        struct footer_entry *entry = &drive->footers[i];
        if (entry->cell_crcs != NULL && entry->segment == reader->place.segment &&
            entry->offset == reader->place.offset && entry->cell_count == cell_count) {
            entry->used_at = ++drive->footer_clock;
            crcs = mem_copy(entry->cell_crcs, cell_count * sizeof(uint32_t));
        }
    }
    pthread_mutex_unlock(&drive->mutex);
    return crcs;
}

static void keep_footer(struct shard_reader *reader, const struct record *footer)
{
    struct drive *drive = reader->drive;
    pthread_mutex_lock(&drive->mutex);
    struct footer_entry *oldest = &drive->footers[0];
    for (unsigned i = 1; i < DRIVE_FOOTERS_MAX; i++) {
        if (drive->footers[i].used_at < oldest->used_at)
            oldest = &drive->footers[i];
    }
    mem_free(oldest->cell_crcs);
    *oldest = (struct footer_entry){
        .segment = reader->place.segment,
        .offset = reader->place.offset,
        .used_at = ++drive->footer_clock,
        .cell_count = footer->cell_count,
        .cell_crcs = mem_copy(footer->cell_crcs, footer->cell_count * sizeof(uint32_t)),
    };
    pthread_mutex_unlock(&drive->mutex);
}

static enum err read_footer(struct io *io, struct shard_reader *reader, bool direct,
                            const struct shard_key *key, struct record *out)
{
    const struct place *place = &reader->place;
    uint64_t offset = place->offset + RECORD_HEADER_BYTES + record_align(place->payload_bytes);
    uint64_t bytes = place->offset + place->bytes - offset;
    if (bytes != 4096 && bytes != RECORD_FOOTER_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "index row has an invalid footer size");
    struct file *file = NULL;
    TRY(drive_segment_file(io, reader->drive, reader->segment, direct, &file));
    AUTO(buf) buf = buf_new(RECORD_FOOTER_BYTES_MAX);
    size_t got = 0;
    TRY(io_read(io, file, buf, 0, (size_t)bytes, offset, &got));
    if (got != bytes)
        return FAIL(ERR_CORRUPT, "footer beyond the end of its segment");
    TRY(record_decode(slice_of(buf->data, got), &reader->segment->identity, RECORD_FOOTER,
                      place->offset, out));
    if (!block_id_equal(out->block, key->block) || out->slot != key->slot ||
        out->payload_bytes != place->payload_bytes)
        return FAIL(ERR_CORRUPT, "footer belongs to another block");
    return OK;
}

static enum err load_footer(struct io *io, struct shard_reader *reader, const struct shard_key *key)
{
    uint32_t cell_count = record_cells(reader->place.payload_bytes);
    reader->footer_crcs = find_footer(reader, cell_count);
    if (reader->footer_crcs != NULL)
        return OK;
    AUTO_FREE struct record *footer = mem_new(struct record);
    enum err err = read_footer(io, reader, false, key, footer);
    if (err == ERR_CORRUPT || err == ERR_MISMATCH || err == ERR_IO)
        err = read_footer(io, reader, true, key, footer);
    if (err == OK) {
        keep_footer(reader, footer);
        reader->footer_crcs = mem_copy(footer->cell_crcs, cell_count * sizeof(uint32_t));
    }
    return err == ERR_MISMATCH ? ERR_CORRUPT : err;
}

/* --- opening --- */

/* The row was made from a checked record. */
static enum err check_place(const struct place *place, const struct shard_wanted *wanted)
{
    unsigned slot = wanted->key.slot;
    if (place->epoch < wanted->epoch_min)
        return FAIL(ERR_NOT_FOUND, "shard is from an earlier epoch slot=%u", slot);
    if (place->bad)
        return FAIL(ERR_CORRUPT, "shard was found damaged at startup slot=%u", slot);
    struct geometry geometry = {place->data_shards, place->parity_shards, place->unit_bytes};
    if (place->data_shards != wanted->data_shards ||
        place->parity_shards != wanted->parity_shards ||
        place->block_bytes != wanted->block_bytes ||
        geometry_check(geometry, wanted->block_bytes) != OK ||
        place->payload_bytes != geometry_shard_bytes(geometry, wanted->block_bytes, slot))
        return FAIL(ERR_CORRUPT, "shard does not match its block slot=%u", slot);
    if (wanted->unit_bytes != 0 && place->unit_bytes != wanted->unit_bytes)
        return FAIL(ERR_CORRUPT, "shards of one block have different unit sizes slot=%u", slot);
    return OK;
}

enum err shard_find(struct io *io, struct drive *drive, const struct shard_wanted *wanted,
                    struct place *out_place)
{
    out_place->epoch = 0;
    TRY(drive_check(drive));
    TRY(bad_mark_find_reviewed(io, drive, &wanted->key, out_place));
    TRY(check_place(out_place, wanted));
    if (inventory_is_absent(drive, out_place->segment))
        return FAIL(ERR_CORRUPT, "the shard's segment is missing segment=%" PRIu64,
                    out_place->segment);
    return OK;
}

enum err shard_find_afresh(struct io *io, struct drive *drive, const struct shard_wanted *wanted,
                           struct place *out_place)
{
    out_place->bad = false;
    enum err err = shard_find(io, drive, wanted, out_place);
    if ((err != ERR_CORRUPT && err != ERR_NOT_FOUND) || !out_place->bad)
        return err;
    TRY(bad_mark_review(io, drive, &wanted->key, out_place));
    return check_place(out_place, wanted);
}

/* A reader that is loading a shard's footer or opening its file. Other readers of that shard on the
 * same reactor wait for it, so that the pieces of a window reach the disk together and in order. */
struct shard_opening {
    struct shard_opening *next;
    const struct io *io;
    const struct place *place;
    struct signal ended;
};

/* The link to the opening of the same shard and reactor, or the last link. The mutex is held. */
static struct shard_opening **find_opening(struct drive *drive, const struct shard_opening *own)
{
    struct shard_opening **link = &drive->openings;
    while (*link != NULL &&
           ((*link)->io != own->io || (*link)->place->segment != own->place->segment ||
            (*link)->place->offset != own->place->offset))
        link = &(*link)->next;
    return link;
}

static enum err prepare(struct io *io, struct shard_reader *reader)
{
    if (reader->place.cell_count != record_cells(reader->place.payload_bytes))
        TRY(load_footer(io, reader, &reader->key));
    struct file *file = NULL;
    return drive_segment_file(io, reader->drive, reader->segment, false, &file);
}

static enum err prepare_in_turn(struct io *io, struct shard_reader *reader)
{
    struct drive *drive = reader->drive;
    struct shard_opening own = {.io = io, .place = &reader->place};
    signal_init(&own.ended);
    pthread_mutex_lock(&drive->mutex);
    struct shard_opening **link = find_opening(drive, &own);
    struct shard_opening *first = *link;
    if (first == NULL)
        *link = &own;
    pthread_mutex_unlock(&drive->mutex);
    if (first != NULL) {
        TRY(signal_wait(io, &first->ended, 0));
        return prepare(io, reader);
    }
    enum err err = prepare(io, reader);
    pthread_mutex_lock(&drive->mutex);
    link = find_opening(drive, &own);
    assert(*link == &own);
    *link = own.next;
    pthread_mutex_unlock(&drive->mutex);
    signal_wake_all(io, &own.ended);
    return err;
}

enum err shard_reader_open(struct io *io, struct drive *drive, const struct shard_wanted *wanted,
                           struct shard_reader *out)
{
    *out = (struct shard_reader){.drive = drive, .key = wanted->key};
    TRY(shard_find(io, drive, wanted, &out->place));
    assert(out->place.epoch >= wanted->epoch_min); /* I17 */
    out->segment = drive_segment_acquire(drive, out->place.segment);
    if (out->segment == NULL)
        return FAIL(ERR_CORRUPT, "the shard's segment is missing segment=%" PRIu64,
                    out->place.segment);
    bool is_long = out->place.payload_bytes > GEOMETRY_UNIT_BYTES_MAX;
    enum err err = is_long ? prepare_in_turn(io, out) : prepare(io, out);
    if (err != OK)
        shard_reader_deinit(out);
    return err;
}

void shard_reader_deinit(struct shard_reader *reader)
{
    if (reader->segment != NULL)
        drive_segment_release(reader->drive, TAKE(reader->segment));
    mem_free(TAKE(reader->footer_crcs));
}

/* --- reading --- */

struct cell_range shard_reader_cover(const struct shard_reader *reader, uint32_t offset,
                                     uint32_t bytes)
{
    assert(offset + bytes <= reader->place.payload_bytes);
    uint32_t to = (offset + bytes + RECORD_CELL_BYTES - 1) / RECORD_CELL_BYTES * RECORD_CELL_BYTES;
    return (struct cell_range){
        .from = offset / RECORD_CELL_BYTES * RECORD_CELL_BYTES,
        .to = to < reader->place.payload_bytes ? to : reader->place.payload_bytes,
    };
}

static const uint32_t *cell_crcs_of(const struct shard_reader *reader)
{
    return reader->footer_crcs != NULL ? reader->footer_crcs : reader->place.cell_crcs;
}

uint32_t shard_reader_crc(const struct shard_reader *reader, struct cell_range range)
{
    assert(range.from % RECORD_CELL_BYTES == 0);
    return crc32c_of_chunks(cell_crcs_of(reader) + range.from / RECORD_CELL_BYTES,
                            RECORD_CELL_BYTES, range.to - range.from);
}

static bool cell_is_good(const struct shard_reader *reader, uint32_t offset, const uint8_t *data)
{
    const uint32_t *crcs = cell_crcs_of(reader);
    uint32_t index = offset / RECORD_CELL_BYTES;
    uint32_t bytes = record_cell_bytes(reader->place.payload_bytes, index);
    return record_cell_matches(crcs, reader->place.payload_bytes, index, slice_of(data, bytes));
}

/* Past the page cache, into memory of its own: the caller's may be too small for whole blocks. */
static enum err read_cell_again(struct io *io, struct shard_reader *reader, uint32_t offset,
                                uint8_t *out)
{
    const struct place *place = &reader->place;
    uint32_t bytes = record_cell_bytes(place->payload_bytes, offset / RECORD_CELL_BYTES);
    struct file *file = NULL;
    TRY(drive_segment_file(io, reader->drive, reader->segment, true, &file));
    AUTO(buf) buf = buf_new(RECORD_CELL_BYTES);
    size_t got = 0;
    TRY(io_read(io, file, buf, 0, (size_t)record_align(bytes),
                place->offset + RECORD_HEADER_BYTES + offset, &got));
    bool good = got >= bytes && cell_is_good(reader, offset, buf->data);
    if (!good && reader->given_up != NULL && *reader->given_up)
        return ERR_CANCELED;
    if (!good)
        return cause_blame(ERR_CORRUPT, "drive %s: checksum mismatch segment=%" PRIu64,
                           reader->drive->directory, place->segment);
    memcpy(out, buf->data, bytes);
    return OK;
}

/* Returns whether it was noted before. With only one place for each, two units that are read in
 * turn could displace each other forever. */
static bool note_miss(struct drive *drive, uint64_t hash)
{
    enum { WAYS = 8 };
    _Atomic uint32_t *set = &drive->recent_reads[hash % (DRIVE_RECENT_READS_MAX / WAYS) * WAYS];
    uint32_t tag = (uint32_t)(hash >> 32);
    uint32_t displaced = tag;
    for (unsigned way = 0; way < WAYS; way++) {
        displaced = atomic_exchange(&set[way], displaced);
        if (displaced == tag)
            return true;
    }
    return false;
}

/* Filling the page cache doubles the processor time of a long read, and most are never repeated. So
 * a piece is cached only when it is missed again soon, or lacks just a few evicted pages. */
static bool bypasses_cache(const struct shard_reader *reader, struct file *file, uint64_t offset,
                           size_t bytes)
{
    if (bytes < GEOMETRY_UNIT_BYTES_MAX || !file_is_uncached(file, offset, bytes))
        return false;
    bool is_repeated = false;
    /* Each unit is noted, because the next reader may ask for other sizes. */
    for (size_t i = 0; i < bytes / GEOMETRY_UNIT_BYTES_MAX; i++) {
        uint64_t unit[] = {reader->place.segment, offset / GEOMETRY_UNIT_BYTES_MAX + i};
        is_repeated |= note_miss(reader->drive, hash64_of(slice_of(unit, sizeof unit)));
    }
    return !is_repeated;
}

enum err shard_reader_read(struct io *io, struct shard_reader *reader, struct cell_range range,
                           struct buf *buf)
{
    assert(range.to > range.from);
    assert(range.to - range.from <= buf->capacity);
    assert(range.from % RECORD_CELL_BYTES == 0); /* I16: only whole cells can be verified */
    assert(range.to % RECORD_CELL_BYTES == 0 || range.to == reader->place.payload_bytes); /* I16 */
    struct file *file = NULL;
    TRY(drive_segment_file(io, reader->drive, reader->segment, false, &file));
    size_t got = 0;
    size_t wanted = range.to - range.from;
    uint64_t offset = reader->place.offset + RECORD_HEADER_BYTES + range.from;
    struct file *direct = NULL;
    if (bypasses_cache(reader, file, offset, wanted) &&
        drive_segment_file(io, reader->drive, reader->segment, true, &direct) == OK) {
        file = direct;
        wanted = (size_t)record_align(wanted);
    }
    enum err err = io_read(io, file, buf, 0, wanted, offset, &got);
    if (err != OK && err != ERR_IO)
        return err;
    if (err == ERR_IO)
        got = 0; /* perhaps only one sector: try cell by cell */
    for (uint32_t at = range.from; at < range.to; at += RECORD_CELL_BYTES) {
        uint32_t bytes = record_cell_bytes(reader->place.payload_bytes, at / RECORD_CELL_BYTES);
        uint8_t *data = buf->data + (at - range.from);
        bool good = at - range.from + bytes <= got && cell_is_good(reader, at, data);
        if (!good)
            TRY(read_cell_again(io, reader, at, data));
    }
    return OK;
}
