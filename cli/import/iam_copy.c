/* See iam_copy.h. Each record is created by one request, so a run can be interrupted anywhere. */
#include "iam_copy.h"

#include "base/mem.h"
#include "equivalence.h"
#include "ldap_copy.h"
#include "policy_copy.h"
#include "s3/date.h"
#include "s3/json_fields.h"
#include "s3/statement.h"
#include "s3/uri.h"

#define ROOT_ACCOUNTS_USER "root-service-accounts" /* as for `mc admin accesskey create` */

struct copy {
    struct io *io;
    struct import *import;
    const struct iam_export *export;
    bool is_new;      /* this run gives the destination MinIO's dialect */
    json_t *existing; /* the destination's response to GET /access */
    /* What the destination now has: for each name in the export, its name there, or null. */
    json_t *policies, *groups, *users;
    bool has_ldap_mappings; /* all that have a Deny */
};

static json_t *find_record(const json_t *response, const char *kind, const char *field,
                           const char *name)
{
    const json_t *records = json_object_get(response, kind);
    for (size_t i = 0; i < json_array_size(records); i++) {
        if (strcmp(text_of(json_array_get(records, i), field), name) == 0)
            return json_array_get(records, i);
    }
    return NULL;
}

static void note(struct copy *copy, enum err err, const char *kind, const char *name,
                 const char *cause)
{
    AUTO_STRING subject = mem_format("%s %s", kind, name);
    import_report_note(&copy->import->report, err == ERR_IO ? FINDING_FAILED : FINDING_DIFFERS,
                       subject, NULL, "%s", cause);
}

static bool post(struct copy *copy, const char *kind, const char *name, const char *target,
                 const json_t *body)
{
    struct import *import = copy->import;
    enum err err =
        import->dry_run ? OK : admin_remote_call(copy->io, import, "POST", target, body, NULL);
    if (err != OK)
        note(copy, err, kind, name, import->main.cause);
    import->report.accounts += err == OK;
    return err == OK;
}

static void record(json_t *results, const char *name, const char *new_name)
{
    (void)json_object_set_new(results, name,
                              new_name != NULL ? json_string(new_name) : json_null());
}

/* --- policies --- */

/* Whether it is MinIO's built-in policy of that name. */
static bool is_stock(const char *name, json_t *document)
{
    struct slice text = minio_policy_built_in(slice_of_text(name));
    json_auto_t *stock = json_loadb((const char *)text.data, text.bytes, 0, NULL);
    return stock != NULL && document != NULL && equivalent_json(document, stock);
}

static bool is_reserved(const char *name)
{
    return strcmp(name, "readonly") == 0 || strcmp(name, "readwrite") == 0 ||
           strcmp(name, "writeonly") == 0;
}

/* The document for the destination, or NULL. Each difference is reported. */
static json_t *translate(struct copy *copy, const char *kind, const char *name, json_t *document)
{
    json_auto_t *notes = json_array();
    json_t *translated =
        policy_copy_form(copy->import->dialect, document, MINIO_POLICY_OF_IDENTITY, notes);
    size_t count = json_array_size(notes);
    for (size_t i = translated != NULL ? 0 : count - 1; i < count; i++) {
        AUTO_STRING cause = mem_format("%s%s", translated != NULL ? "" : "not imported, because ",
                                       statement_text(notes, i));
        note(copy, ERR_INVALID, kind, name, cause);
    }
    return translated;
}

/* A name without a policy is skipped in a claim, and a built-in one grants its own rights. A policy
 * that cannot be imported therefore leaves one that allows nothing and denies no less (I301). */
static json_t *placeholder_for(const json_t *original)
{
    json_t *actions = statement_any_denies(original) ? json_pack("[s, s]", "s3:*", "admin:*")
                                                     : json_pack("[s]", "s3:GetObjectTorrent");
    return json_pack("{s:s, s:[{s:s, s:s, s:o, s:s}]}", "Version", "2012-10-17", "Statement", "Sid",
                     "NotImported", "Effect", "Deny", "Action", actions, "Resource", "*");
}

