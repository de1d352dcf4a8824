/* Finds the versions whose data this cluster has lost, so that another site can supply it
 * (I268). */
#pragma once
#include "node/node.h"
#include "runtime/task.h"

/* For struct gateway_options, with the node as the context. On any reactor. */
bool node_may_have_lost_data(void *context);
enum err node_find_lost(struct io *io, void *context, const char *bucket,
                        const struct object *version, bool *out_is_lost);

/* On the coordinator of a paired site, while some versions may be unreadable: count them, and ask
 * the other site for those that are lost. Its owner is the node, which must have a site. */
extern const struct task_type LOST_VERSIONS_TASK;
enum err lost_versions_start(struct io *io, struct node *node);
