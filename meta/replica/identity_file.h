/* The file `identity` of a replica, which holds the same sector twice. Layout:
 * docs/internals/formats/log.md#directory-of-a-metadata-replica. */
#pragma once
#include "log_format.h"
#include "meta/server.h"

struct identity_file {
    struct meta_replica_identity replica;
    uint8_t log_id[LOG_ID_BYTES];
    bool has_damaged_copy; /* as read */
};

/* The name is durable once the directory is synced. */
enum err identity_file_create(struct io *io, const char *directory,
                              const struct identity_file *identity);
/* From whichever copy is intact. ERR_CORRUPT, ERR_IO: neither is. ERR_UNSUPPORTED. */
enum err identity_file_read(struct io *io, struct file *file, struct identity_file *out_identity);
/* Write the copy that is damaged or missing, if any. */
enum err identity_file_repair(struct io *io, struct file *file, bool *out_was_damaged);
