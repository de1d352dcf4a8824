/* See sim_admin.h. */
#include "sim_admin.h"

#include "admin.h"

#include <inttypes.h>
#include <stdio.h>

enum { REQUEST_S_MAX = 60, RESPONSE_BYTES_MAX = 1 << 20 };

struct call {
    struct host *host;
    const char *method, *target;
    struct admin_response response;
    bool done;
};

void admin_response_deinit(struct admin_response *response)
{
    json_decref(response->body);
}

static void serve_call(struct io *io, struct call *call)
{
    struct host *host = call->host;
    struct admin admin = {.metrics = host->metrics, .node = host->node};
    struct admin_caller caller = {.name = "uid:0", .source = "sim"};
    struct memory_exchange memory;
    AUTO_VALUE(s3_failure) failure = {0};
    memory_exchange_init(&memory, call->method, slice_of_text(call->target), slice_of(NULL, 0),
                         RESPONSE_BYTES_MAX);
    memory_exchange_header(&memory, "host", SLICE_LITERAL("sim"));
    if (memory_exchange_ready(&memory, &failure) != S3_OK)
        die(host->world, "malformed admin request", call->target);
    admin_serve_caller(io, &admin, &memory.exchange, &caller);
    struct slice body = bytes_slice(&memory.answer);
    call->response.status = memory.exchange.responded ? memory.exchange.status : 0;
    if (body.bytes > 0)
        call->response.body = json_loadb((const char *)body.data, body.bytes, 0, NULL);
    if (host->world->verbose)
        fprintf(stderr, "%" PRIu64 " %s admin %s %s -> %u %.*s\n", sim_now_ns(host->world->sim),
                host->name, call->method, call->target, call->response.status, SLICE_PRINT(body));
    memory_exchange_deinit(&memory);
}

static void call_fiber(struct io *io, void *argument)
{
    struct call *call = argument;
    if (call->host->node != NULL) {
        fiber_group_enter(&call->host->requests[0]);
        (void)io_set_deadline(io, io_now_ns(io) + REQUEST_S_MAX / 2 * IO_NS_PER_S);
        serve_call(io, call);
        fiber_group_leave(io, &call->host->requests[0]);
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
