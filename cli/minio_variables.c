/* See minio_variables.h. */
#include "minio_variables.h"

#include "base/array.h"
#include "base/choice.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "erasure/codec.h"
#include "expand.h"
#include "kms/envelope.h"
#include "minio_cluster.h"
#include "minio_spelling.h"
#include "minio_targets.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ENV_FILE "MINIO_CONFIG_ENV_FILE"
#define LDAP "MINIO_IDENTITY_LDAP_"
#define OPENID "MINIO_IDENTITY_OPENID_"
#define AMQP "MINIO_NOTIFY_AMQP_"
#define AUDIT "MINIO_AUDIT_"
#define KAFKA "MINIO_NOTIFY_KAFKA_"
#define WEBHOOK "MINIO_NOTIFY_WEBHOOK_"

enum { WARNING_BYTES_MAX = 64 << 10 };

struct translation {
    struct server_options *options;
    struct command_line *line;
    /* The variables that have had no effect yet. Maps NAME to itself or to NAME_FILE. */
    json_t *unused;
};

struct row;
/* Called for each variable that is set and matches the row. */
typedef enum err translate_fn(struct translation *run, const struct row *row, const char *name);

struct row {
    const char *names; /* patterns, separated by spaces; the first that is set wins */
    translate_fn *translate;
    const char *flag; /* that it sets */
    const char *help; /* the effect, unless that is only the flag; or why the start is refused */
};

/* --- reading and setting --- */

static void mark_used(struct translation *run, const char *name)
{
    (void)json_object_del(run->unused, name); /* it may not be set */
}

/* *out_text is NULL if the variable is unset or empty. */
static enum err read_text(const struct translation *run, const char *name, const char **out_text)
{
    AUTO_STRING problem = NULL;
    if (secret_variable(name, out_text, &problem) != OK)
        return command_refuse(run->line->command, "%s", problem);
    if (command_chomp(*out_text) != NULL && (*out_text)[0] == '\0')
        *out_text = NULL;
    return OK;
}

/* Remove a value that may be secret from the environment, which /proc exposes. */
static void wipe(const char *text)
{
    if (text != NULL)
        explicit_bzero((void *)(uintptr_t)text, strlen(text));
}

static enum err refuse_value(const char *name, const char *text, const char *expected)
{
    static const struct flag variable = {0};
    struct flag_value value = {
        .flag = &variable, .text = text, .origin = FLAG_FROM_VARIABLE, .source = name};
    return flag_refuse(&value, expected);
}

/* *on stays as it is if the variable is not set. */
static enum err read_switch(const struct translation *run, const char *name, bool *on)
{
    const char *text = NULL;
    TRY(read_text(run, name, &text));
    if (text != NULL && switch_parse(text, on) != OK)
        return refuse_value(name, text, SWITCH_RULE);
    return OK;
}

/* A variable that is either `usual` or `other`. */
static enum err read_either(const struct translation *run, const char *name, const char *usual,
                            const char *other, bool *out_is_other)
{
    const char *text = NULL;
    TRY(read_text(run, name, &text));
    AUTO_STRING expected = mem_format("%s or %s", usual, other);
    if (!choice_is(text, usual) && !choice_is(text, other))
        return refuse_value(name, text, expected);
    *out_is_other = choice_is(text, other);
    return OK;
}

/* `text` must live as long as the process. */
static enum err store(struct translation *run, const char *name, const char *flag, const char *text)
{
    if (!command_line_lacks(run->line, flag))
        return OK;
    mark_used(run, name);
    return command_line_set(run->line, run->options, flag, text, name);
}

/* The same for a computed text, which it takes. */
static enum err store_new(struct translation *run, const char *name, const char *flag, char *text)
{
    return store(run, name, flag, options_keep(run->options, text));
}

/* A section of the provisioning document. */
static json_t *section(struct translation *run, const char *key)
{
    json_t **document = &run->options->minio_provision;
    if (*document == NULL)
        *document = json_object();
    if (json_object_get(*document, key) == NULL)
        (void)json_object_set_new(*document, key, json_object()); /* only memory can fail */
    return json_object_get(*document, key);
}

static bool is_gateway(const struct translation *run)
{
    return host_roles_include(run->options->roles, HOST_ROLE_GATEWAY);
}

/* --- variables that stand for a flag --- */

static enum err set_text(struct translation *run, const struct row *row, const char *name)
{
    const char *text = NULL;
    TRY(read_text(run, name, &text));
    return store(run, name, row->flag, text);
}

