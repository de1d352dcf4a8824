/* The shale executable: selects the command. */
#include "admin_command.h"
#include "admin_routes.h"
#include "bench.h"
#include "client_main.h"
#include "command.h"
#include "controller_command.h"
#include "import_command.h"
#include "meta.h"
#include "minio_options.h"
#include "minio_variables.h"
#include "offline_main.h"
#include "recover_command.h"
#include "server_command.h"
#include "server_variables.h"
#include "version.h"

#include <stdio.h>
#include <string.h>

static const struct command *const commands[] = {
    &server_command,
    &gateway_command,
    &storaged_command,
    &admin_command,
    &doctor_command,
    &import_command,
    &bench_command,
    &fsck_command,
    &extract_command,
    &disaster_recovery_command,
    &meta_command,
    &controller_command,
    NULL,
};

static const struct flag flags[] = {
    {.name = "version", .help = "Print the version, the commit and the format version."},
    {.heading = "Environment"},
    /* Read by the runtime and the HTTP client. */
    {.variable = "SHALE_IO",
     .default_text = "auto",
     .help = "I/O method of every command: `auto`, `uring` or `threads`."},
    {.variable = "SSL_CERT_FILE",
     .help = "File of CA certificates (PEM) that replaces the system's for outgoing HTTPS "
             "connections."},
    {.variable = "SSL_CERT_DIR",
     .help =
         "Directory of CA certificates, in OpenSSL's hashed layout, that replaces the system's."},
    {0},
};

const struct command shale_command = {
    .name = "shale",
    .summary = "S3-compatible object store",
    .description =
        "Shale is an S3-compatible object store. To get started, run `shale server DIR`.",
    .notes = "Run `shale COMMAND --help` for the flags of a command. Write a value as `--flag "
             "VALUE` or `--flag=VALUE`. Flags may follow operands, `--` ends the flags, and flags "
             "cannot be abbreviated.",
    .flags = flags,
    .usage_status = 2,
    .children = commands,
};

static void find_root_for_mc(const char **out_user, const char **out_password)
{
    static const struct command mc = {.name = "mc"};
    (void)minio_options_find_root(&mc, out_user, out_password); /* printed; probes need no key */
}

int main(int argc, char **argv)
{
    const char *first = argc > 1 ? argv[1] : "";
    if (argc > 0 && strcmp(basename(argv[0]), "mc") == 0)
        return client_main(argc - 1, argv + 1, SHALE_VERSION, find_root_for_mc);
    if (strcmp(first, "--version") == 0)
        printf("shale %s (commit %s, format %d)\n", SHALE_VERSION, SHALE_COMMIT,
               FEATURE_LEVEL_LATEST);
    else if (argc > 0 && strcmp(basename(argv[0]), "minio") == 0)
        return server_command_run_as_minio(argc - 1, argv + 1);
    else if (strcmp(first, "__minio") == 0) /* internal: packaging/reference.py */
        minio_variables_print(stdout);
    else if (strcmp(first, "__describe") == 0) /* internal: packaging/commands.py */
        command_print_json(&shale_command, stdout);
    else if (strcmp(first, "__routes") == 0) /* internal: packaging/reference.py and openapi.py */
        admin_routes_print(stdout);
    else if (strcmp(first, "__complete") == 0) /* internal: packaging/shale.{bash,zsh,fish} */
        return command_print_completions(&shale_command, argc - 2, argv + 2, stdout) ? 0 : 1;
    else
        return command_run(&shale_command, argc > 0 ? argc - 1 : 0, argv + 1);
    return 0;
}
