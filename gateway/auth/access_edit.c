/* The editor, policies and removals; see gateway/access_edit.h. */
#include "access_edit_private.h"

#include "access_cache.h"
#include "base/mem.h"
#include "gateway/external_identity.h"
#include "gateway/permissions.h"
#include "gateway/policy_submit.h"
#include "meta/iterators.h"
#include "meta/key_options.h"
#include "s3/statement.h"

#include <openssl/crypto.h>
#include <stdio.h>

/* Marks a user whose removal has begun. Hosts of format version 4 see a disabled user. */
#define REMOVED_USER "{\"policies\":[],\"groups\":[],\"disabled\":true,\"removed\":true}"

struct access_editor access_editor_of(struct io *io, struct gateway *gateway)
{
    return (struct access_editor){.io = io, .gateway = gateway, .meta = gateway->options.meta};
}

enum err access_refuse(struct access_editor *editor, enum err err, const char *format, ...)
{
    va_list arguments;
    assert(err != OK);
    va_start(arguments, format);
    (void)vsnprintf(editor->cause, sizeof editor->cause, format, arguments); /* a long one is cut */
    va_end(arguments);
    return err;
}

unsigned access_status(const struct access_editor *editor, enum err err)
{
    static const struct {
        enum err err;
        unsigned status;
    } refusals[] = {{ERR_INVALID, 400},      {ERR_LOCKED, 403}, {ERR_NOT_FOUND, 404},
                    {ERR_PRECONDITION, 409}, {ERR_EXISTS, 409}, {ERR_LIMIT, 413},
                    {ERR_UNSUPPORTED, 501}};
    for (size_t i = 0; editor->cause[0] != '\0' && i < sizeof refusals / sizeof refusals[0]; i++) {
        if (refusals[i].err == err)
            return refusals[i].status;
    }
    return err == OK ? 200 : 503;
}

enum err editor_refuse_unknown(struct access_editor *editor, enum access_kind kind,
                               struct slice name)
{
    static const char *const nouns[] = {[ACCESS_USER] = "user",
                                        [ACCESS_GROUP] = "group",
                                        [ACCESS_POLICY] = "policy",
                                        [ACCESS_KEY] = "key"};
    assert(kind <= ACCESS_KEY);
    return access_refuse(editor, ERR_NOT_FOUND, "%s '%.*s' does not exist", nouns[kind],
                         SLICE_PRINT(slice_first(name, META_ACCESS_NAME_BYTES_MAX)));
}

enum err editor_account_of(struct access_editor *editor, enum access_kind kind, struct slice name,
                           struct account_id *out_account)
{
    return kind == ACCESS_USER && account_prefix(name).bytes > 0
               ? access_account_find(editor, account_prefix(name), out_account)
               : account_of_name(editor->io, editor->meta, name, out_account);
}

enum err editor_check_name(struct access_editor *editor, struct slice name)
{
    if (!permissions_policy_name_is_valid(name))
        return access_refuse(editor, ERR_INVALID,
                             "invalid name: expected " PERMISSIONS_POLICY_NAME_RULE);
    return OK;
}

uint64_t editor_new_id(struct access_editor *editor)
{
    uint64_t random = 0;
    io_random(editor->io, &random, sizeof random);
    return random >> 1 | 1; /* positive in JSON */
}

enum err editor_wrote(struct access_editor *editor, enum err err)
{
    editor->write_count++;
    access_cache_forget(
        editor->gateway->access); /* also after an error, whose outcome can be unknown */
    return err;
}

/* --- reading --- */

enum err editor_read(struct access_editor *editor, enum access_kind kind, struct slice name,
                     struct bytes *stored, json_t **out_record)
{
    assert(kind == ACCESS_USER || kind == ACCESS_GROUP);
    assert(stored->bytes == 0);
    enum err err = meta_access_find(editor->io, editor->meta, kind, name, stored);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    json_auto_t *record =
        err == OK ? json_loadb((const char *)stored->data, stored->bytes, 0, NULL) : NULL;
    bool exists = json_object_size(record) > 0 && !json_is_true(json_object_get(record, "removed"));
    *out_record = exists ? TAKE(record) : NULL;
    return OK;
}

enum err access_record_find(struct access_editor *editor, enum access_kind kind, struct slice name,
                            json_t **out_record)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    return editor_read(editor, kind, name, &stored, out_record);
}

size_t name_index(const json_t *names, struct slice name)
{
    size_t index = 0;
    while (index < json_array_size(names) &&
           !slice_equal(name, slice_of_text(json_string_value(json_array_get(names, index)))))
        index++;
    return index;
}

/* --- policies --- */

static enum err put(struct access_editor *editor, enum access_kind kind, struct slice name,
                    struct slice value)
{
    return editor_wrote(editor, meta_access_put(editor->io, editor->meta, kind, name, value));
}

