/* Switches and other choices in settings. */
#include "base/array.h"
#include "base/choice.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void a_switch_is_on_or_off_or_refused(void **state)
{
    static const char *const spellings[][2] = {
        {"off", "on"},
        {"False", "TRUE"},
        {"no", "Yes"},
        {"0", "1"},
        {"n", "Y"},
        {"F", "t"},
        {"disable", "enable"},
        {"Disabled", "Enabled"},
        {"false\r", "true\r\n"},
        {" no ", "\tyes "},
    };
    static const char *const others[] = {"",      "\r", "\"false\"", "'no'", "false # x", "none",
                                         "flase", "2",  "00",        "of",   "on off"};
    (void)state;
    for (size_t i = 0; i < 2 * COUNT_OF(spellings); i++) {
        bool on = i % 2 == 0;
        assert_int_equal(switch_parse(spellings[i / 2][i % 2], &on), OK);
        assert_int_equal(on, i % 2);
    }
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        bool on = false;
        if (switch_parse(others[i], &on) != ERR_INVALID)
            fail_msg("'%s' was accepted", others[i]);
    }
}

static void a_choice_gets_the_spelling_of_its_list(void **state)
{
    static const char *const cases[][3] = {
        {"error warn info", "INFO", "info"},
        {"error warn info", "Warning\r", "warn"},
        {"error warn info", "inf", ""},
        {"error warn info", "warn info", ""},
        {"error warn info", "", ""},
        {"ObjectWriter other", "objectwriter", "ObjectWriter"},
        {"on|off|auto", "true", "on"},
        {"on|off|auto", "0", "off"},
        {"on|off|auto", "Auto", "auto"},
        {"off jwt", "true", ""},
        {"off default", "None", "off"},
        {"off default", "false", "off"},
        {"off default", "0", ""}, /* it could be an amount */
        {"", "a", ""},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct slice choice = {0};
        enum err err = choice_parse(cases[i][1], slice_of_text(cases[i][0]), &choice);
        if (!slice_equal_text(choice, cases[i][2]) || (err == OK) != (choice.bytes > 0))
            fail_msg("'%s' was misread among '%s'", cases[i][1], cases[i][0]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_switch_is_on_or_off_or_refused),
        cmocka_unit_test(a_choice_gets_the_spelling_of_its_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
