/* The settings of `shale server`, of its separate roles, and of `shale doctor`. */
#pragma once
#include "base/err.h"
#include "base/host_role.h"
#include "base/log.h"
#include "cluster/host_list.h"
#include "command.h"
#include "gateway/audit_queue.h"
#include "gateway/forwarded.h"
#include "gateway/gateway.h"
#include "gateway/sign_in_options.h"
#include "node/credentials.h"
#include "pack_options.h"
#include "resource_plan.h"
#include "runtime/runtime.h"
#include "storaged/server.h"
#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    OPTIONS_DIRECTORIES_MAX = 64,
    OPTIONS_DOMAINS_MAX = 16,
    OPTIONS_KEPT_MAX = 32,
};

struct server_options {
    uint32_t roles;            /* of enum host_role; 0: all */
    const char *address;       /* S3; NULL without the gateway role */
    const char *admin_address; /* health and metrics */
    const char *tls_cert;      /* PEM files: S3 over HTTPS; both or NULL */
    const char *tls_key;
    const char *admin_tls_cert; /* the same for the admin listener */
    const char *admin_tls_key;
    bool admin_requires_credentials;
    bool admin_is_local; /* it shares the console's address, but serves only loopback clients */
    bool no_console;
    bool no_mc_admin;
    const char *minio_metrics;
    const char *console_address; /* NULL: the console is on the admin listener */
    const char *console_s3_url;
    const char *console_client_id, *console_client_secret; /* for OpenID Connect */
    const char *webhdfs_address;                           /* NULL: off */
    const char *website_address; /* NULL: websites are on the S3 listener, if they have a domain */
    const char *website_tls_cert, *website_tls_key;
    const char *website_domains[OPTIONS_DOMAINS_MAX];
    uint32_t website_domain_count;
    struct trusted_proxies proxies;
    const char *gcs_address; /* NULL: off */
    const char *root_user;
    const char *root_password;
    const char *metrics_token; /* NULL: none */
    struct initial_credentials initial_root;
    const char *provision;    /* a file, or NULL */
    const char *buckets;      /* separated by commas, or NULL */
    const char *import_minio; /* see import_record.h */
    bool import_opaque_etags;
    const char *region;
    const char *domains[OPTIONS_DOMAINS_MAX];
    uint32_t domain_count;
    const char *admin_hosts[OPTIONS_DOMAINS_MAX]; /* names of the admin listener */
    uint32_t admin_host_count;
    const char *directories[OPTIONS_DIRECTORIES_MAX]; /* the drives; see data_directory.h */
    uint32_t directory_count;                         /* of the ordinary drives */
    uint32_t fast_drive_count, metadata_drive_count;  /* these follow them in `directories` */
    const char *fast_patterns[OPTIONS_DOMAINS_MAX];
    uint32_t fast_pattern_count;
    const char *metadata_patterns[OPTIONS_DOMAINS_MAX];
    uint32_t metadata_pattern_count;
    const char *compression;            /* "on", "off" or NULL */
    uint8_t data_shards, parity_shards; /* of new blocks; 0 and 0 = by the number of drives */
    struct host_location location;
    bool accept_loss;
    bool abandon_seal_key;
    bool hold_upgrade;
    bool waits_if_removed;
    bool auto_recover;
    bool drive_sleep;
    struct resource_settings resource_settings;
    struct resource_plan resources;
    enum io_way io_way;
    uint32_t rebalance_delay_s;
    struct pack_options pack;
    uint64_t raft_segment_mib;                        /* 0: the default */
    uint64_t lifecycle_day_s;                         /* 0: a day */
    uint64_t idle_upload_ms, idle_upload_interval_ms; /* gateway/expiry.h */
    uint32_t source_connections_max;                  /* per reactor; 0 = the default */
    struct sign_in_options sign_in;
    struct kms_config kms;
    bool refuse_unsigned_payload;
    bool allow_sse_c_over_http;
    bool refuse_small_chunks;
    bool refuse_signature_v2;
    bool encrypt_by_default;
    const char *default_ownership;
    const char *cors_origins[OPTIONS_DOMAINS_MAX];
    uint32_t cors_origin_count;
    struct host_list cluster; /* count 0: this host alone */
    const char *cluster_address;
    const char *cluster_secret;
    bool cluster_plain; /* no encryption between hosts */
    enum log_level log_level;
    const char *request_log; /* a file, or "-"; NULL: none */
    const char *audit_names[OPTIONS_DOMAINS_MAX];
    uint32_t audit_name_count;
    const char *audit_queue_dir;                                /* of those; NULL: none */
    struct audit_target audit_targets[2 * OPTIONS_DOMAINS_MAX]; /* MinIO's, and then those */
    uint32_t audit_target_count;

    bool acts_as_minio;  /* run as `minio server` */
    bool root_is_minios; /* root_user and root_password come from MinIO's variables */
    bool lacks_secret;   /* cluster_secret is one that anyone can derive */
    bool quiet;
    const char *certs_directory, *config_directory;
    json_t *minio_provision; /* a provisioning document from MinIO's variables, or NULL */
    json_t *minio_hosts;     /* owns the operands that were taken from URLs */
    /* If URLs name several hosts: operands for an import of all their drives. Otherwise NULL. */
    const char *minio_mounts;

    char *kept[OPTIONS_KEPT_MAX];
    uint32_t kept_count;
};

/* Fills a struct server_options. Its strings live as long as the process. The scope of a row, and
 * of a command that takes the table, is a set of roles. */
extern const struct flag server_flags[];

/* The `derive` of these commands: translate MinIO's settings. */
enum err server_options_derive(void *settings, struct command_line *line);

/* After command_parse: add the directories and check the settings that depend on each other.
 * ERR_INVALID after a usage error has been printed. */
enum err server_options_complete(struct server_options *options, const struct command_line *line);

/* Takes a computed value of a setting, and returns it. The input cannot raise their number. */
char *options_keep(struct server_options *options, char *text);
/* Move a secret out of the environment, which core dumps and /proc expose, into memory that they
 * omit. The copy lives as long as the process. */
const char *options_take_secret(const char *text);

/* The value of --cluster. ERR_INVALID after a usage error has been printed. */
enum err options_parse_hosts(const struct flag_value *value, struct host_list *hosts);

/* The ordinary, fast and metadata drives. */
static inline uint32_t options_drive_count(const struct server_options *options)
{
    return options->directory_count + options->fast_drive_count + options->metadata_drive_count;
}
