/* The values that a request has for the condition keys of s3/policy_key.h.
 *
 * A value is what the operation acts on. A header or parameter that the operation ignores supplies
 * none, so it can neither satisfy an Allow nor hide the real value from a Deny. */
#pragma once
#include "context.h"
#include "former_access.h"
#include "gateway/bucket_slashes.h"
#include "s3/acl.h"
#include "s3/policy.h"
#include "s3/policy_key.h"

/* The parameters of AssumeRole; empty: not sent. */
struct role_request {
    struct slice arn, duration_seconds, external_id, session_name, source_identity;
};

/* What the request's headers and query do not tell. Zero: nothing. */
struct request_details {
    struct slice key;                  /* empty: the action is on the bucket */
    const struct version_ref *version; /* NULL: the latest */
    struct slice version_id;           /* as sent, unless the query has it */
    const struct object *object;       /* that version, if it was read already */
    const struct slice *object_acl;    /* of that version; NULL: it is looked up if needed */
    bool has_tags;                     /* `tags` (encoded) replaces x-amz-tagging */
    struct slice tags;
    const struct object_lock *lock; /* replaces the x-amz-object-lock headers */
    const struct acl *acl;          /* of the body */
    struct slice location_constraint;
    struct slice if_match; /* of one entry of DeleteObjects */
    const struct role_request *role;
    const struct object *renamed; /* to this key; it supplies the keys of the new version */
    s3_policy_value_fn *value;    /* for the keys of another service, which go first; or NULL */
    void *value_context;
};

/* A listing that is only considered, to decide whether the caller could make it. */
struct listing_probe {
    struct slice prefix, delimiter, max_keys; /* data NULL: not sent */
};

struct policy_text;

/* Set the first six members, and call policy_values_deinit after the last question. */
struct policy_values {
    struct io *io;
    struct context *context;
    const struct bucket *bucket;
    const struct request_details *details;
    unsigned keys;   /* set of enum s3_key_group that the request supplies */
    uint64_t now_ms; /* one time for all conditions */

    const struct listing_probe *probe; /* replaces the query parameters, or NULL */
    /* An upload does not record headers that had no effect. These stand for them in its parts. */
    const char *assumed_acl, *assumed_storage_class;
    struct former_bucket former; /* replaces the access settings of `bucket`; zero: none */
    bool is_for_other_account;   /* a policy of another account than the caller's is being judged */

    unsigned keys_used;      /* the groups that conditions have asked for */
    bool has_tested_address; /* one of them is about aws:SourceIp */
    enum s3_error error;     /* a value could not be read, so the verdict is void */

    struct bytes request_tags, object_tags, bucket_tags;
    bool has_request_tags, has_object_tags, has_bucket_tags, has_upload; /* were looked up */
    struct upload *upload;
    struct bucket_slashes slashes; /* of `bucket`; its rule is 0 until it is looked up */
    struct policy_text *texts;     /* computed values */
    struct bytes aliases;          /* of one key, each ended by a NUL */
};
/* Releases what the questions made it look up. */
void policy_values_deinit(struct policy_values *values);

/* The `value` of struct s3_policy_question; `context` is a struct policy_values. */
s3_policy_value_fn policy_value;
/* The `value_in_minio` of a part or a completion, which there inherit nothing from their upload. */
s3_policy_value_fn policy_value_without_upload;
/* The `alias` of struct s3_policy_question (policy_aliases.c). */
s3_policy_value_fn policy_alias;
/* The aliases of aws:SourceIp, each ended by a NUL: the addresses in forwarding headers that are
 * neither the client's nor a trusted proxy's. */
void policy_append_claimed_addresses(const struct context *context, struct bytes *out);

/* The tags that the request sets, encoded. */
struct slice policy_values_request_tags(struct policy_values *values);
/* Whether the values for the new object come from an upload instead of the request's headers: from
 * the one that the operation continues, or one that would create the source of a rename. */
bool policy_values_are_inherited(const struct policy_values *values);
/* That upload, or NULL if there is none. */
const struct upload *policy_values_upload(struct policy_values *values);
/* The key of that name if the request supplies its group, else NULL. */
const struct s3_policy_key *policy_values_key(struct policy_values *values, struct slice name);
/* Whether a lookup has succeeded. A missing row is an absent key. Any other failure voids the
 * verdict, because a Deny would otherwise lapse. */
bool policy_values_found(struct policy_values *values, enum err err, const char *what);
