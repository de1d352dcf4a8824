/* Reads of one version, besides those of state.h. */
#pragma once
#include "state.h"

/* --- finding it in two attempts: from memory, and then on a lane --- */

/* The row of a version whose inline bytes were not in memory. A longer row is read again. */
struct found_version {
    uint16_t bytes; /* 0: none */
    uint8_t row[254];
};

/* As state_object_find. An attempt without a lane fills `found`, and the attempt on a lane that
 * follows its ERR_WOULD_BLOCK continues from there. */
enum err state_object_resume(struct lane *lane, struct state *state, uint64_t bucket_id,
                             struct slice key, const struct version_ref *ref, bool inline_too,
                             struct found_version *found, struct object **out_object);

/* --- its parts; these need a lane. Contracts: meta/manifest.h --- */

enum err state_guarded_extents(struct lane *lane, struct state *state, const struct object *object,
                               uint64_t offset, uint32_t max, struct extent_page **out_page);
enum err state_object_part_find(struct lane *lane, struct state *state, const struct object *object,
                                uint32_t number, struct part *out_part, uint64_t *out_offset);
