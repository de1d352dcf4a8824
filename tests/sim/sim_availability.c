/* What continues while followers are full (I113), a key range is down, a drive has failed or the
 * seal key is lost (I114). Each story can run under any seed.
 *
 * sim_availability [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "meta/availability.h"
#include "meta/settings.h"
#include "meta/voters.h"
#include "node/health.h"
#include "sim_story_ranges.h"
#include "storaged/locate.h"

static struct host *start_gateway(struct world *world)
{
    start(&world->gateways[0]);
    wait_until(world, is_ready, &world->gateways[0]);
    return &world->gateways[0];
}

/* Host 0 is the root's leader, and the others follow it. */
static struct host *by_role(struct world *world, uint32_t number)
{
    uint32_t at = 0;
    while (at < world->host_count && gauge_of(&world->hosts[at], "shale_meta_leader") == 0)
        at++;
    CHECK(world, at < world->host_count);
    return &world->hosts[(at + number) % world->host_count];
}

/* --- full followers --- */

static enum err assess(struct io *io, struct host *host, void *out)
{
    *(struct assessment *)out = node_metadata_health(io, host->node);
    return OK;
}

static bool reports(struct host *host, enum redundancy_state state, int32_t tolerated_hosts)
{
    struct assessment found;
    return on(host, assess, &found) == OK && assessment_state(&found) == state &&
           found.tolerates.hosts == tolerated_hosts;
}

/* Settings may use the space that is reserved for deletions. */
static enum err grow_log(struct io *io, struct host *host, void *argument)
{
    static const uint8_t filler[META_SETTING_BYTES_MAX];
    (void)argument;
    return meta_setting_put(io, node_meta_client(host->node), SETTING_ROOT_VARIABLES, 2, NULL,
                            slice_of(filler, sizeof filler));
}

static uint32_t count_full_voters(const struct host *host)
{
    struct meta_voters voters;
    uint32_t full = 0;
    meta_group_voters(node_meta(host->node), &voters);
    for (uint32_t i = 0; i < voters.current.count; i++)
        full += voters.current.of[i].is_full;
    return full;
}

static void fill_voter(struct world *world, uint32_t number)
{
    struct host *host = by_role(world, number);
    sim_set_fault(host->machine, &(struct sim_fault){.prefix = "", .full = true});
    while (count_full_voters(host) < number)
        CHECK(world, on(by_role(world, 0), grow_log, NULL) == OK);
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, gauge_of(&world->gateways[0], "shale_voters_full") >= number);
}

static bool is_refused_at_once(struct host *host, const char *method, const char *target)
{
    uint64_t begun_ns = sim_now_ns(host->world->sim);
    return call_s3_once(host, method, target, 0, 0) == 507 &&
           sim_now_ns(host->world->sim) - begun_ns < SECOND_NS;
}

static void exhaust_followers(struct world *world, struct host *gateway)
{
    struct host *leader = by_role(world, 0);
    while (on(leader, grow_log, NULL) == OK)
        ;
    for (uint64_t i = 30 + world->seed % 15; i > 0; i--) {
        pass_time(world, SECOND_NS);
        CHECK(world, call_s3_once(gateway, "GET", "/bucket/large", 2, LARGE) == 200);
        CHECK(world, call_s3_once(gateway, "GET", "/bucket/small", 1, SMALL) == 200);
    }
    CHECK(world, is_refused_at_once(gateway, "DELETE", "/bucket/large"));
    CHECK(world, is_refused_at_once(leader, "DELETE", "/bucket/large"));
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_clear_faults(world->hosts[i].machine);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, put(gateway, "/bucket/large", 3, LARGE) && gateway->restarts == 0);
}

static void reads_continue_while_both_followers_are_full(struct world *world)
{
    struct host *gateway = start_gateway(world);
    split_at(&world->hosts[0], "m");
    fill_voter(world, 1);
    CHECK(world, reports(gateway, REDUNDANCY_BELOW_TARGET, 0));
    CHECK(world, reports(by_role(world, 2), REDUNDANCY_BELOW_TARGET, 0));
    CHECK(world, call_s3_once(gateway, "PUT", "/second", 0, 0) == 200);

    fill_voter(world, 2);
    CHECK(world, reports(gateway, REDUNDANCY_BELOW_TARGET, 0));
    CHECK(world, is_refused_at_once(gateway, "PUT", "/third"));
    CHECK(world, call_s3_once(gateway, "DELETE", "/second", 0, 0) == 204);
    exhaust_followers(world, gateway);
    /* Leadership returns to the followers about now, and a new leader claims nothing at first. */
    for (unsigned seconds = 0; !reports(gateway, REDUNDANCY_OK, 1); seconds++) {
        CHECK(world, seconds < 5);
        pass_time(world, SECOND_NS);
    }
}

