/* See s3/web_token.h. cjose builds the keys and verifies signatures, except for EdDSA,
 * which it lacks. This file decides which keys, algorithms and encodings reach it, because cjose
 * accepts more than Shale does. */
#include "s3/web_token.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/utf16.h"
#include "s3/json_text.h"

#include <cjose/cjose.h>
#include <jansson.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

enum {
    KEY_ID_BYTES_MAX = 255,
    NUMBER_CHARS_MAX = 2048,
    RSA_BITS_MIN = 2048,
    SKEW_MS_MAX = 60 * 1000
};

#define REFUSE(failure, ...) S3_FAIL_SAY(failure, S3_INVALID_IDENTITY_TOKEN, __VA_ARGS__)

enum key_kind { KEY_RSA, KEY_P256, KEY_P384, KEY_P521, KEY_ED25519 };

static const struct curve {
    const char *name;
    cjose_jwk_ec_curve id;
    uint32_t point_bytes; /* the size of each coordinate */
} curves[] = {
    [KEY_P256] = {"P-256", CJOSE_JWK_EC_P_256, 32},
    [KEY_P384] = {"P-384", CJOSE_JWK_EC_P_384, 48},
    [KEY_P521] = {"P-521", CJOSE_JWK_EC_P_521, 66},
};

/* The only algorithms accepted: neither "none" nor any with a shared secret (RFC 8725 §3.1). */
static const struct algorithm {
    const char *name;
    enum key_kind kind;
} algorithms[] = {
    {"RS256", KEY_RSA},  {"RS384", KEY_RSA},     {"RS512", KEY_RSA},  {"PS256", KEY_RSA},
    {"PS384", KEY_RSA},  {"PS512", KEY_RSA},     {"ES256", KEY_P256}, {"ES384", KEY_P384},
    {"ES512", KEY_P521}, {"EdDSA", KEY_ED25519},
};

struct web_key {
    char id[KEY_ID_BYTES_MAX + 1]; /* may be empty */
    enum key_kind kind;
    cjose_jwk_t *key;
    EVP_PKEY *edwards; /* in place of `key` */
};
struct web_keys {
    uint32_t count;
    struct web_key keys[WEB_KEYS_MAX];
};

void web_keys_free(struct web_keys *keys)
{
    if (keys == NULL)
        return;
    for (uint32_t i = 0; i < keys->count; i++) {
        if (keys->keys[i].key != NULL)
            (void)cjose_jwk_release(keys->keys[i].key); /* the only reference */
        EVP_PKEY_free(keys->keys[i].edwards);
    }
    mem_free(keys);
}

/* Tokens and key sets come from files, to which editors and shells add a byte order mark and line
 * ends. SDKs send the file as it is. */
static struct slice strip_file(struct slice text)
{
    static const char spaces[] = {' ', '\t', '\r', '\n'};
    if (slice_starts_with(text, SLICE_LITERAL("\xef\xbb\xbf")))
        text = slice_skip(text, 3);
    while (text.bytes > 0 && memchr(spaces, text.data[text.bytes - 1], sizeof spaces) != NULL)
        text.bytes--;
    return text;
}

/* base64url (RFC 7515 §2), with optional padding. cjose's decoder would ignore spare bits and
 * whatever follows a '='. */
static bool decode_url(struct slice text, struct bytes *out)
{
    AUTO_VALUE(bytes) standard = {.max = text.bytes + 4};
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        if (c == '+' || c == '/')
            return false;
        bytes_append_byte(&standard, c == '-' ? '+' : c == '_' ? '/' : c);
    }
    while (standard.bytes % 4 != 0)
        bytes_append_byte(&standard, '=');
    size_t bytes = 0;
    out->max = text.bytes + 1;
    uint8_t *decoded = bytes_extend(out, text.bytes + 1);
    if (text_parse_base64(bytes_slice(&standard), decoded, text.bytes + 1, &bytes) != OK)
        return false;
    out->bytes = bytes;
    return true;
}

/* --- keys --- */

static struct slice member(const json_t *object, const char *name)
{
    const json_t *text = json_object_get(object, name);
    return json_is_string(text) ? slice_of(json_string_value(text), json_string_length(text))
                                : slice_of(NULL, 0);
}

/* A positive big-endian integer, without its leading zeros. Providers both add and omit those,
 * against RFC 7518 §6, and cjose_jwk_import refuses such coordinates. */
static bool number(const json_t *key, const char *name, struct bytes *out)
{
    struct slice text = member(key, name);
    size_t zeros = 0;
    if (text.bytes == 0 || text.bytes > NUMBER_CHARS_MAX || !decode_url(text, out))
        return false;
    while (zeros < out->bytes && out->data[zeros] == 0)
        zeros++;
    bytes_consume(out, zeros);
    return out->bytes > 0;
}

