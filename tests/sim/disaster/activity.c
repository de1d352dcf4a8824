/* See activity.h. */
#include "activity.h"

#include "backup_runner.h"
#include "base/log.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "sim_long_outage.h"
#include "sim_sectors.h"
#include "sim_tiers.h"

enum { STEPS = 8, FIRST_PUTS = 16, STEP_MS_MAX = 4000, REPAIRED_S = 3 };

static const struct history_bucket *draw_bucket(struct run *run)
{
    return &run->history.buckets[run_draw(run, run->history.bucket_count)];
}

static void put_some(struct run *run, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        const struct history_bucket *bucket = draw_bucket(run);
        unsigned size = run_draw(run, SIZE_CLASS_COUNT + 2);
        history_put(run, bucket, size < SIZE_CLASS_COUNT ? size : SIZE_PACKABLE);
    }
}

/* --- activities --- */

static enum err set_tier(struct io *io, struct host *host, void *fast)
{
    const struct run *run = CONTAINER_OF(host->world, struct run, world);
    return tiers_set_class(io, host->node, run->fast_profile, *(bool *)fast);
}

/* The first and the third bucket have the fast class, if there is one. */
static void create_bucket(struct run *run)
{
    history_add_bucket(run);
    if (run->fast_profile.data_shards == 0 || run->history.bucket_count % 2 == 0)
        return;
    AUTO_STRING target = mem_format("/buckets/class?bucket=%s&class=EXPRESS_ONEZONE",
                                    run->history.buckets[run->history.bucket_count - 1].name);
    (void)run_admin_post(run, target); /* otherwise it stays in STANDARD */
}

static void change_objects(struct run *run)
{
    put_some(run, 6);
    for (unsigned i = 0; i < 2; i++)
        history_delete(run, &run->history.items[run_draw(run, run->history.item_count)]);
}

/* A pack is rewritten when less than half of it is in use. */
static void thin_out_packs(struct run *run)
{
    struct history *history = &run->history;
    for (unsigned i = 0; i < history->item_count; i++) {
        if (run_draw(run, 3) > 0 &&
            history->changes[history->items[i].last].bytes <= META_INLINE_BYTES_MAX)
            history_delete(run, &history->items[i]);
    }
}

static void add_bucket(struct run *run)
{
    create_bucket(run);
    for (unsigned size = 0; size < SIZE_CLASS_COUNT; size++)
        history_put(run, &run->history.buckets[run->history.bucket_count - 1], size);
}

static enum err drain_fast(struct io *io, struct host *host, void *count)
{
    *(uint64_t *)count += tiers_drain(io, host->node, UINT32_MAX);
    return OK;
}

static enum err undrain_fast(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return tiers_undrain(io, host->node);
}

static void move_fast_shards(struct run *run)
{
    CHECK(&run->world, on(run_ready_host(run), drain_fast, &run->totals[TOTAL_FAST_DRAINS]) == OK);
    pass_time(&run->world, 3 * SECOND_NS);
    CHECK(&run->world, on(run_ready_host(run), undrain_fast, NULL) == OK);
}

static void move_shards(struct run *run)
{
    if (run->fast_profile.data_shards > 0)
        move_fast_shards(run);
    AUTO_VALUE(admin_response) response = run_admin(run, "GET", "/drives");
    const json_t *others = json_object_get(response.body, "others");
    size_t count = json_array_size(others);
    size_t first = run_draw(run, 2 * RUN_HOSTS_MAX);
    for (size_t i = 0; i < count; i++) {
        const json_t *drive = json_array_get(others, (first + i) % count);
        const char *id = json_string_value(json_object_get(drive, "id"));
        AUTO_STRING drain = mem_format("/drives/drain?id=%s", id);
        AUTO_STRING undrain = mem_format("/drives/undrain?id=%s", id);
        if (json_is_true(json_object_get(drive, "metadata_only")) || !run_admin_post(run, drain))
            continue;
        pass_time(&run->world, 3 * SECOND_NS);
        (void)run_admin_post(run, undrain); /* an offline drive may have been given up */
        return;
    }
}

