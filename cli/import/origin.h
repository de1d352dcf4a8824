/* The origin that an import stores with each version: which service and which of its versions it
 * came from. It tells the import's own versions from those that others have written. */
#pragma once
#include "import_private.h"
#include "s3/import_origin.h"

/* Append the headers that import `version` on top of `latest`, the newest version of the key at
 * the destination. `latest` is NULL if the key has no version there. */
void origin_headers(const struct import *import, const struct listed *version,
                    const struct listed *latest, struct bytes *out);
/* Read copy->origin from the destination, unless that has been done. Empty if there is none. */
enum err origin_read(struct io *io, struct worker *worker, struct listed *copy);
/* Whether `copy`, whose origin has been read, was imported from this import's source. */
bool origin_is_ours(const struct import *import, const struct listed *copy);
/* Whether it was imported from `version`, through any address of the source. */
bool origin_names(const struct listed *copy, const struct listed *version);
