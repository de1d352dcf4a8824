/* See vault.h. */
#include "vault.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "gateway/fetch.h"
#include "kms/key_file.h"
#include "runtime/sync.h"
#include "secret_load.h"
#include "vault_logins.h"

#include <inttypes.h>
#include <jansson.h>
#include <openssl/crypto.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    RESPONSE_BYTES_MAX = 64 << 10,
    PROBE_MS_MIN = 500,
    LOGIN_INTERVAL_S = 2,
    /* Each login creates a token, so a role that lacks a permission must not log in often. */
    LOGIN_AFTER_DENIAL_S = 60,
    LOGIN_WHILE_LOCKED_S = 10,
    WRONG_SECRET_PAUSE_S_MIN = VAULT_FAILURE_MEMORY_S,
    WRONG_SECRET_PAUSE_S_MAX = 8 * WRONG_SECRET_PAUSE_S_MIN,
    EXPIRY_WARNING_S = 7 * 24 * 3600,
    EXPIRY_TOLERANCE_MS = 1000 * (FETCH_SECONDS_MAX + 1),
};

/* The last login, if Vault refused it. Its secret ID is not sent again before `until_ns` (I148). */
struct refused_login {
    struct hash128 secret;
    uint64_t until_ns;
    uint64_t wrong_pause_s; /* doubles each time that this secret ID is found wrong */
    char cause[VAULT_CAUSE_BYTES];
};

struct vault {
    const struct vault_config *config;
    struct lane *lane;
    struct meta_client *meta;
    char *root;   /* "https://HOST/v1/" */
    char *prefix; /* the root and the namespace, which Vault accepts as part of the path */
    char *transit;
    char *login_token; /* from AppRole, or NULL */
    uint64_t login_count;
    uint64_t login_ns;        /* of the last successful login */
    uint64_t denied_until_ns; /* a new token was denied too, so another would not help */
    struct fiber_mutex logging_in;
    char *secret_id; /* as last read from its file, or NULL */
    struct refused_login refused;
    uint64_t final_token; /* hash of the accessor of a token that has reached its maximum TTL */
    uint64_t expiry_ms;   /* see vault_token_expiry_ms */
};

/* Without leading and trailing slashes; `fallback` if `text` is NULL. */
static struct slice strip_slashes(const char *text, const char *fallback)
{
    struct slice path = slice_of_text(text != NULL ? text : fallback);
    while (path.bytes > 0 && path.data[0] == '/')
        path = slice_skip(path, 1);
    while (path.bytes > 0 && path.data[path.bytes - 1] == '/')
        path.bytes--;
    return path;
}

struct vault *vault_new(const struct vault_config *config, struct lane *lane,
                        struct meta_client *meta)
{
    struct vault *vault = mem_new(struct vault);
    struct slice namespace = strip_slashes(config->namespace, "");
    vault->config = config;
    vault->lane = lane;
    vault->meta = meta;
    vault->root = mem_format("%.*s/v1/", SLICE_PRINT(strip_slashes(config->address, "")));
    vault->prefix =
        mem_format("%s%.*s%s", vault->root, SLICE_PRINT(namespace), namespace.bytes > 0 ? "/" : "");
    vault->transit = slice_to_text(strip_slashes(config->mount, "transit"));
    fiber_mutex_init(&vault->logging_in);
    return vault;
}

void vault_free(struct vault *vault)
{
    if (vault == NULL)
        return;
    mem_free(vault->root);
    mem_free(vault->prefix);
    mem_free(vault->transit);
    secret_free(vault->login_token);
    secret_free(vault->secret_id);
    mem_free(vault);
}

/* --- requests --- */

struct call {
    const char *url;
    json_t *request; /* NULL: a GET */
    bool is_lookup;  /* any valid token may make it */
    json_t *response;
    unsigned status;
    char *cause;
};

/* Jansson frees without erasing. */
static void erase_string(const json_t *value)
{
    if (json_is_string(value))
        OPENSSL_cleanse((void *)(uintptr_t)json_string_value(value), json_string_length(value));
}

static json_t *data_field(const struct call *call, const char *name)
{
    return json_object_get(json_object_get(call->response, "data"), name);
}

