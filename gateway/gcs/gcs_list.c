/* objects.list. The versions of a name are listed newest first, and delete markers are left out. */
#include "admission.h"
#include "base/text.h"
#include "gcs_crc.h"
#include "gcs_operations.h"
#include "gcs_resource.h"
#include "listing_token.h"
#include "object_list.h"
#include "s3/date.h"
#include "s3/name.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    ENTRY_BYTES = 4 << 10,    /* that a resource takes in memory, besides its texts */
    PAGE_BYTES_MAX = 6 << 20, /* the entry that reaches this size is the last of its page */
    ENTRIES_PER_TURN = 32,    /* before other requests of the reactor run */
    TOKEN_BYTES_MAX = LISTING_TOKEN_CHARS_MAX + 64,
};

struct lister {
    struct gcs_call *call;
    struct list_query query;
    struct slice start, end; /* of the names; empty: no bound */
    bool has_versions, has_trailing_delimiter;
    struct bytes after;
    uint64_t deleted_ms; /* of the next version, unless it is the latest: the time of the last */
    json_t *items, *prefixes;
    size_t bytes;
};

static void lister_deinit(struct lister *lister)
{
    bytes_deinit(&lister->after);
    json_decref(lister->items);
    json_decref(lister->prefixes);
}

/* A page token is STAMP.DELETED_MS.LISTING_TOKEN, of the last entry. */
static json_t *token_after(const struct lister *lister, const struct list_entry *entry)
{
    AUTO_VALUE(bytes) token = {.max = TOKEN_BYTES_MAX};
    bytes_append_format(&token, "%" PRIu64 ".%" PRIu64 ".",
                        lister->has_versions && !entry->is_prefix ? entry->stamp : 0,
                        entry->modified_ms);
    listing_token_append(&token, entry->key);
    return gcs_string(bytes_slice(&token));
}

static enum s3_error read_position(struct lister *lister)
{
    struct slice token = gcs_parameter(lister->call, "pageToken");
    if (token.bytes > 0) {
        if (text_parse_u64(slice_take_field(&token, '.'), UINT64_MAX, &lister->query.after_stamp) !=
                OK ||
            text_parse_u64(slice_take_field(&token, '.'), S3_DATE_MS_MAX, &lister->deleted_ms) !=
                OK ||
            !listing_token_parse(token, &lister->after))
            return GCS_INVALID(lister->call, "The pageToken is not one of this listing.");
    } else if (lister->start.bytes > 0) {
        /* The listing is exclusive, so it begins at a text that sorts right before startOffset. No
         * name has the bytes 0 or 0xff. */
        uint8_t last = lister->start.data[lister->start.bytes - 1];
        bytes_append(&lister->after, slice_first(lister->start, lister->start.bytes - 1));
        if (last > 1)
            bytes_append_byte(&lister->after, (uint8_t)(last - 1));
        if (last > 1 && lister->after.bytes < S3_KEY_BYTES_MAX)
            bytes_append_byte(&lister->after, 0xff);
    }
    lister->query.after = bytes_slice(&lister->after);
    return S3_OK;
}

static enum s3_error read_query(struct lister *lister)
{
    struct gcs_call *call = lister->call;
    struct gcs_number max;
    TRY(gcs_parameter_number(call, "maxResults", &max));
    lister->query = (struct list_query){
        .prefix = gcs_parameter(call, "prefix"),
        .delimiter = gcs_parameter(call, "delimiter"),
        .with_details = true,
        .max = max.value == 0 || max.value > META_LIST_MAX ? META_LIST_MAX : (uint32_t)max.value,
    };
    lister->start = gcs_parameter(call, "startOffset");
    lister->end = gcs_parameter(call, "endOffset");
    lister->has_versions = gcs_parameter_is_true(call, "versions");
    lister->has_trailing_delimiter = gcs_parameter_is_true(call, "includeTrailingDelimiter");
    if (lister->has_versions && lister->has_trailing_delimiter)
        return gcs_refuse(call, "combination", SLICE_LITERAL("versions&includeTrailingDelimiter"));
    TRY(s3_key_prefix_check(lister->query.prefix));
    TRY(s3_key_prefix_check(lister->query.delimiter));
    TRY(s3_key_prefix_check(lister->start));
    return read_position(lister);
}

