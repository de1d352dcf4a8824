/* The section `buckets` of a provisioning file. Each setting becomes the document that its S3
 * operation takes, and the gateway validates and encodes that. See plan_reader.h. */
#include "plan_reader.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/size.h"
#include "base/text.h"
#include "gateway/bucket_setting.h"
#include "kms/envelope.h"
#include "meta/bucket_lookup.h"
#include "meta/class_names.h"
#include "meta/quota.h"
#include "meta/rate_limits.h"
#include "s3/json_fields.h"
#include "s3/lifecycle.h"
#include "s3/name.h"
#include "s3/xml.h"
#include "snapshot_schedule.h"

#include <ctype.h>

/* What one setting needs to know of earlier ones. */
struct bucket_reader {
    struct plan_reader *reader;
    const struct tree_node *settings;
    bool blocks_public_policy;
};

/* --- steps --- */

static struct provision_step *last_step(const struct plan_reader *reader)
{
    return &reader->plan->steps[reader->plan->step_count - 1];
}

static enum err add_value(struct plan_reader *reader, const struct tree_node *node,
                          enum bucket_config_kind kind, struct slice value)
{
    struct provision_step *step = NULL;
    TRY(reader_add_step(reader, STEP_BUCKET_CONFIG, node, &step));
    step->config = kind;
    bytes_append(&step->value, value);
    assert(!step->value.overflow);
    return OK;
}

static enum err add_absent(struct plan_reader *reader, const struct tree_node *node,
                           enum bucket_config_kind kind)
{
    return add_value(reader, node, kind, slice_of(NULL, 0));
}

static enum err encode(struct plan_reader *reader, const struct tree_node *node,
                       enum bucket_config_kind kind, const struct bytes *document,
                       struct bytes *out_value)
{
    AUTO_VALUE(s3_failure) failure = {0};
    if (document->overflow)
        return reader_fail(reader, node, "the setting is too large");
    return reader_check(reader, node,
                        bucket_setting_encode(kind, bytes_slice(document), &failure, out_value),
                        &failure);
}

static enum err add_document(struct plan_reader *reader, const struct tree_node *node,
                             enum bucket_config_kind kind, const struct bytes *document)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(encode(reader, node, kind, document, &value));
    return add_value(reader, node, kind, bytes_slice(&value));
}

static bool is_none(const struct tree_node *node)
{
    return reader_is_word(node, "none") || reader_is_bool(node, false);
}

/* --- access --- */

static enum err read_public_access_block(struct bucket_reader *bucket, const struct tree_node *node)
{
    static const char *const members[] = {"BlockPublicAcls", "IgnorePublicAcls",
                                          "BlockPublicPolicy", "RestrictPublicBuckets"};
    struct plan_reader *reader = bucket->reader;
    if (is_none(node))
        return add_absent(reader, node, BUCKET_CONFIG_PUBLIC_ACCESS);
    bool all = reader_is_bool(node, true);
    if (!all && node->kind != TREE_MAPPING)
        return reader_fail(reader, node, "expected true, false or a mapping");
    if (!all)
        TRY(reader_mapping(
            reader, node,
            "BlockPublicAcls, IgnorePublicAcls, BlockPublicPolicy, RestrictPublicBuckets"));
    AUTO_VALUE(bytes) document = {.max = PROVISION_FILE_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "PublicAccessBlockConfiguration", true);
    for (size_t i = 0; i < COUNT_OF(members); i++) {
        bool value = all;
        if (tree_get(node, members[i]) != NULL)
            TRY(reader_bool(reader, tree_get(node, members[i]), &value));
        xml_element_bool(&xml, members[i], value);
        if (strcmp(members[i], "BlockPublicPolicy") == 0)
            bucket->blocks_public_policy = value;
    }
    xml_finish(&xml);
    return add_document(reader, node, BUCKET_CONFIG_PUBLIC_ACCESS, &document);
}

static enum err read_ownership(struct bucket_reader *bucket, const struct tree_node *node)
{
    const char *name = NULL;
    TRY(reader_text(bucket->reader, node, &name));
    AUTO_VALUE(bytes) document = {.max = PROVISION_FILE_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "OwnershipControls", true);
    xml_open(&xml, "Rule");
    xml_element_text(&xml, "ObjectOwnership", name);
    xml_finish(&xml);
    return add_document(bucket->reader, node, BUCKET_CONFIG_OWNERSHIP, &document);
}

