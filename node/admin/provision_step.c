/* See provision_step.h.
 *
 * Buckets and access records are created by in-process S3 and admin requests. Bucket settings are
 * written to the metadata in the form that the plan has validated: a bucket policy can deny root
 * the S3 operations, and must not keep a server from starting. */
#include "provision_step.h"

#include "admin_audit.h"
#include "admin_json.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "gateway/bucket_setting.h"
#include "gateway/exchange_memory.h"
#include "gateway/permissions.h"
#include "gateway/policy_submit.h"
#include "gateway/replication_store.h"
#include "gateway/target_definition.h"
#include "kms/kms.h"
#include "meta/class_names.h"
#include "meta/features.h"
#include "meta/install.h"
#include "meta/quota.h"
#include "provision_replication.h"
#include "s3/date.h"
#include "s3/uri.h"

#include <openssl/crypto.h>

enum { RESPONSE_BYTES_MAX = 16 << 10 };

/* Takes `cause`. */
static enum err conflict(struct step_run *run, char *cause)
{
    mem_free(run->cause);
    run->cause = cause;
    return ERR_INVALID;
}

static struct slice name_of(const struct step_run *run)
{
    return slice_of_text(run->step->name);
}

static enum step_state state_of(bool exists, bool equal)
{
    if (equal)
        return STEP_CURRENT;
    return exists ? STEP_DIFFERENT : STEP_MISSING;
}

static enum err unless_not_found(enum err err)
{
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- what the plan requires --- */

static enum err require_record(struct step_run *run, enum access_kind kind)
{
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum err err = meta_access_find(run->io, run->meta, kind, name_of(run), &record);
    if (err != ERR_NOT_FOUND)
        return err;
    return conflict(run, mem_format("%s '%s' does not exist; declare it in the file",
                                    kind == ACCESS_POLICY ? "policy" : "group", run->step->name));
}

static enum err require_class(struct step_run *run, bool is_custom)
{
    uint8_t id = 0;
    enum err err = meta_class_find(run->io, run->meta, name_of(run), &id);
    if (err == OK && is_custom && id < STORAGE_CLASS_CUSTOM_MIN)
        return conflict(run, mem_format("objects cannot transition to %s", run->step->name));
    if (err != ERR_NOT_FOUND)
        return err;
    return conflict(run, mem_format("the storage class %s does not exist; add it with `shale admin "
                                    "classes set` first",
                                    run->step->name));
}

/* --- KMS keys --- */

/* A disabled key exists. Disabling one is a response to an incident, which a restart must neither
 * undo nor fail for. */
static enum err examine_kms_key(struct step_run *run, enum step_state *out_state)
{
    struct kms_failure failure = {0};
    enum err err = kms_key_check(run->io, node_kms(run->admin->node), name_of(run), &failure);
    if (err == ERR_NOT_FOUND && run->step->kind == STEP_NEEDS_KMS_KEY)
        return conflict(run, mem_format("the KMS key %s does not exist; declare it in kms_keys",
                                        run->step->name));
    *out_state = err == ERR_NOT_FOUND ? STEP_MISSING : STEP_CURRENT;
    return err == ERR_LOCKED ? OK : unless_not_found(err);
}

static enum err create_kms_key(struct step_run *run)
{
    struct kms_failure failure = {0};
    enum err err = kms_key_create(run->io, node_kms(run->admin->node), name_of(run), &failure);
    if (err != OK && failure.message[0] != '\0')
        run->cause = mem_format("%s", failure.message);
    /* A Vault that is down must delay a start no longer than a conflict does. */
    return err == ERR_CLOSED ? ERR_PRECONDITION : err;
}

/* --- notification targets --- */

static enum err store_target(struct step_run *run, enum target_store_mode mode, bool *out_changed)
{
    const struct bytes *text = &run->step->value;
    AUTO_VALUE(bytes) cause = {.max = TARGET_ERROR_BYTES_MAX};
    json_t *definition = json_loadb((const char *)text->data, text->bytes, 0, NULL);
    enum err err =
        target_definition_store(run->io, run->meta, definition, mode, out_changed, &cause);
    json_decref(definition);
    if (err != OK)
        run->cause = slice_to_text(bytes_slice(&cause));
    return err;
}

static enum err examine_target(struct step_run *run, enum step_state *out_state)
{
    struct event_target target;
    bool differs = true;
    enum err err = meta_event_target_find(run->io, run->meta, name_of(run), &target, NULL);
    TRY(unless_not_found(err));
    if (run->step->kind == STEP_NEEDS_TARGET)
        return err == OK ? OK
                         : conflict(run, mem_format("the target %s does not exist; declare it in "
                                                    "targets",
                                                    run->step->name));
    if (err == OK)
        TRY(store_target(run, TARGET_COMPARE, &differs));
    *out_state = state_of(err == OK, !differs);
    return OK;
}

/* --- policies, groups, users and keys --- */

/* The step's policy as the cluster stores it. The plan has judged what is merely ineffective. */
static enum err prepare_policy(struct step_run *run, struct slice bucket,
                               struct s3_policy **out_policy)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(s3_policy) policy = NULL;
    struct policy_rules rules = {0};
    TRY(policy_rules_find(run->io, run->meta, &rules));
    enum s3_error error =
        s3_policy_new_as(rules.form, bytes_slice(&run->step->value), bucket, &failure, &policy);
    if (error != S3_OK)
        return conflict(run, slice_to_text(s3_failure_message(&failure, error)));
    if (s3_policy_needs_claims(policy) && !level_has(rules.level, FEATURE_IDENTITY_CLAIMS))
        return conflict(run,
                        mem_format("its keys need format version 12; finish the upgrade first"));
    *out_policy = TAKE(policy);
    return OK;
}

