/* See event_delivery.h. */
#include "event_delivery.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "event_sending.h"
#include "gateway/event_format.h"
#include "meta/event_streams.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    BACKOFF_MS_MIN = 100,
    BACKOFF_MS_MAX = 5000,
    ROUND_MS = 2000, /* no send starts later, so that progress is committed and visible */
    METADATA_TIMEOUT_MS = 5000,
    ROUND_FAILURES_MAX = EVENT_SENDS_MAX, /* without a success: the target is probably down */
    RANGE_ACKS_MAX = 2, /* attempts; the other ranges must not wait for one that is down */
    NO_EVENT = EVENT_PAGE_MAX,
};

/* Events are named by their index in the page. A chain is the events of one key. */
struct round {
    struct event_queue queue;
    struct event_page *page;
    struct class_names classes;
    uint16_t successors[EVENT_PAGE_MAX]; /* the next event of the same chain, or NO_EVENT */
    uint16_t heads[EVENT_PAGE_MAX];      /* the first event of each chain */
    uint32_t chain_count, first_chain, started_chains;
    uint64_t until_ns;
    uint64_t delivered[EVENT_PAGE_MAX]; /* positions */
    uint32_t delivered_count, failures;
};

struct delivery {
    const struct event_dispatcher_options *options;
    struct event_target target;
    struct event_reader *reader;
    struct event_sender *sender; /* NULL until a round needs it */
    struct signal wanted;
    bool has_work, is_stopped, has_ended;
    uint64_t failing_group; /* whose queue had the latest failures; 0: delivery has resumed */
    struct fiber *fibers[EVENT_SENDS_MAX]; /* the first runs the rounds, the others help to send */
    /* After failures, the next round begins with the chains from this position on, so that events
     * that the target always rejects cannot keep the others from being tried. By queue. */
    uint64_t resume_positions[META_RANGES_MAX];
    struct bytes error;
    struct round round;
};

