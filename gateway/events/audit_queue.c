/* See gateway/audit_queue.h. */
#include "gateway/audit_queue.h"

#include "audit_spool.h"
#include "base/compare.h"
#include "base/log.h"
#include "event_sending.h"
#include "meta/event_streams.h"
#include "runtime/deadline.h"
#include "runtime/task.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

enum {
    QUEUE_BYTES_MAX = 16 << 20,
    SPOOLED_BYTES_PER_RECORD = 8 << 10, /* on average, so that the limit also bounds the disk */
    BATCH_BYTES_MAX = 512 << 10,
    CHANGES_SHARE = 4,
    POLL_MS = 200,
    WATCH_MS = 500,
    ROUND_MS = 2000, /* no send starts later, so that a change of the target takes effect */
    BACKOFF_MS_MAX = 5000,
    LOOKUP_INTERVAL_S = 2,
    LOOKUP_TIMEOUT_MS = 500,
    REFUSALS_MAX = 20, /* of one message, while the target accepts others */
    STOP_POLL_MS = 10,
    WARNING_INTERVAL_S = 600,
};

struct message {
    struct list_node node;
    uint8_t *lines;
    size_t bytes;
    uint32_t records, refusals;
    struct spool_file *file; /* that has the same records, or NULL */
    char id[2 * 17];         /* empty until it is first sent; from then on it does not grow */
};

/* The messages that one step has taken from the queue. */
struct round {
    struct message *taken[EVENT_PAGE_MAX];
    struct event_message sent[EVENT_PAGE_MAX];
    uint32_t count, started, confirmed, failures;
    uint64_t until_ns;
};

struct audit_queue {
    struct audit_target target;
    struct counter *delivered, *dropped;
    struct gauge *queued, *failing, *directory_failing, *dropped_at;
    struct audit_spool *spool; /* NULL without a directory */
    _Atomic int64_t warned_period;

    pthread_mutex_t mutex; /* for the next four */
    struct list messages;
    uint64_t records, records_max; /* these and `bytes` include the round */
    size_t bytes;

    /* Of the task's reactor. */
    struct meta_client *meta;
    const struct event_transport *transport;
    struct event_sender *sender;
    uint64_t target_id, revision, lookup_ns; /* of a notification target; the next lookup */
    uint64_t id_prefix, id_count;
    uint64_t backoff_ms, failed_steps;
    uint64_t lost_records; /* of the spool, as far as they have been counted */
    bool is_stopping;
    struct fiber *fibers[EVENT_SENDS_MAX];
    struct bytes error;
    struct round round;
};

/* --- adding --- */

static void note_drop(struct audit_queue *queue, int64_t now_s, const char *cause)
{
    gauge_set(queue->dropped_at, now_s);
    int64_t period = now_s / WARNING_INTERVAL_S;
    if (atomic_exchange(&queue->warned_period, period) != period)
        log_warn("audit: dropping records: %s target=%s", cause, queue->target.name);
}

static struct spool_state spool_state_of(const struct audit_queue *queue)
{
    return queue->spool != NULL ? audit_spool_state(queue->spool) : (struct spool_state){0};
}

/* The next three run under the mutex. */

static void publish_count(struct audit_queue *queue)
{
    gauge_set(queue->queued, (int64_t)(queue->records + spool_state_of(queue).waiting_records));
}

static void hold(struct audit_queue *queue, struct slice line, struct spool_file *file)
{
    struct message *last = list_empty(&queue->messages)
                               ? NULL
                               : CONTAINER_OF(queue->messages.head.previous, struct message, node);
    if (last == NULL || last->records >= queue->target.batch_max || last->id[0] != '\0' ||
        last->bytes + line.bytes > BATCH_BYTES_MAX || last->file != file) {
        last = mem_new(struct message);
        last->file = file;
        list_push_back(&queue->messages, &last->node);
    }
    last->lines = mem_resize(last->lines, last->bytes + line.bytes);
    memcpy(last->lines + last->bytes, line.data, line.bytes);
    last->bytes += line.bytes;
    last->records++;
    queue->bytes += line.bytes;
    queue->records++;
}

