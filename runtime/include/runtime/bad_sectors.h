/* Reads of files that have their own checksums and redundancy. */
#pragma once
#include "runtime/io.h"

enum { IO_SECTOR_BYTES = 4096 };

/* As io_read into the start of `buf`, but a sector that the device cannot read comes back filled
 * with 0xff, and lowers *errors_left. ERR_IO: there are more such sectors than that.
 * offset  a multiple of IO_SECTOR_BYTES. */
enum err io_read_around_errors(struct io *io, struct file *file, struct buf *buf, size_t bytes,
                               uint64_t offset, uint32_t *errors_left, size_t *out_bytes);
