/* The table of hosts: what is newest about each counts, in whatever order it is heard. */
#include "cluster/cluster.h"
#include "cluster/members.h"
#include "cluster/tombstones.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct member member_of(uint64_t node_id, const char *address)
{
    struct member member = {.node_id = node_id, .seat = node_id, .number = node_id, .starts = 1};
    snprintf(member.address, sizeof member.address, "%s", address);
    return member;
}

static bool put(struct members *members, const struct member *member)
{
    bool changed = false;
    assert_int_equal(members_put(members, member, &changed), OK);
    return changed;
}

static void the_latest_start_counts(void **state)
{
    (void)state;
    struct members members = {0};
    struct member member = member_of(7, "a:1");
    assert_true(put(&members, &member));
    assert_false(put(&members, &member));
    struct member old = member;
    member.starts = 2;
    snprintf(member.address, sizeof member.address, "b:1");
    assert_true(put(&members, &member));
    old.changes = 9; /* of an earlier start */
    assert_false(put(&members, &old));
    assert_string_equal(members_find(&members, 7)->address, "b:1");
    member.changes = 1;
    assert_true(put(&members, &member));
    assert_int_equal(members_find(&members, 7)->changes, 1);
    assert_int_equal(members.count, 1);
}

static void hosts_may_change_their_addresses_among_them(void **state)
{
    (void)state;
    struct members members = {0};
    struct member a = member_of(1, "a:1");
    struct member b = member_of(2, "b:1");
    put(&members, &a);
    put(&members, &b);
    a.starts = b.starts = 2;
    snprintf(a.address, sizeof a.address, "b:1");
    snprintf(b.address, sizeof b.address, "a:1");
    assert_true(put(&members, &a));
    assert_true(put(&members, &b));
    assert_int_equal(members_find_address(&members, "a:1")->node_id, 2);
    assert_int_equal(members_find_address(&members, "b:1")->node_id, 1);
}

static void a_host_that_comes_back_empty_takes_its_seat(void **state)
{
    (void)state;
    struct members members = {0};
    struct member first = member_of(1, "a:1");
    struct member other = member_of(50, "b:1");
    put(&members, &first);
    put(&members, &other);
    struct member second = member_of(3, "a:1");
    members_seat(&members, &second, 10);
    assert_int_equal(second.seat, 1);
    assert_int_equal(second.number, 51); /* the clock was behind */
    assert_true(put(&members, &second));
    assert_int_equal(members.count, 2);
    first.starts = 100;
    assert_false(put(&members, &first)); /* an old table, or the old drives */
    assert_null(members_find(&members, 1));
    assert_int_equal(members_find_seat(&members, first.seat)->node_id, 3);
    first.number = 900; /* as an earlier release numbers it again; it may come through any host */
    assert_false(put(&members, &first));
    struct member third = member_of(4, "c:1");
    members_seat(&members, &third, 1000);
    assert_int_equal(third.seat, 4);
    assert_int_equal(third.number, 1000);
    first = member_of(1, "d:1"); /* at a new address, it leaves the seat to its replacement */
    members_reseat(&members, &first);
    assert_true(put(&members, &first));
    assert_non_null(members_find(&members, 3));
}

static void only_a_new_host_takes_a_seat_on_its_own_word(void **state)
{
    (void)state;
    struct members members = {0};
    struct member holder = {.node_id = 3, .seat = 1, .number = 20, .starts = 1, .address = "a:1"};
    put(&members, &holder);
    holder.starts = 5;
    assert_true(members_trust_claim(&members, &holder, 3));
    struct member of_format_10 = {.node_id = 2, .seat = 1, .number = 30, .starts = 1};
    assert_true(members_trust_claim(&members, &of_format_10, 2));
    of_format_10.starts += UINT64_C(1) << 32; /* it joins after a recovery */
    assert_true(members_trust_claim(&members, &of_format_10, 2));
    of_format_10.starts += 2;
    assert_false(members_trust_claim(&members, &of_format_10, 2));
    struct member restarted = {.node_id = 4, .starts = 2, .address = "a:1"};
    members_seat(&members, &restarted, 40);
    assert_true(members_trust_claim(&members, &restarted, 4));
}

static void only_an_earlier_member_vouches_for_a_doubtful_entry(void **state)
{
    (void)state;
    struct members members = {0};
    struct member holder = {.node_id = 3, .seat = 1, .number = 20, .starts = 1, .address = "a:1"};
    struct member claim = {.node_id = 2, .seat = 1, .number = 30, .starts = 3};
    struct member earlier = member_of(10, "b:1");
    struct member later = member_of(40, "c:1");
    put(&members, &holder);
    put(&members, &earlier);
    put(&members, &later);
    assert_true(members_trust_claim(&members, &claim, earlier.node_id));
    assert_false(members_trust_claim(&members, &claim, later.node_id));
    assert_false(members_trust_claim(&members, &claim, 99)); /* such as a gateway */
}

