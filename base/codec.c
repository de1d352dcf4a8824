/* See base/codec.h. */
#include "base/codec.h"

#include <assert.h>

void codec_fail(struct codec *codec)
{
    assert(codec_reading(codec));
    codec->in.failed = true;
}

void codec_version(struct codec *codec, uint8_t version)
{
    if (!codec_reading(codec)) {
        encode_u8(codec->out, version);
        return;
    }
    uint8_t found = decode_u8(&codec->in);
    if (!codec->in.failed && found != version) {
        codec->other_version = true;
        codec_fail(codec);
    }
}

void codec_number(struct codec *codec, uint64_t *value, uint64_t max)
{
    if (!codec_reading(codec)) {
        assert(*value <= max);
        encode_varint(codec->out, *value);
        return;
    }
    *value = decode_varint(&codec->in);
    if (*value > max) {
        *value = 0;
        codec_fail(codec);
    }
}

void codec_flags(struct codec *codec, bool *const flags[], unsigned count)
{
    uint64_t bits = 0;
    for (unsigned i = 0; !codec_reading(codec) && i < count; i++)
        bits |= (uint64_t)*flags[i] << i;
    codec_number(codec, &bits, (UINT64_C(1) << count) - 1);
    for (unsigned i = 0; i < count; i++)
        *flags[i] = (bits >> i & 1) != 0;
}

void codec_nonzero_if(struct codec *codec, bool is_present, uint64_t *value)
{
    if (is_present)
        codec_number(codec, value, UINT64_MAX);
    else
        *value = 0;
    if (is_present && *value == 0)
        codec_fail(codec);
}

void codec_u64(struct codec *codec, uint64_t *value)
{
    if (codec_reading(codec))
        *value = decode_u64(&codec->in);
    else
        encode_u64(codec->out, *value);
}

void codec_raw(struct codec *codec, void *data, size_t bytes)
{
    if (codec_reading(codec))
        decode_copy(&codec->in, data, bytes);
    else
        encode_raw(codec->out, slice_of(data, bytes));
}

void codec_slice(struct codec *codec, struct slice *value, size_t bytes_max)
{
    if (!codec_reading(codec)) {
        assert(value->bytes <= bytes_max);
        encode_slice(codec->out, *value);
        return;
    }
    *value = decode_slice(&codec->in);
    if (value->bytes > bytes_max) {
        *value = slice_of(NULL, 0);
        codec_fail(codec);
    }
}

void codec_text(struct codec *codec, char *text, size_t size)
{
    bool is_reading = codec_reading(codec);
    struct slice value = is_reading ? slice_of(NULL, 0) : slice_of(text, strnlen(text, size));
    codec_slice(codec, &value, size - 1);
    if (!is_reading)
        return;
    memset(text, 0, size);
    if (slice_find(value, 0) < value.bytes)
        codec_fail(codec);
    else if (value.bytes > 0)
        memcpy(text, value.data, value.bytes);
}

void codec_count(struct codec *codec, uint32_t *count, uint32_t max, size_t element_bytes_min)
{
    assert(element_bytes_min > 0);
    CODEC_NUMBER(codec, *count, max);
    if (codec_reading(codec) && *count > codec->in.rest.bytes / element_bytes_min) {
        *count = 0;
        codec_fail(codec);
    }
}

enum err codec_finish(const struct codec *codec, const char *what)
{
    if (!codec_reading(codec))
        return codec->out->overflow ? FAIL(ERR_LIMIT, "%s: too long", what) : OK;
    if (codec->other_version)
        return FAIL(ERR_UNSUPPORTED, "%s: unsupported version", what);
    return decode_finish(&codec->in, what);
}
