/* replication_add of gateway/replication_setup.h. */
#include "gateway/replication_setup.h"

#include "base/mem.h"
#include "gateway/replication_identity.h"
#include "meta/class_names.h"
#include "meta/lost_found_bucket.h"
#include "ownership.h"
#include "s3/name.h"
#include "s3_probe.h"
#include "target_session.h"

#include <inttypes.h>

#define VERSIONING_DOCUMENT                                                                        \
    "<VersioningConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"                  \
    "<Status>Enabled</Status></VersioningConfiguration>"

struct addition {
    struct gateway *gateway;
    const struct link_request *request;
    struct link_outcome *outcome;
    struct bytes *error;
    struct bucket bucket;
    struct replication_draft *draft; /* as it was first read; the target can borrow from it */
    bool has_versioning, encrypts;
    const char *ownership; /* NULL: the bucket has no ACLs */
    struct target_session session;
};

static void addition_deinit(struct addition *addition)
{
    target_session_deinit(&addition->session);
    replication_draft_free(addition->draft);
}

/* --- the request and the source --- */

static enum err check_request(struct addition *addition)
{
    const struct link_request *request = addition->request;
    if (request->prefix.bytes > 0 && s3_key_prefix_check(request->prefix) != S3_OK)
        return replication_refuse(addition->error, ERR_INVALID,
                                  "the prefix must be at most 1024 bytes of UTF-8");
    if (request->storage_class.bytes > 0 && !class_name_is_valid(request->storage_class))
        return replication_refuse(
            addition->error, ERR_INVALID,
            "the storage class must be a name in capitals, such as STANDARD_IA");
    if (request->id != NULL && strlen(request->id) > REPLICATION_ID_BYTES_MAX)
        return replication_refuse(addition->error, ERR_INVALID, "the id is too long");
    AUTO_VALUE(replication_credentials) credentials = {0};
    TRY(replication_target_set_url(&addition->session.target, request->url, addition->error));
    return replication_credentials_set(&credentials, request->settings.access_key,
                                       request->settings.secret_key, addition->error);
}

