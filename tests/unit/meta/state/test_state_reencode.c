/* What the commands of a re-encoding refuse, and what a forced recovery holds back. Interleavings
 * are in test_reencode_model.c. */
#include "fixture.h"
#include "meta/features.h"
#include "meta/incarnation.h"
#include "meta/recovery.h"
#include "meta/reencode.h"
#include "meta/volumes.h"

FIXTURE_SERVER

static struct reencode_request request_for(const struct world *world)
{
    return (struct reencode_request){.source = world->volume.id,
                                     .end = UINT64_MAX,
                                     .data_shards = 2,
                                     .slots = {drive_of(2), drive_of(1)}};
}

static enum err start(struct world *world, struct reencode_request request, struct volume *out)
{
    return meta_reencode_start(NULL, world->client, &request, out);
}

static enum err done(struct world *world, uint64_t job)
{
    struct volume volume;
    struct reencode_outcome outcome = {.job = job, .source = world->volume.id};
    return meta_reencode_done(NULL, world->client, &outcome, &volume);
}

static enum block_status status_of(struct world *world, uint64_t volume, uint64_t sequence)
{
    enum block_status status = BLOCK_UNKNOWN;
    struct block_id id = {volume, sequence};
    assert_int_equal(meta_block_status(NULL, world->client, &id, 1, &status), OK);
    return status;
}

static void set_standing(struct world *world, uint8_t number, enum drive_standing standing)
{
    struct drive_id drive = drive_of(number);
    assert_int_equal(meta_drive_set_standing(NULL, world->client, &drive, standing), OK);
}

/* A sealed volume with one live block, whose sequence is returned. */
static uint64_t prepare(struct world *world)
{
    world_init_at(world, FEATURE_LEVEL_4);
    struct block_ref ref = block_next(world, 100);
    uint64_t intent = 0;
    assert_int_equal(meta_block_stage(NULL, world->client, world->bucket_id, SLICE_LITERAL("key"),
                                      &world->lease, &ref, &intent),
                     OK);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_7), OK);
    assert_int_equal(meta_volume_seal(NULL, world->client, world->volume.id, &world->volume), OK);
    assert_int_equal(meta_lease_close(NULL, world->client, &world->lease), OK);
    return ref.id.sequence;
}

static void a_job_needs_a_sealed_source_without_leases(void **unused)
{
    (void)unused;
    struct world world;
    struct volume job;
    world_init(&world);
    assert_int_equal(start(&world, request_for(&world), &job), ERR_STALE);
    assert_int_equal(meta_volume_seal(NULL, world.client, world.volume.id, &job), OK);
    assert_int_equal(start(&world, request_for(&world), &job), ERR_NOT_EMPTY);
    assert_int_equal(meta_lease_close(NULL, world.client, &world.lease), OK);
    assert_int_equal(start(&world, request_for(&world), &job), OK);
    assert_int_equal(start(&world, request_for(&world), &job), ERR_BUSY);
    assert_int_equal(meta_lease_open(NULL, world.client, job.id, 1, 1, &world.lease),
                     ERR_STALE_EPOCH);
    assert_int_equal(meta_volume_retire(NULL, world.client, world.volume.id, &job), ERR_NOT_EMPTY);
    world_deinit(&world);
}

static void a_job_needs_a_range_a_profile_and_drives_in_service(void **unused)
{
    (void)unused;
    struct world world;
    struct volume job;
    (void)prepare(&world);
    struct reencode_request bad[5];
    for (unsigned i = 0; i < 5; i++)
        bad[i] = request_for(&world);
    bad[0].end = 0;
    bad[1].data_shards = 0;
    bad[2].parity_shards = 9;
    bad[3].slots[1] = bad[3].slots[0];
    bad[4].slots[1] = drive_of(9);
    for (unsigned i = 0; i < 5; i++)
        assert_int_equal(start(&world, bad[i], &job), i == 0 ? ERR_STALE : ERR_INVALID);
    set_standing(&world, 1, DRIVE_DRAINING);
    assert_int_equal(start(&world, request_for(&world), &job), ERR_INVALID);
    set_standing(&world, 1, DRIVE_IN_SERVICE);
    assert_int_equal(start(&world, request_for(&world), &job), OK);
    set_standing(&world, 1, DRIVE_LOST);
    assert_int_equal(done(&world, job.id), ERR_PRECONDITION);
    world_deinit(&world);
}

