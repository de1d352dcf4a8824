/* ACLs of buckets and objects: what requests set, and whom they let in. */
#pragma once
#include "context.h"
#include "ownership.h"
#include "s3/acl.h"
#include "s3/policy.h"

/* Whether the headers name an ACL: x-amz-acl, x-amz-grant-*. */
bool grants_sent(const struct context *context);

/* Whether they ask for more than private or bucket-owner-full-control, which hold anyway. */
bool grants_widen_access(const struct context *context);
/* The same, unless they are ignored as in MinIO. Conditions of policies see them regardless. */
bool grants_take_effect(const struct context *context);
/* The permission that an x-amz-grant header gives; `name` is in lower case. */
enum acl_permission grants_permission_of_header(const char *name);
/* The ACL of the headers, without looking anything up. `failure` can be NULL. S3_INVALID_ARGUMENT,
 * S3_INVALID_REQUEST. */
enum s3_error grants_parse_headers(const struct context *context, bool of_bucket,
                                   struct slice owner, struct s3_failure *failure,
                                   struct acl *out_acl);

/* The ACL that the headers name, encoded into `out`, which is empty when nobody but the owner is
 * let in. S3_INVALID_ARGUMENT; S3_INVALID_REQUEST: both kinds of headers;
 * S3_ACCESS_CONTROL_LIST_NOT_SUPPORTED: the bucket has no ACLs; S3_ACCESS_DENIED: its public access
 * block refuses this one. */
enum s3_error grants_of_headers(struct io *io, struct context *context, bool of_bucket,
                                struct bytes *out);
/* Of a bucket that is about to be made with that ownership, for `owner`.
 * S3_INVALID_BUCKET_ACL_WITH_OBJECT_OWNERSHIP. */
enum s3_error grants_of_new_bucket(struct io *io, struct context *context, struct slice owner,
                                   enum ownership ownership, struct bytes *out);
/* The same of an XML document. */
enum s3_error grants_of_body(struct io *io, struct context *context,
                             const struct body_access_control_policy *policy, struct bytes *out);

/* The same of an object's ACL from another cluster, which it replaces. Errors as above. */
enum s3_error grants_of_replica(struct io *io, struct context *context, struct bytes *encoded);

/* Prepare a stored ACL for those who know users only by name. It loses the grants to removed users,
 * which a client would otherwise write back for a namesake. */
enum s3_error grants_unbind(struct io *io, struct context *context, struct slice owner,
                            struct acl *acl);
/* Append an encoded ACL in that form, and without the grants that the bucket's ownership or its
 * public access block has switched off. */
enum s3_error grants_in_effect(struct io *io, struct context *context, const struct bucket *bucket,
                               struct slice encoded, struct bytes *out);

/* Whether an ACL of the bucket, or of the version asked for, allows what no policy speaks of.
 * The question is one of decision_question. */
enum s3_error grants_judge(const struct s3_policy_question *question,
                           const struct version_ref *version, bool *out_allowed);