static void a_replacement_is_told_from_a_host_that_has_rejoined(void **state)
{
    (void)state;
    struct members members = {0};
    struct member first = member_of(1, "a:1");
    struct member second = member_of(2, "a:1");
    struct member third = member_of(3, "a:1");
    put(&members, &first);
    assert_false(members_is_replacement(&members, &first));
    members_seat(&members, &second, 10);
    put(&members, &second);
    assert_true(members_is_replacement(&members, &second));
    members_seat(&members, &third, 20);
    put(&members, &third);
    assert_true(members_is_replacement(&members, &third));
    member_leave_seat(&second);
    put(&members, &second);
    assert_true(members_is_replacement(&members, &third));
    assert_false(members_is_replacement(&members, &second));
}

static void a_full_table_takes_no_other_host(void **state)
{
    (void)state;
    struct members members = {0};
    bool changed = false;
    for (uint64_t i = 1; i <= CLUSTER_HOSTS_MAX; i++) {
        char address[16];
        snprintf(address, sizeof address, "s%u:1", (unsigned)i);
        struct member member = member_of(i, address);
        assert_true(put(&members, &member));
    }
    struct member one_more = member_of(999, "t:1");
    assert_int_equal(members_put(&members, &one_more, &changed), ERR_LIMIT);
    assert_false(changed);
    struct member again = member_of(998, "s3:1");
    members_seat(&members, &again, 0);
    assert_true(put(&members, &again));
    assert_null(members_find(&members, 3));
}

static void the_largest_table_fits_a_request_and_the_host_file(void **state)
{
    (void)state;
    enum { HOST_FILE_OVERHEAD_BYTES = 64 };
    struct members members = {.count = CLUSTER_HOSTS_MAX};
    for (uint32_t i = 0; i < members.count; i++) {
        members.of[i] = (struct member){
            .node_id = i + 1, .number = UINT64_MAX, .starts = UINT64_MAX, .changes = UINT64_MAX};
        memset(members.of[i].address, 'a', HOST_ADDRESS_BYTES_MAX - 1);
    }
    AUTO_VALUE(bytes) text = {.max = RPC_HEAD_BYTES_MAX};
    struct codec codec = codec_writer(&text);
    members_walk(&codec, &members);
    assert_int_equal(codec_finish(&codec, "members"), OK);
    assert_true(text.bytes + HOST_FILE_OVERHEAD_BYTES <= CLUSTER_KEPT_BYTES_MAX);
}

/* --- any order --- */

enum { HOSTS = 4, LIVES = 6, ROUNDS = 300 };

static int compare(const void *a, const void *b)
{
    const struct member *x = a;
    const struct member *y = b;
    return (x->seat > y->seat) - (x->seat < y->seat);
}

/* The entries that hosts had over their lives, each of which was said to somebody. */
static uint32_t live(unsigned *seed, struct member out[HOSTS * LIVES])
{
    struct members all = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < HOSTS * LIVES; i++) {
        char address[16];
        snprintf(address, sizeof address, "s%u:1", i % HOSTS);
        struct member *known = members_find_address(&all, address);
        struct member member = known != NULL ? *known : member_of(100 + i, address);
        if (known == NULL || rand_r(seed) % 3 == 0) {
            member = member_of(100 + i, address);
            members_seat(&all, &member, i);
        } else if (rand_r(seed) % 2 == 0) {
            member.starts++;
            member.changes = 0;
        } else {
            member.changes++;
        }
        assert_true(put(&all, &member));
        out[count++] = member;
    }
    return count;
}

static void tables_are_equal_in_whatever_order_they_hear(void **state)
{
    (void)state;
    for (unsigned round = 1; round <= ROUNDS; round++) {
        struct member entries[HOSTS * LIVES];
        unsigned seed = round;
        uint32_t count = live(&seed, entries);
        struct members tables[2] = {0};
        for (uint32_t i = 0; i < count; i++)
            put(&tables[0], &entries[i]);
        for (uint32_t left = count; left > 0; left--) {
            uint32_t at = (uint32_t)rand_r(&seed) % left;
            put(&tables[1], &entries[at]);
            put(&tables[1], &entries[(uint32_t)rand_r(&seed) % left]); /* some twice */
            entries[at] = entries[left - 1];
        }
        for (unsigned i = 0; i < 2; i++)
            qsort(tables[i].of, tables[i].count, sizeof tables[i].of[0], compare);
        assert_int_equal(tables[0].count, HOSTS);
        assert_memory_equal(&tables[0], &tables[1], sizeof tables[0]);
    }
}

