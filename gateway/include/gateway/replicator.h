/* Sends the pending changes of the key ranges that this host leads (meta/replication.h). On the
 * home reactor. */
#pragma once
#include "runtime/io.h"

struct gateway;
struct range_tasks;
struct replicator;

/* Add the job to `tasks` (meta/range_tasks.h). The gateway has a `remote_transport`. */
struct replicator *replicator_start(struct range_tasks *tasks, struct gateway *gateway);
/* After range_tasks_stop, which ends the sends. Accepts NULL. */
void replicator_free(struct replicator *replicator);

/* Of this host. */
struct replication_totals {
    /* Since it started. */
    uint64_t sent_versions, sent_bytes;
    uint64_t link_failures, refusals;
    /* In the ranges that it leads. */
    uint64_t backlog_versions, backlog_bytes, failed_versions;
    uint64_t failing_links;
    uint64_t lag_s; /* the age of the oldest pending change, or of a pass */
};
/* Does not wait. Accepts NULL. */
struct replication_totals replicator_totals(struct io *io, const struct replicator *replicator);

/* Of the links in the ranges that this host leads. */
struct replication_problems {
    bool is_failing;           /* an unusable target or a refused version, unless paused */
    bool has_lost_credentials; /* of a lost seal key; site links do not count */
};
/* Does not wait. Accepts NULL. */
struct replication_problems replicator_problems(const struct replicator *replicator);
