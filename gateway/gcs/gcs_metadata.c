/* See gcs_metadata.h. */
#include "gcs_metadata.h"

#include "attributes.h"
#include "base/encode.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/date.h"
#include "s3/json_text.h"
#include "s3/name.h"

#include <ctype.h>
#include <float.h>
#include <inttypes.h>
#include <stdlib.h>

#define PREFIX "x-amz-meta-"
#define NAMES "gcs-names"
#define PATCH "gcs-patch"

enum {
    METADATA_BYTES_MAX = 8 << 10,          /* of all names and values, as at Google */
    SHOWN_ITEMS_MAX = S3_HEADERS_MAX - 16, /* leaves room for the other attributes */
};

const struct gcs_metadata_field gcs_metadata_fields[] = {
    {"contentType", "content-type", "Content-Type"},
    {"cacheControl", "cache-control", "Cache-Control"},
    {"contentDisposition", "content-disposition", "Content-Disposition"},
    {"contentEncoding", "content-encoding", "Content-Encoding"},
    {"contentLanguage", "content-language", "Content-Language"},
    {"customTime", "gcs-custom-time", "x-goog-custom-time"},
    {NULL, NULL, NULL},
};

bool gcs_metadata_is_editable(const char *member)
{
    for (const struct gcs_metadata_field *field = gcs_metadata_fields; field->member; field++)
        if (strcmp(field->member, member) == 0)
            return true;
    return strcmp(member, "metadata") == 0;
}

/* --- decoding --- */

struct decoding {
    struct slice names;
    json_t *metadata;
};

static void decode_item(void *argument, struct slice name, struct slice value)
{
    const struct decoding *decoding = argument;
    if (!slice_starts_with(name, SLICE_LITERAL(PREFIX)))
        return;
    name = slice_skip(name, strlen(PREFIX));
    for (struct slice rest = decoding->names; rest.bytes > 0;) {
        struct slice spelling = slice_take_field(&rest, ' ');
        if (slice_equal_nocase(spelling, name))
            name = spelling;
    }
    AUTO_STRING text = slice_to_text(name);
    (void)json_object_set_new(decoding->metadata, text, gcs_string(value)); /* it is a token */
}

/* Another site can have sent any text. */
static void decode_hidden(struct slice text, json_t *metadata)
{
    AUTO_VALUE(bytes) pairs = {.max = text.bytes};
    size_t bytes = 0;
    if (text.bytes == 0 ||
        text_parse_base64(text, bytes_extend(&pairs, text.bytes), text.bytes, &bytes) != OK)
        return;
    for (struct decoder in = decoder_of(slice_of(pairs.data, bytes)); in.rest.bytes > 0;) {
        AUTO_STRING name = slice_to_text(decode_slice(&in));
        struct slice value = decode_slice(&in);
        if (in.failed)
            return;
        (void)json_object_set_new(metadata, name, gcs_string(value)); /* unless it is not UTF-8 */
    }
}

void gcs_metadata_decode(struct slice attributes, json_t *resource)
{
    for (const struct gcs_metadata_field *field = gcs_metadata_fields; field->member; field++) {
        struct slice value = attributes_find(attributes, field->attribute);
        if (value.bytes > 0)
            (void)json_object_set_new(resource, field->member, gcs_string(value));
    }
    json_auto_t *metadata = json_object();
    attributes_for_each(attributes, decode_item,
                        &(struct decoding){attributes_find(attributes, NAMES), metadata});
    decode_hidden(attributes_find(attributes, ATTRIBUTE_HIDDEN_METADATA), metadata);
    if (json_object_size(metadata) > 0)
        (void)json_object_set(resource, "metadata", metadata);
}

