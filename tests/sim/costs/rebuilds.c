/* Rebuilds, moves, re-encoding and the scrub on hard disks and across slow links. */
#include "cost.h"
#include "stories.h"

#include "base/mem.h"
#include "sim_admin_call.h"
#include "storaged/rebalance.h"

enum { MIB = 1 << 20, SMALL_OBJECT = 128 << 10, LARGE_OBJECT = 16 * MIB };

static double counted(const struct world *world, const char *name, const char *labels)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        sum += counter_value(metrics_counter(world->hosts[i].metrics, name, labels, ""));
    return (double)sum;
}

static double written_by_jobs(const struct world *world)
{
    const char *name = "shale_rebalance_written_bytes_total";
    return counted(world, name, "kind=\"rebuild\"") + counted(world, name, "kind=\"move\"") +
           counted(world, name, "kind=\"reencode\"");
}

/* --- the setting --- */

/* As on large drives, placement groups and segments outlast many batches. */
void large_drives(struct host *host, struct node_options *options)
{
    (void)host;
    options->storage_segment_bytes = UINT64_C(256) * MIB;
    options->seal_bytes_min = UINT64_C(1) << 30;
}

/* Returns requests that read some of the objects. */
static struct requests fill(struct world *world, uint32_t mib, uint32_t object_bytes)
{
    struct requests objects = {"PUT", 0, mib * MIB / object_bytes, object_bytes, 4};
    send_requests(&world->hosts[0], objects);
    pass_time(world, 5 * SECOND_NS);
    objects.method = "GET";
    objects.count /= 8;
    return objects;
}

/* Their caches start empty. */
static void use_hard_disks(struct world *world)
{
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    sim_set_page_cache(world->sim, UINT64_C(64) * MIB);
}

static enum err empty_drive(struct io *io, struct host *host, void *index)
{
    (void)host;
    enum err err = ERR_NOT_EMPTY; /* the server can create a file meanwhile */
    for (unsigned i = 0; err == ERR_NOT_EMPTY && i < 10; i++)
        err = io_remove_tree(io, drives[*(uint32_t *)index]);
    TRY(err);
    TRY(io_make_directory(io, drives[*(uint32_t *)index]));
    return io_sync_directory(io, "/");
}

static void replace_drive(struct world *world, uint32_t index)
{
    CHECK(world, on(&world->hosts[world->host_count - 1], empty_drive, &index) == OK);
}

static enum err post(struct io *io, struct host *host, void *target)
{
    AUTO_VALUE(admin_response) response = admin_call(io, host->node, host->metrics, "POST", target);
    return response.status / 100 == 2 ? OK : ERR_INVALID;
}

/* --- clients --- */

struct load {
    struct host *host;
    uint32_t interval_ms, running, count;
    uint64_t waited_ns;
    bool ends;
};

static void put_small(struct io *io, void *argument)
{
    static const uint8_t body[SMALL_OBJECT];
    struct load *load = argument;
    struct world *world = load->host->world;
    struct requester requester = {.sim = world->sim, .node = load->host->node, .at_once = true};
    AUTO_STRING target = mem_format("/bucket/load-%u", load->count++);
    struct request request = {
        .method = "PUT", .target = target, .body = slice_of(body, sizeof body)};
    struct memory_exchange memory;
    unsigned status = 0;
    load->running++;
    uint64_t begun_ns = io_now_ns(io);
    (void)io_set_deadline(io, io_now_ns(io) + 20 * SECOND_NS);
    request_perform(io, &requester, &request, &memory, &status);
    CHECK(world, status == 200);
    load->waited_ns += io_now_ns(io) - begun_ns;
    memory_exchange_deinit(&memory);
    load->running--;
}

static void run_load(struct io *io, void *argument)
{
    struct load *load = argument;
    while (io_sleep_ms(io, load->interval_ms) == OK && !load->ends)
        CHECK(load->host->world, io_spawn(io, put_small, load) == OK);
    load->running--;
}

static bool load_has_ended(void *load)
{
    return ((const struct load *)load)->running == 0;
}

/* --- measuring --- */

static bool has_jobs(void *context)
{
    const struct world *world = context;
    for (uint32_t i = 0; i < world->host_count; i++) {
        if (gauge_of(&world->hosts[i], "shale_rebalance_jobs") > 0)
            return true;
    }
    return false;
}

