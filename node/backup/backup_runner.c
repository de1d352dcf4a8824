/* The loop of backup_runner.h, and one run. */
#include "backup_runner.h"

#include "backup_runner_private.h"
#include "backup_transfer.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "rpc/gateway_id.h"
#include "runtime/task.h"
#include "storaged/space.h"
#include "storaged/write_state.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>

enum { RETRY_MS = 100, METADATA_ATTEMPTS_MAX = 50, RELEASE_REST_MS = 10 };
#define POLL_NS IO_NS_PER_S
#define IDLE_POLL_NS (3 * IO_NS_PER_S)
/* A host without the directory leaves a run to the others for so long, and then reports it. */
#define UNREACHABLE_NS (15 * IO_NS_PER_S)
#define BYTES_PER_S (UINT64_C(128) << 20)

/* --- the view --- */

static enum err find_restore(struct io *io, struct meta_client *meta, struct backup_view *view)
{
    struct meta_restored restored;
    enum err err = meta_restored_find(io, meta, &restored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    view->restored = true;
    view->restored_backup_ms = restored.backup_ms;
    AUTO(setting_page) page = NULL;
    TRY(meta_setting_list(io, meta, SETTING_NEWER_CATALOG, 0, &page));
    struct meta_position newest = {0};
    for (uint32_t i = 0; i < page->count; i++) {
        struct decoder in = decoder_of(bytes_slice(&page->settings[i].value));
        struct meta_position position = {.term = decode_varint(&in)};
        position.index = decode_varint(&in);
        if (meta_position_before(newest, position)) {
            newest = position;
            view->newer_catalog_host = page->settings[i].id;
        }
    }
    return OK;
}

static enum err find_key_change(struct io *io, struct meta_client *meta, struct backup_view *view)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, meta, SETTING_KEYS_CHANGED, 0, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct decoder in = decoder_of(bytes_slice(&value));
    view->key_change_index = decode_varint(&in);
    return OK;
}

static enum err read_view(struct io *io, struct backup_runner *runner,
                          const struct range_holds *ranges, struct backup_view *out_view)
{
    struct meta_client *meta = runner->options.meta;
    struct backup_view view = {0};
    /* The holds come first: a run releases blocks only after it has recorded its success. */
    TRY(meta_holds_find(io, meta, META_ROOT_GROUP, &view.holds, &view.releasing));
    TRY(backup_config_find(io, meta, &view.config));
    if (view.config.id != 0) {
        TRY(backup_status_find(io, meta, view.config.id, &view.status));
        TRY(find_key_change(io, meta, &view));
    }
    if (view.holds.released_through != 0)
        TRY(find_restore(io, meta, &view));
    range_holds_add_to(ranges, &view);
    view.now_ms = io_wall_ms(io);
    bool has_backup = view.status.last.name[0] != '\0';
    runner->problem = backup_problem(&view);
    gauge_set(runner->configured, view.config.id != 0);
    gauge_set(runner->last_success, has_backup ? (int64_t)(view.status.last.created_ms / 1000) : 0);
    gauge_set(runner->overdue, backup_is_overdue(&view));
    gauge_set(runner->failures, view.status.failure.count);
    gauge_set(runner->unprotected,
              has_backup ? !backup_is_protected(&view) : backup_is_lost(&view));
    gauge_set(runner->held_bytes, (int64_t)view.holds.bytes);
    *out_view = view;
    return OK;
}

enum err backup_runner_view(struct io *io, struct backup_runner *runner,
                            struct backup_view *out_view)
{
    AUTO_VALUE(range_holds) ranges = {0};
    TRY(range_holds_count(io, runner->options.meta, &ranges));
    return read_view(io, runner, &ranges, out_view);
}

const char *backup_runner_problem(const struct backup_runner *runner)
{
    return runner != NULL ? runner->problem : NULL;
}

