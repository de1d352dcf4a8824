/* Stores in memory that keep every state since their last flush, so that a crash can choose one. */
#include "kv/memory.h"
#include "backend.h"
#include "base/list.h"
#include "base/mem.h"
#include "treap.h"
#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

enum {
    /* States kept between flushes. When there are more the oldest half becomes durable by
     * itself, as in RocksDB when a write buffer is full; K1 allows it. */
    HISTORY_MAX = 1024,
};

struct kv_memory_world {
    struct kv_provider provider;
    pthread_mutex_t mutex; /* guards stores, histories and the counters of their nodes */
    struct list stores;
    _Atomic bool full;
    void (*charge)(void *disk, int64_t bytes, bool is_flush); /* NULL: stores take no space */
    void *disk;
    _Atomic uint64_t marks_passed;
    _Atomic uint64_t reads, bytes_written, flushes;
};

struct kv_memory_totals kv_memory_totals(const struct kv_memory_world *world)
{
    return (struct kv_memory_totals){.reads = atomic_load(&world->reads),
                                     .bytes_written = atomic_load(&world->bytes_written),
                                     .flushes = atomic_load(&world->flushes)};
}

uint64_t kv_memory_marks_passed(const struct kv_memory_world *world)
{
    return atomic_load(&world->marks_passed);
}

void kv_memory_set_full(struct kv_memory_world *world, bool full)
{
    atomic_store(&world->full, full);
}

void kv_memory_set_disk(struct kv_memory_world *world,
                        void (*charge)(void *disk, int64_t bytes, bool is_flush), void *disk)
{
    world->charge = charge;
    world->disk = disk;
}

static enum err check_full(const struct kv_memory_world *world)
{
    return atomic_load(&world->full) ? FAIL(ERR_NO_SPACE, "simulated store full") : OK;
}

/* What is "on disk": outlives its handle. */
struct store {
    struct list_node node;
    char *path;
    bool open;
    bool durable;                      /* else a crash may take the whole store away */
    unsigned state_count;              /* at least 1 */
    struct treap *states[HISTORY_MAX]; /* [0] is durable, the last is current */
    struct treap *marks; /* keys deleted since the last flush: as in RocksDB cursors pass them */
    uint64_t charged_bytes, unflushed_bytes;
    bool keeps_garbage; /* no compaction returns what it was charged */
};

struct memory_kv {
    struct kv kv;
    struct kv_memory_world *world;
    struct store *store;
};

enum operation { OPERATION_PUT, OPERATION_DELETE };

struct change {
    struct list_node node;
    enum operation operation;
    struct slice key;   /* owned */
    struct slice value; /* owned */
};

struct memory_batch {
    struct kv_batch batch;
    struct list changes;
};

struct memory_snapshot {
    struct kv_snapshot snapshot;
    struct treap *root;
    struct treap *marks;
};

struct memory_cursor {
    struct kv_cursor cursor;
    struct treap *root;
    struct treap *marks;
    const struct treap *at;
    uint32_t marks_max;
    bool gave_up;
};

static struct memory_kv *memory_of(struct kv *kv)
{
    return CONTAINER_OF(kv, struct memory_kv, kv);
}

static struct memory_batch *batch_of(struct kv_batch *batch)
{
    return CONTAINER_OF(batch, struct memory_batch, batch);
}

static struct memory_cursor *cursor_of(struct kv_cursor *cursor)
{
    return CONTAINER_OF(cursor, struct memory_cursor, cursor);
}

static const struct memory_cursor *const_cursor_of(const struct kv_cursor *cursor)
{
    return CONTAINER_OF((uintptr_t)cursor, struct memory_cursor, cursor);
}

static void lock(struct kv_memory_world *world)
{
    int result = pthread_mutex_lock(&world->mutex);
    assert(result == 0);
}

static void unlock(struct kv_memory_world *world)
{
    int result = pthread_mutex_unlock(&world->mutex);
    assert(result == 0);
}

static struct treap *current(const struct store *store)
{
    assert(store->state_count > 0);
    return store->states[store->state_count - 1];
}

