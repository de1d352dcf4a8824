/* See backup_transfer.h. */
#include "backup_transfer.h"

#include "base/mem.h"

#include <inttypes.h>

/* --- writing --- */

static enum err fail_snapshot(struct backup_store *store, const struct meta_snapshot *snapshot,
                              enum err err)
{
    const char *cause =
        err == ERR_STALE ? "its replica stopped, or the destination is too slow" : err_text(err);
    uint64_t group = meta_snapshot_group(snapshot);
    if (group == META_ROOT_GROUP)
        return backup_store_fail(store, err, "cannot read the snapshot: %s", cause);
    return backup_store_fail(store, err, "cannot read the snapshot of key range %" PRIu64 ": %s",
                             group, cause);
}

struct writer {
    const char *name;
    struct backup_store *first, *continuation;
    uint64_t bytes;       /* of the backup so far */
    uint64_t file_offset; /* of the first byte of the file being written */
};

static struct backup_store *current_store(const struct writer *writer)
{
    return writer->file_offset == 0 ? writer->first : writer->continuation;
}

/* Callers look for the cause in the first store. */
static enum err check_current(struct writer *writer, enum err err)
{
    if (err == OK || writer->file_offset == 0)
        return err;
    return backup_store_fail(writer->first, err, "%s", writer->continuation->cause);
}

static enum err end_continuation(struct io *io, struct writer *writer)
{
    struct backup_store *store = writer->continuation;
    return writer->file_offset == 0 ? OK : check_current(writer, store->ops->commit(io, store));
}

static enum err begin_continuation(struct io *io, struct writer *writer)
{
    struct backup_store *store = writer->continuation;
    TRY(end_continuation(io, writer));
    AUTO_STRING name = backup_file_name(writer->name, writer->bytes);
    writer->file_offset = writer->bytes;
    store->expected_bytes = writer->bytes;
    return check_current(writer, store->ops->begin(io, store, name));
}

static enum err write_bytes(struct io *io, struct writer *writer, struct slice data)
{
    while (data.bytes > 0) {
        struct backup_store *store = current_store(writer);
        uint64_t limit = store->file_bytes_max != 0 ? store->file_bytes_max : UINT64_MAX;
        struct slice piece = slice_first(data, limit - (writer->bytes - writer->file_offset));
        TRY(piece.bytes == 0 ? begin_continuation(io, writer)
                             : check_current(writer, store->ops->append(io, store, piece)));
        writer->bytes += piece.bytes;
        data = slice_skip(data, piece.bytes);
    }
    return OK;
}

static enum err write_frames(struct io *io, struct writer *writer,
                             const struct backup_source *source)
{
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    AUTO_VALUE(bytes) out = {.max = BACKUP_HEADER_BYTES_MAX + BACKUP_FRAME_BYTES_MAX};
    AUTO_VALUE(backup_cipher) cipher = {0};
    backup_header_encode(source->header, &out);
    backup_cipher_init(&cipher, source->backup_key, bytes_slice(&out));
    for (bool ended = false; !ended;) {
        enum err err = meta_snapshot_next(io, source->snapshot, &rows, &ended);
        if (err != OK)
            return fail_snapshot(writer->first, source->snapshot, err);
        backup_frame_seal(&cipher, bytes_slice(&rows), ended, &out);
        TRY(write_bytes(io, writer, bytes_slice(&out)));
        TRY(source->progress(io, source->context, out.bytes));
        bytes_clear(&rows);
        bytes_clear(&out);
    }
    return end_continuation(io, writer);
}

static void discard_continuations(struct io *io, struct writer *writer)
{
    struct backup_store *store = writer->continuation;
    if (writer->file_offset == 0)
        return;
    store->ops->abandon(io, store);
    (void)backup_store_remove(io, store, writer->name); /* or the next prune does */
}

enum err backup_write(struct io *io, struct backup_store *store, const char *name,
                      const struct backup_source *source)
{
    struct writer writer = {.name = name, .first = store, .continuation = source->continuation};
    enum err err = store->ops->begin(io, store, name);
    if (err == OK)
        err = write_frames(io, &writer, source);
    /* A commit that fails may have taken effect, so the continuation files stay then. */
    if (err == OK)
        err = store->ops->commit(io, store);
    else
        discard_continuations(io, &writer);
    if (err != OK)
        store->ops->abandon(io, store);
    return err;
}

/* --- reading --- */

