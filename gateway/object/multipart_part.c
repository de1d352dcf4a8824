/* See multipart.h: storing a part. */
#include "multipart.h"

#include "object_writer.h"
#include "quota_check.h"

/* The checksum that the client names must be the upload's. A composite checksum is made of what
 * clients vouch for, so there each part must have one (S3 User Guide, "Checking object
 * integrity"). */
static enum s3_error check_algorithm(struct context *context, const struct upload *upload,
                                     enum checksum_algorithm sent)
{
    if (!multipart_checksum_asked(upload) || sent == multipart_algorithm(upload))
        return S3_OK;
    if (sent == CHECKSUM_NONE && multipart_type(upload) == CHECKSUM_FULL_OBJECT)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                       "Checksum Type mismatch occurred, expected checksum Type: %s, actual "
                       "checksum Type: %s",
                       checksum_name(multipart_algorithm(upload)),
                       sent == CHECKSUM_NONE ? "null" : checksum_name(sent));
}

enum s3_error multipart_commit_part(struct io *io, struct context *context,
                                    struct object_writer *writer, const struct object_put *put,
                                    struct object_written *out_written)
{
    enum err err = object_writer_commit(io, writer, put, out_written);
    return err == ERR_NOT_FOUND ? multipart_missing(context) : s3_error_from(err, "part put");
}

enum s3_error multipart_put_part(struct io *io, struct context *context,
                                 const struct upload *upload, const struct encryption *encryption,
                                 uint32_t number, struct object_stored *out_stored)
{
    struct slice key = s3_request_key(context->request);
    struct body_expectation expectation = {.md5 = !encryption_hides_digests(encryption),
                                           .checksum = multipart_algorithm(upload)};
    AUTO(body_reader) reader = NULL;
    TRY(body_reader_new(io, context, &expectation, &reader));
    struct checksum sent = body_reader_checksum(reader);
    if (sent.algorithm != CHECKSUM_NONE) /* else a trailer may still tell */
        TRY(check_algorithm(context, upload, sent.algorithm));
    uint64_t expected_bytes = body_reader_expected_bytes(reader);
    TRY(quota_check(io, context, key, upload->id, number, expected_bytes));
    AUTO(object_writer) writer = NULL;
    TRY(object_writer_new(io, context, key, upload->id, number, upload->storage_class, encryption,
                          expected_bytes, &writer));

    struct object_put put = {0};
    struct digest_values values;
    TRY(object_writer_receive(io, writer, reader, &put, &values));
    sent = body_reader_checksum(reader);
    TRY(check_algorithm(context, upload, sent.algorithm));
    struct checksum kept = digest_checksum(&values, expectation.checksum);
    object_writer_digests(io, writer, values.md5, &kept, &put);

    struct object_written written;
    TRY(multipart_commit_part(io, context, writer, &put, &written));
    *out_stored = (struct object_stored){
        .written = written,
        .bytes = put.bytes,
        .etag = put.etag,
        .checksum = checksum_to_object(sent.algorithm != CHECKSUM_NONE ? &sent : &kept),
    };
    return S3_OK;
}
