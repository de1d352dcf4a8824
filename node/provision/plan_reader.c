/* See plan_reader.h. */
#include "plan_reader.h"

#include "base/choice.h"
#include "base/log.h"
#include "base/mem.h"
#include "gateway/permissions.h"
#include "meta/rate_limits.h"

#include <stdarg.h>
#include <stdio.h>

/* --- errors --- */

static char *describe(const struct plan_reader *reader)
{
    if (reader->noun == NULL)
        return mem_format("%s", reader->setting != NULL ? reader->setting : "");
    AUTO_STRING excerpt = tree_excerpt(reader->name);
    bool is_valid =
        permissions_user_name_is_valid(slice_of_text(reader->name)); /* it can have '=' */
    return mem_format("%s %s%s%s", reader->noun, is_valid ? reader->name : excerpt,
                      reader->setting != NULL ? ": " : "",
                      reader->setting != NULL ? reader->setting : "");
}

char *reader_message(const struct plan_reader *reader, const struct tree_node *node,
                     const char *cause)
{
    AUTO_STRING subject = describe(reader);
    return mem_format("%s:%u: %s%s%s", node->file, node->line, subject,
                      subject[0] != '\0' ? ": " : "", cause);
}

enum err reader_fail(struct plan_reader *reader, const struct tree_node *node, const char *format,
                     ...)
{
    char cause[S3_FAILURE_MESSAGE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments); /* a long one is truncated */
    va_end(arguments);
    assert(reader->error == NULL);
    reader->error = reader_message(reader, node, cause);
    return ERR_INVALID;
}

enum err reader_check(struct plan_reader *reader, const struct tree_node *node, enum s3_error error,
                      const struct s3_failure *failure)
{
    if (error == S3_OK)
        return OK;
    return reader_fail(reader, node, "%.*s", SLICE_PRINT(s3_failure_message(failure, error)));
}

/* --- values --- */

static bool is_listed(const char *keys, const char *key)
{
    for (struct slice rest = slice_of_text(keys); rest.bytes > 0;) {
        struct slice one = slice_first(rest, slice_find(rest, ','));
        if (slice_equal_text(one, key))
            return true;
        rest = slice_skip(rest, one.bytes + 2);
    }
    return false;
}

static enum err check_keys(struct plan_reader *reader, const struct tree_node *node,
                           const char *keys, bool quotes)
{
    if (node->kind != TREE_MAPPING && node->kind != TREE_NULL)
        return reader_fail(reader, node, "expected a mapping with the keys %s", keys);
    for (uint32_t i = 0; i < node->count; i++) {
        const struct tree_node *key = node->items[i].key;
        /* As in Compose files, such a key is a place for anchors. */
        bool is_extension = node == reader->root && strncmp(key->text, "x-", 2) == 0;
        if (is_extension || is_listed(keys, key->text))
            continue;
        AUTO_STRING excerpt = tree_excerpt(key->text);
        const char *remedy = strchr(key->text, ':') != NULL ? ", with a space after the colon" : "";
        if (quotes)
            return reader_fail(reader, key, "unknown key '%s'; expected %s%s", excerpt, keys,
                               remedy);
        return reader_fail(reader, key, "unknown key in column %u; expected %s%s", key->column,
                           keys, remedy);
    }
    return OK;
}

enum err reader_mapping(struct plan_reader *reader, const struct tree_node *node, const char *keys)
{
    return check_keys(reader, node, keys, true);
}

enum err reader_secret_mapping(struct plan_reader *reader, const struct tree_node *node,
                               const char *keys)
{
    return check_keys(reader, node, keys, false);
}

const struct tree_node *reader_setting(struct plan_reader *reader, const struct tree_node *mapping,
                                       const char *key)
{
    reader->setting = key;
    return tree_get(mapping, key);
}

enum err reader_text(struct plan_reader *reader, const struct tree_node *node,
                     const char **out_text)
{
    if (node->kind == TREE_NULL)
        return reader_fail(reader, node, "the value is missing");
    if (node->kind != TREE_TEXT)
        return reader_fail(reader, node, "expected a single value, not a list or mapping");
    *out_text = node->text;
    return OK;
}

bool reader_is_word(const struct tree_node *node, const char *word)
{
    return node->kind == TREE_TEXT && choice_is(node->text, word);
}

bool reader_is_bool(const struct tree_node *node, bool value)
{
    return node->kind == TREE_TEXT && switch_is_word(node->text, value);
}

enum err reader_bool(struct plan_reader *reader, const struct tree_node *node, bool *out_value)
{
    if (node->kind != TREE_TEXT || switch_parse(node->text, out_value) != OK)
        return reader_fail(reader, node, "expected true or false");
    return OK;
}

static bool is_unlimited(const struct tree_node *node)
{
    return node == NULL || reader_is_word(node, "none") || reader_is_bool(node, false);
}

enum err reader_limits(struct plan_reader *reader, const struct tree_node *node,
                       struct rate_limits *out_limits)
{
    *out_limits = (struct rate_limits){0};
    if (is_unlimited(node))
        return OK;
    if (node->kind != TREE_MAPPING)
        return reader_fail(reader, node, "expected a mapping with requests or bytes, or none");
    TRY(reader_mapping(reader, node, "requests, bytes"));
    const struct tree_node *requests = tree_get(node, "requests");
    const struct tree_node *bytes = tree_get(node, "bytes");
    const char *text = NULL;
    if (!is_unlimited(requests)) {
        TRY(reader_text(reader, requests, &text));
        if (!rate_requests_parse(text, &out_limits->requests))
            return reader_fail(reader, requests, "expected none, or " RATE_REQUESTS_RULE);
    }
    if (!is_unlimited(bytes)) {
        TRY(reader_text(reader, bytes, &text));
        if (!rate_bytes_parse(text, &out_limits->bytes))
            return reader_fail(reader, bytes, "expected none, or " RATE_BYTES_RULE);
    }
    return OK;
}

