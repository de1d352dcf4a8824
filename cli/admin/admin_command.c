/* The flags of `shale admin`, and the running of an action; see admin_command.h. */
#include "admin_command.h"

#include "admin_actions.h"
#include "admin_connect.h"
#include "admin_wait.h"
#include "backup_secrets.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/runtime.h"

#include <stdio.h>

enum { WATCH_MS = 1000 };

/* --- flags --- */

struct admin_settings {
    struct admin_connect_options connect;
    struct admin_run run;
    const struct handler *handler;
    unsigned first_operand; /* in run.words */
};

static enum err note_ca_origin(void *context, const struct flag_value *value)
{
    struct admin_settings *settings = context;
    settings->connect.ca_is_flag = value->origin == FLAG_FROM_ARGUMENT;
    return OK;
}

static enum err note_days_origin(void *context, const struct flag_value *value)
{
    struct admin_settings *settings = context;
    settings->run.review.has_days = value->origin != FLAG_FROM_DEFAULT;
    return OK;
}

#define FIELD(member) FLAG_FIELD(struct admin_settings, member)
#define TARGET_FIELD(member) FIELD(run.target.member)
#define REPLICATION_FIELD(member) FIELD(run.replication.member)

static const struct flag flags[] = {
    {.name = "address",
     .value = "HOST:PORT",
     FIELD(connect.address),
     .takes_empty = true,
     .variable = "SHALE_ADMIN_ADDRESS",
     .default_value = ADMIN_DEFAULT_ADDRESS,
     .help = "Address of the admin listener. Write `https://HOST:PORT` to use TLS."},
    {.name = "ca",
     .value = "FILE",
     FIELD(connect.ca_path),
     .set = note_ca_origin,
     .takes_empty = true,
     .variable = "SHALE_ADMIN_CA",
     .help = "Use TLS and trust these CA certificates (PEM)."},
    {.name = "credentials",
     .value = "FILE",
     FIELD(connect.credentials_path),
     .help =
         "Read the root credentials from a `root-credentials` file instead of the environment."},
    {.name = "json",
     FIELD(run.json),
     .scope = JSON,
     .is_harmless = true,
     .help = "Print the server's response as JSON."},
    {.name = "watch",
     FIELD(run.watch),
     .scope = WATCH,
     .is_harmless = true,
     .help = "Repeat the command every second. `repair` and `scrub` stop when they are complete, "
             "`ready` and `live` when they succeed. An unreachable server ends it."},
    {.name = "timeout",
     .value = "SECONDS",
     FIELD(run.timeout_s),
     .scope = TIMEOUT,
     .is_harmless = true,
     .min = 1,
     .max = UINT32_MAX,
     .default_text = "no limit",
     .help =
         "Make `rebalance wait`, the `site` commands and `--wait` give up after this time, "
         "with a nonzero exit status. `trace` ends with status 0. `hosts remove` has no limit."},
    {.name = "dry-run",
     FIELD(run.dry_run),
     .scope = DRY_RUN,
     .help = "Change nothing; show what would change, such as the bytes to move and the "
             "resulting capacity and tolerance."},
    {.name = "fast",
     FIELD(run.fast),
     .scope = DRIVE_ADD,
     .help = "Add the drives to the fast tier."},
    {.name = "allow-lower-parity",
     FIELD(run.allow_lower_parity),
     .scope = LOWER_PARITY,
     .help = "Allow a change after which the data tolerates fewer failures."},
    {.name = "compression",
     .value = "MODE",
     FIELD(run.compression),
     .scope = CLASS_SET,
     .choices = "on off auto",
     .help = "Whether new objects of the class are compressed: `on`, `off`, or `auto`, which "
             "follows STANDARD, or for STANDARD the server's default."},
    {.name = "drives",
     .value = "TIER",
     FIELD(run.drives),
     .scope = CLASS_SET,
     .choices = "fast ordinary",
     .help = "Keep the data of the class on the `fast` or the `ordinary` drives."},
    {.name = "accept-loss",
     FIELD(run.accept_loss),
     .scope = ACCEPT_LOSS,
     .help = "Let `ranges recover`, `ranges abandon`, `site promote` and `site discard` give up "
             "acknowledged changes."},
    {.name = "wait",
     FIELD(run.wait),
     .scope = WAIT,
     .help = "Wait until a check such as `ready` or `status` succeeds, also for a server that is "
             "starting. `replication status` waits for an empty backlog, `drives drain` waits "
             "until the drive can be removed, `hosts remove` until "
             "the hosts are removed, and `hosts announce-stop` until they can stop."},
    {.name = "expires",
     .value = "WHEN",
     FIELD(run.expires),
     .scope = KEY_ADD,
     .help = "Make the new key expire after a duration such as 90d, or at a time such as "
             "2030-01-31T12:00:00Z."},
    {.name = "name",
     .value = "TEXT",
     FIELD(run.key_name),
     .scope = KEY_ADD,
     .help = "Give the new key a name, such as that of the application that uses it."},
    {.name = "policy",
     .value = "FILE",
     FIELD(run.key_policy_path),
     .scope = KEY_ADD,
     .help = "Limit the new key to what both this policy and its user's policies allow."},
    {.name = "for",
     .value = "DURATION",
     FIELD(run.stop_for),
     .scope = STOP,
     .help = "The longest time that an announced stop takes, such as 30m; at most 24h."},
    {.name = "force",
     FIELD(run.force),
     .scope = STOP,
     .help = "Announce a stop that is not safe. This also ends the wait of `hosts pre-stop`."},
    {.name = "prefix",
     .value = "PREFIX",
     FIELD(run.prefix),
     .scope = PREFIX,
     .help = "Limit `snapshot diff`, `snapshot restore`, `replication add` or `replication verify` "
             "to the keys that start with PREFIX."},
    {.name = "lock-until",
     .value = "UNTIL",
     FIELD(run.lock_until),
     .scope = LOCK_UNTIL,
     .help = "Lock the new snapshot as `snapshot lock` does."},
    {.name = "data",
     REPLICATION_FIELD(data),
     .scope = LINK_VERIFY,
     .help = "Make `replication verify` read every version from the target and compare its bytes."},
    {.name = "target-ca",
     .value = "FILE",
     TARGET_FIELD(ca_path),
     .scope = TARGET | LINK_ADD | LINK_SET | SITE_ADD,
     .takes_empty = true,
     .help = "CA certificates (PEM) of a notification or replication target, or of the peer of "
             "`site add`. An empty value "
             "removes them."},
    {.name = "to",
     .value = "TIME",
     FIELD(run.to),
     .scope = SITE_PROMOTE | BILL,
     .help = "Make `site promote` return to a recovery point: a time such as 2027-01-31T14:05:00Z, "
             "an age such as 15m, or the name of a point. For `bill`, the last day, such as "
             "2027-01-31."},
    {.name = "days",
     .value = "N",
     FIELD(run.review.days),
     .set = note_days_origin,
     .scope = REVIEW,
     .max = 3650,
     .default_value = "90",
     .help = "Make `review` list the keys that have not been used for this many days."},
    {.heading = "Account flags", .scope = ACCOUNT},
    {.name = "quota",
     .value = "SIZE",
     FIELD(run.account.quota),
     .help = "The total to which the quotas of the account's buckets can add up, or `none`."},
    {.name = "buckets",
     .value = "N",
     FIELD(run.account.buckets),
     .help = "How many buckets the account can have. A new account, or `none`, allows 100."},
    {.name = "requests",
     .value = "N",
     FIELD(run.account.requests),
     .help = "The account's requests per second on each host, or `none`."},
    {.name = "bandwidth",
     .value = "SIZE",
     FIELD(run.account.bandwidth),
     .help = "The account's bytes per second on each host, such as `50MiB`, or `none`."},
    {.name = "block-public",
     FIELD(run.account.block_public),
     .help = "Block all public access to the account's buckets."},
    {.name = "allow-public",
     FIELD(run.account.allow_public),
     .help = "Undo --block-public, so that the team decides what is public."},
    {.name = "ceiling",
     .value = "FILE",
     FIELD(run.account.ceiling_path),
     .help = "Limit all users and roles of the account to what this policy allows, or `none`."},
    {.name = "kms-keys",
     .value = "NAME,...",
     FIELD(run.account.kms_keys),
     .help = "The named encryption keys that the account may use, or `none`."},
    {.name = "targets",
     .value = "NAME,...",
     FIELD(run.account.targets),
     .help = "The notification targets that the account may use, or `none`."},
    {.heading = "Bill flags", .scope = BILL},
    {.name = "month",
     .value = "YYYY-MM",
     FIELD(run.bill.month),
     .help = "Show this month, in UTC."},
    {.name = "from",
     .value = "DAY",
     FIELD(run.bill.from),
     .help = "Show the days from this one, such as 2027-01-15, until --to or today."},
    {.name = "by",
     .value = "UNIT",
     FIELD(run.bill.by),
     .choices = "account bucket",
     .default_text = "account",
     .help = "Print a row for each `account` or each `bucket`."},
    {.name = "daily", FIELD(run.bill.daily), .help = "Print a row for each day."},
    {.name = "csv", FIELD(run.bill.csv), .help = "Print the rows as CSV, with exact numbers."},
    {.heading = "Trace flags", .scope = TRACE},
    {.name = "bucket",
     .value = "BUCKET",
     FIELD(run.trace.bucket),
     .help = "Show only the requests to this bucket."},
    {.name = "user",
     .value = "USER",
     FIELD(run.trace.user),
     .help = "Show only the requests of this user or access key, of `(root)` or of `(anonymous)`."},
    {.name = "status",
     .value = "STATUS",
     FIELD(run.trace.status),
     .help = "Show only a status such as `403`, a class such as `5xx`, or all `errors`."},
    {.name = "min-duration",
     .value = "TIME",
     FIELD(run.trace.min_duration),
     .help = "Show only the requests that took at least this long, such as `250ms` or `2s`."},
    {.heading = "Ranking flags", .scope = TOP},
    {.name = "sort",
     .value = "ORDER",
     FIELD(run.top.sort),
     .choices = "requests bytes errors",
     .default_text = "requests",
     .help = "Rank by `requests`, `bytes` or `errors`."},
    {.name = "period",
     .value = "PERIOD",
     FIELD(run.top.period),
     .choices = "minute hour",
     .default_text = "minute",
     .help = "Count the last `minute` or `hour`."},
    {.name = "rows",
     .value = "N",
     FIELD(run.top.rows),
     .min = 1,
     .max = 100,
     .default_text = "10",
     .help = "Show this many buckets and users."},
    {.heading = "Notification target flags", .scope = TARGET},
    TARGET_FLAGS(TARGET_FIELD),
    {.heading = "Replication flags", .scope = LINK_ADD | LINK_SET},
    REPLICATION_FLAGS(REPLICATION_FIELD, LINK_ADD, LINK_SET),
    {.heading = "Site flags", .scope = SITE_ADD},
    {.name = "own-url",
     .value = "URL",
     FIELD(run.site.own_url),
     .help = "This site's S3 listener, as the other site reaches it."},
    {.name = "own-ca",
     .value = "FILE",
     FIELD(run.site.own_ca_path),
     .help = "CA certificates (PEM) for --own-url."},
    {.name = "allow-http",
     FIELD(run.site.allow_http),
     .help = "Accept `http://` URLs, over which objects and secret keys travel unencrypted."},
    {.name = "everything",
     FIELD(run.site.everything),
     .scope = SITE_PROMOTE,
     .help = "Make `site promote` keep every write that has arrived, even if the primary never had "
             "that state."},
    {.name = "merge",
     FIELD(run.site.merge),
     .scope = SITE_PROMOTE,
     .help = "Make `site promote` accept the unsent writes of the former primary when it returns."},
    {.name = "point",
     .value = "NAME",
     FIELD(run.site.point),
     .scope = SITE_DISCARD,
     .help = "Make `site discard` release a state that was set aside."},
    {.heading = "Environment"},
    {.variable = "SHALE_ROOT_USER",
     FIELD(connect.user),
     .has_file = true,
     .takes_empty = true,
     .help = "Access key of root, or of a user with admin rights."},
    {.variable = "SHALE_ROOT_PASSWORD",
     FIELD(connect.password),
     .takes_empty = true,
     .secret = true,
     .help = "Secret key for SHALE_ROOT_USER."},
    {.variable = "SHALE_ADMIN_TLS_CERT",
     FIELD(connect.pinned_path),
     .help = "The listener's own certificate, as in the server's environment. If the address has "
             "no scheme and no CA is given, use TLS and trust exactly this certificate."},
    {.heading = "Environment of backups", .scope = BACKUP},
    BACKUP_VARIABLES,
    {.heading = "Environment of notification targets", .scope = TARGET},
    TARGET_VARIABLES(TARGET_FIELD),
    {.heading = "Environment of replication", .scope = LINK_ADD | LINK_SET | SITE_ADD},
    REPLICATION_VARIABLES(REPLICATION_FIELD),
    {0},
};