/* MinIO's patterns always allow credentials, and a leading wildcard also covers the scheme. */
static enum err set_origins(struct translation *run, const struct row *row, const char *name)
{
    const char *text = NULL;
    TRY(read_text(run, name, &text));
    struct slice rest = slice_of_text(text);
    AUTO_VALUE(bytes) origins = {.max = sizeof MINIO_ANY_ORIGIN * (rest.bytes + 1)};
    while (rest.bytes > 0) {
        struct slice origin = slice_trim(slice_take_field(&rest, ','));
        bool is_any = slice_equal_text(origin, "*");
        if (origins.bytes > 0)
            bytes_append_byte(&origins, ',');
        if (!is_any && slice_starts_with(origin, SLICE_LITERAL("*")) &&
            slice_find(origin, '/') == origin.bytes)
            bytes_append_text(&origins, "*://");
        bytes_append(&origins, is_any ? SLICE_LITERAL(MINIO_ANY_ORIGIN) : origin);
    }
    return store_new(run, name, row->flag, slice_to_text(bytes_slice(&origins)));
}

static enum err set_on_or_off(struct translation *run, const struct row *row, const char *name)
{
    bool on = false;
    TRY(read_switch(run, name, &on));
    return store(run, name, row->flag, on ? "on" : "off");
}

static enum err set_if_on(struct translation *run, const struct row *row, const char *name)
{
    bool on = false;
    TRY(read_switch(run, name, &on));
    return on ? store(run, name, row->flag, NULL) : OK;
}

static enum err set_port(struct translation *run, const struct row *row, const char *name)
{
    const char *text = NULL;
    TRY(read_text(run, name, &text));
    return store_new(run, name, row->flag, mem_format(":%s", text));
}

static enum err set_duration(struct translation *run, const struct row *row, const char *name)
{
    const char *text = NULL;
    uint64_t ns = 0;
    TRY(read_text(run, name, &text));
    if (!choice_is(text, "0") && duration_parse_ns(slice_of_text(text), &ns) != OK)
        return refuse_value(name, text, "a duration such as 24h or 1h30m");
    if (ns == 0) /* selects MinIO's default */
        return store(run, name, row->flag, strstr(name, "EXPIRY") != NULL ? "24h" : "6h");
    uint64_t seconds = (ns + IO_NS_PER_S - 1) / IO_NS_PER_S;
    return store_new(run, name, row->flag,
                     mem_format("%" PRIu64 "s", seconds < UINT32_MAX ? seconds : UINT32_MAX));
}

/* MinIO accepts the console's other settings while it is off. */
static enum err set_browser(struct translation *run, const struct row *row, const char *name)
{
    bool on = false;
    TRY(read_switch(run, name, &on));
    if (on) {
        if (!run->options->no_console)
            mark_used(run, name);
        return OK;
    }
    run->options->console_address = NULL;
    return store(run, name, row->flag, NULL);
}

static enum err set_console_text(struct translation *run, const struct row *row, const char *name)
{
    return run->options->no_console ? OK : set_text(run, row, name);
}

static enum err set_console_port(struct translation *run, const struct row *row, const char *name)
{
    return run->options->no_console ? OK : set_port(run, row, name);
}

static enum err set_metrics_auth(struct translation *run, const struct row *row, const char *name)
{
    bool is_public = false;
    TRY(read_either(run, name, "jwt", "public", &is_public));
    if (run->options->acts_as_minio)
        TRY(store(run, name, "minio-metrics", is_public ? "public" : "jwt"));
    return is_public ? OK : store(run, name, row->flag, NULL);
}

static enum err count_drive(void *count, const char *directory)
{
    (void)directory;
    ++*(uint32_t *)count;
    return OK;
}

static enum err set_parity(struct translation *run, const struct row *row, const char *name)
{
    const char *text = NULL;
    uint64_t parity = 0;
    uint32_t drives = 0;
    for (uint32_t i = 0; i < run->line->operand_count; i++) {
        if (expand_ranges(run->line->operands[i], OPTIONS_DIRECTORIES_MAX - drives, count_drive,
                          &drives) != OK)
            return OK; /* server_options_complete refuses the operand */
    }
    TRY(read_text(run, name, &text));
    struct slice count = secret_trim(slice_of_text(text));
    if (!slice_equal_nocase(slice_take_field(&count, ':'), SLICE_LITERAL("EC")) ||
        text_parse_u64(count, UINT64_MAX, &parity) != OK)
        return refuse_value(name, text, "EC: and the number of parity shards, such as EC:2");
    if (run->options->cluster.count > 0 || parity > CODEC_PARITY_SHARDS_MAX || parity >= drives)
        return OK;
    uint32_t data = drives - (uint32_t)parity;
    return store_new(run, name, row->flag,
                     mem_format("%u+%u",
                                data < CODEC_DATA_SHARDS_MAX ? data : CODEC_DATA_SHARDS_MAX,
                                (unsigned)parity));
}

