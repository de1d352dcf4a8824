/* What was deleted costs later iterators little (K5), and never what they show (K2). Both back
 * ends. */
#include "fixture.h"
#include "gaps.h"
#include <inttypes.h>
#include <pthread.h>
#include <rocksdb/c.h>
#include <string.h>

FIXTURE_LANE

struct store {
    char *directory;
    struct kv_memory_world *world;
    bool memory;
    struct kv *kv;
    rocksdb_perfcontext_t *passed; /* of this thread */
};

static void open_store(struct store *store)
{
    AUTO_STRING path = mem_format("%s/store", store->directory);
    const struct kv_options options = {.create = true};
    assert_int_equal(kv_open(store->memory ? kv_memory_provider(store->world) : kv_provider_rocks(),
                             the_lane(), path, &options, &store->kv),
                     OK);
}

static int setup(void **state, bool memory)
{
    struct store *store = mem_new(struct store);
    *store = (struct store){.directory = directory_new(),
                            .world = kv_memory_world_new(),
                            .memory = memory,
                            .passed = rocksdb_perfcontext_create()};
    open_store(store);
    *state = store;
    return 0;
}

static int setup_rocks(void **state)
{
    return setup(state, false);
}

static int setup_memory(void **state)
{
    return setup(state, true);
}

static int teardown(void **state)
{
    struct store *store = *state;
    kv_close(store->kv);
    kv_memory_world_free(store->world);
    rocksdb_perfcontext_destroy(store->passed);
    directory_remove(store->directory);
    mem_free(store);
    return 0;
}

/* Marks of deleted keys that this thread's iterators stepped over so far. */
static uint64_t passed(const struct store *store)
{
    rocksdb_set_perf_level(rocksdb_enable_count); /* the thread's first write has disabled it */
    return store->memory
               ? kv_memory_marks_passed(store->world)
               : rocksdb_perfcontext_metric(store->passed, rocksdb_internal_delete_skipped_count);
}

static void expect_passed(const struct store *store, uint64_t start, uint64_t max)
{
    uint64_t count = passed(store) - start;
    if (count > max)
        fail_msg("%" PRIu64 " marks were passed, not %" PRIu64, count, max);
}

static struct slice key_of(char room[32], const char *prefix, unsigned number)
{
    return slice_of(room, (size_t)snprintf(room, 32, "%s%06u", prefix, number));
}

enum { BATCH_KEYS = 50 };

static void put_many(struct kv *kv, const char *prefix, unsigned count)
{
    char room[32];
    AUTO(kv_batch) batch = kv_batch_new(kv);
    for (unsigned i = 0; i < count; i++) {
        kv_batch_put(batch, key_of(room, prefix, i), SLICE_LITERAL("v"));
        if (i % BATCH_KEYS == BATCH_KEYS - 1 || i == count - 1) {
            assert_int_equal(kv_write(the_lane(), kv, batch), OK);
            kv_batch_clear(batch);
        }
    }
}

/* Keys 0 to count - 1, the i-th being i * step + first, modulo count. */
static void delete_many(struct kv *kv, const char *prefix, unsigned count, unsigned first,
                        unsigned step)
{
    char room[32];
    for (unsigned i = 0; i < count; i++) {
        AUTO(kv_batch) batch = kv_batch_new(kv);
        kv_batch_delete(batch, key_of(room, prefix, (i * step + first) % count));
        assert_int_equal(kv_write(the_lane(), kv, batch), OK);
    }
}

static struct kv_iterator *iterate(struct kv *kv, struct kv_snapshot *snapshot, const char *from,
                                   const char *to)
{
    return kv_iterator_new(the_lane(), kv, snapshot, slice_of_text(from), slice_of_text(to));
}

static unsigned count_keys(struct kv *kv, struct kv_snapshot *snapshot, const char *from,
                           const char *to)
{
    unsigned count = 0;
    AUTO(kv_iterator) iterator = iterate(kv, snapshot, from, to);
    for (kv_iterator_seek(iterator, slice_of_text(from)); kv_iterator_valid(iterator);
         kv_iterator_next(iterator))
        count++;
    assert_int_equal(kv_iterator_error(iterator), OK);
    return count;
}

enum { MANY = 2000, FEW = 300 };

/* --- facts --- */

