/* See access.h.
 *
 * All requests of a reactor share its caches, and any of them can run while one waits. A cache miss
 * therefore loads into memory of its own and stores the finished entry in one step, without a wait.
 * The entry's age and generation date from before the load. */
#include "access.h"

#include "base/hash.h"
#include "base/hmac.h"
#include "base/mem.h"
#include "former_access.h"
#include "gateway/external_identity.h"
#include "gateway/key_options.h"
#include "gateway/login_limiter.h"
#include "gateway/permissions.h"
#include "gateway/revocations.h"
#include "gateway/site_key.h"
#include "gateway/source_counts.h"
#include "meta/retained.h"
#include "meta/settings.h"
#include "meta/site_fence.h"
#include "s3/sigv4.h"

#include <openssl/crypto.h>

enum {
    IDENTITY_CACHE_SLOTS = 64,
    POLICY_CACHE_SLOTS = 64,
    SESSION_CACHE_SLOTS = 32,
    UNSIGNED_FORMS_SHARE = 16, /* one in so many requests may be a form whose fields still come */
};
#define IDENTITY_CACHE_NS (5 * IO_NS_PER_S)

/* A look-up of an access key, found or not, good for IDENTITY_CACHE_NS. */
struct cached_identity {
    struct identity identity;
    struct key_limits limits;
    uint64_t valid_until_ns; /* 0: empty */
    uint32_t generation;
};

struct cached_permissions {
    char user[META_ACCESS_NAME_BYTES_MAX + 1];
    struct permissions *permissions; /* NULL: empty */
    uint64_t valid_until_ns;
    uint32_t generation;
};

/* Temporary credentials that were read from their token, as good as an identity. */
struct cached_session {
    uint8_t token_sha256[DIGEST_SHA256_BYTES];
    uint64_t valid_until_ns; /* 0: empty */
    uint32_t generation;
    char access_key[SESSION_WORD_BYTES_MAX + 1], secret_key[SESSION_WORD_BYTES_MAX + 1];
    char parent[SESSION_WORD_BYTES_MAX + 1], user[SESSION_WORD_BYTES_MAX + 1];
    uint64_t parent_id, user_id;
    struct context_session claims;
    struct s3_policy *policy; /* or NULL */
};

struct cached_revocations {
    struct bytes record;
    uint64_t valid_until_ns; /* 0: empty */
    uint32_t generation;
};

struct cached_horizon {
    uint64_t horizon;
    uint64_t valid_until_ns; /* 0: empty */
    uint32_t generation;
};

/* What only one reactor touches. */
struct access_reactor {
    struct s3_signing_cache signing;
    struct cached_horizon horizon;
    struct cached_identity identities[IDENTITY_CACHE_SLOTS];
    struct cached_permissions permissions[IDENTITY_CACHE_SLOTS];
    struct s3_policy *policies[POLICY_CACHE_SLOTS]; /* of buckets, by id */
    struct cached_session sessions[SESSION_CACHE_SLOTS];
    struct cached_revocations revocations[REVOCATION_RECORDS];
    struct source_counts *forms; /* whose fields still come */
};

struct access {
    unsigned reactor_count;
    _Atomic uint32_t generation; /* older look-ups count no more */
    struct access_reactor reactors[];
};

static size_t size_of(unsigned reactor_count)
{
    return sizeof(struct access) + reactor_count * sizeof(struct access_reactor);
}

struct access *access_new(struct io *io)
{
    unsigned count = io_reactor_count(io);
    /* Out of core dumps, where the process set that heap up. */
    struct access *access = OPENSSL_secure_zalloc(size_of(count));
    assert(access != NULL); /* its size is reckoned with */
    access->reactor_count = count;
    for (unsigned i = 0; i < count; i++)
        access->reactors[i].forms = source_counts_new();
    return access;
}

