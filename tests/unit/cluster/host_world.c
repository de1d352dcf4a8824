/* See host_world.h. */
#include "host_world.h"

#include "base/mem.h"
#include "group_envelope.h"
#include "group_remote.h"
#include "meta/features.h"
#include "seeds.h"
#include "server_core.h"
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

void check(const struct world *world, bool holds, const char *text, int line)
{
    if (holds)
        return;
    fprintf(stderr, "line %d, seed %" PRIu64 ": %s\n", line, world->seed, text);
    abort();
}

/* --- the network --- */

uint32_t list_hosts(void *context, uint64_t out_hosts[META_HOSTS_MAX])
{
    struct host *own = context;
    uint32_t count = 0;
    EACH_HOST(own->world)
    {
        if (host != own && !host->is_gateway)
            out_hosts[count++] = host->id;
    }
    return count;
}

static uint32_t list_peers(struct io *io, void *context, uint64_t out_hosts[META_HOSTS_MAX])
{
    (void)io;
    return list_hosts(context, out_hosts);
}

static bool reaches(const struct host *from, const struct host *to)
{
    CHECK(from->world, !to->is_gateway);
    return !from->offline && !to->offline && to->attached != NULL;
}

static bool is_lost(const struct world *world, struct slice bytes)
{
    return world->loses_ranges && bytes.data[0] == ENVELOPE_VERSION;
}

static void send_message(struct io *io, void *context, uint64_t to_host, struct slice message)
{
    (void)io;
    struct host *own = context;
    const struct host *to = &own->world->hosts[to_host];
    bool is_deaf = to->is_deaf || (message.data[0] == ENVELOPE_VERSION ? to->is_deaf_to_ranges
                                                                       : to->is_deaf_to_root);
    if (reaches(own, to) && !own->is_mute && !is_deaf && !is_lost(own->world, message))
        meta_group_receive(to->attached, message);
}

static enum err call(struct io *io, void *context, uint64_t to_host, struct slice request,
                     struct bytes *out_reply)
{
    struct host *own = context;
    struct host *to = &own->world->hosts[to_host];
    bool is_heartbeat = remote_request_is(request, REMOTE_HEARTBEAT);
    bool is_of_ranges = remote_request_is(request, REMOTE_RANGE_HEARTBEATS);
    own->world->range_heartbeats += is_of_ranges;
    own->heartbeats_sent += is_heartbeat;
    TRY(io_sleep_ms(io, 1 + sim_draw(own->world->sim, 3)));
    if (remote_request_is(request, REMOTE_LEND_NEXT) && own->copy_ms > 0)
        TRY(io_sleep_ms(io, own->copy_ms));
    if (!reaches(own, to) || is_lost(own->world, request) ||
        (is_of_ranges && own->world->loses_ranges))
        return ERR_CLOSED;
    to->heartbeats_taken += is_heartbeat;
    fiber_group_enter(&to->serving);
    enum err err = meta_group_serve(io, to->attached, request, out_reply);
    fiber_group_leave(io, &to->serving);
    return err;
}

static void attach(struct io *io, void *context, struct meta_group *group)
{
    struct host *host = context;
    host->attached = group;
    if (group == NULL)
        fiber_group_wait(io, &host->serving);
}

/* --- hosts --- */

static void host_domains(void *context, uint64_t host, uint8_t out_domains[2])
{
    out_domains[0] = ((struct host *)context)->world->hosts[host].zone;
}

static uint32_t list_drives(const struct host *host, struct meta_group_drive *out)
{
    for (uint32_t i = 0; i < host->drive_count; i++)
        out[i] = (struct meta_group_drive){.directory = host->drives[i].directory,
                                           .drive = {(uint8_t)(1 + i)},
                                           .usable = !host->drives[i].is_absent,
                                           .full = host->full};
    return host->is_gateway ? 0 : host->drive_count;
}

void announce_drives(struct io *io, struct host *host)
{
    struct meta_group_drive drives[HOST_DRIVES_MAX];
    uint32_t count = list_drives(host, drives);
    CHECK(host->world, meta_group_set_drives(io, host->group, drives, count) == OK);
}

