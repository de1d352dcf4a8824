/* See volume_sizes.h. */
#include "volume_sizes.h"

#include "base/mem.h"

enum err volume_sizes(struct io *io, struct storage *storage, const struct volume_list *list,
                      struct volume_size *out_sizes)
{
    AUTO_FREE struct volume_range *ranges =
        mem_alloc_array(list->count + (size_t)1, sizeof *ranges);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct volume *volume = &list->entries[i]->volume;
        if (volume->state != VOLUME_RETIRED)
            ranges[i] = volume_range(volume);
    }
    return meta_volume_sizes(io, storage->meta, ranges, list->count, out_sizes);
}
