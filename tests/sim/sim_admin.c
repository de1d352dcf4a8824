/* See sim_admin.h. */
#include "sim_admin.h"

enum { REQUEST_S_MAX = 60 };

struct call {
    struct host *host;
    const char *method, *target;
    struct admin_response response;
    bool done;
};

static void call_fiber(struct io *io, void *argument)
{
    struct call *call = argument;
    struct node *node = host_acquire_node(io, call->host);
    if (node != NULL) {
        (void)io_set_deadline(io, io_now_ns(io) + REQUEST_S_MAX / 2 * IO_NS_PER_S);
        call->response = admin_call(io, node, call->host->metrics, call->method, call->target);
        host_release_node(io, call->host);
    }
    call->done = true;
}

static bool is_done(void *context)
{
    return ((const struct call *)context)->done;
}

struct admin_response admin_request(struct host *host, const char *method, const char *target)
{
    struct sim *sim = host->world->sim;
    struct call call = {.host = host, .method = method, .target = target};
    if (sim_spawn(host->machine, 0, call_fiber, &call) != OK ||
        !sim_run(sim, is_done, &call, sim_now_ns(sim) + REQUEST_S_MAX * IO_NS_PER_S))
        die(host->world, "admin request does not end:", target);
    return call.response;
}
