/* See read_around.h. */
#include "read_around.h"

#include "base/mem.h"
#include "record.h"
#include "runtime/sparse.h"
#include <string.h>

enum { STEP_BYTES = 64 << 10, PASSES_MAX = 4, PAUSE_MS = 100 };
enum { SCAN_BYTES_MIN = 128 << 10 }; /* reading a shorter hole costs less than another request */

struct reading {
    struct io *io;
    struct file *file;
    struct buf *buf;
    uint64_t offset; /* in the file, of the start of buf */
    size_t *failed;  /* positions in buf, of this pass */
    uint32_t failed_count, failed_max;
};

static enum err read_piece(const struct reading *reading, size_t at, size_t bytes,
                           size_t *out_bytes)
{
    return io_read(reading->io, reading->file, reading->buf, at, bytes, reading->offset + at,
                   out_bytes);
}

static enum err skip_block(struct reading *reading, size_t at)
{
    if (reading->failed_count == reading->failed_max)
        return ERR_IO;
    reading->failed[reading->failed_count++] = at;
    memset(reading->buf->data + at, 0xff, RECORD_ALIGN_BYTES);
    return OK;
}

/* Block by block. */
static enum err read_blocks(struct reading *reading, size_t from, size_t bytes, size_t *out_bytes)
{
    *out_bytes = 0;
    for (size_t at = from; at < from + bytes; at += RECORD_ALIGN_BYTES) {
        size_t got = RECORD_ALIGN_BYTES;
        enum err err = read_piece(reading, at, RECORD_ALIGN_BYTES, &got);
        if (err == ERR_IO) {
            got = RECORD_ALIGN_BYTES;
            err = skip_block(reading, at);
        }
        TRY(err);
        *out_bytes += got;
        if (got < RECORD_ALIGN_BYTES)
            break;
    }
    return OK;
}

static enum err read_steps(struct reading *reading, size_t bytes, size_t *out_bytes)
{
    /* Blocks behind the end of the file are not unreadable. */
    struct file_info info;
    TRY(io_file_info(reading->io, reading->file, &info));
    *out_bytes = 0;
    for (size_t at = 0; at < bytes && reading->offset + at < info.bytes; at += STEP_BYTES) {
        size_t want = bytes - at < STEP_BYTES ? bytes - at : STEP_BYTES;
        size_t got = 0;
        enum err err = read_piece(reading, at, want, &got);
        if (err == ERR_IO)
            err = read_blocks(reading, at, want, &got);
        TRY(err);
        *out_bytes += got;
        if (got < want)
            break;
    }
    return OK;
}

/* A skipped block is not read again before the next start, so a short fault, such as a reset of the
 * controller, should not count. Only as many failures again after a pause are bad sectors. */
static enum err read_until_stable(struct reading *reading, size_t bytes, size_t *out_bytes)
{
    for (unsigned pass = 1;; pass++) {
        uint32_t former_count = reading->failed_count;
        reading->failed_count = 0;
        TRY(read_steps(reading, bytes, out_bytes));
        if (reading->failed_count == 0 || reading->failed_count == former_count ||
            pass == PASSES_MAX)
            return OK;
        TRY(io_sleep_ms(reading->io, PAUSE_MS));
    }
}

enum err read_around(struct io *io, struct file *file, struct buf *buf, uint64_t offset,
                     size_t bytes, uint32_t *left, unreadable_fn *fn, void *context,
                     size_t *out_bytes)
{
    struct reading reading = {io, file, buf, offset, .failed_max = *left};
    size_t got = 0;
    enum err err = io_read(io, file, buf, 0, bytes, offset, &got);
    if (err == ERR_IO) {
        reading.failed = mem_alloc_array(bytes / RECORD_ALIGN_BYTES + 1, sizeof *reading.failed);
        err = read_until_stable(&reading, bytes, &got);
    }
    for (uint32_t i = 0; i < reading.failed_count; i++)
        fn(context, offset + reading.failed[i]);
    *left -= reading.failed_count;
    mem_free(reading.failed);
    TRY(err);
    size_t whole = (size_t)record_align(got);
    memset(buf->data + got, 0, whole - got);
    *out_bytes = whole;
    return OK;
}

void skip_hole(struct io *io, struct file *file, struct segment_scan *scan, uint64_t *data_end,
               size_t *bytes)
{
    if (scan->position >= *data_end) {
        struct file_range data = {.from = scan->position, .to = UINT64_MAX};
        (void)io_find_data(io, file, scan->position, &data); /* then everything is read */
        uint64_t from = data.from - data.from % RECORD_ALIGN_BYTES;
        if (from > scan->position) {
            /* Within a record, zeros are payload, which some file systems store as holes. */
            if (scan->state != SCAN_STEP || scan->in_stream)
                return;
            scan->position = from;
        }
        *data_end = data.to;
    }
    uint64_t wanted =
        *data_end > scan->position + SCAN_BYTES_MIN ? *data_end - scan->position : SCAN_BYTES_MIN;
    if (wanted < *bytes)
        *bytes = (size_t)record_align(wanted);
}
