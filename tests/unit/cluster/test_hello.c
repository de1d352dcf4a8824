/* Who is let in by another host, and what the others are told. */
#include "hello.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static const char secret[] = "a secret of the test, long enough";
static const uint8_t key[HOST_KEY_BYTES] = {7};

/* The host that is called: of cluster 1, node 10. It knows node 20, in its third start. */
static const struct hello own = {.cluster_id = {1}, .node_id = 10, .life = 100, .starts = 5};
static const struct members members = {
    .count = 1,
    .of = {{.node_id = 20, .key = {7}, .starts = 3, .life = 200, .address = "s2:9100"}}};

/* The reason, or "" when it is let in. */
static void judge(struct hello hello, const uint8_t of_key[HOST_KEY_BYTES], const char *with,
                  bool is_member, const char *reason)
{
    AUTO_VALUE(bytes) said = {.max = 1000};
    bool member = false;
    hello_prove(&hello, slice_of_text(with), of_key);
    enum err err =
        hello_judge(&own, &members, slice_of_text(secret), &hello, of_key, &member, &said);
    assert_int_equal(err, reason[0] == '\0' ? OK : ERR_MISMATCH);
    assert_int_equal(member && err == OK, is_member);
    bytes_append(&said, SLICE_LITERAL("\0"));
    if (strstr((const char *)said.data, reason) == NULL)
        fail_msg("%s: is not in: %s", reason, (const char *)said.data);
}

static void members_and_new_hosts_are_let_in(void **state)
{
    (void)state;
    const struct hello known = {.cluster_id = {1}, .node_id = 20, .life = 200, .starts = 3};
    const struct hello again = {.cluster_id = {1}, .node_id = 20, .life = 201, .starts = 4};
    const struct hello joined = {.cluster_id = {1}, .node_id = 30, .life = 300, .starts = 1};
    const struct hello empty = {.life = 300};
    judge(known, key, secret, true, "");
    judge(again, key, secret, true, "");
    judge(again, (uint8_t[HOST_KEY_BYTES]){0}, secret, true, ""); /* with --cluster-plain */
    judge(joined, key, secret, true, "");
    judge(empty, key, secret, false, "");
}

static void the_incarnation_travels_under_the_proof(void **state)
{
    (void)state;
    struct hello sent = {.cluster_id = {1}, .node_id = 30, .life = 300, .starts = 1};
    struct hello received = {0};
    AUTO_VALUE(bytes) text = {.max = 1000};
    AUTO_VALUE(bytes) said = {.max = 1000};
    bool member = false;
    sent.incarnation = SLICE_LITERAL("first");
    hello_prove(&sent, slice_of_text(secret), key);
    struct codec writer = codec_writer(&text);
    hello_walk(&writer, &sent);
    struct codec reader = codec_reader(bytes_slice(&text));
    hello_walk(&reader, &received);
    assert_int_equal(codec_finish(&reader, "hello"), OK);
    assert_true(slice_equal(received.incarnation, sent.incarnation));
    assert_int_equal(
        hello_judge(&own, &members, slice_of_text(secret), &received, key, &member, &said), OK);
    received.incarnation = SLICE_LITERAL("other");
    assert_int_equal(
        hello_judge(&own, &members, slice_of_text(secret), &received, key, &member, &said),
        ERR_MISMATCH);
}

static void the_recovered_layout_requires_an_incarnation(void **state)
{
    (void)state;
    /* Version 2, then zeros: the ids, the start count, the incarnation's length, the proof. */
    uint8_t text[1 + CLUSTER_ID_BYTES + 8 + 8 + 1 + 1 + HELLO_PROOF_BYTES] = {2};
    struct hello received = {0};
    struct codec reader = codec_reader(slice_of(text, sizeof text));
    hello_walk(&reader, &received);
    assert_int_equal(codec_finish(&reader, "hello"), ERR_CORRUPT);
}

static void others_hear_why_not(void **state)
{
    (void)state;
    static const uint8_t other_key[HOST_KEY_BYTES] = {8};
    const struct hello known = {.cluster_id = {1}, .node_id = 20, .life = 200, .starts = 3};
    struct hello hello = known;
    judge(hello, key, "another secret that is long enough", false, "SHALE_CLUSTER_SECRET");
    judge(hello, other_key, secret, false, "key has changed");
    judge(hello, (uint8_t[HOST_KEY_BYTES]){0}, secret, false, "key has changed");
    hello.cluster_id[0] = 2;
    judge(hello, key, secret, false, "different clusters");
    hello = known;
    hello.starts = 2;
    judge(hello, key, secret, true, ""); /* the same process, before it advanced its count */
    hello.life = 201;
    judge(hello, key, secret, false, "outdated copies");
    hello = known;
    hello.life = 201;
    judge(hello, key, secret, false, "outdated copies");
    hello = known;
    hello.node_id = own.node_id;
    judge(hello, key, secret, false, "copies of the other's");
    hello = known;
    hello.life = own.life;
    judge(hello, key, secret, false, "connected to itself");
}

/* Nobody can use a hello that it heard with a key of its own. */
static void a_proof_is_for_one_key(void **state)
{
    (void)state;
    static const uint8_t other_key[HOST_KEY_BYTES] = {8};
    struct hello hello = {.life = 300};
    AUTO_VALUE(bytes) said = {.max = 1000};
    bool member = false;
    hello_prove(&hello, slice_of_text(secret), key);
    assert_int_equal(
        hello_judge(&own, &members, slice_of_text(secret), &hello, other_key, &member, &said),
        ERR_MISMATCH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_and_new_hosts_are_let_in),
        cmocka_unit_test(the_incarnation_travels_under_the_proof),
        cmocka_unit_test(the_recovered_layout_requires_an_incarnation),
        cmocka_unit_test(others_hear_why_not),
        cmocka_unit_test(a_proof_is_for_one_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
