/* How a server divides its memory, and how many reactors it runs. docs/operate/sizing.md has the
 * same table. What the shares leave is for the program, connections and background work. */
#pragma once
#include "host_limits.h"

enum { RESOURCE_MEMORY_MIB_MIN = 128, RESOURCE_REACTORS_MAX = 64 };

/* The operator's settings; 0: derive it. */
struct resource_settings {
    uint64_t memory_mib, body_mib, cache_mib;
    uint32_t reactor_count;
};

struct resource_plan {
    struct host_limits host;
    uint64_t memory_bytes; /* the budget of the process */
    uint64_t body_bytes, cache_bytes;
    uint64_t access_cache_bytes; /* keys, policies and bucket settings */
    uint64_t write_buffer_bytes; /* of all stores; up to three times as much while they flush */
    uint64_t peer_buffer_bytes;  /* for each direction */
    uint64_t socket_queue_bytes; /* for long responses, in the kernel */
    uint32_t reactor_count;
    uint32_t connections_max; /* per reactor and listener */
    const char *warning;      /* why the plan may not fit the host, or NULL */
};

struct resource_plan resource_plan_make(struct host_limits host, struct resource_settings settings);
