/* Empty directories beside a hidden drive become buckets, as they do in MinIO.
 *
 * Shale never removes such a directory, so the drive records those that it has seen. Otherwise a
 * bucket that was deleted would return at the next start. */
#pragma once
#include "base/bytes.h"
#include "options.h"
#include "runtime/io.h"

/* Starts all zero. The lists have a comma after each name. */
struct bucket_directories {
    struct bytes present[OPTIONS_DIRECTORIES_MAX]; /* by drive */
    struct bytes unseen;                           /* those that no drive has recorded */
};
void bucket_directories_deinit(struct bucket_directories *found);

/* Logs a warning for each directory that cannot become a bucket. Blocks. */
void bucket_directories_find(const struct server_options *options,
                             struct bucket_directories *out_found);

/* Likewise, afterwards: for the new entry `name` beside a drive, or for all that are not known. */
void bucket_directories_add(const struct server_options *options, uint32_t drive, const char *name,
                            struct bucket_directories *found);
void bucket_directories_rescan(const struct server_options *options, uint32_t drive,
                               struct bucket_directories *found);

/* Call once the unseen buckets exist; it empties their list. A failure is only logged: the next
 * start tries again. */
void bucket_directories_record(struct io *io, const struct server_options *options,
                               struct bucket_directories *found);
