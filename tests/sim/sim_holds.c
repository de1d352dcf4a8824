/* Repacking, transitions and key rotation while replicas lag or a key range is down (I115, I117).
 *
 * sim_holds [FIRST_SEED [SEEDS [STORY]]] */
#include "backup_runner.h"
#include "base/mem.h"
#include "kms/manage.h"
#include "node/recovery_check.h"
#include "sim_story_ranges.h"
#include "storaged/profiles.h"

#include <inttypes.h>
#include <stdio.h>

enum { MEMBERS = 6, PACKABLE = 4000, PACK_BYTES = MEMBERS * PACKABLE };

static void stop(struct host *host)
{
    cut_power(host);
    host->node = NULL;
}

static void stop_all(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        stop(&world->hosts[i]);
}

static void start_all(struct world *world)
{
    world->pack = (struct pack_options){.delay_s = 2, .bytes_min = PACK_BYTES};
    world->day_ms = 1000;
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
    wait_until(world, is_united, world);
}

static uint64_t total(const struct world *world, const char *counter)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        sum += counter_value(metrics_counter(world->hosts[i].metrics, counter, NULL, ""));
    return sum;
}

#define EVENTUALLY(world, condition)                                                               \
    for (unsigned waited_s = 0; !(condition); waited_s++, pass_time((world), SECOND_NS))           \
    CHECK((world), waited_s < PATIENCE_S)

/* --- objects --- */

static const char *member(unsigned number)
{
    static char text[32];
    snprintf(text, sizeof text, "/bucket/%u", number);
    return text;
}

static void fill_a_pack(struct host *host)
{
    for (unsigned i = 0; i < MEMBERS; i++)
        CHECK(host->world, put(host, member(i), 100 + i, PACKABLE));
    EVENTUALLY(host->world, total(host->world, "shale_packed_objects_total") == MEMBERS);
}

static enum err send_request(struct io *io, struct host *host, void *request)
{
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, request, &memory, &status);
    memory_exchange_deinit(&memory);
    return status == 200 ? OK : ERR_IO;
}

/* For all objects that have blocks of their own. */
static void set_transition_rule(struct host *host)
{
    struct request request = {
        .method = "PUT",
        .target = "/bucket?lifecycle",
        .body = SLICE_LITERAL("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter>"
                              "<ObjectSizeGreaterThan>20000</ObjectSizeGreaterThan></Filter>"
                              "<Transition><Date>1971-01-01T00:00:00Z</Date><StorageClass>GLACIER"
                              "</StorageClass></Transition></Rule></LifecycleConfiguration>")};
    EVENTUALLY(host->world, on(host, send_request, &request) == OK);
}

static enum err check_cold(struct io *io, struct host *host, void *key)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct bucket bucket;
    AUTO(object) object = NULL;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    TRY(meta_object_find(io, meta, bucket.id, *(struct slice *)key, false, &object));
    return object->storage_class != 0 ? OK : ERR_STALE;
}

static bool is_cold(struct host *host, const char *key)
{
    struct slice name = slice_of_text(key);
    return on(host, check_cold, &name) == OK;
}

/* --- holds --- */

static struct replica_holds holds_at(const struct host *host)
{
    return backup_runner_replica_holds(node_backup(host->node));
}

static uint64_t id_of(const struct host *host)
{
    return storage_identity_of(node_storage(host->node))->node_id;
}

static enum err give_up(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return meta_replica_holds_give_up(io, node_meta_client(host->node));
}

static uint64_t punched(const struct world *world)
{
    return total(world, "shale_storage_shards_punched_total");
}

/* The host's replica of the root falls behind, while its drive keeps storing shards. */
static void stall_replica(struct host *host)
{
    struct host *other = &host->world->hosts[0];
    sim_set_fault(host->machine,
                  &(struct sim_fault){.prefix = "/d1/meta/", .latency_ns = 400 * SECOND_NS});
    for (unsigned i = 0; i < 16; i++) /* a power cut may keep the log writes that are in flight */
        CHECK(host->world, put(other, "/bucket/padding", 4, SMALL));
}

/* --- stories --- */

static void space_returns_at_once_while_no_replica_lags(struct world *world)
{
    stop_all(world);
    start_all(world);
    set_transition_rule(&world->hosts[0]);
    EVENTUALLY(world, is_cold(&world->hosts[0], "large"));
    pass_time(world, 8 * SECOND_NS);
    CHECK(world, punched(world) >= world->host_count * world->drive_count);
    CHECK(world, holds_at(&world->hosts[0]).bytes == 0);
}

