/* See object_copy.h. */
#include "object_copy.h"

#include "attributes.h"
#include "authorize.h"
#include "context_class.h"
#include "context_events.h"
#include "copy_across.h"
#include "copy_source.h"
#include "meta/unchanged.h"
#include "multipart.h"
#include "object_rewrite.h"
#include "protection.h"
#include "quota_check.h"
#include "tag_set.h"

#include <inttypes.h>

enum {
    LOOKUPS_MAX = 5,  /* of a source that is replaced between the look-up and the copy */
    SHARINGS_MAX = 2, /* of those attempts; the others copy the bytes */
};
#define COPY_BYTES_MAX (UINT64_C(5) << 30)

struct copy {
    struct copy_source source;
    bool replace_attributes;
    bool replace_tags;
    struct object_draft *draft; /* has tags only if they replace; no checksum keeps the source's */
    struct object *found;       /* the source of the current attempt */
    struct write_conditions conditions; /* of its commit */
    struct object_stored stored;
    int stale_count; /* of the attempts so far */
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

static enum s3_error parse(struct context *context, struct copy *copy)
{
    TRY(context_refuse_unsupported(context));
    TRY(s3_request_metadata_check(context->request, &context->failure)); /* used or not */
    TRY(context_write_conditions(context, &copy->draft->conditions));
    TRY(parse_directive(context, "x-amz-metadata-directive", "Unknown metadata directive.",
                        &copy->replace_attributes));
    TRY(parse_directive(context, "x-amz-tagging-directive", "Unknown tagging directive.",
                        &copy->replace_tags));
    copy->draft->tags.max = TAGS_BYTES_MAX;
    if (copy->replace_tags)
        TRY(tag_set_from_header(context, &copy->draft->tags));
    return object_draft_read_checksum(context, copy->draft);
}

static bool has_same_name(const struct context *context, const struct copy *copy)
{
    return copy->source.bucket.id == context->bucket.id && copy->source.bucket.snapshot == 0 &&
           slice_equal(copy->source.name.key, s3_request_key(context->request));
}

static enum s3_error refuse_no_change(struct context *context, const struct copy *copy)
{
    const struct s3_request *request = context->request;
    bool changes =
        copy->replace_attributes || copy->draft->checksum != CHECKSUM_NONE ||
        copy->draft->encryption.settings.mode != SSE_NONE ||
        s3_request_header(request, "x-amz-copy-source-server-side-encryption-customer-key").bytes >
            0 ||
        s3_request_header(request, "x-amz-storage-class").bytes > 0 ||
        s3_request_header(request, "x-amz-website-redirect-location").bytes > 0;
    bool may_restore = copy->source.version.choice != VERSION_LATEST;
    if (changes || may_restore || copy->draft->allows_unchanged_copy ||
        !has_same_name(context, copy))
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                       "This copy request is illegal because it is trying to copy an object to "
                       "itself without changing the object's metadata, storage class, website "
                       "redirect location or encryption attributes.");
}

static enum s3_error check_size(struct context *context, const struct object *source)
{
    if (source->bytes > COPY_BYTES_MAX)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "The specified copy source is larger than the maximum allowable size "
                           "for a copy source: %" PRIu64,
                           COPY_BYTES_MAX);
    return S3_OK;
}

static enum s3_error find_source(struct io *io, struct context *context, const struct copy *copy,
                                 struct encryption *encryption, struct object **out_object)
{
    AUTO(object) object = NULL;
    TRY(copy_source_find(io, context, &copy->source, encryption, &object));
    if (!write_conditions_hold(&copy->draft->source_conditions, object))
        return S3_FAIL(S3_PRECONDITION_FAILED, "the copy source has changed");
    if (!copy->draft->allows_any_size)
        TRY(check_size(context, object));
    *out_object = TAKE(object);
    return S3_OK;
}

