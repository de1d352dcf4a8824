/* The sending of one item, or of one key; see worker.h. */
#include "worker.h"

#include "base/log.h"
#include "runtime/visit.h"

enum {
    BACKOFF_MS_MIN = 250,
    BACKOFF_MS_MAX = 10000,
    QUIET_BACKOFF_MS = 8000, /* from here on, a cause that should have passed is reported */
    EARLY_RETRY_MS = 1000,
    GATHER_MS = 50,          /* results wait so long for those of running sends */
    SPREAD_REACTORS_MIN = 4, /* with fewer, the wake-ups cost more than the home reactor gains */
};

static bool sends_keys(const struct active_link *link)
{
    return replication_sender_of(link->target.kind)->sends_keys;
}

/* Other sends of a replaced cut go on, because only their outcome can clear the link's error. */
static bool is_superseded(const struct replication_item *own, const struct replication_item *item)
{
    bool has_changed = item->is_deletion || own->held_stamp != 0 || own->counter != item->counter;
    return own->cut != item->cut && (own->is_early || (item_delays_cut(own) && has_changed));
}

bool link_send_excludes(struct io *io, struct link_queue *queue,
                        const struct replication_item *item)
{
    bool by_key = sends_keys(queue->link);
    uint64_t key_hash = hash64_of(item->key);
    LIST_EACH(struct link_send, send, &queue->link->sends, node)
    {
        const struct replication_item *own = &send->item;
        if (send->key_hash != key_hash || !slice_equal(own->key, item->key) ||
            (!by_key && (own->ref.choice != item->ref.choice || own->ref.stamp != item->ref.stamp)))
            continue;
        if (send->queue != queue) /* it began before a split */
            queue->scans[SCAN_SMALL].has_missed = true;
        send->is_outdated |= own->counter != item->counter;
        if (send->fiber != NULL && is_superseded(own, item))
            io_cancel(io, send->fiber);
        return true;
    }
    return false;
}

/* The rate is measured from the first call on, when the socket buffers have filled. */
uint64_t link_send_estimate(struct io *io, struct link_send *send)
{
    uint64_t sent = send->job->sent_bytes, now_ns = io_now_ns(io);
    if (send->sampled_bytes == 0) {
        send->sampled_bytes = sent;
        send->sampled_ns = now_ns;
    }
    if (sent == send->sampled_bytes || sent >= send->item.bytes)
        return 0;
    double left_ms = (double)(now_ns - send->sampled_ns) / IO_NS_PER_MS *
                     (double)(send->item.bytes - sent) / (double)(sent - send->sampled_bytes);
    return left_ms < UINT32_MAX ? io_wall_ms(io) + (uint64_t)left_ms : 0;
}

/* For memory that a slice owns. */
static void free_slice(struct slice slice)
{
    mem_free((void *)(uintptr_t)slice.data); /* NOLINT(performance-no-int-to-ptr) */
}

void link_send_free(struct link_send *send)
{
    struct link_queue *queue = send->queue;
    assert(send->fiber == NULL);
    queue->scans[SCAN_SMALL].has_missed |= send->is_outdated;
    queue->scans[SCAN_DELETIONS].has_missed |=
        send->is_outdated && queue->state.backlog.deletions > 0;
    queue->result_count -= send->result_count;
    list_remove(&queue->link->sends, &send->node);
    for (uint32_t i = 0; i < send->result_count; i++)
        free_slice(send->results[i].reason);
    mem_free(send->results);
    mem_free(send);
}

void link_sends_cancel(struct io *io, struct link_queue *queue)
{
    LIST_EACH(struct link_send, send, &queue->link->sends, node)
    {
        if (send->queue == queue && send->fiber != NULL)
            io_cancel(io, send->fiber);
    }
}

/* --- the fiber --- */

/* Whether the job would only repeat earlier failures, and never reach the item that has caused
 * it. */
static bool is_obstructed(const struct link_send *send, const struct replication_page *page)
{
    const struct replication_sender *sender = replication_sender_of(send->queue->link->target.kind);
    if (page->count < JOB_ITEMS_MAX)
        return false;
    for (uint32_t i = 0; i + 1 < page->count; i++) {
        const struct replication_item *item = &page->items[i];
        bool is_idle = item_is_held(send->queue, item) ||
                       (item->reason.bytes > 0 && !sender->holds_up_key(item->reason));
        if (item->ref.stamp >= send->item.ref.stamp || !is_idle)
            return false;
    }
    return true;
}

