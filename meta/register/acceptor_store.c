/* See acceptor_store.h. */
#include "acceptor_store.h"

#include "base/mem.h"
#include "runtime/deadline.h"
#include "runtime/sync.h"

#include <assert.h>
#include <inttypes.h>

/* A vote that has begun is not abandoned just because its proposer has given up. */
#define WRITE_NS (30 * IO_NS_PER_S)

/* One for each directory of the host. */
struct slot {
    struct list_node node;
    char *directory;
    struct fiber_mutex mutex;  /* for the file */
    struct acceptor_file file; /* as last acknowledged; id 0: the drive has none */
    bool has_failed;           /* the last write */
};

struct acceptor_store {
    struct list slots;
};

struct acceptor_store *acceptor_store_new(void)
{
    struct acceptor_store *store = mem_new(struct acceptor_store);
    list_init(&store->slots);
    return store;
}

void acceptor_store_free(struct acceptor_store *store)
{
    while (store != NULL && !list_empty(&store->slots)) {
        struct slot *slot = CONTAINER_OF(list_pop_front(&store->slots), struct slot, node);
        mem_free(slot->directory);
        mem_free(slot);
    }
    mem_free(store);
}

static struct slot *find_directory(const struct acceptor_store *store, const char *directory)
{
    LIST_EACH(struct slot, slot, &store->slots, node)
    {
        if (strcmp(slot->directory, directory) == 0)
            return slot;
    }
    return NULL;
}

static struct slot *find_acceptor(const struct acceptor_store *store, uint64_t id)
{
    LIST_EACH(struct slot, slot, &store->slots, node)
    {
        if (slot->file.id == id)
            return slot;
    }
    return NULL;
}

static struct slot *slot_of(struct acceptor_store *store, const char *directory)
{
    struct slot *slot = find_directory(store, directory);
    if (slot != NULL)
        return slot;
    slot = mem_new(struct slot);
    slot->directory = mem_format("%s", directory);
    fiber_mutex_init(&slot->mutex);
    list_push_back(&store->slots, &slot->node);
    return slot;
}

/* --- the file --- */

static enum err read_file(struct io *io, const char *directory, struct acceptor_file *out_file)
{
    AUTO_STRING path = mem_format("%s/acceptor", directory);
    AUTO(file) file = NULL;
    AUTO(buf) buf = buf_new(REGISTER_BYTES_MAX);
    size_t bytes = 0;
    TRY(io_open(io, path, 0, &file));
    TRY(io_read(io, file, buf, 0, REGISTER_BYTES_MAX, 0, &bytes));
    return acceptor_file_decode(slice_of(buf->data, bytes), out_file);
}

static enum err replace_file(struct io *io, const char *directory, struct slice text)
{
    AUTO_STRING path = mem_format("%s/acceptor", directory);
    AUTO_STRING path_new = mem_format("%s/acceptor.new", directory);
    AUTO(file) file = NULL;
    AUTO(buf) buf = buf_new(REGISTER_BYTES_MAX);
    memcpy(buf->data, text.data, text.bytes);
    /* A write that timed out may still arrive, and must not find this file. */
    enum err err = io_unlink(io, path_new);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    TRY(io_open(io, path_new, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE, &file));
    TRY(io_write(io, file, &(struct io_part){.buf = buf, .bytes = text.bytes}, 1, 0, 0));
    TRY(io_sync(io, file));
    TRY(io_rename(io, path_new, path));
    return io_sync_directory(io, directory);
}

static enum err write_file(struct io *io, struct slot *slot, const struct acceptor_file *file)
{
    AUTO_VALUE(bytes) text = {.max = REGISTER_BYTES_MAX};
    acceptor_file_encode(file, &text);
    enum err err = replace_file(io, slot->directory, bytes_slice(&text));
    slot->has_failed = err != OK;
    TRY(err);
    slot->file = *file;
    return OK;
}

