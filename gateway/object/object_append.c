/* See object_append.h. */
#include "object_append.h"

#include "attributes.h"
#include "base/array.h"
#include "context_events.h"
#include "grants.h"
#include "meta/append.h"
#include "meta/pack.h"
#include "meta/prefix_crc.h"
#include "multipart.h"
#include "object_put.h"
#include "object_read.h"
#include "object_writer.h"
#include "quota_check.h"
#include "sse_envelope.h"

#include <inttypes.h>

/* The object before the append. It is either rewritten or gets another part. */
struct base {
    struct object *object; /* NULL: there is none */
    struct buf *bytes;     /* to be rewritten; NULL if it is empty */
    size_t read_bytes;
    struct part_page *parts; /* with unmasked checksums; NULL: it is rewritten */
};

static void base_deinit(struct base *base)
{
    object_free(base->object);
    buf_unref(base->bytes);
    part_page_free(base->parts);
}

/* --- checks --- */

static enum s3_error refuse(struct context *context, const char *why)
{
    return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST, "%s", why);
}

static enum s3_error refuse_empty(struct context *context)
{
    return refuse(context, "Request body cannot be empty when 'write offset' is specified.");
}

enum s3_error object_append_check_bucket(struct io *io, struct context *context)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err =
        context_bucket_config(io, context, context->bucket.id, BUCKET_CONFIG_VERSIONING, &value);
    if (err == OK)
        return refuse(context, "cannot append: versions never change, and this bucket has or had "
                               "versioning; use another bucket");
    return err == ERR_NOT_FOUND ? S3_OK : s3_error_from(err, "bucket versioning");
}

static void note_metadata(void *has_metadata, struct slice name, struct slice value)
{
    (void)value;
    *(bool *)has_metadata |= slice_starts_with(name, SLICE_LITERAL("x-amz-meta-"));
}

/* Standard headers are not compared, because clients send a Content-Type unasked. */
static enum s3_error check_draft(struct context *context, const struct object_draft *draft,
                                 const struct object *object)
{
    bool has_metadata = false;
    attributes_for_each(bytes_slice(&draft->attributes), note_metadata, &has_metadata);
    if (has_metadata)
        return refuse(context, "Cannot specify both a write offset value and user-defined object "
                               "metadata for existing objects.");
    bool names_class = s3_request_header(context->request, "x-amz-storage-class").bytes > 0;
    if ((names_class && draft->storage_class != object->storage_class) ||
        (draft->tags.bytes > 0 && !slice_equal(bytes_slice(&draft->tags), object->tags)) ||
        (grants_sent(context) && !slice_equal(draft->protection.acl, object->acl)))
        return refuse(context, "cannot append: the storage class, tags or ACL differ from those of "
                               "the object; leave them out");
    return S3_OK;
}

/* The new bytes are encrypted with the object's data key, like another part of an upload. */
static enum s3_error adopt_encryption(struct io *io, struct context *context,
                                      struct encryption *encryption, struct object *object)
{
    struct sse_settings own;
    TRY(s3_error_from(sse_envelope_settings(object->encryption, &own), "envelope"));
    enum sse_mode asked = encryption->settings.mode;
    if (asked != own.mode && (asked != SSE_NONE || own.mode == SSE_CUSTOMER))
        return S3_FAIL(S3_ENCRYPTION_TYPE_MISMATCH, "asked=%d has=%d", asked, own.mode);
    encryption_deinit(encryption);
    *encryption = (struct encryption){0};
    TRY(encryption_open_upload(io, context, &(struct upload){.encryption = object->encryption},
                               ENCRYPTION_NEED_DATA, encryption));
    object->checksum = encryption_convert_checksum(encryption, &object->etag, &object->checksum);
    return S3_OK;
}