void gcs_metadata_add_headers(const struct gcs_call *call, json_t *resource)
{
    for (uint32_t i = 0; i < call->head->header_count; i++) {
        const struct s3_header *header = &call->head->headers[i];
        if (!gcs_list_has(GCS_META_PREFIX "*", header->name))
            continue;
        if (gcs_is_empty(json_object_get(resource, "metadata")))
            (void)json_object_set_new(resource, "metadata", json_object());
        AUTO_STRING name = slice_to_text(slice_skip(header->name, strlen(GCS_META_PREFIX)));
        (void)json_object_set_new(json_object_get(resource, "metadata"), name,
                                  gcs_string(header->value)); /* another type is refused later */
    }
}

enum s3_error gcs_metadata_patch(struct gcs_call *call, json_t *resource, json_t *patch)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(patch, name, value)
    {
        json_t *former = json_object_get(resource, name);
        if (!gcs_metadata_is_editable(name))
            continue;
        int result = json_is_object(former) && json_is_object(value)
                         ? json_object_update(former, value)
                         : json_object_set(resource, name, value);
        if (result != 0)
            return GCS_INVALID(call, "The value of %s cannot be applied.", name);
    }
    return S3_OK;
}

/* --- encoding --- */

static bool has_no_member(struct slice attribute)
{
    for (const struct gcs_metadata_field *field = gcs_metadata_fields; field->member; field++)
        if (slice_equal_text(attribute, field->attribute))
            return false;
    return !gcs_list_has(PREFIX "* " NAMES " " PATCH " " ATTRIBUTE_HIDDEN_METADATA, attribute);
}

/* S3 sends every value as a header. */
static enum s3_error add_text(struct gcs_call *call, const char *member, const char *attribute,
                              const json_t *value, struct bytes *out)
{
    if (!json_is_string(value) || !s3_header_value_valid(json_text_string(value)))
        return GCS_INVALID(call, "The value of %.100s must be a string without control characters.",
                           member);
    return attributes_add(out, attribute, json_text_string(value));
}

struct items {
    struct bytes names, hidden;
    size_t bytes, shown_bytes; /* of names and values */
    uint32_t shown_count;
};

static void items_deinit(struct items *items)
{
    bytes_deinit(&items->names);
    bytes_deinit(&items->hidden);
}

static enum s3_error add_item(struct gcs_call *call, const char *name, struct slice value,
                              struct items *items, struct bytes *out)
{
    size_t bytes = strlen(name) + value.bytes;
    items->bytes += bytes;
    if (items->bytes > METADATA_BYTES_MAX)
        return S3_FAIL_SAY(&call->context->failure, S3_METADATA_TOO_LARGE,
                           "The names and values of custom metadata exceed %d bytes.",
                           METADATA_BYTES_MAX);
    AUTO_STRING attribute = mem_format(PREFIX "%s", name);
    for (char *c = attribute; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    if (!s3_header_name_valid(slice_of_text(attribute)) || !s3_header_value_valid(value) ||
        items->shown_bytes + bytes > S3_METADATA_BYTES_MAX ||
        items->shown_count == SHOWN_ITEMS_MAX ||
        attributes_find(bytes_slice(out), attribute).data != NULL) {
        encode_slice(&items->hidden, slice_of_text(name));
        encode_slice(&items->hidden, value);
        return S3_OK;
    }
    items->shown_bytes += bytes;
    items->shown_count++;
    if (strcmp(attribute + strlen(PREFIX), name) != 0)
        bytes_append_format(&items->names, "%s ", name);
    return attributes_add(out, attribute, value);
}

/* With no more digits than identify a number. */
static char *text_of_scalar(const json_t *value)
{
    for (size_t digits = DBL_DIG;; digits++) {
        AUTO_STRING text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(digits));
        if (digits == DBL_DECIMAL_DIG || strtod(text, NULL) == json_number_value(value))
            return TAKE(text);
    }
}

