/* See size_cache.h. */
#include "size_cache.h"

#include "base/compare.h"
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
            !cache->sizes[at].size.partial && !cache->sizes[at].has_stranded)
            out_sizes[i] = cache->sizes[at];
        else
            out_stale[stale++] = i;
    }
    return stale;
}

/* The counters of a range include the blocks that a re-encoding has stranded in another volume. To
 * count those where they are, volumes without blocks of their own range are listed. */
struct recount {
    const struct volume_list *list;
    struct cached_size *sizes;
    uint32_t *queue; /* of positions to list */
    uint32_t count;
    bool *is_queued;
};

static void queue_listing(struct recount *recount, uint32_t at)
{
    assert(!recount->is_queued[at] && recount->count < recount->list->count);
    recount->is_queued[at] = true;
    recount->queue[recount->count++] = at;
}

/* Take the stranded blocks of `origin` out of the range of list->entries[at]. */
static void deduct_stranded(struct recount *recount, uint32_t at, uint64_t origin,
                            const struct block_page *stranded)
{
    const struct volume *volume = &recount->list->entries[at]->volume;
    struct volume_range range = volume_range(volume);
    struct volume_size *size = &recount->sizes[at].size;
    if (range.origin != origin || volume->state == VOLUME_FILLING ||
        volume->state == VOLUME_RETIRED)
        return;
    for (uint32_t i = 0; i < stranded->count && !recount->is_queued[at]; i++) {
        const struct block_ref *block = &stranded->blocks[i];
        if (block->id.sequence < range.from || block->id.sequence >= range.to)
            continue;
        recount->sizes[at].has_stranded = true;
        size->bytes -= MIN(size->bytes, block->bytes);
        size->padded_bytes -= MIN(size->padded_bytes, volume_padded_bytes(block->bytes, 1));
        if (size->blocks > 1)
            size->blocks--;
        else /* only a listing proves that a volume is empty */
            queue_listing(recount, at);
    }
}

static enum err count_by_listing(struct io *io, struct storage *storage, struct recount *recount,
                                 uint32_t at)
{
    const struct volume *volume = &recount->list->entries[at]->volume;
    struct volume_size *size = &recount->sizes[at].size;
    AUTO(block_page) page = NULL;
    bool is_complete = false;
    TRY(meta_volume_blocks_available(io, storage->meta, volume->id, 0, META_STRANDED_MAX, &page,
                                     &is_complete));
    *size = (struct volume_size){.exact = is_complete && !page->truncated, .partial = !is_complete};
    size->blocks += !is_complete && page->count == 0; /* an estimate is never empty */
    for (uint32_t i = 0; i < page->count; i++)
        volume_size_merge(size, volume_size_of_block(page->blocks[i].bytes, 0));
    recount->sizes[at].has_stranded |= page->count > 0;
    for (uint32_t i = 0; page->count > 0 && i < recount->list->count; i++)
        deduct_stranded(recount, i, volume_range(volume).origin, page);
    return OK;
}

enum err size_cache_update(struct io *io, struct storage *storage, struct size_cache *cache,
                           const struct volume_list *list)
{
    AUTO_FREE struct cached_size *sizes = mem_alloc_array(list->count + 1, sizeof *sizes);
    AUTO_FREE uint32_t *stale = mem_alloc_array(list->count + 1, sizeof *stale);
    uint32_t count = carry_over(cache, list, sizes, stale);
    AUTO_FREE struct volume_range *ranges = mem_alloc_array(count + 1, sizeof *ranges);
    AUTO_FREE struct volume_size *read = mem_alloc_array(count + 1, sizeof *read);
    for (uint32_t i = 0; i < count; i++)
        ranges[i] = volume_range(&list->entries[stale[i]]->volume);
    TRY(meta_volume_sizes(io, storage->meta, ranges, count, read));
    AUTO_FREE uint32_t *queue = mem_alloc_array(list->count + 1, sizeof *queue);
    AUTO_FREE bool *is_queued = mem_alloc_array(list->count + 1, sizeof *is_queued);
    struct recount recount = {.list = list, .sizes = sizes, .queue = queue, .is_queued = is_queued};
    for (uint32_t i = 0; i < count; i++) {
        sizes[stale[i]].size = read[i];
        if (ranges[i].from == ranges[i].to || (ranges[i].from > 0 && read[i].blocks == 0))
            queue_listing(&recount, stale[i]);
    }
    for (uint32_t i = 0; i < recount.count; i++)
        TRY(count_by_listing(io, storage, &recount, queue[i]));
    mem_free(cache->sizes);
    *cache = (struct size_cache){TAKE(sizes), list->count, cache->next + REREAD_COUNT};
    return OK;
}
