/* The faults; see run.h. */
#include "run.h"

#include "base/log.h"
#include "base/mem.h"
#include "named_task.h"
#include "runtime/sim_defects.h"

#include <stdio.h>
#include <stdlib.h>

static uint64_t draw_ms(struct run *run, uint64_t min, uint64_t max)
{
    uint64_t ms = run_between(run, min, max);
    log_info("fault: %u ms", (unsigned)ms);
    return ms * IO_NS_PER_MS;
}

/* --- the network --- */

enum { OUTGOING = 1, INCOMING = 2, BOTH_WAYS = 3 };

static void set_links(struct run *run, uint64_t ways, struct sim_link link,
                      struct sim_link_defects defects)
{
    for (struct host *host = run->world.hosts; host < run->world.hosts + run->world.host_count;
         host++) {
        if (host == run->sick || (run->other != NULL && host != run->other))
            continue;
        struct sim_machine *ends[] = {run->sick->machine, host->machine};
        for (unsigned i = 0; i < 2; i++) {
            if ((ways >> i & 1) == 0)
                continue;
            sim_set_link(ends[i], ends[!i], &link);
            sim_set_link_defects(ends[i], ends[!i], defects);
        }
    }
}

static void cut(struct run *run)
{
    set_links(run, BOTH_WAYS, (struct sim_link){.cut_until_ns = UINT64_MAX},
              (struct sim_link_defects){0});
}

static void cut_one_way(struct run *run)
{
    set_links(run, run_between(run, OUTGOING, INCOMING),
              (struct sim_link){.cut_until_ns = UINT64_MAX}, (struct sim_link_defects){0});
}

static void drop_large_packets(struct run *run)
{
    set_links(run, run_between(run, OUTGOING, BOTH_WAYS), (struct sim_link){0},
              (struct sim_link_defects){.drops_large_packets = true});
}

static void lose_packets(struct run *run)
{
    set_links(run, BOTH_WAYS, (struct sim_link){0}, (struct sim_link_defects){.loss_ppm = 100000});
}

static void lose_many_packets(struct run *run)
{
    set_links(run, BOTH_WAYS, (struct sim_link){0}, (struct sim_link_defects){.loss_ppm = 350000});
}

static void saturate(struct run *run)
{
    uint64_t ways = run_between(run, OUTGOING, INCOMING);
    set_links(run, ways, (struct sim_link){.latency_ns = draw_ms(run, 300, 600)},
              (struct sim_link_defects){.bytes_per_s = 500000});
}

/* --- hosts --- */

static void slow_down(struct run *run)
{
    run->pause_ns = draw_ms(run, 300, 900);
    /* This drive is healthy, but unlike the others it does not finish within one turn. */
    if (run->sick != NULL && run_between(run, 0, 1) == 0)
        sim_set_fault(
            run->sick->machine,
            &(struct sim_fault){.prefix = "/d1/segments", .sync_latency_ns = 20 * IO_NS_PER_MS});
}

static enum err cancel_new_tasks(struct io *io, struct host *host, void *argument)
{
    (void)host;
    (void)argument;
    return cancel_task_named(io, "links") && cancel_task_named(io, "slow-hosts") ? OK
                                                                                 : ERR_NOT_FOUND;
}

void faults_imitate_old_release(struct run *run)
{
    CHECK(&run->world, on(run->sick, cancel_new_tasks, NULL) == OK);
}

static void stop_host(struct run *run)
{
    uint64_t manner = run_between(run, 0, 2);
    run->sick->stopping = true;
    if (manner == 0)
        return;
    isolate(run->sick, manner == 2);
    cut_power(run->sick);
}