/* --- running --- */

static int run_handler(struct admin_settings *settings)
{
    struct admin_run *run = &settings->run;
    const struct handler *handler = settings->handler;
    if (handler->run != NULL)
        return handler->run(run);
    const char *pairs[2 * HANDLER_PARAMETERS_MAX + 1] = {0};
    for (size_t i = 0; settings->first_operand + i < run->word_count; i++) {
        assert(i < HANDLER_PARAMETERS_MAX);
        assert(handler->parameters[i] != NULL);
        pairs[2 * i] = handler->parameters[i];
        pairs[2 * i + 1] = run->words[settings->first_operand + i];
    }
    AUTO_STRING base = admin_url(handler->path, pairs);
    AUTO_STRING url = ADMIN_URL(base, "dry-run", admin_switch(run->dry_run));
    return handler->send(run, url, handler->show);
}

static int run_check(struct admin_run *run, const void *handler)
{
    return ((const struct handler *)handler)->run(run);
}

static void run_fiber(struct io *io, void *argument)
{
    struct admin_settings *settings = argument;
    struct admin_run *run = &settings->run;
    const struct handler *handler = settings->handler;
    run->io = io;
    run->status = run->wait && handler->is_check ? admin_wait(run, run_check, handler)
                                                 : run_handler(settings);
    while (run->watch && run->status < ADMIN_USAGE && !(handler->ends && run->status == 0)) {
        if (io_sleep_ms(io, WATCH_MS) != OK)
            break;
        run->status = run_handler(settings);
    }
    admin_disconnect(run);
}

