/* The size at which a download's window settles. */
#include "read_window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS UINT64_C(1000000)

static void the_window_follows_the_bottleneck(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        struct piece_times times; /* fetch, yield, stall, consume */
        uint32_t local_count, cluster_count;
    } cases[] = {
        {"page cache", {MS / 5, 0, MS / 5, MS / 100}, 2, 2},
        {"busy reactor", {40 * MS, 30 * MS, 10 * MS, MS}, 2, 2},
        {"distant source", {20 * MS, 0, 20 * MS, MS}, 32, 32},
        {"a seek for each piece", {20 * MS, 0, 10 * MS, 10 * MS}, 32, 2},
        {"long queue", {2000 * MS - 1, 0, 500 * MS, MS}, 32, 4},
        {"slow client", {20 * MS, 0, 20 * MS, 900 * MS}, 2, 2},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct read_window local = {.is_local = true}, cluster = {0};
        for (unsigned piece = 0; piece < 50; piece++) {
            read_window_update(&local, cases[i].times);
            read_window_update(&cluster, cases[i].times);
        }
        if (local.piece_count != cases[i].local_count ||
            cluster.piece_count != cases[i].cluster_count)
            fail_msg("%s: %u and %u pieces", cases[i].name, local.piece_count, cluster.piece_count);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_window_follows_the_bottleneck)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
