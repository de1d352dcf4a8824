/* --provision and --buckets: read before the server touches a drive, applied before it listens for
 * S3 requests. */
#pragma once
#include "admin.h"
#include "plan.h"
#include "provision_apply.h"
#include "provision_postponed.h"

/* Read and validate the values of both flags; *out_plan is NULL if both are. Logs an error.
 * It blocks, so call it before the reactors start. */
enum err startup_provision_read(const char *path, const char *buckets,
                                struct provision_plan **out_plan);

/* Apply the plan, and wait as long as the metadata is unavailable. A
 * cluster that has a bucket or a user must start, so there conflicting items are skipped (I141).
 * The caller starts and releases the steps that are added to `postponed`.
 * ERR_INVALID, with a log line: the plan cannot be applied to a cluster without either.
 * ERR_FENCED: the node must restart, or was removed from its cluster. */
enum err startup_provision_apply(struct io *io, struct postponed_steps *postponed,
                                 struct admin *admin, const struct provision_plan *plan);
/* One attempt of that, with the errors of provision_apply. */
enum err startup_provision_try(struct io *io, const struct admin *admin,
                               const struct provision_plan *plan, struct provision_report *report);
