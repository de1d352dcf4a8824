/* Requests to other hosts; see group_remote.h. group_dispatch.c serves them. */
#include "group_remote.h"
#include "base/encode.h"
#include <assert.h>

bool remote_request_is(struct slice request, enum remote_kind kind)
{
    return request.bytes >= REMOTE_HEADER_BYTES && request.data[0] == REMOTE_VERSION &&
           request.data[1] == kind;
}

void remote_proposals_walk(struct codec *codec, struct remote_proposals *proposals)
{
    codec_count(codec, &proposals->count, REMOTE_PROPOSALS_MAX, 5);
    for (uint32_t i = 0; i < proposals->count; i++) {
        struct entry_header *header = &proposals->of[i].header;
        codec_number(codec, &header->wall_ms, UINT64_MAX);
        codec_number(codec, &header->session, UINT64_MAX);
        codec_number(codec, &header->sequence, UINT64_MAX);
        codec_number(codec, &header->done_below, UINT64_MAX);
        codec_slice(codec, &proposals->of[i].command, ENTRY_BYTES_MAX);
        if (codec_reading(codec) && proposals->of[i].command.bytes == 0)
            codec_fail(codec);
    }
}

void remote_results_walk(struct codec *codec, struct remote_results *results)
{
    codec_count(codec, &results->count, REMOTE_PROPOSALS_MAX, 2);
    for (uint32_t i = 0; i < results->count; i++) {
        CODEC_NUMBER(codec, results->of[i].err, UINT8_MAX);
        codec_slice(codec, &results->of[i].result, RESULT_BYTES_MAX);
    }
}

enum err group_ask(struct io *io, struct meta_group *group, uint64_t host, enum remote_kind kind,
                   struct slice fields, struct remote_answer *answer)
{
    const struct meta_peers *peers = &group->peers;
    assert(fields.bytes <= META_REQUEST_BYTES_MAX - REMOTE_HEADER_BYTES);
    if (host != peers->own_host && peers->call == NULL)
        return FAIL(ERR_CLOSED, "no other hosts");
    AUTO_VALUE(bytes) request = {.max = META_REQUEST_BYTES_MAX};
    encode_u8(&request, REMOTE_VERSION);
    encode_u8(&request, (uint8_t)kind);
    encode_raw(&request, fields);
    answer->fields.max = META_REQUEST_BYTES_MAX;
    TRY(host == peers->own_host
            ? meta_group_serve(io, group, bytes_slice(&request), &answer->fields)
            : peers->call(io, peers->context, host, bytes_slice(&request), &answer->fields));
    struct decoder decoder = decoder_of(bytes_slice(&answer->fields));
    uint8_t version = decode_u8(&decoder);
    answer->verdict = (enum err)decode_u8(&decoder);
    if (decoder.failed || version != REMOTE_VERSION)
        return FAIL(ERR_CORRUPT, "malformed response from another host bytes=%zu",
                    answer->fields.bytes);
    bytes_consume(&answer->fields, REMOTE_HEADER_BYTES);
    return OK;
}

enum err group_request(struct io *io, struct meta_group *group, uint64_t host,
                       enum remote_kind kind, struct slice fields, struct remote_answer *answer)
{
    TRY(group_ask(io, group, host, kind, fields, answer));
    return answer->verdict;
}