static void a_job_ends_once(void **unused)
{
    (void)unused;
    struct world world;
    struct volume first;
    struct volume second;
    uint64_t sequence = prepare(&world);
    assert_int_equal(start(&world, request_for(&world), &first), OK);
    assert_int_equal(status_of(&world, first.id, sequence), BLOCK_UNKNOWN);
    assert_int_equal(meta_reencode_cancel(NULL, world.client, first.id, &first), OK);
    assert_int_equal(start(&world, request_for(&world), &second), OK);
    assert_int_equal(done(&world, first.id), ERR_STALE);
    assert_int_equal(done(&world, second.id), OK);
    assert_int_equal(done(&world, second.id), ERR_STALE);
    assert_int_equal(meta_reencode_cancel(NULL, world.client, second.id, &first), ERR_STALE);
    assert_int_equal(status_of(&world, world.volume.id, sequence), BLOCK_NEVER);
    assert_int_equal(status_of(&world, first.id, sequence), BLOCK_NEVER);
    assert_int_equal(status_of(&world, second.id, sequence), BLOCK_LIVE);
    assert_int_equal(status_of(&world, second.id + 1, sequence), BLOCK_UNKNOWN);
    world_deinit(&world);
}

static void a_job_that_ends_early_leaves_the_rest_in_its_source(void **unused)
{
    (void)unused;
    struct world world;
    struct volume job;
    uint64_t sequence = prepare(&world);
    struct reencode_request request = request_for(&world);
    request.end = sequence + 10;
    assert_int_equal(start(&world, request, &job), OK);
    struct reencode_outcome outcome = {job.id, world.volume.id, .end = sequence + 11};
    assert_int_equal(meta_reencode_done(NULL, world.client, &outcome, &job), ERR_INVALID);
    outcome.end = sequence;
    assert_int_equal(meta_reencode_done(NULL, world.client, &outcome, &job), OK);
    assert_int_equal(status_of(&world, world.volume.id, sequence), BLOCK_LIVE);
    assert_int_equal(status_of(&world, job.id, sequence), BLOCK_NEVER);
    assert_int_equal(start(&world, request, &job), OK);
    assert_int_equal(job.range.from, sequence);
    world_deinit(&world);
}

