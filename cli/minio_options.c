/* See minio_options.h. */
#include "minio_options.h"

#include "base/drive_path.h"
#include "base/secret_file.h"
#include "gateway/http_trust.h"
#include "minio_cluster.h"
#include "minio_variables.h"
#include "places.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { AUTHORITIES_BYTES_MAX = 2 << 20 };

static bool exists(const char *directory, const char *name)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    return access(path, F_OK) == 0;
}

/* --- before the other options --- */

static bool is_set(const char *name)
{
    AUTO_STRING path = secret_variable_path(name);
    const char *text = getenv(name);
    return path != NULL || (text != NULL && text[0] != '\0');
}

/* MinIO's image names these files whether they exist or not, and some tools carry its variables
 * over to the next image. */
static void forget_absent_secret(const char *name, const char *file)
{
    AUTO_STRING variable = mem_format("%s_FILE", name);
    AUTO_STRING path = secret_variable_path(name);
    if (path != NULL && strcmp(path, file) == 0 && access(path, F_OK) != 0)
        (void)unsetenv(variable); /* the name is valid */
}

void minio_options_find_secrets(void)
{
    static const struct {
        const char *file, *name, *other_name;
    } secrets[] = {
        {"access_key", "MINIO_ROOT_USER", "MINIO_ACCESS_KEY"},
        {"secret_key", "MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY"},
        {"kms_master_key", "MINIO_KMS_SECRET_KEY", "SHALE_KMS_SECRET_KEY"},
    };
    for (size_t i = 0; i < sizeof secrets / sizeof secrets[0]; i++) {
        AUTO_STRING variable = mem_format("%s_FILE", secrets[i].name);
        forget_absent_secret(secrets[i].name, secrets[i].file);
        forget_absent_secret(secrets[i].other_name, secrets[i].file);
        if (exists("/run/secrets", secrets[i].file) && !is_set(secrets[i].name) &&
            !is_set(secrets[i].other_name))
            (void)setenv(variable, secrets[i].file, 1); /* only memory can fail */
    }
}

enum err minio_options_find_operands(struct server_options *options, struct command_line *line)
{
    const char *name =
        is_set("MINIO_VOLUMES") || line->operand_count > 0 ? "MINIO_VOLUMES" : "MINIO_DATA_DIR";
    const char *text = NULL;
    AUTO_STRING problem = NULL;
    if (secret_variable(name, &text, &problem) != OK)
        return command_refuse(line->command, "%s", problem);
    if (text != NULL && text[0] != '\0') {
        char *rest = NULL;
        line->operand_count = 0;
        for (char *word = strtok_r(options_keep(options, mem_format("%s", text)), " \t", &rest);
             word != NULL && line->operand_count < COMMAND_OPERANDS_MAX;
             word = strtok_r(NULL, " \t", &rest))
            line->operands[line->operand_count++] = word;
        (void)unsetenv(name); /* it had its effect */
    }
    if (line->operand_count == 0)
        return command_refuse(line->command, "cannot start without a directory; name one");
    return OK;
}

/* --- flags --- */

static enum err set_default(struct server_options *options, struct command_line *line,
                            const char *flag, const char *text)
{
    return command_line_lacks(line, flag) ? command_line_set(line, options, flag, text, flag) : OK;
}

/* One file alone counts, so that a mistake stops the start instead of turning HTTPS off. */
static bool has_certificate(const char *directory)
{
    return exists(directory, "public.crt") || exists(directory, "private.key");
}

static bool has_authorities(const char *directory)
{
    return exists(directory, "CAs");
}

static const char *find_certificates(struct server_options *options, bool (*is_used)(const char *))
{
    const char *home = getenv("HOME");
    if (options->certs_directory != NULL)
        return options->certs_directory;
    if (options->config_directory != NULL)
        return options_keep(options, mem_format("%s/certs", options->config_directory));
    if (!options->acts_as_minio)
        return NULL;
    const char *const usual[] = {
        options_keep(options, mem_format("%s/.minio/certs", home != NULL ? home : "/root")),
        "/certs", "/opt/bitnami/minio/certs"};
    for (size_t i = 0; i < sizeof usual / sizeof usual[0]; i++) {
        if (is_used(usual[i]))
            return usual[i];
    }
    return NULL;
}

