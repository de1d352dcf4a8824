/* CopyObject between two key ranges of the metadata, which cannot share blocks. */
#pragma once
#include "context.h"
#include "encryption.h"

/* Do what meta_object_copy would do with `order`, by writing the bytes again. The copy has the same
 * ETag, checksum and parts; parts are written through a multipart upload. `source` was opened for
 * the data, and `target` gets a data key. *out_stale: the source is gone, and nothing was done. */
enum s3_error copy_across(struct io *io, struct context *context, const struct object_copy *order,
                          const struct encryption *source, struct encryption *target,
                          bool *out_stale, struct object_written *out_written);
