/* MinIO's erasure code. Pure functions.
 *
 * A part is cut into blocks. A block of B bytes is padded with zeros and cut into k data units of
 * ceil(B / k) bytes, which are extended by m parity units. The shard of a drive is its unit of each
 * block, each behind its hash (keyed_hash.h).
 *
 * The code is Reed-Solomon over GF(2^8) with the polynomial 0x11d. Its generator is the Vandermonde
 * matrix of the points 0, 1, 2, ..., multiplied by the inverse of its first k rows. In other words,
 * unit i is the value at i of the polynomial of degree below k that passes through the data. */
#pragma once
#include "keyed_hash.h"
#include "xl_meta.h"

/* Whether `frame`, a hash followed by a unit, is intact. */
bool xl_frame_is_intact(struct slice frame);

/* Compute the unit `wanted` from those in `basis`, which has a bit for each of k units. */
void xl_block_compute(uint8_t *const units[XL_SHARDS_MAX], uint32_t basis, uint32_t unit_bytes,
                      unsigned wanted, uint8_t *out);
/* Whether the `present` units, more than k, belong to one block. `scratch` has room for a unit. */
bool xl_block_is_consistent(unsigned data_shards, uint8_t *const units[XL_SHARDS_MAX],
                            uint32_t present, uint32_t unit_bytes, uint8_t *scratch);
/* Compute the data units that are not `present`.
 * units    by shard, each of `unit_bytes`; those of all data shards must be allocated.
 * present  a bit for each unit that is intact; at least `data_shards` are set. */
void xl_block_reconstruct(unsigned data_shards, uint8_t *const units[XL_SHARDS_MAX],
                          uint32_t present, uint32_t unit_bytes);