static cjose_jwk_t *rsa_key(const json_t *text)
{
    AUTO_VALUE(bytes) n = {0};
    AUTO_VALUE(bytes) e = {0};
    if (!number(text, "n", &n) || !number(text, "e", &e))
        return NULL;
    size_t bits = 8 * n.bytes;
    for (unsigned mask = 0x80; (n.data[0] & mask) == 0; mask >>= 1)
        bits--;
    cjose_jwk_rsa_keyspec spec = {.n = n.data, .nlen = n.bytes, .e = e.data, .elen = e.bytes};
    return bits >= RSA_BITS_MIN ? cjose_jwk_create_RSA_spec(&spec, NULL) : NULL;
}

/* cjose checks that the point is on the curve. */
static cjose_jwk_t *curve_key(const json_t *text, enum key_kind *out_kind)
{
    AUTO_VALUE(bytes) x = {0};
    AUTO_VALUE(bytes) y = {0};
    enum key_kind kind = KEY_P256;
    while (kind <= KEY_P521 && !slice_equal_text(member(text, "crv"), curves[kind].name))
        kind++;
    if (kind > KEY_P521 || !number(text, "x", &x) || !number(text, "y", &y) ||
        x.bytes > curves[kind].point_bytes || y.bytes > curves[kind].point_bytes)
        return NULL;
    cjose_jwk_ec_keyspec spec = {
        .crv = curves[kind].id, .x = x.data, .xlen = x.bytes, .y = y.data, .ylen = y.bytes};
    *out_kind = kind;
    return cjose_jwk_create_EC_spec(&spec, NULL);
}

/* RFC 8037 §2. OpenSSL checks the length. */
static EVP_PKEY *edwards_key(const json_t *text, enum key_kind *out_kind)
{
    AUTO_VALUE(bytes) x = {0};
    if (!slice_equal_text(member(text, "crv"), "Ed25519") || member(text, "x").bytes == 0 ||
        !decode_url(member(text, "x"), &x))
        return NULL;
    *out_kind = KEY_ED25519;
    return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x.data, x.bytes);
}

static bool is_for_encryption(const json_t *text)
{
    struct slice use = member(text, "use");
    struct slice algorithm = member(text, "alg"); /* RFC 7518 §4.1 */
    return use.bytes > 0 ? !slice_equal_text(use, "sig")
                         : slice_starts_with(algorithm, SLICE_LITERAL("RSA")) ||
                               slice_starts_with(algorithm, SLICE_LITERAL("ECDH"));
}

static void add_key(struct web_keys *keys, const json_t *text)
{
    struct web_key *key = &keys->keys[keys->count];
    struct slice id = member(text, "kid");
    assert(keys->count < WEB_KEYS_MAX);
    if (id.bytes > KEY_ID_BYTES_MAX || is_for_encryption(text))
        return;
    *key = (struct web_key){.kind = KEY_RSA};
    if (id.bytes > 0)
        memcpy(key->id, id.data, id.bytes);
    if (slice_equal_text(member(text, "kty"), "RSA"))
        key->key = rsa_key(text);
    else if (slice_equal_text(member(text, "kty"), "EC"))
        key->key = curve_key(text, &key->kind);
    else if (slice_equal_text(member(text, "kty"), "OKP"))
        key->edwards = edwards_key(text, &key->kind);
    ERR_clear_error(); /* cjose leaves its errors in the queue of the thread */
    keys->count += key->key != NULL || key->edwards != NULL;
}

static void explain_no_keys(struct slice document, const json_t *root,
                            const struct json_problem *problem, char reason[WEB_KEYS_REASON_BYTES])
{
    const char *why =
        "it has no RSA key of at least 2048 bits and no P-256, P-384, P-521 or Ed25519 key for "
        "signatures";
    if (document.bytes == 0)
        why = "it is empty";
    else if (text_is_utf16(document))
        why = "it " UTF16_CAUSE;
    else if (slice_find(document, 0) < document.bytes)
        why = "it is not UTF-8 text";
    else if (slice_starts_with(document, SLICE_LITERAL("-----BEGIN")))
        why = "it is in PEM format, not a JWKS";
    else if (root == NULL)
        why = problem->text;
    else if (json_object_get(root, "jwks_uri") != NULL)
        why = "it is an OpenID discovery document; the JWKS is at its jwks_uri";
    else if (!json_is_array(json_object_get(root, "keys")))
        why = "it has no array \"keys\"";
    (void)snprintf(reason, WEB_KEYS_REASON_BYTES, "%.*s", WEB_KEYS_REASON_BYTES - 1, why);
}