/* The value is empty if it is not set. */
static enum err read_setting(struct io *io, const struct addition *addition,
                             enum bucket_config_kind kind, struct bytes *value)
{
    bytes_clear(value);
    enum err err = meta_bucket_config_find(io, addition->gateway->options.meta, addition->bucket.id,
                                           kind, value);
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err read_source(struct io *io, struct addition *addition)
{
    const struct gateway_options *options = &addition->gateway->options;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct sse_bucket_rule rule = {.mode = SSE_NONE};
    TRY(meta_bucket_find(io, options->meta, addition->request->bucket, &addition->bucket));
    if (bucket_is_lost_found(&addition->bucket))
        return replication_refuse(
            addition->error, ERR_INVALID,
            "lost-and-found cannot be replicated; copy its objects to another bucket");
    TRY(read_setting(io, addition, BUCKET_CONFIG_VERSIONING, &value));
    addition->has_versioning = value.bytes == 1 && value.data[0] == VERSIONING_ENABLED;
    TRY(read_setting(io, addition, BUCKET_CONFIG_OBJECT_LOCK, &value));
    addition->outcome->has_object_lock = value.bytes > 0;
    TRY(read_setting(io, addition, BUCKET_CONFIG_OWNERSHIP, &value));
    if (value.bytes == 1 && value.data[0] != OWNERSHIP_ENFORCED)
        addition->ownership = ownership_name(
            value.data[0] == OWNERSHIP_PREFERRED ? OWNERSHIP_PREFERRED : OWNERSHIP_WRITER);
    TRY(read_setting(io, addition, BUCKET_CONFIG_ENCRYPTION, &value));
    if (value.bytes > 0)
        TRY(sse_bucket_rule_decode(bytes_slice(&value), &rule));
    addition->encrypts = rule.mode != SSE_NONE || options->s3.encrypts_by_default;
    return replication_draft_load(io, options->meta, addition->bucket.id, &addition->draft);
}

/* --- the configuration --- */

static bool has_rule_id(const struct replication_config *config, struct slice id)
{
    for (uint32_t i = 0; i < config->rule_count; i++) {
        struct replication_details details;
        if (replication_details_decode(config->rules[i].details, &details) == OK &&
            slice_equal(details.id, id))
            return true;
    }
    return false;
}

/* A rule that is replaced keeps its id and priority. */
static enum err put_rule(struct replication_draft *draft, uint64_t link_id,
                         const struct link_request *request)
{
    struct replication_config *config = &draft->config;
    struct replication_rule rule = {.link_id = link_id,
                                    .is_enabled = true,
                                    .prefix = request->prefix,
                                    .has_existing = true,
                                    .has_markers = true,
                                    .has_deletions = request->has_deletions};
    struct replication_details details = {.priority = 1, .storage_class = request->storage_class};
    for (uint32_t i = 0; i < config->rule_count; i++) {
        const struct replication_rule *old = &config->rules[i];
        struct replication_details former;
        if (replication_link_find(config, old->link_id)->is_site)
            continue;
        TRY(replication_details_decode(old->details, &former));
        if (old->link_id != link_id || old->tags.bytes > 0 ||
            !slice_equal(old->prefix, rule.prefix)) {
            details.priority =
                former.priority >= details.priority ? former.priority + 1 : details.priority;
            continue;
        }
        if (old->is_enabled && old->has_existing && old->has_markers &&
            old->has_deletions == rule.has_deletions &&
            slice_equal(former.storage_class, details.storage_class))
            return OK;
        former.storage_class = details.storage_class;
        rule.skips_replicas = old->skips_replicas; /* the command has no flag for it */
        replication_draft_remove_rule(draft, i);
        return replication_draft_add_rule(draft, rule, &former);
    }
    for (uint32_t number = details.priority;; number++) {
        AUTO_STRING id = mem_format("rule-%" PRIu32, number);
        details.id = slice_of_text(id);
        if (!has_rule_id(config, details.id))
            return replication_draft_add_rule(draft, rule, &details);
    }
}

static enum err edit(struct io *io, struct replication_draft *draft, void *context)
{
    struct addition *addition = context;
    struct replication_target target = addition->session.target;
    struct replication_target stored;
    struct replication_link *link = replication_draft_find(draft, addition->request->url, &stored);
    addition->outcome->has_added_link = link == NULL;
    if (link != NULL && link->is_site)
        return replication_refuse(
            addition->error, ERR_LOCKED,
            "the bucket reaches this target through the link between the sites");
    if (link == NULL && target.id[0] != '\0' &&
        replication_draft_find(draft, target.id, &stored) != NULL)
        return replication_refuse(addition->error, ERR_INVALID, "another target has this id");
    if (link != NULL)
        memcpy(target.id, stored.id, sizeof target.id);
    target.ends_with_rules = link != NULL ? stored.ends_with_rules : target.annotation[0] != '\0';
    TRY(link == NULL ? replication_draft_add_link(io, draft, &target, &link)
                     : replication_draft_set_target(draft, link, &target));
    addition->outcome->link_id = link->id;
    return addition->request->has_no_rule ? OK : put_rule(draft, link->id, addition->request);
}

/* Before anything is changed, so that a full configuration leaves no bucket behind. */
static enum err try_edit(struct io *io, struct addition *addition)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    addition->draft->config.site = replication_site(addition->gateway);
    TRY(edit(io, addition->draft, addition));
    TRY(replication_draft_encode(addition->draft, &value));
    bool is_dry_run = addition->request->is_dry_run;
    addition->outcome->has_added_link &= is_dry_run;
    addition->outcome->has_changed =
        is_dry_run && !slice_equal(bytes_slice(&value), bytes_slice(&addition->draft->stored));
    return OK;
}

/* --- the target --- */

/* Why it is unusable, or NULL. */
static const char *find_obstacle(const struct addition *addition)
{
    const struct heartbeat *heartbeat = &addition->session.heartbeat;
    if (heartbeat->peer.id == replication_peer_id(addition->gateway, addition->request->bucket))
        return "the target is this bucket itself; name another bucket or cluster";
    if (heartbeat->is_read_only)
        return "the target bucket is read-only, because its site is a standby or is switching; "
               "name the bucket at the primary site";
    if (!heartbeat->may_write || !heartbeat->may_delete)
        return "the key needs both s3:ReplicateObject and s3:ReplicateDelete for the bucket; allow "
               "them at the target";
    if (!heartbeat->has_versioning && !heartbeat->may_enable_versioning)
        return "the target bucket is missing or has no versioning, and the key lacks "
               "s3:PutBucketVersioning; create the bucket with versioning, or allow that";
    if (heartbeat->peer.incarnation != 0 && addition->outcome->has_object_lock &&
        !heartbeat->has_object_lock)
        return "this bucket has object lock and the target bucket has not; enable it there, or "
               "name a new bucket";
    if (!heartbeat->has_class)
        return "the target has no such storage class; add it there with `shale admin classes set`";
    if (addition->encrypts && !addition->session.target.https)
        return "this bucket encrypts its objects, whose data keys are sent only over HTTPS; use an "
               "https:// URL";
    return NULL;
}