static void call_deinit(struct call *call)
{
    erase_string(json_object_get(call->request, "plaintext"));
    erase_string(json_object_get(call->request, "secret_id"));
    erase_string(data_field(call, "plaintext"));
    json_decref(call->request);
    json_decref(call->response);
}

__attribute__((format(printf, 3, 4))) static enum err fail(char *cause, enum err err,
                                                           const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, VAULT_CAUSE_BYTES, format, arguments);
    va_end(arguments);
    /* Vault's messages span several lines. */
    size_t kept = 0;
    for (const char *c = cause; *c != '\0'; c++) {
        if (*c > ' ' && *c <= '~')
            cause[kept++] = *c;
        else if (kept > 0 && cause[kept - 1] != ' ')
            cause[kept++] = ' ';
    }
    cause[kept > 0 && cause[kept - 1] == ' ' ? kept - 1 : kept] = '\0';
    return FAIL(err, "Vault request failed cause=\"%s\"", cause);
}

static enum err check_status(const struct call *call)
{
    if (call->status == 200 && json_is_object(call->response))
        return OK;
    const char *text =
        json_string_value(json_array_get(json_object_get(call->response, "errors"), 0));
    bool is_refusal = text != NULL && call->status >= 400 && call->status <= 405;
    return fail(call->cause, is_refusal ? ERR_MISMATCH : ERR_CLOSED,
                "Vault responded with status %u: %s", call->status,
                text != NULL ? text : "unexpected response");
}

static enum err send_request(struct io *io, struct vault *vault, const char *token,
                             struct call *call)
{
    AUTO_VALUE(fetch_response) response = {.body.max = RESPONSE_BYTES_MAX};
    char *authorization =
        token != NULL ? mem_format("Bearer %.*s", SLICE_PRINT(slice_trim(slice_of_text(token))))
                      : NULL;
    size_t body_bytes = call->request != NULL ? json_dumpb(call->request, NULL, 0, 0) : 0;
    char *body = mem_alloc(body_bytes + 1);
    if (call->request != NULL)
        (void)json_dumpb(call->request, body, body_bytes, 0); /* measured above */
    struct fetch_request request = {.url = call->url,
                                    .ca_path = vault->config->ca,
                                    .json = slice_of(body, body_bytes),
                                    .authorization = authorization,
                                    .trusts_redirects = true};
    enum err err = fetch(io, vault->lane, &request, &response);
    secret_free(authorization);
    secret_free(body);
    json_decref(TAKE(call->response));
    call->status = response.status;
    if (err != OK)
        return fail(call->cause, ERR_CLOSED, "Vault is unreachable: %s", response.cause);
    if (response.body.bytes > 0) {
        call->response = json_loadb((const char *)response.body.data, response.body.bytes, 0, NULL);
        OPENSSL_cleanse(response.body.data, response.body.bytes);
    }
    return check_status(call);
}

/* --- authentication --- */

/* NULL if the role needs none. If its file has become unreadable, the last one stays. */
static const char *current_secret_id(struct io *io, struct vault *vault)
{
    const char *path = vault->config->secret_id_path;
    const char *cause = NULL;
    char *secret = NULL;
    if (path != NULL && secret_load(io, vault->lane, path, &secret, &cause) == OK) {
        secret_free(vault->secret_id);
        vault->secret_id = secret;
    }
    return vault->secret_id != NULL ? vault->secret_id : vault->config->secret_id;
}

/* Vault responds with 403 while the role is locked, and does not count those attempts. */
static void note_refused_login(struct io *io, struct refused_login *refused,
                               const struct call *call)
{
    uint64_t pause_s = LOGIN_WHILE_LOCKED_S;
    const char *remedy = "the role may be locked, or the AppRole mount path wrong";
    if (call->status != 403) {
        pause_s =
            refused->wrong_pause_s == 0 ? WRONG_SECRET_PAUSE_S_MIN : 2 * refused->wrong_pause_s;
        pause_s = pause_s < WRONG_SECRET_PAUSE_S_MAX ? pause_s : WRONG_SECRET_PAUSE_S_MAX;
        refused->wrong_pause_s = pause_s;
        remedy =
            "to avoid a lockout, logins pause until the secret ID changes or the host restarts";
    }
    refused->until_ns = io_now_ns(io) + pause_s * IO_NS_PER_S;
    (void)snprintf(refused->cause, sizeof refused->cause,
                   "the login failed: %.100s; %s (next attempt in %" PRIu64 " s)", call->cause,
                   remedy, pause_s);
}

