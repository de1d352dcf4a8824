/* See sim_body_files.h. */
#include "sim_body_files.h"

#include "backup_file.h"
#include "base/compare.h"
#include "base/crc.h"
#include "base/mem.h"
#include "log_format.h"
#include "segment.h"
#include "sim_body.h"

#include <assert.h>
#include <stdio.h>
#include <tar.h>
#include <zstd.h>

enum { PAGE_BYTES = 4096 };

/* It has its final length and is all zeros at first. */
struct file_writer {
    uint8_t *data;
    uint32_t bytes, used;
    uint64_t random;
};

static uint32_t draw(struct file_writer *file, uint64_t bound)
{
    return (uint32_t)noise_draw(&file->random, bound);
}

static void put_noise(struct file_writer *file, void *out, uint32_t bytes)
{
    noise_fill(out, bytes, noise_draw(&file->random, UINT64_MAX));
}

static uint32_t room(const struct file_writer *file)
{
    return file->bytes - file->used;
}

static uint8_t *take(struct file_writer *file, size_t bytes)
{
    assert(bytes <= room(file));
    file->used += (uint32_t)bytes;
    return file->data + file->used - bytes;
}

static void append(struct file_writer *file, const struct bytes *bytes)
{
    assert(!bytes->overflow);
    memcpy(take(file, bytes->bytes), bytes->data, bytes->bytes);
}

/* The length of a member, of which a file has a few. */
static uint32_t draw_member(struct file_writer *file, uint32_t bytes_max)
{
    uint32_t bytes = PAGE_BYTES + draw(file, file->bytes / 2);
    return MIN(bytes, bytes_max);
}

/* --- tar: POSIX.1-2017, pax, "ustar Interchange Format" --- */

static void write_tar(struct file_writer *file)
{
    enum { BLOCK = 512, MODE = 100, SIZE = 124, SUM = 148, TYPE = 156, MAGIC = 257 };
    uint32_t padding = (2 + draw(file, 20)) * BLOCK; /* the end marker, and the rest of a record */
    for (unsigned number = 0; room(file) >= padding + 2 * BLOCK; number++) {
        char *header = (char *)take(file, BLOCK);
        uint32_t bytes = draw_member(file, (room(file) - padding) / BLOCK * BLOCK);
        snprintf(header, MODE, "file-%u", number);
        snprintf(header + MODE, 8, "%07o", 0644u);
        snprintf(header + SIZE, 12, "%011o", bytes);
        memset(header + SUM, ' ', 8);
        header[TYPE] = REGTYPE;
        memcpy(header + MAGIC, TMAGIC "\0" TVERSION, TMAGLEN + TVERSLEN);
        unsigned sum = 0;
        for (unsigned i = 0; i < BLOCK; i++)
            sum += (uint8_t)header[i];
        snprintf(header + SUM, 7, "%06o", sum & 0777777);
        put_noise(file, take(file, (bytes + BLOCK - 1) / BLOCK * BLOCK), bytes);
    }
}

/* --- SQLite: "Database File Format" --- */

static void store_big(uint8_t *out, uint32_t value, unsigned bytes)
{
    for (unsigned i = 0; i < bytes; i++)
        out[i] = (uint8_t)(value >> 8 * (bytes - 1 - i));
}

/* A varint of four bytes. */
static void store_varint(uint8_t *out, uint32_t value)
{
    for (unsigned i = 0; i < 4; i++)
        out[i] = (uint8_t)((value >> 7 * (3 - i) & 0x7f) | (i < 3 ? 0x80 : 0));
}

/* A leaf of a table with one row, of which `local` bytes are in this page. Returns their place. */
static uint8_t *write_leaf(uint8_t *page, unsigned header, uint32_t row_bytes, uint32_t local)
{
    uint32_t cell = PAGE_BYTES - 5 - local - (local < row_bytes ? 4 : 0);
    page[header] = 13;
    store_big(page + header + 3, 1, 2);
    store_big(page + header + 5, cell, 2);
    store_big(page + header + 8, cell, 2);
    store_varint(page + cell, row_bytes);
    page[cell + 4] = 1; /* rowid */
    return page + cell + 5;
}

