/* The small files (runtime/small_file.h) of the node on its drives. */
#pragma once
#include "runtime/small_file.h"

enum { DRIVE_FILE_BYTES_MAX = SMALL_FILE_BYTES_MAX };

enum err drive_file_write(struct io *io, const char *directory, const char *name,
                          struct slice content);
enum err drive_file_write_twice(struct io *io, const char *directory, const char *name,
                                struct slice content);
/* ERR_NOT_FOUND. `out` has room for `bytes_max`, of which *out_bytes are filled. */
enum err drive_file_read(struct io *io, const char *directory, const char *name, void *out,
                         size_t bytes_max, size_t *out_bytes);
/* OK if the name exists, ERR_NOT_FOUND if not. Any other error leaves the question open. */
enum err drive_file_find(struct io *io, const char *directory, const char *name);
/* Durable when it returns; OK when there is none. */
enum err drive_file_remove(struct io *io, const char *directory, const char *name);
