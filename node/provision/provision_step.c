/* See provision_step.h.
 *
 * No step is subject to policies: one that denies root the S3 operations on a bucket must not keep
 * a server from starting. */
#include "provision_step.h"

#include "base/mem.h"
#include "gateway/access_edit.h"
#include "gateway/bucket.h"
#include "gateway/budget.h"
#include "gateway/permissions.h"
#include "gateway/policy_submit.h"
#include "gateway/policy_warnings.h"
#include "gateway/target_definition.h"
#include "kms/kms.h"
#include "meta/bucket_lookup.h"
#include "meta/class_names.h"
#include "meta/install.h"
#include "meta/quota.h"
#include "node/audit.h"
#include "provision_account.h"
#include "provision_replication.h"
#include "s3/json_fields.h"
#include "s3/uri.h"

#include <inttypes.h>

enum err provision_conflict(struct step_run *run, char *cause)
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
    TRY(provision_account_check_name(run));
    enum err err = meta_access_find(run->io, run->meta, kind, name_of(run), &record);
    if (err != ERR_NOT_FOUND)
        return err;
    return provision_conflict(run, mem_format("%s '%s' does not exist; declare it in the file",
                                              kind == ACCESS_POLICY ? "policy" : "group",
                                              run->step->name));
}

static enum err require_class(struct step_run *run, bool is_custom)
{
    uint8_t id = 0;
    enum err err = meta_class_find(run->io, run->meta, name_of(run), &id);
    if (err == OK && is_custom && id < STORAGE_CLASS_CUSTOM_MIN)
        return provision_conflict(run,
                                  mem_format("objects cannot transition to %s", run->step->name));
    if (err != ERR_NOT_FOUND)
        return err;
    return provision_conflict(
        run, mem_format("the storage class %s does not exist; add it with `shale admin "
                        "classes set` first",
                        run->step->name));
}

/* --- KMS keys --- */

/* A disabled key exists. Disabling one is a response to an incident, which a restart must neither
 * undo nor fail for. */
static enum err examine_kms_key(struct step_run *run, enum step_state *out_state)
{
    struct kms_failure failure = {0};
    enum err err = kms_key_check(run->io, node_kms(run->node), name_of(run), &failure);
    if (err == ERR_NOT_FOUND && run->step->kind == STEP_NEEDS_KMS_KEY)
        return provision_conflict(
            run,
            mem_format("the KMS key %s does not exist; declare it in kms_keys", run->step->name));
    *out_state = err == ERR_NOT_FOUND ? STEP_MISSING : STEP_CURRENT;
    return err == ERR_LOCKED ? OK : unless_not_found(err);
}

