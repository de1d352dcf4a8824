/* Finding the items to send; see worker.h.
 *
 * Four cursors take turns. The first goes through the queue and sends the small items. It leaves
 * the large ones to the second, so that it never waits for their connections. The third retries
 * the failed items, and the fourth sends the deletions that the barrier has released. A cursor
 * moves on after a failure, so no item can keep the others waiting. */
#include "worker.h"

#include "base/compare.h"
#include "gateway/replication_identity.h"

enum {
    SIDE_PAGE_MAX = 32, /* of large and of failed items */
    WAIT_MS_MAX = 1000, /* for connections, after which the turn goes on to its report */
    BLOCKED_MS = 250,
    EARLY_LARGE_SENDS_MAX = 2, /* with those of the cut, which would otherwise lose the line */
    /* A change keeps the place of an earlier one, and a pass queues at the front, so a cursor has
     * to go back. That crosses all rows that were deleted or skipped, and gets a twentieth of the
     * time. */
    REWIND_MS = 100,
    REWIND_EARLY_MS = 10000, /* before the end is reached */
    REWIND_COST_FACTOR = 20,
    READ_COST_MS_MAX = 100,
    RETRY_MS_MIN = 2000,
    RETRY_MS_MAX = 5 * 60 * 1000,
    RESULTS_MAX = 2 * REPLICATION_PAGE_MAX,
};

/* --- when --- */

bool queue_scan_is_allowed(const struct link_queue *queue)
{
    const struct active_link *link = queue->link;
    struct replication_peer peer = replication_peer_recorded(link->peer);
    /* Until the range knows the incarnation, the results would not count. */
    return link->is_usable && !link->target.is_paused && !queue->is_stale &&
           queue->state.peer.incarnation == peer.incarnation && queue->state.peer.id == peer.id &&
           queue->result_count < RESULTS_MAX;
}

static uint64_t rewind_ns(const struct link_queue *queue, enum scan_kind kind)
{
    const struct queue_scan *scan = &queue->scans[kind];
    if (kind == SCAN_FAILED)
        return scan->has_rows || queue->state.backlog.failed == 0 ? NEVER_NS : queue->retry_ns;
    if (!scan->has_missed || (!scan->has_ended && queue->error.text[0] != '\0'))
        return NEVER_NS;
    return scan->rewound_ns + REWIND_COST_FACTOR * scan->cost_ns +
           (scan->has_ended ? REWIND_MS : REWIND_EARLY_MS) * IO_NS_PER_MS;
}

uint64_t queue_scan_due_ns(const struct link_queue *queue, enum scan_kind kind)
{
    const struct queue_scan *scan = &queue->scans[kind];
    return MAX(MAX(scan->blocked_ns, queue->resume_ns),
               scan->has_rows ? 0 : rewind_ns(queue, kind));
}

/* --- large items --- */

static bool is_before(struct queue_position a, struct queue_position b)
{
    return a.queued_ms != b.queued_ms ? a.queued_ms < b.queued_ms : a.sequence < b.sequence;
}

static struct queue_position just_before(struct queue_position position)
{
    assert(position.sequence > 0);
    position.sequence--;
    return position;
}

static void leave_to_large_scan(struct queue_scan *large, struct queue_position position)
{
    if (is_before(large->last, position) || (!large->has_rows && !large->has_missed))
        large->last = position;
    if (!large->has_rows) {
        large->after = just_before(position);
        large->has_rows = true;
        large->has_ended = false;
    } else if (!is_before(large->after, position)) {
        if (!large->has_missed || !is_before(large->restart, position))
            large->restart = just_before(position);
        large->has_missed = true;
    }
}

/* --- one page --- */

struct page_run {
    struct link_queue *queue;
    enum scan_kind kind;
    struct send_terms terms;
    uint64_t until_ns;
    uint32_t started_count;
};

static bool may_go_on(struct io *io, const struct link_queue *queue)
{
    return queue_scan_is_allowed(queue) && queue->resume_ns <= io_now_ns(io) && !io_canceled(io);
}

/* False: the item has to wait for another turn. */
static bool await_connection(struct io *io, struct page_run *run,
                             const struct replication_item *item)
{
    struct active_link *link = run->queue->link;
    bool is_large = item_is_large(item);
    bool yields = is_large && item->is_early && link->running[true] >= EARLY_LARGE_SENDS_MAX;
    while (may_go_on(io, run->queue)) {
        if ((!yields && active_link_may_send(link, is_large)) ||
            (!is_large && active_link_may_widen(link)))
            return true;
        if (is_large || signal_wait(io, &link->endpoint->send_ended, run->until_ns) != OK) {
            if (is_large)
                run->queue->scans[run->kind].blocked_ns = io_now_ns(io) + BLOCKED_MS * IO_NS_PER_MS;
            break;
        }
    }
    return false;
}