static bool store_policy(struct copy *copy, const char *name, json_t *original)
{
    struct import *import = copy->import;
    json_auto_t *document = translate(copy, "policy", name, original);
    json_auto_t *placeholder = placeholder_for(original);
    json_auto_t *found = NULL;
    AUTO_STRING parameter = s3_call_parameter("name", name);
    AUTO_STRING target = mem_format("/access/policy?%s", parameter);
    if (statement_contains(json_object_get(copy->existing, "policies"), name) &&
        !(copy->is_new && is_reserved(name)) &&
        admin_remote_call(copy->io, import, "GET", target, NULL, &found) != OK) {
        note(copy, ERR_IO, "policy", name, import->main.cause);
        return false;
    }
    if (found != NULL && document != NULL && equivalent_json(document, found))
        return true;
    bool has_placeholder = found != NULL && equivalent_json(placeholder, found);
    if (found != NULL && !import->replace_settings && !has_placeholder && !is_stock(name, found)) {
        if (policy_copy_is_translation(original, MINIO_POLICY_OF_IDENTITY, found))
            return true;
        note(copy, ERR_EXISTS, "policy", name,
             "the destination has a different policy of this name; --replace-settings replaces it");
        return false;
    }
    if (document != NULL && post(copy, "policy", name, target, document))
        return true;
    bool denies = statement_any_denies(original);
    bool is_held = has_placeholder || post(copy, "policy", name, target, placeholder);
    if (is_held)
        note(copy, ERR_INVALID, "policy", name,
             denies ? "a placeholder denies everything until you replace it"
                    : "a placeholder grants nothing until you replace it");
    else if (denies || is_reserved(name))
        note(copy, ERR_IO, "policy", name,
             "a claim that names it could grant more than in MinIO; correct it there");
    return is_held;
}

/* The policy's name at the destination, or NULL. Built-in policies can be changed only in MinIO's
 * dialect. Elsewhere, one that differs from Shale's gets a new name, which it then keeps. */
static const char *import_policy(struct copy *copy, const char *name)
{
    json_t *document = json_object_get(copy->export->policies, name);
    if (json_object_get(copy->policies, name) == NULL) {
        copy->import->limits_legal_holds |= minio_policy_limits_legal_holds(document);
        AUTO_STRING renamed = mem_format("minio-%s", name);
        bool was_renamed =
            statement_contains(json_object_get(copy->existing, "policies"), renamed) &&
            json_object_get(copy->export->policies, renamed) == NULL;
        bool keeps_name = copy->import->dialect == IMPORT_TO_MINIO && !was_renamed;
        bool is_built_in = is_reserved(name) && is_stock(name, document) &&
                           (keeps_name ? copy->is_new : strcmp(name, "readwrite") == 0);
        const char *new_name = is_reserved(name) && !keeps_name && !is_built_in ? renamed : name;
        record(copy->policies, name,
               is_built_in || store_policy(copy, new_name, document) ? new_name : NULL);
    }
    return json_string_value(json_object_get(copy->policies, name));
}

/* Append the destination's names of the policies in a mapping. False if one is missing. */
static bool import_attached(struct copy *copy, const json_t *mapping, json_t *names)
{
    bool complete = true;
    for (struct slice rest = slice_of_text(text_of(mapping, "policy")); rest.bytes > 0;) {
        size_t end = slice_find(rest, ',');
        AUTO_STRING name = slice_to_text(slice_trim(slice_first(rest, end)));
        rest = slice_skip(rest, end + 1);
        if (json_object_get(copy->export->policies, name) == NULL)
            continue; /* MinIO also ignores a policy that has been deleted */
        const char *new_name = import_policy(copy, name);
        if (new_name == NULL)
            complete = false;
        else if (!statement_contains(names, new_name))
            (void)json_array_append_new(names, json_string(new_name));
    }
    return complete;
}

/* --- users and groups --- */