static void a_range_that_was_emptied_is_not_walked_again(void **state)
{
    static const struct {
        const char *from, *to, *key;
        unsigned first, step;
        bool ordered;
    } orders[] = {
        {"p", "q", "p/", 0, 1, true},               /* up */
        {"q", "r", "q/", MANY - 1, MANY - 1, true}, /* down */
        {"r", "s", "r/", 0, 7919, false},           /* to and fro */
    };
    struct store *store = *state;
    put_many(store->kv, "a/", 5);
    put_many(store->kv, "z/", 5);
    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++) {
        put_many(store->kv, orders[i].key, MANY);
        AUTO(kv_snapshot) before = kv_snapshot_new(store->kv);
        delete_many(store->kv, orders[i].key, MANY, orders[i].first, orders[i].step);
        uint64_t start = passed(store);
        assert_int_equal(count_keys(store->kv, NULL, orders[i].from, orders[i].to), 0);
        if (!orders[i].ordered)
            start = passed(store); /* the first who asks finds much of it */
        assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), 10);
        assert_int_equal(count_keys(store->kv, NULL, orders[i].key, "zz"), 5);
        expect_passed(store, start, FEW);
        assert_int_equal(count_keys(store->kv, before, orders[i].from, orders[i].to), MANY);
    }
}

/* Its marks are too many for a writer's search, which must find the gaps beside them anyway. */
static void an_unscanned_table_costs_neither_writers_nor_its_neighbours(void **state)
{
    enum { UNSCANNED = 3 * MANY };
    struct store *store = *state;
    kv_set_unscanned(store->kv, 'q');
    put_many(store->kv, "p/", MANY);
    put_many(store->kv, "q/", UNSCANNED);
    put_many(store->kv, "r/", MANY);
    uint64_t start = passed(store);
    delete_many(store->kv, "q/", UNSCANNED, 0, 1);
    expect_passed(store, start, 0);
    put_many(store->kv, "q/last", 1);
    put_many(store->kv, "q/", 1);
    delete_many(store->kv, "q/last", 1, 0, 1);
    delete_many(store->kv, "p/", MANY, MANY - 1, MANY - 1);
    delete_many(store->kv, "r/", MANY, 0, 1);
    expect_passed(store, start, 4 * MANY);
    start = passed(store);
    assert_int_equal(count_keys(store->kv, NULL, "p", "q"), 0);
    assert_int_equal(count_keys(store->kv, NULL, "r", "s"), 0);
    expect_passed(store, start, FEW);
    assert_int_equal(count_keys(store->kv, NULL, "p", "s"), 1);
    start = passed(store); /* only the first iterator pays */
    assert_int_equal(count_keys(store->kv, NULL, "q", "r"), 1);
    expect_passed(store, start, FEW);
}

/* The same names come and go: what is remembered from last time must not be in the way. */
static void a_range_may_be_filled_again(void **state)
{
    struct store *store = *state;
    put_many(store->kv, "z/", 5);
    for (unsigned round = 0; round < 3; round++) {
        put_many(store->kv, "q/", MANY);
        assert_int_equal(count_keys(store->kv, NULL, "q", "r"), MANY);
        delete_many(store->kv, "q/", MANY, 0, round == 1 ? 7919 : 1);
        assert_int_equal(count_keys(store->kv, NULL, "q", "zz"), 5);
        uint64_t start = passed(store);
        assert_int_equal(count_keys(store->kv, NULL, "q", "zz"), 5);
        expect_passed(store, start, FEW);
    }
}

static void a_queue_costs_what_is_in_it(void **state)
{
    struct store *store = *state;
    char room[32];
    put_many(store->kv, "z/", 1);
    uint64_t start = passed(store);
    for (unsigned i = 0; i < MANY; i++) {
        AUTO(kv_batch) batch = kv_batch_new(store->kv);
        kv_batch_put(batch, key_of(room, "q/", i), SLICE_LITERAL("v"));
        assert_int_equal(kv_write(the_lane(), store->kv, batch), OK);
        AUTO(kv_iterator) iterator = iterate(store->kv, NULL, "q/", "q0");
        kv_iterator_seek(iterator, SLICE_LITERAL("q/"));
        assert_true(slice_equal(kv_iterator_key(iterator), key_of(room, "q/", i)));
        kv_batch_clear(batch);
        kv_batch_delete(batch, key_of(room, "q/", i));
        assert_int_equal(kv_write(the_lane(), store->kv, batch), OK);
    }
    expect_passed(store, start, 20 * MANY);
}

