/* The writes that have yet to reach a target, and the barrier at which deletions wait for them
 * (I267). Clients move data by writing a copy and deleting the original, and the deletion is the
 * smaller request. Errors: meta/client.h. */
#pragma once
#include "meta/replication.h"

/* A sweep over all key ranges of one link, or of all links to the other site. */
struct pending_writes {
    bool is_site;
    uint64_t oldest_ms;      /* UINT64_MAX: there is none; 0: its time is unknown */
    uint64_t unsent_deleted; /* as in struct link_report */
    uint64_t last_bucket_id;
    uint64_t first_unknown_id; /* of a bucket that can have others, or UINT64_MAX */
    char after[META_BUCKET_NAME_BYTES_MAX + 1]; /* not empty: the sweep has further pages */
};

#define NO_PENDING_WRITES                                                                          \
    ((struct pending_writes){.oldest_ms = UINT64_MAX, .first_unknown_id = UINT64_MAX})
enum { PENDING_SITE_LINK = 0 }; /* in place of its id */

enum err pending_writes_add(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                            uint64_t link_id, struct pending_writes *writes);
enum err pending_writes_of_link(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                uint64_t link_id, struct pending_writes *out_writes);
/* One page of buckets. It begins a new sweep if writes->after is empty, as it is after an error. */
enum err pending_writes_of_site(struct io *io, struct meta_client *meta,
                                struct pending_writes *writes);

/* Whether the buckets up to this id have no pending write from this time or earlier. */
static inline bool writes_have_arrived(const struct pending_writes *writes, uint64_t last_bucket_id,
                                       uint64_t time_ms)
{
    return writes->first_unknown_id > last_bucket_id &&
           writes->oldest_ms > time_ms + REPLICATION_TOLERANCE_MS;
}

/* A write that is deleted before it has arrived may have moved on, so the barrier then waits for
 * the next writes too. With a steady flow of temporary files that would never end. A standby keeps
 * deleted versions in its recovery points, so its barrier waits only for so many rounds from the
 * last overdue version on (meta/unsent_count.h). Other targets would lose them. */
enum { BARRIER_ROUNDS_MAX = 4 };

/* Of a link in one range. Starts zeroed. */
struct deletion_barrier {
    enum barrier_phase { BARRIER_IDLE, BARRIER_COUNTING, BARRIER_BOUNDING, BARRIER_WAITING } phase;
    uint64_t released;  /* deletions up to this counter may be sent */
    uint64_t candidate; /* the next value of that */
    uint64_t unsent_deleted, last_bucket_id, time_ms;
    uint32_t rounds;
};
/* Before each sweep, with the range's latest counter. */
void barrier_prepare(struct deletion_barrier *barrier, uint64_t counter);
/* After it. Returns whether more deletions are released. */
bool barrier_advance(struct deletion_barrier *barrier, const struct pending_writes *writes,
                     uint64_t now_ms);
