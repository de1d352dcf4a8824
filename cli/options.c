/* See options.h. */
#include "options.h"

#include "admin_guard.h"
#include "base/bytes.h"
#include "base/choice.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/slice.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "erasure/codec.h"
#include "expand.h"
#include "gateway/expiry.h"
#include "gateway/fetch.h"
#include "kms_flags.h"
#include "minio_options.h"
#include "runtime/runtime.h"
#include "s3/cors.h"
#include "s3/website.h"
#include "s3_endpoint.h"
#include "sign_in_flags.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

/* --- values that need more than FLAG_FIELD --- */

static enum err set_trusted_proxy(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    struct slice item;
    if (!value->repeated)
        options->proxies.range_count = 0; /* the flag replaces the variable */
    enum err err = trusted_proxies_add(&options->proxies, slice_of_text(value->text), &item);
    if (err == OK)
        return OK;
    static_assert(TRUSTED_PROXIES_MAX == 128, "the message names the limit");
    if (err == ERR_LIMIT)
        return flag_refuse(value, "at most 128 addresses and ranges");
    AUTO_STRING text = slice_to_text(item);
    struct flag_value malformed = *value;
    malformed.text = text;
    return flag_refuse(&malformed, "an IP address or a CIDR range, as in 10.0.0.0/8,fd00::/8");
}

static enum err set_trusted_proxy_headers(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    if (trusted_proxies_set_headers(&options->proxies, slice_of_text(value->text)) != OK)
        return flag_refuse(value, "a list of Forwarded, X-Forwarded-For and X-Forwarded-Proto that "
                                  "includes one of the first two");
    return OK;
}

static enum err set_region(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    if (value->text[0] == '\0' || strlen(value->text) > 64)
        return flag_refuse(value, "a region name of 1 to 64 characters");
    if (strchr(value->text, '/') != NULL) /* it separates the parts of a credential scope */
        return flag_refuse(value, "a region name without '/'");
    if (strpbrk(value->text, "\"'#") != NULL) /* a file of variables has kept them */
        return flag_refuse(value, "a region name without quotes or a comment");
    options->region = value->text;
    return OK;
}

/* Remove the first item from a comma-separated list. */
static struct slice next_item(struct slice *rest)
{
    struct slice item = slice_first(*rest, slice_find(*rest, ','));
    *rest = slice_skip(*rest, item.bytes + 1);
    return slice_trim(item);
}

/* The copies live as long as the process. */
static enum err add_names(const struct flag_value *value, const char **names, uint32_t *count)
{
    static_assert(OPTIONS_DOMAINS_MAX == 16, "the message names the limit");
    for (struct slice rest = slice_of_text(value->text); rest.bytes > 0;) {
        struct slice name = next_item(&rest);
        if (name.bytes == 0)
            continue;
        if (*count == OPTIONS_DOMAINS_MAX)
            return flag_refuse(value, "at most 16 names");
        names[(*count)++] = slice_to_text(name);
    }
    return OK;
}

/* Like add_names, for names that are compared with the Host header. An unusable name is not an
 * error, because earlier releases started with it. */
static enum err add_host_names(const struct flag_value *value, bool allows_port, const char **names,
                               uint32_t *count)
{
    uint32_t first = *count;
    TRY(add_names(value, names, count));
    for (uint32_t i = first; i < *count; i++) {
        const char *colon = strchr(names[i], ':');
        bool has_port = colon != NULL && strchr(colon + 1, ':') == NULL; /* not IPv6 */
        if ((has_port && !allows_port) || strpbrk(names[i], "/* ") != NULL)
            command_warn("the host name '%s' matches no request; give it without a scheme, port, "
                         "path or wildcard",
                         names[i]);
    }
    return OK;
}

static enum err set_domain(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return add_host_names(value, true, options->domains, &options->domain_count);
}

/* Like add_names, but each must be `expected`, and the flag replaces the variable. */
static enum err set_names(const struct flag_value *value, bool (*is_valid)(struct slice),
                          const char *expected, const char **names, uint32_t *count)
{
    while (!value->repeated && *count > 0)
        mem_free((void *)(uintptr_t)names[--*count]);
    TRY(add_names(value, names, count));
    for (uint32_t i = 0; i < *count; i++) {
        struct flag_value item = *value;
        item.text = names[i];
        if (!is_valid(slice_of_text(names[i])))
            return flag_refuse(&item, expected);
    }
    return OK;
}