static void marks_left_on_disk_are_passed_once(void **state)
{
    struct store *store = *state;
    put_many(store->kv, "q/", MANY);
    put_many(store->kv, "r/", 1);
    assert_int_equal(kv_flush(the_lane(), store->kv), OK);
    delete_many(store->kv, "q/", MANY, 0, 1);
    assert_int_equal(kv_flush(the_lane(), store->kv), OK);
    kv_close(store->kv);
    open_store(store);
    assert_int_equal(count_keys(store->kv, NULL, "q/", "s"), 1);
    uint64_t start = passed(store);
    assert_int_equal(count_keys(store->kv, NULL, "q/", "s"), 1);
    assert_int_equal(count_keys(store->kv, NULL, "q/5", "s"), 1);
    expect_passed(store, start, FEW);
}

static void appends_before_an_emptied_range_are_cheap_and_leave_it_known(void **state)
{
    struct store *store = *state;
    char room[32];
    put_many(store->kv, "q/", MANY);
    put_many(store->kv, "z/", 1);
    delete_many(store->kv, "q/", MANY, 0, 1);
    assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), 1);
    uint64_t start = passed(store);
    for (unsigned i = 0; i < MANY; i++)
        put(store->kv, key_of(room, "p/", i), SLICE_LITERAL("v"));
    assert_in_range(passed(store) - start, 1, MANY);

    start = passed(store);
    put_text(store->kv, "r/0", "beyond the marks");
    assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), MANY + 2);
    expect_passed(store, start, FEW);
}

/* Each step adds a row and deletes the one before, so both sides of the new row have marks. */
static void a_moving_window_before_an_emptied_range_is_cheap(void **state)
{
    struct store *store = *state;
    put_many(store->kv, "q/", MANY);
    put_many(store->kv, "z/", 1);
    delete_many(store->kv, "q/", MANY, 0, 1);
    assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), 1);
    uint8_t counter[] = {'p', '/', 'r', 'o', 'w', 0, 0};
    uint64_t start = passed(store);
    for (unsigned i = 0; i < MANY; i++) {
        AUTO(kv_batch) batch = kv_batch_new(store->kv);
        kv_batch_delete(batch, slice_of(counter, sizeof counter));
        counter[5] = (uint8_t)((i + 1) >> 8);
        counter[6] = (uint8_t)(i + 1);
        kv_batch_put(batch, slice_of(counter, sizeof counter), SLICE_LITERAL("v"));
        assert_int_equal(kv_write(the_lane(), store->kv, batch), OK);
    }
    assert_in_range(passed(store) - start, 1, 4 * MANY);

    start = passed(store);
    assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), 2);
    expect_passed(store, start, FEW);
}

/* The last key resembles the appended ones, but lies beyond the marks. */
static void a_key_mistaken_for_an_append_costs_one_search(void **state)
{
    struct store *store = *state;
    char room[32];
    put_many(store->kv, "one/table/q/", MANY);
    put_many(store->kv, "z/", 1);
    delete_many(store->kv, "one/table/q/", MANY, 0, 1);
    assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), 1);
    for (unsigned i = 0; i < 5; i++)
        put(store->kv, key_of(room, "one/table/p/", i), SLICE_LITERAL("v"));
    put_text(store->kv, "one/table/r", "v");

    uint64_t start = passed(store);
    assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), 7);
    assert_in_range(passed(store) - start, MANY / 2, 2 * MANY);
    start = passed(store);
    assert_int_equal(count_keys(store->kv, NULL, "a", "zz"), 7);
    expect_passed(store, start, FEW);
}

/* A page by delimiter seeks from prefix to prefix. */
static void prefixes_with_deleted_keys_are_entered_at_their_first(void **state)
{
    enum { PREFIXES = 50, EACH = 200 };
    struct store *store = *state;
    char prefix[32];
    for (unsigned i = 0; i < PREFIXES; i++) {
        snprintf(prefix, sizeof prefix, "p%02u/", i);
        put_many(store->kv, prefix, EACH);
        delete_many(store->kv, prefix, EACH, 0, 1);
        snprintf(prefix, sizeof prefix, "p%02u/live", i);
        put_text(store->kv, prefix, "v");
    }
    for (int round = 0; round < 2; round++) {
        uint64_t start = passed(store);
        AUTO(kv_iterator) iterator = iterate(store->kv, NULL, "p", "q");
        for (unsigned i = 0; i < PREFIXES; i++) {
            snprintf(prefix, sizeof prefix, "p%02u/", i);
            kv_iterator_seek(iterator, slice_of_text(prefix));
            snprintf(prefix, sizeof prefix, "p%02u/live", i);
            assert_true(slice_equal_text(kv_iterator_key(iterator), prefix));
        }
        /* Those who come second pass fewer than one in ten. */
        if (round == 1)
            expect_passed(store, start, PREFIXES * EACH / 10);
    }
}

