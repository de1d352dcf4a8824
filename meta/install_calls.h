/* What the client shares about buckets in a split cluster (meta/install.h, state_install.h). */
#pragma once
#include "calls.h"
#include "state_install.h"

/* --- client.c --- */

enum { BUCKET_ATTEMPTS = 16 }; /* others may create and delete the same name meanwhile */
/* Try once to complete or cancel the deletion that `row` shows. Read the name again afterwards. */
enum err client_resume_deletion(struct io *io, struct meta_client *client,
                                const struct bucket_row *row);

/* --- client_install.c --- */

/* One version of a scope, as the root had it. */
struct scope_copy {
    uint64_t scope;
    struct scope_status status;
    struct command command; /* installs it */
    struct bytes encoded;   /* `command` borrows from it */
    /* Of a bucket with notification rules: the cluster's scope, read later, for their targets. */
    struct scope_copy *cluster;
};
void scope_copy_deinit(struct scope_copy *copy);
/* `copy` starts zeroed or holds an earlier result, and needs scope_copy_deinit after a failure
 * too. */
enum err scope_copy_read(struct io *io, struct meta_client *client, uint64_t scope,
                         struct scope_copy *copy);
/* Bring one group to this version or a later one. */
enum err scope_copy_install_at(struct io *io, struct meta_client *client, uint64_t group,
                               const struct scope_copy *copy);
/* All ranges concerned have the version. */
enum err scope_copy_finish(struct io *io, struct meta_client *client,
                           const struct scope_copy *copy);

/* Install the scope wherever it is pending. Fails if one of its ranges is unavailable. */
enum err client_install(struct io *io, struct meta_client *client, uint64_t scope);
/* The same in the ranges that are available. The coordinator does the rest. */
void client_install_available(struct io *io, struct meta_client *client, uint64_t scope);
/* Propose a command that changes the scope, and install the change if the root has split.
 * ERR_OUTCOME_UNKNOWN: the root has it, but some range may not. */
enum err client_command_installed(struct io *io, struct meta_client *client,
                                  const struct command *command, uint64_t scope);

/* --- client_deletion.c --- */

/* One attempt to delete a bucket of a root that has split. ERR_NOT_FOUND, ERR_NOT_EMPTY. ERR_STALE:
 * it was aborted; try again. */
enum err client_delete_split_bucket(struct io *io, struct meta_client *client,
                                    const struct command_bucket *bucket);
/* Abort the undecided attempt to delete the bucket, if there is one, and thaw the group. */
enum err client_thaw(struct io *io, struct meta_client *client, uint64_t group, uint64_t bucket_id);

/* --- client_quota.c --- */

/* Get the group an allowance for the write. OK: propose it again. ERR_QUOTA: it does not fit.
 * ERR_BUSY: another round is in progress. */
enum err client_renew_allowance(struct io *io, struct meta_client *client, uint64_t group,
                                const struct blocked_write *write);

/* --- client_key_copies.c --- */

/* Give the group its copy of a key version, by meta_key_setting_id. */
enum err client_copy_key(struct io *io, struct meta_client *client, uint64_t group, uint64_t id);

/* --- client_propose.c --- */

static inline bool result_is_blocked(const struct result *result)
{
    return result->kind == RESULT_FROZEN || result->kind == RESULT_NO_ALLOWANCE ||
           result->kind == RESULT_NO_KEY || result->kind == RESULT_RENAMING ||
           result->kind == RESULT_PREFIX_LOCKED;
}

/* `group` has refused a write with such a result, which changed nothing. OK: propose it again.
 * *attempts starts at 0 for each write; ERR_BUSY after too many. */
enum err client_unblock(struct io *io, struct meta_client *client, uint64_t group,
                        const struct result *result, unsigned *attempts);

/* --- client_available.c: work that goes on while a range is unavailable --- */

/* Shorten the fiber's deadline for calls to this group, by more if it seems to have no leader, and
 * return the former one for io_set_deadline. */
uint64_t client_limit_wait(struct io *io, struct meta_client *client, uint64_t group);
/* The error says nothing but that the group could not be reached. */
static inline bool err_is_unavailable(enum err err)
{
    return meta_err_passes(err) || err == ERR_FENCED || err == ERR_CLOSED || err == ERR_NO_SPACE;
}

typedef void client_skip_fn(const struct key_range *range, void *context);
/* As client_sweep over [from, to), but it calls `skip` for a range that does not answer soon, and
 * continues after it. Parts of that range may have been visited. */
enum err client_sweep_available(struct io *io, struct meta_client *client, struct key_position from,
                                struct key_position to, client_visit_fn *visit,
                                client_skip_fn *skip, void *context);