/* A reference to the state of now. */
static struct treap *current_root(struct kv *kv)
{
    struct memory_kv *memory = memory_of(kv);
    lock(memory->world);
    struct treap *root = treap_ref(current(memory->store));
    unlock(memory->world);
    return root;
}

static void release_root(struct kv *kv, struct treap *root)
{
    struct kv_memory_world *world = memory_of(kv)->world;
    lock(world);
    treap_unref(root);
    unlock(world);
}

/* Keep the states [first, first + count) only. */
static void keep_states(struct store *store, unsigned first, unsigned count)
{
    assert(count > 0);
    assert(first + count <= store->state_count);
    for (unsigned i = 0; i < store->state_count; i++) {
        if (i < first || i >= first + count)
            treap_unref(store->states[i]);
    }
    memmove(store->states, store->states + first, count * sizeof store->states[0]);
    store->state_count = count;
}

/* As a compaction does. */
static void drop_marks(struct store *store)
{
    treap_unref(store->marks);
    store->marks = NULL;
}

/* The store takes so much of its disk from now on. */
static void occupy(struct kv_memory_world *world, struct store *store, uint64_t bytes,
                   bool is_flush)
{
    if (world->charge == NULL)
        return;
    world->charge(world->disk, (int64_t)bytes - (int64_t)store->charged_bytes, is_flush);
    store->charged_bytes = bytes;
}

void kv_memory_keep_garbage(struct kv_memory_world *world)
{
    lock(world);
    LIST_EACH(struct store, store, &world->stores, node)
    {
        store->keeps_garbage = true;
    }
    unlock(world);
}

void kv_memory_release_closed(struct kv_memory_world *world)
{
    lock(world);
    LIST_EACH(struct store, store, &world->stores, node)
    {
        if (!store->open)
            occupy(world, store, 0, false);
    }
    unlock(world);
}

/* The current state is the durable one. */
static void settle(struct kv_memory_world *world, struct store *store)
{
    keep_states(store, store->state_count - 1, 1);
    drop_marks(store);
    store->unflushed_bytes = 0;
    if (!store->keeps_garbage)
        occupy(world, store, treap_bytes(current(store)), false);
}

/* --- reading --- */

static enum err memory_get(struct kv *kv, struct slice key, bool memory_only,
                           struct bytes *out_value)
{
    (void)memory_only;
    atomic_fetch_add(&memory_of(kv)->world->reads, 1);
    struct treap *root = current_root(kv);
    const struct treap *node = treap_find(root, key);
    enum err err = OK;
    if (node == NULL)
        err = FAIL(ERR_NOT_FOUND, "no such key");
    else if (treap_value(node).bytes > out_value->max - out_value->bytes)
        err = FAIL(ERR_LIMIT, "value too large bytes=%zu", treap_value(node).bytes);
    else
        bytes_append(out_value, treap_value(node));
    release_root(kv, root);
    return err;
}

/* Like the estimate of RocksDB, this reads no rows. */
static uint64_t memory_span_bytes(struct kv *kv, struct slice from, struct slice to)
{
    struct treap *root = current_root(kv);
    uint64_t bytes = treap_bytes_before(root, to) - treap_bytes_before(root, from);
    release_root(kv, root);
    return bytes;
}

static struct kv_snapshot *memory_snapshot_new(struct kv *kv)
{
    struct memory_kv *memory = memory_of(kv);
    struct memory_snapshot *snapshot = mem_new(struct memory_snapshot);
    lock(memory->world);
    snapshot->root = treap_ref(current(memory->store));
    snapshot->marks = treap_ref(memory->store->marks);
    unlock(memory->world);
    return &snapshot->snapshot;
}

static void memory_snapshot_free(struct kv_snapshot *base)
{
    struct memory_snapshot *snapshot = CONTAINER_OF(base, struct memory_snapshot, snapshot);
    release_root(base->kv, snapshot->root);
    release_root(base->kv, snapshot->marks);
    mem_free(snapshot);
}