static void a_lagging_survivor_reads_repacked_and_transitioned_objects(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    stop_all(world);
    start_all(world);
    fill_a_pack(first);
    CHECK(world, put(first, "/bucket/deleted", 3, 18000));
    pass_time(world, SECOND_NS);
    stall_replica(last);
    for (unsigned i = 1; i < MEMBERS; i++)
        CHECK(world, call_s3(first, "DELETE", member(i), 0, 0) == 204);
    set_transition_rule(first);
    EVENTUALLY(world, holds_at(first).bytes == PACK_BYTES + LARGE);
    CHECK(world, holds_at(first).host == id_of(last));
    uint64_t before = punched(world);
    CHECK(world, call_s3(first, "DELETE", "/bucket/deleted", 0, 0) == 204);
    EVENTUALLY(world, punched(world) > before);

    stop_all(world);
    sim_clear_faults(last->machine);
    CHECK(world, on(last, recover, NULL) == OK);
    start_all(world);
    CHECK(world, has(last, member(0), 100, PACKABLE) && has(last, "/bucket/large", 2, LARGE));
    CHECK(world, !is_cold(last, "large"));
    world->has_lost_data = true; /* the survivor still lists /bucket/deleted */
}

static enum err mirror_new_objects(struct io *io, struct host *host, void *argument)
{
    struct storage *storage = node_storage(host->node);
    struct meta_client *meta = node_meta_client(host->node);
    struct bucket bucket;
    (void)argument;
    TRY(storage_class_set(io, storage, STORAGE_CLASS_ONEZONE_IA, (struct class_setting){0},
                          (struct class_setting){.profile = {1, 2}}, false));
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    return meta_bucket_class_put(io, meta, bucket.id, STORAGE_CLASS_ONEZONE_IA);
}

static enum err schedule_backups(struct io *io, struct host *host, void *argument)
{
    char cause[BACKUP_CAUSE_BYTES];
    struct backup_plan plan = {.destination = {.location = "/backups"},
                               .passphrase = SLICE_LITERAL("a passphrase"),
                               .keep = 2,
                               .cost_log2 = 1};
    (void)argument;
    TRY(io_make_directory(io, "/backups"));
    TRY(io_sync_parent(io, "/backups"));
    return backup_runner_configure(io, node_backup(host->node), &plan, cause);
}

static enum err accept_recovery(struct io *io, struct host *host, void *objection)
{
    return recovery_accept(io, host->node, false, &(struct absent_hosts){0}, objection);
}

/* I125. Two hosts take the 2+1 blocks of the transitions with them. One object was 1+2 before, and
 * that block is held until the next backup. Its records have the object's former key. */
static void a_held_original_prevents_acceptance(struct world *world)
{
    struct host *last = &world->hosts[2];
    stop_all(world);
    start_all(world);
    CHECK(world, on(last, mirror_new_objects, NULL) == OK);
    CHECK(world, on(last, schedule_backups, NULL) == OK);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, put(last, "/bucket/draft", 3, LARGE + 1));
    struct request rename = {.method = "PUT",
                             .target = "/bucket/mirrored?renameObject",
                             .headers = {{"x-amz-rename-source", "/bucket/draft"}}};
    CHECK(world, on(last, send_request, &rename) == OK);
    set_transition_rule(last);
    EVENTUALLY(world, is_cold(last, "large"));
    pass_time(world, 10 * SECOND_NS);

    stop_all(world);
    for (struct host *host = world->hosts; host < last; host++) {
        CHECK(world, on(host, wipe, NULL) == OK);
        kv_memory_world_free(host->stores);
        host->stores = kv_memory_world_new();
    }
    CHECK(world, on(last, recover, NULL) == OK);
    start_all(world);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, call_s3_once(last, "GET", "/bucket/mirrored", 3, LARGE + 1) == 500);
    AUTO_STRING objection = NULL;
    CHECK(world, on(last, accept_recovery, (void *)&objection) == ERR_STALE);
    CHECK(world, strstr(objection, "1 unreadable object version, such as bucket/mirrored") != NULL);
    CHECK(world, call_s3(last, "DELETE", "/bucket/mirrored", 0, 0) == 204);
    mem_free(TAKE(objection));
    CHECK(world, on(last, accept_recovery, (void *)&objection) == OK);
    world->has_lost_data = true;
}

static bool votes(const struct host *observer, uint64_t host)
{
    struct meta_voters voters;
    meta_group_voters(node_meta(observer->node), &voters);
    for (uint32_t i = 0; i < voters.current.count; i++) {
        if (voters.current.of[i].host == host)
            return true;
    }
    return false;
}

