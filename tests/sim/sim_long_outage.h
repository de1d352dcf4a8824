/* An outage that outlasts the Raft log, so that the absent replica needs a copy of the state. */
#pragma once
#include "node/node.h"

enum {
    OUTAGE_S = 70,                    /* until the others have cut their logs */
    OUTAGE_SEGMENT_BYTES = 256 << 10, /* of those logs */
};

/* Log more than is kept for an absent voter, which clients would do too slowly. From reactor 0. */
enum err outage_grow_log(struct io *io, struct node *node);
