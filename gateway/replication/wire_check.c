/* The validation of a descriptor; see wire.h. */
#include "wire.h"

#include "attributes.h"
#include "base/encode.h"
#include "kms/envelope.h"
#include "meta/class_names.h"
#include "s3/acl.h"
#include "s3/checksum.h"
#include "s3/date.h"
#include "s3/name.h"
#include "s3/sigv4.h"
#include "s3/tagging.h"
#include "s3/uri.h"

#define METADATA_PREFIX SLICE_LITERAL("x-amz-meta-")
#define RUN_BYTES_MAX ((uint64_t)META_OBJECT_BLOCKS_MAX * META_BLOCK_BYTES_MAX) /* object or part */

/* As in gateway/object/attributes.c. */
enum { ATTRIBUTES_VERSION = 1, ATTRIBUTE_PAIRS_BYTES_MAX = 8 << 10 };

/* --- attributes, tags and ACL --- */

static bool is_lower_case(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        if (name.data[i] >= 'A' && name.data[i] <= 'Z')
            return false;
    }
    return true;
}

/* Responses have only standard headers and user metadata, so other names are harmless. */
static bool is_attribute(struct slice name, struct slice value)
{
    if (!s3_header_name_valid(name) || !is_lower_case(name) || !s3_header_value_valid(value) ||
        slice_equal(name, METADATA_PREFIX))
        return false;
    return !slice_equal_text(name, "x-amz-website-redirect-location") ||
           slice_starts_with(value, SLICE_LITERAL("/")) ||
           slice_starts_with(value, SLICE_LITERAL("http://")) ||
           slice_starts_with(value, SLICE_LITERAL("https://"));
}

static bool are_attributes(struct slice attributes)
{
    struct slice names[S3_HEADERS_MAX];
    struct decoder in = decoder_of(attributes);
    if (attributes.bytes == 0)
        return true;
    bool is_known = decode_u8(&in) == ATTRIBUTES_VERSION;
    uint64_t count = decode_varint(&in);
    if (!is_known || count > S3_HEADERS_MAX)
        return false;
    size_t pairs_bytes = in.rest.bytes;
    size_t metadata_bytes = 0;
    for (uint64_t i = 0; i < count; i++) {
        names[i] = decode_slice(&in);
        struct slice value = decode_slice(&in);
        if (in.failed || !is_attribute(names[i], value))
            return false;
        for (uint64_t j = 0; j < i; j++) {
            if (slice_equal(names[i], names[j]))
                return false;
        }
        if (slice_starts_with(names[i], METADATA_PREFIX))
            metadata_bytes += names[i].bytes - METADATA_PREFIX.bytes + value.bytes;
        if (slice_equal_text(names[i], ATTRIBUTE_HIDDEN_METADATA))
            pairs_bytes -= value.bytes;
    }
    return !in.failed && in.rest.bytes == 0 && metadata_bytes <= S3_METADATA_BYTES_MAX &&
           pairs_bytes <= ATTRIBUTE_PAIRS_BYTES_MAX;
}

static bool are_tags(struct slice encoded)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX];
    uint32_t count = 0;
    if (tags_decode(encoded, tags, &count) != OK || (count == 0) != (encoded.bytes == 0))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (!s3_utf8_valid(tags[i].key) || !s3_utf8_valid(tags[i].value))
            return false;
    }
    return tags_check(tags, count, TAG_OBJECT_COUNT_MAX, NULL) == S3_OK;
}

static bool is_grant(const struct acl_grant *grant)
{
    unsigned permission = grant->permission;
    return (permission == ACL_FULL_CONTROL || (permission & (permission - 1)) == 0) &&
           grant->id.bytes <= (grant->kind == ACL_USER ? ACL_ID_BYTES_MAX : 0) &&
           s3_header_value_valid(grant->id) && s3_utf8_valid(grant->id);
}

static bool is_acl(struct slice encoded)
{
    struct acl acl;
    if (acl_decode(encoded, slice_of(NULL, 0), &acl) != OK)
        return false;
    for (uint32_t i = 0; i < acl.count; i++) {
        if (!is_grant(&acl.grants[i]))
            return false;
    }
    return true;
}

/* --- encryption --- */

static bool are_sse_settings(const struct sse_settings *settings)
{
    struct slice name;
    if (settings->mode != SSE_KMS)
        return settings->key_id.bytes == 0 && settings->context.bytes == 0 &&
               !settings->bucket_key && (settings->mode == SSE_S3 || !settings->by_default);
    struct sse_headers headers = {.algorithm = slice_of_text(sse_algorithm_name(SSE_KMS)),
                                  .key_id = settings->key_id,
                                  .context = settings->context};
    struct sse_settings parsed;
    AUTO_VALUE(sse_customer_key) none = {0};
    return s3_header_value_valid(settings->key_id) &&
           kms_name_of_key_id(settings->key_id, &name) == OK &&
           sse_settings_parse(&headers, &(struct sse_bucket_rule){0}, false, NULL, &parsed,
                              &none) == S3_OK;
}