/* An unchanged text keeps the dialect in which it was stored, so that a restart grants nothing. */
static enum err compare_policy(struct step_run *run, struct slice bucket, struct bytes *stored,
                               bool *out_equal)
{
    AUTO(s3_policy) policy = NULL;
    s3_policy_unmark(stored);
    *out_equal = slice_equal(bytes_slice(stored), bytes_slice(&run->step->value));
    if (*out_equal)
        return OK;
    TRY(prepare_policy(run, bucket, &policy));
    AUTO_VALUE(bytes) wanted = {.max = stored->max};
    bytes_append(&wanted, s3_policy_text(policy));
    s3_policy_unmark(&wanted);
    *out_equal = slice_equal(bytes_slice(stored), bytes_slice(&wanted));
    return OK;
}

static enum err examine_policy(struct step_run *run, enum step_state *out_state)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(unless_not_found(
        meta_access_find(run->io, run->meta, ACCESS_POLICY, name_of(run), &stored)));
    bool equal = false;
    TRY(compare_policy(run, slice_of(NULL, 0), &stored, &equal));
    *out_state = state_of(stored.bytes > 0, equal);
    return OK;
}

/* *out_record is NULL if there is none, or if its removal has begun. */
static enum err find_record(struct step_run *run, enum access_kind kind, struct slice name,
                            json_t **out_record)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(unless_not_found(meta_access_find(run->io, run->meta, kind, name, &stored)));
    *out_record =
        stored.bytes > 0 ? json_loadb((const char *)stored.data, stored.bytes, 0, NULL) : NULL;
    if (json_is_true(json_object_get(*out_record, "removed")))
        json_decref(TAKE(*out_record));
    return OK;
}

/* Lists are sets, and an absent field is empty or false. */
static bool field_equals(const json_t *declared, const json_t *stored)
{
    if (json_is_boolean(declared))
        return json_is_true(declared) == json_is_true(stored);
    for (size_t i = 0; i < json_array_size(declared); i++) {
        struct slice name = slice_of_text(json_string_value(json_array_get(declared, i)));
        if (admin_json_index(stored, name) == json_array_size(stored))
            return false;
    }
    return json_array_size(declared) == json_array_size(stored);
}

