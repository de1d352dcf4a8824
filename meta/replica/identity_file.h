/* The file `identity` of a replica, which is kept twice (runtime/small_file.h). Layout:
 * docs/internals/formats/log.md#directory-of-a-metadata-replica. */
#pragma once
#include "log_format.h"
#include "meta/server.h"

struct identity_file {
    struct meta_replica_identity replica;
    uint8_t log_id[LOG_ID_BYTES];
    bool was_damaged; /* and read from the second copy */
};

enum err identity_file_write(struct io *io, const char *directory,
                             const struct identity_file *identity);
/* ERR_NOT_FOUND, ERR_UNSUPPORTED. ERR_CORRUPT, ERR_IO: neither copy is intact. */
enum err identity_file_read(struct io *io, const char *directory,
                            struct identity_file *out_identity);
/* Write the copy that is damaged or missing, if any. */
enum err identity_file_repair(struct io *io, const char *directory, bool *out_was_damaged);
