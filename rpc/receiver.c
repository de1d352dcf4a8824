/* Frames coming in. */
#include "receiver.h"
#include "base/crc.h"
#include <assert.h>

static enum err receive(struct io *io, struct receiver *receiver, void *out, size_t bytes_max,
                        size_t *out_bytes)
{
    if (receiver->silence_ns != 0)
        (void)io_set_deadline(io, io_now_ns(io) + receiver->silence_ns);
    TRY(link_receive(io, receiver->link, out, bytes_max, out_bytes));
    receiver->heard_ns = io_now_ns(io);
    return OK;
}

/* At least `bytes` in the buffer. */
static enum err fill(struct io *io, struct receiver *receiver, size_t bytes)
{
    assert(bytes <= sizeof receiver->buffer);
    size_t there = receiver->to - receiver->from;
    if (there >= bytes)
        return OK;
    memmove(receiver->buffer, receiver->buffer + receiver->from, there);
    receiver->from = 0;
    receiver->to = there;
    while (receiver->to < bytes) {
        size_t got = 0;
        TRY(receive(io, receiver, receiver->buffer + receiver->to,
                    sizeof receiver->buffer - receiver->to, &got));
        receiver->to += got;
    }
    return OK;
}

enum err receiver_peek(struct io *io, struct receiver *receiver, struct slice *out_bytes)
{
    TRY(fill(io, receiver, 1));
    *out_bytes = slice_of(receiver->buffer + receiver->from, receiver->to - receiver->from);
    return OK;
}

enum err receiver_frame(struct io *io, struct receiver *receiver, struct frame *out_frame)
{
    TRY(fill(io, receiver, FRAME_HEADER_BYTES));
    struct slice header = slice_of(receiver->buffer + receiver->from, FRAME_HEADER_BYTES);
    receiver->from += FRAME_HEADER_BYTES;
    return frame_decode(header, out_frame);
}

/* What the buffer has of the next `bytes`; waits for some when it is empty. */
static enum err take_buffered(struct io *io, struct receiver *receiver, size_t bytes,
                              struct slice *out)
{
    TRY(receiver_peek(io, receiver, out));
    *out = slice_first(*out, bytes);
    receiver->from += out->bytes;
    return OK;
}

enum err receiver_take(struct io *io, struct receiver *receiver, void *out, size_t bytes,
                       uint32_t *crc)
{
    uint8_t *at = out;
    while (bytes > 0) {
        struct slice piece;
        if (at != NULL && receiver->from == receiver->to && bytes >= sizeof receiver->buffer) {
            size_t got = 0;
            TRY(receive(io, receiver, at, bytes, &got));
            piece = slice_of(at, got);
        } else {
            TRY(take_buffered(io, receiver, bytes, &piece));
            if (at != NULL)
                memcpy(at, piece.data, piece.bytes);
        }
        if (crc != NULL)
            *crc = crc32c_update(*crc, piece);
        bytes -= piece.bytes;
        if (at != NULL)
            at += piece.bytes;
    }
    return OK;
}