static void change_profile(struct run *run)
{
    unsigned hosts = (unsigned)__builtin_popcount(run->storage_hosts);
    bool has_tiers = run->fast_profile.data_shards > 0;
    unsigned parity = hosts * (run->world.drive_count - has_tiers) > 3 ? 2 : 1;
    if (has_tiers) /* either tier will do */
        (void)on(run_ready_host(run), set_tier, &(bool){run_draw(run, 3) == 0});
    AUTO_STRING target =
        mem_format("/redundancy?profile=%u%%2B%u", 1 + run_draw(run, hosts > 4 ? 3 : 2), parity);
    (void)run_admin_post(run, target); /* the totals show what was re-encoded */
}

static void split_range(struct run *run)
{
    const struct history_bucket *bucket = draw_bucket(run);
    AUTO_STRING target = mem_format("/ranges/split?bucket=%s&key=%c", bucket->name,
                                    'a' + run_draw(run, KEY_LETTERS));
    (void)run_admin_post(run, target); /* an earlier split may be waiting for an absent voter */
}

static void transition_objects(struct run *run)
{
    AUTO_STRING target = mem_format("/%s?lifecycle", draw_bucket(run)->name);
    AUTO_STRING rules =
        mem_format("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter>"
                   "<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></Filter><Transition>"
                   "<Date>1971-01-01T00:00:00Z</Date><StorageClass>%s</StorageClass>"
                   "</Transition></Rule></LifecycleConfiguration>",
                   run_draw(run, 2) == 0 ? "STANDARD_IA" : "GLACIER");
    history_configure(run, target, rules);
}

static void rotate_key(struct run *run)
{
    (void)run_admin_post(run, "/kms/key/rotate?name=shale-default"); /* it may not exist yet */
}

static enum err schedule_backups(struct io *io, struct host *host, void *argument)
{
    char cause[BACKUP_CAUSE_BYTES];
    struct backup_plan plan = {.destination = {.location = BACKUPS},
                               .passphrase = SLICE_LITERAL(PASSPHRASE),
                               .keep = 2,
                               .cost_log2 = 1};
    (void)argument;
    TRY(io_make_directory(io, BACKUPS));
    TRY(io_sync_parent(io, BACKUPS));
    return backup_runner_configure(io, node_backup(host->node), &plan, cause);
}

static enum err take_backup(struct io *io, struct host *host, void *argument)
{
    struct backup_view view = {0};
    uint64_t request = 0;
    (void)argument;
    (void)io_set_deadline(io, io_now_ns(io) + PATIENCE_S * SECOND_NS);
    TRY(backup_runner_request(io, node_backup(host->node), &request));
    while (view.status.served < request || view.status.failure.count > 0) {
        TRY(io_sleep_ms(io, 100));
        TRY(backup_runner_view(io, node_backup(host->node), &view));
    }
    return OK;
}

static void back_up(struct run *run)
{
    if (!run->history.has_backup)
        CHECK(&run->world, on(run->backup_host, schedule_backups, NULL) == OK);
    CHECK(&run->world, on(run->backup_host, take_backup, NULL) == OK);
    run->history.has_backup = true;
    run->history.backed_up = run->history.last;
    run->totals[TOTAL_BACKUPS]++;
}

static enum err scrub(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    (void)io_set_deadline(io, UINT64_MAX);
    return sectors_scrub(io, host->node);
}

static bool is_repaired(struct run *run)
{
    AUTO_VALUE(admin_response) status = run_admin(run, "GET", "/cluster");
    const json_t *data = json_object_get(status.body, "data");
    const json_t *metadata =
        json_object_get(json_object_get(status.body, "redundancy"), "metadata");
    return json_is_object(data) && number_of(data, "degraded_blocks") == 0 &&
           strcmp(text_of(metadata, "state"), "ok") == 0;
}

/* A start and a scrub must repair it: the oracle counts only the disaster's damage. */
static void spoil_sector(struct run *run)
{
    struct world *world = &run->world;
    unsigned number = run_draw_host(run, run_started_hosts(run));
    struct host *host = &world->hosts[number];
    const char *drive = drives[run_draw(run, world->drive_count)];
    if (sector_spoil(world->sim, host->machine, drive, SECTOR_DATA | SECTOR_METADATA) == 0)
        return;
    run->totals[TOTAL_SECTORS]++;
    run_stop(run, 1U << number);
    run_start(run, 1U << number);
    (void)run_ready_host(run);
    CHECK(world, on(host, scrub, NULL) == OK);
    for (unsigned second = 0, good = 0; good < REPAIRED_S; second++) {
        if (second == PATIENCE_S)
            run_fail(run, "a bad sector of %s is not repaired", host->name);
        pass_time(world, SECOND_NS);
        good = is_repaired(run) ? good + 1 : 0;
    }
    sim_clear_faults(host->machine);
}

