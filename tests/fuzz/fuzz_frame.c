/* Headers of frames between hosts: whatever is accepted is within the bounds and is encoded again
 * to the same bytes.
 *
 * Each piece of the input is tried as it is and with the checksum made good, so that the checks
 * behind it are reached. The whole input is also tried as a relayed message. */
#include "base/crc.h"
#include "base/encode.h"
#include "frame.h"
#include "relay_message.h"
#include "rpc/relay.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void try_header(const uint8_t *header)
{
    struct frame frame;
    if (frame_decode(slice_of(header, FRAME_HEADER_BYTES), &frame) != OK)
        return;
    assert(frame.head_bytes <= RPC_HEAD_BYTES_MAX);
    assert(frame.body_bytes <= RPC_BODY_BYTES_MAX);
    assert(frame.kind < RPC_KIND_COUNT);
    uint8_t again[FRAME_HEADER_BYTES];
    frame_encode(&frame, again);
    assert(memcmp(again, header, sizeof again) == 0);
}

static void try_relayed(struct slice text)
{
    struct relay_message message;
    struct relay_message again;
    if (relay_message_decode(text, &message) != OK)
        return;
    assert(message.kind < RPC_KIND_COUNT);
    assert(message.head.bytes <= RPC_RELAY_HEAD_BYTES_MAX);
    AUTO_VALUE(bytes) encoded = {.max = RPC_HEAD_BYTES_MAX};
    relay_message_encode(&message, &encoded);
    assert(relay_message_decode(bytes_slice(&encoded), &again) == OK);
    assert(again.ticket == message.ticket && slice_equal(again.head, message.head));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    try_relayed(slice_of(data, bytes));
    for (; bytes >= FRAME_HEADER_BYTES; data += FRAME_HEADER_BYTES, bytes -= FRAME_HEADER_BYTES) {
        try_header(data);
        uint8_t mended[FRAME_HEADER_BYTES];
        memcpy(mended, data, sizeof mended);
        store_u32(mended + sizeof mended - 4,
                  crc32c_update(0, slice_of(mended, sizeof mended - 4)));
        try_header(mended);
    }
    return 0;
}
