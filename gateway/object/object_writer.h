/* Storing the bytes of an object or of a part. */
#pragma once
#include "body.h"
#include "encryption.h"

/* Where the bytes of an object or part go: inline if they are few (meta/pack.h), else blocks,
 * staged as they finish and kept alive while the writer exists. `encryption` is borrowed, and
 * has its data key unless its mode is SSE_NONE. It is NULL if the bytes are ciphertext already.
 * Only blocks of plaintext are compressed. A new writer waits for memory (admit_upload). */
struct object_writer;
enum s3_error object_writer_new(struct io *io, struct context *context, struct slice key,
                                uint64_t upload_id, uint32_t part_number, uint8_t storage_class,
                                const struct encryption *encryption, uint64_t bytes_expected,
                                struct object_writer **out_writer);
/* Staged blocks of one that was not committed are given up after the answer; never waits. */
void object_writer_free(struct object_writer *writer);
DEFINE_AUTO(object_writer, object_writer_free)
/* From now on, also feed the plaintext to `digest`, which is borrowed. */
void object_writer_tee(struct object_writer *writer, struct digest *digest);
/* The size of the next buffer that its reservation covers. */
size_t object_writer_piece_bytes(const struct object_writer *writer);
/* Takes a reference to buf; the caller does not change those bytes afterwards. */
enum s3_error object_writer_append(struct io *io, struct object_writer *writer, struct buf *buf,
                                   size_t offset, size_t bytes);
/* All bytes durable; fills bytes, inline_bytes or blocks, leases, intent, storage class and
 * encryption of `put` (owned by the writer). */
enum s3_error object_writer_finish(struct io *io, struct object_writer *writer,
                                   struct object_put *put);
/* Of the plaintext so far; zero while the cluster cannot store it. */
struct prefix_crc object_writer_crc(const struct object_writer *writer);
/* Set the ETag and the checksum of `put` in their stored form (encryption_hides_digests), from the
 * digests of the plaintext. `md5` is not read if the ETag is random. */
void object_writer_digests(struct io *io, const struct object_writer *writer, const uint8_t *md5,
                           const struct checksum *checksum, struct object_put *put);
/* Have the finished blocks of an object committed as part 1 of this upload instead. */
void object_writer_make_first_part(struct object_writer *writer, uint64_t upload_id);
/* Commit `put` as the object, with its event, or as the part. Errors of meta_object_put and
 * meta_part_put. */
enum err object_writer_commit(struct io *io, struct object_writer *writer,
                              const struct object_put *put, struct object_written *out_written);
/* The caller has committed the put by another command. */
void object_writer_committed(struct object_writer *writer);

/* Write the whole body and finish: on S3_OK it is complete, verified and durable. Fills what
 * object_writer_finish fills; `out_values` are the digests that `reader` was made to compute. A
 * body of unknown length is checked against the quota and the free space as it grows. Of a body
 * in parts it writes the next one; see body_reader_continues. A slow request is authorized
 * again at the end (reauthorize_write), a form with the tags that `put` has. */
enum s3_error object_writer_receive(struct io *io, struct object_writer *writer,
                                    struct body_reader *reader, struct object_put *put,
                                    struct digest_values *out_values);