static enum err accept_policy(struct access_editor *editor, const struct account_id *account,
                              struct slice name, struct slice document,
                              struct s3_policy **out_policy)
{
    AUTO_VALUE(s3_failure) failure = {0};
    struct policy_rules rules = {0};
    struct slice local = account_local_name(account, name);
    TRY(editor_check_name(editor, local));
    TRY(policy_rules_find(editor->io, editor->meta, account_is_team(account) || editor->speaks_iam,
                          &rules));
    if (permissions_managed(local).data != NULL ||
        (permissions_built_in(local).data != NULL && rules.form != S3_POLICY_MARKED))
        return access_refuse(editor, ERR_PRECONDITION, "built-in policies cannot be changed");
    enum s3_error error = policy_accept(rules, document, slice_of(NULL, 0), &failure, out_policy);
    return error == S3_OK
               ? OK
               : access_refuse(editor, error == S3_MALFORMED_POLICY ? ERR_INVALID : ERR_BUSY,
                               "%.*s", SLICE_PRINT(s3_failure_message(&failure, error)));
}

static enum err store_policy(struct access_editor *editor, struct slice name, struct slice document,
                             bool must_be_new)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    AUTO(s3_policy) policy = NULL;
    struct account_id account;
    TRY(editor_check_name(editor, name));
    TRY(editor_account_of(editor, ACCESS_POLICY, name, &account));
    TRY(accept_policy(editor, &account, name, document, &policy));
    struct slice text = s3_policy_text(policy);
    enum err err = meta_access_find(editor->io, editor->meta, ACCESS_POLICY, name, &stored);
    TRY(err == ERR_NOT_FOUND ? editor_check_room(editor, &account, ACCESS_POLICY) : err);
    if (editor->skips_unchanged && slice_equal(bytes_slice(&stored), text))
        return OK;
    err = must_be_new
              ? editor_wrote(editor, meta_access_replace(editor->io, editor->meta, ACCESS_POLICY,
                                                         name, slice_of(NULL, 0), text))
              : put(editor, ACCESS_POLICY, name, text);
    if (err == ERR_PRECONDITION)
        return access_refuse(editor, ERR_EXISTS, "policy '%.*s' already exists", SLICE_PRINT(name));
    TRY(err);
    policy_log_differences(policy, false, name);
    return OK;
}

enum err access_policy_put(struct access_editor *editor, struct slice name, struct slice document)
{
    return store_policy(editor, name, document, false);
}

enum err access_policy_add(struct access_editor *editor, struct slice name, struct slice document)
{
    return store_policy(editor, name, document, true);
}

/* --- removing --- */

static enum err check_unused(struct access_editor *editor, const struct account_id *account,
                             enum access_kind holder_kind, const char *field, struct slice name)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    selection_add(&terms, SELECT_WORD, name);
    AUTO_VALUE(account_iterator) holders = ACCOUNT_RECORDS(editor->meta, account, holder_kind);
    holders.records.selection = selection_of(0, &terms);
    while (account_iterator_next(editor->io, &holders)) {
        struct slice value = holders.records.value;
        if (holder_kind == ACCESS_USER && is_external_user_name(holders.name))
            continue; /* nobody could take it away */
        json_auto_t *record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
        const json_t *names = json_object_get(record, field);
        if (name_index(names, name) < json_array_size(names))
            return access_refuse(editor, ERR_PRECONDITION,
                                 "cannot remove it: still in use by '%.*s'",
                                 SLICE_PRINT(holders.name));
    }
    return holders.records.err;
}

enum err access_keys_list(struct access_editor *editor, struct slice user, json_t *keys)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    selection_add(&terms, SELECT_WORD, user);
    AUTO_VALUE(access_iterator)
    all = {.client = editor->meta, .kind = ACCESS_KEY, .selection = selection_of(0, &terms)};
    while (access_iterator_next(editor->io, &all)) {
        if (slice_equal(listed_key_user(&(struct access_record){.value = all.value}), user))
            (void)json_array_append_new(/* only memory can fail */
                                        keys, json_stringn_nocheck((const char *)all.name.data,
                                                                   all.name.bytes));
    }
    return all.err;
}

/* A principal that is also the name of a user keeps meaning that user. */
static enum err add_key_principal(struct access_editor *editor, const struct account_id *account,
                                  const char *key, json_t *principals)
{
    json_auto_t *user = NULL;
    struct slice name = slice_of_text(key);
    AUTO_STRING stored = account_qualify(account, name);
    if (permissions_name_is_valid(name) ||
        (is_external_user_name(name) && !account_is_team(account)))
        TRY(access_record_find(editor, ACCESS_USER, slice_of_text(stored), &user));
    if (user == NULL)
        statement_add(principals, key);
    return OK;
}