/* A secret ID that is refused for the address of this host may be right on others. */
static enum vault_outcome outcome_of(enum err err, const struct call *call)
{
    if (err == OK)
        return VAULT_ACCEPTED;
    bool is_wrong =
        err == ERR_MISMATCH && call->status != 403 && strstr(call->cause, "CIDR") == NULL;
    return is_wrong ? VAULT_WRONG : VAULT_UNCOUNTED;
}

static enum err send_login(struct io *io, struct vault *vault, char *cause)
{
    const struct vault_config *config = vault->config;
    struct refused_login *refused = &vault->refused;
    const char *secret_id = current_secret_id(io, vault);
    struct hash128 secret = hash128_of(slice_of_text(secret_id));
    if (memcmp(&secret, &refused->secret, sizeof secret) != 0)
        *refused = (struct refused_login){.secret = secret};
    if (io_now_ns(io) < refused->until_ns)
        return fail(cause, ERR_MISMATCH, "%s", refused->cause);
    AUTO_STRING url = mem_format("%sauth/%.*s/login", vault->prefix,
                                 SLICE_PRINT(strip_slashes(config->approle_mount, "approle")));
    AUTO_VALUE(call)
    call = {.url = url,
            .request = json_pack("{s:s, s:s*}", "role_id", config->role_id, "secret_id", secret_id),
            .cause = cause};
    if (call.request == NULL)
        return fail(cause, ERR_MISMATCH, "the AppRole credentials are not UTF-8 text");
    struct vault_attempt attempt;
    if (!vault_login_begin(io, vault->meta, config->role_id, secret_id, &attempt))
        return fail(cause, ERR_MISMATCH,
                    "recent logins with this role failed; to avoid a lockout, this host waits "
                    "until another one logs in or 16 minutes have passed; check the secret IDs");
    enum err err = send_request(io, vault, NULL, &call);
    vault_login_end(io, vault->meta, &attempt, outcome_of(err, &call));
    if (err == ERR_MISMATCH) {
        note_refused_login(io, refused, &call);
        return fail(cause, err, "%s", refused->cause);
    }
    TRY(err);
    json_t *token = json_object_get(json_object_get(call.response, "auth"), "client_token");
    if (!json_is_string(token))
        return fail(cause, ERR_CLOSED, "Vault's response to the login has no token");
    secret_free(vault->login_token);
    vault->login_token = mem_format("%s", json_string_value(token));
    vault->login_count++;
    vault->login_ns = io_now_ns(io);
    refused->wrong_pause_s = 0;
    erase_string(token);
    return OK;
}

/* Replace the token of login number `former`. One at a time, so that concurrent requests neither
 * multiply a failure nor create a token each. */
static enum err log_in(struct io *io, struct vault *vault, uint64_t former, char *cause)
{
    if (fiber_mutex_lock(io, &vault->logging_in) != OK)
        return fail(cause, ERR_CLOSED, "the login has not finished");
    enum err err = vault->login_count == former ? send_login(io, vault, cause) : OK;
    fiber_mutex_unlock(io, &vault->logging_in);
    return err;
}

/* Vault responds with 403 both to a token that has ended and to one that lacks a permission. */
static enum err send_with_approle(struct io *io, struct vault *vault, struct call *call)
{
    uint64_t login = vault->login_count;
    if (vault->login_token != NULL) {
        enum err err = send_request(io, vault, vault->login_token, call);
        bool is_early = io_now_ns(io) < vault->login_ns + LOGIN_INTERVAL_S * IO_NS_PER_S ||
                        (!call->is_lookup && io_now_ns(io) < vault->denied_until_ns);
        if (call->status != 403 || (is_early && login == vault->login_count))
            return err;
    }
    TRY(log_in(io, vault, login, call->cause));
    enum err err = send_request(io, vault, vault->login_token, call);
    if (call->status == 403)
        vault->denied_until_ns = io_now_ns(io) + LOGIN_AFTER_DENIAL_S * IO_NS_PER_S;
    return err;
}

