/* See object_put.h. */
#include "object_put.h"

#include "object_stream.h"
#include "object_writer.h"
#include "quota_check.h"

enum s3_error object_put(struct io *io, struct context *context, struct object_draft *draft,
                         struct form_body *form, struct object_stored *out_stored)
{
    struct slice key = s3_request_key(context->request);
    struct body_expectation expectation = {
        .md5 = !encryption_hides_digests(&draft->encryption),
        .checksum = draft->checksum != CHECKSUM_NONE ? draft->checksum : CHECKSUM_CRC64NVME,
        .form = form,
        .part_bytes = draft->allows_any_size ? context->gateway->options.body_part_bytes : 0,
    };
    AUTO(body_reader) reader = NULL;
    TRY(body_reader_new(io, context, &expectation, &reader));
    uint64_t expected_bytes = body_reader_expected_bytes(reader);
    if (draft->allows_any_size && expected_bytes != UINT64_MAX &&
        expected_bytes > expectation.part_bytes * META_PARTS_MAX)
        return S3_FAIL(S3_ENTITY_TOO_LARGE, "a body needs more than %d parts", META_PARTS_MAX);
    TRY(form != NULL ? quota_check_form(io, context, key, expected_bytes)
                     : quota_check(io, context, key, 0, 0, expected_bytes));
    TRY(encryption_create_key(io, context, &draft->encryption));
    AUTO(object_writer) writer = NULL;
    TRY(object_writer_new(io, context, key, 0, 0, draft->storage_class, &draft->encryption,
                          body_reader_part_bytes(reader), &writer));

    struct object_put put = {.tags = bytes_slice(&draft->tags)};
    struct digest_values values;
    TRY(object_writer_receive(io, writer, reader, &put, &values));
    if (body_reader_continues(reader)) {
        draft->checksum = expectation.checksum;
        return object_stream_continue(io, context, draft, reader, writer, &put, &values,
                                      out_stored);
    }
    put.conditions = draft->conditions;
    put.attributes = bytes_slice(&draft->attributes);
    put.protection = draft->protection;
    struct checksum checksum = body_reader_checksum(reader);
    if (checksum.algorithm == CHECKSUM_NONE)
        checksum = digest_checksum(&values, expectation.checksum);
    object_writer_digests(io, writer, values.md5, &checksum, &put);

    struct object_written written;
    enum err err = object_writer_commit(io, writer, &put, &written);
    TRY(context_written(context, &put.conditions, err, "object put"));
    *out_stored = (struct object_stored){
        .written = written,
        .bytes = put.bytes,
        .etag = put.etag,
        .checksum = checksum_to_object(&checksum),
        .tags = put.tags,
    };
    return S3_OK;
}
