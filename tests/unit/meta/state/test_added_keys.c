/* Comparisons of snapshots in buckets with more new keys than a cover can name (I731). */
#include "seeds.h"
#include "snapshot_fixture.h"

enum { KEYS = 400, SNAPSHOTS = 4, ROUNDS = 12 };

static uint64_t random_state;

static uint32_t draw(uint32_t bound)
{
    random_state = random_state * 6364136223846793005 + 1442695040888963407;
    return (uint32_t)(random_state >> 33) % bound;
}

struct name {
    char text[200];
};

/* They ascend with the number. Some start with others, and some are longer than a prefix. */
static struct name name_of(uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "%03u/%0*u%s", number / 20, number % 100 < 20 ? 150 : 1,
             number % 20 / 2, number % 2 == 0 ? "" : "/more");
    return name;
}

static void put_key(const char *key, uint32_t contents)
{
    struct object_put put = {.bucket_id = the.bucket.id,
                             .key = TEXT(key),
                             .bytes = sizeof contents,
                             .inline_bytes = slice_of(&contents, sizeof contents)};
    memcpy(put.etag.md5, &contents, sizeof contents);
    EXPECT_OK(meta_object_put(NULL, the.client, &put, &(struct object_written){0}));
}

struct contents {
    uint64_t generation;
    uint32_t of[KEYS]; /* 0: the key has no object */
};

static void expect_differences(const struct contents *from, const struct contents *to)
{
    struct list_query query = {
        .bucket_id = the.bucket.id, .snapshot = from->generation, .max = 1 + draw(100)};
    AUTO(list_page) page = NULL;
    uint32_t next = 0;
    do {
        AUTO(list_page) former = TAKE(page);
        if (former != NULL)
            query.after = former->entries[former->count - 1].key;
        EXPECT_OK(meta_snapshot_diff(NULL, the.client, &query, to->generation, &page));
        for (uint32_t i = 0; i < page->count; i++, next++) {
            while (next < KEYS && from->of[next] == to->of[next])
                next++;
            assert_true(slice_equal_text(page->entries[i].key, name_of(next).text));
        }
    } while (page->truncated);
    for (; next < KEYS; next++)
        assert_int_equal(from->of[next], to->of[next]);
}

static void change_keys(struct contents *now)
{
    uint32_t first = draw(KEYS);
    uint32_t spread = 1 + draw(KEYS);
    for (uint32_t count = draw(2) == 0 ? draw(3) : draw(120); count > 0; count--) {
        uint32_t number = (first + draw(spread)) % KEYS;
        now->of[number] = draw(3) == 0 ? 0 : 1 + draw(UINT32_MAX / 2);
        if (now->of[number] != 0)
            put_key(name_of(number).text, now->of[number]);
        else
            EXPECT_OK(meta_object_delete(NULL, the.client, the.bucket.id,
                                         TEXT(name_of(number).text), &(struct write_conditions){0},
                                         &(bool){false}));
    }
}

static void run_history(void)
{
    struct contents now = {0};
    struct contents snapshots[SNAPSHOTS] = {0};
    for (uint32_t round = 0; round < ROUNDS; round++) {
        struct contents *slot = &snapshots[draw(SNAPSHOTS)];
        char name[] = {(char)('a' + round), '\0'};
        if (slot->generation != 0) {
            delete_snapshot(slot->generation);
            slot->generation = 0;
        } else {
            *slot = now;
            slot->generation = take_snapshot(name);
        }
        if (round == ROUNDS / 2)
            split(name_of(1 + draw(KEYS - 1)).text);
        change_keys(&now);
        for (uint32_t i = 0; i < SNAPSHOTS; i++) {
            if (snapshots[i].generation == 0)
                continue;
            const struct contents *other = &snapshots[draw(SNAPSHOTS)];
            expect_differences(&snapshots[i], other->generation != 0 ? other : &now);
        }
    }
    for (uint32_t i = 0; i < SNAPSHOTS; i++) {
        if (snapshots[i].generation != 0)
            delete_snapshot(snapshots[i].generation);
    }
    assert_int_equal(total_rows(TABLE_ADDED_KEYS), 0);
}

static void a_comparison_finds_every_added_key(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 20) {
        random_state = seed;
        open_world();
        run_history();
        close_world();
    }
}

static uint64_t reads_of_comparison(uint32_t key_count)
{
    open_world();
    for (uint32_t i = 0; i < key_count; i++)
        put_key(name_of(i).text, 1);
    struct list_query query = {
        .bucket_id = the.bucket.id, .snapshot = take_snapshot("old"), .max = 10};
    put_key(name_of(7).text, 2);
    put_key("000/new", 2);
    put_key("new", 2);
    AUTO(list_page) page = NULL;
    uint64_t before = kv_memory_totals(the.cluster.world).reads;
    EXPECT_OK(meta_snapshot_diff(NULL, the.client, &query, 0, &page));
    uint64_t reads = kv_memory_totals(the.cluster.world).reads - before;
    assert_int_equal(page->count, 3);
    close_world();
    return reads;
}

static void a_comparison_costs_the_same_with_20_times_the_keys(void **state)
{
    (void)state;
    assert_in_range(reads_of_comparison(2000), 1, reads_of_comparison(100) + 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_comparison_finds_every_added_key),
        cmocka_unit_test(a_comparison_costs_the_same_with_20_times_the_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
