/* Users and groups; see gateway/access_edit.h. Changes of JSON fail only without memory. */
#include "access_edit_private.h"

#include "base/array.h"
#include "base/mem.h"
#include "former_access.h"
#include "gateway/external_identity.h"
#include "gateway/permissions.h"
#include "meta/rate_limits.h"
#include "s3/uri.h"
#include "s3/web_token.h"

/* --- lists --- */

/* A list in a record. Removing what does not exist is refused: a misspelled name must not look like
 * a revocation. */
struct list_type {
    const char *field;
    enum access_kind kind; /* of the records that it names, if any */
    enum err (*add)(struct access_editor *editor, const struct list_type *type, json_t *list,
                    struct slice item);
    enum err (*remove)(struct access_editor *editor, const struct list_type *type, json_t *list,
                       struct slice item);
    const struct account_id *account; /* of the record that has the list */
};

static void append(json_t *list, struct slice item)
{
    (void)json_array_append_new(list, json_stringn((const char *)item.data, item.bytes));
}

/* With `provides`, a policy that is a template is stored, so that it exists. */
static enum err require_record(struct access_editor *editor, const struct list_type *type,
                               struct slice name, bool provides)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum access_kind kind = type->kind;
    enum err err = OK;
    if (kind == ACCESS_POLICY && provides && permissions_managed(name).data != NULL)
        TRY(access_require_accounts(editor)); /* earlier releases do not have these */
    if (!permissions_policy_name_is_valid(name))
        err = ERR_NOT_FOUND;
    else if (kind == ACCESS_POLICY && provides)
        err = permissions_provide_policy(editor->io, editor->meta, type->account, name);
    else if (kind != ACCESS_POLICY ||
             (!permissions_is_built_in(name) && permissions_template(name).data == NULL))
        err = access_view_find_in(&ACCESS_NOW(editor->io, editor->meta), type->account, kind, name,
                                  &value);
    if (err != ERR_NOT_FOUND)
        return err;
    if (!account_is_team(type->account) && account_prefix(name).bytes == 0)
        return editor_refuse_unknown(editor, kind, name);
    return access_refuse(
        editor, err, "%s '%.*s' does not exist in the account '%s'", access_kind_name(kind),
        SLICE_PRINT(slice_first(name, META_ACCESS_NAME_BYTES_MAX)),
        account_is_team(type->account) ? type->account->name : DEFAULT_ACCOUNT_NAME);
}

static enum err add_name(struct access_editor *editor, const struct list_type *type, json_t *list,
                         struct slice name)
{
    name = account_local_name(type->account, name);
    if (name_index(list, name) < json_array_size(list))
        return OK;
    if (json_array_size(list) == PERMISSIONS_NAMES_MAX)
        return access_refuse(editor, ERR_INVALID, "too many entries: at most %d %s are allowed",
                             PERMISSIONS_NAMES_MAX, type->field);
    TRY(require_record(editor, type, name, true));
    append(list, name);
    return OK;
}

static enum err remove_name(struct access_editor *editor, const struct list_type *type,
                            json_t *list, struct slice name)
{
    bool was_listed = false;
    name = account_local_name(type->account, name);
    while (json_array_remove(list, name_index(list, name)) == 0)
        was_listed = true;
    return was_listed ? OK : require_record(editor, type, name, false);
}

/* These decide as whom people sign in, also those of other accounts. */
static enum err refuse_in_team(struct access_editor *editor, const struct list_type *type)
{
    return !account_is_team(type->account)
               ? OK
               : access_refuse(editor, ERR_INVALID,
                               "cannot admit external identities to a team's user or group; "
                               "create a role that trusts them");
}

static enum err add_subject(struct access_editor *editor, const struct list_type *type,
                            json_t *list, struct slice subject)
{
    TRY(refuse_in_team(editor, type));
    if (json_array_size(list) == PERMISSIONS_NAMES_MAX || subject.bytes == 0 ||
        subject.bytes > WEB_SUBJECT_BYTES_MAX || !s3_utf8_valid(subject) ||
        slice_find(subject, 0) < subject.bytes)
        return access_refuse(editor, ERR_INVALID,
                             "invalid %s: expected at most %d subjects of 1 to %d characters each",
                             type->field, PERMISSIONS_NAMES_MAX, WEB_SUBJECT_BYTES_MAX);
    append(list, subject);
    return OK;
}

static enum err refuse_identity(struct access_editor *editor)
{
    return access_refuse(editor, ERR_INVALID, "invalid identity: expected " IDENTITY_PATTERN_FORM);
}