static enum err read_policy(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    AUTO(s3_policy) policy = NULL;
    if (is_none(node))
        return add_absent(reader, node, BUCKET_CONFIG_POLICY);
    TRY(reader_policy(reader, node, slice_of_text(reader->name), &policy));
    if (s3_policy_is_public(policy) && bucket->blocks_public_policy)
        return reader_fail(reader, node, "public_access_block forbids a public policy");
    if (s3_policy_is_public(policy) && flag_of(reader->account, "block_public"))
        return reader_fail(reader, node, "the account's block_public forbids a public policy");
    return add_value(reader, node, BUCKET_CONFIG_POLICY, s3_policy_text(policy));
}

/* The last three have the names that `mc anonymous set` uses. */
static const struct anonymous_level {
    const char *name, *bucket_actions, *object_actions;
} ANONYMOUS_LEVELS[] = {
    {"read", "", "\"s3:GetObject\""},
    {"download", ",\"s3:ListBucket\"", "\"s3:GetObject\""},
    {"upload", "", "\"s3:PutObject\",\"s3:AbortMultipartUpload\",\"s3:ListMultipartUploadParts\""},
    {"public", ",\"s3:ListBucket\",\"s3:ListBucketMultipartUploads\"",
     "\"s3:GetObject\",\"s3:PutObject\",\"s3:DeleteObject\",\"s3:AbortMultipartUpload\","
     "\"s3:ListMultipartUploadParts\""},
};