/* The message is in no list. */
static void release(struct audit_queue *queue, struct message *message, struct counter *outcome)
{
    counter_add(outcome, message->records);
    queue->records -= message->records;
    queue->bytes -= message->bytes;
    if (message->file != NULL)
        audit_spool_release(queue->spool, message->file, message->records);
    mem_free(message->lines);
    mem_free(message);
}

void audit_queue_add(struct audit_queue *queue, struct slice line, bool is_change, int64_t now_s)
{
    struct audit_spool *spool = queue->spool;
    pthread_mutex_lock(&queue->mutex);
    struct spool_state spooled = spool_state_of(queue);
    uint64_t kept_records = is_change ? 0 : queue->records_max / CHANGES_SHARE;
    size_t kept_bytes = is_change ? 0 : QUEUE_BYTES_MAX / CHANGES_SHARE;
    uint64_t used = queue->records +
                    MAX(spooled.waiting_records, spooled.waiting_bytes / SPOOLED_BYTES_PER_RECORD);
    bool fits = used + kept_records < queue->records_max;
    if (fits && queue->bytes + kept_bytes + line.bytes <= QUEUE_BYTES_MAX)
        hold(queue, line, spool != NULL ? audit_spool_add_held(spool, line) : NULL);
    else if (fits)
        fits = spool != NULL && audit_spool_add_waiting(spool, line);
    publish_count(queue);
    pthread_mutex_unlock(&queue->mutex);
    if (!fits) {
        counter_add(queue->dropped, 1);
        note_drop(queue, now_s, "the queue is full");
    }
}

/* --- the directory --- */

/* Take the records of one file, unless memory has enough for a round. False: it took none. */
static bool refill(struct audit_queue *queue)
{
    AUTO_VALUE(bytes) lines = {0};
    pthread_mutex_lock(&queue->mutex);
    bool has_room = queue->bytes < QUEUE_BYTES_MAX / 2 && queue->messages.count <= EVENT_PAGE_MAX;
    struct spool_file *file = has_room ? audit_spool_take(queue->spool, &lines) : NULL;
    for (struct slice rest = bytes_slice(&lines); rest.bytes > 0;) {
        struct slice line = slice_first(rest, slice_find(rest, '\n') + 1);
        hold(queue, line, file);
        rest = slice_skip(rest, line.bytes);
    }
    publish_count(queue);
    pthread_mutex_unlock(&queue->mutex);
    return file != NULL;
}

/* A task of its own, because a step of the delivery can wait long for the target. */
static enum err watch_directory(struct io *io, struct task *task)
{
    struct audit_queue *queue = task->owner;
    task->subject = queue->target.name;
    struct spool_state state = audit_spool_state(queue->spool);
    bool was_failing = gauge_value(queue->directory_failing) != 0;
    if (state.failure != NULL && !was_failing)
        log_warn("audit: cannot use the queue directory; records wait in memory meanwhile "
                 "target=%s path=%s cause=%s",
                 queue->target.name, queue->target.directory, state.failure);
    if (state.failure == NULL && was_failing)
        log_info("audit: the queue directory works again target=%s", queue->target.name);
    gauge_set(queue->directory_failing, state.failure != NULL);
    if (state.lost_records > queue->lost_records) {
        counter_add(queue->dropped, state.lost_records - queue->lost_records);
        queue->lost_records = state.lost_records;
        note_drop(queue, (int64_t)(io_wall_ms(io) / 1000),
                  "files of the queue directory are gone, or were renamed to *.damaged");
    }
    return OK;
}

static const struct task_type DIRECTORY_TASK = TASK("audit-directory", watch_directory, WATCH_MS);

/* --- rounds --- */

