/* People and what they may do, on the admin listener: records that gateway/permissions.h reads. */
#include "admin.h"
#include "admin_audit.h"
#include "admin_delegation.h"
#include "admin_json.h"
#include "admin_keys.h"
#include "admin_request.h"
#include "base/mem.h"
#include "gateway/cluster_dialect.h"
#include "gateway/directory_keys.h"
#include "gateway/external_identity.h"
#include "gateway/key_options.h"
#include "gateway/permissions.h"
#include "gateway/policy_submit.h"
#include "meta/features.h"
#include "meta/key_options.h"
#include "node/credentials.h"
#include "s3/policy.h"
#include "s3/web_token.h"

#include <openssl/crypto.h>
#include <string.h>

enum { PEOPLE_MAX = 100000 };
enum { UPDATE_ATTEMPTS_MAX = 16 };

/* A request under way: its parameters, and the first thing that is wrong with it. */
struct wish {
    struct io *io;
    struct meta_client *meta;
    const struct exchange *exchange;
    struct admin_query query;
    struct bytes record; /* as read_record found it */
    unsigned status;     /* 0: nothing is wrong */
    char error[S3_FAILURE_MESSAGE_BYTES_MAX];
};

static void refuse(struct wish *wish, unsigned status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static void refuse(struct wish *wish, unsigned status, const char *format, ...)
{
    va_list arguments;
    if (wish->status != 0)
        return;
    va_start(arguments, format);
    (void)vsnprintf(wish->error, sizeof wish->error, format, arguments); /* a long one is cut */
    va_end(arguments);
    wish->status = status;
}

/* True: go on. */
static bool worked(struct wish *wish, enum err err)
{
    if (err != OK)
        refuse(wish, 503, "metadata is unavailable: %s", err_text(err));
    return err == OK;
}

static void wish_begin(struct wish *wish, struct io *io, const struct admin *admin,
                       const struct exchange *exchange)
{
    *wish = (struct wish){
        .io = io,
        .meta = node_meta_client(admin->node),
        .exchange = exchange,
        .query = admin_query_of(exchange),
        .record = {.max = META_ACCESS_VALUE_BYTES_MAX},
    };
}

/* Takes `answer`. */
static void wish_end(struct wish *wish, const struct admin *admin, struct exchange *exchange,
                     json_t *answer)
{
    gateway_forget_access(node_gateway(admin->node));
    if (wish->status == 0) {
        admin_respond_json(wish->io, exchange, 200, answer != NULL ? answer : json_object());
    } else {
        json_decref(answer);
        admin_respond_error(wish->io, exchange, wish->status, wish->error);
    }
    admin_query_deinit(&wish->query);
    bytes_deinit(&wish->record);
}

/* data NULL: not given. */
static struct slice parameter(const struct wish *wish, const char *name)
{
    return admin_query_text(&wish->query, name);
}

/* The parameter "name" of a policy or a group. */
static struct slice name_parameter(struct wish *wish)
{
    struct slice name = parameter(wish, "name");
    uint32_t level = 0;
    if (!permissions_policy_name_is_valid(name))
        refuse(wish, 400, "invalid ?name=: expected " PERMISSIONS_POLICY_NAME_RULE);
    /* Older hosts would skip such a name in a claim, and the policy's Deny with it. */
    else if (!permissions_name_is_valid(name) &&
             worked(wish, meta_feature_level(wish->io, wish->meta, &level)) &&
             !level_has(level, FEATURE_MINIO_POLICIES))
        refuse(wish, 409,
               "cannot use this name: it needs format version 12; finish the upgrade first");
    return name;
}

/* The name of a user, who can also be an external one. */
static struct slice user_parameter(struct wish *wish, const char *parameter_name)
{
    struct slice name = parameter(wish, parameter_name);
    if (!is_external_user_name(name) && !permissions_name_is_valid(name))
        refuse(wish, 400, "invalid ?%s=: expected 1 to 64 letters, digits or . _ @ + = -",
               parameter_name);
    return name;
}

/* --- records --- */

static bool exists(struct wish *wish, enum access_kind kind, struct slice name)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    if (kind == ACCESS_POLICY && permissions_built_in(name).data != NULL)
        return true;
    enum err err = meta_access_find(wish->io, wish->meta, kind, name, &value);
    return err == OK || (err != ERR_NOT_FOUND && !worked(wish, err));
}

static json_t *read_record(struct wish *wish, enum access_kind kind, struct slice name)
{
    struct bytes *value = &wish->record;
    bytes_clear(value);
    enum err err = meta_access_find(wish->io, wish->meta, kind, name, value);
    if (err == ERR_NOT_FOUND)
        return json_object();
    json_t *record =
        worked(wish, err) ? json_loadb((const char *)value->data, value->bytes, 0, NULL) : NULL;
    return record != NULL ? record : json_object();
}

/* Read a record with read_record and return it as the request changes it. */
typedef json_t *edit_fn(struct wish *wish, struct slice name);

/* A concurrent change, such as the removal of the user, is never overwritten: the edit starts over.
 */
