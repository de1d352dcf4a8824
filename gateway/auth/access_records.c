/* See access_records.h. */
#include "access_records.h"

#include "access.h"
#include "base/encode.h"
#include "base/mem.h"
#include "former_access.h"
#include "gateway/external_identity.h"
#include "gateway/revocations.h"
#include "s3/json_footprint.h"
#include "s3/policy_dialect.h"

#include <openssl/crypto.h>

void copy_word(char *out, size_t out_bytes, struct slice word)
{
    assert(word.bytes < out_bytes);
    if (word.bytes > 0)
        memcpy(out, word.data, word.bytes);
    out[word.bytes] = '\0';
}

/* --- keys --- */

static void key_record_free(struct key_record *key)
{
    if (key == NULL)
        return;
    cached_secret_free(key->secret);
    key_limits_deinit(&key->limits);
    mem_free(key);
}
DEFINE_AUTO(key_record, key_record_free)

static void release_key(void *key)
{
    key_record_free(key);
}

static enum s3_error read_key(struct io *io, struct context *context, struct slice access_key,
                              uint64_t horizon, struct identity *identity, struct key_record *key)
{
    struct meta_client *meta = context->gateway->options.meta;
    enum err err = meta_identity_find(io, meta, access_key, identity);
    if (err == OK)
        err = key_limits_load(io, meta, identity, &key->limits);
    if (err == OK)
        err = key_limits_add_former(io, meta, horizon, identity, &key->limits);
    if (err == ERR_NOT_FOUND)
        return S3_INVALID_ACCESS_KEY_ID;
    TRY(s3_error_from(err, "identity lookup"));
    memcpy(key->access_key, identity->access_key, sizeof key->access_key);
    memcpy(key->user, identity->user, sizeof key->user);
    key->id = identity->id;
    key->user_id = identity->user_id;
    key->is_root = identity->root;
    key->head = (struct access_record_head){
        .bytes = sizeof *key + s3_policy_bytes(key->limits.policy),
        .depends_on_clock = key->limits.depends_on_clock,
    };
    return cached_secret_new(context, slice_of_text(identity->secret_key), &key->head,
                             &key->secret);
}

static enum s3_error load_key(struct io *io, struct context *context, struct slice access_key,
                              uint64_t horizon, void **out_record)
{
    AUTO(key_record) key = mem_new(struct key_record);
    key->limits.policies = access_cache_entries(io, context);
    struct identity identity = {0};
    enum s3_error error = read_key(io, context, access_key, horizon, &identity, key);
    OPENSSL_cleanse(&identity, sizeof identity);
    TRY(error);
    *out_record = TAKE(key);
    return S3_OK;
}

static const struct access_record_kind KEY = {{.release = release_key}, load_key};

enum s3_error key_record_find(struct io *io, struct context *context, struct slice access_key,
                              const struct key_record **out_key)
{
    void *key = NULL;
    enum s3_error error = access_cache_find(io, context, &KEY, access_key, &key);
    *out_key = key;
    return error == S3_INVALID_ACCESS_KEY_ID ? S3_OK : error;
}

enum s3_error key_record_reload(struct io *io, struct context *context, struct slice access_key,
                                const struct key_record **out_key)
{
    void *key = NULL;
    enum s3_error error = access_cache_reload(io, context, &KEY, access_key, &key);
    *out_key = key;
    return error == S3_INVALID_ACCESS_KEY_ID ? S3_OK : error;
}

void key_record_copy(const struct key_record *key, struct identity *identity)
{
    memcpy(identity->access_key, key->access_key, sizeof identity->access_key);
    copy_word(identity->secret_key, sizeof identity->secret_key, slice_of_text(key->secret->text));
    memcpy(identity->user, key->user, sizeof identity->user);
    identity->id = key->id;
    identity->user_id = key->user_id;
    identity->root = key->is_root;
}

/* --- sessions; the name is the length of the access key (u32), that key and the token --- */

static void session_record_free(struct session_record *session)
{
    if (session == NULL)
        return;
    cached_secret_free(session->secret);
    s3_policy_unref(session->policy);
    mem_free(session);
}
DEFINE_AUTO(session_record, session_record_free)

static void release_session(void *session)
{
    session_record_free(session);
}

enum s3_error session_policy_find(struct io *io, const struct context *context, struct slice text,
                                  struct s3_policy **out_policy)
{
    AUTO(s3_policy) shared = NULL;
    TRY(access_cache_policy(access_cache_entries(io, context), text, slice_of(NULL, 0), &shared));
    /* An explanation must be able to tell it from an equal policy of the user. */
    *out_policy = s3_policy_bounded(shared, NULL);
    return S3_OK;
}

