/* See import_command.h. The flags, and the two services that they describe. */
#include "import_command.h"
#include "denial.h"

#include "admin_connect.h"
#include "base/mem.h"
#include "drive_source.h"
#include "expand.h"
#include "import_run.h"

#include <strings.h>

enum { PARALLEL_MAX = 64, RETRIES_MAX = 1000, ADMIN_PORT = 9001 };

struct settings {
    struct import import;
    const char *to, *region, *source_ca, *iam_path, *master_key;
    bool iam_only, from_drives;
    struct drive_source drives;
    char *paths[DEPLOYMENT_DRIVES_MAX];
    uint32_t path_count;
    struct admin_connect_options admin;
};

#define FIELD(member) FLAG_FIELD(struct settings, member)
static const struct flag flags[] = {
    {.name = "dry-run",
     FIELD(import.dry_run),
     .help = "Report what would be copied, and change nothing."},
    {.name = "final",
     FIELD(import.final),
     .help = "The source is no longer written to. Also compare the tags, locks and ACLs of "
             "versions that were copied before, and then copy lifecycle rules, notification "
             "rules and quotas."},
    {.name = "verify",
     FIELD(import.verify),
     .help = "Read every version back from the destination, and compare it with the source's data, "
             "ETag and checksum."},
    {.name = "opaque-etags",
     .variable = "SHALE_IMPORT_OPAQUE_ETAGS",
     FIELD(import.opaque_etags),
     .help = "The source's ETags need not be digests, as with MinIO's `--no-compat`. Data that "
             "only its ETag contradicts is copied, and reported as unconfirmed."},
    {.name = "delete",
     FIELD(import.delete),
     .help = "Delete versions that an earlier run has imported from ENDPOINT and that the source "
             "no longer has."},
    {.name = "replace-settings",
     FIELD(import.replace_settings),
     .help = "Replace bucket settings, policies, groups, users and keys that differ from the "
             "source's. Without this flag, they are kept and reported."},
    {.name = "iam",
     .value = "FILE",
     FIELD(iam_path),
     .help = "Import the users, groups, policies and service accounts in this archive from `mc "
             "admin cluster iam export`."},
    {.name = "iam-only", FIELD(iam_only), .needs = "iam", .help = "Import no buckets."},
    {.name = "kms-key",
     .value = "NAME",
     FIELD(import.kms_key),
     .default_text = "the key with the same name as the source's",
     .help = "Encrypt objects that have SSE-KMS at the source with this key."},
    {.name = "parallel",
     .value = "N",
     FIELD(import.worker_count),
     .min = 1,
     .max = PARALLEL_MAX,
     .default_value = "8",
     .help = "Number of keys to copy at a time. Each takes up to 20 MiB of memory."},
    {.name = "retries",
     .value = "N",
     FIELD(import.source.retries),
     .min = 1,
     .max = RETRIES_MAX,
     .default_value = "8",
     .help = "Number of times to repeat a request after a network or server error. The delay "
             "doubles from 0.25 to 16 seconds."},
    {.heading = "Source"},
    {.name = "minio-drives",
     FIELD(from_drives),
     .help = "The operands are the drives of a stopped MinIO, such as `/mnt/d{1...4}`, from all of "
             "its hosts. Import all buckets and users from them. Implies `--final`."},
    {.variable = "MINIO_KMS_SECRET_KEY",
     FIELD(master_key),
     .secret = true,
     .help = "With `--minio-drives`, the key with which MinIO has encrypted objects and users."},
    {.name = "source-region",
     .value = "NAME",
     FIELD(region),
     .default_value = "us-east-1",
     .help = "Region to sign requests for, unless the source asks for another."},
    {.name = "source-ca",
     .value = "FILE",
     FIELD(source_ca),
     .help = "CA certificates (PEM) of the source, in place of the system's."},
    {.variable = "SHALE_IMPORT_ACCESS_KEY",
     FIELD(import.source.access_key),
     .has_file = true,
     .help = "Access key of the source. It needs `s3:Get*` and `s3:List*`, and in MinIO also "
             "`admin:GetBucketQuota`. With `--minio-drives`, only the name of MinIO's root, if "
             "Shale's has another."},
    {.variable = "SHALE_IMPORT_SECRET_KEY",
     FIELD(import.source.secret_key),
     .secret = true,
     .help = "Secret key for SHALE_IMPORT_ACCESS_KEY."},
    {.variable = "SHALE_IMPORT_SESSION_TOKEN",
     FIELD(import.source.session_token),
     .secret = true,
     .help = "Session token, if the source's credentials are temporary."},
    {.heading = "Destination"},
    {.name = "to",
     .value = "URL",
     FIELD(to),
     .default_value = "http://127.0.0.1:9000",
     .help = "S3 endpoint of any Shale host."},
    {.name = "admin-address",
     .value = "HOST:PORT",
     FIELD(admin.address),
     .default_text = "port 9001 of that host",
     .help = "Its admin listener, which is used for quotas and `--iam`. Write `https://HOST:PORT` "
             "to use TLS."},
    {.name = "ca",
     .value = "FILE",
     FIELD(admin.ca_path),
     .help = "CA certificates (PEM) of the destination, in place of the system's."},
    {.name = "credentials",
     .value = "FILE",
     FIELD(admin.credentials_path),
     .help = "Read the root credentials from this `root-credentials` file."},
    {.variable = "SHALE_ROOT_USER",
     .fallback_variable = "MINIO_ROOT_USER",
     FIELD(admin.user),
     .has_file = true,
     .help = "Access key of Shale's root."},
    {.variable = "SHALE_ROOT_PASSWORD",
     .fallback_variable = "MINIO_ROOT_PASSWORD",
     FIELD(admin.password),
     .secret = true,
     .help = "Secret key for SHALE_ROOT_USER."},
    {0},
};