static bool is_local_path(struct slice text)
{
    return text.bytes > 0 && text.data[0] != '-' &&
           !slice_starts_with(text, SLICE_LITERAL("http://")) &&
           !slice_starts_with(text, SLICE_LITERAL("https://"));
}

static enum err set_fast_drive(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return set_names(value, is_local_path, "a local directory", options->fast_patterns,
                     &options->fast_pattern_count);
}

static enum err set_metadata_drive(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return set_names(value, is_local_path, "a local directory", options->metadata_patterns,
                     &options->metadata_pattern_count);
}

static enum err set_cors_origin(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return set_names(
        value, cors_origin_pattern_valid,
        "'*', or an origin in lower case and without a path, such as https://app.example.org",
        options->cors_origins, &options->cors_origin_count);
}

static enum err set_audit_target(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return set_names(value, event_target_name_is_valid,
                     "the name of a target that `shale admin targets add` creates",
                     options->audit_names, &options->audit_name_count);
}

static enum err set_website_domain(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return set_names(value, website_domain_valid,
                     "a domain without a scheme, port or wildcard, such as sites.example.org",
                     options->website_domains, &options->website_domain_count);
}

static enum err set_admin_host(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return add_host_names(value, false, options->admin_hosts, &options->admin_host_count);
}

static enum err set_redundancy(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    struct slice text = slice_of_text(value->text);
    size_t plus = slice_find(text, '+');
    uint64_t data = 0;
    uint64_t parity = 0;
    if (plus == text.bytes ||
        text_parse_u64(slice_first(text, plus), CODEC_DATA_SHARDS_MAX, &data) != OK ||
        text_parse_u64(slice_skip(text, plus + 1), CODEC_PARITY_SHARDS_MAX, &parity) != OK ||
        data == 0)
        return flag_refuse(value, "K+M with K from 1 to 16 and M from 0 to 8");
    options->data_shards = (uint8_t)data;
    options->parity_shards = (uint8_t)parity;
    return OK;
}

