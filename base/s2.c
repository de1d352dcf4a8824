/* See base/s2.h. */
#include "base/s2.h"

#include "base/crc.h"
#include "base/encode.h"

enum { CHUNK_COMPRESSED = 0, CHUNK_RAW = 1, CHUNK_SKIPPABLE_MIN = 0x80 };
enum { TAG_LITERAL, TAG_COPY_1, TAG_COPY_2, TAG_COPY_4 };

size_t s2_body_bytes(const uint8_t header[S2_HEADER_BYTES])
{
    return load_u32(header) >> 8;
}

static size_t read_little_endian(struct decoder *in, unsigned bytes)
{
    size_t value = 0;
    for (unsigned i = 0; i < bytes; i++)
        value |= (size_t)decode_u8(in) << (8 * i);
    return value;
}

/* The length of a copy. `offset` is that of the previous copy, and is updated. */
static size_t read_copy(struct decoder *in, uint8_t tag, size_t *offset)
{
    if ((tag & 3) != TAG_COPY_1) {
        *offset = read_little_endian(in, (tag & 3) == TAG_COPY_2 ? 2 : 4);
        return (tag >> 2) + 1U;
    }
    size_t near = (size_t)(tag >> 5) << 8 | decode_u8(in);
    unsigned code = tag >> 2 & 7;
    if (near != 0)
        *offset = near;
    if (near != 0 || code < 5)
        return code + 4;
    static const size_t bases[] = {8, 260, 65540}; /* of a repeat with 1 to 3 bytes of length */
    return bases[code - 5] + read_little_endian(in, code - 4);
}

static void decode_block(struct decoder *in, struct bytes *out)
{
    uint64_t total = decode_varint(in);
    in->failed |= total > out->max;
    uint8_t *data = in->failed || total == 0 ? NULL : bytes_extend(out, total);
    size_t done = 0, offset = 0;
    while (data != NULL && done < total) {
        uint8_t tag = decode_u8(in);
        bool is_literal = (tag & 3) == TAG_LITERAL;
        unsigned code = tag >> 2;
        size_t length = !is_literal ? read_copy(in, tag, &offset)
                        : code < 60 ? code + 1
                                    : read_little_endian(in, code - 59) + 1;
        struct slice literal = decode_raw(in, is_literal ? length : 0);
        in->failed |= length > total - done || (!is_literal && (offset == 0 || offset > done));
        if (in->failed)
            return;
        if (is_literal) {
            memcpy(data + done, literal.data, length);
        } else {
            for (size_t i = done; i < done + length; i++) /* the ranges can overlap */
                data[i] = data[i - offset];
        }
        done += length;
    }
}

enum err s2_decode_block(struct slice block, struct bytes *out)
{
    bytes_clear(out);
    struct decoder in = decoder_of(block);
    decode_block(&in, out);
    return decode_finish(&in, "S2 block");
}

enum err s2_decode_chunk(uint8_t type, struct slice body, struct bytes *out)
{
    bytes_clear(out);
    if (type >= CHUNK_SKIPPABLE_MIN)
        return OK;
    struct decoder in = decoder_of(body);
    uint32_t masked = decode_u32(&in);
    if (type == CHUNK_COMPRESSED)
        decode_block(&in, out);
    else if (type == CHUNK_RAW)
        bytes_append(out, decode_raw(&in, in.rest.bytes));
    else
        in.failed = true;
    TRY(decode_finish(&in, "S2 chunk"));
    uint32_t crc = crc32c_update(0, bytes_slice(out));
    if (out->overflow || (crc >> 15 | crc << 17) + 0xa282ead8 != masked)
        return FAIL(ERR_CORRUPT, "an S2 chunk fails its checksum");
    return OK;
}
