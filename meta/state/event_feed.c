/* See event_feed.h. */
#include "event_feed.h"

#include "base/array.h"
#include "change.h"

#include <assert.h>

static_assert(EVENT_FEED_PAGE_MAX >= EVENT_PAGE_MAX + CHANGE_EVENTS_MAX - 1);

static void start_recording(struct event_feed *feed)
{
    feed->wanted = EVENT_FEED_MAX;
}

void event_feed_init(struct event_feed *feed, uint64_t first, uint64_t applied)
{
    *feed = (struct event_feed){
        .mutex = PTHREAD_MUTEX_INITIALIZER, .first = first, .floor = applied, .last = applied};
    if (first != 0 && applied == first)
        start_recording(feed);
}

void event_feed_deinit(struct event_feed *feed)
{
    for (uint32_t i = 0; i < feed->count && i < EVENT_FEED_MAX; i++)
        bytes_deinit(&feed->ring[i].value);
    mem_free(feed->ring);
}

/* The ring doubles until it has its full size, so a range without events pays nothing for it. */
static void add_item(struct event_feed *feed)
{
    static_assert((EVENT_FEED_MAX & (EVENT_FEED_MAX - 1)) == 0);
    if ((feed->count & (feed->count - 1)) == 0)
        ARRAY_RESIZE(feed->ring, feed->count == 0 ? 1 : 2 * feed->count);
    feed->ring[feed->count] = (struct feed_item){0};
}

static void record(struct event_feed *feed, const struct event *event)
{
    if (feed->count < EVENT_FEED_MAX)
        add_item(feed);
    struct feed_item *item = &feed->ring[feed->count++ % EVENT_FEED_MAX];
    if (item->index > feed->floor)
        feed->floor = item->index;
    item->index = event->index;
    item->value.max = EVENT_ROW_BYTES_MAX;
    bytes_clear(&item->value);
    event_row_encode(&item->value, event);
    feed->wanted--;
}

void event_feed_note(struct event_feed *feed, const struct noted_event *events, unsigned count)
{
    pthread_mutex_lock(&feed->mutex);
    for (unsigned i = 0; i < count; i++) {
        const struct event *event = &events[i].event;
        if (feed->wanted > 0)
            record(feed, event);
        else
            feed->floor = event->index;
        feed->last = event->index;
    }
    pthread_mutex_unlock(&feed->mutex);
}

void event_feed_publish(struct event_feed *feed, uint64_t index)
{
    pthread_mutex_lock(&feed->mutex);
    feed->published = index;
    pthread_mutex_unlock(&feed->mutex);
}

static void copy_after(const struct event_feed *feed, uint64_t *index, struct event_page *page)
{
    uint64_t at = feed->count;
    while (at > 0 && feed->count - at < EVENT_FEED_MAX &&
           feed->ring[(at - 1) % EVENT_FEED_MAX].index > *index)
        at--;
    for (; at < feed->count; at++) {
        const struct feed_item *item = &feed->ring[at % EVENT_FEED_MAX];
        if (item->index > feed->published)
            break;
        /* The cursor is an index, so a page cannot end within an entry. */
        if (item->index != *index && page->count >= EVENT_PAGE_MAX)
            break;
        event_page_add(page, 0, bytes_slice(&item->value));
        *index = item->index;
    }
}

enum err event_feed_read(struct event_feed *feed, struct event_cursor *cursor,
                         struct event_page **out_page, bool *out_lost)
{
    AUTO(event_page) page = event_page_new(EVENT_FEED_PAGE_MAX);
    pthread_mutex_lock(&feed->mutex);
    start_recording(feed);
    if (!cursor->is_open)
        *cursor = (struct event_cursor){.is_open = true, .index = feed->last};
    if (cursor->index < feed->first)
        cursor->index = feed->first;
    *out_lost = cursor->index < feed->floor;
    if (*out_lost)
        cursor->index = feed->floor;
    copy_after(feed, &cursor->index, page);
    pthread_mutex_unlock(&feed->mutex);
    TRY(event_page_finish(page));
    *out_page = TAKE(page);
    return OK;
}