/* The syntax of Kubernetes label values, which is safe in logs, JSON and metric labels. */
static enum err parse_label(const struct flag_value *value, char out[HOST_LABEL_BYTES])
{
    size_t bytes =
        strspn(value->text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
    if (bytes == 0 || bytes >= HOST_LABEL_BYTES || value->text[bytes] != '\0')
        return flag_refuse(value, "1 to 63 letters, digits, '-', '_' or '.'");
    memcpy(out, value->text, bytes + 1);
    return OK;
}

static enum err set_zone(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return parse_label(value, options->location.zone);
}

static enum err set_rack(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    return parse_label(value, options->location.rack);
}

static enum err set_io(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    bool known = io_way_named(value->text, &options->io_way);
    assert(known); /* the parser has checked the choices */
    return OK;
}

static enum err set_pack_mode(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    options->pack.mode = strcmp(value->text, "always") == 0  ? PACK_MODE_ALWAYS
                         : strcmp(value->text, "never") == 0 ? PACK_MODE_NEVER
                                                             : PACK_MODE_AUTO;
    return OK;
}

static enum err set_log_level(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    bool known = log_level_parse(value->text, &options->log_level);
    assert(known); /* the parser has checked the choices */
    return OK;
}

static enum err parse_duration(const struct flag_value *value, uint64_t *out_ms)
{
    uint64_t seconds = 0;
    if (duration_parse(value->text, &seconds) != OK)
        return flag_refuse(value, "a duration such as 90m, 12h or 7d");
    *out_ms = seconds * 1000;
    return OK;
}

static enum err set_idle_upload(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    options->idle_upload_ms = EXPIRY_NEVER;
    if (choice_is(value->text, "never") || choice_is_none(value->text))
        return OK;
    return parse_duration(value, &options->idle_upload_ms);
}

static enum err set_idle_upload_interval(void *settings, const struct flag_value *value)
{
    return parse_duration(value, &((struct server_options *)settings)->idle_upload_interval_ms);
}

static enum err add_host(void *context, const char *address)
{
    return host_list_add(context, slice_of_text(address));
}

enum err options_parse_hosts(const struct flag_value *value, struct host_list *hosts)
{
    enum err err = OK;
    hosts->count = 0;
    for (struct slice rest = slice_of_text(value->text); rest.bytes > 0 && err == OK;) {
        AUTO_STRING pattern = slice_to_text(next_item(&rest));
        if (pattern[0] != '\0')
            err = expand_ranges(pattern, CLUSTER_HOSTS_MAX + 1, add_host, hosts);
    }
    static_assert(CLUSTER_HOSTS_MAX == 128, "the message names the limit");
    if (err == ERR_LIMIT)
        return flag_refuse(value, "at most 128 hosts");
    if (err == ERR_EXISTS)
        return flag_refuse(value, "each host only once");
    if (err != OK || hosts->count == 0)
        return flag_refuse(value, "HOST:PORT of each host, as in 's{1...3}.lan:9100'");
    return OK;
}

static enum err set_cluster(void *settings, const struct flag_value *value)
{
    return options_parse_hosts(value, &((struct server_options *)settings)->cluster);
}

const char *options_take_secret(const char *text)
{
    size_t bytes = strlen(text);
    char *copy = OPENSSL_secure_malloc(bytes + 1);
    if (copy == NULL)
        return text; /* longer than any valid secret */
    memcpy(copy, text, bytes + 1);
    OPENSSL_cleanse((void *)(uintptr_t)text, bytes); /* the environment is writable */
    return copy;
}

char *options_keep(struct server_options *options, char *text)
{
    assert(options->kept_count < OPTIONS_KEPT_MAX);
    return options->kept[options->kept_count++] = text;
}

static enum err set_kms_provider(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    options->kms.provider = strcmp(value->text, "vault") == 0  ? KMS_PROVIDER_VAULT
                            : strcmp(value->text, "file") == 0 ? KMS_PROVIDER_FILE
                                                               : KMS_PROVIDER_GENERATED;
    return OK;
}

static enum err set_root_password(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    options->root_password = options_take_secret(value->text);
    return OK;
}

static enum err set_cluster_secret(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    options->cluster_secret = options_take_secret(value->text);
    return OK;
}

static enum err set_metrics_token(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    if (!admin_guard_is_token(value->text))
        return flag_refuse(value, "32 to 256 ASCII characters without spaces, for example from "
                                  "`openssl rand -hex 32`");
    options->metrics_token = options_take_secret(value->text);
    return OK;
}

static enum err set_console_client_secret(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    options->console_client_secret = options_take_secret(value->text);
    return OK;
}

static enum err set_console_s3_url(void *settings, const struct flag_value *value)
{
    struct server_options *options = settings;
    struct s3_endpoint endpoint;
    if (!s3_endpoint_parse(value->text, &endpoint))
        return flag_refuse(value, "a URL without a path, such as https://s3.example.org");
    options->console_s3_url = value->text;
    return OK;
}

/* Keeping only the last value would silently drop what the others declare. */
static enum err refuse_repetition(void *settings, const struct flag_value *value)
{
    (void)settings;
    return value->repeated ? flag_refuse(value, "the flag only once") : OK;
}

static enum err warn_of_no_effect(void *settings, const struct flag_value *value)
{
    (void)settings;
    command_warn("%s is a flag of MinIO that has no effect", value->source);
    return OK;
}

/* --- the table --- */

#define FIELD(member) FLAG_FIELD(struct server_options, member)

/* The scopes of the rows. Work that the coordinator does belongs to the meta role, because the
 * coordinator is the host of the Raft leader. */
enum {
    GATEWAY = HOST_ROLE_GATEWAY,
    STORAGE = HOST_ROLE_STORAGE,
    META = HOST_ROLE_META,
    SERVER_ONLY = HOST_ROLES_ALL + 1,
};

const struct flag server_flags[] = {
    {.heading = "S3 listener", .scope = GATEWAY},
    {.name = "address",
     .value = "HOST:PORT",
     FIELD(address),
     .takes_empty = true,
     .default_value = "127.0.0.1:9000",
     .help = "Address of the S3 API. `:PORT` listens on all interfaces. Port 0 selects a free "
             "port, which is printed."},
    {.name = "tls-cert",
     .value = "FILE",
     FIELD(tls_cert),
     .needs = "tls-key",
     .help = "Serve S3 over HTTPS with this certificate chain (PEM). The certificate and key are "
             "reloaded on SIGHUP and when the files change."},
    {.name = "tls-key",
     .value = "FILE",
     FIELD(tls_key),
     .needs = "tls-cert",
     .help = "Private key for --tls-cert (PEM, unencrypted)."},
    {.name = "domain",
     .value = "NAME",
     .set = set_domain,
     .help = "Base domain for virtual-hosted-style requests. Repeat the flag or separate names "
             "with commas; they are added to those in the variable."},
    {.name = "region",
     .scope = GATEWAY | META,
     .value = "NAME",
     .set = set_region,
     .default_text = "any region",
     .help = "Accept only signatures for this region. Requests that discover it, such as "
             "GetBucketLocation, can also be signed for us-east-1."},
    {.name = "refuse-unsigned-payload",
     FIELD(refuse_unsigned_payload),
     .help = "Reject UNSIGNED-PAYLOAD requests over plain HTTP."},
    {.name = "allow-sse-c-over-http",
     FIELD(allow_sse_c_over_http),
     .help = "Accept SSE-C requests over plain HTTP, which sends their keys in clear."},
    {.name = "refuse-small-chunks",
     FIELD(refuse_small_chunks),
     .help = "Reject aws-chunked bodies with chunks smaller than 8 KiB, as Amazon S3 does."},
    {.name = "refuse-signature-v2",
     FIELD(refuse_signature_v2),
     .help = "Reject requests, presigned URLs and POST forms that use Signature Version 2."},
    {.name = "default-ownership",
     .value = "SETTING",
     FIELD(default_ownership),
     .choices = "BucketOwnerEnforced BucketOwnerPreferred ObjectWriter",
     .default_value = "BucketOwnerEnforced",
     .help = "Object ownership of new buckets whose request names none. "
             "`BucketOwnerEnforced` disables ACLs; `ObjectWriter` and `BucketOwnerPreferred` allow "
             "those such as public-read."},
    {.name = "cors-origin",
     .value = "ORIGIN",
     .set = set_cors_origin,
     .help = "Allow cross-origin requests from this origin to buckets without CORS rules. It can "
             "contain `*`; a bare `*` allows no credentials. Repeat the flag or separate origins "
             "with commas."},

    {.heading = "Admin listener"},
    {.name = "admin-address",
     .value = "HOST:PORT",
     FIELD(admin_address),
     .takes_empty = true,
     .default_value = "127.0.0.1:9001",
     .help = "Address for health checks, metrics and the admin API."},
    {.name = "no-mc-admin",
     .scope = GATEWAY,
     FIELD(no_mc_admin),
     .help = "Refuse mc admin and mc quota commands on the S3 port. Another site with the root "
             "credentials can still pair with this one there, through `/_shale-site/`."},
    {.name = "minio-metrics",
     .scope = GATEWAY,
     .value = "MODE",
     FIELD(minio_metrics),
     .choices = "off jwt public",
     .default_text = "off, and jwt for minio server",
     .help = "Serve `/minio/v2/metrics/cluster` on the S3 port: with `jwt`, for the tokens of `mc "
             "admin prometheus generate`; with `public`, for everyone; with `off`, for nobody."},
    {.name = "admin-host",
     .value = "NAME",
     .set = set_admin_host,
     .help = "Host name to accept besides IP addresses and localhost. Repeat the flag or separate "
             "names with commas; they are added to those in the variable."},
    {.name = "admin-tls-cert",
     .value = "FILE",
     FIELD(admin_tls_cert),
     .needs = "admin-tls-key",
     .help = "Serve the admin listener over HTTPS with this certificate chain (PEM). It is "
             "reloaded on SIGHUP and when the file changes."},
    {.name = "admin-tls-key",
     .value = "FILE",
     FIELD(admin_tls_key),
     .needs = "admin-tls-cert",
     .help = "Private key for --admin-tls-cert (PEM, unencrypted)."},
    {.name = "admin-require-credentials",
     FIELD(admin_requires_credentials),
     .help = "Require credentials for every admin route except health checks, even from the local "
             "root user."},

    {.heading = "Web console", .scope = GATEWAY},
    {.name = "console-address",
     .value = "HOST:PORT",
     FIELD(console_address),
     .default_text = "/console/ on the admin listener",
     .help = "Serve the console on a listener of its own, which offers only its pages and sign-in "
             "to clients without credentials. It uses --admin-tls-cert, and can have the port of "
             "the admin listener."},
    {.name = "console-s3-url",
     .value = "URL",
     .set = set_console_s3_url,
     .default_text = "links go through the console",
     .help = "Public URL of the S3 API, for the share and upload links that the console creates."},
    {.name = "console-oidc-client-id",
     .value = "ID",
     FIELD(console_client_id),
     .needs = "web-identity-keys",
     .help = "Offer sign-in through the OpenID Connect provider of --web-identity-issuer, as this "
             "client. Register the console's URL with the provider as the redirect URI."},
    {.name = "no-console", FIELD(no_console), .help = "Do not serve the console."},

    {.heading = "Hadoop", .scope = GATEWAY},
    {.name = "webhdfs-address",
     .value = "HOST:PORT",
     FIELD(webhdfs_address),
     .help =
         "Serve WebHDFS, with the buckets as its top-level directories. It uses the certificate "
         "of --tls-cert. Without TLS, only loopback clients can authenticate."},

    {.heading = "Static websites", .scope = GATEWAY},
    {.name = "website-address",
     .value = "HOST:PORT",
     FIELD(website_address),
     .help = "Serve static websites on a listener of their own. A request addresses a bucket as "
             "BUCKET.DOMAIN, as BUCKET.localhost, or by a host name that is the bucket's name."},
    {.name = "website-domain",
     .value = "NAME",
     .set = set_website_domain,
     .help = "Base domain of websites. Without --website-address, the S3 listener serves its "
             "subdomains as websites. Repeat the flag or separate names with commas."},
    {.name = "website-tls-cert",
     .value = "FILE",
     FIELD(website_tls_cert),
     .needs = "website-tls-key",
     .help = "Serve --website-address over HTTPS with this certificate chain (PEM). It is reloaded "
             "like --tls-cert."},
    {.name = "website-tls-key",
     .value = "FILE",
     FIELD(website_tls_key),
     .needs = "website-tls-cert",
     .help = "Private key for --website-tls-cert (PEM, unencrypted)."},

    {.heading = "Google Cloud Storage", .scope = GATEWAY},
    {.name = "gcs-address",
     .value = "HOST:PORT",
     FIELD(gcs_address),
     .help = "Serve the JSON and XML APIs of Google Cloud Storage on this listener, over HTTPS if "
             "--tls-cert is set. `shale admin key gcs` creates credentials for it."},

    {.heading = "Provisioning", .scope = GATEWAY},
    {.name = "buckets",
     .value = "NAME,...",
     FIELD(buckets),
     .set = refuse_repetition,
     .takes_empty = true,
     .help = "Create these buckets at start-up, unless they exist. The flag cannot be repeated."},
    {.name = "provision",
     .value = "FILE",
     FIELD(provision),
     .set = refuse_repetition,
     .help = "Apply the buckets, users, keys and policies of this YAML or JSON file before serving "
             "requests. The flag cannot be repeated."},

    {.heading = "Data of MinIO"},
    {.name = "import-minio",
     .value = "MODE",
     FIELD(import_minio),
     .choices = "off on partial skip",
     .default_value = "off",
     .help = "What to do if the directories hold data of MinIO. `off` refuses to start. `on` "
             "imports it once, before serving. `partial` also serves if some of it cannot be "
             "imported. `skip` records that it is not to be imported."},
    {.name = "import-opaque-etags",
     FIELD(import_opaque_etags),
     .help = "Import data that only its ETag contradicts, as `shale import --opaque-etags` does."},

    {.heading = "Reverse proxies"},
    {.name = "trusted-proxy",
     .value = "CIDR,...",
     .set = set_trusted_proxy,
     .help = "Addresses and ranges of reverse proxies whose Forwarded, X-Forwarded-For and "
             "X-Forwarded-Proto headers identify the client. The flag can be repeated."},
    {.name = "trusted-proxy-headers",
     .value = "LIST",
     .set = set_trusted_proxy_headers,
     .default_text = "all three",
     .help = "Read only these of the headers Forwarded, X-Forwarded-For and X-Forwarded-Proto, "
             "separated by commas."},

    {.heading = "Redundancy and recovery"},
    {.name = "redundancy",
     .scope = STORAGE,
     .value = "K+M",
     .set = set_redundancy,
     .default_text = "1+0, 1+1, 2+1, 2+2 or 3+2 for one to five drives, and 4+2 for six or more",
     .help = "Store new blocks as K data shards (1 to 16) and M parity shards (0 to 8). In a "
             "cluster, the safest value of any host applies to all."},
    {.name = "compression",
     .scope = GATEWAY,
     .value = "MODE",
     FIELD(compression),
     .choices = "on off",
     .default_text = "on, but off in a store that 0.13 or earlier created",
     .help =
         "Whether this process compresses new objects: `on` or `off`. `shale admin classes set` "
         "overrides it, and applies to the whole cluster."},
    {.name = "drive-sleep",
     .scope = SERVER_ONLY,
     FIELD(drive_sleep),
     .help = "On a single host, leave idle drives alone, so that hard disks can spin down. The "
             "scrub then runs once a day, and a failed drive is noticed only when it is used."},
    {.name = "fast-drive",
     .scope = STORAGE,
     .value = "DIR",
     .set = set_fast_drive,
     .verbatim = true,
     .help = "Use this directory, usually an SSD, as a drive of the fast tier, which stores the "
             "classes that ask for it. Repeat the flag, separate directories with commas, or give "
             "a range such as `/mnt/ssd{1...3}`. In a cluster, a host may have only such drives."},
    {.name = "metadata-drive",
     .scope = STORAGE,
     .value = "DIR",
     .set = set_metadata_drive,
     .verbatim = true,
     .help = "Keep the Raft logs, the metadata stores and the drives' indexes in this directory, "
             "usually an SSD. It takes no shards. Repeat the flag, separate directories with "
             "commas, or give a range such as `/mnt/ssd{1...3}`."},
    {.name = "accept-loss",
     .scope = STORAGE | META,
     FIELD(accept_loss),
     .help = "Start even if more drives are missing than the redundancy tolerates, or if a "
             "cluster host's drives are outdated copies."},
    {.name = "abandon-seal-key",
     .scope = STORAGE | META,
     FIELD(abandon_seal_key),
     .help = "If the seal key is lost, create a new one. Access keys, notification targets, the "
             "backup schedule and objects under the generated master key stop working. So do "
             "replication targets until `shale admin replication set --new-credentials`, and a "
             "pair of sites until `shale admin site add`."},
    {.name = "hold-upgrade",
     .scope = STORAGE | META,
     FIELD(hold_upgrade),
     .help = "Keep the previous release's format until `shale admin upgrade finalize`, so that "
             "that release can still be started. This also applies to new drives."},
    {.name = "wait-if-removed",
     .scope = STORAGE | META,
     FIELD(waits_if_removed),
     .help = "If the drives record that their host was removed, stay running and not ready, so "
             "that a supervisor does not restart the host again and again. The process that first "
             "learns of the removal still exits with status 3."},
    {.name = "auto-recover",
     .scope = SERVER_ONLY,
     FIELD(auto_recover),
     .help = "On a single host, recover the metadata automatically when `shale meta recover` would "
             "lose nothing."},

    {.heading = "Cluster"},
    {.name = "cluster",
     .value = "HOSTS",
     .set = set_cluster,
     .default_text = "a single host",
     .help = "HOST:PORT of every host in the cluster, separated by commas or as a range such as "
             "`s{1...3}.lan:9100`. Use the same list on each host. Requires SHALE_CLUSTER_SECRET."},
    {.name = "cluster-address",
     .scope = STORAGE | META,
     .value = "HOST:PORT",
     FIELD(cluster_address),
     .takes_empty = true,
     .ignored_without = "cluster",
     .default_text = "found by host name",
     .help = "This host's entry in --cluster."},
    {.name = "cluster-plain",
     FIELD(cluster_plain),
     .ignored_without = "cluster",
     .help = "Do not encrypt traffic between hosts. Use it only on a closed network, and on every "
             "host."},
    {.name = "zone",
     .scope = STORAGE | META,
     .value = "NAME",
     .set = set_zone,
     .help = "Zone of this host. Shards and metadata voters are spread across zones."},
    {.name = "rack",
     .scope = STORAGE | META,
     .value = "NAME",
     .set = set_rack,
     .help = "Rack of this host within its zone. Shards and metadata voters are also spread across "
             "racks."},

    {.heading = "Web identity", .scope = GATEWAY},
    WEB_IDENTITY_FLAGS(struct server_options),

    {.heading = "LDAP", .scope = GATEWAY},
    LDAP_FLAGS(struct server_options),

    {.heading = "Encryption keys"},
    KMS_FLAGS(struct server_options),
    {.name = "encrypt-by-default",
     .scope = GATEWAY,
     FIELD(encrypt_by_default),
     .help = "Encrypt new objects with SSE-S3 if neither the request nor the bucket chooses an "
             "encryption. Set it on every process that serves S3."},
    {.name = "kms-provider",
     .value = "NAME",
     .choices = "vault file generated",
     .set = set_kms_provider,
     .default_text = "the first of these that is configured",
     .help = "Source of the master key: `vault`, `file` or `generated`. The other sources are used "
             "only to unwrap."},
    {.name = "kms-cache-seconds",
     .value = "SECONDS",
     FIELD(kms.cache_s),
     .min = 1,
     .max = 86400,
     .default_text = "300",
     .help = "How long a host uses a named key before it needs the master key again."},

    {.heading = "Resources"},
    {.name = "memory",
     .value = "MIB",
     FIELD(resource_settings.memory_mib),
     .min = RESOURCE_MEMORY_MIB_MIN,
     .max = 1 << 24,
     .default_text = "the container's limit, or half of the machine's memory",
     .help = "Memory of the process, in MiB. The sizes of buffers and caches and the numbers of "
             "reactors and connections follow from it."},
    {.name = "reactors",
     .value = "N",
     FIELD(resource_settings.reactor_count),
     .min = 1,
     .max = RESOURCE_REACTORS_MAX,
     .default_text = "one per usable processor, and at most one per 64 MiB of --memory",
     .help = "Number of event loop threads."},
    {.name = "io",
     .value = "METHOD",
     .set = set_io,
     .choices = "auto uring threads",
     .default_value = "auto",
     .help = "Drive I/O method: `uring`, `threads`, or `auto`, which uses io_uring if the kernel "
             "permits it and threads otherwise."},
    {.name = "body-memory",
     .scope = GATEWAY | META,
     .value = "MIB",
     FIELD(resource_settings.body_mib),
     .min = 32,
     .max = 1 << 20,
     .default_text = "a quarter to a half of --memory",
     .help = "Memory for request and response bodies in flight and their parity, in MiB."},
    {.name = "cache-memory",
     .scope = STORAGE | META,
     .value = "MIB",
     FIELD(resource_settings.cache_mib),
     .min = 8,
     .max = 1 << 20,
     .default_text = "about an eighth of --memory",
     .help = "Memory for caching metadata and small objects, in MiB."},
    {.name = "raft-segment-size",
     .scope = META,
     .value = "MIB",
     FIELD(raft_segment_mib),
     .min = 8, /* an entry can have 4 MiB, and must fit into half a segment */
     .max = 256,
     .default_text = "from 2 to 64, by the load and the size of the drive",
     .help = "Size of a segment of the metadata log, in MiB. Each replica preallocates three, and "
             "keeps up to 16 for replicas that lag."},
    {.name = "rebalance-delay",
     .scope = META,
     .value = "SECONDS",
     FIELD(rebalance_delay_s),
     .max = 30 * 86400,
     .default_value = "600",
     .help = "How long drives and hosts must be unchanged before data is moved only to balance it "
             "or to change its profile. Data that lacks redundancy never waits."},
    {.name = "pack",
     .scope = META,
     .value = "MODE",
     .set = set_pack_mode,
     .choices = "auto always never",
     .default_value = "auto",
     .help = "When objects of 1 to 16 KiB move from the metadata into shared blocks: `always`, "
             "`never`, or `auto`, which requires that blocks take less space and tolerate as many "
             "failures."},
    {.name = "pack-delay",
     .scope = META,
     .value = "SECONDS",
     FIELD(pack.delay_s),
     .min = 1,
     .max = 30 * 86400,
     .default_value = "600",
     .help = "Age from which a small object is packed, once a bucket has 256 KiB of them."},
    {.name = "source-connections",
     .scope = GATEWAY,
     .value = "N",
     FIELD(source_connections_max),
     .min = 1,
     .max = 1 << 20,
     .default_text = "512, or three quarters of the connections that --memory allows",
     .help = "Maximum connections per client address and reactor. Behind a trusted proxy, it "
             "limits each client's concurrent requests instead."},

    {.heading = "Idle multipart uploads", .scope = GATEWAY | META},
    {.name = "abort-idle-uploads",
     .value = "DURATION",
     .set = set_idle_upload,
     .default_text = "`1d` for a store that was created in MinIO's place, otherwise `never`",
     .help = "Abort an upload that has received no data for this long, unless a lifecycle rule "
             "covers it. `never` turns that off. Give all hosts the same value."},
    {.name = "idle-upload-interval",
     .value = "DURATION",
     .set = set_idle_upload_interval,
     .default_text = "an hour, or less with a limit below a day",
     .help = "How often to look for such uploads. It makes `1d` the default of "
             "--abort-idle-uploads for any store."},

    {.heading = "Logging and testing"},
    {.name = "log-level",
     .value = "LEVEL",
     .set = set_log_level,
     .choices = "error warn info debug",
     .default_value = "info",
     .help = "Least severe level to log: `error`, `warn`, `info` or `debug`."},
    {.name = "request-log",
     .scope = GATEWAY | META,
     .value = "FILE",
     FIELD(request_log),
     .help = "Log each S3 request to this file as a line of JSON; `-` is standard output."},
    {.name = "audit-target",
     .value = "NAME",
     .set = set_audit_target,
     .help = "Send the records of all requests and administrative changes to this notification "
             "target. Repeat the flag or separate names with commas."},
    {.name = "audit-queue-dir",
     .value = "DIR",
     FIELD(audit_queue_dir),
     .help = "Keep the records that an --audit-target has yet to confirm in this directory, so "
             "that they survive a restart."},
    {.name = "lifecycle-day",
     .scope = GATEWAY | META,
     .value = "SECONDS",
     FIELD(lifecycle_day_s),
     .min = 1,
     .max = 86400,
     .default_text = "86400",
     .help = "Length of a day in lifecycle rules. Shorten it only to test rules."},

    {.heading = "Flags of MinIO"},
    {.name = "certs-dir",
     .letter = 'S',
     .scope = GATEWAY,
     .value = "DIR",
     FIELD(certs_directory),
     .default_text = "for `minio server`, `.minio/certs` in `HOME`, or `/certs`",
     .help = "Take --tls-cert, --admin-tls-cert and their keys from `public.crt` and `private.key` "
             "in this directory. Outgoing connections trust `public.crt` and the files in `CAs` "
             "besides the system's authorities. Only `minio server` accepts a directory with "
             "neither."},
    {.name = "config-dir",
     .letter = 'C',
     .scope = GATEWAY,
     .value = "DIR",
     FIELD(config_directory),
     .help = "Like --certs-dir with the subdirectory `certs`."},
    {.name = "quiet", FIELD(quiet), .help = "Like `--log-level warn`."},
    {.name = "json", .set = warn_of_no_effect, .help = "Only draws a warning."},
    {.name = "anonymous", .set = warn_of_no_effect, .help = "Only draws a warning."},
    {.name = "ftp", .value = "SETTING", .set = warn_of_no_effect, .help = "Only draws a warning."},
    {.name = "sftp", .value = "SETTING", .set = warn_of_no_effect, .help = "Only draws a warning."},

    {.heading = "Variables without a flag"},
    {.variable = "SHALE_ROOT_USER",
     FIELD(root_user),
     .has_file = true,
     .takes_empty = true,
     .help = "Root access key, 3 to 128 characters. Without it and SHALE_ROOT_PASSWORD, the first "
             "start generates random credentials and prints the path of their file."},
    {.variable = "SHALE_ROOT_PASSWORD",
     .set = set_root_password,
     .secret = true,
     .takes_empty = true,
     .help = "Root secret key, 8 to 128 characters."},
    {.variable = "SHALE_CLUSTER_SECRET",
     .set = set_cluster_secret,
     .secret = true,
     .verbatim = true,
     .help =
         "Secret that admits a host to the cluster: 32 to 256 characters, the same on each host."},
    {.variable = "SHALE_METRICS_TOKEN",
     .set = set_metrics_token,
     .secret = true,
     .help = "Bearer token that can read this host's metrics and nothing else, also without a "
             "quorum: 32 to 256 characters."},
    KMS_VARIABLES(struct server_options),
    {.variable = "SHALE_CONSOLE_OIDC_CLIENT_SECRET",
     .scope = GATEWAY,
     .set = set_console_client_secret,
     .secret = true,
     .help = "Secret of --console-oidc-client-id. Leave it unset for a public client."},
    SIGN_IN_VARIABLES(struct server_options, GATEWAY),
    {0},
};