static enum err send_authenticated(struct io *io, struct vault *vault, struct call *call)
{
    const struct vault_config *config = vault->config;
    if (config->role_id != NULL)
        return send_with_approle(io, vault, call);
    if (config->token_path == NULL)
        return send_request(io, vault, config->token, call);
    char *token = NULL;
    const char *cause = NULL;
    if (secret_load(io, vault->lane, config->token_path, &token, &cause) != OK)
        return fail(call->cause, ERR_CLOSED, "the token file %s is unreadable: %s",
                    config->token_path, cause);
    enum err err = send_request(io, vault, token, call);
    secret_free(token);
    return err;
}

/* --- the probe --- */

/* The cluster id tells two Vaults apart, whichever of their addresses a host uses. */
static enum err identify(struct io *io, struct vault *vault, struct kms_master *identity,
                         char *cause)
{
    AUTO_STRING url = mem_format("%ssys/seal-status", vault->root);
    AUTO_VALUE(call) call = {.url = url, .cause = cause};
    TRY(send_request(io, vault, NULL, &call));
    const char *cluster_id = json_string_value(json_object_get(call.response, "cluster_id"));
    if (json_is_true(json_object_get(call.response, "sealed")))
        return fail(cause, ERR_CLOSED, "Vault is sealed");
    if (cluster_id == NULL)
        return fail(cause, ERR_CLOSED, "Vault's status has no cluster id");
    AUTO_STRING engine = mem_format("%s%s", vault->prefix + strlen(vault->root), vault->transit);
    AUTO_STRING name = mem_format("%s %s", cluster_id, engine);
    struct hash128 hash = hash128_of(slice_of_text(name));
    *identity = (struct kms_master){.provider = KMS_PROVIDER_VAULT};
    memcpy(identity->fingerprint, hash.bytes, sizeof identity->fingerprint);
    (void)snprintf(identity->label, sizeof identity->label, "%s", engine);
    return OK;
}

/* 0 if the field is absent or implausible. */
static uint64_t seconds_of(const json_t *value)
{
    json_int_t seconds = json_integer_value(value);
    return seconds > 0 && seconds < INT64_C(1) << 40 ? (uint64_t)seconds : 0;
}

/* Renew the token if that is due. *out_end_s: the seconds until it ends for good, or 0 if that is
 * not known. Vault reveals the maximum TTL of a mount only by granting less than before. */
static enum err renew(struct io *io, struct vault *vault, const struct call *lookup,
                      uint64_t *out_end_s)
{
    uint64_t left_s = seconds_of(data_field(lookup, "ttl"));
    uint64_t lifetime_s = seconds_of(data_field(lookup, "creation_ttl"));
    uint64_t token = hash64_of(slice_of_text(json_string_value(data_field(lookup, "accessor"))));
    bool is_renewable = json_is_true(data_field(lookup, "renewable")) && lifetime_s > 0;
    if (is_renewable && left_s <= lifetime_s - lifetime_s / 2) {
        AUTO_STRING url = mem_format("%sauth/token/renew-self", vault->prefix);
        AUTO_VALUE(call) renewal = {.url = url, .request = json_object(), .cause = lookup->cause};
        TRY(send_authenticated(io, vault, &renewal));
        left_s = seconds_of(
            json_object_get(json_object_get(renewal.response, "auth"), "lease_duration"));
        bool is_capped = left_s < lifetime_s && seconds_of(data_field(lookup, "period")) == 0;
        vault->final_token = is_capped ? token : 0;
    }
    uint64_t max_s = seconds_of(data_field(lookup, "explicit_max_ttl"));
    uint64_t last_s = seconds_of(data_field(lookup, "creation_time")) + max_s;
    uint64_t now_s = io_wall_ms(io) / 1000;
    if (!is_renewable || vault->final_token == token)
        *out_end_s = left_s;
    else
        *out_end_s = max_s == 0 ? 0 : last_s > now_s + left_s ? last_s - now_s : left_s;
    return OK;
}

/* Whether a token that ends in `end_s` needs an operator. Replaces an AppRole's token instead if it
 * can, early enough to leave time for a secret ID that no longer works. */