static void update_record(struct wish *wish, enum access_kind kind, edit_fn *edit)
{
    struct slice name = kind == ACCESS_USER ? user_parameter(wish, "name") : name_parameter(wish);
    for (unsigned attempt = 0; attempt < UPDATE_ATTEMPTS_MAX && wish->status == 0; attempt++) {
        json_t *record = edit(wish, name);
        AUTO_STRING text = json_dumps(record, JSON_COMPACT);
        json_decref(record);
        if (strlen(text) > META_ACCESS_VALUE_BYTES_MAX)
            refuse(wish, 400, "cannot update '%.*s': its lists are too long", SLICE_PRINT(name));
        if (wish->status != 0)
            return;
        enum err err = meta_access_replace(wish->io, wish->meta, kind, name,
                                           bytes_slice(&wish->record), slice_of_text(text));
        if (err != ERR_PRECONDITION) {
            (void)worked(wish, err);
            return;
        }
    }
    refuse(wish, 409, "cannot update '%.*s': it is being modified concurrently; try again",
           SLICE_PRINT(name));
}

/* Whether the policy or group exists. A template is stored so that it does. */
static bool provide(struct wish *wish, enum access_kind kind, struct slice name)
{
    if (kind != ACCESS_POLICY)
        return exists(wish, kind, name);
    enum err err = permissions_provide_policy(wish->io, wish->meta, name);
    return err != ERR_NOT_FOUND && worked(wish, err);
}

/* Remove the first of the comma-separated names from `list`, and return it. */
static struct slice take_name(struct slice *list)
{
    struct slice name = slice_first(*list, slice_find(*list, ','));
    *list = slice_skip(*list, name.bytes + 1);
    return name;
}

static void refuse_unknown(struct wish *wish, enum access_kind kind, struct slice name)
{
    refuse(wish, 404, "%s '%.*s' does not exist",
           kind == ACCESS_POLICY  ? "policy"
           : kind == ACCESS_GROUP ? "group"
                                  : "user",
           SLICE_PRINT(slice_first(name, META_ACCESS_NAME_BYTES_MAX)));
}

/* A list of names in a record, and the parameters that change it. */
struct name_list {
    const char *field; /* the parameter of this name replaces the list */
    const char *add, *remove;
    enum access_kind kind;
};
static const struct name_list POLICIES = {"policies", "attach", "detach", ACCESS_POLICY};
static const struct name_list GROUPS = {"groups", "join", "leave", ACCESS_GROUP};

static void add_names(struct wish *wish, const struct name_list *list, struct slice added,
                      json_t *names)
{
    while (added.bytes > 0 && wish->status == 0) {
        struct slice name = take_name(&added);
        if (admin_json_index(names, name) < json_array_size(names))
            continue;
        if (json_array_size(names) == PERMISSIONS_NAMES_MAX)
            refuse(wish, 400, "too many entries: at most %d %s are allowed", PERMISSIONS_NAMES_MAX,
                   list->field);
        else if (!permissions_policy_name_is_valid(name) || !provide(wish, list->kind, name))
            refuse_unknown(wish, list->kind, name);
        else
            (void)json_array_append_new(names, json_stringn((const char *)name.data, name.bytes));
    }
}

/* A name that does not exist is refused: a misspelled one must not look like a revocation. */
static void remove_names(struct wish *wish, const struct name_list *list, struct slice removed,
                         json_t *names)
{
    while (removed.bytes > 0 && wish->status == 0) {
        struct slice name = take_name(&removed);
        bool is_known = list->kind == ACCESS_POLICY && permissions_template(name).data != NULL;
        while (json_array_remove(names, admin_json_index(names, name)) == 0)
            is_known = true;
        if (!is_known &&
            (!permissions_policy_name_is_valid(name) || !exists(wish, list->kind, name)))
            refuse_unknown(wish, list->kind, name);
    }
}

static void set_names(struct wish *wish, json_t *record, const struct name_list *list)
{
    struct slice replacement = parameter(wish, list->field);
    if (replacement.data != NULL || json_object_get(record, list->field) == NULL)
        (void)json_object_set_new(record, list->field, json_array());
    json_t *names = json_object_get(record, list->field);
    add_names(wish, list, replacement, names);
    remove_names(wish, list, parameter(wish, list->remove), names);
    add_names(wish, list, parameter(wish, list->add), names);
}

/* ?subjects=a,b: patterns of web identities, which need no record. */
static void set_subjects(struct wish *wish, json_t *record)
{
    struct slice list = parameter(wish, "subjects");
    json_t *patterns = json_array();
    bool given = list.data != NULL;
    while (list.bytes > 0) {
        struct slice one = slice_first(list, slice_find(list, ','));
        list = slice_skip(list, one.bytes < list.bytes ? one.bytes + 1 : one.bytes);
        if (json_array_size(patterns) == PERMISSIONS_NAMES_MAX || one.bytes == 0 ||
            one.bytes > WEB_SUBJECT_BYTES_MAX || !s3_utf8_valid(one) ||
            slice_find(one, 0) < one.bytes)
            refuse(wish, 400,
                   "invalid subjects: expected at most %d subjects of 1 to %d characters each",
                   PERMISSIONS_NAMES_MAX, WEB_SUBJECT_BYTES_MAX);
        else
            (void)json_array_append_new(patterns, json_stringn((const char *)one.data, one.bytes));
    }
    if (given)
        (void)json_object_set(record, "subjects", patterns);
    json_decref(patterns);
}

