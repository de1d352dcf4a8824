/* A key range outlives the root's knowledge of what its objects refer to (I118 to I120, I149).
 *
 * sim_catalog [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "kms/manage.h"
#include "meta/catalog.h"
#include "meta/collection.h"
#include "meta/recovery.h"
#include "meta/reencode.h"
#include "meta/volumes.h"
#include "node/catalog_merge.h"
#include "node/recovery_check.h"
#include "sim_story_ranges.h"

static enum err perform(struct io *io, struct host *host, void *request)
{
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, request, &memory, &status);
    memory_exchange_deinit(&memory);
    return status == 200 ? OK : ERR_IO;
}

static void put_with(struct host *host, const char *target, uint32_t bytes, const char *header,
                     const char *value)
{
    uint8_t content[SMALL + 8];
    body_fill_dense(content, SMALL, 7);
    struct request request = {.method = "PUT",
                              .target = target,
                              .body = slice_of(content, bytes),
                              .headers = {{header, value}}};
    CHECK(host->world, on(host, perform, &request) == OK);
}

static void put_encrypted(struct host *host, const char *target)
{
    put_with(host, target, SMALL, "x-amz-server-side-encryption", "AES256");
}

static enum err rotate(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return kms_key_rotate(io, node_kms(host->node), SLICE_LITERAL(KMS_DEFAULT_KEY), false,
                          &(struct kms_failure){0});
}

/* The next block needs a new volume. */
static enum err seal_all(struct io *io, struct host *host, void *argument)
{
    struct meta_client *meta = node_meta_client(host->node);
    AUTO(volume_page) page = NULL;
    (void)argument;
    TRY(meta_volume_page(io, meta, 0, &page));
    for (uint32_t i = 0; i < page->count; i++)
        TRY(meta_volume_seal(io, meta, page->volumes[i].id, &page->volumes[i]));
    return OK;
}

static enum err find_merged(struct io *io, struct host *host, void *argument)
{
    struct catalog_merge_status status;
    (void)argument;
    TRY(catalog_merge_find(io, host->node, &status));
    return status.pending_host == 0 ? OK : ERR_BUSY;
}

static enum err try_to_accept(struct io *io, struct host *host, void *force)
{
    AUTO_STRING objection = NULL;
    return recovery_accept(io, host->node, *(bool *)force, &(struct absent_hosts){0}, &objection);
}

/* --- the third host goes away, and later is all that is left of the root --- */

static void leave(struct world *world)
{
    settle_ranges(&world->hosts[0]);
    pass_time(world, 5 * SECOND_NS);
    cut_power(&world->hosts[2]);
    pass_time(world, 10 * SECOND_NS);
}

static void recover_alone(struct world *world)
{
    cut_power(&world->hosts[0]);
    cut_power(&world->hosts[1]);
    CHECK(world, on(&world->hosts[2], recover, NULL) == OK);
    start(&world->hosts[2]);
    pass_time(world, 5 * SECOND_NS + sim_draw(world->sim, 20 * SECOND_NS));
}

static void reunite(struct world *world)
{
    start(&world->hosts[0]);
    start(&world->hosts[1]);
    wait_until(world, is_united, world);
    for (unsigned i = 0; i == 0 || on(&world->hosts[2], find_merged, NULL) != OK; i++) {
        CHECK(world, i < PATIENCE_S);
        pass_time(world, SECOND_NS);
    }
}

/* --- stories; the power fails right after the last response --- */

/* The second disaster strikes during the hold of the first. */
static void missed_volumes_return_after_each_recovery(struct world *world)
{
    static const char *const keys[] = {"/bucket/x", "/bucket/y"};
    struct host *first = &world->hosts[0];
    struct meta_recovery record;
    split_at(first, "m");
    for (unsigned i = 0; i < 2; i++) {
        leave(world);
        CHECK(world, on(first, seal_all, NULL) == OK && put(first, keys[i], 10 + i, LARGE));
        recover_alone(world);
        reunite(world);
        CHECK(world, has(&world->hosts[2], keys[i], 10 + i, LARGE));
    }
    CHECK(world, on(first, find_record, &record) == OK && on(first, accept_loss, &record) == OK);
    (void)count_reclaimed(world); /* only to let the collectors run */
    CHECK(world, has(first, keys[0], 10, LARGE) && has(first, keys[1], 11, LARGE));
    CHECK(world, has(first, "/bucket/large", 2, LARGE));
}

