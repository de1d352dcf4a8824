/* A cluster of one or three hosts, and the work that others do on its hosts. */
#pragma once
#include "runtime/sync.h"
#include "sim_request.h"

enum { SITES = 2, SITE_HOSTS_MAX = 3, PATIENCE_MS = 120 * 1000 };

enum { CLOCK_ERROR_MS_MAX = 2000 }; /* two such errors are within REPLICATION_TOLERANCE_MS */

struct host {
    struct sim_site *site;
    char name[4];
    struct sim_machine *machine;
    struct kv_memory_world *stores;
    struct metrics *metrics;
    struct node *node;        /* while it serves */
    struct fiber_group users; /* of the node */
    bool is_running, is_stopping;
};

struct sim_site {
    struct run *run;
    unsigned number;
    char name[4]; /* also its address */
    unsigned host_count;
    int64_t clock_offset_ms; /* which all its hosts have, apart from their own errors */
    struct host hosts[SITE_HOSTS_MAX];
};

/* Create the machines of a site that has its run, number, host count and clock offset. */
void site_init(struct sim_site *site);
/* After sim_free. */
void site_deinit(struct sim_site *site);
/* Start the hosts that do not run. */
void site_start_hosts(struct sim_site *site);
/* Wait until all hosts serve the same incarnation. */
void site_wait_until_united(struct io *io, struct sim_site *site);
/* Cut the power of all hosts. */
void site_crash(struct sim_site *site);
/* Stop all hosts in order. */
void site_stop_hosts(struct io *io, struct sim_site *site);
/* The time by the site's clock. */
uint64_t site_wall_ms(struct io *io, const struct sim_site *site);
/* A random one that is ready, as a load balancer would choose it. NULL: there is none. */
struct host *site_ready_host(struct sim_site *site);

void host_start(struct host *host);
/* Cut its power, or only kill its process. The machine is on afterwards. */
void host_crash(struct host *host, bool with_power);

/* Runs on the host's machine, with a deadline. */
typedef enum err host_fn(struct io *io, struct host *host, void *argument);
/* Call `fn` while the host has a node, and wait for its result. ERR_CLOSED: `host` is NULL or does
 * not serve, so nothing was called. ERR_CANCELED: it crashed meanwhile. */
enum err host_call(struct io *io, struct host *host, host_fn *fn, void *argument);
/* `shale meta recover --accept-loss`, on a host that does not run. */
void host_recover(struct io *io, struct host *host);
