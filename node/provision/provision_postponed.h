/* The steps of --provision that can need another server, which a start must not wait for. A task
 * applies them afterwards, and repeats each until it succeeds. */
#pragma once
#include "node/node.h"
#include "plan.h"

/* Starts all zero, and outlives a restart of the services. */
struct postponed_steps {
    struct provision_plan *plan; /* or NULL */
    json_t *errors;              /* maps a step's subject to its last error, or to true when done */
    struct node *node;
};
void postponed_steps_deinit(struct postponed_steps *steps);

/* Keep a copy of `step`, unless there is one. */
void postponed_steps_add(struct postponed_steps *steps, const struct provision_step *step);
/* Start the task if there are steps. End it with task_stop, whose owner is `steps`. */
enum err postponed_steps_start(struct io *io, struct postponed_steps *steps, struct node *node);
