/* Ending renames between ranges: steps 4 and 5 in meta/rename.h. Anybody may do them, any number of
 * times. */
#include "client_core.h"
#include "query_rename.h"

/* The deletion's event names the request that began the rename. */
static enum err end_lock(struct io *io, struct meta_client *client,
                         const struct rename_lock_row *lock, const struct command_across *across)
{
    struct meta_client original;
    client_derive(client, &original);
    original.has_origin = true;
    original.origin = lock->origin;
    return client_command(io, &original,
                          &(struct command){.type = COMMAND_RENAME_END, .across = *across});
}

static enum err forget(struct io *io, struct meta_client *client,
                       const struct command_across *across)
{
    return client_command(io, client,
                          &(struct command){.type = COMMAND_RENAME_FORGET, .across = *across});
}

enum err client_settle_rename(struct io *io, struct meta_client *client, struct key_position source,
                              bool aborts, uint64_t *out_undecided)
{
    *out_undecided = 0;
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct rename_lock_query locked = {.source = source, .row = {.out = &value}};
    enum err err = client_query(io, client, &rename_lock_query, &locked);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct rename_lock_row lock;
    TRY(rename_lock_row_decode(bytes_slice(&value), &lock));

    if (aborts)
        TRY(meta_intent_drop(io, client, source.bucket_id, lock.key, lock.intent));
    struct rename_outcome_query asked = {.destination = {source.bucket_id, lock.key},
                                         .intent = lock.intent};
    TRY(client_query(io, client, &rename_outcome_query, &asked));
    if (asked.outcome == RENAME_UNDECIDED) {
        *out_undecided = lock.stamp;
        return OK;
    }
    struct command_across across = {
        .request = {.bucket_id = source.bucket_id, .source_key = source.key, .key = lock.key},
        .intent = lock.intent,
        .is_committed = asked.outcome == RENAME_COMMITTED,
        .generation = asked.generation,
        .site_generation = asked.site_generation,
    };
    TRY(end_lock(io, client, &lock, &across));
    if (across.is_committed)
        (void)forget(io, client, &across); /* or the range's task does */
    return OK;
}

enum err client_settle_renames(struct io *io, struct meta_client *client,
                               const struct key_range *range, struct key_position prefix)
{
    struct next_rename_lock_query query = {.prefix = prefix.key, .at.bucket_id = prefix.bucket_id};
    for (;;) { /* the cursor rises */
        enum err err = client_query_in(io, client, range, &next_rename_lock_query, &query);
        if (err != OK)
            return err == ERR_NOT_FOUND ? OK : err;
        uint64_t undecided = 0;
        TRY(client_settle_rename(io, client, key_bound_position(&query.at), false, &undecided));
    }
}

static enum err finish(struct io *io, struct meta_client *client,
                       const struct rename_receipt_query *receipt)
{
    struct key_position source = key_bound_position(&receipt->source);
    uint64_t undecided = 0;
    /* A key has one lock at a time, so this receipt's is gone whichever lock that finds. */
    TRY(client_settle_rename(io, client, source, false, &undecided));
    return forget(io, client,
                  &(struct command_across){.request = {.bucket_id = source.bucket_id,
                                                       .source_key = source.key,
                                                       .key = key_bound_position(&receipt->at).key},
                                           .intent = receipt->intent});
}

enum err meta_renames_finish(struct io *io, struct meta_client *client, uint64_t group)
{
    struct rename_receipt_query query = {.intent = 0};
    enum err failure = OK;
    for (;;) { /* the cursor rises */
        enum err err = client_query_at(io, client, group, &rename_receipt_query, &query);
        if (err != OK)
            return err == ERR_NOT_FOUND ? failure : err;
        err = finish(io, client, &query);
        failure = err != OK ? err : failure;
    }
}
