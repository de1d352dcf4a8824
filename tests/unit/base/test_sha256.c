/* Streams that share vector lanes have the values that OpenSSL gives each of them alone. */
#include "sha256_lanes.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { STEPS = 4, STEP_BYTES_MAX = 700, SEEDS = 40 };

static uint32_t draw(uint64_t *seed, uint32_t bound)
{
    *seed = *seed * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(*seed >> 33) % bound;
}

static void update_together(enum vector_unit unit, unsigned count, uint64_t seed)
{
    static uint8_t data[SHA256_LANES_MAX][STEPS * STEP_BYTES_MAX];
    struct sha256 streams[SHA256_LANES_MAX];
    struct sha256_job jobs[SHA256_LANES_MAX] = {0};
    size_t lengths[SHA256_LANES_MAX] = {0};
    uint64_t random = seed;
    for (unsigned i = 0; i < count; i++) {
        sha256_init(&streams[i]);
        for (size_t at = 0; at < sizeof data[i]; at++)
            data[i][at] = (uint8_t)draw(&random, 256);
    }
    for (unsigned step = 0; step < STEPS; step++) {
        for (unsigned i = 0; i < count; i++) {
            size_t bytes = draw(&random, 2) == 0 ? draw(&random, STEP_BYTES_MAX)
                                                 : draw(&random, 4) * SHA256_BLOCK_BYTES;
            jobs[i] = (struct sha256_job){&streams[i], slice_of(data[i] + lengths[i], bytes)};
            lengths[i] += bytes;
        }
        sha256_update_all_on(unit, jobs, count);
        for (unsigned i = 0; i < count; i++) {
            uint8_t value[SHA256_BYTES];
            uint8_t expected[SHA256_BYTES];
            sha256_value(&streams[i], value);
            if (memcmp(value, SHA256(data[i], lengths[i], expected), SHA256_BYTES) != 0)
                fail_msg("unit %d, stream %u of %u, seed %u", (int)unit, i, count, (unsigned)seed);
        }
    }
}

static void streams_side_by_side_have_the_values_they_have_alone(void **state)
{
    (void)state;
    for (unsigned unit = VECTOR_UNIT_ANY; unit <= vector_unit_best(); unit++)
        for (unsigned count = 0; count <= SHA256_LANES_MAX; count++)
            for (unsigned seed = 0; seed < SEEDS; seed++)
                update_together((enum vector_unit)unit, count, seed);
}

/* At 512 MiB the count of bits outgrows its lower word. */
static void the_length_is_carried_into_its_upper_word(void **state)
{
    (void)state;
    static const uint8_t data[3 * SHA256_BLOCK_BYTES] = {1};
    struct sha256 alone;
    struct sha256 streams[SHA256_LANES_MAX];
    struct sha256_job jobs[SHA256_LANES_MAX];
    sha256_init(&alone);
    alone.context.Nl = UINT32_MAX - 8 * SHA256_BLOCK_BYTES + 1;
    alone.context.Nh = 2;
    for (unsigned i = 0; i < SHA256_LANES_MAX; i++) {
        streams[i] = alone;
        jobs[i] = (struct sha256_job){&streams[i], slice_of(data, sizeof data)};
    }
    sha256_update_all_on(vector_unit_best(), jobs, SHA256_LANES_MAX);
    sha256_update(&alone, slice_of(data, sizeof data));
    uint8_t value[SHA256_BYTES];
    uint8_t expected[SHA256_BYTES];
    sha256_value(&streams[0], value);
    sha256_value(&alone, expected);
    assert_memory_equal(value, expected, SHA256_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(streams_side_by_side_have_the_values_they_have_alone),
        cmocka_unit_test(the_length_is_carried_into_its_upper_word),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
