/* See s3/sse.h. Codes, messages and the order of the checks are those of Amazon S3. */
#include "s3/sse.h"

#include "base/encode.h"
#include "base/md5.h"
#include "base/text.h"
#include "s3/json_text.h"

#include <openssl/crypto.h>

#define CUSTOMER_REQUESTS "Requests specifying Server Side Encryption with Customer provided keys "

enum {
    DECODED_KEY_BYTES_MAX = 256, /* keys of a wrong size are told apart from wrong digests */
    RULE_VERSION = 1,
    RULE_HEAD_BYTES = 3,
    RULE_HAS_BUCKET_KEY = 1,
    RULE_BUCKET_KEY = 2,
    RULE_HAS_BLOCKED_TYPES = 4,
    RULE_BLOCKS_CUSTOMER_KEYS = 8,
    RULE_FLAGS_MAX = 15,
};

const char *sse_algorithm_name(enum sse_mode mode)
{
    return mode == SSE_S3 ? "AES256" : mode == SSE_KMS ? "aws:kms" : NULL;
}

enum sse_mode sse_mode_of_algorithm(struct slice name)
{
    if (slice_equal_text(name, sse_algorithm_name(SSE_S3)))
        return SSE_S3;
    return slice_equal_text(name, sse_algorithm_name(SSE_KMS)) ? SSE_KMS : SSE_NONE;
}

/* S3 names this argument whichever header is wrong. */
static enum s3_error refuse(struct s3_failure *failure, const char *message)
{
    enum s3_error error = S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT, "%s", message);
    s3_failure_add(failure, "ArgumentName", SLICE_LITERAL(SSE_HEADER));
    return error;
}

/* --- SSE-C --- */

void sse_customer_key_deinit(struct sse_customer_key *key)
{
    OPENSSL_cleanse(key, sizeof *key);
}

static bool has_any(const struct sse_customer_headers *headers)
{
    return headers->algorithm.bytes > 0 || headers->key.bytes > 0 || headers->key_md5.bytes > 0;
}

/* False: `text` is not base64. */
static bool decode_key(struct slice text, struct sse_customer_key *key)
{
    uint8_t decoded[DECODED_KEY_BYTES_MAX] = {0};
    size_t bytes = 0;
    bool is_base64 = text_parse_base64(text, decoded, sizeof decoded, &bytes) == OK;
    struct md5 md5;
    uint8_t digest[MD5_BYTES];
    md5_init(&md5);
    md5_update(&md5, slice_of(decoded, is_base64 ? bytes : 0));
    md5_value(&md5, digest);
    AUTO_VALUE(bytes) encoded = {.max = SSE_KEY_MD5_CHARS};
    text_base64(&encoded, slice_of(digest, sizeof digest));
    *key = (struct sse_customer_key){.present = true, .has_wrong_size = bytes != SSE_KEY_BYTES};
    memcpy(key->key, decoded, SSE_KEY_BYTES);
    memcpy(key->md5, encoded.data, SSE_KEY_MD5_CHARS);
    OPENSSL_cleanse(decoded, sizeof decoded);
    OPENSSL_cleanse(&md5, sizeof md5);
    return is_base64;
}

enum s3_error sse_customer_key_parse(const struct sse_customer_headers *headers, bool is_read,
                                     bool is_secure, struct s3_failure *failure,
                                     struct sse_customer_key *out_key)
{
    if (!has_any(headers)) {
        *out_key = (struct sse_customer_key){.present = false};
        return S3_OK;
    }
    if (!is_secure) {
        enum s3_error error = refuse(failure, "cannot accept a customer key: the connection is not "
                                              "encrypted; use HTTPS, or start the server with "
                                              "--allow-sse-c-over-http");
        s3_failure_summarize(
            failure, SLICE_LITERAL(CUSTOMER_REQUESTS "must be made over a secure connection."));
        return error;
    }
    if (headers->algorithm.bytes == 0)
        return refuse(failure, CUSTOMER_REQUESTS "must provide a valid encryption algorithm.");
    if (!slice_equal_text(headers->algorithm, "AES256"))
        return S3_FAIL(S3_INVALID_ENCRYPTION_ALGORITHM, "customer algorithm");
    if (headers->key.bytes == 0)
        return refuse(failure, CUSTOMER_REQUESTS "must provide an appropriate secret key.");
    if (headers->key_md5.bytes == 0 && !is_read)
        return refuse(failure, CUSTOMER_REQUESTS
                      "must provide the client calculated MD5 of the secret key.");
    AUTO_VALUE(sse_customer_key) key = {0};
    if (!decode_key(headers->key, &key) ||
        (headers->key_md5.bytes > 0 && !slice_equal_text(headers->key_md5, key.md5)))
        return refuse(
            failure,
            "The calculated MD5 hash of the key did not match the hash that was provided.");
    if (key.has_wrong_size && !is_read)
        return refuse(failure, "The secret key was invalid for the specified algorithm.");
    *out_key = key;
    return S3_OK;
}

/* --- new objects --- */

static bool is_context(struct slice text)
{
    uint8_t decoded[SSE_CONTEXT_BYTES_MAX];
    size_t bytes = 0;
    if (text_parse_base64(text, decoded, sizeof decoded, &bytes) != OK)
        return false;
    json_t *object = json_text_parse(slice_of(decoded, bytes));
    bool is_valid = json_is_object(object);
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at))
        is_valid = is_valid && json_is_string(json_object_iter_value(at));
    json_decref(object);
    return is_valid;
}

