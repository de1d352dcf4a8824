/* The operands of the server commands, and the checks of flags in combination; see options.h. */
#include "options.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "data_directory.h"
#include "expand.h"
#include "gateway/fetch.h"
#include "kms_flags.h"
#include "minio_options.h"
#include "s3/website.h"
#include "server_variables.h"
#include "sign_in_flags.h"

#include <assert.h>
#include <string.h>
#include <unistd.h>

/* From the root, without empty parts and dots. ERR_INVALID: empty, or too long. */
static enum err append_absolute(struct bytes *out, const char *path)
{
    char here[IO_PATH_BYTES_MAX] = "";
    if (path[0] == '\0' || (path[0] != '/' && getcwd(here, sizeof here) == NULL))
        return ERR_INVALID;
    const char *const texts[] = {here, path};
    for (unsigned i = 0; i < 2; i++) {
        for (struct slice rest = slice_of_text(texts[i]); rest.bytes > 0;) {
            struct slice part = slice_first(rest, slice_find(rest, '/'));
            rest = slice_skip(rest, part.bytes + 1);
            if (part.bytes > 0 && !slice_equal_text(part, "."))
                bytes_append_format(out, "/%.*s", SLICE_PRINT(part));
        }
    }
    if (out->bytes == 0)
        bytes_append_text(out, "/");
    bytes_append(out, SLICE_LITERAL("\0"));
    return out->overflow ? ERR_INVALID : OK;
}

/* A drive is known by the place where it was last, and the next start may be from another folder.
 * Kept as long as the process. */
static enum err add_directory(void *context, const char *directory)
{
    struct server_options *options = context;
    AUTO_VALUE(bytes) path = {.max = IO_PATH_BYTES_MAX};
    TRY(append_absolute(&path, directory));
    options->directories[options->directory_count++] = (const char *)TAKE(path.data);
    return OK;
}

static enum err add_patterns(struct server_options *options, const struct command *command,
                             const char *flag, const char *const *patterns, uint32_t count,
                             uint32_t *out_added)
{
    uint32_t before = options->directory_count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t room = OPTIONS_DIRECTORIES_MAX - options->directory_count;
        if (expand_ranges(patterns[i], room, add_directory, options) != OK)
            return command_refuse(command,
                                  "cannot use %s %s: expected a directory or a range such as "
                                  "/mnt/ssd{1...3}, and at most %d drives of all kinds",
                                  flag, patterns[i], OPTIONS_DIRECTORIES_MAX);
    }
    *out_added = options->directory_count - before;
    return OK;
}

static enum err add_directories(struct server_options *options, const struct command_line *line)
{
    static_assert(OPTIONS_DIRECTORIES_MAX == 64, "the message names the limit");
    for (uint32_t i = 0; i < line->operand_count; i++) {
        const char *pattern = line->operands[i];
        uint32_t room = OPTIONS_DIRECTORIES_MAX - options->directory_count;
        if (strncmp(pattern, "http://", 7) == 0 || strncmp(pattern, "https://", 8) == 0)
            return command_refuse_operand(line->command, pattern,
                                          "a local directory; name the hosts with --cluster");
        if (strcmp(pattern, "-") == 0 || expand_ranges(pattern, room, add_directory, options) != OK)
            return command_refuse_operand(
                line->command, pattern,
                "a directory or a range such as /mnt/d{1...6}, and at most 64 directories");
    }
    TRY(add_patterns(options, line->command, "--fast-drive", options->fast_patterns,
                     options->fast_pattern_count, &options->fast_drive_count));
    if (line->operand_count == 0 && options->fast_drive_count > 0 && options->cluster.count == 0)
        return command_refuse(line->command,
                              "cannot run with fast drives only: the class STANDARD needs ordinary "
                              "ones; if all drives are alike, give them without --fast-drive");
    enum drive_preference preference = options->acts_as_minio       ? DRIVES_HIDDEN
                                       : options->cluster.count > 0 ? DRIVES_FLAT
                                                                    : DRIVES_BY_CONTENT;
    data_directories_find_drives((char **)(uintptr_t)options->directories, options->directory_count,
                                 preference);
    return OK;
}

