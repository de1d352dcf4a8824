/* The writes that have yet to reach a target, and the barrier at which deletions wait for them
 * (I267). Clients move data by writing a copy and deleting the original, and the deletion is the
 * smaller request. Errors: meta/client.h. */
#pragma once
#include "meta/replication.h"

/* A sweep over all key ranges of one link. */
struct pending_writes {
    uint64_t oldest_ms;      /* UINT64_MAX: there is none; 0: its time is unknown */
    uint64_t unsent_deleted; /* as in struct link_report */
    bool is_complete;        /* otherwise the bucket can have others */
};
enum err pending_writes_of_link(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                uint64_t link_id, struct pending_writes *out_writes);

/* Of a link in one range. Starts zeroed. A write that is deleted before it has arrived may have
 * moved on, so the barrier then waits for the next writes too. */
struct deletion_barrier {
    enum barrier_phase { BARRIER_IDLE, BARRIER_COUNTING, BARRIER_BOUNDING, BARRIER_WAITING } phase;
    uint64_t released;  /* deletions up to this counter may be sent */
    uint64_t candidate; /* the next value of that */
    uint64_t unsent_deleted, time_ms;
};
/* Before each sweep, with the range's latest counter. */
void barrier_prepare(struct deletion_barrier *barrier, uint64_t counter);
/* After it. Returns whether more deletions are released. */
bool barrier_advance(struct deletion_barrier *barrier, const struct pending_writes *writes,
                     uint64_t now_ms);
