/* Whose requests the admin listener serves. */
#include "admin_guard.h"

#include "base/bytes.h"
#include "base/text.h"
#include "gateway/exchange_memory.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

struct headers {
    const char *host, *origin, *site;
};

static void begin(struct memory_exchange *memory, const struct headers *headers)
{
    const char *const names[] = {"Host", "Origin", "Sec-Fetch-Site"};
    const char *const values[] = {headers->host, headers->origin, headers->site};
    memory_exchange_init(memory, "POST", SLICE_LITERAL("/scrub"), slice_of(NULL, 0), 0);
    for (unsigned i = 0; i < 3; i++) {
        if (values[i] != NULL)
            memory_exchange_header(memory, names[i], slice_of_text(values[i]));
    }
}

static void pages_get_nothing_by_any_way(void **unused)
{
    (void)unused;
    static const char *const names[] = {"shale.example"};
    static const struct admin_guard guard = {.hosts = names, .host_count = 1};
    static const struct {
        struct headers headers;
        bool passes;
    } cases[] = {
        {{.host = "127.0.0.1:9001"}, true},
        {{.host = "10.1.2.3"}, true}, /* a probe by the address of a pod */
        {{.host = "[::1]:9001"}, true},
        {{.host = "[2001:db8::7]"}, true},
        {{.host = "localhost:9001"}, true},
        {{.host = "LOCALHOST.:9001"}, true},
        {{.host = "Shale.Example:9001"}, true},
        {{.host = NULL}, true}, /* HTTP/1.0, which no browser speaks */
        {{.host = "rebound.example:9001"}, false},
        {{.host = "127.0.0.1.rebound.example"}, false},
        {{.host = "localhost.rebound.example"}, false},
        {{.host = "xlocalhost"}, false},
        {{.host = "x.shale.example"}, false},
        {{.host = "[rebound.example]"}, false},
        {{.host = "."}, false},
        {{.host = "127.0.0.1:9001", .origin = "http://127.0.0.1:9001"}, true},
        {{.host = "shale.example", .origin = "https://shale.example"}, true},
        {{.host = "127.0.0.1:9001", .origin = "http://127.0.0.1:8080"}, false},
        {{.host = "127.0.0.1:9001", .origin = "http://page.example"}, false},
        {{.host = "127.0.0.1:9001", .origin = "null"}, false},
        {{.host = "127.0.0.1:9001", .origin = ""}, false},
        {{.host = "127.0.0.1:9001", .site = "same-origin"}, true},
        {{.host = "127.0.0.1:9001", .site = "none"}, true},
        {{.host = "127.0.0.1:9001", .site = "same-site"}, false},
        {{.host = "127.0.0.1:9001", .site = "cross-site"}, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct memory_exchange memory;
        begin(&memory, &cases[i].headers);
        bool passes = admin_guard_refuses(&guard, &memory.exchange) == NULL;
        if (passes != cases[i].passes)
            print_error("case %zu: %s\n", i, cases[i].headers.host);
        assert_int_equal(passes, cases[i].passes);
        memory_exchange_deinit(&memory);
    }
}

static void credentials_are_whole_or_nothing(void **unused)
{
    (void)unused;
    static const struct {
        const char *scheme, *credentials;
        bool known;
    } cases[] = {
        {"Basic ", "operator:correct horse:battery", true},
        {"basic ", "operator:correct horse:battery", true},
        {"Bearer ", "operator:correct horse:battery", false},
        {"Basic ", "operator:correct horse:batter", false},
        {"Basic ", "operator:correct horse:battery ", false},
        {"Basic ", "operator", false},
        {"Basic ", "", false},
        {"Basic ", ":", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct memory_exchange memory;
        AUTO_VALUE(bytes) value = {.max = 1024};
        bytes_append_text(&value, cases[i].scheme);
        text_base64(&value, slice_of_text(cases[i].credentials));
        begin(&memory, &(struct headers){.host = "localhost"});
        assert_false(admin_guard_knows(&memory.exchange, "operator", "correct horse:battery"));
        memory_exchange_header(&memory, "Authorization", bytes_slice(&value));
        assert_int_equal(admin_guard_knows(&memory.exchange, "operator", "correct horse:battery"),
                         cases[i].known);
        memory_exchange_deinit(&memory);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_get_nothing_by_any_way),
        cmocka_unit_test(credentials_are_whole_or_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
