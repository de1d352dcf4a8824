/* See recover_command.h. */
#include "recover_command.h"

#include "backup_secrets.h"
#include "base/log.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "minio_cluster.h"
#include "minio_options.h"
#include "node/recover.h"
#include "options.h"
#include "stopped_drives.h"
#include "storaged/superblock_rebuild.h"

#include <signal.h>
#include <stdio.h>

enum { EXIT_DAMAGED = 3, TIMEOUT_S_MAX = 7 * 24 * 3600 };

struct recover_run {
    struct recover_options options;
    struct host_list hosts;
    const char *secret;
    struct stopped_drives drives;
    struct recover_outcome outcome;
};

static void print(void *context, bool is_error, const char *line)
{
    (void)context;
    fprintf(is_error ? stderr : stdout, "%s%s\n", is_error ? "shale: " : "", line);
    (void)fflush(stdout); /* the plan precedes the change; a closed pipe does not stop it */
}

static bool find_backup_access(void *context, const char *location, struct backup_access *out)
{
    (void)context;
    return backup_secrets_load_relative(location, out);
}

/* The metadata is probably intact then, so nothing else is done before a start has been tried. */
static enum err rebuild_superblocks(struct io *io, void *context, bool *out_is_done)
{
    const struct recover_run *run = context;
    struct superblock_rebuild rebuild = {.directories =
                                             (const char *const *)run->drives.directories,
                                         .directory_count = run->drives.count,
                                         .dry_run = run->options.dry_run,
                                         .accepts_loss = run->options.accepts_loss};
    enum err err = superblock_rebuild_run(io, &rebuild);
    for (uint32_t i = 0; i < rebuild.directory_count; i++) {
        if ((rebuild.rebuilt >> i & 1) != 0)
            printf("%s the superblock of %s\n", rebuild.dry_run ? "would rebuild" : "rebuilt",
                   rebuild.directories[i]);
    }
    *out_is_done = rebuild.rebuilt != 0;
    if (err != OK)
        fprintf(stderr, "shale: cannot rebuild the superblock of %s: %s\n", rebuild.directory,
                rebuild.refusal != NULL ? rebuild.refusal : err_text(err));
    else if (*out_is_done && !rebuild.dry_run)
        puts("start the server as before");
    return err;
}

static enum err run_on_reactor(struct io *io, void *context)
{
    struct recover_run *run = context;
    struct recover_drives drives = {.directories = (const char *const *)run->drives.directories,
                                    .count = run->drives.count,
                                    .kv = kv_provider_rocks()};
    return drives.count > 0 ? recover_run_on_drives(io, &run->options, &drives, &run->outcome)
                            : recover_run(io, &run->options, &run->outcome);
}

static enum err check_settings(struct recover_run *run, const struct command_line *line)
{
    struct recover_options *options = &run->options;
    options->hosts = &run->hosts;
    const char *user = NULL, *password = NULL;
    if (run->secret == NULL && run->hosts.count > 0)
        TRY(minio_options_find_root(line->command, &user, &password));
    if (user != NULL && password != NULL)
        (void)minio_cluster_derive_secret(user, password,
                                          &run->secret); /* a missing one is refused below */
    options->secret = slice_of_text(run->secret != NULL ? run->secret : "");
    if ((run->hosts.count > 0) == (line->operand_count > 0))
        return command_refuse(line->command, "specify either --cluster HOSTS (or SHALE_CLUSTER), "
                                             "or the directories of a single host");
    if (options->backup_location != NULL && options->ignores_backups)
        return command_refuse(line->command, "cannot use --from together with --no-backup");
    if (run->hosts.count > 0 && (options->secret.bytes < CLUSTER_SECRET_BYTES_MIN ||
                                 options->secret.bytes > CLUSTER_SECRET_BYTES_MAX))
        return command_refuse(line->command,
                              "cannot use --cluster: set SHALE_CLUSTER_SECRET as on the hosts");
    return stopped_drives_parse(&run->drives, line);
}

static int recover_main(int argc, char **argv)
{
    struct recover_run run = {
        .options = {.report = print, .find_backup_access = find_backup_access},
        .drives.prepare = rebuild_superblocks};
    struct command_line line;
    if (!command_parse(&disaster_recovery_command, argc, argv, &run, &line))
        return line.status;
    int status = line.command->usage_status;
    log_set_level(LOG_ERROR); /* the report names the hosts that are unreachable */
    signal(SIGPIPE, SIG_IGN);
    if (check_settings(&run, &line) == OK)
        status = stopped_drives_run(&run.drives, run_on_reactor, &run) == OK ? 0 : 1;
    stopped_drives_deinit(&run.drives);
    return status == 0 && run.outcome.unreadable + run.outcome.unknown > 0 ? EXIT_DAMAGED : status;
}

