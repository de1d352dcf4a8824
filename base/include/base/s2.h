/* Decompresses S2, the extension of Snappy with which MinIO compresses objects. Pure functions.
 * libsnappy cannot read it, because a copy can reuse the offset of the previous one.
 *
 * A stream has Snappy's framing: chunks of a type byte, a 24-bit length and a body. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"

enum { S2_HEADER_BYTES = 4, S2_BLOCK_BYTES_MAX = 4 << 20 };

/* The length of the body that follows a chunk's header. */
size_t s2_body_bytes(const uint8_t header[S2_HEADER_BYTES]);
/* Replace the content of `out`, whose `max` is S2_BLOCK_BYTES_MAX, by the data of one chunk, and
 * verify its checksum. Padding and other chunks without data leave it empty. ERR_CORRUPT. */
enum err s2_decode_chunk(uint8_t type, struct slice body, struct bytes *out);
/* The same for a block outside a stream, which has no checksum. `out` can have any `max`. */
enum err s2_decode_block(struct slice block, struct bytes *out);
