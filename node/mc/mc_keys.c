/* mc admin accesskey and mc admin user svcacct. A service account is an access key of its parent
 * user, with options (gateway/key_options.h). The key that has the user's name is the password, and
 * is not shown as one. */
#include "admin_keys.h"
#include "base/mem.h"
#include "gateway/delegation.h"
#include "mc_call.h"
#include "node/credentials.h"
#include "s3/date.h"

#include <openssl/crypto.h>

#define USER_OF_ROOT ROOT_SERVICE_ACCOUNTS_USER
#define NEVER "1970-01-01T00:00:00Z"

/* The user who holds the keys of `parent`: a user, root's access key, or "" for the caller. */
static const char *owner_of(struct mc_call *call, const char *parent)
{
    const struct principal *caller = call->caller->principal;
    if (parent[0] == '\0' || strcmp(parent, principal_access_key(caller)) == 0)
        return principal_is_root(caller) ? USER_OF_ROOT : principal_user(caller);
    AUTO_STRING holder = mc_key_holder(call, parent);
    return holder != NULL && holder[0] == '\0' ? USER_OF_ROOT : parent;
}

/* The reverse: MinIO's name for the parent of `user`'s keys. Release it with mem_free. */
static char *parent_of(struct mc_call *call, const char *user)
{
    if (call->status != 0 || strcmp(user, USER_OF_ROOT) != 0)
        return mem_format("%s", user);
    if (call->root_key[0] != '\0')
        return mem_format("%s", call->root_key);
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    enum err err = root == NULL
                       ? ERR_BUSY
                       : meta_identity_root(call->io, node_meta_client(call->admin->node), root);
    if (mc_found(call, err) && root != NULL)
        memcpy(call->root_key, root->access_key, sizeof call->root_key);
    OPENSSL_secure_clear_free(root, sizeof *root);
    return mem_format("%s", call->root_key[0] != '\0' ? call->root_key : user);
}

/* As admin_key_describe, without authorization. The call fails if it is not a service account. */
static json_t *find_key(struct mc_call *call, const char *access_key)
{
    json_auto_t *key = NULL;
    if (call->status != 0)
        return NULL;
    enum err err = admin_key_describe(call->io, node_meta_client(call->admin->node),
                                      slice_of_text(access_key), &key);
    if (!mc_found(call, err) || strcmp(mc_text(key, "user"), access_key) == 0)
        mc_fail_missing(call, ACCESS_KEY, "");
    return call->status == 0 ? json_incref(key) : NULL;
}

/* --- changes --- */

/* What a request sets; NULL or empty: nothing. */
struct settings {
    json_t *policy;
    const char *secret, *name, *description, *expiration, *status;
};

static void set_text(json_t *body, const char *field, const char *text)
{
    if (text != NULL && text[0] != '\0')
        (void)json_object_set_new(body, field, json_string(text));
}

/* Clients send the start of 1970, or Go's zero time, for "never". */
static json_t *translate_expiration(struct mc_call *call, const char *text)
{
    uint64_t ms = 0;
    if (strcmp(text, "0001-01-01T00:00:00Z") == 0)
        return json_null();
    if (!s3_date_parse_extended(slice_of_text(text), &ms) || (ms > 0 && ms <= io_wall_ms(call->io)))
        MC_REFUSE(call, "cannot set the expiry: it must be a time in the future");
    return ms == 0 ? json_null() : mc_time(ms);
}

/* `{}` and Go's zero value of a policy mean the rights of the user. A document with a version or a
 * list of statements does not, even if it allows nothing. */
static bool is_blank(json_t *policy)
{
    const char *version = "";
    return json_unpack(policy, "{s?s, s?n !}", "Version", &version, "Statement") == 0 &&
           version[0] == '\0';
}

/* The body for POST /access/key, without the access key. */
static json_t *translate(struct mc_call *call, const struct settings *settings)
{
    json_t *body = json_object();
    json_t *policy = settings->policy;
    set_text(body, "secret_key", settings->secret);
    set_text(body, "name", settings->name);
    set_text(body, "description", settings->description);
    if (policy != NULL)
        (void)json_object_set(body, "policy", is_blank(policy) ? json_null() : policy);
    if (settings->expiration != NULL)
        (void)json_object_set_new(body, "expires",
                                  translate_expiration(call, settings->expiration));
    const char *status = settings->status != NULL ? settings->status : "";
    if (strcmp(status, "on") == 0 || strcmp(status, "enabled") == 0)
        (void)json_object_set_new(body, "disabled", json_false());
    else if (strcmp(status, "off") == 0 || strcmp(status, "disabled") == 0)
        (void)json_object_set_new(body, "disabled", json_true());
    else if (status[0] != '\0')
        MC_REFUSE(call, "cannot set the status: expected on or off");
    return body;
}

