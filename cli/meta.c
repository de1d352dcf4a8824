/* See meta.h. */
#include "meta.h"

#include "backup_secrets.h"
#include "base/host_role.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/group.h"
#include "node/fencing.h"
#include "node/restore.h"
#include "server_command.h"
#include "stopped_drives.h"
#include "storaged/format.h"

#include <stdio.h>

enum meta_task {
    TASK_RECOVER,
    TASK_SET_ASIDE,
    TASK_RESTORE,
    TASK_CHECK_BACKUP,
    TASK_RESET_REGISTER
};

struct meta_run {
    enum meta_task task;
    const char *source; /* of a backup */
    struct backup_access secrets;
    struct meta_recover_options options;
    struct stopped_drives drives;
    char *paths[META_DRIVES_MAX]; /* of the replicas; NULL before the locks */
};

static void print(void *context, const char *line)
{
    (void)context;
    printf("%s\n", line);
    (void)fflush(stdout); /* warnings precede the change; a closed pipe does not stop it */
}

static void print_restore(void *context, bool is_error, const char *line)
{
    if (is_error)
        fprintf(stderr, "shale: %s\n", line);
    else
        print(context, line);
}

static enum err read_backup(struct io *io, const struct meta_run *run)
{
    struct restore_options options = {.source = run->secrets.destination,
                                      .passphrase = slice_of_text(run->secrets.passphrase),
                                      .report = print_restore,
                                      .directories = (const char *const *)run->drives.directories,
                                      .directory_count = run->options.count,
                                      .kv = run->options.kv,
                                      .accept_loss = run->options.accept_loss,
                                      .dry_run = run->options.dry_run};
    return (run->task == TASK_RESTORE ? node_restore : node_check_backup)(io, &options);
}

static enum err change_replicas(struct io *io, struct meta_run *run)
{
    bool recovers = run->task == TASK_RECOVER;
    uint32_t version = storage_stored_format_version(
        io, (const char *const *)run->drives.directories, run->options.count);
    run->options.directories = (const char *const *)run->paths;
    /* Such drives refuse earlier releases, even if the replica has missed the upgrade. */
    run->options.upgrades = level_has(version, FEATURE_CATALOG_MERGE);
    run->options.lacks_adoption =
        level_has(version, FEATURE_RANGES) && !level_has(version, FEATURE_ADOPTION);
    enum err err = (recovers ? meta_recover : meta_set_aside)(io, &run->options);
    if (err != OK)
        fprintf(stderr, "shale: cannot %s the metadata: %s\n", recovers ? "recover" : "set aside",
                recovers && err == ERR_EXISTS ? "it has a quorum; start the server"
                : recovers && err == ERR_NOT_FOUND
                    ? "these drives have no usable replica, and not every host keeps one; try the "
                      "other hosts with --dry-run, or run `shale meta restore` if none has one"
                    : err_text(err));
    return err;
}

static enum err reset_register(struct io *io, const struct meta_run *run)
{
    enum err err = node_register_reset(io, (const char *const *)run->drives.directories,
                                       run->options.count, run->options.dry_run);
    if (err != OK) {
        fprintf(stderr, "shale: cannot reset the register: %s\n",
                err == ERR_NOT_FOUND ? "the cluster of these drives has none; start the server"
                                     : err_text(err));
        return err;
    }
    print(NULL, "warning: the missing hosts are now fenced only when they meet this one. If they "
                "run elsewhere, they can go on acknowledging writes, which will be lost. Keep them "
                "off until this host serves");
    print(NULL, run->options.dry_run ? "dry run, nothing was changed"
                                     : "done: the next start does without the register; a new one "
                                       "is created once enough hosts are online");
    return OK;
}

static enum err run_on_drives(struct io *io, struct meta_run *run)
{
    if (run->task == TASK_RESET_REGISTER)
        return reset_register(io, run);
    uint32_t acceptors = node_register_acceptor_count(
        io, (const char *const *)run->drives.directories, run->options.count);
    run->options.has_register = acceptors > 0;
    TRY(run->task == TASK_RESTORE ? read_backup(io, run) : change_replicas(io, run));
    if (acceptors > 0 && run->task != TASK_SET_ASIDE)
        printf("register: the next start fences the old metadata, which takes 15 s and needs %u of "
               "the %u acceptors; start all surviving hosts with this one. If too few survive, run "
               "`shale meta reset-register DIR...` here first\n",
               acceptors / 2 + 1, acceptors);
    return OK;
}

