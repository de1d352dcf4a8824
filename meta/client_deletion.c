/* Deleting a bucket in a split cluster. The protocol: state_install.h. */
#include "install_calls.h"

/* A writer that has aborted the attempt gets so long to commit before the next one. */
enum { RETRY_PAUSE_MS = 20 };

static enum err abort_attempt(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              uint64_t attempt)
{
    struct command command = {.type = COMMAND_DELETION_ABORT, .scope = {bucket_id, attempt}};
    enum err err = client_command(io, client, &command);
    return err == ERR_STALE ? OK : err;
}

static enum err freeze_range(struct io *io, struct meta_client *client,
                             const struct key_range *range, void *context)
{
    const struct scope_copy *copy = context;
    struct command command = copy->command;
    struct result result;
    command.bucket_install.freezes = true;
    if (copy->cluster != NULL)
        TRY(scope_copy_install_at(io, client, range->group, copy->cluster));
    return client_propose_to(io, client, range->group, &command, &result);
}

static enum err freeze_all(struct io *io, struct meta_client *client, const struct bucket_row *row)
{
    uint64_t id = row->bucket.id;
    AUTO_VALUE(scope_copy) copy = {0};
    TRY(scope_copy_read(io, client, id, &copy));
    if (copy.status.row.deletion != row->attempt)
        return ERR_STALE;
    return client_sweep(io, client, scope_start(id), scope_end(id), freeze_range, &copy);
}

static enum err commit_attempt(struct io *io, struct meta_client *client,
                               const struct bucket_row *row)
{
    struct command commit = {.type = COMMAND_DELETION_COMMIT,
                             .bucket = {.name = slice_of_text(row->bucket.name),
                                        .id = row->bucket.id,
                                        .attempt = row->attempt}};
    return client_command(io, client, &commit);
}

enum err client_delete_split_bucket(struct io *io, struct meta_client *client,
                                    const struct command_bucket *bucket)
{
    struct command begin = {.type = COMMAND_DELETION_BEGIN, .bucket = *bucket};
    struct result result;
    TRY(client_propose(io, client, &begin, &result));
    const struct bucket_row *row = &result.bucket;
    enum err err = freeze_all(io, client, row);
    if (err == ERR_NOT_FOUND)
        err = ERR_STALE; /* another proposer has committed; the next attempt says so */
    if (err == OK)
        err = commit_attempt(io, client, row);
    else if (err != ERR_STALE) /* if this fails, a writer or the coordinator aborts it */
        (void)abort_attempt(io, client, row->bucket.id, row->attempt);
    if (err == ERR_STALE)
        TRY(io_sleep_ms(io, RETRY_PAUSE_MS));
    else /* No need to wait for every range: one that is still frozen accepts no object. */
        client_install_available(io, client, row->bucket.id);
    return err;
}

/* The write wins, so that it depends neither on the proposer of the deletion nor on other
 * ranges. */
enum err client_thaw(struct io *io, struct meta_client *client, uint64_t group, uint64_t bucket_id)
{
    AUTO_VALUE(scope_copy) copy = {0};
    TRY(scope_copy_read(io, client, bucket_id, &copy));
    if (copy.status.row.deletion != 0) {
        TRY(abort_attempt(io, client, bucket_id, copy.status.row.deletion));
        TRY(scope_copy_read(io, client, bucket_id, &copy));
    }
    return scope_copy_install_at(io, client, group, &copy);
}
