/* Uploads over long links, to hard disks, and beside a slow drive. */
#include "cost.h"
#include "stories.h"

#include "base/mem.h"
#include "node/health.h"
#include "storaged/locate.h"

enum { MIB = 1 << 20, SHORT_BYTES = 20 << 10, WIDTH = 6, CONNECTIONS = 8, REACTION_S = 30 };

/* As on a machine with 8 GiB. */
static void configure_sizes(struct host *host, struct node_options *options)
{
    (void)host;
    options->storage_segment_bytes = 256 * MIB;
    options->peer_buffer_bytes = 128 * MIB;
    options->seal_bytes_min = (uint64_t)1024 * MIB;
}

/* Returns a follower, if there is one. It has opened its leases. */
static struct host *restart_with_real_sizes(struct world *world)
{
    world_deinit(world); /* a drive's largest block is fixed when it is formatted */
    world->configure = configure_sizes;
    world_begin(world, world->host_count);
    pass_time(world, 15 * SECOND_NS);
    struct host *host = world->host_count > 1 ? voting_follower(world) : &world->hosts[0];
    send_requests(host, (struct requests){"PUT", 0, 40, SHORT_BYTES, 1});
    return host;
}

/* --- round trips --- */

static enum err create_upload(struct io *io, struct host *host, void *out_part_target)
{
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct request request = {.method = "POST", .target = "/bucket/parts?uploads"};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, &request, &memory, &status);
    AUTO_STRING text = mem_format("%.*s", SLICE_PRINT(bytes_slice(&memory.answer)));
    memory_exchange_deinit(&memory);
    const char *id = strstr(text, "<UploadId>");
    if (id == NULL)
        return ERR_NOT_FOUND;
    id += strlen("<UploadId>");
    *(char **)out_part_target =
        mem_format("/bucket/parts?partNumber=1&uploadId=%.*s", (int)strcspn(id, "<"), id);
    return OK;
}

static void put_part(struct host *host, void *target)
{
    CHECK(host->world, call_s3_once(host, "PUT", target, 1, 8 * MIB) == 200);
}

void a_large_upload_waits_for_few_round_trips(struct world *world)
{
    struct host *host = restart_with_real_sizes(world);
    AUTO_STRING target = NULL;
    CHECK(world, on(host, create_upload, &target) == OK);
    expect_at_most(world, "round trips of an 8 MiB part", count_round_trips(host, put_part, target),
                   8);
    expect_at_most(world, "round trips of a 24 MiB PUT",
                   round_trips_of(host, (struct requests){"PUT", 0, 1, 24 * MIB, 1}), 6);
    send_requests(host, (struct requests){"GET", 0, 1, 24 * MIB, 1});
}

/* --- flushes and seeks --- */

static struct cost cost_on_hard_disks(struct host *host, struct requests requests)
{
    sim_set_default_disk_model(host->world->sim, SIM_HARD_DISK);
    struct cost start = cost_so_far(host->world);
    send_requests(host, requests);
    return cost_of_each(cost_since(host->world, start), (struct cost){0}, requests.count);
}

void a_lone_upload_is_written_in_long_runs(struct world *world)
{
    struct host *host = restart_with_real_sizes(world);
    send_requests(host, (struct requests){"PUT", 100, 1, 4 * MIB, 1}); /* opens the segments */
    struct cost cost = cost_on_hard_disks(host, (struct requests){"PUT", 101, 2, 32 * MIB, 1});
    expect_at_most(world, "flushes of a 32 MiB PUT", cost.disk_flushes, 24);
    expect_at_most(world, "seeks of a 32 MiB PUT", cost.seeks, 50);
}

void a_cluster_writes_an_upload_in_long_runs(struct world *world)
{
    a_lone_upload_is_written_in_long_runs(world);
}

