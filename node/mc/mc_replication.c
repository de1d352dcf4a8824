/* See mc_replication.h. The JSON is that of madmin-go's BucketTarget and ReplicationMRF. */
#include "mc_replication.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "gateway/replication_rules.h"
#include "s3/json_fields.h"

#define HEALTH_CHECK_OF_MC_NS INT64_C(60000000000)
#define HEALTH_CHECK_OF_TERRAFORM_NS INT64_C(30000000000)

/* --- annotations --- */

/* Fields that Shale normalizes or has no use for. A declarative client would see a change at every
 * run unless they read back as it gave them, so the target's annotation keeps them. */
static const struct {
    const char *name;
    const char *parameter; /* with which an update changes it */
} ANNOTATED[] = {
    {"endpoint", "creds"},
    {"region", "creds"},
    {"path", "path"},
    {"disableProxy", "proxy"},
    {"healthCheckDuration", "healthcheck"},
};

static bool is_given(const struct mc_call *call, const char *parameter)
{
    return strcmp(mc_parameter(call, parameter), "true") == 0;
}

static void apply_annotation(const struct replication_target *target, json_t *fields)
{
    json_auto_t *annotation = json_loads(target->annotation, 0, NULL);
    for (size_t i = 0; i < sizeof ANNOTATED / sizeof ANNOTATED[0]; i++) {
        json_t *value = json_object_get(annotation, ANNOTATED[i].name);
        if (value != NULL)
            (void)json_object_set(fields, ANNOTATED[i].name, value);
    }
}

/* `updated` is NULL for a new target. */
static char *make_annotation(struct mc_call *call, const json_t *body,
                             const struct replication_target *updated)
{
    json_auto_t *given =
        json_pack("{s:s, s:s, s:s, s:b, s:I}", "endpoint", mc_text(body, "endpoint"), "region",
                  mc_text(body, "region"), "path", mc_text(body, "path"), "disableProxy",
                  flag_of(body, "disableProxy"), "healthCheckDuration",
                  json_integer_value(json_object_get(body, "healthCheckDuration")));
    json_auto_t *fields = json_object();
    if (updated != NULL)
        apply_annotation(updated, fields);
    for (size_t i = 0; i < sizeof ANNOTATED / sizeof ANNOTATED[0]; i++) {
        const char *name = ANNOTATED[i].name;
        if (updated == NULL || is_given(call, ANNOTATED[i].parameter))
            (void)json_object_set(fields, name, json_object_get(given, name));
    }
    return json_dumps(fields, JSON_COMPACT);
}

/* --- the bucket's targets --- */

static const char *bucket_of(const struct mc_call *call)
{
    return mc_parameter(call, "bucket");
}

static char *status_request(struct mc_call *call)
{
    if (bucket_of(call)[0] == '\0')
        MC_REFUSE(call, "cannot show the replication: name a bucket");
    return mc_target("/replication", "bucket", bucket_of(call), NULL);
}

/* Authorizes the caller to see it. NULL: the call has failed. */
static struct replication_draft *load(struct mc_call *call)
{
    struct meta_client *meta = node_meta_client(call->admin->node);
    struct replication_draft *draft = NULL;
    struct bucket bucket;
    struct slice name = slice_of_text(bucket_of(call));
    AUTO_STRING request = status_request(call);
    if (!mc_permit(call, "GET", request, slice_of(NULL, 0)))
        return NULL;
    if (name.bytes > META_BUCKET_NAME_BYTES_MAX ||
        !mc_found(call, meta_bucket_find(call->io, meta, name, &bucket)) ||
        !mc_found(call, replication_draft_load(call->io, meta, bucket.id, &draft)))
        mc_fail(call, 404, "NoSuchBucket", "no such bucket");
    return draft;
}