static enum err count_learners(struct io *io, struct host *host, void *out_count)
{
    struct meta_group_status status;
    meta_group_status(io, node_meta(host->node), &status);
    *(uint32_t *)out_count = status.learners;
    return OK;
}

static void changes_continue_while_the_only_learner_is_full(struct world *world)
{
    struct host *gateway = start_gateway(world);
    struct host *leader = by_role(world, 0), *learner = by_role(world, 1);
    sim_set_fault(learner->machine, &(struct sim_fault){.prefix = "", .full = true});
    uint64_t slowest_ns = 0;
    for (unsigned i = 0; slowest_ns < SECOND_NS; i++) { /* until one waits for the full log */
        uint64_t begun_ns = sim_now_ns(world->sim);
        CHECK(world, i < 100000 && on(leader, grow_log, NULL) == OK);
        slowest_ns = sim_now_ns(world->sim) - begun_ns;
    }
    CHECK(world, slowest_ns < 10 * SECOND_NS);
    CHECK(world, call_s3_once(gateway, "DELETE", "/bucket/large", 0, 0) == 204);
    CHECK(world, call_s3_once(gateway, "GET", "/bucket/small", 1, SMALL) == 200);
    CHECK(world, lacks(learner, "/bucket/large"));
    sim_clear_faults(learner->machine);
    pass_time(world, 30 * SECOND_NS);
    uint32_t learners = 0;
    CHECK(world, on(learner, count_learners, &learners) == OK && learners == 1);
    CHECK(world, put(gateway, "/bucket/large", 3, LARGE) && gateway->restarts == 0);
}

/* --- a follower whose state outgrows its drive --- */

enum { DISK_BYTES = 128 << 20, TAKEN_BYTES = 88 << 20, OBJECTS = 3000, OBJECT_BYTES = 15000 };
enum { CYCLE_BYTES = DISK_BYTES / 8 / 4 * 3 };

struct small_drive {
    struct host *host;
    int64_t store_bytes, taken_bytes;
    bool has_first_replica;
};

static void charge_store(void *context, int64_t bytes, bool is_flush)
{
    struct small_drive *drive = context;
    (void)is_flush;
    drive->store_bytes += bytes;
    sim_charge_disk(drive->host->machine, bytes);
}

static enum err mark_replica(struct io *io, struct host *host, void *argument)
{
    AUTO(file) file = NULL;
    (void)host, (void)argument;
    TRY(io_open(io, "/d1/meta/first-replica", FILE_WRITE | FILE_CREATE, &file));
    return io_sync_directory(io, "/d1/meta");
}

/* A store in memory outlives its directory, so its space is returned here. */
static void watch_drive(struct small_drive *drive, unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        AUTO_VALUE(bytes) disk = {.max = 1 << 20};
        pass_time(drive->host->world, SECOND_NS);
        sim_describe_disk(drive->host->machine, &disk);
        bytes_append_byte(&disk, 0);
        if (drive->has_first_replica && strstr((const char *)disk.data, "first-replica") == NULL) {
            drive->has_first_replica = false;
            charge_store(drive, -drive->store_bytes, false);
        }
    }
}

static void call_for_objects(struct host *host, const char *method, uint32_t bytes, unsigned status)
{
    for (unsigned i = 0; i < OBJECTS; i++) {
        AUTO_STRING target = mem_format("/bucket/%u", i);
        CHECK(host->world, call_s3(host, method, target, i, bytes) == status);
    }
}

static void take_space(struct small_drive *drive, int64_t bytes)
{
    drive->taken_bytes += bytes;
    sim_charge_disk(drive->host->machine, bytes);
}

