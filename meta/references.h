/* The calls about blocks and volumes once the root has split, which they learn from ERR_MOVED.
 * Contracts: meta/client.h, meta/collection.h, meta/usage.h and meta/volumes.h.
 *
 * No snapshot spans the groups, and none is needed. A copy shares blocks only within its group, and
 * a child has only what its parent had. So a group that has no referrer for a committed block never
 * gets one, nor do its later children, and every sweep sees a block that stays live (I102). */
#pragma once
#include "calls.h"
#include "meta/usage.h"
#include "meta/volumes.h"
#include "state_references.h"

/* --- references_block.c --- */

/* `begins_run` is as for meta_block_status_runs, or NULL. */
enum err references_status(struct io *io, struct meta_client *client, const struct block_id *ids,
                           const bool *begins_run, uint32_t count, enum block_status *out_status);
/* Whether one of the available groups refers to each of these logical ids. *out_is_complete: no
 * other group does either. */
enum err references_exist(struct io *io, struct meta_client *client, const struct block_id *ids,
                          uint32_t count, bool *out_exists, bool *out_is_complete);
enum err references_find(struct io *io, struct meta_client *client, const struct block_id *ids,
                         uint32_t count, struct block_ref *out_refs);
/* The volume that stores each of these logical ids. */
enum err references_locate(struct io *io, struct meta_client *client, const struct block_id *ids,
                           uint32_t count, uint64_t *out_volumes);
/* At most BLOCKS_REPAIRED_MAX. */
enum err references_repaired(struct io *io, struct meta_client *client,
                             const struct block_ref *blocks, uint32_t count);

/* --- references_list.c --- (with `out_is_complete` NULL they need every group) */

enum err references_volume_blocks(struct io *io, struct meta_client *client, uint64_t volume,
                                  uint64_t from, uint32_t max, struct block_page **out_page,
                                  bool *out_is_complete);
enum err references_repair_list(struct io *io, struct meta_client *client, struct block_id from,
                                uint32_t max, struct block_page **out_page, bool *out_is_complete);

/* --- references_volume.c --- */

enum err references_usage(struct io *io, struct meta_client *client, const uint64_t *ids,
                          uint32_t count, struct usage_page **out_page);
enum err references_sizes(struct io *io, struct meta_client *client,
                          const struct volume_range *ranges, uint32_t count,
                          struct volume_size *out_sizes);
enum err references_count(struct io *io, struct meta_client *client, struct volume_range range);
enum err references_retire(struct io *io, struct meta_client *client, uint64_t volume,
                           struct volume *out_volume);
enum err references_remove(struct io *io, struct meta_client *client, uint64_t volume);