/* --- credentials and keys --- */

/* A file that cannot be read is no usage error, because only a first start needs it. */
static enum err set_root(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    struct initial_credentials *root = &run->options->initial_root;
    bool is_older = strstr(name, "_KEY") != NULL;
    bool is_user = strstr(name, "_USER") != NULL || strstr(name, "_ACCESS") != NULL;
    const char **field = is_user ? &root->user : &root->password;
    const char *text = NULL;
    char *problem = NULL;
    if (is_older && (*field != NULL || root->problem != NULL))
        return OK;
    mark_used(run, name);
    if (secret_variable(name, &text, &problem) != OK)
        root->problem = options_keep(run->options, problem);
    else
        *field = is_user ? text : options_take_secret(text);
    return OK;
}

/* The parser has read the key. In MinIO, its name is also the key id of SSE-KMS. */
static enum err add_named_key(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    const char *text = run->options->kms.key_text;
    if (text == NULL || text != getenv(name))
        return OK;
    mark_used(run, name);
    AUTO_STRING label = slice_to_text(slice_of(text, strcspn(text, ":")));
    if (run->options->acts_as_minio && strchr(text, ':') != NULL &&
        kms_name_is_valid(slice_of_text(label)) && strcmp(label, KMS_DEFAULT_KEY) != 0)
        (void)json_object_set_new(section(run, "kms_keys"), label, json_object()); /* only memory */
    return OK;
}

/* --- buckets and targets --- */

static enum err add_buckets(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    const char *text = NULL;
    if (!is_gateway(run))
        return OK;
    TRY(read_text(run, name, &text));
    mark_used(run, name);
    AUTO_STRING list = mem_format("%s", text);
    char *rest = NULL;
    for (char *item = strtok_r(list, ",; \t\n", &rest); item != NULL;
         item = strtok_r(NULL, ",; \t\n", &rest)) {
        const char *bucket = strsep(&item, ":");
        bool is_private = item == NULL || item[0] == '\0' || strcmp(item, "none") == 0 ||
                          strcmp(item, "private") == 0;
        json_t *settings = is_private ? json_object() : json_pack("{s:s}", "anonymous", item);
        if (json_object_set_new(section(run, "buckets"), bucket, settings) != 0)
            return command_refuse(run->line->command, "cannot use %s: it is not UTF-8 text", name);
    }
    return OK;
}

static enum err read_target_variable(void *run, const char *name, char **out_text)
{
    const char *text = NULL;
    TRY(read_text(run, name, &text));
    mark_used(run, name);
    *out_text = text != NULL ? mem_format("%s", text) : NULL;
    wipe(text);
    return OK;
}

static enum err add_target(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    bool on = false;
    TRY(read_switch(run, name, &on));
    struct server_options *options = run->options;
    bool is_audit = slice_starts_with(slice_of_text(name), SLICE_LITERAL(AUDIT));
    if (!on || (!is_gateway(run) && !is_audit))
        return OK;
    mark_used(run, name);
    struct minio_target_source source = {.command = run->line->command,
                                         .enable = name,
                                         .read = read_target_variable,
                                         .context = run};
    if (!is_audit)
        return minio_target_add(&source, section(run, "targets"));
    if (options->audit_target_count == OPTIONS_DOMAINS_MAX)
        return command_refuse(source.command, "cannot use %s: too many audit targets", name);
    return minio_audit_target_read(&source, &options->audit_targets[options->audit_target_count++]);
}

/* --- sign-in --- */

/* Read the setting of a family such as OPENID, for the provider with this suffix. */
static enum err take_setting(struct translation *run, const char *family, const char *setting,
                             const char *suffix, const char **out_text)
{
    AUTO_STRING name = mem_format("%s%s%s", family, setting, suffix);
    mark_used(run, name);
    return read_text(run, name, out_text);
}

/* Likewise for read_switch. */
static enum err take_switch(struct translation *run, const char *family, const char *setting,
                            const char *suffix, bool *on)
{
    AUTO_STRING name = mem_format("%s%s%s", family, setting, suffix);
    mark_used(run, name);
    return read_switch(run, name, on);
}

