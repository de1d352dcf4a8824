/* See transition.h. Each block becomes one block of the new class, so the metadata can compare
 * their hashes, and the version keeps its parts. */
#include "transition.h"

#include "admission.h"
#include "base/compare.h"
#include "intent_keeper.h"
#include "meta/events.h"
#include "meta/range_tasks.h"
#include "meta/relocate.h"
#include "storaged/rebalance.h"

enum {
    WAIT_MS_MAX = 1000, /* between two looks at the pause and the rate limit */
    BUSY_WAIT_MS = 50,
    BUSY_WAITS_MAX = 200,
};

struct transition {
    struct transitioner *transitioner;
    const struct gateway *gateway;
    struct meta_client *meta;
    struct relocation command; /* its blocks are the copies of the current part so far */
    struct block_id copies[META_OBJECT_BLOCKS_MAX];
    struct block_hint hint;
    uint64_t offset;              /* of the next byte to copy */
    uint64_t charged_bytes;       /* in advance for the present block, so that others wait */
    struct intent_keeper *keeper; /* once there is an intent */
    struct fiber_group fibers;
};

static enum err find_version(struct io *io, const struct transition *transition,
                             struct object **out_object)
{
    const struct expire_request *reason = &transition->command.reason;
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = reason->stamp};
    AUTO(object) object = NULL;
    TRY(meta_version_find(io, transition->meta, reason->bucket_id, reason->key, &ref, false,
                          &object));
    if (object->storage_class != transition->command.from_class)
        return FAIL(ERR_PRECONDITION, "version has changed its storage class");
    *out_object = TAKE(object);
    return OK;
}

/* The hosts share the rate limit equally. */
static void charge(const struct transitioner *transitioner, double bytes)
{
    transitioner->debt->bytes += bytes * range_task_host_count(transitioner->task);
}

/* Wait while data movement is paused, and until the rate limit allows another block. */
static enum err await_turn(struct io *io, struct transition *transition)
{
    struct transition_debt *debt = transition->transitioner->debt;
    for (;;) {
        struct rebalance_settings limits = {0};
        if (!range_task_is_ours(transition->transitioner->task))
            return ERR_NOT_LEADER;
        TRY(rebalance_settings_read(io, transition->meta, &limits));
        TRY(intent_keeper_check(transition->keeper));
        uint64_t now_ns = io_now_ns(io);
        double per_ms = (double)limits.limit_bytes_per_s / 1000;
        double paid = per_ms * (double)(now_ns - debt->paid_ns) / IO_NS_PER_MS;
        debt->bytes = per_ms > 0 && debt->bytes > paid ? debt->bytes - paid : 0;
        debt->paid_ns = now_ns;
        const double max_ms = WAIT_MS_MAX;
        double wait_ms = limits.paused ? max_ms : per_ms > 0 ? debt->bytes / per_ms : 0;
        if (wait_ms < 1)
            return OK;
        TRY(io_sleep_ms(io, (uint64_t)(wait_ms < max_ms ? wait_ms : max_ms)));
    }
}

/* --- one block --- */

static enum err copy_piece(struct io *io, const struct gateway *gateway,
                           const struct block_ref *original, uint32_t offset,
                           struct block_writer *writer)
{
    uint32_t rest = original->bytes - offset;
    uint32_t bytes = rest < BLOCK_READ_BYTES_MAX ? rest : BLOCK_READ_BYTES_MAX;
    for (unsigned waits = 0;; waits++) {
        AUTO(buf) buf = NULL;
        size_t at = 0;
        enum err err = block_read(io, gateway->options.storage, original, offset, bytes,
                                  gateway->pool, &buf, &at);
        if (err == OK)
            return block_writer_append(io, writer, buf, at, bytes);
        if (err == ERR_NOT_FOUND) /* the guard rules out that it was deleted */
            return FAIL(ERR_CORRUPT, "a block of the version is missing");
        if (err ==
            ERR_TIMEOUT) /* unlike a timeout of the metadata, it concerns only this version */
            return FAIL(ERR_IO, "the drives of a block do not respond");
        if (err != ERR_BUSY || waits == BUSY_WAITS_MAX)
            return err;
        TRY(io_sleep_ms(io, BUSY_WAIT_MS));
    }
}