/* NULL: the call has failed. */
static const struct replication_link *find_link(struct mc_call *call,
                                                const struct replication_draft *draft,
                                                const char *arn,
                                                struct replication_target *out_target)
{
    const struct replication_link *link = NULL;
    if (draft != NULL &&
        replication_arn_resolve(&draft->config, slice_of_text(arn), NULL, &link) == S3_OK &&
        replication_link_is_shown(link, out_target))
        return link;
    mc_fail(call, 404, "XMinioAdminRemoteTargetNotFoundError",
            "the bucket has no such target; see mc replicate ls");
    return NULL;
}

/* The element of the status that describes the target, or NULL. */
static const json_t *status_of(const json_t *status, const struct replication_target *target)
{
    const json_t *targets = json_object_get(status, "targets");
    for (size_t i = 0; i < json_array_size(targets); i++) {
        if (strcmp(mc_text(json_array_get(targets, i), "id"), target->id) == 0)
            return json_array_get(targets, i);
    }
    return NULL;
}

static json_t *describe_target(const struct mc_call *call, const struct replication_target *target,
                               const json_t *status)
{
    AUTO_STRING arn = replication_arn(target);
    bool is_online = status != NULL && json_is_null(json_object_get(status, "error")) &&
                     strcmp(mc_text(status, "state"), "unknown") != 0 && !target->is_paused;
    AUTO_VALUE(replication_credentials) keys = {0};
    bool has_keys =
        replication_credentials_open(node_meta_client(call->admin->node), target, &keys) == OK;
    json_t *fields = json_pack(
        "{s:s, s:s, s:{s:s*}, s:s, s:b, s:s, s:s, s:s, s:s, s:s, s:I, s:b, s:b}", "sourcebucket",
        bucket_of(call), "endpoint", target->address, "credentials", "accessKey",
        has_keys ? keys.access_key : NULL, "targetbucket", target->bucket, "secure", target->https,
        "path", "auto", "api", "s3v4", "arn", arn, "type", "replication", "region", target->region,
        "bandwidthlimit", (json_int_t)target->bytes_per_second, "disableProxy", true, "isOnline",
        is_online);
    apply_annotation(target, fields);
    return fields;
}

json_t *mc_list_remote_targets(struct mc_call *call)
{
    AUTO(replication_draft) draft = load(call);
    AUTO_STRING request = status_request(call);
    json_auto_t *status = mc_get(call, request);
    const char *type = mc_parameter(call, "type");
    if (call->status != 0)
        return NULL;
    json_t *list = json_array();
    for (uint32_t i = 0; i < draft->config.link_count; i++) {
        struct replication_target target;
        if ((type[0] == '\0' || strcmp(type, "replication") == 0) &&
            replication_link_is_shown(&draft->config.links[i], &target))
            (void)json_array_append_new(list,
                                        describe_target(call, &target, status_of(status, &target)));
    }
    return list;
}

/* --- adding and changing --- */

/* Clients ask for proxying and for a health check interval by default, so these are refused only if
 * they show that the user has chosen them, and the configuration was not written for a MinIO. */
static const char *find_unsupported(struct mc_call *call, const json_t *body)
{
    bool is_strict = !mc_has_minio_dialect(call);
    json_int_t interval = json_integer_value(json_object_get(body, "healthCheckDuration"));
    const char *path = mc_text(body, "path");
    if (strcmp(mc_text(body, "type"), "replication") != 0)
        return "a target for anything but replication";
    if (flag_of(body, "replicationSync"))
        return "--sync, because a write never waits for a target";
    if (is_strict && is_given(call, "proxy") && !flag_of(body, "disableProxy"))
        return "--proxy, because reads are never passed to a target";
    if (is_strict && interval != 0 && interval != HEALTH_CHECK_OF_MC_NS &&
        interval != HEALTH_CHECK_OF_TERRAFORM_NS)
        return "--healthcheck-seconds, because it chooses when to contact a target";
    if (path[0] != '\0' && strcmp(path, "auto") != 0 && strcmp(path, "on") != 0)
        return "--path off, because it names the bucket in the path";
    if (flag_of(body, "insecureTLS"))
        return "unverified TLS; give a CA to shale admin replication add";
    if (flag_of(body, "edge") || flag_of(body, "edgeSyncBeforeExpiry"))
        return "edge targets";
    if (mc_text(body, "storageclass")[0] != '\0')
        return "a storage class in a target; set it in the rule";
    if (mc_text(json_object_get(body, "credentials"), "sessionToken")[0] != '\0')
        return "temporary credentials for a target";
    return NULL;
}

