/* See pass.h. */
#include "pass.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "s3/uri.h"

#define RETRY_NS (2 * IO_NS_PER_S) /* after a transient failure of one resource */

enum {
    NAMESPACE_WORK_MAX = 20, /* resources per pass, so that one namespace cannot delay the others */
    BODY_BYTES_MAX = 100 << 10,
    SHALE_RESPONSE_BYTES_MAX = 128 << 20,
};

static_assert(COLLECTION_SECRETS + SERVED_NAMESPACES_MAX <= KUBE_COLLECTIONS_MAX);

static void add_secrets(struct controller *controller, const char *scope)
{
    assert(controller->collection_count < COLLECTION_SECRETS + SERVED_NAMESPACES_MAX);
    controller->collections[controller->collection_count++] = (struct kube_collection){
        .target = mem_format("/api/v1/%ssecrets?labelSelector=" CLASS_LABEL "%%3D%s&", scope,
                             controller->options.class_name),
        .metadata_only = true};
}

void controller_init(struct controller *controller)
{
    struct kube_collection *collections = controller->collections;
    collections[COLLECTION_NAMESPACES].target = mem_format("/api/v1/namespaces?");
    collections[COLLECTION_NAMESPACES].metadata_only = true;
    collections[COLLECTION_BUCKETS].target =
        mem_format("/apis/" RESOURCE_API_VERSION "/%s?", BUCKET_KIND.plural);
    collections[COLLECTION_ACCESSES].target =
        mem_format("/apis/" RESOURCE_API_VERSION "/%s?", ACCESS_KIND.plural);
    controller->outcomes = json_object();
    controller->collection_count = COLLECTION_SECRETS;
    json_t *served = controller->options.namespaces;
    if (served == NULL)
        add_secrets(controller, "");
    for (void *at = json_object_iter(served); at != NULL; at = json_object_iter_next(served, at)) {
        AUTO_STRING scope = mem_format("namespaces/%s/", json_object_iter_key(at));
        add_secrets(controller, scope);
    }
}

void controller_deinit(struct controller *controller)
{
    for (unsigned i = 0; i < controller->collection_count; i++)
        kube_collection_deinit(&controller->collections[i]);
    json_decref(controller->options.namespaces);
    mem_free(controller->issuer);
    json_decref(controller->outcomes);
}

static void pass_deinit(struct pass *pass)
{
    mem_free(pass->region);
    json_decref(pass->buckets);
    json_decref(pass->grants);
    json_decref(pass->namespaces);
    json_decref(pass->secrets);
    json_decref(pass->live);
    json_decref(pass->work);
    mem_free(pass->outage);
}

static void schedule(struct pass *pass, uint64_t due_ns)
{
    pass->next_ns = due_ns < pass->next_ns ? due_ns : pass->next_ns;
}

/* --- requests to Shale --- */

static enum err fail_for_now(struct outcome *outcome, const char *message)
{
    (void)outcome_set(outcome, "Unavailable", "%s", message);
    outcome->is_transient = true;
    return ERR_BUSY;
}

/* The rest of the pass does not wait for Shale again. */
static void set_outage(struct pass *pass, const struct outcome *outcome)
{
    if (pass->outage == NULL)
        pass->outage = mem_format("%s", outcome->message);
}

