/* See operator.h. */
#include "operator.h"

#include "base/log.h"
#include "base/mem.h"
#include "node/recover.h"
#include "node/restore.h"

#include <stdio.h>

enum { STEP_S_MAX = 200, RECOVERY_S_MAX = 5 * STEP_S_MAX, COLLECTION_ROUNDS = 2, FULL_S = 40 };

struct command {
    struct run *run;
    bool is_dry;
    uint32_t unreachable; /* the hosts that the output lists as such */
    bool warns_of_unreachable;
    char error[512];
};

static void report(void *context, bool is_error, const char *line)
{
    struct command *command = context;
    log_info("operator: %s", line);
    for (unsigned i = 0; i < command->run->world.host_count; i++) {
        AUTO_STRING prefix = mem_format("%s:9100: unreachable", command->run->world.hosts[i].name);
        command->unreachable |= (uint32_t)(strstr(line, prefix) == line) << i;
    }
    command->warns_of_unreachable |= strstr(line, "warning: the unreachable host") == line;
    if (is_error)
        snprintf(command->error, sizeof command->error, "%s", line);
}

/* The destination outlives the host that had it mounted. */
static void mount_backups(struct run *run, struct host *host)
{
    if (!run->history.has_backup || host == run->backup_host)
        return;
    CHECK(&run->world,
          sim_copy_directory(run->backup_host->machine, BACKUPS, host->machine, BACKUPS) == OK);
    CHECK(&run->world, sim_move_directory(run->backup_host->machine, BACKUPS, "/unmounted") == OK);
    run->backup_host = host;
}

/* --- the offline commands --- */

static void log_line(void *context, bool is_error, const char *line)
{
    (void)context, (void)is_error;
    log_info("operator: %s", line);
}

static enum err restore(struct io *io, struct host *host, void *argument)
{
    struct restore_options options = {.source = {.location = BACKUPS},
                                      .passphrase = SLICE_LITERAL(PASSPHRASE),
                                      .report = log_line,
                                      .context = host,
                                      .directories = drives,
                                      .directory_count = host->world->drive_count,
                                      .kv = kv_memory_provider(host->stores),
                                      .log_segment_bytes = 256 << 10,
                                      .accept_loss = true};
    (void)argument;
    return node_restore(io, &options);
}

static void recover_root_offline(struct run *run)
{
    const struct found_replica *root = evidence_newest(run, META_ROOT_GROUP, true);
    struct host *host = root != NULL ? &run->world.hosts[root->host] : run->backup_host;
    uint32_t started = run_started_hosts(run);
    if (root != NULL && run->history.has_backup && set_has(run->lagging, root->host))
        return; /* the backup may be newer, and `shale meta recover` does not read it */
    log_info("operator: shale meta %s on %s", root != NULL ? "recover" : "restore", host->name);
    run_stop(run, started);
    CHECK(&run->world, on(host, root != NULL ? recover : restore, NULL) == OK);
    run->totals[root != NULL ? TOTAL_META_RECOVER : TOTAL_META_RESTORE]++;
    /* With `shale meta restore`, the operator asks for all ranges as they are in the backup. */
    for (unsigned i = 0; root == NULL && i < run->evidence.replica_count; i++)
        run->evidence.replicas[i].is_lost = true;
    if (run->has_register && ((run->emptied | run->absent | run->late) & run->storage_hosts) != 0)
        CHECK(&run->world, on(host, reset_register, NULL) == OK);
    run_start(run, started);
}

/* --- shale recover --- */

static bool find_backup_access(void *context, const char *location, struct backup_access *out)
{
    (void)context;
    snprintf(out->destination.location, sizeof out->destination.location, "%s", location);
    snprintf(out->passphrase, sizeof out->passphrase, PASSPHRASE);
    return true;
}

static enum err run_recover(struct io *io, struct host *workstation, void *argument)
{
    struct command *command = argument;
    const struct world *world = workstation->world;
    struct host_list list = {.count = world->host_count};
    for (uint32_t i = 0; i < list.count; i++)
        snprintf(list.hosts[i], sizeof list.hosts[i], "%s:9100", world->hosts[i].name);
    struct recover_options options = {.hosts = &list,
                                      .secret = SLICE_LITERAL(STORY_SECRET),
                                      .plain = true,
                                      .backup_location =
                                          command->run->history.has_backup ? BACKUPS : NULL,
                                      .find_backup_access = find_backup_access,
                                      .dry_run = command->is_dry,
                                      .accepts_loss = true,
                                      .abandons = true,
                                      .resets_register = true,
                                      .timeout_s = STEP_S_MAX,
                                      .report = report,
                                      .context = command};
    struct recover_outcome outcome;
    (void)io_set_deadline(io, UINT64_MAX);
    return recover_run(io, &options, &outcome);
}

static bool is_done(void *task)
{
    return ((const struct task *)task)->done;
}

