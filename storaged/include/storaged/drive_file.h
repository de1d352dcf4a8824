/* Small files of the node on its drives, mode 0600: replaced whole, so that a crash leaves the old
 * one or the new one. What they hold may be secret: buffers are cleared. */
#pragma once
#include "runtime/io.h"

enum { DRIVE_FILE_BYTES_MAX = 12 * BUF_ALIGN_BYTES };

/* Durable when it returns. Nothing is written when the file says the same already. */
enum err drive_file_write(struct io *io, const char *directory, const char *name,
                          struct slice content);
/* ERR_NOT_FOUND. `out` has room for `bytes_max`, of which *out_bytes are filled. */
enum err drive_file_read(struct io *io, const char *directory, const char *name, void *out,
                         size_t bytes_max, size_t *out_bytes);
/* The same for a file with checksums and redundancy: see io_read_around_errors. */
enum err drive_file_salvage(struct io *io, const char *directory, const char *name, void *out,
                            size_t bytes_max, uint32_t *errors_left, size_t *out_bytes);
/* OK if the name exists, ERR_NOT_FOUND if not. Any other error leaves the question open. */
enum err drive_file_find(struct io *io, const char *directory, const char *name);
/* Durable when it returns; OK when there is none. */
enum err drive_file_remove(struct io *io, const char *directory, const char *name);