static bool remove_spellings(json_t *patterns, const char *pattern)
{
    bool is_found = false;
    while (json_array_remove(patterns, identity_pattern_find(patterns, pattern)) == 0)
        is_found = true;
    return is_found;
}

/* Add or remove the patterns in `lines`, which can contain commas. Removing one that is absent is
 * refused: a misspelled one must not look like a revocation. */
static void change_identities(struct wish *wish, json_t *patterns, struct slice lines, bool adds)
{
    while (lines.bytes > 0 && wish->status == 0) {
        AUTO_STRING pattern = identity_pattern_parse(slice_take_field(&lines, '\n'));
        size_t index = admin_json_index(patterns, slice_of_text(pattern));
        if (pattern == NULL)
            refuse(wish, 400, "invalid identity: expected " IDENTITY_PATTERN_FORM);
        else if (!adds && !remove_spellings(patterns, pattern))
            refuse(wish, 404, "cannot remove the identity '%s': it is not admitted", pattern);
        else if (adds && index == IDENTITY_PATTERNS_MAX)
            refuse(wish, 400, "too many entries: at most %d identities are allowed",
                   IDENTITY_PATTERNS_MAX);
        else if (adds && index == json_array_size(patterns))
            (void)json_array_append_new(patterns, json_string(pattern));
    }
}

static void set_identities(struct wish *wish, json_t *record)
{
    struct slice replacement = parameter(wish, "identities");
    if (replacement.data != NULL || json_object_get(record, "identities") == NULL)
        (void)json_object_set_new(record, "identities", json_array());
    json_t *patterns = json_object_get(record, "identities");
    change_identities(wish, patterns, replacement, true);
    change_identities(wish, patterns, parameter(wish, "expel"), false);
    change_identities(wish, patterns, parameter(wish, "admit"), true);
    if (json_array_size(patterns) == 0)
        (void)json_object_del(record, "identities");
}

/* --- incarnations of users and keys --- */

/* Marks a user whose removal has begun. Hosts of format version 4 see a disabled user. */
#define REMOVED_USER "{\"policies\":[],\"groups\":[],\"disabled\":true,\"removed\":true}"

static void remove_keys(struct wish *wish, struct slice user);

/* An id for a new user or key (struct identity). 0 below feature level 5, where hosts issue session
 * tokens that cannot carry it. */
static uint64_t new_id(struct wish *wish)
{
    uint32_t level = 0;
    uint64_t random = 0;
    if (!worked(wish, meta_feature_level(wish->io, wish->meta, &level)) ||
        !level_has(level, FEATURE_ACCESS_IDS))
        return 0;
    io_random(wish->io, &random, sizeof random);
    return random >> 1 | 1; /* positive as a JSON integer */
}

static bool is_removed(const json_t *user)
{
    return json_is_true(json_object_get(user, "removed"));
}

/* The record of the user, or of a new one that inherits nothing from an earlier one. */
static json_t *read_or_create_user(struct wish *wish, struct slice name)
{
    json_t *record = read_record(wish, ACCESS_USER, name);
    if (wish->status != 0 || (json_object_size(record) > 0 && !is_removed(record)))
        return record;
    uint64_t id = new_id(wish);
    if (is_removed(record) || id == 0) /* without an id, a leftover key would be valid again */
        remove_keys(wish, name);
    (void)json_object_clear(record);
    if (id != 0)
        (void)json_object_set_new(record, "id", json_integer((json_int_t)id));
    return record;
}

static uint64_t find_user_id(struct wish *wish, struct slice name)
{
    json_t *record = read_record(wish, ACCESS_USER, name);
    uint64_t id = (uint64_t)json_integer_value(json_object_get(record, "id"));
    if (json_object_size(record) == 0 || is_removed(record))
        refuse(wish, 404, "user '%.*s' does not exist", SLICE_PRINT(name));
    json_decref(record);
    return id;
}

/* --- routes --- */

/* Whether a missing user or group is an error rather than created. Without ?existing=, it is if the
 * request only revokes or re-enables: a misspelled name must not look like a success. */
static bool must_exist(const struct wish *wish)
{
    const struct admin_query *query = &wish->query;
    if (parameter(wish, "existing").data != NULL)
        return admin_query_switch(query, "existing");
    bool grants = parameter(wish, "policies").data != NULL || parameter(wish, "attach").bytes > 0 ||
                  parameter(wish, "groups").bytes > 0 || parameter(wish, "join").bytes > 0 ||
                  parameter(wish, "subjects").bytes > 0;
    return !grants && query->count > 1; /* the name alone creates it */
}