/* False: it was interrupted after `ms`. */
static bool ends_within(struct command *command, uint64_t ms, enum err *out_err)
{
    struct sim *sim = command->run->world.sim;
    struct task task = {
        .host = run_workstation(command->run), .run = run_recover, .argument = command};
    log_info("operator: shale recover%s", command->is_dry ? " --dry-run" : "");
    task_begin(&task);
    if (!sim_run(sim, is_done, &task, sim_now_ns(sim) + ms * IO_NS_PER_MS)) {
        cut_power(task.host);
        return false;
    }
    *out_err = task.err;
    return true;
}

/* False: it was interrupted after `ms`, or has failed as it may. */
static bool recover_within(struct run *run, uint64_t ms, bool may_fail)
{
    struct command command = {.run = run};
    enum err err = OK;
    if (!ends_within(&command, ms, &err))
        return false;
    if (err != OK && !may_fail)
        run_fail(run, "shale recover fails (%s): %s", err_text(err), command.error);
    return err == OK;
}

static void recover_fully(struct run *run)
{
    if (!recover_within(run, RECOVERY_S_MAX * UINT64_C(1000), false))
        run_fail(run, "shale recover does not end");
}

/* The manual has the operator read the plan first. False: there is none in time, or it warns that
 * this host is missing. */
static bool approves_plan(struct run *run, const struct host *host)
{
    struct command command = {.run = run, .is_dry = true};
    enum err err = OK;
    return ends_within(&command, FULL_S * UINT64_C(1000), &err) &&
           !(command.warns_of_unreachable &&
             set_has(command.unreachable, (unsigned)(host - run->world.hosts)));
}

/* Unless the host cannot even start, the operator notices only after an attempt, which may fail but
 * must lose nothing. */
static void recover_with_full_survivor(struct run *run)
{
    struct host *host =
        &run->world.hosts[run_draw_host(run, run_started_hosts(run) & ~run->emptied)];
    log_info("disaster: the drives of %s are full", host->name);
    sim_set_fault(host->machine, &(struct sim_fault){.prefix = "/d", .full = true});
    host->may_fail = true;
    uint64_t noticed_ns = sim_now_ns(run->world.sim) + FULL_S * SECOND_NS;
    if (approves_plan(run, host)) {
        uint64_t left_ms = (noticed_ns - sim_now_ns(run->world.sim)) / IO_NS_PER_MS;
        (void)recover_within(run, left_ms, true); /* it is repeated in any case */
    }
    log_info("operator: frees space on %s", host->name);
    sim_clear_faults(host->machine);
    pass_time(&run->world, 5 * SECOND_NS);
    host->may_fail = false;
    run_start(run, 1U << (host - run->world.hosts));
    pass_time(&run->world, SECOND_NS);
    run->totals[TOTAL_FULL]++;
}

void operator_recover(struct run *run)
{
    pass_time(&run->world, (1 + run_draw(run, 6)) * SECOND_NS);
    evidence_add_new_ranges(run);
    mount_backups(run,
                  &run->world.hosts[run_draw_host(run, run_started_hosts(run) & ~run->emptied)]);
    if (run_draw(run, 5) == 0 && !evidence_has_majority(run, META_ROOT_GROUP))
        recover_root_offline(run);
    if (run->complications.full_survivor)
        recover_with_full_survivor(run);
    if (run_draw(run, 3) == 0 && !recover_within(run, run_draw(run, 30000), false)) {
        uint32_t crashed = run_started_hosts(run) & run_draw(run, 1U << RUN_HOSTS_MAX);
        log_info("operator: interrupted crashed=%#x", crashed);
        run_stop(run, crashed);
        run_start(run, crashed);
        pass_time(&run->world, SECOND_NS);
        run->totals[TOTAL_INTERRUPTED]++;
    }
    recover_fully(run);
}

void operator_reunite(struct run *run)
{
    log_info("operator: starts the remaining hosts");
    run_start(run, run->absent | run->late);
    run->absent = run->late = 0;
    pass_time(&run->world, 5 * SECOND_NS);
    (void)run_ready_host(run);
    recover_fully(run);
}

bool operator_accept(struct run *run)
{
    bool is_accepted = run_admin_post(run, "/recovery/accept");
    run->totals[is_accepted ? TOTAL_ACCEPTED : TOTAL_REFUSED]++;
    run->has_accepted |= is_accepted;
    return is_accepted;
}

void operator_collect(struct run *run)
{
    uint64_t before = run_counter(run, "shale_storage_shards_punched_total", NULL);
    if (run->history.has_backup)
        (void)run_admin_post(run, "/backup/now"); /* the recovered root may lack the schedule */
    for (unsigned round = 0; round < COLLECTION_ROUNDS; round++) {
        pass_time(&run->world, 5 * SECOND_NS);
        for (unsigned i = 0; i < run->world.host_count; i++) {
            if (is_ready(&run->world.hosts[i]))
                (void)on(&run->world.hosts[i], collect, NULL); /* the totals show its effect */
        }
    }
    run->totals[TOTAL_COLLECTED] +=
        run_counter(run, "shale_storage_shards_punched_total", NULL) - before;
}