static void both_histories_rotate_a_key(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *third = &world->hosts[2];
    split_at(first, "m");
    put_encrypted(first, "/bucket/x");
    leave(world);
    CHECK(world, on(first, rotate, NULL) == OK);
    put_encrypted(first, "/bucket/y");
    recover_alone(world);
    wait_until(world, is_ready, third);
    CHECK(world, on(third, rotate, NULL) == OK);
    put_encrypted(third, "/bucket/a");
    reunite(world);
    CHECK(world, has(third, "/bucket/x", 7, SMALL) && has(third, "/bucket/y", 7, SMALL));
    CHECK(world, has(first, "/bucket/a", 7, SMALL));
}

static void missed_buckets_return_with_their_objects(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *third = &world->hosts[2];
    split_at(first, "m");
    CHECK(world, put(first, "/reused", 0, 0));
    leave(world);
    CHECK(world, put(first, "/empty", 0, 0) && call_s3(first, "DELETE", "/reused", 0, 0) == 204);
    CHECK(world, put(first, "/reused", 0, 0));
    put_encrypted(first, "/reused/x"); /* with the cluster's first key */
    put_with(first, "/locked", 0, "x-amz-bucket-object-lock-enabled", "true");
    CHECK(world, put(first, "/locked/x", 10, SMALL));
    recover_alone(world);
    reunite(world);
    CHECK(world, has(third, "/locked/x", 10, SMALL) && has(third, "/reused/x", 7, SMALL));
    CHECK(world, has(third, "/locked?object-lock", 0, 0) && has(third, "/locked?policy", 0, 0));
    CHECK(world, has(third, "/recovered-1-reused?policy", 0, 0));
    CHECK(world, lacks(third, "/empty") && lacks(third, "/bucket?policy"));
    CHECK(world, put(third, "/locked/y", 11, LARGE));

    /* A repeated merge undoes nothing. */
    CHECK(world, call_s3(third, "DELETE", "/locked?policy", 0, 0) == 204);
    CHECK(world, call_s3(third, "DELETE", "/reused/x", 0, 0) == 204);
    CHECK(world, call_s3(third, "DELETE", "/reused", 0, 0) == 204);
    cut_power(first);
    start(first);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, lacks(first, "/locked?policy") && lacks(first, "/reused"));
}

static void disturb_catalogs(struct world *world, struct sim_fault fault)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_set_fault(world->hosts[i].machine, &fault);
}

static void writes_wait_for_slow_catalogs(struct world *world)
{
    struct host *first = &world->hosts[0];
    bool encrypts = world->seed % 2 == 0;
    split_at(first, "m");
    leave(world);
    disturb_catalogs(world,
                     (struct sim_fault){.prefix = "/d1/catalog", .sync_latency_ns = 4 * SECOND_NS});
    disturb_catalogs(world,
                     (struct sim_fault){.prefix = "/d2/catalog", .sync_latency_ns = 4 * SECOND_NS});
    if (encrypts)
        put_encrypted(first, "/bucket/x");
    else
        CHECK(world, on(first, seal_all, NULL) == OK && put(first, "/bucket/x", 7, LARGE));
    recover_alone(world);
    reunite(world);
    CHECK(world, has(first, "/bucket/x", 7, encrypts ? SMALL : LARGE));
}

static void a_new_bucket_waits_for_slow_catalogs(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "m");
    leave(world);
    disturb_catalogs(world,
                     (struct sim_fault){.prefix = "/d1/catalog", .sync_latency_ns = 4 * SECOND_NS});
    CHECK(world, put(first, "/other", 0, 0) && put(first, "/other/x", 7, SMALL));
    recover_alone(world);
    reunite(world);
    CHECK(world, has(first, "/other/x", 7, SMALL));
}