/* One blob, which ends in zeros like one that zeroblob() has reserved. */
static void write_sqlite(struct file_writer *file)
{
    enum { LOCAL = 489, OVERFLOW = PAGE_BYTES - 4, ROW_HEADER = 5 };
    static const char head[] = "SQLite format 3\0\x10\0\1\1\0\x40\x20\x20";
    static const char schema[] = "\6\x17\x0f\x0f\1\x2f"
                                 "tablett\2CREATE TABLE t(b)";
    uint32_t pages = file->bytes / PAGE_BYTES;
    uint32_t written = pages - draw(file, pages / 4 + 4);
    uint8_t *page = take(file, PAGE_BYTES);
    memcpy(page, head, sizeof head - 1);
    store_big(page + 28, pages, 4);
    store_big(page + 44, 4, 4); /* schema format */
    store_big(page + 56, 1, 4); /* UTF-8 */
    memcpy(write_leaf(page, 100, sizeof schema - 1, sizeof schema - 1), schema, sizeof schema - 1);

    uint32_t row_bytes = LOCAL + (pages - 2) * OVERFLOW;
    uint8_t *row = write_leaf(take(file, PAGE_BYTES), 0, row_bytes, LOCAL);
    row[0] = ROW_HEADER;
    store_varint(row + 1, 2 * (row_bytes - ROW_HEADER) + 12);
    put_noise(file, row + ROW_HEADER, LOCAL - ROW_HEADER);
    uint8_t *link = row + LOCAL;
    for (uint32_t number = 3; number <= pages; number++) {
        store_big(link, number, 4);
        link = take(file, PAGE_BYTES);
        if (number <= written)
            put_noise(file, link + 4, OVERFLOW);
    }
}

/* --- zstd: RFC 8878 --- */

/* Frames like those of a compressed block, and a skippable one as padding. */
static void write_zstd(struct file_writer *file)
{
    enum { PLAIN_BYTES = 64 << 10, SKIPPABLE_HEADER = 8 };
    AUTO_FREE uint8_t *plain = mem_alloc(PLAIN_BYTES);
    ZSTD_CCtx *context = ZSTD_createCCtx();
    for (uint32_t padding = PAGE_BYTES + draw(file, 4 * PAGE_BYTES); room(file) > padding;) {
        uint32_t bytes = MIN(room(file) - padding + 1024, (uint32_t)PLAIN_BYTES);
        put_noise(file, plain, bytes);
        text_fill(plain, bytes / 8, draw(file, UINT32_MAX));
        size_t stored =
            ZSTD_compressCCtx(context, file->data + file->used, room(file), plain, bytes, 1);
        assert(!ZSTD_isError(stored));
        (void)take(file, stored);
    }
    ZSTD_freeCCtx(context);
    uint8_t *skippable = take(file, SKIPPABLE_HEADER);
    memset(skippable, 0, SKIPPABLE_HEADER + room(file)); /* the compressor's scratch space */
    store_u32(skippable, ZSTD_MAGIC_SKIPPABLE_START);
    store_u32(skippable + 4, room(file));
}

/* --- Shale's own files --- */

static struct segment_entry write_record(struct file_writer *file,
                                         const struct segment_identity *identity, uint32_t bytes)
{
    bool is_streamed = bytes > RECORD_ONE_SHOT_BYTES_MAX || draw(file, 2) == 0;
    struct record record = {
        .kind = is_streamed ? RECORD_STREAMED : RECORD_ONE_SHOT,
        .block = {.volume = 1 + draw(file, 4), .sequence = 1 + draw(file, 100)}, /* likely in use */
        .data_shards = 1,
        .unit_bytes = PAGE_BYTES,
        .epoch = 1,
        .offset = file->used,
        .durable_offset = file->used,
        .payload_bytes = bytes,
        .hint = {.bucket_name = SLICE_LITERAL("bucket"), .key = SLICE_LITERAL("key")}};
    uint8_t *header = take(file, RECORD_HEADER_BYTES);
    if (is_streamed)
        record_encode(&record, identity, RECORD_HEADER, header);
    uint8_t *payload = take(file, record_align(bytes));
    put_noise(file, payload, bytes);
    record.block_bytes = bytes;
    record.payload_hash = hash128_of(slice_of(payload, bytes));
    record.cell_count = record_cells(bytes);
    for (uint32_t i = 0; i < record.cell_count; i++)
        record.cell_crcs[i] = crc32c_update(
            0, slice_of(payload + (size_t)i * RECORD_CELL_BYTES, record_cell_bytes(bytes, i)));
    if (is_streamed)
        record_encode(&record, identity, RECORD_FOOTER,
                      take(file, record_footer_bytes(bytes, &record.hint)));
    else
        record_encode(&record, identity, RECORD_HEADER, header);
    return (struct segment_entry){
        .block = record.block, .offset = record.offset, .bytes = file->used - record.offset};
}