uint32_t reader_count(const struct tree_node *node)
{
    return node->kind == TREE_LIST ? node->count : 1;
}

const struct tree_node *reader_item(const struct tree_node *node, uint32_t index)
{
    assert(index < reader_count(node));
    return node->kind == TREE_LIST ? node->items[index].value : node;
}

/* --- other files and variables --- */

/* The result lives as long as the reader. */
static const char *resolve_path(struct plan_reader *reader, const struct tree_node *reference)
{
    const char *slash = strrchr(reference->file, '/');
    int directory_bytes =
        slash == NULL || reference->text[0] == '/' ? 0 : (int)(slash + 1 - reference->file);
    AUTO_STRING path = mem_format("%.*s%s", directory_bytes, reference->file, reference->text);
    json_t *kept = json_string_nocheck(path);
    (void)json_array_append_new(reader->paths, kept); /* fails only without memory */
    return json_string_value(kept);
}

enum err reader_input(struct plan_reader *reader, enum input_kind kind,
                      const struct tree_node *reference, struct bytes *out)
{
    const char *name = NULL;
    AUTO_STRING cause = NULL;
    TRY(reader_text(reader, reference, &name));
    if (kind != INPUT_VARIABLE)
        name = resolve_path(reader, reference);
    if (reader->source->read(reader->source->context, kind, name, out, &cause) != OK)
        return reader_fail(reader, reference, "%s", cause);
    reader->input_bytes += out->bytes;
    static_assert(PROVISION_INPUT_BYTES_MAX == 4 << 20, "the message names the limit");
    if (reader->input_bytes > PROVISION_INPUT_BYTES_MAX)
        return reader_fail(reader, reference, "the files exceed 4 MiB in total");
    return OK;
}

enum err reader_include(struct plan_reader *reader, const struct tree_node **node)
{
    const struct tree_node *reference = tree_get(*node, "file");
    if (reference == NULL)
        return OK;
    AUTO_VALUE(bytes) text = {.max = PROVISION_FILE_BYTES_MAX};
    TRY(reader_mapping(reader, *node, "file"));
    TRY(reader_input(reader, INPUT_FILE, reference, &text));
    return yaml_tree_parse(&reader->tree, resolve_path(reader, reference), bytes_slice(&text), node,
                           &reader->error);
}

/* --- steps --- */

static enum err add_named_step(struct plan_reader *reader, enum step_kind kind,
                               const struct tree_node *node, const char *name,
                               struct provision_step **out_step)
{
    if (reader->plan->step_count >= PROVISION_STEPS_MAX)
        return reader_fail(reader, node, "the file declares more than %d items and settings",
                           PROVISION_STEPS_MAX);
    *out_step = plan_append(reader->plan, kind, mem_format("%s:%u", node->file, node->line),
                            reader->item, name, describe(reader));
    (*out_step)->account = json_incref(reader->account);
    return OK;
}

enum err reader_add_step(struct plan_reader *reader, enum step_kind kind,
                         const struct tree_node *node, struct provision_step **out_step)
{
    return add_named_step(reader, kind, node, reader->name, out_step);
}

static bool is_declared(const struct tree_node *entries, const char *name)
{
    for (uint32_t i = 0; entries->kind == TREE_LIST && i < entries->count; i++) {
        const struct tree_node *entry = entries->items[i].value;
        if (entry->kind == TREE_TEXT && strcmp(entry->text, name) == 0)
            return true;
    }
    return tree_get(entries, name) != NULL;
}

void reader_use(struct plan_reader *reader, const char *item)
{
    /* These fail only without memory. */
    json_t *uses = reader->plan->uses;
    if (json_object_get(uses, reader->item) == NULL)
        (void)json_object_set_new_nocheck(uses, reader->item, json_object());
    (void)json_object_set_new_nocheck(json_object_get(uses, reader->item), item, json_true());
}

enum err reader_require(struct plan_reader *reader, enum step_kind kind, const char *section,
                        const struct tree_node *node, const char *name)
{
    const struct tree_node *entries = section != NULL ? tree_get(reader->root, section) : NULL;
    struct provision_step *step = NULL;
    if (entries == NULL || !is_declared(entries, name))
        return add_named_step(reader, kind, node, name, &step);
    AUTO_STRING item = mem_format("%s %s", plan_section_noun(section), name);
    reader_use(reader, item);
    return OK;
}

enum err reader_refuse(struct plan_reader *reader, const struct tree_node *node, const char *cause)
{
    if (!reader->source->tolerant || reader->account != NULL) /* no earlier release had those */
        return reader_fail(reader, node, "%s", cause);
    struct provision_step *step = NULL;
    AUTO_STRING message = reader_message(reader, node, cause);
    log_warn("provision: %s", message);
    TRY(reader_add_step(reader, STEP_REFUSED, node, &step));
    bytes_append_text(&step->value, cause);
    return OK;
}
