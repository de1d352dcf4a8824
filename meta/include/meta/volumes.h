/* The life cycle of volumes, their sizes, and incremental reads of the volume map.
 *
 *     open --seal--> sealed --retire--> retired --remove--> tombstone
 *
 * Errors: meta/client.h. */
#pragma once
#include "meta/client.h"

enum { META_VOLUME_PAGE_MAX = 1024 };

/* meta_volume_create for a storage class. */
enum err meta_volume_create_in_class(struct io *io, struct meta_client *client,
                                     uint8_t storage_class, uint8_t data_shards,
                                     uint8_t parity_shards, const struct drive_id *drives,
                                     struct volume *out_volume);

/* Grant no more leases, ever (I50). Open leases stay valid, so writes in progress complete. A
 * volume in repair becomes VOLUME_SEALED when the repair ends. Idempotent. ERR_NOT_FOUND. */
enum err meta_volume_seal(struct io *io, struct meta_client *client, uint64_t volume,
                          struct volume *out_volume);

/* Retire a sealed volume that nothing needs (I51). Idempotent. ERR_PRECONDITION: it is not
 * VOLUME_SEALED. ERR_NOT_EMPTY: it has a lease, a job, a live block or a block on the free list,
 * or a recovery holds blocks. ERR_NOT_FOUND. */
enum err meta_volume_retire(struct io *io, struct meta_client *client, uint64_t volume,
                            struct volume *out_volume);

/* Replace the row of a retired volume with a tombstone. OK if there is no row. ERR_PRECONDITION: it
 * is not retired. ERR_NOT_EMPTY: a block of its origin is on the free list, or a recovery holds
 * blocks. */
enum err meta_volume_remove(struct io *io, struct meta_client *client, uint64_t volume);

/* Whether the volume has a tombstone, so that its records are garbage. A missing row alone proves
 * nothing: recovered or restored metadata may never have known the volume. */
enum err meta_volume_is_removed(struct io *io, struct meta_client *client, uint64_t volume,
                                bool *out_removed);

/* --- the map --- */

/* Up to META_VOLUME_PAGE_MAX volumes with ids above `after`, in ascending order. A shorter page is
 * the last. */
enum err meta_volume_page(struct io *io, struct meta_client *client, uint64_t after,
                          struct volume_page **out_page);

/* One volume. ERR_NOT_FOUND. */
enum err meta_volume_find(struct io *io, struct meta_client *client, uint64_t volume,
                          struct volume *out_volume);

struct volume_changes {
    uint64_t cursor; /* for the next call */
    bool overflow;   /* the changes are no longer known: read all pages, then go on from `cursor` */
    struct volume *volumes; /* their current rows, by ascending id */
    uint32_t count;
    uint64_t *removed;
    uint32_t removed_count;
};
/* Accepts NULL. */
void volume_changes_free(struct volume_changes *changes);
DEFINE_AUTO(volume_changes, volume_changes_free)

/* The volumes that changed since `cursor`, which is 0 at first. Linearizable. The cost depends on
 * the number of changes only. */
enum err meta_volume_changes(struct io *io, struct meta_client *client, uint64_t cursor,
                             struct volume_changes **out_changes);

/* --- sizes --- */

enum { VOLUME_PADDING_UNIT_BYTES = 4096 }; /* drives pad a block to a multiple of this */

/* The padded size of `blocks` equally large blocks that have `bytes` in all. */
static inline uint64_t volume_padded_bytes(uint64_t bytes, uint64_t blocks)
{
    uint64_t unit = blocks * VOLUME_PADDING_UNIT_BYTES;
    return unit > 0 ? (bytes + unit - 1) / unit * unit : 0;
}

/* The live blocks of a range, each counted once, without parity. */
struct volume_size {
    uint64_t bytes, blocks;
    uint64_t saved_bytes; /* by compression: the plaintext is so much longer than `bytes` */
    /* The same two with each block padded. Estimated where the counters predate them. */
    uint64_t padded_bytes, padded_saved_bytes;
    bool exact;   /* false: an estimate until meta_volume_count has finished; it is not empty */
    bool counted; /* counters cover the range, so meta_volume_count has nothing to do */
    bool partial; /* a key range is unavailable; `bytes` is the share of the others */
};

/* Set the padded sizes as if all blocks were equally large. */
static inline void volume_size_estimate_padding(struct volume_size *size)
{
    size->padded_bytes = volume_padded_bytes(size->bytes, size->blocks);
    size->padded_saved_bytes =
        volume_padded_bytes(size->bytes + size->saved_bytes, size->blocks) - size->padded_bytes;
}

/* Add the numbers of `part`; the flags stay. */
static inline void volume_size_merge(struct volume_size *size, struct volume_size part)
{
    size->bytes += part.bytes;
    size->blocks += part.blocks;
    size->saved_bytes += part.saved_bytes;
    size->padded_bytes += part.padded_bytes;
    size->padded_saved_bytes += part.padded_saved_bytes;
}

/* The numbers of one block. */
static inline struct volume_size volume_size_of_block(uint64_t bytes, uint64_t saved_bytes)
{
    struct volume_size size = {.bytes = bytes, .blocks = 1, .saved_bytes = saved_bytes};
    volume_size_estimate_padding(&size);
    return size;
}

/* The sizes of `count` ranges, at a bounded cost for each. Small ranges are always exact. */
enum err meta_volume_sizes(struct io *io, struct meta_client *client,
                           const struct volume_range *ranges, uint32_t count,
                           struct volume_size *out_sizes);

/* One bounded step towards counters for exactly this range. Repeat it until the size is `counted`;
 * from then on every commit keeps the counters exact (I52). */
enum err meta_volume_count(struct io *io, struct meta_client *client, struct volume_range range);
