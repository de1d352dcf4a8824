/* The body of a change, which can outlast its connection.
 *
 * When that fails, the request keeps its open blocks and waits, and continuations from the same
 * access key hand it the rest of its bytes. It still verifies, authorizes and commits them all, so
 * an interruption leaves no trace in what is stored. */
#pragma once
#include "context.h"
#include "wire.h"

/* Set the first member, and zero the rest. Must not move. Only its own reactor touches it. */
struct replica_body {
    struct context *context;
    struct list_node node; /* linked while it is resumable */
    uint64_t id;
    uint64_t offset, bytes; /* of what follows the descriptor */
    bool is_interrupted;
    struct handover *handover; /* or NULL */
    struct signal handed;
};

/* Read exactly `bytes`. */
enum s3_error replica_body_read(struct io *io, struct replica_body *body, uint8_t *out,
                                size_t bytes);
/* Once the descriptor is read and authorized: accept continuations, if it is resumable. */
void replica_body_publish(struct io *io, struct replica_body *body,
                          const struct descriptor *descriptor);
/* Always. A continuation that waits gets the same response. */
void replica_body_end(struct io *io, struct replica_body *body, enum s3_error error,
                      const char *result);

/* Serve a continuation. */
enum s3_error replica_body_continue(struct io *io, struct context *context);
