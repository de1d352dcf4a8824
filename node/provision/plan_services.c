/* KMS keys, notification targets and their rules in a provisioning file. See plan_reader.h. */
#include "plan_reader.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "gateway/bucket_setting.h"
#include "gateway/target_definition.h"
#include "kms/envelope.h"
#include "s3/xml.h"

enum err plan_read_kms_key(struct plan_reader *reader, const struct tree_node *key,
                           const struct tree_node *value)
{
    struct provision_step *step = NULL;
    if (!kms_name_is_valid(slice_of_text(key->text)))
        return reader_fail(
            reader, key,
            "a name has 1 to %d letters, digits, '-', '_' and '.', without \"..\", and starts and "
            "ends with a letter or digit",
            KMS_NAME_BYTES_MAX);
    if (value->kind == TREE_TEXT || value->count > 0)
        return reader_fail(reader, value, "a key has no settings");
    return reader_add_step(reader, STEP_KMS_KEY, key, &step);
}

/* --- targets --- */

static const char *placeholder_url(const struct tree_node *settings)
{
    if (tree_get(settings, "topic") != NULL)
        return "kafkas://host.invalid";
    if (tree_get(settings, "exchange") != NULL || tree_get(settings, "routing_key") != NULL)
        return "amqps://host.invalid";
    return tree_get(settings, "subject") != NULL ? "tls://host.invalid" : "https://host.invalid";
}

/* A valid value for a field whose file or variable is not read. "" leaves it unset. */
static const char *placeholder(const struct tree_node *settings, const char *field)
{
    if (strcmp(field, "url") == 0)
        return placeholder_url(settings);
    if (strcmp(field, "sasl_mechanism") == 0)
        return "PLAIN";
    if (strcmp(field, "when_full") == 0)
        return "reject";
    return strcmp(field, "ca") == 0 ? "" : "placeholder";
}

/* Any text of a target can come from a file or a variable: a URL can contain a secret too. */
static enum err read_field(struct plan_reader *reader, const struct tree_node *settings,
                           const char *field, const struct tree_node *node, json_t **out_value)
{
    if (target_field_is_boolean(field)) {
        bool value = false;
        TRY(reader_bool(reader, node, &value));
        *out_value = json_boolean(value);
    } else if (strcmp(field, "max_events") == 0) {
        uint64_t count = 0;
        if (text_parse_u64(slice_of_text(node->text), INT64_MAX, &count) != OK)
            return reader_fail(reader, node, "expected a number of events");
        *out_value = json_integer((json_int_t)count);
    } else {
        char *text = NULL;
        TRY(reader_secret(reader, node, placeholder(settings, field),
                          strcmp(field, "password") == 0, &text));
        *out_value = json_string(text);
        secret_free(text);
    }
    return *out_value != NULL ? OK : reader_fail(reader, node, "the value is not UTF-8");
}

static enum err read_definition(struct plan_reader *reader, const struct tree_node *key,
                                const struct tree_node *settings, json_t *definition)
{
    AUTO_VALUE(bytes) cause = {.max = TARGET_ERROR_BYTES_MAX};
    struct provision_step *step = NULL;
    for (uint32_t i = 0; i < settings->count; i++) {
        json_t *value = NULL;
        reader->setting = settings->items[i].key->text;
        TRY(read_field(reader, settings, reader->setting, settings->items[i].value, &value));
        (void)json_object_set_new(definition, reader->setting, value); /* only memory can fail */
    }
    reader->setting = NULL;
    if (target_definition_check(definition, &cause) != OK)
        return reader_fail(reader, key, "%.*s", SLICE_PRINT(bytes_slice(&cause)));
    TRY(reader_add_step(reader, STEP_TARGET, key, &step));
    step->has_secret_url = reader_is_reference(tree_get(settings, "url"));
    char *text = json_dumps(definition, JSON_COMPACT | JSON_SORT_KEYS);
    bytes_append_text(&step->value, text);
    secret_free(text);
    return step->value.overflow ? reader_fail(reader, key, "the definition is too large") : OK;
}

enum err plan_read_target(struct plan_reader *reader, const struct tree_node *key,
                          const struct tree_node *value)
{
    AUTO_VALUE(bytes) list = {.max = TARGET_ERROR_BYTES_MAX};
    for (const char *const *field = TARGET_DEFINITION_FIELDS; *field != NULL; field++)
        bytes_append_format(&list, "%s%s", list.bytes > 0 ? ", " : "", *field);
    assert(!list.overflow);
    AUTO_STRING keys = slice_to_text(bytes_slice(&list));
    TRY(reader_secret_mapping(reader, value, keys));
    if (tree_get(reader->root, "targets")->count > EVENT_TARGETS_MAX)
        return reader_fail(reader, key, "at most %d targets are allowed", EVENT_TARGETS_MAX);
    json_t *definition = json_pack("{s:s}", "name", key->text);
    enum err err = read_definition(reader, key, value, definition);
    json_decref(definition);
    return err;
}

