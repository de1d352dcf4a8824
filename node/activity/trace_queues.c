/* See trace_queues.h. Requests fill one buffer while the reader drains another, so the reader holds
 * the mutex only to exchange them. */
#include "trace_queues.h"

#include "base/mem.h"

#include <pthread.h>
#include <stdatomic.h>

enum { BUFFER_BYTES_MAX = 512 << 10 };

struct queue {
    struct trace_filter filter; /* these three: under the mutex */
    struct bytes filling;
    uint64_t dropped;

    uint64_t id, opened_ns, polled_ns, returned;
    struct bytes draining;
    struct slice unread; /* of `draining` */
};

struct trace_queues {
    _Atomic unsigned count;
    pthread_mutex_t mutex;
    struct queue of[TRACES_MAX];
    struct gauge *open;
    struct counter *dropped;
};

void trace_poll_code(struct codec *codec, struct trace_poll *poll)
{
    codec_version(codec, 1);
    codec_u64(codec, &poll->id);
    codec_number(codec, &poll->bytes_max, TRACE_PAGE_BYTES);
    trace_filter_code(codec, &poll->filter);
}

void trace_page_code(struct codec *codec, struct trace_page *page)
{
    codec_u64(codec, &page->queue_id);
    codec_number(codec, &page->position, UINT64_MAX);
    CODEC_FLAGS(codec, &page->has_more);
    codec_slice(codec, &page->records, TRACE_PAGE_BYTES + TRACE_RECORD_BYTES_MAX);
}

struct trace_queues *trace_queues_new(struct metrics *metrics)
{
    struct trace_queues *queues = mem_new(struct trace_queues);
    pthread_mutex_init(&queues->mutex, NULL);
    queues->open =
        metrics_gauge(metrics, "shale_traces_active", NULL, "Traces that follow this host.");
    queues->dropped = metrics_counter(metrics, "shale_trace_dropped_total", NULL,
                                      "Trace lines dropped because their reader was too slow.");
    return queues;
}

static void close_queue(struct trace_queues *queues, unsigned index)
{
    assert(index < queues->count);
    pthread_mutex_lock(&queues->mutex);
    struct queue closed = queues->of[index];
    queues->of[index] = queues->of[--queues->count];
    pthread_mutex_unlock(&queues->mutex);
    bytes_deinit(&closed.filling);
    bytes_deinit(&closed.draining);
    gauge_add(queues->open, -1);
}

void trace_queues_free(struct trace_queues *queues)
{
    if (queues == NULL)
        return;
    while (queues->count > 0)
        close_queue(queues, 0);
    pthread_mutex_destroy(&queues->mutex);
    mem_free(queues);
}

bool trace_queues_are_open(const struct trace_queues *queues)
{
    return atomic_load_explicit(&queues->count, memory_order_relaxed) > 0;
}

void trace_queues_add(struct trace_queues *queues, const struct gateway_request *request,
                      uint64_t now_ms)
{
    AUTO_VALUE(bytes) record = {.max = TRACE_RECORD_BYTES_MAX};
    trace_record_write(request, now_ms, &record); /* outside the mutex, which all reactors share */
    assert(!record.overflow);
    pthread_mutex_lock(&queues->mutex);
    for (struct queue *queue = queues->of; queue < queues->of + queues->count; queue++) {
        if (!trace_filter_matches(&queue->filter, request))
            continue;
        if (queue->filling.bytes + record.bytes <= BUFFER_BYTES_MAX) {
            bytes_append(&queue->filling, bytes_slice(&record));
        } else {
            queue->dropped++;
            counter_add(queues->dropped, 1);
        }
    }
    pthread_mutex_unlock(&queues->mutex);
}

static void open_queue(struct trace_queues *queues, const struct trace_poll *poll, uint64_t now_ns)
{
    assert(queues->count < TRACES_MAX);
    pthread_mutex_lock(&queues->mutex);
    queues->of[queues->count++] = (struct queue){.id = poll->id,
                                                 .filter = poll->filter,
                                                 .opened_ns = now_ns,
                                                 .filling = {.max = BUFFER_BYTES_MAX},
                                                 .draining = {.max = BUFFER_BYTES_MAX}};
    pthread_mutex_unlock(&queues->mutex);
    gauge_add(queues->open, 1);
}

static struct trace_page take_page(struct trace_queues *queues, struct queue *queue,
                                   size_t bytes_max)
{
    pthread_mutex_lock(&queues->mutex);
    if (queue->unread.bytes == 0) {
        struct bytes drained = queue->draining;
        queue->draining = queue->filling;
        queue->filling = drained;
        bytes_clear(&queue->filling);
        queue->unread = bytes_slice(&queue->draining);
    }
    uint64_t dropped = queue->dropped;
    bool has_more = queue->filling.bytes > 0;
    pthread_mutex_unlock(&queues->mutex);

    struct slice all = queue->unread;
    for (; queue->unread.bytes > 0 && all.bytes - queue->unread.bytes < bytes_max;
         queue->returned++) {
        bool is_valid = trace_record_take(&queue->unread, &(struct trace_record){0});
        assert(is_valid);
    }
    return (struct trace_page){.queue_id = queue->opened_ns,
                               .position = queue->returned + dropped,
                               .has_more = has_more || queue->unread.bytes > 0,
                               .records = slice_first(all, all.bytes - queue->unread.bytes)};
}

enum err trace_queues_poll(struct trace_queues *queues, const struct trace_poll *poll,
                           uint64_t now_ns, struct trace_page *out_page)
{
    unsigned index = 0;
    while (index < queues->count && queues->of[index].id != poll->id)
        index++;
    if (poll->bytes_max == 0) {
        if (index < queues->count)
            close_queue(queues, index);
        *out_page = (struct trace_page){0};
        return OK;
    }
    if (index == TRACES_MAX)
        return FAIL(ERR_LIMIT, "too many traces");
    if (index == queues->count)
        open_queue(queues, poll, now_ns);
    queues->of[index].polled_ns = now_ns;
    *out_page = take_page(queues, &queues->of[index], poll->bytes_max);
    return OK;
}

void trace_queues_expire(struct trace_queues *queues, uint64_t now_ns)
{
    for (unsigned i = queues->count; i-- > 0;) {
        if (now_ns - queues->of[i].polled_ns > TRACE_IDLE_S_MAX * IO_NS_PER_S)
            close_queue(queues, i);
    }
}