static json_t *set_user_fields(struct wish *wish, json_t *record)
{
    set_names(wish, record, &POLICIES);
    set_names(wish, record, &GROUPS);
    set_subjects(wish, record);
    if (parameter(wish, "disabled").data != NULL)
        (void)json_object_set_new(record, "disabled",
                                  json_boolean(admin_query_switch(&wish->query, "disabled")));
    return record;
}

static json_t *declare_user(struct wish *wish, struct slice name)
{
    return set_user_fields(wish, read_or_create_user(wish, name));
}

static json_t *edit_user(struct wish *wish, struct slice name)
{
    bool is_external = is_external_user_name(name);
    uint32_t known_count =
        1 + (parameter(wish, "existing").data != NULL) + (parameter(wish, "disabled").data != NULL);
    if (is_external && wish->query.count > known_count)
        refuse(wish, 400,
               "cannot change user '%.*s': it gets its rights when it signs in, and can only be "
               "disabled or removed; admit its identity to a group",
               SLICE_PRINT(name));
    if (!is_external && !must_exist(wish))
        return declare_user(wish, name);
    json_t *record = read_record(wish, ACCESS_USER, name);
    if (json_object_size(record) == 0 || is_removed(record))
        refuse(wish, 404, "cannot change user '%.*s': no such user", SLICE_PRINT(name));
    return set_user_fields(wish, record);
}

void admin_change_user(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct wish wish;
    wish_begin(&wish, io, admin, exchange);
    update_record(&wish, ACCESS_USER, edit_user);
    wish_end(&wish, admin, exchange, NULL);
}

void admin_set_user(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct wish wish;
    wish_begin(&wish, io, admin, exchange);
    update_record(&wish, ACCESS_USER, declare_user);
    wish_end(&wish, admin, exchange, NULL);
}

/* Older hosts would go on applying the policies of a disabled group. */
static void disable_group(struct wish *wish, json_t *record)
{
    uint32_t level = 0;
    if (worked(wish, meta_feature_level(wish->io, wish->meta, &level)) &&
        !level_has(level, FEATURE_DISABLED_GROUPS))
        refuse(wish, 409,
               "cannot disable the group: this needs format version 8; finish the upgrade first");
    (void)json_object_set_new(record, "disabled", json_true());
}

static json_t *edit_group(struct wish *wish, struct slice name)
{
    json_t *record = read_record(wish, ACCESS_GROUP, name);
    if (must_exist(wish) && json_object_size(record) == 0)
        refuse_unknown(wish, ACCESS_GROUP, name);
    if (admin_query_switch(&wish->query, "disabled"))
        disable_group(wish, record);
    else if (parameter(wish, "disabled").data != NULL)
        (void)json_object_del(record, "disabled"); /* it can be absent */
    set_names(wish, record, &POLICIES);
    set_identities(wish, record);
    return record;
}

void admin_set_group(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct wish wish;
    wish_begin(&wish, io, admin, exchange);
    update_record(&wish, ACCESS_GROUP, edit_group);
    wish_end(&wish, admin, exchange, NULL);
}

/* The body of the request, up to `out`->max bytes. */
static void read_body(struct wish *wish, struct exchange *exchange, struct bytes *out)
{
    enum err err = exchange_read_all(wish->io, exchange, out);
    if (err == ERR_LIMIT)
        refuse(wish, 413, "the request body exceeds %zu bytes", out->max);
    else if (err != OK)
        refuse(wish, 400, "cannot read the request body: it is incomplete");
}

void admin_set_policy(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct wish wish;
    AUTO_VALUE(bytes) text = {.max = S3_POLICY_BYTES_MAX};
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(s3_policy) policy = NULL;
    wish_begin(&wish, io, admin, exchange);
    struct slice name = name_parameter(&wish);
    read_body(&wish, exchange, &text);
    struct policy_rules rules = {0};
    if (wish.status == 0 && worked(&wish, policy_rules_find(io, wish.meta, &rules)) &&
        permissions_built_in(name).data != NULL && rules.form != S3_POLICY_MARKED)
        refuse(&wish, 409, "built-in policies cannot be changed%s",
               rules.form == S3_POLICY_TRANSLATED ? " until the upgrade is finished" : "");
    enum s3_error error = wish.status != 0 ? S3_OK
                                           : policy_accept(rules, bytes_slice(&text),
                                                           slice_of(NULL, 0), &failure, &policy);
    if (error != S3_OK)
        refuse(&wish, error == S3_MALFORMED_POLICY ? 400 : 503, "%.*s",
               SLICE_PRINT(s3_failure_message(&failure, error)));
    if (wish.status == 0 &&
        worked(&wish, meta_access_put(io, wish.meta, ACCESS_POLICY, name, s3_policy_text(policy))))
        policy_log_differences(policy, false, name);
    wish_end(&wish, admin, exchange, NULL);
}

