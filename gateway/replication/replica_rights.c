/* See replica_rights.h. */
#include "replica_rights.h"

#include "access.h"
#include "base/mem.h"
#include "decision.h"
#include "gateway/replication_identity.h"
#include "meta/storage_class.h"
#include "s3/policy_operation.h"
#include "sse_envelope.h"

#define WRITE_ACTION "s3:ReplicateObject"
#define DELETE_ACTION "s3:ReplicateDelete"
#define BYPASS_ACTION "s3:BypassGovernanceRetention"
#define HOLD_ACTION "s3:PutObjectLegalHold"

/* A change as policies see it: like the completion of an upload that would create the version. */
struct facts {
    struct context *context;
    struct version_ref ref;
    struct upload upload;
    char storage_class[STORAGE_CLASS_NAME_BYTES_MAX + 1];
};

enum demand { DEMAND_NOTHING, DEMAND_NO_DENY, DEMAND_ALLOW };

/* Existing tags are those of the version if `on_version`, and otherwise of the latest one. */
static enum s3_error judge(struct io *io, const struct facts *facts, const char *action,
                           bool on_version, enum demand demand, bool *out_allowed)
{
    static const struct object has_upload = {0};
    struct context *context = facts->context;
    struct request_details details = {.key = s3_request_key(context->request),
                                      .version = on_version ? &facts->ref : NULL,
                                      .renamed = &has_upload};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &context->bucket,
                             s3_operation_policy(S3_OP_REPLICATE_OBJECT)->keys, &details);
    values.upload = mem_copy(&facts->upload, sizeof facts->upload);
    values.has_upload = true;
    values.assumed_storage_class = facts->storage_class;
    struct s3_policy_question question = decision_question(&values, action);
    struct decision decision;
    question.action = action;
    TRY(decision_make(&question, &decision));
    *out_allowed = decision.allowed;
    if (demand != DEMAND_NOTHING && decision.denied_by != NULL)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "cannot store the replica: %s policy of the target denies %s; exempt "
                           "the link's key from it",
                           decision.denied_by, action);
    if (demand == DEMAND_ALLOW && !decision.allowed)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "cannot store the replica: the link's key lacks %s for this object; "
                           "allow it at the target",
                           action);
    return S3_OK;
}

/* Policies only read its fields. Whether the source's client asked for them does not matter here,
 * and must not hide them from a Deny. */
static void describe_encryption(struct sse_settings settings, struct bytes *out_envelope)
{
    static const struct kms_secret no_key = {0};
    static const uint8_t no_salt[KMS_SALT_BYTES] = {0};
    AUTO_VALUE(bytes) extra = {0};
    struct kms_envelope fields;
    settings.by_default = false;
    if (settings.mode == SSE_NONE || sse_envelope_fields(&settings, &extra, &fields) != OK)
        return; /* descriptor_check has accepted the key id */
    fields.key_version = settings.mode != SSE_CUSTOMER;
    kms_envelope_seal(&fields, &no_key, no_salt, &no_key, out_envelope);
}

static enum s3_error check_denials(struct io *io, const struct facts *facts,
                                   const struct descriptor *descriptor)
{
    const struct replicated_version *version = &descriptor->version;
    bool is_object = !descriptor->is_deletion && !version->is_marker;
    const struct {
        const char *action;
        bool applies, on_version;
    } rows[] = {
        {"s3:DeleteObjectVersion", descriptor->is_deletion, true},
        {"s3:DeleteObject", !descriptor->is_deletion && version->is_marker, false},
        {"s3:PutObject", is_object, false},
        {"s3:PutObjectTagging", is_object && descriptor->tags.bytes > 0, false},
        {"s3:PutObjectVersionTagging", is_object && version->clocks.tags != 0, true},
        {"s3:ReplicateTags", is_object && (descriptor->tags.bytes > 0 || version->clocks.tags != 0),
         true},
        {"s3:PutObjectAcl", is_object && descriptor->acl.bytes > 0, false},
        {"s3:PutObjectVersionAcl", is_object && version->clocks.acl != 0, true},
        {"s3:PutObjectRetention",
         is_object && (version->lock.mode != LOCK_NONE || version->clocks.retention != 0), true},
        {HOLD_ACTION, is_object && (version->lock.hold || version->clocks.hold != 0), true},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        bool allowed = false;
        if (rows[i].applies)
            TRY(judge(io, facts, rows[i].action, rows[i].on_version, DEMAND_NO_DENY, &allowed));
    }
    return S3_OK;
}

/* Otherwise the change cannot replace any lock (meta/state/state_receive.c). */
static bool concerns_lock(const struct replicated_version *version)
{
    return version->lock.mode != LOCK_NONE || version->clocks.hold != 0 ||
           version->clocks.retention != 0;
}

