/* See gateway/delegation.h. */
#include "gateway/delegation.h"

#include "base/mem.h"
#include "gateway/external_identity.h"
#include "key_lineage.h"
#include "principal_private.h"
#include "s3/policy_admin.h"

#include <openssl/crypto.h>

struct delegation {
    struct principal *principal;
    json_t *maker;   /* the option of the keys that it creates */
    json_t *lineage; /* the first link is the caller */
    struct key_limits limits;
};

#define REFUSE(failure, ...) S3_FAIL_SAY(failure, S3_ACCESS_DENIED, __VA_ARGS__)
#define REMEDY "use a password, the root credentials or shale admin on a host"

static struct meta_client *meta_of(const struct delegation *delegation)
{
    return delegation->principal->context.gateway->options.meta;
}

static const char *text_of_first(const json_t *lineage, const char *field)
{
    return json_string_value(json_object_get(json_array_get(lineage, 0), field));
}

/* NULL if no user has such a key. */
static enum s3_error find_lineage(struct io *io, struct meta_client *meta, struct slice access_key,
                                  json_t **out_lineage)
{
    *out_lineage = NULL;
    if (access_key.bytes == 0 || access_key.bytes > META_ACCESS_NAME_BYTES_MAX)
        return S3_OK;
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    if (key == NULL)
        return S3_FAIL(S3_SLOW_DOWN, "the secure heap is full");
    enum err err = meta_identity_find(io, meta, access_key, key);
    bool is_absent = err == ERR_NOT_FOUND || (err == OK && key->user[0] == '\0');
    if (err == OK && !is_absent)
        err = key_lineage_load(io, meta, key, out_lineage);
    OPENSSL_secure_clear_free(key, sizeof *key);
    return is_absent ? S3_OK : s3_error_from(err, "lineage of a key");
}

/* --- the caller --- */

static enum err describe_session(struct io *io, const struct context *context, json_t *maker)
{
    json_int_t roots = 0;
    json_t *policy = NULL;
    TRY(key_lineage_roots(io, context->gateway->options.meta, &roots));
    if (context->session.has_policy) {
        struct slice text = s3_policy_text(context->session_policy);
        policy = json_loadb((const char *)text.data, text.bytes, 0, NULL);
        if (policy == NULL)
            return FAIL(ERR_CORRUPT, "cannot parse the policy of a session");
    }
    (void)json_object_set_new(maker, "session",
                              json_pack("{s:s, s:o, s:o*, s:I}", "access_key", context->access_key,
                                        "expires", key_options_time(context->session.expires_ms),
                                        "policy", policy, "roots", roots));
    return OK;
}

static enum err load_caller(struct io *io, struct delegation *delegation, bool is_temporary)
{
    const struct context *context = &delegation->principal->context;
    const char *access_key = context->long_term_key[0] != '\0' ? context->long_term_key : NULL;
    delegation->maker = json_pack("{s:s, s:I, s:s*, s:I}", "user", context->user, "user_id",
                                  (json_int_t)context->user_id, "access_key", access_key, "id",
                                  (json_int_t)context->key_id);
    assert(is_temporary || access_key != NULL);
    if (is_temporary)
        TRY(describe_session(io, context, delegation->maker));
    TRY(key_lineage_extend(io, meta_of(delegation), delegation->maker, delegation->lineage));
    return key_lineage_limits(delegation->lineage, &delegation->limits);
}

static bool is_limited(const struct delegation *delegation)
{
    return delegation->limits.policy != NULL || delegation->limits.expires_ms != 0;
}

static enum s3_error is_delegated(struct io *io, const struct delegation *delegation, bool *out_is)
{
    const struct context *context = &delegation->principal->context;
    const json_t *caller = json_array_get(delegation->lineage, 0);
    json_auto_t *password = NULL;
    *out_is = is_limited(delegation) || json_array_size(delegation->lineage) > 1 ||
              is_external_user_name(slice_of_text(context->user));
    if (*out_is || context->is_root || strcmp(context->long_term_key, context->user) == 0)
        return S3_OK;
    TRY(find_lineage(io, meta_of(delegation), slice_of_text(context->user), &password));
    /* Service accounts of earlier releases are not marked. */
    *out_is = json_is_true(json_object_get(caller, "service_account")) ||
              strcmp(context->user, ROOT_SERVICE_ACCOUNTS_USER) == 0 ||
              (password != NULL && strcmp(text_of_first(password, "user"), context->user) == 0);
    return S3_OK;
}