void admin_show_policy(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct wish wish;
    AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
    wish_begin(&wish, io, admin, exchange);
    struct slice name = name_parameter(&wish);
    enum err err = wish.status == 0 ? permissions_find_policy(io, wish.meta, name, &text) : OK;
    if (err == ERR_NOT_FOUND)
        refuse_unknown(&wish, ACCESS_POLICY, name);
    (void)worked(&wish, err);
    s3_policy_unmark(&text);
    wish_end(&wish, admin, exchange,
             wish.status == 0 ? json_loadb((const char *)text.data, text.bytes, 0, NULL) : NULL);
}

void admin_set_dialect(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct wish wish;
    wish_begin(&wish, io, admin, exchange);
    enum err err =
        cluster_dialect_set(io, wish.meta, slice_equal_text(parameter(&wish, "dialect"), "minio"));
    if (err == ERR_UNSUPPORTED)
        refuse(&wish, 409,
               "cannot set the dialect: this needs format version 11; finish the upgrade first");
    (void)worked(&wish, err);
    wish_end(&wish, admin, exchange, NULL);
}

/* --- keys --- */

/* What POST /access/key asks for. */
struct key_request {
    struct identity key;
    bool keeps_secret;             /* the body names an existing key and no secret */
    json_t *changes;               /* of the options */
    struct delegation *delegation; /* of the caller */
    bool repeats_secret;           /* the key exists and keeps its secret */
};

/* True: go on. */
static bool accepted(struct wish *wish, enum s3_error error, const struct s3_failure *failure)
{
    unsigned status = error == S3_OK ? 0 : admin_delegation_status(error);
    if (status != 0)
        refuse(wish, status, "%s%.*s", status == 400 ? "cannot set the options of the key: " : "",
               SLICE_PRINT(s3_failure_message(failure, error)));
    return status == 0;
}

static void refuse_pair(struct wish *wish)
{
    refuse(wish, 400,
           "invalid credentials: access_key must have 3 to 128 printable characters other than "
           "space, '/', ',' and '=', and secret_key " SECRET_KEY_RULE);
}

/* `request->key` has a generated pair, which stays if the body has only options. */
static void parse_key_request(struct wish *wish, struct slice body, struct key_request *request)
{
    AUTO_STRING cause = NULL;
    json_t *given = admin_parse_fields(wish->exchange, body, &cause);
    if (given == NULL)
        refuse(wish, 400, "cannot store the key: %s", cause);
    const json_t *access_value = json_object_get(given, "access_key");
    const json_t *secret_value = json_object_get(given, "secret_key");
    struct identity *key = &request->key;
    request->changes = given;
    if (json_object_size(given) > 0 && access_value == NULL && secret_value == NULL)
        return;
    request->keeps_secret = secret_value == NULL;
    const char *access_key = json_string_value(access_value);
    const char *secret_key = json_string_value(secret_value);
    if (access_key == NULL || (secret_key == NULL && !request->keeps_secret) ||
        !credentials_are_valid(access_key, request->keeps_secret ? key->secret_key : secret_key)) {
        refuse_pair(wish);
        return;
    }
    memcpy(key->access_key, access_key, strlen(access_key) + 1);
    if (secret_key != NULL)
        memcpy(key->secret_key, secret_key, strlen(secret_key) + 1);
    (void)json_object_del(given, "access_key");
    (void)json_object_del(given, "secret_key");
    (void)json_object_del(given, "user"); /* the response of another server can be sent as it is */
    if (secret_key != NULL && json_is_string(json_object_get(given, "maker")))
        (void)json_object_del(given, "maker");
}

/* A key of somebody else is never taken over. Adding the same pair again keeps its id, and so its
 * temporary credentials; a new secret revokes them. Either way the key keeps its options, which are
 * put in *out_options. ERR_PRECONDITION: the key has just changed. */
static enum err inherit_key(struct wish *wish, struct key_request *request,
                            const struct identity *found, json_t **out_options)
{
    struct identity *key = &request->key;
    if (strcmp(found->user, key->user) != 0) {
        refuse(wish, 409, "the access key belongs to another user");
        return OK;
    }
    enum err err = key_options_load(wish->io, wish->meta, found, &wish->record, out_options);
    TRY(err == ERR_NOT_FOUND ? ERR_PRECONDITION : err);
    if (found->user_id != key->user_id) { /* left over from a removed user */
        json_decref(TAKE(*out_options));
        return OK;
    }
    if (request->keeps_secret)
        memcpy(key->secret_key, found->secret_key, sizeof key->secret_key);
    request->repeats_secret = strcmp(found->secret_key, key->secret_key) == 0;
    if (request->repeats_secret)
        key->id = found->id;
    return OK;
}

