/* CopyObject: the copy refers to its source's blocks, no bytes move. Only a checksum that the
 * source has not makes it read them, and another storage class or other encryption makes it write
 * them again. So does a source in another key range (copy_across.h). */
#include "attributes.h"
#include "authorize.h"
#include "bucket_lifecycle.h"
#include "context_class.h"
#include "context_events.h"
#include "copy_across.h"
#include "copy_source.h"
#include "elements.h"
#include "object_rewrite.h"
#include "object_writer.h"
#include "operations.h"
#include "protection.h"
#include "quota_check.h"
#include "tag_set.h"
#include "version_id.h"

#include <inttypes.h>

enum { LOOKUPS_MAX = 5 }; /* of a source that is replaced between the look-up and the copy */
#define COPY_BYTES_MAX (UINT64_C(5) << 30)

struct copy {
    struct copy_source source;
    bool replace_attributes;
    bool replace_tags;
    struct bytes tags;                /* encoded, when they replace */
    enum checksum_algorithm checksum; /* asked for; NONE keeps the source's */
    struct write_conditions conditions;
    struct object_protection protection;
    struct bytes acl;
    uint8_t storage_class;
    struct encryption encryption; /* that was requested for the copy */
};

/* COPY (the default) or REPLACE. */
static enum s3_error parse_directive(struct context *context, const char *header,
                                     const char *unknown, bool *out_replace)
{
    struct slice value = s3_request_header(context->request, header);
    *out_replace = slice_equal_text(value, "REPLACE");
    if (value.bytes == 0 || *out_replace || slice_equal_text(value, "COPY"))
        return S3_OK;
    return s3_fail_argument(&context->failure, header, value, unknown);
}

static enum s3_error parse_checksum(struct context *context, enum checksum_algorithm *out_algorithm)
{
    struct slice name = s3_request_header(context->request, "x-amz-checksum-algorithm");
    *out_algorithm = CHECKSUM_NONE;
    if (name.bytes == 0)
        return S3_OK;
    *out_algorithm = checksum_by_name(name);
    if (*out_algorithm == CHECKSUM_NONE)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST, "%s",
                           checksum_unsupported_message);
    return S3_OK;
}

static enum s3_error parse(struct context *context, struct copy *copy)
{
    TRY(context_refuse_unsupported(context));
    TRY(s3_request_metadata_check(context->request, &context->failure)); /* used or not */
    TRY(context_write_conditions(context, &copy->conditions));
    TRY(parse_directive(context, "x-amz-metadata-directive", "Unknown metadata directive.",
                        &copy->replace_attributes));
    TRY(parse_directive(context, "x-amz-tagging-directive", "Unknown tagging directive.",
                        &copy->replace_tags));
    copy->tags.max = TAGS_BYTES_MAX;
    if (copy->replace_tags)
        TRY(tag_set_from_header(context, &copy->tags));
    return parse_checksum(context, &copy->checksum);
}

static bool is_onto_itself(const struct context *context, const struct copy *copy)
{
    return copy->source.version.choice == VERSION_LATEST && /* an old one comes back */
           copy->source.bucket.id == context->bucket.id &&
           slice_equal(copy->source.name.key, s3_request_key(context->request));
}

static enum s3_error refuse_no_change(struct context *context, const struct copy *copy)
{
    const struct s3_request *request = context->request;
    bool changes =
        copy->replace_attributes || copy->checksum != CHECKSUM_NONE ||
        copy->encryption.settings.mode != SSE_NONE ||
        s3_request_header(request, "x-amz-copy-source-server-side-encryption-customer-key").bytes >
            0 ||
        s3_request_header(request, "x-amz-storage-class").bytes > 0 ||
        s3_request_header(request, "x-amz-website-redirect-location").bytes > 0;
    if (changes || !is_onto_itself(context, copy))
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                       "This copy request is illegal because it is trying to copy an object to "
                       "itself without changing the object's metadata, storage class, website "
                       "redirect location or encryption attributes.");
}