static void begin_round(struct audit_queue *queue)
{
    struct round *round = &queue->round;
    round->count = round->started = round->confirmed = round->failures = 0;
    pthread_mutex_lock(&queue->mutex);
    while (round->count < EVENT_PAGE_MAX && !list_empty(&queue->messages))
        round->taken[round->count++] =
            CONTAINER_OF(list_pop_front(&queue->messages), struct message, node);
    pthread_mutex_unlock(&queue->mutex);
    for (uint32_t i = 0; i < round->count; i++) {
        struct message *message = round->taken[i];
        if (message->id[0] == '\0')
            (void)snprintf(message->id, sizeof message->id, "%" PRIx64 "-%" PRIx64,
                           queue->id_prefix, ++queue->id_count); /* it fits */
        round->sent[i] =
            (struct event_message){.body = slice_of(message->lines, message->bytes),
                                   .id = message->id,
                                   .key = slice_of_text(message->id), /* spreads them in Kafka */
                                   .has_bare_token = queue->target.minio_config != NULL};
    }
}

static void send_messages(struct io *io, void *argument)
{
    struct audit_queue *queue = argument;
    struct round *round = &queue->round;
    unsigned slot = 0;
    while (queue->fibers[slot] != NULL)
        slot++;
    assert(slot < EVENT_SENDS_MAX);
    queue->fibers[slot] = io_self(io);
    while (round->started < round->count && !queue->is_stopping &&
           io_now_ns(io) < round->until_ns &&
           round->failures < round->confirmed + EVENT_SENDS_MAX &&
           io_now_ns(io) >= queue->sender->paused_until_ns) {
        struct event_message *first = &round->sent[round->started];
        uint32_t count = queue->sender->send_batch != NULL ? round->count : 1;
        round->started += count;
        (void)event_sender_send(io, queue->sender, first, count, &queue->error); /* see below */
        for (uint32_t i = 0; i < count; i++) {
            round->confirmed += first[i].is_confirmed;
            round->failures += !first[i].is_confirmed;
        }
    }
    queue->fibers[slot] = NULL;
}

/* A refused message goes to the back, so that one that the target never accepts blocks no other. */
static void end_round(struct io *io, struct audit_queue *queue)
{
    const struct round *round = &queue->round;
    bool has_dropped = false;
    pthread_mutex_lock(&queue->mutex);
    for (uint32_t i = round->count; i > round->started; i--)
        list_push_front(&queue->messages, &round->taken[i - 1]->node);
    for (uint32_t i = 0; i < round->started; i++) {
        struct message *message = round->taken[i];
        if (round->sent[i].is_confirmed) {
            release(queue, message, queue->delivered);
        } else if (round->confirmed > 0 && ++message->refusals == REFUSALS_MAX) {
            release(queue, message, queue->dropped);
            has_dropped = true;
        } else {
            list_push_back(&queue->messages, &message->node);
        }
    }
    publish_count(queue);
    pthread_mutex_unlock(&queue->mutex);
    if (has_dropped)
        note_drop(queue, (int64_t)(io_wall_ms(io) / 1000), "the target keeps refusing them");
}

static void run_round(struct io *io, struct audit_queue *queue)
{
    struct fiber_group senders;
    fiber_group_init(&senders);
    begin_round(queue);
    queue->round.until_ns = io_now_ns(io) + ROUND_MS * IO_NS_PER_MS;
    unsigned fibers_max = queue->sender->send_batch != NULL ? 1 : EVENT_SENDS_MAX;
    for (unsigned i = 0; i < fibers_max && queue->round.started < queue->round.count; i++)
        (void)fiber_group_spawn(io, &senders, send_messages, queue); /* or a later round does it */
    fiber_group_wait(io, &senders);
    end_round(io, queue);
}

/* --- the sender --- */

static void close_sender(struct io *io, struct task *task)
{
    struct audit_queue *queue = task->owner;
    struct event_sender *sender = TAKE(queue->sender);
    if (sender != NULL)
        sender->close(io, sender);
}