/* MinIO uses a provider that has an address, unless it is turned off. */
static enum err is_enabled(struct translation *run, const char *family, const char *suffix,
                           bool *out_enabled)
{
    bool on = true;
    TRY(take_switch(run, family, "ENABLE", suffix, &on));
    *out_enabled = on && is_gateway(run);
    return OK;
}

/* Named providers have no flags, so their settings become the variables of sign_in_flags.h. */
static void export_setting(const char *setting, const char *suffix, const char *text)
{
    AUTO_STRING name =
        mem_format("SHALE_WEB_IDENTITY_%s%s", setting, suffix[0] != '\0' ? suffix : "_OPENID");
    for (char *hyphen = strchr(name, '-'); hyphen != NULL; hyphen = strchr(hyphen, '-'))
        *hyphen = '_';
    AUTO_STRING path = secret_variable_path(name);
    const char *given = getenv(name);
    if (text != NULL && path == NULL && (given == NULL || given[0] == '\0'))
        (void)setenv(name, text, 1); /* only memory can fail */
}

/* The provider accepts only the URI that was registered for MinIO's console. */
static enum err export_redirect_uri(struct translation *run, const char *suffix)
{
    const char *fixed = NULL, *console = NULL;
    bool is_dynamic = false;
    TRY(take_switch(run, OPENID, "REDIRECT_URI_DYNAMIC", suffix, &is_dynamic));
    TRY(take_setting(run, OPENID, "REDIRECT_URI", suffix, &fixed));
    TRY(take_setting(run, "MINIO_", "BROWSER_REDIRECT_URL", "", &console));
    struct slice base = slice_of_text(is_dynamic || console == NULL ? "" : console);
    bool needs_slash = base.bytes > 0 && base.data[base.bytes - 1] != '/';
    AUTO_STRING uri = mem_format("%.*s%soauth_callback", SLICE_PRINT(base), needs_slash ? "/" : "");
    export_setting("REDIRECT_URI", suffix, fixed != NULL && !is_dynamic ? fixed : uri);
    return OK;
}

static enum err add_issuer(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    static const char *const settings[][2] = {
        {"CONFIG_URL", "DISCOVERY"},      {"CLIENT_ID", "CLIENT_ID"},         {"SCOPES", "SCOPES"},
        {"DISPLAY_NAME", "DISPLAY_NAME"}, {"CLIENT_SECRET", "CLIENT_SECRET"},
    };
    const char *suffix = name + strlen(OPENID "CONFIG_URL");
    const char *text = NULL, *prefix = NULL;
    bool enabled = false;
    TRY(is_enabled(run, OPENID, suffix, &enabled));
    if (!enabled)
        return OK;
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        TRY(take_setting(run, OPENID, settings[i][0], suffix, &text));
        export_setting(settings[i][1], suffix, text);
        if (text != NULL && strcmp(settings[i][0], "CLIENT_ID") == 0)
            TRY(export_redirect_uri(run, suffix));
        wipe(text);
    }
    bool uses_userinfo = false;
    TRY(take_switch(run, OPENID, "CLAIM_USERINFO", suffix, &uses_userinfo));
    export_setting("CLAIMS_FROM", suffix, uses_userinfo ? CLAIMS_FROM_USERINFO : NULL);
    /* With a role policy, MinIO does not let tokens name policies. */
    TRY(take_setting(run, OPENID, "ROLE_POLICY", suffix, &text));
    export_setting("POLICIES", suffix, text);
    if (text != NULL)
        return OK;
    TRY(take_setting(run, OPENID, "CLAIM_NAME", suffix, &text));
    TRY(take_setting(run, OPENID, "CLAIM_PREFIX", suffix, &prefix));
    AUTO_STRING claim =
        mem_format("%s%s", prefix != NULL ? prefix : "", text != NULL ? text : "policy");
    export_setting("POLICY_CLAIM", suffix, claim);
    return OK;
}

static enum err set_ldap_server(struct translation *run, const struct row *row, const char *name)
{
    bool enabled = false;
    TRY(is_enabled(run, LDAP, "", &enabled));
    return enabled ? set_text(run, row, name) : OK;
}

/* The other settings belong to that server, and to none that Shale's own settings name. */
static bool uses_ldap(const struct translation *run)
{
    const char *server = run->options->sign_in.ldap.server;
    return server != NULL && server == getenv(LDAP "SERVER_ADDR");
}