static void store_objects(struct world *world, struct small_drive *drive, int64_t taken_bytes)
{
    *drive = (struct small_drive){.host = by_role(world, 1), .has_first_replica = true};
    CHECK(world, on(drive->host, mark_replica, NULL) == OK);
    take_space(drive, taken_bytes);
    kv_memory_set_disk(drive->host->stores, charge_store, drive);
    call_for_objects(by_role(world, 0), "PUT", OBJECT_BYTES, 200);
}

static void outgrow_drive(struct world *world, struct small_drive *drive)
{
    store_objects(world, drive, TAKEN_BYTES);
    watch_drive(drive, 60);
    CHECK(world, !is_ready(drive->host) && drive->has_first_replica); /* no copy would fit */
}

static void expect_new_replica(struct world *world, struct small_drive *drive)
{
    watch_drive(drive, 60);
    CHECK(world, !drive->has_first_replica && is_ready(drive->host));
    CHECK(world, reports(by_role(world, 0), REDUNDANCY_OK, 1));
    kv_memory_set_disk(drive->host->stores, NULL, NULL);
    sim_charge_disk(drive->host->machine, -drive->taken_bytes - drive->store_bytes);
}

static void a_follower_that_cannot_log_deletions_is_copied_anew(struct world *world)
{
    struct small_drive drive;
    outgrow_drive(world, &drive);
    struct host *other = by_role(world, 2);
    isolate(drive.host, true);
    call_for_objects(by_role(world, 0), "DELETE", 0, 204);
    isolate(drive.host, false);
    isolate(other, true); /* the copy would fit now, but there is no majority without it */
    watch_drive(&drive, 60);
    CHECK(world, drive.has_first_replica && count_full_voters(drive.host) == 1);
    isolate(other, false);
    expect_new_replica(world, &drive);
}

static void a_follower_that_cannot_start_is_copied_once_it_fits(struct world *world)
{
    struct small_drive drive;
    outgrow_drive(world, &drive);
    cut_power(drive.host);
    start(drive.host);
    watch_drive(&drive, 120);
    /* Nothing was copied. The drive's index is a store too, and can have written a few bytes. */
    CHECK(world, !drive.has_first_replica && drive.store_bytes < OBJECT_BYTES);
    call_for_objects(by_role(world, 0), "DELETE", 0, 204);
    expect_new_replica(world, &drive);
}

static enum err leave_half_a_cycle(struct io *io, struct host *host, void *drive)
{
    struct space_info space;
    (void)host;
    TRY(io_space(io, "/d1", &space));
    take_space(drive, (int64_t)space.free_bytes - CYCLE_BYTES / 2);
    return OK;
}

static void a_follower_that_cannot_be_reopened_is_copied_once_it_fits(struct world *world)
{
    struct small_drive drive;
    store_objects(world, &drive, 0);
    kv_memory_set_full(drive.host->stores, true); /* the next entry stops the replica */
    CHECK(world, put(by_role(world, 0), "/bucket/small", 1, SMALL));
    watch_drive(&drive, 10);
    CHECK(world, drive.has_first_replica); /* a short lack of space costs no copy */
    call_for_objects(by_role(world, 0), "DELETE", 0, 204);
    watch_drive(&drive, 60);
    CHECK(world, !drive.has_first_replica);
    kv_memory_set_full(drive.host->stores, false); /* it held the space itself */
    expect_new_replica(world, &drive);
}

static void a_follower_that_cannot_compact_is_copied_anew(struct world *world)
{
    struct small_drive drive;
    store_objects(world, &drive, 0);
    watch_drive(&drive, 120);
    kv_memory_keep_garbage(drive.host->stores);
    CHECK(world, on(drive.host, leave_half_a_cycle, &drive) == OK);
    watch_drive(&drive, 60);
    CHECK(world, drive.has_first_replica); /* a copy would be no smaller */
    take_space(&drive, -drive.taken_bytes);
    call_for_objects(by_role(world, 0), "DELETE", 0, 204);
    watch_drive(&drive, 120);
    CHECK(world, drive.has_first_replica); /* its garbage harms nobody yet */
    CHECK(world, on(drive.host, leave_half_a_cycle, &drive) == OK);
    expect_new_replica(world, &drive);
}

static void an_idle_voter_is_counted_soon_after_its_drive_fills(struct world *world)
{
    struct host *host = by_role(world, 1);
    sim_set_fault(host->machine,
                  &(struct sim_fault){.prefix = "/d1", .taken_bytes = UINT64_C(1) << 50});
    pass_time(world, 7 * SECOND_NS);
    CHECK(world, count_full_voters(by_role(world, 0)) == 1);
    sim_clear_faults(host->machine);
}