void small_uploads_share_their_flushes(struct world *world)
{
    struct cost cost =
        cost_on_hard_disks(&world->hosts[0], (struct requests){"PUT", 0, 640, 4096, 32});
    expect_at_most(world, "flushes of a 4 KiB PUT", cost.disk_flushes, 0.8);
}

/* --- a slow drive --- */

struct load {
    struct host *host;
    uint32_t bytes, objects;
};

/* Returns the seconds for each PUT. */
static double write_for(struct load *load, double seconds, uint32_t batch)
{
    struct world *world = load->host->world;
    struct cost start = cost_so_far(world);
    uint32_t first = load->objects;
    for (; cost_since(world, start).seconds < seconds; load->objects += batch)
        send_requests(load->host, (struct requests){"PUT", 100 + load->objects, batch, load->bytes,
                                                    CONNECTIONS});
    return cost_since(world, start).seconds / (load->objects - first);
}

/* The seeks of one batch of large objects vary by half, so this is the mean of several. */
static double measure_put_seconds(struct load *load)
{
    return write_for(load, 6, 5 * CONNECTIONS);
}

/* What one host tells the operator. */
struct view {
    uint32_t own_slow, other_slow, problems; /* the first is a set of drives */
    uint64_t records[sizeof drives / sizeof drives[0]];
};

static enum err read_view(struct io *io, struct host *host, void *argument)
{
    struct view *view = argument;
    struct drive_status own[sizeof drives / sizeof drives[0]];
    uint32_t count = host->world->drive_count;
    CHECK(host->world, storage_drives(io, node_storage(host->node), own, count) == count);
    for (uint32_t i = 0; i < count; i++) {
        view->own_slow |= (uint32_t)own[i].slow << i;
        view->records[i] = own[i].record_count;
    }
    struct other_drive others[8];
    uint32_t unknown = 0;
    count = storage_other_drives(io, node_storage(host->node), others, 8, &unknown);
    for (uint32_t i = 0; i < count; i++)
        view->other_slow += others[i].slow;
    AUTO_VALUE(problem_report) report = problems_find_recent(io, node_health_of(host->node));
    for (uint32_t i = 0; i < report.count; i++)
        view->problems += strcmp(report.findings[i].problem->code, "drive_slow") == 0;
    return OK;
}

static struct view view_of(struct host *host)
{
    struct view view = {0};
    CHECK(host->world, on(host, read_view, &view) == OK);
    return view;
}

/* Whether every host reports this drive and no other. `owner` NULL: none at all. */
static bool all_report(struct world *world, const struct host *owner, uint32_t drive)
{
    for (struct host *host = world->hosts; host < world->hosts + world->host_count; host++) {
        struct view view = view_of(host);
        if (view.own_slow != (host == owner ? 1u << drive : 0) ||
            view.other_slow != (owner != NULL && host != owner) || view.problems != (owner != NULL))
            return false;
    }
    return true;
}

static uint64_t count_records(struct world *world)
{
    uint64_t count = 0;
    pass_time(world, 2 * SECOND_NS); /* the indexes catch up */
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct view view = view_of(&world->hosts[i]);
        for (uint32_t j = 0; j < world->drive_count; j++)
            count += view.records[j];
    }
    return count;
}

static void slow_down(struct host *owner, uint32_t drive)
{
    struct sim_disk_model model = SIM_HARD_DISK;
    model.seek_ns = 200 * IO_NS_PER_MS;
    sim_set_disk_model(owner->machine, drives[drive], model);
}