static void append_names(struct bytes *target, const char *parameter, const json_t *names)
{
    bytes_append_format(target, "&%s=", parameter);
    for (size_t i = 0; i < json_array_size(names); i++) {
        bytes_append_text(target, i > 0 ? "," : "");
        s3_uri_encode(target, slice_of_text(json_string_value(json_array_get(names, i))), false);
    }
}

static bool is_disabled(const json_t *entry)
{
    const char *status = text_of(entry, "status");
    return strcmp(status, "enabled") != 0 && strcmp(status, "on") != 0;
}

/* A user has `groups`, and a group has NULL. True if the destination has exactly this record. */
static bool store_principal(struct copy *copy, const char *name, json_t *policies, json_t *groups,
                            bool disabled)
{
    const char *kind = groups != NULL ? "user" : "group";
    const json_t *found =
        find_record(copy->existing, groups != NULL ? "users" : "groups", "name", name);
    if (found != NULL && equivalent_json(policies, json_object_get(found, "policies")) &&
        (groups == NULL || equivalent_json(groups, json_object_get(found, "groups"))) &&
        disabled == json_is_true(json_object_get(found, "disabled")))
        return true;
    if (found != NULL && !copy->import->replace_settings) {
        note(copy, ERR_EXISTS, kind, name,
             "it exists at the destination with other policies, groups or status; "
             "--replace-settings replaces them");
        return false;
    }
    AUTO_VALUE(bytes) target = {.max = 3 * (size_t)IAM_EXPORT_BYTES_MAX};
    AUTO_STRING parameter = s3_call_parameter("name", name);
    bytes_append_format(&target, "/access/%s?%s&disabled=%s", kind, parameter,
                        disabled ? "true" : "false");
    append_names(&target, "policies", policies);
    if (groups != NULL)
        append_names(&target, "groups", groups);
    AUTO_STRING text = slice_to_text(bytes_slice(&target));
    return post(copy, kind, name, text, NULL);
}

static void import_group(struct copy *copy, const char *name, const json_t *group)
{
    json_t *policies = json_array();
    bool complete =
        import_attached(copy, json_object_get(copy->export->group_policies, name), policies);
    if (!complete)
        note(copy, ERR_INVALID, "group", name, "not imported, because one of its policies was not");
    bool stored = complete && store_principal(copy, name, policies, NULL, is_disabled(group));
    if (stored && is_disabled(group))
        note(copy, ERR_INVALID, "group", name,
             "imported as disabled; as in recent releases of MinIO, whoever joins it is refused "
             "everything");
    record(copy->groups, name, stored ? name : NULL);
    json_decref(policies);
}

static void import_user(struct copy *copy, const char *name, const json_t *mapping, bool disabled)
{
    json_t *all = copy->export->groups;
    json_t *policies = json_array();
    json_t *groups = json_array();
    bool complete = import_attached(copy, mapping, policies);
    bool is_locked_out = false; /* MinIO gives a member of a disabled group no rights at all */
    for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at)) {
        const char *group = json_object_iter_key(at);
        if (!statement_contains(json_object_get(json_object_iter_value(at), "members"), name))
            continue;
        complete = complete && json_is_string(json_object_get(copy->groups, group));
        is_locked_out |= is_disabled(json_object_iter_value(at));
        (void)json_array_append_new(groups, json_string(group));
    }
    if (complete && is_locked_out) /* also if it is disabled: an init job can enable it */
        note(copy, ERR_INVALID, "user", name,
             "imported as disabled, because recent releases of MinIO refuse the members of a "
             "disabled group");
    if (!complete)
        note(copy, ERR_INVALID, "user", name,
             "not imported, because one of its policies or groups was not");
    bool stored =
        complete && store_principal(copy, name, policies, groups, disabled || is_locked_out);
    record(copy->users, name, stored ? name : NULL);
    json_decref(policies);
    json_decref(groups);
}

/* --- keys --- */

/* A secret cannot be read back, but a signature shows whether it is the same. Any other refusal is
 * about the key's rights. */