/* The cost of each MiB that jobs write, from their start until they have written `mib`. */
static struct cost cost_of_jobs(struct world *world, uint32_t mib)
{
    double before = written_by_jobs(world);
    uint64_t end_ns = sim_now_ns(world->sim) + PATIENCE_S * SECOND_NS;
    while (!has_jobs(world) && written_by_jobs(world) == before) {
        CHECK(world, sim_now_ns(world->sim) < end_ns);
        pass_time(world, IO_NS_PER_MS);
    }
    struct cost start = cost_so_far(world);
    while (written_by_jobs(world) - before < mib * (double)MIB) {
        CHECK(world, sim_now_ns(world->sim) < end_ns);
        pass_time(world, IO_NS_PER_MS);
    }
    return cost_of_each(cost_since(world, start), (struct cost){0}, mib);
}

static void expect_days(const struct world *world, struct cost each_mib, double days)
{
    expect_at_most(world, "days for 20 TB", each_mib.seconds * 20e12 / (double)MIB / 86400, days);
}

static enum err read_status(struct io *io, struct host *host, void *status)
{
    return rebalance_status(io, node_storage(host->node), true, status);
}

static void await_idle(struct world *world)
{
    struct rebalance_status status = {.state = REBALANCE_RUNNING};
    for (unsigned seconds = 0; status.state != REBALANCE_IDLE && status.state != REBALANCE_WAITING;
         seconds++) {
        CHECK(world, seconds < PATIENCE_S);
        pass_time(world, SECOND_NS);
        CHECK(world, on(&world->hosts[0], read_status, &status) == OK);
    }
}

/* Holds up the first reads of the jobs until the drive is registered and new placement groups are
 * open. Those commits cost the same for 20 TB as for the little data here. */
static void replace_drive_and_hold_jobs(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count * world->drive_count - 1; i++) {
        AUTO_STRING prefix = mem_format("%s/segments/", drives[i % world->drive_count]);
        sim_set_fault(world->hosts[i / world->drive_count].machine,
                      &(struct sim_fault){.prefix = prefix, .latency_ns = 4 * SECOND_NS});
    }
    double before = written_by_jobs(world);
    replace_drive(world, world->drive_count - 1);
    wait_until(world, has_jobs, world);
    pass_time(world, 2 * SECOND_NS);
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_clear_faults(world->hosts[i].machine);
    CHECK(world, written_by_jobs(world) == before);
}

/* Of a drive of six, beside a PUT at each interval, or none for 0. */
static struct cost cost_of_rebuild(struct world *world, uint32_t mib, uint32_t interval_ms)
{
    struct load load = {.host = &world->hosts[0], .interval_ms = interval_ms};
    replace_drive_and_hold_jobs(world);
    if (interval_ms > 0) {
        load.running = 1;
        CHECK(world, sim_spawn(load.host->machine, 0, run_load, &load) == OK);
    }
    double reads = cost_so_far(world).disk_reads;
    for (unsigned ms = 0; cost_so_far(world).disk_reads == reads && ms < 4000; ms++)
        pass_time(world, IO_NS_PER_MS);
    struct cost cost = cost_of_jobs(world, mib / 4);
    load.ends = true;
    wait_until(world, load_has_ended, &load);
    if (load.count > 0)
        expect_at_most(world, "ms for a PUT", (double)load.waited_ns / 1e6 / load.count, 120);
    await_idle(world);
    return cost;
}

/* --- speed --- */

void a_rebuild_reads_and_writes_in_long_runs(struct world *world)
{
    struct requests objects = fill(world, 768, LARGE_OBJECT);
    use_hard_disks(world);
    struct cost cost = cost_of_rebuild(world, 768, 0);
    expect_at_most(world, "seeks for each MiB", cost.seeks, 3);
    expect_at_most(world, "flushes for each MiB", cost.disk_flushes, 0.8);
    expect_days(world, cost, 3);
    use_hard_disks(world);
    expect_days(world, cost_of_rebuild(world, 768, 1000 / 6), 6);
    send_requests(&world->hosts[0], objects);
}

void small_objects_are_rebuilt_in_batches(struct world *world)
{
    struct requests objects = fill(world, 384, SMALL_OBJECT);
    use_hard_disks(world);
    struct cost cost = cost_of_rebuild(world, 384, 0);
    /* Each job is a single batch here, so commits of the metadata cause most of these. */
    expect_at_most(world, "seeks for each MiB", cost.seeks, 6);
    expect_at_most(world, "flushes for each MiB", cost.disk_flushes, 2);
    expect_days(world, cost, 10);
    send_requests(&world->hosts[0], objects);
}