static enum err set_ldap_text(struct translation *run, const struct row *row, const char *name)
{
    return uses_ldap(run) ? set_text(run, row, name) : OK;
}

static enum err set_ldap_switch(struct translation *run, const struct row *row, const char *name)
{
    return uses_ldap(run) ? set_if_on(run, row, name) : OK;
}

static enum err set_ldap_password(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    const char **password = &run->options->sign_in.ldap.lookup_password;
    if (!uses_ldap(run) || *password != NULL)
        return OK;
    mark_used(run, name);
    return read_text(run, name, password);
}

/* --- protection --- */

static enum err refuse(struct translation *run, const struct row *row, const char *name)
{
    return command_refuse(run->line->command, "cannot use %s: %s",
                          json_string_value(json_object_get(run->unused, name)), row->help);
}

static enum err refuse_if_on(struct translation *run, const struct row *row, const char *name)
{
    bool on = false;
    TRY(read_switch(run, name, &on));
    return on ? refuse(run, row, name) : OK;
}

static enum err refuse_if_off(struct translation *run, const struct row *row, const char *name)
{
    bool on = false;
    TRY(read_switch(run, name, &on));
    return on ? OK : refuse(run, row, name);
}

static enum err check_scheme(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    bool wants_tls = false;
    TRY(read_either(run, name, "http", "https", &wants_tls));
    if (wants_tls && is_gateway(run) && run->options->tls_cert == NULL)
        return command_refuse(run->line->command,
                              "cannot use %s: there is no certificate; put public.crt and "
                              "private.key into the directory of --certs-dir",
                              name);
    if (wants_tls == (run->options->tls_cert != NULL))
        mark_used(run, name);
    return OK;
}

static enum err check_distributed(struct translation *run, const struct row *row, const char *name)
{
    (void)row;
    bool on = false;
    TRY(read_switch(run, name, &on));
    mark_used(run, name);
    if (on && run->options->cluster.count == 0 && run->options->minio_hosts == NULL)
        return command_refuse(run->line->command,
                              "cannot use %s: no hosts are named; turn it off, or use --cluster",
                              name);
    return OK;
}

/* --- the table --- */