static enum err check_target(struct io *io, struct addition *addition)
{
    const struct link_request *request = addition->request;
    struct target_session *session = &addition->session;
    if (replication_draft_find(addition->draft, request->url, &session->target) == NULL &&
        request->id != NULL)
        memcpy(session->target.id, request->id, strlen(request->id) + 1);
    TRY(target_session_configure(io, session, addition->gateway, &request->settings,
                                 addition->error));
    TRY(target_session_probe(io, session, addition->gateway, request->storage_class,
                             addition->error));
    struct explanation error;
    if (session->target.kind == REPLICATION_TO_S3 && addition->outcome->has_object_lock &&
        s3_probe_object_lock(io, &session->remote, &session->target,
                             &session->heartbeat.has_object_lock, &error) != OK)
        return replication_refuse(addition->error, ERR_IO, "%s", error.text);
    addition->outcome->may_unlock = session->heartbeat.may_unlock;
    const char *obstacle = find_obstacle(addition);
    return obstacle == NULL ? OK : replication_refuse(addition->error, ERR_IO, "%s", obstacle);
}

/* It gets what the versions of the source need: object lock and ACLs. */
static enum err create_bucket(struct io *io, struct addition *addition)
{
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    if (addition->outcome->has_object_lock)
        bytes_append_text(&headers, "x-amz-bucket-object-lock-enabled: true\r\n");
    const struct replication_target *target = &addition->session.target;
    AUTO_STRING location = NULL;
    if (target->kind == REPLICATION_TO_S3 && strcmp(target->region, "us-east-1") != 0)
        location = mem_format("<CreateBucketConfiguration><LocationConstraint>%s"
                              "</LocationConstraint></CreateBucketConfiguration>",
                              target->region);
    if (target->kind == REPLICATION_TO_SHALE && addition->ownership != NULL)
        bytes_append_format(&headers, "x-amz-object-ownership: %s\r\n", addition->ownership);
    return target_session_call(
        io, &addition->session, "create the target bucket, which needs s3:CreateBucket",
        (struct remote_request){
            .method = "PUT", .headers = bytes_slice(&headers), .body = slice_of_text(location)},
        addition->error);
}

static enum err prepare_buckets(struct io *io, struct addition *addition)
{
    const struct heartbeat *heartbeat = &addition->session.heartbeat;
    struct link_outcome *outcome = addition->outcome;
    bool acts = !addition->request->is_dry_run;
    if (heartbeat->peer.incarnation == 0) {
        TRY(acts ? create_bucket(io, addition) : OK);
        outcome->has_created_bucket = true;
    }
    if (!heartbeat->has_versioning) {
        struct remote_request request = {.method = "PUT",
                                         .query = "versioning=",
                                         .body = SLICE_LITERAL(VERSIONING_DOCUMENT),
                                         .with_md5 = true};
        TRY(acts ? target_session_call(io, &addition->session, "enable versioning at the target",
                                       request, addition->error)
                 : OK);
        outcome->has_enabled_target_versioning = true;
    }
    if (!addition->has_versioning) {
        uint8_t enabled = VERSIONING_ENABLED;
        TRY(acts ? meta_bucket_config_put(io, addition->gateway->options.meta, addition->bucket.id,
                                          BUCKET_CONFIG_VERSIONING, slice_of(&enabled, 1))
                 : OK);
        outcome->has_enabled_versioning = true;
    }
    return OK;
}

static enum err add(struct io *io, struct addition *addition)
{
    struct link_outcome *outcome = addition->outcome;
    TRY(check_request(addition));
    TRY(read_source(io, addition));
    TRY(check_target(io, addition));
    TRY(try_edit(io, addition));
    TRY(prepare_buckets(io, addition));
    if (addition->request->is_dry_run)
        return OK;
    enum err err = replication_change(io, addition->gateway, addition->bucket.id, edit, addition,
                                      &outcome->has_changed);
    outcome->has_added_link &= err == OK;
    return err;
}

enum err replication_add(struct io *io, struct gateway *gateway, const struct link_request *request,
                         struct link_outcome *out_outcome, struct bytes *out_error)
{
    *out_outcome = (struct link_outcome){0};
    AUTO_VALUE(addition)
    addition = {.gateway = gateway, .request = request, .outcome = out_outcome, .error = out_error};
    size_t error_bytes = out_error->bytes;
    enum err err = add(io, &addition);
    if (err != OK && out_error->bytes == error_bytes)
        replication_append_cause(out_error, err);
    return err;
}