static struct kv_cursor *memory_cursor_new(struct kv *kv, struct kv_snapshot *base,
                                           struct slice from, struct slice to, uint32_t marks_max)
{
    (void)from;
    (void)to;
    struct memory_kv *memory = memory_of(kv);
    struct memory_snapshot *snapshot =
        base == NULL ? NULL : CONTAINER_OF(base, struct memory_snapshot, snapshot);
    struct memory_cursor *cursor = mem_new(struct memory_cursor);
    cursor->marks_max = marks_max;
    lock(memory->world);
    cursor->root = treap_ref(snapshot == NULL ? current(memory->store) : snapshot->root);
    cursor->marks = treap_ref(snapshot == NULL ? memory->store->marks : snapshot->marks);
    unlock(memory->world);
    return &cursor->cursor;
}

static void memory_cursor_free(struct kv_cursor *base)
{
    struct memory_cursor *cursor = cursor_of(base);
    release_root(base->kv, cursor->root);
    release_root(base->kv, cursor->marks);
    mem_free(cursor);
}

/* Marks between `start`, where the move began, and `end` (empty: none); no more than are passed. */
static uint32_t pass_marks(const struct memory_cursor *cursor, bool up, struct slice start,
                           struct slice end)
{
    uint32_t count = 0;
    const struct treap *mark =
        up ? treap_at_or_after(cursor->marks, start) : treap_before(cursor->marks, start);
    while (mark != NULL && (cursor->marks_max == 0 || count <= cursor->marks_max)) {
        struct slice key = treap_key(mark);
        int order = slice_compare(key, end);
        if (up ? end.bytes > 0 && order >= 0 : order < 0)
            break;
        count++;
        mark = up ? treap_after(cursor->marks, key) : treap_before(cursor->marks, key);
    }
    atomic_fetch_add(&memory_of(cursor->cursor.kv)->world->marks_passed, count);
    return count;
}

/* Stand on `node` if it is within the bounds and there are not too many marks before it. */
static void stand_on(struct memory_cursor *cursor, const struct treap *node, bool up,
                     struct slice start)
{
    atomic_fetch_add(&memory_of(cursor->cursor.kv)->world->reads, 1);
    struct slice from = cursor->cursor.from;
    struct slice to = cursor->cursor.to;
    bool within = node != NULL && slice_compare(treap_key(node), from) >= 0 &&
                  (to.bytes == 0 || slice_compare(treap_key(node), to) < 0);
    uint32_t marks = pass_marks(cursor, up, start, within ? treap_key(node) : up ? to : from);
    cursor->gave_up = cursor->marks_max > 0 && marks > cursor->marks_max;
    cursor->at = within && !cursor->gave_up ? node : NULL;
}

static void memory_seek(struct kv_cursor *base, struct slice key)
{
    struct memory_cursor *cursor = cursor_of(base);
    stand_on(cursor, treap_at_or_after(cursor->root, key), true, key);
}

static void memory_seek_before(struct kv_cursor *base, struct slice key)
{
    struct memory_cursor *cursor = cursor_of(base);
    stand_on(cursor, treap_before(cursor->root, key), false, key);
}

static void memory_next(struct kv_cursor *base)
{
    struct memory_cursor *cursor = cursor_of(base);
    struct slice key = treap_key(cursor->at);
    stand_on(cursor, treap_after(cursor->root, key), true, key);
}

static void memory_previous(struct kv_cursor *base)
{
    struct memory_cursor *cursor = cursor_of(base);
    struct slice key = treap_key(cursor->at);
    stand_on(cursor, treap_before(cursor->root, key), false, key);
}

static bool memory_valid(const struct kv_cursor *base)
{
    return const_cursor_of(base)->at != NULL;
}

static enum err memory_error(const struct kv_cursor *base)
{
    return const_cursor_of(base)->gave_up ? FAIL(ERR_WOULD_BLOCK, "too many tombstones") : OK;
}

static struct slice memory_key(const struct kv_cursor *base)
{
    return treap_key(const_cursor_of(base)->at);
}