/* Jobs are so short here that their first read and their commit take much of the time. */
static void rebuild_at_a_distance(struct world *world, uint32_t object_bytes, double days)
{
    struct requests objects = fill(world, 384, object_bytes);
    use_hard_disks(world);
    sim_set_network_model(world->sim,
                          (struct sim_network_model){.round_trip_ns = 20 * IO_NS_PER_MS});
    expect_days(world, cost_of_rebuild(world, 384, 0), days);
    objects.concurrency = 16;
    send_requests(&world->hosts[0], objects);
}

void distant_hosts_rebuild_large_objects_quickly(struct world *world)
{
    rebuild_at_a_distance(world, LARGE_OBJECT, 5);
}

void distant_hosts_rebuild_small_objects_quickly(struct world *world)
{
    rebuild_at_a_distance(world, SMALL_OBJECT, 13);
}

static enum err drain_last(struct io *io, struct host *host, void *out_status)
{
    struct drive_status all[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(host->node), all, STORAGE_DRIVES_MAX);
    *(struct drive_status *)out_status = all[count - 1];
    return storage_drain(io, node_storage(host->node), &all[count - 1].id, true);
}

void moves_and_reencoding_work_in_batches(struct world *world)
{
    struct requests objects = fill(world, 128, SMALL_OBJECT);
    struct drive_status drive;
    use_hard_disks(world);
    CHECK(world, on(&world->hosts[0], drain_last, &drive) == OK);
    /* A ninth of a record is its header. One by one, each MiB takes 32 reads and 32 syncs. */
    struct cost cost = cost_of_jobs(world, (uint32_t)(drive.live_bytes / 9 * 8 / MIB) - 1);
    expect_at_most(world, "seeks for each moved MiB", cost.seeks, 24);
    await_idle(world);
    use_hard_disks(world);
    CHECK(world, on(&world->hosts[0], post, (char[]){"/redundancy?profile=3%2B3"}) == OK);
    expect_at_most(world, "seeks for each re-encoded MiB", cost_of_jobs(world, 256).seeks, 3);
    await_idle(world);
    send_requests(&world->hosts[0], objects);
}

void the_scrub_reads_in_long_runs(struct world *world)
{
    (void)fill(world, 64, SMALL_OBJECT);
    send_requests(&world->hosts[0], (struct requests){"PUT", 1000, 16, 2 * MIB + 1, 4});
    pass_time(world, 5 * SECOND_NS);
    double before = counted(world, "shale_scrub_bytes_total", NULL);
    struct cost start = cost_so_far(world);
    CHECK(world, on(&world->hosts[0], post, (char[]){"/scrub"}) == OK);
    pass_time(world, SECOND_NS);
    double mib = (counted(world, "shale_scrub_bytes_total", NULL) - before) / (double)MIB;
    CHECK(world, mib >= 96 * 1.5);
    CHECK(world, counted(world, "shale_scrub_errors_total", NULL) == 0);
    expect_at_most(world, "reads for each MiB", cost_since(world, start).disk_reads / mib, 1);
}

/* --- order and progress, on disks so slow that little data takes long --- */

void small_batches(struct host *host, struct node_options *options)
{
    large_drives(host, options);
    options->peer_buffer_bytes = MIB / 2;
}

static struct requests fill_slow_disks(struct world *world, uint32_t mib)
{
    struct requests objects = fill(world, mib, SMALL_OBJECT);
    use_hard_disks(world);
    sim_set_default_disk_model(world->sim,
                               (struct sim_disk_model){IO_NS_PER_MS, UINT64_C(2) * MIB});
    return objects;
}

static enum err read_health(struct io *io, struct host *host, void *health)
{
    return storage_health(io, node_storage(host->node), health) ? OK : ERR_NOT_LEADER;
}

static enum err remove_last_drive(struct io *io, struct host *host, void *unused)
{
    (void)unused;
    return io_remove_tree(io, drives[host->world->drive_count - 1]);
}

