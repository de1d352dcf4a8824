/* See object_rewrite.h. */
#include "object_rewrite.h"

struct sink {
    struct object_writer *writer;
    struct digest *digest;
};

static enum s3_error sink_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                                size_t bytes)
{
    struct sink *sink = argument;
    digest_update(sink->digest, buf_slice(buf, offset, bytes));
    return object_writer_append(io, sink->writer, buf, offset, bytes);
}

enum s3_error object_rewrite(struct io *io, struct context *context, struct object_reader *reader,
                             struct object_writer *writer, enum checksum_algorithm algorithm,
                             struct object_put *put)
{
    AUTO(digest) digest = digest_new(context->gateway->methods, DIGEST_MD5 | digest_bit(algorithm));
    TRY(object_reader_run(io, reader, sink_piece,
                          &(struct sink){.writer = writer, .digest = digest}));
    TRY(object_writer_finish(io, writer, put));
    struct digest_values values;
    digest_finish(digest, &values);
    struct checksum checksum = digest_checksum(&values, algorithm);
    object_writer_digests(io, writer, values.md5, &checksum, put);
    return S3_OK;
}

static enum s3_error digest_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                                  size_t bytes)
{
    (void)io;
    digest_update(argument, buf_slice(buf, offset, bytes));
    return S3_OK;
}

enum s3_error object_digest(struct io *io, struct context *context, struct object_reader *reader,
                            unsigned digests, struct digest_values *out_values)
{
    AUTO(digest) digest = digest_new(context->gateway->methods, digests);
    TRY(object_reader_run(io, reader, digest_piece, digest));
    digest_finish(digest, out_values);
    return S3_OK;
}
