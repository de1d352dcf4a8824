/* The routes for users, groups, policies and keys. gateway/access_edit.h has their rules. */
#include "admin_audit.h"
#include "admin_call.h"
#include "admin_keys.h"
#include "admin_rights.h"
#include "admin_scope.h"
#include "base/array.h"
#include "base/mem.h"
#include "gateway/access_edit.h"
#include "gateway/cluster_dialect.h"
#include "gateway/external_identity.h"
#include "gateway/permissions.h"
#include "gateway/policy_submit.h"
#include "gateway/policy_warnings.h"
#include "meta/iterators.h"
#include "meta/key_options.h"
#include "node/credentials.h"
#include "s3/json_fields.h"
#include "s3/web_token.h"

#include <openssl/crypto.h>

enum { LISTED_MAX = 100000 }; /* records of one kind */

/* --- parameters --- */

static bool is_given(const struct admin_query *query, const char *parameter)
{
    return admin_query_text(query, parameter).data != NULL;
}

static enum err check_name(struct access_editor *editor, enum access_kind kind,
                           const char *parameter, struct slice name)
{
    if (kind == ACCESS_USER ? is_external_user_name(name) || permissions_user_name_is_valid(name)
                            : permissions_policy_name_is_valid(name))
        return OK;
    return access_refuse(editor, ERR_INVALID, "invalid ?%s=: expected %s", parameter,
                         kind == ACCESS_USER ? "1 to 64 letters, digits or . _ @ + = -"
                                             : PERMISSIONS_POLICY_NAME_RULE);
}

/* The items of a parameter as an array, which `owner` keeps; NULL if it is not given. */
static const json_t *list_of(const struct admin_query *query, const char *parameter,
                             uint8_t separator, json_t *owner)
{
    struct slice text = admin_query_text(query, parameter);
    if (text.data == NULL)
        return NULL;
    json_t *list = json_array();
    while (text.bytes > 0) {
        struct slice item = slice_take_field(&text, separator);
        (void)json_array_append_new(list,
                                    json_stringn_nocheck((const char *)item.data, item.bytes));
    }
    (void)json_array_append_new(owner, list); /* both fail only without memory */
    return list;
}

/* The body of the request, up to `out`->max bytes. */
static enum err read_body(struct access_editor *editor, struct exchange *exchange,
                          struct bytes *out)
{
    enum err err = exchange_read_all(editor->io, exchange, out);
    if (err == ERR_LIMIT)
        return access_refuse(editor, ERR_LIMIT, "the request body exceeds %zu bytes", out->max);
    return err == OK ? OK
                     : access_refuse(editor, ERR_INVALID,
                                     "cannot read the request body: it is incomplete");
}

/* --- users, groups and policies --- */

/* Whether a missing user or group is an error rather than created. Without ?existing=, it is if the
 * request only revokes or re-enables: a misspelled name must not look like a success. */
static bool must_exist(const struct admin_query *query, const struct record_change *change)
{
    if (is_given(query, "existing"))
        return admin_query_switch(query, "existing");
    bool grants =
        change->policies.replacement != NULL || json_array_size(change->policies.added) > 0 ||
        json_array_size(change->groups.replacement) > 0 ||
        json_array_size(change->groups.added) > 0 || json_array_size(change->subjects) > 0;
    return !grants && query->count > 1; /* the name alone creates it */
}