static const struct activity {
    const char *name;
    void (*run)(struct run *run);
} activities[] = {
    {"change objects", change_objects},
    {"thin out packs", thin_out_packs},
    {"add a bucket", add_bucket},
    {"move shards", move_shards},
    {"change the profile", change_profile},
    {"split", split_range},
    {"transition", transition_objects},
    {"rotate the key", rotate_key},
    {"back up", back_up},
};

/* --- staleness --- */

static enum err grow_log(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    (void)io_set_deadline(io, io_now_ns(io) + PATIENCE_S * SECOND_NS);
    return outage_grow_log(io, host->node);
}

/* Only as many as the cluster tolerates. */
static void lose_contact(struct run *run)
{
    int tolerated = __builtin_popcount(run->meta_hosts) >= 5 ? 2 : 1;
    uint32_t candidates =
        run->meta_hosts & ~run->lagging & ~(1U << (run->backup_host - run->world.hosts));
    if (__builtin_popcount(run->lagging) == tolerated)
        return;
    unsigned host = run_draw_host(run, candidates);
    log_info("activity: h%u goes away", host + 1);
    run->lagging |= 1U << host;
    run_stop(run, run->lagging);
    run->totals[TOTAL_LAGGING]++;
    pass_time(&run->world, 3 * SECOND_NS);
    if (run_draw(run, 12) == 0) {
        CHECK(&run->world, on(run_ready_host(run), grow_log, NULL) == OK);
        pass_time(&run->world, OUTAGE_S * SECOND_NS);
        run->totals[TOTAL_LONG_OUTAGES]++;
    }
    if (run_draw(run, 4) == 0) /* otherwise few replicas would miss a repacking */
        thin_out_packs(run);
}

static uint64_t reencoded_bytes(const struct run *run)
{
    return run_counter(run, "shale_rebalance_written_bytes_total", "kind=\"reencode\"");
}

/* Note when a re-encoding last made progress, to a tenth of a second. */
static void pause_between_steps(struct run *run, unsigned ms, uint64_t *reencoded)
{
    enum { LOOK_MS = 100 };
    do {
        unsigned passed = ms < LOOK_MS ? ms : LOOK_MS;
        pass_time(&run->world, passed * IO_NS_PER_MS);
        ms -= passed;
        if (*reencoded != reencoded_bytes(run))
            run->reencoded_ns = sim_now_ns(run->world.sim);
        *reencoded = reencoded_bytes(run);
    } while (ms > 0);
}

void activity_run(struct run *run, struct activity_needs needs)
{
    unsigned split_step = run_draw(run, STEPS / 2);
    unsigned backup_step = run_draw(run, STEPS);
    unsigned two_blocks_step = run->complications.two_blocks ? run_draw(run, STEPS) : STEPS;
    uint64_t reencoded = 0;
    if (run->fast_profile.data_shards > 0) {
        CHECK(&run->world, on(run_ready_host(run), set_tier, &(bool){true}) == OK);
        pass_time(&run->world, 6 * SECOND_NS); /* until every host knows */
    }
    create_bucket(run);
    put_some(run, FIRST_PUTS);
    if (run->complications.bad_sector) /* while no host is away */
        spoil_sector(run);
    for (unsigned step = 0; step < STEPS; step++) {
        const struct activity *activity =
            &activities[run_draw(run, sizeof activities / sizeof activities[0])];
        if (needs.split && step == split_step)
            split_range(run);
        if (needs.backup && step == backup_step)
            back_up(run);
        if (run_draw(run, 5) == 0)
            lose_contact(run);
        log_info("activity: %s", activity->name);
        activity->run(run);
        put_some(run, run_draw(run, 3));
        if (step == two_blocks_step)
            history_put(run, draw_bucket(run), SIZE_TWO_BLOCKS);
        pause_between_steps(run, run_draw(run, STEP_MS_MAX), &reencoded);
    }
    run->totals[TOTAL_MOVED] +=
        run_counter(run, "shale_rebalance_written_bytes_total", "kind=\"move\"") >> 10;
    run->totals[TOTAL_REENCODED] += reencoded >> 10;
    run->totals[TOTAL_PACKED] += run_counter(run, "shale_packed_objects_total", NULL);
    run->totals[TOTAL_REWRAPPED] += run_counter(run, "shale_kms_rewrapped_total", NULL);
}
