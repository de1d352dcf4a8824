/* Streams over the simulated network. Attempts look at what has arrived; waits are signals that
 * packets wake. */
#include "base/mem.h"
#include "sim_machine.h"
#include <assert.h>
#include <string.h>

enum {
    BACKLOG_MAX = 128,
    PORT_FIRST = 32768, /* of those that are chosen */
    SHORT_READ_PPM = 100000,
};

struct sim_stream {
    struct stream stream;
    struct sim_end *end;
};

struct sim_listener {
    struct stream_listener listener;
    struct list_node node; /* in the net while its program lives */
    struct sim_machine *machine;
    union inet_address address;
    struct sim_end *backlog[BACKLOG_MAX]; /* oldest first */
    unsigned backlog_count;
    struct signal arrived[SIM_REACTORS_MAX];
};

static struct sim_end *end_of(struct stream *stream)
{
    return CONTAINER_OF(stream, struct sim_stream, stream)->end;
}

static struct sim_listener *sim_listener_of(struct stream_listener *listener)
{
    return CONTAINER_OF(listener, struct sim_listener, listener);
}

static struct sim_net *net_of(struct io *io)
{
    return &sim_machine_of(io)->sim->net;
}

/* Takes hold of the end. */
static struct stream *make_stream(struct io *io, struct sim_end *end,
                                  const union inet_address *peer)
{
    assert(end->is_held);
    struct sim_stream *stream = mem_new(struct sim_stream);
    stream->stream.io = io;
    stream->end = end;
    end->reactor_index = io->index;
    inet_format(peer, stream->stream.peer);
    return &stream->stream;
}

/* --- listening --- */

static bool is_any(const union inet_address *address)
{
    return address->any.sa_family == AF_INET6 ? IN6_IS_ADDR_UNSPECIFIED(&address->v6.sin6_addr)
                                              : address->v4.sin_addr.s_addr == INADDR_ANY;
}

static struct sim_listener *find_listener(struct sim_machine *machine,
                                          const union inet_address *address)
{
    LIST_EACH(struct sim_listener, listener, &machine->sim->net.listeners, node)
    {
        bool fits = is_any(address) || is_any(&listener->address) ||
                    inet_equal(address, &listener->address);
        if (listener->machine == machine && fits &&
            inet_port(address) == inet_port(&listener->address))
            return listener;
    }
    return NULL;
}

static uint16_t choose_port(struct sim_net *net)
{
    net->port = net->port < PORT_FIRST || net->port == UINT16_MAX ? PORT_FIRST : net->port + 1;
    return net->port;
}

static enum err sim_listen(struct io *io, const union inet_address *address,
                           struct stream_listener **out_listener)
{
    struct sim_machine *machine = sim_machine_of(io);
    union inet_address bound = *address;
    if (sim_net_find(machine, address) != machine)
        return FAIL(ERR_INVALID, "not an address of this machine machine=%u", machine->index);
    if (inet_port(&bound) == 0)
        inet_set_port(&bound, choose_port(net_of(io)));
    if (find_listener(machine, &bound) != NULL)
        return FAIL(ERR_EXISTS, "port is in use port=%u", inet_port(&bound));
    struct sim_listener *listener = mem_new(struct sim_listener);
    listener->listener.io = io;
    atomic_init(&listener->listener.references, 1);
    listener->machine = machine;
    listener->address = bound;
    for (unsigned i = 0; i < SIM_REACTORS_MAX; i++)
        signal_init(&listener->arrived[i]);
    inet_format(&bound, listener->listener.address);
    list_push_back(&net_of(io)->listeners, &listener->node);
    *out_listener = &listener->listener;
    return OK;
}

static void wake_all(struct sim_listener *listener)
{
    for (unsigned i = 0; i < listener->machine->reactor_count; i++)
        signal_wake_all(sim_machine_io(listener->machine, i), &listener->arrived[i]);
}

