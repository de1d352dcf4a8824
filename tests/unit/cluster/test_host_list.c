/* Lists of hosts, and which of them this one is. */
#include "cluster/host_list.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void addresses_have_one_form(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *address; /* NULL: refused */
    } cases[] = {
        {"s1.lan:9100", "s1.lan:9100"},
        {"S1.Lan:09100", "s1.lan:9100"},
        {"10.0.0.1:1", "10.0.0.1:1"},
        {"[::1]:65535", "[::1]:65535"},
        {"[FE80::A]:9", "[fe80::a]:9"},
        {"shale-0.shale:9100", "shale-0.shale:9100"},
        {"s1", NULL},
        {"s1:", NULL},
        {":9100", NULL},
        {"s1:0", NULL},
        {"s1:65536", NULL},
        {"s1:+1", NULL},
        {"::1:9100", NULL},
        {"[s1]:9100", NULL},
        {"s1..lan:9100", NULL},
        {".lan:9100", NULL},
        {"s1 :9100", NULL},
        {"http://s1:9100", NULL},
        {"", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char address[HOST_ADDRESS_BYTES_MAX] = "";
        enum err err = host_address_parse(slice_of_text(cases[i].text), address);
        assert_int_equal(err == OK, cases[i].address != NULL);
        if (cases[i].address != NULL)
            assert_string_equal(address, cases[i].address);
    }
}

static void names_of_any_length_are_bounded(void **state)
{
    (void)state;
    char text[HOST_NAME_BYTES_MAX + 8];
    char address[HOST_ADDRESS_BYTES_MAX];
    memset(text, 'a', sizeof text);
    memcpy(text + HOST_NAME_BYTES_MAX, ":65535", 7);
    assert_int_equal(host_address_parse(slice_of_text(text), address), OK);
    assert_string_equal(address, text);
    memset(text, 'a', sizeof text);
    memcpy(text + HOST_NAME_BYTES_MAX + 1, ":6553", 6);
    assert_int_equal(host_address_parse(slice_of_text(text), address), ERR_INVALID);
}

/* Hosts separated by spaces. */
static struct host_list list_of(const char *text)
{
    struct host_list list = {0};
    for (struct slice rest = slice_of_text(text); rest.bytes > 0;) {
        struct slice host = slice_first(rest, slice_find(rest, ' '));
        assert_int_equal(host_list_add(&list, host), OK);
        rest = slice_skip(rest, host.bytes < rest.bytes ? host.bytes + 1 : host.bytes);
    }
    return list;
}

static void a_list_holds_each_host_once(void **state)
{
    (void)state;
    struct host_list list = {0};
    for (unsigned i = 0; i < CLUSTER_HOSTS_MAX; i++) {
        char text[] = "s??:9100";
        text[1] = (char)('a' + i / 26);
        text[2] = (char)('a' + i % 26);
        assert_int_equal(host_list_add(&list, slice_of_text(text)), OK);
        assert_int_equal(host_list_add(&list, slice_of_text(text)), ERR_EXISTS);
    }
    assert_int_equal(host_list_add(&list, slice_of_text("saa:9101")), ERR_LIMIT);
    assert_int_equal(host_list_add(&list, slice_of_text("SAA:9100")), ERR_EXISTS);
    assert_int_equal(list.count, CLUSTER_HOSTS_MAX);
}

static void lists_in_another_order_differ(void **state)
{
    (void)state;
    struct host_list a = list_of("s1:1 s2:1 s3:1");
    struct host_list same = list_of("S1:1 s2:01 s3:1");
    struct host_list other = list_of("s1:1 s3:1 s2:1");
    struct host_list shorter = list_of("s1:1 s2:1");
    assert_true(host_list_hash(&a) == host_list_hash(&same));
    assert_true(host_list_hash(&a) != host_list_hash(&other));
    assert_true(host_list_hash(&a) != host_list_hash(&shorter));
}

static void a_host_finds_itself(void **state)
{
    (void)state;
    static const struct {
        const char *list, *given, *host_name;
        const char *address; /* NULL: refused, with a reason */
        uint32_t own;
    } cases[] = {
        {"s1.lan:9100 s2.lan:9100", NULL, "s2", "s2.lan:9100", 1},
        {"s1.lan:9100 s2.lan:9100", NULL, "S2.LAN", "s2.lan:9100", 1},
        {"s1:9100 s2:9100", NULL, "s1.lan", "s1:9100", 0},
        {"shale-0.shale:9100 shale-1.shale:9100", NULL, "shale-1", "shale-1.shale:9100", 1},
        /* "s1" is no beginning of "s10" */
        {"s1:9100 s10:9100", NULL, "s10", "s10:9100", 1},
        /* the fourth host of three joins */
        {"s1.lan:9100 s2.lan:9100", NULL, "s4", "s4.lan:9100", HOST_OUTSIDE},
        {"s1.lan:9100 s2.lan:9100", NULL, "s4.other", "s4.other:9100", HOST_OUTSIDE},
        {"s1:9100 s2:9100", NULL, "s4", "s4:9100", HOST_OUTSIDE},
        {"s1.lan:9100 s2.net:9100", NULL, "s4", NULL, 0},
        {"s1:9100 s2:9101", NULL, "s4", NULL, 0},
        {"10.0.0.1:9100 10.0.0.2:9100", NULL, "s1", NULL, 0},
        {"10.0.0.1:9100 10.0.0.2:9100", "10.0.0.2:9100", "s1", "10.0.0.2:9100", 1},
        {"10.0.0.1:9100 10.0.0.2:9100", "10.0.0.3:9100", "s1", "10.0.0.3:9100", HOST_OUTSIDE},
        {"10.0.0.1:9100 10.0.0.2:9100", "10.0.0.3", "s1", NULL, 0},
        /* two processes of one machine */
        {"s1:9100 s1:9101", NULL, "s1", NULL, 0},
        {"s1:9100 s1:9101", "s1:9101", "s1", "s1:9101", 1},
        {"s1:9100 s2:9100", NULL, "my laptop", NULL, 0},
        {"s1:9100 s2:9100", NULL, "", NULL, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct host_list list = list_of(cases[i].list);
        char reason[HOST_REASON_BYTES] = "";
        enum err err = host_list_find_own(&list, cases[i].given, cases[i].host_name, reason);
        assert_int_equal(err, cases[i].address != NULL ? OK : ERR_INVALID);
        assert_int_equal(reason[0] != '\0', err != OK);
        if (err != OK)
            continue;
        assert_string_equal(list.own_address, cases[i].address);
        assert_int_equal(list.own, cases[i].own);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(addresses_have_one_form),
        cmocka_unit_test(names_of_any_length_are_bounded),
        cmocka_unit_test(a_list_holds_each_host_once),
        cmocka_unit_test(lists_in_another_order_differ),
        cmocka_unit_test(a_host_finds_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
