/* UploadPartCopy: a part made of another object's bytes, which it shares or writes again. */
#include "context_class.h"
#include "copy_source.h"
#include "elements.h"
#include "multipart.h"
#include "object_rewrite.h"
#include "object_writer.h"
#include "operations.h"
#include "part_share.h"
#include "quota_check.h"
#include "s3/chunked.h"
#include "stored_headers.h"

#include <inttypes.h>

enum { LOOKUPS_MAX = 5 }; /* of a source that is replaced between the look-up and the reading */

struct copy {
    struct copy_source source;
    const struct upload *upload;
    struct encryption encryption; /* of the upload */
    uint32_t part_number;
    struct object_stored stored;
    bool is_done;
};

static enum s3_error source_range(struct context *context, const struct object *object,
                                  struct range *out_range)
{
    struct slice header = s3_request_header(context->request, "x-amz-copy-source-range");
    *out_range = (struct range){.bytes = object->bytes};
    if (header.bytes > 0)
        TRY(range_copy_source(header, object->bytes, &context->failure, out_range));
    if (out_range->bytes > S3_BODY_BYTES_MAX)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "The specified copy source is larger than the maximum allowable size "
                           "for a copy source: %" PRIu64,
                           (uint64_t)S3_BODY_BYTES_MAX);
    return S3_OK;
}

static enum s3_error rewrite(struct io *io, struct context *context, struct copy *copy,
                             const struct part_source *source, const struct encryption *encryption)
{
    AUTO(object_reader) reader = NULL;
    enum err err = object_reader_open(io, context, source->object, encryption, source->range,
                                      source->guard, &reader);
    if (err == ERR_STALE)
        return S3_OK;
    TRY(s3_error_from(err, "copy source"));
    AUTO(object_writer) writer = NULL;
    TRY(object_writer_new(io, context, s3_request_key(context->request), copy->upload->id,
                          copy->part_number, copy->upload->storage_class, &copy->encryption,
                          source->range.bytes, &writer));
    struct object_put put = {0};
    TRY(object_rewrite(io, context, reader, writer, multipart_algorithm(copy->upload), &put));
    TRY(multipart_commit_part(io, context, writer, &put, &copy->stored.written));
    copy->stored.etag = put.etag;
    copy->stored.checksum =
        encryption_convert_checksum(&copy->encryption, &put.etag, &put.checksum);
    copy->is_done = true;
    return S3_OK;
}

/* Sets copy->is_done, unless the source has changed since its lookup. */
static enum s3_error attempt(struct io *io, struct context *context, struct copy *copy,
                             bool may_share, struct read_guard *guard)
{
    AUTO(object) object = NULL;
    AUTO_VALUE(encryption) encryption = {0};
    TRY(copy_source_find(io, context, &copy->source, &encryption, &object));
    struct part_source source = {.object = object, .guard = guard};
    TRY(source_range(context, object, &source.range));
    TRY(quota_check(io, context, s3_request_key(context->request), copy->upload->id,
                    copy->part_number, source.range.bytes));
    enum share_outcome outcome = SHARE_IMPOSSIBLE;
    if (may_share)
        TRY(part_share(io, context, &source, copy->upload, copy->part_number, &outcome,
                       &copy->stored));
    copy->is_done = outcome == SHARE_DONE;
    if (outcome == SHARE_IMPOSSIBLE)
        TRY(rewrite(io, context, copy, &source, &encryption));
    if (copy->is_done)
        copy_source_header(context, object);
    return S3_OK;
}

/* Only the first attempt shares. A rewrite succeeds even if its source is replaced meanwhile. */
static enum s3_error copy_range(struct io *io, struct context *context, struct copy *copy)
{
    for (int i = 0; i < LOOKUPS_MAX; i++) {
        struct read_guard guard;
        read_guard_begin(io, context->gateway->options.storage, &guard);
        enum s3_error error = attempt(io, context, copy, i == 0, &guard);
        read_guard_end(io, context->gateway->options.storage, &guard);
        if (error != S3_OK || copy->is_done)
            return error;
    }
    return S3_FAIL(S3_SLOW_DOWN, "the copy source keeps being overwritten");
}

static enum s3_error answer(struct io *io, struct context *context, const struct copy *copy)
{
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "CopyPartResult", true);
    element_time(&xml, "LastModified", copy->stored.written.modified_ms);
    element_object_etag(&xml, &copy->stored.etag);
    if (multipart_checksum_asked(copy->upload)) {
        struct checksum checksum = checksum_of_object(&copy->stored.checksum, 0);
        element_checksum(&xml, &checksum);
    }
    xml_finish(&xml);
    encryption_headers(context, &copy->encryption);
    return context_respond_xml(io, context, 200, &document);
}

static enum s3_error copy_part(struct io *io, struct context *context, struct copy *copy)
{
    TRY(copy_source_open(io, context, &copy->source));
    AUTO(upload) upload = NULL;
    TRY(multipart_find(io, context, &upload));
    TRY(multipart_check_part_conditions(context, upload));
    TRY(context_class_expect(io, context, upload->storage_class));
    TRY(encryption_open_upload(io, context, upload, ENCRYPTION_NEED_DATA, &copy->encryption));
    copy->upload = upload;
    AUTO(intent_keeper) keeper = NULL;
    TRY(multipart_keep_active(io, context, upload->id, upload->created_ms, &keeper));
    TRY(copy_range(io, context, copy));
    return answer(io, context, copy);
}

enum s3_error op_upload_part_copy(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    uint32_t number;
    TRY(multipart_part_number(context, &number));
    struct copy copy = {.part_number = number};
    enum s3_error error = copy_part(io, context, &copy);
    copy_source_deinit(&copy.source);
    encryption_deinit(&copy.encryption);
    return error;
}
