/* See meta/prefix_rename.h. */
#include "meta/prefix_rename.h"

#include "client_core.h"
#include "meta/iterators.h"
#include "meta/open_files.h"
#include "path_calls.h"
#include "query_prefix_rename.h"

enum {
    READ_ATTEMPTS_MAX = 2 * PREFIX_LOCKS_MAX,
    READ_PAUSE_MS = 15,   /* times the number of attempts */
    RESTARTS_MAX = 3,     /* after the lock was dropped */
    STALE_PAGES_MAX = 16, /* in a row; under the lock, only renames to other ranges change a page */
};
static_assert(READ_ATTEMPTS_MAX * (READ_ATTEMPTS_MAX - 1) / 2 * READ_PAUSE_MS >
              PREFIX_LOCK_IDLE_MS);

/* --- waiting for a lock --- */

enum err client_end_prefix_lock(struct io *io, struct meta_client *client, uint64_t group,
                                struct key_position locked)
{
    struct command command = {
        .type = COMMAND_PREFIX_MOVE,
        .locked = {locked.bucket_id, slice_first(locked.key, META_KEY_BYTES_MAX)}};
    struct result result;
    do { /* each step moves some keys */
        enum err err = client_propose_to(io, client, group, &command, &result);
        if (err == ERR_OUTCOME_UNKNOWN)
            return FAIL(ERR_TIMEOUT, "cannot advance the rename of a prefix"); /* no harm done */
        if (err == ERR_NOT_FOUND || err == ERR_BUSY) {
            TRY(client_end_locks_across(io, client, group, command.locked));
            return err == ERR_BUSY ? err : OK;
        }
        TRY(err);
    } while (!result.deleted);
    return OK;
}

enum err client_await_prefix(struct io *io, struct meta_client *client, uint64_t group,
                             struct key_position locked, unsigned *attempts)
{
    if (++*attempts > READ_ATTEMPTS_MAX)
        return FAIL(ERR_BUSY, "the keys keep being renamed");
    enum err err = client_end_prefix_lock(io, client, group, locked);
    if (err != ERR_BUSY)
        return err;
    /* The lock that has stopped the read is gone, or it is prepared and awaits its primary. */
    return io_sleep_ms(io, (uint64_t)READ_PAUSE_MS * (*attempts - 1));
}

enum err client_query_unlocked(struct io *io, struct meta_client *client,
                               const struct query_type *type, void *query)
{
    for (unsigned attempts = 0;;) {
        enum err err = client_query(io, client, type, query);
        if (err != ERR_LOCKED)
            return err;
        struct key_position position = type->position(query);
        TRY(client_await_prefix(io, client, client_route(io, client, position), position,
                                &attempts));
        struct meta_read_point *point = type->read_point != NULL ? type->read_point(query) : NULL;
        if (point != NULL) /* at which the lock may still exist */
            *point = (struct meta_read_point){0};
    }
}

enum err meta_prefix_renames_finish(struct io *io, struct meta_client *client, uint64_t group)
{
    struct prefix_lock_count_query query = {0};
    TRY(client_query_at(io, client, group, &prefix_lock_count_query, &query));
    for (uint32_t i = 0; i < query.count; i++)
        TRY(client_end_prefix_lock(io, client, group, (struct key_position){.bucket_id = 0}));
    return OK;
}

/* --- renaming --- */

enum err client_examine_open_files(struct io *io, struct meta_client *client,
                                   const struct prefix_rename *request, prefix_examine_fn *examine,
                                   void *context, bool *out_has_any)
{
    struct list_query query = {
        .bucket_id = request->bucket_id, .prefix = request->source, .max = META_LIST_MAX};
    AUTO_VALUE(list_iterator)
    files = {.client = client, .list = meta_open_file_list, .query = query};
    *out_has_any = false;
    while (list_iterator_next(io, &files)) {
        struct object file = {.bucket_id = request->bucket_id, .key = files.entry->key};
        TRY(examine(io, &file, true, 0, context));
        *out_has_any = true;
    }
    return files.err;
}

struct renaming {
    struct meta_client *client;
    const struct prefix_rename *request;
    prefix_examine_fn *examine;
    void *context;
    uint64_t lock;           /* 0: none is held */
    struct key_bound cursor; /* the last key that was checked */
    uint64_t count;          /* of those keys */
    bool is_committed;
};

static enum err propose_page(struct io *io, struct renaming *renaming, struct slice page,
                             uint32_t count, bool is_last)
{
    struct command command = {.type = COMMAND_PREFIX_CHECK,
                              .prefix = {.request = *renaming->request,
                                         .lock = renaming->lock,
                                         .count = count,
                                         .hash = hash128_of(page),
                                         .is_last = is_last}};
    struct result result;
    enum err err = client_propose(io, renaming->client, &command, &result);
    if (err == ERR_OUTCOME_UNKNOWN && !is_last)
        return FAIL(ERR_TIMEOUT, "cannot check the objects of a prefix"); /* it will not commit */
    TRY(err);
    renaming->lock = result.written.stamp;
    renaming->is_committed = is_last;
    renaming->count += count;
    return OK;
}

