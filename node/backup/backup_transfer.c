/* See backup_transfer.h. */
#include "backup_transfer.h"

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

static enum err write_frames(struct io *io, struct backup_store *store,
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
            return fail_snapshot(store, source->snapshot, err);
        backup_frame_seal(&cipher, bytes_slice(&rows), ended, &out);
        TRY(store->ops->append(io, store, bytes_slice(&out)));
        TRY(source->progress(io, source->context, out.bytes));
        bytes_clear(&rows);
        bytes_clear(&out);
    }
    return OK;
}

enum err backup_write(struct io *io, struct backup_store *store, const char *name,
                      const struct backup_source *source)
{
    enum err err = store->ops->begin(io, store, name);
    if (err == OK)
        err = write_frames(io, store, source);
    if (err == OK)
        err = store->ops->commit(io, store);
    if (err != OK)
        store->ops->abandon(io, store);
    return err;
}

/* --- reading --- */

static enum err read_more(struct io *io, struct backup_reader *reader)
{
    size_t before = reader->buffer.bytes;
    TRY(reader->store->ops->read(io, reader->store, reader->name, reader->bytes, &reader->buffer));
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

enum err backup_reader_next(struct io *io, struct backup_reader *reader, struct bytes *out_rows,
                            bool *out_ended)
{
    enum err err = open_frame(reader, out_rows, out_ended);
    if (err == ERR_WOULD_BLOCK && !reader->exhausted) {
        static_assert((int)BACKUP_FRAME_BYTES_MAX <= (int)BACKUP_READ_BYTES_MAX);
        TRY(read_more(io, reader));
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