/* One attempt. ERR_PRECONDITION: the key was changed concurrently. */
static enum err store_key(struct wish *wish, struct key_request *request)
{
    AUTO_VALUE(s3_failure) failure = {0};
    json_auto_t *options = NULL;
    struct identity *found = OPENSSL_secure_zalloc(sizeof *found);
    if (found == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    request->key.id = new_id(wish);
    request->repeats_secret = false;
    bytes_clear(&wish->record);
    enum err err =
        meta_identity_find(wish->io, wish->meta, slice_of_text(request->key.access_key), found);
    if (err == OK)
        err = inherit_key(wish, request, found, &options);
    OPENSSL_secure_clear_free(found, sizeof *found);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    if (admin_query_switch(&wish->query, "existing") && options == NULL)
        refuse(wish, 404, "key '%s' does not exist", request->key.access_key);
    if (options == NULL && request->keeps_secret)
        refuse(wish, 400, "invalid credentials: a new access_key needs a secret_key");
    if (wish->status != 0)
        return OK;
    if (options == NULL)
        options = json_object();
    struct key_change change = {.user = request->key.user,
                                .access_key = request->key.access_key,
                                .sets_secret = !request->repeats_secret};
    if (!accepted(wish,
                  delegation_change_key(wish->io, wish->meta, request->delegation, &change, options,
                                        request->changes, &failure),
                  &failure))
        return OK;
    AUTO_STRING text = json_object_size(options) > 0 ? json_dumps(options, JSON_COMPACT) : NULL;
    return meta_key_replace(wish->io, wish->meta, &request->key, slice_of_text(text),
                            bytes_slice(&wish->record));
}

static void update_key(struct wish *wish, struct key_request *request)
{
    enum err err = ERR_PRECONDITION;
    for (unsigned attempt = 0; attempt < UPDATE_ATTEMPTS_MAX && err == ERR_PRECONDITION; attempt++)
        err = store_key(wish, request);
    if (err == ERR_PRECONDITION)
        refuse(wish, 409, "cannot store the key: it is being modified concurrently; try again");
    else if (err == ERR_UNSUPPORTED)
        refuse(wish, 409,
               "cannot store the key: options need format version 8; finish the upgrade first");
    else
        (void)worked(wish, err);
}

/* Whoever creates a derived key must learn that it does not last. */
static void describe_maker(struct wish *wish, const struct identity *key, json_t *response)
{
    json_auto_t *stored = NULL;
    if (admin_key_describe(wish->io, wish->meta, slice_of_text(key->access_key), &stored) != OK)
        return; /* the secret is needed all the same */
    (void)json_object_set(response, "maker",
                          json_object_get(stored, "maker")); /* NULL is skipped */
    (void)json_object_set(response, "expires", json_object_get(stored, "expires"));
}

/* Make the LDAP account `dn` the owner of the key (gateway/directory_keys.h). */
static void set_ldap_owner(struct wish *wish, struct directory *directory, struct slice dn,
                           struct identity *key)
{
    AUTO_VALUE(external_identity) identity = {0};
    struct slice typed = parameter(wish, "ldap-username");
    if (typed.bytes > WEB_SUBJECT_BYTES_MAX || !s3_utf8_valid(typed) ||
        slice_find(typed, 0) < typed.bytes || slice_find(dn, 0) < dn.bytes)
        refuse(wish, 400,
               "invalid ?ldap-username=: expected text of at most %d bytes, and a DN as the user",
               WEB_SUBJECT_BYTES_MAX);
    if (directory == NULL)
        refuse(
            wish, 501,
            "cannot store the key of an LDAP account: LDAP is not configured; set --ldap-server");
    if (wish->status != 0)
        return;
    enum err err = directory_look_up(wish->io, directory, dn, &identity);
    if (err != OK) {
        refuse(wish, err == ERR_IO ? 503 : 409, "cannot store the key: %s",
               err == ERR_IO ? "the LDAP directory is unavailable; the server's log has the cause"
                             : "its account has left the LDAP directory, or cannot sign in");
        return;
    }
    AUTO_STRING name = external_user_name(&identity);
    AUTO_STRING typed_name = slice_to_text(typed);
    memcpy(key->user, name, strlen(name) + 1);
    err = directory_keys_enroll(wish->io, wish->meta, &identity, typed_name, &key->user_id);
    const char *cause =
        err == ERR_LOCKED        ? "it is disabled; enable it"
        : err == ERR_LIMIT       ? "it has too many groups or names; narrow --ldap-group-filter"
        : err == ERR_UNSUPPORTED ? "this needs format version 12; finish the upgrade first"
                                 : NULL;
    if (cause != NULL)
        refuse(wish, 409, "cannot store a key of '%s': %s", name, cause);
    (void)worked(wish, err);
}

/* The user id of `access_key` if that lasts as long as the LDAP account of `user`, or else 0. */
static uint64_t find_lasting_id(struct wish *wish, struct slice user, const char *access_key)
{
    struct identity found = {0};
    json_auto_t *record = read_record(wish, ACCESS_USER, user);
    enum err err = meta_identity_find(wish->io, wish->meta, slice_of_text(access_key), &found);
    uint64_t id = err != ERR_NOT_FOUND && worked(wish, err) ? found.user_id : 0;
    OPENSSL_cleanse(&found, sizeof found);
    return directory_keys_login(record, id) != NULL ? id : 0;
}

/* Any other key of an external user must end with a session, or it would outlast the account. */
static uint64_t find_id_for_key(struct wish *wish, const struct admin_caller *caller,
                                struct slice user, const char *access_key)
{
    if (!is_external_user_name(user))
        return find_user_id(wish, user);
    if (caller->principal != NULL && slice_equal_text(user, principal_user(caller->principal)))
        return principal_user_id(caller->principal);
    uint64_t lasting_id = find_lasting_id(wish, user, access_key);
    if (lasting_id != 0)
        return lasting_id;
    refuse(wish, 400,
           "cannot store the key: only '%.*s' can create its keys, which end with its session; "
           "use a local user for a lasting key",
           SLICE_PRINT(user));
    return 0;
}

void admin_make_key(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    admin_make_key_as(io, admin, exchange, &(struct admin_caller){.principal = NULL});
}

void admin_make_key_as(struct io *io, const struct admin *admin, struct exchange *exchange,
                       const struct admin_caller *caller)
{
    struct wish wish;
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO_VALUE(bytes) body = {.max = S3_POLICY_BYTES_MAX + 4096};
    struct key_request request = {0};
    struct identity *key = &request.key;
    wish_begin(&wish, io, admin, exchange);
    bool is_ldap = parameter(&wish, "ldap-username").data != NULL;
    struct slice user = is_ldap ? parameter(&wish, "user") : user_parameter(&wish, "user");
    read_body(&wish, exchange, &body);
    if (wish.status == 0 && accepted(&wish,
                                     delegation_new(io, caller->principal, caller->is_federated,
                                                    &failure, &request.delegation),
                                     &failure))
        credentials_make(io, key);
    if (wish.status == 0 && body.bytes > 0)
        parse_key_request(&wish, bytes_slice(&body), &request);
    if (wish.status == 0 && is_ldap) {
        set_ldap_owner(&wish, directory_of(node_gateway(admin->node)), user, key);
    } else if (wish.status == 0) {
        memcpy(key->user, user.data, user.bytes);
        key->user_id = find_id_for_key(&wish, caller, user, key->access_key);
    }
    if (wish.status == 0)
        update_key(&wish, &request);
    if (wish.status == 0)
        admin_audit_key(exchange, key);
    json_t *response =
        json_pack("{s:s, s:s, s:s*}", "user", key->user, "access_key", key->access_key,
                  "secret_key", request.keeps_secret ? NULL : key->secret_key);
    if (wish.status == 0 && request.delegation != NULL)
        describe_maker(&wish, key, response);
    wish_end(&wish, admin, exchange, response);
    delegation_free(request.delegation);
    json_decref(request.changes);
    OPENSSL_cleanse(&request, sizeof request);
    if (body.bytes > 0)
        OPENSSL_cleanse(body.data, body.bytes);
}

/* --- lists --- */

typedef void record_fn(void *context, struct slice name, struct slice value);

static void for_each(struct wish *wish, enum access_kind kind, record_fn *fn, void *context)
{
    AUTO_VALUE(bytes) after = {.max = META_ACCESS_NAME_BYTES_MAX};
    bool more = true;
    for (uint32_t seen = 0; more && seen < PEOPLE_MAX && wish->status == 0;) {
        AUTO(access_page) page = NULL;
        if (!worked(wish, meta_access_list(wish->io, wish->meta, kind, bytes_slice(&after), &page)))
            return;
        for (uint32_t i = 0; i < page->count; i++)
            fn(context, page->records[i].name, page->records[i].value);
        seen += page->count;
        more = page->truncated && page->count > 0;
        bytes_clear(&after);
        if (more)
            bytes_append(&after, page->records[page->count - 1].name);
    }
}

static void describe(void *list, struct slice name, struct slice value)
{
    json_t *record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    if (record == NULL)
        record = json_object();
    (void)json_object_del(record, "id"); /* these are internal */
    (void)json_object_del(record, "earlier");
    (void)json_object_del(record, "matched");
    (void)json_object_del(record, "claims");
    (void)json_object_del(record, "account");
    (void)json_object_del(record, "removed");
    (void)json_object_set_new(record, "name", json_stringn((const char *)name.data, name.bytes));
    (void)json_array_append_new(list, record);
}

static void add_name(void *list, struct slice name, struct slice value)
{
    (void)value; /* the policy itself */
    (void)json_array_append_new(list, json_stringn((const char *)name.data, name.bytes));
}

static void add_own_policy(void *list, struct slice name, struct slice value)
{
    if (permissions_built_in(name).data == NULL)
        add_name(list, name, value);
}

static void add_key(void *list, struct slice name, struct slice user)
{
    (void)json_array_append_new(list,
                                json_pack("{s:s%, s:s%}", "access_key", (const char *)name.data,
                                          name.bytes, "user", (const char *)user.data, user.bytes));
}

void admin_list_access(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct wish wish;
    json_t *users = json_array();
    json_t *groups = json_array();
    json_t *policies = json_pack("[s, s, s]", "readonly", "readwrite", "writeonly");
    json_t *keys = json_array();
    wish_begin(&wish, io, admin, exchange);
    for_each(&wish, ACCESS_USER, describe, users);
    for_each(&wish, ACCESS_GROUP, describe, groups);
    for_each(&wish, ACCESS_POLICY, add_own_policy, policies);
    for_each(&wish, ACCESS_KEY, add_key, keys);
    enum cluster_dialect dialect = DIALECT_UNSET;
    if (wish.status == 0)
        (void)worked(&wish, cluster_dialect_find(io, wish.meta, &dialect));
    wish_end(&wish, admin, exchange,
             json_pack("{s:o, s:o, s:o, s:o, s:s*}", "users", users, "groups", groups, "policies",
                       policies, "keys", keys, "dialect",
                       dialect != DIALECT_UNSET ? dialect_name(dialect) : NULL));
}

/* --- removing --- */

struct use {
    enum access_kind kind;
    const char *field; /* of records that name others */
    struct slice name;
    char user[META_ACCESS_NAME_BYTES_MAX + 1]; /* who still has it */
};

static void find_use(void *context, struct slice name, struct slice value)
{
    struct use *use = context;
    if (use->kind == ACCESS_USER && is_external_user_name(name)) /* nobody could take it away */
        return;
    json_t *record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    const json_t *names = json_object_get(record, use->field);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *one = json_string_value(json_array_get(names, i));
        if (one != NULL && slice_equal_text(use->name, one))
            (void)snprintf(use->user, sizeof use->user, "%.*s", SLICE_PRINT(name)); /* it fits */
    }
    json_decref(record);
}