/* The admin API takes both halves of a pair or neither. */
static void complete_pair(struct io *io, json_t *body)
{
    struct identity random = {0};
    bool has_key = json_object_get(body, "access_key") != NULL;
    if (has_key == (json_object_get(body, "secret_key") != NULL))
        return;
    credentials_make(io, &random);
    set_text(body, has_key ? "secret_key" : "access_key",
             has_key ? random.secret_key : random.access_key);
    OPENSSL_cleanse(&random, sizeof random);
}

static bool users_choose_keys(struct mc_call *call)
{
    bool choose = false;
    return mc_found(call, admin_users_choose_keys(call->io, node_meta_client(call->admin->node),
                                                  &choose)) &&
           choose;
}

json_t *mc_add_key(struct mc_call *call)
{
    struct settings settings = {0};
    const char *parent = "";
    const char *access_key = "";
    json_auto_t *given = mc_unpack(
        call, "{s?s, s?s, s?s, s?o, s?s, s?s, s?s, s?s, s?s}", "targetUser", &parent, "accessKey",
        &access_key, "secretKey", &settings.secret, "policy", &settings.policy, "name",
        &settings.name, "comment", &settings.description, "description", &settings.description,
        "expiration", &settings.expiration, "status", &settings.status);
    if (given == NULL)
        return NULL;
    const char *user = owner_of(call, parent);
    json_auto_t *body = translate(call, &settings);
    set_text(body, "access_key", access_key);
    complete_pair(call->io, body);
    (void)json_object_set_new(body, "service_account", json_true());
    AUTO_STRING text = json_dumps(body, JSON_COMPACT);
    AUTO_STRING target = mc_target("/access/key", "user", user, NULL);
    /* Only those who may choose an access key learn which are taken. */
    bool needs_actions = access_key[0] != '\0' && !users_choose_keys(call);
    if (!mc_permit(call, "POST", target, slice_of_text(needs_actions ? text : NULL)) ||
        !mc_permit_secret(call, user, ""))
        return NULL;
    AUTO_STRING holder = mc_key_holder(call, access_key);
    if (holder != NULL || strcmp(access_key, user) == 0)
        mc_fail(call, 400, "XMinioIAMServiceAccountNotAllowed",
                "cannot create the key: the access key is already taken");
    json_auto_t *pair = mc_post(call, target, slice_of_text(text));
    const char *expires =
        mc_text(json_object_get(pair, "expires") != NULL ? pair : body, "expires");
    return json_pack("{s:{s:s, s:s, s:s}}", "credentials", "accessKey", mc_text(pair, "access_key"),
                     "secretKey", mc_text(pair, "secret_key"), "expiration",
                     expires[0] != '\0' ? expires : NEVER);
}

json_t *mc_update_key(struct mc_call *call)
{
    struct settings settings = {0};
    const char *access_key = mc_parameter(call, "accessKey");
    json_auto_t *given = mc_unpack(
        call, "{s?s, s?o, s?s, s?s, s?s, s?s}", "newSecretKey", &settings.secret, "newPolicy",
        &settings.policy, "newName", &settings.name, "newDescription", &settings.description,
        "newExpiration", &settings.expiration, "newStatus", &settings.status);
    if (given == NULL)
        return NULL;
    json_auto_t *key = find_key(call, access_key);
    json_auto_t *body = translate(call, &settings);
    set_text(body, "access_key", access_key);
    AUTO_STRING text = json_dumps(body, JSON_COMPACT);
    AUTO_STRING target =
        mc_target("/access/key", "user", mc_text(key, "user"), "existing", "true", NULL);
    json_decref(mc_post(call, target, slice_of_text(text)));
    return NULL;
}

json_t *mc_remove_key(struct mc_call *call)
{
    const char *access_key = mc_parameter(call, "accessKey");
    AUTO_STRING target = mc_target("/access/remove", "key", access_key, NULL);
    json_decref(find_key(call, access_key));
    mc_change(call, target);
    return NULL;
}

/* --- reading --- */

