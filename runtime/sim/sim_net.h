/* The network of the simulator: links between machines and connections over them.
 *
 * A connection has two ends, each with a queue of packets to the other one, which arrive in order
 * and once, as TCP has it. When a link is cut or a machine has no power the first packet of a queue
 * waits at its place, until the way is open again or the sender gives up. What a program sent
 * before it closed its end, or was killed, still travels; what a machine without power had not sent
 * is lost.
 *
 * sim_net.c moves packets; sim_stream.c is the back end of runtime/stream.h on top of it. */
#pragma once
#include "base/bytes.h"
#include "base/list.h"
#include "runtime/sim_defects.h"
#include "runtime/sync.h"
#include "sim_random.h"
#include "stream_backend.h"

struct sim;
struct sim_machine;

enum sim_packet_kind {
    PACKET_OPEN,
    PACKET_OPENED,
    PACKET_DATA,
    PACKET_READ, /* the program took `bytes`: there is room for as many */
    PACKET_END,
    PACKET_RESET,
};

struct sim_packet {
    struct list_node node; /* in a queue, or received by an end */
    enum sim_packet_kind kind;
    bool has_turn; /* at the interfaces, and due_ns is its end */
    uint64_t due_ns;
    size_t bytes;
    size_t taken; /* of these, by the program */
    uint8_t data[];
};

enum sim_end_state {
    END_CONNECTING,
    END_OPEN,
    END_CLOSED, /* by the program */
    END_GONE,   /* reset, given up, or its machine lost power */
};

struct sim_end {
    struct sim_connection *connection;
    struct sim_machine *machine;
    unsigned reactor_index;
    enum sim_end_state state;
    bool is_held;           /* by a program, or by a listener for one */
    struct signal ready[2]; /* by enum stream_side */
    struct list queue;      /* struct sim_packet, to the other end */
    uint64_t last_due_ns;
    uint64_t event_ns;         /* when the first of the queue arrives; IO_NEVER: not planned */
    uint64_t waiting_since_ns; /* the first of the queue finds no way; 0: it was not tried */
    uint64_t window_bytes;
    uint64_t unread_bytes; /* sent, not known to be read */
    struct list received;
    uint64_t received_bytes;
    uint64_t taken_bytes; /* by the program, not told yet */
    bool peer_ended;
    struct stream_loss loss;
};

struct sim_connection {
    struct list_node node;
    struct sim_end ends[2]; /* the first one connected to the second */
    union inet_address from;
    union inet_address to;
    unsigned event_count; /* in the heap */
};

static inline struct sim_end *other_of(struct sim_end *end)
{
    struct sim_end *ends = end->connection->ends;
    return end == &ends[0] ? &ends[1] : &ends[0];
}

/* From one machine to another. */
struct sim_way {
    uint64_t cut_since_ns;
    uint64_t cut_until_ns; /* not after now: it is open */
    uint64_t latency_ns;   /* added */
    struct sim_link_defects defects;
};

struct sim_net {
    struct list connections;
    struct list listeners; /* struct sim_listener */
    struct sim_random random;
    uint16_t port; /* the last that was chosen */
};

/* --- sim_net.c --- */

/* The addresses of a name, for IO_RESOLVE. ERR_NOT_FOUND. */
enum err sim_net_resolve(struct sim *sim, const char *host, struct bytes *out_addresses);
uint64_t sim_net_latency(struct sim *sim);
union inet_address sim_net_address(const struct sim_machine *machine);
/* NULL: no machine has it. */
struct sim_machine *sim_net_find(struct sim_machine *from, const union inet_address *address);

/* The first end is the caller's. */
struct sim_connection *sim_net_connect(struct io *io, struct sim_machine *to,
                                       const union inet_address *address, uint16_t from_port);
struct sim_packet *sim_packet_new(enum sim_packet_kind kind, size_t bytes);
/* Takes the packet. */
void sim_end_send(struct sim_end *end, struct sim_packet *packet);
/* The program closes its end. With bytes unread the other one is reset, and may lose what was under
 * way to it. */
void sim_end_close(struct sim_end *end);
/* Nobody holds the end any more. */
void sim_end_release(struct sim_end *end);

/* Events of the heap: the first packet of an end's queue arrives; an end may have heard nothing for
 * too long. */
void sim_net_arrive(struct sim_end *from);
void sim_net_check_silence(struct sim_end *end);

void sim_net_init(struct sim *sim);
void sim_net_deinit(struct sim *sim);
/* The program of the machine ends; its kernel closes what was open. */
void sim_net_kill(struct sim_machine *machine);
void sim_net_power_cut(struct sim_machine *machine);
void sim_net_power_on(struct sim_machine *machine);

/* --- sim_stream.c --- */

extern const struct stream_backend sim_streams;
/* Put the second end of the connection before a listener. ERR_CLOSED: nobody listens there.
 * ERR_BUSY: too many wait. */
enum err sim_listener_offer(struct sim_connection *connection);
/* Of a program that ended. */
void sim_listeners_drop(struct sim_machine *machine);
