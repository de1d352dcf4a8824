/* New bytes follow the free space, the size at which volumes are sealed, and the volume map. */
#include "base/mem.h"
#include "open_set.h"
#include "volume_map.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { WIDTH = 6, DRIVES_MAX = 16 };
#define MIB (UINT64_C(1) << 20)
#define TIB (UINT64_C(1) << 40)
static const struct redundancy PROFILE = {4, 2};
static const struct spread_rule RULE = {.host_failures = 2};

/* One drive per host, and as many open volumes as drives. */
struct model {
    struct spread_drive drives[DRIVES_MAX];
    uint32_t slots[DRIVES_MAX];
    uint32_t volumes[DRIVES_MAX][META_SHARDS_MAX];
    uint32_t count;
    uint64_t random;
};

static struct open_set set_of(const struct model *model)
{
    return (struct open_set){{model->drives, model->count}, model->slots};
}

static void adjust(struct model *model, const uint32_t *volume, int delta)
{
    for (unsigned slot = 0; slot < WIDTH; slot++)
        model->slots[volume[slot]] += (uint32_t)delta;
}

static void open_volume(struct model *model, uint32_t *out_volume)
{
    assert_true(open_set_draw(set_of(model), RULE, PROFILE, &model->random, out_volume));
    adjust(model, out_volume, 1);
}

static void add_drives(struct model *model, uint32_t count, uint64_t free_bytes)
{
    uint32_t before = model->count;
    for (; model->count < before + count; model->count++)
        model->drives[model->count] =
            (struct spread_drive){.site = {.host = model->count + 1}, .free_bytes = free_bytes};
    for (uint32_t i = before; i < model->count; i++)
        open_volume(model, model->volumes[i]);
}

/* One pass of the coordinator; returns how many volumes it replaced. */
static uint32_t improve(struct model *model)
{
    uint32_t replaced = 0;
    for (uint32_t i = 0; i < model->count; i++) {
        uint32_t candidate[META_SHARDS_MAX];
        adjust(model, model->volumes[i], -1);
        assert_true(open_set_draw(set_of(model), RULE, PROFILE, &model->random, candidate));
        if (open_set_improves(set_of(model), model->volumes[i], candidate, WIDTH)) {
            memcpy(model->volumes[i], candidate, sizeof candidate);
            replaced++;
        }
        adjust(model, model->volumes[i], 1);
    }
    return replaced;
}

static void new_drives_get_their_share_in_one_pass_and_then_nothing_changes(void **unused)
{
    (void)unused;
    for (uint32_t added = 1; added <= 8; added++) {
        struct model model = {.random = added};
        add_drives(&model, 6, TIB);
        add_drives(&model, added, TIB);
        (void)improve(&model);
        for (uint32_t i = 0; i < model.count; i++)
            assert_int_equal(model.slots[i], WIDTH);
        model.drives[0].free_bytes -= TIB / 20;
        assert_int_equal(improve(&model), 0);
    }
}

static void unequal_drives_fill_in_proportion(void **unused)
{
    (void)unused;
    struct model model = {.random = 1};
    add_drives(&model, 6, 2 * TIB);
    add_drives(&model, 3, 3 * TIB);
    add_drives(&model, 3, TIB);
    struct model empty = model;
    /* Half of the 24 TiB is written, in 50 generations of volumes. */
    for (uint32_t sealed = 0; sealed < 50 * model.count; sealed++) {
        uint32_t *volume = model.volumes[sealed % model.count];
        if (sealed % model.count == 0)
            (void)improve(&model);
        for (unsigned slot = 0; slot < WIDTH; slot++)
            model.drives[volume[slot]].free_bytes -= TIB / 50 / WIDTH;
        adjust(&model, volume, -1);
        open_volume(&model, volume);
    }
    for (uint32_t i = 0; i < model.count; i++)
        assert_in_range(100 * model.drives[i].free_bytes / empty.drives[i].free_bytes, 46, 54);
}

