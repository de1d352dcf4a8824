/* The section `accounts` of a provisioning file, and what belongs to an account. See plan_reader.h.
 * Changes of JSON fail only without memory. */
#include "plan_reader.h"

#include "base/mem.h"
#include "base/size.h"
#include "base/text.h"
#include "gateway/access_edit.h"
#include "gateway/budget.h"
#include "gateway/permissions.h"
#include "kms/envelope.h"
#include "meta/events.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

/* --- settings; each gets the form in which it is stored, and stays NULL if that is absent --- */

static enum err read_quota(struct plan_reader *reader, const struct tree_node *node, json_t **out)
{
    uint64_t bytes = 0;
    if (node->kind != TREE_TEXT || size_parse(node->text, &bytes) != OK ||
        bytes < ACCOUNT_QUOTA_BYTES_MIN || bytes > META_QUOTA_MAX)
        return reader_fail(reader, node,
                           "expected none, or a size from 1MiB to 8PiB, such as 500GB or 1.5TiB");
    *out = json_integer((json_int_t)bytes);
    return OK;
}

static enum err read_count(struct plan_reader *reader, const struct tree_node *node, json_t **out)
{
    uint64_t count = 0;
    if (node->kind != TREE_TEXT)
        return reader_fail(reader, node,
                           "expected how many it can have; declare a bucket in the top-level "
                           "`buckets`, with `account: %s`",
                           reader->name);
    if (text_parse_u64(slice_of_text(node->text), ACCOUNT_BUCKETS_MAX, &count) != OK || count == 0)
        return reader_fail(reader, node, "expected a number from 1 to %d", ACCOUNT_BUCKETS_MAX);
    *out = json_integer((json_int_t)count);
    return OK;
}

static enum err read_limits(struct plan_reader *reader, const struct tree_node *node, json_t **out)
{
    struct rate_limits limits;
    TRY(reader_limits(reader, node, &limits));
    if (limits.requests != 0 || limits.bytes != 0)
        *out =
            json_pack("{s:o*, s:o*}", "requests",
                      limits.requests != 0 ? json_integer((json_int_t)limits.requests) : NULL,
                      "bytes", limits.bytes != 0 ? json_integer((json_int_t)limits.bytes) : NULL);
    return OK;
}

static enum err read_ceiling(struct plan_reader *reader, const struct tree_node *node, json_t **out)
{
    AUTO(s3_policy) policy = NULL;
    TRY(reader_policy(reader, node, slice_of(NULL, 0), &policy));
    struct slice text = s3_policy_text(policy);
    json_auto_t *document = statement_document(text);
    const json_t *statements = json_object_get(document, "Statement");
    for (size_t i = 0; i < json_array_size(statements); i++) {
        if (statement_denies(json_array_get(statements, i)))
            continue;
        *out = json_loadb((const char *)text.data, text.bytes, 0, NULL);
        return *out != NULL ? OK : reader_fail(reader, node, "the policy is not plain JSON");
    }
    return reader_fail(reader, node,
                       "it allows nothing; add a statement that allows the action \"*\" on the "
                       "resource \"*\"");
}

static enum err read_names(struct plan_reader *reader, const struct tree_node *node, json_t **out)
{
    bool are_keys = strcmp(reader->setting, "kms_keys") == 0;
    json_auto_t *names = json_array();
    if (reader_count(node) > PERMISSIONS_NAMES_MAX)
        return reader_fail(reader, node, "at most %d entries are allowed", PERMISSIONS_NAMES_MAX);
    for (uint32_t i = 0; i < reader_count(node); i++) {
        const char *name = NULL;
        TRY(reader_text(reader, reader_item(node, i), &name));
        if (!(are_keys ? kms_name_is_valid : event_target_name_is_valid)(slice_of_text(name)))
            return reader_fail(reader, reader_item(node, i), "expected the name of a %s",
                               are_keys ? "KMS key" : "target");
        statement_add(names, name);
    }
    *out = json_array_size(names) > 0 ? TAKE(names) : NULL;
    return OK;
}