static enum err add_identity(struct access_editor *editor, const struct list_type *type,
                             json_t *list, struct slice text)
{
    TRY(refuse_in_team(editor, type));
    AUTO_STRING pattern = identity_pattern_parse(text);
    if (pattern == NULL)
        return refuse_identity(editor);
    size_t index = name_index(list, slice_of_text(pattern));
    if (index == IDENTITY_PATTERNS_MAX)
        return access_refuse(editor, ERR_INVALID, "too many entries: at most %d %s are allowed",
                             IDENTITY_PATTERNS_MAX, type->field);
    if (index == json_array_size(list))
        append(list, slice_of_text(pattern));
    return OK;
}

/* In all of its spellings. */
static enum err remove_identity(struct access_editor *editor, const struct list_type *type,
                                json_t *list, struct slice text)
{
    (void)type;
    AUTO_STRING pattern = identity_pattern_parse(text);
    bool was_listed = false;
    if (pattern == NULL)
        return refuse_identity(editor);
    while (json_array_remove(list, identity_pattern_find(list, pattern)) == 0)
        was_listed = true;
    return was_listed
               ? OK
               : access_refuse(editor, ERR_NOT_FOUND,
                               "cannot remove the identity '%s': it is not admitted", pattern);
}

static const struct list_type POLICIES = {"policies", ACCESS_POLICY, .add = add_name,
                                          .remove = remove_name};
static const struct list_type GROUPS = {"groups", ACCESS_GROUP, .add = add_name,
                                        .remove = remove_name};
static const struct list_type SUBJECTS = {"subjects", .add = add_subject};
static const struct list_type IDENTITIES = {"identities", .add = add_identity,
                                            .remove = remove_identity};

static struct slice item_at(const json_t *items, size_t index)
{
    const json_t *item = json_array_get(items, index);
    assert(json_is_string(item));
    return slice_of(json_string_value(item), json_string_length(item));
}

static enum err change_list(struct access_editor *editor, const struct account_id *account,
                            json_t *record, struct list_type of_account,
                            const struct list_change *change)
{
    const struct list_type *type = &of_account;
    of_account.account = account;
    if (change->replacement != NULL || json_object_get(record, type->field) == NULL)
        (void)json_object_set_new(record, type->field, json_array());
    json_t *list = json_object_get(record, type->field);
    for (size_t i = 0; i < json_array_size(change->replacement); i++)
        TRY(type->add(editor, type, list, item_at(change->replacement, i)));
    for (size_t i = 0; change->removed != NULL && i < json_array_size(change->removed); i++)
        TRY(type->remove(editor, type, list, item_at(change->removed, i)));
    for (size_t i = 0; i < json_array_size(change->added); i++)
        TRY(type->add(editor, type, list, item_at(change->added, i)));
    return OK;
}

/* --- records --- */

static bool is_given(const struct list_change *change)
{
    return change->replacement != NULL || change->removed != NULL || change->added != NULL;
}

static enum err check_user(struct access_editor *editor, const struct record_change *change)
{
    assert(!is_given(&change->identities));
    if (!is_external_user_name(change->name))
        return permissions_user_name_is_valid(change->name)
                   ? OK
                   : access_refuse(editor, ERR_INVALID, "invalid name of a user");
    if (!is_given(&change->policies) && !is_given(&change->groups) && change->subjects == NULL &&
        change->amend == NULL)
        return OK;
    return access_refuse(editor, ERR_INVALID,
                         "cannot change user '%.*s': it gets its rights when it signs in, and can "
                         "only be disabled or removed; admit its identity to a group",
                         SLICE_PRINT(change->name));
}

/* It inherits nothing from an earlier user of its name, whose removal may be incomplete. */
static enum err create_user(struct access_editor *editor, const struct record_change *change,
                            bool has_predecessor, json_t *record)
{
    if (change->must_exist || is_external_user_name(change->name))
        return access_refuse(editor, ERR_NOT_FOUND, "cannot change user '%.*s': no such user",
                             SLICE_PRINT(change->name));
    if (has_predecessor)
        TRY(editor_remove_remains(editor, change->name, true));
    (void)json_object_set_new(record, "id", json_integer((json_int_t)editor_new_id(editor)));
    return permissions_begin_incarnation(editor->io, editor->meta, record);
}

static void set_limits(struct rate_limits limits, json_t *record)
{
    (void)json_object_del(record, "limits"); /* it can be absent */
    if (!rate_limits_are_set(limits))
        return;
    (void)json_object_set_new(
        record, "limits",
        json_pack("{s:o*, s:o*}", "requests",
                  limits.requests != 0 ? json_integer((json_int_t)limits.requests) : NULL, "bytes",
                  limits.bytes != 0 ? json_integer((json_int_t)limits.bytes) : NULL));
}