void access_free(struct access *access)
{
    if (access == NULL)
        return;
    for (unsigned i = 0; i < access->reactor_count; i++) {
        for (unsigned slot = 0; slot < IDENTITY_CACHE_SLOTS; slot++) {
            key_limits_deinit(&access->reactors[i].identities[slot].limits);
            permissions_unref(access->reactors[i].permissions[slot].permissions);
        }
        for (unsigned slot = 0; slot < POLICY_CACHE_SLOTS; slot++)
            s3_policy_unref(access->reactors[i].policies[slot]);
        for (unsigned slot = 0; slot < SESSION_CACHE_SLOTS; slot++)
            s3_policy_unref(access->reactors[i].sessions[slot].policy);
        for (unsigned slot = 0; slot < REVOCATION_RECORDS; slot++)
            bytes_deinit(&access->reactors[i].revocations[slot].record);
        s3_signing_cache_deinit(&access->reactors[i].signing);
        source_counts_free(access->reactors[i].forms);
    }
    OPENSSL_secure_clear_free(access, size_of(access->reactor_count));
}

static struct access_reactor *reactor_of(struct io *io, const struct context *context)
{
    return &context->gateway->access->reactors[io_reactor_index(io)];
}

void access_forget(struct access *access)
{
    atomic_fetch_add(&access->generation, 1);
}

/* What is loaded under a horizon expires with it. */
static enum s3_error find_horizon(struct io *io, struct context *context,
                                  struct cached_horizon *out_horizon)
{
    struct cached_horizon *slot = &reactor_of(io, context)->horizon;
    uint32_t generation = atomic_load(&context->gateway->access->generation);
    uint64_t now_ns = io_now_ns(io);
    if (slot->valid_until_ns <= now_ns || slot->generation != generation) {
        struct access_horizon stored;
        TRY(s3_error_from(meta_horizon_find(io, context->gateway->options.meta, &stored),
                          "horizon of access"));
        *slot = (struct cached_horizon){stored.generation, now_ns + IDENTITY_CACHE_NS, generation};
    }
    *out_horizon = *slot;
    return S3_OK;
}

enum s3_error access_bucket_history(struct io *io, struct context *context,
                                    const struct bucket *bucket, struct access_history *history)
{
    struct cached_horizon since;
    TRY(find_horizon(io, context, &since));
    return s3_error_from(meta_history_find(io, context->gateway->options.meta, ACCESS_OF_BUCKET,
                                           slice_of_text(bucket->name), since.horizon, history),
                         "former access settings");
}

static struct cached_identity *identity_slot(struct io *io, const struct context *context,
                                             struct slice access_key)
{
    return &reactor_of(io, context)->identities[hash64_of(access_key) % IDENTITY_CACHE_SLOTS];
}

/* As find_identity, but never from the cache. */
static enum s3_error load_identity(struct io *io, struct context *context, struct slice access_key,
                                   const struct identity **out_identity)
{
    struct meta_client *meta = context->gateway->options.meta;
    struct cached_horizon since;
    TRY(find_horizon(io, context, &since));
    struct cached_identity loaded = {.valid_until_ns = since.valid_until_ns,
                                     .generation = since.generation};
    enum err err = meta_identity_find(io, meta, access_key, &loaded.identity);
    if (err == OK)
        err = key_limits_load(io, meta, &loaded.identity, &loaded.limits);
    if (err == OK)
        err = key_limits_add_former(io, meta, since.horizon, &loaded.identity, &loaded.limits);
    if (err != OK)
        key_limits_deinit(&loaded.limits);
    *out_identity = NULL;
    if (err == OK) {
        struct cached_identity *slot = identity_slot(io, context, access_key);
        key_limits_deinit(&slot->limits);
        *slot = loaded;
        *out_identity = &slot->identity;
    }
    OPENSSL_cleanse(&loaded, sizeof loaded);
    /* Unknown keys are not cached: an attacker could fill the cache with names. */
    return err == ERR_NOT_FOUND ? S3_OK : s3_error_from(err, "identity lookup");
}

/* The identity of an access key, NULL when there is none; good until the next wait, so that no
 * secret stays on a stack. */
