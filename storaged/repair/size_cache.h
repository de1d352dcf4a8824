/* The sizes of all volumes, without reading all of them in every planning round. */
#pragma once
#include "volume_sizes.h"

struct cached_size {
    uint64_t id, epoch;
    struct volume_size size;
    bool has_stranded; /* it stores such blocks, or its range covers some; it is read every time */
};

/* Zero-initialized, it is empty. */
struct size_cache {
    struct cached_size *sizes; /* in the order of the last list */
    uint32_t count;
    uint32_t next; /* of the sealed volumes that are read again in turn */
};
void size_cache_deinit(struct size_cache *cache);

/* Make cache->sizes[i] the size of list->entries[i]. New, changed and unsealed volumes are read.
 * The others only shrink, and 1,024 of them are read per call. Errors: meta/client.h. */
enum err size_cache_update(struct io *io, struct storage *storage, struct size_cache *cache,
                           const struct volume_list *list);