static enum err read_more(struct io *io, struct backup_reader *reader)
{
    size_t before = reader->buffer.bytes;
    AUTO_STRING name = backup_file_name(reader->name, reader->file_offset);
    TRY(reader->store->ops->read(io, reader->store, name, reader->bytes - reader->file_offset,
                                 &reader->buffer));
    reader->bytes += reader->buffer.bytes - before;
    reader->exhausted = reader->buffer.bytes - before < BACKUP_READ_BYTES_MAX;
    return OK;
}

enum err backup_reader_open(struct io *io, struct backup_reader *reader, struct backup_store *store,
                            const char *name)
{
    *reader = (struct backup_reader){
        .store = store,
        .name = name,
        .buffer = {.max = BACKUP_FRAME_BYTES_MAX + BACKUP_READ_BYTES_MAX},
    };
    TRY(read_more(io, reader));
    struct slice encoded;
    enum err err = backup_header_decode(bytes_slice(&reader->buffer), &reader->header, &encoded);
    if (err != OK)
        return backup_store_fail(store, err, "%s %s", name,
                                 err == ERR_INVALID       ? "is not a Shale backup"
                                 : err == ERR_UNSUPPORTED ? "was written by a later release"
                                                          : "has a damaged header");
    reader->header_bytes = encoded.bytes;
    return OK;
}

void backup_reader_unlock(struct backup_reader *reader, const uint8_t backup_key[BACKUP_KEY_BYTES])
{
    backup_cipher_init(&reader->cipher, backup_key,
                       slice_first(bytes_slice(&reader->buffer), reader->header_bytes));
    bytes_consume(&reader->buffer, reader->header_bytes);
    reader->header_bytes = 0;
}

static enum err open_frame(struct backup_reader *reader, struct bytes *out_rows, bool *out_ended)
{
    struct slice rest = bytes_slice(&reader->buffer);
    TRY(backup_frame_open(&reader->cipher, &rest, out_rows, out_ended));
    bytes_consume(&reader->buffer, reader->buffer.bytes - rest.bytes);
    return OK;
}

/* For a frame that is incomplete. ERR_WOULD_BLOCK: the backup has no more bytes. */
static enum err read_on(struct io *io, struct backup_reader *reader)
{
    if (!reader->exhausted)
        return read_more(io, reader);
    if (reader->file_offset == reader->bytes) /* this file is empty */
        return ERR_WOULD_BLOCK;
    reader->file_offset = reader->bytes;
    enum err err = read_more(io, reader);
    return err == ERR_NOT_FOUND ? ERR_WOULD_BLOCK : err;
}

enum err backup_reader_next(struct io *io, struct backup_reader *reader, struct bytes *out_rows,
                            bool *out_ended)
{
    enum err err = open_frame(reader, out_rows, out_ended);
    while (err == ERR_WOULD_BLOCK) {
        enum err read_err = read_on(io, reader);
        if (read_err == ERR_WOULD_BLOCK)
            break;
        TRY(read_err);
        err = open_frame(reader, out_rows, out_ended);
    }
    if (err == OK && *out_ended && reader->buffer.bytes == 0 && !reader->exhausted)
        TRY(read_more(io, reader));
    if (err == OK && (!*out_ended || reader->buffer.bytes == 0))
        return OK;
    return backup_store_fail(reader->store, ERR_CORRUPT, "%s is %s after byte %" PRIu64,
                             reader->name, err == ERR_WOULD_BLOCK ? "truncated" : "damaged",
                             reader->bytes - reader->buffer.bytes);
}

enum err backup_reader_verify(struct io *io, struct backup_reader *reader,
                              backup_progress_fn *progress, void *context,
                              struct meta_census *census)
{
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    for (bool ended = false; !ended; bytes_clear(&rows)) {
        TRY(backup_reader_next(io, reader, &rows, &ended));
        if (meta_census_add(census, bytes_slice(&rows)) != OK)
            return backup_store_fail(reader->store, ERR_CORRUPT, "%s has malformed rows",
                                     reader->name);
        if (progress != NULL)
            TRY(progress(io, context, rows.bytes));
    }
    if (meta_census_finish(census) != OK)
        return backup_store_fail(reader->store, ERR_CORRUPT, "%s does not cover all keys",
                                 reader->name);
    return OK;
}

void backup_reader_deinit(struct backup_reader *reader)
{
    backup_cipher_deinit(&reader->cipher);
    bytes_deinit(&reader->buffer);
}
