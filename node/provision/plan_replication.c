/* The setting `replication` of a bucket: one step for each target. See plan_reader.h. */
#include "plan_reader.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "base/size.h"
#include "gateway/replication_target.h"
#include "meta/class_names.h"
#include "s3/json_fields.h"
#include "s3/name.h"
#include "s3/tagging.h"

static void set_field(json_t *object, const char *field, json_t *value)
{
    (void)json_object_set_new(object, field, value); /* only memory can fail */
}

static bool is_none(const struct tree_node *node)
{
    return reader_is_word(node, "none") || reader_is_bool(node, false);
}

/* --- rules --- */

static enum err read_switch(struct plan_reader *reader, const struct tree_node *node,
                            const char *key, bool value, json_t *rule)
{
    if (tree_get(node, key) != NULL)
        TRY(reader_bool(reader, tree_get(node, key), &value));
    set_field(rule, key, json_boolean(value));
    return OK;
}

static enum err read_tags(struct plan_reader *reader, const struct tree_node *node, json_t *rule)
{
    AUTO_VALUE(s3_failure) failure = {0};
    struct tag tags[TAG_OBJECT_COUNT_MAX];
    if (node->kind != TREE_MAPPING || node->count == 0 || node->count > TAG_OBJECT_COUNT_MAX)
        return reader_fail(reader, node, "tags must map 1 to %d keys to values",
                           TAG_OBJECT_COUNT_MAX);
    json_t *pairs = json_object();
    set_field(rule, "tags", pairs);
    for (uint32_t i = 0; i < node->count; i++) {
        const char *value = NULL;
        TRY(reader_text(reader, node->items[i].value, &value));
        tags[i] = (struct tag){slice_of_text(node->items[i].key->text), slice_of_text(value)};
        set_field(pairs, node->items[i].key->text, json_string(value));
    }
    return reader_check(reader, node, tags_check(tags, node->count, TAG_OBJECT_COUNT_MAX, &failure),
                        &failure);
}

static enum err read_rule(struct plan_reader *reader, const struct tree_node *node, json_t *rule)
{
    const struct tree_node *tags = tree_get(node, "tags");
    const char *prefix = "";
    const char *class = "";
    if (node->kind != TREE_MAPPING)
        return reader_fail(reader, node, "expected a list of rules, or none");
    TRY(reader_mapping(reader, node,
                       "prefix, tags, existing, delete_markers, deletions, storage_class"));
    if (tree_get(node, "prefix") != NULL)
        TRY(reader_text(reader, tree_get(node, "prefix"), &prefix));
    if (prefix[0] != '\0' && s3_key_prefix_check(slice_of_text(prefix)) != S3_OK)
        return reader_fail(reader, node, "the prefix is longer than a key can be");
    if (tree_get(node, "storage_class") != NULL) {
        TRY(reader_text(reader, tree_get(node, "storage_class"), &class));
        if (!class_name_is_valid(slice_of_text(class)))
            return reader_fail(reader, node, "expected the name of a class, such as STANDARD_IA");
    }
    set_field(rule, "prefix", json_string(prefix));
    set_field(rule, "storage_class", json_string(class));
    TRY(read_switch(reader, node, "existing", true, rule));
    TRY(read_switch(reader, node, "delete_markers", tags == NULL, rule));
    TRY(read_switch(reader, node, "deletions", false, rule));
    if (tags == NULL)
        return OK;
    if (json_is_true(json_object_get(rule, "delete_markers")) ||
        json_is_true(json_object_get(rule, "deletions")))
        return reader_fail(reader, node,
                           "a rule with tags cannot have delete_markers or deletions");
    return read_tags(reader, tags, rule);
}

static enum err read_rules(struct plan_reader *reader, const struct tree_node *entry, json_t *rules)
{
    struct tree_node everything = {.kind = TREE_MAPPING, .file = entry->file, .line = entry->line};
    const struct tree_node *node = tree_get(entry, "rules");
    node = node != NULL ? node : &everything;
    if (node->kind == TREE_NULL)
        return reader_fail(reader, node, "expected a list of rules, or none");
    for (uint32_t i = 0; !is_none(node) && i < reader_count(node); i++) {
        json_t *rule = json_object();
        (void)json_array_append_new(rules, rule); /* only memory can fail */
        TRY(read_rule(reader, reader_item(node, i), rule));
    }
    return OK;
}

/* --- targets --- */

static enum err check(struct plan_reader *reader, const struct tree_node *node, enum err err,
                      const struct bytes *cause)
{
    return err == OK ? OK : reader_fail(reader, node, "%.*s", SLICE_PRINT(bytes_slice(cause)));
}

static enum err read_text(struct plan_reader *reader, const struct tree_node *entry,
                          const char *key, const char *placeholder, json_t *definition)
{
    const struct tree_node *node = tree_get(entry, key);
    char *text = NULL;
    if (node == NULL)
        return OK;
    TRY(reader_secret(reader, node, placeholder, false, &text));
    json_t *value = json_string(text);
    secret_free(text);
    if (value == NULL)
        return reader_fail(reader, node, "%s is not UTF-8", key);
    set_field(definition, key, value);
    return OK;
}

