/* Rewrites MinIO's policies so that Shale, which evaluates them as AWS does, decides each request
 * as MinIO did. Where that is impossible, the result grants less, and a note says so. Pure
 * functions. */
#pragma once
#include "base/slice.h"

#include <jansson.h>
#include <stdbool.h>

enum minio_policy_kind {
    MINIO_POLICY_OF_IDENTITY,
    MINIO_POLICY_OF_BUCKET,
    MINIO_POLICY_OF_VERSIONED_BUCKET,
};

/* The translated policy, which the caller releases. That of a bucket can have no statements. NULL:
 * it cannot be translated, and the last note says why.
 * notes    an array, to which a text is added for each difference that remains.
 * origins  an array that gets, for each new statement, the index of its source; or NULL. */
json_t *minio_policy_translate(const json_t *policy, enum minio_policy_kind kind, json_t *notes,
                               json_t *origins);
/* The same for hosts of format version 11, which know a caller's name only as aws:username. */
json_t *minio_policy_translate_v11(const json_t *policy, enum minio_policy_kind kind,
                                   json_t *notes);

/* Whether the policy can allow an upload but not its legal hold. Only the last releases of MinIO
 * refuse that, and it matters only with object lock, so the translation has no note for it. */
bool minio_policy_limits_legal_holds(const json_t *policy);

/* The document of one of MinIO's five built-in policies; else data NULL. */
struct slice minio_policy_built_in(struct slice name);