static enum s3_error find_identity(struct io *io, struct context *context, struct slice access_key,
                                   const struct identity **out_identity)
{
    const struct cached_identity *slot = identity_slot(io, context, access_key);
    if (slot->valid_until_ns <= io_now_ns(io) ||
        slot->generation != atomic_load(&context->gateway->access->generation) ||
        !slice_equal_text(access_key, slot->identity.access_key))
        return load_identity(io, context, access_key, out_identity);
    *out_identity = &slot->identity;
    return S3_OK;
}

/* Enforce the options of `key`, which was just found and is proven to be the caller's. */
static enum s3_error apply_key_limits(struct io *io, struct context *context,
                                      const struct identity *key)
{
    const struct cached_identity *slot = identity_slot(io, context, slice_of_text(key->access_key));
    const struct key_limits *limits = &slot->limits;
    assert(key == &slot->identity);
    context->key_expires_ms = limits->expires_ms;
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
    if (of_session == NULL) {
        context->session_policy = s3_policy_ref(limits->policy);
        return S3_OK;
    }
    /* Both apply. The session's policy is shared with the cache, so a copy gets the boundary. */
    context->session_policy = s3_policy_copy(of_session);
    s3_policy_set_boundary(context->session_policy, s3_policy_ref(limits->policy));
    return S3_OK;
}

static struct cached_permissions *permissions_slot(struct io *io, const struct context *context)
{
    struct slice name = slice_of_text(context->user);
    /* An external identity has several valid ids at once. Any other user has one, so the entry of a
     * new user replaces that of a removed user of the same name. */
    uint64_t hash = hash64_of(name) + (is_external_user_name(name) ? context->user_id >> 1 : 0);
    return &reactor_of(io, context)->permissions[hash % IDENTITY_CACHE_SLOTS];
}

static enum s3_error load_permissions(struct io *io, struct context *context)
{
    struct cached_horizon since;
    TRY(find_horizon(io, context, &since));
    struct cached_permissions loaded = {.valid_until_ns = since.valid_until_ns,
                                        .generation = since.generation};
    AUTO(permissions) permissions = NULL;
    enum err err =
        permissions_load_since(io, context->gateway->options.meta, since.horizon,
                               slice_of_text(context->user), context->user_id, &permissions);
    if (err == ERR_LOCKED)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, "The user " FORMER_ACCESS_TEXT);
    if (err == ERR_NOT_FOUND)
        return S3_FAIL(S3_ACCESS_DENIED, "the key's user is removed or disabled");
    TRY(s3_error_from(err, "permissions"));
    if (permissions_user_id(permissions) != context->user_id)
        return S3_FAIL(S3_ACCESS_DENIED, "credentials of a removed user of the same name");
    memcpy(loaded.user, context->user, sizeof loaded.user);
    loaded.permissions = permissions_ref(permissions);
    struct cached_permissions *slot = permissions_slot(io, context);
    permissions_unref(slot->permissions);
    *slot = loaded;
    context->permissions = TAKE(permissions);
    return S3_OK;
}

