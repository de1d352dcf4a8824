/* The records that wait on one host for the readers of traces. Each trace has a bounded queue. A
 * request never waits for a reader: if the queue is full, its record is dropped and counted. */
#pragma once
#include "trace_record.h"

enum {
    TRACES_MAX = 8,
    TRACE_PAGE_BYTES = 40 << 10,
    TRACE_IDLE_S_MAX = 120, /* without a poll, after which its reader is taken to be gone */
};

struct trace_poll {
    uint64_t id;        /* of the trace; the first poll opens its queue */
    uint64_t bytes_max; /* of the page without its last record; 0 closes the queue */
    struct trace_filter filter;
};
void trace_poll_code(struct codec *codec, struct trace_poll *poll);

struct trace_page {
    uint64_t queue_id; /* changes if the queue is lost, as by a restart */
    /* The records that the queue has ever returned or dropped. A reader subtracts those that it has
     * received, which also accounts for pages that were lost on their way. */
    uint64_t position;
    bool has_more;
    struct slice records;
};
void trace_page_code(struct codec *codec, struct trace_page *page);

struct trace_queues *trace_queues_new(struct metrics *metrics);
void trace_queues_free(struct trace_queues *queues);
DEFINE_AUTO(trace_queues, trace_queues_free)

/* These two from any thread. The first is one atomic load. */
bool trace_queues_are_open(const struct trace_queues *queues);
void trace_queues_add(struct trace_queues *queues, const struct gateway_request *request,
                      uint64_t now_ms);

/* These two from one thread. A page is valid until the next of their calls.
 * ERR_LIMIT: TRACES_MAX others are open. */
enum err trace_queues_poll(struct trace_queues *queues, const struct trace_poll *poll,
                           uint64_t now_ns, struct trace_page *out_page);
void trace_queues_expire(struct trace_queues *queues, uint64_t now_ns);