static uint64_t seeks_so_far(const struct store *store)
{
    rocksdb_set_perf_level(rocksdb_enable_count);
    return rocksdb_perfcontext_metric(store->passed, rocksdb_seek_on_memtable_count);
}

/* A listing by delimiter asks for the first key behind each prefix, again and again. */
static void keys_that_were_sought_before_are_known(void **state)
{
    struct store *store = *state;
    char room[32];
    put_many(store->kv, "p/", MANY);
    for (unsigned round = 0; round < 3; round++) {
        uint64_t before = seeks_so_far(store);
        AUTO(kv_iterator) iterator = iterate(store->kv, NULL, "p", "q");
        for (unsigned i = 0; i < MANY; i += 10) {
            struct slice key = key_of(room, "p/", i);
            kv_iterator_seek_key(iterator, slice_first(key, key.bytes - 1));
            assert_true(slice_equal(kv_iterator_key(iterator), key));
        }
        kv_iterator_free(TAKE(iterator));
        uint64_t seeks = seeks_so_far(store) - before;
        assert_in_range(seeks, round == 0 ? MANY / 10 : 0, round == 0 ? MANY : 10);
        /* What changes elsewhere changes nothing. */
        put(store->kv, key_of(room, "p/", 1005), SLICE_LITERAL("new"));
    }
}

/* --- the rules of gaps.h --- */

static void write_begin(struct gaps *gaps, struct bytes *keys, const char *key)
{
    AUTO_VALUE(bytes) cuts = {.max = 1000};
    bytes_clear(keys);
    gaps_note_key(keys, slice_of_text(key));
    gaps_write_begin(gaps, &(struct gaps_changes){.put_keys = bytes_slice(keys)}, &cuts);
}

static void delete_key(struct gaps *gaps, struct bytes *keys, const char *key)
{
    bytes_clear(keys);
    gaps_note_key(keys, slice_of_text(key));
    gaps_write_begin(gaps, &(struct gaps_changes){.deleted_keys = bytes_slice(keys)}, NULL);
    gaps_write_end(gaps);
}

static void found(struct gaps *gaps, struct gaps_search *search, const char *from, const char *to)
{
    gaps_search_found(gaps, search, slice_of_text(from), slice_of_text(to));
    gaps_search_end(gaps, search);
}

/* `to` NULL: in no gap. */
static void expect_gap(struct gaps *gaps, uint64_t point, const char *key, const char *to,
                       bool stops)
{
    AUTO_VALUE(bytes) edge = {.max = 1000};
    enum gaps_place place = gaps_up(gaps, point, slice_of_text(key), &edge);
    assert_int_equal(place, to == NULL ? GAPS_OUTSIDE : stops ? GAPS_STOP : GAPS_INSIDE);
    if (to != NULL)
        assert_true(slice_equal_text(bytes_slice(&edge), to));
}

static void a_search_learns_of_keys_put_meanwhile(void **unused)
{
    (void)unused;
    AUTO(gaps) gaps = gaps_new();
    AUTO_VALUE(bytes) keys = {.max = 1000};
    struct gaps_search search;
    write_begin(gaps, &keys, "d"); /* may not be visible yet when the search looks */
    gaps_search_begin(gaps, &search, SLICE_LITERAL("c"));
    gaps_write_end(gaps);
    write_begin(gaps, &keys, "b");
    found(gaps, &search, "a1", "z");
    gaps_write_end(gaps);
    expect_gap(gaps, GAPS_POINT_NOW, "a", NULL, false);
    expect_gap(gaps, GAPS_POINT_NOW, "b", NULL, false);
    expect_gap(gaps, GAPS_POINT_NOW, "b1", "d", false);
    expect_gap(gaps, GAPS_POINT_NOW, "d", NULL, false);
    expect_gap(gaps, GAPS_POINT_NOW, "e", NULL, false);
}

