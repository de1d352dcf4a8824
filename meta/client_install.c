/* See meta/install.h and install_calls.h. */
#include "meta/install.h"

#include "install_calls.h"
#include "meta/catalog.h"
#include "query_install.h"
#include "state_events.h"

#include <inttypes.h>

enum {
    /* The coordinator leaves a bucket to the proposer of its change for so long. */
    RESUME_AFTER_MS = 2000,
    /* It is in no hurry to abort a deletion, because a writer that needs a range does that
     * itself. */
    ABORT_AFTER_MS = 60 * 1000,
    ROOT_WAIT_MS = 5000,
    INSTALL_STEPS_MAX = EVENT_TARGETS_MAX * (EVENT_BACKLOG_MAX / EVENTS_DISCARDED_PER_ENTRY + 2),
    SKIPPED_MAX = 64,
};

/* --- copies --- */

static void clear_copy(struct scope_copy *copy)
{
    command_deinit(&copy->command);
    bytes_deinit(&copy->encoded);
}

void scope_copy_deinit(struct scope_copy *copy)
{
    if (copy->cluster != NULL)
        clear_copy(copy->cluster);
    mem_free(copy->cluster);
    clear_copy(copy);
}

static enum err read_one(struct io *io, struct meta_client *client, uint64_t scope,
                         struct scope_copy *copy)
{
    *copy = (struct scope_copy){.scope = scope, .encoded = {.max = ENTRY_BYTES_MAX}};
    struct scope_find_query query = {.scope = scope, .command = {.out = &copy->encoded}};
    TRY(client_query(io, client, &scope_find_query, &query));
    copy->status = query.status;
    TRY(command_decode(bytes_slice(&copy->encoded), &copy->command));
    enum command_type type =
        scope == CLUSTER_SCOPE ? COMMAND_INSTALL_CLUSTER : COMMAND_INSTALL_BUCKET;
    return copy->command.type == type ? OK : FAIL(ERR_CORRUPT, "not the install of a scope");
}

static bool has_rules(const struct bucket_install *install)
{
    for (unsigned i = 0; i < INSTALLED_CONFIG_COUNT; i++) {
        if (installed_configs[i] == BUCKET_CONFIG_NOTIFICATION)
            return install->configs[i].bytes > 0;
    }
    return false;
}

enum err scope_copy_read(struct io *io, struct meta_client *client, uint64_t scope,
                         struct scope_copy *copy)
{
    scope_copy_deinit(copy);
    TRY(read_one(io, client, scope, copy));
    if (scope == CLUSTER_SCOPE || !has_rules(&copy->command.bucket_install))
        return OK;
    copy->cluster = mem_new(struct scope_copy);
    return read_one(io, client, CLUSTER_SCOPE, copy->cluster);
}

/* *out_version is the one that the group has afterwards. */
static enum err propose_install(struct io *io, struct meta_client *client, uint64_t group,
                                const struct scope_copy *copy, uint64_t *out_version)
{
    for (unsigned step = 0; step < INSTALL_STEPS_MAX; step++) {
        struct result result;
        enum err err = client_propose_to(io, client, group, &copy->command, &result);
        if (err == OK)
            *out_version = result.written.stamp;
        if (err != ERR_WOULD_BLOCK)
            return err;
    }
    return FAIL(ERR_BUSY, "the install does not end group=%" PRIu64, group);
}

/* A group ignores the install if it has a higher version. That is usually a later change of this
 * root, but after two independent recoveries it can be the other root's (I98). */
static enum err install_one(struct io *io, struct meta_client *client, uint64_t group,
                            const struct scope_copy *copy)
{
    AUTO_VALUE(scope_copy) latest = {0};
    uint64_t version = 0;
    TRY(propose_install(io, client, group, copy, &version));
    if (version <= copy->status.row.version)
        return OK;
    TRY(scope_copy_read(io, client, copy->scope, &latest));
    if (version == latest.status.row.version)
        return OK;
    if (version > latest.status.row.version) {
        struct command found = {.type = COMMAND_INSTALL_DONE, .scope = {copy->scope, version}};
        TRY(client_command(io, client, &found));
        TRY(scope_copy_read(io, client, copy->scope, &latest));
    }
    if (latest.cluster != NULL)
        TRY(propose_install(io, client, group, latest.cluster, &version));
    return propose_install(io, client, group, &latest, &version);
}

enum err scope_copy_install_at(struct io *io, struct meta_client *client, uint64_t group,
                               const struct scope_copy *copy)
{
    if (group == META_ROOT_GROUP)
        return OK; /* it has the original */
    if (copy->cluster != NULL)
        TRY(install_one(io, client, group, copy->cluster));
    return install_one(io, client, group, copy);
}

enum err scope_copy_finish(struct io *io, struct meta_client *client, const struct scope_copy *copy)
{
    if (copy->status.row.deletion != 0)
        return OK; /* the mark stays until the decision */
    struct command command = {.type = COMMAND_INSTALL_DONE,
                              .scope = {copy->scope, copy->status.row.version}};
    return client_command(io, client, &command);
}

/* --- sweeps --- */

struct pass {
    struct scope_copy copy;
    bool is_complete;              /* no range of this scope was skipped */
    uint64_t skipped[SKIPPED_MAX]; /* groups not to wait for again */
    uint32_t skipped_count;
};

static void pass_deinit(struct pass *pass)
{
    scope_copy_deinit(&pass->copy);
}

static bool was_skipped(const struct pass *pass, uint64_t group)
{
    for (uint32_t i = 0; i < pass->skipped_count; i++) {
        if (pass->skipped[i] == group)
            return true;
    }
    return false;
}

