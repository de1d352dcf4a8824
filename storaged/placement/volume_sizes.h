/* How much data the volumes hold. */
#pragma once
#include "footprint.h"
#include "meta/volumes.h"
#include "volumes.h"

/* The live blocks of each volume in the list: out_sizes[i] belongs to list->entries[i]. It costs
 * about one metadata row per volume. A retired volume is empty; a filling one has the size that it
 * will have. From any reactor. */
enum err volume_sizes(struct io *io, struct storage *storage, const struct volume_list *list,
                      struct volume_size *out_sizes);

/* The space that the average slot of the volume takes. */
static inline uint64_t volume_slot_bytes(const struct volume *volume, struct volume_size size)
{
    struct block_sum sum = {size.bytes, size.padded_bytes, size.blocks};
    struct redundancy profile = {volume->data_shards, volume->parity_shards};
    return footprint_of(sum, profile).slot_bytes;
}