struct replica_holds backup_runner_replica_holds(const struct backup_runner *runner)
{
    return runner != NULL ? runner->replica_holds : (struct replica_holds){0};
}

bool backup_runner_defers_rewrites(const struct backup_runner *runner)
{
    return runner != NULL && runner->defers_rewrites;
}

/* --- stores --- */

enum err backup_runner_store(struct io *io, struct backup_runner *runner,
                             const struct backup_destination *destination,
                             struct backup_store **out_store)
{
    if (runner->lane == NULL)
        TRY(lane_new(io, "backup", 1, &runner->lane));
    if (backup_is_directory(destination->location))
        io_isolate(io, destination->location); /* a network file system may hang */
    *out_store = backup_store_new(destination, runner->lane);
    (*out_store)->file_bytes_max = runner->directory_file_bytes_max;
    return OK;
}

enum err backup_runner_open(struct io *io, struct backup_runner *runner,
                            const struct backup_config *config, struct backup_store **out_store,
                            char out_cause[BACKUP_CAUSE_BYTES])
{
    struct backup_destination destination;
    AUTO(backup_store) store = NULL;
    enum err err = backup_config_unseal(config, runner->options.seal_key, &destination);
    if (err == OK)
        err = backup_runner_store(io, runner, &destination, &store);
    OPENSSL_cleanse(&destination, sizeof destination);
    if (err == OK && backup_is_directory(config->location))
        err = backup_store_find_marker(io, store, runner->identity->cluster_id);
    if (err == OK) {
        *out_store = TAKE(store);
        return OK;
    }
    (void)snprintf(out_cause, BACKUP_CAUSE_BYTES, "%s",
                   store != NULL         ? store->cause
                   : err == ERR_MISMATCH ? "the seal key has changed; restore a backup to get the "
                                           "old one back, or set the schedule again"
                                         : err_text(err)); /* it fits */
    return err;
}

/* --- one run --- */

struct run {
    struct backup_runner *runner;
    struct backup_view view; /* that made it due */
    struct backup_store *store;
    struct backup_keys keys;
    struct backup_run claim;
    uint64_t request; /* the last one that it serves */
    struct meta_census census;
    struct backup_success success;
    struct backup_failure failure;
};

static enum err edit_claim(struct backup_status *status, void *context)
{
    struct run *run = context;
    const struct backup_status *seen = &run->view.status;
    if (status->run.id != seen->run.id || status->run.renewed_ms != seen->run.renewed_ms ||
        status->last.finished_ms != seen->last.finished_ms ||
        status->failure.time_ms != seen->failure.time_ms)
        return ERR_STALE; /* another host was faster */
    status->run = run->claim;
    run->request = status->requested;
    return OK;
}

static enum err edit_renew(struct backup_status *status, void *context)
{
    const struct run *run = context;
    if (status->run.id != run->claim.id)
        return ERR_STALE;
    status->run = run->claim;
    return OK;
}

static enum err edit_finish(struct backup_status *status, void *context)
{
    const struct run *run = context;
    if (status->run.id != run->claim.id)
        return ERR_STALE;
    uint32_t count = run->failure.count == 0 ? 0 : status->failure.count + 1;
    if (count == 0)
        status->last = run->success;
    status->failure = run->failure;
    status->failure.count = count;
    status->served = run->request;
    status->run = (struct backup_run){0};
    return OK;
}

static enum err update(struct io *io, struct run *run, backup_status_edit_fn *edit)
{
    return backup_status_update(io, run->runner->options.meta, run->view.config.id, edit, run);
}

static enum err pace(struct io *io, void *context, size_t bytes)
{
    struct run *run = context;
    TRY(io_sleep_ms(io, 1 + bytes * 1000 / BYTES_PER_S));
    run->claim.bytes += bytes;
    uint64_t now_ms = io_wall_ms(io);
    if (now_ms - run->claim.renewed_ms < BACKUP_RUN_RENEW_MS)
        return OK;
    run->claim.renewed_ms = now_ms;
    enum err err = update(io, run, edit_renew);
    return meta_err_passes(err) ? OK : err;
}

