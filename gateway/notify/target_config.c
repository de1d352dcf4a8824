/* See target_config.h. */
#include "target_config.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    URL_BYTES_MAX = 2048,
    SUBJECT_BYTES_MAX = 255,
    CREDENTIAL_BYTES_MAX = 4096,
    CA_BYTES_MAX = 16 << 10,
    CAUSE_BYTES = 256,
    FIELD_NAME_BYTES_SHOWN = 40,
};

enum err target_refuse(struct bytes *out_error, const char *format, ...)
{
    char cause[CAUSE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments); /* it fits */
    va_end(arguments);
    bytes_append_text(out_error, cause);
    return FAIL(ERR_INVALID, "invalid notification target cause=\"%s\"", cause);
}

/* --- fields --- */

static bool is_ascii_between(const char *text, char first, char last)
{
    while (*text >= first && *text <= last)
        text++;
    return *text == '\0';
}

static enum err take_text(const char *name, const json_t *value, size_t bytes_max,
                          const char **out_text, struct bytes *out_error)
{
    if (!json_is_string(value) || strlen(json_string_value(value)) != json_string_length(value))
        return target_refuse(out_error, "%s must be a string", name);
    if (json_string_length(value) > bytes_max)
        return target_refuse(out_error, "%s is longer than %zu bytes", name, bytes_max);
    *out_text = json_string_length(value) > 0 ? json_string_value(value) : NULL;
    return OK;
}

static enum err take_field(struct target_config *config, const char *name, const json_t *value,
                           const char **out_url, struct bytes *out_error)
{
    const struct {
        const char *name;
        size_t bytes_max;
        const char **out;
    } texts[] = {
        {"url", URL_BYTES_MAX, out_url},
        {"subject", SUBJECT_BYTES_MAX, &config->subject},
        {"token", CREDENTIAL_BYTES_MAX, &config->token},
        {"user", CREDENTIAL_BYTES_MAX, &config->user},
        {"password", CREDENTIAL_BYTES_MAX, &config->password},
        {"ca", CA_BYTES_MAX, &config->ca},
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (strcmp(name, texts[i].name) == 0)
            return take_text(name, value, texts[i].bytes_max, texts[i].out, out_error);
    }
    if (strcmp(name, "jetstream") != 0) {
        bool is_shown = strlen(name) <= FIELD_NAME_BYTES_SHOWN && is_ascii_between(name, ' ', '~');
        return target_refuse(out_error, "there is no field '%s'", is_shown ? name : "?");
    }
    config->jetstream = json_is_true(value);
    return json_is_boolean(value) ? OK : target_refuse(out_error, "jetstream must be a boolean");
}

/* --- checks --- */

/* The messages never quote the URL, which can contain a secret. */
static enum err take_url(struct target_config *config, const char *text, struct bytes *out_error)
{
    static const struct {
        const char *name;
        enum event_target_type type;
        bool uses_tls;
    } schemes[] = {
        {"http", EVENT_TARGET_WEBHOOK, false},
        {"https", EVENT_TARGET_WEBHOOK, true},
        {"nats", EVENT_TARGET_NATS, false},
        {"tls", EVENT_TARGET_NATS, true},
    };
    const struct url *url = &config->url;
    if (text == NULL)
        return target_refuse(out_error, "url is missing");
    if (!url_parse(text, &config->url) || url->has_fragment)
        return target_refuse(out_error, "url must have the form SCHEME://HOST[:PORT][/PATH], with "
                                        "special characters percent-encoded");
    if (url->has_credentials)
        return target_refuse(out_error, "url contains credentials; give the user and password, or "
                                        "the token, separately");
    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        if (strcmp(url->scheme, schemes[i].name) == 0) {
            config->type = schemes[i].type;
            config->uses_tls = schemes[i].uses_tls;
            return OK;
        }
    }
    return target_refuse(out_error, "url must start with http:// or https:// for a webhook, or "
                                    "with nats:// or tls:// for NATS");
}

static bool has_control_character(const char *text)
{
    while ((unsigned char)*text >= ' ' && *text != '\x7f')
        text++;
    return *text != '\0';
}

