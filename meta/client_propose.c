/* Commands that find their group (calls.h), and are proposed again if a range refuses them for the
 * moment (install_calls.h). */
#include "client_core.h"
#include "install_calls.h"
#include "path_calls.h"

#include <assert.h>

enum { ATTEMPTS_MAX = 64, PAUSE_MS_MIN = 2, PAUSE_MS_MAX = 200 };
/* Longer than a round whose proposer has crashed can keep others from starting theirs. */
static_assert(ATTEMPTS_MAX / 2 * PAUSE_MS_MAX > QUOTA_ROUND_MS);
static_assert(ATTEMPTS_MAX / 2 * PAUSE_MS_MAX > PREFIX_LOCK_IDLE_MS); /* likewise */
/* About 0.3 seconds, since a rename that is aborted has to copy its bytes again. */
enum { RENAME_GRACE_ATTEMPTS = 7 };

static enum err remove_cause(struct io *io, struct meta_client *client, uint64_t group,
                             const struct result *result, unsigned attempts)
{
    if (result->kind == RESULT_RENAMING) {
        uint64_t undecided = 0;
        TRY(client_settle_rename(io, client, key_bound_position(&result->locked),
                                 attempts > RENAME_GRACE_ATTEMPTS, &undecided));
        return undecided != 0 ? ERR_BUSY : OK;
    }
    if (result->kind == RESULT_PREFIX_LOCKED)
        return client_end_prefix_lock(io, client, group, key_bound_position(&result->locked));
    if (result->kind == RESULT_FROZEN)
        return client_thaw(io, client, group, result->blocked.bucket_id);
    if (result->kind == RESULT_NO_KEY)
        return client_copy_key(io, client, group, result->key_id);
    return client_renew_allowance(io, client, group, &result->blocked);
}

enum err client_unblock(struct io *io, struct meta_client *client, uint64_t group,
                        const struct result *result, unsigned *attempts)
{
    assert(result_is_blocked(result));
    if (++*attempts > ATTEMPTS_MAX)
        return FAIL(ERR_BUSY, "the write stays blocked");
    enum err err = remove_cause(io, client, group, result, *attempts);
    if (err == ERR_OUTCOME_UNKNOWN)
        return FAIL(ERR_TIMEOUT, "cannot unblock the write"); /* whose own outcome is known */
    if (err != ERR_BUSY)
        return err;
    if (io_deadline(io) != 0 && io_now_ns(io) >= io_deadline(io))
        return ERR_BUSY;
    uint64_t pause_ms = (uint64_t)PAUSE_MS_MIN * *attempts * *attempts;
    return io_sleep_ms(io, pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
}

/* Only ERR_MOVED proves that a group has not applied the command, and never will (I96). */
enum err client_propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct result *out_result)
{
    struct key_position position;
    if (!command_position(command, &position))
        return client_propose_to(io, client, META_ROOT_GROUP, command, out_result);
    unsigned blocked = 0;
    for (unsigned i = 0; i < ROUTE_ATTEMPTS_MAX; i++) {
        uint64_t group = client_route(io, client, position);
        out_result->kind = RESULT_NOTHING; /* ERR_BUSY need not be a verdict */
        enum err err = client->guard != NULL
                           ? client_propose_guarded(io, client, group, command, out_result)
                           : client_propose_to(io, client, group, command, out_result);
        if (err == ERR_MOVED)
            TRY(client_follow(io, client, group, position));
        else if (err == ERR_BUSY && result_is_blocked(out_result))
            TRY(client_unblock(io, client, group, out_result, &blocked));
        else
            return err;
    }
    return FAIL(ERR_BUSY, "cannot find the owner of a key");
}

enum err client_command(struct io *io, struct meta_client *client, const struct command *command)
{
    struct result result;
    return client_propose(io, client, command, &result);
}