static enum err edit_user(struct access_editor *editor, const struct account_id *account,
                          const struct record_change *change, json_t *record)
{
    TRY(change_list(editor, account, record, POLICIES, &change->policies));
    TRY(change_list(editor, account, record, GROUPS, &change->groups));
    if (change->subjects != NULL)
        TRY(change_list(editor, account, record, SUBJECTS,
                        &(struct list_change){.replacement = change->subjects}));
    if (change->sets_disabled)
        (void)json_object_set_new(record, "disabled", json_boolean(change->is_disabled));
    if (change->limits != NULL)
        set_limits(*change->limits, record);
    return OK;
}

static enum err edit_group(struct access_editor *editor, const struct account_id *account,
                           const struct record_change *change, json_t *record)
{
    assert(!is_given(&change->groups));
    if (change->sets_disabled && change->is_disabled)
        (void)json_object_set_new(record, "disabled", json_true());
    else if (change->sets_disabled)
        (void)json_object_del(record, "disabled"); /* it can be absent */
    TRY(change_list(editor, account, record, POLICIES, &change->policies));
    TRY(change_list(editor, account, record, IDENTITIES, &change->identities));
    if (json_array_size(json_object_get(record, IDENTITIES.field)) == 0)
        (void)json_object_del(record, IDENTITIES.field);
    return OK;
}

/* Read the record into `stored`, and set *out_text to what the change makes of it. */
static enum err edit(struct access_editor *editor, enum access_kind kind,
                     const struct record_change *change, struct bytes *stored, char **out_text)
{
    json_auto_t *record = NULL;
    struct account_id account;
    TRY(editor_account_of(editor, kind, change->name, &account));
    if (kind == ACCESS_GROUP)
        TRY(editor_check_name(editor, account_local_name(&account, change->name)));
    TRY(editor_read(editor, kind, change->name, stored, &record));
    if (record != NULL && change->must_be_new)
        return access_refuse(editor, ERR_EXISTS, "%s '%.*s' already exists",
                             json_object_get(record, "trust") != NULL ? "role"
                                                                      : access_kind_name(kind),
                             SLICE_PRINT(change->name));
    if (record == NULL) {
        record = json_object();
        if (kind == ACCESS_USER)
            TRY(create_user(editor, change, stored->bytes > 0, record));
        else if (change->must_exist)
            return editor_refuse_unknown(editor, kind, change->name);
        TRY(editor_check_room(editor, &account, kind));
    }
    TRY(kind == ACCESS_USER ? edit_user(editor, &account, change, record)
                            : edit_group(editor, &account, change, record));
    if (change->amend != NULL)
        TRY(change->amend(editor, record, change->context));
    *out_text = json_dumps(record, JSON_COMPACT);
    return OK;
}

static void report_lost(struct slice before_text, const char *after_text, json_t *lost)
{
    static const struct list_type *const types[] = {&POLICIES, &GROUPS, &SUBJECTS, &IDENTITIES};
    json_auto_t *before = json_loadb((const char *)before_text.data, before_text.bytes, 0, NULL);
    json_auto_t *after = json_loads(after_text, 0, NULL);
    for (size_t i = 0; i < COUNT_OF(types); i++) {
        const json_t *had = json_object_get(before, types[i]->field);
        const json_t *has = json_object_get(after, types[i]->field);
        json_auto_t *missing = json_array();
        for (size_t k = 0; k < json_array_size(had); k++) {
            struct slice item = slice_of_text(json_string_value(json_array_get(had, k)));
            if (name_index(has, item) == json_array_size(has))
                append(missing, item);
        }
        if (json_array_size(missing) > 0)
            (void)json_object_set(lost, types[i]->field, missing);
    }
}

enum err access_record_change(struct access_editor *editor, enum access_kind kind,
                              const struct record_change *change)
{
    struct slice name = change->name;
    TRY(kind == ACCESS_USER ? check_user(editor, change) : editor_check_name(editor, name));
    for (unsigned attempt = 0; attempt < UPDATE_ATTEMPTS_MAX; attempt++) {
        AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
        AUTO_STRING text = NULL;
        TRY(edit(editor, kind, change, &stored, &text));
        struct slice value = slice_of_text(text);
        if (value.bytes > META_ACCESS_VALUE_BYTES_MAX)
            return access_refuse(editor, ERR_INVALID,
                                 "cannot update '%.*s': its lists are too long", SLICE_PRINT(name));
        if (editor->skips_unchanged && slice_equal(value, bytes_slice(&stored)))
            return OK;
        enum err err =
            meta_access_replace(editor->io, editor->meta, kind, name, bytes_slice(&stored), value);
        if (err == OK && change->lost != NULL)
            report_lost(bytes_slice(&stored), text, change->lost);
        if (err != ERR_PRECONDITION)
            return editor_wrote(editor, err);
    }
    return access_refuse(editor, ERR_PRECONDITION,
                         "cannot update '%.*s': it is being modified concurrently; try again",
                         SLICE_PRINT(name));
}