static enum err write_copy(struct io *io, struct transition *transition,
                           const struct block_ref *original)
{
    struct relocation *command = &transition->command;
    AUTO(block_writer) writer = NULL;
    struct block_ref copy;
    struct lease lease;
    assert(command->block_count < META_OBJECT_BLOCKS_MAX); /* as many as the original has */
    transition->hint.is_framed = original->framed;
    transition->hint.ordinal = command->block_count;
    transition->hint.write_id =
        command->block_count == 0 ? (struct block_id){0} : command->blocks[0];
    TRY(block_writer_open(io, transition->gateway->options.storage, &transition->hint,
                          original->bytes, &writer));
    for (uint32_t offset = 0; offset < original->bytes; offset += BLOCK_READ_BYTES_MAX)
        TRY(copy_piece(io, transition->gateway, original, offset, writer));
    TRY(block_writer_finish(io, writer, &copy, &lease));
    assert(copy.bytes == original->bytes); /* I61 */
    charge(transition->transitioner,
           (double)copy.bytes * (lease.data_shards + lease.parity_shards) / lease.data_shards -
               (double)transition->charged_bytes);
    /* A client's write may go on without some shards; this one can wait for the next pass. */
    if (copy.missing != 0)
        return FAIL(ERR_FENCED, "the copy of a block lacks shards");
    TRY(meta_block_stage(io, transition->meta, command->reason.bucket_id, command->reason.key,
                         &lease, &copy, &command->intent));
    command->blocks[command->block_count++] = copy.id;
    if (transition->keeper != NULL)
        return OK;
    return intent_keeper_start(io, &transition->fibers, transition->meta, command->reason.bucket_id,
                               command->reason.key, command->intent, &transition->keeper);
}

/* The version is looked up under the guard, which then keeps the block from being collected. */
static enum err copy_guarded(struct io *io, struct transition *transition, struct read_guard *guard,
                             struct extent *extent)
{
    AUTO(object) object = NULL;
    AUTO(extent_page) page = NULL;
    TRY(find_version(io, transition, &object));
    TRY(meta_object_extents(io, transition->meta, object, transition->offset, 1, &page));
    if (page->count == 0 || page->extents[0].offset != transition->offset)
        return FAIL(ERR_CORRUPT, "extents have a gap");
    *extent = page->extents[0];
    read_guard_narrow(guard, extent, 1);
    TRY(write_copy(io, transition, &extent->ref));
    transition->offset += extent->bytes;
    return OK;
}

/* --- the version --- */

static enum err copy_bytes(struct io *io, struct transition *transition, uint64_t bytes)
{
    struct storage_client *storage = transition->gateway->options.storage;
    for (uint64_t end = transition->offset + bytes; transition->offset < end;) {
        struct read_guard guard;
        struct extent extent;
        AUTO_VALUE(memory_reservation) memory = {0};
        TRY(await_turn(io, transition));
        transition->charged_bytes = MIN(end - transition->offset, (uint64_t)BLOCK_BYTES_MAX);
        charge(transition->transitioner, (double)transition->charged_bytes);
        TRY(admit_transition(io, transition->gateway, transition->command.to_class,
                             transition->charged_bytes, &memory));
        read_guard_begin(io, storage, &guard);
        enum err err = copy_guarded(io, transition, &guard, &extent);
        read_guard_end(io, storage, &guard);
        TRY(err);
    }
    return OK;
}

static enum err copy_parts(struct io *io, struct transition *transition,
                           const struct object *object)
{
    struct relocation *command = &transition->command;
    AUTO(part_page) page = NULL;
    TRY(meta_object_parts(io, transition->meta, object, 0, META_PARTS_MAX, &page));
    transition->hint.upload_id = object->upload_id != 0 ? object->upload_id : object->manifest;
    for (uint32_t i = 0; i < page->count; i++) {
        if (page->parts[i].bytes == 0)
            continue;
        command->part_number = transition->hint.part_number = page->parts[i].number;
        TRY(copy_bytes(io, transition, page->parts[i].bytes));
        TRY(meta_relocate(io, transition->meta, command));
        command->part_number = command->block_count = 0;
    }
    return OK;
}

static enum err move_version(struct io *io, struct transition *transition)
{
    AUTO(object) object = NULL;
    TRY(await_turn(io, transition));
    TRY(find_version(io, transition, &object));
    if (object->layout == LAYOUT_PARTS)
        TRY(copy_parts(io, transition, object));
    else if (object->layout == LAYOUT_BLOCKS)
        TRY(copy_bytes(io, transition, object->bytes));
    return meta_relocate(io, transition->meta, &transition->command);
}

enum err transition_run(struct io *io, struct transitioner *transitioner,
                        const struct bucket *bucket, const struct expire_request *reason,
                        uint8_t from_class, uint8_t to_class)
{
    struct event_origin origin = {.bucket = slice_of_text(bucket->name)};
    AUTO(meta_client) meta = meta_client_with_origin(transitioner->options->meta, &origin);
    struct transition transition = {
        .transitioner = transitioner,
        .gateway = transitioner->options->gateway,
        .meta = meta,
        .command = {.reason = *reason, .from_class = from_class, .to_class = to_class},
        .hint = {.bucket_id = bucket->id,
                 .bucket_name = slice_of_text(bucket->name),
                 .key = reason->key,
                 .storage_class = to_class},
    };
    transition.command.blocks = transition.copies;
    fiber_group_init(&transition.fibers);
    enum err err = move_version(io, &transition);
    intent_keeper_free(transition.keeper);
    fiber_group_wait(io, &transition.fibers);
    if (err != OK && transition.command.intent != 0)
        (void)meta_intent_drop(io, transition.meta, transition.command.reason.bucket_id,
                               transition.command.reason.key,
                               transition.command.intent); /* or it expires */
    return err;
}