/* mc adds the default port, which other commands omit. */
static char *url_of(bool https, const char *address, const char *bucket)
{
    const char *port = strrchr(address, ':');
    bool is_default = port != NULL && strcmp(port, https ? ":443" : ":80") == 0;
    return mem_format("%s://%.*s/%s", https ? "https" : "http",
                      (int)(is_default ? (size_t)(port - address) : strlen(address)), address,
                      bucket);
}

static char *requested_url(const json_t *body)
{
    return url_of(flag_of(body, "secure"), mc_text(body, "endpoint"),
                  mc_text(body, "targetbucket"));
}

static bool has_url(const struct replication_target *target, const char *url)
{
    AUTO_STRING own = url_of(target->https, target->address, target->bucket);
    return slice_equal_nocase(slice_of_text(own), slice_of_text(url));
}

static bool find_by_url(struct mc_call *call, const char *url,
                        struct replication_target *out_target)
{
    AUTO(replication_draft) draft = load(call);
    for (uint32_t i = 0; draft != NULL && i < draft->config.link_count; i++) {
        if (replication_link_is_shown(&draft->config.links[i], out_target) &&
            has_url(out_target, url)) {
            out_target->ca = out_target->credentials = slice_of(NULL, 0); /* of the draft */
            return true;
        }
    }
    return false;
}

/* NULL: there is no limit. */
static char *bandwidth_of(const json_t *body)
{
    json_int_t limit = json_integer_value(json_object_get(body, "bandwidthlimit"));
    return limit != 0 ? mem_format("%" JSON_INTEGER_FORMAT, limit) : NULL;
}

/* `updated` is NULL for a new target. */
static void post_settings(struct mc_call *call, const char *request, const json_t *body,
                          const struct replication_target *updated)
{
    const json_t *keys = json_object_get(body, "credentials");
    const char *region = mc_text(body, "region");
    AUTO_STRING annotation = make_annotation(call, body, updated);
    json_auto_t *fields = json_pack("{s:s}", "annotation", annotation);
    if (updated == NULL || is_given(call, "creds"))
        (void)json_object_update_new(fields, json_pack("{s:s, s:s, s:s*}", "access_key",
                                                       mc_text(keys, "accessKey"), "secret_key",
                                                       mc_text(keys, "secretKey"), "region",
                                                       region[0] != '\0' ? region : NULL));
    if (json_object_size(fields) == 0 && !is_given(call, "bandwidth"))
        return;
    char *text = json_dumps(fields, JSON_COMPACT);
    json_decref(mc_post(call, request, slice_of_text(text)));
    secret_free(text);
    if (call->status == 502) { /* mc would repeat the request for more than a minute */
        call->status = 400;
        call->code = "XMinioAdminReplicationRemoteConnectionError";
    }
}

static json_t *arn_response(const struct replication_target *target)
{
    AUTO_STRING arn = replication_arn(target);
    return json_string(arn);
}

static json_t *add_target(struct mc_call *call, const json_t *body)
{
    struct replication_target target;
    AUTO_STRING url = requested_url(body);
    AUTO_STRING known = find_by_url(call, url, &target) ? replication_target_url(&target) : NULL;
    AUTO_STRING bandwidth = bandwidth_of(body);
    AUTO_STRING request = mc_target("/replication/add", "bucket", bucket_of(call), "target",
                                    known != NULL ? known : url, "no_rule", "true",
                                    "bytes_per_second", bandwidth, NULL);
    post_settings(call, request, body, NULL);
    if (find_by_url(call, url, &target))
        return arn_response(&target);
    mc_fail(call, 409, "OperationAborted", "the target was removed at the same time; try again");
    return NULL;
}

