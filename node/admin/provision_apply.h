/* Applies a provisioning plan (node/provision/plan.h) to a running node.
 *
 * All steps are first checked against the current state, so a plan that conflicts with it changes
 * nothing (I72). A step writes only if its value differs from the stored one, and no step removes a
 * bucket, object, user or key. Applying a plan again, or on several hosts at once, is therefore
 * safe, and completes an attempt that was interrupted. */
#pragma once
#include "admin.h"
#include "plan.h"

enum { PROVISION_CHANGES_LISTED_MAX = 1000 };

/* Starts all zero. */
struct provision_report {
    uint32_t change_count;
    json_t *changes; /* the first ones, as an array of strings; NULL: none */
    char *error;     /* after a failure: "FILE:LINE: subject: cause" */
};
/* Releases the changes and the error. */
void provision_report_deinit(struct provision_report *report);

/* On reactor 0. With `dry_run`, only report what would change.
 * ERR_INVALID      the plan conflicts with the state, or a change was refused.
 * ERR_UNSUPPORTED  it has more than bucket names, and the cluster is below FEATURE_LEVEL_8.
 * ERR_BUSY         the metadata is unavailable or was changed concurrently; try again. */
enum err provision_apply(struct io *io, const struct admin *admin,
                         const struct provision_plan *plan, bool dry_run,
                         struct provision_report *report);