/* What says of the copy which bytes it has. */
struct sums {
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
    AUTO(object_reader) reader = NULL;
    struct range whole = {.offset = 0, .bytes = source->bytes};
    enum err err = object_reader_open(io, context, source, encryption, whole, guard, &reader);
    *out_stale = err == ERR_STALE;
    TRY(s3_error_from(err, "copy source extents"));
    struct digest_values values;
    TRY(object_digest(io, context, reader,
                      digest_bit(copy->draft->checksum) | (multipart ? DIGEST_MD5 : 0), &values));
    struct checksum checksum = digest_checksum(&values, copy->draft->checksum);
    sums->checksum = checksum_to_object(&checksum);
    if (multipart) {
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
    bool known = out_sums->checksum.algorithm == copy->draft->checksum &&
                 out_sums->checksum.type == CHECKSUM_FULL_OBJECT;
    if (copy->draft->checksum == CHECKSUM_NONE || known)
        return S3_OK;
    return sums_of_bytes(io, context, copy, source, encryption, guard, out_stale, out_sums);
}

/* --- into another storage class, or with other encryption --- */

static bool shares_blocks(const struct copy *copy, const struct object *source,
                          const struct encryption *encryption)
{
    if (source->storage_class != copy->draft->storage_class && !layout_is_small(source->layout))
        return false;
    /* Blocks can be shared only while their version exists, but a reader outlasts an overwrite. */
    if (copy->stale_count >= SHARINGS_MAX && source->bytes <= COPY_BYTES_MAX)
        return false;
    /* The sums of the whole, derived from those of the parts, would give the content away. */
    if (encryption_hides_digests(encryption) && source->etag.part_count > 0)
        return false;
    /* Only appends make parts so small. As in S3, a copy is the way to get rid of them. */
    if (source->etag.part_count > 1 + source->bytes / MULTIPART_PART_BYTES_MIN)
        return false;
    return encryption_is_same(encryption, &copy->draft->encryption);
}

static enum checksum_algorithm algorithm_of_copy(const struct copy *copy,
                                                 const struct object *source)
{
    if (copy->draft->checksum != CHECKSUM_NONE)
        return copy->draft->checksum;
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
        .tags = copy->replace_tags ? bytes_slice(&copy->draft->tags) : source->tags,
        .protection = copy->draft->protection,
    };
    AUTO(object_reader) reader = NULL;
    AUTO(object_writer) writer = NULL;
    TRY(check_size(context, source));
    TRY(quota_check(io, context, key, 0, 0, source->bytes));
    enum err err = object_reader_open(io, context, source, encryption,
                                      (struct range){.bytes = source->bytes}, guard, &reader);
    *out_stale = err == ERR_STALE;
    TRY(s3_error_from(err, "copy source extents"));
    TRY(encryption_create_key(io, context, &copy->draft->encryption));
    TRY(object_writer_new(io, context, key, 0, 0, copy->draft->storage_class,
                          &copy->draft->encryption, source->bytes, &writer));
    TRY(object_rewrite(io, context, reader, writer, algorithm_of_copy(copy, source), &put));

    struct object_written written;
    err = object_writer_commit(io, writer, &put, &written);
    TRY(context_written(context, &copy->conditions, err, "object copy"));
    copy->stored = (struct object_stored){
        .written = written,
        .bytes = put.bytes,
        .etag = put.etag,
        .checksum = encryption_convert_checksum(&copy->draft->encryption, &put.etag, &put.checksum),
        .tags = put.tags,
    };
    return S3_OK;
}

/* --- attempts --- */

static enum s3_error write_copy(struct io *io, struct context *context, struct copy *copy,
                                const struct encryption *encryption, struct read_guard *guard,
                                bool *out_stale)
{
    const struct object *source = copy->found;
    struct request_details details = {
        .key = copy->source.name.key, .version = &copy->source.version, .object = source};
    if (!copy->replace_tags)
        TRY(authorize_inherited_tags(io, context, &copy->source.bucket, &details));
    AUTO_VALUE(bytes) attributes = {.max = META_ATTRIBUTES_BYTES_MAX};
    if (copy->draft->attributes.bytes > 0)
        bytes_append(&attributes, bytes_slice(&copy->draft->attributes));
    else if (copy->replace_attributes)
        TRY(attributes_from_request(context, &attributes));
    else
        TRY(attributes_for_copy(context, source->attributes, &attributes));
    if (!shares_blocks(copy, source, encryption))
        return rewrite(io, context, copy, source, encryption, bytes_slice(&attributes), guard,
                       out_stale);
    struct sums sums;
    TRY(sums_of_copy(io, context, copy, source, encryption, guard, out_stale, &sums));
    sums.checksum.crc32c = source->checksum.crc32c;
    read_guard_narrow(guard, NULL, 0); /* the copy itself reads no block */
    struct object_copy order = {
        .source_bucket_id = copy->source.bucket.id,
        .source_key = copy->source.name.key,
        .source_stamp = source->stamp,
        .source_serial = object_serial(source),
        .bucket_id = context->bucket.id,
        .key = s3_request_key(context->request),
        .conditions = copy->conditions,
        .checksum = encryption_convert_checksum(encryption, &sums.etag, &sums.checksum),
        .replace_etag = true,
        .etag = sums.etag,
        .attributes = bytes_slice(&attributes),
        /* A snapshot may share its row with the live object, whose tags can still change. */
        .replace_tags = copy->replace_tags || source->snapshot != 0,
        .tags = copy->replace_tags      ? bytes_slice(&copy->draft->tags)
                : source->snapshot != 0 ? source->tags
                                        : slice_of(NULL, 0),
        .protection = copy->draft->protection,
        .storage_class = copy->draft->storage_class,
    };
    struct object_written written;
    enum err err = meta_object_copy(io, context_event_client(context), &order, &written);
    *out_stale = err == ERR_STALE;
    if (err == OK)
        context_note_write(context, order.key, &written);
    if (err == ERR_MOVED)
        TRY(copy_across(io, context, &order, encryption, &copy->draft->encryption, out_stale,
                        &written));
    else
        TRY(context_written(context, &copy->conditions, err, "object copy"));
    copy->stored = (struct object_stored){
        .written = written,
        .bytes = source->bytes,
        .etag = sums.etag,
        .checksum = sums.checksum,
        .tags = copy->replace_tags ? order.tags : source->tags,
    };
    return S3_OK;
}