static enum err run_task(struct io *io, void *context)
{
    struct meta_run *run = context;
    run->options.kv = kv_provider_rocks();
    run->options.report = print;
    run->options.count = run->drives.count;
    for (uint32_t i = 0; i < run->options.count; i++)
        run->paths[i] = mem_format("%s/meta", run->drives.directories[i]);
    return run->task == TASK_CHECK_BACKUP ? read_backup(io, run) : run_on_drives(io, run);
}

/* --- the commands --- */

static const struct command recover_command;
static const struct command set_aside_command;
static const struct command restore_command;
static const struct command check_backup_command;
static const struct command reset_register_command;

static bool take_operands(struct meta_run *run, const struct command_line *line)
{
    if (run->task == TASK_CHECK_BACKUP)
        return backup_secrets_load_relative(line->operands[0], &run->secrets);
    if (run->task == TASK_RESTORE && run->source == NULL)
        return command_refuse(line->command, "missing --from SOURCE") == OK;
    return stopped_drives_parse(&run->drives, line) == OK &&
           (run->source == NULL || backup_secrets_load_relative(run->source, &run->secrets));
}

static int run_command(const struct command *command, enum meta_task task, int argc, char **argv)
{
    struct command_line line;
    struct meta_run *run = mem_new(struct meta_run);
    int status = command->usage_status;
    run->task = task;
    if (!command_parse(command, argc, argv, run, &line)) {
        status = line.status;
    } else if (take_operands(run, &line)) {
        log_set_level(LOG_WARN);
        status = stopped_drives_run(&run->drives, run_task, run) == OK ? 0 : 1;
    }
    for (uint32_t i = 0; i < run->options.count; i++)
        mem_free(run->paths[i]);
    stopped_drives_deinit(&run->drives);
    backup_access_deinit(&run->secrets);
    mem_free(run);
    return status;
}

static int recover_main(int argc, char **argv)
{
    return run_command(&recover_command, TASK_RECOVER, argc, argv);
}

static int set_aside_main(int argc, char **argv)
{
    return run_command(&set_aside_command, TASK_SET_ASIDE, argc, argv);
}

static int restore_main(int argc, char **argv)
{
    return run_command(&restore_command, TASK_RESTORE, argc, argv);
}

static int check_backup_main(int argc, char **argv)
{
    return run_command(&check_backup_command, TASK_CHECK_BACKUP, argc, argv);
}

static int reset_register_main(int argc, char **argv)
{
    return run_command(&reset_register_command, TASK_RESET_REGISTER, argc, argv);
}

static int host_main(int argc, char **argv)
{
    return server_command_run(&meta_command, argc, argv);
}

#define FIELD(member) FLAG_FIELD(struct meta_run, options.member)
#define DRY_RUN_HELP "Report what would happen, and change nothing."
#define STOP_FIRST                                                                                 \
    "Stop the server first, and give the directories of all remaining drives of the host."

static const struct flag recover_flags[] = {
    {.name = "from",
     .value = "DIRECTORY",
     FIELD(former),
     .help = "Go back to this replica of the root, such as `DIR/meta.superseded-ID`, and set the "
             "current ones aside. Needs --accept-loss."},
    {.name = "accept-loss",
     FIELD(accept_loss),
     .help = "Recover even if acknowledged changes may be missing. Of a damaged log, the entries "
             "before the damage are kept; `shale recover` combines the logs instead."},
    {.name = "dry-run", FIELD(dry_run), .help = DRY_RUN_HELP},
    {0},
};

static const struct flag dry_run_flags[] = {
    {.name = "dry-run", FIELD(dry_run), .help = DRY_RUN_HELP},
    {0},
};

#define SOURCE_HELP                                                                                \
    "SOURCE is the directory or `https://HOST/BUCKET[/PREFIX]` that holds the backups. Append "    \
    "`/NAME.backup` to choose an older backup."

static const struct flag restore_flags[] = {
    {.name = "from", .value = "SOURCE", FLAG_FIELD(struct meta_run, source), .help = SOURCE_HELP},
    {.name = "accept-loss",
     FIELD(accept_loss),
     .help = "Confirm that all changes after the backup are given up."},
    {.name = "dry-run", FIELD(dry_run), .help = DRY_RUN_HELP},
    {.heading = "Environment"},
    BACKUP_VARIABLES,
    {0},
};

static const struct flag check_backup_flags[] = {
    {.heading = "Environment"},
    BACKUP_VARIABLES,
    {0},
};