static void skip_range(const struct key_range *range, void *context)
{
    struct pass *pass = context;
    pass->is_complete = false;
    if (pass->skipped_count < SKIPPED_MAX && !was_skipped(pass, range->group))
        pass->skipped[pass->skipped_count++] = range->group;
}

/* Reads first, so that repeated passes add nothing to the logs of the ranges that are up to
 * date. */
static enum err install_range(struct io *io, struct meta_client *client,
                              const struct key_range *range, void *context)
{
    struct pass *pass = context;
    if (was_skipped(pass, range->group))
        return ERR_TIMEOUT;
    struct scope_version_query query = {.scope = pass->copy.scope};
    TRY(client_query_in(io, client, range, &scope_version_query, &query));
    if (query.version == pass->copy.status.row.version)
        return OK;
    return scope_copy_install_at(io, client, range->group, &pass->copy);
}

enum err client_install(struct io *io, struct meta_client *client, uint64_t scope)
{
    AUTO_VALUE(pass) pass = {.is_complete = true};
    TRY(scope_copy_read(io, client, scope, &pass.copy));
    if (!pass.copy.status.is_pending)
        return OK;
    TRY(client_sweep(io, client, scope_start(scope), scope_end(scope), install_range, &pass));
    (void)scope_copy_finish(io, client, &pass.copy); /* or the coordinator clears the mark */
    return OK;
}

static enum err install_available(struct io *io, struct meta_client *client, struct pass *pass)
{
    uint64_t scope = pass->copy.scope;
    pass->is_complete = true;
    if (!pass->copy.status.is_pending)
        return OK;
    TRY(client_sweep_available(io, client, scope_start(scope), scope_end(scope), install_range,
                               skip_range, pass));
    return pass->is_complete ? scope_copy_finish(io, client, &pass->copy) : OK;
}

void client_install_available(struct io *io, struct meta_client *client, uint64_t scope)
{
    AUTO_VALUE(pass) pass = {.is_complete = true};
    if (scope_copy_read(io, client, scope, &pass.copy) == OK)
        (void)install_available(io, client, &pass); /* the mark stays */
}

enum err meta_install_cluster_available(struct io *io, struct meta_client *client)
{
    AUTO_VALUE(pass) pass = {.is_complete = true};
    TRY(scope_copy_read(io, client, CLUSTER_SCOPE, &pass.copy));
    TRY(install_available(io, client, &pass));
    return pass.is_complete ? OK : ERR_BUSY;
}

enum err client_command_installed(struct io *io, struct meta_client *client,
                                  const struct command *command, uint64_t scope)
{
    struct result result;
    TRY(client_propose(io, client, command, &result));
    if (result.kind != RESULT_STAMP)
        return OK; /* nothing was marked */
    enum err err = scope != CLUSTER_SCOPE ? meta_catalog_flush(io, client) : OK; /* I118 */
    if (err == OK)
        err = client_install(io, client, scope);
    if (err == OK || err == ERR_CANCELED)
        return err;
    return FAIL(ERR_OUTCOME_UNKNOWN, "cannot install the change in every range: %s", err_text(err));
}

/* --- for others --- */

enum err meta_install_bucket(struct io *io, struct meta_client *client, uint64_t bucket_id)
{
    return client_install(io, client, bucket_id);
}

enum err meta_install_cluster(struct io *io, struct meta_client *client)
{
    return meta_install_bucket(io, client, CLUSTER_SCOPE);
}

enum err meta_install_all(struct io *io, struct meta_client *client)
{
    struct command command = {.type = COMMAND_INSTALL_ALL, .scope = {.scope = CLUSTER_SCOPE}};
    for (bool more = true; more;) {
        struct result result;
        TRY(client_propose(io, client, &command, &result));
        more = result.written.stamp > command.scope.scope;
        command.scope.scope = result.written.stamp;
    }
    return OK;
}

static void wait_for_root(struct io *io)
{
    (void)io_set_deadline(io, io_now_ns(io) + ROOT_WAIT_MS * IO_NS_PER_MS); /* the former one */
}

static enum err resume_scope(struct io *io, struct meta_client *client, uint64_t scope,
                             struct pass *pass)
{
    const struct scope_status *status = &pass->copy.status;
    pass->is_complete = true;
    wait_for_root(io);
    TRY(scope_copy_read(io, client, scope, &pass->copy));
    uint64_t age_ms = mark_age_ms(status->marked_ms, io_wall_ms(io));
    if (scope != CLUSTER_SCOPE && age_ms < RESUME_AFTER_MS)
        return OK;
    if (status->row.deletion != 0 && age_ms >= ABORT_AFTER_MS) {
        TRY(client_thaw(io, client, META_ROOT_GROUP, scope));
        TRY(scope_copy_read(io, client, scope, &pass->copy));
    }
    (void)io_set_deadline(io, 0); /* each range gets its own */
    return install_available(io, client, pass);
}

static enum err resume_all(struct io *io, struct meta_client *client, uint32_t *pending)
{
    AUTO_VALUE(pass) pass = {.is_complete = true};
    bool more = true;
    for (uint64_t first = CLUSTER_SCOPE; more;) {
        struct pending_scopes_query query = {.first = first};
        wait_for_root(io);
        TRY(client_query(io, client, &pending_scopes_query, &query));
        for (uint32_t i = 0; i < query.count; i++) {
            TRY(resume_scope(io, client, query.scopes[i], &pass));
            *pending += !pass.is_complete;
            first = query.scopes[i] + 1;
        }
        more = query.count == PENDING_SCOPES_MAX && first != 0;
    }
    return OK;
}

enum err meta_install_resume(struct io *io, struct meta_client *client, uint32_t *out_pending)
{
    uint32_t pending = 0;
    uint64_t former_ns = io_deadline(io);
    enum err err = resume_all(io, client, &pending);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    TRY(err);
    *out_pending = pending;
    return OK;
}