static struct slice memory_value(const struct kv_cursor *base)
{
    return treap_value(const_cursor_of(base)->at);
}

/* --- writing --- */

static struct kv_batch *memory_batch_new(struct kv *kv)
{
    (void)kv;
    struct memory_batch *batch = mem_new(struct memory_batch);
    list_init(&batch->changes);
    return &batch->batch;
}

static void add_change(struct kv_batch *base, enum operation operation, struct slice key,
                       struct slice value)
{
    struct change *change = mem_new(struct change);
    change->operation = operation;
    change->key = slice_of(mem_copy(key.data, key.bytes), key.bytes);
    change->value = slice_of(mem_copy(value.data, value.bytes), value.bytes);
    list_push_back(&batch_of(base)->changes, &change->node);
}

static void memory_batch_put(struct kv_batch *base, struct slice key, struct slice value)
{
    add_change(base, OPERATION_PUT, key, value);
}

static void memory_batch_delete(struct kv_batch *base, struct slice key)
{
    add_change(base, OPERATION_DELETE, key, slice_of(NULL, 0));
}

static void memory_batch_clear(struct kv_batch *base)
{
    LIST_EACH(struct change, change, &batch_of(base)->changes, node)
    {
        list_remove(&batch_of(base)->changes, &change->node);
        mem_free((void *)(uintptr_t)change->key.data);
        mem_free((void *)(uintptr_t)change->value.data);
        mem_free(change);
    }
}

static void memory_batch_free(struct kv_batch *base)
{
    memory_batch_clear(base);
    mem_free(batch_of(base));
}

static struct treap *apply(struct treap *root, const struct change *change)
{
    switch (change->operation) {
    case OPERATION_PUT:
        return treap_put(root, change->key, change->value);
    case OPERATION_DELETE:
        return treap_delete(root, change->key);
    }
    abort();
}

static struct treap *apply_marks(struct treap *marks, const struct change *change)
{
    switch (change->operation) {
    case OPERATION_PUT:
        return treap_delete(marks, change->key);
    case OPERATION_DELETE:
        return treap_put(marks, change->key, slice_of(NULL, 0));
    }
    abort();
}

static enum err memory_write(struct kv *kv, struct kv_batch *base)
{
    struct memory_kv *memory = memory_of(kv);
    struct store *store = memory->store;
    TRY(check_full(memory->world));
    lock(memory->world);
    if (store->state_count == HISTORY_MAX) {
        keep_states(store, HISTORY_MAX / 2, HISTORY_MAX / 2);
        store->durable = true;
    }
    struct treap *root = treap_ref(current(store));
    LIST_EACH(struct change, change, &batch_of(base)->changes, node)
    {
        atomic_fetch_add(&memory->world->bytes_written, change->key.bytes + change->value.bytes);
        store->unflushed_bytes += change->key.bytes + change->value.bytes;
        root = apply(root, change);
        store->marks = apply_marks(store->marks, change);
    }
    if (memory->world->charge != NULL && store->state_count > 1) /* see open_store */
        treap_unref(store->states[--store->state_count]);
    store->states[store->state_count++] = root;
    unlock(memory->world);
    return OK;
}

/* --- whole stores --- */

static enum err memory_flush(struct kv *kv)
{
    struct memory_kv *memory = memory_of(kv);
    TRY(check_full(memory->world));
    struct store *store = memory->store;
    lock(memory->world);
    atomic_fetch_add(&memory->world->flushes, 1);
    occupy(memory->world, store, store->charged_bytes + store->unflushed_bytes, true);
    settle(memory->world, store);
    store->durable = true;
    unlock(memory->world);
    return OK;
}

static struct store *find(struct kv_memory_world *world, const char *path)
{
    LIST_EACH(struct store, store, &world->stores, node)
    {
        if (strcmp(store->path, path) == 0)
            return store;
    }
    return NULL;
}

/* Takes the reference to `root`. */
static struct store *store_new(struct kv_memory_world *world, const char *path, struct treap *root)
{
    struct store *store = mem_new(struct store);
    store->path = mem_format("%s", path);
    store->states[0] = root;
    store->state_count = 1;
    list_push_back(&world->stores, &store->node);
    return store;
}