static enum err take_words(struct admin_settings *settings, const struct command_line *line)
{
    struct admin_run *run = &settings->run;
    if (line->operand_count > ADMIN_WORDS_MAX)
        return command_refuse(&admin_command, "too many operands: '%s' takes at most %d",
                              line->action->name, ADMIN_WORDS_MAX - 2);
    for (; run->word_count < line->operand_count; run->word_count++)
        run->words[run->word_count] = line->operands[run->word_count];
    settings->handler = line->action->handler;
    settings->first_operand = line->name_count;
    if (settings->handler->selection.lists[0] != NULL) { /* the handler sees the bare noun */
        run->selection = &settings->handler->selection;
        run->selected = run->words[line->name_count];
        run->word_count = 1;
    }
    run->watch &= (line->action->scope & WATCH) != 0;
    if (run->watch && run->wait)
        return command_refuse(&admin_command, "specify either --watch or --wait");
    if (run->timeout_s != 0 && !run->wait &&
        (line->action->scope & (WAIT | TIMEOUT)) == (WAIT | TIMEOUT))
        command_warn("--timeout has no effect without --wait");
    return OK;
}

static int admin_main(int argc, char **argv)
{
    struct runtime_options options = {.reactor_count = 1};
    struct runtime *runtime = NULL;
    struct admin_settings settings = {.run = {.out = stdout, .errors = stderr}};
    struct admin_run *run = &settings.run;
    struct command_line line;
    if (!command_parse(&admin_command, argc, argv, &settings, &line))
        return line.status;
    if (take_words(&settings, &line) != OK)
        return ADMIN_USAGE;
    log_set_level(LOG_ERROR);
    if (!admin_connect(run, &settings.connect)) {
        admin_disconnect(run);
        return ADMIN_USAGE;
    }
    char *unwanted = NULL;
    size_t unwanted_bytes = 0;
    run->nowhere = open_memstream(&unwanted, &unwanted_bytes);
    if (run->nowhere == NULL || runtime_new(&options, &runtime) != OK) {
        fprintf(stderr,
                "shale: cannot start: out of threads, memory or file descriptors; check ulimit\n");
        admin_disconnect(run);
        return ADMIN_UNREACHED;
    }
    runtime_run(runtime, run_fiber, &settings);
    runtime_free(runtime);
    (void)fclose(run->nowhere); /* memory */
    mem_free(unwanted);
    if (run->status == ADMIN_USAGE && !run->usage_reported)
        (void)command_refuse(&admin_command, "%s; usage: %s %s %s",
                             run->usage_error != NULL ? run->usage_error
                                                      : "malformed or overlong operand",
                             admin_command.name, line.action->name,
                             line.action->operands != NULL ? line.action->operands : "");
    return run->status;
}