static enum err set_hosts(void *settings, const struct flag_value *value)
{
    return options_parse_hosts(value, &((struct recover_run *)settings)->hosts);
}

static enum err set_range(void *settings, const struct flag_value *value)
{
    uint64_t *range = &((struct recover_run *)settings)->options.only_range;
    if (value->repeated || text_parse_u64(slice_of_text(value->text), UINT64_MAX, range) != OK ||
        *range == 0)
        return flag_refuse(value, "the number of one range, as `shale admin ranges` shows it");
    return OK;
}

#define FIELD(member) FLAG_FIELD(struct recover_run, options.member)

static const struct flag flags[] = {
    {.name = "cluster",
     .value = "HOSTS",
     .variable = "SHALE_CLUSTER",
     .set = set_hosts,
     .help = "The hosts of the cluster, as for `shale server`."},
    {.name = "cluster-plain",
     .variable = "SHALE_CLUSTER_PLAIN",
     FIELD(plain),
     .ignored_without = "cluster",
     .help = "The hosts run with --cluster-plain."},
    {.name = "dry-run",
     FIELD(dry_run),
     .help = "Print the plan, and change nothing. Exits with 1 if the plan needs further flags."},
    {.name = "accept-loss",
     FIELD(accepts_loss),
     .help = "Carry out a plan that may lose acknowledged changes."},
    {.name = "from",
     .value = "SOURCE",
     FIELD(backup_location),
     .default_text = "that of the backup schedule",
     .help = "The directory on a host, or `https://HOST/BUCKET[/PREFIX]`, that holds the backups. "
             "Append `/NAME.backup` to choose an older one. It is used only where no replica is "
             "newer."},
    {.name = "no-backup",
     FIELD(ignores_backups),
     .help = "Use only the replicas, although backups are scheduled."},
    {.name = "range",
     .value = "RANGE",
     .set = set_range,
     .needs = "cluster",
     .default_text = "all that are down",
     .help = "Recover only this key range."},
    {.name = "abandon",
     FIELD(abandons),
     .needs = "cluster",
     .help = "Replace a key range by an empty one if no replica or backup of it is left."},
    {.name = "reset-register",
     FIELD(resets_register),
     .needs = "cluster",
     .help = "Continue without fencing if too few of the register's acceptors are left. Make sure "
             "that the missing hosts are off."},
    {.name = "timeout",
     .value = "SECONDS",
     FIELD(timeout_s),
     .min = 1,
     .max = TIMEOUT_S_MAX,
     .default_text = "3600",
     .help = "Stop waiting for any one step after this time."},
    {.heading = "Environment"},
    {.variable = "SHALE_CLUSTER_SECRET",
     FLAG_FIELD(struct recover_run, secret),
     .secret = true,
     .verbatim = true,
     .help = "The secret of the cluster."},
    {.variable = "MINIO_ROOT_USER",
     .has_file = true,
     .help = "Without SHALE_CLUSTER_SECRET, derive the secret from this and MINIO_ROOT_PASSWORD, "
             "as `minio server` does."},
    {.variable = "MINIO_ROOT_PASSWORD", .secret = true, .help = "See MINIO_ROOT_USER."},
    BACKUP_VARIABLES,
    {0},
};

static const struct exit_status statuses[] = {
    {0, "The recovery is complete, or none is needed."},
    {1, "The command was refused or failed, or a key range is still down. It can be repeated."},
    {2, "Usage error."},
    {EXIT_DAMAGED, "The recovery is complete, but some objects are unreadable or unchecked."},
    {0},
};

const struct command disaster_recovery_command = {
    .name = "shale recover",
    .summary = "recover the metadata from the surviving replicas and backups",
    .operands = "[DIR...]",
    .description =
        "Recover every key range that has lost its majority, from the newest replica or backup. "
        "The command prints its plan first. It can be interrupted and repeated.\n"
        "For a cluster, start all surviving hosts, and run the command with --cluster on any "
        "machine that can reach them. It fences the old metadata, recovers the ranges, checks "
        "every object, and offers the objects that only the drives know in a lost-and-found "
        "bucket.\n"
        "For a single host, stop the server and give the directories of all remaining drives.\n"
        "If none of the directories has an intact superblock, the command only rebuilds the "
        "superblocks. That also works on a stopped host of a cluster.",
    .flags = flags,
    .statuses = statuses,
    .usage_status = 2,
    .help_overrides = true,
    .main = recover_main,
};