/* The backup has the cluster's format version, so the earlier release can restore it if an upgrade
 * is rolled back. That version only rises, so it is read after the snapshot. */
static enum err open_snapshot(struct io *io, const struct backup_runner_options *options,
                              struct backup_header *header, struct meta_snapshot **out_snapshot)
{
    struct meta_snapshot *snapshot = NULL;
    uint32_t level = 0;
    TRY(meta_snapshot_open(io, options->meta, options->group, &header->snapshot, &snapshot));
    enum err err = meta_feature_level(io, options->meta, &level);
    if (err != OK) {
        meta_snapshot_close(io, snapshot);
        return err;
    }
    header->format_version = (uint8_t)level;
    *out_snapshot = snapshot;
    return OK;
}

static enum err write_backup(struct io *io, struct run *run, struct backup_entry *out_entry)
{
    const struct backup_runner_options *options = &run->runner->options;
    struct backup_header header = {.key = run->view.config.key};
    struct backup_source source = {
        .header = &header, .backup_key = run->keys.backup, .progress = pace, .context = run};
    enum err err = ERR_NOT_LEADER;
    for (unsigned i = 0; i < METADATA_ATTEMPTS_MAX && meta_err_passes(err); i++) {
        TRY(io_sleep_ms(io, i == 0 ? 0 : RETRY_MS));
        header.created_ms = io_wall_ms(io);
        err = backup_config_publish(io, options->meta, run->view.config.location);
        if (err == OK)
            err = open_snapshot(io, options, &header, &source.snapshot);
    }
    if (err != OK)
        return backup_store_fail(run->store, err, "cannot take a snapshot: %s", err_text(err));
    io_random(io, header.salt, sizeof header.salt);
    *out_entry = (struct backup_entry){.created_ms = header.created_ms,
                                       .position = header.snapshot.position};
    backup_entry_set_name(out_entry, header.snapshot.cluster_id);
    uint64_t last_bytes = run->view.status.last.bytes, tried_bytes = run->runner->written_bytes;
    run->store->expected_bytes = last_bytes > tried_bytes ? last_bytes : tried_bytes;
    AUTO(backup_store) continuation = NULL;
    err = backup_runner_open(io, run->runner, &run->view.config, &continuation, run->store->cause);
    source.continuation = continuation;
    if (err == OK)
        err = backup_write(io, run->store, out_entry->name, &source);
    run->runner->written_bytes = run->claim.bytes;
    meta_snapshot_close(io, source.snapshot);
    return err;
}

static enum err take_backup(struct io *io, struct run *run)
{
    struct backup_entry entry;
    AUTO_VALUE(backup_reader) reader = {0};
    backup_config_keys(&run->view.config, run->runner->options.seal_key, &run->keys);
    TRY(write_backup(io, run, &entry));
    enum err err = backup_reader_open(io, &reader, run->store, entry.name);
    if (err == OK) {
        backup_reader_unlock(&reader, run->keys.backup);
        err = backup_reader_verify(io, &reader, pace, run, &run->census);
    }
    if (err == ERR_CORRUPT || err == ERR_INVALID)              /* a restore would choose it */
        (void)backup_store_remove(io, run->store, entry.name); /* a restore also detects it */
    TRY(err);
    run->success = (struct backup_success){.host = run->claim.host,
                                           .created_ms = entry.created_ms,
                                           .finished_ms = io_wall_ms(io),
                                           .index = entry.position.index,
                                           .bytes = reader.bytes};
    memcpy(run->success.name, entry.name, sizeof entry.name);
    return OK;
}

static void note_cause(struct run *run, enum err err)
{
    const char *cause = run->store->cause[0] != '\0' ? run->store->cause : err_text(err);
    (void)snprintf(run->failure.cause, sizeof run->failure.cause, "%s", cause); /* it fits */
}

