/* The space that sums of blocks take, against a count of their records. */
#include "base/array.h"
#include "footprint.h"
#include "record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { KIB = 1 << 10, MIB = 1 << 20, SLOTS_MAX = 24 };

static const struct redundancy profiles[] = {{1, 0}, {1, 2}, {2, 1}, {2, 2},  {3, 3},
                                             {4, 2}, {6, 2}, {8, 3}, {12, 4}, {16, 4}};

struct count {
    struct block_sum sum;
    uint64_t bytes, slots[SLOTS_MAX];
};

static void add_blocks(struct count *count, struct redundancy profile, uint32_t bytes,
                       uint64_t blocks)
{
    struct geometry geometry;
    assert_int_equal(geometry_make(profile.data_shards, profile.parity_shards, bytes, &geometry),
                     OK);
    count->sum.bytes += blocks * bytes;
    count->sum.padded_bytes += blocks * record_align(bytes);
    count->sum.blocks += blocks;
    for (uint32_t slot = 0; slot < geometry_shards(geometry); slot++) {
        uint32_t payload = geometry_shard_bytes(geometry, bytes, slot);
        bool is_streamed = payload > record_one_shot_bytes_max(profile.data_shards);
        uint64_t record = record_total_bytes(is_streamed ? RECORD_STREAMED : RECORD_ONE_SHOT,
                                             payload, &(struct block_hint){0});
        count->slots[slot] += blocks * record;
        count->bytes += blocks * record;
    }
}

/* The bounds may overlook footers, which are less than 1/64 of their records. */
static void expect_close(const struct count *count, struct redundancy profile)
{
    struct footprint footprint = footprint_of(count->sum, profile);
    uint64_t error = count->bytes * 8 / 100;
    assert_in_range(footprint.bytes, count->bytes - error, count->bytes + error);
    assert_true(footprint.bytes_max >= count->bytes - count->bytes / 64);
    for (unsigned slot = 0; slot < SLOTS_MAX; slot++)
        assert_true(footprint.slot_bytes_max >= count->slots[slot] - count->slots[slot] / 64);
}

static void any_mix_of_two_sizes_is_within_eight_percent(void **state)
{
    (void)state;
    static const uint32_t sizes[] = {1,        570,      4096,      4097, 16 * KIB, 20000,
                                     32 * KIB, 33 * KIB, 400 * KIB, MIB,  MIB + 1,  20 * MIB};
    static const uint64_t shares[] = {0, 1, 30, 1000};
    for (size_t p = 0; p < COUNT_OF(profiles); p++) {
        for (size_t i = 0; i < COUNT_OF(sizes) * COUNT_OF(sizes) * COUNT_OF(shares); i++) {
            struct count count = {0};
            size_t pair = i / COUNT_OF(shares);
            add_blocks(&count, profiles[p], sizes[pair % COUNT_OF(sizes)], 1000);
            add_blocks(&count, profiles[p], sizes[pair / COUNT_OF(sizes)],
                       shares[i % COUNT_OF(shares)]);
            expect_close(&count, profiles[p]);
        }
    }
}

static void blocks_of_one_page_are_counted_exactly(void **state)
{
    (void)state;
    for (size_t p = 0; p < COUNT_OF(profiles); p++) {
        struct count count = {0};
        add_blocks(&count, profiles[p], 570, 7000);
        assert_int_equal(footprint_of(count.sum, profiles[p]).bytes, count.bytes);
    }
}

static void the_fullest_slot_of_one_block_is_exact(void **state)
{
    (void)state;
    for (size_t p = 0; p < COUNT_OF(profiles); p++) {
        for (uint32_t bytes = 1; bytes < 32 * MIB; bytes += bytes / 3 + 1) {
            struct count count = {0};
            add_blocks(&count, profiles[p], bytes, 1);
            assert_int_equal(footprint_of_block(bytes, profiles[p]).slot_bytes_max, count.slots[0]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_mix_of_two_sizes_is_within_eight_percent),
        cmocka_unit_test(blocks_of_one_page_are_counted_exactly),
        cmocka_unit_test(the_fullest_slot_of_one_block_is_exact),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
