/* See webhdfs_open_file.h. */
#include "webhdfs_open_file.h"

#include "base/hash.h"
#include "context_events.h"
#include "intent_keeper.h"
#include "meta/open_files.h"

/* A client that has declared a short body is not keeping a stream open. */
enum { RECORD_AFTER_MS = 100, RECORD_SHORT_AFTER_MS = 5000, SHORT_BODY_BYTES = 4096 };

/* --- pending paths --- */

/* With a load balancer, the second step may go to another gateway, and this note then expires. */
#define ANNOUNCED_NS (2 * IO_NS_PER_S)
#define RECEIVING_NS (10 * IO_NS_PER_S)

enum step { STEP_ANNOUNCED, STEP_RECEIVING };

static uint64_t hash_of(const struct webhdfs_path *path, enum step step)
{
    return hash64_of(slice_of(path->text, path->bytes)) + step;
}

/* A collision, or a race between reactors, only lengthens or ends a wait. */
static struct pending_create *slot_of(struct context *context, uint64_t hash)
{
    return &context->gateway->pending_creates[hash % PENDING_CREATE_SLOTS];
}

static uint64_t noted_ns(struct context *context, const struct webhdfs_path *path, enum step step)
{
    uint64_t hash = hash_of(path, step);
    const struct pending_create *slot = slot_of(context, hash);
    return slot->hash == hash ? slot->until_ns : 0;
}

/* `until_ns` 0 removes the note. */
static void note(struct context *context, const struct webhdfs_path *path, enum step step,
                 uint64_t until_ns)
{
    uint64_t hash = hash_of(path, step);
    struct pending_create *slot = slot_of(context, hash);
    if (until_ns == 0 && slot->hash != hash)
        return;
    slot->until_ns = until_ns;
    slot->hash = hash;
}

uint64_t open_file_pending_ns(struct context *context, const struct webhdfs_path *path)
{
    uint64_t announced_ns = noted_ns(context, path, STEP_ANNOUNCED); /* this note ends first */
    uint64_t receiving_ns = noted_ns(context, path, STEP_RECEIVING);
    return announced_ns > receiving_ns ? announced_ns : receiving_ns;
}

enum s3_error open_file_await(struct io *io, struct context *context,
                              const struct webhdfs_path *path)
{
    uint64_t until_ns = noted_ns(context, path, STEP_RECEIVING);
    while (io_now_ns(io) < until_ns && noted_ns(context, path, STEP_RECEIVING) == until_ns)
        TRY(s3_error_from(io_sleep_ms(io, OPEN_FILE_POLL_MS), "pending file"));
    return S3_OK;
}

/* --- the writer --- */

void open_file_announce(struct io *io, struct context *context, const struct webhdfs_path *path)
{
    note(context, path, STEP_ANNOUNCED, io_now_ns(io) + ANNOUNCED_NS);
}

/* If this fails, the file appears when it is closed. */
static void record(struct io *io, struct open_file *file)
{
    struct meta_client *meta = file->context->gateway->options.meta;
    struct slice key = webhdfs_path_key(file->path);
    enum err err = meta_file_open(io, context_event_client(file->context), file->bucket_id, key,
                                  &file->intent);
    if (err == OK &&
        intent_keeper_start(io, &file->context->fibers, meta, file->bucket_id, key, file->intent,
                            &file->keeper) != OK &&
        meta_intent_drop(io, meta, file->bucket_id, key, file->intent) == OK)
        file->intent = 0;   /* it would have expired, and failed the write */
    file->guard->unmet = 0; /* the commit decides again */
    file->guard->open_file = file->intent;
    if (file->intent != 0 || err == ERR_OUTCOME_UNKNOWN)
        file->guard->paths[0].forbidden &= ~(uint32_t)PATH_OPEN;
}

static void record_later(struct io *io, void *argument)
{
    struct open_file *file = argument;
    file->timer = io_self(io);
    bool is_slow = io_sleep_ms(io, file->delay_ms) == OK && !io_canceled(io);
    file->timer = NULL;
    if (is_slow) {
        record(io, file);
        note(file->context, file->path, STEP_RECEIVING, 0);
    }
}

void open_file_begin(struct io *io, struct context *context, const struct webhdfs_path *path,
                     struct path_guard *guard, struct open_file *file)
{
    bool is_short = context->inner->body.bytes <= SHORT_BODY_BYTES;
    *file = (struct open_file){.context = context,
                               .path = path,
                               .bucket_id = context->bucket.id,
                               .guard = guard,
                               .delay_ms = is_short ? RECORD_SHORT_AFTER_MS : RECORD_AFTER_MS};
    fiber_group_init(&file->fibers);
    note(context, path, STEP_RECEIVING, io_now_ns(io) + RECEIVING_NS);
    note(context, path, STEP_ANNOUNCED, 0);
    if (fiber_group_spawn(io, &file->fibers, record_later, file) != OK)
        note(context, path, STEP_RECEIVING, 0);
}

void open_file_settle(struct io *io, struct open_file *file)
{
    if (file->timer != NULL)
        io_cancel(io, file->timer);
    fiber_group_wait(io, &file->fibers);
}

void open_file_end(struct io *io, struct open_file *file)
{
    open_file_settle(io, file);
    intent_keeper_free(TAKE(file->keeper));
    if (file->intent == 0)
        note(file->context, file->path, STEP_RECEIVING, 0);
    else
        (void)meta_intent_drop(io, file->context->gateway->options.meta, file->bucket_id,
                               webhdfs_path_key(file->path), file->intent); /* or it expires */
}

/* --- the metadata --- */

enum s3_error open_file_list(struct io *io, struct context *context, struct list_query query,
                             struct list_page **out_page)
{
    query.bucket_id = context->bucket.id;
    return s3_error_from(meta_open_file_list(io, context->gateway->options.meta, &query, out_page),
                         "open files");
}

enum s3_error open_file_delete(struct io *io, struct context *context, struct slice key)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {.prefix = key, .max = META_LIST_MAX};
    TRY(open_file_list(io, context, query, &page));
    for (uint32_t i = 0; i < page->count && slice_equal(page->entries[i].key, key); i++)
        TRY(s3_error_from(meta_intent_drop(io, context->gateway->options.meta, context->bucket.id,
                                           key, page->entries[i].stamp),
                          "open file"));
    return S3_OK;
}
