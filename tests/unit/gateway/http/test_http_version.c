/* Which versions of libmicrohttpd the server trusts, against docs/reference/s3-compatibility.md. */
#include "gateway/http.h"
#include "http_version.h"

#include <microhttpd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const char *installed;

/* Takes the place of the library's function. */
const char *MHD_get_version(void)
{
    return installed;
}

static void internals_are_used_only_in_known_versions(void **state)
{
    (void)state;
    static const struct {
        const char *version;
        bool starts, is_known, is_lenient;
    } cases[] = {
        {"0.9.75", true, true, true},    {"0.9.77", true, true, true},
        {"1.0.0", true, true, false},    {"1.0.10", true, true, false},
        {"1.0.11", true, false, false},  {"1.0.100", true, false, false},
        {"1.1.0", true, false, false},   {"0.9.74", false, false, false},
        {"0.9.78", false, false, false}, {"0.9.7", false, false, false},
        {"2.0.0", false, false, false},  {"10.0.0", false, false, false},
        {"", false, false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        installed = cases[i].version;
        assert_int_equal(http_servers_check(NULL, 0), cases[i].starts ? OK : ERR_UNSUPPORTED);
        assert_int_equal(http_library_is_known(), cases[i].is_known);
        assert_int_equal(http_library_is_lenient(), cases[i].is_lenient);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(internals_are_used_only_in_known_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
