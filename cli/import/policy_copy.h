/* The form in which a policy of MinIO is sent to the destination. Pure functions. */
#pragma once
#include "import_private.h"
#include "s3/minio_policy.h"

/* The policy as it was written if the destination has MinIO's dialect, and otherwise its
 * translation. `notes` and NULL are those of minio_policy_translate. */
json_t *policy_copy_form(enum import_dialect dialect, json_t *policy, enum minio_policy_kind kind,
                         json_t *notes);
/* Whether `found` is what an earlier run has stored for the policy, as a translation. */
bool policy_copy_is_translation(const json_t *policy, enum minio_policy_kind kind, json_t *found);
