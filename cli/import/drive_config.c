/* See drive_config.h. config.json is {subsystem: {target: [{"key": K, "value": V}]}}, where the
 * unnamed target is "_". */
#include "drive_config.h"

#include "base/choice.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"

#include <fnmatch.h>
#include <stdlib.h>

#define CONFIG_PATH "config/config.json"

/* Shale's metadata has at most five replicas, and needs a majority of them. */
enum { METADATA_FAILURES_MAX = 2 };

/* A setting fails the import if somebody would gain rights without it. */
static const struct rule {
    const char *subsystems, *key;
    const char *harmless; /* a value besides the empty one */
    enum finding kind;
    const char *advice;
} RULES[] = {
    {"api", "root_access", "on", FINDING_FAILED,
     "Shale cannot disable root; give root a new password, and accept this finding"},
    {"policy_*", "url", "", FINDING_FAILED,
     "Shale has no external authorization; check the users' policies, and accept this finding"},
    {"api", "cors_allow_origin", "*", FINDING_DIFFERS, "set --cors-origin"},
    {"api", "stale_uploads_expiry", "24h", FINDING_DIFFERS, "set --abort-idle-uploads"},
    {"identity_openid", "config_url", "", FINDING_DIFFERS, "set MINIO_IDENTITY_OPENID_*"},
    {"identity_ldap", "server_addr", "", FINDING_DIFFERS, "set MINIO_IDENTITY_LDAP_*"},
    {"identity_plugin", "url", "", FINDING_DIFFERS, "Shale does not have this kind of sign-in"},
    {"etcd", "endpoints", "", FINDING_DIFFERS, "import the users in etcd with --iam"},
    {"kms_*", "endpoint", "", FINDING_DIFFERS, "set --kms-vault-address or --kms-key-file"},
    {"audit_webhook", "endpoint", "", FINDING_DIFFERS,
     "set MINIO_AUDIT_WEBHOOK_ENABLE and _ENDPOINT"},
    {"audit_kafka", "brokers", "", FINDING_DIFFERS,
     "set MINIO_AUDIT_KAFKA_ENABLE, _BROKERS and _TOPIC"},
    {"logger_webhook", "endpoint", "", FINDING_DIFFERS, "collect Shale's standard error"},
    {"notify_*", "enable", "", FINDING_DIFFERS, "define the notification target again"},
    {"site", "region", "", FINDING_DIFFERS, "set --region"},
    {"region", "name", "", FINDING_DIFFERS, "set --region"},
};

static const char *value_of(const json_t *settings, const char *key)
{
    for (size_t i = 0; i < json_array_size(settings); i++) {
        const char *name = NULL, *value = NULL;
        if (json_unpack(json_array_get(settings, i), "{s:s, s:s}", "key", &name, "value", &value) ==
                0 &&
            strcmp(name, key) == 0)
            return value;
    }
    return strcmp(key, "enable") == 0 ? "on" : "";
}

/* What may be in effect is reported. */
static bool is_off(const char *text)
{
    bool on = true;
    return switch_parse(text, &on) == OK && !on;
}

/* Values are not shown, because URLs can contain secrets. */
static void check_targets(struct import_report *report, const struct rule *rule,
                          const char *subsystem, json_t *targets)
{
    for (void *at = json_object_iter(targets); at != NULL;
         at = json_object_iter_next(targets, at)) {
        const json_t *settings = json_object_iter_value(at);
        const char *value = value_of(settings, rule->key), *enable = value_of(settings, "enable");
        const char *target = json_object_iter_key(at);
        if (value[0] != '\0' && strcmp(value, rule->harmless) != 0 && !is_off(enable))
            import_report_note(
                report, rule->kind, subsystem, strcmp(target, "_") != 0 ? target : NULL,
                "MinIO's stored setting `%s` is not imported; %s", rule->key, rule->advice);
    }
}

uint32_t drive_config_set_size(const struct drive_source *source)
{
    uint32_t largest = 1;
    for (uint32_t i = 0; i < source->deployment.pool_count; i++) {
        uint32_t size = source->deployment.pools[i].format.set_size;
        largest = size > largest ? size : largest;
    }
    return largest;
}

uint32_t drive_config_default_parity(uint32_t set_size)
{
    return set_size < 8 ? set_size / 2 : 4;
}

