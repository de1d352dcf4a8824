/* See event_delivery.h. */
#include "event_delivery.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "event_sending.h"
#include "gateway/event_format.h"
#include "meta/event_streams.h"
#include "meta/range_tasks.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    BACKOFF_MS_MIN = 100,
    BACKOFF_MS_MAX = 5000,
    ROUND_MS = 2000, /* no send starts later, so that progress is committed and visible */
    METADATA_TIMEOUT_MS = 5000,
    ROUND_FAILURES_MAX = EVENT_SENDS_MAX, /* without a success: the target is probably down */
    RANGE_ACKS_MAX = 2,   /* attempts; the other ranges must not wait for one that is down */
    QUEUE_RETRY_MS = 250, /* if a range is down, or waits for an ancestor */
    IDLE_MS = 3600 * 1000,
    FORMATS_PER_YIELD = 128, /* a batch must not hold up the requests of its reactor */
    NO_EVENT = EVENT_PAGE_MAX,
};

/* The target's queue in one range, from its first event until it is found empty. */
struct pending {
    struct list_node node;
    struct event_queue queue;
    uint64_t retry_ns;
    bool is_announced; /* again, since its last read began */
    /* After failures, the next round begins with the chains from this position on, so that events
     * that the target always rejects cannot keep the others from being tried. */
    uint64_t resume_position;
};

/* Events are named by their index in the page. A chain is the events of one key. */
struct round {
    struct pending *pending;
    struct event_page *page;
    struct class_names classes;
    uint16_t successors[EVENT_PAGE_MAX]; /* the next event of the same chain, or NO_EVENT */
    uint16_t heads[EVENT_PAGE_MAX];      /* the first event of each chain */
    uint32_t chain_count, first_chain, started_chains;
    uint64_t until_ns;
    uint64_t delivered[EVENT_PAGE_MAX]; /* positions */
    uint32_t delivered_count, failures;
    enum err err; /* of the metadata, while the sender was opened */
};

struct delivery {
    const struct event_dispatcher_options *options;
    const struct range_tasks *tasks;
    struct event_target target;
    struct list pendings;        /* in the order of their turns */
    struct event_sender *sender; /* NULL until a round needs it */
    bool is_stopped;             /* the round sends no more; the sender is closed after it */
    uint64_t backoff_ms, paused_until_ns;
    uint64_t failing_group; /* whose queue had the latest failures; 0: delivery has resumed */
    /* Only these are canceled, so the task can always acknowledge. The first opens the sender. */
    struct fiber *fibers[EVENT_SENDS_MAX];
    struct bytes error;
    struct round round;
};

static uint64_t group_of(const struct round *round)
{
    return round->pending->queue.group;
}

static bool is_active(const struct delivery *delivery)
{
    return !delivery->is_stopped && range_tasks_serve(delivery->tasks, group_of(&delivery->round));
}

/* --- sending one page --- */

/* A collision only makes two keys share a chain. */
static uint64_t key_hash(const struct event *event)
{
    struct hash128 bucket = hash128_of(event->origin.bucket);
    struct hash128 key = hash128_of(event->key);
    return load_u64(bucket.bytes) ^ load_u64(key.bytes + 8);
}

static void build_chains(struct round *round, uint64_t resume_position)
{
    uint64_t hashes[EVENT_PAGE_MAX];
    uint16_t tails[EVENT_PAGE_MAX];
    for (uint32_t i = 0; i < round->page->count; i++) {
        const struct event *event = &round->page->events[i];
        uint64_t hash = key_hash(event);
        uint32_t chain = 0;
        while (chain < round->chain_count && hashes[chain] != hash)
            chain++;
        if (chain < round->chain_count) {
            round->successors[tails[chain]] = (uint16_t)i;
        } else {
            round->heads[round->chain_count++] = (uint16_t)i;
            round->first_chain += event->position < resume_position;
            hashes[chain] = hash;
        }
        tails[chain] = (uint16_t)i;
        round->successors[i] = NO_EVENT;
    }
}

static uint16_t next_head(const struct round *round)
{
    return round->heads[(round->first_chain + round->started_chains) % round->chain_count];
}

static bool can_send(struct io *io, const struct delivery *delivery)
{
    const struct round *round = &delivery->round;
    return is_active(delivery) && io_now_ns(io) < round->until_ns &&
           io_now_ns(io) >= delivery->sender->paused_until_ns &&
           (round->delivered_count > 0 || round->failures < ROUND_FAILURES_MAX);
}

/* What a message points to. */
struct message_text {
    struct bytes body;
    char id[6 * 17];
};