static enum err examine_record(struct step_run *run, enum access_kind kind,
                               enum step_state *out_state)
{
    json_t *record = NULL;
    TRY(find_record(run, kind, name_of(run), &record));
    bool equal = record != NULL;
    const char *field;
    json_t *declared;
    json_object_foreach(run->step->fields, field, declared)
    {
        equal = equal && field_equals(declared, json_object_get(record, field));
    }
    *out_state = state_of(record != NULL, equal);
    json_decref(record);
    return OK;
}

static const char *user_of_key(const struct step_run *run)
{
    return json_string_value(json_object_get(run->step->fields, "user"));
}

static enum err compare_key(struct step_run *run, struct identity *key, enum step_state *out_state)
{
    json_t *user = NULL;
    enum err err = meta_identity_find(run->io, run->meta, name_of(run), key);
    if (err == ERR_MISMATCH)
        return conflict(run, mem_format("the stored key cannot be decrypted; remove it"));
    TRY(unless_not_found(err));
    if (err == OK && key->user[0] == '\0')
        return conflict(run, mem_format("this is the root access key; choose another"));
    if (err == OK && strcmp(key->user, user_of_key(run)) != 0)
        return conflict(run, mem_format("the access key belongs to the user %s; remove it there, "
                                        "or choose another",
                                        key->user));
    TRY(find_record(run, ACCESS_USER, slice_of_text(user_of_key(run)), &user));
    /* A key with another user id is left over from an earlier user of that name. */
    bool is_valid = err == OK && user != NULL &&
                    key->user_id == (uint64_t)json_integer_value(json_object_get(user, "id"));
    json_decref(user);
    *out_state = state_of(
        is_valid, is_valid && slice_equal_text(bytes_slice(&run->step->value), key->secret_key));
    return OK;
}

static enum err examine_key(struct step_run *run, enum step_state *out_state)
{
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    assert(key != NULL); /* the secure heap is sized for it */
    enum err err = compare_key(run, key, out_state);
    OPENSSL_secure_clear_free(key, sizeof *key);
    return err;
}

static enum err post(struct step_run *run, admin_route_fn *route, const char *target,
                     struct slice body)
{
    static const struct admin_caller caller = {.name = "provision", .source = "-"};
    AUTO_VALUE(memory_exchange) memory;
    memory_exchange_init(&memory, "POST", slice_of_text(target), body, RESPONSE_BYTES_MAX);
    route(run->io, run->admin, &memory.exchange);
    admin_audit(&caller, &memory.exchange);
    unsigned status = memory.exchange.status;
    if (status == 200) {
        explicit_bzero(memory.answer.data, memory.answer.bytes); /* it can repeat a secret key */
        return OK;
    }
    json_t *response = json_loadb((const char *)memory.answer.data, memory.answer.bytes, 0, NULL);
    char *cause =
        slice_to_text(slice_of_text(json_string_value(json_object_get(response, "error"))));
    json_decref(response);
    enum err err = conflict(run, cause);
    /* The step was checked, so a 404 or 409 usually follows from a concurrent change. */
    if (status == 404 || status == 409)
        return ERR_PRECONDITION;
    return status >= 500 ? ERR_BUSY : err;
}

