/* Turns parts of a provisioning file into the documents that the S3 and admin APIs take, so that
 * their parsers validate them. See plan_reader.h. */
#include "plan_reader.h"

#include "base/mem.h"
#include "s3/policy_dialect.h"
#include "s3/xml.h"

/* --- XML --- */

/* The members of the AWS CLI's JSON that are lists, and the element that each item becomes. */
static const struct list_member {
    const char *member, *element;
    bool is_wrapped; /* in an element named after the member */
} LIST_MEMBERS[] = {
    {"AllowedHeaders", "AllowedHeader", false},
    {"AllowedMethods", "AllowedMethod", false},
    {"AllowedOrigins", "AllowedOrigin", false},
    {"CORSRules", "CORSRule", false},
    {"ExposeHeaders", "ExposeHeader", false},
    {"NoncurrentVersionTransitions", "NoncurrentVersionTransition", false},
    {"RoutingRules", "RoutingRule", true},
    {"Rules", "Rule", false},
    {"Tags", "Tag", false},
    {"Transitions", "Transition", false},
};

static const struct list_member *find_list_member(const char *member)
{
    for (size_t i = 0; i < sizeof LIST_MEMBERS / sizeof LIST_MEMBERS[0]; i++) {
        if (strcmp(LIST_MEMBERS[i].member, member) == 0)
            return &LIST_MEMBERS[i];
    }
    return NULL;
}

static enum err write_members(struct plan_reader *reader, struct xml_writer *xml,
                              const struct tree_node *mapping);

/* NOLINTNEXTLINE(misc-no-recursion): bounded by XML_DEPTH_MAX */
static enum err write_element(struct plan_reader *reader, struct xml_writer *xml, const char *name,
                              const struct tree_node *node)
{
    /* An empty Prefix or Filter selects every object, so it must be spelled out. */
    if (node->kind == TREE_NULL)
        return reader_fail(reader, node, "%.80s has no value; for an empty one, write \"\" or {}",
                           name);
    if (node->kind == TREE_LIST)
        return reader_fail(reader, node, "%.80s does not take a list", name);
    if (xml->depth + 2 >= XML_DEPTH_MAX)
        return reader_fail(reader, node, "%.80s is nested too deeply", name);
    if (node->kind == TREE_TEXT) {
        bool is_day = strcmp(name, "Date") == 0 && strlen(node->text) == strlen("2030-01-31");
        AUTO_STRING text = mem_format("%s%s", node->text, is_day ? "T00:00:00Z" : "");
        xml_element_text(xml, name, text);
        return OK;
    }
    xml_open(xml, name);
    TRY(write_members(reader, xml, node));
    xml_close(xml);
    return OK;
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by XML_DEPTH_MAX */
static enum err write_member(struct plan_reader *reader, struct xml_writer *xml, const char *member,
                             const struct tree_node *value)
{
    const struct list_member *list = find_list_member(member);
    if (list == NULL)
        return write_element(reader, xml, member, value);
    if (list->is_wrapped)
        xml_open(xml, member);
    for (uint32_t i = 0; i < reader_count(value); i++)
        TRY(write_element(reader, xml, list->element, reader_item(value, i)));
    if (list->is_wrapped)
        xml_close(xml);
    return OK;
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by XML_DEPTH_MAX */
static enum err write_members(struct plan_reader *reader, struct xml_writer *xml,
                              const struct tree_node *mapping)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    for (uint32_t i = 0; i < mapping->count; i++) {
        const struct tree_node *key = mapping->items[i].key;
        if (key->text[0] < 'A' || key->text[0] > 'Z' || key->text[strspn(key->text, letters)] != 0)
            return reader_fail(reader, key,
                               "unknown key '%.80s'; use the names of the AWS CLI here, which are "
                               "written LikeThis",
                               key->text);
        TRY(write_member(reader, xml, key->text, mapping->items[i].value));
    }
    return OK;
}

enum err reader_xml(struct plan_reader *reader, const char *root, const char *member,
                    const struct tree_node *node, struct bytes *out)
{
    struct xml_writer xml = xml_document(out, root, true);
    if (member == NULL && node->kind != TREE_MAPPING)
        return reader_fail(reader, node, "expected a mapping");
    TRY(member != NULL ? write_member(reader, &xml, member, node)
                       : write_members(reader, &xml, node));
    xml_finish(&xml);
    return out->overflow ? reader_fail(reader, node, "the setting is too large") : OK;
}

/* --- policies --- */

/* Numbers stay strings, which IAM treats alike.
 * NOLINTNEXTLINE(misc-no-recursion): bounded by TREE_DEPTH_MAX */
static json_t *to_json(const struct tree_node *node)
{
    if (node->kind == TREE_NULL)
        return json_null();
    if (node->kind == TREE_TEXT)
        return json_string_nocheck(node->text);
    json_t *container = node->kind == TREE_LIST ? json_array() : json_object();
    for (uint32_t i = 0; i < node->count; i++) {
        json_t *value = to_json(node->items[i].value);
        /* These fail only without memory. */
        if (node->kind == TREE_LIST)
            (void)json_array_append_new(container, value);
        else
            (void)json_object_set_new_nocheck(container, node->items[i].key->text, value);
    }
    return container;
}

enum err reader_policy(struct plan_reader *reader, const struct tree_node *node,
                       struct slice bucket, struct s3_policy **out_policy)
{
    AUTO_VALUE(bytes) text = {.max = PROVISION_FILE_BYTES_MAX};
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(s3_policy) policy = NULL;
    const struct tree_node *file = tree_get(node, "file");
    if (file != NULL) {
        TRY(reader_mapping(reader, node, "file"));
        TRY(reader_input(reader, INPUT_FILE, file, &text));
    } else if (node->kind == TREE_MAPPING) {
        json_t *document = to_json(node);
        AUTO_STRING json = json_dumps(document, JSON_COMPACT);
        json_decref(document);
        bytes_append(&text, slice_of_text(json));
    } else if (node->kind == TREE_TEXT && strchr(node->text, '{') != NULL) {
        bytes_append_text(&text, node->text);
    } else {
        return reader_fail(reader, node, "expected a policy document or {file: PATH}");
    }
    if (text.overflow || text.bytes > S3_POLICY_BYTES_MAX)
        return reader_fail(reader, node, "the policy exceeds %d bytes", S3_POLICY_BYTES_MAX);
    TRY(reader_check(reader, node, s3_policy_new(bytes_slice(&text), bucket, &failure, &policy),
                     &failure));
    AUTO(s3_policy) of_team = NULL;
    if (reader->account != NULL)
        TRY(reader_check(
            reader, node,
            s3_policy_new_as(S3_POLICY_WITH_IAM, bytes_slice(&text), bucket, &failure, &of_team),
            &failure));
    enum s3_error error = s3_policy_check_storable(of_team != NULL ? of_team : policy, &failure);
    if (error != S3_OK) {
        AUTO_STRING cause = slice_to_text(s3_failure_message(&failure, error));
        TRY(reader_refuse(reader, node, cause));
    }
    *out_policy = TAKE(policy);
    return OK;
}
