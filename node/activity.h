/* Passes each finished request to the parts of node/activity, and serves them to other hosts. */
#pragma once
#include "node/traffic.h"
#include "runtime/task.h"

struct activity {
    struct load_table *loads[LOAD_SUBJECTS];
    struct load_table *teams; /* the load of their buckets */
    struct meter *meter;      /* of the loads of buckets */
    struct trace_queues *traces;
    void (*log)(void *context, const struct gateway_request *request); /* or NULL */
    void *log_context;
    struct traffic_history history;
};

/* Its owner is the node. */
extern const struct task_type ACTIVITY_TASK;

struct activity *activity_new(struct io *io, const struct node_options *options);
/* For gateway_options.finished; `context` is the node. */
void activity_record(struct io *io, void *context, const struct gateway_request *request);
/* Once the node has its gateway. */
enum err activity_start(struct io *io, struct node *node);
/* After the cluster has stopped. Accepts NULL. */
void activity_free(struct activity *activity);

/* traffic.c: respond to the calls of node/traffic.h. */
void node_traffic_serve(struct node *node);