/* In MinIO's order: the variable, the stored setting, and the default for the size of a set. */
static uint32_t configured_parity(const json_t *config, uint32_t set_size)
{
    const char *text = getenv("MINIO_STORAGE_CLASS_STANDARD");
    if (text == NULL || text[0] == '\0')
        text = value_of(json_object_get(json_object_get(config, "storage_class"), "_"), "standard");
    struct slice setting = secret_trim(slice_of_text(text));
    uint64_t parity = 0;
    if (slice_starts_with(setting, SLICE_LITERAL("EC:")) &&
        text_parse_u64(slice_skip(setting, 3), set_size / 2, &parity) == OK)
        return (uint32_t)parity;
    return drive_config_default_parity(set_size);
}

static const char *ldap_setting(const json_t *config, const char *variable, const char *key)
{
    const char *text = getenv(variable);
    return text != NULL && text[0] != '\0'
               ? text
               : value_of(json_object_get(json_object_get(config, "identity_ldap"), "_"), key);
}

static bool uses_ldap(const json_t *config)
{
    const char *enable = ldap_setting(config, "MINIO_IDENTITY_LDAP_ENABLE", "enable");
    return ldap_setting(config, "MINIO_IDENTITY_LDAP_SERVER_ADDR", "server_addr")[0] != '\0' &&
           !is_off(enable);
}

void drive_config_check(struct io *io, struct import *import, bool has_archive)
{
    struct drive_source *source = drives_of(&import->source);
    json_auto_t *config = NULL;
    enum err err = drive_source_config_file(io, &import->main.source, CONFIG_PATH, &config);
    if (err != ERR_NOT_FOUND && !json_is_object(config))
        import_report_note(&import->report, has_archive ? FINDING_DIFFERS : FINDING_FAILED,
                           MINIO_SYSTEM_BUCKET, CONFIG_PATH, "cannot check MinIO's settings: %s",
                           err != OK ? import->main.source.cause : "the file is malformed");
    import->uses_ldap = uses_ldap(config);
    source->parities |= UINT32_C(1) << configured_parity(config, drive_config_set_size(source));
    for (void *at = json_object_iter(config); at != NULL; at = json_object_iter_next(config, at)) {
        for (size_t i = 0; i < sizeof RULES / sizeof RULES[0]; i++) {
            if (fnmatch(RULES[i].subsystems, json_object_iter_key(at), 0) == 0)
                check_targets(&import->report, &RULES[i], json_object_iter_key(at),
                              json_object_iter_value(at));
        }
    }
}

uint32_t drive_config_parity(const struct drive_source *source)
{
    uint32_t parity = drive_config_set_size(source) / 2; /* MinIO permits no more */
    while (parity > 0 && (source->parities & UINT32_C(1) << parity) == 0)
        parity--;
    return parity;
}

void drive_config_compare_parity(struct io *io, struct import *import)
{
    uint32_t wanted = drive_config_parity(drives_of(&import->source));
    if (wanted == 0)
        return;
    json_auto_t *response = NULL;
    enum err err = admin_remote_call(io, import, "GET", "/redundancy", NULL, &response);
    struct slice profile = slice_of_text(json_string_value(json_object_get(response, "profile")));
    uint64_t parity = 0;
    AUTO_STRING text = NULL;
    if (text_parse_u64(slice_skip(profile, slice_find(profile, '+') + 1), UINT8_MAX, &parity) != OK)
        text = mem_format("cannot compare MinIO's parity EC:%u with Shale's: %s", wanted,
                          err != OK ? import->main.cause : "it has no profile yet");
    else if (parity < wanted)
        text =
            mem_format("MinIO had the parity EC:%u, but Shale's profile %.*s tolerates fewer drive "
                       "failures; add drives if needed, and run `shale admin redundancy set`",
                       wanted, SLICE_PRINT(profile));
    else if (wanted > METADATA_FAILURES_MAX)
        text =
            mem_format("the data keeps MinIO's parity EC:%u, but Shale's metadata has at most five "
                       "replicas; if three of their drives fail at once, it needs a recovery, so "
                       "set up metadata backups",
                       wanted);
    if (text != NULL)
        import_report_warn(&import->report, text);
}