/* What context->user may, provided that it is still the user with context->user_id. */
static enum s3_error find_permissions(struct io *io, struct context *context)
{
    const struct cached_permissions *slot = permissions_slot(io, context);
    if (slot->permissions == NULL || slot->valid_until_ns <= io_now_ns(io) ||
        slot->generation != atomic_load(&context->gateway->access->generation) ||
        strcmp(context->user, slot->user) != 0 ||
        permissions_user_id(slot->permissions) != context->user_id)
        return load_permissions(io, context);
    context->permissions = permissions_ref(slot->permissions);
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

static void set_word(char *out, size_t out_bytes, struct slice word)
{
    assert(word.bytes < out_bytes);
    if (word.bytes > 0)
        memcpy(out, word.data, word.bytes);
    out[word.bytes] = '\0';
}

/* Replace the entry in `slot`, which stays as it is on an error. Takes no `io`: it cannot wait. */
static enum s3_error store_session(struct cached_session *slot, const struct session *session)
{
    struct s3_policy *policy = NULL;
    if (session->policy.bytes > 0)
        TRY(s3_policy_new(session->policy, slice_of(NULL, 0), NULL, &policy));
    s3_policy_unref(slot->policy);
    *slot = (struct cached_session){
        .parent_id = session->parent_id,
        .user_id = session->user_id,
        .claims = {.kind = session->kind,
                   .issued_ms = session->issued_ms,
                   .expires_ms = session->expires_ms,
                   .has_policy = policy != NULL},
        .policy = policy,
    };
    set_word(slot->access_key, sizeof slot->access_key, session->access_key);
    set_word(slot->secret_key, sizeof slot->secret_key, session->secret_key);
    set_word(slot->parent, sizeof slot->parent, session->parent);
    set_word(slot->user, sizeof slot->user, session->user);
    set_word(slot->claims.name, sizeof slot->claims.name, session->name);
    set_word(slot->claims.subject, sizeof slot->claims.subject, session->subject);
    return S3_OK;
}

/* Open the token into `slot`. Clears `key`. */
static enum s3_error open_session(uint8_t key[SESSION_SEAL_BYTES],
                                  const struct s3_credential *credential,
                                  struct cached_session *slot)
{
    AUTO_VALUE(bytes) plain = {.max = SESSION_TOKEN_BYTES_MAX};
    struct session session;
    enum s3_error error = session_token_open(key, credential->session_token, credential->access_key,
                                             &plain, &session);
    OPENSSL_cleanse(key, SESSION_SEAL_BYTES);
    if (error == S3_OK)
        error = store_session(slot, &session);
    if (plain.bytes > 0)
        OPENSSL_cleanse(plain.data, plain.bytes);
    return error;
}

/* The session of a token; good until the next wait. */
static enum s3_error find_session(struct io *io, struct context *context,
                                  const struct s3_credential *credential,
                                  const struct cached_session **out_session)
{
    uint8_t sha256[DIGEST_SHA256_BYTES];
    digest_sha256(context->gateway->methods, credential->session_token, sha256);
    struct cached_session *slot =
        &reactor_of(io, context)->sessions[sha256[0] % SESSION_CACHE_SLOTS];
    uint32_t generation = atomic_load(&context->gateway->access->generation);
    uint64_t now_ns = io_now_ns(io);
    if (slot->valid_until_ns <= now_ns || slot->generation != generation ||
        memcmp(slot->token_sha256, sha256, sizeof sha256) != 0 ||
        !slice_equal_text(credential->access_key, slot->access_key)) {
        uint8_t key[SESSION_SEAL_BYTES];
        TRY(access_find_seal_key(io, context,
                                 key)); /* the only wait: the slot is written after it */
        TRY(open_session(key, credential, slot));
        memcpy(slot->token_sha256, sha256, sizeof sha256);
        slot->generation = generation;
        slot->valid_until_ns = now_ns + IDENTITY_CACHE_NS;
    }
    *out_session = slot;
    return slot->claims.expires_ms > io_wall_ms(io) ? S3_OK : S3_FAIL(S3_EXPIRED_TOKEN, "session");
}

static enum s3_error check_revocations(struct io *io, struct context *context)
{
    struct slice session = slice_of_text(context->access_key);
    unsigned number = revocation_record_of(session);
    struct cached_revocations *slot = &reactor_of(io, context)->revocations[number];
    uint32_t generation = atomic_load(&context->gateway->access->generation);
    uint64_t now_ns = io_now_ns(io);
    if (slot->valid_until_ns <= now_ns || slot->generation != generation) {
        AUTO_VALUE(bytes) record = {0};
        TRY(s3_error_from(
            revocation_record_load(io, context->gateway->options.meta, number, &record),
            "revoked sessions"));
        bytes_deinit(&slot->record);
        *slot = (struct cached_revocations){record, now_ns + IDENTITY_CACHE_NS, generation};
        record = (struct bytes){0};
    }
    return revocation_record_lists(bytes_slice(&slot->record), session)
               ? S3_FAIL_SAY(&context->failure, S3_INVALID_TOKEN, "The session has been revoked.")
               : S3_OK;
}

static bool is_parent(const struct identity *identity, const struct context *context)
{
    return identity != NULL && identity->id == context->key_id &&
           strcmp(identity->user, context->user) == 0 &&
           identity->root == (context->user[0] == '\0');
}

/* It ends with the key that it was asked for with. */
static enum s3_error check_parent(struct io *io, struct context *context)
{
    const struct identity *parent = NULL;
    struct slice access_key = slice_of_text(context->account);
    if (access_key.bytes == 0)
        return S3_OK;
    TRY(find_identity(io, context, access_key, &parent));
    /* The cache can be older than the session, if another host replaced the key. */
    if (parent != NULL && !is_parent(parent, context))
        TRY(load_identity(io, context, access_key, &parent));
    return is_parent(parent, context)
               ? apply_key_limits(io, context, parent)
               : S3_FAIL(S3_INVALID_TOKEN, "the session's parent key was removed");
}

/* --- the caller: first who it claims to be, then, once that is proven, what it may do --- */

static enum s3_error identify_session(struct io *io, struct context *context,
                                      const struct s3_credential *credential,
                                      struct slice *out_secret)
{
    const struct cached_session *session = NULL;
    TRY(find_session(io, context, credential, &session));
    memcpy(context->access_key, session->access_key, sizeof context->access_key);
    memcpy(context->account, session->parent, sizeof context->account);
    memcpy(context->user, session->user, sizeof context->user);
    context->key_id = session->parent_id;
    context->user_id = session->user_id;
    context->session = session->claims;
    if (session->policy != NULL)
        context->session_policy = s3_policy_ref(session->policy);
    *out_secret = slice_of_text(session->secret_key);
    return S3_OK;
}

/* Fill in who the credential names, which grants nothing yet. The secret is empty if the key is
 * unknown. It and *out_key, which stays NULL for a session, are valid until the next wait. */
static enum s3_error identify(struct io *io, struct context *context,
                              const struct s3_credential *credential,
                              const struct identity **out_key, struct slice *out_secret)
{
    if (credential->session_token.bytes > 0)
        return identify_session(io, context, credential, out_secret);
    TRY(find_identity(io, context, credential->access_key, out_key));
    const struct identity *key = *out_key;
    if (key == NULL)
        return S3_OK;
    memcpy(context->access_key, key->access_key, sizeof context->access_key);
    memcpy(context->user, key->user, sizeof context->user);
    context->key_id = key->id;
    context->user_id = key->user_id;
    *out_secret = slice_of_text(key->secret_key);
    return S3_OK;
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
    assert(is_session || context->account[0] != '\0'); /* no proof matches an unknown key */
    if (is_session)
        TRY(check_revocations(io, context));
    TRY(check_parent(io, context));
    context->is_root = context->user[0] == '\0';
    if (context->is_root)
        return S3_OK;
    TRY(find_permissions(io, context));
    const char *subject = context->session.subject;
    if (subject[0] != '\0' && !is_external_user_name(slice_of_text(context->user)) &&
        !permissions_formerly_admit(context->permissions, subject))
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, "The user " FORMER_ACCESS_TEXT);
    return S3_OK;
}

