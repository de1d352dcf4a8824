/* The state of replication, for people and for Prometheus. */
#pragma once
#include "meta/client.h"
#include "node/node.h"

#include <jansson.h>

/* Append an entry to `targets` for each link of the bucket, as in docs/reference/admin-api.json.
 * Each lists up to `failures_max` failed items. `site_ms_max` is from site_link_time_max.
 * With a `checker`, other S3 services are asked before their links count as up to date. It can be
 * NULL. Errors: meta/client.h. */
enum err replication_status_describe(struct io *io, struct meta_client *meta,
                                     struct gateway *checker, const struct bucket *bucket,
                                     uint32_t failures_max, uint64_t site_ms_max, json_t *targets);
/* Append this host's metrics in Prometheus' text format. They name no bucket. Accepts a NULL
 * node. */
void replication_status_render_metrics(struct io *io, struct node *node, struct bytes *out);