/* Close the sender if its target was changed or removed. Without the metadata it stays in use. */
static void follow_target(struct io *io, struct task *task)
{
    struct audit_queue *queue = task->owner;
    AUTO(event_target_list) list = NULL;
    SCOPED_TIMEOUT(io, LOOKUP_TIMEOUT_MS * IO_NS_PER_MS);
    enum err err = meta_event_range_targets(io, queue->meta, META_ROOT_GROUP, &list);
    queue->lookup_ns = io_now_ns(io) + LOOKUP_INTERVAL_S * IO_NS_PER_S;
    if (err != OK)
        return;
    struct event_target found = {.backlog_max = EVENT_BACKLOG_DEFAULT};
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(list->targets[i].name, queue->target.name) == 0)
            found = list->targets[i];
    }
    if (found.id != queue->target_id || found.revision != queue->revision)
        close_sender(io, task);
    queue->target_id = found.id;
    queue->revision = found.revision;
    pthread_mutex_lock(&queue->mutex);
    queue->records_max = found.backlog_max;
    pthread_mutex_unlock(&queue->mutex);
}

static enum err open_sender(struct io *io, struct audit_queue *queue)
{
    const struct audit_target *target = &queue->target;
    if (target->minio_config != NULL)
        return event_sender_open_config(io, queue->transport, &(struct event_target){0},
                                        slice_of_text(target->minio_config), &queue->sender,
                                        &queue->error);
    enum err err = event_sender_open(io, queue->meta, queue->transport, slice_of_text(target->name),
                                     &queue->sender, &queue->error);
    if (err == ERR_NOT_FOUND) {
        bytes_clear(&queue->error);
        bytes_append_text(&queue->error,
                          "no such target; create it with `shale admin targets add`");
    }
    return err;
}

/* --- the task --- */

static void note_outcome(struct audit_queue *queue, bool has_failed)
{
    bool was_failing = gauge_value(queue->failing) != 0;
    if (has_failed && !was_failing)
        log_warn("audit: cannot deliver records; retrying with backoff target=%s cause=%.*s",
                 queue->target.name, SLICE_PRINT(bytes_slice(&queue->error)));
    if (!has_failed && was_failing)
        log_info("audit: delivery has resumed target=%s dropped=%" PRIu64, queue->target.name,
                 counter_value(queue->dropped));
    gauge_set(queue->failing, has_failed);
    queue->failed_steps += has_failed;
    queue->backoff_ms = has_failed ? MIN(2 * queue->backoff_ms, BACKOFF_MS_MAX) : POLL_MS;
}

/* A target that fails has its own metric, and is no failure of the task. */
static enum err deliver(struct io *io, struct task *task)
{
    struct audit_queue *queue = task->owner;
    const struct round *round = &queue->round;
    task->subject = queue->target.name;
    while (queue->spool != NULL && refill(queue)) {
    }
    bool opens = queue->sender == NULL;
    if (queue->target.minio_config == NULL && opens)
        follow_target(io, task);
    if (opens && open_sender(io, queue) != OK) {
        if (!queue->is_stopping)
            note_outcome(queue, true);
        task->pause_ms = queue->backoff_ms;
        return OK;
    }
    run_round(io, queue);
    if (!queue->is_stopping && (round->started > 0 || (opens && round->count == 0)))
        note_outcome(queue, round->started > 0 && round->confirmed == 0);
    bool has_more = round->count == EVENT_PAGE_MAX || round->started < round->count ||
                    spool_state_of(queue).waiting_records > 0;
    task->pause_ms = round->confirmed > 0 && has_more ? 0 : queue->backoff_ms;
    /* After the round, so that the former destination gets the record of the change. */
    if (queue->target.minio_config == NULL && io_now_ns(io) >= queue->lookup_ns)
        follow_target(io, task);
    return OK;
}

static const struct task_type DELIVERY_TASK =
    TASK("audit-delivery", deliver, POLL_MS, .finish = close_sender);

