/* See server_settings.h. */
#include "server_settings.h"

#include "base/mem.h"

#include <inttypes.h>
#include <sys/utsname.h>

enum { TEXT_BYTES_MAX = 16 << 10 };

static void add_text(struct bytes *out, const char *name, const char *text)
{
    bytes_append_format(out, "%s: %s\n", name, text != NULL ? text : "none");
}

#define ADDRESS(field) add_text(&text, #field, options->field)
#define NUMBER(field) bytes_append_format(&text, #field ": %" PRIu64 "\n", (uint64_t)options->field)
#define IS_SET(field) add_text(&text, #field, options->field ? "set" : "not set")

char *server_settings_describe(const struct server_options *options)
{
    AUTO_VALUE(bytes) text = {.max = TEXT_BYTES_MAX};
    struct utsname system = {0};
    (void)uname(&system); /* cannot fail */
    add_text(&text, "version", SHALE_VERSION);
    add_text(&text, "kernel", system.release);
    add_text(&text, "machine", system.machine);
    ADDRESS(address);
    ADDRESS(admin_address);
    ADDRESS(console_address);
    ADDRESS(webhdfs_address);
    ADDRESS(gcs_address);
    ADDRESS(website_address);
    NUMBER(roles);
    NUMBER(directory_count);
    NUMBER(fast_drive_count);
    NUMBER(metadata_drive_count);
    NUMBER(cluster.count);
    NUMBER(data_shards);
    NUMBER(parity_shards);
    NUMBER(resources.memory_bytes);
    NUMBER(resources.body_bytes);
    NUMBER(resources.cache_bytes);
    NUMBER(resources.reactor_count);
    NUMBER(resources.connections_max);
    NUMBER(io_way);
    NUMBER(rebalance_delay_s);
    NUMBER(domain_count);
    IS_SET(region);
    IS_SET(tls_cert);
    IS_SET(admin_tls_cert);
    IS_SET(admin_requires_credentials);
    IS_SET(cluster_plain);
    IS_SET(encrypt_by_default);
    IS_SET(sign_in.ldap.server);
    IS_SET(console_client_id);
    IS_SET(provision);
    IS_SET(import_minio);
    IS_SET(acts_as_minio);
    IS_SET(request_log);
    NUMBER(audit_target_count);
    IS_SET(audit_queue_dir);
    IS_SET(accept_loss);
    IS_SET(auto_recover);
    IS_SET(drive_sleep);
    IS_SET(hold_upgrade);
    return slice_to_text(bytes_slice(&text));
}
