/* Frames coming in over a connection: what is short comes many frames at a time, what is long goes
 * straight to where it belongs. */
#pragma once
#include "frame.h"
#include "link.h"

struct receiver {
    struct link *link;
    uint64_t silence_ns; /* nothing comes for so long: an error. 0: the fiber's deadline counts */
    uint64_t heard_ns;   /* when something came last */
    size_t from, to;     /* what is in `buffer` and not taken yet */
    uint8_t buffer[16 << 10];
};

/* Wait for at least one byte, and return what is buffered without taking it. */
enum err receiver_peek(struct io *io, struct receiver *receiver, struct slice *out_bytes);
/* Header of the next frame, whose head and body are taken next. ERR_CORRUPT, ERR_UNSUPPORTED, and
 * the errors of link_receive; after each the connection is over. */
enum err receiver_frame(struct io *io, struct receiver *receiver, struct frame *out_frame);
/* The next `bytes` of the payload, to `out`, or nowhere when it is NULL. `crc` goes on,
 * unless it is NULL. */
enum err receiver_take(struct io *io, struct receiver *receiver, void *out, size_t bytes,
                       uint32_t *crc);
