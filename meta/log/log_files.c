/* Segments as files, and recovery over them. */
#include "log_files.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "log.h"
#include "log_reader.h"
#include "runtime/bad_sectors.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    CHUNK_BYTES = 1 << 20,
    PIECE_BYTES = 256 << 10, /* of zeros, while others use the device: it is busy for 1 ms */
    NAMES_BYTES_MAX = 4 << 20,
};
#define PREPARING "preparing"

struct log_file *log_file_ref(struct log_file *file)
{
    assert(file->references > 0);
    file->references++;
    return file;
}

void log_file_unref(struct log_file *file)
{
    if (file == NULL)
        return;
    assert(file->references > 0);
    if (--file->references > 0)
        return;
    file_close(file->file);
    mem_free(file);
}

static struct log_file *log_file_new(struct file *file, uint64_t number, uint64_t bytes)
{
    struct log_file *result = mem_new(struct log_file);
    *result = (struct log_file){.file = file,
                                .number = number,
                                .bytes = bytes,
                                .offset = LOG_HEADER_BYTES,
                                .references = 1};
    return result;
}

uint64_t log_file_free_bytes(const struct log_file *file)
{
    uint64_t end = file->bytes - LOG_HEADER_BYTES;
    return file->offset < end ? end - file->offset : 0; /* before version 15, batches had it too */
}

/* --- making and deleting --- */

static enum err write_zeros(struct io *io, struct file *file, const struct log_making *making)
{
    for (uint64_t from = 0, to = 0; from < making->filled_bytes; from = to) {
        enum log_haste haste = making->haste(making->context);
        if (haste == LOG_NO_MORE)
            return ERR_CANCELED;
        uint64_t begun_ns = io_now_ns(io);
        to = from + (haste == LOG_CALMLY ? PIECE_BYTES : CHUNK_BYTES);
        to = to < making->filled_bytes ? to : making->filled_bytes;
        TRY(io_write_zeros(io, file, from, to));
        if (haste == LOG_CALMLY)
            TRY(io_rest(io, io_now_ns(io) - begun_ns));
    }
    return OK;
}

static enum err fill(struct io *io, struct file *file, const uint8_t log_id[LOG_ID_BYTES],
                     struct log_making *making)
{
    enum err err = io_allocate(io, file, 0, making->bytes);
    if (err == ERR_UNSUPPORTED) /* then only what is written is there for sure */
        making->filled_bytes = making->bytes;
    else
        TRY(err);
    TRY(write_zeros(io, file, making));
    AUTO(buf) header = buf_new(LOG_HEADER_BYTES);
    log_header_encode(header->data, log_id, making->number);
    struct io_part part = {.buf = header, .bytes = LOG_HEADER_BYTES};
    TRY(io_write(io, file, &part, 1, 0, 0));
    return io_sync(io, file);
}

static enum err prepare(struct io *io, const char *preparing, const char *path,
                        const uint8_t log_id[LOG_ID_BYTES], struct log_making *making)
{
    AUTO(file) file = NULL;
    TRY(io_open(io, preparing, FILE_WRITE | FILE_CREATE | FILE_DIRECT | FILE_IN_PLACE, &file));
    enum err err = fill(io, file, log_id, making);
    if (err == ERR_NO_SPACE || err == ERR_CANCELED) /* a left-over is unlinked by the next start */
        (void)io_unlink(io, preparing);
    TRY(err);
    return io_rename(io, preparing, path);
}

enum err log_file_prepare(struct io *io, const char *directory, const uint8_t log_id[LOG_ID_BYTES],
                          const struct log_making *wanted, struct log_file **out_file)
{
    assert(wanted->bytes > LOG_HEADER_BYTES);
    assert(wanted->bytes % LOG_BLOCK_BYTES == 0);
    struct log_making making = *wanted;
    if (making.filled_bytes > making.bytes)
        making.filled_bytes = making.bytes;
    AUTO_STRING preparing = mem_format("%s/" PREPARING, directory);
    AUTO_STRING path = log_segment_path(directory, making.number);
    TRY(prepare(io, preparing, path, log_id, &making));
    TRY(io_sync_directory(io, directory));
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_WRITE | FILE_DIRECT, &file));
    *out_file = log_file_new(TAKE(file), making.number, making.bytes);
    (*out_file)->unfilled = making.filled_bytes < making.bytes;
    return OK;
}