void run_pass_seconds(struct run *run, unsigned seconds)
{
    enum { TURN_MS = 10, LOOK_MS = 100 };
    struct world *world = &run->world;
    for (uint64_t end_ns = sim_now_ns(world->sim) + seconds * SECOND_NS;
         sim_now_ns(world->sim) < end_ns;) {
        for (uint32_t i = 0; run->pause_ns != 0 && i < world->host_count; i++) {
            if (!run_is_healthy(run, &world->hosts[i]))
                sim_pause(world->hosts[i].machine, sim_now_ns(world->sim) + run->pause_ns);
        }
        pass_time(world, run->pause_ns + (run->pause_ns != 0 ? TURN_MS : LOOK_MS) * IO_NS_PER_MS);
        struct host *leader = NULL;
        unsigned claims = 0;
        for (struct host *host = world->hosts; host < world->hosts + world->host_count; host++) {
            if (host->node != NULL && gauge_of(host, "shale_meta_leader") == 1 && claims++ == 0)
                leader = host;
        }
        if (claims == 1 && leader != run->leader) {
            run->leader = leader;
            run->elections++;
        }
    }
}

/* --- drives --- */

char *list_files(struct host *host)
{
    AUTO_VALUE(bytes) disk = {.max = 1 << 20};
    sim_describe_disk(host->machine, &disk);
    return mem_format("%.*s", SLICE_PRINT(bytes_slice(&disk)));
}

/* The root's replica on the sick host, or else that of a key range. False: it has none. */
static bool choose_replica(struct run *run)
{
    AUTO_STRING files = list_files(run->sick);
    bool has_any = false;
    char *rest = NULL;
    for (char *word = strtok_r(files, " \n", &rest); word != NULL;
         word = strtok_r(NULL, " \n", &rest)) {
        const char *log = strstr(word, "/meta/log/");
        if (log == NULL)
            continue;
        snprintf(run->directory, sizeof run->directory, "%.*s/meta", (int)(log - word), word);
        if (strstr(word, "/ranges/") == NULL)
            return true;
        has_any = true;
    }
    return has_any;
}

static void require_replica(struct run *run)
{
    if (!choose_replica(run)) {
        run->sick = run->leader;
        CHECK(&run->world, choose_replica(run));
    }
}

static void delay_log(struct run *run, uint64_t ns)
{
    require_replica(run);
    run->sync_ns = ns;
    sim_set_fault(run->sick->machine,
                  &(struct sim_fault){.prefix = run->directory, .sync_latency_ns = ns});
}

static void slow_log(struct run *run)
{
    delay_log(run, draw_ms(run, 700, 5000));
}

static void hang_log(struct run *run)
{
    delay_log(run, 80 * SECOND_NS);
}

static void freeze_drive(struct run *run)
{
    require_replica(run);
    AUTO_STRING drive =
        mem_format("%.*s", 1 + (int)strcspn(run->directory + 1, "/"), run->directory);
    run->sync_ns = 100 * SECOND_NS;
    sim_set_fault(run->sick->machine,
                  &(struct sim_fault){.prefix = drive, .sync_latency_ns = run->sync_ns});
    snprintf(run->directory, sizeof run->directory, " is hanging");
}

enum { COLD_OBJECTS = 60, COLD_BYTES = 30000 };

static void for_cold_objects(struct run *run, const char *method)
{
    for (unsigned i = 0; i < COLD_OBJECTS; i++) {
        AUTO_STRING target = mem_format("/bucket/cold%u", i);
        uint32_t bytes = strcmp(method, "DELETE") == 0 ? 0 : COLD_BYTES;
        CHECK(&run->world, call_s3(run->sick, method, target, i, bytes) / 100 == 2);
    }
}

static void corrupt_drive(struct run *run)
{
    enum { HEADER_BYTES = 8192, STRIDE_BYTES = 2000, BYTES_MAX = 4 << 20 };
    for_cold_objects(run, "PUT");
    AUTO_STRING files = list_files(run->sick);
    char *rest = NULL;
    for (char *word = strtok_r(files, " \n", &rest); word != NULL;
         word = strtok_r(NULL, " \n", &rest)) {
        if (strstr(word, "/d1/segments/") != word)
            continue;
        uint64_t at = HEADER_BYTES;
        while (at < BYTES_MAX && sim_flip_bit(run->sick->machine, word, 8 * at) == OK)
            at += STRIDE_BYTES;
    }
    snprintf(run->directory, sizeof run->directory, "/d1 ");
    for_cold_objects(run, "GET");
}

