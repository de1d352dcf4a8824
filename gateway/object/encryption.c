/* See encryption.h. */
#include "encryption.h"

#include "authorize_kms.h"
#include "caller.h"
#include "gateway/chunk_cipher.h"
#include "kms/kms.h"
#include "sse_envelope.h"

#include <openssl/crypto.h>

#define CUSTOMER SSE_HEADER "-customer-"
#define SOURCE_CUSTOMER "x-amz-copy-source-server-side-encryption-customer-"
#define OTHER_KEY "The provided encryption parameters did not match the ones used originally."

static_assert((int)KMS_ENVELOPE_BYTES_MAX <= (int)META_ENCRYPTION_BYTES_MAX);
static_assert((int)KMS_KEY_BYTES == (int)CHUNK_KEY_BYTES);
static_assert((int)KMS_KEY_BYTES == (int)SSE_KEY_BYTES);

void encryption_deinit(struct encryption *encryption)
{
    sse_customer_key_deinit(&encryption->customer);
    kms_secret_deinit(&encryption->data_key);
    bytes_deinit(&encryption->envelope);
    bytes_deinit(&encryption->bucket_rule);
}

static struct slice header(const struct context *context, const char *name)
{
    return s3_request_header(context->request, name);
}

static struct sse_customer_headers customer_headers(const struct context *context, bool of_source)
{
    return (struct sse_customer_headers){
        .algorithm =
            header(context, of_source ? SOURCE_CUSTOMER "algorithm" : CUSTOMER "algorithm"),
        .key = header(context, of_source ? SOURCE_CUSTOMER "key" : CUSTOMER "key"),
        .key_md5 = header(context, of_source ? SOURCE_CUSTOMER "key-md5" : CUSTOMER "key-md5"),
    };
}

/* Behind a trusted proxy, `tls` describes the client's connection. */
static bool is_secure(const struct context *context)
{
    return context->exchange->head.tls || context->gateway->options.s3.allow_sse_c_over_http;
}

static enum s3_error from_kms(struct context *context, enum err err,
                              const struct kms_failure *failure)
{
    if (err == OK || failure->message[0] == '\0')
        return s3_error_from(err, "key service");
    enum s3_error error = err == ERR_NOT_FOUND ? S3_KMS_NOT_FOUND
                          : err == ERR_LOCKED  ? S3_KMS_DISABLED
                          : err == ERR_MISMATCH || err == ERR_CLOSED
                              ? S3_KMS_UNAVAILABLE
                              : s3_error_from(err, failure->message);
    return S3_FAIL_SAY(&context->failure, error, "%s", failure->message);
}

static enum s3_error refuse_key_id(struct context *context, struct slice key_id)
{
    return S3_FAIL_SAY(&context->failure, S3_KMS_NOT_FOUND,
                       "Invalid keyId '%.*s': expected NAME, alias/NAME or the ARN of a key.",
                       SLICE_PRINT(key_id));
}

/* The object that a key is used for. */
struct object_name {
    const struct bucket *bucket;
    struct slice key;
};

static struct object_name requested_object(const struct context *context)
{
    return (struct object_name){&context->bucket, s3_request_key(context->request)};
}

/* As in S3, kms: actions do not apply to SSE-S3. */
static enum s3_error authorize_key(struct io *io, struct context *context, const char *action,
                                   struct object_name name, const struct encryption *encryption)
{
    if (encryption->settings.mode != SSE_KMS)
        return S3_OK;
    return authorize_kms(io, context, action, encryption->settings.key_id, name.bucket, name.key);
}

/* --- new objects and uploads --- */

enum s3_error encryption_find_rule(struct io *io, struct context *context,
                                   const struct bucket *bucket, struct bytes *value,
                                   struct sse_bucket_rule *out_rule)
{
    *out_rule = (struct sse_bucket_rule){.mode = SSE_NONE};
    if (!bucket->has_encryption)
        return S3_OK;
    value->max = META_BUCKET_CONFIG_BYTES_MAX;
    enum err err = meta_bucket_config_find(io, context->gateway->options.meta, bucket->id,
                                           BUCKET_CONFIG_ENCRYPTION, value);
    if (err == OK)
        err = sse_bucket_rule_decode(bytes_slice(value), out_rule);
    return err == ERR_NOT_FOUND ? S3_OK : s3_error_from(err, "default encryption");
}