static enum err add_metadata_drives(struct server_options *options, const struct command *command)
{
    TRY(add_patterns(options, command, "--metadata-drive", options->metadata_patterns,
                     options->metadata_pattern_count, &options->metadata_drive_count));
    options->directory_count -= options->fast_drive_count + options->metadata_drive_count;
    if (options->metadata_drive_count == 1 && options->cluster.count < 3 &&
        host_roles_include(options->roles, HOST_ROLE_META))
        command_warn("with one --metadata-drive and fewer than three hosts, writes still wait for "
                     "the metadata on the data drives; add a second one");
    return OK;
}

static enum err check_cluster(struct server_options *options, const struct command *command)
{
    char host_name[HOST_NAME_BYTES_MAX + 1] = "";
    char reason[HOST_REASON_BYTES] = "";
    if (options->cluster.count == 0 && !host_roles_are_all(options->roles))
        return command_refuse(command,
                              "cannot run %s without --cluster; for a single process, run `shale "
                              "server`",
                              command->name);
    if (options->cluster.count == 0)
        return OK;
    if (options->drive_sleep) /* see cluster/start_count.c */
        return command_refuse(command, "cannot use --drive-sleep with --cluster: each host of a "
                                       "cluster writes to its drives every few minutes");
    size_t secret_bytes = options->cluster_secret == NULL ? 0 : strlen(options->cluster_secret);
    if (secret_bytes < CLUSTER_SECRET_BYTES_MIN || secret_bytes > CLUSTER_SECRET_BYTES_MAX)
        return command_refuse(
            command,
            "cannot use --cluster: SHALE_CLUSTER_SECRET must have %d to %d characters; set it to "
            "the same value on each host, for example from `openssl rand -hex 32`",
            CLUSTER_SECRET_BYTES_MIN, CLUSTER_SECRET_BYTES_MAX);
    (void)gethostname(host_name, sizeof host_name - 1);
    if (options->roles == HOST_ROLE_GATEWAY) {
        const char *port = strrchr(options->address, ':');
        options->cluster.own = HOST_OUTSIDE;
        (void)snprintf(options->cluster.own_address, sizeof options->cluster.own_address, "%s%.6s",
                       host_name, port != NULL ? port : ""); /* only a name; it fits */
        return OK;
    }
    if (host_list_find_own(&options->cluster, options->cluster_address, host_name, reason) == OK)
        return OK;
    return command_refuse(command, "%s", reason);
}

static enum err check_proxies(const struct server_options *options, const struct command_line *line)
{
    if (options->proxies.range_count > 0 || !command_line_has(line, "trusted-proxy-headers"))
        return OK;
    if (options->proxies.ignored_headers != 0)
        return command_refuse(line->command,
                              "cannot use --trusted-proxy-headers without --trusted-proxy");
    /* Naming all three headers restates the default. */
    command_warn("--trusted-proxy-headers has no effect without --trusted-proxy");
    return OK;
}

static enum err check_console(const struct server_options *options, const struct command *command)
{
    const char *issuer = options->sign_in.issuers[0].issuer;
    if (options->no_console &&
        (options->console_address != NULL || options->console_s3_url != NULL ||
         options->console_client_id != NULL))
        return command_refuse(command, "cannot use --no-console with a --console flag; remove one");
    if (options->console_client_id == NULL && options->console_client_secret != NULL)
        return command_refuse(
            command,
            "cannot use SHALE_CONSOLE_OIDC_CLIENT_SECRET without --console-oidc-client-id");
    if (options->console_client_id != NULL && (issuer == NULL || !fetch_url_is_allowed(issuer)))
        return command_refuse(command, "cannot use --console-oidc-client-id: set "
                                       "--web-identity-issuer to the provider's HTTPS URL");
    return OK;
}

static bool has_host(const char *address, const char *host)
{
    return strncmp(address, host, strlen(host)) == 0 &&
           address + strlen(host) == strrchr(address, ':');
}

static bool is_wildcard(const char *address)
{
    return has_host(address, "") || has_host(address, "0.0.0.0") || has_host(address, "[::]");
}

static bool is_loopback(const char *address)
{
    return has_host(address, "127.0.0.1") || has_host(address, "localhost");
}

/* MinIO's users put the console on port 9001, which is the admin listener's. One listener then
 * serves both, and neither is offered to more clients than its own address would admit. */