/* MinIO's charts name the directory even without TLS, so only a key shows that HTTPS is meant. */
static bool has_misnamed_key(const char *directory)
{
    DIR *files = opendir(directory);
    if (files == NULL)
        return false;
    bool found = false;
    for (const struct dirent *file; !found && (file = readdir(files)) != NULL;)
        found = fnmatch("@(*.key*|*key*.pem)", file->d_name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
    (void)closedir(files); /* it was only read */
    return found;
}

static enum err use_certificates(struct server_options *options, struct command_line *line)
{
    const char *directory = find_certificates(options, has_certificate);
    if (directory == NULL)
        return OK;
    if (access(directory, X_OK) != 0 && errno != ENOENT)
        return command_refuse(line->command, "cannot look for certificates in %s: %s", directory,
                              strerrordesc_np(errno));
    if (!has_certificate(directory)) {
        if (options->tls_cert == NULL && has_misnamed_key(directory))
            return command_refuse(line->command,
                                  "cannot use the key in %s: the files must be named public.crt "
                                  "and private.key; rename them, or use --tls-cert and --tls-key",
                                  directory);
        if (options->tls_cert == NULL && options->certs_directory != NULL &&
            !options->acts_as_minio && !has_authorities(directory))
            return command_refuse(line->command,
                                  "cannot use --certs-dir: %s has neither public.crt nor CAs; "
                                  "correct the path, or leave it out to serve plain HTTP",
                                  directory);
        command_warn("%s has no public.crt, so it does not turn HTTPS on", directory);
        return OK;
    }
    const char *chain = options_keep(options, mem_format("%s/public.crt", directory));
    const char *key = options_keep(options, mem_format("%s/private.key", directory));
    TRY(set_default(options, line, "tls-cert", chain));
    TRY(set_default(options, line, "tls-key", key));
    TRY(set_default(options, line, "admin-tls-cert", chain));
    return set_default(options, line, "admin-tls-key", key);
}

/* MinIO skips what it cannot read. Kubernetes puts directories beside the files that it mounts. */
static void add_authority(const char *directory, const char *name, struct bytes *pem)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    AUTO(http_trust) trust = NULL;
    const char *cause = NULL;
    struct stat status;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
        return;
    if (http_trust_load_authorities(path, &trust, &cause) == OK)
        bytes_append_format(pem, "%.*s\n", SLICE_PRINT(bytes_slice(&trust->authorities)));
    else
        command_warn("cannot trust %s: %s; it is skipped", path, cause);
}

/* MinIO trusts the files in CAs, and its own certificate, for every connection that it opens. */
static enum err use_authorities(struct server_options *options, const struct command *command)
{
    AUTO_VALUE(bytes) pem = {.max = AUTHORITIES_BYTES_MAX};
    const char *cause = "they are too long";
    const char *directory = find_certificates(options, has_certificate);
    if (directory == NULL)
        directory = find_certificates(options, has_authorities);
    if (directory == NULL)
        return OK;
    AUTO_STRING path = mem_format("%s/CAs", directory);
    DIR *files = opendir(path);
    if (files == NULL && errno != ENOENT)
        command_warn("cannot list %s: %s; it is skipped", path, strerrordesc_np(errno));
    for (const struct dirent *file; files != NULL && (file = readdir(files)) != NULL;)
        add_authority(path, file->d_name, &pem);
    if (files != NULL)
        (void)closedir(files); /* it was only read */
    add_authority(directory, "public.crt", &pem);
    if (pem.overflow ||
        (pem.bytes > 0 && http_trust_extend_system(bytes_slice(&pem), &cause) != OK))
        return command_refuse(command,
                              "cannot trust the certificates in %s: %s; move them to the file that "
                              "SSL_CERT_FILE names",
                              path, cause);
    return OK;
}