static json_t *update_target(struct mc_call *call, const json_t *body)
{
    struct replication_target target;
    AUTO(replication_draft) draft = load(call);
    if (find_link(call, draft, mc_text(body, "arn"), &target) == NULL)
        return NULL;
    AUTO_STRING url = requested_url(body);
    if (!has_url(&target, url))
        MC_REFUSE(call, "cannot change the address of a target; add a rule for the new address, "
                        "and remove this one");
    AUTO_STRING bandwidth = bandwidth_of(body);
    const char *limit = bandwidth != NULL ? bandwidth : "none";
    AUTO_STRING request =
        mc_target("/replication/set", "bucket", bucket_of(call), "target", target.id,
                  "bytes_per_second", is_given(call, "bandwidth") ? limit : NULL, NULL);
    post_settings(call, request, body, &target);
    return arn_response(&target);
}

json_t *mc_set_remote_target(struct mc_call *call)
{
    json_auto_t *body = mc_unpack(call, "{*}"); /* mc also sends the fields that report a state */
    const char *unsupported = find_unsupported(call, body);
    if (unsupported != NULL)
        mc_fail(call, 501, "NotImplemented", "Shale does not support %s", unsupported);
    if (call->status != 0)
        return NULL;
    return is_given(call, "update") ? update_target(call, body) : add_target(call, body);
}

/* --- removing --- */

json_t *mc_remove_remote_target(struct mc_call *call)
{
    struct replication_target target;
    AUTO(replication_draft) draft = load(call);
    const struct replication_link *link =
        find_link(call, draft, mc_parameter(call, "arn"), &target);
    if (link == NULL)
        return NULL;
    /* mc asks for this after removing any one rule. */
    for (uint32_t i = 0; i < draft->config.rule_count; i++) {
        if (draft->config.rules[i].link_id == link->id)
            mc_fail(call, 400, "XMinioAdminRemoteRemoveDisallowed",
                    "the target is kept, because another rule uses it; see mc replicate ls");
    }
    AUTO_STRING request =
        mc_target("/replication/remove", "bucket", bucket_of(call), "target", target.id, NULL);
    mc_change(call, request);
    return NULL;
}

/* --- the backlog --- */

json_t *mc_list_replication_failures(struct mc_call *call)
{
    const char *node = mc_parameter(call, "node");
    if (node[0] != '\0' && strcmp(node, "all") != 0)
        MC_REFUSE(call, "cannot show the backlog of one host: it belongs to the whole cluster");
    AUTO(replication_draft) draft = load(call);
    AUTO_STRING request = status_request(call);
    json_auto_t *status = mc_get(call, request);
    if (call->status != 0)
        return NULL;
    json_t *list = json_array();
    for (uint32_t i = 0; i < draft->config.link_count; i++) {
        struct replication_target target;
        if (!replication_link_is_shown(&draft->config.links[i], &target))
            continue;
        const json_t *failures = json_object_get(status_of(status, &target), "failures");
        for (size_t j = 0; j < json_array_size(failures); j++) {
            const json_t *failure = json_array_get(failures, j);
            (void)json_array_append_new(list,
                                        json_pack("{s:s, s:s, s:s}", "bucket", bucket_of(call),
                                                  "object", mc_text(failure, "key"), "versionId",
                                                  mc_text(failure, "version_id")));
        }
    }
    return list;
}

json_t *mc_refuse_replication_diff(struct mc_call *call)
{
    mc_fail(call, 501, "NotImplemented",
            "Shale does not support mc replicate backlog --full; omit the flag, or use shale "
            "admin replication status");
    return NULL;
}