enum err log_file_repeat_header(struct io *io, const uint8_t log_id[LOG_ID_BYTES],
                                struct log_file *file)
{
    AUTO(buf) header = buf_new(LOG_HEADER_BYTES);
    log_header_encode(header->data, log_id, file->number);
    struct io_part part = {.buf = header, .bytes = LOG_HEADER_BYTES};
    return io_write(io, file->file, &part, 1, file->bytes - LOG_HEADER_BYTES, WRITE_DURABLE);
}

enum err log_file_clear_rest(struct io *io, struct log_file *file)
{
    assert(file->offset >= LOG_HEADER_BYTES);
    assert(file->offset % LOG_BLOCK_BYTES == 0);
    assert(file->offset <= file->bytes);
    uint64_t bytes = file->bytes;
    /* Writes of a process that was killed may still be on their way to the disk. This allocates
     * nothing that is not there, but file systems let direct writes in flight end before it; some
     * ask for the space first, and have waited by then. */
    enum err err = io_allocate(io, file->file, 0, bytes);
    if (err == ERR_UNSUPPORTED) { /* a change of the length waits for them as well */
        TRY(io_truncate(io, file->file, bytes + LOG_BLOCK_BYTES));
        err = io_truncate(io, file->file, bytes);
    }
    if (err != ERR_NO_SPACE)
        TRY(err);
    TRY(io_write_zeros(io, file->file, file->offset, bytes));
    return io_sync(io, file->file);
}

enum err log_file_delete(struct io *io, const char *directory, uint64_t number)
{
    AUTO_STRING path = log_segment_path(directory, number);
    return io_unlink(io, path);
}

/* --- reading --- */

enum err log_file_read_batch(struct io *io, const char *directory,
                             const uint8_t log_id[LOG_ID_BYTES], const struct log_span *span,
                             struct bytes *stream)
{
    assert(span->offset >= LOG_HEADER_BYTES);
    assert(span->block_count > 0);
    AUTO_STRING path = log_segment_path(directory, span->segment);
    AUTO(file) file = NULL;
    enum err err = io_open(io, path, FILE_DIRECT, &file);
    if (err == ERR_NOT_FOUND)
        return ERR_COMPACTED;
    TRY(err);
    size_t bytes = (size_t)span->block_count * LOG_BLOCK_BYTES;
    AUTO(buf) buf = buf_new(bytes);
    size_t count = 0;
    uint32_t errors_left = 1;
    TRY(io_read_around_errors(io, file, buf, bytes, span->offset, &errors_left, &count));
    bytes_clear(stream);
    struct log_decoder decoder = {.place = {.segment = span->segment, .offset = span->offset},
                                  .stream = stream};
    memcpy(decoder.place.log_id, log_id, LOG_ID_BYTES);
    enum log_batch_status status = LOG_BATCH_OPEN;
    for (size_t at = 0; status == LOG_BATCH_OPEN && at + LOG_BLOCK_BYTES <= count;
         at += LOG_BLOCK_BYTES)
        status = log_decoder_put(&decoder, buf->data + at);
    if (status == LOG_BATCH_WHOLE && decoder.block == span->block_count)
        return OK;
    return FAIL(errors_left == 0 ? ERR_IO : ERR_CORRUPT,
                "the batch in %s offset=%" PRIu32 " has changed", path, span->offset);
}

/* --- recovery --- */

struct recovery {
    struct io *io;
    const char *directory;
    struct log_reader reader;
};

static enum err check_names(struct io *io, const char *directory)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, directory, &names));
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s", directory, name);
        if (strcmp(name, PREPARING) == 0) {
            TRY(io_unlink(io, path));
        } else if (!log_segment_parse_name(name, &(uint64_t){0})) {
            log_error("log: unexpected file in the log directory; remove %s", path);
            return FAIL(ERR_CORRUPT, "log: unknown file %s", path);
        }
    }
    return OK;
}

/* An operator must act; say what is known and what is not. */
static enum err report_damage(const struct recovery *recovery, const struct log_scan *scan,
                              const struct log_state *state)
{
    AUTO_STRING path = log_segment_path(recovery->directory, scan->segment);
    log_error("log: acknowledged records are damaged file=%s offset=%" PRIu64 " cause=%s", path,
              scan->offset, scan->reason);
    for (uint32_t i = 0; i < state->group_count; i++)
        log_error("log: group=%" PRIu64 " is intact up to index=%" PRIu64
                  "; changes acknowledged after it are lost unless another replica has them",
                  state->groups[i]->id, state->groups[i]->last_index);
    log_error("log: nothing was changed; restore the file from a backup, or discard the entries "
              "after the damage with `shale meta recover --accept-loss`");
    return FAIL(ERR_CORRUPT, "damaged log segment=%" PRIu64 " offset=%" PRIu64, scan->segment,
                scan->offset);
}