static enum err read_setting(struct plan_reader *reader, const struct tree_node *node, json_t **out)
{
    const char *field = reader->setting;
    bool is_none = reader_is_word(node, "none") || reader_is_bool(node, false);
    bool blocks = false;
    if (is_none && strcmp(field, "buckets") == 0)
        *out = json_integer(ACCOUNT_BUCKETS_DEFAULT);
    if (is_none)
        return OK;
    if (strcmp(field, "quota") == 0)
        return read_quota(reader, node, out);
    if (strcmp(field, "buckets") == 0)
        return read_count(reader, node, out);
    if (strcmp(field, "limits") == 0)
        return read_limits(reader, node, out);
    if (strcmp(field, "ceiling") == 0)
        return read_ceiling(reader, node, out);
    if (strcmp(field, "kms_keys") == 0 || strcmp(field, "targets") == 0)
        return read_names(reader, node, out);
    assert(strcmp(field, "block_public") == 0);
    TRY(reader_bool(reader, node, &blocks));
    *out = blocks ? json_true() : NULL;
    return OK;
}

enum err plan_read_account(struct plan_reader *reader, const struct tree_node *key,
                           const struct tree_node *value)
{
    struct provision_step *step = NULL;
    if (!account_name_is_valid(slice_of_text(key->text)))
        return reader_fail(reader, key,
                           "invalid name; expected " ACCOUNT_NAME_RULE
                           ", other than '" DEFAULT_ACCOUNT_NAME "'");
    if (json_object_get(reader->accounts, key->text) != NULL)
        return reader_fail(reader, key, "it is repeated");
    if (tree_get(value, "users") != NULL || tree_get(value, "groups") != NULL ||
        tree_get(value, "policies") != NULL)
        return reader_fail(reader, key,
                           "declare its users, groups and policies at the top level, as %s/NAME",
                           key->text);
    TRY(reader_mapping(reader, value,
                       "quota, buckets, limits, block_public, ceiling, kms_keys, targets"));
    reader->account = json_pack("{s:s}", "name", key->text);
    (void)json_object_set_new(reader->accounts, key->text, reader->account);
    TRY(reader_add_step(reader, STEP_ACCOUNT, key, &step));
    json_t *settings = step->fields = json_object();
    for (const char *const *field = ACCOUNT_SETTINGS; *field != NULL; field++) {
        const struct tree_node *node = reader_setting(reader, value, *field);
        json_t *setting = NULL;
        if (node == NULL)
            continue;
        TRY(read_setting(reader, node, &setting));
        (void)json_object_set_new(settings, *field, setting != NULL ? setting : json_null());
    }
    (void)json_object_update(reader->account, settings);
    return OK;
}

/* --- what belongs to an account --- */

json_t *reader_find_account(const struct plan_reader *reader, struct slice name)
{
    return json_object_getn(reader->accounts, (const char *)name.data, name.bytes);
}

enum err reader_enter_account(struct plan_reader *reader, const struct tree_node *node,
                              struct slice name)
{
    reader->account = reader_find_account(reader, name);
    if (reader->account == NULL && !account_name_is_valid(name))
        return reader_fail(reader, node, "expected the name of an account");
    if (reader->account == NULL)
        return reader_fail(reader, node, "the account %.*s is not declared; list it in `accounts`",
                           SLICE_PRINT(name));
    AUTO_STRING item = mem_format("account %.*s", SLICE_PRINT(name));
    reader_use(reader, item);
    return OK;
}

struct account_id reader_account(const struct plan_reader *reader)
{
    struct account_id account = {0};
    const char *name = text_of(reader->account, "name");
    memcpy(account.name, name, strlen(name) + 1);
    return account;
}

enum err reader_require_allowed(struct plan_reader *reader, const char *list,
                                const struct tree_node *node, const char *name)
{
    struct provision_step *step = NULL;
    if (reader->account == NULL)
        return OK;
    TRY(reader_add_step(reader, STEP_NEEDS_ALLOWED, node, &step));
    step->fields = json_pack("{s:s, s:s}", "list", list, "name", name);
    return OK;
}
