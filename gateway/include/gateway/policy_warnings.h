/* Warnings about a policy that is stored although parts of it do less than they seem to
 * (docs/reference/review.md). They change no decision. */
#pragma once
#include "gateway/account.h"

enum { POLICY_WARNINGS_MAX = 16 };

/* An array of lines of text, which the caller releases. */
json_t *policy_warnings(const struct s3_policy *policy, bool of_bucket);
/* Those of the policy that is stored as `name`; none if it cannot be read. */
json_t *policy_warnings_find(struct io *io, struct meta_client *meta, struct slice name);

/* Log them with `field`=`name`, for a protocol whose response has no place for them. */
void policy_log_warnings(const json_t *warnings, const char *field, struct slice name);
/* Log those of a valid document in a record: an inline policy, a ceiling or a trust policy. Any
 * other JSON value has none. */
void policy_log_part_warnings(const json_t *document, bool is_trust, const char *field,
                              struct slice name);
/* Log those of a bucket's policy, which also include principals that are only the names of groups.
 * A lookup that fails costs only its warning. */
void policy_log_bucket_warnings(struct io *io, struct meta_client *meta,
                                const struct bucket *bucket, const struct s3_policy *policy);
