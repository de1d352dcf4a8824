/* The options of a user's access key, which limit it and every session that is requested with it.
 * They are stored, and shown by the admin API, as a JSON object whose fields are all optional:
 *
 *     {"policy": DOCUMENT, "expires": TIME, "disabled": true, "name": TEXT, "description": TEXT,
 *      "service_account": true, "maker": OBJECT, "public_key": PEM}
 *
 * The policy acts like a session policy: the key has the rights that both it and the user have.
 * The last three exist from feature level 11 on; see gateway/delegation.h, key_lineage.h and
 * public_key.h. From level 15, the server adds "self_named": true if its user chose the name,
 * and "created": TIME whenever the key gets a secret. */
#pragma once
#include "gateway/policy_submit.h"

#include <jansson.h>

struct cache;
struct key_uses;

/* The options that authentication enforces. Zero: none. */
struct key_limits {
    bool disabled;
    bool has_ended;  /* it is disabled because a maker is gone */
    bool is_waiting; /* it is too new for this site (former_access.h) */
    /* Its user has chosen the name, so a policy that names it was perhaps meant for another. */
    bool is_self_named;
    uint64_t expires_ms;      /* 0: never */
    struct s3_policy *policy; /* a reference, or NULL */
    bool depends_on_clock;    /* a maker can end without a change of its record */
    struct cache *policies;   /* where equal policies are shared (access_cache.h); may be NULL */
};
/* Releases the policy. */
void key_limits_deinit(struct key_limits *limits);
/* Add the limits in `options` to `limits`. */
enum err key_limits_narrow(struct key_limits *limits, const json_t *options);
/* A time as "expires" has it. */
json_t *key_options_time(uint64_t ms);

/* The options of `key`, a user's key from meta_identity_find, as an object that the caller
 * releases. `out_record` and ERR_NOT_FOUND are those of meta_key_options_find. */
enum err key_options_load(struct io *io, struct meta_client *meta, const struct identity *key,
                          struct bytes *out_record, json_t **out_options);
/* Add the limits of the key and of its makers. Root's key has none. */
enum err key_limits_load(struct io *io, struct meta_client *meta, const struct identity *key,
                         struct key_limits *limits);

/* The options as the admin API shows them, with "access_key", "user" and, if a use is recorded,
 * "last_used". "maker" is an access key, and "disabled" and "expires" take the makers into
 * account. */
enum err key_describe(struct io *io, struct meta_client *meta, const struct identity *key,
                      json_t **out_description);
/* The same for a key from meta_access_select. Only a derived key and one of an external user need
 * further reads. */
enum err key_describe_listed(struct io *io, struct meta_client *meta,
                             const struct access_record *listed, const struct key_uses *uses,
                             json_t **out_description);

/* Apply the fields of `changes` to `options`; null removes an option.
 * S3_INVALID_ARGUMENT and S3_MALFORMED_POLICY explain in `failure` what is wrong. */
enum s3_error key_options_change(json_t *options, json_t *changes, struct policy_rules rules,
                                 struct s3_failure *failure);
