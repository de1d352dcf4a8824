/* See stripe_buffer.h. */
#include "stripe_buffer.h"

#include <assert.h>

void stripe_buffer_deinit(struct stripe_buffer *stripe)
{
    for (unsigned i = 0; i < stripe->part_count; i++)
        buf_unref(stripe->parts[i].buf);
    *stripe = (struct stripe_buffer){.bytes = 0};
}

static void push(struct stripe_buffer *stripe, struct io_part part)
{
    assert(stripe->part_count < sizeof stripe->parts / sizeof stripe->parts[0]);
    stripe->parts[stripe->part_count++] = part;
}

enum err stripe_buffer_append(struct stripe_buffer *stripe, struct io_part piece,
                              uint32_t unit_bytes, uint32_t bytes_max, struct buf_pool *pool)
{
    assert(piece.bytes > 0);
    assert(piece.bytes <= bytes_max - stripe->bytes);
    uint32_t room = bytes_max - stripe->bytes;
    if (!stripe->is_copying && (piece.bytes >= unit_bytes || piece.bytes == room)) {
        piece.buf = buf_ref(piece.buf);
        push(stripe, piece);
        stripe->bytes += (uint32_t)piece.bytes;
        return OK;
    }
    if (!stripe->is_copying) {
        struct io_part own = {.buf = NULL};
        TRY(buf_pool_get(pool, room, &own.buf));
        push(stripe, own);
        stripe->is_copying = true;
    }
    struct io_part *last = &stripe->parts[stripe->part_count - 1];
    assert(last->bytes + piece.bytes <= last->buf->capacity);
    memcpy(last->buf->data + last->bytes, piece.buf->data + piece.offset, piece.bytes);
    last->bytes += piece.bytes;
    stripe->bytes += (uint32_t)piece.bytes;
    return OK;
}

enum err stripe_buffer_cut(const struct stripe_buffer *stripe, uint32_t offset, uint32_t bytes,
                           struct buf_pool *pool, struct io_part *out_part)
{
    assert(bytes > 0);
    assert(offset + bytes <= stripe->bytes);
    const struct io_part *part = stripe->parts;
    size_t skipped = offset;
    for (; skipped >= part->bytes; part++)
        skipped -= part->bytes;
    if (skipped + bytes <= part->bytes) {
        *out_part = (struct io_part){buf_ref(part->buf), part->offset + skipped, bytes};
        return OK;
    }
    struct buf *joined = NULL;
    TRY(buf_pool_get(pool, bytes, &joined));
    for (size_t done = 0; done < bytes; part++, skipped = 0) {
        struct slice rest = buf_slice(part->buf, part->offset + skipped, part->bytes - skipped);
        struct slice taken = slice_first(rest, bytes - done);
        memcpy(joined->data + done, taken.data, taken.bytes);
        done += taken.bytes;
    }
    *out_part = (struct io_part){.buf = joined, .bytes = bytes};
    return OK;
}
