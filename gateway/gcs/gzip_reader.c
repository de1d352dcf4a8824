/* See gzip_reader.h. */
#include "gzip_reader.h"

#include <inttypes.h>
#include <isa-l/igzip_lib.h>

enum {
    INPUT_BYTES = 32 << 10,
    TURN_BYTES = 1 << 20, /* of content, before other requests of the reactor run */
    /* Long headers and empty blocks would otherwise get past the limit of a short document. */
    OVERHEAD_BYTES_MAX = 128 << 10,
};

enum gzip_position { GZIP_BETWEEN_MEMBERS, GZIP_IN_HEADER, GZIP_IN_DATA };

struct inflater {
    struct inflate_state state;
    struct isal_gzip_header header;
    enum gzip_position position;
    bool has_all_input;
    uint64_t input_bytes, content_bytes;
    uint8_t input[INPUT_BYTES];
};
static_assert(sizeof(struct inflater) <= GZIP_MEMORY_BYTES);

void gzip_reader_deinit(struct gzip_reader *reader)
{
    buf_unref(reader->memory);
}

static enum s3_error refuse(const struct gzip_reader *reader, const char *why)
{
    return S3_FAIL_SAY(&reader->context->failure, S3_INVALID_ARGUMENT, "The gzip body %s.", why);
}

static enum s3_error begin(struct io *io, struct gzip_reader *reader)
{
    if (reader->memory == NULL)
        TRY(context_buf(io, reader->context, GZIP_MEMORY_BYTES, &reader->memory));
    struct inflater *inflater = memset(reader->memory->data, 0, sizeof *inflater);
    isal_inflate_init(&inflater->state);
    reader->has_begun = true;
    return S3_OK;
}

static enum s3_error fill(struct io *io, const struct gzip_reader *reader,
                          struct inflater *inflater)
{
    size_t got = 0;
    if (inflater->input_bytes > 2 * inflater->content_bytes + OVERHEAD_BYTES_MAX)
        return refuse(reader, "is far longer than its content");
    TRY(reader->source.read(io, reader->source.state, inflater->input, INPUT_BYTES, &got));
    inflater->state.next_in = inflater->input;
    inflater->state.avail_in = (uint32_t)got;
    inflater->input_bytes += got;
    inflater->has_all_input = got == 0;
    return S3_OK;
}

/* False if the input is malformed. isal_inflate itself cannot resume within a header. */
static bool advance(struct inflater *inflater)
{
    struct inflate_state *state = &inflater->state;
    if (inflater->position == GZIP_BETWEEN_MEMBERS) {
        isal_inflate_reset(state);
        isal_gzip_header_init(&inflater->header);
        state->crc_flag = ISAL_GZIP_NO_HDR_VER;
        inflater->position = GZIP_IN_HEADER;
    }
    if (inflater->position == GZIP_IN_HEADER) {
        int result = isal_read_gzip_header(state, &inflater->header);
        if (result != ISAL_DECOMP_OK)
            return result == ISAL_END_INPUT;
        inflater->position = GZIP_IN_DATA;
    }
    if (isal_inflate(state) != ISAL_DECOMP_OK)
        return false;
    if (state->block_state == ISAL_BLOCK_FINISH)
        inflater->position = GZIP_BETWEEN_MEMBERS;
    return true;
}

/* Until there is output, or the body has ended. */
static enum s3_error produce(struct io *io, const struct gzip_reader *reader,
                             struct inflater *inflater)
{
    const struct inflate_state *state = &inflater->state;
    for (uint32_t room = state->avail_out; state->avail_out == room;) {
        if (state->avail_in == 0 && !inflater->has_all_input)
            TRY(fill(io, reader, inflater));
        if (inflater->has_all_input && inflater->position == GZIP_BETWEEN_MEMBERS)
            break;
        uint32_t offered = state->avail_in;
        if (!advance(inflater))
            return refuse(reader, "is malformed, or does not match its checksum");
        if (state->avail_out == room && state->avail_in == offered &&
            inflater->position != GZIP_BETWEEN_MEMBERS)
            return refuse(reader, "is truncated");
    }
    return S3_OK;
}

static enum s3_error read_content(struct io *io, void *argument, uint8_t *dst, size_t bytes,
                                  size_t *out_bytes)
{
    struct gzip_reader *reader = argument;
    if (!reader->has_begun)
        TRY(begin(io, reader));
    struct inflater *inflater = (void *)reader->memory->data;
    size_t room = TURN_BYTES - inflater->content_bytes % TURN_BYTES;
    inflater->state.next_out = dst;
    inflater->state.avail_out = (uint32_t)(bytes < room ? bytes : room);
    TRY(produce(io, reader, inflater));
    *out_bytes = (size_t)(inflater->state.next_out - dst);
    inflater->content_bytes += *out_bytes;
    if (inflater->content_bytes > reader->bytes_max)
        return S3_FAIL_SAY(&reader->context->failure, S3_ENTITY_TOO_LARGE,
                           "The gzip body expands to more than %" PRIu64 " bytes.",
                           reader->bytes_max);
    return *out_bytes == room ? s3_error_from(io_yield(io), "decompression") : S3_OK;
}

struct body_source gzip_content(struct gzip_reader *reader)
{
    return (struct body_source){read_content, reader, UINT64_MAX};
}
