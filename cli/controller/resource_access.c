/* The resource BucketAccess: a grant in Shale, and a Secret of the same name. See pass.h. */
#include "pass.h"

#include "base/mem.h"
#include "base/text.h"

/* As in the chart's definition. */
static const struct known_fields FIELDS[] = {
    {"", {"apiVersion", "kind", "metadata", "spec", "status"}},
    {"spec", {"className", "bucket", "access", "prefix"}},
    {0},
};

/* --- the Secret --- */

static char *secret_name(const json_t *resource)
{
    return mem_format("%s/%s", kube_text(resource, "metadata.namespace"),
                      kube_text(resource, "metadata.name"));
}

static json_t *secret_data(const struct pass *pass, const json_t *response)
{
    const char *const variables[][2] = {
        {"AWS_ACCESS_KEY_ID", kube_text(response, "grant.access_key")},
        {"AWS_SECRET_ACCESS_KEY", kube_text(response, "secret_key")},
        {"AWS_ENDPOINT_URL", pass->controller->options.endpoint},
        {"AWS_REGION", pass->region},
        {"AWS_DEFAULT_REGION", pass->region},
        {"BUCKET_NAME", kube_text(response, "grant.bucket")},
        {"BUCKET_PREFIX", kube_text(response, "grant.prefix")},
    };
    json_t *data = json_object();
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        AUTO_VALUE(bytes) base64 = {.max = SIZE_MAX};
        text_base64(&base64, slice_of_text(variables[i][1]));
        AUTO_STRING text = slice_to_text(bytes_slice(&base64));
        (void)json_object_set_new(data, variables[i][0], json_string(text)); /* only memory */
    }
    return data;
}

/* Kubernetes deletes the Secret with its owner. */
static void set_owner(json_t *secret, const json_t *resource)
{
    json_t *owners = json_pack("[{s:s, s:s, s:s, s:s, s:b}]", "apiVersion", RESOURCE_API_VERSION,
                               "kind", "BucketAccess", "name", kube_text(resource, "metadata.name"),
                               "uid", kube_text(resource, "metadata.uid"), "controller", true);
    (void)json_object_set_new(json_object_get(secret, "metadata"), "ownerReferences",
                              owners); /* only memory */
}

/* Whether a controller of this class wrote the Secret for an earlier resource of this name. A
 * restore from a backup keeps the label, and either drops the owner or leaves its former UID. */
static bool is_orphan(const json_t *secret, const char *class_name)
{
    const json_t *owners = kube_member(secret, "metadata.ownerReferences");
    for (size_t i = 0; i < json_array_size(owners); i++) {
        const json_t *owner = json_array_get(owners, i);
        if (strcmp(kube_text(owner, "apiVersion"), RESOURCE_API_VERSION) != 0 ||
            strcmp(kube_text(owner, "kind"), "BucketAccess") != 0 ||
            strcmp(kube_text(owner, "name"), kube_text(secret, "metadata.name")) != 0)
            return false;
    }
    return strcmp(kube_text(secret, "metadata.labels." CLASS_LABEL), class_name) == 0;
}

static bool owns(const json_t *resource, const json_t *secret)
{
    const json_t *owners = kube_member(secret, "metadata.ownerReferences");
    for (size_t i = 0; i < json_array_size(owners); i++) {
        const char *uid = kube_text(json_array_get(owners, i), "uid");
        if (strcmp(uid, kube_text(resource, "metadata.uid")) == 0)
            return true;
    }
    return false;
}

/* Keeps the labels and annotations of others. Returns whether the Secret has changed. */
static bool fill_secret(json_t *secret, const char *class_name, json_t *data)
{
    json_t *metadata = json_object_get(secret, "metadata");
    if (json_equal(json_object_get(secret, "data"), data) &&
        strcmp(kube_text(metadata, "labels." CLASS_LABEL), class_name) == 0)
        return false;
    json_auto_t *label = json_pack("{s:{s:s}}", "labels", CLASS_LABEL, class_name);
    /* These fail only without memory. */
    (void)json_object_update_recursive(metadata, label);
    (void)json_object_del(metadata, "managedFields"); /* omitted, they stay as they are */
    (void)json_object_set(secret, "data", data);
    return true;
}

/* ERR_EXISTS: the Secret is somebody else's. Otherwise as kube_call. Creation fails if the name is
 * taken, and an update if the Secret has changed since it was read. */
