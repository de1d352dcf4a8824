/* See access.h. */
#include "access.h"

#include "access_cache.h"
#include "access_records.h"
#include "base/hmac.h"
#include "former_access.h"
#include "gateway/external_identity.h"
#include "gateway/key_uses.h"
#include "gateway/login_limiter.h"
#include "gateway/revocations.h"
#include "gateway/site_key.h"
#include "gateway/source_counts.h"
#include "meta/retained.h"
#include "meta/settings.h"
#include "meta/site_fence.h"
#include "s3/sigv4.h"

#include <openssl/crypto.h>

enum {
    UNSIGNED_FORMS_SHARE = 16
}; /* one in so many requests may be a form whose fields still come */

enum s3_error access_bucket_history(struct io *io, struct context *context,
                                    const struct bucket *bucket, struct access_history *history)
{
    uint64_t horizon = 0;
    TRY(access_cache_horizon(io, context, &horizon));
    return s3_error_from(meta_history_find(io, context->gateway->options.meta, ACCESS_OF_BUCKET,
                                           slice_of_text(bucket->name), horizon, history),
                         "former access settings");
}

/* Note the use of `key`, which is proven to be the caller's, and enforce its options. */
static enum s3_error apply_key_limits(struct io *io, struct context *context,
                                      const struct key_record *key)
{
    const struct key_limits *limits = &key->limits;
    if (!key->is_root)
        key_notes_add(gateway_key_notes(context->gateway), key->access_key, key->id,
                      io_wall_ms(io));
    context->key_expires_ms = limits->expires_ms;
    context->has_self_named_key = limits->is_self_named;
    if (limits->disabled || (limits->expires_ms != 0 && limits->expires_ms <= io_wall_ms(io)))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_ACCESS_KEY_ID, "The access key %s.",
                           limits->has_ended  ? "has ended with the credentials that created it"
                           : limits->disabled ? "is disabled"
                                              : "has expired");
    if (limits->is_waiting)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "The access key " FORMER_ACCESS_TEXT);
    if (limits->policy == NULL)
        return S3_OK;
    AUTO(s3_policy) of_session = TAKE(context->session_policy);
    struct s3_policy *of_key = s3_policy_ref(limits->policy);
    context->session_policy = of_session != NULL ? s3_policy_bounded(of_session, of_key) : of_key;
    return S3_OK;
}

/* --- temporary credentials --- */

enum s3_error access_find_seal_key(struct io *io, struct context *context,
                                   uint8_t out_key[SESSION_SEAL_BYTES])
{
    struct meta_client *meta = context->gateway->options.meta;
    AUTO_VALUE(bytes) revoked = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, meta, SETTING_REVOKED_ROOTS, 0, &revoked);
    if (err != ERR_NOT_FOUND)
        TRY(s3_error_from(err, "revoked root credentials"));
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    if (root == NULL)
        return S3_FAIL(S3_SLOW_DOWN, "the secure heap is full");
    err = meta_identity_root(io, meta, root);
    if (err == OK) {
        session_seal_key(slice_of_text(root->secret_key), out_key);
        session_seal_key_rotate(out_key, bytes_slice(&revoked));
    }
    OPENSSL_secure_clear_free(root, sizeof *root);
    return s3_error_from(err, "root identity");
}

enum s3_error access_seal_session(struct io *io, struct context *context,
                                  const struct session *session, struct bytes *out_token)
{
    uint8_t key[SESSION_SEAL_BYTES];
    uint8_t nonce[SESSION_NONCE_BYTES];
    TRY(access_find_seal_key(io, context, key));
    io_random(io, nonce, sizeof nonce);
    session_token_seal(key, nonce, session, out_token);
    OPENSSL_cleanse(key, sizeof key);
    return S3_OK;
}

enum s3_error access_limit_session(struct io *io, struct context *context, struct slice text)
{
    assert(context->session_policy == NULL);
    return session_policy_find(io, context, text, &context->session_policy);
}

static enum s3_error check_revocations(struct io *io, struct context *context)
{
    struct slice session = slice_of_text(context->access_key), record;
    TRY(revocations_find(io, context, revocation_record_of(session), &record));
    return revocation_record_lists(record, session)
               ? S3_FAIL_SAY(&context->failure, S3_INVALID_TOKEN, "The session has been revoked.")
               : S3_OK;
}

static bool is_parent(const struct key_record *key, const struct context *context)
{
    return key != NULL && key->id == context->key_id &&
           (context->session.kind == SESSION_ASSUMED ||
            (strcmp(key->user, context->user) == 0 && key->is_root == (context->user[0] == '\0')));
}

