/* What a start costs on hard disks, and what metadata drives change. */
#include "cost.h"
#include "stories.h"

#include "base/mem.h"
#include "node/health.h"
#include "storaged/server.h"

static const char *const ssds[] = {"/s1", "/s2", "/s3"};
static uint32_t ssd_count; /* of each later start */

static void stop(struct host *host)
{
    host->stopping = true;
    wait_until(host->world, has_ended, host);
}

static void restart(struct host *host)
{
    stop(host);
    start(host);
    wait_until(host->world, is_ready, host);
}

/* --- the start --- */

struct opening {
    double seconds, reads, lookups, segments;
};

static enum err open_drives(struct io *io, struct host *host, void *argument)
{
    struct opening *out = argument;
    struct storage_options options = {.directories = drives,
                                      .directory_count = host->world->drive_count,
                                      .kv = kv_memory_provider(host->stores),
                                      .metrics = host->metrics};
    struct storage *storage = NULL;
    struct sim_disk_totals before = sim_disk_totals(host->machine, NULL);
    uint64_t begun_ns = io_now_ns(io);
    TRY(storage_open(io, &options, &storage));
    struct sim_disk_totals after = sim_disk_totals(host->machine, NULL);
    *out = (struct opening){.seconds = (double)(io_now_ns(io) - begun_ns) / SECOND_NS,
                            .reads = (double)(after.reads - before.reads),
                            .lookups = (double)(after.lookups - before.lookups)};
    struct drive_status status[STORAGE_DRIVES_MAX];
    for (uint32_t i = storage_drives(io, storage, status, STORAGE_DRIVES_MAX); i-- > 0;)
        out->segments += (double)status[i].segment_count;
    storage_stop(io, storage);
    return OK;
}

static struct opening measure_opening(struct host *host)
{
    struct opening opening = {0};
    stop(host);
    for (unsigned i = 0; i < 2; i++) /* the first seals the open segments */
        CHECK(host->world, on(host, open_drives, &opening) == OK);
    return opening;
}

void a_start_touches_no_sealed_segment(struct world *world)
{
    enum { STARTS = 8, OBJECTS = 8 };
    struct host *host = &world->hosts[0];
    struct opening few = measure_opening(host);
    for (uint32_t i = 0; i < STARTS; i++) {
        restart(host);
        send_requests(host, (struct requests){"PUT", i * OBJECTS, OBJECTS, LARGE, OBJECTS});
    }
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    struct opening many = measure_opening(host);
    CHECK(world, many.segments >= few.segments + 6 * STARTS);
    expect_at_most(world, "reads of a start", many.reads, few.reads);
    expect_at_most(world, "opens and stats of a start", many.lookups, few.lookups);
    expect_at_most(world, "seconds to open twelve hard disks", many.seconds, 2);

    /* As if each drive had a large directory or index to read. */
    for (uint32_t i = 0; i < world->drive_count; i++) {
        AUTO_STRING path = mem_format("%s/segments", drives[i]);
        sim_set_fault(host->machine, &(struct sim_fault){.prefix = path, .latency_ns = SECOND_NS});
    }
    expect_at_most(world, "waits in a row for twelve directories",
                   measure_opening(host).seconds - many.seconds, 4);
}

/* --- metadata drives --- */

static void add_ssds(struct host *host, struct node_options *options)
{
    static const char *directories[STORAGE_DRIVES_MAX];
    uint32_t count = host->world->drive_count;
    for (uint32_t i = 0; i < count + ssd_count; i++)
        directories[i] = i < count ? drives[i] : ssds[i - count];
    options->directories = directories;
    options->directory_count = count + ssd_count;
    options->metadata_drive_count = ssd_count;
    options->checks_mounts = true;
}

static enum err mount_ssds(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    for (uint32_t i = 0; i < ssd_count; i++) {
        TRY(io_make_directory(io, ssds[i]));
        sim_set_disk_model(host->machine, ssds[i], (struct sim_disk_model){0, 2000000000});
    }
    return io_sync_directory(io, "/");
}