enum err sim_listener_offer(struct sim_connection *connection)
{
    struct sim_end *end = &connection->ends[1];
    struct sim_listener *listener = find_listener(end->machine, &connection->to);
    if (listener == NULL)
        return FAIL(ERR_CLOSED, "nobody listens machine=%u port=%u", end->machine->index,
                    inet_port(&connection->to));
    if (listener->backlog_count == BACKLOG_MAX)
        return FAIL(ERR_BUSY, "too many connections wait address=%s", listener->listener.address);
    listener->backlog[listener->backlog_count++] = end;
    wake_all(listener);
    return OK;
}

static struct sim_end *take_first(struct sim_listener *listener)
{
    struct sim_end *end = listener->backlog[0];
    listener->backlog_count--;
    memmove(listener->backlog, listener->backlog + 1,
            listener->backlog_count * sizeof *listener->backlog);
    return end;
}

static enum err sim_accept(struct io *io, struct stream_listener *listener,
                           struct stream **out_stream)
{
    struct sim_listener *accepting = sim_listener_of(listener);
    while (accepting->backlog_count == 0) {
        TRY(signal_wait(io, &accepting->arrived[io->index], 0));
        if (atomic_load(&listener->closed))
            return ERR_CLOSED;
    }
    struct sim_end *end = take_first(accepting);
    *out_stream = make_stream(io, end, &end->connection->from);
    return OK;
}

/* The port is free, and who waited to be accepted is reset. */
static void drop_listener(struct sim_listener *listener)
{
    if (!list_linked(&listener->node))
        return;
    list_remove(&listener->machine->sim->net.listeners, &listener->node);
    while (listener->backlog_count > 0) {
        struct sim_end *end = take_first(listener);
        sim_end_close(end);
        sim_end_release(end);
    }
}

void sim_listeners_drop(struct sim_machine *machine)
{
    LIST_EACH(struct sim_listener, listener, &machine->sim->net.listeners, node)
    if (listener->machine == machine)
        drop_listener(listener);
}

static void sim_listener_end(struct stream_listener *listener)
{
    drop_listener(sim_listener_of(listener));
    wake_all(sim_listener_of(listener));
}

static void sim_listener_release(struct stream_listener *listener)
{
    (void)listener; /* the port was free at once */
}

static void sim_listener_free(struct stream_listener *listener)
{
    mem_free(sim_listener_of(listener));
}

/* --- connecting --- */

static enum err sim_connect(struct io *io, const union inet_address *address, uint64_t deadline_ns,
                            struct stream **out_stream)
{
    struct sim_machine *to = sim_net_find(sim_machine_of(io), address);
    if (to == NULL)
        return FAIL(ERR_CLOSED, "no machine has this address port=%u", inet_port(address));
    struct sim_connection *connection = sim_net_connect(io, to, address, choose_port(net_of(io)));
    struct sim_end *end = &connection->ends[0];
    AUTO(stream) stream = make_stream(io, end, address);
    while (end->state == END_CONNECTING)
        TRY(signal_wait(io, &end->ready[STREAM_SENDS], deadline_ns));
    if (end->state != END_OPEN)
        return FAIL(ERR_CLOSED, "connection is refused peer=%s", stream->peer);
    *out_stream = TAKE(stream);
    return OK;
}

/* --- moving bytes --- */

static enum err sim_send(struct stream *stream, const struct slice *parts, unsigned part_count,
                         size_t *out_bytes)
{
    struct sim_end *end = end_of(stream);
    if (end->state != END_OPEN)
        return FAIL(ERR_CLOSED, "connection is gone peer=%s", stream->peer);
    size_t bytes = 0;
    for (unsigned i = 0; i < part_count; i++)
        bytes += parts[i].bytes;
    uint64_t room = end->window_bytes - end->unread_bytes;
    if (room == 0)
        return ERR_WOULD_BLOCK;
    if (bytes > room)
        bytes = room;
    if (end->machine->sim->network_model.bytes_per_s > 0 && bytes > SIM_TURN_BYTES)
        bytes = SIM_TURN_BYTES;
    struct sim_packet *packet = sim_packet_new(PACKET_DATA, bytes);
    for (size_t done = 0; done < bytes; parts++) {
        struct slice part = slice_first(*parts, bytes - done);
        if (part.bytes > 0)
            memcpy(packet->data + done, part.data, part.bytes);
        done += part.bytes;
    }
    end->unread_bytes += bytes;
    sim_end_send(end, packet);
    *out_bytes = bytes;
    return OK;
}

