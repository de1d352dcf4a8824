/* The traffic of the hosts and gateways of a cluster: totals, the last hour, and who causes it.
 * From reactor 0. */
#pragma once
#include "load_table.h"
#include "node/host_calls.h"
#include "traffic_history.h"

enum { NODE_TRAFFIC_HOSTS_MAX = CALLEES_MAX };

struct host_traffic {
    uint64_t node_id;
    uint64_t active; /* requests in progress */
    struct traffic traffic;
};

/* The traffic of this host, then of each other host or gateway that responds within a second.
 * Returns the number of hosts, at least 1. */
uint32_t node_traffic_collect(struct io *io, struct node *node,
                              struct host_traffic out_hosts[NODE_TRAFFIC_HOSTS_MAX]);

/* `list` has a row for each S3 operation that the callee has served since its start. Bytes are not
 * counted by operation, and are all in `other`. Must not wait. */
typedef void operations_fn(void *context, const struct callee *callee,
                           const struct load_list *list);
/* Call `visit` for each callee that responds. */
void node_traffic_operations(struct io *io, struct node *node, struct callees *callees,
                             operations_fn *visit, void *context);

/* Add the intervals of the callees that respond to `sum`. */
void node_traffic_history(struct io *io, struct node *node, struct callees *callees,
                          struct traffic_intervals *sum);

enum load_subject { LOAD_OF_BUCKETS, LOAD_OF_USERS, LOAD_SUBJECTS };

struct ranking {
    enum load_period period;
    enum load_order order;
    struct load_list lists[LOAD_SUBJECTS];
};
void ranking_deinit(struct ranking *ranking);

/* Fill the lists with at most `limit` rows each, from the first LOAD_RANKS_MAX of every callee that
 * responds. */
void node_traffic_rank(struct io *io, struct node *node, struct callees *callees, uint32_t limit,
                       struct ranking *ranking);
/* The same with all the names of this host alone. */
void node_traffic_rank_own(struct node *node, uint32_t limit, struct ranking *ranking);
/* Add a row for each team, with the total load of its buckets on this host. */
void node_traffic_of_teams(struct node *node, struct load_list *list);