static void an_idle_voter_on_a_hanging_drive_does_not_count(struct world *world)
{
    struct host *gateway = start_gateway(world);
    split_at(&world->hosts[0], "m");
    pass_time(world, 20 * SECOND_NS);
    struct host *host = by_role(world, (uint32_t)world->seed);
    sim_set_fault(host->machine,
                  &(struct sim_fault){.prefix = "/d1", .sync_latency_ns = 60 * SECOND_NS});
    pass_time(world, 35 * SECOND_NS);
    CHECK(world, reports(gateway, REDUNDANCY_BELOW_TARGET, 0));
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, reports(&world->hosts[i], REDUNDANCY_BELOW_TARGET, 0));
    sim_clear_faults(host->machine);
    pass_time(world, 70 * SECOND_NS);
    CHECK(world, reports(gateway, REDUNDANCY_OK, 1));
}

/* --- a failed drive --- */

struct renaming {
    const char *from, *to;
};

static enum err rename_durably(struct io *io, struct host *host, void *argument)
{
    const struct renaming *renaming = argument;
    (void)host;
    TRY(io_rename(io, renaming->from, renaming->to));
    return io_sync_parent(io, renaming->to);
}

static void move_file(struct host *host, const char *from, const char *to)
{
    CHECK(host->world, on(host, rename_durably, &(struct renaming){from, to}) == OK);
}

static void restart_all(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
}

/* As the coordinator does after ten minutes. */
static enum err give_up_second_drive(struct io *io, struct host *host, void *argument)
{
    struct drive_status own[2];
    (void)argument;
    CHECK(host->world, storage_drives(io, node_storage(host->node), own, 2) == 2);
    return meta_drive_set_standing(io, node_meta_client(host->node), &own[1].id, DRIVE_LOST);
}

static enum err replace_second_drive(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    return io_make_directory(io, "/d2");
}

static enum err count_failed(struct io *io, struct host *host, void *out_count)
{
    struct drive_status own[2];
    struct other_drive others[16];
    uint32_t unknown = 0;
    for (uint32_t i = storage_drives(io, node_storage(host->node), own, 2); i > 0; i--)
        *(uint32_t *)out_count += own[i - 1].state != DRIVE_STATE_OK;
    for (uint32_t i = storage_other_drives(io, node_storage(host->node), others, 16, &unknown);
         i > 0; i--)
        *(uint32_t *)out_count += others[i - 1].state != DRIVE_STATE_OK;
    return unknown == 0 ? OK : ERR_TIMEOUT;
}

static void check_failed_drives(struct world *world, uint32_t expected)
{
    pass_time(world, 30 * SECOND_NS);
    for (uint32_t i = 0; i <= world->host_count; i++) {
        struct host *host = i < world->host_count ? &world->hosts[i] : &world->gateways[0];
        uint32_t count = 0;
        wait_until(world, is_ready, host);
        CHECK(world, on(host, count_failed, &count) == OK && count == expected);
    }
}

static void every_host_lists_a_failed_drive_until_it_is_replaced(struct world *world)
{
    struct host *host = &world->hosts[world->seed % world->host_count];
    (void)start_gateway(world);
    cut_power(host);
    move_file(host, "/d2", "/pulled");
    start(host);
    wait_until(world, is_ready, host);
    CHECK(world, on(host, give_up_second_drive, NULL) == OK);
    check_failed_drives(world, 1);
    cut_power(host);
    CHECK(world, on(&world->gateways[0], count_failed, &(uint32_t){0}) == ERR_TIMEOUT);
    start(host);
    restart_all(world);
    check_failed_drives(world, 1);
    CHECK(world, on(host, replace_second_drive, NULL) == OK);
    check_failed_drives(world, 0);
}

/* --- a lost seal key --- */

static enum err create_access_key(struct io *io, struct host *host, void *argument)
{
    struct identity key = {.access_key = "key", .secret_key = "a secret", .user = "user"};
    (void)argument;
    return meta_access_key_put(io, node_meta_client(host->node), &key);
}

