/* The stages of a host's removal, and what each verifies at commit (I59, I60). */
#include "fixture.h"
#include "meta/features.h"
#include "meta/removal.h"
#include "meta/volumes.h"
#include "state_recovery.h"

FIXTURE_SERVER

enum { STAYS = 1, LEAVES = 3, OTHER = 5, LEAVING_DRIVE = 30, SPARE_DRIVE = 50 };

static enum err register_drive(struct world *world, uint8_t number, uint64_t host)
{
    struct drive_record drive = {.id = drive_of(number), .node_id = host, .capacity_bytes = 1};
    return meta_drive_register(NULL, world->client, &drive);
}

static enum drive_standing standing_of(struct world *world, uint8_t number)
{
    AUTO(drive_page) page = NULL;
    assert_int_equal(meta_drive_list(NULL, world->client, &page), OK);
    for (uint32_t i = 0; i < page->count; i++) {
        if (page->drives[i].id.bytes[0] == number)
            return page->drives[i].standing;
    }
    return 0;
}

static struct host_removals removals_of(struct world *world)
{
    struct host_removals removals;
    assert_int_equal(meta_removals_find(NULL, world->client, &removals), OK);
    return removals;
}

static enum err begin(struct world *world, struct host_removals seen, uint64_t host)
{
    struct host_removals wanted = seen;
    wanted.of[wanted.count++] = (struct leaving_host){.host = {.id = host, .address = "s:1"}};
    return meta_removals_replace(NULL, world->client, &seen, &wanted);
}

static enum err cancel_all(struct world *world, struct host_removals seen)
{
    struct host_removals wanted = {.removed_count = seen.removed_count};
    return meta_removals_replace(NULL, world->client, &seen, &wanted);
}

static enum err stop(struct world *world)
{
    return meta_host_stop(NULL, world->client, LEAVES, world->server->term);
}

static enum err finish(struct world *world)
{
    return meta_host_remove(NULL, world->client, LEAVES, world->server->term);
}

static void set_up(struct world *world)
{
    world_init_at(world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_7), OK);
    assert_int_equal(register_drive(world, LEAVING_DRIVE, LEAVES), OK);
    assert_int_equal(register_drive(world, SPARE_DRIVE, OTHER), OK);
}

static void a_removal_that_did_not_see_another_one_is_rejected(void **unused)
{
    (void)unused;
    struct world world;
    set_up(&world);
    struct host_removals seen = removals_of(&world);
    assert_int_equal(begin(&world, seen, LEAVES), OK);
    assert_int_equal(begin(&world, seen, OTHER), ERR_PRECONDITION);
    assert_int_equal(standing_of(&world, SPARE_DRIVE), DRIVE_IN_SERVICE);
    assert_int_equal(cancel_all(&world, removals_of(&world)), OK);
    assert_int_equal(begin(&world, seen, OTHER), ERR_PRECONDITION);
    world_deinit(&world);
}

static void drives_drain_until_the_removal_is_cancelled(void **unused)
{
    (void)unused;
    struct world world;
    set_up(&world);
    struct drive_id drained = drive_of(31);
    assert_int_equal(register_drive(&world, 31, LEAVES), OK);
    assert_int_equal(meta_drive_set_standing(NULL, world.client, &drained, DRIVE_DRAINING), OK);
    assert_int_equal(begin(&world, removals_of(&world), LEAVES), OK);
    assert_int_equal(register_drive(&world, 32, LEAVES), OK);
    assert_int_equal(standing_of(&world, LEAVING_DRIVE), DRIVE_DRAINING);
    assert_int_equal(standing_of(&world, 32), DRIVE_DRAINING);
    assert_int_equal(meta_drive_set_standing(NULL, world.client, &drained, DRIVE_IN_SERVICE),
                     ERR_FENCED);
    assert_int_equal(cancel_all(&world, removals_of(&world)), OK);
    assert_int_equal(standing_of(&world, LEAVING_DRIVE), DRIVE_IN_SERVICE);
    assert_int_equal(standing_of(&world, 31), DRIVE_DRAINING);
    assert_int_equal(stop(&world), ERR_NOT_FOUND);
    world_deinit(&world);
}