/* OK: the drive has the acceptor of the slot, which changes if another drive was mounted. */
static enum err refresh(struct io *io, struct acceptor_store *store, struct slot *slot)
{
    struct acceptor_file found;
    TRY(read_file(io, slot->directory, &found));
    struct slot *former = find_acceptor(store, found.id);
    if (former == slot)
        return OK;
    if (former != NULL)
        former->file = (struct acceptor_file){0};
    slot->file = found;
    return OK;
}

/* --- creating acceptors --- */

void acceptor_store_load(struct io *io, struct acceptor_store *store, const char *directory)
{
    struct slot *slot = slot_of(store, directory);
    if (fiber_mutex_lock(io, &slot->mutex) != OK)
        return;
    (void)refresh(io, store, slot); /* most drives have none */
    fiber_mutex_unlock(io, &slot->mutex);
}

bool acceptor_store_has(const struct acceptor_store *store, const char *directory,
                        uint64_t register_id)
{
    const struct slot *slot = find_directory(store, directory);
    return slot != NULL && !slot->has_failed && slot->file.origin.register_id == register_id;
}

static enum err provide(struct io *io, struct acceptor_store *store, struct slot *slot,
                        const struct acceptor_origin *origin)
{
    const struct acceptor_origin *present = &slot->file.origin;
    enum err err = refresh(io, store, slot);
    if (err != ERR_NOT_FOUND && err != ERR_CORRUPT)
        TRY(err);
    /* An acceptor that cannot write misses every change, and must not pass for a healthy one. */
    if (err == OK && present->register_id == origin->register_id)
        return slot->has_failed ? write_file(io, slot, &slot->file) : OK;
    /* A deposed leader must not destroy the register that its successor has created. */
    if (err == OK && present->incarnation == origin->incarnation &&
        present->generation > origin->generation)
        return FAIL(ERR_STALE, "outdated register generation=%" PRIu64, origin->generation);
    struct acceptor_file created = {.origin = *origin};
    io_random(io, &created.id, sizeof created.id);
    created.id |= 1;
    return write_file(io, slot, &created);
}

enum err acceptor_store_provide(struct io *io, struct acceptor_store *store, const char *directory,
                                const struct acceptor_origin *origin, uint64_t *out_id)
{
    struct slot *slot = slot_of(store, directory);
    TRY(fiber_mutex_lock(io, &slot->mutex));
    enum err err = provide(io, store, slot, origin);
    if (err == OK)
        *out_id = slot->file.id;
    fiber_mutex_unlock(io, &slot->mutex);
    return err;
}

/* --- requests --- */

static enum err vote(struct io *io, struct acceptor_store *store, struct slot *slot,
                     const struct register_request *request, struct register_response *out_response)
{
    TRY(refresh(io, store, slot)); /* the state must never continue on another drive */
    if (slot->file.id != request->acceptor)
        return ERR_NOT_FOUND;
    struct acceptor_file next = slot->file;
    struct register_response response = acceptor_apply(&next.state, request);
    assert(!ballot_is_lower(response.state.promised, next.state.promised)); /* I88 */
    next.state = response.state;
    if (response.is_granted) {
        TRY(WITH_DETACHED_TIMEOUT(io, WRITE_NS, write_file(io, slot, &next)));
    }
    *out_response = response;
    return OK;
}

enum err acceptor_store_serve(struct io *io, struct acceptor_store *store,
                              const struct register_request *request,
                              struct register_response *out_response)
{
    assert(request->acceptor != 0);
    struct slot *slot = find_acceptor(store, request->acceptor);
    if (slot == NULL)
        return ERR_NOT_FOUND;
    if (request->type == REGISTER_RENEW) {
        *out_response = acceptor_apply(&slot->file.state, request);
        return OK;
    }
    TRY(fiber_mutex_lock(io, &slot->mutex));
    enum err err = vote(io, store, slot, request, out_response);
    fiber_mutex_unlock(io, &slot->mutex);
    return err;
}