static bool is_active(const struct delivery *delivery)
{
    return !delivery->is_stopped && delivery->options->is_ours(delivery->options->context);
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

static enum err send_event(struct io *io, struct delivery *delivery, uint16_t index)
{
    const struct event_page *page = delivery->round.page;
    const struct event *event = &page->events[index];
    AUTO_VALUE(bytes) body = {.max = EVENT_MESSAGE_BYTES_MAX};
    struct event_format format = {.region = delivery->options->region,
                                  .classes = &delivery->round.classes,
                                  .envelope = event_page_envelope(page, index)};
    event_format_message(&body, event, &format);
    char id[6 * 17];
    int bytes =
        snprintf(id, sizeof id, "%" PRIx64 "-%" PRIx64 "-%" PRIx64 "-%" PRIx64 "-%" PRIx64,
                 event->time_ms, event->term, event->index, delivery->target.id, event->position);
    uint64_t group = delivery->round.queue.group;
    if (group != META_ROOT_GROUP) /* both sides of a split continue the same counters */
        (void)snprintf(id + bytes, sizeof id - (size_t)bytes, "-%" PRIx64, group); /* it fits */
    struct event_message message = {.body = bytes_slice(&body), .id = id};
    return event_sender_send(io, delivery->sender, &message, &delivery->error);
}

static void send_chain(struct io *io, struct delivery *delivery, uint16_t head)
{
    struct round *round = &delivery->round;
    for (uint16_t i = head; i != NO_EVENT && can_send(io, delivery); i = round->successors[i]) {
        const struct event *event = &round->page->events[i];
        assert(round->successors[i] > i); /* I70: a chain has the order of the queue */
        if (send_event(io, delivery, i) != OK) {
            round->failures += !delivery->is_stopped;
            return; /* I70: the rest of the chain waits for this event */
        }
        round->delivered[round->delivered_count++] = event->position;
    }
}

static void send_chains(struct io *io, struct delivery *delivery)
{
    struct round *round = &delivery->round;
    while (round->started_chains < round->chain_count && can_send(io, delivery)) {
        uint16_t head = next_head(round);
        round->started_chains++;
        send_chain(io, delivery, head);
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
    uint64_t *resume_position = &delivery->resume_positions[round->queue.index];
    build_chains(round, *resume_position);
    round->until_ns = io_now_ns(io) + ROUND_MS * IO_NS_PER_MS;
    struct fiber_group helpers;
    fiber_group_init(&helpers);
    for (unsigned i = 1; i < EVENT_SENDS_MAX && i < round->chain_count; i++) {
        if (fiber_group_spawn(io, &helpers, help_send, delivery) != OK)
            break; /* fewer fibers only make it slower */
    }
    send_chains(io, delivery);
    fiber_group_wait(io, &helpers);
    bool is_cut_short = round->failures > 0 && round->started_chains < round->chain_count;
    *resume_position = is_cut_short ? round->page->events[next_head(round)].position : 0;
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
        delivery->failing_group = delivery->round.queue.group;
    } else if (delivery->failing_group == delivery->round.queue.group) {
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
        enum err err = meta_event_ack(io, delivery->options->meta, round->queue.group, &ack);
        bool gives_up = round->queue.group != META_ROOT_GROUP && attempts == RANGE_ACKS_MAX;
        if (err == OK || err == ERR_NOT_FOUND || gives_up || !is_active(delivery))
            return err;
        TRY(io_sleep_ms(io, BACKOFF_MS_MIN));
    }
}

static enum err run_round(struct io *io, struct delivery *delivery)
{
    const struct event_dispatcher_options *options = delivery->options;
    struct round *round = &delivery->round;
    AUTO(event_page) page = NULL;
    *round = (struct round){.page = NULL};
    begin_metadata_call(io);
    TRY(meta_event_reader_next(io, delivery->reader, &round->queue, &page));
    if (page->count == 0)
        return OK;
    begin_metadata_call(io); /* an unavailable range may have used up the time */
    if (has_transition(page))
        TRY(meta_class_names(io, options->meta, &round->classes));
    enum err err = OK;
    if (delivery->sender == NULL)
        err = event_sender_open(io, options->meta, options->transport,
                                slice_of_text(delivery->target.name), &delivery->sender,
                                &delivery->error);
    if (err != OK && err != ERR_IO && err != ERR_MISMATCH)
        return err; /* not the target's fault */
    round->page = page;
    if (err == OK)
        send_page(io, delivery);
    else
        round->failures++;
    round->page = NULL;
    return acknowledge(io, delivery);
}

static void run_rounds(struct io *io, void *argument)
{
    struct delivery *delivery = argument;
    const struct round *round = &delivery->round;
    uint64_t backoff_ms = BACKOFF_MS_MIN;
    AUTO(event_reader) reader = meta_event_reader_new(delivery->options->meta, delivery->target.id);
    delivery->reader = reader;
    delivery->fibers[0] = io_self(io);
    while (!delivery->is_stopped && !io_canceled(io)) {
        if (!delivery->has_work) {
            io_set_deadline(io, 0);
            (void)signal_wait(io, &delivery->wanted, 0); /* the loop checks why it ended */
            continue;
        }
        enum err err = run_round(io, delivery);
        if (err == OK && round->delivered_count > 0)
            backoff_ms = BACKOFF_MS_MIN;
        if (err == OK && round->failures == 0) {
            delivery->has_work = round->delivered_count > 0;
            continue;
        }
        uint64_t wake_ns = io_now_ns(io) + backoff_ms * IO_NS_PER_MS;
        if (delivery->sender != NULL && delivery->sender->paused_until_ns > wake_ns)
            wake_ns = delivery->sender->paused_until_ns;
        (void)io_sleep_until(io, wake_ns); /* canceled: the loop ends */
        backoff_ms = 2 * backoff_ms < BACKOFF_MS_MAX ? 2 * backoff_ms : BACKOFF_MS_MAX;
    }
    delivery->fibers[0] = NULL;
    if (delivery->sender != NULL)
        delivery->sender->close(io, delivery->sender);
    delivery->has_ended = true;
}

/* --- life cycle --- */

struct delivery *delivery_start(struct io *io, const struct event_dispatcher_options *options,
                                const struct event_target *target, struct fiber_group *group)
{
    struct delivery *delivery = mem_new(struct delivery);
    delivery->options = options;
    delivery->target = *target;
    delivery->error.max = EVENT_ERROR_BYTES_MAX;
    signal_init(&delivery->wanted);
    if (fiber_group_spawn(io, group, run_rounds, delivery) == OK)
        return delivery;
    mem_free(delivery);
    return NULL;
}

const struct event_target *delivery_target(const struct delivery *delivery)
{
    return &delivery->target;
}

void delivery_wake(struct io *io, struct delivery *delivery)
{
    delivery->has_work = true;
    signal_wake_all(io, &delivery->wanted);
}

void delivery_stop(struct io *io, struct delivery *delivery)
{
    delivery->is_stopped = true;
    for (unsigned i = 0; i < EVENT_SENDS_MAX; i++) {
        if (delivery->fibers[i] != NULL)
            io_cancel(io, delivery->fibers[i]);
    }
}

bool delivery_has_ended(const struct delivery *delivery)
{
    return delivery->has_ended;
}

void delivery_free(struct delivery *delivery)
{
    if (delivery == NULL)
        return;
    assert(delivery->has_ended);
    bytes_deinit(&delivery->error);
    mem_free(delivery);
}
