/* See sim_cluster_tiers.h. */
#include "sim_cluster_tiers.h"

#include "sim_tiers.h"

enum { CHANGE_S_MAX = 90, REST_S = 900 };

void cluster_tiers_add_drives(struct world *world)
{
    unsigned count = world->list.count;
    for (unsigned i = count >= 4; i < count; i++) {
        struct host *host = &world->hosts[i];
        host->drive_count = count >= 4 && i + 1 == count ? 1 : host->drive_count + 1;
        /* Most faults of a drive strike the first. */
        host->fast_drives = world->seed % 3 > 0 ? 1 : 1u << (host->drive_count - 1);
    }
}

static struct promised_profile promise_of(const struct world *world, bool fast)
{
    struct site site = {0};
    for (unsigned i = 0; i < world->list.count; i++) {
        const struct host *host = &world->hosts[i];
        unsigned fast_count = (unsigned)__builtin_popcount(host->fast_drives);
        site.drives[site.host_count] = fast ? fast_count : host->drive_count - fast_count;
        site.host_count += site.drives[site.host_count] > 0;
    }
    return promised_profile(&site, 0);
}

struct call {
    struct host *host;
    bool (*run)(struct io *io, struct host *host, struct node *node);
    bool succeeded;
};

static void perform(struct io *io, void *argument)
{
    struct call *call = argument;
    struct node *node = host_acquire_node(io, call->host);
    if (node == NULL)
        return;
    call->succeeded = call->run(io, call->host, node);
    host_release_node(io, call->host);
}

static bool on_member(struct io *io, struct world *world,
                      bool (*run)(struct io *io, struct host *host, struct node *node))
{
    struct call call = {.host = &world->hosts[draw(world, world->list.count)], .run = run};
    io_call(io, sim_machine_io(call.host->machine, 0), perform, &call);
    (void)io_sleep_ms(io, 200); /* never canceled here */
    return call.succeeded;
}

static bool set_tier(struct io *io, const struct world *world, struct node *node, bool fast)
{
    struct promised_profile own = promise_of(world, true);
    struct redundancy profile = {(uint8_t)own.data_shards, (uint8_t)own.parity_shards};
    return tiers_set_class(io, node, profile, fast) == OK;
}

static bool make_fast(struct io *io, struct host *host, struct node *node)
{
    return set_tier(io, host->world, node, true) &&
           tiers_set_bucket(io, node, host->metrics, "bucket") &&
           (!host->world->packs || tiers_set_bucket(io, node, host->metrics, "packs"));
}

static bool make_ordinary(struct io *io, struct host *host, struct node *node)
{
    return set_tier(io, host->world, node, false);
}

static bool drain(struct io *io, struct host *host, struct node *node)
{
    (void)host;
    return tiers_drain(io, node, UINT32_MAX) > 0;
}

static bool undrain(struct io *io, struct host *host, struct node *node)
{
    (void)host;
    return tiers_undrain(io, node) == OK;
}

static void pause_some(struct io *io, struct world *world, unsigned seconds_max)
{
    for (uint64_t left = draw(world, seconds_max); left > 0 && !world->clients_end; left--)
        (void)io_sleep_ms(io, 1000); /* never canceled here */
}

void cluster_tiers_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    request_insist(io, world,
                   &(struct request){.method = "PUT",
                                     .target = "/bucket?lifecycle",
                                     .body = SLICE_LITERAL(COOLING_RULES("client0/"))});
    for (;;) {
        while (!on_member(io, world, make_fast))
            ;
        pause_some(io, world, 2 * CHANGE_S_MAX);
        if (world->clients_end)
            break;
        /* Either may fail, or take effect nevertheless. */
        (void)on_member(io, world, draw(world, 2) == 0 ? make_ordinary : drain);
        pause_some(io, world, CHANGE_S_MAX / 3);
        while (!on_member(io, world, undrain))
            ;
    }
    world->clients_running--;
}

static bool is_at_rest(struct io *io, struct host *host, struct node *node)
{
    struct tier_promise promises[2];
    for (unsigned fast = 0; fast < 2; fast++) {
        struct promised_profile profile = promise_of(host->world, fast);
        promises[fast] = (struct tier_promise){profile.parity_shards, profile.host_failures};
    }
    return tiers_inspect(io, node, promises) == TIERS_AT_REST;
}

static void await_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    while (!on_member(io, world, is_at_rest))
        ;
    world->clients_running--;
}

static bool has_ended(void *world)
{
    return ((const struct world *)world)->clients_running == 0;
}

void cluster_tiers_await_rest(struct world *world)
{
    world->clients_running++;
    if (sim_spawn(world->outside, 0, await_fiber, world) != OK ||
        !sim_run(world->sim, has_ended, world, sim_now_ns(world->sim) + REST_S * IO_NS_PER_S))
        die(world, "blocks stay outside their tier or below its tolerance", "");
}