static const struct exit_status statuses[] = {
    {0, "Success, and nothing needs attention."},
    {ADMIN_CARE, "Something needs attention, or the request was refused."},
    {ADMIN_USAGE, "Usage error."},
    {ADMIN_UNREACHED, "The server is unreachable."},
    {0},
};

const struct command admin_command = {
    .name = "shale admin",
    .summary = "inspect and manage a running server",
    .description = "Inspect and manage a running server through the admin listener of any host "
                   "(--address HOST:PORT). Most commands have `list`, `show` and `remove`. For "
                   "details and flags, run `shale admin help` with a group, a command or `all`.",
    .notes = "Commands that make changes, and `backup`, `ranges`, `where`, `affected`, "
             "`unreadable`, `usage`, `quota`, `buckets`, `snapshot`, `metrics buckets`, `targets`, "
             "`limits`, `replication`, "
             "`site`, `tenants`, `account`, `bill`, `review`, `kms key`, `user`, `group`, "
             "`key` and `policy`, require "
             "credentials, unless you "
             "run them on the server's host as root or "
             "as the server's user, which gives full access whatever credentials are set. "
             "Otherwise, the key of a user has the rights that the `admin:` actions in "
             "that user's policies grant.",
    .flags = flags,
    .actions = admin_actions,
    .refusals = admin_refusals,
    .statuses = statuses,
    .usage_status = ADMIN_USAGE,
    .help_overrides = true,
    .main = admin_main,
};
