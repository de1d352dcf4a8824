/* See monitors.h. */
#include "monitors.h"

#include "base/mem.h"
#include "runtime/sync.h"

#include <assert.h>

enum {
    KIND_HEARTBEAT = 0x020
}; /* struct monitor_heartbeat -> struct monitor_view; empty if unchanged */
#define HEARTBEAT_NS (500 * IO_NS_PER_MS)
#define DIGEST_NS (3 * HEARTBEAT_NS)   /* a digest is passed on for this long */
#define VIEW_NS (4 * HEARTBEAT_NS)     /* a view is current for this long */
#define SERVING_NS (10 * HEARTBEAT_NS) /* a host stays a monitor for this long */

/* One of this host's monitors. */
struct source {
    struct monitors *monitors;
    uint64_t node_id; /* 0: this entry is unused */
    bool is_calling;
    uint64_t due_ns;     /* of the next heartbeat */
    uint64_t replied_ns; /* 0: the last heartbeat failed */
    uint64_t view_hash;  /* 0: `view` is not valid */
    struct monitor_view view;
};

/* The last heartbeat of a member. */
struct received {
    uint64_t node_id, digest, received_ns;
};

struct monitors {
    struct io *home;
    const struct connections *connections;
    uint64_t own_digest;
    struct source sources[MONITORS_MAX];
    struct fiber_group senders;
    /* As a monitor. */
    uint64_t serving_until_ns;
    struct received received[CLUSTER_HOSTS_MAX];
    struct bytes view; /* encoded */
    uint64_t view_hash;
};

static uint64_t hash_of_view(struct slice encoded)
{
    return hash64_of(encoded) | 1;
}

/* --- as a monitor --- */

/* The entry of the host, or else the one that has been unused for the longest time. */
static struct received *find_received(struct monitors *monitors, uint64_t node_id)
{
    struct received *oldest = &monitors->received[0];
    for (uint32_t i = 0; i < CLUSTER_HOSTS_MAX; i++) {
        struct received *entry = &monitors->received[i];
        if (entry->node_id == node_id)
            return entry;
        if (entry->received_ns < oldest->received_ns)
            oldest = entry;
    }
    return oldest;
}

struct arrival {
    struct monitors *monitors;
    uint64_t node_id;
    struct monitor_heartbeat heartbeat;
    struct bytes *out_reply;
};

static void receive_at_home(struct io *io, void *argument)
{
    const struct arrival *arrival = argument;
    struct monitors *monitors = arrival->monitors;
    uint64_t now_ns = io_now_ns(io);
    monitors->serving_until_ns = now_ns + SERVING_NS;
    /* Nothing is stored for callers outside the member table, such as gateways. */
    if (connections_find(io, monitors->connections, arrival->node_id) != NULL)
        *find_received(monitors, arrival->node_id) =
            (struct received){arrival->node_id, arrival->heartbeat.digest, now_ns};
    if (arrival->heartbeat.view_hash != monitors->view_hash)
        bytes_append(arrival->out_reply, bytes_slice(&monitors->view));
}

static enum err handle_heartbeat(struct io *io, void *context, const struct rpc_arrival *request,
                                 struct rpc_answer *answer)
{
    struct arrival arrival = {
        .monitors = context, .node_id = request->peer->id, .out_reply = &answer->head};
    if (request->peer->id == 0)
        return FAIL(ERR_MISMATCH, "heartbeat from a non-member address=%s", request->peer->address);
    struct codec codec = codec_reader(request->head);
    monitor_heartbeat_walk(&codec, &arrival.heartbeat);
    TRY(codec_finish(&codec, "heartbeat"));
    io_call(io, arrival.monitors->home, receive_at_home, &arrival);
    return OK;
}

void monitors_publish(struct io *io, struct monitors *monitors, struct monitor_view *view,
                      uint64_t own_node_id)
{
    for (uint32_t i = 0; i < view->count; i++) {
        struct observation *host = &view->of[i];
        const struct received *last = find_received(monitors, host->node_id);
        bool is_recent =
            last->node_id == host->node_id && io_now_ns(io) < last->received_ns + DIGEST_NS;
        host->digest = is_recent && host->online ? last->digest : 0;
        if (host->node_id == own_node_id)
            host->digest = monitors->own_digest;
    }
    bytes_clear(&monitors->view);
    struct codec codec = codec_writer(&monitors->view);
    monitor_view_walk(&codec, view);
    enum err err = codec_finish(&codec, "monitor view");
    assert(err == OK);
    monitors->view_hash = hash_of_view(bytes_slice(&monitors->view));
}

bool monitors_is_serving(struct io *io, const struct monitors *monitors)
{
    return io_now_ns(io) < monitors->serving_until_ns;
}

/* --- sending heartbeats --- */

static enum err call(struct io *io, const struct source *source, struct rpc_answer *answer)
{
    struct rpc_peer *peer = connections_find(io, source->monitors->connections, source->node_id);
    if (peer == NULL)
        return ERR_CLOSED;
    struct monitor_heartbeat heartbeat = {source->monitors->own_digest, source->view_hash};
    AUTO_VALUE(bytes) head = {.max = 1 + sizeof heartbeat};
    struct codec codec = codec_writer(&head);
    monitor_heartbeat_walk(&codec, &heartbeat);
    struct rpc_request request = {.kind = KIND_HEARTBEAT, .head = bytes_slice(&head)};
    (void)io_set_deadline(io, io_now_ns(io) + VIEW_NS);
    return rpc_call(io, peer, &request, answer);
}