static bool needs_operator(struct io *io, struct vault *vault, const struct call *lookup,
                           uint64_t end_s)
{
    uint64_t lifetime_s = seconds_of(data_field(lookup, "creation_ttl"));
    if (vault->config->role_id != NULL)
        return end_s <= lifetime_s / 2 &&
               log_in(io, vault, vault->login_count, lookup->cause) != OK;
    /* A file with the token of a login is taken to be Vault Agent's, which replaces it in time. */
    const char *path = json_string_value(data_field(lookup, "path"));
    bool has_agent =
        vault->config->token_path != NULL && path != NULL && strstr(path, "/login") != NULL;
    return end_s <= EXPIRY_WARNING_S && (!has_agent || end_s <= lifetime_s / 20);
}

enum err vault_probe(struct io *io, struct vault *vault, struct kms_master *identity,
                     uint64_t *interval_ms, char cause[VAULT_CAUSE_BYTES])
{
    TRY(identify(io, vault, identity, cause));
    AUTO_STRING url = mem_format("%sauth/token/lookup-self", vault->prefix);
    AUTO_VALUE(call) lookup = {.url = url, .is_lookup = true, .cause = cause};
    TRY(send_authenticated(io, vault, &lookup));
    uint64_t lifetime_s = seconds_of(data_field(&lookup, "creation_ttl"));
    if (lifetime_s > 0 && lifetime_s < *interval_ms * 6 / 1000)
        *interval_ms = PROBE_MS_MIN + lifetime_s * 1000 / 6;
    uint64_t end_s = 0;
    TRY(renew(io, vault, &lookup, &end_s));
    uint64_t expiry_ms = io_wall_ms(io) + 1000 * end_s;
    if (end_s == 0 || !needs_operator(io, vault, &lookup, end_s))
        expiry_ms = 0;
    /* Each probe computes a slightly different time, and each change is written to the metadata. */
    if (expiry_ms > vault->expiry_ms + EXPIRY_TOLERANCE_MS ||
        expiry_ms + EXPIRY_TOLERANCE_MS < vault->expiry_ms)
        vault->expiry_ms = expiry_ms;
    return OK;
}

uint64_t vault_token_expiry_ms(const struct vault *vault)
{
    return vault->expiry_ms;
}

/* --- the transit engine --- */

enum err vault_encrypt(struct io *io, struct vault *vault, struct slice name,
                       const struct kms_secret *secret, struct kms_key_version *version,
                       char cause[VAULT_CAUSE_BYTES])
{
    AUTO_STRING url =
        mem_format("%s%s/encrypt/%.*s", vault->prefix, vault->transit, SLICE_PRINT(name));
    AUTO_VALUE(bytes) text = {.max = (size_t)2 * KMS_KEY_BYTES};
    text_base64(&text, slice_of(secret->bytes, sizeof secret->bytes));
    AUTO_VALUE(call)
    call = {.url = url,
            .request = json_pack("{s:s%}", "plaintext", text.data, text.bytes),
            .cause = cause};
    OPENSSL_cleanse(text.data, text.bytes);
    TRY(send_authenticated(io, vault, &call));
    const json_t *ciphertext = data_field(&call, "ciphertext");
    size_t bytes = json_string_length(ciphertext);
    if (bytes == 0 || bytes > sizeof version->ciphertext)
        return fail(cause, ERR_MISMATCH,
                    "Vault returned no ciphertext, or one that is too long; use a transit key of "
                    "type aes256-gcm96");
    memcpy(version->ciphertext, json_string_value(ciphertext), bytes);
    version->ciphertext_bytes = (uint32_t)bytes;
    return OK;
}

enum err vault_decrypt(struct io *io, struct vault *vault, struct slice name,
                       const struct kms_key_version *version, struct kms_secret *out_secret,
                       char cause[VAULT_CAUSE_BYTES])
{
    AUTO_STRING url =
        mem_format("%s%s/decrypt/%.*s", vault->prefix, vault->transit, SLICE_PRINT(name));
    AUTO_VALUE(call)
    call = {.url = url,
            .request = json_pack("{s:s%}", "ciphertext", version->ciphertext,
                                 (size_t)version->ciphertext_bytes),
            .cause = cause};
    if (call.request == NULL)
        return fail(cause, ERR_MISMATCH, "the stored ciphertext is damaged");
    TRY(send_authenticated(io, vault, &call));
    struct slice text = slice_of_text(json_string_value(data_field(&call, "plaintext")));
    if (key_file_parse_secret(text, out_secret) != OK)
        return fail(cause, ERR_CLOSED, "Vault's response contains no key");
    return OK;
}
