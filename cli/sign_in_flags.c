/* See sign_in_flags.h. */
#include "sign_in_flags.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "gateway/fetch.h"
#include "gateway/key_document.h"
#include "gateway/permissions.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

#define PREFIX "SHALE_WEB_IDENTITY_"

/* No name begins with another, so a variable has one reading. */
#define SETTING(name, member) {name, offsetof(struct issuer_options, member)}
static const struct sign_in_setting {
    const char *name;
    size_t offset;
} SETTINGS[] = {
    SETTING("KEYS", keys),
    SETTING("DISCOVERY", discovery),
    SETTING("ISSUER", issuer),
    SETTING("EXTRA_ISSUERS", extra_issuers),
    SETTING("AUDIENCE", audience),
    SETTING("CA", ca),
    SETTING("CLIENT_ID", client_id),
    SETTING("CLIENT_SECRET", client_secret),
    SETTING("DISPLAY_NAME", display_name),
    SETTING("SCOPES", scopes),
    SETTING("REDIRECT_URI", redirect_uri),
    SETTING("CLAIMS_FROM", claims_from),
    SETTING("USERNAME_CLAIM", username_claim),
    SETTING("GROUPS_CLAIM", groups_claim),
    SETTING("POLICY_CLAIM", policy_claim),
    SETTING("POLICIES", policies),
};
enum { SETTING_COUNT = sizeof SETTINGS / sizeof SETTINGS[0] };

/* Over an unauthenticated connection, an attacker could substitute the keys. */
static bool is_key_source(const char *source)
{
    return strstr(source, "://") == NULL || key_document_is_url(source);
}

enum err sign_in_check_keys(void *settings, const struct flag_value *value)
{
    (void)settings;
    return is_key_source(value->text)
               ? OK
               : flag_refuse(value, "a file, or a URL that starts with https://");
}

/* --- named providers --- */

static const struct sign_in_setting *find_setting(const char *rest)
{
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        size_t bytes = strlen(SETTINGS[i].name);
        if (strncmp(rest, SETTINGS[i].name, bytes) == 0 &&
            (rest[bytes] == '\0' || rest[bytes] == '_'))
            return &SETTINGS[i];
    }
    return NULL;
}

/* NULL if there are too many. */
static struct issuer_options *provide_issuer(struct sign_in_options *options, const char *name)
{
    for (unsigned i = 1; i < ISSUERS_MAX; i++) {
        struct issuer_options *issuer = &options->issuers[i];
        if (issuer->name == NULL)
            issuer->name = mem_format("%s", name); /* kept as long as the process */
        if (strcmp(issuer->name, name) == 0)
            return issuer;
    }
    return NULL;
}

static enum err read_variable(struct sign_in_options *options, const struct command *command,
                              char *variable)
{
    const struct sign_in_setting *setting = find_setting(variable + strlen(PREFIX));
    if (setting == NULL)
        return command_refuse(command, "cannot use %s: there is no such setting", variable);
    bool is_secret = setting->offset == offsetof(struct issuer_options, client_secret);
    char *suffix = variable + strlen(PREFIX) + strlen(setting->name);
    char *last = strrchr(suffix, '_');
    if (is_secret && last != NULL && strcmp(last, "_FILE") == 0)
        *last = '\0';
    if (suffix[0] == '\0') /* the default provider's */
        return OK;
    AUTO_STRING name = mem_format("%s", suffix + 1);
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((uint8_t)*c);
    if (!provider_name_is_valid(slice_of_text(name)) || strcmp(name, PROVIDER_DEFAULT) == 0 ||
        strcmp(name, PROVIDER_LDAP) == 0)
        return command_refuse(command,
                              "cannot use %s: the name of a provider has 1 to %d letters, digits "
                              "and underscores, and is neither OIDC nor LDAP",
                              variable, PROVIDER_NAME_BYTES_MAX);
    struct issuer_options *issuer = provide_issuer(options, name);
    if (issuer == NULL)
        return command_refuse(command, "cannot use %s: at most %d providers can have a name",
                              variable, ISSUERS_MAX - 1);
    AUTO_STRING problem = NULL;
    const char **field = (const char **)(void *)((char *)issuer + setting->offset);
    if (!is_secret)
        *field = getenv(variable);
    else if (secret_variable(variable, field, &problem) != OK)
        return command_refuse(command, "%s", problem);
    *field = command_chomp(*field);
    return OK;
}

static enum err read_variables(struct sign_in_options *options, const struct command *command)
{
    for (size_t i = 0; environ != NULL && environ[i] != NULL; i++) {
        if (strncmp(environ[i], PREFIX, strlen(PREFIX)) != 0 ||
            command_variable_is_empty(environ[i]) || command_variable_is_service_link(environ[i]))
            continue;
        AUTO_STRING variable = mem_copy(environ[i], strcspn(environ[i], "="));
        TRY(read_variable(options, command, variable));
    }
    return OK;
}

/* --- checks --- */

static bool are_policy_names(const char *list)
{
    for (struct slice rest = slice_of_text(list); rest.bytes > 0;) {
        struct slice name = slice_take_field(&rest, ',');
        if (!permissions_policy_name_is_valid(slice_trim(name)))
            return false;
    }
    return true;
}

static bool is_redirect_uri(const char *text)
{
    return strcmp(text, "console/") == 0 || strcmp(text, "oauth_callback") == 0 ||
           strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0;
}