/* The hold arises in a child that the absent host never belonged to, under a leader that has never
 * heard of its replica. It ends when the host returns, or when the operator says so. */
static void a_replaced_voter_counts_while_its_host_is_away(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *away = &world->hosts[1];
    stop_all(world);
    start_all(world);
    pass_time(world, 5 * SECOND_NS);
    while (!votes(first, id_of(away)))
        away++;
    uint64_t away_id = id_of(away);
    stop(away);
    EVENTUALLY(world, !votes(first, away_id));
    split_at(first, "a");
    stop_all(world);
    for (struct host *host = first; host < first + world->host_count; host++) {
        if (host != away)
            start(host);
    }
    wait_until(world, is_ready, first);
    set_transition_rule(first);
    EVENTUALLY(world, holds_at(first).bytes == LARGE);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, holds_at(first).bytes == LARGE && holds_at(first).host == away_id);
    uint64_t before = punched(world);
    if (world->seed % 2 == 0)
        CHECK(world, on(first, give_up, NULL) == OK);
    else
        start(away);
    EVENTUALLY(world, holds_at(first).bytes == 0 && punched(world) > before);
}

static enum err toggle_drive(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    if (io_rename(io, "/pulled", "/d1") != OK)
        TRY(io_rename(io, "/d1", "/pulled"));
    return io_sync_parent(io, "/d1");
}

static void a_replaced_voter_counts_while_its_drive_is_away(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    stop_all(world);
    CHECK(world, on(last, toggle_drive, NULL) == OK);
    start_all(world);
    pass_time(world, 10 * SECOND_NS);
    set_transition_rule(first);
    EVENTUALLY(world, holds_at(first).bytes == LARGE);
    CHECK(world, holds_at(first).host == id_of(last));
    stop_all(world);
    CHECK(world, on(last, toggle_drive, NULL) == OK);
    start_all(world);
    pass_time(world, 10 * SECOND_NS);
    EVENTUALLY(world, holds_at(first).bytes == 0);
}

/* The host's new replica is on its other drive. The seed chooses the leader or a follower. */
static void a_failed_replica_stops_counting_once_it_is_replaced(struct world *world)
{
    struct host *failing = &world->hosts[world->seed % world->host_count];
    struct host *other = &world->hosts[(world->seed + 1) % world->host_count];
    stop_all(world);
    start_all(world);
    sim_set_fault(failing->machine, &(struct sim_fault){.prefix = "/d1/meta/", .sync_fails = true});
    CHECK(world, put(other, "/bucket/padding", 4, SMALL));
    pass_time(world, 30 * SECOND_NS);
    sim_clear_faults(failing->machine);
    uint64_t before = punched(world);
    set_transition_rule(other);
    EVENTUALLY(world, is_cold(other, "large"));
    EVENTUALLY(world, punched(world) > before && holds_at(other).bytes == 0);
}

/* Leave room for writes, but less than a tenth of the drive. */
static enum err fill_drive(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct space_info space;
    TRY(io_space(io, "/d1", &space));
    sim_set_fault(host->machine,
                  &(struct sim_fault){.prefix = "/d1",
                                      .taken_bytes = space.free_bytes - space.total_bytes / 12});
    return OK;
}

static void rewrites_wait_while_space_is_held_and_short(struct world *world)
{
    struct host *first = &world->hosts[0];
    stop_all(world);
    start_all(world);
    stall_replica(&world->hosts[2]);
    set_transition_rule(first);
    EVENTUALLY(world, holds_at(first).bytes == LARGE);
    for (uint32_t i = 0; i < 2; i++)
        CHECK(world, on(&world->hosts[i], fill_drive, NULL) == OK);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, put(first, "/bucket/later", 3, LARGE));
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, !is_cold(first, "later"));
    CHECK(world, on(first, give_up, NULL) == OK);
    EVENTUALLY(world, is_cold(first, "later"));
    stop_all(world);
    sim_clear_faults(world->hosts[2].machine);
}

static enum err rotate_key(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    AUTO_VALUE(kms_inventory) inventory = {0};
    TRY(kms_inventory_read(io, node_kms(host->node), &inventory));
    return kms_key_rotate(io, node_kms(host->node), slice_of_text(inventory.keys[0].name), false,
                          &(struct kms_failure){0});
}