static enum err compare_secret(struct copy *copy, const char *access_key, const char *secret_key,
                               bool *out_differs)
{
    struct service service = copy->import->destination;
    service.access_key = access_key;
    service.secret_key = secret_key;
    AUTO_VALUE(remote) remote = remote_of(&service, NULL);
    enum err err = remote_call(copy->io, &remote, &(struct remote_request){.method = "GET"});
    if (err != OK && (err != ERR_INVALID || remote.code[0] == '\0'))
        return remote_fail(&copy->import->main.destination, ERR_IO, "%s", remote.cause);
    *out_differs = strcmp(remote.code, "SignatureDoesNotMatch") == 0;
    return OK;
}

static uint64_t expiry_s(const json_t *key)
{
    uint64_t ms = 0;
    return s3_date_parse_extended(slice_of_text(text_of(key, "expires")), &ms) ? ms / 1000 : 0;
}

static bool same_options(const json_t *a, const json_t *b)
{
    json_t *left = json_object_get(a, "policy");
    json_t *right = json_object_get(b, "policy");
    bool same_policy = json_is_object(left) && json_is_object(right)
                           ? equivalent_json(left, right) ||
                                 policy_copy_is_translation(left, MINIO_POLICY_OF_IDENTITY, right)
                           : json_is_object(left) == json_is_object(right);
    return same_policy && expiry_s(a) == expiry_s(b) &&
           json_is_true(json_object_get(a, "disabled")) ==
               json_is_true(json_object_get(b, "disabled"));
}

/* Report it if the user's key at the destination is not the same as `key`. */
static void compare_key(struct copy *copy, const char *user_parameter, const json_t *key)
{
    const char *access_key = text_of(key, "access_key");
    AUTO_STRING target = mem_format("/access/keys?%s", user_parameter);
    json_t *response = NULL;
    enum err err = admin_remote_call(copy->io, copy->import, "GET", target, NULL, &response);
    const json_t *found = find_record(response, "keys", "access_key", access_key);
    bool differs = err == OK && !same_options(key, found);
    if (err == OK && !differs)
        err = compare_secret(copy, access_key, text_of(key, "secret_key"), &differs);
    if (err != OK)
        note(copy, err, "key", access_key, copy->import->main.cause);
    else if (differs)
        note(copy, ERR_EXISTS, "key", access_key,
             "it exists at the destination with another secret, status, policy or expiry; "
             "--replace-settings replaces it");
    json_decref(response);
}

/* Takes `key`, the body of the request. `owner` is its query, or NULL if that names `user`. */
static void store_key(struct copy *copy, const char *user, const char *owner, json_t *key)
{
    const char *access_key = text_of(key, "access_key");
    const json_t *found = find_record(copy->existing, "keys", "access_key", access_key);
    bool is_foreign = found != NULL && strcmp(text_of(found, "user"), user) != 0;
    AUTO_STRING parameter = s3_call_parameter("user", user);
    AUTO_STRING target = mem_format("/access/key?%s", owner != NULL ? owner : parameter);
    if (is_foreign)
        note(copy, ERR_EXISTS, "key", access_key, "it belongs to another user at the destination");
    else if (found == NULL || copy->import->replace_settings)
        (void)post(copy, "key", access_key, target, key); /* a failure is noted */
    else
        compare_key(copy, parameter, key);
    json_decref(key);
}

/* In MinIO no change of consoleAdmin limits root, so its accounts get a copy of the original,
 * unless they already have that policy here. */
static const char *policy_of_root(const struct copy *copy)
{
    json_t *policies = copy->export->policies;
    const json_t *user = find_record(copy->existing, "users", "name", ROOT_ACCOUNTS_USER);
    if (statement_contains(json_object_get(user, "policies"), "consoleAdmin") &&
        is_stock("consoleAdmin", json_object_get(policies, "consoleAdmin")))
        return "consoleAdmin";
    struct slice text = minio_policy_built_in(SLICE_LITERAL("consoleAdmin"));
    (void)json_object_update_missing_new(
        policies, json_pack("{s:o}", ROOT_ACCOUNTS_USER,
                            json_loadb((const char *)text.data, text.bytes, 0, NULL)));
    return ROOT_ACCOUNTS_USER;
}