static void share_console_port(struct server_options *options)
{
    const char *console = options->console_address, *admin = options->admin_address;
    const char *port = console != NULL ? strrchr(console, ':') : NULL;
    const char *admin_port = strrchr(admin, ':');
    if (port == NULL || admin_port == NULL || strcmp(port, admin_port) != 0 ||
        strcmp(port, ":0") == 0)
        return;
    options->admin_is_local = is_wildcard(console) && is_loopback(admin);
    if (options->admin_is_local)
        options->admin_address = console;
    if (strcmp(console, options->admin_address) == 0 ||
        (is_wildcard(console) && is_wildcard(admin)) ||
        (is_loopback(console) && is_loopback(admin)))
        options->console_address = NULL;
}

static enum err complete_sign_in(struct server_options *options, const struct command *command)
{
    struct issuer_options *issuers = options->sign_in.issuers;
    if (!host_roles_include(options->roles, HOST_ROLE_GATEWAY))
        return OK;
    if (options->console_client_id != NULL) {
        if (issuers[0].client_id != NULL || issuers[0].client_secret != NULL)
            return command_refuse(command, "cannot use --console-oidc-client-id with "
                                           "--web-identity-client-id or its secret; remove one");
        issuers[0].client_id = options->console_client_id;
        issuers[0].client_secret = options->console_client_secret;
        issuers[0].is_console_client = true;
    }
    TRY(sign_in_flags_complete(&options->sign_in, options->acts_as_minio, command));
    for (unsigned i = 0; i < ISSUERS_MAX; i++)
        if (issuers[i].client_secret != NULL && !issuers[i].is_console_client)
            issuers[i].client_secret = options_take_secret(issuers[i].client_secret);
    const char **password = &options->sign_in.ldap.lookup_password;
    if (*password != NULL)
        *password = options_take_secret(*password);
    return OK;
}

static enum err check_websites(const struct server_options *options, const struct command *command)
{
    struct website_domains domains = {options->website_domains, options->website_domain_count};
    if (options->website_address != NULL)
        return OK;
    if (options->website_tls_cert != NULL)
        return command_refuse(command, "cannot use --website-tls-cert without --website-address");
    for (uint32_t i = 0; i < options->domain_count; i++) {
        AUTO_STRING host = mem_format("bucket.%s", options->domains[i]);
        if (website_domains_contain(&domains, slice_of_text(host)))
            return command_refuse(command,
                                  "cannot use --domain %s: its names would be served as websites; "
                                  "choose another --website-domain, or set --website-address",
                                  options->domains[i]);
    }
    return OK;
}

static void take_kms_secrets(struct kms_config *kms)
{
    const char **secrets[] = {&kms->key_text, &kms->vault.token, &kms->vault.secret_id};
    for (size_t i = 0; i < sizeof secrets / sizeof secrets[0]; i++) {
        if (*secrets[i] != NULL)
            *secrets[i] = options_take_secret(*secrets[i]);
    }
}

enum err server_options_derive(void *settings, struct command_line *line)
{
    struct server_options *options = settings;
    options->roles = line->command->scope;
    TRY(server_variables_check(options, line->command));
    if (options->acts_as_minio)
        TRY(minio_options_find_operands(options, line));
    return minio_options_apply(options, line);
}

static enum err add_audit_targets(struct server_options *options, const struct command *command)
{
    const char *parent = options->audit_queue_dir;
    if (parent != NULL && options->audit_name_count == 0)
        return command_refuse(command, "cannot use --audit-queue-dir without --audit-target");
    for (uint32_t i = 0; i < options->audit_name_count; i++) {
        const char *name = options->audit_names[i];
        options->audit_targets[options->audit_target_count++] = (struct audit_target){
            .name = name,
            .directory = parent != NULL ? mem_format("%s/audit-%s", parent, name) : NULL};
    }
    return OK;
}

enum err server_options_complete(struct server_options *options, const struct command_line *line)
{
    TRY(add_directories(options, line));
    TRY(add_metadata_drives(options, line->command));
    TRY(check_proxies(options, line));
    TRY(check_console(options, line->command));
    TRY(complete_sign_in(options, line->command));
    TRY(check_websites(options, line->command));
    TRY(kms_flags_check(&options->kms, line->command));
    take_kms_secrets(&options->kms);
    share_console_port(options);
    TRY(add_audit_targets(options, line->command));
    options->resources = resource_plan_make(host_limits_detect(), options->resource_settings);
    return check_cluster(options, line->command);
}