/* The session of a role also ends with the user who has assumed it. The right to do so was not
 * judged for that user's former states (I471). */
static enum s3_error check_assumer(struct io *io, struct context *context,
                                   const struct key_record *key)
{
    AUTO(permissions) permissions = NULL;
    char user[sizeof key->user];
    memcpy(user, key->user, sizeof user); /* the record does not outlast a wait */
    TRY(permissions_find(io, context, user, key->user_id, &permissions));
    return permissions_former(permissions, &(struct access_moment){0}) == NULL
               ? S3_OK
               : S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                             "The user who has assumed the role " FORMER_ACCESS_TEXT);
}

/* It ends with the key that it was asked for with. */
static enum s3_error check_parent(struct io *io, struct context *context)
{
    const struct key_record *parent = NULL;
    struct slice access_key = slice_of_text(context->long_term_key);
    if (access_key.bytes == 0)
        return S3_OK;
    TRY(key_record_find(io, context, access_key, &parent));
    /* The cache can be older than the session, if another host replaced the key. */
    if (parent != NULL && !is_parent(parent, context))
        TRY(key_record_reload(io, context, access_key, &parent));
    if (!is_parent(parent, context))
        return S3_FAIL(S3_INVALID_TOKEN, "the session's parent key was removed");
    TRY(apply_key_limits(io, context, parent));
    return context->session.kind == SESSION_ASSUMED && !parent->is_root
               ? check_assumer(io, context, parent)
               : S3_OK;
}

static enum s3_error load_permissions(struct io *io, struct context *context)
{
    return permissions_find(io, context, context->user, context->user_id, &context->permissions);
}

/* --- the caller: first who it claims to be, then, once that is proven, what it may do --- */

static enum s3_error identify_session(struct io *io, struct context *context,
                                      const struct s3_credential *credential,
                                      struct cached_secret **out_secret)
{
    const struct session_record *session = NULL;
    TRY(session_record_find(io, context, credential, &session));
    memcpy(context->access_key, session->access_key, sizeof context->access_key);
    memcpy(context->long_term_key, session->parent, sizeof context->long_term_key);
    memcpy(context->user, session->user, sizeof context->user);
    context->key_id = session->parent_id;
    context->user_id = session->user_id;
    context->session = session->claims;
    if (session->policy != NULL)
        context->session_policy = s3_policy_ref(session->policy);
    *out_secret = session->secret;
    return S3_OK;
}

/* Fill in who the credential names, which grants nothing yet. The secret stays NULL if the key is
 * unknown. It and *out_key, which stays NULL for a session, are valid as long as a record. */
static enum s3_error identify(struct io *io, struct context *context,
                              const struct s3_credential *credential,
                              const struct key_record **out_key, struct cached_secret **out_secret)
{
    if (credential->session_token.bytes > 0)
        return identify_session(io, context, credential, out_secret);
    TRY(key_record_find(io, context, credential->access_key, out_key));
    const struct key_record *key = *out_key;
    if (key == NULL)
        return S3_OK;
    memcpy(context->access_key, key->access_key, sizeof context->access_key);
    memcpy(context->user, key->user, sizeof context->user);
    context->key_id = key->id;
    context->user_id = key->user_id;
    *out_secret = key->secret;
    return S3_OK;
}

static struct slice text_of_secret(const struct cached_secret *secret)
{
    return slice_of_text(secret != NULL ? secret->text : NULL);
}

/* Not cached, so `site remove` revokes the key on all hosts at once. */
static enum s3_error check_site_key(struct io *io, struct context *context)
{
    struct site_fence fence;
    TRY(s3_error_from(meta_site_fence(io, context->gateway->options.meta, &fence), "site"));
    return fence.key_id == context->key_id
               ? S3_OK
               : S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, SITE_KEY_REVOKED_TEXT);
}

enum s3_error access_resume(struct io *io, struct context *context)
{
    if (context->is_site)
        return check_site_key(io, context);
    bool is_session = context->session.kind != SESSION_NONE;
    assert(is_session || context->long_term_key[0] != '\0'); /* no proof matches an unknown key */
    if (is_session)
        TRY(check_revocations(io, context));
    TRY(check_parent(io, context));
    context->is_root = context->user[0] == '\0';
    if (context->is_root)
        return S3_OK;
    TRY(load_permissions(io, context));
    const char *subject = context->session.subject;
    bool was_admitted =
        context->session.kind == SESSION_ASSUMED ||
        (subject[0] != '\0' && !is_external_user_name(slice_of_text(context->user)));
    if (was_admitted && !permissions_formerly_admit(context->permissions, subject))
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, "The user " FORMER_ACCESS_TEXT);
    return S3_OK;
}