static enum s3_error check_kms_headers(const struct sse_headers *headers, enum sse_mode mode,
                                       struct s3_failure *failure)
{
    if (mode != SSE_KMS && (headers->key_id.bytes > 0 || headers->context.bytes > 0))
        return refuse(failure, "Server Side Encryption with AWS KMS managed key requires HTTP "
                               "header x-amz-server-side-encryption : aws:kms");
    if (headers->key_id.bytes > SSE_KEY_ID_BYTES_MAX)
        return s3_fail_argument(failure, SSE_KEY_ID_HEADER, headers->key_id,
                                "The key id must not be longer than 400 characters.");
    if (headers->context.bytes > SSE_CONTEXT_BYTES_MAX)
        return s3_fail_argument(failure, SSE_CONTEXT_HEADER, headers->context,
                                "The encryption context must not be longer than 3072 characters.");
    if (headers->context.bytes > 0 && !is_context(headers->context))
        return s3_fail_argument(failure, SSE_CONTEXT_HEADER, headers->context,
                                "The header 'x-amz-server-side-encryption-context' shall be "
                                "Base64-encoded UTF-8 string holding JSON which represents a "
                                "string-string map");
    return S3_OK;
}

static enum s3_error parse_mode(const struct sse_headers *headers, struct s3_failure *failure,
                                enum sse_mode *out_mode)
{
    struct slice algorithm = headers->algorithm;
    if (has_any(&headers->customer) && algorithm.bytes > 0)
        return s3_fail_argument(failure, SSE_HEADER, algorithm,
                                "Server Side Encryption with Customer provided key is incompatible "
                                "with the encryption method specified");
    if (slice_equal_text(algorithm, "aws:kms:dsse"))
        return S3_FAIL_SAY(failure, S3_NOT_IMPLEMENTED,
                           "Dual-layer encryption (aws:kms:dsse) is not implemented; use aws:kms.");
    *out_mode = has_any(&headers->customer) ? SSE_CUSTOMER : sse_mode_of_algorithm(algorithm);
    if (*out_mode == SSE_NONE && algorithm.bytes > 0)
        return s3_fail_argument(failure, SSE_HEADER, algorithm,
                                "The encryption method specified is not supported");
    return S3_OK;
}

enum s3_error sse_settings_parse(const struct sse_headers *headers,
                                 const struct sse_bucket_rule *rule, bool is_secure,
                                 struct s3_failure *failure, struct sse_settings *out_settings,
                                 struct sse_customer_key *out_key)
{
    struct sse_settings settings = {.key_id = headers->key_id, .context = headers->context};
    TRY(parse_mode(headers, failure, &settings.mode));
    TRY(check_kms_headers(headers, settings.mode, failure));
    bool bucket_key = slice_equal_nocase(headers->bucket_key, SLICE_LITERAL("true"));
    if (headers->bucket_key.bytes == 0)
        bucket_key = rule->bucket_key;
    else if (!bucket_key && !slice_equal_nocase(headers->bucket_key, SLICE_LITERAL("false")))
        return s3_fail_argument(failure, SSE_BUCKET_KEY_HEADER, headers->bucket_key,
                                "The value must be true or false.");
    if (settings.mode == SSE_CUSTOMER && rule->blocks_customer_keys)
        return S3_FAIL_SAY(failure, S3_ACCESS_DENIED,
                           "This bucket has blocked upload requests that specify Server Side "
                           "Encryption with Customer provided keys (SSE-C). Please specify a "
                           "different server-side encryption type.");
    TRY(sse_customer_key_parse(&headers->customer, false, is_secure, failure, out_key));
    if (settings.mode == SSE_NONE && rule->mode != SSE_NONE)
        settings =
            (struct sse_settings){.mode = rule->mode, .key_id = rule->key_id, .by_default = true};
    settings.bucket_key = settings.mode == SSE_KMS && bucket_key;
    *out_settings = settings;
    return S3_OK;
}

/* --- the rule of a bucket --- */

void sse_bucket_rule_encode(const struct sse_bucket_rule *rule, struct bytes *out)
{
    encode_u8(out, RULE_VERSION);
    encode_u8(out, (uint8_t)rule->mode);
    encode_u8(out, (uint8_t)((rule->has_bucket_key ? RULE_HAS_BUCKET_KEY : 0) |
                             (rule->bucket_key ? RULE_BUCKET_KEY : 0) |
                             (rule->has_blocked_types ? RULE_HAS_BLOCKED_TYPES : 0) |
                             (rule->blocks_customer_keys ? RULE_BLOCKS_CUSTOMER_KEYS : 0)));
    bytes_append(out, rule->key_id);
}

enum err sse_bucket_rule_decode(struct slice value, struct sse_bucket_rule *out_rule)
{
    if (value.bytes < RULE_HEAD_BYTES || value.data[0] != RULE_VERSION || value.data[1] > SSE_KMS ||
        value.data[2] > RULE_FLAGS_MAX ||
        value.bytes - RULE_HEAD_BYTES > (value.data[1] == SSE_KMS ? SSE_KEY_ID_BYTES_MAX : 0))
        return FAIL(ERR_CORRUPT, "invalid encryption configuration");
    uint8_t flags = value.data[2];
    *out_rule = (struct sse_bucket_rule){
        .mode = (enum sse_mode)value.data[1],
        .key_id = slice_skip(value, RULE_HEAD_BYTES),
        .has_bucket_key = (flags & RULE_HAS_BUCKET_KEY) != 0,
        .bucket_key = (flags & RULE_BUCKET_KEY) != 0,
        .has_blocked_types = (flags & RULE_HAS_BLOCKED_TYPES) != 0,
        .blocks_customer_keys = (flags & RULE_BLOCKS_CUSTOMER_KEYS) != 0,
    };
    return OK;
}
