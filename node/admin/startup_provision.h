/* --provision and --buckets: read before the server touches a drive, applied before it listens for
 * S3 requests. */
#pragma once
#include "admin.h"
#include "plan.h"

/* Read and validate the values of both flags; *out_plan is NULL if both are. Logs an error.
 * It blocks, so call it before the reactors start. */
enum err startup_provision_read(const char *path, const char *buckets,
                                struct provision_plan **out_plan);

/* Apply the plan, and wait as long as the metadata is unavailable or an upgrade is incomplete.
 * ERR_INVALID, with a log line: the plan conflicts with the stored state.
 * ERR_FENCED: the node must restart, or was removed from its cluster. */
enum err startup_provision_apply(struct io *io, struct admin *admin,
                                 const struct provision_plan *plan);