static enum s3_error find_source(struct io *io, struct context *context, const struct copy *copy,
                                 struct encryption *encryption, struct object **out_object)
{
    AUTO(object) object = NULL;
    TRY(copy_source_find(io, context, &copy->source, encryption, &object));
    if (object->bytes > COPY_BYTES_MAX)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "The specified copy source is larger than the maximum allowable size "
                           "for a copy source: %" PRIu64,
                           COPY_BYTES_MAX);
    *out_object = TAKE(object);
    return S3_OK;
}

static enum s3_error digest_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                                  size_t bytes)
{
    (void)io;
    digest_update(argument, buf_slice(buf, offset, bytes));
    return S3_OK;
}

/* What says of the copy which bytes it has. */
struct sums {
    bool replace_etag; /* that of a multipart object is no MD5 of its data */
    struct object_etag etag;
    struct object_checksum checksum;
};

/* The copy of a multipart object has the MD5 and the checksum of the whole (API_Object, ETag; User
 * Guide, "Checking object integrity"). Of one part they are known, and CRCs of parts combine. */
static enum s3_error sums_of_parts(struct io *io, struct context *context,
                                   const struct object *source, bool *out_stale, struct sums *sums)
{
    enum checksum_algorithm algorithm = (enum checksum_algorithm)source->checksum.algorithm;
    bool composite = source->checksum.type == CHECKSUM_COMPOSITE;
    bool combines = composite && checksum_type_allowed(algorithm, CHECKSUM_FULL_OBJECT);
    if (source->etag.part_count != 1 && !combines)
        return S3_OK;
    AUTO(part_page) page = NULL;
    enum err err =
        meta_object_parts(io, context->gateway->options.meta, source, 0, META_PARTS_MAX, &page);
    *out_stale = err == ERR_STALE;
    TRY(s3_error_from(err, "parts of the copy source"));
    if (page->count != source->etag.part_count)
        return S3_FAIL(S3_INTERNAL_ERROR, "the copy source's part count does not match its ETag");
    if (page->count == 1) {
        sums->replace_etag = true;
        sums->etag = page->parts[0].etag;
        if (composite)
            sums->checksum = page->parts[0].checksum;
        return S3_OK;
    }
    AUTO(multipart_digest) digest =
        multipart_digest_new(context->gateway->methods, algorithm, CHECKSUM_FULL_OBJECT);
    for (uint32_t i = 0; i < page->count; i++) {
        struct checksum part = checksum_of_object(&page->parts[i].checksum, 0);
        multipart_digest_add(digest, page->parts[i].etag.md5, &part, page->parts[i].bytes);
    }
    struct etag ignored;
    struct checksum whole;
    multipart_digest_finish(digest, &ignored, &whole);
    sums->checksum = checksum_to_object(&whole);
    return S3_OK;
}

/* Read all of the source for a checksum that nobody has; its MD5 comes with it. */
static enum s3_error sums_of_bytes(struct io *io, struct context *context, const struct copy *copy,
                                   const struct object *source, const struct encryption *encryption,
                                   struct read_guard *guard, bool *out_stale, struct sums *sums)
{
    bool multipart = source->etag.part_count > 0;
    AUTO(digest) digest = digest_new(context->gateway->methods,
                                     digest_bit(copy->checksum) | (multipart ? DIGEST_MD5 : 0));
    AUTO(object_reader) reader = NULL;
    struct range whole = {.offset = 0, .bytes = source->bytes};
    enum err err = object_reader_open(io, context, source, encryption, whole, guard, &reader);
    *out_stale = err == ERR_STALE;
    TRY(s3_error_from(err, "copy source extents"));
    TRY(object_reader_run(io, reader, digest_piece, digest));
    struct digest_values values;
    digest_finish(digest, &values);
    struct checksum checksum = digest_checksum(&values, copy->checksum);
    sums->checksum = checksum_to_object(&checksum);
    if (multipart) {
        sums->replace_etag = true;
        sums->etag = (struct object_etag){0};
        memcpy(sums->etag.md5, values.md5, sizeof sums->etag.md5);
    }
    return S3_OK;
}

