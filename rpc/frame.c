/* Frame headers to bytes and back. */
#include "frame.h"
#include "base/crc.h"
#include "base/encode.h"
#include "rpc/rpc.h"
#include <assert.h>

enum { CRC_OFFSET = FRAME_HEADER_BYTES - 4 };

static const uint8_t magic[FRAME_MAGIC_BYTES] = {'S', 'H', 'R', 'P'};

bool frame_begins(struct slice in)
{
    return slice_starts_with(in, slice_of(magic, sizeof magic));
}

/* What each type may carry; everything else is zero. */
enum { ASKS = 1, ANSWERS = 2, HAS_ID = 4, MAY_HAVE_ID = 8, HAS_HEAD = 16, HAS_BODY = 32 };
static const uint8_t fields_of[] = {
    [FRAME_HELLO] = HAS_HEAD,
    [FRAME_REFUSAL] = HAS_HEAD,
    [FRAME_REQUEST] = ASKS | HAS_ID | HAS_HEAD | HAS_BODY,
    [FRAME_ONE_WAY] = ASKS | HAS_HEAD | HAS_BODY,
    [FRAME_ANSWER] = ANSWERS | HAS_ID | HAS_HEAD | HAS_BODY,
    [FRAME_PING] = MAY_HAVE_ID,
    [FRAME_PONG] = MAY_HAVE_ID,
    [FRAME_REJECTION] = ANSWERS | HAS_ID,
    [FRAME_CAUSE] = HAS_ID | HAS_HEAD,
};

static bool fields_belong(const struct frame *frame)
{
    if (frame->type < FRAME_HELLO || frame->type > FRAME_CAUSE)
        return false;
    unsigned fields = fields_of[frame->type];
    bool kind_fits = (fields & ASKS) != 0 ? frame->kind > 0 && frame->kind < RPC_KIND_COUNT
                                          : frame->kind == 0 && frame->budget_ms == 0;
    bool id_fits = (fields & MAY_HAVE_ID) != 0 || (frame->call_id != 0) == ((fields & HAS_ID) != 0);
    return kind_fits && id_fits && (frame->result == 0 || (fields & ANSWERS) != 0) &&
           frame->head_bytes <= ((fields & HAS_HEAD) != 0 ? (uint32_t)RPC_HEAD_BYTES_MAX : 0) &&
           frame->body_bytes <= ((fields & HAS_BODY) != 0 ? (uint32_t)RPC_BODY_BYTES_MAX : 0);
}

void frame_encode(const struct frame *frame, uint8_t out[FRAME_HEADER_BYTES])
{
    assert(fields_belong(frame));
    memcpy(out, magic, sizeof magic);
    out[4] = FRAME_VERSION_MIN;
    out[5] = (uint8_t)frame->type;
    store_u16(out + 6, frame->kind);
    store_u64(out + 8, frame->call_id);
    store_u32(out + 16, frame->budget_ms);
    store_u32(out + 20, frame->head_bytes);
    store_u32(out + 24, frame->body_bytes);
    store_u16(out + 28, frame->result);
    store_u16(out + 30, 0);
    store_u32(out + 32, frame->payload_crc);
    store_u32(out + CRC_OFFSET, crc32c_update(0, slice_of(out, CRC_OFFSET)));
}

enum err frame_decode(struct slice in, struct frame *out_frame)
{
    assert(in.bytes == FRAME_HEADER_BYTES);
    const uint8_t *at = in.data;
    if (!frame_begins(in))
        return FAIL(ERR_CORRUPT, "not a frame");
    if (at[4] != FRAME_VERSION_MIN)
        return FAIL(ERR_UNSUPPORTED, "unsupported frame version=%u", at[4]);
    if (load_u32(at + CRC_OFFSET) != crc32c_update(0, slice_of(at, CRC_OFFSET)))
        return FAIL(ERR_CORRUPT, "frame header checksum mismatch");
    struct frame frame = {.type = at[5],
                          .kind = load_u16(at + 6),
                          .result = load_u16(at + 28),
                          .call_id = load_u64(at + 8),
                          .budget_ms = load_u32(at + 16),
                          .head_bytes = load_u32(at + 20),
                          .body_bytes = load_u32(at + 24),
                          .payload_crc = load_u32(at + 32)};
    if (load_u16(at + 30) != 0 || !fields_belong(&frame))
        return FAIL(ERR_CORRUPT, "frame has invalid fields type=%u", at[5]);
    *out_frame = frame;
    return OK;
}