static void start_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    struct world *world = host->world;
    struct meta_peers peers = {host->id, list_peers, send_message, call, attach, host};
    struct meta_group_drive drives[HOST_DRIVES_MAX];
    uint32_t drive_count = list_drives(host, drives);
    uint64_t others[META_HOSTS_MAX];
    host->metrics = metrics_new();
    struct meta_group_options options = {.cluster_id = "replica cap",
                                         .group_id = 1,
                                         .kv = kv_memory_provider(world->stores),
                                         .metrics = host->metrics,
                                         .log_segment_bytes = META_LOG_SEGMENT_BYTES_MIN,
                                         .create = host->id == 1 && world->buckets == 0,
                                         .replicaless = host->replicaless,
                                         .host_domains = host_domains,
                                         .context = host,
                                         .peers = host->is_alone ? NULL : &peers,
                                         .hosts_min = list_hosts(host, others) + !host->is_gateway,
                                         .replace_after_s = REPLACE_S};
    if (host->is_alone)
        options.hosts_min = 0;
    (void)io_set_deadline(io, UINT64_MAX);
    for (uint32_t i = 0; i < host->drive_count; i++)
        (void)io_make_directory(io, host->drives[i].path); /* it exists after a restart */
    CHECK(world, io_sync_directory(io, "/") == OK);
    enum err err = meta_group_start(io, &options, drives, drive_count, &host->group);
    if (err != OK && world->cut_at_event != 0) {
        metrics_free(TAKE(host->metrics));
        return;
    }
    CHECK(world, err == OK);
    host->attached = host->group; /* nobody has done that without peers */
    host->client = meta_client_new(host->group);
}

void start(struct io *io, struct host *host)
{
    CHECK(host->world, fiber_group_spawn(io, &host->world->starting, start_fiber, host) == OK);
}

void stop(struct io *io, struct host *host)
{
    meta_group_stop(io, TAKE(host->group));
    meta_client_free(TAKE(host->client));
    metrics_free(TAKE(host->metrics));
}

/* As a node does it, the first host sets the level before the others join. */
void found(struct io *io, struct world *world, uint32_t level)
{
    start(io, &world->hosts[1]);
    fiber_group_wait(io, &world->starting);
    CHECK(world, meta_feature_level_raise(io, world->hosts[1].client, level) == OK);
    CHECK(world, io_sleep_ms(io, 200) == OK);
    for (uint32_t i = 2; i <= world->count; i++)
        start(io, &world->hosts[i]);
    fiber_group_wait(io, &world->starting);
}

/* --- running a story --- */

static void story_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    (void)io_set_deadline(io, UINT64_MAX);
    world->story(io, world);
    EACH_HOST(world)
    {
        if (host->group != NULL)
            stop(io, host);
    }
    world->ended = true;
}

static bool has_ended(void *context)
{
    const struct world *world = context;
    return world->ended ||
           (world->cut_at_event != 0 && sim_event_count(world->sim) >= world->cut_at_event);
}

void cut_power_after(struct world *world, uint64_t events,
                     void (*sequel)(struct io *io, struct world *world))
{
    world->cut_at_event = sim_event_count(world->sim) + events;
    world->story = sequel;
}

static uint64_t draw(void *context, uint64_t bound)
{
    return sim_draw(context, bound);
}

static void run_lives(struct world *world)
{
    struct sim_machine *machine = world->machine = sim_machine_new(world->sim, 1);
    for (;;) {
        assert_int_equal(sim_spawn(machine, 0, story_fiber, world), OK);
        assert_true(sim_run(world->sim, has_ended, world, 3600 * IO_NS_PER_S));
        if (world->cut_at_event == 0)
            return;
        sim_power_cut(machine);
        kv_memory_crash(world->stores, draw, world->sim);
        sim_power_on(machine);
        world->cut_at_event = 0;
        world->ended = false;
    }
}

void run_story(void (*story)(struct io *io, struct world *world), uint32_t hosts)
{
    run_story_seeds(story, hosts, 1);
}

void run_story_seeds(void (*story)(struct io *io, struct world *world), uint32_t hosts,
                     uint64_t seed_count)
{
    SEEDS_EACH (seed, seed_count) {
        struct world *world = mem_new(struct world);
        *world = (struct world){.sim = sim_new(&(struct sim_options){.seed = seed}),
                                .stores = kv_memory_world_new(),
                                .count = hosts,
                                .story = story,
                                .seed = seed};
        fiber_group_init(&world->starting);
        EACH_HOST(world)
        {
            unsigned id = (unsigned)(host - world->hosts);
            *host = (struct host){.world = world, .id = id, .drive_count = 1};
            for (unsigned i = 0; i < HOST_DRIVES_MAX; i++) {
                typeof(&host->drives[i]) drive = &host->drives[i];
                snprintf(drive->path, sizeof drive->path, "/h%u-%u", id, i);
                snprintf(drive->directory, sizeof drive->directory, "/h%u-%u/meta", id, i);
            }
            fiber_group_init(&host->serving);
        }
        run_lives(world);
        sim_free(world->sim);
        kv_memory_world_free(world->stores);
        mem_free(world);
    }
}