/* *out_stale: the source was replaced. */
static enum s3_error sums_of_copy(struct io *io, struct context *context, const struct copy *copy,
                                  const struct object *source, const struct encryption *encryption,
                                  struct read_guard *guard, bool *out_stale, struct sums *out_sums)
{
    *out_sums = (struct sums){.etag = source->etag, .checksum = source->checksum};
    if (source->etag.part_count > 0)
        TRY(sums_of_parts(io, context, source, out_stale, out_sums));
    bool known = out_sums->checksum.algorithm == copy->checksum &&
                 out_sums->checksum.type == CHECKSUM_FULL_OBJECT;
    if (copy->checksum == CHECKSUM_NONE || known)
        return S3_OK;
    return sums_of_bytes(io, context, copy, source, encryption, guard, out_stale, out_sums);
}

static enum s3_error answer(struct io *io, struct context *context, const struct sums *sums,
                            const struct object_written *written)
{
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "CopyObjectResult", true);
    struct checksum checksum = checksum_of_object(&sums->checksum, sums->etag.part_count);
    element_time(&xml, "LastModified", written->modified_ms);
    element_object_etag(&xml, &sums->etag);
    if (checksum.algorithm != CHECKSUM_NONE)
        xml_element_text(&xml, "ChecksumType", checksum_type_name(checksum.type));
    element_checksum(&xml, &checksum);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

/* --- into another storage class, or with other encryption --- */

static bool shares_blocks(const struct copy *copy, const struct object *source,
                          const struct encryption *encryption)
{
    if (source->storage_class != copy->storage_class && !layout_is_small(source->layout))
        return false;
    /* The sums of the whole, derived from those of the parts, would give the content away. */
    if (encryption_hides_digests(encryption) && source->etag.part_count > 0)
        return false;
    return encryption_is_same(encryption, &copy->encryption);
}

static enum checksum_algorithm algorithm_of_copy(const struct copy *copy,
                                                 const struct object *source)
{
    if (copy->checksum != CHECKSUM_NONE)
        return copy->checksum;
    enum checksum_algorithm inherited = (enum checksum_algorithm)source->checksum.algorithm;
    return inherited != CHECKSUM_NONE ? inherited : CHECKSUM_CRC64NVME;
}

/* As in S3, the copy is an object of one part, with the MD5 and the checksum of all its bytes. */
static enum s3_error rewrite(struct io *io, struct context *context, struct copy *copy,
                             const struct object *source, const struct encryption *encryption,
                             struct slice attributes, struct read_guard *guard, bool *out_stale)
{
    struct slice key = s3_request_key(context->request);
    struct object_put put = {
        .conditions = copy->conditions,
        .attributes = attributes,
        .tags = copy->replace_tags ? bytes_slice(&copy->tags) : source->tags,
        .protection = copy->protection,
    };
    /* Rewriting an object in place must not undo a write that happens meanwhile. */
    bool in_place = is_onto_itself(context, copy) && (put.conditions.kind == CONDITION_NONE ||
                                                      put.conditions.kind == CONDITION_PRESENT);
    if (in_place)
        put.conditions = (struct write_conditions){.kind = CONDITION_STAMP, .stamp = source->stamp};
    AUTO(object_reader) reader = NULL;
    AUTO(object_writer) writer = NULL;
    TRY(quota_check(io, context, key, 0, 0, source->bytes));
    enum err err = object_reader_open(io, context, source, encryption,
                                      (struct range){.bytes = source->bytes}, guard, &reader);
    *out_stale = err == ERR_STALE;
    TRY(s3_error_from(err, "copy source extents"));
    TRY(encryption_create_key(io, context, &copy->encryption));
    TRY(object_writer_new(io, context, key, 0, 0, copy->storage_class, &copy->encryption,
                          source->bytes, &writer));
    TRY(object_rewrite(io, context, reader, writer, algorithm_of_copy(copy, source), &put));

    struct object_written written;
    err = object_writer_commit(io, writer, &put, &written);
    *out_stale = in_place && (err == ERR_PRECONDITION || err == ERR_NOT_FOUND);
    if (*out_stale)
        return S3_SLOW_DOWN;
    TRY(context_written(context, &copy->conditions, err, "object copy"));
    version_id_written(context, &written);
    lifecycle_written_header(io, context, put.tags, put.bytes, &written);
    put.checksum = encryption_convert_checksum(&copy->encryption, &put.etag, &put.checksum);
    encryption_headers(context, &copy->encryption);
    return answer(io, context, &(struct sums){.etag = put.etag, .checksum = put.checksum},
                  &written);
}