static enum s3_error make_session(struct io *io, struct context *context,
                                  const struct session *session, void **out_record)
{
    AUTO(session_record) record = mem_new(struct session_record);
    if (session->policy.bytes > 0)
        TRY(session_policy_find(io, context, session->policy, &record->policy));
    record->head.bytes = sizeof *record + s3_policy_bytes(record->policy);
    TRY(cached_secret_new(context, session->secret_key, &record->head, &record->secret));
    record->parent_id = session->parent_id;
    record->user_id = session->user_id;
    record->claims = (struct context_session){.kind = session->kind,
                                              .issued_ms = session->issued_ms,
                                              .expires_ms = session->expires_ms,
                                              .has_policy = record->policy != NULL};
    copy_word(record->access_key, sizeof record->access_key, session->access_key);
    copy_word(record->parent, sizeof record->parent, session->parent);
    copy_word(record->user, sizeof record->user, session->user);
    copy_word(record->claims.name, sizeof record->claims.name, session->name);
    copy_word(record->claims.subject, sizeof record->claims.subject, session->subject);
    *out_record = TAKE(record);
    return S3_OK;
}

static enum s3_error load_session(struct io *io, struct context *context, struct slice name,
                                  uint64_t horizon, void **out_record)
{
    (void)horizon;
    struct slice rest = slice_skip(name, sizeof(uint32_t));
    struct slice access_key = slice_first(rest, load_u32(name.data));
    uint8_t key[SESSION_SEAL_BYTES];
    TRY(access_find_seal_key(io, context, key));
    AUTO_VALUE(bytes) plain = {.max = SESSION_TOKEN_BYTES_MAX};
    struct session session;
    enum s3_error error =
        session_token_open(key, slice_skip(rest, access_key.bytes), access_key, &plain, &session);
    OPENSSL_cleanse(key, sizeof key);
    if (error == S3_OK)
        error = make_session(io, context, &session, out_record);
    if (plain.bytes > 0)
        OPENSSL_cleanse(plain.data, plain.bytes);
    return error;
}

enum s3_error session_record_find(struct io *io, struct context *context,
                                  const struct s3_credential *credential,
                                  const struct session_record **out_session)
{
    static const struct access_record_kind SESSION = {{.release = release_session}, load_session};
    struct slice access_key = credential->access_key, token = credential->session_token;
    AUTO_VALUE(bytes) name = {.max = sizeof(uint32_t) + access_key.bytes + token.bytes};
    encode_u32(&name, (uint32_t)access_key.bytes);
    bytes_append(&name, access_key);
    bytes_append(&name, token);
    void *record = NULL;
    TRY(access_cache_find(io, context, &SESSION, bytes_slice(&name), &record));
    const struct session_record *session = record;
    if (session->claims.expires_ms <= io_wall_ms(io))
        return S3_FAIL(S3_EXPIRED_TOKEN, "session");
    *out_session = session;
    return S3_OK;
}

/* --- revocations; the name is the number of the record (u32) --- */

struct revocations_record {
    struct access_record_head head;
    struct bytes stored;
};

static void release_revocations(void *argument)
{
    struct revocations_record *record = argument;
    bytes_deinit(&record->stored);
    mem_free(record);
}

static enum s3_error load_revocations(struct io *io, struct context *context, struct slice name,
                                      uint64_t horizon, void **out_record)
{
    (void)horizon;
    AUTO_VALUE(bytes) stored = {0};
    TRY(s3_error_from(
        revocation_record_load(io, context->gateway->options.meta, load_u32(name.data), &stored),
        "revoked sessions"));
    struct revocations_record *record = mem_new(struct revocations_record);
    *record = (struct revocations_record){{.bytes = sizeof *record + stored.capacity}, stored};
    stored = (struct bytes){0};
    *out_record = record;
    return S3_OK;
}

enum s3_error revocations_find(struct io *io, struct context *context, unsigned number,
                               struct slice *out_record)
{
    static const struct access_record_kind REVOCATIONS = {{.release = release_revocations},
                                                          load_revocations};
    uint8_t name[sizeof(uint32_t)];
    store_u32(name, number);
    void *record = NULL;
    TRY(access_cache_find(io, context, &REVOCATIONS, slice_of(name, sizeof name), &record));
    *out_record = bytes_slice(&((struct revocations_record *)record)->stored);
    return S3_OK;
}

/* --- permissions; the name is an id (u64) and the user's name --- */

struct user_record {
    struct access_record_head head;
    struct permissions *permissions;
};

static void release_user(void *argument)
{
    struct user_record *record = argument;
    permissions_unref(record->permissions);
    mem_free(record);
}