static void refuse_used(struct wish *wish, const char *field, struct slice name)
{
    struct use use = {.kind = ACCESS_USER, .field = field, .name = name};
    for_each(wish, ACCESS_USER, find_use, &use);
    use.kind = ACCESS_GROUP;
    if (use.user[0] == '\0')
        for_each(wish, ACCESS_GROUP, find_use, &use);
    if (use.user[0] != '\0')
        refuse(wish, 409, "cannot remove it: still in use by '%s'", use.user);
}

struct keys_of {
    struct slice user;
    json_t *keys;
};

static void find_key(void *context, struct slice name, struct slice user)
{
    const struct keys_of *of = context;
    if (slice_equal(user, of->user))
        add_name(of->keys, name, user);
}

/* Before the user, so that no key is ever left without one. */
static void remove_keys(struct wish *wish, struct slice user)
{
    struct keys_of of = {.user = user, .keys = json_array()};
    for_each(wish, ACCESS_KEY, find_key, &of);
    for (size_t i = 0; i < json_array_size(of.keys) && wish->status == 0; i++) {
        struct slice key = slice_of_text(json_string_value(json_array_get(of.keys, i)));
        enum err err = meta_access_put(wish->io, wish->meta, ACCESS_KEY, key, slice_of(NULL, 0));
        if (err != ERR_NOT_FOUND)
            (void)worked(wish, err);
    }
    json_decref(of.keys);
}