static enum err read_items_of_key(struct io *io, const struct link_send *send,
                                  struct meta_client *meta, struct replication_page **out_page)
{
    const struct active_link *link = send->queue->link;
    uint64_t group = send->queue->bucket->worker->task.group;
    struct queue_query query = {.bucket_id = link->bucket_id,
                                .link_id = link->id,
                                .key = send->item.key,
                                .max = JOB_ITEMS_MAX};
    TRY(meta_replication_queue(io, meta, group, &query, out_page));
    if (!is_obstructed(send, *out_page))
        return OK;
    replication_page_free(TAKE(*out_page));
    query.from_id = send->item.ref.stamp;
    return meta_replication_queue(io, meta, group, &query, out_page);
}

/* A marker below a version that is sent hides nothing, and could not be inserted afterwards. */
static void drop_held(const struct link_queue *queue, struct replication_page *page)
{
    uint32_t kept = 0, covered = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        if (!page->items[i].is_deletion && !item_is_held(queue, &page->items[i]))
            covered = i;
    }
    for (uint32_t i = 0; i < page->count; i++) {
        if (!item_is_held(queue, &page->items[i]) || (i < covered && !page->items[i].is_deletion))
            page->items[kept++] = page->items[i];
    }
    page->count = kept;
}

static struct io *choose_reactor(struct io *io, struct replicator *replicator)
{
    unsigned count = io_reactor_count(io);
    if (count < SPREAD_REACTORS_MIN)
        return io;
    return io_reactor(io, 1 + replicator->job_count++ % (count - 1));
}

static enum err transmit(struct io *io, void *argument)
{
    struct send_job *job = argument;
    enum err err = replication_sender_of(job->target->kind)->send(io, job);
    context_end_request(io, job->context);
    return err;
}

/* The job gets its own copy of whatever the worker or another job may change meanwhile. */
static enum err dispatch(struct io *io, const struct link_queue *queue, struct send_job *job)
{
    struct active_link *link = queue->link;
    struct shared_config *config = queue->bucket->config;
    struct service service = link->service;
    config->references++;
    job->config = &config->bytes;
    job->encryption = link->encryption;
    job->remote = endpoint_take(link->endpoint, &service);
    enum err err = io_visit(io, choose_reactor(io, link->endpoint->replicator), transmit, job);
    endpoint_give(io, link->endpoint, TAKE(job->remote));
    shared_config_unref(config);
    encryption_choices_merge(&link->encryption, &job->encryption);
    if (err != OK || job->refusals > 0) /* the target may have named another region */
        memcpy(link->service.region, service.region, sizeof service.region);
    return err;
}

static enum err run_job(struct io *io, struct link_send *send, struct send_job *job)
{
    struct active_link *link = send->queue->link;
    AUTO(replication_page) page = NULL;
    if (sends_keys(link)) {
        enum err err = read_items_of_key(io, send, job->context->gateway->options.meta, &page);
        if (err == OK)
            drop_held(send->queue, page);
        if (err != OK || page->count == 0)
            return err != OK ? ERR_BUSY : OK;
        send->is_outdated = true;
        job->items = page->items;
        job->item_count = page->count;
        job->read_ms = page->read_ms;
    }
    return dispatch(io, send->queue, job);
}