static void install_ssds(struct world *world, uint32_t count)
{
    ssd_count = count;
    world->configure = add_ssds;
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], mount_ssds, NULL) == OK);
}

struct census {
    uint32_t on_ssds, on_disks; /* replicas of all groups, by their files */
    uint32_t copies, removable;
    int32_t data_tolerates, metadata_tolerates;
    bool is_healthy;
};

static uint32_t count_replicas(struct io *io, const char *directory)
{
    enum { GROUPS_MAX = 4 };
    uint32_t count = 0;
    for (unsigned group = 1; group <= GROUPS_MAX; group++) {
        struct file_info info;
        AUTO_STRING path = group == 1
                               ? mem_format("%s/meta/identity", directory)
                               : mem_format("%s/ranges/%016x/meta/identity", directory, group);
        count += io_stat(io, path, &info) == OK;
    }
    return count;
}

static enum err take_census(struct io *io, struct host *host, void *argument)
{
    struct census *out = argument;
    struct drive_status status[STORAGE_DRIVES_MAX];
    struct node_health health = node_health(io, host->node);
    *out = (struct census){.data_tolerates = health.data.tolerates.drives,
                           .metadata_tolerates = health.metadata.tolerates.drives,
                           .is_healthy = node_health_state(&health) == REDUNDANCY_OK};
    for (uint32_t i = storage_drives(io, node_storage(host->node), status, STORAGE_DRIVES_MAX);
         i-- > 0;) {
        out->copies += status[i].has_index_copy;
        out->removable += status[i].is_removable;
        CHECK(host->world,
              !status[i].is_metadata_drive || status[i].slots + status[i].record_count == 0);
    }
    for (uint32_t i = 0; i < ssd_count; i++)
        out->on_ssds += count_replicas(io, ssds[i]);
    for (uint32_t i = 0; i < host->world->drive_count; i++)
        out->on_disks += count_replicas(io, drives[i]);
    return OK;
}

static struct census await_replicas(struct host *host, uint32_t on_ssds, uint32_t on_disks)
{
    enum { STABLE_S = 4 };
    struct census census = {0};
    for (unsigned seconds = 0, stable_s = 0; stable_s < STABLE_S; seconds++) {
        CHECK(host->world, seconds < 2 * PATIENCE_S);
        pass_time(host->world, SECOND_NS);
        CHECK(host->world, on(host, take_census, &census) == OK);
        bool fits = census.on_ssds == on_ssds && census.on_disks == on_disks && census.is_healthy;
        stable_s = fits ? stable_s + 1 : 0;
    }
    return census;
}

static enum err drain_ssds(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct storage *storage = node_storage(host->node);
    struct drive_status status[STORAGE_DRIVES_MAX];
    for (uint32_t i = storage_drives(io, storage, status, STORAGE_DRIVES_MAX); i-- > 0;) {
        if (status[i].is_metadata_drive)
            TRY(storage_drain(io, storage, &status[i].id, true));
    }
    return OK;
}

/* All hosts lose their power again and again, a little later each time. Objects are written
 * whenever that is possible; `written` counts those that were acknowledged. */
static void cut_power_repeatedly(struct world *world, uint32_t *written)
{
    for (uint64_t ms = 20; ms < 6000; ms += 1 + sim_draw(world->sim, ms / 2)) {
        char target[OBJECT_TARGET_BYTES];
        object_target(target, *written);
        if (is_united(world))
            *written += call_s3_once(&world->hosts[0], "PUT", target, *written, LARGE) == 200;
        for (uint32_t i = 0; i < world->host_count; i++) {
            cut_power(&world->hosts[i]);
            start(&world->hosts[i]);
        }
        pass_time(world, ms * IO_NS_PER_MS);
    }
    wait_until(world, is_united, world);
}

