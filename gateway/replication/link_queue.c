/* The turns and the reports of a link in one range; see worker.h. */
#include "worker.h"

#include "base/compare.h"
#include "gateway/replication_identity.h"

enum {
    METADATA_TIMEOUT_MS = 5000,
    STALL_MS = 500,
    FIRST_RETRY_MS = 1000,
};

/* --- life cycle --- */

struct link_queue *link_queue_new(struct linked_bucket *bucket, struct active_link *link)
{
    struct link_queue *queue = mem_new(struct link_queue);
    queue->bucket = bucket;
    queue->link = link;
    queue->scans[SCAN_SMALL].has_ended = queue->scans[SCAN_DELETIONS].has_ended = true;
    fiber_group_init(&queue->fibers);
    list_push_back(&link->queues, &queue->node);
    return queue;
}

/* What an idle link knows of its target may be older than what the range knows. */
static void wake_link(struct io *io, struct link_queue *queue, const struct link_report *state)
{
    struct active_link *link = queue->link;
    if (queue->state.id == 0) /* the queue is new */
        link->has_probed = false;
    if (!link->has_probed || state->selection != queue->state.selection ||
        (!link->is_usable && state->oldest_ms != UINT64_MAX && link->is_idle))
        active_link_doubt(io, link);
}

void link_queue_update(struct io *io, struct link_queue *queue, const struct link_report *state,
                       bool has_rule, bool has_news)
{
    bool has_backlog = state->oldest_ms != UINT64_MAX;
    if (queue->state.backlog.failed == 0) {
        queue->retry_ms = 0;
        queue->retry_ns = io_now_ns(io) + FIRST_RETRY_MS * IO_NS_PER_MS;
    }
    if (!state->is_copying && state->oldest_ms != 0)
        queue->copying_ms = 0;
    else if (queue->copying_ms == 0)
        queue->copying_ms = io_wall_ms(io);
    if (has_news && has_backlog)
        queue->scans[SCAN_SMALL].has_rows = queue->scans[SCAN_SMALL].has_missed = true;
    if (state->pass != queue->state.pass) { /* the target may have lost what had arrived */
        queue->barrier = (struct deletion_barrier){0};
        queue->gate = (struct access_gate){0};
    }
    if (has_news && state->backlog.deletions > 0 && queue->barrier.released > 0)
        queue->scans[SCAN_DELETIONS].has_missed = true;
    if (!has_backlog)
        queue->error = (struct explanation){0};
    if (queue->link->target.kind == REPLICATION_TO_S3)
        wake_link(io, queue, state);
    queue->state = *state;
    queue->is_stale = false;
    queue->is_dormant = !has_rule && !has_backlog;
    if (queue->link->target.is_paused)
        link_sends_cancel(io, queue);
}

void link_queue_cancel(struct io *io, struct link_queue *queue)
{
    queue->is_stopping = true;
    if (list_linked(&queue->waiting_node))
        list_remove(&queue->link->endpoint->waiting, &queue->waiting_node);
    if (queue->turn != NULL)
        io_cancel(io, queue->turn);
    link_sends_cancel(io, queue);
}

void link_queue_stop(struct io *io, struct link_queue *queue)
{
    struct active_link *link = queue->link;
    link_queue_cancel(io, queue);
    fiber_group_wait(io, &queue->fibers);
    LIST_EACH(struct link_send, send, &link->sends, node)
    {
        if (send->queue == queue)
            link_send_free(send);
    }
    list_remove(&link->queues, &queue->node);
    active_link_free_if_unused(link);
    mem_free(queue);
}

/* --- reports --- */

static struct slice error_of(const struct link_queue *queue)
{
    const struct explanation *of_link = &queue->link->error;
    if (queue->is_dormant)
        return SLICE_LITERAL("");
    return slice_of_text(of_link->text[0] != '\0' ? of_link->text : queue->error.text);
}

static bool range_is_outdated(const struct link_queue *queue)
{
    const struct active_link *link = queue->link;
    struct replication_peer peer = replication_peer_recorded(link->peer);
    if (!link->has_probed || queue->is_stale)
        return false;
    return !explanation_is_same(error_of(queue), slice_of_text(queue->state.error)) ||
           (link->knows_peer &&
            (peer.incarnation != queue->state.peer.incarnation || peer.id != queue->state.peer.id));
}

