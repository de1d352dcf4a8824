/* Decompressing a request body (RFC 1952) as it arrives, in constant memory. Only what is read
 * gets decompressed, so the limits of the consumer bound the work too. */
#pragma once
#include "context.h"

enum { GZIP_MEMORY_BYTES = 128 << 10 };

/* Set the first three members. */
struct gzip_reader {
    struct context *context;
    struct body_source source;
    uint64_t bytes_max; /* of the content */

    struct buf *memory; /* GZIP_MEMORY_BYTES; if NULL, the first read takes it from context_buf */
    bool has_begun;
};
void gzip_reader_deinit(struct gzip_reader *reader);

/* Its end is reported only after the checksums have been verified. Fails as the source does, or
 * with S3_INVALID_ARGUMENT or S3_ENTITY_TOO_LARGE. */
struct body_source gzip_content(struct gzip_reader *reader);
