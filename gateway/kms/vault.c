/* See vault.h. */
#include "vault.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "gateway/fetch.h"
#include "kms/key_file.h"
#include "secret_load.h"

#include <jansson.h>
#include <openssl/crypto.h>
#include <stdarg.h>
#include <stdio.h>

enum { RESPONSE_BYTES_MAX = 64 << 10, LOGIN_INTERVAL_MS = 2000, PROBE_MS_MIN = 500 };

struct vault {
    const struct vault_config *config;
    struct lane *lane;
    char *root;   /* "https://HOST/v1/" */
    char *prefix; /* the root and the namespace, which Vault accepts as part of the path */
    char *transit;
    char *login_token; /* from AppRole, or NULL */
    uint64_t next_login_ns;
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

struct vault *vault_new(const struct vault_config *config, struct lane *lane)
{
    struct vault *vault = mem_new(struct vault);
    struct slice namespace = strip_slashes(config->namespace, "");
    vault->config = config;
    vault->lane = lane;
    vault->root = mem_format("%.*s/v1/", SLICE_PRINT(strip_slashes(config->address, "")));
    vault->prefix =
        mem_format("%s%.*s%s", vault->root, SLICE_PRINT(namespace), namespace.bytes > 0 ? "/" : "");
    vault->transit = slice_to_text(strip_slashes(config->mount, "transit"));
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
    mem_free(vault);
}

/* --- requests --- */

struct call {
    const char *url;
    json_t *request; /* NULL: a GET */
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
                                    .authorization = authorization};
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

static enum err log_in(struct io *io, struct vault *vault, char *cause)
{
    const struct vault_config *config = vault->config;
    AUTO_STRING url = mem_format("%sauth/%.*s/login", vault->prefix,
                                 SLICE_PRINT(strip_slashes(config->approle_mount, "approle")));
    AUTO_VALUE(call)
    call = {.url = url,
            .request = json_pack("{s:s, s:s*}", "role_id", config->role_id, "secret_id",
                                 config->secret_id),
            .cause = cause};
    if (call.request == NULL)
        return fail(cause, ERR_MISMATCH, "the AppRole credentials are not UTF-8 text");
    TRY(send_request(io, vault, NULL, &call));
    json_t *token = json_object_get(json_object_get(call.response, "auth"), "client_token");
    if (!json_is_string(token))
        return fail(cause, ERR_CLOSED, "Vault's response to the login has no token");
    secret_free(vault->login_token);
    vault->login_token = mem_format("%s", json_string_value(token));
    vault->next_login_ns = io_now_ns(io) + LOGIN_INTERVAL_MS * IO_NS_PER_MS;
    erase_string(token);
    return OK;
}

/* A token that has reached its maximum lifetime is refused, and then replaced. */
static enum err send_with_approle(struct io *io, struct vault *vault, struct call *call)
{
    if (vault->login_token != NULL) {
        enum err err = send_request(io, vault, vault->login_token, call);
        if (call->status != 403 || io_now_ns(io) < vault->next_login_ns)
            return err;
    }
    TRY(log_in(io, vault, call->cause));
    return send_request(io, vault, vault->login_token, call);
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

enum err vault_probe(struct io *io, struct vault *vault, struct kms_master *identity,
                     uint64_t *interval_ms, char cause[VAULT_CAUSE_BYTES])
{
    TRY(identify(io, vault, identity, cause));
    AUTO_STRING lookup_url = mem_format("%sauth/token/lookup-self", vault->prefix);
    AUTO_VALUE(call) lookup = {.url = lookup_url, .cause = cause};
    TRY(send_authenticated(io, vault, &lookup));
    json_int_t left_s = json_integer_value(data_field(&lookup, "ttl"));
    json_int_t lifetime_s = json_integer_value(data_field(&lookup, "creation_ttl"));
    if (!json_is_true(data_field(&lookup, "renewable")) || lifetime_s <= 0)
        return OK;
    if ((uint64_t)lifetime_s < *interval_ms * 6 / 1000)
        *interval_ms = PROBE_MS_MIN + (uint64_t)lifetime_s * 1000 / 6;
    if (left_s > lifetime_s - lifetime_s / 2)
        return OK;
    AUTO_STRING renew_url = mem_format("%sauth/token/renew-self", vault->prefix);
    AUTO_VALUE(call) renewal = {.url = renew_url, .request = json_object(), .cause = cause};
    return send_authenticated(io, vault, &renewal);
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