static void settings_deinit(struct settings *settings)
{
    struct import *import = &settings->import;
    mem_free(import->source.address);
    mem_free(import->destination.address);
    http_trust_free(import->source.trust);
    http_trust_free(import->destination.trust);
    admin_disconnect(&import->admin);
    drive_source_deinit(&settings->drives);
    for (uint32_t i = 0; i < settings->path_count; i++)
        mem_free(settings->paths[i]);
}

/* The text is not repeated in the message, because it can contain a password. */
static enum err set_endpoint(struct service *service, const char *url, const char *ca_path)
{
    service->https = strncasecmp(url, "https://", strlen("https://")) == 0;
    bool has_scheme = service->https || strncasecmp(url, "http://", strlen("http://")) == 0;
    const char *address = has_scheme ? strchr(url, '/') + 2 : "";
    size_t length = strcspn(address, "/?#@\\ ");
    if (length == 0 || (address[length] != '\0' && strcmp(address + length, "/") != 0))
        return command_refuse(&import_command,
                              "cannot use the %s's endpoint: expected http://HOST[:PORT] or "
                              "https://HOST[:PORT], without credentials or a path",
                              service->role);
    service->address = slice_to_text(slice_of(address, length));
    service->transport = &HTTP_TRANSPORT;
    service->explain_denial = denial_explain;
    const char *cause = NULL;
    if (ca_path != NULL && !service->https)
        return command_refuse(&import_command,
                              "cannot use CA certificates with the %s's http:// endpoint; use "
                              "https://",
                              service->role);
    if (ca_path != NULL && http_trust_load_authorities(ca_path, &service->trust, &cause) != OK)
        return command_refuse(&import_command, "cannot load certificates from %s: %s", ca_path,
                              cause);
    return OK;
}

/* These texts are sent in headers. */
static bool is_header_safe(const char *text)
{
    return text == NULL || strpbrk(text, "\r\n") == NULL;
}

static enum err add_path(void *context, const char *path)
{
    struct settings *settings = context;
    if (settings->path_count == DEPLOYMENT_DRIVES_MAX)
        return ERR_LIMIT;
    settings->paths[settings->path_count++] = mem_format("%s", path);
    return OK;
}

static enum err set_drives(struct settings *settings, const struct command_line *line)
{
    if (command_line_has(line, "source-region") || settings->source_ca != NULL)
        return command_refuse(&import_command,
                              "cannot combine --minio-drives with --source-region or --source-ca");
    for (uint32_t i = 0; i < line->operand_count; i++) {
        if (strstr(line->operands[i], "://") != NULL ||
            expand_ranges(line->operands[i], DEPLOYMENT_DRIVES_MAX, add_path, settings) != OK)
            return command_refuse_operand(
                &import_command, line->operands[i],
                "a directory or a range such as /mnt/d{1...6}, and at most 512 directories");
    }
    AUTO_STRING cause = NULL;
    settings->import.final = true;
    enum err err = drive_source_open(&settings->drives, (const char *const *)settings->paths,
                                     settings->path_count, settings->master_key,
                                     &settings->import.source, &cause);
    if (err != OK)
        fprintf(stderr, "shale: cannot read MinIO's drives: %s\n", cause);
    return err;
}

static enum err set_source(struct settings *settings, const char *url)
{
    struct service *source = &settings->import.source;
    source->role = "source";
    source->uses_proxy = true; /* the destination is reached directly, like its admin listener */
    TRY(set_endpoint(source, url, settings->source_ca));
    if (source->access_key == NULL || source->secret_key == NULL)
        return command_refuse(&import_command,
                              "cannot read the source: no credentials; set SHALE_IMPORT_ACCESS_KEY "
                              "and SHALE_IMPORT_SECRET_KEY");
    if (strlen(settings->region) >= sizeof source->region)
        return command_refuse(&import_command, "cannot use --source-region: it is too long");
    if (!is_header_safe(source->access_key) || !is_header_safe(source->session_token) ||
        !is_header_safe(settings->region) || !is_header_safe(settings->admin.user))
        return command_refuse(&import_command,
                              "cannot sign requests: an access key, the session token or the "
                              "region contains a line break");
    memcpy(source->region, settings->region, strlen(settings->region) + 1);
    return OK;
}