enum err editor_remove_remains(struct access_editor *editor, struct slice user, bool has_grants)
{
    json_auto_t *keys = json_array();
    json_auto_t *principals = json_array();
    struct account_id account;
    TRY(access_keys_list(editor, user, keys));
    TRY(account_of_name(editor->io, editor->meta, user, &account));
    AUTO_STRING local = slice_to_text(account_local_name(&account, user));
    statement_add(principals, local);
    for (size_t i = 0; has_grants && i < json_array_size(keys); i++)
        TRY(add_key_principal(editor, &account, statement_text(keys, i), principals));
    if (has_grants) /* first, because a repetition could not find the keys again */
        TRY(editor_remove_grants(editor, &account, principals));
    for (size_t i = 0; i < json_array_size(keys); i++) {
        enum err err =
            put(editor, ACCESS_KEY, slice_of_text(statement_text(keys, i)), slice_of(NULL, 0));
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    return OK;
}

static enum err is_root_key(struct access_editor *editor, const char *key, bool *out_is_root)
{
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    if (root == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err = meta_identity_root(editor->io, editor->meta, root);
    if (err == OK)
        *out_is_root = strcmp(root->access_key, key) == 0;
    OPENSSL_secure_clear_free(root, sizeof *root);
    return err;
}

/* The key goes first, so that no bucket can delay its revocation. A repetition does not find it,
 * and must still end its grants. */
static enum err remove_key(struct access_editor *editor, struct slice name)
{
    AUTO_STRING key = slice_to_text(name);
    json_auto_t *principals = json_array();
    bool is_root = false;
    AUTO_STRING user = NULL;
    struct account_id account;
    TRY(access_key_find_user(editor, name, &user));
    TRY(account_of_name(editor->io, editor->meta, slice_of_text(user), &account));
    enum err err = put(editor, ACCESS_KEY, name, slice_of(NULL, 0));
    TRY(err == ERR_NOT_FOUND ? is_root_key(editor, key, &is_root) : err);
    if (!is_root)
        TRY(add_key_principal(editor, &account, key, principals));
    if (json_array_size(principals) > 0)
        TRY(editor_remove_grants(editor, &account, principals));
    return err;
}

/* One write revokes all credentials of the user, so an interrupted removal leaves none valid. The
 * record goes last: it makes a repetition, or the creation of a namesake, finish the removal. */
static enum err revoke_user(struct access_editor *editor, struct slice name)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    json_auto_t *record = NULL;
    if (permissions_user_name_is_valid(name) || is_external_user_name(name))
        TRY(editor_read(editor, ACCESS_USER, name, &stored, &record));
    if (record != NULL)
        TRY(put(editor, ACCESS_USER, name, SLICE_LITERAL(REMOVED_USER)));
    return editor_remove_remains(editor, name, stored.bytes > 0);
}

static enum err remove_details(struct access_editor *editor, struct slice policy)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    AUTO_STRING text = mem_format(POLICY_DETAILS_PREFIX "%.*s", SLICE_PRINT(policy));
    struct slice name = slice_of_text(text);
    enum err err = name.bytes > META_ACCESS_NAME_BYTES_MAX
                       ? ERR_NOT_FOUND
                       : meta_access_find(editor->io, editor->meta, ACCESS_TENANCY, name, &value);
    if (err == OK)
        err = put(editor, ACCESS_TENANCY, name, slice_of(NULL, 0));
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err access_remove(struct access_editor *editor, enum access_kind kind, struct slice name)
{
    static const char built_in[] = "built-in policies cannot be removed";
    struct account_id account;
    assert(name.bytes > 0);
    TRY(account_of_name(editor->io, editor->meta, name, &account));
    struct slice local = account_local_name(&account, name);
    if (kind == ACCESS_POLICY && permissions_is_built_in(local))
        return access_refuse(editor, ERR_PRECONDITION, built_in);
    if (kind == ACCESS_POLICY || kind == ACCESS_GROUP) {
        const char *field = kind == ACCESS_POLICY ? "policies" : "groups";
        TRY(check_unused(editor, &account, ACCESS_USER, field, local));
        TRY(check_unused(editor, &account, ACCESS_GROUP, field, local));
    }
    if (kind == ACCESS_USER)
        TRY(revoke_user(editor, name));
    enum err err =
        kind == ACCESS_KEY ? remove_key(editor, name) : put(editor, kind, name, slice_of(NULL, 0));
    if (kind == ACCESS_POLICY && (err == OK || err == ERR_NOT_FOUND))
        TRY(remove_details(editor, name));
    if (err != ERR_NOT_FOUND)
        return err;
    if (kind == ACCESS_POLICY && permissions_template(name).data != NULL)
        return access_refuse(editor, ERR_PRECONDITION, built_in);
    return editor_refuse_unknown(editor, kind, name);
}