static void a_retry_takes_only_the_stranded_blocks_that_it_names(void **unused)
{
    (void)unused;
    struct world world;
    struct volume owner;
    struct volume job;
    uint64_t sequence = prepare(&world);
    struct reencode_request request = request_for(&world);
    assert_int_equal(start(&world, request, &owner), OK);
    struct reencode_outcome outcome = {owner.id, world.volume.id, 0, &sequence, 1};
    assert_int_equal(meta_reencode_done(NULL, world.client, &outcome, &owner), OK);
    request.end = sequence + 1;
    assert_int_equal(start(&world, request, &job), ERR_STALE);
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_11), OK);
    assert_int_equal(start(&world, request_for(&world), &job), ERR_STALE);

    assert_int_equal(start(&world, request, &job), OK);
    assert_int_equal(meta_reencode_cancel(NULL, world.client, job.id, &job), OK);
    assert_int_equal(start(&world, request, &job), OK);
    assert_int_equal(done(&world, job.id), OK);
    assert_int_equal(status_of(&world, world.volume.id, sequence), BLOCK_LIVE);
    assert_int_equal(status_of(&world, job.id, sequence), BLOCK_NEVER);

    assert_int_equal(start(&world, request, &job), OK);
    assert_int_equal(start(&world, request, &job), ERR_BUSY);
    assert_int_equal(status_of(&world, job.id, sequence), BLOCK_UNKNOWN);
    outcome = (struct reencode_outcome){job.id, owner.id, 0, &sequence, 1};
    assert_int_equal(meta_reencode_done(NULL, world.client, &outcome, &job), ERR_STALE);
    outcome = (struct reencode_outcome){job.id, world.volume.id, 0, &request.end, 1};
    assert_int_equal(meta_reencode_done(NULL, world.client, &outcome, &job), ERR_INVALID);
    outcome.stranded = &sequence;
    assert_int_equal(meta_reencode_done(NULL, world.client, &outcome, &job), OK);
    assert_int_equal(status_of(&world, job.id, sequence), BLOCK_LIVE);
    assert_int_equal(status_of(&world, world.volume.id, sequence), BLOCK_NEVER);
    assert_int_equal(meta_volume_retire(NULL, world.client, world.volume.id, &owner), OK);
    assert_int_equal(meta_volume_retire(NULL, world.client, job.id, &owner), ERR_NOT_EMPTY);
    assert_int_equal(status_of(&world, job.id, sequence), BLOCK_LIVE);
    world_deinit(&world);
}

/* The history that was lost may have committed the job, or later ones, and collected the source. */
static void a_recovery_holds_the_records_of_earlier_jobs(void **unused)
{
    (void)unused;
    struct world world;
    struct volume old_job;
    struct volume new_job;
    uint64_t sequence = prepare(&world);
    assert_int_equal(start(&world, request_for(&world), &old_job), OK);
    uint64_t epoch = META_EPOCH_SPAN;
    uint64_t forgotten = old_job.id + 1;
    uint64_t of_a_successor = (3 * epoch << 32) + 1;
    world.server->term = epoch << META_EPOCH_TERM_BITS;
    struct command recovered = {.type = COMMAND_RECOVERED,
                                .recovered = {.incarnation = 1, .id = 1, .holds = true}};
    assert_int_equal(server_entry(world.server, &(struct entry_header){0}, &recovered).err, OK);
    assert_int_equal(meta_reencode_cancel(NULL, world.client, old_job.id, &old_job), OK);
    assert_int_equal(start(&world, request_for(&world), &new_job), OK);
    assert_int_equal(meta_reencode_cancel(NULL, world.client, new_job.id, &new_job), OK);
    assert_int_equal(status_of(&world, new_job.id, sequence), BLOCK_NEVER);
    assert_int_equal(start(&world, request_for(&world), &new_job), OK);
    assert_int_equal(done(&world, new_job.id), OK);
    struct volume source;
    assert_int_equal(meta_volume_find(NULL, world.client, world.volume.id, &source), OK);
    assert_int_equal(source.state, VOLUME_SEALED);
    uint64_t earlier[] = {world.volume.id, old_job.id, forgotten};
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(status_of(&world, earlier[i], sequence), BLOCK_HELD);

    struct meta_recovery record;
    assert_int_equal(meta_recovery_find(NULL, world.client, &record), OK);
    assert_int_equal(meta_recovery_accept(NULL, world.client, &record), OK);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(status_of(&world, earlier[i], sequence), BLOCK_NEVER);
    assert_int_equal(status_of(&world, new_job.id, sequence), BLOCK_LIVE);
    assert_int_equal(status_of(&world, of_a_successor, sequence), BLOCK_UNKNOWN);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_needs_a_sealed_source_without_leases),
        cmocka_unit_test(a_job_needs_a_range_a_profile_and_drives_in_service),
        cmocka_unit_test(a_job_ends_once),
        cmocka_unit_test(a_job_that_ends_early_leaves_the_rest_in_its_source),
        cmocka_unit_test(a_retry_takes_only_the_stranded_blocks_that_it_names),
        cmocka_unit_test(a_recovery_holds_the_records_of_earlier_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