/* The second host is the only survivor that has seen the write. */
static void an_acknowledged_shard_has_its_catalog(struct world *world)
{
    struct host *first = &world->hosts[0];
    bool is_full = world->seed % 2 == 0;
    split_at(first, "m");
    leave(world);
    sim_set_fault(world->hosts[1].machine, &(struct sim_fault){.prefix = "/d1/catalog",
                                                               .full = is_full,
                                                               .sync_latency_ns = 2 * SECOND_NS});
    CHECK(world, on(first, seal_all, NULL) == OK);
    bool is_stored = call_s3_once(first, "PUT", "/bucket/x", 7, LARGE) == 200;
    CHECK(world, is_stored || is_full);
    recover_alone(world);
    CHECK(world, on(first, wipe, NULL) == OK);
    disturb_catalogs(world, (struct sim_fault){.prefix = "/d1/catalog"});
    reunite(world);
    CHECK(world, is_stored ? has(first, "/bucket/x", 7, LARGE) : lacks(first, "/bucket/x"));
}

static void ranges_keep_what_every_catalog_missed(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *third = &world->hosts[2];
    split_at(first, "m");
    leave(world);
    disturb_catalogs(world, (struct sim_fault){.prefix = "/d1/catalog", .full = true});
    put_encrypted(first, "/bucket/x"); /* with the cluster's first key */
    put_with(first, "/locked", 0, "x-amz-bucket-object-lock-enabled", "true");
    CHECK(world, on(first, rotate, NULL) == OK);
    if (world->seed % 2 == 0) /* otherwise only the rewrapping of x brings the new version */
        put_encrypted(first, "/locked/y");
    else
        CHECK(world, put(first, "/locked/y", 7, SMALL));
    pass_time(world, 20 * SECOND_NS);
    recover_alone(world);
    disturb_catalogs(world, (struct sim_fault){.prefix = "/d1/catalog"});
    reunite(world);
    CHECK(world, on(third, try_to_accept, &(bool){false}) == OK);
    CHECK(world, has(third, "/bucket/x", 7, SMALL));
    CHECK(world, has(third, "/recovered-bucket-2/y", 7, SMALL));
    CHECK(world, has(third, "/recovered-bucket-2?object-lock", 0, 0));
    CHECK(world, has(third, "/recovered-bucket-2?policy", 0, 0));
}

static enum err grant_access(struct io *io, struct host *host, void *grants)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct slice policy = SLICE_LITERAL(
        "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":\"*\","
        "\"Action\":\"s3:GetObject\",\"Resource\":\"arn:aws:s3:::bucket/*\"}]}");
    struct bucket bucket;
    bool allows = *(bool *)grants;
    policy.bytes = allows ? policy.bytes : 0;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    TRY(meta_bucket_config_put(io, meta, bucket.id, BUCKET_CONFIG_POLICY, policy));
    TRY(meta_access_put(io, meta, ACCESS_POLICY, SLICE_LITERAL("reader"), policy));
    return kms_key_set_disabled(io, node_kms(host->node), SLICE_LITERAL(KMS_DEFAULT_KEY), !allows,
                                &(struct kms_failure){0});
}

static enum err find_reader(struct io *io, struct host *host, void *argument)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    (void)argument;
    return meta_access_find(io, node_meta_client(host->node), ACCESS_POLICY,
                            SLICE_LITERAL("reader"), &value);
}

/* The range has an object that was never public. */
static void revoked_access_stays_revoked(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *third = &world->hosts[2];
    split_at(first, "m");
    put_encrypted(first, "/bucket/x");
    CHECK(world, on(first, grant_access, &(bool){true}) == OK);
    leave(world);
    CHECK(world, on(first, grant_access, &(bool){false}) == OK);
    CHECK(world, put(first, "/bucket/secret", 8, SMALL));
    pass_time(world, 3 * SECOND_NS);
    recover_alone(world);
    reunite(world);
    pass_time(world, 3 * SECOND_NS);
    CHECK(world, has(third, "/bucket/secret", 8, SMALL) && lacks(third, "/bucket?policy"));
    CHECK(world, on(third, find_reader, NULL) == ERR_NOT_FOUND);
    CHECK(world, call_s3_once(third, "GET", "/bucket/x", 7, SMALL) / 100 == 4);

    /* A repeated merge leaves the operator's later decisions alone. */
    CHECK(world, on(third, grant_access, &(bool){true}) == OK);
    cut_power(first);
    start(first);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, has(first, "/bucket?policy", 0, 0) && on(first, find_reader, NULL) == OK);
    CHECK(world, has(first, "/bucket/x", 7, SMALL));
}

