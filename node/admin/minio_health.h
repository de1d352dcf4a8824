/* The probes of MinIO on the S3 port, for `mc ready` and for whoever comes from there:
 *
 *   /minio/health/live           200
 *   /minio/health/ready          200, 503 while the node does not serve
 *   /minio/health/cluster        200, 503 while a problem stops writes; 412 with ?maintenance=true
 *                                unless this host can stop
 *   /minio/health/cluster/read   the same for reading
 *
 * Only GET and HEAD without a signature, which S3 refuses otherwise: so an object of that name in a
 * bucket called minio is served to whoever signs. */
#pragma once
#include "node/node.h"

/* False: no probe. On any reactor. */
bool minio_health_serve(struct io *io, struct node *node, struct exchange *exchange);