static bool has_usable_size(const struct log_scan_segment *segment, uint64_t segment_bytes)
{
    if (segment_bytes != 0)
        return segment->bytes == segment_bytes;
    return segment->bytes >= META_LOG_SEGMENT_BYTES_FIRST && segment->bytes % LOG_BLOCK_BYTES == 0;
}

/* Not behind damage: segments that follow it may stay, and they name another end. */
static bool is_to_go_on_in(const struct log_scan_segment *segment, const struct log_scan *scan,
                           const struct log_state *state, uint64_t segment_bytes)
{
    return scan->end != LOG_END_ROTTEN && state->segment_count > 0 &&
           state->segments[state->segment_count - 1].number == segment->number &&
           has_usable_size(segment, segment_bytes);
}

/* Keep what is part of the log and spares that are as good as new; delete the rest. */
static enum err tidy_up(struct recovery *recovery, const struct log_scan *scan,
                        uint64_t segment_bytes, const struct log_state *state,
                        struct log_found *found)
{
    struct log_reader *reader = &recovery->reader;
    uint32_t count = reader->source.segment_count;
    found->number_next = count > 0 ? reader->segments[count - 1].number + 1 : 1;
    found->spares =
        (struct log_file **)mem_alloc_array(count + (size_t)1, sizeof(struct log_file *));
    for (uint32_t i = 0; i < count; i++) {
        const struct log_scan_segment *segment = &reader->segments[i];
        if (scan->used[i]) {
            TRY(io_sync(recovery->io, reader->files[i]));
            if (is_to_go_on_in(segment, scan, state, segment_bytes)) {
                found->last = log_file_new(TAKE(reader->files[i]), segment->number, segment->bytes);
                found->last->offset = state->end;
            }
            continue;
        }
        if (scan->clean[i] && has_usable_size(segment, segment_bytes)) {
            found->spares[found->spare_count++] =
                log_file_new(TAKE(reader->files[i]), segment->number, segment->bytes);
            continue;
        }
        TRY(log_file_delete(recovery->io, recovery->directory, segment->number));
    }
    /* Also for a spare whose rename a killed process did not get to sync. */
    return io_sync_directory(recovery->io, recovery->directory);
}

static enum err recover(struct recovery *recovery, const uint8_t log_id[LOG_ID_BYTES],
                        uint64_t segment_bytes, bool accept_loss, struct log_state *state,
                        struct log_found *found)
{
    TRY(check_names(recovery->io, recovery->directory));
    TRY(log_reader_open(recovery->io, recovery->directory, log_id, FILE_WRITE, &recovery->reader));
    AUTO_VALUE(log_scan) scan = {0};
    enum err err = log_reader_scan(&recovery->reader, state, &scan);
    if (err == ERR_CORRUPT || err == ERR_MISMATCH || err == ERR_UNSUPPORTED) {
        AUTO_STRING path = log_segment_path(recovery->directory, scan.segment);
        log_error("log: segment header is invalid or belongs to another log file=%s cause=%s; "
                  "restore the original file",
                  path, err_text(err));
    }
    TRY(err);
    if (scan.end == LOG_END_ROTTEN && !accept_loss)
        return report_damage(recovery, &scan, state);
    if (scan.end == LOG_END_TORN)
        log_info("log: discarded a torn, unacknowledged write segment=%" PRIu64 " offset=%" PRIu64,
                 scan.segment, scan.offset);
    if (scan.bad_block_count > 0) {
        AUTO_STRING path = log_segment_path(recovery->directory, scan.bad_segment);
        log_warn("log: found a damaged sector; nothing is lost file=%s offset=%" PRIu64, path,
                 scan.bad_offset);
    }
    found->bad_block_count = scan.bad_block_count;
    return tidy_up(recovery, &scan, segment_bytes, state, found);
}

enum err log_files_recover(struct io *io, const char *directory, const uint8_t log_id[LOG_ID_BYTES],
                           uint64_t segment_bytes, bool accept_loss, struct log_state *state,
                           struct log_found *out_found)
{
    struct recovery recovery = {.io = io, .directory = directory};
    enum err err = recover(&recovery, log_id, segment_bytes, accept_loss, state, out_found);
    log_reader_deinit(&recovery.reader);
    return err;
}