static enum err rewrap_all(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return kms_rewrap_all(io, node_kms(host->node), false, &(struct kms_failure){0});
}

static enum err find_rewrapped(struct io *io, struct host *host, void *argument)
{
    AUTO_VALUE(kms_inventory) inventory = {0};
    (void)argument;
    TRY(kms_inventory_read(io, node_kms(host->node), &inventory));
    return kms_rewraps_pending(&inventory) == 0 ? OK : ERR_BUSY;
}

static void rewrapping_is_incomplete_while_a_host_is_offline(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "m");
    put_encrypted(first, "/bucket/x");
    leave(world);
    CHECK(world, on(first, rewrap_all, NULL) == OK);
    pass_time(world, 40 * SECOND_NS);
    CHECK(world, on(first, find_rewrapped, NULL) == ERR_BUSY && has(first, "/bucket/x", 7, SMALL));
    start(&world->hosts[2]);
    pass_time(world, 40 * SECOND_NS);
    CHECK(world, on(first, find_rewrapped, NULL) == OK);
}

static void write_with_a_new_volume_and_key(struct host *host)
{
    put_encrypted(host, "/bucket/x");
    CHECK(host->world, on(host, seal_all, NULL) == OK && put(host, "/bucket/y", 7, LARGE));
}

static void a_drive_without_room_for_the_catalog_stops_no_write(struct world *world)
{
    sim_set_fault(world->hosts[1].machine,
                  &(struct sim_fault){.prefix = "/d1/catalog", .full = true});
    write_with_a_new_volume_and_key(&world->hosts[0]);
}

static void a_hanging_drive_on_each_host_stops_no_write(struct world *world)
{
    disturb_catalogs(
        world, (struct sim_fault){.prefix = "/d1/catalog", .sync_latency_ns = 25 * SECOND_NS});
    write_with_a_new_volume_and_key(&world->hosts[0]);
}

/* Commits a move of every slot of a host to a drive that nobody will see again. */
static enum err move_to_a_dying_drive(struct io *io, struct host *host, void *node_id)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct drive_record dying = {.id = {{7}},
                                 .node_id = 7,
                                 .capacity_bytes = 1,
                                 .mount_counter = 1,
                                 .standing = DRIVE_IN_SERVICE};
    struct drive_id old = {0};
    AUTO(drive_page) known = NULL;
    AUTO(volume_page) page = NULL;
    TRY(meta_drive_list(io, meta, &known));
    for (uint32_t i = 0; i < known->count; i++)
        old = known->drives[i].node_id == *(uint64_t *)node_id ? known->drives[i].id : old;
    TRY(meta_drive_register(io, meta, &dying));
    TRY(meta_volume_page(io, meta, 0, &page));
    for (struct volume *volume = page->volumes; volume < page->volumes + page->count; volume++) {
        for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
            struct drive_id targets[META_SHARDS_MAX] = {0};
            targets[slot] = dying.id;
            if (!drive_id_equal(&volume->slots[slot], &old) || volume->state == VOLUME_RETIRED)
                continue;
            TRY(meta_lease_close_volume(io, meta, volume->id));
            TRY(meta_repair_start(io, meta, volume->id, 1u << slot, targets, volume));
            TRY(meta_repair_done(io, meta, volume->id, volume->repair.id, volume));
        }
    }
    return meta_catalog_flush(io, meta);
}