/* Consecutive seeds take the drives in turn, with and without a metadata replica. */
static void check_avoids_slow_drive(struct world *world, uint32_t bytes)
{
    enum { MEASURED = 20 * CONNECTIONS };
    struct load load = {.host = restart_with_real_sizes(world), .bytes = bytes};
    struct host *owner = &world->hosts[world->seed % world->host_count];
    uint32_t drive = (uint32_t)(world->seed / world->host_count % world->drive_count);
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    (void)write_for(&load, 1, CONNECTIONS);
    double healthy_s = measure_put_seconds(&load);
    CHECK(world, all_report(world, NULL, 0));

    slow_down(owner, drive);
    struct cost start = cost_so_far(world);
    while (!all_report(world, owner, drive) && cost_since(world, start).seconds < 2 * REACTION_S)
        (void)write_for(&load, 1, CONNECTIONS);
    expect_at_most(world, "seconds until reported", cost_since(world, start).seconds, REACTION_S);
    load.bytes = SHORT_BYTES; /* the simulated disks are in memory */
    (void)write_for(&load, (double)REACTION_S - cost_since(world, start).seconds, CONNECTIONS);
    load.bytes = bytes;
    expect_at_most(world, "share of the rate lost", 1 - healthy_s / measure_put_seconds(&load),
                   0.2);
    pass_time(world, 60 * SECOND_NS);
    CHECK(world, all_report(world, owner, drive));
    uint64_t records = count_records(world) - (uint64_t)WIDTH * load.objects;
    (void)write_for(&load, 1, CONNECTIONS);
    CHECK(world, count_records(world) == records + (uint64_t)WIDTH * load.objects); /* I83 */

    sim_set_disk_model(owner->machine, drives[drive], SIM_HARD_DISK);
    pass_time(world, 60 * SECOND_NS);
    CHECK(world, all_report(world, NULL, 0));
    records = view_of(owner).records[drive];
    load.bytes = SHORT_BYTES;
    (void)write_for(&load, 1, MEASURED);
    CHECK(world, view_of(owner).records[drive] > records + MEASURED / 4);
}

void uploads_avoid_a_slow_drive_of_one_host(struct world *world)
{
    check_avoids_slow_drive(world, SHORT_BYTES);
}

void uploads_avoid_a_slow_drive_of_four_hosts(struct world *world)
{
    check_avoids_slow_drive(world, SHORT_BYTES);
}

void uploads_avoid_a_slow_drive_of_eight_hosts(struct world *world)
{
    check_avoids_slow_drive(world, SHORT_BYTES);
}

void large_uploads_avoid_a_slow_drive(struct world *world)
{
    check_avoids_slow_drive(world, MIB + MIB / 16);
}

void a_slow_drive_that_the_profile_needs_is_used(struct world *world)
{
    struct load load = {.host = &world->hosts[0], .bytes = SHORT_BYTES};
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    slow_down(load.host, WIDTH - 1);
    for (unsigned i = 0; i < 2; i++) {
        uint64_t records = count_records(world) - (uint64_t)WIDTH * load.objects;
        (void)write_for(&load, REACTION_S, 1);
        CHECK(world, count_records(world) == records + (uint64_t)WIDTH * load.objects);
        CHECK(world, all_report(world, load.host, WIDTH - 1));
    }
}

/* One of the hard disks also has a much faster neighbour. */
void busy_or_distant_drives_are_not_slow(struct world *world)
{
    struct host *host = &world->hosts[0];
    /* A drawn TCP window can be 4 KiB, which would limit the distant host to 40 KiB/s. */
    sim_set_network_model(world->sim, (struct sim_network_model){0});
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    sim_set_disk_model(world->hosts[2].machine, drives[1],
                       (struct sim_disk_model){50000, 2000 * MIB});
    for (uint32_t round = 0; round < 16; round++) {
        uint32_t bytes = round % 8 == 7 ? 2 * MIB : SHORT_BYTES;
        if (round == 8)
            sim_set_link(NULL, world->hosts[3].machine,
                         &(struct sim_link){.latency_ns = 100 * IO_NS_PER_MS});
        send_requests(host,
                      (struct requests){"PUT", 128 * round, bytes > MIB ? 32 : 128, bytes, 64});
        send_requests(host, (struct requests){"GET", 128 * round, 32, bytes, 8});
        CHECK(world, all_report(world, NULL, 0));
    }
}
