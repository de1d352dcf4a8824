/* See gcs_resource.h. */
#include "gcs_resource.h"

#include "base/mem.h"
#include "context_class.h"
#include "gcs_crc.h"
#include "gcs_metadata.h"
#include "s3/date.h"
#include "s3/json_text.h"
#include "s3/name.h"

#include <inttypes.h>
#include <stdio.h>

enum { LINK_BYTES_MAX = S3_HEADER_LINE_BYTES_MAX + 4 * S3_KEY_BYTES_MAX };
/* Python refuses a response with 100 headers, and Node one with 16 KiB of them. */
enum { DOWNLOAD_HEADERS_MAX = 90, DOWNLOAD_HEAD_BYTES_MAX = 12 << 10 };

json_t *gcs_time(uint64_t ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms, text);
    return json_sprintf("%.*s%03uZ", S3_DATE_EXTENDED_CHARS - 4, text, (unsigned)(ms % 1000));
}

json_t *gcs_decimal(uint64_t number)
{
    return json_sprintf("%" PRIu64, number);
}

static json_t *link_to(const struct gcs_call *call, const struct object *object, bool is_media)
{
    AUTO_VALUE(bytes) link = {.max = LINK_BYTES_MAX};
    gcs_append_origin(call, &link);
    bytes_append_format(&link, "%s/storage/v1/b/%s/o/", is_media ? "/download" : "",
                        call->context->bucket.name);
    s3_uri_encode(&link, object->key, false);
    if (is_media)
        bytes_append_format(&link, "?generation=%" PRIu64 "&alt=media", object->stamp);
    return gcs_string(bytes_slice(&link));
}

enum s3_error gcs_resource_new(struct io *io, struct gcs_call *call, const struct object *object,
                               const struct gcs_hashes *hashes, json_t **out_resource)
{
    struct context *context = call->context;
    TRY(context_class_load(io, context, object->storage_class));
    struct gcs_revision revision = gcs_revision_of(object);
    struct etag etag = etag_of_object(&object->etag);
    AUTO_STRING id = mem_format("%s/%.*s/%" PRIu64, context->bucket.name, SLICE_PRINT(object->key),
                                object->stamp);
    const struct {
        const char *name;
        json_t *value; /* NULL: left out */
    } members[] = {
        {"kind", json_string("storage#object")},
        {"id", gcs_string(slice_of_text(id))},
        {"selfLink", link_to(call, object, false)},
        {"mediaLink", link_to(call, object, true)},
        {"name", gcs_string(object->key)},
        {"bucket", json_string(context->bucket.name)},
        {"generation", gcs_decimal(object->stamp)},
        {"metageneration", gcs_decimal(revision.metageneration)},
        {"storageClass", json_string(context_class_name(context, object->storage_class))},
        {"size", gcs_decimal(object->bytes)},
        {"md5Hash", hashes->md5[0] != '\0' ? json_string(hashes->md5) : NULL},
        {"crc32c", hashes->crc32c[0] != '\0' ? json_string(hashes->crc32c) : NULL},
        {"etag", json_string(etag.text)},
        {"timeCreated", gcs_time(object->modified_ms)},
        {"updated", gcs_time(revision.updated_ms)},
    };
    *out_resource = json_object();
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
        (void)json_object_set_new(*out_resource, members[i].name, members[i].value);
    gcs_metadata_decode(object->attributes, *out_resource);
    return S3_OK;
}

enum s3_error gcs_resource_of_write(struct io *io, struct gcs_call *call,
                                    const struct object_stored *stored, struct slice attributes,
                                    uint8_t storage_class, const struct encryption *encryption)
{
    struct object object = {
        .key = s3_request_key(call->context->request),
        .stamp = stored->written.stamp,
        .modified_ms = stored->written.modified_ms,
        .bytes = stored->bytes,
        .etag = stored->etag,
        .attributes = attributes,
        .storage_class = storage_class,
    };
    struct gcs_hashes hashes = gcs_hashes_of(&stored->etag, &stored->checksum, stored->bytes,
                                             encryption_hides_digests(encryption));
    gcs_crc_supply(io, call, &object, GCS_CRC_REQUESTED, &hashes);
    return gcs_resource_new(io, call, &object, &hashes, &call->response);
}

void gcs_resource_identity_headers(const json_t *resource, struct exchange *exchange)
{
    struct gcs_hashes hashes = {0};
    struct slice md5 = gcs_member(resource, "md5Hash");
    struct slice crc32c = gcs_member(resource, "crc32c");
    if (md5.bytes > 0)
        (void)snprintf(hashes.md5, sizeof hashes.md5, "%.*s", SLICE_PRINT(md5)); /* it fits */
    if (crc32c.bytes > 0)
        (void)snprintf(hashes.crc32c, sizeof hashes.crc32c, "%.*s", SLICE_PRINT(crc32c));
    gcs_hashes_to_response(&hashes, exchange);
    exchange_header_format(exchange, "ETag", "\"%.*s\"", SLICE_PRINT(gcs_member(resource, "etag")));
    exchange_header(exchange, "x-goog-generation", gcs_member(resource, "generation"));
    exchange_header(exchange, "x-goog-metageneration", gcs_member(resource, "metageneration"));
    exchange_header(exchange, "x-goog-stored-content-length", gcs_member(resource, "size"));
}

void gcs_resource_metadata_headers(const json_t *resource, struct exchange *exchange)
{
    for (const struct gcs_metadata_field *field = gcs_metadata_fields; field->member; field++)
        if (gcs_member(resource, field->member).bytes > 0)
            exchange_header(exchange, field->header, gcs_member(resource, field->member));
    struct slice encoding = gcs_member(resource, "contentEncoding");
    /* With this header, the Node client takes a missing CRC32C for corruption. */
    if (encoding.bytes > 0 || gcs_member(resource, "crc32c").bytes > 0)
        exchange_header(exchange, "x-goog-stored-content-encoding",
                        encoding.bytes > 0 ? encoding : SLICE_LITERAL("identity"));
    exchange_header(exchange, "x-goog-storage-class", gcs_member(resource, "storageClass"));
    json_t *metadata = json_object_get(resource, "metadata");
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(metadata, name, value)
    {
        AUTO_STRING header = mem_format("x-goog-meta-%s", name);
        struct slice text = json_text_string(value);
        if (s3_header_name_valid(slice_of_text(header)) && s3_header_value_valid(text) &&
            exchange->header_count < DOWNLOAD_HEADERS_MAX &&
            exchange->headers.bytes + strlen(header) + text.bytes < DOWNLOAD_HEAD_BYTES_MAX)
            exchange_header(exchange, header, text);
    }
}