static enum err post_named(struct step_run *run, admin_route_fn *route, const char *path)
{
    AUTO_VALUE(bytes) target = {.max = PROVISION_FILE_BYTES_MAX};
    bytes_append_format(&target, "%s?name=", path);
    s3_uri_encode(&target, name_of(run), false);
    const char *field;
    json_t *value;
    json_object_foreach(run->step->fields, field, value)
    {
        bytes_append_format(&target, "&%s=", field);
        if (json_is_boolean(value))
            bytes_append_text(&target, json_is_true(value) ? "true" : "false");
        const char *separator = strcmp(field, "identities") == 0 ? "%0A" : ",";
        for (size_t i = 0; i < json_array_size(value); i++) {
            bytes_append_text(&target, i > 0 ? separator : "");
            s3_uri_encode(&target, slice_of_text(json_string_value(json_array_get(value, i))),
                          false);
        }
    }
    AUTO_STRING text = slice_to_text(bytes_slice(&target));
    return post(run, route, text, bytes_slice(&run->step->value));
}

static enum err apply_key(struct step_run *run)
{
    AUTO_VALUE(bytes) query = {.max = S3_TARGET_BYTES_MAX};
    s3_uri_encode(&query, slice_of_text(user_of_key(run)), false);
    AUTO_STRING target = mem_format("/access/key?user=%.*s", SLICE_PRINT(bytes_slice(&query)));
    json_t *pair = json_pack("{s:s, s:s%}", "access_key", run->step->name, "secret_key",
                             (const char *)run->step->value.data, run->step->value.bytes);
    char *body = json_dumps(pair, JSON_COMPACT);
    json_decref(pair);
    enum err err = post(run, admin_make_key, target, slice_of_text(body));
    secret_free(body);
    return err;
}

/* --- buckets --- */

static enum err create_bucket(struct step_run *run)
{
    struct node *node = run->admin->node;
    struct credentials root = {.access_key = slice_of_text(node_root_user(node)),
                               .secret_key = slice_of_text(node_root_password(node))};
    struct s3_signer signer = principal_signer(run->io, node_gateway(node), &root);
    AUTO_VALUE(bytes) authorization = {.max = S3_HEAD_BYTES_MAX};
    AUTO_STRING target = mem_format("/%s", run->step->name);
    AUTO_VALUE(memory_exchange) memory;
    char date[S3_DATE_BASIC_CHARS + 1];
    s3_date_format_basic(signer.now_ms, date);
    memory_exchange_init(&memory, "PUT", slice_of_text(target), slice_of(NULL, 0),
                         RESPONSE_BYTES_MAX);
    memory.exchange.peer = SLICE_LITERAL("provision");
    memory.exchange.head.tls = true; /* for --refuse-unsigned-payload: it crosses no network */
    memory.exchange.started_ns = io_now_ns(run->io);
    memory_exchange_header(&memory, "content-length", SLICE_LITERAL("0"));
    memory_exchange_header(&memory, "host", SLICE_LITERAL(PRINCIPAL_HOST));
    memory_exchange_header(&memory, "x-amz-content-sha256", SLICE_LITERAL("UNSIGNED-PAYLOAD"));
    memory_exchange_header(&memory, "x-amz-date", slice_of_text(date));
    s3_signer_authorize(&signer, &memory.exchange.head, &authorization, NULL);
    memory_exchange_header(&memory, "authorization", bytes_slice(&authorization));
    enum s3_error error = memory_exchange_ready(&memory, NULL);
    assert(error == S3_OK);
    gateway_serve(run->io, node_gateway(node), &memory.exchange);
    unsigned status = memory.exchange.status;
    if (status == 200)
        return OK;
    struct bucket bucket;
    if (status == 409 && meta_bucket_find(run->io, run->meta, name_of(run), &bucket) == OK)
        return ERR_EXISTS;
    /* 403: another host has just replaced the root credentials. */
    if (status == 403 || status == 500 || status == 503)
        return ERR_BUSY;
    AUTO_STRING response = slice_to_text(bytes_slice(&memory.answer));
    const char *message = strstr(response, "<Message>");
    message = message != NULL ? message + strlen("<Message>") : "";
    enum err err =
        conflict(run, mem_format("%.*s (status %u)", (int)strcspn(message, "<"), message, status));
    return status == 409 ? ERR_PRECONDITION : err;
}