/* Until a restore or a forced recovery is accepted, the operator may need an older backup. */
static void prune(struct io *io, struct run *run)
{
    struct meta_recovery recovery;
    enum err err = meta_recovery_find(io, run->runner->options.meta, &recovery);
    if (err == OK && !recovery.holds)
        err = backup_store_prune(io, run->store, run->runner->identity->cluster_id,
                                 run->view.config.keep, run->success.name);
    if (err == OK || err == ERR_CANCELED)
        return;
    note_cause(run, err);
    log_warn("backup: cannot remove old backups cause=\"%s\"", run->failure.cause);
}

static enum err finish(struct io *io, struct run *run)
{
    run->failure.host = run->claim.host;
    run->failure.time_ms = io_wall_ms(io);
    enum err err = update(io, run, edit_finish);
    for (unsigned i = 1; i < METADATA_ATTEMPTS_MAX && meta_err_passes(err); i++) {
        TRY(io_sleep_ms(io, RETRY_MS));
        err = update(io, run, edit_finish);
    }
    return err;
}

/* Without a store, the run only records the cause that the caller has set. */
static void execute(struct io *io, struct run *run)
{
    enum err err = run->store != NULL ? take_backup(io, run) : ERR_NOT_FOUND;
    if (io_canceled(io))
        return;
    if (err != OK) {
        if (run->store != NULL)
            note_cause(run, err);
        run->failure.count = 1;
        if (finish(io, run) == OK)
            log_error("backup: cannot back up the metadata cause=\"%s\"", run->failure.cause);
        return;
    }
    prune(io, run);
    if (finish(io, run) != OK)
        return; /* the run was replaced, or the next one repeats it */
    log_info("backup: completed name=%s bytes=%" PRIu64, run->success.name, run->success.bytes);
    (void)meta_holds_release(io, run->runner->options.meta, META_ROOT_GROUP,
                             run->success.index); /* or `maintain_holds` does it */
    range_holds_release(io, run->runner->options.meta, &run->census);
}

static bool leaves_run_to_others(struct io *io, struct backup_runner *runner)
{
    if (runner->unreachable_since_ns == 0)
        runner->unreachable_since_ns = io_now_ns(io);
    return runner->options.has_peers &&
           io_now_ns(io) - runner->unreachable_since_ns < UNREACHABLE_NS;
}

static void work(struct io *io, void *argument)
{
    struct run *run = argument;
    struct backup_runner *runner = run->runner;
    runner->worker = io_self(io);
    enum err err =
        backup_runner_open(io, runner, &run->view.config, &run->store, run->failure.cause);
    if (err == OK || !leaves_run_to_others(io, runner)) {
        uint64_t now_ms = io_wall_ms(io);
        run->claim = (struct backup_run){
            .host = runner->identity->node_id, .started_ms = now_ms, .renewed_ms = now_ms};
        io_random(io, &run->claim.id, sizeof run->claim.id);
        run->claim.id |= 1; /* never 0 */
        runner->run_id = run->claim.id;
        runner->unreachable_since_ns = 0;
        if (update(io, run, edit_claim) == OK) {
            execute(io, run);
            task_wake(io, NULL, runner);
        }
    }
    meta_census_deinit(&run->census);
    backup_keys_deinit(&run->keys);
    backup_store_free(run->store);
    mem_free(run);
    runner->worker = NULL;
}

/* --- the loop --- */

static enum backup_space find_space(struct io *io, const struct backup_runner *runner,
                                    bool counts_fast)
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    if (storage_write_state_now(io, runner->options.storage).state == STORAGE_WRITES_NO_SPACE)
        return BACKUP_SPACE_NONE;
    uint32_t count = storage_drives(io, runner->options.storage, drives, STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count && i < STORAGE_DRIVES_MAX; i++) {
        if ((drives[i].tight || drives[i].full) && (counts_fast || !drives[i].fast))
            return BACKUP_SPACE_TIGHT;
    }
    return BACKUP_SPACE_AMPLE;
}

