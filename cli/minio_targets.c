/* See minio_targets.h. */
#include "minio_targets.h"

#include "base/choice.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "gateway/target_definition.h"
#include "gateway/target_transport.h"
#include "s3/uri.h"

enum { ERROR_BYTES_MAX = 256 << 10 }; /* it quotes the names of variables */

struct draft {
    const struct minio_target_source *source;
    struct slice family; /* MINIO_NOTIFY_TYPE_ */
    const char *suffix;  /* _NAME, or "" */
    json_t *target;
    struct bytes *error;
};

static enum err refuse(const struct draft *draft, const char *setting, const char *cause)
{
    bytes_append_format(draft->error, "cannot use %.*s%s%s: %s", SLICE_PRINT(draft->family),
                        setting, draft->suffix, cause);
    return ERR_INVALID;
}

/* *out_value is a new string, or NULL if the variable is not set. */
static enum err read_setting(const struct draft *draft, const char *setting, json_t **out_value)
{
    AUTO_STRING name = mem_format("%.*s%s%s", SLICE_PRINT(draft->family), setting, draft->suffix);
    char *text = NULL;
    TRY(draft->source->read(draft->source->context, name, &text));
    *out_value = json_string(text);
    bool is_valid = text == NULL || *out_value != NULL;
    secret_free(text);
    return is_valid ? OK : refuse(draft, setting, "it is not UTF-8 text");
}

/* MinIO ignores white space around a value. */
static struct slice trimmed(const json_t *value)
{
    return secret_trim(slice_of_text(json_string_value(value)));
}

/* Takes `value`. */
static void set(struct draft *draft, const char *field, json_t *value)
{
    (void)json_object_set_new(draft->target, field, value); /* unless it is NULL */
}

static struct slice field_text(const struct draft *draft, const char *field)
{
    return slice_of_text(json_string_value(json_object_get(draft->target, field)));
}

static enum err copy_text(struct draft *draft, const char *setting, const char *field)
{
    json_auto_t *value = NULL;
    TRY(read_setting(draft, setting, &value));
    struct slice text = trimmed(value);
    if (text.bytes > 0)
        set(draft, field, json_stringn((const char *)text.data, text.bytes));
    return OK;
}

static enum err require_text(struct draft *draft, const char *setting, const char *field)
{
    TRY(copy_text(draft, setting, field));
    if (field_text(draft, field).bytes > 0)
        return OK;
    bytes_append_format(draft->error, "cannot use %s without %.*s%s%s", draft->source->enable,
                        SLICE_PRINT(draft->family), setting, draft->suffix);
    return ERR_INVALID;
}

/* MinIO takes even "true" for off here. Either reading of it could be wrong: one drops TLS, and the
 * other does not fit a broker that has worked with MinIO. */
static enum err read_switch(const struct draft *draft, const char *setting, bool *out_on)
{
    json_auto_t *value = NULL;
    TRY(read_setting(draft, setting, &value));
    const char *text = json_string_value(value);
    *out_on = false;
    if (text == NULL ||
        (switch_parse(text, out_on) == OK && (!*out_on || slice_equal_text(trimmed(value), "on"))))
        return OK;
    return command_refuse(draft->source->command,
                          "cannot use %.*s%s%s: expected " SWITCH_RULE "; MinIO reads all but 'on' "
                          "as off",
                          SLICE_PRINT(draft->family), setting, draft->suffix);
}

static enum err copy_switch(struct draft *draft, const char *setting, const char *field)
{
    bool on = false;
    TRY(read_switch(draft, setting, &on));
    set(draft, field, json_boolean(on));
    return OK;
}

/* Remove USER:PASSWORD@ from the URL, and return it without the "@", for secret_free; or NULL. As
 * in Go, the password can contain an unencoded "@". */