/* ERR_STALE: the page has changed since it was read, or there are open files and no lock. */
static enum err check_page(struct io *io, struct renaming *renaming)
{
    AUTO_VALUE(bytes) page = {.max = PREFIX_PAGE_BYTES_MAX};
    struct prefix_page_query query = {.request = *renaming->request,
                                      .after = key_bound_position(&renaming->cursor).key,
                                      .page = {.out = &page}};
    TRY(client_query_unlocked(io, renaming->client, &prefix_page_query, &query));
    bool is_empty = query.count == 0 && query.after.bytes == 0;
    bool has_open_files = false;
    if (is_empty ? prefix_is_deleted(renaming->request) : query.is_last && renaming->lock != 0)
        TRY(client_examine_open_files(io, renaming->client, renaming->request, renaming->examine,
                                      renaming->context, &has_open_files));
    if (is_empty && !has_open_files)
        return FAIL(ERR_NOT_FOUND, "the prefix has no objects");
    if (is_empty && renaming->lock == 0)
        return ERR_STALE;
    struct codec codec = codec_reader(bytes_slice(&page));
    struct object object = {.bucket_id = query.request.bucket_id};
    for (uint32_t i = 0; i < query.count; i++) {
        codec_examined_object(&codec, &object);
        if (codec.in.failed || !slice_starts_with(object.key, query.request.source))
            return FAIL(ERR_CORRUPT, "malformed page of a prefix");
        TRY(renaming->examine(io, &object, false, renaming->count + i, renaming->context));
    }
    TRY(codec_finish(&codec, "page of a prefix"));
    TRY(propose_page(io, renaming, bytes_slice(&page), query.count, query.is_last));
    key_bound_set(&renaming->cursor, (struct key_position){object.bucket_id, object.key});
    return OK;
}

/* Nothing is locked before a page has been accepted, so a caller without rights delays nobody. */
static enum err check_and_commit(struct io *io, struct renaming *renaming)
{
    for (unsigned stale = 0; !renaming->is_committed;) { /* the cursor rises */
        enum err err = check_page(io, renaming);
        stale = err == ERR_STALE ? stale + 1 : 0;
        if (stale == 0)
            TRY(err);
        else if (stale == STALE_PAGES_MAX)
            return FAIL(ERR_BUSY, "the objects of the prefix keep changing");
        else if (renaming->lock == 0) /* or writers could starve the rename */
            TRY(propose_page(io, renaming, slice_of(NULL, 0), 0, false));
    }
    return OK;
}

/* If this fails, the range's task does the same. */
static void end_lock(struct io *io, const struct renaming *renaming)
{
    struct key_position source = {renaming->request->bucket_id, renaming->request->source};
    struct command abort = {.type = COMMAND_PREFIX_ABORT,
                            .prefix = {.request = *renaming->request, .lock = renaming->lock}};
    if (renaming->is_committed)
        (void)client_end_prefix_lock(io, renaming->client,
                                     client_route(io, renaming->client, source), source);
    else
        (void)client_command(io, renaming->client, &abort);
}

static enum err run(struct io *io, struct meta_client *client, const struct prefix_rename *request,
                    prefix_examine_fn *examine, void *context, uint64_t *out_count)
{
    for (unsigned i = 0; i < RESTARTS_MAX; i++) {
        struct renaming renaming = {
            .client = client, .request = request, .examine = examine, .context = context};
        enum err err = check_and_commit(io, &renaming);
        if (renaming.lock != 0)
            end_lock(io, &renaming);
        *out_count = renaming.count;
        if (err != ERR_STALE_EPOCH)
            return err;
    }
    return FAIL(ERR_BUSY, "the rename of the prefix keeps losing its lock");
}

enum err meta_prefix_rename(struct io *io, struct meta_client *client,
                            const struct prefix_rename *request, prefix_examine_fn *examine,
                            void *context)
{
    if (!prefix_rename_is_valid(request) || prefix_is_deleted(request))
        return FAIL(ERR_INVALID, "invalid rename of a prefix");
    return run(io, client, request, examine, context, &(uint64_t){0});
}

enum err meta_prefix_delete(struct io *io, struct meta_client *client,
                            const struct prefix_rename *request, prefix_examine_fn *examine,
                            void *context, uint64_t *out_count)
{
    if (!prefix_rename_is_valid(request) || !prefix_is_deleted(request))
        return FAIL(ERR_INVALID, "invalid deletion of a prefix");
    enum err err = run(io, client, request, examine, context, out_count);
    return err == ERR_MOVED
               ? client_prefix_across(io, client, request, examine, NULL, context, out_count)
               : err;
}
