/* See kms_flags.h. */
#include "kms_flags.h"

#include "gateway/fetch.h"

#include <string.h>

/* These become part of a URL without being encoded. */
static enum err check_path(const struct command *command, const char *flag, const char *path)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./";
    if (path == NULL || (path[strspn(path, allowed)] == '\0' && strstr(path, "..") == NULL))
        return OK;
    return command_refuse(command, "cannot use %s: expected letters, digits, '-', '_', '.' and '/'",
                          flag);
}

static enum err check_vault(const struct vault_config *vault, const struct command *command)
{
    int ways = (vault->token != NULL) + (vault->token_path != NULL) + (vault->role_id != NULL);
    if (vault->secret_id != NULL && vault->role_id == NULL)
        return command_refuse(command,
                              "cannot use SHALE_KMS_VAULT_SECRET_ID without --kms-vault-role-id");
    if (vault->address == NULL)
        return ways == 0 ? OK
                         : command_refuse(command, "cannot use SHALE_KMS_VAULT_TOKEN without "
                                                   "--kms-vault-address");
    if (strstr(vault->address, "://") == NULL || !fetch_url_is_allowed(vault->address) ||
        strpbrk(vault->address, "?#@") != NULL)
        return command_refuse(command, "cannot use --kms-vault-address: expected "
                                       "https://HOST[:PORT], or http:// with a loopback address");
    if (vault->ca != NULL && strncasecmp(vault->address, "https:", strlen("https:")) != 0)
        return command_refuse(command, "cannot use --kms-vault-ca without an https:// address");
    if (ways != 1)
        return command_refuse(command, "cannot use --kms-vault-address: set exactly one of "
                                       "SHALE_KMS_VAULT_TOKEN, --kms-vault-token-path and "
                                       "--kms-vault-role-id");
    TRY(check_path(command, "--kms-vault-namespace", vault->namespace));
    TRY(check_path(command, "--kms-vault-mount", vault->mount));
    return check_path(command, "--kms-vault-approle-mount", vault->approle_mount);
}

enum err kms_flags_check(const struct kms_config *config, const struct command *command)
{
    if (config->provider == KMS_PROVIDER_FILE && config->key_file == NULL &&
        config->key_text == NULL)
        return command_refuse(command, "cannot use --kms-provider file without --kms-key-file");
    if (config->provider == KMS_PROVIDER_VAULT && config->vault.address == NULL)
        return command_refuse(command,
                              "cannot use --kms-provider vault without --kms-vault-address");
    return check_vault(&config->vault, command);
}