enum s3_error delegation_new(struct io *io, struct principal *principal, bool is_temporary,
                             struct s3_failure *failure, struct delegation **out_delegation)
{
    bool is_needed = false;
    *out_delegation = NULL;
    if (principal == NULL)
        return S3_OK;
    AUTO(delegation) delegation = mem_new(struct delegation);
    *delegation = (struct delegation){.principal = principal, .lineage = json_array()};
    TRY(s3_error_from(load_caller(io, delegation, is_temporary), "lineage of the caller"));
    if (delegation->limits.disabled) /* authentication has used the cache */
        return REFUSE(failure, "access denied: the credentials have just been revoked");
    TRY(is_delegated(io, delegation, &is_needed));
    if (is_needed)
        *out_delegation = TAKE(delegation);
    return S3_OK;
}

void delegation_free(struct delegation *delegation)
{
    if (delegation == NULL)
        return;
    json_decref(delegation->maker);
    json_decref(delegation->lineage);
    key_limits_deinit(&delegation->limits);
    mem_free(delegation);
}

/* Whether the caller or one of its makers belongs to `user`. */
static bool acts_for(const struct delegation *delegation, const char *user)
{
    return key_lineage_find(delegation->lineage, "user", user) != NULL;
}

/* The caller's link in the lineage of a key, or NULL. */
static const json_t *find_caller(const struct delegation *delegation, const json_t *lineage)
{
    return key_lineage_find(lineage, "access_key",
                            text_of_first(delegation->lineage, "access_key"));
}

/* --- storing keys --- */

/* A key of another user has that user's rights, which exceed the caller's unless it could give
 * itself any right. Programs depend on such a key, so it must not end unexpectedly. */
static enum s3_error check_other_user(struct io *io, const struct delegation *delegation,
                                      struct s3_failure *failure)
{
    bool is_allowed = !is_limited(delegation);
    for (unsigned action = 0; action < ADMINISTRATOR_ACTION_COUNT && is_allowed; action++) {
        AUTO_VALUE(access_decision) decision = {0};
        struct access_question question = {.action =
                                               s3_admin_action_name((enum admin_action)action)};
        TRY(principal_decide(io, delegation->principal, &question, &decision));
        is_allowed = decision.allowed;
    }
    return is_allowed
               ? S3_OK
               : REFUSE(failure, "cannot create a key for another user: it would outlast or "
                                 "exceed these credentials, which are temporary, limited, or "
                                 "a service account without admin:*; " REMEDY);
}

static enum s3_error check_creation(struct io *io, const struct delegation *delegation,
                                    const char *user, struct s3_failure *failure)
{
    if (strcmp(user, delegation->principal->context.user) != 0)
        TRY(check_other_user(io, delegation, failure));
    if (json_array_size(delegation->lineage) >= KEY_LINEAGE_LINKS_MAX)
        return REFUSE(failure,
                      "cannot create the key: at most %d credentials can be derived from one "
                      "another; " REMEDY,
                      KEY_LINEAGE_LINKS_MAX);
    return S3_OK;
}

static enum s3_error refuse_key(struct s3_failure *failure, const char *verb)
{
    return REFUSE(failure,
                  "cannot %s the key: a service account, a limited key or a session manages only "
                  "the keys that it has created; " REMEDY,
                  verb);
}

enum s3_error delegation_check_key(struct io *io, const struct delegation *delegation,
                                   const struct key_change *change, struct s3_failure *failure)
{
    json_auto_t *lineage = NULL;
    if (delegation == NULL)
        return S3_OK;
    if (acts_for(delegation, change->user)) {
        TRY(find_lineage(io, meta_of(delegation), slice_of_text(change->access_key), &lineage));
        const json_t *caller = find_caller(delegation, lineage);
        bool is_descendant = caller != NULL && caller != json_array_get(lineage, 0);
        if (strcmp(change->access_key, change->user) == 0 || (lineage != NULL && !is_descendant))
            return refuse_key(failure, "change");
    }
    return change->sets_secret ? check_creation(io, delegation, change->user, failure) : S3_OK;
}

