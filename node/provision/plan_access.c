/* The sections `policies`, `groups` and `users` of a provisioning file. See plan_reader.h. */
#include "plan_reader.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "gateway/external_identity.h"
#include "gateway/permissions.h"
#include "node/credentials.h"
#include "s3/statement.h"
#include "s3/web_token.h"

static struct slice local_name(const struct plan_reader *reader, const char *name)
{
    struct account_id account = reader_account(reader);
    return account_local_name(&account, slice_of_text(name));
}

static enum err check_user_name(struct plan_reader *reader, const struct tree_node *node)
{
    struct slice name = slice_of_text(node->text), account = account_prefix(name);
    if (permissions_user_name_is_valid(name))
        return account.bytes > 0 ? reader_enter_account(reader, node, account) : OK;
    AUTO_STRING excerpt = tree_excerpt(node->text);
    return reader_fail(reader, node,
                       "invalid name '%s'; expected 1 to 64 letters, digits or . _ @ + = -",
                       excerpt);
}

static enum err check_name(struct plan_reader *reader, const struct tree_node *node)
{
    struct account_id account = reader_account(reader);
    AUTO_STRING stored = account_qualify(&account, slice_of_text(node->text));
    if (permissions_policy_name_is_valid(slice_of_text(stored)) &&
        permissions_policy_name_is_valid(local_name(reader, node->text)))
        return OK;
    AUTO_STRING excerpt = tree_excerpt(node->text);
    return reader_fail(reader, node, "invalid name '%s'; expected " PERMISSIONS_POLICY_NAME_RULE,
                       excerpt);
}

/* Of a policy or group, whose prefix can also be a mere part of its name. */
static enum err check_declared_name(struct plan_reader *reader, const struct tree_node *key)
{
    struct slice account = account_prefix(slice_of_text(key->text));
    if (reader_find_account(reader, account) != NULL)
        TRY(reader_enter_account(reader, key, account));
    return check_name(reader, key);
}

enum err plan_read_policy(struct plan_reader *reader, const struct tree_node *key,
                          const struct tree_node *value)
{
    AUTO(s3_policy) policy = NULL;
    struct provision_step *step = NULL;
    TRY(check_declared_name(reader, key));
    if (permissions_is_built_in(local_name(reader, key->text)))
        return reader_fail(reader, key, "built-in policies cannot be changed; choose another name");
    TRY(reader_policy(reader, value, slice_of(NULL, 0), &policy));
    TRY(reader_add_step(reader, STEP_POLICY, key, &step));
    bytes_append(&step->value, s3_policy_text(policy));
    return OK;
}

/* --- records --- */

typedef enum err item_check_fn(struct plan_reader *reader, const struct tree_node *item);

static enum err require_record(struct plan_reader *reader, enum step_kind kind, const char *section,
                               const struct tree_node *item)
{
    struct account_id account = reader_account(reader);
    struct slice name = slice_of_text(item->text);
    if (reader->account == NULL && reader_find_account(reader, account_prefix(name)) != NULL)
        return reader_fail(reader, item, "'%s' belongs to another account", item->text);
    AUTO_STRING stored = account_qualify(&account, name);
    return reader_require(reader, kind, section, item, stored);
}

static enum err check_policy(struct plan_reader *reader, const struct tree_node *item)
{
    struct slice name = local_name(reader, item->text);
    TRY(check_name(reader, item));
    if (permissions_is_built_in(name) ||
        (reader->account == NULL && permissions_template(name).data != NULL))
        return OK;
    return require_record(reader, STEP_NEEDS_POLICY, "policies", item);
}

static enum err check_group(struct plan_reader *reader, const struct tree_node *item)
{
    TRY(check_name(reader, item));
    return require_record(reader, STEP_NEEDS_GROUP, "groups", item);
}

static enum err refuse_in_team(struct plan_reader *reader, const struct tree_node *item)
{
    return reader->account == NULL
               ? OK
               : reader_fail(reader, item,
                             "a team's user or group cannot admit external identities; create a "
                             "role that trusts them");
}

static enum err check_subject(struct plan_reader *reader, const struct tree_node *item)
{
    size_t bytes = strlen(item->text);
    TRY(refuse_in_team(reader, item));
    if (bytes > 0 && bytes <= WEB_SUBJECT_BYTES_MAX && strchr(item->text, ',') == NULL)
        return OK;
    return reader_fail(reader, item, "expected 1 to %d characters without a comma",
                       WEB_SUBJECT_BYTES_MAX);
}

static enum err check_identity(struct plan_reader *reader, const struct tree_node *item)
{
    TRY(refuse_in_team(reader, item));
    AUTO_STRING pattern = identity_pattern_parse(slice_of_text(item->text));
    return pattern != NULL ? OK : reader_fail(reader, item, "expected " IDENTITY_PATTERN_FORM);
}

/* Copy the list `field` into the record, if it is declared. A team's lists have local names. */
static enum err read_list(struct plan_reader *reader, const struct tree_node *settings,
                          const char *field, item_check_fn *check, json_t *record)
{
    const struct tree_node *list = reader_setting(reader, settings, field);
    if (list == NULL)
        return OK;
    if (reader_count(list) > PERMISSIONS_NAMES_MAX)
        return reader_fail(reader, list, "at most %d entries are allowed", PERMISSIONS_NAMES_MAX);
    json_t *names = json_array();
    (void)json_object_set_new(record, field, names); /* fails only without memory */
    for (uint32_t i = 0; i < reader_count(list); i++) {
        const char *text = NULL;
        TRY(reader_text(reader, reader_item(list, i), &text));
        TRY(check(reader, reader_item(list, i)));
        AUTO_STRING name = slice_to_text(local_name(reader, text));
        if (statement_contains(names, name))
            return reader_fail(reader, reader_item(list, i), "'%.80s' is repeated", text);
        (void)json_array_append_new(names, json_string_nocheck(name)); /* likewise */
    }
    return OK;
}