static struct event_message format_event(const struct delivery *delivery, uint16_t index,
                                         struct message_text *text)
{
    const struct event_page *page = delivery->round.page;
    const struct event *event = &page->events[index];
    struct event_format format = {.region = delivery->options->region,
                                  .classes = &delivery->round.classes,
                                  .envelope = event_page_envelope(page, index)};
    text->body = (struct bytes){.max = EVENT_MESSAGE_BYTES_MAX};
    event_format_message(&text->body, event, &format);
    int bytes = snprintf(text->id, sizeof text->id,
                         "%" PRIx64 "-%" PRIx64 "-%" PRIx64 "-%" PRIx64 "-%" PRIx64, event->time_ms,
                         event->term, event->index, delivery->target.id, event->position);
    uint64_t group = group_of(&delivery->round);
    if (group != META_ROOT_GROUP) /* both sides of a split continue the same counters */
        (void)snprintf(text->id + bytes, sizeof text->id - (size_t)bytes, "-%" PRIx64,
                       group); /* it fits */
    return (struct event_message){
        .body = bytes_slice(&text->body),
        .id = text->id,
        .bucket = event->origin.bucket,
        .key = event->key,
        .minio_name = format.envelope == EVENT_ENVELOPE_MINIO ? event_type_name(event->type) : NULL,
    };
}

/* Send these events of different chains together, and replace them by the events that may follow.
 * Returns their number. */
static uint32_t send_events(struct io *io, struct delivery *delivery, uint16_t *indexes,
                            uint32_t count)
{
    struct round *round = &delivery->round;
    AUTO_FREE struct event_message *messages = mem_alloc_array(count, sizeof *messages);
    struct message_text *texts = mem_alloc_array(count, sizeof *texts);
    for (uint32_t i = 0; i < count; i++) {
        messages[i] = format_event(delivery, indexes[i], &texts[i]);
        if ((i + 1) % FORMATS_PER_YIELD == 0)
            (void)io_yield(io); /* the sender notices a cancellation */
    }
    if (event_sender_send(io, delivery->sender, messages, count, &delivery->error) != OK)
        round->failures += !delivery->is_stopped;
    uint32_t next_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint16_t successor = round->successors[indexes[i]];
        assert(successor > indexes[i]); /* I70: a chain has the order of the queue */
        if (messages[i].is_confirmed)
            round->delivered[round->delivered_count++] = round->page->events[indexes[i]].position;
        if (messages[i].is_confirmed && successor != NO_EVENT) /* I70: else the chain waits */
            indexes[next_count++] = successor;
        bytes_deinit(&texts[i].body);
    }
    mem_free(texts);
    return next_count;
}

static bool takes_batches(const struct delivery *delivery)
{
    return delivery->sender->send_batch != NULL;
}

static void send_chains(struct io *io, struct delivery *delivery)
{
    struct round *round = &delivery->round;
    uint16_t indexes[EVENT_PAGE_MAX];
    uint32_t count = 0, count_max = takes_batches(delivery) ? EVENT_PAGE_MAX : 1;
    while (can_send(io, delivery)) {
        for (; count < count_max && round->started_chains < round->chain_count; count++) {
            indexes[count] = next_head(round);
            round->started_chains++;
        }
        if (count == 0)
            return;
        count = send_events(io, delivery, indexes, count);
    }
}

static void help_send(struct io *io, void *argument)
{
    struct delivery *delivery = argument;
    unsigned slot = 1;
    while (delivery->fibers[slot] != NULL)
        slot++;
    assert(slot < EVENT_SENDS_MAX);
    delivery->fibers[slot] = io_self(io);
    send_chains(io, delivery);
    delivery->fibers[slot] = NULL;
}

static void send_page(struct io *io, struct delivery *delivery)
{
    struct round *round = &delivery->round;
    uint64_t *resume_position = &round->pending->resume_position;
    build_chains(round, *resume_position);
    round->until_ns = io_now_ns(io) + ROUND_MS * IO_NS_PER_MS;
    struct fiber_group helpers;
    fiber_group_init(&helpers);
    unsigned fibers_max = takes_batches(delivery) ? 1 : EVENT_SENDS_MAX;
    for (unsigned i = 1; i < fibers_max && i < round->chain_count; i++) {
        if (fiber_group_spawn(io, &helpers, help_send, delivery) != OK)
            break; /* fewer fibers only make it slower */
    }
    send_chains(io, delivery);
    fiber_group_wait(io, &helpers);
    bool is_cut_short = round->failures > 0 && round->started_chains < round->chain_count;
    *resume_position = is_cut_short ? round->page->events[next_head(round)].position : 0;
}