static bool is_key(enum sse_mode mode, struct slice key)
{
    struct kms_envelope envelope;
    if (mode != SSE_CUSTOMER)
        return key.bytes == (mode == SSE_NONE ? 0 : KMS_KEY_BYTES);
    return kms_envelope_decode(key, &envelope) == OK && envelope.mode == KMS_MODE_CUSTOMER &&
           envelope.context.bytes == 0 && envelope.extra.bytes == 0;
}

/* --- checksums and parts --- */

static bool is_checksum(const struct object_checksum *checksum, bool may_be_composite)
{
    enum checksum_algorithm algorithm = (enum checksum_algorithm)checksum->algorithm;
    if (checksum->algorithm >= CHECKSUM_ALGORITHM_COUNT ||
        checksum->bytes != checksum_bytes(algorithm))
        return false;
    return checksum->type == CHECKSUM_FULL_OBJECT ||
           (checksum->type == CHECKSUM_COMPOSITE && may_be_composite &&
            checksum_type_allowed(algorithm, CHECKSUM_COMPOSITE));
}

/* A copy has the parts of its source, but can have the ETag of the whole. */
static bool are_parts(const struct descriptor *descriptor)
{
    const struct replicated_version *version = &descriptor->version;
    if ((version->etag.part_count != 0 && version->etag.part_count != descriptor->part_count) ||
        (descriptor->has_unnumbered_part &&
         (descriptor->encryption.mode == SSE_NONE || descriptor->part_count == 0 ||
          descriptor->parts[0].number != 1)))
        return false;
    if (descriptor->part_count == 0)
        return version->bytes <= RUN_BYTES_MAX;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < descriptor->part_count; i++) {
        const struct part *part = &descriptor->parts[i];
        if (part->number <= (i == 0 ? 0 : part[-1].number) || part->bytes > RUN_BYTES_MAX ||
            part->etag.part_count != 0 || !is_checksum(&part->checksum, false) ||
            (descriptor->checksum.type == CHECKSUM_COMPOSITE &&
             part->checksum.algorithm != descriptor->checksum.algorithm))
            return false;
        bytes += part->bytes;
    }
    return bytes == version->bytes;
}

static bool are_bases(const struct version_bases *bases)
{
    for (uint32_t i = 0; i < bases->count; i++) {
        const struct version_base *base = &bases->of[i];
        if (base->key.bytes == 0 || s3_key_check(base->key) != S3_OK || base->first == 0 ||
            stamp_is_preserved(base->first))
            return false;
    }
    return true;
}

/* --- the whole --- */

static bool has_valid_times(const struct descriptor *descriptor, uint64_t now_ms)
{
    const struct replicated_version *version = &descriptor->version;
    uint64_t latest_ms = now_ms + REPLICATION_AHEAD_MS_MAX;
    return version->modified_ms <= latest_ms && version->renamed_ms <= latest_ms &&
           descriptor->read_ms <= now_ms + S3_SKEW_MS_MAX &&
           version->lock.until_ms <= S3_DATE_MS_MAX;
}

static bool fits_kind(const struct descriptor *descriptor)
{
    if (!descriptor->is_deletion && !descriptor->version.is_marker)
        return class_name_is_valid(descriptor->storage_class);
    return !descriptor->has_data && descriptor->tags.bytes == 0 && descriptor->acl.bytes == 0 &&
           descriptor->storage_class.bytes == 0 && descriptor->encryption.mode == SSE_NONE &&
           (!descriptor->is_deletion || descriptor->attributes.bytes == 0);
}

/* What is wrong, or NULL. */
static const char *find_flaw(const struct descriptor *descriptor, uint64_t now_ms)
{
    if (descriptor->sender.id == 0 || descriptor->sender.incarnation == 0)
        return "no sender";
    if (!has_valid_times(descriptor, now_ms))
        return "a time in the future";
    if (!fits_kind(descriptor))
        return "an invalid storage class, or fields that its kind cannot have";
    if (!are_attributes(descriptor->attributes))
        return "invalid headers or metadata";
    if (!are_tags(descriptor->tags))
        return "invalid tags";
    if (!is_acl(descriptor->acl))
        return "an invalid ACL";
    if (!are_sse_settings(&descriptor->encryption))
        return "invalid encryption settings";
    if (!descriptor->has_data)
        return NULL;
    if (!is_key(descriptor->encryption.mode, descriptor->key))
        return "an invalid data key";
    if (!is_checksum(&descriptor->checksum, descriptor->version.etag.part_count > 0))
        return "an invalid checksum";
    if (!are_bases(&descriptor->bases))
        return "an invalid base";
    return are_parts(descriptor) ? NULL : "invalid parts";
}

enum s3_error descriptor_check(const struct descriptor *descriptor, uint64_t now_ms,
                               struct s3_failure *failure)
{
    const char *flaw = find_flaw(descriptor, now_ms);
    if (flaw == NULL)
        return S3_OK;
    return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                       "cannot store the replica: it has %s; write the object again at the source",
                       flaw);
}