void the_time_remaining_ignores_the_wait_for_a_new_drive(struct world *world)
{
    struct host *host = &world->hosts[0];
    struct storage_health health;
    (void)fill_slow_disks(world, 48);
    CHECK(world, on(host, remove_last_drive, NULL) == OK);
    pass_time(world, 100 * SECOND_NS);
    CHECK(world, on(host, read_health, &health) == OK);
    CHECK(world, health.degraded_blocks > 0 && health.seconds_left == 0);
    replace_drive(world, world->drive_count - 1);
    (void)cost_of_jobs(world, 4);
    CHECK(world, on(host, read_health, &health) == OK);
    struct cost start = cost_so_far(world);
    await_idle(world);
    double ratio = (double)health.seconds_left / cost_since(world, start).seconds;
    expect_at_most(world, "error of the estimate", ratio > 1 ? ratio : 1 / (ratio + 1e-9), 1.5);
}

void a_raised_share_speeds_up_a_running_rebuild(struct world *world)
{
    struct load load = {.host = &world->hosts[0], .interval_ms = 100, .running = 1};
    (void)fill_slow_disks(world, 48);
    CHECK(world, sim_spawn(load.host->machine, 0, run_load, &load) == OK);
    replace_drive(world, world->drive_count - 1);
    (void)cost_of_jobs(world, 1);
    double usual_s = cost_of_jobs(world, 2).seconds;
    CHECK(world, on(load.host, post, (char[]){"/rebalance/repair-share?percent=100"}) == OK);
    double raised_s = cost_of_jobs(world, 2).seconds;
    expect_at_most(world, "time with the full share", raised_s / usual_s, 0.6);
    load.ends = true;
    wait_until(world, load_has_ended, &load);
}

/* The bytes of one slot of each placement group, summed by the number of lost drives. */
struct losses {
    struct drive_id drives[2];
    uint32_t second; /* the index of drives[1] */
    double bytes[3];
};

static enum err count_losses(struct io *io, struct host *host, void *argument)
{
    struct losses *losses = argument;
    struct meta_client *meta = node_meta_client(host->node);
    AUTO(volume_page) volumes = NULL;
    TRY(meta_volume_list(io, meta, &volumes));
    memset(losses->bytes, 0, sizeof losses->bytes);
    for (uint32_t i = 0; i < volumes->count; i++) {
        const struct volume *volume = &volumes->volumes[i];
        unsigned lost = 0;
        for (int slot = 0; slot < volume->data_shards + volume->parity_shards; slot++)
            lost += drive_id_equal(&volume->slots[slot], &losses->drives[0]) ||
                    drive_id_equal(&volume->slots[slot], &losses->drives[1]);
        AUTO(block_page) blocks = NULL;
        TRY(meta_volume_blocks(io, meta, volume->id, 0, 1000, &blocks));
        losses->bytes[lost] += (double)(blocks->count * SMALL_OBJECT) / volume->data_shards;
    }
    return OK;
}

/* The last drive, and another that shares some of its placement groups but not all. */
static enum err choose_drives(struct io *io, struct host *host, void *argument)
{
    struct losses *losses = argument;
    struct drive_status all[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(host->node), all, STORAGE_DRIVES_MAX);
    losses->drives[0] = all[count - 1].id;
    for (losses->second = count - 1; losses->second-- > 0;) {
        losses->drives[1] = all[losses->second].id;
        TRY(count_losses(io, host, losses));
        if (losses->bytes[1] > 0 && losses->bytes[2] > 0)
            return OK;
    }
    return ERR_NOT_FOUND;
}

void a_second_failure_puts_the_least_protected_blocks_first(struct world *world)
{
    struct host *host = &world->hosts[0];
    struct requests objects = fill_slow_disks(world, 128);
    struct losses first;
    CHECK(world, on(host, choose_drives, &first) == OK);
    replace_drive(world, world->drive_count - 1);
    (void)cost_of_jobs(world, 1);
    replace_drive(world, first.second);
    pass_time(world, 3 * SECOND_NS); /* until it is noticed */
    CHECK(world, on(host, count_losses, &first) == OK);
    CHECK(world, first.bytes[2] > 0 && first.bytes[1] > 0);
    double before = written_by_jobs(world);
    struct losses now = first;
    for (unsigned i = 0; now.bytes[2] > 0; i++) {
        CHECK(world, i < 10 * PATIENCE_S);
        pass_time(world, SECOND_NS / 10);
        CHECK(world, on(host, count_losses, &now) == OK);
    }
    /* Their jobs began before the second failure, so each rebuilds one shard. */
    expect_at_most(world, "MiB written meanwhile for better protected blocks",
                   (written_by_jobs(world) - before - first.bytes[2]) / (double)MIB, 1);
    await_idle(world);
    send_requests(host, objects);
}
