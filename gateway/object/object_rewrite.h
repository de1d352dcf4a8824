/* Writing the bytes of one object into another object or a part. */
#pragma once
#include "object_read.h"
#include "object_writer.h"

/* Append the reader's range to `writer` and finish it. Fills what object_writer_finish and
 * object_writer_digests fill, with a checksum of `algorithm`. */
enum s3_error object_rewrite(struct io *io, struct context *context, struct object_reader *reader,
                             struct object_writer *writer, enum checksum_algorithm algorithm,
                             struct object_put *put);

/* For a copy that shares its blocks: only compute `digests`, as for digest_new. */
enum s3_error object_digest(struct io *io, struct context *context, struct object_reader *reader,
                            unsigned digests, struct digest_values *out_values);