enum s3_error encryption_requested(struct io *io, struct context *context,
                                   struct encryption *encryption)
{
    struct sse_bucket_rule rule;
    TRY(encryption_find_rule(io, context, &context->bucket, &encryption->bucket_rule, &rule));
    if (rule.mode == SSE_NONE && context->gateway->options.s3.encrypts_by_default)
        rule.mode = SSE_S3;
    struct sse_headers headers = {
        .algorithm = header(context, SSE_HEADER),
        .key_id = header(context, SSE_KEY_ID_HEADER),
        .context = header(context, SSE_CONTEXT_HEADER),
        .bucket_key = header(context, SSE_BUCKET_KEY_HEADER),
        .customer = customer_headers(context, false),
    };
    TRY(sse_settings_parse(&headers, &rule, is_secure(context), &context->failure,
                           &encryption->settings, &encryption->customer));
    if (encryption->settings.mode == SSE_KMS &&
        !slice_equal(encryption->settings.key_id, rule.key_id))
        TRY(authorize_kms_choice(io, context, encryption->settings.key_id));
    return authorize_key(io, context, KMS_GENERATE_DATA_KEY, requested_object(context), encryption);
}

static void wrap_for_customer(struct io *io, const struct kms_envelope *fields,
                              struct encryption *encryption)
{
    AUTO_VALUE(kms_secret) wrapping_key = {0};
    uint8_t salt[KMS_SALT_BYTES];
    memcpy(wrapping_key.bytes, encryption->customer.key, sizeof wrapping_key.bytes);
    io_random(io, salt, sizeof salt);
    io_random(io, encryption->data_key.bytes, sizeof encryption->data_key.bytes);
    kms_envelope_seal(fields, &wrapping_key, salt, &encryption->data_key, &encryption->envelope);
}

enum s3_error encryption_create_key(struct io *io, struct context *context,
                                    struct encryption *encryption)
{
    if (encryption->settings.mode == SSE_NONE || encryption->has_key)
        return S3_OK;
    AUTO_VALUE(bytes) extra = {0};
    struct kms_envelope fields;
    struct kms_failure failure = {0};
    if (sse_envelope_fields(&encryption->settings, &extra, &fields) != OK)
        return refuse_key_id(context, encryption->settings.key_id);
    encryption->envelope.max = KMS_ENVELOPE_BYTES_MAX;
    if (encryption->settings.mode == SSE_CUSTOMER)
        wrap_for_customer(io, &fields, encryption);
    else
        TRY(from_kms(context,
                     kms_new_data_key(io, context->gateway->options.kms, &fields,
                                      &encryption->data_key, &encryption->envelope, &failure),
                     &failure));
    encryption->has_key = true;
    return S3_OK;
}

enum s3_error encryption_wrap_key(struct io *io, struct context *context,
                                  struct encryption *encryption)
{
    AUTO_VALUE(bytes) extra = {0};
    struct kms_envelope fields;
    struct kms_failure failure = {0};
    if (sse_envelope_fields(&encryption->settings, &extra, &fields) != OK)
        return refuse_key_id(context, encryption->settings.key_id);
    encryption->envelope.max = KMS_ENVELOPE_BYTES_MAX;
    enum err err = kms_wrap(io, context->gateway->options.kms, &fields, &encryption->data_key,
                            &encryption->envelope, &failure);
    return from_kms(context, err, &failure);
}

enum s3_error encryption_check_rule(struct io *io, struct context *context,
                                    const struct sse_bucket_rule *rule)
{
    struct slice name;
    struct kms_failure failure = {0};
    if (rule->mode == SSE_NONE)
        return S3_OK;
    if (kms_name_of_key_id(rule->key_id, &name) != OK)
        return refuse_key_id(context, rule->key_id);
    return from_kms(context, kms_key_check(io, context->gateway->options.kms, name, &failure),
                    &failure);
}

/* --- existing ones --- */

/* Read the settings of `envelope`, and the customer key of the request. */
static enum s3_error load(struct context *context, struct slice envelope, bool of_source,
                          bool is_read, struct encryption *encryption)
{
    struct sse_customer_headers headers = customer_headers(context, of_source);
    TRY(sse_customer_key_parse(&headers, is_read, is_secure(context), &context->failure,
                               &encryption->customer));
    encryption->envelope.max = META_ENCRYPTION_BYTES_MAX;
    bytes_append(&encryption->envelope, envelope);
    return s3_error_from(
        sse_envelope_settings(bytes_slice(&encryption->envelope), &encryption->settings),
        "envelope");
}