static void slots_stay_small_in_relation_to_their_drive(void **unused)
{
    (void)unused;
    static const uint64_t cases[][3] = {
        /* stored, capacity, slot */
        {0, TIB, 4 * MIB},         {100 * MIB, 200 * MIB, 4 * MIB},   {5000 * MIB, TIB, 100 * MIB},
        {TIB / 2, TIB, TIB / 200}, {20 * TIB, 30 * TIB, 65536 * MIB},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(open_set_seal_bytes(cases[i][0], cases[i][1], 4 * MIB), cases[i][2]);
}

/* --- the largest cluster --- */

enum { HOSTS = 128, DRIVES = HOSTS * 24, WIDE = 11, VOLUMES = (DRIVES + WIDE - 1) / WIDE };

static void few_volumes_reach_every_drive_of_the_largest_cluster(void **unused)
{
    (void)unused;
    static struct spread_drive drives[DRIVES];
    static uint32_t slots[DRIVES];
    for (uint32_t i = 0; i < DRIVES; i++)
        drives[i] = (struct spread_drive){.site = {.host = i % HOSTS + 1}, .free_bytes = TIB};
    struct open_set set = {{drives, DRIVES}, slots};
    struct redundancy profile = {8, 3};
    uint64_t random = 1;
    for (uint32_t count = 0; !open_set_is_complete(set, count, profile); count++) {
        uint32_t volume[META_SHARDS_MAX];
        assert_true(count < VOLUMES + VOLUMES / 10);
        assert_true(
            open_set_draw(set, (struct spread_rule){.host_failures = 3}, profile, &random, volume));
        for (unsigned slot = 0; slot < WIDE; slot++)
            slots[volume[slot]]++;
    }
    for (uint32_t i = 0; i < DRIVES; i++)
        assert_in_range(slots[i], 1, 2);
}

static void every_volume_has_writers_while_each_writer_has_few_volumes(void **unused)
{
    (void)unused;
    static bool was_in_share[HOSTS][VOLUMES];
    const uint32_t mean = HOSTS * OPEN_SET_SHARE_VOLUMES / VOLUMES;
    uint32_t entered = 0;
    for (uint64_t now_s = 0; now_s <= 3600; now_s += 60) {
        uint32_t shares[HOSTS] = {0};
        for (uint32_t volume = 0; volume < VOLUMES; volume++) {
            uint32_t writers = 0;
            for (uint32_t host = 0; host < HOSTS; host++) {
                bool is_in = open_set_is_in_share(host + 1, volume + 1, VOLUMES, now_s);
                entered += now_s > 0 && is_in && !was_in_share[host][volume];
                was_in_share[host][volume] = is_in;
                writers += is_in;
                shares[host] += is_in;
            }
            assert_in_range(writers, mean / 4, 2 * mean);
        }
        for (uint32_t host = 0; host < HOSTS; host++)
            assert_in_range(shares[host], OPEN_SET_SHARE_VOLUMES / 2, 2 * OPEN_SET_SHARE_VOLUMES);
    }
    assert_in_range(entered / 3600, 5, 14); /* leases per second */
}

/* --- the map --- */

static void put(struct volume_map *map, uint64_t id, enum volume_state state,
                struct volume_range range)
{
    struct volume_entry *entry = mem_new(struct volume_entry);
    entry->volume = (struct volume){.id = id, .state = state, .range = range};
    mem_free(volume_map_put(map, entry));
}

static uint64_t locate(const struct volume_map *map, uint64_t origin, uint64_t sequence)
{
    const struct volume_entry *entry = volume_map_locate(map, (struct block_id){origin, sequence});
    return entry != NULL ? entry->volume.id : 0;
}

static void the_map_locates_blocks_through_re_encodings(void **unused)
{
    (void)unused;
    enum { ORIGINS = 100 };
    struct volume_map map = {0};
    for (uint64_t id = ORIGINS; id > 0; id--)
        put(&map, id, VOLUME_OPEN, (struct volume_range){0});
    for (uint64_t id = 1; id <= ORIGINS; id++) {
        put(&map, ORIGINS + id, VOLUME_FILLING, (struct volume_range){id, 0, 10});
        assert_int_equal(map.sets[VOLUMES_JOBS].count, 1);
        assert_int_equal(locate(&map, id, 9), id);
        put(&map, ORIGINS + id, VOLUME_SEALED, (struct volume_range){id, 0, 10});
        put(&map, id, VOLUME_SEALED, (struct volume_range){id, 10, UINT64_MAX});
        assert_int_equal(map.sets[VOLUMES_OPEN].count, ORIGINS - id);
    }
    for (uint64_t id = 1; id <= ORIGINS; id++) {
        assert_int_equal(locate(&map, id, 10), id);
        mem_free(volume_map_remove(&map, id));
        assert_int_equal(locate(&map, id, 10), 0);
        assert_int_equal(locate(&map, id, 9), ORIGINS + id);
        put(&map, ORIGINS + id, VOLUME_RETIRED, (struct volume_range){id, 0, 10});
        assert_int_equal(locate(&map, id, 9), 0);
        mem_free(volume_map_remove(&map, ORIGINS + id));
    }
    assert_int_equal(map.sets[VOLUMES_ALL].count, 0);
    volume_map_deinit(&map);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_drives_get_their_share_in_one_pass_and_then_nothing_changes),
        cmocka_unit_test(unequal_drives_fill_in_proportion),
        cmocka_unit_test(few_volumes_reach_every_drive_of_the_largest_cluster),
        cmocka_unit_test(every_volume_has_writers_while_each_writer_has_few_volumes),
        cmocka_unit_test(slots_stay_small_in_relation_to_their_drive),
        cmocka_unit_test(the_map_locates_blocks_through_re_encodings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
