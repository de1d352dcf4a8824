/* The holes of sparse files. */
#pragma once
#include "runtime/io.h"

struct file_range {
    uint64_t from, to;
};

/* The first range at or after `offset` that is no hole. If there is none, it is empty and at the
 * end of the file. ERR_INVALID, ERR_UNSUPPORTED: the file system cannot tell. */
enum err io_find_data(struct io *io, struct file *file, uint64_t offset,
                      struct file_range *out_data);