/* Leaves `out` empty if the config is not set. `bucket` NULL: it does not exist yet. */
static enum err find_config(struct step_run *run, const struct bucket *bucket,
                            enum bucket_config_kind kind, struct bytes *out)
{
    if (bucket == NULL)
        return OK;
    TRY(unless_not_found(meta_bucket_config_find(run->io, run->meta, bucket->id, kind, out)));
    return meta_install_bucket(run->io, run->meta, bucket->id); /* an earlier run may have failed */
}

/* Why the versioning of the bucket cannot be suspended, or NULL. */
static enum err find_need_of_versions(struct step_run *run, const struct bucket *bucket,
                                      const char **out_cause)
{
    AUTO_VALUE(bytes) lock = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO(replication_draft) draft = NULL;
    TRY(find_config(run, bucket, BUCKET_CONFIG_OBJECT_LOCK, &lock));
    *out_cause = lock.bytes > 0 ? "the bucket has object lock, which requires versioning" : NULL;
    if (bucket == NULL || *out_cause != NULL)
        return OK;
    TRY(replication_draft_load(run->io, run->meta, bucket->id, &draft));
    if (replication_needs_versioning(&draft->config))
        *out_cause = "the bucket is replicated, which requires versioning";
    return OK;
}

/* The conditions under which the S3 operations refuse a valid document. */
static enum err check_config(struct step_run *run, const struct bucket *bucket)
{
    const struct provision_step *step = run->step;
    AUTO_VALUE(bytes) other = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    const char *cause = NULL;
    uint32_t level = FEATURE_LEVEL_LATEST;
    if (step->needs_snapshots)
        TRY(meta_feature_level(run->io, run->meta, &level));
    if (!level_has(level, FEATURE_SNAPSHOTS)) {
        cause = "snapshots need format version 11; finish the upgrade first";
    } else if (step->config == BUCKET_CONFIG_OBJECT_LOCK && step->value.bytes == 0) {
        cause = "object lock cannot be turned off once it is enabled";
    } else if (step->config == BUCKET_CONFIG_VERSIONING &&
               step->value.data[0] != VERSIONING_ENABLED) {
        TRY(find_need_of_versions(run, bucket, &cause));
    } else if (step->config == BUCKET_CONFIG_OWNERSHIP && step->value.bytes == 0) {
        TRY(find_config(run, bucket, BUCKET_CONFIG_ACL, &other));
        cause = other.bytes > 0 ? "the bucket's ACL has grants; make it private first" : NULL;
    } else if (step->is_public) {
        TRY(find_config(run, bucket, BUCKET_CONFIG_PUBLIC_ACCESS, &other));
        if (bucket_setting_blocks_public_policy(bytes_slice(&other)))
            cause = "the bucket blocks public policies; add `public_access_block: false`";
    }
    return cause != NULL ? conflict(run, mem_format("%s", cause)) : OK;
}

static enum err examine_config(struct step_run *run, const struct bucket *bucket,
                               enum step_state *out_state)
{
    const struct provision_step *step = run->step;
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(find_config(run, bucket, step->config, &stored));
    bool equal = slice_equal(bytes_slice(&stored), bytes_slice(&step->value)) ||
                 (step->only_if_set && stored.bytes == 0);
    if (step->config == BUCKET_CONFIG_POLICY && step->value.bytes > 0)
        TRY(compare_policy(run, name_of(run), &stored, &equal));
    *out_state = state_of(stored.bytes > 0, equal);
    return equal ? OK : check_config(run, bucket);
}

/* ERR_NOT_FOUND: a target does not exist yet; the plan has validated everything else. */
static enum err encode_notification(struct step_run *run, const struct bucket *bucket,
                                    struct bytes *out)
{
    AUTO(event_target_list) targets = NULL;
    TRY(meta_event_target_list(run->io, run->meta, &targets));
    enum s3_error error = bucket_setting_encode_notification(
        bucket != NULL ? bucket : &(struct bucket){.name = "new"}, bytes_slice(&run->step->value),
        targets, NULL, out);
    return error == S3_OK ? OK : ERR_NOT_FOUND;
}