static const struct exit_status statuses[] = {
    {0, "Success."},
    {1, "The command was refused or failed. Nothing that a retry needs was changed."},
    {2, "Usage error."},
    {0},
};

static const struct command recover_command = {
    .name = "shale meta recover",
    .summary = "recover the metadata after a majority of its voters is lost",
    .operands = "DIR...",
    .description =
        "Recover the metadata from one replica after a majority of the voters is lost. Run this "
        "command on one host only; `shale recover` chooses it for you. " STOP_FIRST "\n"
        "The replica that goes furthest becomes the only voter of a new incarnation. The "
        "other replicas are kept as `DIR/meta.old-ID` and rebuilt at the next start.\n"
        "If the cluster has a register, the next start first fences the old metadata there. "
        "Otherwise missing drives and hosts can serve the old metadata until they contact this "
        "host, so keep clients away from them.",
    .flags = recover_flags,
    .statuses = statuses,
    .usage_status = 2,
    .help_overrides = true,
    .main = recover_main,
};

static const struct command set_aside_command = {
    .name = "shale meta set-aside",
    .summary = "retire the metadata replicas on a host's drives",
    .operands = "DIR...",
    .description = "Retire the metadata replicas on these drives. Use this command on the losing "
                   "side of two independent recoveries. " STOP_FIRST "\n"
                   "The replicas are kept as `DIR/meta.superseded-ID` or `DIR/meta.old-ID`. The "
                   "next start takes the metadata from the other drives or hosts.",
    .flags = dry_run_flags,
    .statuses = statuses,
    .usage_status = 2,
    .help_overrides = true,
    .main = set_aside_main,
};

static const struct command restore_command = {
    .name = "shale meta restore",
    .summary = "restore the metadata from a backup after all replicas are lost",
    .operands = "DIR...",
    .description = "Return all key ranges to a backup, even intact ones; `shale recover` loses "
                   "less. Run this command on one host only. " STOP_FIRST "\n"
                   "The backup is verified first, and then becomes the only voter of a new "
                   "incarnation. The other hosts copy it when they start.",
    .flags = restore_flags,
    .statuses = statuses,
    .usage_status = 2,
    .help_overrides = true,
    .main = restore_main,
};

static const struct command check_backup_command = {
    .name = "shale meta check-backup",
    .summary = "verify a metadata backup and its passphrase",
    .operands = "SOURCE",
    .description =
        "List the backups in SOURCE, then read and decrypt the newest as a restore would. This "
        "needs neither the drives nor a server, and changes nothing.\n" SOURCE_HELP,
    .flags = check_backup_flags,
    .statuses = statuses,
    .usage_status = 2,
    .help_overrides = true,
    .main = check_backup_main,
};

static const struct command reset_register_command = {
    .name = "shale meta reset-register",
    .summary = "continue without fencing after a majority of the acceptors is lost",
    .operands = "DIR...",
    .description =
        "Give up the register that fences recoveries. A cluster neither serves nor completes a "
        "recovery without a majority of the register's acceptors. Run this command if those are "
        "gone for good: on the recovered host, or on any one host if the metadata has kept its "
        "majority. " STOP_FIRST "\n"
        "Hosts that are only unreachable can then serve alongside this one, and their writes are "
        "lost. Make sure that they are off. A new register is created once enough hosts are "
        "online.",
    .flags = dry_run_flags,
    .statuses = statuses,
    .usage_status = 2,
    .help_overrides = true,
    .main = reset_register_main,
};

static const struct command *const children[] = {&recover_command,        &set_aside_command,
                                                 &restore_command,        &check_backup_command,
                                                 &reset_register_command, NULL};

const struct command meta_command = {
    .name = "shale meta",
    .summary = "run a metadata host, or recover the metadata of a stopped host",
    .operands = "DIR...",
    .description =
        "With directories, run a metadata host of a cluster. It can keep a metadata replica, "
        "stores no shards and has no S3 listener. Requires --cluster. Write a relative directory "
        "as `./DIR`, so that it is not taken for a command.\n"
        "The commands recover, restore or retire the metadata replicas of a stopped host.",
    .notes = "Run `shale meta COMMAND --help` for the flags of a command.",
    .flags_of = &server_command,
    .scope = HOST_ROLE_META,
    .statuses = server_statuses,
    .usage_status = 2,
    .help_overrides = true,
    .children = children,
    .main = host_main,
};