static const struct row ROWS[] = {
    {"MINIO_ROOT_USER MINIO_ROOT_PASSWORD MINIO_ACCESS_KEY MINIO_SECRET_KEY", set_root,
     .help = "The root credentials. `minio server` applies them at every start, and `shale server` "
             "at the first. There is no default password."},
    {"MINIO_VOLUMES MINIO_DATA_DIR", NULL,
     .help = "The directories of `minio server`. The first variable replaces its operands, and the "
             "second applies if there are none."},
    {ENV_FILE, NULL,
     .help = "A file of lines `NAME=VALUE`, which override the environment. It must exist, unless "
             "it is `config.env`, which MinIO's image always names."},
    {"MINIO_ADDRESS", set_text, .flag = "address"},
    {"MINIO_API_PORT_NUMBER", set_port, .flag = "address"},
    {"MINIO_DOMAIN", set_text, .flag = "domain"},
    {"MINIO_SITE_REGION MINIO_REGION MINIO_REGION_NAME", set_text, .flag = "region"},
    {"MINIO_API_CORS_ALLOW_ORIGIN", set_origins, .flag = "cors-origin"},
    {"MINIO_API_STALE_UPLOADS_EXPIRY", set_duration, .flag = "abort-idle-uploads"},
    {"MINIO_API_STALE_UPLOADS_CLEANUP_INTERVAL", set_duration, .flag = "idle-upload-interval"},
    {"MINIO_SCHEME", check_scheme, .help = "`https` stops the start if there is no certificate."},
    {"MINIO_BROWSER", set_browser, "no-console", "`off` sets --no-console."},
    {"MINIO_CONSOLE_ADDRESS", set_console_text, .flag = "console-address"},
    {"MINIO_CONSOLE_PORT_NUMBER", set_console_port, .flag = "console-address"},
    {"MINIO_SERVER_URL", set_console_text, .flag = "console-s3-url"},
    {"MINIO_BROWSER_REDIRECT_URL", NULL,
     .help = "The base of the redirect URI `oauth_callback` for OpenID Connect. The console works "
             "under any URL."},
    {"MINIO_PROMETHEUS_AUTH_TYPE", set_metrics_auth, "admin-require-credentials",
     "`jwt` sets --admin-require-credentials, and `public` does not. For `minio server`, both also "
     "set --minio-metrics."},
    {"MINIO_STORAGE_CLASS_STANDARD", set_parity, "redundancy",
     "On a single host, `EC:M` sets --redundancy to M parity shards across all drives."},
    {"MINIO_COMPRESSION_ENABLE MINIO_COMPRESS", set_on_or_off, "compression",
     "Sets --compression. The other variables of compression only draw the warning: Shale decides "
     "by the contents, and does not compress encrypted objects."},
    {"MINIO_KMS_AUTO_ENCRYPTION MINIO_SSE_AUTO_ENCRYPTION", set_if_on,
     .flag = "encrypt-by-default"},
    {"MINIO_KMS_SECRET_KEY", add_named_key,
     .help = "The master key, like SHALE_KMS_SECRET_KEY. `minio server` also creates a named key "
             "with its name, for requests that send it as the key id."},
    {"MINIO_DEFAULT_BUCKETS", add_buckets,
     .help = "Buckets to create, as `NAME` or `NAME:POLICY`, separated by commas. The policy is "
             "`none`, `download`, `upload` or `public`, and applies only to a new bucket."},
    {WEBHOOK "ENABLE " WEBHOOK "ENABLE_*", add_target,
     .help = "`on` creates the target `_`, or the one that the suffix names, from `" WEBHOOK
             "ENDPOINT` and `" WEBHOOK "AUTH_TOKEN` with the same suffix. It drops events when "
             "its queue is full."},
    {KAFKA "ENABLE " KAFKA "ENABLE_*", add_target,
     .help = "Likewise the target `_.kafka` or `SUFFIX.kafka`, from `" KAFKA "BROKERS`, `TOPIC`, "
             "`TLS`, `SASL`, `SASL_USERNAME`, `SASL_PASSWORD` and `SASL_MECHANISM`."},
    {AMQP "ENABLE " AMQP "ENABLE_*", add_target,
     .help = "Likewise the target `_.amqp` or `SUFFIX.amqp`, from `" AMQP "URL`, `EXCHANGE`, "
             "`EXCHANGE_TYPE`, `ROUTING_KEY`, `DURABLE`, `AUTO_DELETED` and `MANDATORY`."},
    {AUDIT "WEBHOOK_ENABLE " AUDIT "WEBHOOK_ENABLE_*", add_target,
     .help = "`on` sends audit records in MinIO's format to `" AUDIT "WEBHOOK_ENDPOINT`, with "
             "`AUTH_TOKEN`, `CLIENT_CERT`, `CLIENT_KEY`, `QUEUE_DIR`, `QUEUE_SIZE` and "
             "`BATCH_SIZE` of the same suffix."},
    {AUDIT "KAFKA_ENABLE " AUDIT "KAFKA_ENABLE_*", add_target,
     .help = "Likewise to `" AUDIT "KAFKA_BROKERS`, with `CLIENT_TLS_CERT`, `CLIENT_TLS_KEY`, "
             "`QUEUE_DIR`, `QUEUE_SIZE` and the settings of a "
             "notification target."},
    {OPENID "CONFIG_URL " OPENID "CONFIG_URL_*", add_issuer,
     .help = "Adds the provider `openid`, or the one that the suffix names, with `" OPENID
             "CLIENT_ID` and likewise `CLIENT_SECRET`, `DISPLAY_NAME`, `SCOPES`, `ROLE_POLICY`, "
             "`CLAIM_NAME`, `CLAIM_PREFIX`, `CLAIM_USERINFO`, `REDIRECT_URI`, "
             "`REDIRECT_URI_DYNAMIC` and `ENABLE`. Without a role policy, the claim `policy` "
             "names the policies. Only `minio server` accepts a URL without HTTPS."},
    {LDAP "SERVER_ADDR", set_ldap_server, "ldap-server",
     "Sets --ldap-server, unless `" LDAP "ENABLE` is off. The next variables apply only with it."},
    {LDAP "SERVER_STARTTLS", set_ldap_switch, .flag = "ldap-starttls"},
    {LDAP "SERVER_INSECURE", set_ldap_switch, .flag = "ldap-plaintext"},
    {LDAP "LOOKUP_BIND_DN", set_ldap_text, .flag = "ldap-lookup-dn"},
    {LDAP "LOOKUP_BIND_PASSWORD", set_ldap_password, .help = "Sets SHALE_LDAP_LOOKUP_PASSWORD."},
    {LDAP "USER_DN_SEARCH_BASE_DN", set_ldap_text, .flag = "ldap-user-base"},
    {LDAP "USER_DN_SEARCH_FILTER", set_ldap_text, .flag = "ldap-user-filter"},
    {LDAP "GROUP_SEARCH_BASE_DN", set_ldap_text, .flag = "ldap-group-base"},
    {LDAP "GROUP_SEARCH_FILTER", set_ldap_text, .flag = "ldap-group-filter"},

    {"MINIO_KMS_KES_ENDPOINT MINIO_KMS_SERVER MINIO_KMS_VAULT_ENDPOINT MINIO_SSE_VAULT_ENDPOINT "
     "MINIO_KMS_MASTER_KEY MINIO_SSE_MASTER_KEY",
     refuse,
     .help = "Shale cannot use this source of keys; unset it, and set --kms-vault-address or "
             "--kms-key-file"},
    {"MINIO_IDENTITY_PLUGIN_URL MINIO_IAM_JWKS_URL " OPENID "JWKS_URL", refuse,
     .help = "Shale does not have this kind of sign-in; unset it"},
    {"MINIO_IDENTITY_TLS_ENABLE", refuse_if_on,
     .help = "Shale has no sign-in with client certificates; turn it off"},
    {"MINIO_POLICY_PLUGIN_URL MINIO_POLICY_OPA_URL MINIO_IAM_OPA_URL", refuse,
     .help = "Shale has no external authorization; unset it, and attach policies to the users"},
    {"MINIO_API_ROOT_ACCESS", refuse_if_off,
     .help = "root cannot be disabled; turn it on, and keep root's password secret"},
    {"MINIO_WORM", refuse_if_on,
     .help = "Shale has no global write protection; turn it off, and use object lock"},
    {WEBHOOK "CLIENT_CERT*", refuse,
     .help = "webhooks for events cannot use client certificates; unset it, and use a token"},
    {"MINIO_CONFIG", refuse,
     .help = "Shale does not read MinIO's YAML file; unset it, and use flags and variables"},
    {"MINIO_DISTRIBUTED_MODE_ENABLED", check_distributed,
     .help = "If it is on, the image without a command takes the hosts from "
             "`MINIO_DISTRIBUTED_NODES`, and a server without a cluster does not start."},
};
enum { ROW_COUNT = sizeof ROWS / sizeof ROWS[0] };