/* The destination's user for a service account, or NULL. The export does not name MinIO's root. */
static const char *parent_of(struct copy *copy, const char *parent)
{
    if (json_object_get(copy->users, parent) != NULL)
        return json_string_value(json_object_get(copy->users, parent));
    if (strcmp(parent, copy->import->source.access_key) != 0)
        return NULL;
    if (json_object_get(copy->users, ROOT_ACCOUNTS_USER) == NULL) {
        json_t *mapping = json_pack("{s:s}", "policy", policy_of_root(copy));
        import_user(copy, ROOT_ACCOUNTS_USER, mapping, false);
        json_decref(mapping);
    }
    return json_string_value(json_object_get(copy->users, ROOT_ACCOUNTS_USER));
}

/* The query for a key of an LDAP account, or NULL if it is another key. */
static char *ldap_owner_of(const json_t *account)
{
    const json_t *claims = json_object_get(account, "claims");
    if (text_of(claims, "ldapUser")[0] == '\0' || text_of(claims, "ldapUsername")[0] == '\0' ||
        strchr(text_of(account, "parent"), '=') == NULL)
        return NULL;
    AUTO_STRING user = s3_call_parameter("user", text_of(account, "parent"));
    AUTO_STRING name = s3_call_parameter("ldap-username", text_of(claims, "ldapUsername"));
    return mem_format("%s&%s", user, name);
}

static void import_service_account(struct copy *copy, const char *name, const json_t *account)
{
    const char *subject = text_of(json_object_get(account, "claims"), "sub");
    AUTO_STRING owner = copy->has_ldap_mappings ? ldap_owner_of(account) : NULL;
    const char *user = owner != NULL ? ldap_copy_user_of(json_object_get(copy->existing, "users"),
                                                         text_of(account, "parent"))
                                     : parent_of(copy, text_of(account, "parent"));
    if (user == NULL && subject[0] != '\0') {
        AUTO_STRING cause = mem_format("not imported, because it would outlast the OpenID account "
                                       "%.200s; create it again for a local user",
                                       subject);
        note(copy, ERR_UNSUPPORTED, "key", name, cause);
        return;
    }
    if (user == NULL) {
        AUTO_STRING cause = mem_format("not imported, because its parent %.200s was not",
                                       text_of(account, "parent"));
        note(copy, ERR_INVALID, "key", name, cause);
        return;
    }
    /* MinIO writes the year 1 or 1970 for "never". Any other text is the destination's to check. */
    const char *expiration = text_of(account, "expiration");
    bool expires = expiration[0] != '\0' && strncmp(expiration, "0001-", 5) != 0 &&
                   strncmp(expiration, "1970-01-01", 10) != 0;
    json_t *policy = json_object_get(account, "sessionPolicy");
    if (json_is_null(policy) ||
        (json_is_object(policy) && json_array_size(json_object_get(policy, "Statement")) == 0 &&
         text_of(policy, "Version")[0] == '\0'))
        policy = NULL; /* MinIO's empty policy: the parent's rights apply */
    copy->import->limits_legal_holds |= minio_policy_limits_legal_holds(policy);
    json_auto_t *translated = policy != NULL ? translate(copy, "key", name, policy) : NULL;
    if (policy != NULL && translated == NULL)
        return;
    store_key(copy, user, owner,
              json_pack("{s:s, s:s, s:b, s:O?, s:s?, s:s, s:s}", "access_key", name, "secret_key",
                        text_of(account, "secretKey"), "disabled", is_disabled(account), "policy",
                        translated, "expires", expires ? expiration : NULL, "name",
                        text_of(account, "name"), "description", text_of(account, "description")));
}

/* --- the whole --- */

static const char *import_ldap_policy(void *copy, const char *name)
{
    return import_policy(copy, name);
}

/* A key that was revoked at the source after an earlier run would still work here. Only the keys
 * of imported users and MinIO-style passwords can stem from such a run. */