/* The identified caller has proven that the credential is its own, in whatever way. Check that the
 * credential is still in force, and load the caller's rights. `key` is that of `identify`. */
static enum s3_error load_caller(struct io *io, struct context *context,
                                 const struct key_record *key)
{
    if (key == NULL)
        return access_resume(io, context);
    TRY(apply_key_limits(io, context, key));
    context->is_root = key->is_root;
    memcpy(context->long_term_key, context->access_key, sizeof context->long_term_key);
    return context->user[0] == '\0' ? S3_OK : load_permissions(io, context);
}

enum s3_error access_authenticate(struct io *io, struct context *context)
{
    const struct s3_credential *credential = s3_request_credential(context->request);
    if (credential->kind == S3_AUTH_ANONYMOUS)
        return s3_request_accept_anonymous(context->request, &context->failure);
    const struct key_record *key = NULL;
    struct cached_secret *secret = NULL;
    TRY(identify(io, context, credential, &key, &secret));
    TRY(s3_auth_verify(context->request, text_of_secret(secret),
                       secret != NULL ? &secret->signing : NULL, io_wall_ms(io),
                       &context->failure));
    return load_caller(io, context, key);
}

enum s3_error access_authenticate_or_site(struct io *io, struct context *context)
{
    const struct s3_credential *credential = s3_request_credential(context->request);
    uint64_t id = site_key_id(credential->access_key);
    if (id == 0 || credential->kind != S3_AUTH_V4_HEADER || credential->session_token.bytes > 0)
        return access_authenticate(io, context);
    AUTO_VALUE(site_key) key = {0};
    TRY(s3_error_from(site_key_derive(context->gateway, id, &key), "key of the other site"));
    TRY(s3_auth_verify(context->request, slice_of_text(key.secret_key), NULL, io_wall_ms(io),
                       &context->failure));
    copy_word(context->access_key, sizeof context->access_key, credential->access_key);
    memcpy(context->long_term_key, context->access_key, sizeof context->long_term_key);
    context->key_id = id;
    context->is_site = true;
    return S3_OK;
}

/* The same for an unknown key and for a wrong secret. */
static enum s3_error refuse_login(struct context *context)
{
    return S3_FAIL_SAY(&context->failure, S3_SIGNATURE_DOES_NOT_MATCH,
                       "The access key is unknown, or the secret is wrong.");
}

static bool is_access_key(struct slice text)
{
    return text.bytes > 0 && text.bytes <= S3_ACCESS_KEY_BYTES_MAX &&
           slice_find(text, 0) == text.bytes;
}

/* The digests have one length, so the time does not depend on where the secrets differ. */
static bool secrets_equal(struct slice a, struct slice b)
{
    uint8_t digests[2][DIGEST_SHA256_BYTES];
    sha256_of(a, digests[0]);
    sha256_of(b, digests[1]);
    bool equal = CRYPTO_memcmp(digests[0], digests[1], sizeof digests[0]) == 0;
    OPENSSL_cleanse(digests, sizeof digests);
    return equal;
}

enum s3_error access_count_sign_in(struct io *io, struct context *context, struct slice access_key,
                                   bool key_exists, bool is_correct)
{
    struct login_attempt attempt = {.peer = context->exchange->peer,
                                    .access_key = access_key,
                                    .key_exists = key_exists,
                                    .is_correct = is_correct};
    if (login_limiter_check(io, context->gateway->logins, &attempt) != ERR_LIMIT)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                       "Too many sign-ins have failed; retry in %d seconds.",
                       LOGIN_KEY_INTERVAL_MS / 1000);
}

enum s3_error access_check_secret(struct io *io, struct context *context, struct slice access_key,
                                  struct slice secret, struct slice session_token)
{
    assert(context->access_key[0] == '\0');
    struct s3_credential credential = {.access_key = access_key, .session_token = session_token};
    const struct key_record *key = NULL;
    struct cached_secret *expected = NULL;
    if (!is_access_key(access_key))
        return refuse_login(context);
    TRY(identify(io, context, &credential, &key, &expected));
    bool is_correct = secrets_equal(secret, text_of_secret(expected)) && secret.bytes > 0;
    if (session_token.bytes == 0) /* the secret of a session is random */
        TRY(access_count_sign_in(io, context, access_key, key != NULL, is_correct));
    return is_correct ? load_caller(io, context, key) : refuse_login(context);
}