static char *take_user_info(struct draft *draft)
{
    const char *url = json_string_value(json_object_get(draft->target, "url"));
    const char *start = strstr(url, "://");
    start = start != NULL ? start + strlen("://") : url;
    const char *end = memrchr(start, '@', strcspn(start, "/?#"));
    if (end == NULL)
        return NULL;
    char *pair = slice_to_text(slice_of(start, (size_t)(end - start)));
    set(draft, "url", json_sprintf("%.*s%s", (int)(start - url), url, end + 1));
    return pair;
}

/* As a token, because a target cannot have a user without a password. */
static enum err set_basic_token(struct draft *draft, struct slice encoded)
{
    AUTO_VALUE(bytes) pair = {.max = encoded.bytes + 1};
    AUTO_VALUE(bytes) token = {.max = SIZE_MAX};
    if (s3_uri_decode(&pair, encoded, false) != S3_OK)
        return refuse(draft, "ENDPOINT", "its credentials are not percent-encoded");
    if (slice_find(encoded, ':') == encoded.bytes)
        bytes_append_byte(&pair, ':');
    bytes_append_text(&token, "Basic ");
    text_base64(&token, bytes_slice(&pair));
    set(draft, "token", json_stringn((const char *)token.data, token.bytes));
    return OK;
}

/* As in MinIO, AUTH_TOKEN overrides the credentials in the URL. */
static enum err read_webhook(struct draft *draft)
{
    TRY(require_text(draft, "ENDPOINT", "url"));
    char *pair = take_user_info(draft);
    enum err err = pair != NULL ? set_basic_token(draft, slice_of_text(pair)) : OK;
    secret_free(pair);
    TRY(err);
    return copy_text(draft, "AUTH_TOKEN", "token");
}

static enum err read_sasl(struct draft *draft)
{
    json_auto_t *value = NULL;
    TRY(require_text(draft, "SASL_USERNAME", "user"));
    TRY(require_text(draft, "SASL_PASSWORD", "password"));
    TRY(read_setting(draft, "SASL_MECHANISM", &value));
    struct slice name = trimmed(value);
    if (slice_equal_nocase(name, SLICE_LITERAL("sha256")))
        set(draft, "sasl_mechanism", json_string("SCRAM-SHA-256"));
    else if (slice_equal_nocase(name, SLICE_LITERAL("sha512")))
        set(draft, "sasl_mechanism", json_string("SCRAM-SHA-512"));
    else if (name.bytes > 0 && !slice_equal_nocase(name, SLICE_LITERAL("plain")))
        return refuse(draft, "SASL_MECHANISM", "expected plain, sha256 or sha512");
    return OK;
}

static enum err read_kafka(struct draft *draft)
{
    bool uses_tls = false, uses_sasl = false;
    TRY(require_text(draft, "BROKERS", "url"));
    TRY(require_text(draft, "TOPIC", "topic"));
    TRY(read_switch(draft, "TLS", &uses_tls));
    TRY(read_switch(draft, "SASL", &uses_sasl));
    struct slice brokers = field_text(draft, "url");
    set(draft, "url", json_sprintf("kafka%s://%.*s", uses_tls ? "s" : "", SLICE_PRINT(brokers)));
    return uses_sasl ? read_sasl(draft) : OK;
}

static enum err set_credential(struct draft *draft, const char *field, struct slice encoded)
{
    AUTO_VALUE(bytes) text = {.max = encoded.bytes + 1};
    if (encoded.bytes == 0)
        set(draft, field, json_string("guest"));
    else if (s3_uri_decode(&text, encoded, false) == S3_OK)
        set(draft, field, json_stringn((const char *)text.data, text.bytes));
    return field_text(draft, field).bytes > 0
               ? OK
               : refuse(draft, "URL", "its credentials are not percent-encoded UTF-8");
}

static enum err split_credentials(struct draft *draft)
{
    char *pair = take_user_info(draft);
    if (pair == NULL)
        return OK;
    struct slice rest = slice_of_text(pair);
    enum err err = set_credential(draft, "user", slice_take_field(&rest, ':'));
    if (err == OK)
        err = set_credential(draft, "password", rest);
    secret_free(pair);
    return err;
}