/* The route has refused the parameters that this kind of record does not have. */
static struct admin_result change_record(struct io *io, const struct admin_call *call,
                                         enum access_kind kind)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    const struct admin_query *query = call->query;
    json_auto_t *lists = json_array();
    json_auto_t *lost = json_object();
    struct record_change change = {
        .name = admin_query_text(query, "name"),
        .sets_disabled = is_given(query, "disabled"),
        .is_disabled = admin_query_switch(query, "disabled"),
        .policies = {list_of(query, "policies", ',', lists), list_of(query, "detach", ',', lists),
                     list_of(query, "attach", ',', lists)},
        .groups = {list_of(query, "groups", ',', lists), list_of(query, "leave", ',', lists),
                   list_of(query, "join", ',', lists)},
        .subjects = list_of(query, "subjects", ',', lists),
        /* These can contain commas. */
        .identities = {list_of(query, "identities", '\n', lists),
                       list_of(query, "expel", '\n', lists), list_of(query, "admit", '\n', lists)},
        .lost = lost,
    };
    change.must_exist = must_exist(query, &change);
    enum err err = check_name(&editor, kind, "name", change.name);
    if (err == OK)
        err = access_record_change(&editor, kind, &change);
    json_auto_t *response =
        json_pack("{s:O*}", "removed", json_object_size(lost) > 0 ? lost : NULL);
    return admin_edited(&editor, err, response);
}

struct admin_result admin_change_user(struct io *io, const struct admin_call *call)
{
    return change_record(io, call, ACCESS_USER);
}

struct admin_result admin_set_group(struct io *io, const struct admin_call *call)
{
    return change_record(io, call, ACCESS_GROUP);
}

static enum err set_policy(struct access_editor *editor, const struct admin_call *call)
{
    AUTO_VALUE(bytes) text = {.max = S3_POLICY_BYTES_MAX};
    struct slice name = admin_query_text(call->query, "name");
    TRY(read_body(editor, call->exchange, &text));
    TRY(check_name(editor, ACCESS_POLICY, "name", name));
    return access_policy_put(editor, name, bytes_slice(&text));
}

struct admin_result admin_set_policy(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    enum err err = set_policy(&editor, call);
    json_auto_t *warnings =
        err == OK ? policy_warnings_find(io, call->meta, admin_query_text(call->query, "name"))
                  : NULL;
    json_auto_t *body =
        json_array_size(warnings) > 0 ? json_pack("{s:O}", "warnings", warnings) : NULL;
    return admin_edited(&editor, err, body);
}

struct admin_result admin_show_policy(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct slice name = admin_query_text(call->query, "name");
    enum err err = check_name(&editor, ACCESS_POLICY, "name", name);
    if (err == OK)
        err = permissions_find_policy(io, call->meta, name, &text);
    if (err == ERR_NOT_FOUND)
        err = access_refuse(&editor, err, "policy '%.*s' does not exist", SLICE_PRINT(name));
    s3_policy_unmark(&text);
    json_auto_t *policy =
        err == OK ? json_loadb((const char *)text.data, text.bytes, 0, NULL) : NULL;
    return admin_edited(&editor, err, policy);
}

struct admin_result admin_set_dialect(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    enum err err = cluster_dialect_set(
        io, call->meta, slice_equal_text(admin_query_text(call->query, "dialect"), "minio"));
    gateway_forget_access(editor.gateway);
    return admin_edited(&editor, err, NULL);
}

struct admin_result admin_remove_access(struct io *io, const struct admin_call *call)
{
    static const char *const parameters[] = {[ACCESS_USER] = "user",
                                             [ACCESS_GROUP] = "group",
                                             [ACCESS_POLICY] = "policy",
                                             [ACCESS_KEY] = "key"};
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    enum access_kind kind = ACCESS_USER;
    while (kind < ACCESS_KEY && !is_given(call->query, parameters[kind]))
        kind++;
    return admin_edited(
        &editor, access_remove(&editor, kind, admin_query_text(call->query, parameters[kind])),
        NULL);
}

/* --- keys --- */

/* Users can describe and limit their own keys. A change names its key, and cannot make a service
 * account an independent key. */
static bool has_only_owners_fields(const json_t *given, bool allows_pair)
{
    static const char *const fields[] = {"name", "description", "expires", "policy", "disabled"};
    size_t count = json_is_true(json_object_get(given, "service_account"));
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        count += json_object_get(given, fields[i]) != NULL;
    if (allows_pair)
        count += (size_t)(json_object_get(given, "access_key") != NULL) +
                 (json_object_get(given, "secret_key") != NULL);
    return count == json_object_size(given);
}