/* A report without results does that, if the link has no error before and after it. */
static bool records_contact(const struct link_queue *queue)
{
    return queue->has_new_contact && !queue->is_stale && queue->state.error[0] == '\0' &&
           error_of(queue).bytes == 0;
}

static uint64_t report_due_ns(const struct link_queue *queue)
{
    if (range_is_outdated(queue) || records_contact(queue))
        return 0;
    if (queue->result_count == 0)
        return queue->estimate_ns != 0 ? queue->estimate_ns : NEVER_NS;
    return queue->running_count == 0 || queue->result_count >= REPLICATION_PAGE_MAX / 2
               ? 0
               : queue->report_ns;
}

/* Results of another pass or incarnation confirm nothing (rule 7 of tests/models/replication.h). */
static void gather_results(struct link_queue *queue, struct replication_report *report)
{
    LIST_EACH(struct link_send, send, &queue->link->sends, node)
    {
        if (send->queue != queue || send->fiber != NULL ||
            report->count + send->result_count > REPLICATION_PAGE_MAX)
            continue;
        send->is_reported = true;
        if (send->terms.pass != report->pass ||
            send->terms.peer.incarnation != queue->link->peer.incarnation) {
            send->is_outdated = true;
            continue;
        }
        for (uint32_t i = 0; i < send->result_count; i++) {
            report->results[report->count] = send->results[i];
            report->results[report->count++].key = send->item.key;
        }
    }
}

/* For the status of the site, which names what the next recovery point waits for. */
static void gather_estimates(struct io *io, struct link_queue *queue,
                             struct replication_report *report)
{
    queue->estimate_ns = 0;
    LIST_EACH(struct link_send, send, &queue->link->sends, node)
    {
        if (send->queue != queue || send->fiber == NULL || !item_delays_cut(&send->item))
            continue;
        queue->estimate_ns = io_now_ns(io) + ESTIMATE_MS * IO_NS_PER_MS;
        uint64_t arrival_ms = link_send_estimate(io, send);
        if (arrival_ms != 0 && report->count < REPLICATION_PAGE_MAX)
            report->results[report->count++] =
                (struct replication_result){.key = send->item.key,
                                            .ref = send->item.ref,
                                            .read_ms = RESULT_ESTIMATE + arrival_ms};
    }
}

static enum err send_report(struct io *io, struct link_queue *queue)
{
    struct active_link *link = queue->link;
    struct range_worker *worker = queue->bucket->worker;
    struct meta_client *meta = link->endpoint->replicator->gateway->options.meta;
    bool estimates = queue->estimate_ns != 0 && queue->estimate_ns <= io_now_ns(io);
    struct explanation error = explanation_of("%.*s", SLICE_PRINT(error_of(queue)));
    struct replication_result results[REPLICATION_PAGE_MAX];
    struct replication_report report = {.bucket_id = link->bucket_id,
                                        .link_id = link->id,
                                        .pass = queue->state.pass,
                                        .error = slice_of_text(error.text),
                                        .results = results};
    bool is_contact = records_contact(queue);
    bool changes_state = range_is_outdated(queue);
    queue->has_new_contact &= !is_contact;
    if (!is_contact)
        gather_results(queue, &report);
    if (link->knows_peer || report.count > 0)
        report.peer = replication_peer_recorded(link->peer);
    if (link->redated != 0 && link->redated == queue->state.peer.incarnation)
        report.peer.id = 0; /* so no pass begins; the next report has the id */
    if (estimates)
        gather_estimates(io, queue, &report);
    enum err err = OK;
    if (changes_state || is_contact || report.count > 0)
        err = meta_replication_report(io, meta, worker->task.group, &report);
    LIST_EACH(struct link_send, send, &link->sends, node)
    {
        if (send->queue != queue || !send->is_reported)
            continue;
        send->is_outdated |= err != OK; /* it is simply sent again */
        link_send_free(send);
    }
    queue->is_stale |= changes_state;
    queue->bucket->is_due = true;
    worker->must_list |= err == ERR_NOT_FOUND;
    range_worker_wake_by(io, worker, worker->rest_ns);
    return err;
}