/* With SSE-C, `has_key` stays false if the request has no key or another one. */
static enum s3_error unwrap(struct io *io, struct context *context, struct object_name name,
                            enum encryption_need need, struct encryption *encryption)
{
    enum sse_mode mode = encryption->settings.mode;
    if (mode == SSE_NONE)
        return S3_OK;
    struct kms_envelope envelope;
    TRY(s3_error_from(kms_envelope_decode(bytes_slice(&encryption->envelope), &envelope),
                      "envelope"));
    if (mode == SSE_CUSTOMER) {
        AUTO_VALUE(kms_secret) key = {0};
        memcpy(key.bytes, encryption->customer.key, sizeof key.bytes);
        encryption->has_key = encryption->customer.present &&
                              !encryption->customer.has_wrong_size &&
                              kms_envelope_open(&envelope, &key, &encryption->data_key) == OK;
    } else if (need == ENCRYPTION_NEED_DATA ||
               (need == ENCRYPTION_NEED_CHECKSUMS && encryption_hides_digests(encryption))) {
        struct kms_failure failure = {0};
        TRY(authorize_key(io, context, KMS_DECRYPT, name, encryption));
        enum err err =
            kms_open(io, context->gateway->options.kms, &envelope, &encryption->data_key, &failure);
        TRY(from_kms(context, err, &failure));
        encryption->has_key = true;
    }
    return S3_OK;
}

static enum s3_error open_version(struct io *io, struct context *context, struct object *object,
                                  struct object_name name, bool is_source,
                                  enum encryption_need need, struct encryption *encryption)
{
    struct s3_failure *failure = &context->failure;
    TRY(load(context, object->encryption, is_source, true, encryption));
    if (encryption->settings.mode == SSE_KMS && !caller_is_known(context))
        return s3_fail_argument(failure, "Authorization", SLICE_LITERAL("null"),
                                "Requests specifying Server Side Encryption with AWS KMS managed "
                                "keys require AWS Signature Version 4.");
    bool by_customer = encryption->settings.mode == SSE_CUSTOMER;
    if (by_customer && !encryption->customer.present)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                           "The object was stored using a form of Server Side Encryption. The "
                           "correct parameters must be provided to retrieve the object.");
    if (!by_customer && encryption->customer.present)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                           "The encryption parameters are not applicable to this object.");
    TRY(unwrap(io, context, name, need, encryption));
    if (by_customer && !encryption->has_key && is_source)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST, OTHER_KEY);
    if (by_customer && !encryption->has_key)
        return S3_FAIL_SAY(failure, S3_ACCESS_DENIED,
                           "Requests specifying Server Side Encryption with Customer provided keys "
                           "must provide the correct secret key.");
    object->checksum = encryption_convert_checksum(encryption, &object->etag, &object->checksum);
    return S3_OK;
}

static enum s3_error refuse_algorithm(struct context *context)
{
    return s3_fail_argument(&context->failure, SSE_HEADER, header(context, SSE_HEADER),
                            SSE_HEADER " header is not supported for this operation.");
}

enum s3_error encryption_open_object(struct io *io, struct context *context, struct object *object,
                                     enum encryption_need need, struct encryption *encryption)
{
    /* S3 always refuses the header, but released versions ignore it on unencrypted objects. */
    if (object->encryption.bytes > 0 && header(context, SSE_HEADER).bytes > 0)
        return refuse_algorithm(context);
    return open_version(io, context, object, requested_object(context), false, need, encryption);
}

enum s3_error encryption_open_source(struct io *io, struct context *context,
                                     const struct bucket *bucket, struct slice key,
                                     struct object *source, struct encryption *encryption)
{
    return open_version(io, context, source, (struct object_name){bucket, key}, true,
                        ENCRYPTION_NEED_DATA, encryption);
}

