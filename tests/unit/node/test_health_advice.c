/* Status names the part of the metadata that is at fault, and that part's remedy. */
#include "health_advice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static const struct tolerance TARGET = {1, 1, 0};

/* A group on three hosts: ok, degraded, lost, thin (one voter), absent, or unknown. */
static struct assessment part(char state)
{
    struct tolerance_layout layout = {.host_count = 3};
    struct fragment voters[3];
    uint32_t offline = state == 'd' ? 1 : state == 'l' ? 2 : 0;
    uint32_t count = state == 't' ? 1 : 3;
    if (state == '-')
        return assessment_empty(TARGET);
    if (state == '?')
        return (struct assessment){.target = TARGET};
    for (uint32_t i = 0; i < 3; i++) {
        layout.hosts[i] = (struct tolerance_host){.id = i, .drives = 1};
        voters[i] =
            (struct fragment){.host = i, .state = i < offline ? FRAGMENT_OFFLINE : FRAGMENT_GOOD};
    }
    return assessment_of(voters, count, count / 2 + 1, &layout, TARGET);
}

/* The root, the acceptors and the ranges; then '!' if the lease is refused. */
static struct metadata_parts parts_of(const char *states)
{
    return (struct metadata_parts){.root = part(states[0]),
                                   .acceptors = part(states[1]),
                                   .ranges = part(states[2]),
                                   .is_lease_refused = states[3] == '!'};
}

static void the_advice_names_the_part_at_fault(void **state)
{
    (void)state;
    static const struct {
        const char *parts;
        enum redundancy_state state;
        const char *says, *omits;
    } cases[] = {
        {"l--", REDUNDANCY_UNAVAILABLE, "shale recover", "register"},
        {"lol", REDUNDANCY_UNAVAILABLE, "shale recover", "range"},
        {"lo?", REDUNDANCY_UNAVAILABLE, "shale recover", "range"},
        {"llo", REDUNDANCY_UNAVAILABLE, "acceptors; if they are gone for good, run `shale recover",
         "range"},
        {"olo", REDUNDANCY_UNAVAILABLE, "--reset-register", "voters"},
        {"dll!", REDUNDANCY_UNAVAILABLE, "--reset-register", "--dry-run"},
        {"?l?", REDUNDANCY_UNAVAILABLE, "--reset-register", "another host"},
        {"ooo!", REDUNDANCY_UNAVAILABLE, "shale admin ready", "voters"},
        {"d-l", REDUNDANCY_UNAVAILABLE, "shale recover", "shale meta"},
        {"o-l", REDUNDANCY_UNAVAILABLE, "recovery was interrupted", "accept"},
        {"o-?", REDUNDANCY_UNKNOWN, "shale recover", "another host"},
        {"?-?", REDUNDANCY_UNKNOWN, "query another host", "range"},
        {"ddd", REDUNDANCY_BELOW_TARGET, "hold metadata voters", "range"},
        {"tod", REDUNDANCY_BELOW_TARGET, "hold voters of key ranges", "wait"},
        {"odt", REDUNDANCY_BELOW_TARGET, "hold the register's acceptors", "voters"},
        {"t-o", REDUNDANCY_BELOW_TARGET, "wait for metadata voters", "range"},
        {"o-t", REDUNDANCY_BELOW_TARGET, "wait for voters of key ranges", "bring back"},
        {"oto", REDUNDANCY_BELOW_TARGET, "wait for the register's acceptors", "voters"},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct metadata_parts parts = parts_of(cases[i].parts);
        struct assessment whole = metadata_assess(&parts);
        assert_int_equal(assessment_state(&whole), cases[i].state);
        assert_non_null(strstr(metadata_advice(&parts), cases[i].says));
        assert_null(strstr(metadata_advice(&parts), cases[i].omits));
    }
}

static void the_whole_is_no_safer_than_any_part(void **state)
{
    (void)state;
    for (const char *root = "odlt?"; *root != '\0'; root++) {
        for (const char *acceptors = "odlt-"; *acceptors != '\0'; acceptors++) {
            for (const char *ranges = "odlt?-"; *ranges != '\0'; ranges++) {
                const char states[] = {*root, *acceptors, *ranges, '\0'};
                struct metadata_parts parts = parts_of(states);
                struct assessment whole = metadata_assess(&parts);
                bool is_ok = strspn(states, "o-") == 3;
                assert_int_equal(whole.tolerates.hosts, strchr(states, 'l') != NULL ? -1 : is_ok);
                assert_int_equal(assessment_state(&whole) == REDUNDANCY_OK, is_ok);
                assert_int_equal(metadata_advice(&parts) == NULL, is_ok);
            }
        }
    }
}

static void unknown_data_is_blamed_on_the_leader_only_while_the_metadata_serves(void **state)
{
    (void)state;
    struct assessment unknown = part('?');
    struct assessment degraded = part('d');
    struct metadata_parts serving = parts_of("d-d");
    struct metadata_parts stopped = parts_of("o-l");
    assert_non_null(strstr(metadata_data_advice(&serving, &unknown), "metadata leader"));
    assert_non_null(strstr(metadata_data_advice(&stopped, &unknown), "metadata is available"));
    assert_string_equal(metadata_data_advice(&stopped, &degraded),
                        assessment_data_advice(&degraded));
}

static void replacement_is_advised_only_if_the_others_have_everything(void **state)
{
    (void)state;
    static const struct {
        enum faulty_part part;
        char data, metadata;
        bool is_in_doubt, is_advised;
    } cases[] = {
        {PART_OFFLINE, 'd', 'd', false, true},
        {PART_OFFLINE, 'o', 'o', false, true}, /* it has been rebuilt elsewhere */
        {PART_OFFLINE, '-', 'd', false, true},
        {PART_OFFLINE, 'l', 'd', false, false},
        {PART_OFFLINE, 'd', 'l', false, false},
        {PART_OFFLINE, '?', 'd', false, false},
        {PART_OFFLINE, 'd', '?', false, false},
        {PART_OFFLINE, 't', 'd', false, false}, /* the audit has counted on its only copy */
        {PART_OFFLINE, 'd', 'd', true, false},
        {PART_SERVING_DRIVE, 'o', 'o', false, true},
        {PART_SERVING_DRIVE, 'd', 'o', false, false},
        {PART_SERVING_DRIVE, 'o', 'd', false, false},
        {PART_SERVING_DRIVE, 't', 'o', false, false},
        {PART_SERVING_DRIVE, '-', 't', false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct assessment data = part(cases[i].data), metadata = part(cases[i].metadata);
        const char *advice =
            replacement_advice(cases[i].part, &data, &metadata, cases[i].is_in_doubt);
        assert_int_equal(strstr(advice, "replaced") != NULL, cases[i].is_advised);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_advice_names_the_part_at_fault),
        cmocka_unit_test(the_whole_is_no_safer_than_any_part),
        cmocka_unit_test(unknown_data_is_blamed_on_the_leader_only_while_the_metadata_serves),
        cmocka_unit_test(replacement_is_advised_only_if_the_others_have_everything),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
