/* The hosts that are about to stop, or have stopped for a bounded time. They share one setting, so
 * that two hosts cannot each be cleared to stop on the assumption that the other stays (I321).
 * Errors beside those named: meta/client.h. */
#pragma once
#include "meta/client.h"

enum { PLANNED_STOP_S_MAX = 24 * 60 * 60 };

struct planned_stop {
    uint64_t host;
    uint64_t starts;     /* of the host so far; its next start ends the stop */
    uint64_t until_ms;   /* the end of the announcement in cluster time; 0: there is none */
    bool is_forced;      /* it was announced without a check */
    bool is_terminating; /* its supervisor stops it as soon as the cluster permits */
};

struct planned_stops {
    uint32_t count;
    struct planned_stop of[META_HOSTS_MAX];
};

/* The host's entry, or one with nothing but `host` set. */
struct planned_stop planned_stops_find(const struct planned_stops *stops, uint64_t host);
/* Whether the stop is announced for this time. */
bool planned_stop_is_announced(struct planned_stop stop, uint64_t now_ms);

/* Linearizable. */
enum err meta_planned_stops_find(struct io *io, struct meta_client *client,
                                 struct planned_stops *out_stops);
/* ERR_PRECONDITION: the stored stops differ from `expected`. */
enum err meta_planned_stops_put(struct io *io, struct meta_client *client,
                                const struct planned_stops *expected,
                                const struct planned_stops *stops);
