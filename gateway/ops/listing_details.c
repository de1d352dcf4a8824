/* See listing_details.h. */
#include "listing_details.h"

#include "attributes.h"
#include "base/mem.h"
#include "object_list.h"
#include "s3/tagging.h"

#include <ctype.h>

enum {
    PAGE_BYTES = 1 << 20,        /* the entry that reaches this size is the last of its page */
    ENTRY_BYTES_MAX = 256 << 10, /* escaped attributes and tags */
    ENTRIES_PER_TURN = 32,       /* before other requests of the reactor run */
};

void listing_details_deinit(struct listing_details *details)
{
    bytes_deinit(&details->xml);
    mem_free(details->ends);
}

/* The name becomes that of an element, so one that XML cannot express is left out. mc looks up user
 * metadata as X-Amz-Meta-Some-Name. */
static void write_attribute(void *xml, struct slice name, struct slice value)
{
    AUTO_STRING element = slice_to_text(name);
    bool is_metadata = slice_starts_with(name, SLICE_LITERAL("x-amz-meta-"));
    if (strspn(element, "abcdefghijklmnopqrstuvwxyz0123456789-._") != name.bytes)
        return;
    for (size_t i = 0; is_metadata && i < name.bytes; i++)
        if (i == 0 || element[i - 1] == '-')
            element[i] = (char)toupper((unsigned char)element[i]);
    xml_element(xml, element, value);
}

static enum s3_error write_tags(struct xml_writer *xml, struct slice encoded)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX];
    uint32_t count = 0;
    AUTO_VALUE(bytes) query = {.max = ENTRY_BYTES_MAX};
    TRY(s3_error_from(tags_decode(encoded, tags, &count), "object tags"));
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0)
            bytes_append_byte(&query, '&');
        s3_uri_encode(&query, tags[i].key, false);
        bytes_append_byte(&query, '=');
        s3_uri_encode(&query, tags[i].value, false);
    }
    xml_element(xml, "UserTags", bytes_slice(&query));
    return S3_OK;
}

static enum s3_error load_entry(struct io *io, struct context *context,
                                const struct list_entry *entry, struct bytes *out)
{
    struct object object;
    bool shows_attributes = false;
    TRY(object_list_details(io, context, entry, &object, &shows_attributes));
    struct xml_writer xml = xml_fragment(out);
    if (shows_attributes) {
        xml_open(&xml, "UserMetadata");
        attributes_for_each(object.attributes, write_attribute, &xml);
        xml_close(&xml);
    }
    return object.tags.bytes > 0 ? write_tags(&xml, object.tags) : S3_OK;
}

bool listing_details_are_requested(const struct context *context)
{
    return slice_equal_text(s3_request_query(context->request, "metadata"), "true");
}

enum s3_error listing_details_load(struct io *io, struct context *context, struct list_page *page,
                                   struct listing_details *details)
{
    if (!listing_details_are_requested(context) || page->count == 0)
        return S3_OK;
    details->xml.max = PAGE_BYTES + ENTRY_BYTES_MAX;
    details->ends = mem_alloc_array(page->count, sizeof *details->ends);
    TRY(context_charge(io, context, details->xml.max));
    for (uint32_t i = 0; i < page->count; i++) {
        const struct list_entry *entry = &page->entries[i];
        if (details->xml.bytes >= PAGE_BYTES) {
            page->count = i;
            page->truncated = true;
            break;
        }
        if (!entry->is_prefix && entry->details.bytes > 0)
            TRY(load_entry(io, context, entry, &details->xml));
        details->ends[i] = details->xml.bytes;
        if (i % ENTRIES_PER_TURN == ENTRIES_PER_TURN - 1)
            TRY(s3_error_from(io_yield(io), "listing"));
    }
    return details->xml.overflow ? S3_FAIL(S3_INTERNAL_ERROR, "details of an entry too large")
                                 : S3_OK;
}

void listing_details_write(struct xml_writer *xml, const struct listing_details *details,
                           uint32_t index)
{
    if (details->ends == NULL)
        return;
    struct slice until = slice_first(bytes_slice(&details->xml), details->ends[index]);
    bytes_append(xml->out, slice_skip(until, index == 0 ? 0 : details->ends[index - 1]));
}