static void a_gap_is_not_for_those_who_came_before_it(void **unused)
{
    (void)unused;
    AUTO(gaps) gaps = gaps_new();
    AUTO_VALUE(bytes) keys = {.max = 1000};
    struct gaps_search search;
    uint64_t before = gaps_point(gaps);
    write_begin(gaps, &keys, "x"); /* and deletes "c", which `before` still shows */
    uint64_t during = gaps_point(gaps);
    gaps_search_begin(gaps, &search, SLICE_LITERAL("c"));
    found(gaps, &search, "a", "f");
    gaps_write_end(gaps);
    expect_gap(gaps, before, "c", NULL, false);
    expect_gap(gaps, during, "c", NULL, false);
    expect_gap(gaps, gaps_point(gaps), "c", "f", false);
    /* What overlaps is joined and as young as its youngest part. */
    uint64_t between = gaps_point(gaps);
    write_begin(gaps, &keys, "y");
    gaps_write_end(gaps);
    gaps_search_begin(gaps, &search, SLICE_LITERAL("f"));
    found(gaps, &search, "e", "h");
    assert_int_equal(gaps_count(gaps), 1);
    expect_gap(gaps, between, "b", NULL, false);
    expect_gap(gaps, gaps_point(gaps), "b", "h", false);
}

static void what_an_iterator_finds_is_kept_while_nothing_changes(void **unused)
{
    (void)unused;
    AUTO(gaps) gaps = gaps_new();
    AUTO_VALUE(bytes) keys = {.max = 1000};
    struct gaps_watch watch;
    gaps_watch_begin(gaps, &watch, SLICE_LITERAL("b"), SLICE_LITERAL("m"), false);
    delete_key(gaps, &keys, "a"); /* not within its bounds */
    gaps_watch_found(gaps, &watch, SLICE_LITERAL("c"), SLICE_LITERAL("f"), true);
    gaps_watch_found(gaps, &watch, SLICE_LITERAL("g"), SLICE_LITERAL("k"), true);
    expect_gap(gaps, gaps_point(gaps), "d", "f", true);
    delete_key(gaps, &keys, "f");
    expect_gap(gaps, gaps_point(gaps), "d", "f", false);
    expect_gap(gaps, gaps_point(gaps), "g", "k", true);
    gaps_watch_found(gaps, &watch, SLICE_LITERAL("k1"), SLICE_LITERAL("l"), true);
    expect_gap(gaps, gaps_point(gaps), "k1", NULL, false);
    gaps_watch_end(gaps, &watch);
    /* One that begins while a batch is written may see it or not. */
    write_begin(gaps, &keys, "k2");
    gaps_watch_begin(gaps, &watch, SLICE_LITERAL("b"), SLICE_LITERAL("m"), false);
    gaps_write_end(gaps);
    gaps_watch_found(gaps, &watch, SLICE_LITERAL("k1"), SLICE_LITERAL("l"), true);
    expect_gap(gaps, gaps_point(gaps), "k1", NULL, false);
    gaps_watch_end(gaps, &watch);
}

/* --- against a model --- */

enum { PLACES = 3000, ROUNDS = 200 };

struct view {
    struct kv_snapshot *snapshot;
    bool there[PLACES];
};

static void check_view(struct kv *kv, const struct view *view)
{
    char room[32];
    char start[32];
    unsigned at = (unsigned)random() % PLACES;
    AUTO(kv_iterator) iterator = iterate(kv, view->snapshot, "m", "n");
    kv_iterator_seek(iterator, key_of(start, "m", at));
    for (; at < PLACES; at++) {
        if (!view->there[at])
            continue;
        assert_true(kv_iterator_valid(iterator));
        assert_true(slice_equal(kv_iterator_key(iterator), key_of(room, "m", at)));
        kv_iterator_next(iterator);
    }
    assert_false(kv_iterator_valid(iterator));
    assert_int_equal(kv_iterator_error(iterator), OK);
    /* Keys alone, in steps of some places. */
    for (at = 0; at < PLACES; at += 1 + (unsigned)random() % 100) {
        kv_iterator_seek_key(iterator, key_of(start, "m", at));
        while (at < PLACES && !view->there[at])
            at++;
        assert_int_equal(kv_iterator_valid(iterator), at < PLACES);
        if (at == PLACES)
            break;
        assert_true(slice_equal(kv_iterator_key(iterator), key_of(room, "m", at)));
        if (random() % 4 == 0) {
            kv_iterator_settle(iterator);
            assert_true(slice_equal_text(kv_iterator_value(iterator), "v"));
        }
    }
}

