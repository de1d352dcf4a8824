/* Lists with a selection: they have every matching row, and read few others. */
#include "base/array.h"
#include "meta/iterators.h"
#include "meta/key_options.h"
#include "object_fixture.h"

static uint64_t add_bucket(const char *name, const char *policy)
{
    struct bucket bucket;
    EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT(name), NAME, NAME, &bucket));
    if (policy != NULL)
        EXPECT_OK(meta_bucket_config_put(NULL, the.client, bucket.id, BUCKET_CONFIG_POLICY,
                                         TEXT(policy)));
    return bucket.id;
}

static void expect_buckets(struct selection selection, const char *expected)
{
    AUTO_VALUE(bytes) names = {.max = 4096};
    AUTO_VALUE(bucket_iterator)
    buckets = {.client = the.client, .looks_up = true, .selection = selection, .expected_count = 1};
    while (bucket_iterator_next(NULL, &buckets))
        bytes_append_format(&names, "%s ", buckets.bucket->name);
    EXPECT_OK(buckets.err);
    bytes_append_byte(&names, 0);
    assert_string_equal((const char *)names.data, expected);
}

static void expect_term(enum selection_term term, const char *text, const char *expected)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    selection_add(&terms, term, TEXT(text));
    expect_buckets(selection_of(0, &terms), expected);
}

static void a_word_selects_the_policies_that_can_mean_it(void **state)
{
    (void)state;
    open_world();
    add_bucket("arn", "{\"AWS\":\"arn:aws:iam::1:user/path/ann\",\"Resource\":\"arn/*\"}");
    add_bucket("bare", "{\"AWS\": [\"bob\", \"ldap:ou=a/b\"]}");
    add_bucket("everybody", "{\"Principal\":\"*\"}");
    add_bucket("session", "{\"AWS\":\"arn:aws:sts::1:assumed-role/ann/laptop\"}");
    expect_term(SELECT_WORD, "ann", "arn session ");
    expect_term(SELECT_WORD, "ldap:ou=a/b", "bare ");
    expect_term(SELECT_WORD, "*", "everybody ");
    expect_term(SELECT_WORD, "an", "");
    add_bucket("escaped", "{\"AWS\":\"\\u0061nn\"}");
    expect_term(SELECT_WORD, "ann", "arn escaped session ");
    close_world();
}

static void names_and_prefixes_select_buckets(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "a-1", "a-10", "a-2", "b", "b-1", "c"};
    open_world();
    for (size_t i = 0; i < COUNT_OF(names); i++)
        add_bucket(names[i], NULL);
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    selection_add(&terms, SELECT_NAME, TEXT("b"));
    selection_add(&terms, SELECT_NAME, TEXT("a-1"));
    selection_add(&terms, SELECT_NAME, TEXT("absent"));
    expect_buckets(selection_of(0, &terms), "a-1 b ");
    selection_add(&terms, SELECT_PREFIX, TEXT("a-1"));
    selection_add(&terms, SELECT_PREFIX, TEXT("b-"));
    selection_add(&terms, SELECT_NAME, TEXT("c"));
    expect_buckets(selection_of(0, &terms), "a-1 a-10 b b-1 c ");
    while (!terms.overflow)
        selection_add(&terms, SELECT_NAME, TEXT("too-many"));
    assert_false(selection_of(0, &terms).is_narrowed);
    close_world();
}

static void a_selection_follows_changes(void **state)
{
    (void)state;
    struct selection tagged = selection_of_kinds(BUCKET_CONFIG_BIT(BUCKET_CONFIG_TAGS));
    open_world();
    uint64_t id = add_bucket("first", "\"ann\"");
    expect_buckets(tagged, "");
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, id, BUCKET_CONFIG_TAGS, TAGS));
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, id, BUCKET_CONFIG_POLICY, TEXT("\"bob\"")));
    expect_buckets(tagged, "first ");
    expect_term(SELECT_WORD, "ann", "");
    expect_term(SELECT_WORD, "bob", "first ");
    EXPECT_OK(meta_bucket_delete(NULL, the.client, TEXT("first"), 0));
    add_bucket("first", "\"ann\"");
    expect_buckets(tagged, "");
    expect_term(SELECT_WORD, "ann", "first ");
    close_world();
}

static uint32_t count_users(const char *word, uint64_t *out_reads)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    selection_add(&terms, SELECT_WORD, TEXT(word));
    AUTO_VALUE(access_iterator)
    users = {.client = the.client, .kind = ACCESS_USER, .selection = selection_of(0, &terms)};
    uint64_t before = kv_memory_totals(the.cluster.world).reads;
    uint32_t count = 0;
    while (access_iterator_next(NULL, &users))
        count++;
    EXPECT_OK(users.err);
    *out_reads = kv_memory_totals(the.cluster.world).reads - before;
    return count;
}

static void selected_users_come_in_pages_and_spare_the_others(void **state)
{
    (void)state;
    enum { USERS = 5 * META_ACCESS_LIST_MAX };
    uint64_t reads = 0;
    open_world();
    for (uint32_t i = 0; i < USERS; i++) {
        AUTO_STRING name = mem_format("user-%u", i);
        AUTO_STRING record = mem_format("[\"%s\",\"own-%u\"]", i % 2 == 0 ? "even" : "odd", i);
        EXPECT_OK(meta_access_put(NULL, the.client, ACCESS_USER, TEXT(name), TEXT(record)));
    }
    assert_int_equal(count_users("even", &reads), USERS / 2);
    assert_int_equal(count_users("own-7", &reads), 1);
    assert_in_range(reads, 1, 3);
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_word_selects_the_policies_that_can_mean_it),
        cmocka_unit_test(names_and_prefixes_select_buckets),
        cmocka_unit_test(a_selection_follows_changes),
        cmocka_unit_test(selected_users_come_in_pages_and_spare_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