static void open_and_send(struct io *io, void *argument)
{
    struct delivery *delivery = argument;
    const struct event_dispatcher_options *options = delivery->options;
    struct round *round = &delivery->round;
    enum err err = OK;
    delivery->fibers[0] = io_self(io);
    (void)io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_MS * IO_NS_PER_MS);
    if (delivery->sender == NULL)
        err = event_sender_open(io, options->meta, options->transport,
                                slice_of_text(delivery->target.name), &delivery->sender,
                                &delivery->error);
    if (err == OK)
        send_page(io, delivery);
    else if (err == ERR_IO || err == ERR_MISMATCH)
        round->failures = delivery->is_stopped ? 0 : 1;
    else
        round->err = err; /* not the target's fault */
    delivery->fibers[0] = NULL;
}

/* --- rounds --- */

static void begin_metadata_call(struct io *io)
{
    io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_MS * IO_NS_PER_MS);
}

static bool has_transition(const struct event_page *page)
{
    for (uint32_t i = 0; i < page->count; i++) {
        if (page->events[i].type == EVENT_TRANSITION)
            return true;
    }
    return false;
}

static void log_outcome(struct delivery *delivery)
{
    bool is_failing = delivery->round.failures > 0;
    if (is_failing && delivery->failing_group == 0)
        log_warn("events: cannot deliver to a target; retrying with backoff target=%s cause=%.*s",
                 delivery->target.name, SLICE_PRINT(bytes_slice(&delivery->error)));
    if (is_failing) {
        delivery->failing_group = group_of(&delivery->round);
    } else if (delivery->failing_group == group_of(&delivery->round)) {
        log_info("events: delivery has resumed target=%s", delivery->target.name);
        delivery->failing_group = 0;
    }
}

/* Retried, because giving up would deliver the round's events again. */
static enum err acknowledge(struct io *io, struct delivery *delivery)
{
    struct round *round = &delivery->round;
    struct event_ack ack = {.target_id = delivery->target.id,
                            .positions = round->delivered,
                            .count = round->delivered_count,
                            .failures = round->failures};
    if (ack.count == 0 && ack.failures == 0)
        return OK;
    if (ack.failures > 0)
        ack.error = bytes_slice(&delivery->error);
    log_outcome(delivery);
    for (unsigned attempts = 1;; attempts++) {
        begin_metadata_call(io);
        enum err err = meta_event_ack(io, delivery->options->meta, group_of(round), &ack);
        bool gives_up = group_of(round) != META_ROOT_GROUP && attempts == RANGE_ACKS_MAX;
        if (err == OK || err == ERR_NOT_FOUND || gives_up || !is_active(delivery))
            return err;
        TRY(io_sleep_ms(io, BACKOFF_MS_MIN));
    }
}

/* ERR_NOT_FOUND: the queue is empty, or its target is gone. */
static enum err run_round(struct io *io, struct delivery *delivery)
{
    struct meta_client *meta = delivery->options->meta;
    struct round *round = &delivery->round;
    AUTO(event_page) page = NULL;
    begin_metadata_call(io);
    TRY(meta_event_queue_read(io, meta, &round->pending->queue, &page));
    if (page->count == 0)
        return ERR_NOT_FOUND;
    begin_metadata_call(io); /* an unavailable ancestor may have used up the time */
    if (has_transition(page))
        TRY(meta_class_names(io, meta, &round->classes));
    if (delivery->is_stopped)
        return OK;
    struct fiber_group sending;
    fiber_group_init(&sending);
    round->page = page;
    enum err err = fiber_group_spawn(io, &sending, open_and_send, delivery);
    fiber_group_wait(io, &sending);
    round->page = NULL;
    TRY(err);
    TRY(round->err);
    return acknowledge(io, delivery);
}

static void back_off(struct io *io, struct delivery *delivery)
{
    if (delivery->round.delivered_count > 0)
        delivery->backoff_ms = BACKOFF_MS_MIN;
    if (delivery->round.failures == 0)
        return;
    uint64_t until_ns = io_now_ns(io) + delivery->backoff_ms * IO_NS_PER_MS;
    uint64_t asked_ns = delivery->sender != NULL ? delivery->sender->paused_until_ns : 0;
    delivery->paused_until_ns = asked_ns > until_ns ? asked_ns : until_ns;
    delivery->backoff_ms =
        2 * delivery->backoff_ms < BACKOFF_MS_MAX ? 2 * delivery->backoff_ms : BACKOFF_MS_MAX;
}

static enum err take_turn(struct io *io, struct delivery *delivery, struct pending *pending)
{
    delivery->round = (struct round){.pending = pending};
    pending->is_announced = false;
    enum err err = run_round(io, delivery);
    back_off(io, delivery);
    list_remove(&delivery->pendings, &pending->node);
    if (err == ERR_NOT_FOUND && !pending->is_announced) {
        mem_free(pending);
        return OK;
    }
    list_push_back(&delivery->pendings, &pending->node);
    if (err == OK || err == ERR_NOT_FOUND)
        return OK;
    pending->retry_ns = io_now_ns(io) + QUEUE_RETRY_MS * IO_NS_PER_MS;
    return err == ERR_WOULD_BLOCK ? OK : err;
}