static json_t *describe(struct mc_call *call, const json_t *key)
{
    AUTO_STRING parent = parent_of(call, mc_text(key, "user"));
    const char *expires = mc_text(key, "expires");
    return json_pack("{s:s, s:s, s:s, s:b, s:s, s:s, s:s}", "accessKey", mc_text(key, "access_key"),
                     "parentUser", parent, "accountStatus",
                     json_is_true(json_object_get(key, "disabled")) ? "off" : "on", "impliedPolicy",
                     json_object_get(key, "policy") == NULL, "name", mc_text(key, "name"),
                     "description", mc_text(key, "description"), "expiration",
                     expires[0] != '\0' ? expires : NEVER);
}

json_t *mc_show_key(struct mc_call *call)
{
    json_auto_t *key = find_key(call, mc_parameter(call, "accessKey"));
    AUTO_STRING target = mc_target("/access/keys", "user", mc_text(key, "user"), NULL);
    if (!mc_permit(call, "GET", target, slice_of(NULL, 0)))
        return NULL;
    json_t *result = describe(call, key);
    if (mc_text(key, "expires")[0] == '\0') /* MinIO has NEVER only in listings */
        (void)json_object_del(result, "expiration");
    AUTO_STRING policy = json_dumps(json_object_get(key, "policy"), JSON_INDENT(1));
    set_text(result, "policy", policy);
    set_text(result, "userType", "Service Account");
    set_text(result, "userProvider", "builtin");
    return result;
}

static json_t *list_accounts(struct mc_call *call, const char *parent)
{
    const char *user = owner_of(call, parent);
    json_t *accounts = json_array();
    if (call->status != 0)
        return accounts;
    AUTO_STRING target = mc_target("/access/keys", "user", user, NULL);
    json_auto_t *response = mc_get(call, target);
    if (call->status == 404 && strcmp(user, USER_OF_ROOT) == 0) /* root has created none yet */
        call->status = 0;
    const json_t *keys = json_object_get(response, "keys");
    for (size_t i = 0; i < json_array_size(keys); i++)
        if (strcmp(mc_text(json_array_get(keys, i), "access_key"), user) != 0)
            (void)json_array_append_new(accounts, describe(call, json_array_get(keys, i)));
    return accounts;
}

json_t *mc_list_keys(struct mc_call *call)
{
    return json_pack("{s:o}", "accounts", list_accounts(call, mc_parameter(call, "user")));
}

/* One pass over the keys, where a listing for each user would read all of them again. */
static void add_all_users(struct mc_call *call, json_t *result, bool with_keys)
{
    json_auto_t *access = mc_get(call, with_keys ? "/access?key-options=true" : "/access");
    if (call->status == 403) { /* only at these words does mc ask for the caller's keys instead */
        call->status = 0;
        mc_fail(call, 403, "AccessDenied", "Access Denied.");
    }
    const json_t *users = json_object_get(access, "users");
    const json_t *keys = json_object_get(access, "keys");
    for (size_t i = 0; i < json_array_size(users); i++)
        (void)json_object_set_new(result, mc_text(json_array_get(users, i), "name"),
                                  json_pack("{s:[]}", "serviceAccounts"));
    for (size_t i = 0; with_keys && i < json_array_size(keys) && call->status == 0; i++) {
        const json_t *key = json_array_get(keys, i);
        const json_t *of_user = json_object_get(result, mc_text(key, "user"));
        bool is_password = strcmp(mc_text(key, "access_key"), mc_text(key, "user")) == 0;
        if (of_user != NULL && !is_password)
            (void)json_array_append_new(json_object_get(of_user, "serviceAccounts"),
                                        describe(call, key));
    }
}

json_t *mc_list_keys_of_users(struct mc_call *call)
{
    const char *type = mc_parameter(call, "listType");
    bool with_keys = strcmp(type, "users-only") != 0;
    json_t *result = json_object();
    if (strcmp(type, "sts-only") == 0)
        mc_fail(call, 501, "NotImplemented",
                "listing temporary credentials is not supported by Shale, which does not store "
                "them");
    if (strcmp(mc_parameter(call, "all"), "true") == 0) {
        add_all_users(call, result, with_keys);
        return result;
    }
    const json_t *named = json_object_get(call->query, "users");
    for (size_t i = 0; i < json_array_size(named) || i == 0; i++) {
        const char *parent = named != NULL ? json_string_value(json_array_get(named, i)) : "";
        json_t *accounts = list_accounts(call, parent);
        if (!with_keys)
            (void)json_array_clear(accounts);
        (void)json_object_set_new(result, parent[0] != '\0' ? parent : owner_of(call, parent),
                                  json_pack("{s:o}", "serviceAccounts", accounts));
    }
    return result;
}
