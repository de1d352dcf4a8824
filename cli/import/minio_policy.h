/* Rewrites MinIO's policies so that Shale, which evaluates them as AWS does, grants no more than
 * MinIO did. Pure functions. A document that is not a policy is left for the server to refuse. */
#pragma once
#include <jansson.h>
#include <stdbool.h>

/* MinIO authorizes a request for a version with the plain action, such as s3:GetObject, where Shale
 * needs its Version form. Change the actions of `policy` accordingly, in Allow and Deny alike.
 * extends_allows  false: add no action to an Allow.
 * Returns NULL, or the action that a wildcard makes untranslatable; the policy is then unusable. */
const char *minio_policy_translate(json_t *policy, bool extends_allows);

/* MinIO applies a bucket policy only to anonymous requests. Remove each Allow that could give a
 * signed request more than those had, and append its number, counted from 1, to `numbers`. */
void minio_policy_remove_signed_allows(json_t *policy, json_t *numbers);

/* Whether a policy of any service has a Deny statement. */
bool minio_policy_has_deny(const json_t *policy);
