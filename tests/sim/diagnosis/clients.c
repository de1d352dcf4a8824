/* Clients that write, read and delete without retries; see run.h. */
#include "run.h"

#include "base/mem.h"

#include <stdio.h>

enum { OBJECT_BYTES_MAX = 60000, HUGE_BYTES = 1200000, HUGE_SHARE = 100 };
#define REQUEST_NS_MAX (5 * SECOND_NS)

static bool send_request(struct io *io, struct client *client, const char *method, unsigned key,
                         struct stored_object object)
{
    struct run *run = client->run;
    bool is_get = strcmp(method, "GET") == 0;
    AUTO_STRING target = mem_format("/bucket/%u-%s", key, client->host->name);
    AUTO(buf) buf = buf_new(object.bytes + 8);
    body_fill_dense(buf->data, object.bytes, object.seed);
    struct slice content = slice_of(buf->data, object.bytes);
    struct requester requester = {
        .sim = run->world.sim, .node = client->host->node, .at_once = true};
    struct request request = {.method = method, .target = target};
    if (!is_get)
        request.body = content;
    AUTO_VALUE(memory_exchange) memory;
    unsigned status = 0;
    uint64_t begun_ns = sim_now_ns(run->world.sim);
    (void)io_set_deadline(io, 0);
    request_perform(io, &requester, &request, &memory, &status);
    uint64_t took_ns = sim_now_ns(run->world.sim) - begun_ns;
    bool succeeded =
        status / 100 == 2 && (!is_get || slice_equal(bytes_slice(&memory.answer), content));
    bool is_timed =
        !run->fault->is_untimed || (run->fault->times_writes && !is_get && !run->has_led);
    /* A host with a sick drive is held to the same bound. */
    if (is_timed && (run_is_healthy(run, client->host) || run->fault->scope == SCOPE_DRIVE)) {
        if (!succeeded || took_ns > REQUEST_NS_MAX)
            fprintf(stderr, "%s %s, %u bytes: status %u after %.1f s\n", method, target,
                    object.bytes, status, (double)took_ns / SECOND_NS);
        CHECK(&run->world, succeeded && took_ns <= REQUEST_NS_MAX);
        run->requests++;
    }
    return succeeded;
}

static void client_fiber(struct io *io, void *argument)
{
    struct client *client = argument;
    struct run *run = client->run;
    while (!run->clients_stop && io_sleep_ms(io, run_between(run, 50, 600)) == OK) {
        unsigned key = (unsigned)run_between(run, 0, CLIENT_KEYS - 1);
        struct stored_object *object = &client->objects[key];
        uint64_t choice = run_between(run, 0, 9);
        if (run->fault->is_loaded_later && run->is_named && client->host == run->sick) {
            (void)send_request(io, client, "PUT", CLIENT_KEYS,
                               (struct stored_object){1, HUGE_BYTES});
        } else if (object->seed != 0 && choice < 6) {
            (void)send_request(io, client, "GET", key, *object);
        } else if (choice == 6) {
            *object = (struct stored_object){0};
            (void)send_request(io, client, "DELETE", key, *object);
        } else {
            object->seed = run_between(run, 1, UINT32_MAX);
            object->bytes = object->seed % HUGE_SHARE == 0
                                ? HUGE_BYTES
                                : (uint32_t)run_between(run, 1, OBJECT_BYTES_MAX);
            if (!send_request(io, client, "PUT", key, *object))
                object->seed = 0;
        }
        (void)io_set_deadline(io, 0);
    }
    client->is_running = false;
}

static void uploader_fiber(struct io *io, void *argument)
{
    struct client *client = argument;
    while (!client->run->clients_stop && io_sleep_ms(io, 50) == OK) {
        (void)send_request(io, client, "PUT", 0, (struct stored_object){1, HUGE_BYTES});
        (void)io_set_deadline(io, 0);
    }
    client->is_running = false;
}

void clients_start(struct run *run)
{
    run->clients_stop = false;
    for (uint32_t i = 0; i < CLIENTS_MAX && i < run->world.host_count; i++) {
        struct client *client = &run->clients[i];
        client->run = run;
        client->host = &run->world.hosts[i];
        client->is_running = client->host != run->sick || !run->fault->stops_host;
        bool uploads = client->host == run->sick && run->fault->is_under_load;
        if (client->is_running)
            CHECK(&run->world, sim_spawn(client->host->machine, i % run->world.reactor_count,
                                         uploads ? uploader_fiber : client_fiber, client) == OK);
    }
}

static bool has_stopped(void *client)
{
    return !((const struct client *)client)->is_running;
}

void clients_stop(struct run *run)
{
    run->clients_stop = true;
    for (uint32_t i = 0; i < CLIENTS_MAX; i++)
        wait_until(&run->world, has_stopped, &run->clients[i]);
}
