/* Applies a provisioning plan (node/provision/plan.h) to a running node.
 *
 * Steps are first checked against the current state, so a conflicting plan or item changes
 * nothing (I72). A step writes only if its value differs from the stored one, and no step removes a
 * bucket, object, user or key. Applying a plan again, or on several hosts at once, is therefore
 * safe, and completes an attempt that was interrupted. Afterwards, the access that the file has
 * granted before and no longer declares is withdrawn (provision_ledger.h).
 *
 * Items are applied in the order of the plan, except that PROVISION_AT_ONCE users are applied at a
 * time, each before its keys. The report has the order of the plan. */
#pragma once
#include "node/node.h"
#include "plan.h"
#include "provision_ledger.h"
#include "provision_postponed.h"

enum { PROVISION_CHANGES_LISTED_MAX = 1000 };

/* Starts all zero. */
struct provision_report {
    uint32_t change_count;
    json_t *changes; /* the first ones, as an array of strings; NULL: none */
    json_t *skipped; /* an object whose keys are the items that were skipped; NULL: none */
    char *error;     /* after a failure: "FILE:LINE: subject: cause" */
    struct provision_ledger ledger;
    /* Borrowed, or NULL. If the caller sets it, replication steps that differ are added to it
     * instead of being applied. */
    struct postponed_steps *postponed;
};
/* Releases all members. */
void provision_report_deinit(struct provision_report *report);

enum provision_mode {
    PROVISION_PREVIEW, /* only report what would change */
    PROVISION_ALL,
    /* Check and apply each item in turn. Log and skip one that conflicts or is refused, and those
     * that refer to it (I141). */
    PROVISION_EACH,
};

/* On reactor 0. To try again, clear report->error and pass the same report.
 * ERR_INVALID      the plan conflicts with the state, or a change was refused.
 * ERR_BUSY         the metadata is unavailable or was changed concurrently; try again. */
enum err provision_apply(struct io *io, struct node *node, const struct provision_plan *plan,
                         enum provision_mode mode, struct provision_report *report);