static enum err create_kms_key(struct step_run *run)
{
    struct kms_failure failure = {0};
    enum err err = kms_key_create(run->io, node_kms(run->node), name_of(run), &failure);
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
                         : provision_conflict(
                               run, mem_format("the target %s does not exist; declare it in "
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
    TRY(policy_rules_find(run->io, run->meta, run->step->account != NULL, &rules));
    enum s3_error error =
        policy_prepare(rules, bytes_slice(&run->step->value), bucket, &failure, &policy);
    if (error != S3_OK)
        return provision_conflict(run, slice_to_text(s3_failure_message(&failure, error)));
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
    TRY(provision_account_check_name(run));
    TRY(unless_not_found(
        meta_access_find(run->io, run->meta, ACCESS_POLICY, name_of(run), &stored)));
    bool equal = false;
    TRY(compare_policy(run, slice_of(NULL, 0), &stored, &equal));
    *out_state = state_of(stored.bytes > 0, equal);
    return OK;
}

static json_int_t number_in(const json_t *object, const char *field)
{
    return json_integer_value(json_object_get(object, field));
}

/* Lists are sets, and an absent field is empty, zero or false. */
static bool field_equals(const json_t *declared, const json_t *stored)
{
    if (json_is_boolean(declared))
        return json_is_true(declared) == json_is_true(stored);
    if (json_is_object(declared))
        return number_in(declared, "requests") == number_in(stored, "requests") &&
               number_in(declared, "bytes") == number_in(stored, "bytes");
    for (size_t i = 0; i < json_array_size(declared); i++) {
        size_t at = 0;
        while (at < json_array_size(stored) &&
               !json_equal(json_array_get(stored, at), json_array_get(declared, i)))
            at++;
        if (at == json_array_size(stored))
            return false;
    }
    return json_array_size(declared) == json_array_size(stored);
}

static enum err examine_record(struct step_run *run, enum access_kind kind,
                               enum step_state *out_state)
{
    json_auto_t *record = NULL;
    struct access_editor editor = access_editor_of(run->io, node_gateway(run->node));
    TRY(provision_account_check_name(run));
    TRY(access_record_find(&editor, kind, name_of(run), &record));
    if (json_object_get(record, "trust") != NULL)
        return provision_conflict(run, mem_format("a role has this name; choose another"));
    bool equal = record != NULL;
    const char *field;
    json_t *declared;
    json_object_foreach(run->step->fields, field, declared)
    {
        equal = equal && field_equals(declared, json_object_get(record, field));
    }
    *out_state = state_of(record != NULL, equal);
    return OK;
}

/* The step was checked, so a missing record usually follows from a concurrent change. */
static enum err result_of_edit(struct step_run *run, const struct access_editor *editor,
                               enum err err)
{
    if (editor->cause[0] != '\0')
        (void)provision_conflict(run, mem_format("%s", editor->cause)); /* `err` is more specific */
    return err == ERR_NOT_FOUND ? ERR_PRECONDITION : err;
}

static struct user_key key_of(const struct provision_step *step)
{
    return (struct user_key){.user = json_string_value(json_object_get(step->fields, "user")),
                             .access_key = step->name,
                             .secret = bytes_slice(&step->value)};
}

static enum err examine_key(struct step_run *run, enum step_state *out_state)
{
    struct access_editor editor = access_editor_of(run->io, node_gateway(run->node));
    struct user_key key = key_of(run->step);
    enum key_match match = KEY_MISSING;
    TRY(result_of_edit(run, &editor, access_key_compare(&editor, &key, &match)));
    *out_state = state_of(match != KEY_MISSING, match == KEY_EQUAL);
    return OK;
}

/* Audit a step with its fields, none of which is secret, and pass on its result. */
static enum err finish_edit(struct step_run *run, const struct access_editor *editor,
                            const char *route, const char *name, enum err err)
{
    AUTO_VALUE(bytes) target = {.max = PROVISION_FILE_BYTES_MAX};
    bytes_append_text(&target, route);
    s3_uri_encode(&target, slice_of_text(name), false);
    json_t *fields = run->step->kind != STEP_KEY ? run->step->fields : NULL;
    const char *field;
    json_t *value;
    json_object_foreach(fields, field, value)
    {
        bytes_append_format(&target, "&%s=", field);
        if (json_is_boolean(value))
            bytes_append_text(&target, json_is_true(value) ? "true" : "false");
        if (json_is_null(value))
            bytes_append_text(&target, "none");
        if (json_is_integer(value))
            bytes_append_format(&target, "%lld", json_integer_value(value));
        if (json_is_object(value) && strcmp(field, "ceiling") == 0)
            bytes_append_text(&target, "policy");
        else if (json_is_object(value))
            bytes_append_format(&target, "%lld,%lld", number_in(value, "requests"),
                                number_in(value, "bytes"));
        const char *separator = strcmp(field, "identities") == 0 ? "%0A" : ",";
        for (size_t i = 0; i < json_array_size(value); i++) {
            bytes_append_text(&target, i > 0 ? separator : "");
            s3_uri_encode(&target, slice_of_text(json_string_value(json_array_get(value, i))),
                          false);
        }
    }
    AUTO_STRING text = slice_to_text(bytes_slice(&target));
    audit_own_change(run->node, AUDIT_OWN("provision"), text, access_status(editor, err));
    return result_of_edit(run, editor, err);
}

static enum err apply_account(struct step_run *run)
{
    struct access_editor editor = access_editor_of(run->io, node_gateway(run->node));
    struct account_change change = {.name = name_of(run), .settings = run->step->fields};
    enum err err = access_account_change(&editor, &change);
    return finish_edit(run, &editor, "/accounts/set?name=", run->step->name, err);
}

static enum err apply_policy(struct step_run *run)
{
    struct access_editor editor = access_editor_of(run->io, node_gateway(run->node));
    enum err err = access_policy_put(&editor, name_of(run), bytes_slice(&run->step->value));
    return finish_edit(run, &editor, "/access/policy?name=", run->step->name, err);
}

static enum err apply_record(struct step_run *run, enum access_kind kind)
{
    struct access_editor editor = access_editor_of(run->io, node_gateway(run->node));
    const json_t *fields = run->step->fields;
    struct rate_limits limits = permissions_limits_in(fields);
    struct record_change change = {
        .name = name_of(run),
        .sets_disabled = json_object_get(fields, "disabled") != NULL,
        .is_disabled = json_is_true(json_object_get(fields, "disabled")),
        .policies.replacement = json_object_get(fields, "policies"),
        .groups.replacement = json_object_get(fields, "groups"),
        .subjects = json_object_get(fields, "subjects"),
        .limits = json_object_get(fields, "limits") != NULL ? &limits : NULL,
        .identities.replacement = json_object_get(fields, "identities"),
    };
    enum err err = access_record_change(&editor, kind, &change);
    return finish_edit(
        run, &editor,
        kind == ACCESS_USER ? "/access/user?name=" : "/access/group?name=", run->step->name, err);
}

static enum err apply_key(struct step_run *run)
{
    struct access_editor editor = access_editor_of(run->io, node_gateway(run->node));
    struct user_key key = key_of(run->step);
    enum err err = access_key_put(&editor, &key);
    if (err == OK)
        audit_key(run->node, AUDIT_OWN("provision"), key.user, key.access_key);
    return finish_edit(run, &editor, "/access/key?user=", key.user, err);
}

/* --- buckets --- */

/* What protects the first object. A policy admits clients, so it waits for the other settings. */
static bool is_initial(const struct provision_step *step)
{
    const uint32_t kinds =
        BUCKET_CONFIG_BIT(BUCKET_CONFIG_ENCRYPTION) | BUCKET_CONFIG_BIT(BUCKET_CONFIG_VERSIONING) |
        BUCKET_CONFIG_BIT(BUCKET_CONFIG_OBJECT_LOCK) | BUCKET_CONFIG_BIT(BUCKET_CONFIG_TAGS) |
        BUCKET_CONFIG_BIT(BUCKET_CONFIG_PUBLIC_ACCESS) | BUCKET_CONFIG_BIT(BUCKET_CONFIG_OWNERSHIP);
    return step->kind == STEP_BUCKET_CONFIG && !step->only_if_set &&
           (kinds & BUCKET_CONFIG_BIT(step->config)) != 0;
}

uint32_t provision_initial_settings(const struct provision_step *step, struct new_bucket *bucket)
{
    uint32_t kinds = 0;
    assert(step->kind == STEP_BUCKET);
    for (uint32_t i = 1; i <= step->setting_count; i++) {
        if (!is_initial(&step[i]))
            continue;
        bucket->configs[step[i].config] = bytes_slice(&step[i].value);
        kinds |= step[i].value.bytes > 0 ? BUCKET_CONFIG_BIT(step[i].config) : 0;
    }
    return kinds;
}

static enum err create_bucket(struct step_run *run)
{
    struct bucket_draft draft;
    struct bucket bucket;
    AUTO_VALUE(step_account) account = {0};
    TRY(step_account_load(run, &account));
    if (!account.exists)
        return FAIL(ERR_PRECONDITION, "the account has just been removed");
    AUTO_STRING team = account_is_team(&account.id) ? account_owner(&account.id) : NULL;
    bucket_draft_init(&draft, node_gateway(run->node), name_of(run),
                      slice_of_text(team != NULL ? team : node_root_user(run->node)));
    uint32_t kinds = provision_initial_settings(run->step, &draft.bucket);
    enum err err = bucket_create(run->io, run->meta, &draft.bucket, &bucket);
    if (team != NULL && (err == ERR_LIMIT || err == ERR_QUOTA))
        return provision_conflict(
            run, mem_format("the account %s has no room for it; raise its `%s`", account.id.name,
                            err == ERR_LIMIT ? "buckets" : "quota"));
    TRY(err);
    run->initial_kinds = kinds;
    AUTO_STRING target = mem_format("/provision?bucket=%s", bucket.name);
    audit_own_change(run->node, AUDIT_OWN("provision"), target, 200);
    return OK;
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

static enum err check_config(struct step_run *run, const struct bucket *bucket)
{
    const struct setting_conflict *found = NULL;
    struct bucket unborn = {0};
    AUTO_VALUE(step_account) account = {0};
    TRY(step_account_load(run, &account));
    /* An earlier step decides the account's block, and the plan has checked the policy for that. */
    bool lifts_block =
        flag_of(account.stored, "block_public") && !flag_of(account.planned, "block_public");
    if (run->step->config == BUCKET_CONFIG_POLICY && (!account.exists || lifts_block))
        return OK;
    memcpy(unborn.name, run->step->name, strlen(run->step->name) + 1);
    if (account_is_team(&account.id)) {
        AUTO_STRING owner = account_owner(&account.id);
        memcpy(unborn.owner, owner, strlen(owner) + 1);
    }
    struct setting_change change = {.bucket = bucket != NULL ? bucket : &unborn,
                                    .kind = run->step->config,
                                    .value = bytes_slice(&run->step->value),
                                    .earlier_kinds = run->step->earlier_kinds};
    TRY(bucket_setting_check(run->io, run->meta, &change, &found));
    return found != NULL ? provision_conflict(run, mem_format("%s", found->cause)) : OK;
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
    bool lowers = change.quota.bytes != 0 && change.quota.bytes < report.quota.bytes;
    if (run->step->only_lowers && !lowers)
        *out_state = STEP_CURRENT;
    return OK;
}

static enum err apply_quota(struct step_run *run, const struct bucket *bucket)
{
    struct quota_change change = quota_of(run->step);
    uint64_t missing_bytes = 0;
    change.bucket_id = bucket->id;
    enum err err = budget_set_quota(run->io, run->meta, bucket, &change, &missing_bytes);
    if (err != ERR_QUOTA)
        return err;
    if (missing_bytes == 0)
        return provision_conflict(run, mem_format("its account has a quota, so it needs one too"));
    return provision_conflict(run, mem_format("it exceeds the quota of its account by %" PRIu64
                                              " bytes; raise that, or lower another bucket's",
                                              missing_bytes));
}

/* A creation can have been interrupted before the bucket got its share of the account's quota. */
static enum err examine_creation(struct step_run *run, const struct bucket *bucket,
                                 enum step_state *out_state)
{
    AUTO_VALUE(step_account) account = {0};
    TRY(step_account_load(run, &account));
    *out_state =
        state_of(bucket != NULL,
                 bucket != NULL && (bucket->has_quota || number_of(account.stored, "quota") == 0));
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
    err = bucket != NULL ? provision_account_check_bucket(run, bucket) : OK;
    if (err == ERR_INVALID && run->step->only_lowers)
        return OK; /* the bucket's own item reports the conflict */
    TRY(err);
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
    return examine_creation(run, bucket, out_state);
}

static enum err apply_setting(struct step_run *run)
{
    const struct provision_step *step = run->step;
    struct bucket bucket;
    TRY(meta_bucket_find(run->io, run->meta, name_of(run), &bucket));
    TRY(provision_account_check_bucket(run, &bucket));
    if (step->kind == STEP_BUCKET_NOTIFICATION)
        return apply_notification(run, &bucket);
    if (step->kind == STEP_BUCKET_REPLICATION)
        return provision_replication_apply(run, &bucket);
    if (step->kind == STEP_BUCKET_QUOTA)
        return apply_quota(run, &bucket);
    if (step->kind == STEP_BUCKET_CLASS) {
        uint8_t id = 0;
        TRY(meta_class_find(run->io, run->meta, bytes_slice(&step->value), &id));
        return meta_bucket_class_put(run->io, run->meta, bucket.id, id);
    }
    AUTO(s3_policy) policy = NULL;
    if (step->config == BUCKET_CONFIG_POLICY && step->value.bytes > 0) {
        TRY(prepare_policy(run, name_of(run), &policy));
        policy_log_bucket_warnings(run->io, run->meta, &bucket, policy);
    }
    const struct setting_conflict *found = NULL;
    enum err err = bucket_configure(
        run->io, run->meta, &bucket, step->config,
        policy != NULL ? s3_policy_text(policy) : bytes_slice(&step->value), &found);
    return found != NULL ? provision_conflict(run, mem_format("%s", found->cause)) : err;
}

/* --- any step --- */

enum err provision_step_examine(struct step_run *run, enum step_state *out_state)
{
    *out_state = STEP_CURRENT;
    switch (run->step->kind) {
    case STEP_REFUSED:
        return provision_conflict(run, slice_to_text(bytes_slice(&run->step->value)));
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
    case STEP_NEEDS_ALLOWED:
        return provision_account_check_allowed(run);
    case STEP_ACCOUNT:
        return provision_account_examine(run, out_state);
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
    case STEP_NEEDS_ALLOWED:
    case STEP_REFUSED:
        return OK;
    case STEP_ACCOUNT:
        return apply_account(run);
    case STEP_TARGET:
        return store_target(run, TARGET_ENSURE, NULL);
    case STEP_KMS_KEY:
        return create_kms_key(run);
    case STEP_POLICY:
        return apply_policy(run);
    case STEP_GROUP:
        return apply_record(run, ACCESS_GROUP);
    case STEP_USER:
        return apply_record(run, ACCESS_USER);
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

char *provision_step_error(struct step_run *run, enum err err)
{
    AUTO_STRING cause = TAKE(run->cause);
    return mem_format("%s: %s: %s", run->step->origin, run->step->subject,
                      cause != NULL ? cause
                      : provision_classify(err) != ERR_INVALID
                          ? "the metadata is unavailable or busy"
                          : err_text(err));
}

enum err provision_classify(enum err err)
{
    if (meta_err_passes(err) || err == ERR_CLOSED || err == ERR_CANCELED || err == ERR_FENCED ||
        err == ERR_STALE || err == ERR_STALE_EPOCH)
        return ERR_BUSY;
    if (err == ERR_NOT_FOUND || err == ERR_LOCKED || err == ERR_PRECONDITION)
        return ERR_PRECONDITION;
    return ERR_INVALID;
}
