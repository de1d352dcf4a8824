/* The blocks that repair must protect (I110).
 *
 * Normally these are the live blocks. While a key range is unavailable or a recovery holds blocks,
 * the metadata cannot list all that matter. Every block that has a record on the volume's online
 * drives is then presumed live, unless the collector may reclaim it.
 *
 * A presumed block has a zero hash, and `missing` names the slots in which no intact record was
 * seen. It can be the remainder of a failed write or of a deletion. On the home reactor. */
#pragma once
#include "storage.h"

static inline bool block_is_presumed(const struct block_ref *ref)
{
    return hash128_equal(&ref->hash, &(struct hash128){0});
}

/* Set the first three fields, and call needed_next until `from` is UINT64_MAX. */
struct needed_scan {
    uint64_t volume;
    uint64_t from;   /* sequence */
    bool has_leases; /* closing ones, under which a stored block can still become live */
    /* Of all pages so far: */
    bool lacks_range; /* a key range did not respond */
    bool has_gaps;    /* a block that is or can become live may have been left out */
};
/* The next blocks, by rising sequence. A page can be empty before the end. */
enum err needed_next(struct io *io, struct storage *storage, struct needed_scan *scan,
                     struct block_page **out_page);

/* One block, by its physical id; out_ref->bytes is 0 if it is not needed. ERR_NOT_FOUND: that is
 * not known, and no online drive of its volume has an intact record. */
enum err needed_find(struct io *io, struct storage *storage, struct block_id id,
                     struct block_ref *out_ref);

/* Whether a presumed block lacks the slot, and has enough other shards to rebuild it. */
static inline bool presumed_can_regain(const struct volume *volume, const struct block_ref *ref,
                                       unsigned slot)
{
    return (ref->missing >> slot & 1) != 0 &&
           __builtin_popcount(ref->missing) <= volume->parity_shards;
}

/* So many drives have no record of a presumed block that it was never acknowledged, or is being
 * deleted. */
bool presumed_is_remnant(struct io *io, const struct volume_entry *entry,
                         const struct block_ref *ref);

/* The shards that every acknowledged block has had (I13). */
static inline unsigned volume_write_quorum(const struct volume *volume)
{
    return volume->data_shards + (volume->parity_shards > 0 ? 1u : 0u);
}
