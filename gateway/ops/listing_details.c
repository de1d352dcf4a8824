/* See listing_details.h. */
#include "listing_details.h"

#include "attributes.h"
#include "base/mem.h"
#include "decision.h"
#include "s3/policy_operation.h"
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

static enum s3_error is_allowed(struct io *io, struct context *context, enum s3_operation operation,
                                const struct request_details *details, bool *out_allowed)
{
    const struct s3_operation_policy *row = s3_operation_policy(operation);
    struct decision decision = {.allowed = true};
    if (!decision_is_foregone(context, &context->bucket)) {
        AUTO_VALUE(policy_values)
        values = decision_values(io, context, &context->bucket, row->keys, details);
        struct s3_policy_question question = decision_question(&values, row->action);
        TRY(decision_make(&question, &decision));
    }
    *out_allowed = decision.allowed;
    return S3_OK;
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

static void update_entry(struct list_entry *entry, const struct object *object)
{
    entry->modified_ms = object->modified_ms;
    entry->bytes = object->bytes;
    entry->etag = object->etag;
    entry->checksum_algorithm = object->checksum.algorithm;
    entry->checksum_type = object->checksum.type;
    entry->storage_class = object->storage_class;
}

static enum s3_error load_entry(struct io *io, struct context *context, struct list_entry *entry,
                                struct bytes *out)
{
    struct version_ref version = {.choice = VERSION_LATEST};
    AUTO(object) object = NULL;
    if (s3_request_operation(context->request) == S3_OP_LIST_OBJECT_VERSIONS)
        version = entry->has_id ? (struct version_ref){VERSION_STAMPED, entry->stamp}
                                : (struct version_ref){VERSION_NULL, 0};
    enum err err = meta_version_find(io, context->gateway->options.meta, context->bucket.id,
                                     entry->key, &version, false, &object);
    if (err == ERR_NOT_FOUND || (err == OK && object->is_marker))
        return S3_OK; /* deleted since it was listed */
    TRY(s3_error_from(err, "listed object"));
    if (object->stamp != entry->stamp)
        update_entry(entry, object);

    struct request_details details = {.key = entry->key, .version = &version, .object = object};
    struct xml_writer xml = xml_fragment(out);
    bool allowed = false;
    TRY(is_allowed(io, context, S3_OP_HEAD_OBJECT, &details, &allowed));
    if (allowed) {
        xml_open(&xml, "UserMetadata");
        attributes_for_each(object->attributes, write_attribute, &xml);
        xml_close(&xml);
    }
    if (object->tags.bytes == 0)
        return S3_OK;
    TRY(is_allowed(io, context, S3_OP_GET_OBJECT_TAGGING, &details, &allowed));
    return allowed ? write_tags(&xml, object->tags) : S3_OK;
}

enum s3_error listing_details_load(struct io *io, struct context *context, struct list_page *page,
                                   struct listing_details *details)
{
    if (!slice_equal_text(s3_request_query(context->request, "metadata"), "true") ||
        page->count == 0)
        return S3_OK;
    details->xml.max = PAGE_BYTES + ENTRY_BYTES_MAX;
    details->ends = mem_alloc_array(page->count, sizeof *details->ends);
    TRY(context_charge(io, context, details->xml.max));
    for (uint32_t i = 0; i < page->count; i++) {
        struct list_entry *entry = &page->entries[i];
        if (details->xml.bytes >= PAGE_BYTES) {
            page->count = i;
            page->truncated = true;
            break;
        }
        if (!entry->is_prefix && !entry->is_marker)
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