static enum err check_credentials(const struct target_config *config, struct bytes *out_error)
{
    if (config->token != NULL && (config->user != NULL || config->password != NULL))
        return target_refuse(out_error, "give either a token, or a user and a password");
    if ((config->user == NULL) != (config->password == NULL))
        return target_refuse(out_error, "a user and a password must be given together");
    if (config->token != NULL && !is_ascii_between(config->token, ' ', '~'))
        return target_refuse(out_error, "token must be printable ASCII on one line");
    if (config->user != NULL &&
        (has_control_character(config->user) || has_control_character(config->password)))
        return target_refuse(out_error, "user and password must not contain control characters");
    return OK;
}

static enum err check_webhook(const struct target_config *config, struct bytes *out_error)
{
    if (config->subject != NULL || config->jetstream)
        return target_refuse(out_error, "subject and jetstream apply only to NATS");
    if (config->user != NULL && strchr(config->user, ':') != NULL) /* RFC 7617 §2 */
        return target_refuse(out_error, "the user of a webhook must not contain a colon");
    return OK;
}

/* Tokens separated by dots, none of them empty or a wildcard. */
static bool is_subject(const char *subject)
{
    if (has_control_character(subject) || strchr(subject, ' ') != NULL)
        return false;
    for (const char *token = subject;; token++) {
        size_t bytes = strcspn(token, ".");
        if (bytes == 0 || (bytes == 1 && (token[0] == '*' || token[0] == '>')))
            return false;
        token += bytes;
        if (*token == '\0')
            return true;
    }
}

static enum err check_nats(const struct target_config *config, struct bytes *out_error)
{
    if (strcmp(config->url.path, "/") != 0 || config->url.query[0] != '\0')
        return target_refuse(out_error, "the url of a NATS server has no path or query; give the "
                                        "subject separately");
    const char *credentials[] = {config->token, config->user, config->password};
    for (size_t i = 0; i < sizeof credentials / sizeof credentials[0]; i++) {
        /* libnats puts them into a JSON document without escaping. */
        if (credentials[i] != NULL && strpbrk(credentials[i], "\"\\") != NULL)
            return target_refuse(out_error, "credentials for NATS must not contain a double quote "
                                            "or a backslash");
    }
    if (config->subject == NULL)
        return target_refuse(out_error, "a NATS target needs a subject");
    if (!is_subject(config->subject))
        return target_refuse(out_error, "subject must consist of words separated by dots, without "
                                        "spaces or wildcards");
    return OK;
}

static enum err take_ca(struct target_config *config, struct bytes *out_error)
{
    if (config->ca == NULL)
        return OK;
    if (!config->uses_tls)
        return target_refuse(out_error, "a CA needs a url that starts with https:// or tls://");
    if (http_trust_parse_authorities(slice_of_text(config->ca), &config->trust) != OK)
        return target_refuse(out_error, "ca must contain certificates in PEM format");
    return OK;
}

enum err target_config_init(struct target_config *config, json_t *fields, struct bytes *out_error)
{
    const char *url = NULL;
    const char *name = NULL;
    json_t *value = NULL;
    config->fields = json_incref(fields);
    if (!json_is_object(fields))
        return target_refuse(out_error, "the configuration is not a JSON object");
    json_object_foreach(fields, name, value)
    {
        TRY(take_field(config, name, value, &url, out_error));
    }
    TRY(take_url(config, url, out_error));
    TRY(check_credentials(config, out_error));
    TRY(config->type == EVENT_TARGET_NATS ? check_nats(config, out_error)
                                          : check_webhook(config, out_error));
    return take_ca(config, out_error);
}

enum err target_config_decode(struct target_config *config, struct slice stored,
                              struct bytes *out_error)
{
    json_auto_t *fields = json_loadb((const char *)stored.data, stored.bytes, 0, NULL);
    return target_config_init(config, fields, out_error);
}

void target_config_deinit(struct target_config *config)
{
    json_decref(config->fields);
    url_deinit(&config->url);
    http_trust_free(config->trust);
    *config = (struct target_config){0};
}