/* One write revokes all credentials of the user, so an interrupted removal leaves none valid. */
static void revoke_user(struct wish *wish, struct slice name)
{
    if ((permissions_name_is_valid(name) || is_external_user_name(name)) &&
        exists(wish, ACCESS_USER, name) && wish->status == 0)
        (void)worked(wish, meta_access_put(wish->io, wish->meta, ACCESS_USER, name,
                                           SLICE_LITERAL(REMOVED_USER)));
    remove_keys(wish, name);
}

void admin_remove_access(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    static const struct {
        const char *parameter;
        enum access_kind kind;
        const char *field; /* of those who may still have it */
    } kinds[] = {{"user", ACCESS_USER, NULL},
                 {"group", ACCESS_GROUP, "groups"},
                 {"policy", ACCESS_POLICY, "policies"},
                 {"key", ACCESS_KEY, NULL}};
    struct wish wish;
    wish_begin(&wish, io, admin, exchange);
    size_t i = 0;
    while (i < 3 && parameter(&wish, kinds[i].parameter).data == NULL)
        i++;
    struct slice name = parameter(&wish, kinds[i].parameter);
    assert(name.bytes > 0);
    if (kinds[i].kind == ACCESS_POLICY && permissions_built_in(name).data != NULL)
        refuse(&wish, 409, "built-in policies cannot be removed");
    if (wish.status == 0 && kinds[i].field != NULL)
        refuse_used(&wish, kinds[i].field, name);
    if (wish.status == 0 && kinds[i].kind == ACCESS_USER)
        revoke_user(&wish, name);
    if (wish.status == 0) {
        enum err err = meta_access_put(io, wish.meta, kinds[i].kind, name, slice_of(NULL, 0));
        if (err == ERR_NOT_FOUND && kinds[i].kind == ACCESS_POLICY &&
            permissions_template(name).data != NULL)
            refuse(&wish, 409, "built-in policies cannot be removed");
        else if (err == ERR_NOT_FOUND)
            refuse(&wish, 404, "%s '%.*s' does not exist", kinds[i].parameter, SLICE_PRINT(name));
        else
            (void)worked(&wish, err);
    }
    wish_end(&wish, admin, exchange, NULL);
}
