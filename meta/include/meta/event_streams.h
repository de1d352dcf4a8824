/* Reading events (meta/events.h) from all key ranges: the queues of a target, and the feed.
 *
 * Each range has its own queue and feed. At a split the events stay with the parent, which precedes
 * its child in key order, so reading the ranges in that order keeps the order of each key (I101). A
 * reader or watch is used by one fiber, and borrows its client. Errors: meta/client.h. */
#pragma once
#include "meta/events.h"
#include "meta/key_range.h"

/* --- the queues of one target --- */

/* For so long an unavailable range holds back the later ones, whose earlier events it may have. */
enum { EVENT_ORDER_WAIT_MS = 15000 };

struct event_reader;
struct event_reader *meta_event_reader_new(struct meta_client *client, uint64_t target_id);
/* Accepts NULL. */
void meta_event_reader_free(struct event_reader *reader);
DEFINE_AUTO(event_reader, meta_event_reader_free)

struct event_queue {
    uint64_t group;
    uint32_t index; /* in key order, below META_RANGES_MAX */
};
/* The oldest events of the next queue that has any, in order, at most EVENT_PAGE_MAX. The queues
 * take turns. The page is empty if none has events that may be delivered now. */
enum err meta_event_reader_next(struct io *io, struct event_reader *reader,
                                struct event_queue *out_queue, struct event_page **out_page);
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