static void a_host_stops_only_without_slots_and_then_gets_none(void **unused)
{
    (void)unused;
    struct world world;
    set_up(&world);
    struct drive_id leaving[META_SHARDS_MAX] = {drive_of(LEAVING_DRIVE)};
    struct drive_id spare[META_SHARDS_MAX] = {drive_of(SPARE_DRIVE)};
    struct volume held, moving, unused_volume;
    uint64_t found = 0;
    assert_int_equal(meta_volume_create(NULL, world.client, 1, 0, leaving, &held), OK);
    assert_int_equal(meta_repair_start(NULL, world.client, world.volume.id, 1, leaving, &moving),
                     OK);
    assert_int_equal(begin(&world, removals_of(&world), LEAVES), OK);
    assert_int_equal(meta_removals_next_volume(NULL, world.client, moving.id + 1, &found), OK);
    assert_int_equal(found, held.id);

    assert_int_equal(meta_repair_start(NULL, world.client, held.id, 1, spare, &held), OK);
    assert_int_equal(stop(&world), ERR_NOT_EMPTY);
    assert_int_equal(meta_repair_done(NULL, world.client, held.id, held.repair.id, &held), OK);
    assert_int_equal(stop(&world), ERR_NOT_EMPTY); /* it is still the target of a repair */
    assert_int_equal(meta_repair_cancel(NULL, world.client, moving.id, moving.repair.id, &moving),
                     OK);
    assert_int_equal(meta_removals_next_volume(NULL, world.client, 0, &found), ERR_NOT_FOUND);
    struct host_removals before = removals_of(&world);
    assert_int_equal(stop(&world), OK);

    assert_int_equal(cancel_all(&world, before), ERR_PRECONDITION);
    assert_int_equal(meta_volume_create(NULL, world.client, 1, 0, leaving, &unused_volume),
                     ERR_FENCED);
    assert_int_equal(
        meta_volume_create_in_class(NULL, world.client, 1, 1, 0, leaving, &unused_volume),
        ERR_FENCED);
    assert_int_equal(meta_repair_start(NULL, world.client, held.id, 1, leaving, &held),
                     ERR_INVALID);
    assert_int_equal(meta_drive_set_standing(NULL, world.client, leaving, DRIVE_IN_SERVICE),
                     ERR_FENCED);
    assert_int_equal(register_drive(&world, 31, LEAVES), ERR_FENCED);
    world_deinit(&world);
}

static void a_host_does_not_stop_while_a_recovery_holds_blocks(void **unused)
{
    (void)unused;
    struct world world;
    set_up(&world);
    assert_int_equal(begin(&world, removals_of(&world), LEAVES), OK);
    struct meta_recovery recovery = {.incarnation = 1, .holds = true};
    for (unsigned round = 0; round < 2; round++) {
        AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
        recovery_encode(&recovery, &value);
        assert_int_equal(
            meta_setting_put(NULL, world.client, SETTING_RECOVERY, 0, NULL, bytes_slice(&value)),
            OK);
        assert_int_equal(stop(&world), recovery.holds ? ERR_NOT_EMPTY : OK);
        recovery.holds = false;
    }
    world_deinit(&world);
}

static void copy_tombstone(void *context, const struct host_tombstone *tombstone)
{
    *(struct host_tombstone *)context = *tombstone;
}

static void a_host_is_removed_only_without_leases_and_cannot_return(void **unused)
{
    (void)unused;
    struct world world;
    set_up(&world);
    struct lease lease;
    struct host_tombstone tombstone = {0};
    uint64_t term = world.server->term;
    assert_int_equal(begin(&world, removals_of(&world), LEAVES), OK);
    assert_int_equal(finish(&world), ERR_NOT_FOUND);
    assert_int_equal(meta_host_stop(NULL, world.client, LEAVES, term + 1), ERR_STALE);
    assert_int_equal(stop(&world), OK);
    /* It still finishes the requests of its clients. */
    assert_int_equal(meta_lease_open(NULL, world.client, world.volume.id, LEAVES, 9, &lease), OK);
    assert_int_equal(finish(&world), ERR_NOT_EMPTY);
    assert_int_equal(meta_lease_close_stale(NULL, world.client, LEAVES, 0), OK);
    assert_int_equal(meta_host_remove(NULL, world.client, LEAVES, term + 1), ERR_STALE);
    assert_int_equal(finish(&world), OK);

    assert_int_equal(removals_of(&world).count, 0);
    assert_int_equal(standing_of(&world, LEAVING_DRIVE), 0);
    assert_int_equal(meta_tombstones_visit(NULL, world.client, copy_tombstone, &tombstone), OK);
    assert_int_equal(tombstone.host.id, LEAVES);
    assert_int_equal(tombstone.sequence, 1);
    assert_string_equal(tombstone.host.address, "s:1");
    assert_int_equal(register_drive(&world, LEAVING_DRIVE, LEAVES), ERR_FENCED);
    assert_int_equal(meta_lease_open(NULL, world.client, world.volume.id, LEAVES, 10, &lease),
                     ERR_FENCED);
    assert_int_equal(meta_lease_open(NULL, world.client, world.volume.id, STAYS, 1, &lease), OK);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_removal_that_did_not_see_another_one_is_rejected),
        cmocka_unit_test(drives_drain_until_the_removal_is_cancelled),
        cmocka_unit_test(a_host_stops_only_without_slots_and_then_gets_none),
        cmocka_unit_test(a_host_does_not_stop_while_a_recovery_holds_blocks),
        cmocka_unit_test(a_host_is_removed_only_without_leases_and_cannot_return),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
