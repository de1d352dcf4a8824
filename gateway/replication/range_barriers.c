/* Advances the deletion barriers of a range's queues; see worker.h. */
#include "base/compare.h"
#include "worker.h"

enum {
    TIMEOUT_MS = 5000,
    REST_MS_MIN = 50,
    REST_MS_MAX = 1000, /* while the barriers only wait */
    COST_FACTOR = 10,
    COST_MS_MAX = 1000,
};

/* Between sites, the cuts order the deletions. */
static bool awaits_release(const struct link_queue *queue)
{
    return queue != NULL && !queue->link->is_site && queue->state.backlog.deletions > 0 &&
           queue->barrier.released < queue->state.counter && queue->link->is_usable &&
           !queue->link->target.is_paused;
}

uint64_t queue_barrier_due_ns(const struct link_queue *queue)
{
    return awaits_release(queue) ? queue->bucket->worker->barriers.due_ns : NEVER_NS;
}

static void advance(struct io *io, struct link_queue *queue, const struct pending_writes *writes)
{
    if (!barrier_advance(&queue->barrier, writes, io_wall_ms(io)))
        return;
    queue->scans[SCAN_DELETIONS].has_missed = true;
    queue->bucket->worker->barriers.backoff_ms = 0;
}

static void sweep_bucket(struct io *io, struct meta_client *meta, struct linked_bucket *bucket,
                         uint64_t until_ns)
{
    for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
        struct link_queue *queue = bucket->queues[i];
        struct pending_writes writes;
        if (!awaits_release(queue))
            continue;
        barrier_prepare(&queue->barrier, queue->state.counter);
        if (io_now_ns(io) < until_ns &&
            pending_writes_of_link(io, meta, bucket->id, queue->link->id, &writes) == OK)
            advance(io, queue, &writes);
    }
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
    if (begun_ns < range_barriers_due_ns(worker))
        return;
    (void)io_set_deadline(io, until_ns);
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        sweep_bucket(io, meta, bucket, until_ns);
    }
    uint64_t cost_ns = MIN(io_now_ns(io) - begun_ns, COST_MS_MAX * IO_NS_PER_MS);
    barriers->due_ns = COST_FACTOR * cost_ns +
                       backoff_next_ns(io, &barriers->backoff_ms, REST_MS_MIN, REST_MS_MAX);
}