static enum err read_rate(struct plan_reader *reader, const struct tree_node *node,
                          json_t *definition, uint64_t *out_rate)
{
    const char *text = NULL;
    if (node == NULL)
        return OK;
    TRY(reader_text(reader, node, &text));
    if (!is_none(node) &&
        (size_parse_rate(text, out_rate) != OK || *out_rate == 0 || *out_rate > INT64_MAX))
        return reader_fail(reader, node, "expected none, or the bytes of a second, such as 10MB");
    set_field(definition, "rate_limit", json_integer((json_int_t)*out_rate));
    return OK;
}

static enum err read_definition(struct plan_reader *reader, const struct tree_node *entry,
                                json_t *definition, struct replication_target *target)
{
    AUTO_VALUE(bytes) cause = {.max = REPLICATION_ERROR_BYTES_MAX};
    AUTO_VALUE(replication_credentials) credentials = {0};
    AUTO_STRING unread_url =
        mem_format("https://line-%u-%u.invalid/bucket", entry->line, entry->column);
    TRY(read_text(reader, entry, "target", unread_url, definition));
    TRY(read_text(reader, entry, "access_key", "placeholder", definition));
    TRY(read_text(reader, entry, "secret_key", "placeholder", definition));
    TRY(read_text(reader, entry, "region", "placeholder", definition));
    TRY(read_text(reader, entry, "ca", "", definition));
    TRY(read_rate(reader, tree_get(entry, "rate_limit"), definition, &target->bytes_per_second));
    const char *url = text_or(definition, "target", NULL);
    const char *access_key = text_or(definition, "access_key", NULL);
    const char *secret_key = text_or(definition, "secret_key", NULL);
    const char *region = text_or(definition, "region", NULL);
    if (slice_of_text(url).bytes == 0 || slice_of_text(access_key).bytes == 0 ||
        slice_of_text(secret_key).bytes == 0)
        return reader_fail(reader, entry, "each entry needs target, access_key and secret_key");
    if (strchr(url, '@') != NULL)
        return reader_fail(reader, entry,
                           "the URL contains credentials; use access_key and secret_key instead");
    if (region != NULL && strlen(region) >= sizeof target->region)
        return reader_fail(reader, entry, "the region is too long");
    if (region != NULL)
        memcpy(target->region, region, strlen(region) + 1);
    target->ca = text_slice_of(definition, "ca");
    TRY(check(reader, entry, replication_target_set_url(target, url, &cause), &cause));
    TRY(check(reader, entry, replication_target_check(target, &cause), &cause));
    return check(reader, entry,
                 replication_credentials_set(&credentials, access_key, secret_key, &cause), &cause);
}

/* `rule_counts` maps the URLs of the bucket's earlier targets to their numbers of rules. */
static enum err check_totals(struct plan_reader *reader, const struct tree_node *entry,
                             const char *url, size_t rule_count, json_t *rule_counts)
{
    if (json_object_get(rule_counts, url) != NULL)
        return reader_fail(reader, entry, "%s is listed twice; give it several rules instead", url);
    set_field(rule_counts, url, json_integer((json_int_t)rule_count));
    json_int_t total = 0;
    for (void *at = json_object_iter(rule_counts); at != NULL;
         at = json_object_iter_next(rule_counts, at))
        total += json_integer_value(json_object_iter_value(at));
    if (json_object_size(rule_counts) > REPLICATION_LINKS_MAX || total > REPLICATION_RULES_MAX)
        return reader_fail(reader, entry, "a bucket can have %d targets and %d rules",
                           REPLICATION_LINKS_MAX, REPLICATION_RULES_MAX);
    return OK;
}

static enum err read_entry(struct plan_reader *reader, const struct tree_node *entry,
                           json_t *rule_counts)
{
    json_auto_t *definition = json_object();
    json_auto_t *rules = json_array();
    struct replication_target target = {.region = "default"};
    struct provision_step *step = NULL;
    if (entry->kind != TREE_MAPPING)
        return reader_fail(reader, entry,
                           "expected a list of targets; to stop sending to one, give it `rules: "
                           "none`, and to forget it, use `shale admin replication remove`");
    TRY(reader_secret_mapping(reader, entry,
                              "target, access_key, secret_key, region, ca, rate_limit, rules"));
    TRY(read_definition(reader, entry, definition, &target));
    TRY(read_rules(reader, entry, rules));
    AUTO_STRING url = replication_target_url(&target);
    TRY(check_totals(reader, entry, url, json_array_size(rules), rule_counts));
    TRY(reader_add_step(reader, STEP_BUCKET_REPLICATION, entry, &step));
    AUTO_STRING subject = step->subject;
    step->subject = mem_format("%s to %s", subject, url);
    step->fields = json_pack("{s:O}", "rules", rules);
    char *text = json_dumps(definition, JSON_COMPACT);
    bytes_append_text(&step->value, text);
    secret_free(text);
    return step->value.overflow ? reader_fail(reader, entry, "the definition is too large") : OK;
}

enum err plan_read_replication(struct plan_reader *reader, const struct tree_node *entries)
{
    json_auto_t *rule_counts = json_object();
    if (reader_count(entries) == 0)
        return reader_fail(reader, entries, "expected a list of targets");
    for (uint32_t i = 0; i < reader_count(entries); i++)
        TRY(read_entry(reader, reader_item(entries, i), rule_counts));
    return OK;
}
