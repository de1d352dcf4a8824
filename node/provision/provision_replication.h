/* The step STEP_BUCKET_REPLICATION: one target of a bucket, and all rules of that target. Errors as
 * in provision_step.h. `bucket` NULL: it does not exist yet.
 *
 * The target is contacted only if it is new, or if its keys, region or CA change. */
#pragma once
#include "provision_step.h"

/* Unless run->avoids_contact, it also checks that a target which would be contacted is usable. */
enum err provision_replication_examine(struct step_run *run, const struct bucket *bucket,
                                       enum step_state *out_state);
enum err provision_replication_apply(struct step_run *run, const struct bucket *bucket);

/* The target's URL and credentials as one text, for provision_history.h. Free them with
 * secret_free. *out_secret stays NULL if there is no such target, or its credentials are lost.
 * ERR_NOT_FOUND: there is no such bucket. */
char *provision_replication_declared_secret(const struct provision_step *step);
enum err provision_replication_stored_secret(const struct step_run *run, char **out_secret);