static void note_failure(struct io *io, const struct link_send *send, const struct send_job *job,
                         enum err err)
{
    struct link_queue *queue = send->queue;
    struct active_link *link = queue->link;
    /* An error stays until a send succeeds, and in time has the cut replaced. A single failure
     * must not do that to a long transfer. */
    bool is_tolerant = send->item.cut >= CUT_FIRST;
    bool is_first = is_tolerant ? queue->backoff_ms == 0 : queue->error.text[0] == '\0';
    if (err == ERR_IO && is_first && link->error.text[0] == '\0' &&
        queue->resume_ns <= io_now_ns(io))
        log_warn("replication: cannot send; retrying with backoff bucket=%s target=%s cause=\"%s\"",
                 link->bucket.name, link->target.id, job->error.text);
    bool persists = job->error.text[0] != '\0' && queue->backoff_ms >= QUIET_BACKOFF_MS;
    if (persists || (err == ERR_IO && !is_tolerant))
        queue->error = job->error;
    link->endpoint->replicator->totals.link_failures += persists || err == ERR_IO;
    if (err == ERR_IO || err == ERR_STALE)
        active_link_doubt(io, link);
    if (queue->resume_ns <= io_now_ns(io)) /* once for all sends that fail together */
        queue->resume_ns = backoff_next_ns(io, &queue->backoff_ms, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
}

static void take_outcome(struct io *io, struct link_send *send, const struct send_job *job,
                         enum err err)
{
    struct link_queue *queue = send->queue;
    struct replication_totals *totals = &queue->link->endpoint->replicator->totals;
    totals->sent_versions += job->sent_versions;
    totals->sent_bytes += job->sent_bytes;
    totals->refusals += job->refusals;
    send->is_outdated |= err != OK;
    queue->link->is_idle &= job->sent_versions == 0; /* a heartbeat shows which bucket has them */
    if (send->item.is_early) { /* the link's error and backoff decide the fate of the cut */
        if (err != OK)
            queue->scans[item_is_large(&send->item) ? SCAN_LARGE : SCAN_SMALL].blocked_ns =
                io_now_ns(io) + EARLY_RETRY_MS * IO_NS_PER_MS;
    } else if (err != OK && !job->is_overtaken && !io_canceled(io)) {
        note_failure(io, send, job, err);
    } else if (job->sent_versions > 0 || job->is_overtaken) {
        queue->error = (struct explanation){0};
        queue->backoff_ms = 0;
        queue->link->confirmed += !item_is_large(&send->item);
    }
    send->results = job->results;
    send->result_count = job->result_count;
    if (queue->result_count == 0)
        queue->report_ns = io_now_ns(io) + GATHER_MS * IO_NS_PER_MS;
    queue->result_count += send->result_count;
    if (send->result_count == 0)
        link_send_free(send);
}

static void count_send(const struct link_send *send, uint32_t change)
{
    struct link_queue *queue = send->queue;
    const struct replication_item *item = &send->item;
    bool is_large = item_is_large(item);
    struct active_link *link = queue->link;
    queue->running_count += change;
    link->running[is_large] += change;
    if (!is_large)
        link->running_small_bytes += change == 1 ? item->bytes : -item->bytes;
    link->endpoint->sends[is_large] += change;
    link->endpoint->replicator->send_count += change;
    if (!send->is_wide)
        return;
    link->wide_sends += change;
    link->endpoint->wide_sends += change;
    link->endpoint->replicator->wide_sends += change;
}

static void run_send(struct io *io, void *argument)
{
    struct link_send *send = argument;
    struct link_queue *queue = send->queue;
    struct active_link *link = queue->link;
    struct endpoint *endpoint = link->endpoint;
    bool is_large = item_is_large(&send->item);
    struct bucket bucket = link->bucket; /* a heartbeat may rename it */
    struct exchange no_exchange = {0};
    struct context context = {.gateway = endpoint->replicator->gateway, .exchange = &no_exchange};
    struct send_job job = {.context = &context,
                           .target = &link->target,
                           .bucket_id = link->bucket_id,
                           .link_id = link->id,
                           .bucket = bucket.name,
                           .bucket_created_ms = bucket.created_ms,
                           .is_site = link->is_site,
                           .origin = send->terms.origin,
                           .peer = send->terms.peer,
                           .read_ms = send->terms.read_ms,
                           .counter = queue->state.counter,
                           .gate = &queue->gate,
                           .items = &send->item,
                           .item_count = 1,
                           .home = io,
                           .pace = &link->pace};
    send->fiber = io_self(io);
    send->job = &job;
    if (item_delays_cut(&send->item) && queue->estimate_ns == 0)
        queue->estimate_ns = io_now_ns(io) + ESTIMATE_MS * IO_NS_PER_MS;
    list_push_back(&link->sends, &send->node);
    send->is_wide = !is_large && !active_link_may_send(link, false);
    count_send(send, 1);
    enum err err = run_job(io, send, &job);
    send->fiber = NULL;
    send->job = NULL;
    /* If other links wait for a large send, this one has no head start on them. */
    if (is_large && endpoint->sends[true] < ENDPOINT_LARGE_SENDS_MAX)
        queue->scans[SCAN_LARGE].blocked_ns = queue->scans[SCAN_FAILED].blocked_ns = 0;
    count_send(send, -1U);
    take_outcome(io, send, &job, err);
    signal_wake_all(io, &endpoint->send_ended);
    link_queue_schedule(io, queue);
}

static void keep_text(uint8_t **room, struct slice *text)
{
    if (text->bytes > 0)
        memcpy(*room, text->data, text->bytes);
    text->data = *room;
    *room += text->bytes;
}

enum err link_send_start(struct io *io, struct link_queue *queue, const struct send_terms *terms,
                         const struct replication_item *item)
{
    size_t text_bytes = item->key.bytes + item->reason.bytes;
    for (uint32_t i = 0; i < item->bases.count; i++)
        text_bytes += item->bases.of[i].key.bytes;
    struct link_send *send = mem_alloc(sizeof *send + text_bytes);
    uint8_t *texts = (uint8_t *)(send + 1);
    *send = (struct link_send){
        .queue = queue, .terms = *terms, .item = *item, .key_hash = hash64_of(item->key)};
    keep_text(&texts, &send->item.key);
    keep_text(&texts, &send->item.reason);
    for (uint32_t i = 0; i < item->bases.count; i++)
        keep_text(&texts, &send->item.bases.of[i].key);
    enum err err = fiber_group_spawn(io, &queue->fibers, run_send, send);
    if (err != OK)
        mem_free(send);
    return err;
}
