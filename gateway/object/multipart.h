/* Multipart uploads of the request's key. See object_draft.h for the conventions. */
#pragma once
#include "intent_keeper.h"
#include "object_draft.h"

struct object_writer;

enum { MULTIPART_PART_BYTES_MIN = 5 << 20 }; /* of all parts of an upload but the last */

/* Begin an upload that will make a version like `draft`. S3_QUOTA_EXCEEDED. */
enum s3_error multipart_create(struct io *io, struct context *context, struct object_draft *draft,
                               uint64_t *out_upload_id);

/* The upload that the query of the request names, in context->bucket. S3_NO_SUCH_UPLOAD. */
enum s3_error multipart_find(struct io *io, struct context *context, struct upload **out_upload);
/* A part may repeat the condition that its upload keeps. S3_NOT_IMPLEMENTED: it has another. */
enum s3_error multipart_check_part_conditions(struct context *context, const struct upload *upload);
/* Before a part arrives: the upload is not idle (gateway/expiry.h) until the keeper is freed. */
enum s3_error multipart_keep_active(struct io *io, struct context *context, uint64_t upload_id,
                                    uint64_t created_ms, struct intent_keeper **out_keeper);
/* The number behind ?uploadId=. S3_NO_SUCH_UPLOAD: none of ours. */
enum s3_error multipart_id(struct context *context, uint64_t *out_upload_id);
/* S3_NO_SUCH_UPLOAD with the id that was asked for. */
enum s3_error multipart_missing(struct context *context);
/* partNumber, 1..META_PARTS_MAX. S3_INVALID_ARGUMENT. */
enum s3_error multipart_part_number(struct context *context, uint32_t *out_number);

/* Receive the body and commit it as a part. `encryption` was opened for the upload's data. The
 * checksum of the result is the one that the client sent, else the one that the part keeps.
 * S3_NO_SUCH_UPLOAD; S3_INVALID_REQUEST: not the upload's checksum algorithm; errors of body.h. */
enum s3_error multipart_put_part(struct io *io, struct context *context,
                                 const struct upload *upload, const struct encryption *encryption,
                                 uint32_t number, struct object_stored *out_stored);
/* The same for an upload whose parts form a sequence: `offset` bytes precede this one, a multiple
 * of 64, and `last_etag` is that of the part before, if there is one. It never replaces a part
 * (S3_PRECONDITION_FAILED), so the sequence only grows. The request has no Content-MD5.
 *
 * Instead of its own MD5, such a part has that of the sequence so far as its ETag: the four words
 * of the state if the sequence can continue, else the result. Neither contains plaintext. */
enum s3_error multipart_put_next_part(struct io *io, struct context *context,
                                      const struct upload *upload,
                                      const struct encryption *encryption, uint32_t number,
                                      uint64_t offset, const struct object_etag *last_etag,
                                      struct object_stored *out_stored);
/* The MD5 of such a sequence of `bytes`; meaningless if encryption_hides_digests. */
struct object_etag multipart_md5_of_sequence(uint64_t bytes, const struct object_etag *last_etag);
/* object_writer_commit for a part of the request's upload. S3_NO_SUCH_UPLOAD. */
enum s3_error multipart_commit_part(struct io *io, struct context *context,
                                    struct object_writer *writer, const struct object_put *put,
                                    struct object_written *out_written);
/* Abort the request's upload. S3_NO_SUCH_UPLOAD; S3_PRECONDITION_FAILED: it was not created at
 * x-amz-if-match-initiated-time. */
enum s3_error multipart_abort(struct io *io, struct context *context);

/* Every part keeps a checksum of one algorithm, so that the whole object gets one: the upload's, or
 * when its creator named none S3's default, of which answers about the upload do not speak. */
static inline bool multipart_checksum_asked(const struct upload *upload)
{
    return upload->checksum_algorithm != CHECKSUM_NONE;
}
static inline enum checksum_algorithm multipart_algorithm(const struct upload *upload)
{
    return multipart_checksum_asked(upload) ? (enum checksum_algorithm)upload->checksum_algorithm
                                            : CHECKSUM_CRC64NVME;
}
static inline enum checksum_type multipart_type(const struct upload *upload)
{
    return multipart_checksum_asked(upload) ? (enum checksum_type)upload->checksum_type
                                            : CHECKSUM_FULL_OBJECT;
}

/* "crc32", as S3 writes it in messages. `algorithm` is not NONE. */
struct algorithm_text {
    char text[16];
};
struct algorithm_text multipart_algorithm_text(enum checksum_algorithm algorithm);
