/* The values of the ldap: and jwt: condition keys, as MinIO derives them from a sign-in.
 *
 * Claims are a JSON object that maps a key to an array of strings. A key that is absent has no
 * value, and one that is null has an unknown value. "alias:KEY" has other spellings of the values,
 * which can only restrict (s3/policy.h). The caller releases the results. */
#pragma once
#include <jansson.h>

enum { IDENTITY_CLAIM_BYTES_MAX = 8 << 10 }; /* a key whose values are longer is unknown */

/* From the verified claims of a token. Includes MinIO's aws:username and aws:userid. */
json_t *identity_claims_of_token(json_t *token);
/* From a directory's entry (gateway/external_identity.h) and the name that the person typed. */
json_t *identity_claims_of_entry(const json_t *entry, const char *typed_name);
