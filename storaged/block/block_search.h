/* The last resort for a block that its volume cannot supply: ask every online host for its shards
 * on any drive and of any epoch, which is what `shale fsck` would find (I442).
 *
 * `ref` has the physical id in the volume of `entry`. From any reactor. */
#pragma once
#include "block_reader.h"

/* The slots that have an unmapped record (unmapped.h), as a mask. Reads only indexes. */
uint32_t block_search_slots(struct io *io, struct storage *storage,
                            const struct volume_entry *entry, const struct block_ref *ref);

/* A referenced copy of `entry` with stand-ins in those slots, from which the whole block has been
 * read with the hash of `ref`. NULL: there is none at the moment. */
struct volume_entry *block_search(struct io *io, struct storage *storage,
                                  const struct volume_entry *entry, const struct block_ref *ref);

/* After block_read_from has failed with `cause`, which is returned unless the search helps. */
enum err block_search_read(struct io *io, struct storage *storage, const struct volume_entry *entry,
                           const struct block_ref *ref, struct block_piece *piece, enum err cause);