/* One step. Any host may take it, and an interrupted release continues here. */
static enum err maintain_holds(struct io *io, struct backup_runner *runner,
                               const struct backup_view *view, enum backup_space space)
{
    struct meta_client *meta = runner->options.meta;
    if (view->config.id == 0 && view->holds.enabled)
        return meta_holds_disable(io, meta);
    if (view->releasing || view->status.last.index > view->holds.released_through)
        return meta_holds_release(io, meta, META_ROOT_GROUP, view->status.last.index);
    if (!backup_must_give_up_holds(view, space))
        return range_holds_step(io, meta, view, &runner->ranges);
    log_error("backup: the drives are full and backups fail, so deleted data is no longer kept for "
              "the last backup bytes=%" PRIu64,
              view->holds.bytes);
    range_holds_deinit(&runner->ranges); /* the sums are about to be wrong */
    return meta_holds_give_up(io, meta);
}

/* True: more can be released at once. */
static bool maintain_replica_holds(struct io *io, struct backup_runner *runner)
{
    struct replica_holds *holds = &runner->replica_holds;
    bool has_more = false;
    if (meta_replica_holds_step(io, runner->options.meta, holds, &has_more) != OK)
        return false;
    gauge_set(runner->replica_held_bytes, (int64_t)holds->bytes);
    /* A full fast tier is emptied by the very transitions that would be deferred. */
    runner->defers_rewrites =
        holds->bytes > 0 && (storage_space_is_scarce(runner->options.storage) ||
                             find_space(io, runner, false) != BACKUP_SPACE_AMPLE);
    return has_more;
}

static enum err edit_keep_lease(struct backup_status *status, void *context)
{
    const struct backup_run *renewed = context;
    if (status->run.id != renewed->id)
        return ERR_STALE;
    status->run.renewed_ms = renewed->renewed_ms;
    return OK;
}

/* At a destination that hangs, the worker's operations time out one after another, which can take
 * longer than its lease. Hosts would then take the run from each other for ever, and none could
 * record the failure. */
static void keep_lease(struct io *io, struct backup_runner *runner, const struct backup_view *view)
{
    struct backup_run run = view->status.run;
    if (runner->worker == NULL || run.id == 0 || run.id != runner->run_id ||
        view->now_ms - run.renewed_ms < BACKUP_RUN_LEASE_MS / 3)
        return;
    run.renewed_ms = view->now_ms;
    (void)backup_status_update(io, runner->options.meta, view->config.id, edit_keep_lease,
                               &run); /* tried again at the next look */
}

/* Each backup publishes its location, but the last one may predate the upgrade to level 11. */
static void publish_once(struct io *io, struct backup_runner *runner,
                         const struct backup_view *view)
{
    struct meta_client *meta = runner->options.meta;
    if (runner->has_published)
        return;
    runner->has_published = view->status.last.name[0] == '\0' ||
                            backup_config_publish(io, meta, view->config.location) == OK;
}

static enum err look(struct io *io, struct task *task)
{
    struct backup_runner *runner = task->owner;
    struct backup_view view;
    bool was_idle = runner->worker == NULL; /* otherwise the view may predate the end of its run */
    TRY(read_view(io, runner, &runner->ranges, &view));
    task->pause_ms = IDLE_POLL_NS / IO_NS_PER_MS;
    if (node_id_is_gateway(runner->identity->node_id))
        return task_idle(task); /* what it wrote to a directory would vanish with it (I82) */
    keep_lease(io, runner, &view);
    publish_once(io, runner, &view);
    enum backup_space space =
        view.holds.blocks > 0 ? find_space(io, runner, true) : BACKUP_SPACE_AMPLE;
    bool runs_elsewhere =
        backup_is_running(&view) && view.status.run.host != runner->identity->node_id;
    if (runs_elsewhere || !backup_is_due(&view, space)) {
        runner->unreachable_since_ns = 0;
    } else if (was_idle && !io_canceled(io)) {
        struct run *run = mem_new(struct run);
        *run = (struct run){.runner = runner, .view = view};
        if (fiber_group_spawn(io, &runner->fibers, work, run) != OK)
            mem_free(run);
    }
    backup_check_step(io, runner, &view, space);
    if (maintain_holds(io, runner, &view, space) == OK)
        task->pause_ms = RELEASE_REST_MS;
    else if (view.config.id != 0)
        task->pause_ms = task->type->interval_ms;
    return OK;
}