static enum err empty_drive(struct io *io, struct host *host, void *argument)
{
    TRY(wipe(io, host, argument));
    TRY(io_make_directory(io, drives[0]));
    return io_sync_directory(io, "/");
}

static bool is_rebuilding(void *context)
{
    const struct world *world = context;
    for (uint32_t i = 0; i < world->host_count; i++) {
        if (counter_value(
                metrics_counter(world->hosts[i].metrics, "shale_repair_bytes_total", NULL, "")) > 0)
            return true;
    }
    return false;
}

static void delete_during_rebuild(struct run *run)
{
    for_cold_objects(run, "PUT");
    run->sick->stopping = true;
    wait_until(&run->world, has_ended, run->sick);
    CHECK(&run->world, on(run->sick, empty_drive, NULL) == OK);
    start(run->sick);
    for (unsigned i = 0; !is_rebuilding(&run->world); i++) {
        CHECK(&run->world, i < 100 * PATIENCE_S);
        pass_time(&run->world, SECOND_NS / 100);
    }
    for_cold_objects(run, "DELETE");
}

/* --- all --- */

#define AVOIDED .loses_leadership = true, .loses_data = true

const struct fault faults[FAULT_COUNT] = {
    {"none", SCOPE_NONE, .begin = NULL},
    {"cut", SCOPE_LINK, cut, .codes = {"link_down"}},
    {"one_way_cut", SCOPE_LINK, cut_one_way, .codes = {"link_down"}},
    {"mtu", SCOPE_HOST_OR_LINK, drop_large_packets, {"link_mtu"}, .loses_leadership = true},
    {"loss", SCOPE_HOST_OR_LINK, lose_packets, {"link_lossy"}, AVOIDED, .is_loaded_later = true},
    {"saturation", SCOPE_HOST_OR_LINK, saturate, {"link_slow"}, AVOIDED},
    {"slow_host", SCOPE_HOST, slow_down, {"host_slow"}, AVOIDED},
    {"stopped_host", SCOPE_HOST, stop_host, {"host_offline"}, .stops_host = true},
    {"slow_log", SCOPE_DRIVE, slow_log, {"metadata_slow"}, .loses_leadership = true},
    {"hanging_log", SCOPE_DRIVE, hang_log, {"metadata_slow"}, .loses_leadership = true},
    {"corruption",
     SCOPE_DRIVE,
     corrupt_drive,
     {"drive_errors", "drive_failing"},
     .is_lasting = true},
    {"rebuild", SCOPE_HOST, delete_during_rebuild, .stops_host = true},
    {"old_slow_host",
     SCOPE_HOST,
     slow_down,
     {"host_slow"},
     .loses_leadership = true,
     .is_untimed = true,
     .is_of_old_leader = true},
    {"old_leader_cut",
     SCOPE_LINK,
     cut,
     {"link_down"},
     .is_untimed = true,
     .is_of_old_leader = true},
    {"all_slow", SCOPE_CLUSTER, slow_down, .codes = {"host_slow"}},
    {"heavy_loss",
     SCOPE_HOST,
     lose_many_packets,
     {"link_lossy"},
     .loses_leadership = true,
     .is_untimed = true,
     .times_writes = true},
    {"busy_saturation",
     SCOPE_HOST,
     saturate,
     {"link_slow"},
     AVOIDED,
     .is_untimed = true,
     .times_writes = true,
     .is_under_load = true},
    {"frozen_drive", SCOPE_DRIVE, freeze_drive, {"drive_failed"}, .is_lasting = true},
};

void faults_end(struct run *run)
{
    run->pause_ns = 0;
    if (run->sick == NULL)
        return;
    sim_clear_faults(run->sick->machine);
    set_links(run, BOTH_WAYS, (struct sim_link){0}, (struct sim_link_defects){0});
}
