/* Purges remove what the files of this host's replicas still hold of deleted and replaced rows,
 * which include small objects. Each replica begins one by itself, PURGE_INTERVAL_S after the first
 * change that no purge has covered. Packs: meta/pack.h. */
#pragma once
#include "runtime/io.h"

struct meta_group;

enum { PURGE_INTERVAL_S = 12 * 3600 };

/* Of several purges, the greatest applies. */
enum purge_state {
    PURGE_DONE,
    PURGE_POSTPONED, /* it continues by itself when it can */
    PURGE_RUNNING,
};

/* Begin one now in every replica of the root and its key ranges. */
enum err meta_purge_request(struct io *io, struct meta_group *root);
/* Of those that were requested. */
enum err meta_purge_state(struct io *io, struct meta_group *root, enum purge_state *out_state);