static enum s3_error add_items(struct gcs_call *call, json_t *metadata, struct bytes *out)
{
    if (metadata != NULL && !json_is_null(metadata) && !json_is_object(metadata))
        return GCS_INVALID(call, "The value of metadata must be an object.");
    AUTO_VALUE(items)
    items = {.names.max = 2 * (size_t)S3_METADATA_BYTES_MAX,
             .hidden.max = 3 * (size_t)METADATA_BYTES_MAX};
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(metadata, name, value)
    {
        if (json_is_null(value))
            continue;
        if (name[0] == '\0' || json_is_object(value) || json_is_array(value))
            return GCS_INVALID(call,
                               "An item of metadata needs a name, and a string as its value.");
        /* Google converts numbers and Booleans, which the Node client passes on. */
        AUTO_STRING scalar = json_is_string(value) ? NULL : text_of_scalar(value);
        TRY(add_item(call, name, scalar != NULL ? slice_of_text(scalar) : json_text_string(value),
                     &items, out));
    }
    if (items.names.bytes > 0)
        TRY(attributes_add(out, NAMES, bytes_slice(&items.names)));
    if (items.hidden.bytes == 0)
        return S3_OK;
    AUTO_VALUE(bytes) text = {.max = 2 * items.hidden.max};
    assert(!items.hidden.overflow);
    text_base64(&text, bytes_slice(&items.hidden));
    if (attributes_add(out, ATTRIBUTE_HIDDEN_METADATA, bytes_slice(&text)) != S3_OK)
        return S3_FAIL_SAY(&call->context->failure, S3_METADATA_TOO_LARGE,
                           "cannot store %zu items of metadata: their encoding is too large; use "
                           "fewer items, or shorten fields such as contentDisposition",
                           json_object_size(metadata));
    return S3_OK;
}

enum s3_error gcs_metadata_encode(struct gcs_call *call, json_t *resource, struct slice former,
                                  struct bytes *out)
{
    uint64_t ms = 0;
    struct slice custom_time = gcs_member(resource, "customTime");
    if (custom_time.bytes > 0 && !s3_date_parse_extended(custom_time, &ms))
        return GCS_INVALID(call, "The value of customTime must be a time as in RFC 3339.");
    out->max = META_ATTRIBUTES_BYTES_MAX;
    TRY(attributes_filter(former, has_no_member, out));
    if (gcs_is_empty(json_object_get(resource, "contentType")))
        TRY(attributes_add(out, "content-type", SLICE_LITERAL("application/octet-stream")));
    for (const struct gcs_metadata_field *field = gcs_metadata_fields; field->member; field++) {
        const json_t *value = json_object_get(resource, field->member);
        if (!gcs_is_empty(value))
            TRY(add_text(call, field->member, field->attribute, value, out));
    }
    return add_items(call, json_object_get(resource, "metadata"), out);
}

/* --- metagenerations --- */

struct gcs_revision gcs_revision_of(const struct object *object)
{
    struct slice text = attributes_find(object->attributes, PATCH);
    struct gcs_revision revision;
    uint64_t stamp = 0;
    if (text.bytes > 0 && text_parse_u64(slice_take_field(&text, ' '), UINT64_MAX, &stamp) == OK &&
        stamp == object->stamp &&
        text_parse_u64(slice_take_field(&text, ' '), INT64_MAX, &revision.metageneration) == OK &&
        text_parse_u64(text, S3_DATE_MS_MAX, &revision.updated_ms) == OK)
        return revision;
    return (struct gcs_revision){.metageneration = 1, .updated_ms = object->modified_ms};
}

enum s3_error gcs_revision_add(const struct object *object, uint64_t now_ms,
                               struct bytes *attributes)
{
    struct gcs_revision former = gcs_revision_of(object);
    AUTO_STRING text =
        mem_format("%" PRIu64 " %" PRIu64 " %" PRIu64, object->stamp, former.metageneration + 1,
                   now_ms > former.updated_ms ? now_ms : former.updated_ms);
    return attributes_add(attributes, PATCH, slice_of_text(text));
}
