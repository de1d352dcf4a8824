/* See drive_file.h. */
#include "storaged/drive_file.h"

#include "base/mem.h"
#include "runtime/bad_sectors.h"

#include <assert.h>
#include <openssl/crypto.h>

enum err drive_file_salvage(struct io *io, const char *directory, const char *name, void *out,
                            size_t bytes_max, uint32_t *errors_left, size_t *out_bytes)
{
    assert(bytes_max <= DRIVE_FILE_BYTES_MAX);
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    AUTO(file) file = NULL;
    AUTO(buf) buf = buf_new(DRIVE_FILE_BYTES_MAX);
    size_t bytes = 0;
    TRY(io_open(io, path, 0, &file));
    enum err err =
        io_read_around_errors(io, file, buf, DRIVE_FILE_BYTES_MAX, 0, errors_left, &bytes);
    *out_bytes = bytes < bytes_max ? bytes : bytes_max;
    if (err == OK)
        memcpy(out, buf->data, *out_bytes);
    OPENSSL_cleanse(buf->data, DRIVE_FILE_BYTES_MAX);
    return err;
}

enum err drive_file_read(struct io *io, const char *directory, const char *name, void *out,
                         size_t bytes_max, size_t *out_bytes)
{
    return drive_file_salvage(io, directory, name, out, bytes_max, &(uint32_t){0}, out_bytes);
}

static bool says(struct io *io, const char *directory, const char *name, struct slice content)
{
    uint8_t found[DRIVE_FILE_BYTES_MAX];
    size_t bytes = 0;
    enum err err = drive_file_read(io, directory, name, found, sizeof found, &bytes);
    bool same = err == OK && slice_equal(slice_of(found, bytes), content);
    OPENSSL_cleanse(found, sizeof found);
    return same;
}

/* Under another name first: a crash must not leave a file that says nothing. */
static enum err replace(struct io *io, const char *directory, const char *name, struct buf *buf,
                        size_t bytes)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    AUTO_STRING path_new = mem_format("%s/%s.new", directory, name);
    AUTO(file) file = NULL;
    TRY(io_open(io, path_new, FILE_WRITE | FILE_CREATE, &file));
    TRY(io_truncate(io, file, 0));
    struct io_part part = {.buf = buf, .bytes = bytes};
    TRY(io_write(io, file, &part, 1, 0, 0));
    TRY(io_sync(io, file));
    TRY(io_rename(io, path_new, path));
    return io_sync_directory(io, directory);
}

enum err drive_file_write(struct io *io, const char *directory, const char *name,
                          struct slice content)
{
    assert(content.bytes <= DRIVE_FILE_BYTES_MAX);
    if (says(io, directory, name, content))
        return OK;
    AUTO(buf) buf = buf_new(DRIVE_FILE_BYTES_MAX);
    memcpy(buf->data, content.data, content.bytes);
    enum err err = replace(io, directory, name, buf, content.bytes);
    OPENSSL_cleanse(buf->data, DRIVE_FILE_BYTES_MAX);
    return err;
}

enum err drive_file_find(struct io *io, const char *directory, const char *name)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    struct file_info info;
    return io_stat(io, path, &info);
}

enum err drive_file_remove(struct io *io, const char *directory, const char *name)
{
    static const char *const ends[] = {"", ".new"};
    bool removed = false;
    for (unsigned i = 0; i < 2; i++) {
        AUTO_STRING path = mem_format("%s/%s%s", directory, name, ends[i]);
        enum err err = io_unlink(io, path);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        removed = removed || err == OK;
    }
    return removed ? io_sync_directory(io, directory) : OK;
}
