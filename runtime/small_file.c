/* See small_file.h. */
#include "runtime/small_file.h"

#include "base/mem.h"

#include <assert.h>
#include <openssl/crypto.h>

#define COPY_SUFFIX "-copy"

enum err small_file_read(struct io *io, const char *path, small_file_decode_fn *decode,
                         void *context)
{
    AUTO(file) file = NULL;
    TRY(io_open(io, path, 0, &file));
    AUTO(buf) buf = buf_new(SMALL_FILE_BYTES_MAX);
    size_t bytes = 0;
    enum err err = io_read(io, file, buf, 0, SMALL_FILE_BYTES_MAX, 0, &bytes);
    if (err == OK)
        err = decode(slice_of(buf->data, bytes), context);
    OPENSSL_cleanse(buf->data, SMALL_FILE_BYTES_MAX);
    return err;
}

static enum err compare(struct slice content, void *wanted)
{
    return slice_equal(content, *(struct slice *)wanted) ? OK : ERR_MISMATCH;
}

/* Truncating gives up a sector that cannot be read. */
static enum err overwrite(struct io *io, const char *path, struct slice content)
{
    assert(content.bytes <= SMALL_FILE_BYTES_MAX);
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_WRITE | FILE_CREATE, &file));
    TRY(io_truncate(io, file, 0));
    AUTO(buf) buf = buf_new(SMALL_FILE_BYTES_MAX);
    memcpy(buf->data, content.data, content.bytes);
    enum err err =
        io_write(io, file, &(struct io_part){.buf = buf, .bytes = content.bytes}, 1, 0, 0);
    OPENSSL_cleanse(buf->data, content.bytes);
    TRY(err);
    return io_sync(io, file);
}

/* With `is_in_place`, a crash can leave the file empty. */
static enum err update(struct io *io, const char *path, struct slice content, bool is_in_place)
{
    if (small_file_read(io, path, compare, &content) == OK)
        return OK;
    AUTO_STRING written = mem_format("%s%s", path, is_in_place ? "" : ".new");
    TRY(overwrite(io, written, content));
    if (!is_in_place)
        TRY(io_rename(io, written, path));
    return io_sync_parent(io, path);
}

enum err small_file_write(struct io *io, const char *path, struct slice content)
{
    return update(io, path, content, false);
}

enum err small_file_write_twice(struct io *io, const char *path, struct slice content)
{
    AUTO_STRING copy = mem_format("%s" COPY_SUFFIX, path);
    bool has_copy = small_file_read(io, copy, compare, &content) == OK;
    TRY(update(io, path, content, has_copy));
    if (has_copy || small_file_write(io, copy, content) == OK)
        return OK;
    enum err err = io_unlink(io, copy); /* it is outdated */
    if (err == OK)
        err = io_sync_parent(io, copy);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err small_file_read_twice(struct io *io, const char *path, small_file_decode_fn *decode,
                               void *context, bool *out_was_damaged)
{
    AUTO_STRING copy = mem_format("%s" COPY_SUFFIX, path);
    enum err err = small_file_read(io, path, decode, context);
    bool is_damaged = err == ERR_CORRUPT || err == ERR_IO;
    if (!is_damaged || small_file_read(io, copy, decode, context) != OK)
        TRY(err);
    if (out_was_damaged != NULL)
        *out_was_damaged = is_damaged;
    return OK;
}
