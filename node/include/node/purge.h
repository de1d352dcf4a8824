/* The purge of this host's replicas (meta/purge.h) and of the packs of the ranges that it leads. */
#pragma once
#include "meta/purge.h"

struct node;

enum err node_purge_request(struct io *io, struct node *node);
enum purge_state node_purge_state(struct io *io, struct node *node);
