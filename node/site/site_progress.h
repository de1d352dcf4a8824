/* What the standby lacks of the primary's objects (rules 14 and 16 of
 * tests/models/replication.h). The primary describes each bucket, and the standby checks that the
 * description names the incarnation that its own bucket has (I274). */
#pragma once
#include "site_run.h"

struct site_progress {
    bool is_drained;
    bool is_marked; /* every bucket is linked, and has a mark on all that the other site lacks */
    uint64_t buckets;
    struct replication_backlog backlog;
};

/* At the standby. Failures of links become problems of the run. */
enum err site_progress_of_primary(struct site_run *run, struct site_progress *out_progress);
/* What this site has yet to send. */
enum err site_progress_of_own(struct site_run *run, struct site_progress *out_progress);
/* At the primary: whether the standby has sent everything to its present incarnation. */
enum err site_progress_of_standby(struct site_run *run, bool *out_is_drained);
/* The operation of the other site. */
enum err site_serve_progress(struct site_run *run, const json_t *request, json_t *response);
