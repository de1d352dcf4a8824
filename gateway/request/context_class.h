/* Storage classes in requests and responses. */
#pragma once
#include "context.h"

/* The class of the object that the request writes to context->bucket: x-amz-storage-class, or the
 * bucket's default. S3_INVALID_STORAGE_CLASS: the name is unknown, or an upgrade is unfinished. */
enum s3_error context_class_requested(struct io *io, struct context *context, uint8_t *out_class);

/* For requests that cannot choose a class: S3_INVALID_STORAGE_CLASS unless x-amz-storage-class is
 * absent, STANDARD or the name of `storage_class`. */
enum s3_error context_class_expect(struct io *io, struct context *context, uint8_t storage_class);

/* Prepare context_class_name for this class. Only a custom class needs a read. */
enum s3_error context_class_load(struct io *io, struct context *context, uint8_t storage_class);
/* The same for all entries of a listing. */
enum s3_error context_class_load_page(struct io *io, struct context *context,
                                      const struct list_page *page);
/* The name of a class that was loaded; valid until the request ends. */
const char *context_class_name(const struct context *context, uint8_t storage_class);

/* Add x-amz-storage-class, which S3 omits for STANDARD. */
enum s3_error context_class_header(struct io *io, struct context *context, uint8_t storage_class);

/* Whether Amazon S3 requires a restore before objects of this class can be read. */
bool context_class_is_archive(uint8_t storage_class);
