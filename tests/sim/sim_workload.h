/* Clients that put, copy, delete and read while a simulated cluster changes its shape.
 *
 * Each key belongs to one client, which checks that its history is linearizable (sim_cluster.h).
 * One client keeps versions, some of them locked. Every response with an object must have the ETag
 * that its bytes imply, and a version must keep its id, class and lock. */
#pragma once
#include "sim_cluster.h"

enum { WORKLOAD_KEYS = 36, WORKLOAD_VERSIONS_MAX = 16 };

struct kept_version {
    char target[64 + REQUEST_VERSION_BYTES];
    char id[REQUEST_VERSION_BYTES];
    struct content content;
    bool is_locked;
    bool may_be_deleted, is_deleted;
};

struct workload {
    struct world *world;
    uint32_t hosts;       /* that the load balancer lists; set by the scenario */
    bool expects_service; /* no fault is in effect, so a request must succeed within its retries */
    bool uses_cold_class;
    bool rests; /* the clients send nothing new */
    struct key keys[WORKLOAD_KEYS];
    struct kept_version versions[WORKLOAD_VERSIONS_MAX];
    unsigned version_count;
    unsigned fibers, busy_clients;
    bool ends;
};

/* Create the buckets and the first objects, then start the clients. Advances the simulator. */
void workload_start(struct workload *workload);

/* Let the requests in progress end, and send no more until `rests` is cleared. Advances the
 * simulator. */
void workload_rest(struct workload *workload);

/* Read every key and version while the clients rest. `claim` is the message if one cannot be read.
 * Advances the simulator. */
void workload_verify(struct workload *workload, const char *claim);

/* End the clients. Advances the simulator. */
void workload_stop(struct workload *workload);