/* `*out_access_key` owns the destination's access key. */
static enum err set_destination(struct settings *settings, char **out_access_key)
{
    struct import *import = &settings->import;
    struct service *destination = &import->destination;
    *destination = (struct service){.role = "destination",
                                    .region = "us-east-1",
                                    .writable = !import->dry_run,
                                    .retries = import->source.retries};
    TRY(set_endpoint(destination, settings->to, settings->admin.ca_path));
    if (strcasecmp(destination->address, import->source.address) == 0)
        return command_refuse(&import_command, "cannot import %s into itself; name Shale with --to",
                              destination->address);
    const char *host = destination->address;
    const char *colon = strrchr(host, ':');
    size_t length =
        colon != NULL && strchr(colon, ']') == NULL ? (size_t)(colon - host) : strlen(host);
    AUTO_STRING listener = mem_format("%s://%.*s:%d", destination->https ? "https" : "http",
                                      (int)length, host, ADMIN_PORT);
    struct admin_connect_options options = settings->admin;
    options.address = options.address != NULL ? options.address : listener;
    if (!admin_connect(&import->admin, &options))
        return ERR_INVALID;
    if (import->admin.credentials == NULL)
        return command_refuse(&import_command,
                              "cannot write to Shale: no credentials; set SHALE_ROOT_USER and "
                              "SHALE_ROOT_PASSWORD, or pass --credentials FILE");
    *out_access_key = slice_to_text(slice_of(import->admin.credentials, import->admin.user_bytes));
    destination->access_key = *out_access_key;
    if (import->source.access_key == NULL) /* of drives: MinIO's root usually keeps its name */
        import->source.access_key = destination->access_key;
    destination->secret_key = import->admin.credentials + import->admin.user_bytes + 1;
    if (settings->from_drives && import->source.secret_key == NULL)
        import->source.secret_key = destination->secret_key;
    return OK;
}

static enum err check_selection(const struct settings *settings, const struct command_line *line)
{
    if (line->operand_count == 0)
        return command_refuse(&import_command, "missing operand; usage: shale import %s",
                              settings->from_drives ? "--minio-drives DIR..."
                                                    : "ENDPOINT [BUCKET...]");
    if (settings->from_drives)
        return OK;
    if (settings->iam_only && line->operand_count > 1)
        return command_refuse(&import_command, "cannot combine --iam-only with buckets");
    for (uint32_t i = 1; i < line->operand_count; i++) {
        if (line->operands[i][0] == '\0' || strchr(line->operands[i], '/') != NULL)
            return command_refuse_operand(&import_command, line->operands[i], "a bucket name");
    }
    return OK;
}

static int import_main(int argc, char **argv)
{
    struct command_line line;
    AUTO_VALUE(settings) settings = {0};
    AUTO_VALUE(iam_export) export = {0};
    AUTO_STRING access_key = NULL;
    const char *cause = NULL;
    if (!command_parse(&import_command, argc, argv, &settings, &line))
        return line.status;
    if (check_selection(&settings, &line) != OK ||
        (settings.from_drives ? set_drives(&settings, &line)
                              : set_source(&settings, line.operands[0])) != OK ||
        set_destination(&settings, &access_key) != OK)
        return IMPORT_USAGE;
    if (settings.iam_path != NULL && iam_export_read(settings.iam_path, &export, &cause) != OK) {
        fprintf(stderr,
                "shale: cannot read %s: %s; give the archive from `mc admin cluster iam export`\n",
                settings.iam_path, cause);
        return IMPORT_USAGE;
    }
    struct import_selection selection = {.buckets = line.operands + 1,
                                         .bucket_count =
                                             settings.from_drives ? 0 : line.operand_count - 1,
                                         .iam = settings.iam_path != NULL ? &export : NULL,
                                         .iam_only = settings.iam_only};
    return import_run(&settings.import, &selection);
}

static const struct exit_status statuses[] = {
    {0, "Everything was carried over."},
    {IMPORT_INCOMPLETE,
     "Some versions are missing or damaged, or a request failed. The report lists them."},
    {IMPORT_USAGE, "The import could not start, or usage error."},
    {IMPORT_DIFFERENT, "All versions were copied, but the report lists settings, users or "
                       "properties that differ, are deferred or become public."},
    {0},
};

const struct command import_command = {
    .name = "shale import",
    .summary = "copy buckets and users from MinIO or another S3 service",
    .operands = "[ENDPOINT] [BUCKET...]",
    .description =
        "Copy the named buckets, or all of them, from the S3 service at ENDPOINT into a running "
        "Shale, with their settings and all versions. ENDPOINT is `http://HOST:PORT` or "
        "`https://HOST:PORT`, and is only read. It is reached through the proxy in `HTTPS_PROXY` "
        "or "
        "`HTTP_PROXY`, unless `NO_PROXY` names it.\n"
        "Run the command again to resume after an interruption, or to catch up with a source that "
        "is in use. Add `--final` once the applications have stopped writing to the source.\n"
        "`shale import --minio-drives DIR...` reads the drives of a stopped MinIO instead, and "
        "never changes them.",
    .flags = flags,
    .statuses = statuses,
    .usage_status = IMPORT_USAGE,
    .main = import_main,
};
