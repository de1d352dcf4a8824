/* Small files, mode 0600, that are replaced whole, so that a crash leaves the old content or the
 * new one. They may hold secrets, so buffers are cleared.
 *
 * A file that a single drive must not lose to a bad sector is kept twice (I730). `PATH-copy` is
 * read only if `PATH` is damaged, so deleting `PATH` is enough to make the file absent. */
#pragma once
#include "runtime/io.h"

enum { SMALL_FILE_BYTES_MAX = 12 * BUF_ALIGN_BYTES };

/* `content` is valid during the call. ERR_CORRUPT: it is damaged. */
typedef enum err small_file_decode_fn(struct slice content, void *context);

/* Durable when it returns. Nothing is written if the file has this content already. */
enum err small_file_write(struct io *io, const char *path, struct slice content);
/* ERR_NOT_FOUND, or the result of `decode`. */
enum err small_file_read(struct io *io, const char *path, small_file_decode_fn *decode,
                         void *context);

/* Also repairs either copy, without dropping a lock on the file. A full drive does with one. */
enum err small_file_write_twice(struct io *io, const char *path, struct slice content);
/* out_was_damaged  whether the second copy was needed; may be NULL.
 * If both copies fail, the error is that of the first. */
enum err small_file_read_twice(struct io *io, const char *path, small_file_decode_fn *decode,
                               void *context, bool *out_was_damaged);