static char *anonymous_policy(const struct anonymous_level *level, const char *bucket)
{
    return mem_format("{\"Version\":\"2012-10-17\",\"Statement\":["
                      "{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":[\"*\"]},"
                      "\"Action\":[\"s3:GetBucketLocation\"%s],\"Resource\":[\"arn:aws:s3:::%s\"]},"
                      "{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":[\"*\"]},"
                      "\"Action\":[%s],\"Resource\":[\"arn:aws:s3:::%s/*\"]}]}",
                      level->bucket_actions, bucket, level->object_actions, bucket);
}

bool plan_is_anonymous_policy(struct slice text, const char *bucket)
{
    for (size_t i = 0; i < COUNT_OF(ANONYMOUS_LEVELS); i++) {
        AUTO_STRING policy = anonymous_policy(&ANONYMOUS_LEVELS[i], bucket);
        if (slice_equal_text(text, policy))
            return true;
    }
    return false;
}

static enum err read_anonymous(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    if (tree_get(bucket->settings, "policy") != NULL)
        return reader_fail(reader, node,
                           "cannot be combined with policy, because it sets the bucket policy; "
                           "allow Principal \"*\" in the policy instead");
    if (is_none(node))
        return read_policy(bucket, node);
    for (size_t i = 0; i < COUNT_OF(ANONYMOUS_LEVELS); i++) {
        const struct anonymous_level *level = &ANONYMOUS_LEVELS[i];
        if (!reader_is_word(node, level->name))
            continue;
        AUTO_STRING text = anonymous_policy(level, reader->name);
        struct tree_node policy = {
            .kind = TREE_TEXT, .file = node->file, .line = node->line, .text = text};
        return read_policy(bucket, &policy);
    }
    return reader_fail(reader, node, "expected none, read, download, upload or public");
}

/* --- versions --- */

static enum err add_versioning(struct plan_reader *reader, const struct tree_node *node,
                               uint8_t state)
{
    return add_value(reader, node, BUCKET_CONFIG_VERSIONING, slice_of(&state, 1));
}

static enum err read_versioning(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    const struct tree_node *lock = tree_get(bucket->settings, "object_lock");
    if (reader_is_bool(node, true))
        return add_versioning(reader, node, VERSIONING_ENABLED);
    if (!reader_is_bool(node, false) && !reader_is_word(node, "suspended"))
        return reader_fail(reader, node, "expected true, false or suspended");
    if (lock != NULL && !is_none(lock))
        return reader_fail(reader, node, "object_lock requires versioning");
    TRY(add_versioning(reader, node, VERSIONING_SUSPENDED));
    last_step(reader)->only_if_set = reader_is_bool(node, false);
    return OK;
}

static enum err write_retention(struct plan_reader *reader, const struct tree_node *node,
                                struct xml_writer *xml)
{
    static const char *const members[][2] = {
        {"mode", "Mode"}, {"days", "Days"}, {"years", "Years"}};
    if (node->kind != TREE_MAPPING)
        return reader_fail(reader, node, "expected true, false, or a mapping with mode and days");
    TRY(reader_mapping(reader, node, "mode, days, years"));
    xml_open(xml, "Rule");
    xml_open(xml, "DefaultRetention");
    for (size_t i = 0; i < COUNT_OF(members); i++) {
        const char *text = NULL;
        if (tree_get(node, members[i][0]) == NULL)
            continue;
        TRY(reader_text(reader, tree_get(node, members[i][0]), &text));
        AUTO_STRING upper = mem_format("%s", text);
        for (char *c = upper; *c != '\0'; c++)
            *c = (char)toupper((unsigned char)*c);
        xml_element_text(xml, members[i][1], upper);
    }
    return OK;
}

static enum err read_object_lock(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    if (is_none(node))
        return add_absent(reader, node, BUCKET_CONFIG_OBJECT_LOCK);
    AUTO_VALUE(bytes) document = {.max = PROVISION_FILE_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "ObjectLockConfiguration", true);
    xml_element_text(&xml, "ObjectLockEnabled", "Enabled");
    if (!reader_is_bool(node, true))
        TRY(write_retention(reader, node, &xml));
    xml_finish(&xml);
    if (reader_setting(reader, bucket->settings, "versioning") == NULL)
        TRY(add_versioning(reader, node, VERSIONING_ENABLED));
    reader->setting = "object_lock";
    return add_document(reader, node, BUCKET_CONFIG_OBJECT_LOCK, &document);
}

/* --- snapshots --- */

static enum err read_duration(struct plan_reader *reader, const struct tree_node *node,
                              uint64_t *out_seconds)
{
    const char *text = NULL;
    TRY(reader_text(reader, node, &text));
    return duration_parse(text, out_seconds) == OK
               ? OK
               : reader_fail(reader, node, "expected a duration such as 15m, 6h or 7d");
}

static enum err read_schedule(struct plan_reader *reader, const struct tree_item *item,
                              struct snapshot_schedules *schedules)
{
    struct snapshot_schedule settings = {.lock_s = 0};
    const struct tree_node *keep = tree_get(item->value, "keep");
    const struct tree_node *lock = tree_get(item->value, "lock");
    const char *text = NULL;
    TRY(reader_mapping(reader, item->value, "interval, keep, lock"));
    if (tree_get(item->value, "interval") == NULL || keep == NULL)
        return reader_fail(reader, item->key, "a schedule needs interval and keep");
    TRY(read_duration(reader, tree_get(item->value, "interval"), &settings.interval_s));
    if (lock != NULL && !is_none(lock))
        TRY(read_duration(reader, lock, &settings.lock_s));
    TRY(reader_text(reader, keep, &text));
    if (text_parse_u64(slice_of_text(text), UINT64_MAX, &settings.keep) != OK)
        return reader_fail(reader, keep, "expected a number of snapshots");
    const char *cause = snapshot_schedules_set(schedules, slice_of_text(item->key->text), settings);
    return cause == NULL ? OK : reader_fail(reader, item->key, "%s", cause);
}

static enum err read_snapshots(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    struct snapshot_schedules schedules = {.count = 0};
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    if (is_none(node))
        return add_absent(reader, node, BUCKET_CONFIG_SNAPSHOT_SCHEDULE);
    if (node->kind != TREE_MAPPING)
        return reader_fail(reader, node, "expected a mapping from names to schedules, or none");
    for (uint32_t i = 0; i < node->count; i++)
        TRY(read_schedule(reader, &node->items[i], &schedules));
    snapshot_schedules_encode(&schedules, &value);
    return add_value(reader, node, BUCKET_CONFIG_SNAPSHOT_SCHEDULE, bytes_slice(&value));
}

/* --- rules --- */

/* A list of rules, or the AWS CLI's document whose `member` is that list, or a file of either. */
static enum err read_rules(struct plan_reader *reader, const struct tree_node *node,
                           enum bucket_config_kind kind, const char *root, const char *member)
{
    TRY(reader_include(reader, &node));
    if (tree_get(node, member) != NULL) {
        /* The AWS CLI prints this default beside the lifecycle rules. */
        const struct tree_node *minimum = tree_get(node, "TransitionDefaultMinimumObjectSize");
        if (minimum == NULL || !reader_is_word(minimum, "all_storage_classes_128K") ||
            node->count != 2)
            TRY(reader_mapping(reader, node, member));
        node = tree_get(node, member);
    }
    if (is_none(node) || reader_count(node) == 0)
        return add_absent(reader, node, kind);
    AUTO_VALUE(bytes) document = {.max = PROVISION_FILE_BYTES_MAX};
    /* Each rule alone first, so that an error has the line of its rule. */
    for (uint32_t i = 0; i < reader_count(node); i++) {
        AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
        if (reader_item(node, i)->kind != TREE_MAPPING)
            return reader_fail(reader, reader_item(node, i),
                               "expected a list of rules, {file: PATH} or none");
        TRY(reader_xml(reader, root, member, reader_item(node, i), &document));
        TRY(encode(reader, reader_item(node, i), kind, &document, &value));
        bytes_clear(&document);
    }
    TRY(reader_xml(reader, root, member, node, &document));
    return add_document(reader, node, kind, &document);
}

static enum err read_cors(struct bucket_reader *bucket, const struct tree_node *node)
{
    return read_rules(bucket->reader, node, BUCKET_CONFIG_CORS, "CORSConfiguration", "CORSRules");
}

static enum err read_website(struct bucket_reader *bucket, const struct tree_node *node)
{
    AUTO_VALUE(bytes) document = {.max = PROVISION_FILE_BYTES_MAX};
    if (is_none(node))
        return add_absent(bucket->reader, node, BUCKET_CONFIG_WEBSITE);
    TRY(reader_include(bucket->reader, &node));
    TRY(reader_xml(bucket->reader, "WebsiteConfiguration", NULL, node, &document));
    return add_document(bucket->reader, node, BUCKET_CONFIG_WEBSITE, &document);
}

static enum err read_notifications(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct tree_node no_rules = {.kind = TREE_LIST, .file = node->file, .line = node->line};
    return plan_read_notifications(bucket->reader, is_none(node) ? &no_rules : node);
}

static enum err read_replication(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    const struct tree_node *versioning = tree_get(bucket->settings, "versioning");
    const struct tree_node *lock = tree_get(bucket->settings, "object_lock");
    if (versioning != NULL && !reader_is_bool(versioning, true))
        return reader_fail(reader, node, "replication requires versioning");
    if (versioning == NULL && (lock == NULL || is_none(lock))) {
        reader->setting = "versioning";
        TRY(add_versioning(reader, node, VERSIONING_ENABLED));
        reader->setting = "replication";
    }
    return plan_read_replication(reader, node);
}

static enum err require_classes(struct plan_reader *reader, const struct tree_node *node,
                                const struct lifecycle_transitions *transitions)
{
    for (uint32_t i = 0; i < transitions->count; i++) {
        AUTO_STRING name = slice_to_text(transitions->items[i].storage_class);
        if (lifecycle_class_rank(slice_of_text(name)) != 0)
            continue;
        if (!class_name_is_valid(slice_of_text(name)))
            return reader_fail(reader, node, "'%.80s' is not the name of a storage class", name);
        TRY(reader_require(reader, STEP_NEEDS_CUSTOM_CLASS, NULL, node, name));
    }
    return OK;
}

static enum err read_lifecycle(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    AUTO(lifecycle) lifecycle = NULL;
    TRY(read_rules(reader, node, BUCKET_CONFIG_LIFECYCLE, "LifecycleConfiguration", "Rules"));
    struct slice stored = bytes_slice(&last_step(reader)->value);
    if (stored.bytes == 0)
        return OK;
    TRY(reader_check(reader, node, lifecycle_load(stored, &lifecycle), NULL));
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        TRY(require_classes(reader, node, &lifecycle->rules[i].transitions));
        TRY(require_classes(reader, node, &lifecycle->rules[i].noncurrent_transitions));
    }
    return OK;
}

/* --- the rest --- */

static enum err require_kms_key(struct plan_reader *reader, const struct tree_node *node,
                                const char **out_key_id)
{
    struct slice name;
    TRY(reader_text(reader, node, out_key_id));
    if (kms_name_of_key_id(slice_of_text(*out_key_id), &name) != OK)
        return reader_fail(reader, node, "expected the name of a KMS key");
    AUTO_STRING text = slice_to_text(name);
    if (strcmp(text, KMS_DEFAULT_KEY) == 0)
        return OK;
    TRY(reader_require_allowed(reader, "kms_keys", node, text));
    return reader_require(reader, STEP_NEEDS_KMS_KEY, "kms_keys", node, text);
}

static enum err read_encryption(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    const struct tree_node *key = tree_get(node, "kms_key");
    const char *key_id = NULL;
    if (is_none(node))
        return add_absent(reader, node, BUCKET_CONFIG_ENCRYPTION);
    if (key != NULL) {
        TRY(reader_mapping(reader, node, "kms_key"));
        TRY(require_kms_key(reader, key, &key_id));
    } else if (!reader_is_bool(node, true) && !reader_is_word(node, "sse-s3") &&
               !reader_is_word(node, "AES256")) {
        return reader_fail(reader, node, "expected sse-s3, {kms_key: NAME} or none");
    }
    AUTO_VALUE(bytes) document = {.max = PROVISION_FILE_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "ServerSideEncryptionConfiguration", true);
    xml_open(&xml, "Rule");
    xml_open(&xml, "ApplyServerSideEncryptionByDefault");
    xml_element_text(&xml, "SSEAlgorithm", key_id != NULL ? "aws:kms" : "AES256");
    if (key_id != NULL)
        xml_element_text(&xml, "KMSMasterKeyID", key_id);
    xml_finish(&xml);
    return add_document(reader, node, BUCKET_CONFIG_ENCRYPTION, &document);
}

static enum err read_tags(struct bucket_reader *bucket, const struct tree_node *node)
{
    if (is_none(node))
        return add_absent(bucket->reader, node, BUCKET_CONFIG_TAGS);
    if (node->kind != TREE_MAPPING)
        return reader_fail(bucket->reader, node, "expected a mapping from keys to values, or none");
    AUTO_VALUE(bytes) document = {.max = PROVISION_FILE_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "Tagging", true);
    xml_open(&xml, "TagSet");
    for (uint32_t i = 0; i < node->count; i++) {
        const char *value = NULL;
        TRY(reader_text(bucket->reader, node->items[i].value, &value));
        xml_open(&xml, "Tag");
        xml_element_text(&xml, "Key", node->items[i].key->text);
        xml_element_text(&xml, "Value", value);
        xml_close(&xml);
    }
    xml_finish(&xml);
    return add_document(bucket->reader, node, BUCKET_CONFIG_TAGS, &document);
}

static enum err read_limit(struct plan_reader *reader, const struct tree_node *node,
                           const char *field, json_t *limits)
{
    const char *text = NULL;
    uint64_t limit = 0;
    bool is_size = strcmp(field, "bytes") == 0;
    if (node == NULL)
        return OK;
    TRY(reader_text(reader, node, &text));
    enum err err = is_size ? size_parse(text, &limit)
                           : text_parse_u64(slice_of_text(text), UINT64_MAX, &limit);
    if (!is_none(node) && (err != OK || limit == 0 || limit > META_QUOTA_MAX))
        return reader_fail(reader, node, "expected none, or %s",
                           is_size ? "a size from 1B to 8PiB, such as 500GB or 1.5TiB"
                                   : "a number of objects from 1 to 2^53");
    (void)json_object_set_new(limits, field, json_integer((json_int_t)limit)); /* only memory */
    return OK;
}

static enum err read_quota(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    struct provision_step *step = NULL;
    TRY(reader_add_step(reader, STEP_BUCKET_QUOTA, node, &step));
    step->fields = json_object();
    if (node->kind != TREE_MAPPING) {
        TRY(read_limit(reader, node, "bytes", step->fields));
        return read_limit(reader, is_none(node) ? node : NULL, "objects", step->fields);
    }
    TRY(reader_mapping(reader, node, "bytes, objects"));
    TRY(read_limit(reader, tree_get(node, "bytes"), "bytes", step->fields));
    return read_limit(reader, tree_get(node, "objects"), "objects", step->fields);
}

static enum err read_rate_limits(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct rate_limits limits;
    uint8_t stored[RATE_LIMITS_STORED_BYTES];
    TRY(reader_limits(bucket->reader, node, &limits));
    return add_value(bucket->reader, node, BUCKET_CONFIG_LIMITS,
                     rate_limits_encode(limits, stored));
}

static enum err read_storage_class(struct bucket_reader *bucket, const struct tree_node *node)
{
    struct plan_reader *reader = bucket->reader;
    struct provision_step *step = NULL;
    const char *name = NULL;
    TRY(reader_text(reader, node, &name));
    if (!class_name_is_valid(slice_of_text(name)))
        return reader_fail(reader, node, "expected the name of a class, such as STANDARD_IA");
    TRY(reader_require(reader, STEP_NEEDS_CLASS, NULL, node, name));
    TRY(reader_add_step(reader, STEP_BUCKET_CLASS, node, &step));
    bytes_append_text(&step->value, name);
    return OK;
}

/* In the order of application: what protects objects comes before what admits or expires them. */
static const struct setting_reader {
    const char *key;
    enum err (*read)(struct bucket_reader *bucket, const struct tree_node *node);
} SETTINGS[] = {
    {"encryption", read_encryption},
    {"versioning", read_versioning},
    {"object_lock", read_object_lock},
    {"snapshots", read_snapshots},
    {"quota", read_quota},
    {"limits", read_rate_limits},
    {"storage_class", read_storage_class},
    {"tags", read_tags},
    {"public_access_block", read_public_access_block},
    {"ownership", read_ownership},
    {"cors", read_cors},
    {"website", read_website},
    {"notifications", read_notifications},
    {"lifecycle", read_lifecycle},
    {"anonymous", read_anonymous},
    {"policy", read_policy},
    {"replication", read_replication}, /* last, because a target can be down */
};
enum { SETTING_COUNT = COUNT_OF(SETTINGS) };

static enum err check_keys(struct plan_reader *reader, const struct tree_node *settings)
{
    AUTO_VALUE(bytes) list = {.max = S3_FAILURE_MESSAGE_BYTES_MAX};
    for (size_t i = 0; i < SETTING_COUNT; i++)
        bytes_append_format(&list, "%s, ", SETTINGS[i].key);
    bytes_append_text(&list, "account");
    AUTO_STRING keys = slice_to_text(bytes_slice(&list));
    return reader_mapping(reader, settings, keys);
}

static enum err begin_bucket(struct plan_reader *reader, const struct tree_node *key,
                             const struct tree_node *value)
{
    const char *account = NULL;
    if (!s3_bucket_name_valid(slice_of_text(key->text)))
        return reader_fail(reader, key, BUCKET_NAME_RULE);
    TRY(check_keys(reader, value));
    const struct tree_node *node = reader_setting(reader, value, "account");
    if (node != NULL) {
        TRY(reader_text(reader, node, &account));
        TRY(reader_enter_account(reader, node, slice_of_text(account)));
    }
    reader->setting = NULL;
    return OK;
}

static enum err read_bucket(struct plan_reader *reader, const struct tree_node *key,
                            const struct tree_node *value)
{
    struct bucket_reader bucket = {.reader = reader, .settings = value};
    struct provision_step *step = NULL;
    TRY(begin_bucket(reader, key, value));
    TRY(reader_add_step(reader, STEP_BUCKET, key, &step));
    uint32_t first = reader->plan->step_count;
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        const struct tree_node *node = reader_setting(reader, value, SETTINGS[i].key);
        if (node != NULL)
            TRY(SETTINGS[i].read(&bucket, node));
    }
    struct provision_step *steps = reader->plan->steps;
    uint32_t kinds = 0;
    steps[first - 1].setting_count = reader->plan->step_count - first;
    for (uint32_t i = first; i < reader->plan->step_count; i++) {
        steps[i].earlier_kinds = kinds;
        kinds |= steps[i].kind == STEP_BUCKET_CONFIG ? BUCKET_CONFIG_BIT(steps[i].config) : 0;
    }
    return OK;
}