/* The identified caller has proven that the credential is its own, in whatever way. Check that the
 * credential is still in force, and load the caller's rights. `key` is that of `identify`. */
static enum s3_error load_caller(struct io *io, struct context *context, const struct identity *key)
{
    if (key == NULL)
        return access_resume(io, context);
    TRY(apply_key_limits(io, context, key));
    context->is_root = key->root;
    memcpy(context->account, context->access_key, sizeof context->account);
    return context->user[0] == '\0' ? S3_OK : find_permissions(io, context);
}

enum s3_error access_authenticate(struct io *io, struct context *context)
{
    const struct s3_credential *credential = s3_request_credential(context->request);
    if (credential->kind == S3_AUTH_ANONYMOUS)
        return s3_request_accept_anonymous(context->request, &context->failure);
    const struct identity *key = NULL;
    struct slice secret = {0};
    TRY(identify(io, context, credential, &key, &secret));
    TRY(s3_auth_verify(context->request, secret, &reactor_of(io, context)->signing, io_wall_ms(io),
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
    TRY(s3_auth_verify(context->request, slice_of_text(key.secret_key),
                       &reactor_of(io, context)->signing, io_wall_ms(io), &context->failure));
    set_word(context->access_key, sizeof context->access_key, credential->access_key);
    memcpy(context->account, context->access_key, sizeof context->account);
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
    const struct identity *key = NULL;
    struct slice expected = {0};
    if (!is_access_key(access_key))
        return refuse_login(context);
    TRY(identify(io, context, &credential, &key, &expected));
    bool is_correct = secrets_equal(secret, expected) && expected.bytes > 0;
    if (session_token.bytes == 0) /* the secret of a session is random */
        TRY(access_count_sign_in(io, context, access_key, key != NULL, is_correct));
    return is_correct ? load_caller(io, context, key) : refuse_login(context);
}

enum s3_error access_check_proof(struct io *io, struct context *context, struct slice access_key,
                                 access_verify_fn *verify, void *argument)
{
    assert(context->access_key[0] == '\0');
    const struct identity *key = NULL;
    struct slice secret = {0};
    if (is_access_key(access_key))
        TRY(identify(io, context, &(struct s3_credential){.access_key = access_key}, &key,
                     &secret));
    if (key == NULL)
        return S3_FAIL(S3_INVALID_ACCESS_KEY_ID, "unknown access key");
    struct identity *copy = OPENSSL_secure_malloc(sizeof *copy); /* `verify` may wait */
    if (copy == NULL)
        return S3_FAIL(S3_SLOW_DOWN, "the secure heap is full");
    *copy = *key;
    enum s3_error error = verify(io, context, copy, argument);
    OPENSSL_secure_clear_free(copy, sizeof *copy);
    TRY(error);
    memcpy(context->account, context->access_key, sizeof context->account);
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
    const struct cached_session *session = NULL;
    const struct identity *identity = NULL;
    if (credential->session_token.bytes > 0) {
        TRY(find_session(io, context, credential, &session));
        set_word(out_secret, S3_SECRET_BYTES_MAX + 1, slice_of_text(session->secret_key));
        return S3_OK;
    }
    TRY(find_identity(io, context, credential->access_key, &identity));
    if (identity == NULL || identity->id != context->key_id)
        return S3_FAIL(S3_INVALID_ACCESS_KEY_ID, "the key was replaced during the request");
    set_word(out_secret, S3_SECRET_BYTES_MAX + 1, slice_of_text(identity->secret_key));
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
    struct s3_policy **slot = &reactor_of(io, context)->policies[bucket->id % POLICY_CACHE_SLOTS];
    if (*slot == NULL || !slice_equal(s3_policy_text(*slot), bytes_slice(&text))) {
        s3_policy_unref(*slot);
        *slot = NULL;
        if (s3_policy_new(bytes_slice(&text), slice_of_text(bucket->name), NULL, slot) != S3_OK)
            return S3_FAIL(S3_INTERNAL_ERROR, "cannot parse the stored policy bucket=%s",
                           bucket->name);
    }
    *out_policy = s3_policy_ref(*slot);
    return S3_OK;
}

enum s3_error access_enter_form(struct io *io, struct context *context)
{
    struct source_counts *forms = reactor_of(io, context)->forms;
    struct slice peer = context->exchange->peer;
    uint32_t max = context->gateway->options.requests_max / UNSIGNED_FORMS_SHARE;
    if (source_counts_of(forms, peer) >= max - source_counts_total(forms))
        return S3_FAIL(S3_SLOW_DOWN, "too many concurrent unauthenticated form uploads");
    source_counts_add(forms, peer);
    return S3_OK;
}

void access_leave_form(struct io *io, struct context *context)
{
    source_counts_remove(reactor_of(io, context)->forms, context->exchange->peer);
}
