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

/* --- the search for orphans --- */

enum { META_RUN_BLOCKS_MAX = 16384, META_VOLUME_LEASES_MAX = 64 };

/* meta_block_status for up to META_RUN_BLOCKS_MAX blocks that come in runs. A run ascends within
 * one volume and leaves out few live blocks, as a stretch of a drive's index does. Each group lists
 * its own blocks of a run, and is asked only about those that none has listed. */
enum err meta_block_status_runs(struct io *io, struct meta_client *client,
                                const struct block_id *ids, const bool *begins_run, uint32_t count,
                                enum block_status *out_status);

/* The sequences [from, to) of a volume whose leases are not closed, in ascending order. If there
 * are too many, the last span has no end. */
struct volume_leases {
    uint32_t count;
    struct volume_range of[META_VOLUME_LEASES_MAX];
};
enum err meta_volume_leases(struct io *io, struct meta_client *client, uint64_t volume,
                            struct volume_leases *out_leases);

/* --- blocks that are live only for a while --- */

typedef void meta_block_visit_fn(void *context, struct block_id logical);
/* Visit the blocks that an intent, an unfinished deletion, or a hold for a backup or a lagging
 * replica keeps live. A version may refer to them too, and a block can be visited more than once.
 * *out_is_complete: every group was available. */
enum err meta_temporary_blocks_visit(struct io *io, struct meta_client *client,
                                     meta_block_visit_fn *visit, void *context,
                                     bool *out_is_complete);

/* --- free lists: each group has its own, which the host of its leader collects --- */

/* Remembers where each list is to be continued, and which lists are empty. It may be lost at any
 * time, and serves one batch at a time. */
struct free_cursor;
struct free_cursor *free_cursor_new(void);
void free_cursor_free(struct free_cursor *cursor);

struct freed_block {
    uint64_t group;
    struct free_entry entry; /* with the physical id */
};
struct free_batch {
    struct freed_block *blocks;
    uint32_t count;
    uint32_t list_count; /* that were read */
    bool has_more;       /* one of them goes on */
    bool has_jobs;       /* the parts of deleted versions or uploads have yet to be freed */
};
void free_batch_deinit(struct free_batch *batch);

enum free_round {
    FREE_ROUND_FIRST, /* every list that may have entries */
    FREE_ROUND_NEXT,  /* those that went on after the last batch */
};
/* Blocks that no group refers to, from this host's lists. The root's list is the coordinator's.
 * Lists that have not changed since they were empty cost no query.
 * `batch` starts zeroed, and needs free_batch_deinit after a failure too. A range that is down is
 * no failure. */
enum err meta_free_batch_read(struct io *io, struct meta_client *client, struct free_cursor *cursor,
                              bool is_coordinator, enum free_round round, struct free_batch *batch);
/* Remove the batch's blocks from their lists, and advance its jobs. The caller has left only those
 * blocks in it whose shards are gone. If it has jobs, the caller has waited for the read guards
 * from before it was read to be narrowed (meta/manifest.h). */
enum err meta_free_batch_done(struct io *io, struct meta_client *client, struct free_cursor *cursor,
                              struct free_batch *batch);

/* --- repair, which goes on while a group is unavailable --- */

/* meta_lease_close_volume. Unless `out_is_closed` is NULL, it also succeeds if leases remain
 * closing because a group has not refused them. */
enum err meta_lease_close_available(struct io *io, struct meta_client *client, uint64_t volume,
                                    bool *out_is_closed);
/* meta_repair_done despite closing leases. The caller has copied every block that was stored under
 * them, live or not (I111). */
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
