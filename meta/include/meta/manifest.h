/* Reading a little of a version with many parts. Errors: meta/client.h.
 *
 * The manifest and the parts of a deleted version remain until a job frees them, and from
 * FEATURE_GUARDED_MANIFESTS on that job waits for the read guards that are not narrowed yet
 * (meta/collection.h). A download can therefore begin before it knows all its blocks (I55). */
#pragma once
#include "meta/client.h"

/* The part with this number, and the offset of its first byte in the object.
 * ERR_NOT_FOUND. ERR_STALE: the version is gone. */
enum err meta_object_part_find(struct io *io, struct meta_client *client,
                               const struct object *object, uint32_t number, struct part *out_part,
                               uint64_t *out_offset);

/* As meta_object_extents for LAYOUT_PARTS, but also of a deleted version whose parts remain.
 * *out_is_kept: they remain for as long as the guard under which the version was found is not
 * narrowed. Otherwise the caller should load all the extents that it needs at once. */
enum err meta_guarded_extents(struct io *io, struct meta_client *client,
                              const struct object *object, uint64_t offset, uint32_t max,
                              struct extent_page **out_page, bool *out_is_kept);
