/* See volume_feed.h. */
#include "volume_feed.h"

#include "base/mem.h"
#include <assert.h>
#include <stdlib.h>

void volume_feed_init(struct volume_feed *feed, uint64_t applied)
{
    feed->mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    feed->floor = applied;
    feed->applied = applied;
    feed->count = 0;
}

static void push(struct volume_feed *feed, uint64_t index, struct slice key)
{
    uint64_t at = feed->count % VOLUME_FEED_MAX;
    if (feed->count >= VOLUME_FEED_MAX)
        feed->floor = feed->ring[at].index;
    feed->ring[at].index = index;
    enum err err = row_key_read_numbers(key, TABLE_VOLUME, 1, &feed->ring[at].volume);
    assert(err == OK);
    feed->count++;
}

void volume_feed_note(struct volume_feed *feed, const struct change *change)
{
    pthread_mutex_lock(&feed->mutex);
    for (uint32_t i = 0; i < change->count && change->rows[i]->key.data[0] <= TABLE_VOLUME; i++) {
        if (change->rows[i]->key.data[0] == TABLE_VOLUME)
            push(feed, change->index, change->rows[i]->key);
    }
    feed->applied = change->index;
    pthread_mutex_unlock(&feed->mutex);
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static uint32_t sort_distinct(uint64_t *ids, uint32_t count)
{
    uint32_t kept = 0;
    if (count > 1)
        qsort(ids, count, sizeof *ids, compare_ids);
    for (uint32_t i = 0; i < count; i++) {
        if (kept == 0 || ids[kept - 1] != ids[i])
            ids[kept++] = ids[i];
    }
    return kept;
}

struct volume_feed_read volume_feed_since(struct volume_feed *feed, uint64_t cursor)
{
    pthread_mutex_lock(&feed->mutex);
    struct volume_feed_read read = {.cursor = feed->applied,
                                    .overflow = cursor < feed->floor || cursor > feed->applied};
    while (!read.overflow && read.count < feed->count && read.count < VOLUME_FEED_MAX &&
           feed->ring[(feed->count - 1 - read.count) % VOLUME_FEED_MAX].index > cursor)
        read.count++;
    if (read.count > 0)
        read.ids = mem_alloc_array(read.count, sizeof *read.ids);
    for (uint32_t i = 0; i < read.count; i++)
        read.ids[i] = feed->ring[(feed->count - 1 - i) % VOLUME_FEED_MAX].volume;
    pthread_mutex_unlock(&feed->mutex);
    read.count = sort_distinct(read.ids, read.count);
    return read;
}