/* Of the 2+1 shards, the second host has one, and the third has one that the map has superseded. */
static void old_shards_replace_the_dead_destination_of_a_missed_move(struct world *world)
{
    struct host *third = &world->hosts[2];
    uint64_t node_id = storage_identity_of(node_storage(third->node))->node_id;
    bool force = true;
    leave(world);
    CHECK(world, on(&world->hosts[0], move_to_a_dying_drive, &node_id) == OK);
    recover_alone(world);
    CHECK(world, on(&world->hosts[0], wipe, NULL) == OK);
    reunite(world);
    if (world->seed % 2 == 0)
        CHECK(world, on(third, try_to_accept, &force) == OK);
    (void)count_reclaimed(world); /* only to let the collectors run */
    pass_time(world, 90 * SECOND_NS);
    CHECK(world, has(&world->hosts[0], "/bucket/large", 2, LARGE));
    force = false;
    CHECK(world, on(third, try_to_accept, &force) == OK);
    pass_time(world, 60 * SECOND_NS);
    cut_power(&world->hosts[1]);
    CHECK(world, has(&world->hosts[0], "/bucket/large", 2, LARGE));
}

/* Commits a re-encoding of every volume to drives that nobody will see again. */
static enum err reencode_to_dying_drives(struct io *io, struct host *host, void *argument)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct reencode_request request = {.end = UINT64_MAX, .data_shards = 1, .parity_shards = 1};
    AUTO(volume_page) page = NULL;
    (void)argument;
    for (uint8_t slot = 0; slot < 2; slot++) {
        struct drive_record dying = {.id = {{7, slot}},
                                     .node_id = 7,
                                     .capacity_bytes = 1,
                                     .mount_counter = 1,
                                     .standing = DRIVE_IN_SERVICE};
        request.slots[slot] = dying.id;
        TRY(meta_drive_register(io, meta, &dying));
    }
    TRY(meta_volume_page(io, meta, 0, &page));
    for (struct volume *volume = page->volumes; volume < page->volumes + page->count; volume++) {
        struct volume job;
        request.source = volume->id;
        if (volume->state == VOLUME_RETIRED || volume->data_shards == 1)
            continue;
        TRY(meta_volume_seal(io, meta, volume->id, volume));
        TRY(meta_lease_close_volume(io, meta, volume->id));
        TRY(meta_reencode_start(io, meta, &request, &job));
        TRY(meta_reencode_done(
            io, meta, &(struct reencode_outcome){.job = job.id, .source = volume->id}, &job));
    }
    return meta_catalog_flush(io, meta);
}

/* The power fails before the collectors reach the source's records. */
static void old_records_replace_the_dead_destination_of_a_missed_reencoding(struct world *world)
{
    struct host *third = &world->hosts[2];
    bool force = false;
    leave(world);
    CHECK(world, on(&world->hosts[0], reencode_to_dying_drives, NULL) == OK);
    recover_alone(world);
    reunite(world);
    for (unsigned i = 0; i < 90; i++) {
        CHECK(world, has(&world->hosts[i % 3], "/bucket/large", 2, LARGE));
        pass_time(world, SECOND_NS);
    }
    CHECK(world, on(third, try_to_accept, &force) == OK);
    (void)count_reclaimed(world);      /* only to let the collectors run */
    pass_time(world, 150 * SECOND_NS); /* the source is retired and removed */
    cut_power(&world->hosts[1]);
    CHECK(world, has(&world->hosts[0], "/bucket/large", 2, LARGE));
}

static const struct story stories[] = {
    STORY(missed_volumes_return_after_each_recovery, 3, 2),
    STORY(old_shards_replace_the_dead_destination_of_a_missed_move, 3, 1),
    STORY(old_records_replace_the_dead_destination_of_a_missed_reencoding, 3, 1),
    STORY(writes_wait_for_slow_catalogs, 3, 2),
    STORY(a_new_bucket_waits_for_slow_catalogs, 3, 1),
    STORY(an_acknowledged_shard_has_its_catalog, 3, 1),
    STORY(ranges_keep_what_every_catalog_missed, 3, 1),
    STORY(revoked_access_stays_revoked, 3, 1),
    STORY(rewrapping_is_incomplete_while_a_host_is_offline, 3, 1),
    STORY(a_drive_without_room_for_the_catalog_stops_no_write, 3, 2),
    STORY(a_hanging_drive_on_each_host_stops_no_write, 3, 2),
    STORY(both_histories_rotate_a_key, 3, 1),
    STORY(missed_buckets_return_with_their_objects, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
