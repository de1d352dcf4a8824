/* See log_reader.h. */
#include "log_reader.h"

#include "base/array.h"
#include "base/compare.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/text_list.h"
#include "runtime/bad_sectors.h"

#include <inttypes.h>

enum { CHUNK_BYTES = 1 << 20, NAMES_BYTES_MAX = 4 << 20 };
static_assert((int)LOG_BLOCK_BYTES == (int)IO_SECTOR_BYTES);
#define PREFIX "segment-"

void log_reader_deinit(struct log_reader *reader)
{
    for (uint32_t i = 0; i < reader->source.segment_count; i++)
        file_close(reader->files[i]);
    mem_free(reader->segments);
    mem_free(reader->files);
    buf_unref(reader->buf);
}

char *log_segment_path(const char *directory, uint64_t number)
{
    return mem_format("%s/" PREFIX "%016" PRIx64, directory, number);
}

bool log_segment_parse_name(const char *name, uint64_t *out_number)
{
    uint8_t bytes[sizeof *out_number];
    struct slice text = slice_of_text(name);
    if (!slice_starts_with(text, SLICE_LITERAL(PREFIX)) ||
        text_parse_hex(slice_skip(text, sizeof PREFIX - 1), bytes, sizeof bytes) != OK)
        return false;
    *out_number = 0;
    for (size_t i = 0; i < sizeof bytes; i++)
        *out_number = *out_number << 8 | bytes[i];
    return *out_number != 0;
}

static enum err read_segment(void *context, uint32_t index, uint64_t offset, size_t bytes,
                             uint8_t *out)
{
    struct log_reader *reader = context;
    while (bytes > 0) {
        size_t count = MIN(bytes, (size_t)CHUNK_BYTES), got = 0;
        TRY(io_read_around_errors(reader->io, reader->files[index], reader->buf, count, offset,
                                  &reader->errors_left, &got));
        if (got < count)
            return FAIL(ERR_IO, "%s was truncated", file_path(reader->files[index]));
        memcpy(out, reader->buf->data, count);
        out += count;
        offset += count;
        bytes -= count;
    }
    return OK;
}

static enum err add_segment(struct log_reader *reader, const char *directory, uint64_t number,
                            unsigned flags)
{
    AUTO_STRING path = log_segment_path(directory, number);
    AUTO(file) file = NULL;
    struct file_info info;
    TRY(io_open(reader->io, path, flags | FILE_DIRECT, &file));
    TRY(io_file_info(reader->io, file, &info));
    if (info.bytes > UINT32_MAX)
        return FAIL(ERR_CORRUPT, "%s is too large bytes=%" PRIu64, path, info.bytes);
    size_t at = reader->source.segment_count++;
    ARRAY_RESIZE(reader->segments, at + 1);
    ARRAY_RESIZE(reader->files, at + 1);
    reader->segments[at] = (struct log_scan_segment){.number = number, .bytes = info.bytes};
    reader->files[at] = TAKE(file);
    reader->source.segments = reader->segments;
    return OK;
}

enum err log_reader_open(struct io *io, const char *directory, const uint8_t log_id[LOG_ID_BYTES],
                         unsigned flags, struct log_reader *reader)
{
    *reader = (struct log_reader){.source = {.read = read_segment, .context = reader},
                                  .io = io,
                                  .buf = buf_new(CHUNK_BYTES),
                                  .errors_left = LOG_READ_ERRORS_MAX};
    memcpy(reader->source.log_id, log_id, LOG_ID_BYTES);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, directory, &names));
    TEXT_LIST_EACH (name, &names) {
        uint64_t number = 0;
        if (log_segment_parse_name(name, &number))
            TRY(add_segment(reader, directory, number, flags));
    }
    return OK;
}

enum err log_reader_scan(struct log_reader *reader, struct log_state *state,
                         struct log_scan *out_scan)
{
    enum err err = log_scan(&reader->source, state, out_scan);
    bool is_damaged = err == ERR_CORRUPT || (err == OK && out_scan->end == LOG_END_ROTTEN);
    /* The block may be readable again later, so nothing behind it may be given up. */
    if (is_damaged && reader->errors_left < LOG_READ_ERRORS_MAX)
        return FAIL(ERR_IO, "cannot read log segment=%" PRIu64, out_scan->segment);
    return err;
}