static enum err open_access_key(struct io *io, struct host *host, void *argument)
{
    struct identity key;
    AUTO_STRING problem = node_seal_key_problem(io, host->node);
    enum err err = meta_identity_find(io, node_meta_client(host->node), SLICE_LITERAL("key"), &key);
    (void)argument;
    CHECK(host->world, (problem != NULL) == (err != OK));
    return err;
}

static void check_access_key(struct world *world, enum err expected)
{
    wait_until(world, is_united, world);
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], open_access_key, NULL) == expected);
}

static void lose_seal_key(struct world *world)
{
    CHECK(world, on(&world->hosts[0], create_access_key, NULL) == OK);
    for (uint32_t i = 0; i < world->host_count; i++)
        move_file(&world->hosts[i], "/d1/seal-key", "/d1/saved");
    restart_all(world);
}

static void hosts_wait_until_one_has_the_seal_key(struct world *world)
{
    lose_seal_key(world);
    pass_time(world, 40 * SECOND_NS);
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, world->hosts[i].running && world->hosts[i].node == NULL);
    move_file(by_role(world, 1), "/d1/saved", "/d1/seal-key");
    check_access_key(world, OK);
}

static void an_abandoned_seal_key_is_reported_until_its_secrets_are_replaced(struct world *world)
{
    world->abandons_seal_key = true;
    lose_seal_key(world);
    check_access_key(world, ERR_MISMATCH);
    CHECK(world, on(&world->hosts[0], create_access_key, NULL) == OK);
    check_access_key(world, OK);
}

/* --- a stuck replica --- */

static enum err find_bucket_soon(struct io *io, struct host *host, void *name)
{
    (void)io_set_deadline(io, io_now_ns(io) + 2 * SECOND_NS);
    return meta_bucket_find(io, node_meta_client(host->node), slice_of_text(name),
                            &(struct bucket){0});
}

static enum err probe_soon(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    (void)io_set_deadline(io, io_now_ns(io) + 2 * SECOND_NS);
    return meta_group_probe(io, node_meta(host->node));
}

static void a_host_with_a_stuck_root_replica_serves_through_the_leader(struct world *world)
{
    struct host *leader = by_role(world, 0);
    struct host *stuck = by_role(world, 1);
    CHECK(world, on(stuck, probe_soon, NULL) == OK);
    sim_set_fault(stuck->machine,
                  &(struct sim_fault){.prefix = "/d1/meta/", .latency_ns = 30 * SECOND_NS});
    for (unsigned i = 0; i < 16; i++) /* more than the log keeps in flight */
        CHECK(world, put(leader, "/bucket/padding", 4, SMALL));
    CHECK(world, put(leader, "/later", 0, 0));
    CHECK(world, on(stuck, find_bucket_soon, (char[]){"later"}) == OK);
    CHECK(world, on(stuck, probe_soon, NULL) == OK);
    CHECK(world, put(stuck, "/later/key", 5, SMALL) && has(stuck, "/later/key", 5, SMALL));
    sim_clear_faults(stuck->machine);
    pass_time(world, 60 * SECOND_NS);
    CHECK(world, on(stuck, probe_soon, NULL) == OK);
}

static const struct story stories[] = {
    STORY(a_host_with_a_stuck_root_replica_serves_through_the_leader, 3, 1),
    STORY(reads_continue_while_both_followers_are_full, 3, 1),
    STORY(changes_continue_while_the_only_learner_is_full, 2, 1),
    STORY(every_host_lists_a_failed_drive_until_it_is_replaced, 4, 2),
    STORY(hosts_wait_until_one_has_the_seal_key, 3, 1),
    STORY(an_abandoned_seal_key_is_reported_until_its_secrets_are_replaced, 3, 1),
    STORY(an_idle_voter_on_a_hanging_drive_does_not_count, 3, 1),
    STORY(an_idle_voter_is_counted_soon_after_its_drive_fills, 3, 1),
    SMALL_DISK_STORY(a_follower_that_cannot_log_deletions_is_copied_anew, 3, DISK_BYTES),
    SMALL_DISK_STORY(a_follower_that_cannot_start_is_copied_once_it_fits, 3, DISK_BYTES),
    SMALL_DISK_STORY(a_follower_that_cannot_be_reopened_is_copied_once_it_fits, 3, DISK_BYTES),
    SMALL_DISK_STORY(a_follower_that_cannot_compact_is_copied_anew, 3, DISK_BYTES),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