static void a_table_is_read_as_it_was_written(void **state)
{
    (void)state;
    struct members members = {0};
    for (uint64_t i = 1; i <= 3; i++) {
        char address[16];
        snprintf(address, sizeof address, "s%u:9100", (unsigned)i);
        struct member member = member_of(i << 60, address);
        memset(member.key, (int)i, sizeof member.key);
        put(&members, &member);
    }
    AUTO_VALUE(bytes) text = {.max = 1 << 16};
    struct codec writer = codec_writer(&text);
    members_walk(&writer, &members);
    assert_int_equal(codec_finish(&writer, "members"), OK);
    struct members again = {0};
    struct codec reader = codec_reader(bytes_slice(&text));
    members_walk(&reader, &again);
    assert_int_equal(codec_finish(&reader, "members"), OK);
    assert_memory_equal(&members, &again, sizeof members);
    for (size_t bytes = 0; bytes < text.bytes; bytes++) {
        reader = codec_reader(slice_first(bytes_slice(&text), bytes));
        members_walk(&reader, &again);
        assert_int_equal(codec_finish(&reader, "members"), ERR_CORRUPT);
    }
}

static void a_tombstone_covers_a_host_and_its_predecessors_but_no_successor(void **state)
{
    (void)state;
    struct member removed = {.node_id = 7, .seat = 3, .number = 20, .address = "s1:9100"};
    struct tombstones tombstones = {.count = 1};
    tombstones_put(&tombstones, 1, &removed);
    struct members members = {.count = 4,
                              .of = {removed,
                                     {.node_id = 3, .seat = 3, .number = 10},
                                     {.node_id = 9, .seat = 3, .number = 30},
                                     {.node_id = 5, .seat = 5, .number = 1}}};
    assert_true(tombstones_prune(&tombstones, &members, 5));
    assert_int_equal(members.count, 2);
    assert_non_null(members_find(&members, 9));
    assert_non_null(members_find(&members, 5));
    assert_false(tombstones_prune(&tombstones, &members, 5));
    assert_true(tombstones_have_address(&tombstones, "s1:9100"));
    assert_false(tombstones_have_address(&tombstones, "s2:9100"));
    assert_false(tombstones_have_id(&tombstones, 0)); /* a host with empty drives */
}

static void the_latest_tombstones_are_stored_and_damage_is_detected(void **state)
{
    (void)state;
    static const uint64_t counts[] = {1, TOMBSTONES_MAX - 1, TOMBSTONES_MAX,
                                      3 * TOMBSTONES_MAX + 5};
    for (unsigned i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        struct tombstones written = {.count = counts[i]};
        struct tombstones read;
        for (uint64_t n = written.count; n > 0; n--)
            tombstones_put(&written, n, &(struct member){.node_id = 1000 + n});
        AUTO_VALUE(bytes) text = {.max = TOMBSTONES_BYTES_MAX};
        tombstones_encode(&written, &text);
        assert_int_equal(tombstones_decode(bytes_slice(&text), &read), OK);
        for (uint64_t n = 1; n <= written.count; n++)
            assert_int_equal(tombstones_have_id(&read, 1000 + n),
                             n + TOMBSTONES_MAX > written.count);
        text.data[text.bytes / 2] ^= 1;
        assert_int_equal(tombstones_decode(bytes_slice(&text), &read), ERR_CORRUPT);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tombstone_covers_a_host_and_its_predecessors_but_no_successor),
        cmocka_unit_test(the_latest_tombstones_are_stored_and_damage_is_detected),
        cmocka_unit_test(the_latest_start_counts),
        cmocka_unit_test(hosts_may_change_their_addresses_among_them),
        cmocka_unit_test(a_host_that_comes_back_empty_takes_its_seat),
        cmocka_unit_test(only_a_new_host_takes_a_seat_on_its_own_word),
        cmocka_unit_test(only_an_earlier_member_vouches_for_a_doubtful_entry),
        cmocka_unit_test(a_replacement_is_told_from_a_host_that_has_rejoined),
        cmocka_unit_test(a_full_table_takes_no_other_host),
        cmocka_unit_test(the_largest_table_fits_a_request_and_the_host_file),
        cmocka_unit_test(tables_are_equal_in_whatever_order_they_hear),
        cmocka_unit_test(a_table_is_read_as_it_was_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
