/* The calls of the storage service that must know about key ranges (meta/key_range.h).
 *
 * Any group may refer to any block, so a block is unreferenced only if every group says so (I102).
 * The calls of meta/client.h, meta/usage.h and meta/volumes.h ask them all. While a group is
 * unavailable:
 *
 *     meta_block_status        returns BLOCK_UNKNOWN for the blocks that depend on it
 *     meta_block_find          fails, unless the other groups refer to all of the blocks
 *     meta_volume_sizes        returns the part of the others, as an estimate
 *     meta_volume_count, meta_blocks_repaired                    reach the others
 *     the lists of blocks, meta_usage_list, meta_lease_close_volume, meta_volume_retire and
 *     meta_volume_remove       fail
 *
 * Once the root has split, meta_lease_close and meta_lease_close_stale only mark leases as closing,
 * which needs no other group. Errors: meta/client.h. */
#pragma once
#include "meta/client.h"
#include "meta/key_range.h"

/* Have every group refuse the leases that are closing, and close them (I103). For the coordinator.
 * Does nothing until the root has split. *out_entry_count, also after an error: the entries that
 * the refusals have cost, in all groups together. */
enum err meta_leases_finish(struct io *io, struct meta_client *client, uint32_t *out_entry_count);

/* --- free lists: each group has its own --- */

struct free_lists {
    /* The available groups that may have work for the collector. */
    uint64_t groups[META_RANGES_MAX];
    uint32_t count;
    bool is_split;
    /* A group has yet to drop the rows that a split gave away. Until then they keep blocks in the
     * lists of live blocks that their owner may have freed. */
    bool has_foreign_rows;
};
enum err meta_free_lists_find(struct io *io, struct meta_client *client,
                              struct free_lists *out_lists);
/* meta_free_list and meta_free_done, which are those of the root, for any group. */
enum err meta_free_list_of(struct io *io, struct meta_client *client, uint64_t group,
                           uint64_t after, uint32_t max, struct free_page **out_page);
enum err meta_free_done_of(struct io *io, struct meta_client *client, uint64_t group,
                           const uint64_t *positions, uint32_t count);

/* --- repair, which goes on while a group is unavailable --- */

/* meta_lease_close_volume. From feature level 11, and unless `out_is_closed` is NULL, it also
 * succeeds if leases remain closing because a group has not refused them. */
enum err meta_lease_close_available(struct io *io, struct meta_client *client, uint64_t volume,
                                    bool *out_is_closed);
/* meta_repair_done despite closing leases. The caller has copied every block that was stored under
 * them, live or not (I111). Feature level 11. */
enum err meta_repair_done_closing(struct io *io, struct meta_client *client, uint64_t volume,
                                  uint64_t repair, struct volume *out_volume);
/* Linearizable. ERR_STALE_EPOCH: the root has split, and the block's lease is not open. */
enum err meta_lease_confirm(struct io *io, struct meta_client *client, struct block_id block);

/* meta_volume_blocks and meta_repair_list, from the available groups. *out_is_complete: those were
 * all. */
enum err meta_volume_blocks_available(struct io *io, struct meta_client *client, uint64_t volume,
                                      uint64_t from, uint32_t max, struct block_page **out_page,
                                      bool *out_is_complete);
enum err meta_repair_list_available(struct io *io, struct meta_client *client, struct block_id from,
                                    uint32_t max, struct block_page **out_page,
                                    bool *out_is_complete);