static enum s3_error add_item(struct io *io, struct lister *lister, const struct list_entry *entry)
{
    struct object object;
    bool shows_attributes = false;
    TRY(object_list_details(io, lister->call->context, entry, &object, &shows_attributes));
    if (!shows_attributes) /* S3's listings have the ETag, but not the checksum */
        object.checksum = (struct object_checksum){0};
    struct gcs_hashes hashes = gcs_hashes_of_stored(&object);
    if (shows_attributes && !gcs_hashes_are_hidden(&object)) /* no call to the KMS for each item */
        gcs_crc_supply(io, lister->call, &object, GCS_CRC_INCIDENTAL, &hashes);
    json_t *resource = NULL;
    TRY(gcs_resource_new(io, lister->call, &object, &hashes, &resource));
    if (lister->has_versions && !entry->is_latest)
        (void)json_object_set_new(resource, "timeDeleted", gcs_time(lister->deleted_ms));
    (void)json_array_append_new(lister->items, resource);
    lister->bytes += ENTRY_BYTES + 8 * (object.key.bytes + object.attributes.bytes);
    return S3_OK;
}

static enum s3_error add_entry(struct io *io, struct lister *lister, const struct list_entry *entry)
{
    if (entry->is_prefix)
        (void)json_array_append_new(lister->prefixes, gcs_string(entry->key));
    bool has_item =
        entry->details.bytes > 0 && (!entry->is_prefix || lister->has_trailing_delimiter);
    if (has_item && slice_compare(entry->key, lister->start) >= 0)
        TRY(add_item(io, lister, entry));
    lister->deleted_ms = entry->modified_ms;
    return S3_OK;
}

static enum s3_error list(struct io *io, struct context *context, void *argument)
{
    struct lister *lister = argument;
    AUTO(list_page) page = NULL;
    lister->query.bucket_id = context->bucket.id;
    TRY(admit_listing(io, context, (size_t)lister->query.max * (PAGE_BYTES_MAX / META_LIST_MAX)));
    TRY(object_list(io, context, &lister->query, &page));
    bool has_more = page->truncated;
    uint32_t count = 0;
    for (; count < page->count; count++) {
        const struct list_entry *entry = &page->entries[count];
        bool is_past_end = lister->end.bytes > 0 && slice_compare(entry->key, lister->end) >= 0;
        if (is_past_end || lister->bytes >= PAGE_BYTES_MAX) {
            has_more = !is_past_end;
            break;
        }
        TRY(add_entry(io, lister, entry));
        if (count % ENTRIES_PER_TURN == ENTRIES_PER_TURN - 1)
            TRY(s3_error_from(io_yield(io), "listing"));
    }
    lister->call->response =
        json_pack("{s:s, s:o*, s:O*, s:O*}", "kind", "storage#objects", "nextPageToken",
                  has_more && count > 0 ? token_after(lister, &page->entries[count - 1]) : NULL,
                  "prefixes", json_array_size(lister->prefixes) > 0 ? lister->prefixes : NULL,
                  "items", json_array_size(lister->items) > 0 ? lister->items : NULL);
    return S3_OK;
}

enum s3_error gcs_object_list(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(lister)
    lister = {.call = call,
              .after.max = LISTING_TOKEN_NAME_BYTES_MAX,
              .items = json_array(),
              .prefixes = json_array()};
    TRY(read_query(&lister));
    struct s3_pair query[] = {
        {slice_of_text(lister.has_versions ? "versions" : "list-type"),
         .value = slice_of_text(lister.has_versions ? "" : "2")},
        {SLICE_LITERAL("prefix"), .value = lister.query.prefix},
        {SLICE_LITERAL("delimiter"), .value = lister.query.delimiter},
        {SLICE_LITERAL("max-keys"), .value = gcs_parameter(call, "maxResults")},
    };
    char max[16];
    (void)snprintf(max, sizeof max, "%" PRIu32, lister.query.max); /* it fits */
    if (query[3].value.data != NULL) /* policies see the limit that applies */
        query[3].value = slice_of_text(max);
    struct inner_request request = {
        .method = "GET",
        .operation = lister.has_versions ? S3_OP_LIST_OBJECT_VERSIONS : S3_OP_LIST_OBJECTS_V2,
        .bucket = call->bucket,
        .query = query,
        .query_count = sizeof query / sizeof query[0],
    };
    return inner_request_run(io, call->context, &request, list, &lister);
}
