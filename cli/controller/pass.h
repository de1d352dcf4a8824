/* The Kubernetes controller: it makes Shale agree with the Bucket and BucketAccess resources.
 *
 * A pass reads the grants and buckets of Shale, then lists the resources and reconciles each, and
 * finally revokes the grants whose resource it has not seen. Because of that order, and because a
 * UID is never reused, such a resource has been deleted. No finalizer is needed, and nothing
 * depends on seeing an event. Shale decides who may have what (node/tenancy/tenancy.h), so any
 * number of controllers can run, and each can be killed at any time. */
#pragma once
#include "admin_connect.h"
#include "kube_api.h"

#define RESOURCE_API_VERSION "shale.internal/v1alpha1"
#define CLASS_LABEL "shale/class" /* of the Secrets */

enum { SERVED_NAMESPACES_MAX = 100 }; /* each needs a connection for its watch */

/* The last is followed by those of further namespaces. */
enum collection {
    COLLECTION_NAMESPACES,
    COLLECTION_BUCKETS,
    COLLECTION_ACCESSES,
    COLLECTION_SECRETS
};

struct controller_options {
    const char *class_name; /* resources of other classes are ignored */
    const char *endpoint;   /* of S3, for the Secrets */
    uint64_t quota_bytes;   /* of new buckets; 0: none */
    json_t *namespaces;     /* owned; an object whose keys are those to serve. NULL: all */
    uint32_t namespace_limit;
    uint32_t resync_s;
};

struct controller {
    struct controller_options options;
    struct kube_api kube;
    struct admin_run shale;
    struct kube_collection collections[COLLECTION_SECRETS + SERVED_NAMESPACES_MAX];
    unsigned collection_count;
    char *issuer; /* tells the grants of this cluster and class from others; NULL: not yet known */
    /* The last outcome of each resource by its UID, so that an idle pass changes nothing. */
    json_t *outcomes;
};
/* Complete a controller whose options and clients are set. */
void controller_init(struct controller *controller);
/* Releases what controller_init and the passes have set. */
void controller_deinit(struct controller *controller);

/* Run one pass, and log why it fails.
 * out_next_ns  when the next one is due, unless something changes before. */
enum err controller_run_pass(struct io *io, struct controller *controller, uint64_t *out_next_ns);

/* --- for the kinds of resources --- */

/* All members that are JSON are objects. */
struct pass {
    struct controller *controller;
    char *region;
    json_t *buckets;    /* of GET /tenants, by name */
    json_t *grants;     /* likewise, of this issuer and by UID */
    json_t *namespaces; /* the UID by name */
    json_t *secrets;    /* the resourceVersion by "NAMESPACE/NAME" */
    json_t *live;       /* has the UIDs of the resources that were listed so far */
    json_t *work;       /* how many resources of each namespace were reconciled */
    char *outage;       /* why Shale cannot be reached, or NULL */
    uint64_t next_ns;
};

/* The Ready condition of a resource. */
struct outcome {
    char *reason, *message;
    bool is_transient; /* the attempt failed, and says nothing about what is in effect */
    bool is_polled;    /* the cause can go away without a change that a pass notices */
};
#define REASON_READY "Provisioned"
void outcome_deinit(struct outcome *outcome);
/* Set the reason and the message, and return ERR_INVALID. */
enum err outcome_set(struct outcome *outcome, const char *reason, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

struct resource_kind {
    const char *plural;
    /* Optional. Adds to the status of `resource` what must be recorded when a generation is first
     * seen, whatever its outcome. Errors as kube_call. */
    enum err (*observe)(struct io *io, struct pass *pass, json_t *resource);
    /* All that the outcome depends on, besides the resource. */
    json_t *(*inputs)(const struct pass *pass, const json_t *resource);
    /* Updates the pass with what it changes. Sets `outcome` if and only if it fails. */
    enum err (*reconcile)(struct io *io, struct pass *pass, json_t *resource,
                          struct outcome *outcome);
};
extern const struct resource_kind BUCKET_KIND, ACCESS_KIND;

/* Each of these sets `outcome` if it fails. */

/* POST a declaration to Shale. `query` has the parameters that do not follow from the metadata of
 * the resource. */
enum err pass_declare(struct io *io, struct pass *pass, const char *path, const json_t *resource,
                      json_t *query, const json_t *body, struct outcome *outcome,
                      json_t **out_response);
/* Revoke the grant of a resource, if the pass knows of one. */
enum err pass_revoke(struct pass *pass, const char *uid, struct outcome *outcome);
/* Fail if `name` would be one entry too many for the resource's namespace among `entries`. */
enum err pass_check_limit(const struct pass *pass, json_t *entries, const char *name,
                          const json_t *resource, struct outcome *outcome);

/* --- resource_fields.c --- */

enum { KNOWN_FIELDS_MAX = 6 };

/* The members that the object at `path`, or each item of the list there, can have. */
struct known_fields {
    const char *path;
    const char *names[KNOWN_FIELDS_MAX];
};
/* Fail, and set `outcome`, if a member is unknown or null. `table` ends with a zero row. Objects
 * without a row are not examined. */
enum err resource_check_fields(json_t *resource, const struct known_fields *table,
                               struct outcome *outcome);

/* --- resource_shares.c --- */

/* Bring status.sharedWith of a Bucket up to date in memory. The other two functions need this.
 * Errors as kube_call. */
enum err shares_bind(struct io *io, struct pass *pass, json_t *resource);
/* The `shares` of POST /tenants/bucket. */
json_t *shares_declaration(const json_t *resource);
/* The name in a share that applies to no existing namespace, or NULL. */
const char *shares_find_void(const struct pass *pass, const json_t *resource);

/* --- resource_status.c --- */

/* Store the outcome in the status, unless it is there already. Errors as kube_call. */
enum err resource_write_status(struct io *io, struct kube_api *kube,
                               const struct resource_kind *kind, const json_t *resource,
                               const struct outcome *outcome);
/* The metadata.generation of a resource. */
json_int_t resource_generation(const json_t *resource);