/* --- defaults --- */

/* Unlike `shale server`, no release of this command has ignored the variables. */
static enum err use_root(struct server_options *options, const struct command *command)
{
    struct initial_credentials given = options->initial_root;
    if (options->root_user != NULL || options->root_password != NULL)
        return OK;
    if (given.problem != NULL)
        return command_refuse(command, "%s", given.problem);
    if (given.user == NULL && given.password == NULL) {
        command_warn("there is no default password; to choose the root credentials, set "
                     "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD");
        return OK;
    }
    if (given.user == NULL || given.password == NULL ||
        !credentials_are_valid_for_root(given.user, given.password))
        return command_refuse(
            command, "cannot use the root credentials: MINIO_ROOT_USER needs " ROOT_USER_RULE
                     ", and MINIO_ROOT_PASSWORD " SECRET_KEY_RULE);
    options->root_user = given.user;
    options->root_password = given.password;
    options->root_is_minios = true;
    options->initial_root = (struct initial_credentials){0};
    return OK;
}

static const char *port_of(const char *address)
{
    const char *colon = strrchr(address, ':');
    return colon != NULL ? colon : "";
}

/* Servers that share a network differ only in the ports that their commands name, so no other
 * fixed port is taken. */
static enum err use_defaults(struct server_options *options, struct command_line *line)
{
    TRY(set_default(options, line, "address", ":9000"));
    TRY(set_default(options, line, "cors-origin", MINIO_ANY_ORIGIN));
    TRY(set_default(options, line, "minio-metrics", "jwt"));
    const char *port = strcmp(port_of(options->address), ":9000") == 0 ? ":9001" : ":0";
    if (!options->no_console) {
        TRY(set_default(options, line, "console-address", port));
        port = port_of(options->console_address);
    }
    TRY(set_default(options, line, "admin-address",
                    options_keep(options, mem_format("127.0.0.1%s", port))));
    TRY(use_root(options, line->command));
    return minio_cluster_find_secret(options, line->command);
}

/* MinIO ignores white space around a value, such as the newline in many a Kubernetes secret. */
static const char *trim_credential(const char *text)
{
    struct slice value = secret_trim(slice_of_text(text));
    if (text == NULL || value.bytes == 0)
        return text;
    char *trimmed = (char *)(uintptr_t)value.data; /* in the environment, or a secure copy */
    trimmed[value.bytes] = '\0';
    return trimmed;
}

static enum err read_credential(const struct command *command, const char *name,
                                const char *older_name, const char **out_text)
{
    AUTO_STRING problem = NULL;
    const char *text = NULL;
    if (secret_variable(is_set(name) ? name : older_name, &text, &problem) != OK)
        return command_refuse(command, "%s", problem);
    *out_text = trim_credential(text);
    return OK;
}

enum err minio_options_find_root(const struct command *command, const char **out_user,
                                 const char **out_password)
{
    TRY(minio_variables_load_file(command));
    minio_options_find_secrets();
    TRY(read_credential(command, "MINIO_ROOT_USER", "MINIO_ACCESS_KEY", out_user));
    return read_credential(command, "MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY", out_password);
}

enum err minio_options_apply(struct server_options *options, struct command_line *line)
{
    if (options->quiet)
        TRY(set_default(options, line, "log-level", "warn"));
    TRY(use_certificates(options, line));
    TRY(use_authorities(options, line->command));
    TRY(minio_variables_apply(options, line));
    options->initial_root.user = trim_credential(options->initial_root.user);
    options->initial_root.password = trim_credential(options->initial_root.password);
    return options->acts_as_minio ? use_defaults(options, line) : OK;
}

void minio_options_make_parents(const struct server_options *options)
{
    for (uint32_t i = 0; i < options->directory_count; i++) {
        AUTO_STRING path = drive_path_data_directory(options->directories[i]);
        for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
            *slash = '\0';
            if (!places_name_is_accidental(path))
                (void)mkdir(path, 0755); /* the node explains a directory that is still missing */
            *slash = '/';
        }
    }
}
