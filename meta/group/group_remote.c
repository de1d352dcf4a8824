/* Other hosts: their messages to replicas here, and what their groups ask of this one. */
#include "group_remote.h"
#include "base/encode.h"
#include "base/log.h"
#include "group_compare.h"
#include "group_core.h"
#include "group_envelope.h"
#include "group_hosts.h"
#include "group_lend.h"
#include "group_query.h"
#include "group_report.h"
#include "server_core.h"
#include <assert.h>

enum { REMOTE_VERSION = 1, REMOTE_HEADER_BYTES = 2 };

bool remote_request_is(struct slice request, enum remote_kind kind)
{
    return request.bytes >= REMOTE_HEADER_BYTES && request.data[0] == REMOTE_VERSION &&
           request.data[1] == kind;
}

void meta_group_receive(struct meta_group *group, struct slice message)
{
    uint64_t range = 0;
    uint64_t to = 0;
    if (group->ranges != NULL && group_envelope_open(message, &range, &message)) {
        group_envelope_receive(group, range, message);
        return;
    }
    if (raft_message_receiver(message, &to) != OK)
        return;
    struct meta_server *server = group_replica(group, to);
    if (server != NULL)
        meta_server_receive(server, message);
}

/* --- asking --- */

enum err group_ask(struct io *io, const struct meta_group *group, uint64_t host,
                   enum remote_kind kind, struct slice fields, struct remote_answer *answer)
{
    const struct meta_peers *peers = &group->peers;
    assert(fields.bytes <= META_REQUEST_BYTES_MAX - REMOTE_HEADER_BYTES);
    if (peers->call == NULL)
        return FAIL(ERR_CLOSED, "no other hosts");
    AUTO_VALUE(bytes) request = {.max = META_REQUEST_BYTES_MAX};
    encode_u8(&request, REMOTE_VERSION);
    encode_u8(&request, (uint8_t)kind);
    encode_raw(&request, fields);
    answer->fields.max = META_REQUEST_BYTES_MAX;
    TRY(peers->call(io, peers->context, host, bytes_slice(&request), &answer->fields));
    struct decoder decoder = decoder_of(bytes_slice(&answer->fields));
    uint8_t version = decode_u8(&decoder);
    answer->verdict = (enum err)decode_u8(&decoder);
    if (decoder.failed || version != REMOTE_VERSION)
        return FAIL(ERR_CORRUPT, "malformed response from another host bytes=%zu",
                    answer->fields.bytes);
    bytes_consume(&answer->fields, REMOTE_HEADER_BYTES);
    return OK;
}

/* --- serving --- */

static enum err serve_read_index(struct io *io, struct meta_group *group, struct slice fields,
                                 struct bytes *out_fields)
{
    uint64_t index = 0;
    if (fields.bytes > 0)
        return FAIL(ERR_INVALID, "unexpected request fields bytes=%zu", fields.bytes);
    TRY(group_read_index(io, group, &index));
    encode_varint(out_fields, index);
    return OK;
}

static remote_serve_fn *const kinds[] = {
    [REMOTE_READ_INDEX] = serve_read_index,
    [REMOTE_PROPOSE] = group_serve_proposals,
    [REMOTE_WORD] = group_take_word,
    [REMOTE_LEND] = group_serve_lend,
    [REMOTE_LEND_NEXT] = group_serve_lend_next,
    [REMOTE_LEND_END] = group_serve_lend_end,
    [REMOTE_HASHES] = group_serve_hashes,
    [REMOTE_QUERY] = group_serve_queries,
    [REMOTE_QUERY_PAGE] = group_serve_query_page,
    [REMOTE_HEARTBEAT] = group_serve_heartbeat,
    [REMOTE_RANGE_HEARTBEATS] = group_serve_range_heartbeats,
    [REMOTE_REPORT] = group_serve_report,
    [REMOTE_LOAD] = group_serve_load,
};

enum err meta_group_serve(struct io *io, struct meta_group *group, struct slice request,
                          struct bytes *out_reply)
{
    uint64_t range = 0;
    assert(io == group->home);
    if (group->ranges != NULL && group_envelope_open(request, &range, &request))
        return group_envelope_serve(io, group, range, request, out_reply);
    struct decoder decoder = decoder_of(request);
    uint8_t version = decode_u8(&decoder);
    uint8_t kind = decode_u8(&decoder);
    if (decoder.failed || request.bytes > META_REQUEST_BYTES_MAX)
        return FAIL(ERR_INVALID, "malformed request from another host bytes=%zu", request.bytes);
    AUTO_VALUE(bytes) fields = {.max = META_REQUEST_BYTES_MAX - REMOTE_HEADER_BYTES};
    bool known =
        version == REMOTE_VERSION && kind < sizeof kinds / sizeof kinds[0] && kinds[kind] != NULL;
    enum err verdict =
        known ? kinds[kind](io, group, decoder.rest, &fields)
              : FAIL(ERR_UNSUPPORTED, "unsupported request version=%u kind=%u", version, kind);
    assert(!fields.overflow);
    encode_u8(out_reply, REMOTE_VERSION);
    encode_u8(out_reply, (uint8_t)verdict);
    encode_raw(out_reply, bytes_slice(&fields));
    return OK;
}