static enum err watch(struct io *io, struct task *task)
{
    enum err err = look(io, task);
    if (maintain_replica_holds(io, task->owner))
        task->pause_ms = RELEASE_REST_MS;
    return err;
}

static const struct task_type SCHEDULE_TASK =
    TASK("backup-schedule", watch, POLL_NS / IO_NS_PER_MS);

/* --- start and stop --- */

static enum err release_step(struct io *io, struct meta_client *meta, bool *out_releasing)
{
    struct meta_holds holds;
    TRY(meta_holds_find(io, meta, META_ROOT_GROUP, &holds, out_releasing));
    return *out_releasing ? meta_holds_release(io, meta, META_ROOT_GROUP, 0) : OK;
}

enum err backup_release_restored_holds(struct io *io, struct meta_client *meta)
{
    for (bool releasing = true; releasing;) {
        struct meta_restored restored;
        enum err err = meta_restored_find(io, meta, &restored);
        if (err == ERR_NOT_FOUND)
            return OK;
        if (err == OK)
            err = release_step(io, meta, &releasing);
        TRY(meta_err_passes(err) ? io_sleep_ms(io, RETRY_MS) : err);
    }
    range_holds_drain(io, meta);
    return OK;
}

static void register_metrics(struct backup_runner *runner, struct metrics *metrics)
{
    runner->configured = metrics_gauge(metrics, "shale_backup_configured", NULL,
                                       "1 if metadata backups have a destination.");
    runner->last_success =
        metrics_gauge(metrics, "shale_backup_last_success_timestamp_seconds", NULL,
                      "Time of the snapshot in the last complete backup; 0 if there is none.");
    runner->overdue = metrics_gauge(metrics, "shale_backup_overdue", NULL,
                                    "1 if no backup has completed for two intervals.");
    runner->failures = metrics_gauge(metrics, "shale_backup_consecutive_failures", NULL,
                                     "Backups that have failed since the last success.");
    runner->unprotected =
        metrics_gauge(metrics, "shale_backup_unprotected", NULL,
                      "1 if the last backup is lost, or its data was released early.");
    runner->held_bytes = metrics_gauge(metrics, "shale_backup_held_bytes", NULL,
                                       "Deleted data that is kept until the next backup.");
    runner->replica_held_bytes =
        metrics_gauge(metrics, "shale_replica_held_bytes", NULL,
                      "Replaced data that is kept for a lagging metadata replica.");
}

enum err backup_runner_start(struct io *io, const struct backup_runner_options *options,
                             struct backup_runner **out_runner)
{
    struct backup_runner *runner = mem_new(struct backup_runner);
    runner->options = *options;
    runner->identity = storage_identity_of(options->storage);
    fiber_group_init(&runner->fibers);
    register_metrics(runner, options->metrics);
    *out_runner = runner;
    return task_start(io, &SCHEDULE_TASK, runner, NULL);
}

void backup_runner_stop(struct io *io, struct backup_runner *runner)
{
    if (runner == NULL)
        return;
    task_stop(io, NULL, runner);
    if (runner->worker != NULL)
        io_cancel(io, runner->worker);
    fiber_group_wait(io, &runner->fibers);
    range_holds_deinit(&runner->ranges);
    lane_free(runner->lane);
    mem_free(runner);
}
