/* Reading events (meta/events.h): the queues of a key range, and the feed of all ranges.
 *
 * Each range has its own queues and feed. At a split the events stay with the parent, so the child
 * waits for them to keep the order of each key (I101). A queue or watch is used by one fiber, and a
 * watch borrows its client. Errors: meta/client.h. */
#pragma once
#include "meta/events.h"
#include "meta/key_range.h"

/* --- the queues of one range --- */

/* For so long an unavailable range holds back its descendants, whose earlier events it may have. */
enum { EVENT_ORDER_WAIT_MS = 15000 };

/* The targets that a group knows, with the backlogs of that group alone. */
enum err meta_event_range_targets(struct io *io, struct meta_client *client, uint64_t group,
                                  struct event_target_list **out_list);

struct event_queue {
    uint64_t group, target_id;
    /* The rest starts as zero. */
    bool is_in_order;          /* no ancestor has to go first any more */
    uint64_t failing_since_ns; /* 0: the last attempt reached every ancestor */
};
/* The oldest events, in order, at most EVENT_PAGE_MAX. ERR_WOULD_BLOCK: an ancestor may have
 * earlier events of the range's keys; ask again later. */
enum err meta_event_queue_read(struct io *io, struct meta_client *client, struct event_queue *queue,
                               struct event_page **out_page);
/* Remove delivered events from a group's queue. ERR_NOT_FOUND: the target was removed. */
enum err meta_event_ack(struct io *io, struct meta_client *client, uint64_t group,
                        const struct event_ack *ack);

/* --- the feed: recent changes, with or without rules; in memory only --- */

struct event_watch;
/* Start recording the events of a bucket; 0: of all buckets. Fails if a range that has keys of the
 * bucket is unavailable. */
enum err meta_event_watch_open(struct io *io, struct meta_client *client, uint64_t bucket_id,
                               struct event_watch **out_watch);
/* Accepts NULL. */
void meta_event_watch_free(struct event_watch *watch);
DEFINE_AUTO(event_watch, meta_event_watch_free)
/* The events since the last call, in commit order within each range, on any host. They can include
 * those of other buckets. Does not wait for events, so poll about ten times a second, and at once
 * after a page of at least EVENT_PAGE_MAX. *out_lost: events were skipped, because the reader fell
 * thousands behind or a replica was replaced. */
enum err meta_event_watch_read(struct io *io, struct event_watch *watch,
                               struct event_page **out_page, bool *out_lost);
