/* The test suite of RFC 1321, streams cut anywhere, and many streams side by side. */
#include "base/text.h"
#include "md5_lanes.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { DATA_BYTES = 3000 };

static void md5_of(struct slice data, uint8_t out[MD5_BYTES])
{
    struct md5 md5;
    md5_init(&md5);
    md5_update(&md5, data);
    md5_value(&md5, out);
}

static void fill(uint8_t *data, size_t bytes, unsigned seed)
{
    for (size_t i = 0; i < bytes; i++)
        data[i] = (uint8_t)((i + seed) * (i + 3 * seed) / 7);
}

static void values_of_the_rfc(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *md5;
    } cases[] = {
        {"", "d41d8cd98f00b204e9800998ecf8427e"},
        {"a", "0cc175b9c0f1b6a831c399e269772661"},
        {"abc", "900150983cd24fb0d6963f7d28e17f72"},
        {"message digest", "f96b697d7cb7938d525a2f31aaf161d0"},
        {"abcdefghijklmnopqrstuvwxyz", "c3fcd3d76192e4007dfb496cca67e13b"},
        {"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789",
         "d174ab98d277d9f5a5611c2c9f419d9f"},
        {"12345678901234567890123456789012345678901234567890123456789012345678901234567890",
         "57edf4a22be3c955ac49da2e2107b67a"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint8_t value[MD5_BYTES];
        char hex[2 * MD5_BYTES + 1];
        md5_of(slice_of_text(cases[i].text), value);
        text_hex(slice_of(value, sizeof value), hex);
        assert_string_equal(hex, cases[i].md5);
    }
}

static void a_stream_may_be_cut_anywhere(void **state)
{
    (void)state;
    uint8_t data[200];
    fill(data, sizeof data, 1);
    for (size_t bytes = 0; bytes <= sizeof data; bytes++) {
        uint8_t expected[MD5_BYTES];
        md5_of(slice_of(data, bytes), expected);
        for (size_t cut = 0; cut <= bytes; cut++) {
            struct md5 md5;
            uint8_t value[MD5_BYTES];
            md5_init(&md5);
            md5_update(&md5, slice_of(data, cut));
            md5_value(&md5, value); /* changes nothing */
            md5_update(&md5, slice_of(data + cut, bytes - cut));
            md5_value(&md5, value);
            assert_memory_equal(value, expected, MD5_BYTES);
        }
    }
}

/* Streams of different lengths, each begun by a few bytes of its own. */
static void advance_together(enum vector_unit unit, unsigned count, size_t bytes_max)
{
    static uint8_t data[MD5_LANES_MAX][DATA_BYTES];
    struct md5 streams[MD5_LANES_MAX];
    struct md5_job jobs[MD5_LANES_MAX];
    size_t lengths[MD5_LANES_MAX];
    size_t left = 0;
    for (unsigned i = 0; i < count; i++) {
        fill(data[i], DATA_BYTES, i);
        size_t begun = i % 3 * 37;
        lengths[i] = i == 5 ? begun : DATA_BYTES - i * (count * 13 % 190);
        md5_init(&streams[i]);
        md5_update(&streams[i], slice_of(data[i], begun));
        jobs[i] = (struct md5_job){&streams[i], slice_of(data[i] + begun, lengths[i] - begun)};
        left += jobs[i].data.bytes;
    }
    while (left > 0) {
        size_t before = left;
        md5_advance_on(unit, jobs, count, bytes_max);
        left = 0;
        for (unsigned i = 0; i < count; i++)
            left += jobs[i].data.bytes;
        assert_true(left < before);
    }
    for (unsigned i = 0; i < count; i++) {
        uint8_t value[MD5_BYTES];
        uint8_t expected[MD5_BYTES];
        md5_value(&streams[i], value);
        md5_of(slice_of(data[i], lengths[i]), expected);
        assert_memory_equal(value, expected, MD5_BYTES);
    }
}

static void streams_side_by_side_have_the_values_they_have_alone(void **state)
{
    (void)state;
    static const size_t steps[] = {64, 100, 640, DATA_BYTES};
    for (unsigned unit = VECTOR_UNIT_ANY; unit <= vector_unit_best(); unit++)
        for (unsigned count = 0; count <= MD5_LANES_MAX; count++)
            for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++)
                advance_together((enum vector_unit)unit, count, steps[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_of_the_rfc),
        cmocka_unit_test(a_stream_may_be_cut_anywhere),
        cmocka_unit_test(streams_side_by_side_have_the_values_they_have_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