/* The older flags only draw a warning without keys; see preflight.c. */
static bool needs_keys(const struct issuer_options *issuer)
{
    return strcmp(issuer->name, PROVIDER_DEFAULT) != 0 || issuer->client_id != NULL ||
           issuer->username_claim != NULL || issuer->groups_claim != NULL ||
           issuer->policy_claim != NULL || issuer->policies != NULL ||
           issuer->extra_issuers != NULL;
}

/* NULL if there is none. */
static const char *find_problem(const struct issuer_options *issuer)
{
    AUTO_STRING url = slice_to_text(issuer_url(issuer));
    if (!issuer_is_used(issuer) && needs_keys(issuer))
        return "set its keys or its discovery URL";
    if (issuer->keys != NULL && !is_key_source(issuer->keys))
        return "its keys must be a file, or a URL that starts with https://";
    if (issuer->discovery != NULL &&
        (!fetch_url_is_usable(issuer->discovery, issuer->is_development) || url[0] == '\0'))
        return "its discovery URL must be https://.../.well-known/openid-configuration";
    if (url[0] == '\0' && issuer_is_used(issuer))
        return "set its issuer (--web-identity-issuer) to the iss claim of its tokens, or set its "
               "discovery URL; the same keys can sign the tokens of other tenants";
    if (issuer->client_id != NULL && issuer->discovery == NULL && !fetch_url_is_allowed(url))
        return "its client needs an HTTPS URL as the issuer, or a discovery URL";
    if (issuer->client_id == NULL &&
        (issuer->client_secret != NULL || issuer->scopes != NULL || issuer->display_name != NULL))
        return "its client secret, scopes and display name need a client id";
    if (issuer->redirect_uri != NULL &&
        (issuer->client_id == NULL || !is_redirect_uri(issuer->redirect_uri)))
        return "its redirect URI needs a client id, and must be console/, oauth_callback or a URL";
    if (issuer->claims_from != NULL && strcmp(issuer->claims_from, "token") != 0 &&
        (!issuer_uses_userinfo(issuer) || issuer->discovery == NULL))
        return "its claims must come from `token`, or with a discovery URL from `userinfo`";
    if (!are_policy_names(issuer->policies))
        return "its policies must be names, separated by commas";
    return NULL;
}

static bool are_same(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

/* Whether `a` accepts one of the issuers of `b`, as far as the settings tell. */
static bool accepts_issuer_of(const struct issuer_options *a, const struct issuer_options *b)
{
    bool accepts = issuer_accepts(a, issuer_url(a), issuer_url(b));
    for (struct slice rest = slice_of_text(b->extra_issuers); rest.bytes > 0 && !accepts;)
        accepts = issuer_accepts(a, issuer_url(a), slice_trim(slice_take_field(&rest, ',')));
    return accepts;
}

/* Whether the same tokens would fit both. */
static bool overlap(const struct issuer_options *a, const struct issuer_options *b)
{
    return issuer_is_used(a) && issuer_is_used(b) &&
           (accepts_issuer_of(a, b) || accepts_issuer_of(b, a)) &&
           (are_same(issuer_audience(a), issuer_audience(b)) ||
            are_same(issuer_audience(a), issuer_sts_client(b)) ||
            are_same(issuer_sts_client(a), issuer_audience(b)) ||
            are_same(issuer_sts_client(a), issuer_sts_client(b)));
}

static enum err check_issuer(const struct sign_in_options *options, unsigned index,
                             const struct command *command)
{
    const struct issuer_options *issuer = &options->issuers[index];
    const char *problem = find_problem(issuer);
    if (problem != NULL)
        return command_refuse(command, "cannot use the web identity provider %s: %s", issuer->name,
                              problem);
    for (unsigned i = 0; i < index; i++)
        if (overlap(&options->issuers[i], issuer))
            return command_refuse(command,
                                  "cannot use the web identity providers %s and %s: they have the "
                                  "same issuer and audience; change or remove one",
                                  options->issuers[i].name, issuer->name);
    return OK;
}

/* The order of the environment must not decide which provider a token belongs to. */
static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct issuer_options *)a)->name,
                  ((const struct issuer_options *)b)->name);
}

static void allow_http(struct issuer_options *issuer)
{
    issuer->is_development = issuer->discovery != NULL &&
                             !fetch_url_is_allowed(issuer->discovery) &&
                             fetch_url_is_usable(issuer->discovery, true);
    if (issuer->is_development)
        command_warn("the web identity provider %s uses plain HTTP, so anyone who can alter that "
                     "traffic can sign in; use HTTPS outside development",
                     issuer->name);
}

enum err sign_in_flags_complete(struct sign_in_options *options, bool allows_http,
                                const struct command *command)
{
    unsigned count = 1;
    options->issuers[0].name = PROVIDER_DEFAULT;
    TRY(read_variables(options, command));
    while (count < ISSUERS_MAX && options->issuers[count].name != NULL)
        count++;
    qsort(options->issuers + 1, count - 1, sizeof options->issuers[0], compare_names);
    for (unsigned i = 0; i < count && allows_http; i++)
        allow_http(&options->issuers[i]);
    for (unsigned i = 0; i < count; i++)
        TRY(check_issuer(options, i, command));
    return OK;
}
