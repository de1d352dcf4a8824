/* The events of recent entries, for clients that watch a bucket (meta_event_watch_read).
 *
 * The feed is in memory only and affects no verdict. Its positions are log indexes, which mean the
 * same on every replica. It records only the EVENT_FEED_MAX events that follow the latest read, so
 * it costs nothing without readers and needs no subscriptions. One thread notes entries, and any
 * thread can read. */
#pragma once
#include "event_rows.h"
#include <pthread.h>

enum {
    EVENT_FEED_MAX = 8192,
    EVENT_FEED_PAGE_MAX = 2 * EVENT_PAGE_MAX, /* a full page, and the rest of its last entry */
};

struct event_feed {
    pthread_mutex_t mutex;
    uint64_t first;       /* the Split that created the group; 0 in the root */
    uint64_t floor, last; /* the ring has all events of the entries in (floor, last] */
    uint64_t published;   /* readers get no events of later entries */
    uint32_t wanted;      /* events still to be recorded unless another read comes */
    uint64_t count;       /* of all recorded events; event n is at n % EVENT_FEED_MAX */
    struct feed_item {
        uint64_t index;
        struct bytes value;
    } *ring; /* NULL until the first event is recorded */
};

/* `applied` is the index of the last entry in the store. A group that is new records at once,
 * because the readers of its parent need a moment to find it. */
void event_feed_init(struct event_feed *feed, uint64_t first, uint64_t applied);
/* Accepts a zeroed feed. */
void event_feed_deinit(struct event_feed *feed);
/* Copy the events of one entry. */
struct noted_event;
void event_feed_note(struct event_feed *feed, const struct noted_event *events, unsigned count);
/* The entries up to `index` are in the store, and nobody has been told of them yet. */
void event_feed_publish(struct event_feed *feed, uint64_t index);
/* See meta_event_watch_read. */
enum err event_feed_read(struct event_feed *feed, struct event_cursor *cursor,
                         struct event_page **out_page, bool *out_lost);

struct state;
/* The feed of a replica (state.c). */
struct event_feed *state_event_feed(struct state *state);
