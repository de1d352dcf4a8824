/* The health of a node; see node/health. From reactor 0. */
#pragma once
#include "node/node.h"
#include "problems.h"

/* It exists once the metadata has started. From any reactor. */
struct host_health *node_health_of(const struct node *node);

/* Short forms of health_assess and health_of_metadata. */
struct node_health node_health(struct io *io, struct node *node);
struct assessment node_metadata_health(struct io *io, struct node *node);