/* --- attempts --- */

/* One attempt. *out_stale: the source was replaced since it was looked up, nothing was done. */
static enum s3_error attempt(struct io *io, struct context *context, struct copy *copy,
                             struct read_guard *guard, bool *out_stale)
{
    AUTO(object) source = NULL;
    AUTO_VALUE(encryption) encryption = {0};
    TRY(find_source(io, context, copy, &encryption, &source));
    struct request_details details = {
        .key = copy->source.name.key, .version = &copy->source.version, .object = source};
    if (!copy->replace_tags)
        TRY(authorize_inherited_tags(io, context, &copy->source.bucket, &details));
    AUTO_VALUE(bytes) attributes = {.max = META_ATTRIBUTES_BYTES_MAX};
    if (copy->replace_attributes)
        TRY(attributes_from_request(context, &attributes));
    else
        TRY(attributes_for_copy(context, source->attributes, &attributes));
    if (!shares_blocks(copy, source, &encryption))
        return rewrite(io, context, copy, source, &encryption, bytes_slice(&attributes), guard,
                       out_stale);
    struct sums sums;
    TRY(sums_of_copy(io, context, copy, source, &encryption, guard, out_stale, &sums));
    read_guard_narrow(guard, NULL, 0); /* the copy itself reads no block */
    struct object_copy order = {
        .source_bucket_id = copy->source.bucket.id,
        .source_key = copy->source.name.key,
        .source_stamp = source->stamp,
        .bucket_id = context->bucket.id,
        .key = s3_request_key(context->request),
        .conditions = copy->conditions,
        .checksum = encryption_convert_checksum(&encryption, &sums.etag, &sums.checksum),
        .replace_etag = sums.replace_etag,
        .etag = sums.etag,
        .attributes = bytes_slice(&attributes),
        .replace_tags = copy->replace_tags,
        .tags = bytes_slice(&copy->tags),
        .protection = copy->protection,
        .storage_class = copy->storage_class,
    };
    struct object_written written;
    enum err err = meta_object_copy(io, context_event_client(context), &order, &written);
    *out_stale = err == ERR_STALE;
    if (err == ERR_MOVED)
        TRY(copy_across(io, context, &order, &encryption, &copy->encryption, out_stale, &written));
    else
        TRY(context_written(context, &copy->conditions, err, "object copy"));
    version_id_written(context, &written);
    lifecycle_written_header(io, context, copy->replace_tags ? order.tags : source->tags,
                             source->bytes, &written);
    encryption_headers(context, &copy->encryption);
    return answer(io, context, &sums, &written);
}

static enum s3_error copy_guarded(struct io *io, struct context *context, struct copy *copy)
{
    for (int i = 0; i < LOOKUPS_MAX; i++) {
        bool stale = false;
        struct read_guard guard;
        read_guard_begin(io, context->gateway->options.storage, &guard);
        enum s3_error error = attempt(io, context, copy, &guard, &stale);
        read_guard_end(io, context->gateway->options.storage, &guard);
        if (!stale)
            return error;
    }
    return S3_FAIL(S3_SLOW_DOWN, "the copy source keeps being overwritten");
}

static void copy_deinit(struct copy *copy)
{
    copy_source_deinit(&copy->source);
    bytes_deinit(&copy->tags);
    bytes_deinit(&copy->acl);
    encryption_deinit(&copy->encryption);
}

enum s3_error op_copy_object(struct io *io, struct context *context)
{
    AUTO_VALUE(copy) copy = {0};
    TRY(context_bucket(io, context));
    TRY(copy_source_open(io, context, &copy.source));
    TRY(parse(context, &copy));
    TRY(context_class_requested(io, context, &copy.storage_class));
    TRY(protection_read(io, context, &copy.acl, &copy.protection));
    TRY(encryption_requested(io, context, &copy.encryption));
    TRY(refuse_no_change(context, &copy));
    return copy_guarded(io, context, &copy);
}