enum s3_error access_check_proof(struct io *io, struct context *context, struct slice access_key,
                                 access_verify_fn *verify, void *argument)
{
    assert(context->access_key[0] == '\0');
    const struct key_record *key = NULL;
    struct cached_secret *secret = NULL;
    if (is_access_key(access_key))
        TRY(identify(io, context, &(struct s3_credential){.access_key = access_key}, &key,
                     &secret));
    if (key == NULL)
        return S3_FAIL(S3_INVALID_ACCESS_KEY_ID, "unknown access key");
    struct identity *copy = OPENSSL_secure_zalloc(sizeof *copy); /* `verify` may wait */
    if (copy == NULL)
        return S3_FAIL(S3_SLOW_DOWN, "the secure heap is full");
    key_record_copy(key, copy);
    enum s3_error error = verify(io, context, copy, argument);
    OPENSSL_secure_clear_free(copy, sizeof *copy);
    TRY(error);
    memcpy(context->long_term_key, context->access_key, sizeof context->long_term_key);
    return access_resume(io, context);
}

bool access_is_failed_login(enum s3_error error)
{
    return error == S3_SIGNATURE_DOES_NOT_MATCH || error == S3_INVALID_ACCESS_KEY_ID;
}

enum s3_error access_throttle(struct io *io, struct context *context, enum s3_error error)
{
    assert(access_is_failed_login(error));
    if (login_limiter_throttle(io, context->gateway->logins, context->exchange->peer) == OK)
        return error;
    s3_failure_deinit(&context->failure); /* its details tell whether the key exists */
    context->failure = (struct s3_failure){0};
    return S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                       "Too many requests from your address have wrong credentials; check the "
                       "access key and the secret key.");
}

enum s3_error access_find_secret(struct io *io, struct context *context,
                                 char out_secret[S3_SECRET_BYTES_MAX + 1])
{
    const struct s3_credential *credential = s3_request_credential(context->request);
    const struct session_record *session = NULL;
    const struct key_record *key = NULL;
    if (credential->session_token.bytes > 0) {
        TRY(session_record_find(io, context, credential, &session));
        copy_word(out_secret, S3_SECRET_BYTES_MAX + 1, text_of_secret(session->secret));
        return S3_OK;
    }
    TRY(key_record_find(io, context, credential->access_key, &key));
    if (key == NULL || key->id != context->key_id)
        return S3_FAIL(S3_INVALID_ACCESS_KEY_ID, "the key was replaced during the request");
    copy_word(out_secret, S3_SECRET_BYTES_MAX + 1, text_of_secret(key->secret));
    return S3_OK;
}

enum s3_error access_bucket_policy(struct io *io, struct context *context,
                                   const struct bucket *bucket, struct s3_policy **out_policy)
{
    *out_policy = NULL;
    if (bucket_is_hidden(bucket)) /* its policy is valid only under its former name */
        return S3_OK;
    AUTO_VALUE(bytes) text = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = context_bucket_config(io, context, bucket->id, BUCKET_CONFIG_POLICY, &text);
    if (err == ERR_NOT_FOUND)
        return S3_OK;
    TRY(s3_error_from(err, "bucket policy"));
    if (access_cache_policy(access_cache_entries(io, context), bytes_slice(&text),
                            slice_of_text(bucket->name), out_policy) != S3_OK)
        return S3_FAIL(S3_INTERNAL_ERROR, "cannot parse the stored policy bucket=%s", bucket->name);
    return S3_OK;
}

static struct source_counts *forms_of(struct io *io, const struct context *context)
{
    return context->gateway->reactors[io_reactor_index(io)].forms;
}

enum s3_error access_enter_form(struct io *io, struct context *context)
{
    struct source_counts *forms = forms_of(io, context);
    struct slice peer = context->exchange->peer;
    uint32_t max = context->gateway->options.requests_max / UNSIGNED_FORMS_SHARE;
    if (source_counts_of(forms, peer) >= max - source_counts_total(forms))
        return S3_FAIL(S3_SLOW_DOWN, "too many concurrent unauthenticated form uploads");
    source_counts_add(forms, peer);
    return S3_OK;
}

void access_leave_form(struct io *io, struct context *context)
{
    source_counts_remove(forms_of(io, context), context->exchange->peer);
}
