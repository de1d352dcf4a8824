/* Advances the deletion barriers of a range's queues; see worker.h. Its site links share a
 * sweep. */
#include "base/compare.h"
#include "worker.h"

enum {
    TIMEOUT_MS = 5000,
    REST_MS_MIN = 50,
    REST_MS_MAX = 1000, /* while the barriers only wait */
    COST_FACTOR = 10,
    COST_MS_MAX = 1000,
};

static bool awaits_release(const struct link_queue *queue)
{
    return queue != NULL && queue->state.backlog.deletions > 0 &&
           queue->barrier.released < queue->state.counter && queue->link->is_usable &&
           !queue->link->target.is_paused;
}

uint64_t queue_barrier_due_ns(const struct link_queue *queue)
{
    return awaits_release(queue) ? queue->bucket->worker->barriers.due_ns : NEVER_NS;
}

void queue_barrier_advance(struct io *io, struct link_queue *queue,
                           const struct pending_writes *writes)
{
    if (!barrier_advance(&queue->barrier, writes, io_wall_ms(io)))
        return;
    queue->scans[SCAN_DELETIONS].has_missed = true;
    queue->bucket->worker->barriers.backoff_ms = 0;
}

/* Returns whether a site link waits. */
static bool sweep_bucket(struct io *io, struct meta_client *meta, struct linked_bucket *bucket,
                         uint64_t until_ns)
{
    bool has_site = false;
    for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
        struct link_queue *queue = bucket->queues[i];
        struct pending_writes writes;
        if (!awaits_release(queue))
            continue;
        barrier_prepare(&queue->barrier, queue->state.counter);
        has_site |= queue->link->is_site;
        if (!queue->link->is_site && io_now_ns(io) < until_ns &&
            pending_writes_of_link(io, meta, bucket->id, queue->link->id, &writes) == OK)
            queue_barrier_advance(io, queue, &writes);
    }
    return has_site;
}

uint64_t range_barriers_due_ns(const struct range_worker *worker)
{
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
            if (awaits_release(bucket->queues[i]))
                return worker->barriers.due_ns;
        }
    }
    return NEVER_NS;
}

void range_barriers_step(struct io *io, struct meta_client *meta, struct range_worker *worker)
{
    struct range_barriers *barriers = &worker->barriers;
    uint64_t begun_ns = io_now_ns(io), until_ns = begun_ns + TIMEOUT_MS * IO_NS_PER_MS;
    bool continues = barriers->writes.after[0] != '\0', has_site = continues;
    if (begun_ns < range_barriers_due_ns(worker))
        return;
    (void)io_set_deadline(io, until_ns);
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        has_site |= !continues && sweep_bucket(io, meta, bucket, until_ns);
    }
    if (has_site)
        (void)site_barriers_sweep(io, meta, worker); /* the deletions wait for the next sweep */
    uint64_t cost_ns = MIN(io_now_ns(io) - begun_ns, COST_MS_MAX * IO_NS_PER_MS);
    barriers->due_ns = COST_FACTOR * cost_ns +
                       (barriers->writes.after[0] != '\0'
                            ? io_now_ns(io)
                            : backoff_next_ns(io, &barriers->backoff_ms, REST_MS_MIN, REST_MS_MAX));
}
