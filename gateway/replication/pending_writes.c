/* See gateway/pending_writes.h. */
#include "gateway/pending_writes.h"

#include "gateway/replication_store.h"

enum err pending_writes_of_link(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                uint64_t link_id, struct pending_writes *out_writes)
{
    AUTO(replication_draft) draft = NULL;
    struct link_status statuses[REPLICATION_LINKS_MAX];
    TRY(replication_draft_load(io, meta, bucket_id, &draft));
    const struct replication_link *link = replication_link_find(&draft->config, link_id);
    if (link == NULL)
        return FAIL(ERR_NOT_FOUND, "the link has been removed");
    TRY(meta_replication_status(io, meta, bucket_id, &draft->config, statuses));
    const struct link_status *status = &statuses[link - draft->config.links];
    *out_writes = (struct pending_writes){.oldest_ms = status->sum.oldest_write_ms,
                                          .unsent_deleted = status->sum.unsent_deleted,
                                          .is_complete = status->is_complete};
    return OK;
}

void barrier_prepare(struct deletion_barrier *barrier, uint64_t counter)
{
    if (barrier->phase == BARRIER_IDLE)
        *barrier = (struct deletion_barrier){
            .phase = BARRIER_COUNTING, .released = barrier->released, .candidate = counter};
}

/* A sweep is not atomic, so a body that moves can evade it. The count is therefore read one sweep
 * before the bound. A wrong clock does no harm, because no pending write is dated after the bound
 * when that is set: it would have the time 0. */
bool barrier_advance(struct deletion_barrier *barrier, const struct pending_writes *writes,
                     uint64_t now_ms)
{
    assert(barrier->phase != BARRIER_IDLE);
    if (barrier->phase == BARRIER_BOUNDING && writes->oldest_ms != 0) {
        barrier->phase = BARRIER_WAITING;
        barrier->time_ms = now_ms;
    }
    if (barrier->time_ms > now_ms + REPLICATION_TOLERANCE_MS && writes->oldest_ms != 0)
        barrier->time_ms = now_ms; /* the clock has gone back */
    bool has_ended = barrier->phase == BARRIER_WAITING && writes->is_complete &&
                     writes->oldest_ms > barrier->time_ms + REPLICATION_TOLERANCE_MS;
    if (has_ended && writes->unsent_deleted == barrier->unsent_deleted) {
        *barrier = (struct deletion_barrier){.released = barrier->candidate};
        return true;
    }
    if (has_ended || barrier->phase == BARRIER_COUNTING) {
        barrier->phase = BARRIER_BOUNDING;
        barrier->unsent_deleted = writes->unsent_deleted;
    }
    return false;
}
