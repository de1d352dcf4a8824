/* The page for a link that does not work, against the promises of gateway/link_page.h. */
#include "gateway/exchange_memory.h"
#include "gateway/link_page.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void only_a_browser_that_navigates_gets_a_page(void **state)
{
    (void)state;
    static const struct {
        const char *method, *accept;
        bool upgrades, wanted;
    } cases[] = {
        {"GET", "text/html,application/xhtml+xml,*/*;q=0.8", true, true},
        {"GET", "text/html, image/gif, image/jpeg, *; q=.2", false, false}, /* Java */
        {"GET", "image/webp,*/*", true, false},
        {"GET", NULL, true, false},
        {"HEAD", "text/html", true, false},
        {"POST", "text/html", true, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_VALUE(memory_exchange) memory = {0};
        memory_exchange_init(&memory, cases[i].method, SLICE_LITERAL("/b/k"), slice_of("", 0), 0);
        if (cases[i].accept != NULL)
            memory_exchange_header(&memory, "Accept", slice_of_text(cases[i].accept));
        if (cases[i].upgrades)
            memory_exchange_header(&memory, "Upgrade-Insecure-Requests", SLICE_LITERAL("1"));
        memory_exchange_header(&memory, "Host", SLICE_LITERAL("h"));
        assert_int_equal(memory_exchange_ready(&memory, NULL), S3_OK);
        assert_int_equal(link_page_is_wanted(&memory.exchange), cases[i].wanted);
    }
}

static bool has(const struct memory_exchange *memory, const char *text)
{
    return memmem(memory->answer.data, memory->answer.bytes, text, strlen(text)) != NULL;
}

static void the_page_explains_the_status_and_repeats_nothing_of_the_request(void **state)
{
    (void)state;
    static const struct {
        unsigned status;
        bool has_expired;
        const char *words;
    } cases[] = {{403, true, "has expired"},
                 {403, false, "does not work"},
                 {404, false, "does not exist"},
                 {503, false, "Try again"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_VALUE(memory_exchange) memory = {0};
        memory_exchange_init(&memory, "GET", SLICE_LITERAL("/b/payroll"), slice_of("", 0), 4096);
        memory_exchange_header(&memory, "Host", SLICE_LITERAL("payroll"));
        assert_int_equal(memory_exchange_ready(&memory, NULL), S3_OK);
        link_page_respond(NULL, &memory.exchange, cases[i].status, "SomeCode",
                          cases[i].has_expired);
        assert_int_equal(memory.exchange.status, cases[i].status);
        assert_true(has(&memory, cases[i].words) && has(&memory, "SomeCode"));
        assert_false(has(&memory, "payroll"));
        assert_true(
            slice_equal_text(memory_exchange_answer_header(&memory, "cache-control"), "no-store"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_browser_that_navigates_gets_a_page),
        cmocka_unit_test(the_page_explains_the_status_and_repeats_nothing_of_the_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
