/* Frames on their way out of a connection.
 *
 * Whoever has a frame puts it in the queue and goes on; one fiber of the connection sends. Frames
 * that wait together leave together: short pieces are copied next to each other, long ones are sent
 * from where they are. The queue is there before the connection is. */
#pragma once
#include "base/list.h"
#include "frame.h"
#include "link.h"
#include "runtime/sync.h"

enum {
    /* Something leaves at least this often, so that the other side knows that we are there. */
    BEAT_MS = 1000,
};

struct outgoing {
    struct list_node node;
    struct frame frame;
    uint64_t deadline_ns; /* of requests: the header says what is left of it when it leaves */
    struct io_part body;  /* owns a reference */
    struct calls *calls;  /* to notify when it has left, or NULL */
    bool has_body_crc;
    uint32_t body_crc;
    uint8_t head[];
};

struct sender {
    struct list queue;
    struct list leaving;   /* what a send of now consists of */
    size_t bytes;          /* of bodies and heads in both lists */
    struct signal work;    /* for the fiber that sends */
    struct signal left;    /* woken when frames left */
    enum frame_type beat;  /* FRAME_PING where calls are made, FRAME_PONG where they are served */
    uint64_t stall_ns;     /* a send that takes longer is an error */
    const struct io *home; /* optional: nothing leaves while this reactor has stalled */
    bool finishing;        /* ends when nothing waits any more */
    bool ended;            /* what is put is dropped */
    void (*before_beat)(struct sender *sender, uint64_t now_ns); /* optional */
};

void sender_init(struct sender *sender, enum frame_type beat, uint64_t stall_ns);
/* Drops what waits. */
void sender_deinit(struct sender *sender);

/* `head` is copied, of the body's buffer a reference is taken. */
struct outgoing *outgoing_new(const struct frame *frame, struct slice head, struct io_part body);
/* Takes the frame. */
void sender_put(struct io *io, struct sender *sender, struct outgoing *outgoing);
/* Frames that wait or are being sent. */
unsigned sender_count(const struct sender *sender);
/* Take a request back that did not begin to leave. */
void sender_withdraw(struct sender *sender, uint64_t call_id);
/* Send what is put until sender_finish or an error. */
enum err sender_run(struct io *io, struct sender *sender, struct link *link);
void sender_finish(struct io *io, struct sender *sender);
/* Drop what waits and what comes. */
void sender_end(struct io *io, struct sender *sender);
