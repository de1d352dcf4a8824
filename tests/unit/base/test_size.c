/* Sizes in arguments. */
#include "base/size.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void sizes_are_read_exactly(void **state)
{
    static const struct {
        const char *text;
        uint64_t bytes;
    } cases[] = {
        {"0", 0},
        {"123", 123},
        {"123.0", 123},
        {"123B", 123},
        {"1kB", 1000},
        {"1KiB", 1024},
        {"10GiB", 10737418240},
        {"10gi", 10737418240},
        {"10G", 10000000000},
        {"500M", 500000000},
        {"1.5t", 1500000000000},
        {"500 GB", 500000000000},
        {"1.5TiB", 1649267441664},
        {"0.001KiB", 1},
        {" 4GIB\r", 4294967296},
        {"2.05PB", 2050000000000000},
        {"18446744073709551615", UINT64_MAX},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t bytes = 0;
        assert_int_equal(size_parse(cases[i].text, &bytes), OK);
        assert_int_equal(bytes, cases[i].bytes);
    }
}

static void malformed_and_huge_sizes_are_refused(void **state)
{
    static const char *const cases[] = {
        "",      "GiB",    "-1",     "10X",       "1.5",   "1.GiB",    ".5GiB",
        "1,5GB", "10GiBs", "10 XiB", "1.2345GiB", "1e9GB", "16384PiB", "18446744073709551616"};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t bytes = 0;
        if (size_parse(cases[i], &bytes) != ERR_INVALID)
            fail_msg("'%s' was accepted", cases[i]);
    }
}

static void rates_are_sizes_that_cannot_be_bits(void **state)
{
    static const struct {
        const char *text;
        uint64_t bytes; /* 0: refused */
    } cases[] = {{"50MB", 50000000}, {"50mb/s", 50000000}, {"1MiB/S\r", 1 << 20},
                 {"7/s", 7},         {"50Mb", 0},          {"1Gib/s", 0},
                 {"/s", 0},          {"1MB/h", 0}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t bytes = 0;
        assert_int_equal(size_parse_rate(cases[i].text, &bytes) == OK, cases[i].bytes != 0);
        assert_int_equal(bytes, cases[i].bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sizes_are_read_exactly),
        cmocka_unit_test(malformed_and_huge_sizes_are_refused),
        cmocka_unit_test(rates_are_sizes_that_cannot_be_bits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