/* Forgets the ranges that have another leader now. NULL: none is due before *next_ns. */
static struct pending *find_turn(struct io *io, struct delivery *delivery, uint64_t *next_ns)
{
    LIST_EACH(struct pending, pending, &delivery->pendings, node)
    {
        if (!range_tasks_serve(delivery->tasks, pending->queue.group)) {
            list_remove(&delivery->pendings, &pending->node);
            mem_free(pending);
            continue;
        }
        uint64_t due_ns = pending->retry_ns > delivery->paused_until_ns ? pending->retry_ns
                                                                        : delivery->paused_until_ns;
        if (due_ns <= io_now_ns(io))
            return pending;
        if (*next_ns == 0 || due_ns < *next_ns)
            *next_ns = due_ns;
    }
    return NULL;
}

static void close_sender(struct io *io, struct task *task)
{
    struct delivery *delivery = task->owner;
    struct event_sender *sender = TAKE(delivery->sender);
    if (sender != NULL)
        sender->close(io, sender);
}

/* A target that fails is reported in its own status, and is no failure of the task. */
static enum err deliver(struct io *io, struct task *task)
{
    struct delivery *delivery = task->owner;
    task->subject = delivery->target.name;
    if (delivery->is_stopped) { /* the target was updated */
        delivery->is_stopped = false;
        delivery->backoff_ms = BACKOFF_MS_MIN;
        delivery->paused_until_ns = 0;
        close_sender(io, task);
    }
    struct pending *pending = delivery->is_stopped ? NULL : find_turn(io, delivery, &task->next_ns);
    if (pending == NULL)
        return delivery_is_idle(delivery) ? task_idle(task) : task_skip(task);
    task->next_ns = io_now_ns(io);
    return take_turn(io, delivery, pending);
}

static const struct task_type DELIVERY_TASK =
    TASK("event-delivery", deliver, IDLE_MS, .finish = close_sender, .completes_step = true);

/* --- life cycle --- */

struct delivery *delivery_start(struct io *io, const struct event_dispatcher_options *options,
                                const struct range_tasks *tasks, const struct event_target *target)
{
    struct delivery *delivery = mem_new(struct delivery);
    delivery->options = options;
    delivery->tasks = tasks;
    delivery->target = *target;
    delivery->backoff_ms = BACKOFF_MS_MIN;
    delivery->error.max = EVENT_ERROR_BYTES_MAX;
    list_init(&delivery->pendings);
    if (task_start(io, &DELIVERY_TASK, delivery, NULL) == OK)
        return delivery;
    mem_free(delivery);
    return NULL;
}

uint64_t delivery_target_id(const struct delivery *delivery)
{
    return delivery->target.id;
}

static void stop_sends(struct io *io, struct delivery *delivery)
{
    delivery->is_stopped = true;
    for (unsigned i = 0; i < EVENT_SENDS_MAX; i++) {
        if (delivery->fibers[i] != NULL)
            io_cancel(io, delivery->fibers[i]);
    }
}

static void announce(struct delivery *delivery, uint64_t group)
{
    LIST_EACH(struct pending, pending, &delivery->pendings, node)
    {
        if (pending->queue.group == group) {
            pending->is_announced = true;
            return;
        }
    }
    struct pending *pending = mem_new(struct pending);
    pending->queue = (struct event_queue){.group = group, .target_id = delivery->target.id};
    list_push_back(&delivery->pendings, &pending->node);
}

void delivery_update(struct io *io, struct delivery *delivery, uint64_t group,
                     const struct event_target *target)
{
    bool is_newer = target->revision > delivery->target.revision;
    if (is_newer) {
        delivery->target.revision = target->revision;
        stop_sends(io, delivery);
    }
    if (target->backlog.events > 0)
        announce(delivery, group);
    if (is_newer || target->backlog.events > 0)
        task_wake(io, &DELIVERY_TASK, delivery);
}

bool delivery_is_idle(const struct delivery *delivery)
{
    return list_empty(&delivery->pendings);
}

void delivery_cancel(struct io *io, struct delivery *delivery)
{
    stop_sends(io, delivery);
    task_cancel(io, &DELIVERY_TASK, delivery);
}

void delivery_stop(struct io *io, struct delivery *delivery)
{
    delivery_cancel(io, delivery);
    task_stop(io, &DELIVERY_TASK, delivery);
    LIST_EACH(struct pending, pending, &delivery->pendings, node)
    {
        mem_free(pending);
    }
    bytes_deinit(&delivery->error);
    mem_free(delivery);
}