static void take_received(struct sim_end *end, uint8_t *out, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        struct list_node *node = list_first(&end->received);
        struct sim_packet *packet = CONTAINER_OF(node, struct sim_packet, node);
        size_t left = packet->bytes - packet->taken;
        size_t part = left < bytes - done ? left : bytes - done;
        memcpy(out + done, packet->data + packet->taken, part);
        packet->taken += part;
        done += part;
        if (packet->taken == packet->bytes) {
            list_remove(&end->received, node);
            mem_free(packet);
        }
    }
    end->received_bytes -= bytes;
    end->taken_bytes += bytes;
}

/* The sender hears of room in large steps, and once nothing is left to read. */
static void tell_room(struct sim_end *end)
{
    if (end->state != END_OPEN ||
        (end->received_bytes > 0 && end->taken_bytes < other_of(end)->window_bytes / 4))
        return;
    sim_end_send(end, sim_packet_new(PACKET_READ, end->taken_bytes));
    end->taken_bytes = 0;
}

static enum err sim_receive(struct stream *stream, void *out, size_t bytes_max, size_t *out_bytes)
{
    struct sim_end *end = end_of(stream);
    struct sim *sim = end->machine->sim;
    if (end->received_bytes == 0)
        return end->peer_ended || end->state != END_OPEN ? ERR_CLOSED : ERR_WOULD_BLOCK;
    size_t bytes = bytes_max < end->received_bytes ? bytes_max : end->received_bytes;
    if (bytes > 1 && sim_random_hits(&sim->net.random, SHORT_READ_PPM)) {
        bytes = 1 + sim_random_below(&sim->net.random, bytes - 1);
        sim->faults.counts[SIM_FAULT_SHORT_READ]++;
    }
    take_received(end, out, bytes);
    tell_room(end);
    *out_bytes = bytes;
    return OK;
}

static enum err sim_wait(struct io *io, struct stream *stream, enum stream_side side)
{
    return signal_wait(io, &end_of(stream)->ready[side], 0);
}

static void sim_detach(struct stream *stream)
{
    (void)stream; /* nobody waits, so packets wake nobody */
}

static enum err sim_attach(struct stream *stream)
{
    end_of(stream)->reactor_index = stream->io->index;
    return OK;
}

static void sim_end(struct stream *stream)
{
    struct sim_end *end = end_of(stream);
    sim_end_close(end);
    signal_wake_all(stream->io, &end->ready[STREAM_RECEIVES]);
    signal_wake_all(stream->io, &end->ready[STREAM_SENDS]);
}

static void sim_free_stream(struct stream *stream)
{
    struct sim_stream *freed = CONTAINER_OF(stream, struct sim_stream, stream);
    sim_end_release(freed->end);
    mem_free(freed);
}

static struct stream_loss sim_get_loss(struct stream *stream)
{
    return end_of(stream)->loss;
}

const struct stream_backend sim_streams = {
    .listen = sim_listen,
    .accept = sim_accept,
    .listener_end = sim_listener_end,
    .listener_release = sim_listener_release,
    .listener_free = sim_listener_free,
    .connect = sim_connect,
    .send = sim_send,
    .receive = sim_receive,
    .wait = sim_wait,
    .detach = sim_detach,
    .attach = sim_attach,
    .get_loss = sim_get_loss,
    .end = sim_end,
    .free = sim_free_stream,
};
