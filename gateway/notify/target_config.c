/* See target_config.h. */
#include "target_config.h"

#include "base/array.h"
#include "base/mem.h"
#include "gateway/target_definition.h"
#include "s3/uri.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

enum {
    URL_BYTES_MAX = 2048,
    SUBJECT_BYTES_MAX = 255,
    TOPIC_BYTES_MAX = 249,
    SHORT_STRING_BYTES_MAX = 255, /* of AMQP */
    BROKERS_MAX = 16,             /* librdkafka starts a thread for each */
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

#define FIELD_ROWS(ROW)                                                                            \
    ROW("url", url_text, .bytes_max = URL_BYTES_MAX)                                               \
    ROW("token", token, .bytes_max = CREDENTIAL_BYTES_MAX)                                         \
    ROW("user", user, .bytes_max = CREDENTIAL_BYTES_MAX)                                           \
    ROW("password", password, .bytes_max = CREDENTIAL_BYTES_MAX)                                   \
    ROW("ca", ca, .bytes_max = CA_BYTES_MAX)                                                       \
    ROW("subject", subject, SUBJECT_BYTES_MAX, .type = EVENT_TARGET_NATS)                          \
    ROW("jetstream", jetstream, .type = EVENT_TARGET_NATS)                                         \
    ROW("topic", topic, TOPIC_BYTES_MAX, .type = EVENT_TARGET_KAFKA)                               \
    ROW("sasl_mechanism", sasl_mechanism, SHORT_STRING_BYTES_MAX, .type = EVENT_TARGET_KAFKA)      \
    ROW("exchange", exchange, SHORT_STRING_BYTES_MAX, .type = EVENT_TARGET_AMQP)                   \
    ROW("routing_key", routing_key, SHORT_STRING_BYTES_MAX, .type = EVENT_TARGET_AMQP)             \
    ROW("exchange_type", exchange_type, SHORT_STRING_BYTES_MAX, .type = EVENT_TARGET_AMQP)         \
    ROW("durable", durable, .type = EVENT_TARGET_AMQP, .is_on_by_default = true)                   \
    ROW("auto_delete", auto_delete, .type = EVENT_TARGET_AMQP)                                     \
    ROW("mandatory", mandatory, .type = EVENT_TARGET_AMQP, .is_on_by_default = true)
#define AS_NAME(name, ...) name,
#define AS_FIELD(name, member, ...) {name, offsetof(struct target_config, member), __VA_ARGS__},

const char *const TARGET_DEFINITION_FIELDS[] = {FIELD_ROWS(AS_NAME) "max_events", "when_full",
                                                NULL};

static const struct field {
    const char *name;
    size_t offset;
    size_t bytes_max;            /* 0: it is a boolean */
    enum event_target_type type; /* that has it; 0: any */
    bool is_on_by_default;
} FIELDS[] = {FIELD_ROWS(AS_FIELD)};
enum { FIELD_COUNT = COUNT_OF(FIELDS) };

static const struct field *find_field(const char *name)
{
    for (const struct field *field = FIELDS; field < FIELDS + FIELD_COUNT; field++) {
        if (strcmp(name, field->name) == 0)
            return field;
    }
    return NULL;
}

bool target_field_is_boolean(const char *name)
{
    const struct field *field = find_field(name);
    return field != NULL && field->bytes_max == 0;
}

/* Borrowed; NULL: the field has its default. */
static json_t *given_value(const struct target_config *config, const struct field *field)
{
    json_t *value = json_object_get(config->fields, field->name);
    bool is_default = field->bytes_max > 0 ? json_string_length(value) == 0
                                           : json_is_true(value) == field->is_on_by_default;
    return is_default ? NULL : value;
}

json_t *target_config_stored_fields(const struct target_config *config)
{
    json_t *stored = json_object();
    for (const struct field *field = FIELDS; field < FIELDS + FIELD_COUNT; field++)
        (void)json_object_set(stored, field->name, given_value(config, field)); /* unless NULL */
    return stored;
}

void target_config_describe_type(const struct target_config *config, json_t *object)
{
    for (const struct field *field = FIELDS; field < FIELDS + FIELD_COUNT; field++) {
        json_t *value = given_value(config, field);
        if (value == NULL && field->bytes_max == 0)
            value = json_boolean(field->is_on_by_default);
        if (field->type == config->type)
            (void)json_object_set(object, field->name, value); /* unless NULL */
    }
}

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

static enum err take_field(struct target_config *config, const struct field *field,
                           struct bytes *out_error)
{
    const json_t *value = json_object_get(config->fields, field->name);
    void *member = (char *)config + field->offset;
    if (field->bytes_max > 0)
        return value != NULL ? take_text(field->name, value, field->bytes_max, member, out_error)
                             : OK;
    if (value != NULL && !json_is_boolean(value))
        return target_refuse(out_error, "%s must be a boolean", field->name);
    *(bool *)member = value != NULL ? json_is_true(value) : field->is_on_by_default;
    return OK;
}

static enum err take_fields(struct target_config *config, struct bytes *out_error)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(config->fields, name, value)
    {
        bool is_shown = strlen(name) <= FIELD_NAME_BYTES_SHOWN && is_ascii_between(name, ' ', '~');
        if (find_field(name) == NULL)
            return target_refuse(out_error, "there is no field '%s'", is_shown ? name : "?");
    }
    for (const struct field *field = FIELDS; field < FIELDS + FIELD_COUNT; field++)
        TRY(take_field(config, field, out_error));
    return OK;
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
        {"http", EVENT_TARGET_WEBHOOK, false}, {"https", EVENT_TARGET_WEBHOOK, true},
        {"nats", EVENT_TARGET_NATS, false},    {"tls", EVENT_TARGET_NATS, true},
        {"kafka", EVENT_TARGET_KAFKA, false},  {"kafkas", EVENT_TARGET_KAFKA, true},
        {"amqp", EVENT_TARGET_AMQP, false},    {"amqps", EVENT_TARGET_AMQP, true},
    };
    const struct url *url = &config->url;
    if (text == NULL)
        return target_refuse(out_error, "url is missing");
    bool is_list = strncasecmp(text, "kafka", strlen("kafka")) == 0; /* see take_brokers */
    AUTO_STRING first = slice_to_text(slice_of(text, strcspn(text, is_list ? "," : "")));
    if (!url_parse(first, &config->url) || url->has_fragment)
        return target_refuse(out_error, "url must have the form SCHEME://HOST[:PORT][/PATH], with "
                                        "special characters percent-encoded");
    if (url->has_credentials)
        return target_refuse(out_error, "url contains credentials; give the user and password, or "
                                        "the token, separately");
    for (size_t i = 0; i < COUNT_OF(schemes); i++) {
        if (strcmp(url->scheme, schemes[i].name) == 0) {
            config->type = schemes[i].type;
            config->uses_tls = schemes[i].uses_tls;
            return OK;
        }
    }
    return target_refuse(out_error, "url must start with http:// or https:// for a webhook, "
                                    "nats:// or tls:// for NATS, kafka:// or kafkas:// for Kafka, "
                                    "or amqp:// or amqps:// for AMQP");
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
    for (size_t i = 0; i < COUNT_OF(credentials); i++) {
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

static enum err take_brokers(struct target_config *config, struct bytes *out_error)
{
    AUTO_STRING list =
        mem_format("%s", config->url_text + strlen(config->url.scheme) + strlen("://"));
    AUTO_VALUE(bytes) addresses = {.max = (size_t)2 * URL_BYTES_MAX};
    unsigned count = 0;
    for (char *rest = list; rest != NULL; count++) {
        AUTO_VALUE(url) broker = {0};
        AUTO_STRING text = mem_format("kafka://%s", strsep(&rest, ","));
        if (count == BROKERS_MAX || !url_parse(text, &broker) || broker.has_credentials ||
            broker.has_fragment || strcmp(broker.path, "/") != 0 || broker.query[0] != '\0')
            return target_refuse(out_error,
                                 "the url of Kafka lists 1 to %d brokers as HOST[:PORT], "
                                 "separated by commas; give the topic separately",
                                 BROKERS_MAX);
        bytes_append_format(&addresses, "%s%s", count > 0 ? "," : "", broker.address);
    }
    mem_free(config->url.address);
    config->url.address = slice_to_text(bytes_slice(&addresses));
    return OK;
}

static enum err take_kafka(struct target_config *config, struct bytes *out_error)
{
    static const char legal[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const char *topic = config->topic, *mechanism = config->sasl_mechanism;
    if (topic == NULL)
        return target_refuse(out_error, "a Kafka target needs a topic");
    if (topic[strspn(topic, legal)] != '\0' || strcmp(topic, ".") == 0 || strcmp(topic, "..") == 0)
        return target_refuse(out_error, "topic must consist of letters, digits, '.', '_' and '-'");
    if (mechanism != NULL && strcmp(mechanism, "PLAIN") != 0 &&
        strcmp(mechanism, "SCRAM-SHA-256") != 0 && strcmp(mechanism, "SCRAM-SHA-512") != 0)
        return target_refuse(out_error,
                             "sasl_mechanism must be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
    if (mechanism != NULL && strcmp(mechanism, "PLAIN") != 0 && config->user == NULL)
        return target_refuse(out_error, "%s needs a user and a password", mechanism);
    if (config->user != NULL && (config->user[0] == ' ' || config->password[0] == ' '))
        return target_refuse(out_error, /* librdkafka would remove it */
                             "credentials for Kafka must not start with a space");
    return take_brokers(config, out_error);
}

static enum err take_amqp(struct target_config *config, struct bytes *out_error)
{
    AUTO_VALUE(bytes) name = {.max = URL_BYTES_MAX};
    if (s3_uri_decode(&name, slice_of_text(config->url.path + 1), false) != S3_OK ||
        name.bytes > SHORT_STRING_BYTES_MAX || slice_find(bytes_slice(&name), '\0') < name.bytes ||
        config->url.query[0] != '\0')
        return target_refuse(out_error, "the url of an AMQP broker has no query, and its path is "
                                        "the percent-encoded virtual host");
    config->virtual_host = slice_to_text(name.bytes > 0 ? bytes_slice(&name) : SLICE_LITERAL("/"));
    if (config->exchange == NULL && config->routing_key == NULL)
        return target_refuse(out_error, "an AMQP target needs an exchange, or the name of a queue "
                                        "as its routing_key");
    if (config->exchange == NULL && config->exchange_type != NULL)
        return target_refuse(out_error, "exchange_type needs an exchange");
    if (config->exchange_type == NULL && (!config->durable || config->auto_delete))
        return target_refuse(out_error, "durable and auto_delete apply only with exchange_type, "
                                        "which declares the exchange");
    return OK;
}

static enum err take_type(struct target_config *config, struct bytes *out_error)
{
    static const char *const titles[] = {
        [EVENT_TARGET_NATS] = "NATS", [EVENT_TARGET_KAFKA] = "Kafka", [EVENT_TARGET_AMQP] = "AMQP"};
    for (const struct field *field = FIELDS; field < FIELDS + FIELD_COUNT; field++) {
        if (field->type != 0 && field->type != config->type && given_value(config, field) != NULL)
            return target_refuse(out_error, "%s applies only to %s", field->name,
                                 titles[field->type]);
    }
    if (config->type == EVENT_TARGET_WEBHOOK)
        return check_webhook(config, out_error);
    if (config->type == EVENT_TARGET_NATS)
        return check_nats(config, out_error);
    if (config->token != NULL)
        return target_refuse(out_error, "%s takes a user and a password, not a token",
                             titles[config->type]);
    return config->type == EVENT_TARGET_KAFKA ? take_kafka(config, out_error)
                                              : take_amqp(config, out_error);
}

static enum err take_ca(struct target_config *config, struct bytes *out_error)
{
    if (config->ca == NULL)
        return OK;
    if (!config->uses_tls)
        return target_refuse(out_error, "a CA needs a url that starts with https://, tls://, "
                                        "kafkas:// or amqps://");
    if (http_trust_parse_authorities(slice_of_text(config->ca), &config->trust) != OK)
        return target_refuse(out_error, "ca must contain certificates in PEM format");
    return OK;
}

enum err target_config_init(struct target_config *config, json_t *fields, struct bytes *out_error)
{
    config->fields = json_incref(fields);
    if (!json_is_object(fields))
        return target_refuse(out_error, "the configuration is not a JSON object");
    TRY(take_fields(config, out_error));
    TRY(take_url(config, config->url_text, out_error));
    TRY(check_credentials(config, out_error));
    TRY(take_type(config, out_error));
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
    mem_free(config->virtual_host);
    http_trust_free(config->trust);
    *config = (struct target_config){0};
}
