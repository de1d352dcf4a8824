/* Name lookups on real reactors, with a DNS that is slow or does not respond for some names. */
#include "base/mem.h"
#include "cluster/no_secret.h"
#include "runtime/deadline.h"
#include "runtime/stream.h"
#include "runtime/sync.h"
#include <netdb.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "runtime/program.h"

enum { ATTEMPTS = 200, SILENT_HOSTS = 7, SLOW_MS = 1200 };

static atomic_bool is_silent;
static atomic_uint lookup_count;
static _Atomic(const char *) dns_response;

typeof(getaddrinfo) real_getaddrinfo __asm__("__real_getaddrinfo");
typeof(getaddrinfo) fake_getaddrinfo __asm__("__wrap_getaddrinfo");

int fake_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                     struct addrinfo **out_found)
{
    lookup_count++;
    while (strstr(host, "silent") != NULL && is_silent)
        usleep(1000);
    if (strcmp(host, "slow") == 0)
        usleep(SLOW_MS * 1000);
    const char *address = dns_response;
    return address != NULL ? real_getaddrinfo(address, service, hints, out_found) : EAI_NONAME;
}

static int reset_dns(void **state)
{
    (void)state;
    is_silent = true;
    lookup_count = 0;
    dns_response = "127.0.0.2";
    return 0;
}

static void retry_silent_name(struct io *io, void *argument)
{
    bool *out_found = argument;
    for (unsigned i = 0; i < ATTEMPTS; i++)
        assert_true(
            !WITH_TIMEOUT(io, IO_NS_PER_MS, stream_resolves_to(io, "silent:1", "127.0.0.2")));
    *out_found = stream_resolves_to(io, "healthy:1", "127.0.0.2");
    is_silent = false;
}

static void retries_of_a_silent_name_delay_no_other_name(void **state)
{
    (void)state;
    bool found = false;
    run_program(1, retry_silent_name, &found);
    assert_true(found);
    assert_int_equal(lookup_count, 2);
}

static void count_if_found(struct io *io, void *argument)
{
    *(unsigned *)argument += stream_resolves_to(io, "silent:1", "127.0.0.2");
}

static void look_up_together(struct io *io, void *argument)
{
    struct fiber_group callers;
    fiber_group_init(&callers);
    is_silent = true;
    for (unsigned i = 0; i < ATTEMPTS; i++)
        assert_true(fiber_group_spawn(io, &callers, count_if_found, argument) == OK);
    is_silent = false;
    fiber_group_wait(io, &callers);
}

static void look_up_changing_name(struct io *io, void *argument)
{
    const char *const responses[] = {NULL, "127.0.0.2", "127.0.0.3"};
    unsigned *found_counts = argument;
    for (unsigned i = 0; i < 3; i++) {
        dns_response = responses[i];
        look_up_together(io, &found_counts[i]);
    }
}

static void concurrent_callers_share_a_result_that_is_not_kept(void **state)
{
    (void)state;
    unsigned found_counts[3] = {0};
    const unsigned expected[3] = {0, ATTEMPTS, 0};
    run_program(1, look_up_changing_name, found_counts);
    assert_memory_equal(found_counts, expected, sizeof expected);
    assert_int_equal(lookup_count, 3);
}

static void give_up_lookup(struct io *io, void *argument)
{
    (void)argument;
    assert_true(!WITH_TIMEOUT(io, IO_NS_PER_MS, stream_resolves_to(io, "silent:1", "127.0.0.2")));
}

static void look_up_on_two_reactors(struct io *io, void *argument)
{
    io_call(io, io_reactor(io, 1), give_up_lookup, NULL);
    look_up_together(io, argument);
}

static void a_lookup_that_another_reactor_gave_up_is_shared(void **state)
{
    (void)state;
    unsigned found_count = 0;
    run_program(2, look_up_on_two_reactors, &found_count);
    assert_int_equal(found_count, ATTEMPTS);
    assert_int_equal(lookup_count, 1);
}

static void judge_callers(struct io *io, void *argument)
{
    bool *is_listed = argument;
    struct host_list *list = mem_new(struct host_list);
    for (unsigned i = 0; i < SILENT_HOSTS; i++) {
        AUTO_STRING address = mem_format("silent%u:9100", i);
        assert_true(host_list_add(list, slice_of_text(address)) == OK);
    }
    assert_true(host_list_add(list, SLICE_LITERAL("slow:9100")) == OK);
    is_listed[0] = host_list_resolves_to(io, list, "127.0.0.2");
    is_listed[1] = host_list_resolves_to(io, list, "127.0.0.3");
    is_silent = false;
    mem_free(list);
}

static void a_slow_name_after_silent_ones_admits_its_host_only(void **state)
{
    (void)state;
    bool is_listed[2] = {false, true};
    run_program(1, judge_callers, is_listed);
    assert_true(is_listed[0]);
    assert_false(is_listed[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(retries_of_a_silent_name_delay_no_other_name, reset_dns),
        cmocka_unit_test_setup(concurrent_callers_share_a_result_that_is_not_kept, reset_dns),
        cmocka_unit_test_setup(a_lookup_that_another_reactor_gave_up_is_shared, reset_dns),
        cmocka_unit_test_setup(a_slow_name_after_silent_ones_admits_its_host_only, reset_dns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
