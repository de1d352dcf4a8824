/* Reading an object's bytes in order, whatever its layout: in pieces of at most
 * BLOCK_READ_BYTES_MAX, of which a window (read_window.h) is read ahead of the caller, unless
 * memory is scarce.
 *
 * The caller holds a read_guard from before it looks the object up until the reader is freed. The
 * reader narrows it to the blocks that it has yet to read. */
#pragma once
#include "context.h"
#include "encryption.h"
#include "s3/range.h"
#include "storaged/client.h"

/* One piece: bytes [offset, offset + bytes) of buf, at least one, in order. The buffer is borrowed;
 * buf_ref keeps it. An error ends the reading. */
typedef enum s3_error object_piece_fn(struct io *io, void *argument, struct buf *buf, size_t offset,
                                      size_t bytes);

struct object_reader;

/* Find out where bytes `range` of the object are (range.bytes may be 0). Object, context and guard
 * are borrowed for the reader's life; an inline object must have been looked up with its bytes.
 * `encryption` was opened for the object's data; pieces are plaintext that was authenticated. If it
 * is NULL they are not decrypted, and the range must be a whole part or object.
 * ERR_STALE: the version is gone, look it up again; the guard is unchanged. */
enum err object_reader_open(struct io *io, struct context *context, const struct object *object,
                            const struct encryption *encryption, struct range range,
                            struct read_guard *guard, struct object_reader **out_reader);
/* The same under the context's guard, if the pieces go straight to exchange_send as the whole body
 * of its response. The reader follows the client's progress, and may withdraw a piece while the
 * client pauses. It may narrow the guard only when it runs, so run or free it soon. */
enum err object_reader_open_response(struct io *io, struct context *context,
                                     const struct object *object,
                                     const struct encryption *encryption, struct range range,
                                     struct object_reader **out_reader);
void object_reader_free(struct object_reader *reader);
DEFINE_AUTO(object_reader, object_reader_free)
/* Before it runs, of a reader of blocks: the part number that its first byte is encrypted for. */
uint32_t object_reader_part_number(const struct object_reader *reader);
/* Give every piece of the range to `piece`; once. When it returns nothing is being read any more.
 * S3_SLOW_DOWN: no memory for bodies, or the version was replaced while there was no memory to
 * hold all of its extents;
 * S3_INTERNAL_ERROR: damaged; and the errors of `piece`. */
enum s3_error object_reader_run(struct io *io, struct object_reader *reader, object_piece_fn *piece,
                                void *argument);

/* As block_read, of a small object; retries for a while if a host is busy. */
enum err object_read_stored(struct io *io, struct context *context, const struct block_ref *block,
                            uint32_t offset, uint32_t bytes, struct buf **out_buf,
                            size_t *out_offset);
