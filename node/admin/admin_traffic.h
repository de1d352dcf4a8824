/* The routes that show requests: one by one, by bucket and user, and over time. */
#pragma once
#include "admin_call.h"
#include "node/host_calls.h"

admin_handler_fn admin_trace, admin_show_top, admin_show_traffic_history,
    admin_show_traffic_metrics;

/* All hosts and gateways, or the one whose id is in the parameter `host`. NULL: there is none. */
struct callees *admin_find_callees(struct io *io, const struct admin_call *call);
/* An array of those that did not respond, each with the cause. */
json_t *admin_describe_missing(const struct callees *callees);
/* Append any text as the value of a metric's label. */
void admin_append_label(struct bytes *out, const char *name);