static json_t *list_variables(void)
{
    json_t *names = json_object();
    for (size_t i = 0; environ != NULL && environ[i] != NULL; i++) {
        size_t bytes = strcspn(environ[i], "=");
        struct slice start =
            slice_first(secret_trim(slice_of(environ[i], bytes)), strlen("MINIO_"));
        if (!slice_equal_nocase(start, SLICE_LITERAL("MINIO_")) ||
            command_variable_is_empty(environ[i]))
            continue;
        AUTO_STRING name = slice_to_text(slice_of(environ[i], bytes));
        json_t *spelling = json_string_nocheck(name);
        if (fnmatch("MINIO_*_FILE", name, 0) == 0)
            name[bytes - strlen("_FILE")] = '\0';
        (void)json_object_set_new_nocheck(names, name, spelling); /* only memory can fail */
    }
    return names;
}

static enum err apply_row(struct translation *run, const struct row *row)
{
    AUTO_STRING patterns = mem_format("%s", row->names);
    for (char *rest = patterns; rest != NULL;) {
        const char *pattern = strsep(&rest, " ");
        json_auto_t *names = json_copy(run->unused);
        for (void *at = json_object_iter(names); at != NULL;
             at = json_object_iter_next(names, at)) {
            if (fnmatch(pattern, json_object_iter_key(at), 0) == 0)
                TRY(row->translate(run, row, json_object_iter_key(at)));
        }
    }
    return OK;
}

static void warn_of_unused(json_t *unused)
{
    AUTO_VALUE(bytes) list = {.max = WARNING_BYTES_MAX};
    for (void *at = json_object_iter(unused); at != NULL; at = json_object_iter_next(unused, at))
        bytes_append_format(&list, " %s", json_string_value(json_object_iter_value(at)));
    if (list.bytes > 0)
        command_warn("these variables of MinIO have no effect, or are overridden:%.*s",
                     SLICE_PRINT(bytes_slice(&list)));
}

