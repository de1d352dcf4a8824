/* UploadPartCopy: a part made of another object's bytes, which are read and written again. */
#include "context_class.h"
#include "copy_source.h"
#include "elements.h"
#include "multipart.h"
#include "object_rewrite.h"
#include "object_writer.h"
#include "operations.h"
#include "quota_check.h"
#include "s3/chunked.h"
#include "stored_headers.h"

#include <inttypes.h>

enum { LOOKUPS_MAX = 5 }; /* of a source that is replaced between the look-up and the reading */

struct part_copy {
    struct copy_source source;
    const struct upload *upload;
    struct encryption encryption; /* of the upload */
    uint32_t part_number;
    struct object_put put;
    struct object_written written;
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

/* An object that stays readable, and the reader of its range: looked up again when it was replaced
 * in between. */
static enum s3_error open_source(struct io *io, struct context *context,
                                 const struct part_copy *copy, struct read_guard *guard,
                                 struct object **out_object, struct range *out_range,
                                 struct object_reader **out_reader)
{
    for (int i = 0; i < LOOKUPS_MAX; i++) {
        AUTO(object) object = NULL;
        AUTO_VALUE(encryption) encryption = {0};
        TRY(copy_source_find(io, context, &copy->source, &encryption, &object));
        copy_source_header(context, object);
        TRY(source_range(context, object, out_range));
        enum err err =
            object_reader_open(io, context, object, &encryption, *out_range, guard, out_reader);
        if (err == ERR_STALE)
            continue;
        TRY(s3_error_from(err, "copy source"));
        *out_object = TAKE(object);
        return S3_OK;
    }
    return S3_FAIL(S3_SLOW_DOWN, "the copy source keeps being overwritten");
}

static enum s3_error copy_range(struct io *io, struct context *context, struct part_copy *copy,
                                struct read_guard *guard)
{
    AUTO(object) object = NULL;
    AUTO(object_reader) reader = NULL;
    struct range range;
    TRY(open_source(io, context, copy, guard, &object, &range, &reader));
    TRY(quota_check(io, context, s3_request_key(context->request), copy->upload->id,
                    copy->part_number, range.bytes));
    AUTO(object_writer) writer = NULL;
    TRY(object_writer_new(io, context, s3_request_key(context->request), copy->upload->id,
                          copy->part_number, copy->upload->storage_class, &copy->encryption,
                          range.bytes, &writer));
    TRY(object_rewrite(io, context, reader, writer, multipart_algorithm(copy->upload), &copy->put));
    return multipart_commit_part(io, context, writer, &copy->put, &copy->written);
}

static enum s3_error answer(struct io *io, struct context *context, const struct part_copy *copy)
{
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "CopyPartResult", true);
    element_time(&xml, "LastModified", copy->written.modified_ms);
    element_object_etag(&xml, &copy->put.etag);
    if (multipart_checksum_asked(copy->upload)) {
        struct object_checksum plain =
            encryption_convert_checksum(&copy->encryption, &copy->put.etag, &copy->put.checksum);
        struct checksum checksum = checksum_of_object(&plain, 0);
        element_checksum(&xml, &checksum);
    }
    xml_finish(&xml);
    encryption_headers(context, &copy->encryption);
    return context_respond_xml(io, context, 200, &document);
}

static enum s3_error copy_part(struct io *io, struct context *context, struct part_copy *copy)
{
    TRY(copy_source_open(io, context, &copy->source));
    AUTO(upload) upload = NULL;
    TRY(multipart_find(io, context, &upload));
    TRY(context_class_expect(io, context, upload->storage_class));
    TRY(encryption_open_upload(io, context, upload, ENCRYPTION_NEED_DATA, &copy->encryption));
    copy->upload = upload;
    struct read_guard guard;
    read_guard_begin(io, context->gateway->options.storage, &guard);
    enum s3_error error = copy_range(io, context, copy, &guard);
    read_guard_end(io, context->gateway->options.storage, &guard);
    TRY(error);
    return answer(io, context, copy);
}

enum s3_error op_upload_part_copy(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    uint32_t number;
    TRY(multipart_part_number(context, &number));
    struct part_copy copy = {.part_number = number};
    enum s3_error error = copy_part(io, context, &copy);
    copy_source_deinit(&copy.source);
    encryption_deinit(&copy.encryption);
    return error;
}
