/* See plan.h. This file reads the top level; the other plan_*.c read the entries. */
#include "plan_reader.h"

#include "base/array.h"
#include "base/mem.h"
#include "s3/name.h"

#include <ctype.h>

struct provision_plan *provision_plan_new(void)
{
    struct provision_plan *plan = mem_new(struct provision_plan);
    plan->uses = json_object();
    return plan;
}

void provision_plan_free(struct provision_plan *plan)
{
    for (uint32_t i = 0; plan != NULL && i < plan->step_count; i++) {
        struct provision_step *step = &plan->steps[i];
        if (step->value.bytes > 0)
            explicit_bzero(step->value.data, step->value.bytes);
        bytes_deinit(&step->value);
        json_decref(step->fields);
        json_decref(step->account);
        mem_free(step->origin);
        mem_free(step->item);
        mem_free(step->name);
        mem_free(step->subject);
    }
    if (plan != NULL) {
        mem_free(plan->steps);
        mem_free(plan->path);
        json_decref(plan->uses);
    }
    mem_free(plan);
}

struct provision_step *plan_append(struct provision_plan *plan, enum step_kind kind, char *origin,
                                   const char *item, const char *name, char *subject)
{
    size_t count = plan->step_count++;
    if ((count & (count - 1)) == 0) /* full at each power of two */
        ARRAY_RESIZE(plan->steps, 2 * count + 1);
    plan->steps[count] = (struct provision_step){
        .kind = kind,
        .origin = origin,
        .item = mem_format("%s", item),
        .name = mem_format("%s", name),
        .subject = subject,
        .value = {.max = META_BUCKET_CONFIG_BYTES_MAX},
    };
    return &plan->steps[count];
}

/* In the order of their dependencies. KMS keys are first, because Vault can still refuse one. An
 * account's quota goes to the buckets that declare theirs, after all reductions, and only then to
 * those that take a share of the rest. */
static const struct section {
    const char *key, *noun;
    entry_fn *read;
} SECTIONS[] = {
    {"kms_keys", "KMS key", plan_read_kms_key},
    {"accounts", "account", plan_read_account},
    {"policies", "policy", plan_read_policy},
    {"groups", "group", plan_read_group},
    {"users", "user", plan_read_user},
    {"targets", "target", plan_read_target},
    {"buckets", "bucket", plan_read_quota_reduction},
    {"buckets", "bucket", plan_read_bucket},
    {"buckets", "bucket", plan_read_bucket_with_share},
};
#define SECTION_KEYS "buckets, users, groups, policies, kms_keys, targets, accounts"

const char *plan_section_noun(const char *key)
{
    size_t i = 0;
    for (; strcmp(SECTIONS[i].key, key) != 0; i++)
        assert(i + 1 < COUNT_OF(SECTIONS));
    return SECTIONS[i].noun;
}

/* A mapping from names to settings, or a list of names. */
static enum err read_section(struct plan_reader *reader, const struct section *section)
{
    reader->noun = NULL;
    const struct tree_node *entries = reader_setting(reader, reader->root, section->key);
    if (entries != NULL && entries->kind == TREE_TEXT)
        return reader_fail(reader, entries, "expected a mapping from names to settings");
    for (uint32_t i = 0; entries != NULL && i < entries->count; i++) {
        struct tree_item item = entries->items[i];
        const struct tree_node *key = item.key != NULL ? item.key : item.value;
        struct tree_node nothing = {.kind = TREE_NULL, .file = key->file, .line = key->line};
        reader->noun = NULL;
        reader->setting = section->key;
        if (key->text == NULL)
            return reader_fail(reader, key,
                               "a list can hold only names; to give settings, write `NAME:` "
                               "without a dash, and indent them below it");
        reader->noun = section->noun;
        reader->name = key->text;
        reader->setting = NULL;
        reader->account = NULL;
        mem_free(reader->item);
        reader->item = mem_format("%s %s", section->noun, key->text);
        TRY(section->read(reader, key, item.key != NULL ? item.value : &nothing));
    }
    return OK;
}

static enum err read_file(struct plan_reader *reader, const char *path)
{
    AUTO_VALUE(bytes) text = {.max = PROVISION_FILE_BYTES_MAX};
    TRY(reader->source->read(reader->source->context, INPUT_FILE, path, &text, &reader->error));
    reader->input_bytes = text.bytes;
    enum err err =
        yaml_tree_parse(&reader->tree, path, bytes_slice(&text), &reader->root, &reader->error);
    if (text.bytes > 0)
        explicit_bzero(text.data, text.bytes);
    TRY(err);
    if (reader->root->kind == TREE_NULL)
        return reader_fail(reader, reader->root, "the file is empty; expected " SECTION_KEYS);
    TRY(reader_mapping(reader, reader->root, SECTION_KEYS));
    for (size_t i = 0; i < COUNT_OF(SECTIONS); i++)
        TRY(read_section(reader, &SECTIONS[i]));
    return OK;
}

/* Messages quote the file, and must remain one harmless line. */
static enum err report(char *message, char **out_error)
{
    for (char *c = message; *c != '\0'; c++)
        *c = iscntrl((unsigned char)*c) ? '?' : *c;
    *out_error = message;
    return ERR_INVALID;
}

enum err provision_plan_read(struct provision_plan *plan, const struct provision_source *source,
                             const char *path, char **out_error)
{
    assert(plan->step_count == 0);
    struct plan_reader reader = {.plan = plan,
                                 .source = source,
                                 .paths = json_array(),
                                 .keys = json_object(),
                                 .accounts = json_object()};
    enum err err = read_file(&reader, path);
    yaml_tree_deinit(&reader.tree);
    json_decref(reader.paths);
    json_decref(reader.keys);
    json_decref(reader.accounts);
    mem_free(reader.item);
    return err == OK ? OK : report(reader.error, out_error);
}

static bool has_bucket(const struct provision_plan *plan, const char *name)
{
    for (uint32_t i = 0; i < plan->step_count; i++) {
        if (plan->steps[i].kind == STEP_BUCKET && strcmp(plan->steps[i].name, name) == 0)
            return true;
    }
    return false;
}

enum err provision_plan_add_buckets(struct provision_plan *plan, const char *origin,
                                    const char *list, char **out_error)
{
    for (struct slice rest = slice_of_text(list); rest.bytes > 0;) {
        struct slice item = slice_first(rest, slice_find(rest, ','));
        rest = slice_skip(rest, item.bytes + 1);
        AUTO_STRING name = slice_to_text(slice_trim(item));
        if (name[0] == '\0' || has_bucket(plan, name))
            continue;
        if (!s3_bucket_name_valid(slice_of_text(name)))
            return report(mem_format("%s: bucket %.128s: " BUCKET_NAME_RULE, origin, name),
                          out_error);
        char *subject = mem_format("bucket %s", name);
        plan_append(plan, STEP_BUCKET, mem_format("%s", origin), subject, name, subject);
    }
    return OK;
}
