/* See kms/envelope.h. */
#include "kms/envelope.h"

#include "base/codec.h"
#include "key_wrap.h"
#include "kms/records.h"

#include <assert.h>

enum { VERSION = 1, LENGTHS_BYTES_MAX = 16 };
static_assert(LENGTHS_BYTES_MAX + KMS_NAME_BYTES_MAX + KMS_CONTEXT_BYTES_MAX + KMS_EXTRA_BYTES_MAX +
                  KMS_WRAPPED_BYTES <=
              KMS_ENVELOPE_BYTES_MAX);

static bool is_consistent(const struct kms_envelope *envelope)
{
    if (envelope->mode == KMS_MODE_CUSTOMER)
        return envelope->key_name.bytes == 0 && envelope->key_version == 0;
    return envelope->mode >= KMS_MODE_S3 && kms_name_is_well_formed(envelope->key_name) &&
           envelope->key_version > 0;
}

static void codec_fields(struct codec *codec, struct kms_envelope *envelope)
{
    codec_version(codec, VERSION);
    CODEC_NUMBER(codec, envelope->mode, KMS_MODE_CUSTOMER);
    codec_slice(codec, &envelope->key_name, KMS_NAME_BYTES_MAX);
    CODEC_NUMBER(codec, envelope->key_version, KMS_KEY_VERSION_MAX);
    codec_slice(codec, &envelope->context, KMS_CONTEXT_BYTES_MAX);
    codec_slice(codec, &envelope->extra, KMS_EXTRA_BYTES_MAX);
}

static void encode_fields(struct kms_envelope envelope, struct bytes *out)
{
    struct codec codec = codec_writer(out);
    codec_fields(&codec, &envelope);
    assert(!out->overflow);
}

void kms_envelope_seal(const struct kms_envelope *fields, const struct kms_secret *wrapping_key,
                       const uint8_t salt[KMS_SALT_BYTES], const struct kms_secret *data_key,
                       struct bytes *out)
{
    assert(is_consistent(fields));
    assert(fields->context.bytes <= KMS_CONTEXT_BYTES_MAX);
    assert(fields->extra.bytes <= KMS_EXTRA_BYTES_MAX);
    uint8_t wrapped[KMS_WRAPPED_BYTES];
    size_t start = out->bytes;
    encode_fields(*fields, out);
    kms_key_wrap(wrapping_key, salt, slice_skip(bytes_slice(out), start), data_key, wrapped);
    bytes_append(out, slice_of(wrapped, sizeof wrapped));
    assert(!out->overflow);
}

enum err kms_envelope_decode(struct slice encoded, struct kms_envelope *out_envelope)
{
    struct kms_envelope envelope = {0};
    struct codec codec = codec_reader(encoded);
    codec_fields(&codec, &envelope);
    codec_raw(&codec, envelope.wrapped, sizeof envelope.wrapped);
    if (!is_consistent(&envelope))
        codec_fail(&codec);
    TRY(codec_finish(&codec, "key envelope"));
    *out_envelope = envelope;
    return OK;
}

enum err kms_envelope_open(const struct kms_envelope *envelope,
                           const struct kms_secret *wrapping_key, struct kms_secret *out_data_key)
{
    AUTO_VALUE(bytes) fields = {.max = KMS_ENVELOPE_BYTES_MAX};
    encode_fields(*envelope, &fields);
    return kms_key_unwrap(wrapping_key, envelope->wrapped, bytes_slice(&fields), out_data_key);
}

/* --- names --- */

static bool is_alphanumeric(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

bool kms_name_is_well_formed(struct slice name)
{
    if (name.bytes == 0 || name.bytes > KMS_NAME_BYTES_MAX)
        return false;
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t c = name.data[i];
        bool is_inner = i > 0 && i + 1 < name.bytes;
        if (!is_alphanumeric(c) && !(is_inner && (c == '-' || c == '_' || c == '.')))
            return false;
    }
    return true;
}

bool kms_name_is_valid(struct slice name)
{
    /* Vault refuses a path that contains "..". */
    for (size_t i = 1; i < name.bytes; i++) {
        if (name.data[i - 1] == '.' && name.data[i] == '.')
            return false;
    }
    return kms_name_is_well_formed(name);
}

static bool skip_prefix(struct slice *text, const char *prefix)
{
    bool found = slice_starts_with(*text, slice_of_text(prefix));
    if (found)
        *text = slice_skip(*text, strlen(prefix));
    return found;
}

enum err kms_name_of_key_id(struct slice key_id, struct slice *out_name)
{
    struct slice name = key_id;
    if (skip_prefix(&name, "arn:aws:kms:") && slice_find(name, ':') < name.bytes) {
        name = slice_skip(name, slice_find(name, ':') + 1); /* region */
        name = slice_skip(name, slice_find(name, ':') + 1); /* account */
    }
    if (!skip_prefix(&name, "key/"))
        (void)skip_prefix(&name, "alias/"); /* optional */
    if (key_id.bytes == 0 || slice_equal_text(name, "aws/s3"))
        name = SLICE_LITERAL(KMS_DEFAULT_KEY);
    if (!kms_name_is_well_formed(name))
        return FAIL(ERR_INVALID, "invalid KMS key id");
    *out_name = name;
    return OK;
}