/* Nobody chose the default algorithm, so clients with another default may append. */
static enum s3_error check_algorithm(struct context *context, const struct object *object,
                                     const struct body_reader *reader)
{
    enum checksum_algorithm own = (enum checksum_algorithm)object->checksum.algorithm;
    enum checksum_algorithm sent = body_reader_checksum(reader).algorithm;
    if (own == CHECKSUM_NONE || own == CHECKSUM_CRC64NVME || sent == CHECKSUM_NONE || sent == own)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                       "Checksum Type mismatch occurred, expected checksum Type: %s, actual "
                       "checksum Type: %s",
                       multipart_algorithm_text(own).text, multipart_algorithm_text(sent).text);
}

/* --- the object so far --- */

static enum s3_error keep_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                                size_t bytes)
{
    (void)io;
    struct base *base = argument;
    memcpy(base->bytes->data + base->read_bytes, buf->data + offset, bytes);
    base->read_bytes += bytes;
    return S3_OK;
}

static enum s3_error read_bytes(struct io *io, struct context *context,
                                const struct encryption *encryption, struct read_guard *guard,
                                struct base *base)
{
    const struct object *object = base->object;
    AUTO(object_reader) reader = NULL;
    TRY(context_buf(io, context, object->bytes, &base->bytes));
    TRY(s3_error_from(object_reader_open(io, context, object, encryption,
                                         (struct range){.bytes = object->bytes}, guard, &reader),
                      "object extents"));
    return object_reader_run(io, reader, keep_piece, base);
}

static enum s3_error list_parts(struct io *io, struct context *context,
                                const struct encryption *encryption, struct base *base)
{
    const struct object *object = base->object;
    TRY(s3_error_from(meta_object_parts(io, context->gateway->options.meta, object, 0,
                                        META_PARTS_MAX, &base->parts),
                      "object parts"));
    struct part_page *page = base->parts;
    encryption_unmask_parts(encryption, page);
    ARRAY_RESIZE(page->parts, page->count + (size_t)2);
    if (page->count == 0)
        page->parts[page->count++] =
            (struct part){.number = 1, .etag = object->etag, .checksum = object->checksum};
    return page->parts[page->count - 1].number < META_PARTS_MAX
               ? S3_OK
               : S3_FAIL(S3_TOO_MANY_PARTS, "parts=%u", page->count);
}

static enum s3_error find_base(struct io *io, struct context *context, struct object_draft *draft,
                               uint64_t offset, struct read_guard *guard, struct base *base)
{
    enum err err = meta_object_find(io, context->gateway->options.meta, context->bucket.id,
                                    s3_request_key(context->request), true, &base->object);
    if (err == ERR_NOT_FOUND)
        return offset == 0 && write_conditions_hold(&draft->conditions, NULL)
                   ? S3_OK
                   : S3_FAIL(S3_NO_SUCH_KEY, "append to a missing key");
    TRY(s3_error_from(err, "object lookup"));
    struct object *object = base->object;
    if (!write_conditions_hold(&draft->conditions, object))
        return context_written(context, &draft->conditions, ERR_PRECONDITION, "object append");
    if (object->bytes != offset)
        return S3_FAIL(S3_INVALID_WRITE_OFFSET, "object bytes=%" PRIu64, object->bytes);
    TRY(check_draft(context, draft, object));
    TRY(adopt_encryption(io, context, &draft->encryption, object));
    if (object->bytes == 0)
        return S3_OK;
    return object_is_small(object) ? read_bytes(io, context, &draft->encryption, guard, base)
                                   : list_parts(io, context, &draft->encryption, base);
}

/* --- the digests of an object that gets another part --- */

static void fold(struct multipart_digest *digest, const struct part *part)
{
    struct checksum checksum = checksum_of_object(&part->checksum, 0);
    multipart_digest_add(digest, part->etag.md5, &checksum, part->bytes);
}

/* As for a multipart upload of the same parts. A CRC of the whole is extended; any other checksum
 * becomes composite, or is lost if a part lacks one of its algorithm. */
