/* See sim_committed.h. */
#include "sim_committed.h"

#include "backend.h"
#include "base/list.h"
#include "base/mem.h"
#include "rows.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

struct observer {
    struct committed state;
    commit_fn *on_commit;
    void *context;
    struct list providers;
};

struct observed_provider {
    struct kv_provider provider;
    struct kv_provider *inner;
    struct observer *observer;
    struct list_node node;
};

/* Takes the place of a store's operations. */
struct observed_store {
    struct kv_operations operations;
    const struct kv_operations *inner;
    struct observer *observer;
    uint64_t index;     /* that the next write applies; 0: none */
    bool changes_lists; /* the next write does */
};

/* --- reading the rows --- */

#define APPEND(list, count, item)                                                                  \
    do {                                                                                           \
        if ((count) % 32 == 0)                                                                     \
            (list) = mem_resize((list), ((count) + 32) * sizeof *(list));                          \
        (list)[(count)++] = (item);                                                                \
    } while (0)

static void expect_ok(enum err err)
{
    assert(err == OK);
}

/* The two numbers after the table's tag. */
static struct block_id id_of_key(struct slice key, enum row_table table)
{
    uint64_t numbers[2];
    expect_ok(row_key_read_numbers(slice_first(key, 1 + sizeof numbers), table, 2, numbers));
    return (struct block_id){numbers[0], numbers[1]};
}

static void add_volume(struct committed *state, struct slice key, struct slice value)
{
    struct volume_row row = {0};
    expect_ok(volume_row_decode(value, &row));
    expect_ok(row_key_read_numbers(key, TABLE_VOLUME, 1, &row.volume.id));
    APPEND(state->volumes, state->volume_count, row.volume);
}

static void add_referrer(struct committed *state, struct slice key, struct slice value)
{
    struct live_block block = {.id = id_of_key(key, TABLE_REFERRER)};
    if (state->block_count > 0 &&
        block_id_equal(state->blocks[state->block_count - 1].id, block.id))
        return;
    struct referrer_row row;
    expect_ok(referrer_row_decode(value, &row));
    block.bytes = row.bytes;
    struct slice name = slice_first(row.key, sizeof block.key - 1);
    if (name.bytes > 0)
        memcpy(block.key, name.data, name.bytes);
    APPEND(state->blocks, state->block_count, block);
}

/* After the referrers. */
static void add_pack(struct committed *state, struct slice key, struct slice value)
{
    struct block_id id = id_of_key(key, TABLE_PACK);
    uint32_t at = 0;
    (void)value;
    while (at < state->block_count && !block_id_equal(state->blocks[at].id, id))
        at++;
    assert(at < state->block_count); /* a pack with members is live */
    state->blocks[at].is_pack = true;
}

static void add_lease(struct committed *state, struct slice key, struct slice value)
{
    struct lease_row row;
    struct block_id id = id_of_key(key, TABLE_LEASE);
    expect_ok(lease_row_decode(value, &row));
    struct committed_lease lease = {id.volume, id.sequence, row.holder};
    APPEND(state->leases, state->lease_count, lease);
}

static void add_gap(struct committed *state, struct slice key, struct slice value)
{
    uint64_t missing = 0;
    expect_ok(number_row_decode(value, &missing));
    struct committed_gap gap = {id_of_key(key, TABLE_REPAIR), (uint32_t)missing};
    APPEND(state->gaps, state->gap_count, gap);
}

static void add_drive(struct committed *state, struct slice key, struct slice value)
{
    struct drive_row row;
    expect_ok(drive_row_decode(value, &row));
    struct drive_record drive = {.node_id = row.node_id, .standing = row.standing};
    assert(key.bytes == 1 + sizeof drive.id.bytes);
    memcpy(drive.id.bytes, key.data + 1, sizeof drive.id.bytes);
    APPEND(state->drives, state->drive_count, drive);
}

static const struct table {
    enum row_table tag;
    void (*add)(struct committed *state, struct slice key, struct slice value);
} TABLES[] = {
    {TABLE_VOLUME, add_volume}, {TABLE_REFERRER, add_referrer}, {TABLE_PACK, add_pack},
    {TABLE_LEASE, add_lease},   {TABLE_REPAIR, add_gap},        {TABLE_DRIVE, add_drive},
};
enum { TABLE_COUNT = sizeof TABLES / sizeof TABLES[0] };