static enum err take_view(struct source *source, struct slice reply)
{
    if (reply.bytes == 0)
        return source->view_hash != 0 ? OK : FAIL(ERR_CORRUPT, "a monitor sent no view");
    source->view_hash = 0;
    struct codec codec = codec_reader(reply);
    monitor_view_walk(&codec, &source->view);
    TRY(codec_finish(&codec, "monitor view"));
    source->view_hash = hash_of_view(reply);
    return OK;
}

static void send_fiber(struct io *io, void *argument)
{
    struct source *source = argument;
    uint64_t node_id = source->node_id;
    AUTO_VALUE(rpc_answer) answer = {0};
    source->is_calling = true;
    enum err err = call(io, source, &answer);
    source->is_calling = false;
    if (source->node_id != node_id)
        return; /* it was replaced during the call */
    if (err == OK)
        err = take_view(source, bytes_slice(&answer.head));
    source->replied_ns = err == OK ? io_now_ns(io) : 0;
}

static bool contains(const uint64_t *node_ids, uint32_t count, uint64_t node_id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (node_ids[i] == node_id)
            return true;
    }
    return false;
}

void monitors_send(struct io *io, struct monitors *monitors, const uint64_t *node_ids,
                   uint32_t count)
{
    assert(count <= MONITORS_MAX);
    for (uint32_t i = 0; i < MONITORS_MAX; i++) {
        struct source *source = &monitors->sources[i];
        if (!contains(node_ids, count, source->node_id))
            source->node_id = source->due_ns = source->replied_ns = source->view_hash = 0;
        for (uint32_t j = 0; j < count && source->node_id == 0; j++) {
            if (!monitors_include(monitors, node_ids[j]))
                source->node_id = node_ids[j];
        }
        if (source->node_id == 0 || source->is_calling || io_now_ns(io) < source->due_ns)
            continue;
        source->due_ns = io_now_ns(io) + HEARTBEAT_NS;
        (void)fiber_group_spawn(io, &monitors->senders, send_fiber, source); /* as if it was lost */
    }
}

void monitors_announce(struct monitors *monitors, uint64_t digest)
{
    monitors->own_digest = digest;
}

/* --- reading the views --- */

bool monitors_include(const struct monitors *monitors, uint64_t node_id)
{
    for (uint32_t i = 0; i < MONITORS_MAX; i++) {
        if (monitors->sources[i].node_id == node_id)
            return true;
    }
    return false;
}

static bool is_current(struct io *io, const struct source *source)
{
    return source->replied_ns != 0 && io_now_ns(io) < source->replied_ns + VIEW_NS;
}

uint32_t monitors_list(struct io *io, const struct monitors *monitors,
                       uint64_t out_node_ids[MONITORS_MAX], uint64_t out_hashes[MONITORS_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < MONITORS_MAX; i++) {
        if (!is_current(io, &monitors->sources[i]))
            continue;
        out_node_ids[count] = monitors->sources[i].node_id;
        out_hashes[count++] = monitors->sources[i].view.members_hash;
    }
    return count;
}

static const struct observation *find_observation(const struct monitor_view *view, uint64_t node_id)
{
    for (uint32_t i = 0; i < view->count; i++) {
        if (view->of[i].node_id == node_id)
            return &view->of[i];
    }
    return NULL;
}

struct monitors_report monitors_report(struct io *io, const struct monitors *monitors,
                                       uint64_t node_id)
{
    struct monitors_report report = {0};
    uint64_t digest_ns = 0;
    for (uint32_t i = 0; i < MONITORS_MAX; i++) {
        const struct source *source = &monitors->sources[i];
        const struct observation *host =
            is_current(io, source) ? find_observation(&source->view, node_id) : NULL;
        if (host == NULL)
            continue;
        report.offline |= !host->online;
        if (host->online && source->replied_ns > report.online_ns)
            report.online_ns = source->replied_ns;
        if (host->digest != 0 && source->replied_ns > digest_ns) {
            report.digest = host->digest;
            digest_ns = source->replied_ns;
        }
    }
    return report;
}

/* --- life cycle --- */

struct monitors *monitors_new(struct io *io, struct rpc *rpc, const struct connections *connections)
{
    struct monitors *monitors = mem_new(struct monitors);
    monitors->home = io;
    monitors->connections = connections;
    monitors->view.max = MONITOR_VIEW_BYTES_MAX;
    for (uint32_t i = 0; i < MONITORS_MAX; i++)
        monitors->sources[i].monitors = monitors;
    fiber_group_init(&monitors->senders);
    monitors_publish(io, monitors, &(struct monitor_view){.count = 0}, 0);
    rpc_handle(rpc, KIND_HEARTBEAT, handle_heartbeat, monitors);
    return monitors;
}

void monitors_stop(struct io *io, struct monitors *monitors)
{
    fiber_group_wait(io, &monitors->senders);
}

void monitors_free(struct monitors *monitors)
{
    bytes_deinit(&monitors->view);
    mem_free(monitors);
}
