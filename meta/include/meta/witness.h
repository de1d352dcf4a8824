/* What the current history of a key has seen. A version or block that the metadata lacks was either
 * deleted in this history or lost by a recovery, and these calls tell the two apart. Nothing is
 * recorded below FEATURE_LEVEL_11. Errors: meta/client.h. */
#pragma once
#include "meta/client.h"
#include "meta/key_range.h"

/* The stamps [from, to) of all keys from some position up to `end`. */
struct witnessed_stamps {
    uint64_t from, to;
    struct key_bound end;
};

/* Whether this history has issued the stamp, so that the version exists or was deleted. `cache`
 * starts zeroed and saves most reads; the positions of the calls that share it must not fall. */
enum err meta_stamp_was_issued(struct io *io, struct meta_client *client,
                               struct key_position position, uint64_t stamp,
                               struct witnessed_stamps *cache, bool *out_issued);
/* Whether a block of this key has lost its last referrer during the current recovery hold. */
enum err meta_block_was_released(struct io *io, struct meta_client *client,
                                 struct key_position position, struct block_id logical,
                                 bool *out_released);