/* --- notification rules --- */

/* `targets` collects the names that the rules use, in place of the server's targets. */
static enum err write_destination(struct plan_reader *reader, const struct tree_node *node,
                                  struct event_target_list *targets, struct xml_writer *xml)
{
    const char *name = NULL;
    TRY(reader_text(reader, node, &name));
    if (!event_target_name_is_valid(slice_of_text(name)))
        return reader_fail(reader, node, "expected the name of a target");
    AUTO_STRING arn = mem_format("arn:aws:sqs:us-east-1:" S3_ACCOUNT_ID ":%s", name);
    xml_element_text(xml, "Queue", arn);
    for (uint32_t i = 0; i < targets->count; i++) {
        if (strcmp(targets->targets[i].name, name) == 0)
            return OK;
    }
    if (targets->count == EVENT_TARGETS_MAX)
        return reader_fail(reader, node, "at most %d targets are allowed", EVENT_TARGETS_MAX);
    struct event_target *target = &targets->targets[targets->count++];
    memcpy(target->name, name, strlen(name) + 1);
    target->id = UINT64_MAX - targets->count; /* the longest to encode */
    TRY(reader_require_allowed(reader, "targets", node, name));
    return reader_require(reader, STEP_NEEDS_TARGET, "targets", node, name);
}

static enum err write_filter(struct plan_reader *reader, const struct tree_node *rule,
                             struct xml_writer *xml)
{
    static const char *const names[] = {"prefix", "suffix"};
    if (tree_get(rule, "prefix") == NULL && tree_get(rule, "suffix") == NULL)
        return OK;
    xml_open(xml, "Filter");
    xml_open(xml, "S3Key");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *value = NULL;
        if (tree_get(rule, names[i]) == NULL)
            continue;
        TRY(reader_text(reader, tree_get(rule, names[i]), &value));
        xml_open(xml, "FilterRule");
        xml_element_text(xml, "Name", names[i]);
        xml_element_text(xml, "Value", value);
        xml_close(xml);
    }
    xml_close(xml);
    xml_close(xml);
    return OK;
}

static enum err write_rule(struct plan_reader *reader, const struct tree_node *rule,
                           uint32_t number, struct event_target_list *targets,
                           struct xml_writer *xml)
{
    TRY(reader_mapping(reader, rule, "target, events, prefix, suffix, id"));
    const struct tree_node *events = tree_get(rule, "events");
    if (tree_get(rule, "target") == NULL || events == NULL)
        return reader_fail(reader, rule, "a rule needs target and events");
    AUTO_STRING default_id = mem_format("rule-%u", number);
    const char *text = default_id;
    if (tree_get(rule, "id") != NULL)
        TRY(reader_text(reader, tree_get(rule, "id"), &text));
    xml_open(xml, "QueueConfiguration");
    xml_element_text(xml, "Id", text);
    TRY(write_destination(reader, tree_get(rule, "target"), targets, xml));
    for (uint32_t i = 0; i < reader_count(events); i++) {
        TRY(reader_text(reader, reader_item(events, i), &text));
        xml_element_text(xml, "Event", text);
    }
    TRY(write_filter(reader, rule, xml));
    xml_close(xml);
    return OK;
}

enum err plan_read_notifications(struct plan_reader *reader, const struct tree_node *rules)
{
    AUTO(event_target_list) targets = mem_new(struct event_target_list);
    AUTO_VALUE(bytes) document = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "NotificationConfiguration", true);
    for (uint32_t i = 0; i < reader_count(rules); i++)
        TRY(write_rule(reader, reader_item(rules, i), i + 1, targets, &xml));
    xml_finish(&xml);
    if (document.overflow)
        return reader_fail(reader, rules, "the setting is too large");

    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(s3_failure) failure = {0};
    struct provision_step *step = NULL;
    struct bucket longest = {0};
    memset(longest.name, 'a', sizeof longest.name - 1);
    memset(longest.owner, 'a', sizeof longest.owner - 1);
    enum s3_error error = bucket_setting_encode_notification(&longest, bytes_slice(&document),
                                                             targets, &failure, &stored);
    TRY(reader_check(reader, rules, error, &failure));
    TRY(reader_add_step(reader, STEP_BUCKET_NOTIFICATION, rules, &step));
    bytes_append(&step->value, bytes_slice(&document));
    return OK;
}
