/* The cluster's capacity, health and traffic under MinIO's names (docs/reference/metrics.md). */
#pragma once
#include "node/node.h"

/* Append them in Prometheus' text format. What cannot be determined within a few seconds is left
 * out; capacity and health need no quorum. On reactor 0. */
void minio_series_render(struct io *io, struct node *node, struct bytes *out);