/* The lineage enforces the limits. The copies show them, and remain if the key is detached. */
static enum s3_error pass_on_limits(const struct delegation *delegation, json_t *options,
                                    const json_t *changes, struct s3_failure *failure)
{
    AUTO_VALUE(key_limits) own = {0};
    uint64_t end_ms = delegation->limits.expires_ms;
    TRY(s3_error_from(key_limits_narrow(&own, options), "options of a key"));
    if (end_ms != 0 && own.expires_ms > end_ms && json_object_get(changes, "expires") != NULL)
        return REFUSE(failure, "cannot set the expiry: the key ends with these credentials; choose "
                               "an earlier time, or none");
    if (end_ms != 0 && (own.expires_ms == 0 || own.expires_ms > end_ms))
        (void)json_object_set_new(options, "expires", key_options_time(end_ms));
    for (size_t i = 0; i < json_array_size(delegation->lineage); i++) {
        json_t *policy = json_object_get(json_array_get(delegation->lineage, i), "policy");
        if (policy != NULL && json_object_get(options, "policy") == NULL)
            (void)json_object_set(options, "policy", policy);
    }
    return S3_OK;
}

/* A public key is as good as the secret, so it comes only with a new secret and ends with it. */
static enum s3_error check_public_key(const struct key_change *change, json_t *options,
                                      const json_t *changes, struct s3_failure *failure)
{
    const json_t *wanted = json_object_get(changes, "public_key");
    if (change->sets_secret)
        (void)json_object_del(options, "public_key"); /* it can be absent */
    if (!json_is_string(wanted) || json_equal(wanted, json_object_get(options, "public_key")))
        return S3_OK;
    return change->sets_secret
               ? S3_OK
               : S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                             "public_key can only be set together with a new secret; create a key");
}

enum s3_error delegation_change_key(struct io *io, struct meta_client *meta,
                                    const struct delegation *delegation,
                                    const struct key_change *change, json_t *options,
                                    json_t *changes, struct s3_failure *failure)
{
    struct policy_rules rules = {0};
    TRY(delegation_check_key(io, delegation, change, failure));
    TRY(s3_error_from(
        policy_rules_find(io, meta, account_prefix(slice_of_text(change->user)).bytes > 0, &rules),
        "policy dialect"));
    if (json_object_get(changes, "maker") != NULL)
        TRY(delegation_check_lasting(delegation, "detach a key from its maker", failure));
    TRY(check_public_key(change, options, changes, failure));
    TRY(key_options_change(options, changes, rules, failure));
    if (change->sets_secret)
        (void)json_object_del(options, "maker"); /* it can be absent */
    if (delegation == NULL)
        return S3_OK;
    if (change->sets_secret)
        (void)json_object_set(options, "maker", delegation->maker);
    return json_equal(json_object_get(options, "maker"), delegation->maker)
               ? pass_on_limits(delegation, options, changes, failure)
               : S3_OK;
}

/* --- other changes --- */

enum s3_error delegation_check_key_removal(struct io *io, const struct delegation *delegation,
                                           struct slice access_key, struct s3_failure *failure)
{
    json_auto_t *lineage = NULL;
    if (delegation != NULL)
        TRY(find_lineage(io, meta_of(delegation), access_key, &lineage));
    if (lineage == NULL || !acts_for(delegation, text_of_first(lineage, "user")))
        return S3_OK;
    /* A key can remove itself. Those that have ended would otherwise fill the quota of a user who
     * has only sessions. */
    bool is_password = slice_equal_text(access_key, text_of_first(lineage, "user"));
    bool is_own = find_caller(delegation, lineage) != NULL || key_lineage_has_ended(lineage);
    return is_own && !is_password ? S3_OK : refuse_key(failure, "remove");
}

enum s3_error delegation_check_user_removal(const struct delegation *delegation, struct slice user,
                                            struct s3_failure *failure)
{
    AUTO_STRING name = slice_to_text(user);
    if (delegation == NULL || !acts_for(delegation, name))
        return S3_OK;
    return REFUSE(failure,
                  "cannot remove the user: these credentials are derived from it; " REMEDY);
}

enum s3_error delegation_check_lasting(const struct delegation *delegation, const char *act,
                                       struct s3_failure *failure)
{
    if (delegation == NULL)
        return S3_OK;
    return REFUSE(failure,
                  "cannot %s: this gives access that would outlast a service account, a limited "
                  "key or a session; " REMEDY,
                  act);
}

enum s3_error delegation_check_subjects(const struct delegation *delegation,
                                        struct s3_failure *failure)
{
    /* The identity provider, not the session, decides how long any subject has access. */
    if (delegation != NULL && delegation->limits.policy == NULL &&
        delegation->principal->context.session.kind == SESSION_WEB_IDENTITY)
        return S3_OK;
    return delegation_check_lasting(delegation, "set the subjects of a user", failure);
}
