/* Short calls to every host and gateway of a cluster, this process included, for what each keeps
 * in its memory. All functions are called on reactor 0. */
#pragma once
#include "meta/gateways.h"
#include "node/node.h"

enum { CALLEES_MAX = META_HOSTS_MAX + META_GATEWAYS_MAX, HOST_CALL_BYTES_MAX = 48 << 10 };

enum host_call_kind {
    HOST_CALL_TRAFFIC = 0x0d0,
    HOST_CALL_HISTORY,
    HOST_CALL_TOP,
    HOST_CALL_TRACE,
    HOST_CALL_REPORT,
    HOST_CALL_OPERATIONS,
    HOST_CALL_STORE_USAGE,
    HOST_CALL_END,
};

/* Reads the request from `in`, and writes at most HOST_CALL_BYTES_MAX to `out`. On reactor 0. */
typedef enum err host_handler_fn(struct io *io, void *context, struct codec *in, struct codec *out);
struct host_handler {
    host_handler_fn *run;
    void *context; /* valid until the node has stopped */
};
/* Once for each kind. */
void host_calls_handle(struct node *node, enum host_call_kind kind, struct host_handler handler);

struct callee {
    uint64_t id;
    char name[GATEWAY_NAME_BYTES];
    bool is_offline;
    enum err result; /* of the last call, as of rpc_call */
};

struct callees {
    uint32_t count;
    bool lacks_gateways; /* their registry could not be read */
    struct callee of[CALLEES_MAX];
};
DEFINE_AUTO(callees, mem_free)
/* Stands for them in messages. */
#define CALLEE_GATEWAYS "any separate gateways"

/* This process comes first. Waits at most a second for the metadata. */
struct callees *callees_find(struct io *io, struct node *node);
/* Remove all but one. False: there is none with this id. */
bool callees_select(struct callees *callees, uint64_t id);

struct host_call {
    enum host_call_kind kind;
    struct slice request;
    /* Gets each response, and returns the callee's result. Does not wait. May be NULL. */
    enum err (*read)(void *context, const struct callee *callee, struct codec *in);
    void *context;
};
/* Call them all at once, wait at most a second, and set their results. */
void host_calls_run(struct io *io, struct node *node, struct callees *callees,
                    const struct host_call *call);
/* A result other than OK, for operators. */
const char *host_call_failure(enum err result);
