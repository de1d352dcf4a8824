/* Sealing, retiring and removing volumes, and their sizes. The contracts are in meta/volumes.h. */
#pragma once
#include "change.h"
#include "entry.h"
#include "meta/volumes.h"
#include "state.h"

/* --- state_volume.c --- */

/* Needs a lane. */
enum err state_volume_is_removed(struct lane *lane, struct state *state, uint64_t id,
                                 bool *out_removed);
/* Needs a lane. */
enum err state_volume_page(struct lane *lane, struct state *state, uint64_t after,
                           struct volume_page **out_page);
/* With `lane` NULL, from memory or ERR_WOULD_BLOCK. */
enum err state_volume_find(struct lane *lane, struct state *state, uint64_t id,
                           struct volume *out_volume);
/* With `lane` NULL, from memory or ERR_WOULD_BLOCK. */
enum err state_volume_changes(struct lane *lane, struct state *state, uint64_t cursor,
                              struct volume_changes **out_changes);

/* --- state_volume_size.c --- */

enum {
    VOLUME_COUNT_BLOCKS_MAX = 2048, /* of one COMMAND_VOLUME_COUNT */
    VOLUME_SCAN_BLOCKS_MAX = 1024,  /* that a read examines where a range has no counters */
};

/* A block has got its first referrer. A failure of the store breaks the change. */
void volume_size_add(struct change *change, const struct block_ref *ref, uint64_t saved_bytes);
/* A staged block has got an owner, and with it a plain length. */
void volume_size_add_saved(struct change *change, const struct block_ref *ref,
                           uint64_t saved_bytes);
/* A block has lost its last referrer. */
void volume_size_remove(struct change *change, const struct block_ref *ref, uint64_t saved_bytes);
/* Delete the counters of an origin. Missing counters are always valid: reads then scan. */
void volume_size_forget(struct change *change, uint64_t origin);
/* Needs a lane. If `wants_padding`, counters that lack the padded sizes are due to be counted. */
enum err state_volume_sizes(struct lane *lane, struct state *state,
                            const struct volume_range *ranges, uint32_t count, bool wants_padding,
                            struct volume_size *out_sizes);