static void digest_parts(const struct digest_methods *methods, const struct base *base,
                         struct object_append *append)
{
    const struct object *object = base->object;
    const struct part_page *page = base->parts;
    enum checksum_algorithm algorithm = (enum checksum_algorithm)object->checksum.algorithm;
    bool extends = algorithm != CHECKSUM_NONE && object->checksum.type == CHECKSUM_FULL_OBJECT &&
                   checksum_type_allowed(algorithm, CHECKSUM_FULL_OBJECT);
    bool composes = !extends && checksum_type_allowed(algorithm, CHECKSUM_COMPOSITE);
    for (uint32_t i = 0; i < page->count; i++)
        composes &= page->parts[i].checksum.algorithm == algorithm;

    struct etag etag;
    struct checksum checksum = {.algorithm = CHECKSUM_NONE};
    AUTO(multipart_digest)
    all = composes ? multipart_digest_new(methods, algorithm, CHECKSUM_COMPOSITE)
                   : multipart_digest_new(methods, CHECKSUM_NONE, CHECKSUM_FULL_OBJECT);
    for (uint32_t i = 0; i < page->count; i++)
        fold(all, &page->parts[i]);
    multipart_digest_finish(all, &etag, &checksum);
    (void)etag_parse(etag_slice(&etag), &append->etag); /* it is one of ours */
    if (extends) {
        AUTO(multipart_digest) two = multipart_digest_new(methods, algorithm, CHECKSUM_FULL_OBJECT);
        fold(two, &(struct part){.bytes = object->bytes, .checksum = object->checksum});
        fold(two, &page->parts[page->count - 1]);
        multipart_digest_finish(two, &etag, &checksum);
    }
    append->checksum = checksum_to_object(&checksum);
}

/* --- the new bytes --- */

struct addition {
    struct body_reader *reader;
    struct object_writer *writer;
    struct digest *whole; /* of an object that is rewritten */
    enum checksum_algorithm algorithm;
    struct object_checksum checksum; /* of the body */
};

static void addition_deinit(struct addition *addition)
{
    object_writer_free(addition->writer);
    body_reader_free(addition->reader);
    digest_free(addition->whole);
}

static enum s3_error open_addition(struct io *io, struct context *context,
                                   const struct encryption *encryption, const struct base *base,
                                   uint32_t number, struct addition *addition)
{
    const struct object *object = base->object;
    bool needs_md5 = !encryption_hides_digests(encryption);
    addition->algorithm = object->checksum.algorithm != CHECKSUM_NONE
                              ? (enum checksum_algorithm)object->checksum.algorithm
                              : CHECKSUM_CRC64NVME;
    struct body_expectation expectation = {.md5 = needs_md5 && number != 0,
                                           .checksum = addition->algorithm};
    TRY(body_reader_new(io, context, &expectation, &addition->reader));
    TRY(check_algorithm(context, object, addition->reader));
    uint64_t bytes = body_reader_expected_bytes(addition->reader);
    if (bytes == 0)
        return refuse_empty(context);
    if (bytes != UINT64_MAX)
        bytes += base->read_bytes;
    /* To the quota and to the records, a part is one of the upload that names the manifest. */
    uint64_t manifest = number == 0 ? 0 : object->manifest != 0 ? object->manifest : object->stamp;
    TRY(quota_check(io, context, object->key, manifest, number, bytes));
    TRY(object_writer_new(io, context, s3_request_key(context->request), manifest, number,
                          object->storage_class, encryption, bytes, &addition->writer));
    if (number != 0)
        return S3_OK;
    addition->whole = digest_new(context->gateway->methods,
                                 digest_bit(addition->algorithm) | (needs_md5 ? DIGEST_MD5 : 0));
    object_writer_tee(addition->writer, addition->whole);
    return base->read_bytes == 0
               ? S3_OK
               : object_writer_append(io, addition->writer, base->bytes, 0, base->read_bytes);
}

