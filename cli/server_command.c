/* See server_command.h. */
#include "server_command.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "doctor.h"
#include "gateway/secret_heap.h"
#include "minio_flags.h"
#include "minio_options.h"
#include "minio_variables.h"
#include "options.h"
#include "server.h"

#include <ctype.h>

static const struct command minio_server_command;

static int parse_and_run(const struct command *command, int argc, char **argv,
                         int (*run)(const struct server_options *options))
{
    static struct server_options options; /* owns strings that live as long as the process */
    struct command_line line;
    secret_heap_start();
    if (minio_variables_load_file(command) != OK)
        return command->usage_status;
    options.acts_as_minio = command == &minio_server_command;
    if (options.acts_as_minio)
        minio_options_find_secrets();
    options.kms.vault.secret_id_path = secret_variable_path("SHALE_KMS_VAULT_SECRET_ID");
    if (!command_parse(command, argc, argv, &options, &line))
        return line.status;
    if (server_options_complete(&options, &line) != OK)
        return command->usage_status;
    if (options.acts_as_minio)
        minio_options_make_parents(&options);
    return run(&options);
}

int server_command_run(const struct command *command, int argc, char **argv)
{
    return parse_and_run(command, argc, argv, server_main);
}

static int run_server(int argc, char **argv)
{
    return server_command_run(&server_command, argc, argv);
}

static int run_storaged(int argc, char **argv)
{
    return server_command_run(&storaged_command, argc, argv);
}

static int run_gateway(int argc, char **argv)
{
    return server_command_run(&gateway_command, argc, argv);
}

static int run_doctor(int argc, char **argv)
{
    return parse_and_run(&doctor_command, argc, argv, doctor_main);
}

const struct exit_status server_statuses[] = {
    {0, "The server shut down cleanly."},
    {1, "The server could not start."},
    {2, "Usage error."},
    {SERVER_EXIT_REMOVED, "The host was removed from its cluster."},
    {0},
};

const struct command server_command = {
    .name = "shale server",
    .summary = "serve the S3 API from local directories",
    .operands = "DIR...",
    .operands_flag = "fast-drive",
    .description = "Serve the S3 API. Each DIR is one drive, and a host has at most 64. A range "
                   "such as `/mnt/d{1...6}` stands for six directories.",
    .notes =
        "Every flag has an environment variable: --admin-address is SHALE_ADMIN_ADDRESS. A "
        "flag overrides its variable, and an empty variable counts as unset. The variable of a "
        "flag without a value is `on` or `off`. A `SHALE_` variable stops the start unless a "
        "command of Shale or the provisioning file reads it, or Kubernetes defines it for a "
        "Service.",
    .flags = server_flags,
    .variable_prefix = "SHALE_",
    .derive = server_options_derive,
    .statuses = server_statuses,
    .usage_status = 2,
    .main = run_server,
};

static const struct command minio_server_command = {
    .name = "minio server",
    .summary = "run Shale with the defaults of MinIO",
    .operands = "[DIR...]",
    .description =
        "Run Shale, an S3-compatible object store, with the defaults of MinIO. The flags "
        "and environment variables are those of `shale server`.",
    .flags_of = &server_command,
    .statuses = server_statuses,
    .usage_status = 2,
};

/* MinIO also takes flags before the command, and long flags with one dash. */
int server_command_run_as_minio(int argc, char **argv)
{
    static char *words[COMMAND_OPERANDS_MAX]; /* they live as long as the process */
    int count = 0;
    bool is_server = false;
    if (argc > COMMAND_OPERANDS_MAX) {
        (void)command_refuse(&minio_server_command, "too many arguments"); /* always ERR_INVALID */
        return minio_server_command.usage_status;
    }
    for (int i = 0; i < argc; i++) {
        char *word = argv[i];
        int skipped = 0;
        if (minio_flags_skip(&minio_server_command, argc - i, argv + i, &skipped) != OK)
            return minio_server_command.usage_status;
        if (skipped > 0)
            i += skipped - 1;
        else if (!is_server && strcmp(word, "server") == 0)
            is_server = true;
        else if (word[0] == '-' && islower((uint8_t)word[1]) && islower((uint8_t)word[2]))
            words[count++] = mem_format("-%s", word);
        else
            words[count++] = word;
    }
    if (is_server ||
        (count == 1 && (strcmp(words[0], "--help") == 0 || strcmp(words[0], "-h") == 0)))
        return server_command_run(&minio_server_command, count, words);
    (void)command_refuse(&minio_server_command, /* likewise */
                         "this is Shale, which has only the command `minio server`");
    return minio_server_command.usage_status;
}

const struct command storaged_command = {
    .name = "shale storaged",
    .summary = "run a storage host of a cluster",
    .operands = "DIR...",
    .operands_flag = "fast-drive",
    .description = "Store shards for a cluster. Each DIR is one drive, as for `shale server`. The "
                   "host keeps no metadata replica and has no S3 listener. Requires --cluster.",
    .flags_of = &server_command,
    .scope = HOST_ROLE_STORAGE,
    .statuses = server_statuses,
    .usage_status = 2,
    .main = run_storaged,
};

static const struct exit_status gateway_statuses[] = {
    {0, "The gateway shut down cleanly."},
    {1, "The gateway could not start."},
    {2, "Usage error."},
    {0},
};

const struct command gateway_command = {
    .name = "shale gateway",
    .summary = "serve the S3 API of a cluster, without drives",
    .description =
        "Serve the S3 API of a cluster. A gateway stores nothing and is not a member, so "
        "it can be started and stopped at any time. Requires --cluster with the "
        "addresses of one or more members.",
    .flags_of = &server_command,
    .scope = HOST_ROLE_GATEWAY,
    .statuses = gateway_statuses,
    .usage_status = 2,
    .main = run_gateway,
};

static const struct exit_status doctor_statuses[] = {
    {0, "A server can run."},
    {1, "A problem prevents the server from starting."},
    {2, "Usage error."},
    {0},
};

const struct command doctor_command = {
    .name = "shale doctor",
    .summary = "check whether this host can run a server",
    .operands = "DIR...",
    .operands_flag = "fast-drive",
    .description = "Check whether a server would run well on this host: the kernel, resource "
                   "limits, the clock, listen addresses, certificates, and the latency of durable "
                   "writes on each drive. No server is started and no files are left behind.\n"
                   "The flags and environment variables are those of `shale server`.",
    .flags_of = &server_command,
    .statuses = doctor_statuses,
    .usage_status = 2,
    .main = run_doctor,
};
