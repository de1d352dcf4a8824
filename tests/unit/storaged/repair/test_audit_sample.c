/* An audit reads a few volumes of each shape, and leaves no shape out. */
#include "audit_sample.h"
#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void add(struct storage *storage, uint64_t id, uint8_t storage_class, uint8_t first_drive,
                uint8_t second_drive)
{
    struct volume volume = {.id = id,
                            .state = VOLUME_SEALED,
                            .data_shards = 1,
                            .parity_shards = 1,
                            .storage_class = storage_class,
                            .slots = {{{first_drive}}, {{second_drive}}}};
    assert_int_equal(volumes_take(storage, &volume), OK);
}

/* Fewer volumes than a page, so nothing yields. */
static uint32_t choose(const struct storage *storage, struct audit_sample *sample, uint32_t max)
{
    AUTO_VALUE(volume_ids) chosen = {0};
    assert_int_equal(audit_sample_choose(NULL, storage, sample, max, &chosen), OK);
    return chosen.count;
}

static void cover(const struct storage *storage, struct audit_sample *sample, uint64_t id)
{
    AUTO(volume_entry) entry = volumes_peek(storage, id);
    audit_sample_cover(sample, entry);
}

static void a_shape_is_read_until_a_volume_with_blocks_covers_it(void **unused)
{
    (void)unused;
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    struct storage *storage = mem_new(struct storage);
    storage->mutex = &mutex;
    volumes_init(storage);
    for (uint64_t id = 1; id <= 100; id++)
        add(storage, id, 0, 1 + id % 2, 2 - id % 2); /* one shape, in both slot orders */
    for (uint64_t id = 101; id <= 110; id++)
        add(storage, id, 1, 1, 2);
    for (uint8_t drive = 3; drive < 43; drive++)
        add(storage, 200 + drive, 0, 1, drive);

    AUTO_VALUE(audit_sample) sample = {0};
    assert_int_equal(choose(storage, &sample, 4), 4 + 4 + 40);
    cover(storage, &sample, 2);
    assert_true(audit_sample_has_gaps(storage, &sample, 4)); /* those of class 1 were empty */
    assert_int_equal(choose(storage, &sample, 64), 10 + 40);
    assert_false(audit_sample_has_gaps(storage, &sample, 64));
    add(storage, 300, 0, 2, 3); /* a re-encoding may have moved blocks to it */
    assert_true(audit_sample_has_gaps(storage, &sample, 64));
    volumes_deinit(storage);
    mem_free(storage);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shape_is_read_until_a_volume_with_blocks_covers_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