static enum err read_amqp(struct draft *draft)
{
    TRY(require_text(draft, "URL", "url"));
    TRY(split_credentials(draft));
    struct slice url = field_text(draft, "url");
    if (slice_find(url, '?') < url.bytes) {
        command_warn("the query of %.*sURL%s has no effect", SLICE_PRINT(draft->family),
                     draft->suffix);
        set(draft, "url", json_stringn((const char *)url.data, slice_find(url, '?')));
    }
    TRY(copy_text(draft, "EXCHANGE", "exchange"));
    TRY(copy_text(draft, "ROUTING_KEY", "routing_key"));
    TRY(copy_text(draft, "EXCHANGE_TYPE", "exchange_type"));
    TRY(copy_switch(draft, "MANDATORY", "mandatory"));
    if (field_text(draft, "exchange_type").bytes == 0)
        return OK;
    TRY(copy_switch(draft, "DURABLE", "durable"));
    return copy_switch(draft, "AUTO_DELETED", "auto_delete");
}

static enum err check(const struct draft *draft, const char *name)
{
    AUTO_VALUE(bytes) cause = {.max = TARGET_ERROR_BYTES_MAX};
    json_auto_t *definition = json_copy(draft->target);
    (void)json_object_set_new(definition, "name", json_string(name)); /* else it is missing */
    if (target_definition_check(definition, &cause) == OK)
        return OK;
    AUTO_STRING text = slice_to_text(bytes_slice(&cause));
    return refuse(draft, "ENABLE", text);
}

/* A server that started without the target would lose its events or records. */
static enum err report(const struct draft *draft, enum err err)
{
    if (draft->error->bytes == 0)
        return err;
    return command_refuse(draft->source->command, "%.*s", SLICE_PRINT(bytes_slice(draft->error)));
}

enum err minio_target_add(const struct minio_target_source *source, json_t *targets)
{
    /* MinIO's names are unique only within a type; see find_target in notification_rules.c. */
    static const struct {
        const char *family, *name_ending;
        enum err (*read)(struct draft *draft);
    } types[] = {
        {"MINIO_NOTIFY_WEBHOOK_", "", read_webhook},
        {"MINIO_NOTIFY_KAFKA_", ".kafka", read_kafka},
        {"MINIO_NOTIFY_AMQP_", ".amqp", read_amqp},
    };
    size_t type = 0;
    while (!slice_starts_with(slice_of_text(source->enable), slice_of_text(types[type].family))) {
        type++;
        assert(type < sizeof types / sizeof types[0]);
    }
    /* MinIO never refuses a write because a target is down. */
    json_auto_t *target = json_pack("{s:s}", "when_full", "drop");
    AUTO_VALUE(bytes) error = {.max = ERROR_BYTES_MAX};
    struct draft draft = {.source = source,
                          .family = slice_of_text(types[type].family),
                          .suffix = source->enable + strlen(types[type].family) + strlen("ENABLE"),
                          .target = target,
                          .error = &error};
    AUTO_STRING name = mem_format("%s%s", draft.suffix[0] != '\0' ? draft.suffix + 1 : "_",
                                  types[type].name_ending);
    enum err err = types[type].read(&draft);
    if (err == OK && (err = check(&draft, name)) == OK)
        (void)json_object_set(targets, name, target); /* only memory can fail */
    return report(&draft, err);
}

/* --- audit targets --- */

static enum err read_count(const struct draft *draft, const char *setting, uint64_t *out_count)
{
    json_auto_t *value = NULL;
    TRY(read_setting(draft, setting, &value));
    if (value != NULL && text_parse_u64(trimmed(value), UINT64_MAX, out_count) != OK)
        return refuse(draft, setting, "expected a number");
    return OK;
}