/* With the back end's cursor: the front of the store has not yet taken note of this write. */
static void read_table(struct kv *kv, const struct table *table, struct committed *state)
{
    const struct kv_operations *store = kv->operations;
    const uint8_t bounds[2] = {(uint8_t)table->tag, (uint8_t)(table->tag + 1)};
    struct kv_cursor range = {kv, slice_of(&bounds[0], 1), slice_of(&bounds[1], 1)};
    struct kv_cursor *cursor = store->cursor_new(kv, NULL, range.from, range.to, 0);
    *cursor = range;
    for (store->seek(cursor, range.from); store->valid(cursor); store->next(cursor))
        table->add(state, store->key(cursor), store->value(cursor));
    store->cursor_free(cursor);
}

static void committed_deinit(struct committed *state)
{
    mem_free(state->volumes);
    mem_free(state->blocks);
    mem_free(state->leases);
    mem_free(state->gaps);
    mem_free(state->drives);
}

static void observe(struct observer *observer, struct kv *kv, uint64_t index)
{
    struct committed before = observer->state;
    observer->state = (struct committed){.index = index};
    for (unsigned i = 0; i < TABLE_COUNT; i++)
        read_table(kv, &TABLES[i], &observer->state);
    observer->on_commit(observer->context, &before, &observer->state);
    committed_deinit(&before);
}

/* --- between a store and its back end --- */

static struct observed_store *store_of(const struct kv *kv)
{
    return CONTAINER_OF((uintptr_t)kv->operations, struct observed_store, operations);
}

static void note_key(struct observed_store *store, struct slice key)
{
    for (unsigned i = 0; i < TABLE_COUNT; i++)
        store->changes_lists |= key.data[0] == TABLES[i].tag;
}

static void observed_put(struct kv_batch *batch, struct slice key, struct slice value)
{
    struct observed_store *store = store_of(batch->kv);
    if (key.data[0] == TABLE_APPLIED) {
        struct applied_row applied;
        expect_ok(applied_row_decode(value, &applied));
        store->index = applied.index;
    }
    note_key(store, key);
    store->inner->batch_put(batch, key, value);
}

static void observed_delete(struct kv_batch *batch, struct slice key)
{
    struct observed_store *store = store_of(batch->kv);
    note_key(store, key);
    store->inner->batch_delete(batch, key);
}

/* Replicas that lag, replay or are being copied write indexes that were seen before. */
static enum err observed_write(struct kv *kv, struct kv_batch *batch)
{
    struct observed_store *store = store_of(kv);
    struct observer *observer = store->observer;
    enum err err = store->inner->write(kv, batch);
    if (err == OK && store->index > observer->state.index) {
        if (store->changes_lists)
            observe(observer, kv, store->index);
        observer->state.index = store->index;
    }
    store->index = 0;
    store->changes_lists = false;
    return err;
}

static void observed_close(struct kv *kv)
{
    struct observed_store *store = store_of(kv);
    store->inner->close(kv);
    mem_free(store);
}

static enum err observed_open(struct kv_provider *base, struct lane *lane, const char *path,
                              const struct kv_options *options, struct kv **out_kv)
{
    struct observed_provider *provider = CONTAINER_OF(base, struct observed_provider, provider);
    TRY(provider->inner->open(provider->inner, lane, path, options, out_kv));
    if (strstr(path, "/meta/state") == NULL)
        return OK;
    struct observed_store *store = mem_new(struct observed_store);
    store->observer = provider->observer;
    store->inner = (*out_kv)->operations;
    store->operations = *store->inner;
    store->operations.batch_put = observed_put;
    store->operations.batch_delete = observed_delete;
    store->operations.write = observed_write;
    store->operations.close = observed_close;
    (*out_kv)->operations = &store->operations;
    return OK;
}

/* --- the observer --- */

struct observer *observer_new(commit_fn *on_commit, void *context)
{
    struct observer *observer = mem_new(struct observer);
    observer->on_commit = on_commit;
    observer->context = context;
    list_init(&observer->providers);
    return observer;
}

void observer_free(struct observer *observer)
{
    LIST_EACH(struct observed_provider, provider, &observer->providers, node)
    {
        list_remove(&observer->providers, &provider->node);
        mem_free(provider);
    }
    committed_deinit(&observer->state);
    mem_free(observer);
}

struct kv_provider *observer_wrap(struct observer *observer, struct kv_provider *inner)
{
    struct observed_provider *provider = mem_new(struct observed_provider);
    provider->provider.open = observed_open;
    provider->inner = inner;
    provider->observer = observer;
    list_push_back(&observer->providers, &provider->node);
    return &provider->provider;
}

const struct committed *observer_state(const struct observer *observer)
{
    return &observer->state;
}

const struct volume *committed_volume(const struct committed *state, uint64_t id)
{
    for (uint32_t i = 0; i < state->volume_count; i++) {
        if (state->volumes[i].id == id)
            return &state->volumes[i];
    }
    return NULL;
}
