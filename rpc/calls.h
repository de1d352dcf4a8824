/* The calls that wait for answers of one connection. */
#pragma once
#include "base/cause.h"
#include "base/list.h"
#include "receiver.h"

enum { CALLS_BUCKETS = 64 };

/* On the stack of the fiber that waits, or part of a struct rpc_pending. */
struct call {
    struct list_node node;
    uint64_t id;
    struct fiber *fiber;       /* NULL: none waits now */
    struct io_part into;       /* as in struct rpc_request */
    struct rpc_answer *answer; /* NULL: only the result is wanted */
    bool awaits_send;          /* the fiber waits only until the request has left */
    bool done;                 /* no longer in the table */
    enum err result;
    struct cause_text cause; /* as the other host has sent it, or empty */
};

struct calls {
    struct list buckets[CALLS_BUCKETS]; /* by id */
    unsigned count;
    uint64_t last_id;
};

void calls_init(struct calls *calls);
/* Gives it an id, never used before. */
void calls_add(struct calls *calls, struct call *call);
/* The caller does not wait any more. */
void calls_remove(struct calls *calls, struct call *call);
/* The request of this call has left. */
void calls_note_sent(struct io *io, struct calls *calls, uint64_t id);
/* Read what follows the header of an answer or rejection, and wake who waits for it. `pool`: for
 * bodies without a place, NULL for the heap. After an error the connection is over. */
enum err calls_read_answer(struct io *io, struct calls *calls, struct receiver *receiver,
                           const struct frame *frame, struct buf_pool *pool);
/* Likewise, of a FRAME_CAUSE. */
enum err calls_read_cause(struct io *io, struct calls *calls, struct receiver *receiver,
                          const struct frame *frame);
/* All that wait get `result`. */
void calls_end(struct io *io, struct calls *calls, enum err result);
