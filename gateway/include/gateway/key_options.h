/* The options of a user's access key, which limit it and every session that is requested with it.
 * They are stored, and shown by the admin API, as a JSON object whose fields are all optional:
 *
 *     {"policy": DOCUMENT, "expires": TIME, "disabled": true, "name": TEXT, "description": TEXT}
 *
 * The policy acts like a session policy: the key has the rights that both it and the user have. */
#pragma once
#include "meta/client.h"
#include "s3/policy.h"

#include <jansson.h>

/* The options that authentication enforces. Zero: none. */
struct key_limits {
    bool disabled;
    uint64_t expires_ms;      /* 0: never */
    struct s3_policy *policy; /* a reference, or NULL */
};
/* Releases the policy. */
void key_limits_deinit(struct key_limits *limits);

/* The options of `key`, a user's key from meta_identity_find, as an object that the caller
 * releases. `out_record` and ERR_NOT_FOUND are those of meta_key_options_find. */
enum err key_options_load(struct io *io, struct meta_client *meta, const struct identity *key,
                          struct bytes *out_record, json_t **out_options);
/* The same options, parsed. Root's key has none. */
enum err key_limits_load(struct io *io, struct meta_client *meta, const struct identity *key,
                         struct key_limits *out_limits);

/* Apply the fields of `changes` to `options`; null removes an option.
 * S3_INVALID_ARGUMENT and S3_MALFORMED_POLICY explain in `failure` what is wrong. */
enum s3_error key_options_change(json_t *options, json_t *changes, struct s3_failure *failure);