/* --- life cycle --- */

struct gauge *audit_drop_gauge(struct metrics *metrics)
{
    return metrics_gauge(
        metrics, "shale_audit_drop_timestamp_seconds", NULL,
        "When an audit record or a line of the request log was last dropped, or 0.");
}

enum err audit_queue_open(const struct audit_target *target, struct metrics *metrics,
                          struct audit_queue **out_queue)
{
    struct audit_spool *spool = NULL;
    if (target->directory != NULL)
        TRY(audit_spool_open(target->directory, &spool));
    assert(event_target_name_is_valid(slice_of_text(target->name))); /* so it needs no escapes */
    AUTO_STRING labels = mem_format("target=\"%s\"", target->name);
    struct audit_queue *queue = mem_new(struct audit_queue);
    queue->target = *target;
    queue->spool = spool;
    queue->records_max = target->records_max != 0 ? target->records_max : EVENT_BACKLOG_DEFAULT;
    queue->error.max = EVENT_ERROR_BYTES_MAX;
    queue->delivered = metrics_counter(metrics, "shale_audit_delivered_total", labels,
                                       "Audit records that the target has confirmed.");
    queue->dropped = metrics_counter(metrics, "shale_audit_dropped_total", labels,
                                     "Audit records that were dropped.");
    queue->queued = metrics_gauge(metrics, "shale_audit_queue_records", labels,
                                  "Audit records that wait for delivery.");
    queue->failing = metrics_gauge(metrics, "shale_audit_target_failing", labels,
                                   "1 while audit records cannot be delivered.");
    queue->directory_failing = metrics_gauge(metrics, "shale_audit_queue_dir_failing", labels,
                                             "1 while the queue directory cannot be used.");
    queue->dropped_at = audit_drop_gauge(metrics);
    pthread_mutex_init(&queue->mutex, NULL);
    list_init(&queue->messages);
    *out_queue = queue;
    return OK;
}

enum err audit_queue_start(struct io *io, struct audit_queue *queue, struct meta_client *meta,
                           const struct event_transport *transport)
{
    queue->meta = meta;
    queue->transport = transport;
    queue->is_stopping = false;
    queue->backoff_ms = POLL_MS;
    io_random(io, &queue->id_prefix, sizeof queue->id_prefix);
    if (queue->spool != NULL)
        TRY(task_start(io, &DIRECTORY_TASK, queue, NULL));
    return task_start(io, &DELIVERY_TASK, queue, NULL);
}

void audit_queue_stop(struct io *io, struct audit_queue *queue, uint64_t deadline_ns)
{
    uint64_t failed_steps = queue->failed_steps;
    while (queue->meta != NULL && gauge_value(queue->queued) > 0 &&
           queue->failed_steps == failed_steps && io_now_ns(io) < deadline_ns) {
        task_wake(io, &DELIVERY_TASK, queue);
        if (io_sleep_ms(io, STOP_POLL_MS) != OK)
            break;
    }
    queue->is_stopping = true;
    for (unsigned i = 0; i < EVENT_SENDS_MAX; i++) {
        if (queue->fibers[i] != NULL)
            io_cancel(io, queue->fibers[i]);
    }
    task_stop(io, NULL, queue);
    queue->meta = NULL;
}

void audit_queue_close(struct audit_queue *queue, uint64_t deadline_ms)
{
    uint64_t lost = queue->spool != NULL ? audit_spool_close(queue->spool, deadline_ms) : 0;
    LIST_EACH(struct message, message, &queue->messages, node)
    {
        lost += message->file == NULL ? message->records : 0;
        mem_free(message->lines);
        mem_free(message);
    }
    if (lost > 0)
        log_warn("audit: stopping without having delivered all records target=%s dropped=%" PRIu64,
                 queue->target.name, lost);
    pthread_mutex_destroy(&queue->mutex);
    bytes_deinit(&queue->error);
    mem_free(queue);
}