static enum err call_shale(struct pass *pass, const char *method, const char *target,
                           struct slice body, struct outcome *outcome, json_t **out_response)
{
    struct admin_run *shale = &pass->controller->shale;
    AUTO_VALUE(bytes) text = {.max = SHALE_RESPONSE_BYTES_MAX};
    struct http_result result = {0};
    shale->body = body;
    enum err err = pass->outage == NULL ? admin_call(shale, method, target, &text, &result) : OK;
    if (err != OK)
        pass->outage = mem_format("cannot reach Shale: %s",
                                  err == ERR_UNSUPPORTED ? "it accepts only HTTPS"
                                                         : http_client_failure(shale->client));
    if (pass->outage != NULL)
        return fail_for_now(outcome, pass->outage);
    json_auto_t *response =
        json_loadb(text.bytes > 0 ? (const char *)text.data : "", text.bytes, 0, NULL);
    const char *reason = kube_text(response, "reason");
    if (result.status == 200 && response != NULL) {
        *out_response = TAKE(response);
        return OK;
    }
    if (result.status == 400 || (reason[0] != '\0' && strcmp(reason, "Outdated") != 0))
        return outcome_set(outcome, result.status == 400 ? "InvalidSpec" : reason, "%s",
                           kube_text(response, "error"));
    struct slice error =
        response != NULL ? slice_of_text(kube_text(response, "error")) : bytes_slice(&text);
    AUTO_STRING cause =
        mem_format("Shale responded with status %u: %.*s", result.status, SLICE_PRINT(error));
    return fail_for_now(outcome, cause);
}