enum err web_keys_new(struct slice document, struct web_keys **out_keys,
                      char reason[WEB_KEYS_REASON_BYTES])
{
    struct json_problem problem;
    if (document.bytes > WEB_KEYS_BYTES_MAX) {
        (void)snprintf(reason, WEB_KEYS_REASON_BYTES, "it is too long");
        return FAIL(ERR_INVALID, "JWKS is too long bytes=%zu", document.bytes);
    }
    document = strip_file(document);
    json_t *root = json_text_parse_object(document, &problem);
    const json_t *list = json_object_get(root, "keys");
    AUTO(web_keys) keys = mem_new(struct web_keys);
    bool has_too_many = json_array_size(list) > WEB_KEYS_MAX;
    for (size_t i = 0; !has_too_many && i < json_array_size(list); i++)
        add_key(keys, json_array_get(list, i));
    if (has_too_many)
        (void)snprintf(reason, WEB_KEYS_REASON_BYTES, "it has more than %d keys", WEB_KEYS_MAX);
    else if (keys->count == 0)
        explain_no_keys(document, root, &problem, reason);
    json_decref(root);
    if (keys->count == 0)
        return FAIL(ERR_INVALID, "JWKS has no usable key");
    *out_keys = TAKE(keys);
    return OK;
}

/* --- signatures --- */

struct parts {
    struct slice token, head, claims, signature; /* still encoded */
};

static bool split(struct slice token, struct parts *out)
{
    size_t first = slice_find(token, '.');
    struct slice rest = slice_skip(token, first < token.bytes ? first + 1 : first);
    size_t second = slice_find(rest, '.');
    if (first == token.bytes || second == rest.bytes)
        return false;
    out->head = slice_first(token, first);
    out->claims = slice_first(rest, second);
    out->signature = slice_skip(rest, second + 1);
    out->token = token;
    return slice_find(out->signature, '.') == out->signature.bytes;
}

static json_t *load(struct slice encoded)
{
    AUTO_VALUE(bytes) text = {0};
    return encoded.bytes > 0 && decode_url(encoded, &text) ? json_text_parse(bytes_slice(&text))
                                                           : NULL;
}

bool web_token_split(struct slice token, struct web_token_parts *parts)
{
    struct parts encoded;
    token = strip_file(token);
    if (token.bytes > WEB_TOKEN_BYTES_MAX || !split(token, &encoded))
        return false;
    parts->head = load(encoded.head);
    parts->claims = load(encoded.claims);
    parts->signed_text = slice_first(token, encoded.head.bytes + 1 + encoded.claims.bytes);
    return json_is_object(parts->head) && json_is_object(parts->claims) &&
           encoded.signature.bytes > 0 && decode_url(encoded.signature, &parts->signature);
}

void web_token_parts_deinit(struct web_token_parts *parts)
{
    json_decref(parts->head);
    json_decref(parts->claims);
    bytes_deinit(&parts->signature);
}

static bool edwards_verifies(EVP_PKEY *key, const struct parts *parts, struct slice signature)
{
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    bool valid = digest != NULL && EVP_DigestVerifyInit(digest, NULL, NULL, NULL, key) == 1 &&
                 EVP_DigestVerify(digest, signature.data, signature.bytes, parts->token.data,
                                  parts->head.bytes + 1 + parts->claims.bytes) == 1;
    EVP_MD_CTX_free(digest);
    ERR_clear_error();
    return valid;
}

static bool verifies(const struct web_key *key, const struct algorithm *algorithm,
                     const struct parts *parts)
{
    AUTO_VALUE(bytes) signature = {0};
    if (key->kind != algorithm->kind || parts->signature.bytes == 0 ||
        !decode_url(parts->signature, &signature))
        return false;
    if (key->kind == KEY_ED25519)
        return edwards_verifies(key->edwards, parts, bytes_slice(&signature));
    /* cjose checks neither the curve nor the length of an ECDSA signature (RFC 7518 §3.4). */
    if (key->kind != KEY_RSA && signature.bytes != (size_t)2 * curves[key->kind].point_bytes)
        return false;
    cjose_jws_t *jws = cjose_jws_import((const char *)parts->token.data, parts->token.bytes, NULL);
    bool valid = jws != NULL && cjose_jws_verify(jws, key->key, NULL);
    cjose_jws_release(jws);
    ERR_clear_error();
    return valid;
}

