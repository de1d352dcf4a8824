/* The ids of the volumes that recent entries wrote, so that a copy of the volume map can be kept
 * current without reading all of it.
 *
 * The feed is in memory only and affects no verdict. Its positions are log indexes, which mean the
 * same on every replica. One thread notes entries, and any thread may read. */
#pragma once
#include "change.h"
#include <pthread.h>

enum { VOLUME_FEED_MAX = 2048 };

struct volume_feed {
    pthread_mutex_t mutex;
    uint64_t floor, applied; /* the ring has all changes of the entries in (floor, applied] */
    uint64_t count;          /* of all changes so far; change n is at n % VOLUME_FEED_MAX */
    struct {
        uint64_t index, volume;
    } ring[VOLUME_FEED_MAX];
};

/* `applied` is the index of the last entry in the store. */
void volume_feed_init(struct volume_feed *feed, uint64_t applied);
/* After the batch is in the store, and before anybody is told of its entries. Its rows count as
 * written by the last of them, so a cursor from another replica may get some ids again. */
void volume_feed_note(struct volume_feed *feed, const struct change *change);

struct volume_feed_read {
    uint64_t cursor;
    bool overflow;
    uint64_t *ids; /* ascending and distinct; the caller frees them */
    uint32_t count;
};
/* The volumes that entries after `cursor` wrote or deleted. */
struct volume_feed_read volume_feed_since(struct volume_feed *feed, uint64_t cursor);

struct state;
/* The feed of a replica (state.c). */
struct volume_feed *state_volume_feed(struct state *state);