static enum err memory_checkpoint(struct kv *kv, const char *path)
{
    struct memory_kv *memory = memory_of(kv);
    lock(memory->world);
    bool exists = find(memory->world, path) != NULL;
    if (!exists)
        store_new(memory->world, path, treap_ref(current(memory->store)))->durable = true;
    unlock(memory->world);
    return exists ? FAIL(ERR_EXISTS, "checkpoint already exists path=%s", path) : OK;
}

static void store_free(struct kv_memory_world *world, struct store *store)
{
    assert(!store->open);
    keep_states(store, 0, 1);
    drop_marks(store);
    treap_unref(store->states[0]);
    occupy(world, store, 0, false);
    list_remove(&world->stores, &store->node);
    mem_free(store->path);
    mem_free(store);
}

static enum err memory_announce_move(struct kv *kv, const char *path)
{
    struct memory_kv *memory = memory_of(kv);
    lock(memory->world);
    struct store *former = find(memory->world, path);
    bool is_in_use = former != NULL && former->open;
    if (!is_in_use) {
        if (former != NULL)
            store_free(memory->world, former);
        mem_free(memory->store->path);
        memory->store->path = mem_format("%s", path);
    }
    unlock(memory->world);
    return is_in_use ? FAIL(ERR_LOCKED, "store path=%s", path) : OK;
}

static enum err memory_verify(struct kv *kv)
{
    (void)kv;
    return OK;
}

static uint64_t memory_disk_bytes(struct kv *kv)
{
    const struct store *store = memory_of(kv)->store;
    if (store->keeps_garbage)
        return store->charged_bytes;
    struct treap *root = current_root(kv);
    uint64_t bytes = treap_bytes(root);
    release_root(kv, root);
    return bytes;
}

static void memory_close(struct kv *kv)
{
    struct memory_kv *memory = memory_of(kv);
    lock(memory->world);
    assert(memory->store->open);
    memory->store->open = false;
    unlock(memory->world);
    mem_free(memory);
}

static const struct kv_operations OPERATIONS = {
    .close = memory_close,
    .get = memory_get,
    .batch_new = memory_batch_new,
    .batch_free = memory_batch_free,
    .batch_put = memory_batch_put,
    .batch_delete = memory_batch_delete,
    .batch_clear = memory_batch_clear,
    .write = memory_write,
    .flush = memory_flush,
    .checkpoint = memory_checkpoint,
    .announce_move = memory_announce_move,
    .verify = memory_verify,
    .disk_bytes = memory_disk_bytes,
    .span_bytes = memory_span_bytes,
    .snapshot_new = memory_snapshot_new,
    .snapshot_free = memory_snapshot_free,
    .cursor_new = memory_cursor_new,
    .cursor_free = memory_cursor_free,
    .seek = memory_seek,
    .seek_before = memory_seek_before,
    .next = memory_next,
    .previous = memory_previous,
    .valid = memory_valid,
    .error = memory_error,
    .key = memory_key,
    .value = memory_value,
};

/* A store keeps its path when one of its directories is renamed to NAME.SUFFIX. */
static char *former_path(const char *path)
{
    const char *dot = path + strlen(path);
    if (strrchr(path, '.') != NULL)
        dot = strrchr(path, '.');
    return mem_format("%.*s%s", (int)(dot - path), path, dot + strcspn(dot, "/"));
}

static struct store *find_renamed(struct kv_memory_world *world, const char *path)
{
    struct store *store = find(world, path);
    AUTO_STRING former = former_path(path);
    return store != NULL ? store : find(world, former);
}

