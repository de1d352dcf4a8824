/* See bad_sectors.h. */
#include "runtime/bad_sectors.h"

#include "base/compare.h"

#include <assert.h>
#include <string.h>

enum err io_read_around_errors(struct io *io, struct file *file, struct buf *buf, size_t bytes,
                               uint64_t offset, uint32_t *errors_left, size_t *out_bytes)
{
    assert(offset % IO_SECTOR_BYTES == 0);
    enum err err = io_read(io, file, buf, 0, bytes, offset, out_bytes);
    if (err != ERR_IO || *errors_left == 0)
        return err;
    struct file_info info;
    TRY(io_file_info(io, file, &info));
    size_t present = info.bytes > offset ? MIN(bytes, info.bytes - offset) : 0;
    for (size_t at = 0; at < present; at += IO_SECTOR_BYTES) {
        size_t wanted = MIN(bytes - at, (size_t)IO_SECTOR_BYTES), got = 0;
        err = io_read(io, file, buf, at, wanted, offset + at, &got);
        if (err == ERR_IO && *errors_left > 0) {
            --*errors_left;
            memset(buf->data + at, 0xff, wanted);
        } else if (err != OK) {
            return err;
        } else if (got < wanted) {
            present = at + got;
        }
    }
    *out_bytes = present;
    return OK;
}
