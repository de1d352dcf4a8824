/* Checks that the last backup is still at its destination, where others can delete or alter it.
 * Each check reads the last byte of its files, which proves their presence and size. All of it is
 * read as often as a small average rate allows, because a bucket's provider charges for traffic. */
#include "backup_runner_private.h"
#include "backup_transfer.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/settings.h"

#include <inttypes.h>
#include <stdio.h>

enum { VERIFY_AVERAGE_BYTES_PER_MS = 16, VERIFY_BYTES_PER_MS = 32 << 10, UNREADABLE_MAX = 3 };
#define INTERVAL_NS (60 * IO_NS_PER_S)

struct check {
    struct backup_runner *runner;
    struct backup_view view;
    struct backup_store *store;
    bool is_lost;
    struct backup_failure failure;
};

static enum err pace(struct io *io, void *context, size_t bytes)
{
    const struct backup_check *state = context;
    return state->yields ? ERR_CANCELED : io_sleep_ms(io, 1 + bytes / VERIFY_BYTES_PER_MS);
}

static enum err check_content(struct io *io, struct check *check)
{
    struct backup_check *state = &check->runner->check;
    const struct backup_success *last = &check->view.status.last;
    uint64_t read_ms =
        state->verified_ms > last->finished_ms ? state->verified_ms : last->finished_ms;
    /* If the clock was set back, the difference wraps and the file is read. */
    if (check->view.now_ms - read_ms < last->bytes / VERIFY_AVERAGE_BYTES_PER_MS)
        return OK;
    AUTO_VALUE(backup_keys) keys = {0};
    AUTO_VALUE(backup_reader) reader = {0};
    AUTO_VALUE(meta_census) census = {0};
    state->verified_ms = check->view.now_ms; /* also if it fails, which bounds the traffic */
    backup_config_keys(&check->view.config, check->runner->options.seal_key, &keys);
    enum err err = backup_reader_open(io, &reader, check->store, last->name);
    /* The check of the size has reached the destination, so these errors describe the header. */
    TRY(err == ERR_INVALID || err == ERR_UNSUPPORTED ? ERR_CORRUPT : err);
    backup_reader_unlock(&reader, keys.backup);
    return backup_reader_verify(io, &reader, pace, state, &census);
}

static enum err examine(struct io *io, struct check *check, char out_cause[BACKUP_CAUSE_BYTES])
{
    TRY(backup_runner_open(io, check->runner, &check->view.config, &check->store, out_cause));
    const struct backup_success *last = &check->view.status.last;
    enum err err = backup_store_check_size(io, check->store, last->name, last->bytes);
    if (err == OK)
        err = check_content(io, check);
    (void)snprintf(out_cause, BACKUP_CAUSE_BYTES, "%s",
                   check->store->cause[0] != '\0' ? check->store->cause : err_text(err));
    return err;
}

static enum err edit_record(struct backup_status *status, void *context)
{
    const struct check *check = context;
    /* A later run may have pruned the file. */
    if (status->run.id != 0 || strcmp(status->last.name, check->view.status.last.name) != 0)
        return ERR_STALE;
    uint32_t count = status->failure.count + 1;
    status->failure = check->failure;
    status->failure.count = count;
    if (check->is_lost)
        status->last.name[0] = '\0';
    return OK;
}

static void record(struct io *io, struct check *check, const char *cause)
{
    struct backup_runner *runner = check->runner;
    check->failure =
        (struct backup_failure){.host = runner->identity->node_id, .time_ms = io_wall_ms(io)};
    (void)snprintf(check->failure.cause, sizeof check->failure.cause, "the last backup %s: %.270s",
                   check->is_lost ? "is missing or damaged" : "cannot be read", cause);
    if (backup_status_update(io, runner->options.meta, check->view.config.id, edit_record, check) ==
        OK)
        log_error("backup: a new backup is needed cause=\"%s\"", check->failure.cause);
    else
        runner->check.verified_ms = 0; /* so that the next check finds the damage again */
}

static bool was_removed(struct io *io, struct meta_client *meta, uint64_t host)
{
    AUTO_VALUE(bytes) tombstone = {.max = META_SETTING_BYTES_MAX};
    return meta_setting_find(io, meta, SETTING_HOST_TOMBSTONE, host, &tombstone) == OK;
}

/* One host checks. Only the host that wrote to a directory is known to have that directory. */
static bool is_checker(struct io *io, const struct check *check)
{
    const struct backup_runner *runner = check->runner;
    uint64_t own = runner->identity->node_id, writer = check->view.status.last.host;
    bool is_directory = backup_is_directory(check->view.config.location);
    if (is_directory && writer == own)
        return true;
    if (runner->options.has_peers && meta_group_leading_host(runner->options.group) != own)
        return false;
    return !is_directory || was_removed(io, runner->options.meta, writer);
}

static void work(struct io *io, void *argument)
{
    struct check *check = argument;
    struct backup_runner *runner = check->runner;
    struct backup_check *state = &runner->check;
    char cause[BACKUP_CAUSE_BYTES];
    runner->worker = io_self(io);
    enum err err = is_checker(io, check) ? examine(io, check, cause) : OK;
    check->is_lost = err == ERR_NOT_FOUND || err == ERR_CORRUPT;
    state->unreadable_count = err == OK || err == ERR_CANCELED ? 0 : state->unreadable_count + 1;
    /* While backups fail, their cause says more than that of an unreadable file. */
    if (check->is_lost ||
        (state->unreadable_count >= UNREADABLE_MAX && check->view.status.failure.count == 0)) {
        state->unreadable_count = 0;
        record(io, check, cause);
    }
    backup_store_free(check->store);
    mem_free(check);
    state->due_ns = 0;
    runner->worker = NULL;
}

void backup_check_step(struct io *io, struct backup_runner *runner, const struct backup_view *view,
                       enum backup_space space)
{
    struct backup_check *state = &runner->check;
    state->yields = view->status.run.id != 0 || backup_is_due(view, space);
    /* The first check waits too, because a directory may be mounted after the start. */
    if (state->due_ns == 0 || view->status.last.name[0] == '\0')
        state->due_ns = io_now_ns(io) + INTERVAL_NS;
    if (io_now_ns(io) < state->due_ns || state->yields || runner->worker != NULL || io_canceled(io))
        return;
    struct check *check = mem_new(struct check);
    *check = (struct check){.runner = runner, .view = *view};
    if (fiber_group_spawn(io, &runner->fibers, work, check) != OK)
        mem_free(check);
}