/* --- turns --- */

static uint64_t probe_due_ns(const struct link_queue *queue)
{
    const struct active_link *link = queue->link;
    return link->is_probing || link->target.is_paused || queue->is_dormant
               ? NEVER_NS
               : active_link_probe_ns(link);
}

static uint64_t due_ns(const struct link_queue *queue)
{
    uint64_t next_ns = MIN(report_due_ns(queue), probe_due_ns(queue));
    for (enum scan_kind kind = 0; kind < SCAN_KINDS && queue_scan_is_allowed(queue); kind++)
        next_ns = MIN(next_ns, queue_scan_due_ns(queue, kind));
    return MAX(next_ns, queue->stalled_ns);
}

static void schedule_link(struct io *io, struct active_link *link)
{
    LIST_EACH(struct link_queue, queue, &link->queues, node)
    {
        link_queue_schedule(io, queue);
    }
}

static void probe(struct io *io, struct active_link *link)
{
    bool has_returned = active_link_probe(io, link);
    schedule_link(io, link);
    if (!has_returned)
        return;
    LIST_EACH(struct active_link, other, &link->endpoint->replicator->links, node)
    {
        if (other->endpoint != link->endpoint || other == link || other->is_usable)
            continue;
        other->probe_ns = other->idle_probe_ns = 0;
        schedule_link(io, other);
    }
}

static void begin_metadata_call(struct io *io)
{
    (void)io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_MS * IO_NS_PER_MS);
}

static enum err work(struct io *io, struct link_queue *queue)
{
    TRY(io_yield(io)); /* so that whoever has started the turn sees nothing change */
    begin_metadata_call(io);
    if (report_due_ns(queue) <= io_now_ns(io))
        TRY(send_report(io, queue));
    if (probe_due_ns(queue) <= io_now_ns(io))
        probe(io, queue->link);
    for (enum scan_kind kind = 0; kind < SCAN_KINDS; kind++) {
        begin_metadata_call(io);
        if (queue_scan_is_allowed(queue) && queue_scan_due_ns(queue, kind) <= io_now_ns(io))
            TRY(queue_scan_run(io, queue, kind));
    }
    return OK;
}

static void start_turns(struct io *io, struct endpoint *endpoint);

static void take_turn(struct io *io, void *argument)
{
    struct link_queue *queue = argument;
    struct endpoint *endpoint = queue->link->endpoint;
    queue->turn = io_self(io);
    endpoint->turn_count++;
    if (work(io, queue) != OK)
        queue->stalled_ns = io_now_ns(io) + STALL_MS * IO_NS_PER_MS;
    endpoint->turn_count--;
    queue->turn = NULL;
    link_queue_schedule(io, queue);
    start_turns(io, endpoint);
}

static void start_turns(struct io *io, struct endpoint *endpoint)
{
    while (endpoint->turn_count < ENDPOINT_TURNS_MAX && !list_empty(&endpoint->waiting)) {
        struct link_queue *queue =
            CONTAINER_OF(list_pop_front(&endpoint->waiting), struct link_queue, waiting_node);
        if (fiber_group_spawn(io, &queue->fibers, take_turn, queue) == OK)
            continue;
        queue->stalled_ns = io_now_ns(io) + STALL_MS * IO_NS_PER_MS;
        range_worker_wake_by(io, queue->bucket->worker, queue->stalled_ns);
    }
}

uint64_t link_queue_poll(struct io *io, struct link_queue *queue)
{
    if (queue->is_stopping || queue->turn != NULL || list_linked(&queue->waiting_node))
        return NEVER_NS;
    uint64_t next_ns = due_ns(queue);
    if (next_ns > io_now_ns(io))
        return next_ns;
    list_push_back(&queue->link->endpoint->waiting, &queue->waiting_node);
    start_turns(io, queue->link->endpoint);
    return queue->stalled_ns > io_now_ns(io) ? queue->stalled_ns : NEVER_NS;
}

void link_queue_schedule(struct io *io, struct link_queue *queue)
{
    range_worker_wake_by(io, queue->bucket->worker,
                         MIN(link_queue_poll(io, queue), queue_barrier_due_ns(queue)));
}
