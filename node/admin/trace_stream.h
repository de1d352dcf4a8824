/* A trace as a response of JSON lines, for the admin API and for mc. The reader's credentials and
 * its right to admin:ServerTrace are checked again before each batch is sent. */
#pragma once
#include "admin.h"
#include "node/trace.h"

#include <jansson.h>

struct trace_stream {
    const struct admin *admin;
    struct exchange *exchange;
    const struct admin_caller *caller;
    struct trace_filter filter;
    uint64_t seconds; /* after which it ends; 0: never */
    /* Translates a line of the admin API, or skips it by returning NULL. May be NULL. */
    json_t *(*translate)(struct io *io, const json_t *line);
};

struct trace_refusal {
    unsigned status; /* 0: none */
    const char *message;
};

/* Respond until the reader leaves, unless the result is a refusal. On any reactor. */
struct trace_refusal trace_stream_run(struct io *io, const struct trace_stream *stream);