/* A sealed one, or an open one with preallocated space. */
static void write_segment(struct file_writer *file)
{
    enum { RECORDS_MAX = 64, TRAILER_BYTES = 2 * PAGE_BYTES };
    enum { RESERVED = RECORD_HEADER_BYTES + RECORD_FOOTER_BYTES_MAX + TRAILER_BYTES };
    struct segment_header header = {.kind = SEGMENT_STREAMED};
    struct segment_entry entries[RECORDS_MAX];
    uint32_t count = 0;
    put_noise(file, &header.identity, sizeof header.identity);
    header.identity.segment = 1 + draw(file, 4);
    segment_header_encode(&header, take(file, SEGMENT_HEADER_BYTES));
    while (count < RECORDS_MAX && room(file) >= RESERVED + PAGE_BYTES) {
        uint32_t bytes = draw_member(file, (room(file) - RESERVED) / PAGE_BYTES * PAGE_BYTES);
        entries[count++] = write_record(file, &header.identity, bytes);
    }
    AUTO_VALUE(bytes) trailer = {.max = TRAILER_BYTES};
    segment_trailer_encode(&header.identity, file->used, entries, count, &trailer);
    if (draw(file, 2) == 0)
        append(file, &trailer);
}

static void write_raft_log(struct file_writer *file)
{
    enum { ENTRY_BYTES_MAX = 256 << 10 };
    struct log_place place = {.segment = 1};
    AUTO_FREE uint8_t *entry = mem_alloc(ENTRY_BYTES_MAX);
    uint32_t unwritten = (2 + draw(file, 4)) * LOG_BLOCK_BYTES;
    put_noise(file, place.log_id, sizeof place.log_id);
    log_header_encode(take(file, LOG_HEADER_BYTES), place.log_id, place.segment);
    for (uint64_t index = 1; room(file) >= unwritten + 2 * LOG_BLOCK_BYTES; index++) {
        uint32_t bytes = draw_member(file, MIN(room(file) - unwritten, (uint32_t)ENTRY_BYTES_MAX));
        struct log_record record = {
            .type = LOG_RECORD_ENTRY, .group = 1, .term = 1, .index = index};
        record.bytes = slice_of(entry, bytes);
        put_noise(file, entry, bytes);
        AUTO_VALUE(bytes) stream = {.max = 2 * ENTRY_BYTES_MAX};
        log_batch_record_encode(&stream, &(struct log_batch_record){.sequence = index - 1});
        log_record_encode(&stream, &record);
        struct log_encoder encoder = {.block_count = log_block_count(stream.bytes)};
        place.offset = file->used;
        encoder.blocks = take(file, (size_t)encoder.block_count * LOG_BLOCK_BYTES);
        log_encoder_put(&encoder, bytes_slice(&stream));
        log_encoder_finish(&encoder, &place, index, index - 1);
    }
}

/* The rows are encrypted, so zeros serve as well as any. */
static void write_backup(struct file_writer *file)
{
    enum { OVERHEAD = BACKUP_FRAME_BYTES_MAX - META_ROWS_BYTES_MAX, ROWS_BYTES = 64 << 10 };
    static const uint8_t rows[ROWS_BYTES + OVERHEAD];
    struct backup_header header = {.key.cost_log2 = BACKUP_COST_LOG2};
    uint8_t key[BACKUP_KEY_BYTES];
    AUTO_VALUE(bytes) encoded = {.max = BACKUP_HEADER_BYTES_MAX};
    AUTO_VALUE(backup_cipher) cipher = {0};
    put_noise(file, key, sizeof key);
    put_noise(file, header.salt, sizeof header.salt);
    backup_header_encode(&header, &encoded);
    backup_cipher_init(&cipher, key, bytes_slice(&encoded));
    append(file, &encoded);
    while (room(file) > 0) {
        AUTO_VALUE(bytes) frame = {.max = BACKUP_FRAME_BYTES_MAX};
        bool is_last = room(file) - OVERHEAD <= sizeof rows;
        backup_frame_seal(&cipher, slice_of(rows, is_last ? room(file) - OVERHEAD : ROWS_BYTES),
                          is_last, &frame);
        append(file, &frame);
    }
}

void body_file_fill(uint8_t *out, uint32_t bytes, enum body_file format, uint64_t seed)
{
    static void (*const writers[BODY_FILE_COUNT])(struct file_writer *file) = {
        [BODY_FILE_TAR] = write_tar,           [BODY_FILE_SQLITE] = write_sqlite,
        [BODY_FILE_ZSTD] = write_zstd,         [BODY_FILE_SEGMENT] = write_segment,
        [BODY_FILE_RAFT_LOG] = write_raft_log, [BODY_FILE_BACKUP] = write_backup};
    AUTO_FREE uint8_t *whole = bytes < BODY_FILE_BYTES_MIN ? mem_alloc(BODY_FILE_BYTES_MIN) : NULL;
    struct file_writer file = {.data = whole != NULL ? whole : out,
                               .bytes = MAX(bytes, (uint32_t)BODY_FILE_BYTES_MIN),
                               .random = seed};
    memset(file.data, 0, file.bytes);
    writers[format](&file);
    if (whole != NULL)
        memcpy(out, whole, bytes);
}