static enum err examine_notification(struct step_run *run, const struct bucket *bucket,
                                     enum step_state *out_state)
{
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) declared = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(find_config(run, bucket, BUCKET_CONFIG_NOTIFICATION, &stored));
    enum err err = encode_notification(run, bucket, &declared);
    TRY(unless_not_found(err));
    *out_state = state_of(stored.bytes > 0,
                          err == OK && slice_equal(bytes_slice(&stored), bytes_slice(&declared)));
    return OK;
}

/* No test event is sent, because a server must start while a target is down. */
static enum err apply_notification(struct step_run *run, const struct bucket *bucket)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct event_rules rules = {.bucket = slice_of_text(bucket->name),
                                .owner = slice_of_text(bucket->owner)};
    TRY(encode_notification(run, bucket, &value));
    if (value.bytes > 0)
        TRY(event_rules_decode(bytes_slice(&value), &rules));
    return meta_event_rules_put(run->io, run->meta, bucket->id, &rules);
}

static struct quota_change quota_of(const struct provision_step *step)
{
    const json_t *bytes = json_object_get(step->fields, "bytes");
    const json_t *objects = json_object_get(step->fields, "objects");
    return (struct quota_change){
        .sets_bytes = bytes != NULL,
        .sets_objects = objects != NULL,
        .quota = {(uint64_t)json_integer_value(bytes), (uint64_t)json_integer_value(objects)},
    };
}

static enum err examine_quota(struct step_run *run, const struct bucket *bucket,
                              enum step_state *out_state)
{
    struct quota_change change = quota_of(run->step);
    struct bucket_report report = {0};
    if (bucket != NULL)
        TRY(meta_bucket_usage_find(run->io, run->meta, bucket, &report));
    *out_state =
        state_of(report.quota.bytes != 0 || report.quota.objects != 0,
                 (!change.sets_bytes || change.quota.bytes == report.quota.bytes) &&
                     (!change.sets_objects || change.quota.objects == report.quota.objects));
    return OK;
}

static enum err examine_class(struct step_run *run, const struct bucket *bucket,
                              enum step_state *out_state)
{
    uint8_t declared = 0;
    uint8_t stored = bucket != NULL ? bucket->default_class : 0;
    TRY(meta_class_find(run->io, run->meta, bytes_slice(&run->step->value), &declared));
    *out_state = state_of(stored != 0, stored == declared);
    return OK;
}

static enum err examine_bucket(struct step_run *run, enum step_state *out_state)
{
    struct bucket found;
    enum err err = meta_bucket_find(run->io, run->meta, name_of(run), &found);
    TRY(unless_not_found(err));
    const struct bucket *bucket = err == OK ? &found : NULL;
    if (run->step->kind == STEP_BUCKET_CONFIG)
        return examine_config(run, bucket, out_state);
    if (run->step->kind == STEP_BUCKET_NOTIFICATION)
        return examine_notification(run, bucket, out_state);
    if (run->step->kind == STEP_BUCKET_REPLICATION)
        return provision_replication_examine(run, bucket, out_state);
    if (run->step->kind == STEP_BUCKET_QUOTA)
        return examine_quota(run, bucket, out_state);
    if (run->step->kind == STEP_BUCKET_CLASS)
        return examine_class(run, bucket, out_state);
    *out_state = bucket != NULL ? STEP_CURRENT : STEP_MISSING;
    return OK;
}

