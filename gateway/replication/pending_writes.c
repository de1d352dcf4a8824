/* See gateway/pending_writes.h. */
#include "gateway/pending_writes.h"

#include "gateway/replication_store.h"
#include "meta/unsent_count.h"

/* --- sweeps --- */

/* A new bucket has no link to the other site yet, and a discarded one has no rule. */
enum err pending_writes_add(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                            uint64_t link_id, struct pending_writes *writes)
{
    AUTO(replication_draft) draft = NULL;
    struct link_status statuses[REPLICATION_LINKS_MAX];
    bool is_complete = false;
    TRY(replication_draft_load(io, meta, bucket_id, &draft));
    const struct replication_config *config = &draft->config;
    TRY(meta_replication_status(io, meta, bucket_id, config, statuses));
    for (uint32_t i = 0; i < config->link_count; i++) {
        const struct replication_link *link = &config->links[i];
        if (link_id == PENDING_SITE_LINK ? !link->is_site : link->id != link_id)
            continue;
        if (link->is_site && !replication_link_has_enabled_rule(config, link->id))
            return OK;
        is_complete = statuses[i].is_complete;
        writes->unsent_deleted += statuses[i].sum.unsent_deleted;
        if (statuses[i].sum.oldest_write_ms < writes->oldest_ms)
            writes->oldest_ms = statuses[i].sum.oldest_write_ms;
    }
    if (!is_complete && bucket_id < writes->first_unknown_id)
        writes->first_unknown_id = bucket_id;
    if (bucket_id > writes->last_bucket_id)
        writes->last_bucket_id = bucket_id;
    return OK;
}

enum err pending_writes_of_link(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                uint64_t link_id, struct pending_writes *out_writes)
{
    assert(link_id != PENDING_SITE_LINK);
    *out_writes = NO_PENDING_WRITES;
    return pending_writes_add(io, meta, bucket_id, link_id, out_writes);
}

/* --- the barrier --- */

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
        barrier->last_bucket_id = writes->last_bucket_id;
        barrier->time_ms = now_ms;
    }
    if (barrier->time_ms > now_ms + REPLICATION_TOLERANCE_MS && writes->oldest_ms != 0)
        barrier->time_ms = now_ms; /* the clock has gone back */
    bool has_ended = barrier->phase == BARRIER_WAITING &&
                     writes_have_arrived(writes, barrier->last_bucket_id, barrier->time_ms);
    if (has_ended && unsent_has_overdue(barrier->unsent_deleted, writes->unsent_deleted))
        barrier->rounds = 0;
    if (has_ended && (writes->unsent_deleted == barrier->unsent_deleted ||
                      (writes->is_site && ++barrier->rounds == BARRIER_ROUNDS_MAX))) {
        *barrier = (struct deletion_barrier){.released = barrier->candidate};
        return true;
    }
    if (has_ended || barrier->phase == BARRIER_COUNTING) {
        barrier->phase = BARRIER_BOUNDING;
        barrier->unsent_deleted = writes->unsent_deleted;
    }
    return false;
}
