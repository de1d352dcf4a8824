/* The state of notification targets in the metrics and in the status of the cluster. It is read
 * from the metadata on demand, so every host reports the same, and a removed target leaves no
 * series behind. A host that is not ready reports no target. */
#pragma once
#include "meta/events.h"
#include "node/node.h"

#include <jansson.h>

/* "full", "failing" or "ok". */
const char *target_state_name(const struct event_target *target);
/* 0 if `since_ms` is 0 or lies ahead. */
uint64_t target_seconds_since(uint64_t since_ms, uint64_t now_ms);

/* Append the metrics of all targets in Prometheus' text format. */
void target_status_render_metrics(struct io *io, struct node *node, struct bytes *out);
/* Add `notifications` to the response of /cluster. Adds nothing if there is no target. */
void target_status_describe(struct io *io, struct node *node, json_t *cluster);