/* Whether the source is the version that the copy replaces. */
static enum s3_error is_in_place(struct io *io, struct context *context, const struct copy *copy,
                                 bool *out_in_place)
{
    *out_in_place = has_same_name(context, copy);
    if (!*out_in_place || copy->source.version.choice == VERSION_LATEST)
        return S3_OK;
    AUTO(object) current = NULL;
    enum err err = meta_object_find(io, context->gateway->options.meta, context->bucket.id,
                                    copy->found->key, false, &current);
    *out_in_place = err == OK && current->stamp == copy->found->stamp;
    return err == ERR_NOT_FOUND ? S3_OK : s3_error_from(err, "object lookup");
}

/* A copy in place must not undo a write, a patch or a change of tags that happens meanwhile. So it
 * commits only on the version as it was read, and the request's conditions are judged on that. */
static enum s3_error require_unchanged(struct context *context, struct copy *copy)
{
    if (!write_conditions_hold(&copy->draft->conditions, copy->found))
        return context_written(context, &copy->draft->conditions, ERR_PRECONDITION, "object copy");
    copy->conditions = unchanged_condition(copy->found);
    return S3_OK;
}

/* One attempt. *out_stale: the source has changed since it was looked up, nothing was done. */
static enum s3_error attempt(struct io *io, struct context *context, struct copy *copy,
                             struct read_guard *guard, bool *out_stale)
{
    AUTO_VALUE(encryption) encryption = {0};
    bool in_place = false;
    object_free(TAKE(copy->found));
    TRY(find_source(io, context, copy, &encryption, &copy->found));
    TRY(is_in_place(io, context, copy, &in_place));
    copy->conditions = copy->draft->conditions;
    if (in_place)
        TRY(require_unchanged(context, copy));
    enum s3_error error = write_copy(io, context, copy, &encryption, guard, out_stale);
    if (in_place && (error == S3_PRECONDITION_FAILED || error == S3_NO_SUCH_KEY)) {
        s3_failure_deinit(&context->failure);
        *out_stale = true;
    }
    return error;
}

static enum s3_error copy_guarded(struct io *io, struct context *context, struct copy *copy)
{
    for (; copy->stale_count < LOOKUPS_MAX; copy->stale_count++) {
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
    object_free(copy->found);
}

enum s3_error object_copy(struct io *io, struct context *context, struct object_draft *draft,
                          struct object **out_source, struct object_stored *out_stored)
{
    AUTO_VALUE(copy) copy = {.draft = draft};
    TRY(copy_source_open(io, context, &copy.source));
    TRY(parse(context, &copy));
    TRY(context_class_requested(io, context, &draft->storage_class));
    TRY(protection_read(io, context, &draft->acl, &draft->protection));
    TRY(encryption_requested(io, context, &draft->encryption));
    TRY(refuse_no_change(context, &copy));
    TRY(copy_guarded(io, context, &copy));
    *out_source = TAKE(copy.found);
    *out_stored = copy.stored;
    return S3_OK;
}