/* Completes `append`, which then borrows from the addition. */
static enum s3_error receive(struct io *io, struct context *context,
                             const struct encryption *encryption, struct base *base,
                             struct addition *addition, struct object_append *append)
{
    struct object_put *put = &append->put;
    struct digest_values values;
    TRY(object_writer_receive(io, addition->writer, addition->reader, put, &values));
    TRY(check_algorithm(context, base->object, addition->reader)); /* of a trailer */
    if (put->bytes == base->read_bytes)
        return refuse_empty(context);
    struct checksum checksum = digest_checksum(&values, addition->algorithm);
    struct checksum sent = body_reader_checksum(addition->reader);
    addition->checksum = checksum_to_object(sent.algorithm != CHECKSUM_NONE ? &sent : &checksum);
    if (addition->whole != NULL) {
        digest_finish(addition->whole, &values);
        checksum = digest_checksum(&values, addition->algorithm);
    }
    object_writer_digests(io, addition->writer, values.md5, &checksum, put);
    append->etag = put->etag;
    append->checksum = put->checksum;
    if (base->parts != NULL) {
        base->parts->parts[base->parts->count++] = (struct part){
            .bytes = put->bytes, .etag = put->etag, .checksum = checksum_to_object(&checksum)};
        digest_parts(context->gateway->methods, base, append);
        append->checksum.crc32c = base->object->checksum.crc32c;
        prefix_crc_add_part(&append->checksum.crc32c, base->object->bytes,
                            object_writer_crc(addition->writer));
        append->checksum =
            encryption_convert_checksum(encryption, &append->etag, &append->checksum);
    }
    return S3_OK;
}

static enum s3_error extend(struct io *io, struct context *context, struct object_draft *draft,
                            struct base *base, struct object_stored *out_stored)
{
    const struct object *object = base->object;
    const struct part_page *page = base->parts;
    struct object_append append = {
        .stamp = object->stamp,
        .offset = object->bytes,
        .part_number = page != NULL ? page->parts[page->count - 1].number + 1 : 0,
        .put = {.conditions = draft->conditions},
    };
    AUTO_VALUE(addition) addition = {0};
    TRY(open_addition(io, context, &draft->encryption, base, append.part_number, &addition));
    TRY(receive(io, context, &draft->encryption, base, &addition, &append));

    struct object_written written;
    storage_demand_begin(io, context->gateway->options.storage);
    enum err err = meta_object_append(io, context_event_client(context), &append, &written);
    storage_demand_end(io, context->gateway->options.storage);
    if (err == ERR_MISMATCH)
        return S3_FAIL(S3_INVALID_WRITE_OFFSET, "another write came first");
    TRY(context_written(context, &draft->conditions, err, "object append"));
    context_note_write(context, object->key, &written);
    object_writer_committed(addition.writer);
    bytes_clear(&draft->tags);
    bytes_append(&draft->tags, object->tags);
    *out_stored = (struct object_stored){
        .written = written,
        .bytes = object->bytes + append.put.bytes - base->read_bytes,
        .etag = append.etag,
        .checksum = addition.checksum,
        .tags = bytes_slice(&draft->tags),
    };
    return S3_OK;
}

static enum s3_error create(struct io *io, struct context *context, struct object_draft *draft,
                            struct object_stored *out_stored)
{
    bool was_conditional = draft->conditions.kind != CONDITION_NONE;
    draft->conditions.kind = CONDITION_ABSENT;
    enum s3_error error = object_put(io, context, draft, NULL, out_stored);
    if (error != S3_PRECONDITION_FAILED || was_conditional)
        return error;
    s3_failure_deinit(&context->failure);
    return S3_FAIL(S3_INVALID_WRITE_OFFSET, "another write came first");
}

enum s3_error object_append(struct io *io, struct context *context, struct object_draft *draft,
                            uint64_t offset, struct object_stored *out_stored)
{
    if (draft->conditions.kind == CONDITION_IMPORT)
        return refuse(context, "An import cannot append.");
    TRY(object_append_check_bucket(io, context));
    AUTO_VALUE(base) base = {0};
    struct read_guard guard;
    read_guard_begin(io, context->gateway->options.storage, &guard);
    enum s3_error error = find_base(io, context, draft, offset, &guard, &base);
    read_guard_end(io, context->gateway->options.storage, &guard);
    TRY(error);
    return base.object != NULL ? extend(io, context, draft, &base, out_stored)
                               : create(io, context, draft, out_stored);
}