static void iterators_agree_with_a_model_at_every_point(void **state)
{
    struct store *store = *state;
    char room[32];
    static struct view now;
    static struct view old[4];
    memset(&now, 0, sizeof now);
    memset(old, 0, sizeof old);
    srandom(3);
    for (unsigned round = 0; round < ROUNDS; round++) {
        AUTO(kv_batch) batch = kv_batch_new(store->kv);
        bool put = random() % 3 == 0;
        unsigned first = (unsigned)random() % PLACES;
        unsigned count = put ? (unsigned)random() % 20 : (unsigned)random() % 300;
        unsigned step = random() % 4 == 0 ? 13 : 1;
        for (unsigned i = 0, at = first; i < count; i++, at = (at + step) % PLACES) {
            now.there[at] = put;
            if (put)
                kv_batch_put(batch, key_of(room, "m", at), SLICE_LITERAL("v"));
            else
                kv_batch_delete(batch, key_of(room, "m", at));
        }
        assert_int_equal(kv_write(the_lane(), store->kv, batch), OK);
        check_view(store->kv, &now);
        struct view *view = &old[random() % 4];
        if (view->snapshot != NULL)
            check_view(store->kv, view);
        if (random() % 4 == 0) {
            kv_snapshot_free(view->snapshot);
            *view = now;
            view->snapshot = kv_snapshot_new(store->kv);
        }
    }
    for (int i = 0; i < 4; i++)
        kv_snapshot_free(old[i].snapshot);
}

/* --- beside a writer --- */

struct race {
    struct kv *kv;
    _Atomic bool over;
};

/* Each batch moves the one key to another place, over marks that it left there before. */
static void *keep_reading(void *argument)
{
    struct race *race = argument;
    while (!race->over) {
        assert_int_equal(count_keys(race->kv, NULL, "m", "n"), 1);
        AUTO(kv_iterator) iterator = iterate(race->kv, NULL, "m", "n");
        char room[32];
        unsigned count = 0;
        for (unsigned i = 0; i < 500; i += 100) {
            kv_iterator_seek_key(iterator, key_of(room, "m", i));
            bool valid = kv_iterator_valid(iterator);
            count +=
                valid && slice_compare(kv_iterator_key(iterator), key_of(room, "m", i + 100)) < 0;
        }
        assert_int_equal(count, 1);
    }
    return NULL;
}

static void a_key_that_moves_is_always_seen_once(void **state)
{
    struct store *store = *state;
    struct race race = {.kv = store->kv};
    char from[32];
    char to[32];
    pthread_t readers[2];
    unsigned at = 0;
    srandom(4);
    put(store->kv, key_of(from, "m", at), SLICE_LITERAL("v"));
    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, keep_reading, &race), 0);
    for (unsigned i = 0; i < 2000; i++) {
        AUTO(kv_batch) batch = kv_batch_new(store->kv);
        unsigned next = (unsigned)random() % 500;
        kv_batch_delete(batch, key_of(from, "m", at));
        kv_batch_put(batch, key_of(to, "m", next), SLICE_LITERAL("v"));
        assert_int_equal(kv_write(the_lane(), store->kv, batch), OK);
        at = next;
    }
    race.over = true;
    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_join(readers[i], NULL), 0);
}

#define BOTH(fact)                                                                                 \
    {"rocks: " #fact, fact, setup_rocks, teardown, NULL},                                          \
    {                                                                                              \
        "memory: " #fact, fact, setup_memory, teardown, NULL                                       \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_search_learns_of_keys_put_meanwhile),
        cmocka_unit_test(a_gap_is_not_for_those_who_came_before_it),
        cmocka_unit_test(what_an_iterator_finds_is_kept_while_nothing_changes),
        BOTH(a_range_that_was_emptied_is_not_walked_again),
        BOTH(an_unscanned_table_costs_neither_writers_nor_its_neighbours),
        BOTH(a_range_may_be_filled_again),
        BOTH(a_queue_costs_what_is_in_it),
        BOTH(marks_left_on_disk_are_passed_once),
        BOTH(appends_before_an_emptied_range_are_cheap_and_leave_it_known),
        BOTH(a_moving_window_before_an_emptied_range_is_cheap),
        BOTH(a_key_mistaken_for_an_append_costs_one_search),
        BOTH(prefixes_with_deleted_keys_are_entered_at_their_first),
        {"rocks: keys_that_were_sought_before_are_known", keys_that_were_sought_before_are_known,
         setup_rocks, teardown, NULL},
        BOTH(iterators_agree_with_a_model_at_every_point),
        BOTH(a_key_that_moves_is_always_seen_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