/* *out_path is a new string, or stays NULL if the variable is not set. */
static enum err read_path(const struct draft *draft, const char *setting, char **out_path)
{
    json_auto_t *value = NULL;
    TRY(read_setting(draft, setting, &value));
    if (trimmed(value).bytes > 0)
        *out_path = slice_to_text(trimmed(value));
    return OK;
}

/* Without TLS the variables stay unread, and so draw the warning that they have no effect. */
static enum err read_certificate(const struct draft *draft, bool is_webhook, char **out_chain_file,
                                 char **out_key_file)
{
    const char *setting = is_webhook ? "CLIENT_CERT" : "CLIENT_TLS_CERT";
    const char *key_setting = is_webhook ? "CLIENT_KEY" : "CLIENT_TLS_KEY";
    struct slice scheme = slice_of_text(is_webhook ? "https:" : "kafkas:");
    if (!slice_equal_nocase(slice_first(field_text(draft, "url"), scheme.bytes), scheme))
        return OK;
    TRY(read_path(draft, setting, out_chain_file));
    TRY(read_path(draft, key_setting, out_key_file));
    struct client_certificate files = {*out_chain_file, *out_key_file};
    if ((files.chain_file == NULL) != (files.key_file == NULL))
        return refuse(draft, files.key_file == NULL ? setting : key_setting,
                      "a certificate and its key must be given together");
    const char *fault = files.chain_file != NULL ? client_certificate_fault(&files) : NULL;
    return fault != NULL ? refuse(draft, setting, fault) : OK;
}

/* The subdirectory that MinIO uses, so that the records that it has left are delivered. */
static char *queue_directory(const struct draft *draft, bool is_webhook, const char *parent)
{
    if (!is_webhook)
        return mem_format("%s/minio-kafka-audit", parent);
    return mem_format("%s/minio-http-audit-%s", parent,
                      draft->suffix[0] != '\0' ? draft->suffix + 1 : "_");
}

static enum err read_audit(struct draft *draft, bool is_webhook, struct audit_target *target)
{
    AUTO_STRING parent = NULL;
    AUTO_STRING chain_file = NULL;
    AUTO_STRING key_file = NULL;
    TRY(read_path(draft, "QUEUE_DIR", &parent));
    TRY(read_count(draft, "QUEUE_SIZE", &target->records_max));
    if (is_webhook)
        TRY(read_count(draft, "BATCH_SIZE", &target->batch_max));
    TRY(is_webhook ? read_webhook(draft) : read_kafka(draft));
    TRY(check(draft, target->name));
    TRY(read_certificate(draft, is_webhook, &chain_file, &key_file));
    target->certificate = (struct client_certificate){TAKE(chain_file), TAKE(key_file)};
    target->directory = parent != NULL ? queue_directory(draft, is_webhook, parent) : NULL;
    return OK;
}

enum err minio_audit_target_read(const struct minio_target_source *source,
                                 struct audit_target *out_target)
{
    json_auto_t *fields = json_object();
    AUTO_VALUE(bytes) error = {.max = ERROR_BYTES_MAX};
    const char *word = strstr(source->enable, "ENABLE");
    struct draft draft = {.source = source,
                          .family = slice_of(source->enable, (size_t)(word - source->enable)),
                          .suffix = word + strlen("ENABLE"),
                          .target = fields,
                          .error = &error};
    bool is_webhook = slice_equal_text(draft.family, "MINIO_AUDIT_WEBHOOK_");
    AUTO_STRING name = mem_format("audit_%s%s", is_webhook ? "webhook" : "kafka", draft.suffix);
    if (!event_target_name_is_valid(slice_of_text(name)))
        return command_refuse(source->command,
                              "cannot use %s: its suffix is too long, or is not "
                              "made of letters and digits",
                              source->enable);
    struct audit_target target = {.name = name};
    TRY(report(&draft, read_audit(&draft, is_webhook, &target)));
    target.name = TAKE(name);
    target.minio_config = json_dumps(fields, JSON_COMPACT);
    *out_target = target;
    return OK;
}
