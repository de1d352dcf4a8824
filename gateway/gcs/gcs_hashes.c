/* See gcs_hashes.h. */
#include "gcs_hashes.h"

#include "base/text.h"
#include "encryption.h"
#include "sse_envelope.h"

#include <endian.h>

enum { CRC_BYTES = 4 };

static void encode(struct slice raw, char *out, size_t out_bytes)
{
    AUTO_VALUE(bytes) text = {.max = out_bytes - 1};
    text_base64(&text, raw);
    assert(text.bytes == out_bytes - 1);
    memcpy(out, text.data, text.bytes);
}

struct gcs_hashes gcs_hashes_of(const struct object_etag *etag,
                                const struct object_checksum *checksum, uint64_t bytes,
                                bool hides_digests)
{
    struct gcs_hashes hashes = {0};
    if (etag->part_count == 0 && !hides_digests)
        encode(slice_of(etag->md5, sizeof etag->md5), hashes.md5, sizeof hashes.md5);
    if (checksum->algorithm == CHECKSUM_CRC32C && checksum->type == CHECKSUM_FULL_OBJECT)
        encode(slice_of(checksum->value, CRC_BYTES), hashes.crc32c, sizeof hashes.crc32c);
    else if (checksum->crc32c.bytes == bytes)
        encode(slice_of(&(uint32_t){htobe32(checksum->crc32c.value)}, CRC_BYTES), hashes.crc32c,
               sizeof hashes.crc32c);
    return hashes;
}

bool gcs_hashes_are_hidden(const struct object *object)
{
    struct encryption encryption = {0};
    return sse_envelope_settings(object->encryption, &encryption.settings) != OK ||
           encryption_hides_digests(&encryption);
}

struct gcs_hashes gcs_hashes_of_stored(const struct object *object)
{
    return gcs_hashes_are_hidden(object)
               ? (struct gcs_hashes){0}
               : gcs_hashes_of(&object->etag, &object->checksum, object->bytes, false);
}

enum s3_error gcs_hashes_add(struct gcs_call *call, struct gcs_hashes *hashes, bool is_md5,
                             struct slice text)
{
    char *known = is_md5 ? hashes->md5 : hashes->crc32c;
    size_t wanted = is_md5 ? DIGEST_MD5_BYTES : CRC_BYTES;
    uint8_t raw[DIGEST_MD5_BYTES];
    size_t bytes = 0;
    if (text.bytes == 0)
        return S3_OK;
    if (text_parse_base64(text, raw, sizeof raw, &bytes) != OK || bytes != wanted ||
        (known[0] != '\0' && !slice_equal_text(text, known)))
        return GCS_INVALID(call, "The %s hash is malformed, or is given twice with two values.",
                           is_md5 ? "MD5" : "CRC32C");
    encode(slice_of(raw, bytes), known, is_md5 ? sizeof hashes->md5 : sizeof hashes->crc32c);
    return S3_OK;
}

enum s3_error gcs_hashes_add_headers(struct gcs_call *call, struct gcs_hashes *hashes)
{
    for (uint32_t i = 0; i < call->head->header_count; i++) {
        struct s3_header header = call->head->headers[i];
        while (gcs_list_has("x-goog-hash", header.name) && header.value.bytes > 0) {
            struct slice value = slice_trim(slice_take_field(&header.value, ','));
            struct slice name = slice_take_field(&value, '=');
            if (!gcs_list_has("md5 crc32c", name))
                return gcs_refuse(call, "hash", name);
            TRY(gcs_hashes_add(call, hashes, gcs_list_has("md5", name), value));
        }
    }
    return gcs_hashes_add(call, hashes, true, gcs_header(call, "content-md5"));
}

static struct slice unless_empty(const char *text)
{
    return slice_of_text(text[0] != '\0' ? text : NULL);
}

void gcs_hashes_to_inner(const struct gcs_hashes *hashes, struct s3_header out_headers[2])
{
    out_headers[0] = (struct s3_header){SLICE_LITERAL("content-md5"), unless_empty(hashes->md5)};
    out_headers[1] =
        (struct s3_header){SLICE_LITERAL("x-amz-checksum-crc32c"), unless_empty(hashes->crc32c)};
}

void gcs_hashes_to_response(const struct gcs_hashes *hashes, struct exchange *exchange)
{
    bool has_md5 = hashes->md5[0] != '\0';
    bool has_crc = hashes->crc32c[0] != '\0';
    if (has_md5 || has_crc)
        exchange_header_format(exchange, "x-goog-hash", "%s%s%s%s%s", has_crc ? "crc32c=" : "",
                               hashes->crc32c, has_crc && has_md5 ? "," : "", has_md5 ? "md5=" : "",
                               hashes->md5);
}
