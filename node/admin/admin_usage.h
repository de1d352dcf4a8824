/* Bucket usage and quotas for the operator: the routes under /buckets, and the metrics. */
#pragma once
#include "admin_call.h"

/* --- admin_usage.c --- */

admin_handler_fn admin_list_usage, admin_show_quota, admin_set_quota;

/* The usage and quota of one bucket, or 404 or 503. The caller is authorized. */
struct admin_result admin_usage_of(struct io *io, struct node *node, struct slice bucket_name);

/* --- usage_metrics.c --- */

/* The metrics of at most META_BUCKET_USAGE_LIST_MAX buckets: the first ones of each account, in
 * equal shares. They have a route of their own because /metrics needs neither credentials nor a
 * quorum, and must not reveal bucket names. */
admin_route_fn admin_show_bucket_metrics;
/* The response to ERR_QUOTA of gateway/budget.h. */
struct admin_result admin_refuse_budget(const char *action, uint64_t missing_bytes);
