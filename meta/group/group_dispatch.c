/* What arrives from other hosts: their messages to replicas here, and their groups' requests. */
#include "base/encode.h"
#include "bucket_lease.h"
#include "group_catch_up.h"
#include "group_compare.h"
#include "group_core.h"
#include "group_envelope.h"
#include "group_heartbeat.h"
#include "group_lend.h"
#include "group_query.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_remake.h"
#include "group_remote.h"
#include "group_report.h"
#include "server_core.h"
#include <assert.h>
#include <inttypes.h>

/* --- for a range (group_envelope.h) --- */

static struct range_group *find_attached(const struct meta_group *root, uint64_t group)
{
    if (root->ranges->state == RANGES_FENCED)
        return NULL;
    struct range_group *range = group_ranges_find(root->ranges, group);
    return range != NULL && range->is_attached ? range : NULL;
}

/* As meta_group_serve, for the content of an envelope. ERR_CLOSED: the group is not known here. */
static enum err group_envelope_serve(struct io *io, struct meta_group *root, uint64_t group,
                                     struct slice request, struct bytes *out_reply)
{
    struct range_group *range = find_attached(root, group);
    if (range == NULL)
        return FAIL(ERR_CLOSED, "request for a range that is not open group=%" PRIu64, group);
    fiber_group_enter(&range->serving);
    enum err err = meta_group_serve(io, range->group, request, out_reply);
    fiber_group_leave(io, &range->serving);
    return err;
}

struct heartbeat_round {
    const struct range_heartbeats *requests;
    struct bytes *replies;
};

/* Heartbeats are served without waiting, so no group delays another. */
static enum err serve_heartbeat(struct io *io, struct meta_group *group, void *context)
{
    const struct heartbeat_round *round = context;
    for (uint32_t i = 0; group->range != NULL && i < round->requests->count; i++) {
        uint64_t id = round->requests->of[i].group;
        struct slice request = round->requests->of[i].bytes;
        if (id == group->range->id && remote_request_is(request, REMOTE_HEARTBEAT) &&
            group_envelope_serve(io, group_root(group), id, request, &round->replies[i]) != OK)
            bytes_clear(&round->replies[i]);
    }
    return OK;
}

/* For REMOTE_RANGE_HEARTBEATS. This makes the groups known. */
static enum err group_serve_range_heartbeats(struct io *io, struct meta_group *group,
                                             struct slice fields, struct bytes *out_fields)
{
    struct range_heartbeats heartbeats = {0};
    struct bytes replies[RANGE_HEARTBEATS_MAX];
    struct codec reader = codec_reader(fields);
    range_heartbeats_walk(&reader, &heartbeats);
    TRY(codec_finish(&reader, "range heartbeats"));
    if (group->ranges == NULL)
        return FAIL(ERR_INVALID, "heartbeats of ranges for a group that has none");
    for (uint32_t i = 0; i < heartbeats.count; i++) {
        replies[i] = (struct bytes){.max = RANGE_HEARTBEAT_BYTES_MAX};
        struct range_group *range = NULL;
        if (remote_request_is(heartbeats.of[i].bytes, REMOTE_HEARTBEAT))
            (void)group_ranges_get(io, group->ranges, heartbeats.of[i].group,
                                   &range); /* one that stops may still answer */
    }
    struct heartbeat_round round = {&heartbeats, replies};
    (void)group_visit_all(io, group, serve_heartbeat, &round); /* no visit fails */
    for (uint32_t i = 0; i < heartbeats.count; i++)
        heartbeats.of[i].bytes = bytes_slice(&replies[i]);
    struct codec writer = codec_writer(out_fields);
    range_heartbeats_walk(&writer, &heartbeats);
    for (uint32_t i = 0; i < heartbeats.count; i++)
        bytes_deinit(&replies[i]);
    return OK;
}

/* --- for any group --- */

struct io *meta_group_reactor_for(struct io *io, struct slice input)
{
    uint64_t range = 0;
    return group_reactor(io, group_envelope_open(input, &range, &input) ? range : META_ROOT_GROUP);
}

void meta_group_receive(struct meta_group *group, struct slice message)
{
    uint64_t range = 0;
    uint64_t to = 0;
    if (group->ranges != NULL && group_envelope_open(message, &range, &message)) {
        const struct range_group *attached = find_attached(group, range);
        if (attached != NULL)
            meta_group_receive(attached->group, message);
        return;
    }
    if (raft_message_receiver(message, &to) != OK)
        return;
    struct meta_server *server = group_replica(group, to);
    if (server != NULL)
        meta_server_receive(server, message);
}

static void announce_applied(const struct meta_group *group)
{
    if (!group_leads(group))
        return;
    raft_announce(group->leader->raft, group->leader->applied);
    server_wake(group->leader);
}

/* The asking replica will wait until it has applied the index. The first notice lets it do so
 * during the round, and the second covers what the leader has applied meanwhile. */
static enum err serve_read_index(struct io *io, struct meta_group *group, struct slice fields,
                                 struct bytes *out_fields)
{
    uint64_t index = 0, asker = 0, term = 0, followed = 0;
    if (fields.bytes > 0) {
        struct decoder decoder = decoder_of(fields);
        asker = decode_varint(&decoder);
        term = decode_varint(&decoder);
        followed = decode_varint(&decoder);
        if (decode_finish(&decoder, "read index") != OK)
            return ERR_INVALID;
    }
    announce_applied(group);
    TRY(group_await_lease(io, group));
    if (group_leads(group) && group->leader->options.replica_id == followed &&
        group->leader->applied_term == term &&
        raft_is_confirmed_by(group->leader->raft, asker, term)) {
        counter_add(group->leader_reads_total, 1);
        index = group->leader->applied;
    } else {
        TRY(group_read_index(io, group, &index));
    }
    announce_applied(group);
    encode_varint(out_fields, index);
    return OK;
}

static remote_serve_fn *const kinds[] = {
    [REMOTE_READ_INDEX] = serve_read_index,
    [REMOTE_PROPOSE] = group_serve_proposals,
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
    [REMOTE_VOTERS] = group_serve_voters,
    [REMOTE_REMAKE] = group_serve_remake,
    [REMOTE_CATCH_UP] = group_serve_catch_up,
    [REMOTE_BUCKET_LEASE] = bucket_grants_serve,
};

enum err meta_group_serve(struct io *io, struct meta_group *group, struct slice request,
                          struct bytes *out_reply)
{
    uint64_t range = 0;
    if (group->ranges != NULL && group_envelope_open(request, &range, &request))
        return group_envelope_serve(io, group, range, request, out_reply);
    assert(io == group->home);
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
