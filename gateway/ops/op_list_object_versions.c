/* ListObjectVersions: every version and delete marker, the newest of a key first. */
#include "elements.h"
#include "listing.h"
#include "listing_details.h"
#include "minio_names.h"
#include "object_list.h"
#include "operations.h"
#include "owner.h"
#include "version_id.h"

/* Behind which version of the key marker the page begins; without one behind all of them. */
static enum s3_error take_version_marker(struct io *io, struct context *context,
                                         struct listing *listing)
{
    const char *name = "version-id-marker";
    struct slice text = s3_request_query(context->request, name);
    struct version_ref ref;
    if (text.bytes == 0)
        return S3_OK;
    if (listing->query.after.bytes == 0)
        return s3_fail_argument(&context->failure, name, text,
                                "A version-id marker cannot be specified without a key marker.");
    if (version_id_parse(context, text, &ref) != S3_OK)
        return s3_fail_argument(&context->failure, name, text, "Invalid version id specified");
    struct named_object named = {.key = listing->query.after, .version_id = text, .version = ref};
    AUTO_VALUE(bytes) spelling = {0};
    if (named.key.bytes <= META_KEY_BYTES_MAX) /* a marker need not be a key */
        TRY(minio_names_resolve(io, context, &context->bucket, &named, &spelling));
    listing->query.after_stamp = named.version.stamp;
    if (ref.choice != VERSION_NULL || context->bucket.snapshot != 0)
        return S3_OK;
    AUTO(object) object = NULL;
    enum err err = meta_version_find(io, context->gateway->options.meta, context->bucket.id,
                                     listing->query.after, &ref, false, &object);
    if (err != ERR_NOT_FOUND)
        TRY(s3_error_from(err, "version marker"));
    /* The position of a deleted null version is unknown. Starting over at the key's newest version
     * skips nothing, and repeats nothing for the markers that next_marker makes. */
    listing->query.after_stamp = err == OK ? object->stamp : UINT64_MAX;
    return S3_OK;
}

/* "null" identifies a position only for the latest version of a key. Any other null version is
 * marked by its stamp, which still works after the version is deleted or replaced. */
static struct version_id next_marker(const struct list_entry *last)
{
    return version_id_of(last->has_id || !last->is_latest, last->stamp);
}

static void write_marker(struct xml_writer *xml, const struct list_entry *entry, const char *owner)
{
    xml_element_key(xml, "Key", entry->key);
    element_time(xml, "LastModified", entry->modified_ms);
    owner_element(xml, "Owner", owner);
}

static void write_version(struct xml_writer *xml, const struct context *context,
                          const struct list_page *page, const struct listing_details *details,
                          uint32_t index)
{
    const struct list_entry *entry = &page->entries[index];
    const char *owner = context->bucket.owner;
    xml_open(xml, entry->is_marker ? "DeleteMarker" : "Version");
    struct version_id id = version_id_of(entry->has_id, entry->stamp);
    xml_element_text(xml, "VersionId", id.text);
    xml_element_bool(xml, "IsLatest", entry->is_latest);
    if (entry->is_marker)
        write_marker(xml, entry, owner);
    else
        listing_object(xml, context, entry, owner);
    listing_details_write(xml, details, index);
    xml_close(xml);
}

static void write_answer(struct context *context, const struct listing *listing,
                         const struct list_page *page, const struct listing_details *details,
                         struct bytes *document)
{
    struct xml_writer xml = listing_begin(context, listing, "ListVersionsResult", document);
    xml_element_key(&xml, "KeyMarker", listing->query.after);
    xml_element(&xml, "VersionIdMarker", s3_request_query(context->request, "version-id-marker"));
    struct slice next = listing_next(page);
    if (next.data != NULL) {
        const struct list_entry *last = &page->entries[page->count - 1];
        struct version_id id = next_marker(last);
        xml_element_key(&xml, "NextKeyMarker", next);
        if (!last->is_prefix)
            xml_element_text(&xml, "NextVersionIdMarker", id.text);
    }
    listing_parameters(&xml, listing, page);
    for (uint32_t i = 0; i < page->count; i++) {
        if (!page->entries[i].is_prefix)
            write_version(&xml, context, page, details, i);
    }
    listing_common_prefixes(&xml, page);
    xml_finish(&xml);
}

enum s3_error op_list_object_versions(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    struct listing listing;
    TRY(listing_from_request(context, "max-keys", "MaxKeys", &listing));
    TRY(listing_key(context, "key-marker", &listing.query.after));
    TRY(take_version_marker(io, context, &listing));
    listing.query.with_details = listing_details_are_requested(context);

    AUTO(list_page) page = NULL;
    TRY(object_list(io, context, &listing.query, &page));
    AUTO_VALUE(listing_details) details = {0};
    TRY(listing_details_load(io, context, page, &details));

    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    write_answer(context, &listing, page, &details, &document);
    return context_respond_xml(io, context, 200, &document);
}
