/* See parity_file.h. */
#include "parity_file.h"

#include "base/bytes.h"
#include "base/compare.h"
#include "base/crc.h"
#include "base/encode.h"
#include "base/mem.h"
#include "base/xor.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum {
    /* Neighbours belong to different stripes, so a run of STRIPES_INTERLEAVED can be rebuilt. */
    STRIPES_INTERLEAVED = 4,
    STRIPE_SECTORS = 64,
    RUN_SECTORS = STRIPES_INTERLEAVED * STRIPE_SECTORS,
    VERSION = 1,
    VERSION_AT = 8,
    COVERED_AT = 12,
    IDENTITY_AT = 20,
    CRCS_AT = 24,
    CRC_BYTES = 4,
};
static const char magic[VERSION_AT] = {'S', 'H', 'A', 'L', 'E', 'P', 'A', 'R'};

static uint64_t stripe_of(uint64_t sector)
{
    return sector / RUN_SECTORS * STRIPES_INTERLEAVED + sector % STRIPES_INTERLEAVED;
}

static uint64_t sectors_in(uint64_t bytes)
{
    return (bytes + PARITY_SECTOR_BYTES - 1) / PARITY_SECTOR_BYTES;
}

/* --- writing --- */

struct parity_writer {
    uint64_t bytes;
    struct bytes crcs;    /* as stored */
    struct bytes stripes; /* each as long as its first sector, so only the last can be short */
};

struct parity_writer *parity_writer_new(void)
{
    struct parity_writer *writer = mem_new(struct parity_writer);
    writer->crcs.max = writer->stripes.max = SIZE_MAX / 2;
    return writer;
}

void parity_writer_free(struct parity_writer *writer)
{
    bytes_deinit(&writer->crcs);
    bytes_deinit(&writer->stripes);
    mem_free(writer);
}

void parity_writer_append(struct parity_writer *writer, const char *data, size_t bytes)
{
    for (struct slice rest = slice_of(data, bytes); rest.bytes > 0;) {
        uint64_t sector = writer->bytes / PARITY_SECTOR_BYTES;
        size_t inside = writer->bytes % PARITY_SECTOR_BYTES;
        struct slice piece = slice_first(rest, PARITY_SECTOR_BYTES - inside);
        if (inside == 0)
            encode_u32(&writer->crcs, 0);
        uint8_t *crc = writer->crcs.data + sector * CRC_BYTES;
        store_u32(crc, crc32c_update(load_u32(crc), piece));
        size_t at = stripe_of(sector) * PARITY_SECTOR_BYTES + inside;
        if (at == writer->stripes.bytes)
            bytes_append(&writer->stripes, piece);
        else
            xor_into(writer->stripes.data + at, piece.data, piece.bytes);
        writer->bytes += piece.bytes;
        rest = slice_skip(rest, piece.bytes);
    }
}

uint64_t parity_writer_bytes(const struct parity_writer *writer)
{
    return writer->bytes;
}

static bool write_all(int file, struct slice data)
{
    while (data.bytes > 0) {
        ssize_t written = write(file, data.data, data.bytes);
        if (written <= 0)
            return false;
        data = slice_skip(data, (size_t)written);
    }
    return true;
}

static bool sync_directory(const char *path)
{
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return false;
    bool is_synced = fsync(directory) == 0;
    (void)close(directory); /* the sync has reported any error */
    return is_synced;
}

bool parity_writer_save(const struct parity_writer *writer, const char *identity,
                        const char *directory, const char *path)
{
    AUTO_STRING temporary = mem_format("%s/new.parity", directory);
    AUTO_VALUE(bytes) head = {.max = SIZE_MAX / 2};
    bytes_append(&head, slice_of(magic, sizeof magic));
    encode_u32(&head, VERSION);
    encode_u64(&head, writer->bytes);
    encode_u32(&head, crc32c_update(0, slice_of_text(identity)));
    bytes_append(&head, bytes_slice(&writer->crcs));
    encode_u32(&head, crc32c_update(0, bytes_slice(&head)));
    int file = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (file < 0)
        return false;
    bool is_written = write_all(file, bytes_slice(&head)) &&
                      write_all(file, bytes_slice(&writer->stripes)) && fdatasync(file) == 0;
    (void)close(file); /* the sync has reported any error */
    if (is_written && rename(temporary, path) == 0)
        return sync_directory(directory);
    (void)unlink(temporary); /* or the next start does */
    return false;
}