/* Access keys are global, so a team must not choose one, nor learn which are taken. */
static enum err require_own_key(struct access_editor *editor, const struct admin_call *call,
                                const char *access_key)
{
    AUTO_STRING user = NULL;
    TRY(access_key_find_user(editor, slice_of_text(access_key), &user));
    return user != NULL && slice_equal_text(admin_query_text(call->query, "user"), user)
               ? OK
               : access_refuse(editor, ERR_NOT_FOUND,
                               "the user has no such key, and a team cannot choose the access key "
                               "of a new one; let the server generate it");
}

/* The route has admitted an administrator, or the owner of the key, whom this restricts.
 * ERR_LOCKED: it may have responded. */
static enum err authorize_fields(struct access_editor *editor, const struct admin_call *call,
                                 struct key_request *request)
{
    const char *access_key = json_string_value(json_object_get(request->changes, "access_key"));
    bool allows_pair = request->must_exist;
    bool is_administrator = false;
    if (account_is_team(admin_account(call)) && access_key != NULL)
        TRY(require_own_key(editor, call, access_key));
    if (!request->must_exist && has_only_owners_fields(request->changes, false))
        return OK;
    TRY(admin_has_actions(editor->io, call->caller, call->exchange, &is_administrator));
    if (is_administrator)
        return OK;
    if (!request->must_exist)
        TRY(admin_users_choose_keys(editor->io, editor->meta, &allows_pair));
    if (access_key == NULL || !has_only_owners_fields(request->changes, allows_pair) ||
        slice_equal_text(admin_query_text(call->query, "user"), access_key)) /* the password */
        return admin_authorize_by_actions(editor->io, call->node, call->caller, call->exchange)
                   ? OK
                   : ERR_LOCKED;
    request->must_be_new = request->is_self_named = !request->must_exist;
    return OK;
}

/* `request->key` has a generated pair, which stays if the body has only options. */
static enum err parse_key_request(struct access_editor *editor, const struct admin_call *call,
                                  struct slice body, struct key_request *request)
{
    AUTO_STRING cause = NULL;
    json_t *given = admin_parse_fields(call->route, body, &cause);
    if (given == NULL)
        return access_refuse(editor, ERR_INVALID, "cannot store the key: %s", cause);
    const json_t *access_value = json_object_get(given, "access_key");
    const json_t *secret_value = json_object_get(given, "secret_key");
    struct identity *key = &request->key;
    request->changes = given;
    TRY(authorize_fields(editor, call, request));
    if (json_object_size(given) > 0 && access_value == NULL && secret_value == NULL)
        return OK;
    request->keeps_secret = secret_value == NULL;
    const char *access_key = json_string_value(access_value);
    const char *secret_key = json_string_value(secret_value);
    if (access_key == NULL || (secret_key == NULL && !request->keeps_secret) ||
        !credentials_are_valid(access_key, request->keeps_secret ? key->secret_key : secret_key))
        return access_refuse(
            editor, ERR_INVALID,
            "invalid credentials: access_key must have 3 to 128 printable characters other than "
            "space, '/', ',' and '=', and secret_key " SECRET_KEY_RULE);
    if (request->must_be_new)
        TRY(access_key_check_choice(editor, access_key));
    memcpy(key->access_key, access_key, strlen(access_key) + 1);
    if (secret_key != NULL)
        memcpy(key->secret_key, secret_key, strlen(secret_key) + 1);
    (void)json_object_del(given, "access_key");
    (void)json_object_del(given, "secret_key");
    (void)json_object_del(given, "user"); /* the response of another server can be sent as it is */
    if (secret_key != NULL && json_is_string(json_object_get(given, "maker")))
        (void)json_object_del(given, "maker");
    return OK;
}

