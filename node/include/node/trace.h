/* A trace of the requests of all hosts and gateways. Its reader polls their queues
 * (trace_queues.h), so nothing is sent faster than it is read. A trace belongs to one fiber, on any
 * reactor. */
#pragma once
#include "node/node.h"
#include "trace_queues.h"

enum trace_event_kind {
    TRACE_REQUEST,
    TRACE_DROPPED,      /* `count` records of the host are missing */
    TRACE_HOST_JOINED,  /* its requests are shown from now on; earlier ones may be missing */
    TRACE_HOST_RESUMED, /* it responds again, and has counted what is missing */
    TRACE_HOST_FAILED,  /* with `err` */
};

struct trace_event {
    enum trace_event_kind kind;
    const char *host;
    struct trace_record record;
    uint64_t count;
    enum err err;
    uint32_t arrival; /* orders the events of one millisecond */
};

/* Valid until the next call with its trace. */
struct trace_batch {
    const struct trace_event *events; /* notices, then requests by the time of their end */
    uint32_t count;
    uint32_t host_count; /* that have responded */
    bool has_more;       /* poll again without a pause */
};

struct trace *trace_new(struct io *io, struct node *node, const struct trace_filter *filter);
/* The first poll starts the trace. ERR_LIMIT: this host has TRACES_MAX others. */
enum err trace_poll(struct io *io, struct trace *trace, struct trace_batch *out_batch);
/* Tell the hosts, and free it. */
void trace_close(struct io *io, struct trace *trace);
