/* Carries out the requests of `shale recover` on a member of a cluster, from the moment that it
 * listens. Everything is called on reactor 0, and accepts a NULL agent. */
#pragma once
#include "node_cluster.h"
#include "upgrade.h"

struct recover_agent;

/* Both are borrowed. `cluster` has just been opened. */
struct recover_agent *recover_agent_new(struct node *node, struct node_cluster *cluster);
/* The node's start is complete. */
void recover_agent_note_serving(struct recover_agent *agent, struct upgrade *upgrade);
/* The node must stop, so that the root can be installed. From any reactor. */
bool recover_agent_must_restart(const struct recover_agent *agent);
/* First in a stop: end the requests in progress, and use the node no more. */
void recover_agent_stop(struct io *io, struct recover_agent *agent);
/* Last in a stop, when the drives are closed: install the root if that was ordered, and free the
 * agent. */
void recover_agent_finish(struct io *io, struct recover_agent *agent);