enum err minio_variables_apply(struct server_options *options, struct command_line *line)
{
    json_auto_t *given = list_variables(); /* before secrets are wiped */
    json_auto_t *unused = json_copy(given);
    struct translation run = {.options = options, .line = line, .unused = unused};
    for (size_t i = 0; i < ROW_COUNT; i++) {
        /* The URLs need the port, which earlier rows set, and the parity needs the drives. */
        if (ROWS[i].translate == set_parity && options->acts_as_minio)
            TRY(minio_cluster_find_hosts(options, line));
        if (ROWS[i].translate != NULL)
            TRY(apply_row(&run, &ROWS[i]));
    }
    TRY(minio_spelling_check(line->command, given));
    warn_of_unused(unused);
    return OK;
}

void minio_variables_print(FILE *out)
{
    json_auto_t *rows = json_array();
    for (const struct row *row = ROWS; row < ROWS + ROW_COUNT; row++) {
        const char *when = row->translate == refuse_if_on    ? " if it is on"
                           : row->translate == refuse_if_off ? " if it is off"
                           : row->translate == refuse        ? ""
                                                             : NULL;
        AUTO_STRING help = when != NULL ? mem_format("Stops the start%s: %s.", when, row->help)
                           : row->help != NULL ? mem_format("%s", row->help)
                                               : mem_format("Sets --%s.", row->flag);
        (void)json_array_append_new(rows, json_pack("[s, s]", row->names, help)); /* only memory */
    }
    (void)json_dumpf(rows, out, 0); /* the reader rejects truncated JSON */
}

/* --- the file of variables --- */

/* A shell drops it, but MinIO takes it for part of the value. */
static bool has_comment(struct slice value)
{
    for (size_t i = 1; i < value.bytes; i++) {
        if (value.data[i] == '#' && isblank(value.data[i - 1]))
            return true;
    }
    return false;
}

/* Returns what is wrong with the line, or NULL. */
static const char *load_line(struct slice line)
{
    line = secret_trim(line);
    if (line.bytes == 0 || line.data[0] == '#')
        return NULL;
    if (slice_starts_with(line, SLICE_LITERAL("export ")) ||
        slice_starts_with(line, SLICE_LITERAL("export\t")))
        line = slice_skip(line, strlen("export "));
    size_t equals = slice_find(line, '=');
    struct slice value = slice_trim(slice_skip(line, equals + 1));
    if (value.bytes >= 2 && (value.data[0] == '"' || value.data[0] == '\'') &&
        value.data[value.bytes - 1] == value.data[0])
        value = slice_of(value.data + 1, value.bytes - 2);
    else if (has_comment(slice_skip(line, equals + 1)))
        return "may end in a comment; move that to a line of its own, or quote the whole value";
    AUTO_STRING name = slice_to_text(secret_trim(slice_first(line, equals)));
    char *text = slice_to_text(value);
    bool loaded = equals < line.bytes && fnmatch("*[![:alnum:]_.-]*", name, 0) == FNM_NOMATCH &&
                  setenv(name, text, 1) == 0;
    secret_free(text);
    return loaded ? NULL : "is not NAME=VALUE";
}

enum err minio_variables_load_file(const struct command *command)
{
    AUTO_STRING path = slice_to_text(secret_trim(slice_of_text(getenv(ENV_FILE))));
    struct stat status;
    char *text = NULL;
    const char *cause = NULL;
    (void)unsetenv(ENV_FILE); /* the name is valid */
    /* MinIO's image names config.env whether it exists or not. */
    if (path[0] == '\0' ||
        (strcmp(path, "config.env") == 0 && lstat(path, &status) != 0 && errno == ENOENT) ||
        (stat(path, &status) == 0 && S_ISREG(status.st_mode) && status.st_size == 0))
        return OK;
    if (secret_file_read_verbatim(path, &text, &cause) != OK)
        return command_refuse(command, "cannot read the file named by " ENV_FILE ": %s", cause);
    const char *fault = NULL;
    unsigned number = 0;
    for (struct slice rest = slice_of_text(text); fault == NULL && rest.bytes > 0; number++) {
        struct slice line = slice_first(rest, strcspn((const char *)rest.data, "\r\n"));
        rest = slice_skip(rest, line.bytes);
        rest = slice_skip(rest, slice_starts_with(rest, SLICE_LITERAL("\r\n")) ? 2 : 1);
        fault = load_line(line);
    }
    secret_free(text);
    if (fault != NULL)
        return command_refuse(command, "cannot read the file named by " ENV_FILE ": line %u %s",
                              number, fault);
    (void)unsetenv(ENV_FILE); /* the file may have set it again */
    return OK;
}
