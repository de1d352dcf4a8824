/* The response headers that all writes of a version have in common. */
#pragma once
#include "object_draft.h"

/* Add x-amz-version-id and x-amz-expiration for a version of the request's key. */
void stored_headers(struct io *io, struct context *context, const struct object_stored *stored);
/* Set x-amz-copy-source-version-id, if the source of a copy shows its id. */
void copy_source_header(struct context *context, const struct object *source);
