/* See drive_file.h. */
#include "storaged/drive_file.h"

#include "base/mem.h"

struct destination {
    void *data;
    size_t bytes;
};

static enum err copy_out(struct slice content, void *context)
{
    struct destination *to = context;
    to->bytes = slice_first(content, to->bytes).bytes;
    memcpy(to->data, content.data, to->bytes);
    return OK;
}

enum err drive_file_read(struct io *io, const char *directory, const char *name, void *out,
                         size_t bytes_max, size_t *out_bytes)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    struct destination to = {out, bytes_max};
    TRY(small_file_read(io, path, copy_out, &to));
    *out_bytes = to.bytes;
    return OK;
}

enum err drive_file_write(struct io *io, const char *directory, const char *name,
                          struct slice content)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    return small_file_write(io, path, content);
}

enum err drive_file_write_twice(struct io *io, const char *directory, const char *name,
                                struct slice content)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    return small_file_write_twice(io, path, content);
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