static void report_leftover_keys(struct copy *copy)
{
    const struct iam_export *export = copy->export;
    const json_t *keys = json_object_get(copy->existing, "keys");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = text_of(json_array_get(keys, i), "access_key");
        const char *user = text_of(json_array_get(keys, i), "user");
        bool may_be_imported = strcmp(key, user) == 0 || strcmp(user, ROOT_ACCOUNTS_USER) == 0 ||
                               json_object_get(export->users, user) != NULL ||
                               strncmp(user, "ldap:", 5) == 0;
        if (may_be_imported && json_object_get(export->users, key) == NULL &&
            json_object_get(export->service_accounts, key) == NULL &&
            strcmp(key, copy->import->destination.access_key) != 0)
            note(copy, ERR_EXISTS, "key", key,
                 "only the destination has it; if it was revoked at the source, remove it with "
                 "`shale admin key remove`");
    }
}

static void import_all(struct copy *copy)
{
    const struct iam_export *export = copy->export;
    const char *name = NULL;
    json_t *entry = NULL;
    json_object_foreach(export->policies, name, entry)
    {
        /* Unchanged built-in policies are imported only if somebody has them. */
        if (!is_stock(name, entry))
            (void)import_policy(copy, name); /* a failure is noted */
    }
    json_object_foreach(export->groups, name, entry)
    {
        import_group(copy, name, entry);
    }
    bool used_ldap = ldap_copy_was_enabled(copy->import, export);
    json_object_foreach(export->users, name, entry)
    {
        if (used_ldap && !is_disabled(entry))
            note(copy, ERR_INVALID, "user", name,
                 "imported as disabled, because recent releases of MinIO refuse local users beside "
                 "LDAP; `shale admin user enable` enables it");
        import_user(copy, name, json_object_get(export->user_policies, name),
                    used_ldap || is_disabled(entry));
        if (json_is_string(json_object_get(copy->users, name)))
            store_key(copy, name, NULL,
                      json_pack("{s:s, s:s}", "access_key", name, "secret_key",
                                text_of(entry, "secretKey")));
    }
    struct ldap_copy ldap = {.import = copy->import,
                             .export = export,
                             .groups = json_object_get(copy->existing, "groups"),
                             .import_policy = import_ldap_policy,
                             .context = copy};
    copy->has_ldap_mappings = ldap_copy_mappings(copy->io, &ldap);
    json_object_foreach(export->service_accounts, name, entry)
    {
        import_service_account(copy, name, entry);
    }
    report_leftover_keys(copy);
}

/* A destination without users replaces MinIO. In any other, the dialect would change the rights of
 * those users, which is the operator's decision. */
static enum err choose_dialect(struct copy *copy)
{
    struct import *import = copy->import;
    if (import->dialect == IMPORT_TO_MINIO || json_object_get(copy->existing, "dialect") != NULL)
        return OK;
    copy->is_new = json_array_size(json_object_get(copy->existing, "users")) == 0 &&
                   json_array_size(json_object_get(copy->existing, "groups")) == 0;
    if (!copy->is_new) {
        note(copy, ERR_INVALID, "IAM", "dialect",
             "the destination reads later policies and built-in names as AWS does, which can grant "
             "more than MinIO; choose with `shale admin policy dialect`");
        return OK;
    }
    if (!import->dry_run)
        TRY(admin_remote_call(copy->io, import, "POST", "/access/dialect?dialect=minio", NULL,
                              NULL));
    import->dialect = IMPORT_TO_MINIO;
    return OK;
}

void iam_copy(struct io *io, struct import *import, const struct iam_export *export)
{
    struct copy copy = {.io = io, .import = import, .export = export};
    if (admin_remote_call(io, import, "GET", "/access", NULL, &copy.existing) != OK ||
        choose_dialect(&copy) != OK) {
        json_decref(copy.existing);
        note(&copy, ERR_IO, "IAM", "export", import->main.cause);
        return;
    }
    copy.policies = json_object();
    copy.groups = json_object();
    copy.users = json_object();
    import_all(&copy);
    json_decref(copy.existing);
    json_decref(copy.policies);
    json_decref(copy.groups);
    json_decref(copy.users);
}