/* Likewise. */
static bool take_item(struct io *io, struct page_run *run, const struct replication_item *item)
{
    struct link_queue *queue = run->queue;
    bool is_large = item_is_large(item);
    if ((run->kind == SCAN_LARGE && !is_large) || item_is_held(queue, item) ||
        link_send_excludes(io, queue, item))
        return true;
    if (run->kind == SCAN_SMALL && is_large) {
        leave_to_large_scan(&queue->scans[SCAN_LARGE], item->position);
        return true;
    }
    active_link_prepare_send(io, queue->link);
    if (!await_connection(io, run, item))
        return false;
    if (link_send_excludes(io, queue, item)) /* by another range, meanwhile */
        return true;
    if (link_send_start(io, queue, &run->terms, item) != OK) {
        queue->scans[run->kind].blocked_ns = io_now_ns(io) + BLOCKED_MS * IO_NS_PER_MS;
        return false;
    }
    run->started_count++;
    return true;
}

static void rewind_scan(struct io *io, struct queue_scan *scan)
{
    *scan = (struct queue_scan){
        .after = scan->restart, .last = scan->last, .has_rows = true, .rewound_ns = io_now_ns(io)};
}

static enum err read_page(struct io *io, struct page_run *run, struct replication_page **out_page)
{
    struct link_queue *queue = run->queue;
    struct active_link *link = queue->link;
    struct queue_scan *scan = &queue->scans[run->kind];
    struct queue_query query = {.bucket_id = link->bucket_id,
                                .link_id = link->id,
                                .has_failed = run->kind == SCAN_FAILED,
                                .after = scan->after,
                                .max = run->kind == SCAN_SMALL || run->kind == SCAN_DELETIONS
                                           ? REPLICATION_PAGE_MAX
                                           : SIDE_PAGE_MAX};
    if (run->kind == SCAN_DELETIONS)
        query.after.queued_ms |= QUEUE_BACK;
    else if (run->kind != SCAN_FAILED) /* an item can have changed ends during its read */
        query.after.queued_ms &= ~QUEUE_BACK;
    run->terms =
        (struct send_terms){.pass = queue->state.pass, .origin = link->origin, .peer = link->peer};
    scan->has_rows = false; /* unless there is news during the read */
    enum err err = meta_replication_queue(io, link->endpoint->replicator->gateway->options.meta,
                                          queue->bucket->worker->task.group, &query, out_page);
    scan->has_rows |= err != OK;
    return err;
}

static void end_page(struct io *io, struct page_run *run, const struct replication_page *page,
                     uint32_t taken)
{
    struct link_queue *queue = run->queue;
    struct queue_scan *scan = &queue->scans[run->kind];
    bool is_whole = taken == page->count;
    scan->after = is_whole ? page->last : taken > 0 ? page->items[taken - 1].position : scan->after;
    scan->has_ended =
        is_whole &&
        (!page->truncated || (run->kind == SCAN_LARGE && !is_before(scan->after, scan->last)));
    scan->has_rows |= !scan->has_ended;
    if (run->kind == SCAN_FAILED && scan->has_ended)
        queue->retry_ns = backoff_next_ns(io, &queue->retry_ms, RETRY_MS_MIN, RETRY_MS_MAX);
}

enum err queue_scan_run(struct io *io, struct link_queue *queue, enum scan_kind kind)
{
    struct queue_scan *scan = &queue->scans[kind];
    uint64_t begun_ns = io_now_ns(io);
    if (kind == SCAN_LARGE && !active_link_may_send(queue->link, true)) {
        scan->blocked_ns = begun_ns + BLOCKED_MS * IO_NS_PER_MS;
        return OK;
    }
    bool rewinds = rewind_ns(queue, kind) <= begun_ns;
    if (rewinds)
        rewind_scan(io, scan);
    struct page_run run = {.queue = queue, .kind = kind};
    AUTO(replication_page) page = NULL;
    TRY(read_page(io, &run, &page));
    uint64_t read_ns = MIN(io_now_ns(io) - begun_ns, READ_COST_MS_MAX * IO_NS_PER_MS);
    if (kind == SCAN_SMALL && rewinds && page->count == 0 && !page->truncated &&
        queue->state.backlog.deletions == 0)
        queue->error = (struct explanation){0}; /* what has failed is no longer to be sent */
    run.terms.read_ms = page->read_ms;
    run.until_ns = io_now_ns(io) + WAIT_MS_MAX * IO_NS_PER_MS;
    uint32_t taken = 0;
    while (taken < page->count && take_item(io, &run, &page->items[taken]))
        taken++;
    if (rewinds || (run.started_count == 0 && page->truncated && taken == page->count))
        scan->cost_ns += read_ns;
    end_page(io, &run, page, taken);
    return OK;
}
