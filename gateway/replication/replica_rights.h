/* What the caller of a request from another site may do. */
#pragma once
#include "context.h"
#include "wire.h"

/* Authorize a checked change of context->bucket. It needs s3:ReplicateObject, or s3:ReplicateDelete
 * for a delete marker or a deletion, and no policy may deny what a client would need for the same
 * change. `acl` is the descriptor's, with this bucket's owner. S3_ACCESS_DENIED. */
enum s3_error replica_authorize(struct io *io, struct context *context,
                                const struct descriptor *descriptor, struct slice acl,
                                bool *out_may_unlock);

/* Set the rights of the heartbeat that the caller has for some object of `bucket`, whose id is 0 if
 * it does not exist. */
enum s3_error replica_find_rights(struct io *io, struct context *context,
                                  const struct bucket *bucket, struct heartbeat *heartbeat);

/* For a request that the key of the other site has signed (I279). Refuses all but replicas,
 * heartbeats and the reads of `replication verify`, and lets those proceed as root's. */
enum s3_error replica_admit_site(struct io *io, struct context *context);