/* They are compared with the stored ones, so they get the stored spelling. */
static enum err read_identities(struct plan_reader *reader, const struct tree_node *settings,
                                json_t *record)
{
    TRY(read_list(reader, settings, "identities", check_identity, record));
    const json_t *list = json_object_get(record, "identities");
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *item = json_array_get(list, i);
        AUTO_STRING pattern = identity_pattern_parse(slice_of_text(json_string_value(item)));
        (void)json_string_set(item, pattern); /* fails only without memory */
    }
    return OK;
}

static enum err read_limits(struct plan_reader *reader, const struct tree_node *settings,
                            json_t *record)
{
    const struct tree_node *node = reader_setting(reader, settings, "limits");
    struct rate_limits limits;
    if (node == NULL)
        return OK;
    TRY(reader_limits(reader, node, &limits));
    json_t *value = json_pack("{s:I, s:I}", "requests", (json_int_t)limits.requests, "bytes",
                              (json_int_t)limits.bytes);
    (void)json_object_set_new(record, "limits", value); /* fails only without memory */
    return OK;
}

/* The caller has refused the keys that its kind of record does not have. */
static enum err read_record(struct plan_reader *reader, enum step_kind kind,
                            const struct tree_node *key, const struct tree_node *settings)
{
    struct provision_step *step = NULL;
    TRY(kind == STEP_USER ? check_user_name(reader, key) : check_declared_name(reader, key));
    TRY(reader_add_step(reader, kind, key, &step));
    json_t *record = step->fields = json_object();
    TRY(read_list(reader, settings, "policies", check_policy, record));
    TRY(read_list(reader, settings, "groups", check_group, record));
    TRY(read_list(reader, settings, "subjects", check_subject, record));
    TRY(read_identities(reader, settings, record));
    TRY(read_limits(reader, settings, record));
    const struct tree_node *node = reader_setting(reader, settings, "disabled");
    bool disabled = false;
    if (node != NULL) {
        TRY(reader_bool(reader, node, &disabled));
        (void)json_object_set_new(record, "disabled", json_boolean(disabled)); /* as above */
    }
    return OK;
}

enum err plan_read_group(struct plan_reader *reader, const struct tree_node *key,
                         const struct tree_node *value)
{
    TRY(reader_mapping(reader, value, "policies, identities"));
    return read_record(reader, STEP_GROUP, key, value);
}

/* --- users and their keys --- */

static enum err add_key(struct plan_reader *reader, const struct tree_node *node,
                        const char *access_key, const char *secret_key)
{
    struct provision_step *step = NULL;
    if (!credentials_are_valid(access_key, secret_key))
        return reader_fail(reader, node,
                           "access_key must have 3 to 128 printable characters other than space, "
                           "'/', ',' and '=', and secret_key " SECRET_KEY_RULE);
    const char *other = json_string_value(json_object_get(reader->keys, access_key));
    if (other != NULL)
        return reader_fail(reader, node, "the access key %s is already declared at %s", access_key,
                           other);
    TRY(reader_add_step(reader, STEP_KEY, node, &step));
    (void)json_object_set_new_nocheck(reader->keys, access_key, /* fails only without memory */
                                      json_string_nocheck(step->origin));
    mem_free(step->name);
    mem_free(step->subject);
    step->name = mem_format("%s", access_key);
    step->subject = mem_format("user %s: key %s", reader->name, access_key);
    step->fields = json_pack("{s:s}", "user", reader->name);
    bytes_append_text(&step->value, secret_key);
    return OK;
}

static enum err read_key(struct plan_reader *reader, const struct tree_node *node)
{
    TRY(reader_secret_mapping(reader, node, "access_key, secret_key"));
    const struct tree_node *access_node = tree_get(node, "access_key");
    const struct tree_node *secret_node = tree_get(node, "secret_key");
    if (access_node == NULL || secret_node == NULL)
        return reader_fail(reader, node, "a key needs access_key and secret_key");
    AUTO_STRING access_key = NULL;
    char *secret_key = NULL;
    AUTO_STRING placeholder = mem_format("(not-read-%u)", reader->plan->step_count);
    TRY(reader_secret(reader, access_node, placeholder, false, &access_key));
    TRY(reader_secret(reader, secret_node, placeholder, false, &secret_key));
    enum err err = add_key(reader, node, access_key, secret_key);
    secret_free(secret_key);
    return err;
}

enum err plan_read_user(struct plan_reader *reader, const struct tree_node *key,
                        const struct tree_node *value)
{
    TRY(reader_mapping(reader, value, "policies, groups, keys, subjects, disabled, limits"));
    TRY(read_record(reader, STEP_USER, key, value));
    const struct tree_node *keys = reader_setting(reader, value, "keys");
    AUTO_STRING user = TAKE(reader->item);
    for (uint32_t i = 0; keys != NULL && i < reader_count(keys); i++) {
        mem_free(reader->item);
        reader->item = mem_format("key %u of %s", i + 1, user);
        reader_use(reader, user);
        TRY(read_key(reader, reader_item(keys, i)));
    }
    return OK;
}