static enum err set_owner(struct access_editor *editor, const struct admin_call *call,
                          struct identity *key)
{
    struct slice user = admin_query_text(call->query, "user");
    struct slice login = admin_query_text(call->query, "ldap-username");
    if (login.data == NULL) {
        TRY(check_name(editor, ACCESS_USER, "user", user));
        return access_key_set_owner(editor, key, user, call->caller->principal);
    }
    if (login.bytes > WEB_SUBJECT_BYTES_MAX || !s3_utf8_valid(login) ||
        slice_find(login, 0) < login.bytes || slice_find(user, 0) < user.bytes)
        return access_refuse(
            editor, ERR_INVALID,
            "invalid ?ldap-username=: expected text of at most %d bytes, and a DN as the user",
            WEB_SUBJECT_BYTES_MAX);
    return access_key_set_ldap_owner(editor, key, user, login);
}

/* Whoever creates a derived key must learn that it does not last. */
static void describe_maker(const struct access_editor *editor, const struct identity *key,
                           json_t *response)
{
    json_auto_t *stored = NULL;
    if (admin_key_describe(editor->io, editor->meta, slice_of_text(key->access_key), &stored) != OK)
        return; /* the secret is needed all the same */
    (void)json_object_set(response, "maker",
                          json_object_get(stored, "maker")); /* NULL is skipped */
    (void)json_object_set(response, "expires", json_object_get(stored, "expires"));
}

/* What POST /access/key must wipe or release. */
struct key_call {
    struct bytes body;
    struct key_request request;
    struct delegation *delegation;
};

static void key_call_deinit(struct key_call *state)
{
    if (state->body.bytes > 0)
        OPENSSL_cleanse(state->body.data, state->body.bytes);
    bytes_deinit(&state->body);
    delegation_free(state->delegation);
    json_decref(state->request.changes);
    OPENSSL_cleanse(&state->request, sizeof state->request);
}

static enum err make_key(struct access_editor *editor, const struct admin_call *call,
                         json_t **out_response)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO_VALUE(key_call) state = {.body.max = S3_POLICY_BYTES_MAX + 4096};
    struct key_request *request = &state.request;
    struct identity *key = &request->key;
    TRY(read_body(editor, call->exchange, &state.body));
    enum s3_error error = delegation_new(editor->io, call->caller->principal,
                                         call->caller->is_federated, &failure, &state.delegation);
    TRY(access_check_delegation(editor, error, &failure));
    request->delegation = state.delegation;
    request->must_exist = admin_query_switch(call->query, "existing");
    credentials_make(editor->io, key);
    if (state.body.bytes > 0)
        TRY(parse_key_request(editor, call, bytes_slice(&state.body), request));
    if (!request->must_exist &&
        slice_equal_text(admin_query_text(call->query, "user"), ROOT_SERVICE_ACCOUNTS_USER)) {
        struct key_change change = {.user = ROOT_SERVICE_ACCOUNTS_USER,
                                    .access_key = key->access_key,
                                    .sets_secret = !request->keeps_secret};
        error = delegation_check_key(editor->io, state.delegation, &change, &failure);
        TRY(access_check_delegation(editor, error, &failure)); /* before the user is created */
        TRY(admin_provide_user_of_root(call->node, editor, call->caller->principal));
    }
    TRY(set_owner(editor, call, key));
    TRY(access_key_store(editor, request));
    audit_key(call->node, admin_audit_record(call->caller, call->exchange), key->user,
              key->access_key);
    *out_response = json_pack(
        "{s:o, s:s, s:s*}", "user", admin_json_name(call, slice_of_text(key->user)), "access_key",
        key->access_key, "secret_key", request->keeps_secret ? NULL : key->secret_key);
    if (state.delegation != NULL)
        describe_maker(editor, key, *out_response);
    return OK;
}

