/* What the files of this folder share of a host. */
#pragma once
#include "notes.h"
#include "rpc/rpc.h"
#include "runtime/stream.h"
#include "runtime/sync.h"
#include "tls.h"
#include <pthread.h>
#include <stdatomic.h>

/* What a connection has until both hellos were accepted. */
#define GREETING_NS (5 * IO_NS_PER_S)
/* Both sides send something each second (sender.h). */
#define SILENCE_NS (8 * IO_NS_PER_S)

struct handler {
    rpc_handler_fn *fn;
    void *context;
};

/* What a reactor serves. */
struct service {
    struct rpc *rpc;
    struct list connections;  /* struct served */
    struct fiber_group group; /* of fibers that accept or serve */
    bool stopping;
    unsigned assigned_counts[RPC_CLASS_COUNT]; /* of connections; guarded by assign_mutex */
};

struct rpc {
    rpc_judge_fn *judge;
    void *judge_context;
    struct buf_pool *pool;
    struct tls_identity *identity; /* NULL: no TLS */
    bool prefers_plain;            /* it has an identity, but does not require TLS */
    struct buf_pool *wire_pool;    /* for encrypted bytes; nobody waits for it */
    struct notes notes;
    pthread_mutex_t assign_mutex;
    pthread_mutex_t hello_mutex;
    struct bytes hello, plain_hello; /* guarded by hello_mutex */
    _Atomic(struct handler *) handlers[RPC_KIND_COUNT];
    struct stream_listener *listener;
    struct io *io; /* that opened the listener */
    _Atomic unsigned peer_count;
    _Atomic uint64_t body_bytes, link_warning; /* rpc/link_quality.h */
    _Atomic bool closes_idle;
    bool stopped;
    unsigned reactor_count;
    struct service services[];
};

static inline void rpc_count_body(struct rpc *rpc, size_t bytes)
{
    if (bytes > 0)
        (void)atomic_fetch_add_explicit(&rpc->body_bytes, bytes, memory_order_relaxed);
}

/* serve.c: accept and serve on this reactor. ERR_BUSY. */
enum err service_start(struct io *io, struct service *service);
/* The listener is closed. Waits until what began was answered. */
void service_stop(struct io *io, struct service *service);