/* Renaming the replicas of a group takes it down, and renaming them back restores it. */
static enum err toggle_range(struct io *io, struct host *host, void *group)
{
    (void)host;
    AUTO_STRING path = mem_format("/d1/ranges/%016" PRIx64, *(uint64_t *)group);
    if (io_rename(io, "/d1/hidden", path) != OK)
        TRY(io_rename(io, path, "/d1/hidden"));
    TRY(io_sync_directory(io, "/d1"));
    return io_sync_parent(io, path);
}

static void restart_toggling(struct world *world, uint64_t group)
{
    stop_all(world);
    for (uint32_t i = 0; i < 2 + world->seed % 2; i++) /* a majority, or all */
        CHECK(world, on(&world->hosts[i], toggle_range, &group) == OK);
    start_all(world);
}

static void background_work_passes_a_range_that_is_down(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "-");
    split_at(first, "0");
    for (unsigned i = 0; i < 2; i++) {
        struct request request = {.method = "PUT",
                                  .target = i == 0 ? "/bucket/-secret" : "/bucket/secret",
                                  .body = SLICE_LITERAL("secret"),
                                  .headers = {{"x-amz-server-side-encryption", "AES256"}}};
        EVENTUALLY(world, on(first, send_request, &request) == OK);
    }
    set_transition_rule(first);
    uint64_t down = group_of_key(first, "-");
    restart_toggling(world, down);
    CHECK(world, call_s3_once(first, "HEAD", "/bucket/-secret", 0, 0) == 503);
    CHECK(world, on(first, rotate_key, NULL) == OK);
    EVENTUALLY(world, total(world, "shale_kms_rewrapped_total") == 1);
    EVENTUALLY(world, is_cold(first, "large"));
    fill_a_pack(first);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, gauge_of(first, "shale_kms_rewraps_pending") == 1);
    restart_toggling(world, down);
    EVENTUALLY(world, total(world, "shale_kms_rewrapped_total") == 2);
    EVENTUALLY(world, gauge_of(first, "shale_kms_rewraps_pending") == 0);
}

static void transitions_pass_a_range_that_only_reads(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "a");
    split_at(first, "m");
    CHECK(world, put(first, "/bucket/z", 3, LARGE));
    set_transition_rule(first); /* no pass is due before start_all shortens the day */
    AUTO_STRING range = mem_format("/d1/ranges/%016" PRIx64, group_of_key(first, "a"));
    stop_all(world);
    start_all(world);
    CHECK(world, put(first, "/bucket/b", 3, SMALL));
    sim_set_fault(first->machine,
                  &(struct sim_fault){.prefix = range, .sync_latency_ns = 400 * SECOND_NS});
    EVENTUALLY(world, is_cold(first, "z"));
    CHECK(world, has(first, "/bucket/large", 2, LARGE) && !is_cold(first, "large"));
    stop_all(world);
    sim_clear_faults(first->machine);
}

static unsigned count_stored_replicas(struct world *world)
{
    AUTO_VALUE(bytes) disks = {.max = 1 << 20};
    unsigned count = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_describe_disk(world->hosts[i].machine, &disks);
    bytes_append_byte(&disks, 0);
    for (const char *at = (const char *)disks.data; (at = strstr(at, "/identity")) != NULL; at++)
        count += !slice_starts_with(slice_of_text(at), SLICE_LITERAL("/identity-copy"));
    return count;
}

/* Nothing is held for it any more, so a recovery must not find it. */
static void a_deleted_replica_does_not_return_after_a_power_cut(struct world *world)
{
    split_at(&world->hosts[0], "f");
    split_at(&world->hosts[0], "m");
    pass_time(world, 20 * SECOND_NS); /* voters move to the two hosts that have none */
    CHECK(world, count_stored_replicas(world) == 3 * 5);
    stop_all(world);
    CHECK(world, count_stored_replicas(world) == 3 * 5);
}

static const struct story stories[] = {
    STORY(a_deleted_replica_does_not_return_after_a_power_cut, 7, 1),
    STORY(space_returns_at_once_while_no_replica_lags, 1, 2),
    STORY(space_returns_at_once_while_no_replica_lags, 3, 1),
    STORY(a_lagging_survivor_reads_repacked_and_transitioned_objects, 3, 1),
    STORY(a_held_original_prevents_acceptance, 3, 1),
    STORY(rewrites_wait_while_space_is_held_and_short, 3, 1),
    STORY(background_work_passes_a_range_that_is_down, 3, 1),
    STORY(a_replaced_voter_counts_while_its_host_is_away, 6, 1),
    STORY(a_replaced_voter_counts_while_its_drive_is_away, 3, 2),
    STORY(a_failed_replica_stops_counting_once_it_is_replaced, 3, 2),
    STORY(transitions_pass_a_range_that_only_reads, 1, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
