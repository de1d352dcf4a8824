/* See size_cache.h. */
#include "size_cache.h"

#include "base/mem.h"
#include "meta/collection.h"
#include "meta/reencode.h"

enum { REREAD_COUNT = 1024 };

void size_cache_deinit(struct size_cache *cache)
{
    mem_free(cache->sizes);
    *cache = (struct size_cache){0};
}

/* Copy the sizes that are still good, and list the positions of the others. */
static uint32_t carry_over(const struct size_cache *cache, const struct volume_list *list,
                           struct cached_size *out_sizes, uint32_t *out_stale)
{
    uint32_t stale = 0;
    uint32_t at = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct volume *volume = &list->entries[i]->volume;
        while (at < cache->count && cache->sizes[at].id < volume->id)
            at++;
        out_sizes[i] = (struct cached_size){.id = volume->id, .epoch = volume->epoch};
        if (volume->state == VOLUME_RETIRED)
            continue;
        bool is_its_turn =
            (i + list->count - cache->next % list->count) % list->count < REREAD_COUNT;
        if (at < cache->count && cache->sizes[at].id == volume->id &&
            cache->sizes[at].epoch == volume->epoch && volume->sealed && !is_its_turn &&
            !cache->sizes[at].size.partial)
            out_sizes[i] = cache->sizes[at];
        else
            out_stale[stale++] = i;
    }
    return stale;
}

/* A volume with no block in its range can still hold stranded blocks, which no counter covers. */
static enum err count_stranded(struct io *io, struct storage *storage, uint64_t volume,
                               struct volume_size *size)
{
    AUTO(block_page) page = NULL;
    bool is_complete = false;
    TRY(meta_volume_blocks_available(io, storage->meta, volume, 0, META_STRANDED_MAX, &page,
                                     &is_complete));
    *size = (struct volume_size){.exact = is_complete && !page->truncated, .partial = !is_complete};
    size->blocks += !is_complete && page->count == 0; /* an estimate is never empty */
    for (uint32_t i = 0; i < page->count; i++)
        volume_size_merge(size, volume_size_of_block(page->blocks[i].bytes, 0));
    return OK;
}

enum err size_cache_update(struct io *io, struct storage *storage, struct size_cache *cache,
                           const struct volume_list *list)
{
    struct cached_size *sizes = mem_alloc_array(list->count + 1, sizeof *sizes);
    AUTO_FREE uint32_t *stale = mem_alloc_array(list->count + 1, sizeof *stale);
    uint32_t count = carry_over(cache, list, sizes, stale);
    AUTO_FREE struct volume_range *ranges = mem_alloc_array(count + 1, sizeof *ranges);
    AUTO_FREE struct volume_size *read = mem_alloc_array(count + 1, sizeof *read);
    for (uint32_t i = 0; i < count; i++)
        ranges[i] = volume_range(&list->entries[stale[i]]->volume);
    enum err err = meta_volume_sizes(io, storage->meta, ranges, count, read);
    for (uint32_t i = 0; err == OK && i < count; i++) {
        if (ranges[i].from == ranges[i].to || (ranges[i].from > 0 && read[i].blocks == 0))
            err = count_stranded(io, storage, sizes[stale[i]].id, &read[i]);
    }
    if (err == OK) {
        for (uint32_t i = 0; i < count; i++)
            sizes[stale[i]].size = read[i];
        mem_free(cache->sizes);
        *cache = (struct size_cache){TAKE(sizes), list->count, cache->next + REREAD_COUNT};
    }
    mem_free(sizes);
    return err;
}
