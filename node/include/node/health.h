/* What the data and the metadata of the cluster tolerate right now, as one host sees it. */
#pragma once
#include "node/health_advice.h"
#include "node/node.h"
#include "storaged/audit.h"
#include "storaged/tolerance.h"

struct node_health {
    struct assessment data, metadata;
    struct metadata_parts parts; /* of `metadata` */
    const char *data_advice;     /* NULL, unless the check of all versions has decided `data` */
};

/* Computed now, within a few seconds; what cannot be determined is unknown. From reactor 0. */
struct node_health node_health(struct io *io, struct node *node);

/* The same, and the affected blocks by the same audit; `out_counts` may be NULL. */
struct node_health node_health_counted(struct io *io, struct node *node,
                                       struct audit_counts *out_counts);

/* By the last audit, which is a few seconds old. Does not wait. From reactor 0. */
struct node_health node_health_recent(struct io *io, struct node *node);

/* The metadata alone, by parts and as a whole. Neither waits. From reactor 0. */
struct metadata_parts node_metadata_parts(struct io *io, struct node *node);
struct assessment node_metadata_health(struct io *io, struct node *node);

/* The worse of both, in the order unavailable, unknown, below target. */
enum redundancy_state node_health_state(const struct node_health *health);

/* What the operator should do first about the data; NULL if it is at its target. */
const char *node_health_data_advice(const struct node_health *health);

/* Keeps the gauges of tolerated failures up to date. Its owner is the node. */
extern const struct task_type HEALTH_TASK;
enum err node_health_start(struct io *io, struct node *node, struct metrics *metrics);

/* The gauge of the provisioning items that this process skipped. The first call registers it. */
struct gauge *node_provision_gauge(struct metrics *metrics);