static enum s3_error refuse_site(struct context *context)
{
    return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                       "the key of a site can only replicate and verify the buckets of its pair");
}

static enum s3_error require_site_link(struct io *io, struct context *context)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(context_bucket(io, context));
    enum err err =
        context_bucket_config(io, context, context->bucket.id, BUCKET_CONFIG_REPLICATION, &value);
    TRY(s3_error_from(err == ERR_NOT_FOUND ? OK : err, "bucket config lookup"));
    AUTO_FREE struct replication_config *config = mem_new(struct replication_config);
    bool is_linked = false;
    err = replication_config_decode(bytes_slice(&value), config);
    for (uint32_t i = 0; err == OK && i < config->link_count; i++)
        is_linked |= replication_accepts_site(config, config->links[i].id);
    return is_linked && context->bucket.snapshot == 0 ? S3_OK : refuse_site(context);
}

enum s3_error replica_admit_site(struct io *io, struct context *context)
{
    enum s3_operation operation = s3_request_operation(context->request);
    assert(context->is_site);
    TRY(access_resume(io, context));
    if (operation == S3_OP_LIST_OBJECT_VERSIONS || operation == S3_OP_HEAD_OBJECT ||
        operation == S3_OP_GET_OBJECT || operation == S3_OP_GET_OBJECT_TAGGING)
        TRY(require_site_link(io, context));
    else if (operation != S3_OP_REPLICATE_OBJECT && operation != S3_OP_GET_REPLICATION_PEER)
        return refuse_site(context);
    context->is_root = true;
    return S3_OK;
}

enum s3_error replica_authorize(struct io *io, struct context *context,
                                const struct descriptor *descriptor, struct slice acl,
                                bool *out_may_unlock)
{
    const struct replicated_version *version = &descriptor->version;
    if (context->is_site && !descriptor->is_from_site)
        return refuse_site(context);
    if (descriptor->is_from_site && (!context->is_root || context->session.kind != SESSION_NONE ||
                                     context->session_policy != NULL))
        return S3_FAIL_SAY(
            &context->failure, S3_ACCESS_DENIED,
            "cannot store the replica: only the root credentials can link two sites");
    /* A standby needs every version, also one that the bucket's present policy would refuse. */
    *out_may_unlock = descriptor->is_from_site || decision_is_foregone(context, &context->bucket);
    if (*out_may_unlock)
        return S3_OK;
    AUTO_VALUE(bytes) envelope = {.max = KMS_ENVELOPE_BYTES_MAX};
    describe_encryption(descriptor->encryption, &envelope);
    struct facts facts = {
        .context = context,
        .ref = {version->has_id ? VERSION_STAMPED : VERSION_NULL,
                version->has_id ? version->stamp : 0},
        .upload = {.created_ms = io_wall_ms(io),
                   .tags = descriptor->tags,
                   .protection = {.lock = version->lock, .acl = acl},
                   .encryption = bytes_slice(&envelope)},
    };
    if (descriptor->storage_class.bytes > 0)
        memcpy(facts.storage_class, descriptor->storage_class.data,
               descriptor->storage_class.bytes);
    bool deletes = descriptor->is_deletion || version->is_marker;
    bool allowed = false;
    TRY(judge(io, &facts, deletes ? DELETE_ACTION : WRITE_ACTION, true, DEMAND_ALLOW, &allowed));
    TRY(check_denials(io, &facts, descriptor));
    if (!concerns_lock(version))
        return S3_OK;
    TRY(judge(io, &facts, BYPASS_ACTION, true, DEMAND_NOTHING, &allowed));
    return allowed ? judge(io, &facts, HOLD_ACTION, true, DEMAND_NOTHING, out_may_unlock) : S3_OK;
}

static enum s3_error could(struct policy_values *values, const char *action, bool on_objects,
                           bool *out_allowed)
{
    struct s3_policy_question question = decision_question(values, action);
    struct decision decision;
    question.any_request = true;
    question.any_key = on_objects;
    TRY(decision_make(&question, &decision));
    *out_allowed = decision.allowed;
    return S3_OK;
}

enum s3_error replica_find_rights(struct io *io, struct context *context,
                                  const struct bucket *bucket, struct heartbeat *heartbeat)
{
    struct request_details details = {0};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, bucket, S3_KEYS_GLOBAL, &details);
    TRY(could(&values, WRITE_ACTION, true, &heartbeat->may_write));
    TRY(could(&values, DELETE_ACTION, true, &heartbeat->may_delete));
    TRY(could(&values, "s3:PutBucketVersioning", false, &heartbeat->may_enable_versioning));
    TRY(could(&values, BYPASS_ACTION, true, &heartbeat->may_unlock));
    return heartbeat->may_unlock ? could(&values, HOLD_ACTION, true, &heartbeat->may_unlock)
                                 : S3_OK;
}