static enum err apply_setting(struct step_run *run)
{
    const struct provision_step *step = run->step;
    struct bucket bucket;
    TRY(meta_bucket_find(run->io, run->meta, name_of(run), &bucket));
    if (step->kind == STEP_BUCKET_NOTIFICATION)
        return apply_notification(run, &bucket);
    if (step->kind == STEP_BUCKET_REPLICATION)
        return provision_replication_apply(run, &bucket);
    if (step->kind == STEP_BUCKET_QUOTA) {
        struct quota_change change = quota_of(step);
        change.bucket_id = bucket.id;
        return meta_quota_put(run->io, run->meta, &change);
    }
    if (step->kind == STEP_BUCKET_CLASS) {
        uint8_t id = 0;
        TRY(meta_class_find(run->io, run->meta, bytes_slice(&step->value), &id));
        return meta_bucket_class_put(run->io, run->meta, bucket.id, id);
    }
    AUTO(s3_policy) policy = NULL;
    if (step->config == BUCKET_CONFIG_POLICY && step->value.bytes > 0) {
        TRY(prepare_policy(run, name_of(run), &policy));
        policy_log_differences(policy, true, name_of(run));
    }
    return meta_bucket_config_put(run->io, run->meta, bucket.id, step->config,
                                  policy != NULL ? s3_policy_text(policy)
                                                 : bytes_slice(&step->value));
}

/* --- any step --- */

enum err provision_step_examine(struct step_run *run, enum step_state *out_state)
{
    *out_state = STEP_CURRENT;
    switch (run->step->kind) {
    case STEP_REFUSED:
        return conflict(run, slice_to_text(bytes_slice(&run->step->value)));
    case STEP_NEEDS_POLICY:
        return require_record(run, ACCESS_POLICY);
    case STEP_NEEDS_GROUP:
        return require_record(run, ACCESS_GROUP);
    case STEP_NEEDS_CLASS:
    case STEP_NEEDS_CUSTOM_CLASS:
        return require_class(run, run->step->kind == STEP_NEEDS_CUSTOM_CLASS);
    case STEP_NEEDS_KMS_KEY:
    case STEP_KMS_KEY:
        return examine_kms_key(run, out_state);
    case STEP_NEEDS_TARGET:
    case STEP_TARGET:
        return examine_target(run, out_state);
    case STEP_POLICY:
        return examine_policy(run, out_state);
    case STEP_GROUP:
        return examine_record(run, ACCESS_GROUP, out_state);
    case STEP_USER:
        return examine_record(run, ACCESS_USER, out_state);
    case STEP_KEY:
        return examine_key(run, out_state);
    case STEP_BUCKET:
    case STEP_BUCKET_CONFIG:
    case STEP_BUCKET_QUOTA:
    case STEP_BUCKET_CLASS:
    case STEP_BUCKET_NOTIFICATION:
    case STEP_BUCKET_REPLICATION:
        break;
    }
    return examine_bucket(run, out_state);
}

enum err provision_step_apply(struct step_run *run)
{
    switch (run->step->kind) {
    case STEP_NEEDS_POLICY:
    case STEP_NEEDS_GROUP:
    case STEP_NEEDS_CLASS:
    case STEP_NEEDS_CUSTOM_CLASS:
    case STEP_NEEDS_KMS_KEY:
    case STEP_NEEDS_TARGET:
    case STEP_REFUSED:
        return OK;
    case STEP_TARGET:
        return store_target(run, TARGET_ENSURE, NULL);
    case STEP_KMS_KEY:
        return create_kms_key(run);
    case STEP_POLICY:
        return post_named(run, admin_set_policy, "/access/policy");
    case STEP_GROUP:
        return post_named(run, admin_set_group, "/access/group");
    case STEP_USER:
        return post_named(run, admin_set_user, "/access/user");
    case STEP_KEY:
        return apply_key(run);
    case STEP_BUCKET:
        return create_bucket(run);
    case STEP_BUCKET_CONFIG:
    case STEP_BUCKET_QUOTA:
    case STEP_BUCKET_CLASS:
    case STEP_BUCKET_NOTIFICATION:
    case STEP_BUCKET_REPLICATION:
        break;
    }
    return apply_setting(run);
}