/* Whether it is a team's, and declares no size. */
static bool takes_share(const struct tree_node *settings)
{
    const struct tree_node *quota = tree_get(settings, "quota");
    return tree_get(settings, "account") != NULL &&
           (quota == NULL || (quota->kind == TREE_MAPPING && tree_get(quota, "bytes") == NULL));
}

enum err plan_read_quota_reduction(struct plan_reader *reader, const struct tree_node *key,
                                   const struct tree_node *value)
{
    struct bucket_reader bucket = {.reader = reader, .settings = value};
    if (tree_get(value, "account") == NULL || takes_share(value))
        return OK;
    mem_free(reader->item);
    reader->item = mem_format("quota of bucket %s", key->text);
    TRY(begin_bucket(reader, key, value));
    TRY(read_quota(&bucket, reader_setting(reader, value, "quota")));
    last_step(reader)->only_lowers = true;
    return OK;
}

enum err plan_read_bucket(struct plan_reader *reader, const struct tree_node *key,
                          const struct tree_node *value)
{
    return takes_share(value) ? OK : read_bucket(reader, key, value);
}

enum err plan_read_bucket_with_share(struct plan_reader *reader, const struct tree_node *key,
                                     const struct tree_node *value)
{
    return takes_share(value) ? read_bucket(reader, key, value) : OK;
}