struct admin_result admin_make_key(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    json_auto_t *response = NULL;
    enum err err = make_key(&editor, call, &response);
    return call->exchange->responded ? ADMIN_RESPONDED : admin_edited(&editor, err, response);
}

/* --- the list --- */

/* NULL: it is listed already. */
static json_t *describe(const struct admin_call *call, enum access_kind kind, struct slice name,
                        struct slice value)
{
    static const char *const internal[] = {"id",      "earlier", "matched",     "claims",
                                           "account", "removed", "incarnation", "created",
                                           "path",    "tags",    "description", "session_seconds"};
    json_auto_t *text = admin_json_name(call, name);
    if (kind == ACCESS_POLICY)
        return permissions_built_in(name).data == NULL ? TAKE(text) : NULL;
    if (kind == ACCESS_KEY)
        return json_pack("{s:O, s:o}", "access_key", text, "user", admin_json_name(call, value));
    json_t *record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    if (record == NULL)
        record = json_object();
    for (size_t i = 0; i < sizeof internal / sizeof internal[0]; i++)
        (void)json_object_del(record, internal[i]); /* it can be absent */
    (void)json_object_set(record, "name", text);    /* only memory can fail */
    return record;
}

/* The names of a team's records are adjacent, unlike those of its keys. */
static enum err list_kind(struct io *io, const struct admin_call *call, enum access_kind kind,
                          json_t *list)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    AUTO_STRING start = account_qualify(admin_account(call), SLICE_LITERAL(""));
    AUTO_VALUE(access_iterator) records = {.client = call->meta, .kind = kind};
    if (kind == ACCESS_KEY)
        records.selection = admin_select_keys(slice_of(NULL, 0), admin_account(call), &terms);
    else
        records.after = slice_of_text(start);
    while (json_array_size(list) < LISTED_MAX && access_iterator_next(io, &records)) {
        struct slice value = records.value;
        if (kind == ACCESS_KEY)
            value = listed_key_user(&(struct access_record){.value = value});
        if (admin_sees(call, kind == ACCESS_KEY ? value : records.name))
            (void)json_array_append_new(list,
                                        describe(call, kind, records.name, value)); /* or NULL */
        else if (kind != ACCESS_KEY)
            break;
    }
    return records.err;
}

static enum err list_records(struct io *io, const struct admin_call *call, json_t *response)
{
    static const char *const fields[] = {[ACCESS_USER] = "users",
                                         [ACCESS_GROUP] = "groups",
                                         [ACCESS_POLICY] = "policies",
                                         [ACCESS_KEY] = "keys"};
    struct meta_client *meta = call->meta;
    for (enum access_kind kind = ACCESS_USER; kind <= ACCESS_KEY; kind++) {
        json_t *list = json_object_get(response, fields[kind]);
        TRY(kind == ACCESS_KEY && admin_query_switch(call->query, "key-options")
                ? admin_keys_add(io, meta, admin_account(call), slice_of(NULL, 0),
                                 slice_of(NULL, 0), LISTED_MAX, list)
                : list_kind(io, call, kind, list));
    }
    if (account_is_team(admin_account(call))) {
        for (const char *const *name = PERMISSIONS_MANAGED; *name != NULL; name++)
            (void)json_array_append_new(json_object_get(response, "policies"), json_string(*name));
        return OK;
    }
    enum cluster_dialect dialect = DIALECT_UNSET;
    TRY(cluster_dialect_find(io, meta, &dialect));
    if (dialect != DIALECT_UNSET)
        (void)json_object_set_new(response, "dialect",
                                  json_string(dialect_name(dialect))); /* only memory */
    return OK;
}

struct admin_result admin_list_access(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    json_auto_t *response = json_pack("{s:[], s:[], s:[s, s, s], s:[]}", "users", "groups",
                                      "policies", "readonly", "readwrite", "writeonly", "keys");
    enum err err = list_records(io, call, response);
    return admin_edited(&editor, err, response);
}
