/* See minio_spelling.h. */
#include "minio_spelling.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/own.h"
#include "base/secret_file.h"
#include "spelling.h"

#include <ctype.h>
#include <fnmatch.h>
#include <unistd.h>

enum { EDITS_MAX = 2 };

/* A name that resembles one of these is refused, unless that one is set too. */
static const char *const PROTECTIONS[] = {
    "MINIO_KMS_SECRET_KEY",    "MINIO_KMS_AUTO_ENCRYPTION", "MINIO_KMS_KES_ENDPOINT",
    "MINIO_ROOT_USER",         "MINIO_ROOT_PASSWORD",       "MINIO_API_ROOT_ACCESS",
    "MINIO_POLICY_PLUGIN_URL", "MINIO_CONFIG_ENV_FILE",     "MINIO_STORAGE_CLASS_STANDARD",
};

/* In these families, every name but the next ones is refused. That includes the other settings of
 * an external key server, which have no effect and say that encryption is expected. */
#define FAMILIES "MINIO_@(KMS_|SSE_|IDENTITY_|AUDIT_@(WEBHOOK|KAFKA)_ENABLED)*"
static const char *const KNOWN[] = {
    "MINIO_KMS_@(SECRET_KEY|AUTO_ENCRYPTION|REPLICATE_KEYID)",
    "MINIO_SSE_AUTO_ENCRYPTION",
    "MINIO_IDENTITY_LDAP_@(ENABLE|COMMENT|SERVER_@(ADDR|INSECURE|STARTTLS)|SRV_RECORD_NAME|"
    "TLS_SKIP_VERIFY|LOOKUP_BIND_@(DN|PASSWORD)|@(USER_DN|USERNAME|GROUP)_SEARCH_@(BASE_DN|FILTER)|"
    "USER_DN_ATTRIBUTES|USERNAME_FORMAT|GROUP_NAME_ATTRIBUTE|STS_EXPIRY)",
    "MINIO_IDENTITY_OPENID_@(ENABLE|COMMENT|CONFIG_URL|CLIENT_@(ID|SECRET)|DISPLAY_NAME|SCOPES|"
    "CLAIM_@(NAME|PREFIX|USERINFO)|ROLE_POLICY|REDIRECT_URI|VENDOR|KEYCLOAK_@(REALM|ADMIN_URL))"
    "?(_*)",
    "MINIO_IDENTITY_TLS_@(ENABLE|SKIP_VERIFY)",
};

static bool is_known(const char *name)
{
    for (size_t i = 0; i < COUNT_OF(KNOWN); i++) {
        if (fnmatch(KNOWN[i], name, FNM_EXTMATCH) == 0)
            return true;
    }
    return false;
}

static char *without_file_suffix(struct slice name)
{
    char *stem = slice_to_text(name);
    if (fnmatch("*_FILE", stem, 0) == 0)
        stem[name.bytes - strlen("_FILE")] = '\0';
    return stem;
}

static bool resembles(const char *name, const char *known)
{
    return edit_distance(slice_of_text(name), slice_of_text(known)) <= EDITS_MAX;
}

static enum err check_name(const struct command *command, const json_t *given, struct slice name)
{
    AUTO_STRING typed = slice_to_text(name);
    if (is_known(typed)) /* the name of a provider can have any letter case */
        return OK;
    AUTO_STRING upper = slice_to_text(secret_trim(name));
    for (char *c = upper; *c != '\0'; c++)
        *c = (char)toupper((unsigned char)*c);
    AUTO_STRING stem = without_file_suffix(slice_of_text(upper));
    bool is_exact = slice_equal_text(name, upper);
    if (!is_exact && json_object_get(given, stem) != NULL)
        return OK; /* such as the input from which a script sets the real one */
    AUTO_STRING meant = !is_exact && is_known(stem) ? mem_format("%s", upper) : NULL;
    for (size_t i = 0; meant == NULL && i < COUNT_OF(PROTECTIONS); i++) {
        AUTO_STRING file_form = mem_format("%s_FILE", PROTECTIONS[i]);
        if (json_object_get(given, PROTECTIONS[i]) != NULL)
            continue;
        if (resembles(upper, file_form))
            meant = TAKE(file_form);
        else if (resembles(upper, PROTECTIONS[i]))
            meant = mem_format("%s", PROTECTIONS[i]);
    }
    if (meant == NULL && (fnmatch(FAMILIES, stem, FNM_EXTMATCH) != 0 || is_known(stem)))
        return OK;
    return command_refuse_variable(command, name, meant);
}

enum err minio_spelling_check(const struct command *command, const json_t *given)
{
    for (size_t i = 0; environ != NULL && environ[i] != NULL; i++) {
        if (!command_variable_is_empty(environ[i]) && !command_variable_is_service_link(environ[i]))
            TRY(check_name(command, given, slice_of(environ[i], strcspn(environ[i], "="))));
    }
    return OK;
}
