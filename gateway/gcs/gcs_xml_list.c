/* Listings of the XML API. They differ from S3's in having generations, and always a marker for
 * the next page. Versions are listed as in gcs_list.c. */
#include "gcs_metadata.h"
#include "gcs_operations.h"
#include "listing.h"
#include "listing_token.h"
#include "object_list.h"
#include "s3/name.h"

#include <inttypes.h>

enum { ENTRIES_PER_TURN = 32, TOKEN_BYTES_MAX = LISTING_TOKEN_CHARS_MAX + 32 };

struct xml_lister {
    struct gcs_call *call;
    bool has_versions, has_tokens;
    struct listing listing;
    struct bytes after;
};

static void xml_lister_deinit(struct xml_lister *lister)
{
    bytes_deinit(&lister->after);
}

/* A continuation token is GENERATION.LISTING_TOKEN. */
static enum s3_error read_position(struct xml_lister *lister)
{
    struct gcs_call *call = lister->call;
    struct list_query *query = &lister->listing.query;
    struct slice token = gcs_parameter(call, "continuation-token");
    struct slice number = gcs_parameter(call, "generation-marker");
    query->after = gcs_parameter(call, lister->has_tokens ? "start-after" : "marker");
    TRY(s3_key_prefix_check(query->after));
    if (token.bytes > 0) {
        number = slice_take_field(&token, '.');
        if (!listing_token_parse(token, &lister->after))
            return GCS_INVALID(call, "The continuation-token is not one of this listing.");
        query->after = bytes_slice(&lister->after);
    }
    struct gcs_number generation;
    TRY(gcs_number_parse(call, "generation-marker", number, &generation));
    query->after_stamp = lister->has_versions && query->after.bytes > 0 ? generation.value : 0;
    return S3_OK;
}

static void write_next(struct xml_writer *xml, const struct xml_lister *lister,
                       const struct list_entry *last)
{
    uint64_t generation = lister->has_versions && !last->is_prefix ? last->stamp : 0;
    if (lister->has_tokens) {
        AUTO_VALUE(bytes) token = {.max = TOKEN_BYTES_MAX};
        bytes_append_format(&token, "%" PRIu64 ".", generation);
        listing_token_append(&token, last->key);
        xml_element(xml, "NextContinuationToken", bytes_slice(&token));
        return;
    }
    xml_element_key(xml, "NextMarker", last->key);
    if (generation != 0)
        xml_element_u64(xml, "NextGenerationMarker", generation);
}

static enum s3_error write_object(struct io *io, struct xml_writer *xml,
                                  const struct xml_lister *lister, struct list_entry entry)
{
    struct object object;
    bool shows_attributes = false;
    TRY(object_list_details(io, lister->call->context, &entry, &object, &shows_attributes));
    entry.checksum_algorithm = CHECKSUM_NONE;
    xml_open(xml, lister->has_versions ? "Version" : "Contents");
    listing_object(xml, lister->call->context, &entry, NULL);
    xml_element_u64(xml, "Generation", object.stamp);
    xml_element_u64(xml, "MetaGeneration", gcs_revision_of(&object).metageneration);
    if (lister->has_versions)
        xml_element_bool(xml, "IsLatest", entry.is_latest);
    xml_close(xml);
    return S3_OK;
}

static enum s3_error list(struct io *io, struct context *context, void *argument)
{
    struct xml_lister *lister = argument;
    struct listing *listing = &lister->listing;
    AUTO(list_page) page = NULL;
    TRY(listing_from_request(context, "max-keys", "MaxKeys", listing));
    TRY(read_position(lister));
    listing->query.with_details = true;
    TRY(object_list(io, context, &listing->query, &page));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = listing_begin(context, listing, "ListBucketResult", &document);
    if (!lister->has_tokens)
        xml_element_key(&xml, "Marker", listing->query.after);
    if (listing_next(page).data != NULL)
        write_next(&xml, lister, &page->entries[page->count - 1]);
    listing_parameters(&xml, listing, page);
    uint32_t count = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct list_entry *entry = &page->entries[i];
        count += entry->is_prefix || entry->details.bytes > 0;
        if (!entry->is_prefix && entry->details.bytes > 0)
            TRY(write_object(io, &xml, lister, *entry));
        if (i % ENTRIES_PER_TURN == ENTRIES_PER_TURN - 1)
            TRY(s3_error_from(io_yield(io), "listing"));
    }
    listing_common_prefixes(&xml, page);
    if (lister->has_tokens)
        xml_element_u64(&xml, "KeyCount", count);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

enum s3_error gcs_xml_list(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(xml_lister)
    lister = {.call = call,
              .has_versions = gcs_has_parameter(call, "versions") &&
                              !gcs_list_has("false", gcs_parameter(call, "versions")),
              .has_tokens = gcs_names("2", gcs_parameter(call, "list-type")),
              .after.max = LISTING_TOKEN_NAME_BYTES_MAX};
    struct s3_pair query[] = {
        {SLICE_LITERAL("versions"), .value = slice_of_text(lister.has_versions ? "" : NULL)},
        {SLICE_LITERAL("prefix"), .value = gcs_parameter(call, "prefix")},
        {SLICE_LITERAL("delimiter"), .value = gcs_parameter(call, "delimiter")},
        {SLICE_LITERAL("max-keys"), .value = gcs_parameter(call, "max-keys")},
        {SLICE_LITERAL("encoding-type"), .value = gcs_parameter(call, "encoding-type")},
    };
    struct inner_request request = {
        .method = "GET",
        .operation = lister.has_versions ? S3_OP_LIST_OBJECT_VERSIONS : S3_OP_LIST_OBJECTS,
        .bucket = call->bucket,
        .query = query,
        .query_count = sizeof query / sizeof query[0],
    };
    return inner_request_run(io, call->context, &request, list, &lister);
}