static enum s3_error load_user(struct io *io, struct context *context, struct slice name,
                               uint64_t horizon, void **out_record)
{
    struct permissions *permissions = NULL;
    enum err err =
        permissions_load(access_view_since(io, context, horizon),
                         slice_skip(name, sizeof(uint64_t)), load_u64(name.data), &permissions);
    if (err == ERR_LOCKED)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, "The user " FORMER_ACCESS_TEXT);
    if (err == ERR_NOT_FOUND)
        return S3_FAIL(S3_ACCESS_DENIED, "the key's user is removed or disabled");
    TRY(s3_error_from(err, "permissions"));
    struct user_record *record = mem_new(struct user_record);
    *record = (struct user_record){
        .head = {.bytes = sizeof *record + permissions_bytes(permissions),
                 .depends_on_clock = permissions_depend_on_clock(permissions)},
        .permissions = permissions,
    };
    *out_record = record;
    return S3_OK;
}

static struct permissions *permissions_in(void *record)
{
    return ((struct user_record *)record)->permissions;
}

enum s3_error permissions_find(struct io *io, struct context *context, const char *user,
                               uint64_t user_id, struct permissions **out_permissions)
{
    static const struct access_record_kind USER = {{.release = release_user}, load_user};
    struct slice text = slice_of(user, strlen(user));
    uint8_t bytes[sizeof(uint64_t) + sizeof context->user];
    /* An external identity has several valid ids at once. Any other user has one, so the record of
     * a new user replaces that of a removed user of the same name. */
    store_u64(bytes, is_external_user_name(text) ? user_id : 0);
    memcpy(bytes + sizeof(uint64_t), text.data, text.bytes);
    struct slice name = slice_of(bytes, sizeof(uint64_t) + text.bytes);
    void *record = NULL;
    TRY(access_cache_find(io, context, &USER, name, &record));
    /* The record can be older than the credentials, if another host replaced the user. */
    if (permissions_user_id(permissions_in(record)) != user_id)
        TRY(access_cache_reload(io, context, &USER, name, &record));
    if (permissions_user_id(permissions_in(record)) != user_id)
        return S3_FAIL(S3_ACCESS_DENIED, "credentials of a removed user of the same name");
    *out_permissions = permissions_ref(permissions_in(record));
    return S3_OK;
}

/* --- accounts; the name is the number, followed by the account's name --- */

enum err record_policy_compile(struct cache *policies, const json_t *document,
                               struct s3_policy **out_policy)
{
    AUTO_STRING text = json_dumps(document, JSON_COMPACT);
    AUTO_STRING marked = mem_format("{" S3_POLICY_IAM_MARK "%s", text != NULL ? text + 1 : "");
    return access_cache_policy(policies, slice_of_text(marked), slice_of(NULL, 0), out_policy) ==
                   S3_OK
               ? OK
               : FAIL(ERR_CORRUPT, "cannot parse an inline policy or a ceiling");
}

static void release_account(void *argument)
{
    struct account_record *record = argument;
    s3_policy_unref(record->ceiling);
    json_decref(record->settings);
    mem_free(record);
}

static enum s3_error load_account(struct io *io, struct context *context, struct slice name,
                                  uint64_t horizon, void **out_record)
{
    struct account_id account;
    struct access_view view = access_view_since(io, context, horizon);
    json_auto_t *settings = NULL;
    uint8_t bits = 0;
    copy_word(account.number, sizeof account.number, slice_first(name, strlen(S3_ACCOUNT_ID)));
    copy_word(account.name, sizeof account.name, slice_skip(name, strlen(S3_ACCOUNT_ID)));
    do {
        json_decref(TAKE(settings));
        enum err err = access_view_account(&view, &account, &settings);
        TRY(s3_error_from(err == ERR_NOT_FOUND ? OK : err, "account"));
        bits |= account_public_access(view.is_unknown ? NULL : settings);
    } while (access_view_advance(&view));
    const json_t *document = json_object_get(settings, "ceiling");
    struct s3_policy *ceiling = NULL;
    if (document != NULL)
        TRY(s3_error_from(record_policy_compile(view.policies, document, &ceiling), "account"));
    struct account_record *record = mem_new(struct account_record);
    record->ceiling = ceiling;
    record->head.bytes = sizeof *record + json_footprint(settings);
    record->settings = TAKE(settings);
    record->public_access = bits;
    *out_record = record;
    return S3_OK;
}

enum s3_error account_record_find(struct io *io, struct context *context,
                                  const struct account_id *account,
                                  const struct account_record **out_record)
{
    static const struct access_record_kind ACCOUNT = {{.release = release_account}, load_account};
    char name[sizeof *account];
    const char *end = stpcpy(stpcpy(name, account->number), account->name);
    void *record = NULL;
    TRY(access_cache_find(io, context, &ACCOUNT, slice_of(name, (size_t)(end - name)), &record));
    *out_record = record;
    return S3_OK;
}