static enum s3_error check_signature(const struct parts *parts, const struct web_keys *keys,
                                     const json_t *head, struct s3_failure *failure,
                                     bool *out_unknown_key)
{
    const struct algorithm *algorithm = NULL;
    struct slice id = member(head, "kid");
    bool is_known = false;
    for (size_t i = 0; i < sizeof algorithms / sizeof algorithms[0]; i++)
        if (slice_equal_text(member(head, "alg"), algorithms[i].name))
            algorithm = &algorithms[i];
    if (algorithm == NULL)
        return REFUSE(failure, "The token is not signed with an RS, PS, ES or EdDSA algorithm.");
    if (json_object_get(head, "crit") != NULL)
        return REFUSE(failure, "The token has a crit header, but no extensions are supported.");
    for (uint32_t i = 0; i < keys->count; i++) {
        if (id.bytes > 0 && !slice_equal_text(id, keys->keys[i].id))
            continue;
        is_known = true;
        if (verifies(&keys->keys[i], algorithm, parts))
            return S3_OK;
    }
    *out_unknown_key = !is_known;
    return REFUSE(failure, is_known ? "The token's signature is invalid."
                                    : "The token's signing key is not in the provider's JWKS.");
}

/* --- claims --- */

static bool has_audience(const json_t *claims, const char *wanted)
{
    const json_t *audience = json_object_get(claims, "aud");
    for (size_t i = 0; i < json_array_size(audience); i++) {
        const char *one = json_string_value(json_array_get(audience, i));
        if (one != NULL && strcmp(one, wanted) == 0)
            return true;
    }
    return slice_equal_text(member(claims, "aud"), wanted);
}

bool web_token_is_for(const json_t *claims, const struct web_token_rules *rules)
{
    if (rules->audience != NULL && has_audience(claims, rules->audience))
        return true;
    return rules->client_id != NULL && (has_audience(claims, rules->client_id) ||
                                        slice_equal_text(member(claims, "azp"), rules->client_id));
}

bool web_token_time(const json_t *claims, const char *name, uint64_t *out_ms)
{
    const json_t *seconds = json_object_get(claims, name);
    double value = json_number_value(seconds);
    if (!json_is_number(seconds) || !(value >= 0 && value < 1e12))
        return false;
    *out_ms = (uint64_t)value * 1000;
    return true;
}

static enum s3_error check_claims(const json_t *claims, const struct web_token_rules *rules,
                                  struct s3_failure *failure, struct web_token *out)
{
    struct slice subject = member(claims, "sub");
    uint64_t not_before_ms = 0;
    if (!web_token_is_for(claims, rules))
        return REFUSE(failure, "The token's aud claim does not include %s.",
                      rules->audience != NULL ? rules->audience : rules->client_id);
    if (rules->nonce != NULL && !slice_equal_text(member(claims, "nonce"), rules->nonce))
        return REFUSE(failure, "The token's nonce claim does not match the sign-in.");
    if (rules->nonce != NULL && json_object_get(claims, "azp") != NULL &&
        !slice_equal_text(member(claims, "azp"), rules->audience))
        return REFUSE(failure, "The token's azp claim names another client.");
    if (subject.bytes == 0 || subject.bytes > WEB_SUBJECT_BYTES_MAX ||
        slice_find(subject, 0) < subject.bytes)
        return REFUSE(failure, "The token's sub claim is missing or too long.");
    if (!web_token_time(claims, "exp", &out->expires_ms))
        return REFUSE(failure, "The token has no valid exp claim.");
    if (out->expires_ms <= rules->now_ms)
        return S3_FAIL(S3_EXPIRED_TOKEN, "web identity token has expired");
    if (web_token_time(claims, "nbf", &not_before_ms) &&
        not_before_ms > rules->now_ms + SKEW_MS_MAX)
        return REFUSE(failure, "The token is not valid yet: its nbf claim is in the future.");
    memcpy(out->subject, subject.data, subject.bytes);
    out->subject[subject.bytes] = '\0';
    return S3_OK;
}

enum s3_error web_token_check(struct slice token, const struct web_keys *keys,
                              const struct web_token_rules *rules, struct s3_failure *failure,
                              struct web_token *out_token, bool *out_unknown_key)
{
    struct parts parts;
    *out_unknown_key = false;
    if (token.bytes > WEB_TOKEN_BYTES_MAX || !split(strip_file(token), &parts))
        return REFUSE(failure, "The token is not a valid JSON Web Token.");
    json_t *head = load(parts.head);
    json_t *claims = load(parts.claims);
    enum s3_error error = S3_OK;
    if (!json_is_object(head) || !json_is_object(claims))
        error = REFUSE(failure, "The token is not a valid JSON Web Token.");
    else
        error = check_signature(&parts, keys, head, failure, out_unknown_key);
    if (error == S3_OK)
        error = check_claims(claims, rules, failure, out_token);
    json_decref(head);
    json_decref(claims);
    return error;
}
