/* An audit reads a few volumes of each stratum, and leaves no stratum out. */
#include "audit_sample.h"
#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct fixture {
    pthread_mutex_t mutex;
    struct storage *storage;
    struct audit_sample sample;
    uint8_t offline; /* a drive, or 0 */
    uint32_t assessed;
} fixture;

static void add(uint64_t id, uint8_t first_drive, uint8_t second_drive)
{
    struct volume volume = {.id = id,
                            .state = VOLUME_SEALED,
                            .data_shards = 1,
                            .parity_shards = 1,
                            .slots = {{{first_drive}}, {{second_drive}}}};
    assert_int_equal(volumes_take(fixture.storage, &volume), OK);
}

static struct assessment assess(const void *context, const struct volume_entry *entry)
{
    (void)context;
    const struct drive_id *slots = entry->volume.slots;
    fixture.assessed++;
    return (struct assessment){.known = true,
                               .tolerates.drives = slots[0].bytes[0] != fixture.offline &&
                                                   slots[1].bytes[0] != fixture.offline};
}

static uint64_t conditions(const void *context)
{
    (void)context;
    return fixture.offline;
}

/* An audit of volumes of which those from `first_live` on have blocks. There are fewer than a page,
 * so nothing yields. */
struct outcome {
    uint32_t read, assessed;
    int32_t drives; /* that the worst live volume tolerates; 2: there is none */
};

static struct outcome audit(uint64_t first_live)
{
    struct outcome outcome = {.drives = 2};
    audit_sample_begin(&fixture.sample);
    do {
        AUTO_VALUE(volume_ids) chosen = {0};
        fixture.assessed = 0;
        assert_int_equal(audit_sample_sort(NULL, fixture.storage, &fixture.sample,
                                           (struct assessor){assess, conditions, NULL}),
                         OK);
        outcome.assessed += fixture.assessed;
        audit_sample_choose(&fixture.sample, &chosen);
        outcome.read += chosen.count;
        for (uint32_t i = 0; i < chosen.count; i++) {
            assert_true(i == 0 || chosen.ids[i - 1] < chosen.ids[i]);
            if (chosen.ids[i] < first_live)
                continue;
            AUTO(volume_entry) entry = volumes_peek(fixture.storage, chosen.ids[i]);
            struct assessment found = assess(NULL, entry);
            audit_sample_cover(&fixture.sample, chosen.ids[i], &found);
            if (found.tolerates.drives < outcome.drives)
                outcome.drives = found.tolerates.drives;
        }
    } while (audit_sample_widen(&fixture.sample));
    return outcome;
}

static void expect(struct outcome outcome, int32_t drives, uint32_t read, uint32_t assessed)
{
    assert_int_equal(outcome.drives, drives);
    assert_int_equal(outcome.read, read);
    assert_int_equal(outcome.assessed, assessed);
}

/* 1,000 volumes, no two on the same drives. Drive 1 has every tenth. */
static int set_up(void **unused)
{
    (void)unused;
    fixture =
        (struct fixture){.mutex = PTHREAD_MUTEX_INITIALIZER, .storage = mem_new(struct storage)};
    fixture.storage->mutex = &fixture.mutex;
    volumes_init(fixture.storage);
    for (uint64_t id = 1; id <= 1000; id++)
        add(id, (uint8_t)(1 + id % 10), (uint8_t)(20 + id / 10));
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    audit_sample_deinit(&fixture.sample);
    volumes_deinit(fixture.storage);
    mem_free(fixture.storage);
    return 0;
}

static void without_a_change_only_the_witnesses_are_read(void **unused)
{
    (void)unused;
    expect(audit(1), 1, 4, 1000);
    expect(audit(1), 1, 1, 0);
    fixture.offline = 1;
    expect(audit(1), 0, 1 + 4, 1000);
    expect(audit(1), 0, 2, 0);
    fixture.offline = 0;
    expect(audit(1), 1, 1, 1000);
}

static void a_stratum_is_read_until_a_volume_with_blocks_covers_it(void **unused)
{
    (void)unused;
    fixture.offline = 1;
    assert_int_equal(audit(1).drives, 0);
    expect(audit(1000), 0, 2 + 2 * 4 + 2 * 64 + 1000, 0);
    expect(audit(1001), 2, 1 + 900 + 4 + 900 + 64 + 900 + 100 + 900, 0);
    expect(audit(1001), 2, 1000, 0);
    assert_int_equal(audit(1000).drives, 0); /* an empty volume can get blocks */
}

/* A re-encoding may have moved blocks to it. */
static void a_new_volume_is_noticed(void **unused)
{
    (void)unused;
    fixture.offline = 200;
    assert_int_equal(audit(1).drives, 1);
    assert_false(audit_sample_is_behind(fixture.storage, &fixture.sample));
    add(1001, 2, 200);
    assert_true(audit_sample_is_behind(fixture.storage, &fixture.sample));
    expect(audit(1), 0, 2, 1001);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(without_a_change_only_the_witnesses_are_read),
        TEST(a_stratum_is_read_until_a_volume_with_blocks_covers_it),
        TEST(a_new_volume_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