/* Some clients repeat the headers of CreateMultipartUpload, which cannot change any more. */
static enum s3_error check_repeated_headers(struct context *context,
                                            const struct sse_settings *settings)
{
    struct slice algorithm = header(context, SSE_HEADER);
    struct slice key_id = header(context, SSE_KEY_ID_HEADER);
    enum sse_mode mode = sse_mode_of_algorithm(algorithm);
    if (algorithm.bytes > 0 && (mode == SSE_NONE || mode != settings->mode))
        return refuse_algorithm(context);
    if (key_id.bytes > 0 && !slice_equal(key_id, settings->key_id))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST, OTHER_KEY);
    return S3_OK;
}

enum s3_error encryption_open_upload(struct io *io, struct context *context,
                                     const struct upload *upload, enum encryption_need need,
                                     struct encryption *encryption)
{
    struct s3_failure *failure = &context->failure;
    bool writes = need == ENCRYPTION_NEED_DATA;
    TRY(load(context, upload->encryption, false, !writes, encryption));
    bool by_customer = encryption->settings.mode == SSE_CUSTOMER;
    bool has_customer_key = encryption->customer.present;
    if (writes)
        TRY(check_repeated_headers(context, &encryption->settings));
    if (by_customer != has_customer_key && (writes || has_customer_key))
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                           "The multipart upload initiate requested encryption. Subsequent part "
                           "requests must include the appropriate encryption parameters.");
    if (by_customer && !has_customer_key && upload->checksum_algorithm != CHECKSUM_NONE)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                           "The multipart upload initiate requested encryption. To use the "
                           "checksums of its parts, requests must include the appropriate "
                           "encryption parameters.");
    if (writes)
        TRY(authorize_key(io, context, KMS_GENERATE_DATA_KEY, requested_object(context),
                          encryption));
    TRY(unwrap(io, context, requested_object(context), need, encryption));
    if (has_customer_key && !encryption->has_key)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST, OTHER_KEY);
    return S3_OK;
}

/* --- ETags, checksums and responses --- */

struct object_checksum encryption_convert_checksum(const struct encryption *encryption,
                                                   const struct object_etag *etag,
                                                   const struct object_checksum *checksum)
{
    struct object_checksum converted = *checksum;
    if (!encryption_hides_digests(encryption) ||
        (checksum->algorithm == CHECKSUM_NONE && checksum->crc32c.bytes == 0))
        return converted;
    if (!encryption->has_key)
        return (struct object_checksum){.algorithm = CHECKSUM_NONE};
    checksum_mask(encryption->data_key.bytes, etag, &converted);
    return converted;
}

void encryption_unmask_parts(const struct encryption *encryption, struct part_page *page)
{
    for (uint32_t i = 0; i < page->count; i++) {
        struct part *part = &page->parts[i];
        part->checksum = encryption_convert_checksum(encryption, &part->etag, &part->checksum);
    }
}

bool encryption_is_same(const struct encryption *source, const struct encryption *target)
{
    const struct sse_settings *a = &source->settings;
    const struct sse_settings *b = &target->settings;
    return a->mode == b->mode && slice_equal(a->key_id, b->key_id) &&
           slice_equal(a->context, b->context) && a->bucket_key == b->bucket_key &&
           (a->mode != SSE_CUSTOMER ||
            CRYPTO_memcmp(source->customer.key, target->customer.key, SSE_KEY_BYTES) == 0);
}

void encryption_headers(struct context *context, const struct encryption *encryption)
{
    const struct sse_settings *settings = &encryption->settings;
    struct exchange *exchange = context->exchange;
    if (encryption->customer.present) {
        exchange_header_text(exchange, CUSTOMER "algorithm", "AES256");
        exchange_header_text(exchange, CUSTOMER "key-MD5", encryption->customer.md5);
    }
    if (sse_algorithm_name(settings->mode) != NULL)
        exchange_header_text(exchange, SSE_HEADER, sse_algorithm_name(settings->mode));
    if (settings->mode != SSE_KMS)
        return;
    exchange_header(exchange, SSE_KEY_ID_HEADER,
                    settings->key_id.bytes > 0 ? settings->key_id
                                               : SLICE_LITERAL("arn:aws:kms:" KMS_DEFAULT_KEY));
    if (settings->bucket_key)
        exchange_header_text(exchange, SSE_BUCKET_KEY_HEADER, "true");
    /* S3 returns the context only to the request that sets it. */
    if (settings->context.bytes > 0 &&
        slice_equal(settings->context, header(context, SSE_CONTEXT_HEADER)))
        exchange_header(exchange, SSE_CONTEXT_HEADER, settings->context);
}