static char *target_of(const char *path, json_t *query)
{
    AUTO_VALUE(bytes) target = {.max = SIZE_MAX};
    bytes_append_text(&target, path);
    const char *name;
    json_t *value;
    json_object_foreach(query, name, value)
    {
        bytes_append_format(&target, "%c%s=", target.bytes == strlen(path) ? '?' : '&', name);
        if (json_is_integer(value))
            bytes_append_format(&target, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        else
            s3_uri_encode(&target, slice_of(json_string_value(value), json_string_length(value)),
                          false);
    }
    return slice_to_text(bytes_slice(&target));
}

static enum err find_namespace_uid(struct io *io, struct kube_api *kube, const char *name,
                                   char **out_uid)
{
    AUTO_STRING target = mem_format("/api/v1/namespaces/%s", name);
    json_auto_t *namespace = NULL;
    TRY(kube_call(io, kube, "GET", target, NULL, &namespace));
    *out_uid = mem_format("%s", kube_text(namespace, "metadata.uid"));
    return OK;
}

enum err pass_declare(struct io *io, struct pass *pass, const char *path, const json_t *resource,
                      json_t *query, const json_t *body, struct outcome *outcome,
                      json_t **out_response)
{
    struct kube_api *kube = &pass->controller->kube;
    const char *namespace = kube_text(resource, "metadata.namespace");
    AUTO_STRING text = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    if (slice_of_text(text).bytes > BODY_BYTES_MAX)
        return outcome_set(outcome, "InvalidSpec", "the spec exceeds %d bytes", BODY_BYTES_MAX);
    if (pass->outage != NULL)
        return fail_for_now(outcome, pass->outage);
    /* Never cached: a resource must not act with the UID of an earlier namespace of its name. */
    AUTO_STRING namespace_uid = NULL;
    if (find_namespace_uid(io, kube, namespace, &namespace_uid) != OK)
        return fail_for_now(outcome, kube->failure);
    json_auto_t *parameters =
        json_pack("{s:s, s:s, s:s, s:I}", "tenant", namespace, "tenant_id", namespace_uid, "id",
                  kube_text(resource, "metadata.uid"), "generation", resource_generation(resource));
    (void)json_object_update(parameters, query); /* only memory can fail */
    AUTO_STRING target = target_of(path, parameters);
    return call_shale(pass, "POST", target, slice_of_text(text), outcome, out_response);
}

enum err pass_revoke(struct pass *pass, const char *uid, struct outcome *outcome)
{
    const json_t *grant = json_object_get(pass->grants, uid);
    if (grant == NULL)
        return OK;
    AUTO_STRING target = mem_format("/tenants/revoke?id=%s", uid);
    json_auto_t *response = NULL;
    TRY(call_shale(pass, "POST", target, slice_of(NULL, 0), outcome, &response));
    log_info("controller: key revoked namespace=%s bucket=%s access_key=%s",
             kube_text(grant, "tenant"), kube_text(grant, "bucket"),
             kube_text(grant, "access_key"));
    (void)json_object_del(pass->grants, uid); /* it is there */
    return OK;
}

enum err pass_check_limit(const struct pass *pass, json_t *entries, const char *name,
                          const json_t *resource, struct outcome *outcome)
{
    if (json_object_get(entries, name) != NULL)
        return OK;
    uint32_t count = 0;
    for (void *at = json_object_iter(entries); at != NULL; at = json_object_iter_next(entries, at))
        count += strcmp(kube_text(json_object_iter_value(at), "tenant"),
                        kube_text(resource, "metadata.namespace")) == 0;
    if (count < pass->controller->options.namespace_limit)
        return OK;
    (void)outcome_set(outcome, "LimitExceeded",
                      "a namespace can have at most %u buckets, including those of deleted "
                      "resources, and as many keys",
                      pass->controller->options.namespace_limit);
    outcome->is_polled = true;
    return ERR_LIMIT;
}

/* --- one resource --- */

static json_int_t hash_inputs(const struct pass *pass, const struct resource_kind *kind,
                              const json_t *resource)
{
    json_auto_t *inputs =
        json_pack("[I, o]", resource_generation(resource), kind->inputs(pass, resource));
    AUTO_STRING text = json_dumps(inputs, JSON_COMPACT | JSON_SORT_KEYS);
    return (json_int_t)(hash64_of(slice_of_text(text)) >> 1);
}

/* False: the last outcome of the resource does not hold any more. */
static bool recall(struct io *io, struct pass *pass, const struct resource_kind *kind,
                   const json_t *resource, struct outcome *outcome)
{
    json_t *last = json_object_get(pass->controller->outcomes, kube_text(resource, "metadata.uid"));
    json_int_t hash = 0, due_ns = 0;
    const char *reason = NULL, *message = NULL;
    int is_transient = false;
    if (json_unpack(last, "[I, I, s, s, b]", &hash, &due_ns, &reason, &message, &is_transient) !=
            0 ||
        hash != hash_inputs(pass, kind, resource) || (uint64_t)due_ns <= io_now_ns(io))
        return false;
    (void)outcome_set(outcome, reason, "%s", message);
    outcome->is_transient = is_transient != 0;
    if (outcome->is_transient)
        schedule(pass, (uint64_t)due_ns);
    return true;
}

static void remember(struct io *io, struct pass *pass, const struct resource_kind *kind,
                     const json_t *resource, const struct outcome *outcome)
{
    uint64_t due_ns = INT64_MAX;
    if (outcome->is_transient) {
        due_ns = io_now_ns(io) + RETRY_NS;
        schedule(pass, due_ns);
    } else if (outcome->is_polled) {
        due_ns = io_now_ns(io) + pass->controller->options.resync_s * IO_NS_PER_S / 2;
    }
    (void)json_object_set_new(pass->controller->outcomes, kube_text(resource, "metadata.uid"),
                              json_pack("[I, I, s, s, b]", hash_inputs(pass, kind, resource),
                                        (json_int_t)due_ns, outcome->reason, outcome->message,
                                        outcome->is_transient)); /* only memory can fail */
}

/* False: the namespace has had its share of this pass. */
static bool take_turn(struct io *io, struct pass *pass, const json_t *resource)
{
    const char *namespace = kube_text(resource, "metadata.namespace");
    json_int_t count = json_integer_value(json_object_get(pass->work, namespace));
    (void)json_object_set_new(pass->work, namespace, json_integer(count + 1)); /* only memory */
    if (count >= NAMESPACE_WORK_MAX)
        schedule(pass, io_now_ns(io));
    return count < NAMESPACE_WORK_MAX;
}

static void log_retry(const struct resource_kind *kind, const json_t *resource, const char *cause)
{
    log_warn("controller: will retry resource=%s/%s/%s cause=\"%s\"", kind->plural,
             kube_text(resource, "metadata.namespace"), kube_text(resource, "metadata.name"),
             cause);
}

static void visit(struct io *io, struct pass *pass, const struct resource_kind *kind,
                  json_t *resource)
{
    struct controller *controller = pass->controller;
    AUTO_VALUE(outcome) outcome = {0};
    if (strcmp(kube_text(resource, "spec.className"), controller->options.class_name) != 0 ||
        kube_member(resource, "metadata.deletionTimestamp") != NULL)
        return;
    const json_t *served = controller->options.namespaces;
    bool is_served = served == NULL ||
                     json_object_get(served, kube_text(resource, "metadata.namespace")) != NULL;
    if (is_served) /* the keys of the others are revoked, since nothing would update them */
        (void)json_object_set_new(pass->live, kube_text(resource, "metadata.uid"), json_true());
    if (kind->observe != NULL && kind->observe(io, pass, resource) != OK) {
        log_retry(kind, resource, controller->kube.failure);
        schedule(pass, io_now_ns(io) + RETRY_NS);
        return;
    }
    if (!is_served) {
        (void)outcome_set(&outcome, "NamespaceNotServed",
                          "the controller is confined to other namespaces; an administrator can "
                          "add this one to controller.namespaces");
    } else if (pass->outage != NULL) {
        (void)fail_for_now(&outcome, pass->outage);
    } else if (!recall(io, pass, kind, resource, &outcome)) {
        if (!take_turn(io, pass, resource))
            return;
        if (kind->reconcile(io, pass, resource, &outcome) == OK)
            (void)outcome_set(&outcome, REASON_READY, "the spec is in effect");
        else if (outcome.is_transient)
            log_retry(kind, resource, outcome.message);
        remember(io, pass, kind, resource, &outcome);
    }
    enum err err = resource_write_status(io, &controller->kube, kind, resource, &outcome);
    /* A resource that has changed or is gone causes another pass anyway. */
    if (err == OK || err == ERR_PRECONDITION || err == ERR_NOT_FOUND)
        return;
    log_warn("controller: cannot write a status cause=\"%s\"", controller->kube.failure);
    schedule(pass, io_now_ns(io) + RETRY_NS);
}

/* --- all resources --- */

static void visit_namespace(struct io *io, void *context, json_t *namespace)
{
    (void)io;
    const struct pass *pass = context;
    (void)json_object_set(pass->namespaces, kube_text(namespace, "metadata.name"),
                          kube_member(namespace, "metadata.uid")); /* only memory can fail */
}

static void visit_secret(struct io *io, void *context, json_t *secret)
{
    (void)io;
    const struct pass *pass = context;
    AUTO_STRING name = mem_format("%s/%s", kube_text(secret, "metadata.namespace"),
                                  kube_text(secret, "metadata.name"));
    (void)json_object_set(pass->secrets, name, kube_member(secret, "metadata.resourceVersion"));
}

static void visit_bucket(struct io *io, void *pass, json_t *resource)
{
    visit(io, pass, &BUCKET_KIND, resource);
}

static void visit_access(struct io *io, void *pass, json_t *resource)
{
    visit(io, pass, &ACCESS_KIND, resource);
}

/* On failure the pass has an outage, and only reports that in the status of new resources. */
static void read_shale(struct pass *pass)
{
    AUTO_VALUE(outcome) outcome = {0};
    json_auto_t *listing = NULL;
    if (call_shale(pass, "GET", "/tenants", slice_of(NULL, 0), &outcome, &listing) != OK)
        set_outage(pass, &outcome);
    pass->region = mem_format("%s", kube_text(listing, "region"));
    size_t i;
    json_t *entry;
    json_array_foreach(json_object_get(listing, "buckets"), i, entry)
    {
        (void)json_object_set(pass->buckets, kube_text(entry, "bucket"), entry); /* only memory */
    }
    json_array_foreach(json_object_get(listing, "grants"), i, entry)
    {
        if (strcmp(kube_text(entry, "issuer"), pass->controller->issuer) == 0)
            (void)json_object_set(pass->grants, kube_text(entry, "id"), entry); /* likewise */
    }
}

/* Forget the resources that are gone, and revoke their grants. */
static void collect(struct io *io, struct pass *pass)
{
    const char *uid;
    json_t *value;
    void *next;
    json_object_foreach_safe(pass->controller->outcomes, next, uid, value)
    {
        if (json_object_get(pass->live, uid) == NULL)
            (void)json_object_del(pass->controller->outcomes, uid); /* it is there */
    }
    json_object_foreach_safe(pass->grants, next, uid, value)
    {
        AUTO_VALUE(outcome) outcome = {0};
        if (json_object_get(pass->live, uid) != NULL || pass_revoke(pass, uid, &outcome) == OK ||
            pass->outage != NULL)
            continue;
        log_warn("controller: will retry a revocation grant=%s cause=\"%s\"", uid, outcome.message);
        schedule(pass, io_now_ns(io) + RETRY_NS);
    }
}

/* A Role is deleted with its namespace, which must not stop the work for the others. */
static enum err list_secrets(struct io *io, struct pass *pass, struct kube_collection *secrets)
{
    struct controller *controller = pass->controller;
    enum err err = kube_list(io, &controller->kube, secrets, visit_secret, pass);
    bool is_refused = err == ERR_INVALID && controller->options.namespaces != NULL;
    if (is_refused && !secrets->is_refused)
        log_warn("controller: cannot read the Secrets of a namespace; create it and its Role "
                 "cause=\"%s\"",
                 controller->kube.failure);
    secrets->is_refused = is_refused;
    return is_refused ? OK : err;
}

/* Errors as kube_call. */
static enum err run_pass(struct io *io, struct pass *pass)
{
    struct controller *controller = pass->controller;
    TRY(kube_api_load_token(&controller->kube));
    if (controller->issuer == NULL) {
        AUTO_STRING cluster_id = NULL; /* by convention */
        TRY(find_namespace_uid(io, &controller->kube, "kube-system", &cluster_id));
        controller->issuer = mem_format("%s-%s", cluster_id, controller->options.class_name);
    }
    read_shale(pass);
    struct kube_collection *collections = controller->collections;
    TRY(kube_list(io, &controller->kube, &collections[COLLECTION_NAMESPACES], visit_namespace,
                  pass));
    for (unsigned i = COLLECTION_SECRETS; i < controller->collection_count; i++)
        TRY(list_secrets(io, pass, &collections[i]));
    TRY(kube_list(io, &controller->kube, &collections[COLLECTION_BUCKETS], visit_bucket, pass));
    TRY(kube_list(io, &controller->kube, &collections[COLLECTION_ACCESSES], visit_access, pass));
    collect(io, pass);
    return OK;
}

enum err controller_run_pass(struct io *io, struct controller *controller, uint64_t *out_next_ns)
{
    AUTO_VALUE(pass)
    pass = {
        .controller = controller,
        .buckets = json_object(),
        .grants = json_object(),
        .namespaces = json_object(),
        .secrets = json_object(),
        .live = json_object(),
        .work = json_object(),
        .next_ns = io_now_ns(io) + controller->options.resync_s * IO_NS_PER_S,
    };
    enum err err = run_pass(io, &pass);
    if (err != OK)
        log_error("controller: cannot read from Kubernetes%s cause=\"%s\"",
                  err == ERR_NOT_FOUND ? "; apply the chart's CustomResourceDefinitions" : "",
                  controller->kube.failure);
    if (pass.outage != NULL)
        log_warn("controller: Shale is unavailable address=%s cause=\"%s\"",
                 controller->shale.address, pass.outage);
    TRY(pass.outage != NULL ? ERR_BUSY : err);
    *out_next_ns = pass.next_ns;
    return OK;
}
