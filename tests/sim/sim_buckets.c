/* See sim_buckets.h. The client works in bursts, so leases also lapse and are acquired again. */
#include "sim_buckets.h"

#include "base/mem.h"
#include "config_history.h"

enum {
    READERS = 2,
    READ_EVERY_MS = 50,
    CHANGES_MAX = 3,
    CHANGE_MS_MAX = 1200,
    REST_MS_MAX = 12000
};

struct client {
    struct world *world;
    struct config_history history;
    bool is_bursting;
};

struct reading {
    struct client *client;
    struct host *host;
};

static void read_policy(struct io *io, void *argument)
{
    const struct reading *reading = argument;
    struct world *world = reading->client->world;
    struct config_history *history = &reading->client->history;
    struct requester requester = {
        .sim = world->sim, .node = host_acquire_node(io, reading->host), .at_once = true};
    if (requester.node == NULL)
        return;
    struct memory_exchange memory;
    unsigned status = 0;
    uint64_t floor = history->floor;
    (void)io_set_deadline(io, io_now_ns(io) + 20 * IO_NS_PER_S);
    request_perform(io, &requester, &(struct request){.method = "GET", .target = "/watched?policy"},
                    &memory, &status);
    bool is_whole = memory.exchange.content_bytes == memory.answer_bytes;
    uint32_t version =
        status == 200 ? history_policy_version(bytes_slice(&memory.answer)) : HISTORY_REMOVAL;
    if (((status == 200 && is_whole) || status == 404) && !history_read(history, floor, version))
        die(world, "stale bucket policy on", reading->host->name);
    memory_exchange_deinit(&memory);
    host_release_node(io, reading->host);
}

static void reader_fiber(struct io *io, void *argument)
{
    struct client *client = argument;
    struct reading reading = {client, some_host(client->world)};
    while (client->is_bursting) {
        unsigned reactor = (unsigned)draw(client->world, REACTORS);
        io_call(io, sim_machine_io(reading.host->machine, reactor), read_policy, &reading);
        (void)io_sleep_ms(io, READ_EVERY_MS); /* never canceled here */
    }
}

static unsigned status_of(struct io *io, struct world *world, struct request request)
{
    struct operation operation = {.host = some_host(world), .request = request};
    operation_run(io, &operation);
    return operation.status;
}

static void change(struct io *io, struct client *client)
{
    struct world *world = client->world;
    char policy[HISTORY_POLICY_BYTES];
    bool removes = draw(world, 6) == 0;
    uint32_t version = history_write_begin(&client->history, removes);
    struct request request = {.method = "DELETE", .target = "/watched"};
    if (!removes)
        request = (struct request){
            .method = "PUT", .target = "/watched?policy", .body = history_policy(policy, version)};
    unsigned status = status_of(io, world, request);
    if (status / 100 == 2)
        history_note_known(&client->history, version);
    if (removes || status == 404)
        (void)status_of(io, world, (struct request){.method = "PUT", .target = "/watched"});
}

void bucket_client_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct client *client = mem_new(struct client);
    struct fiber_group readers;
    client->world = world;
    fiber_group_init(&readers);
    request_insist(io, world, &(struct request){.method = "PUT", .target = "/watched"});
    while (!world->clients_end && client->history.count + CHANGES_MAX <= HISTORY_WRITES_MAX) {
        client->is_bursting = true;
        for (unsigned i = 0; i < READERS; i++) {
            if (fiber_group_spawn(io, &readers, reader_fiber, client) != OK)
                die(world, "no fiber", "");
        }
        for (uint64_t left = 1 + draw(world, CHANGES_MAX); left > 0; left--) {
            (void)io_sleep_ms(io, draw(world, CHANGE_MS_MAX)); /* never canceled here */
            change(io, client);
        }
        (void)io_sleep_ms(io, 2 * READ_EVERY_MS);
        client->is_bursting = false;
        fiber_group_wait(io, &readers);
        (void)io_sleep_ms(io, draw(world, REST_MS_MAX));
    }
    mem_free(client);
    world->clients_running--;
}
