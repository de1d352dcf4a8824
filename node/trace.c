/* See node/trace.h. */
#include "node/trace.h"

#include "base/array.h"
#include "base/compare.h"
#include "node/host_calls.h"

#include <stdlib.h>

enum { BATCH_BYTES = 256 << 10 }; /* of records, divided among the hosts */
#define REFRESH_NS IO_NS_PER_S
#define REFRESH_WITHOUT_METADATA_NS (10 * IO_NS_PER_S) /* each attempt pauses the trace */

struct source {
    uint64_t queue_id, position; /* of its last page */
    enum err reported;
};

struct trace {
    struct node *node;
    struct trace_poll poll;
    struct callees *callees;
    struct source *sources; /* one for each callee */
    uint64_t refresh_ns;
    bool has_begun;

    struct trace_batch batch;
    struct trace_event *events;
    uint32_t capacity;
    void *pages[CALLEES_MAX]; /* from which the events borrow */
};

struct trace *trace_new(struct io *io, struct node *node, const struct trace_filter *filter)
{
    struct trace *trace = mem_new(struct trace);
    trace->node = node;
    trace->poll.filter = *filter;
    trace->callees = mem_new(struct callees);
    io_random(io, &trace->poll.id, sizeof trace->poll.id);
    return trace;
}

static struct trace_event *add_event(struct trace *trace, enum trace_event_kind kind,
                                     const char *host)
{
    ARRAY_GROW(trace->events, trace->batch.count, trace->capacity);
    struct trace_event *event = &trace->events[trace->batch.count];
    *event = (struct trace_event){.kind = kind, .host = host, .arrival = trace->batch.count};
    trace->batch.count++;
    return event;
}

static void clear_batch(struct trace *trace)
{
    for (uint32_t i = 0; i < trace->callees->count; i++)
        mem_free(TAKE(trace->pages[i]));
    trace->batch = (struct trace_batch){0};
}

static void refresh_callees(struct io *io, struct trace *trace)
{
    AUTO(callees) former = trace->callees;
    struct callees *callees = trace->callees = callees_find(io, trace->node);
    struct source *sources = mem_alloc_array(CALLEES_MAX, sizeof *sources);
    for (uint32_t i = 0; i < former->count; i++) {
        uint32_t k = 0;
        while (k < callees->count && callees->of[k].id != former->of[i].id)
            k++;
        if (k == callees->count && k < CALLEES_MAX && callees->lacks_gateways)
            callees->of[callees->count++] = former->of[i];
        if (k < callees->count)
            sources[k] = trace->sources[i];
    }
    mem_free(trace->sources);
    trace->sources = sources;
    if (callees->lacks_gateways && !trace->has_begun)
        add_event(trace, TRACE_HOST_FAILED, CALLEE_GATEWAYS)->err = ERR_TIMEOUT;
    trace->refresh_ns =
        io_now_ns(io) + (callees->lacks_gateways ? REFRESH_WITHOUT_METADATA_NS : REFRESH_NS);
}

static enum err read_page(void *context, const struct callee *callee, struct codec *in)
{
    struct trace *trace = context;
    size_t index = (size_t)(callee - trace->callees->of);
    struct source *source = &trace->sources[index];
    struct trace_page page = {0};
    trace_page_code(in, &page);
    TRY(codec_finish(in, "page of a trace"));
    bool is_new = page.queue_id != source->queue_id;
    if (trace->has_begun && (is_new || source->reported != OK))
        add_event(trace, is_new ? TRACE_HOST_JOINED : TRACE_HOST_RESUMED, callee->name);

    assert(trace->pages[index] == NULL);
    trace->pages[index] = mem_copy(page.records.data, page.records.bytes);
    struct slice records = slice_of(trace->pages[index], page.records.bytes);
    uint64_t position = is_new ? 0 : source->position;
    for (struct trace_record record; trace_record_take(&records, &record); position++)
        add_event(trace, TRACE_REQUEST, callee->name)->record = record;
    if (page.position > position)
        add_event(trace, TRACE_DROPPED, callee->name)->count = page.position - position;
    *source = (struct source){.queue_id = page.queue_id, .position = page.position};
    trace->batch.has_more |= page.has_more;
    trace->batch.host_count++;
    return OK;
}

static void call_hosts(struct io *io, void *argument)
{
    struct trace *trace = argument;
    AUTO_VALUE(bytes) request = {.max = HOST_CALL_BYTES_MAX};
    struct codec codec = codec_writer(&request);
    trace_poll_code(&codec, &trace->poll);
    struct host_call call = {HOST_CALL_TRACE, bytes_slice(&request),
                             trace->poll.bytes_max > 0 ? read_page : NULL, trace};
    host_calls_run(io, trace->node, trace->callees, &call);
}

static void poll_hosts(struct io *io, void *argument)
{
    struct trace *trace = argument;
    if (io_now_ns(io) >= trace->refresh_ns)
        refresh_callees(io, trace);
    uint64_t share = BATCH_BYTES / trace->callees->count;
    trace->poll.bytes_max = share < TRACE_PAGE_BYTES ? share : TRACE_PAGE_BYTES;
    call_hosts(io, trace);
}

static int compare_events(const void *first, const void *second)
{
    const struct trace_event *a = first;
    const struct trace_event *b = second;
    int order = compare_u64(a->record.ended_ms, b->record.ended_ms);
    return order != 0 ? order : compare_u64(a->arrival, b->arrival);
}

enum err trace_poll(struct io *io, struct trace *trace, struct trace_batch *out_batch)
{
    clear_batch(trace);
    io_call(io, io_reactor(io, 0), poll_hosts, trace);
    TRY(trace->callees->of[0].result);
    for (uint32_t i = 0; i < trace->callees->count; i++) {
        const struct callee *callee = &trace->callees->of[i];
        if (callee->result != OK && trace->sources[i].reported == OK)
            add_event(trace, TRACE_HOST_FAILED, callee->name)->err = callee->result;
        trace->sources[i].reported = callee->result;
    }
    if (trace->batch.count > 0)
        qsort(trace->events, trace->batch.count, sizeof *trace->events, compare_events);
    trace->has_begun = true;
    trace->batch.events = trace->events;
    *out_batch = trace->batch;
    return OK;
}

void trace_close(struct io *io, struct trace *trace)
{
    clear_batch(trace);
    trace->poll.bytes_max = 0;
    io_call(io, io_reactor(io, 0), call_hosts, trace); /* a queue that this misses expires */
    mem_free(trace->events);
    mem_free(trace->sources);
    mem_free(trace->callees);
    mem_free(trace);
}