static void expect_objects(struct world *world, uint32_t written)
{
    CHECK(world, has(&world->hosts[0], "/bucket/small", 1, SMALL));
    CHECK(world, has(&world->hosts[0], "/bucket/large", 2, LARGE));
    if (written > 0)
        send_requests(&world->hosts[0], (struct requests){"GET", 0, written, LARGE, 1});
    CHECK(world, put(&world->hosts[0], "/bucket/new", 3, LARGE));
}

/* The counts are of the replicas of each host. */
static void migrate_and_return(struct world *world, uint32_t on_ssds, uint32_t on_disks,
                               uint32_t before)
{
    uint32_t written = 0;
    cut_power_repeatedly(world, &written);
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world,
              await_replicas(&world->hosts[i], on_ssds, on_disks).copies == world->drive_count);
    expect_objects(world, written);
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], drain_ssds, NULL) == OK);
    cut_power_repeatedly(world, &written);
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, await_replicas(&world->hosts[i], 0, before).removable == ssd_count);
    ssd_count = 0;
    for (uint32_t i = 0; i < world->host_count; i++) {
        cut_power(&world->hosts[i]);
        start(&world->hosts[i]);
    }
    wait_until(world, is_united, world);
    (void)await_replicas(&world->hosts[0], 0, before);
    expect_objects(world, written);
}

/* Consecutive seeds use one, two and three. */
void ssds_come_and_go_on_a_host(struct world *world)
{
    install_ssds(world, 1 + (uint32_t)(world->seed % 3));
    uint32_t limit = ssd_count == 2 ? 3 : 5;
    uint32_t all = world->drive_count + ssd_count;
    migrate_and_return(world, ssd_count, (all < limit ? all : limit) - ssd_count,
                       world->drive_count < 5 ? world->drive_count : 5);
}

void ssds_come_and_go_in_a_cluster(struct world *world)
{
    split_evenly(&world->hosts[0], 2);
    install_ssds(world, 1 + (uint32_t)(world->seed % 2));
    migrate_and_return(world, 2, 0, 2);
}

/* As many fail at once as the status says may. Odd seeds have three, and even ones two. */
void ssds_may_fail_as_the_status_says(struct world *world)
{
    struct host *host = &world->hosts[0];
    install_ssds(world, 2 + (uint32_t)(world->seed % 2));
    restart(host);
    uint32_t spare = ssd_count - 1;
    struct census census = await_replicas(host, ssd_count, spare);
    CHECK(world, census.metadata_tolerates == (int32_t)spare && census.data_tolerates == 2);
    for (uint32_t i = 0; i < spare; i++)
        sim_set_fault(
            host->machine,
            &(struct sim_fault){.prefix = ssds[i], .read_fails = true, .write_fails = true});
    expect_objects(world, 0);
    cut_power(host);
    start(host);
    wait_until(world, is_ready, host);
    expect_objects(world, 0);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, on(host, take_census, &census) == OK);
    CHECK(world, census.on_disks == 2 * spare && census.copies == world->drive_count);
    CHECK(world, census.metadata_tolerates == (int32_t)spare && census.data_tolerates == 2);
}

static double seconds_of_small_puts(struct host *host)
{
    struct cost before = cost_so_far(host->world);
    send_requests(host, (struct requests){"PUT", 0, 50, 4096, 1});
    return cost_since(host->world, before).seconds;
}

/* Half a second is what eight uploads keep queued on each hard disk. */
void small_puts_wait_for_no_hard_disk(struct world *world)
{
    bool is_alone = world->host_count == 1;
    install_ssds(world, is_alone ? 2 : 1);
    for (uint32_t i = 0; i < world->host_count; i++)
        restart(&world->hosts[i]);
    for (uint32_t i = 0; i < world->host_count; i++)
        (void)await_replicas(&world->hosts[i], ssd_count, is_alone);
    double idle = seconds_of_small_puts(&world->hosts[0]);
    sim_set_default_disk_model(world->sim, (struct sim_disk_model){SECOND_NS / 2, 200000000});
    expect_at_most(world, "time of small PUTs beside busy hard disks, relative to idle",
                   seconds_of_small_puts(&world->hosts[0]) / idle, 2);
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
}
