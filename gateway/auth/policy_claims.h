/* The values of the jwt:, ldap: and minio: keys (S3_KEY_CLAIM). Names are in lower case. */
#pragma once
#include "context.h"

/* Whether the caller has signed in through a provider, so that its claims can be unknown. */
bool policy_claims_are_external(const struct context *context);
/* The `is_unknown` of struct s3_policy_question; `caller` is a struct context. */
bool policy_claim_is_unknown(const void *caller, struct slice name);

/* Value number `index`; data NULL: there are no more. */
struct slice policy_claim_value(const struct context *context, struct slice name, uint32_t index);
/* The same for the directory's own spellings of the values. */
struct slice policy_claim_alias(const struct context *context, struct slice name, uint32_t index);