static enum err store_secret(struct io *io, struct pass *pass, const json_t *resource, json_t *data)
{
    struct kube_api *kube = &pass->controller->kube;
    AUTO_STRING collection =
        mem_format("/api/v1/namespaces/%s/secrets", kube_text(resource, "metadata.namespace"));
    AUTO_STRING target = mem_format("%s/%s", collection, kube_text(resource, "metadata.name"));
    json_auto_t *secret = NULL;
    json_auto_t *stored = NULL;
    enum err err = kube_call(io, kube, "GET", target, NULL, &secret);
    bool is_new = err == ERR_NOT_FOUND;
    TRY(is_new ? OK : err);
    if (is_new)
        secret = json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "v1", "kind", "Secret", "metadata",
                           "name", kube_text(resource, "metadata.name"));
    const char *class_name = pass->controller->options.class_name;
    bool was_owned = owns(resource, secret);
    if (!is_new && !was_owned && !is_orphan(secret, class_name))
        return ERR_EXISTS;
    if (!was_owned)
        set_owner(secret, resource);
    if (fill_secret(secret, class_name, data) || !was_owned)
        TRY(kube_call(io, kube, is_new ? "POST" : "PUT", is_new ? collection : target, secret,
                      &stored));
    AUTO_STRING name = secret_name(resource);
    (void)json_object_set(
        pass->secrets, name,
        kube_member(stored != NULL ? stored : secret, "metadata.resourceVersion"));
    return OK;
}

static enum err deliver(struct io *io, struct pass *pass, const json_t *resource,
                        const json_t *response, struct outcome *outcome)
{
    json_auto_t *data = secret_data(pass, response);
    enum err err = store_secret(io, pass, resource, data);
    if (err == OK)
        return OK;
    if (err == ERR_EXISTS)
        (void)outcome_set(outcome, "SecretConflict",
                          "cannot write the Secret %s: it exists and does not belong to this "
                          "resource; delete it, or give the resource another name",
                          kube_text(resource, "metadata.name"));
    else
        (void)outcome_set(outcome, "SecretNotWritten", "cannot write the Secret: %s",
                          pass->controller->kube.failure);
    outcome->is_polled = true;
    outcome->is_transient = err == ERR_BUSY || err == ERR_PRECONDITION;
    return err;
}

/* --- the grant --- */

static const json_t *bucket_of(const struct pass *pass, const json_t *resource)
{
    return json_object_get(pass->buckets, kube_text(resource, "spec.bucket"));
}

/* Whether the Bucket resource that Shale has accepted for the bucket still exists. */
static bool is_declared(const struct pass *pass, const json_t *resource)
{
    return json_object_get(pass->live, kube_text(bucket_of(pass, resource), "resource")) != NULL;
}

static json_t *inputs(const struct pass *pass, const json_t *resource)
{
    AUTO_STRING secret = secret_name(resource);
    return json_pack("[O?, b, O?, O?, s]", bucket_of(pass, resource), is_declared(pass, resource),
                     json_object_get(pass->grants, kube_text(resource, "metadata.uid")),
                     json_object_get(pass->secrets, secret), pass->region);
}

static enum err reconcile(struct io *io, struct pass *pass, json_t *resource,
                          struct outcome *outcome)
{
    const char *uid = kube_text(resource, "metadata.uid");
    if (resource_check_fields(resource, FIELDS, outcome) != OK) {
        TRY(pass_revoke(pass, uid, outcome));
        return ERR_INVALID;
    }
    if (!is_declared(pass, resource)) {
        TRY(pass_revoke(pass, uid, outcome));
        return outcome_set(outcome, "BucketNotReady",
                           "cannot grant access: no Bucket named %s is ready; create it, or see "
                           "its status",
                           kube_text(resource, "spec.bucket"));
    }
    TRY(pass_check_limit(pass, pass->grants, uid, resource, outcome));
    bool writes = strcmp(kube_text(resource, "spec.access"), "ReadWrite") == 0;
    json_auto_t *query =
        json_pack("{s:s, s:s, s:s, s:O*}", "issuer", pass->controller->issuer, "bucket",
                  kube_text(resource, "spec.bucket"), "access", writes ? "write" : "read", "prefix",
                  kube_member(resource, "spec.prefix"));
    json_auto_t *response = NULL;
    enum err err =
        pass_declare(io, pass, "/tenants/grant", resource, query, NULL, outcome, &response);
    /* Whatever was granted for an earlier spec must not outlast a refusal of this one. */
    if (err != OK && !outcome->is_transient)
        TRY(pass_revoke(pass, uid, outcome));
    TRY(err);
    (void)json_object_set(pass->grants, uid, json_object_get(response, "grant")); /* only memory */
    return deliver(io, pass, resource, response, outcome);
}

const struct resource_kind ACCESS_KIND = {
    .plural = "bucketaccesses", .inputs = inputs, .reconcile = reconcile};
