/* I428: a start condemns no intact record. Clients alone would rarely show that it has, because
 * repair replaces the shard. */
#pragma once
#include "node/node.h"

/* Abort if a drive's index marks a record as damaged whose checksums all match. Call it on the
 * node's home reactor, right after its start. What cannot be read is passed over. */
void marks_check(struct io *io, struct node *node);