static enum err open_store(struct kv_memory_world *world, const char *path,
                           const struct kv_options *options, struct store **out_store)
{
    struct store *store = options->create ? find(world, path) : find_renamed(world, path);
    if (store == NULL && !options->create)
        return FAIL(ERR_NOT_FOUND, "store path=%s", path);
    if (store != NULL && store->open)
        return FAIL(ERR_LOCKED, "store path=%s", path);
    if (store != NULL && options->discard) {
        store_free(world, store);
        store = NULL;
    }
    /* What is read after opening was read from the disk: it does not go away any more. */
    if (store != NULL)
        store->durable = true;
    else
        store = store_new(world, path, NULL);
    if (world->charge != NULL) /* no later state has paid for its space */
        keep_states(store, 0, 1);
    settle(world, store);
    store->open = true;
    *out_store = store;
    return OK;
}

static enum err memory_open(struct kv_provider *provider, struct lane *lane, const char *path,
                            const struct kv_options *options, struct kv **out_kv)
{
    (void)lane;
    struct kv_memory_world *world = CONTAINER_OF(provider, struct kv_memory_world, provider);
    struct store *store = NULL;
    TRY(check_full(world));
    lock(world);
    enum err err = open_store(world, path, options, &store);
    unlock(world);
    TRY(err);
    struct memory_kv *memory = mem_new(struct memory_kv);
    memory->kv.operations = &OPERATIONS;
    memory->world = world;
    memory->store = store;
    *out_kv = &memory->kv;
    return OK;
}

/* --- worlds --- */

static bool is_within(const struct store *store, const char *path)
{
    size_t bytes = strlen(path);
    return strncmp(store->path, path, bytes) == 0 &&
           (store->path[bytes] == '/' || store->path[bytes] == '\0');
}

static bool copy_within(struct kv_memory_world *world, const char *from, const char *to)
{
    bool has_copied = false;
    LIST_EACH(struct store, store, &world->stores, node)
    {
        if (!is_within(store, from))
            continue;
        AUTO_STRING path = mem_format("%s%s", to, store->path + strlen(from));
        store_new(world, path, treap_ref(current(store)))->durable = true;
        has_copied = true;
    }
    return has_copied;
}

static enum err memory_copy(struct kv_provider *provider, const char *from, const char *to)
{
    struct kv_memory_world *world = CONTAINER_OF(provider, struct kv_memory_world, provider);
    AUTO_STRING former = former_path(from);
    lock(world);
    LIST_EACH(struct store, store, &world->stores, node)
    {
        if (is_within(store, to))
            store_free(world, store);
    }
    bool has_copied = copy_within(world, from, to) || copy_within(world, former, to);
    unlock(world);
    return has_copied ? OK : ERR_NOT_FOUND;
}

struct kv_memory_world *kv_memory_world_new(void)
{
    struct kv_memory_world *world = mem_new(struct kv_memory_world);
    world->provider.copy = memory_copy;
    world->provider.open = memory_open;
    int result = pthread_mutex_init(&world->mutex, NULL);
    assert(result == 0);
    list_init(&world->stores);
    return world;
}

void kv_memory_world_free(struct kv_memory_world *world)
{
    if (world == NULL)
        return;
    LIST_EACH(struct store, store, &world->stores, node)
    {
        store_free(world, store);
    }
    pthread_mutex_destroy(&world->mutex);
    mem_free(world);
}

void kv_memory_world_copy(struct kv_memory_world *from, struct kv_memory_world *to)
{
    assert(list_empty(&to->stores));
    LIST_EACH(struct store, store, &from->stores, node)
    {
        store_new(to, store->path, treap_ref(current(store)))->durable = true;
    }
}

struct kv_provider *kv_memory_provider(struct kv_memory_world *world)
{
    return &world->provider;
}

void kv_memory_crash(struct kv_memory_world *world, uint64_t (*draw)(void *context, uint64_t bound),
                     void *context)
{
    lock(world);
    LIST_EACH(struct store, store, &world->stores, node)
    {
        assert(!store->open);
        uint64_t chosen = draw(context, store->state_count + (uint64_t)!store->durable);
        assert(chosen < store->state_count + (uint64_t)!store->durable);
        if (chosen < store->state_count)
            keep_states(store, world->charge != NULL ? 0 : (unsigned)chosen, 1);
        else
            store_free(world, store);
    }
    unlock(world);
}
