/* Buckets and keys that a controller manages for tenants, such as Kubernetes namespaces.
 *
 * A tenant has a name and an id, which tells it from an earlier tenant of that name. It owns the
 * buckets that were created for it or assigned to it (I240). A grant is a user with one policy and
 * one key, and exists only while its tenant owns the bucket or has a share in it (I241). An
 * assignment and a share each name the id for which they are made (I242).
 *
 * The state is in JSON records of kind ACCESS_TENANCY (docs/internals/formats.md), which change
 * only by compare-and-swap. Every operation can be repeated, and completes one that was
 * interrupted. Each can fail with:
 * ERR_INVALID       it was refused; see `reason` and `cause`.
 * ERR_PRECONDITION  something was changed concurrently; repeat it. */
#pragma once
#include "node/node.h"

#include <jansson.h>

enum {
    TENANCY_ID_BYTES_MAX = 48,
    TENANCY_SHARES_MAX = 64,
    TENANCY_PREFIX_BYTES_MAX = 512,
    TENANCY_RECORDS_MAX = 100000, /* in a listing */
};

/* One operation. */
struct tenancy {
    struct io *io;
    struct node *node;
    struct meta_client *meta;
    const char *reason; /* of a refusal: one word for programs, such as "BucketTaken" */
    char *cause;        /* the same for people */
};
void tenancy_deinit(struct tenancy *tenancy);

/* What a tenant asks for. The names and ids have been validated. */
struct tenancy_request {
    const char *tenant, *tenant_id;
    const char *resource; /* id of the declaration; a grant has this id too */
    uint64_t generation;  /* of the declaration; an earlier one never replaces a later one */
    const char *bucket;

    json_t *settings;     /* versioning, lifecycle and cors, as in a provisioning file */
    json_t *shares;       /* maps tenants to {"access", "tenant_id"}; without an id: void */
    uint64_t quota_bytes; /* of a bucket that is created; 0: none */

    const char *issuer; /* the controller that revokes the grant when its declaration is gone */
    const char *access; /* "read" or "write" */
    const char *prefix;
};

/* --- tenancy_bucket.c --- */

/* Create the bucket unless the tenant owns it already, and apply the settings and shares.
 * out_result  its entry in tenancy_list_buckets. */
enum err tenancy_declare(struct tenancy *tenancy, const struct tenancy_request *request,
                         json_t **out_result);
/* Make request->tenant with request->tenant_id the owner of an existing bucket, or nobody if both
 * are NULL. out_result as above. */
enum err tenancy_assign(struct tenancy *tenancy, const struct tenancy_request *request,
                        json_t **out_result);
/* Append all buckets to `list`, also those without a tenant. */
enum err tenancy_list_buckets(struct tenancy *tenancy, json_t *list);
/* Refuse unless the tenant of the grant may have its access to its bucket. */
enum err tenancy_authorize(struct tenancy *tenancy, const json_t *grant);

/* --- tenancy_grant.c --- */

/* Create or change a grant. It keeps its key. If the request is refused, the grant is revoked.
 * out_result  {"grant": its entry in tenancy_list_grants, "secret_key"}. */
enum err tenancy_grant(struct tenancy *tenancy, const struct tenancy_request *request,
                       json_t **out_result);
/* Revoke the grant request->resource, if it exists. */
enum err tenancy_revoke(struct tenancy *tenancy, const struct tenancy_request *request,
                        json_t **out_result);
/* Revoke the grants on `bucket` that tenancy_authorize refuses. */
enum err tenancy_sweep(struct tenancy *tenancy, const char *bucket);
/* Append all grants to `list`, without their secrets. */
enum err tenancy_list_grants(struct tenancy *tenancy, json_t *list);