/* --- reading --- */

struct parity_reader {
    char *path; /* opened again for each repair, to save descriptors */
    uint64_t bytes;
    size_t head_bytes;
    uint8_t *head; /* up to the stripes */
};

static bool read_exactly(int file, uint64_t offset, size_t bytes, void *out)
{
    return pread(file, out, bytes, (off_t)offset) == (ssize_t)bytes;
}

static bool read_head(int file, uint64_t file_bytes, struct parity_reader *reader)
{
    uint8_t start[CRCS_AT];
    if (!read_exactly(file, 0, sizeof start, start) || memcmp(start, magic, sizeof magic) != 0 ||
        load_u32(start + VERSION_AT) != VERSION || load_u64(start + COVERED_AT) > file_bytes)
        return false;
    reader->bytes = load_u64(start + COVERED_AT);
    size_t summed_bytes = CRCS_AT + sectors_in(reader->bytes) * CRC_BYTES;
    reader->head_bytes = summed_bytes + CRC_BYTES;
    reader->head = mem_alloc(reader->head_bytes);
    return read_exactly(file, 0, reader->head_bytes, reader->head) &&
           load_u32(reader->head + summed_bytes) ==
               crc32c_update(0, slice_of(reader->head, summed_bytes));
}

struct parity_reader *parity_reader_open(const char *path, uint64_t file_bytes)
{
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return NULL;
    struct parity_reader *reader = mem_new(struct parity_reader);
    reader->path = mem_format("%s", path);
    (void)posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM); /* the stripes are seldom needed */
    bool is_valid = read_head(file, file_bytes, reader);
    (void)close(file); /* only read */
    if (!is_valid)
        parity_reader_close(TAKE(reader));
    return reader;
}

void parity_reader_close(struct parity_reader *reader)
{
    if (reader == NULL)
        return;
    mem_free(reader->path);
    mem_free(reader->head);
    mem_free(reader);
}

bool parity_reader_has_identity(const struct parity_reader *reader, const char *identity)
{
    return load_u32(reader->head + IDENTITY_AT) == crc32c_update(0, slice_of_text(identity));
}

uint64_t parity_reader_bytes(const struct parity_reader *reader)
{
    return reader->bytes;
}

size_t parity_sector_bytes(const struct parity_reader *reader, uint64_t offset)
{
    assert(offset % PARITY_SECTOR_BYTES == 0);
    assert(offset < reader->bytes);
    return MIN(reader->bytes - offset, (uint64_t)PARITY_SECTOR_BYTES);
}

bool parity_sector_is_intact(const struct parity_reader *reader, uint64_t offset,
                             const char *sector)
{
    return crc32c_update(0, slice_of(sector, parity_sector_bytes(reader, offset))) ==
           load_u32(reader->head + CRCS_AT + offset / PARITY_SECTOR_BYTES * CRC_BYTES);
}

static bool read_stripe(const struct parity_reader *reader, uint64_t stripe, size_t bytes,
                        char *out)
{
    int file = open(reader->path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return false;
    bool is_read =
        read_exactly(file, reader->head_bytes + stripe * PARITY_SECTOR_BYTES, bytes, out);
    (void)close(file); /* only read */
    return is_read;
}

bool parity_rebuild_sector(const struct parity_reader *reader, uint64_t offset,
                           parity_read_fn *read_file, const void *context, char *out_sector)
{
    char sum[PARITY_SECTOR_BYTES], other[PARITY_SECTOR_BYTES];
    size_t bytes = parity_sector_bytes(reader, offset);
    uint64_t lost = offset / PARITY_SECTOR_BYTES, run = lost - lost % RUN_SECTORS;
    if (!read_stripe(reader, stripe_of(lost), bytes, sum))
        return false;
    uint64_t end = MIN(run + RUN_SECTORS, sectors_in(reader->bytes));
    for (uint64_t sector = run + lost % STRIPES_INTERLEAVED; sector < end;
         sector += STRIPES_INTERLEAVED) {
        if (sector == lost)
            continue;
        size_t count = MIN(bytes, parity_sector_bytes(reader, sector * PARITY_SECTOR_BYTES));
        if (!read_file(context, sector * PARITY_SECTOR_BYTES, count, other))
            return false;
        xor_into((uint8_t *)sum, (const uint8_t *)other, count);
    }
    if (!parity_sector_is_intact(reader, offset, sum))
        return false;
    memcpy(out_sector, sum, bytes);
    return true;
}
