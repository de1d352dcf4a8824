/* See server.h. Order of start: admin listener (live), node, S3 listener (ready); of the end:
 * S3 listener, node, admin. */
#include "server.h"

#include "admin.h"
#include "admin_report.h"
#include "base/drive_path.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "base/log_redirect.h"
#include "base/mem.h"
#include "console_listener.h"
#include "data_directory.h"
#include "extra_listeners.h"
#include "failed_start.h"
#include "gateway/cluster_dialect.h"
#include "gateway/cross_origin_refusal.h"
#include "gateway/expiry.h"
#include "gateway/http.h"
#include "gateway/http_transport.h"
#include "gateway/proxy_filter.h"
#include "gateway/target_transport.h"
#include "mc_api.h"
#include "meta/survivor.h"
#include "minio_health.h"
#include "node/health.h"
#include "node/maintenance.h"
#include "node/node.h"
#include "places.h"
#include "preflight.h"
#include "process_metrics.h"
#include "request_log.h"
#include "runtime/idle.h"
#include "runtime/runtime.h"
#include "server_output.h"
#include "server_settings.h"
#include "site.h"
#include "spare_memory.h"
#include "startup_import.h"
#include "startup_plans.h"
#include "storaged/add_drive.h"
#include "version.h"
#include "waiting_listener.h"
#include "website_listener.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    DRAIN_SECONDS_MAX = 20,
    FENCED_DRAIN_SECONDS_MAX = 1,
    REMOVED_DRAIN_SECONDS_MAX = 120, /* the cluster waits for 180 s */
    EXIT_FLUSH_MS = 5000,            /* for all outputs together */
    LAST_LINES_MS = 1000,            /* the part of it that the request log leaves to the others */
    AUDIT_DRAIN_MS = 3000,
    FENCE_POLL_MS = 200,
    WAKE_GRID_MS = 200, /* four Raft ticks, which is as many as a replica makes up for */
    DESCRIPTORS_KEPT_MAX = 8192,
};

struct server {
    const struct server_options *options;
    struct runtime *runtime;
    struct kv_provider *kv;
    struct metrics *metrics;
    struct request_log *requests; /* NULL: none */
    struct report_sources report;
    struct startup_plans plans;
    struct admin admin;
    struct admin_drives drives;
    struct startup_import import;
    struct http_server *admin_listener;
    struct console_listener console;
    struct waiting_listener waiting;
    struct mc_api *mc;
    struct node *node; /* that the S3 listener serves */
    struct extra_listeners extras;
    struct gauge *fibers;
    struct gauge *pool_used, *pool_reserved, *pool_waiting;
    struct gauge *active;
    sigset_t signals; /* read from signal_fd */
    int signal_fd;
    enum err result;
    struct meta_commits commits;          /* node_options.commits */
    _Atomic bool restart_requested;       /* by an administrator */
    bool restarts;                        /* the node, which was fenced or asked to */
    char *bound_address;                  /* of the S3 listener, once port 0 was resolved */
    char *unfit[OPTIONS_DIRECTORIES_MAX]; /* see places.h */
    uint32_t descriptors_kept;            /* clients leave them to drives */
    uint32_t connections_max; /* that memory and descriptors allow, on all reactors together */
    bool was_removed;         /* from the cluster, while it ran */
};

static void serve_client(struct io *io, void *context, struct exchange *exchange)
{
    struct server *server = context;
    struct node *node = server->node;
    if (server->restart_requested) {
        /* A script that waits for the restart must not take the old node for the new one. */
        exchange_header_text(exchange, "Retry-After", "1");
        (void)exchange_respond(io, exchange, 503, slice_of(NULL, 0)); /* the client left */
        return;
    }
    directory_watch_wait(io, server->plans.watch);
    if (website_listener_intercept(io, node, server->options, exchange))
        return;
    if (!minio_health_serve(io, node, exchange) && !mc_api_serve(io, server->mc, exchange) &&
        !site_serve(io, node_site(node), exchange))
        gateway_serve(io, node_gateway(node), exchange);
}

static void serve_s3(struct io *io, void *proxy_filter, struct exchange *exchange)
{
    proxy_filter_serve(io, proxy_filter, exchange);
}

static void add_cors_to_refusal(struct io *io, void *node, struct exchange *exchange)
{
    gateway_add_cors_to_refusal(io, node_gateway(node), exchange);
}

static void collect(void *context)
{
    struct server *server = context;
    gauge_set(server->fibers, runtime_fiber_count(server->runtime));
    if (server->admin.node != NULL) {
        struct gateway *gateway = node_gateway(server->admin.node);
        gauge_set(server->pool_used, (int64_t)gateway_body_bytes(gateway));
        struct gateway_memory memory = gateway_memory(gateway);
        gauge_set(server->pool_reserved, (int64_t)memory.reserved_bytes);
        gauge_set(server->pool_waiting, memory.waiting_count);
        gauge_set(server->active, gateway_active(gateway));
    }
}

static void register_metrics(struct server *server)
{
    server->fibers =
        metrics_gauge(server->metrics, "shale_fibers", NULL, "Number of running fibers.");
    server->pool_used = metrics_gauge(server->metrics, "shale_pool_used_bytes", NULL,
                                      "Bytes of request and response bodies in memory.");
    server->pool_reserved = metrics_gauge(server->metrics, "shale_pool_reserved_bytes", NULL,
                                          "Bytes of body memory that requests have reserved.");
    server->pool_waiting = metrics_gauge(server->metrics, "shale_pool_waiting_requests", NULL,
                                         "Requests that wait for body memory.");
    server->active = metrics_gauge(server->metrics, "shale_s3_requests_active", NULL,
                                   "S3 requests in progress.");
    for (uint32_t role = 1; role < HOST_ROLES_ALL; role <<= 1) {
        AUTO_STRING labels = mem_format("role=\"%s\"", host_role_name(role));
        gauge_set(metrics_gauge(server->metrics, "shale_role", labels,
                                "1 if this process has the role, otherwise 0."),
                  host_roles_include(server->options->roles, role));
    }
    gauge_set(node_provision_gauge(server->metrics), 0);
    gauge_set(metrics_gauge(server->metrics, "shale_cluster_secret_missing", NULL,
                            "1 if the host admits others without a secret, otherwise 0."),
              server->options->lacks_secret);
    metrics_on_collect(server->metrics, collect, server);
    process_metrics_register(server->metrics);
    server_output_register_metrics(server->metrics);
}

/* Testcontainers waits for this line of MinIO, whose releases differ in where they print it. */
static void announce_as_minio(const struct server_options *options, const struct http_server *s3,
                              struct bytes *out)
{
    AUTO_STRING line = mem_format("API: %s://%s", options->tls_cert != NULL ? "https" : "http",
                                  http_server_address(s3));
    bytes_append_format(out, "%s\n", line);
    log_print("%s", line);
}

static void announce(const struct server *server, const struct http_server *s3,
                     const struct http_server *admin, const struct node *node)
{
    const char *minio_password = server->options->initial_root.password;
    const char *variable =
        server->options->root_is_minios ? "MINIO_ROOT_PASSWORD" : "SHALE_ROOT_PASSWORD";
    AUTO_VALUE(bytes) out = {.max = SIZE_MAX};
    if (s3 != NULL)
        bytes_append_format(&out, "s3: %s://%s\n",
                            server->options->tls_cert != NULL ? "https" : "http",
                            http_server_address(s3));
    bytes_append_format(&out, "admin: %s://%s\naccess key: %s\n",
                        server->options->admin_tls_cert != NULL ? "https" : "http",
                        http_server_address(admin), node_root_user(node));
    if (node_credentials_path(node)[0] != '\0')
        bytes_append_format(&out, "secret key: in %s\n", node_credentials_path(node));
    else if (server->options->root_user != NULL &&
             (strcmp(server->options->root_user, node_root_user(node)) != 0 ||
              strcmp(server->options->root_password, node_root_password(node)) != 0))
        bytes_append_format(&out, "secret key: as set by another host; %s was not applied\n",
                            variable);
    else if (server->options->root_user == NULL && minio_password != NULL)
        bytes_append_text(
            &out, strcmp(minio_password, node_root_password(node)) == 0
                      ? "secret key: as given by MINIO_ROOT_PASSWORD\n"
                      : "secret key: as set earlier; MINIO_ROOT_PASSWORD was not applied\n");
    else if (server->options->root_user == NULL)
        bytes_append_text(&out, "secret key: as set earlier\n");
    else
        bytes_append_format(&out, "secret key: as given by %s\n", variable);
    const struct extra_listener *websites = extra_listeners_find(&server->extras, WEBSITE_LISTENER);
    website_listener_announce(server->options, websites != NULL ? websites->http : s3, &out);
    extra_listeners_announce(&server->extras, &out);
    console_listener_announce(&server->console, server->options, admin, &out);
    if (s3 != NULL && server->options->acts_as_minio)
        announce_as_minio(server->options, s3, &out);
    bytes_append_text(&out, "ready\n");
    server_output_print(bytes_slice(&out));
}

/* Take the signals that came. False: one of them ends the server. */
static bool handle_signals(struct io *io, const struct server *server, struct http_server *s3)
{
    bool go_on = true;
    struct signalfd_siginfo taken;
    while (read(server->signal_fd, &taken, sizeof taken) == sizeof taken) {
        if (taken.ssi_signo == SIGHUP) {
            if (s3 != NULL)
                http_server_reload(io, s3);
            http_server_reload(io, server->admin_listener);
            if (server->console.http != NULL)
                http_server_reload(io, server->console.http);
            extra_listeners_reload(io, &server->extras);
        } else {
            go_on = false;
        }
    }
    return go_on;
}

/* Let SIGTERM and SIGINT end the process, or not. SIGHUP waits in the descriptor: without a
 * listener there is nothing to reload. */
static void end_by_signal(const struct server *server, int how)
{
    sigset_t ends = server->signals;
    sigdelset(&ends, SIGHUP);
    pthread_sigmask(how, &ends, NULL);
}

/* Until SIGTERM or SIGINT, or until the node must restart or was removed. */
static void wait_for_signal(struct io *io, struct server *server, struct http_server *s3)
{
    struct poller *poller = NULL;
    if (poller_new(io, server->signal_fd, &poller) != OK)
        return;
    while (!server->restarts && !node_was_removed(server->admin.node) &&
           handle_signals(io, server, s3)) {
        uint64_t until_ns = io_lazy_ns(io, io_now_ns(io) + FENCE_POLL_MS * IO_NS_PER_MS);
        (void)poller_wait(io, poller, until_ns); /* the descriptor is read either way */
        server->restarts = node_must_restart(server->admin.node) || server->restart_requested;
    }
    poller_free(io, poller);
    if (server->restarts && server->restart_requested)
        log_info("server: restarting on request");
    if (server->restarts)
        return;
    /* A second signal ends the process at once. */
    end_by_signal(server, SIG_UNBLOCK);
    log_info("server: stopping");
}

/* By default, one address cannot take all the connections of a small server. */
static uint32_t source_connections_max(const struct server_options *options)
{
    if (options->source_connections_max != 0)
        return options->source_connections_max;
    uint32_t share = options->resources.connections_max - options->resources.connections_max / 4;
    return share < HTTP_CONNECTIONS_PER_SOURCE_DEFAULT ? share
                                                       : HTTP_CONNECTIONS_PER_SOURCE_DEFAULT;
}

static struct http_options s3_options(const struct server *server, struct proxy_filter *filter)
{
    return (struct http_options){
        .address = server->bound_address != NULL ? server->bound_address : server->options->address,
        .handler = serve_s3,
        .context = filter,
        .metrics = server->metrics,
        .name = "s3",
        .tls_certificate_path = server->options->tls_cert,
        .tls_key_path = server->options->tls_key,
        .connections_max = server->options->resources.connections_max,
        .connections_per_source_max = source_connections_max(server->options),
        .long_queues_bytes = server->options->resources.socket_queue_bytes,
        .proxies = &server->options->proxies,
        .descriptors_kept = server->descriptors_kept,
    };
}

static struct http_options admin_options(struct server *server)
{
    return (struct http_options){
        .address = server->options->admin_address,
        .handler = console_listener_serve_admin,
        .context = &server->console,
        .metrics = server->metrics,
        .name = "admin",
        .tls_certificate_path = server->options->admin_tls_cert,
        .tls_key_path = server->options->admin_tls_key,
        .only_first_reactor = true,
        .has_local_socket = true,
        .urgent = true,
        .descriptors_kept = server->descriptors_kept / 2,
    };
}

/* Without the gateway role, the admin listener is the only one. */
static enum err serve_without_s3(struct io *io, struct server *server, struct node *node,
                                 const struct http_server *admin)
{
    server->admin.serves_without_s3 = true;
    announce(server, NULL, admin, node);
    wait_for_signal(io, server, NULL);
    server->admin.serves_without_s3 = false;
    server->was_removed = node_was_removed(node);
    return OK;
}

static enum err serve(struct io *io, struct server *server, struct node *node,
                      const struct http_server *admin)
{
    if (!host_roles_include(server->options->roles, HOST_ROLE_GATEWAY))
        return serve_without_s3(io, server, node, admin);
    struct proxy_filter_options filter_options = {
        .proxies = &server->options->proxies,
        .requests_per_source_max = source_connections_max(server->options),
        .handler = serve_client,
        .context = server,
    };
    AUTO(proxy_filter) filter = proxy_filter_new(io, &filter_options);
    struct http_options options = s3_options(server, filter);
    struct http_server *s3 = NULL;
    server->node = node;
    waiting_listener_stop(io, &server->waiting);
    enum err err = extra_listeners_start(io, &server->extras, node, &options, &filter_options);
    options.before_refusal = add_cors_to_refusal; /* the other listeners have other addresses */
    options.refusal_context = node;
    if (err == OK)
        err = http_server_start(io, &options, &s3);
    if (err != OK) {
        extra_listeners_stop(io, &server->extras, NULL, io_now_ns(io));
        return err;
    }
    server->admin.s3 = s3;
    const char *port = strrchr(options.address, ':');
    if (server->bound_address == NULL && port != NULL && strcmp(port, ":0") == 0)
        server->bound_address = mem_format("%s", http_server_address(s3));
    announce(server, s3, admin, node);
    wait_for_signal(io, server, s3);
    node_note_shutdown(node);
    server->admin.s3 = NULL;
    uint64_t drain_s = node_must_restart(node) ? FENCED_DRAIN_SECONDS_MAX : DRAIN_SECONDS_MAX;
    server->was_removed = node_was_removed(node);
    if (server->was_removed)
        drain_s = REMOVED_DRAIN_SECONDS_MAX;
    uint64_t deadline_ns = io_now_ns(io) + drain_s * IO_NS_PER_S;
    extra_listeners_stop(io, &server->extras, s3, deadline_ns);
    return OK;
}

/* A signal ends the process at once, as during the node's start: the next start continues. */
static enum err provision(struct io *io, struct server *server)
{
    end_by_signal(server, SIG_UNBLOCK);
    enum err err = startup_plans_apply(io, &server->plans, &server->admin);
    end_by_signal(server, SIG_BLOCK);
    server->restarts = err == ERR_FENCED && node_must_restart(server->admin.node);
    server->was_removed = node_was_removed(server->admin.node);
    return server->restarts ? OK : err;
}

/* A signal ends the process at once here too. */
static enum err import(struct io *io, struct server *server, startup_import_fn *stage)
{
    struct http_options options = s3_options(server, NULL);
    end_by_signal(server, SIG_UNBLOCK);
    enum err err = stage(io, &server->import, &server->admin, &options);
    end_by_signal(server, SIG_BLOCK);
    return err;
}

/* A store that has been in MinIO's place before has a dialect, and keeps its uploads. */
static enum err adopt_if_new(struct io *io, struct meta_client *meta)
{
    enum cluster_dialect dialect = DIALECT_UNSET;
    TRY(cluster_dialect_find(io, meta, &dialect));
    return dialect == DIALECT_UNSET ? expiry_adopt_new_store(io, meta) : OK;
}

/* Before any policy arrives. A server that cannot write must still serve reads. */
static enum err choose_dialect(struct io *io, const struct server *server, struct node *node)
{
    const struct startup_import *startup = &server->import;
    if (!server->options->acts_as_minio && !startup->is_due &&
        startup->record.state == IMPORT_NOT_BEGUN)
        return OK;
    enum err err = adopt_if_new(io, node_meta_client(node));
    if (err != OK)
        log_warn("server: cannot check whether the store is new: %s; if it is, set "
                 "--abort-idle-uploads to abort abandoned uploads as MinIO does",
                 err_text(err));
    err = cluster_dialect_default_to_minio(io, node_meta_client(node));
    if (err != OK)
        log_error("server: cannot choose MinIO's dialect of policies: %s; restart, or run `shale "
                  "admin policy dialect minio`",
                  err_text(err));
    return startup->is_due ? err : OK;
}

/* A directory with other files gets no new hidden folder, so that the storage refuses it. */
static char *examine_directory(struct admin_drives *drives, char **path)
{
    const struct server_options *options = CONTAINER_OF(drives, struct server, drives)->options;
    char *unfit = NULL;
    places_examine((const char *const *)path, 1, &unfit);
    bool follows_hidden = options->directory_count > 0 &&
                          drive_path_is_hidden(options->directories[0]) &&
                          data_directory_looks_empty(*path);
    data_directories_find_drives(path, 1, follows_hidden ? DRIVES_HIDDEN : DRIVES_FLAT);
    if (unfit == NULL && data_directory_has_minio(*path) && access(*path, F_OK) != 0)
        return mem_format("it holds data of MinIO; choose an empty directory");
    return unfit;
}

struct drive_list {
    const char *directories[STORAGE_DRIVES_MAX];
    const char *unfit[STORAGE_DRIVES_MAX];
    uint32_t count;
    uint64_t fast; /* a bit for each */
};

/* Those that `shale admin drives add` has added, and then those of the command line. */
static struct drive_list list_drives(const struct server *server)
{
    const struct server_options *options = server->options;
    struct drive_list list = {.fast = server->drives.fast};
    assert(server->drives.added_count + options_drive_count(options) <= STORAGE_DRIVES_MAX);
    for (; list.count < server->drives.added_count; list.count++)
        list.directories[list.count] = server->drives.added[list.count];
    for (uint32_t i = 0; i < options_drive_count(options); i++, list.count++) {
        if (i >= options->directory_count &&
            i - options->directory_count < options->fast_drive_count)
            list.fast |= UINT64_C(1) << list.count;
        list.directories[list.count] = options->directories[i];
        list.unfit[list.count] = server->unfit[i];
    }
    return list;
}

static enum err run_node(struct io *io, struct server *server, const struct http_server *admin)
{
    const struct server_options *options = server->options;
    struct drive_list drives = list_drives(server);
    struct node_options node_options = {
        .roles = options->roles,
        .directories = drives.directories,
        .directory_count = drives.count,
        .metadata_drive_count = options->metadata_drive_count,
        .fast_drives = drives.fast,
        .unfit = drives.unfit,
        .kv = server->kv,
        .metrics = server->metrics,
        .lacks_mount = places_lacks_mount,
        .root_user = options->root_user,
        .root_password = options->root_password,
        .initial_root = &options->initial_root,
        .s3 = {.domains = options->domains,
               .domain_count = options->domain_count,
               .region = options->region,
               .refuse_unsigned_payload = options->refuse_unsigned_payload,
               .allow_sse_c_over_http = options->allow_sse_c_over_http,
               .refuse_small_chunks = options->refuse_small_chunks,
               .refuse_signature_v2 = options->refuse_signature_v2,
               .encrypts_by_default = options->encrypt_by_default,
               .default_ownership = options->default_ownership,
               .cors_origins = options->cors_origins,
               .cors_origin_count = options->cors_origin_count},
        .body_budget_bytes = options->resources.body_bytes,
        .access_cache_bytes = options->resources.access_cache_bytes,
        .connections_max = server->connections_max,
        .peer_buffer_bytes = options->resources.peer_buffer_bytes,
        .log_segment_bytes = options->raft_segment_mib << 20,
        .day_ms = options->lifecycle_day_s * 1000,
        .idle_upload_ms = options->idle_upload_ms,
        .idle_upload_interval_ms = options->idle_upload_interval_ms,
        .sign_in = &options->sign_in,
        .proxies = &options->proxies,
        .kms = options->kms,
        .pack = options->pack,
        .checks_mounts = true,
        .lets_drives_sleep = options->drive_sleep,
        .rebalance_delay_s = options->rebalance_delay_s > 0 ? options->rebalance_delay_s
                                                            : STORAGE_REBALANCE_DELAY_NONE,
        .compression = options->compression == NULL              ? COMPRESSION_AUTO
                       : strcmp(options->compression, "on") == 0 ? COMPRESSION_ON
                                                                 : COMPRESSION_OFF,
        .redundancy = {options->data_shards, options->parity_shards},
        .location = options->location,
        .accepts_loss = options->accept_loss,
        .abandons_seal_key = options->abandon_seal_key,
        .holds_upgrade = options->hold_upgrade,
        .version = SHALE_VERSION,
        .commit = SHALE_COMMIT,
        .auto_recover = options->auto_recover,
        .event_transport = &TARGET_TRANSPORT,
        .remote_transport = &HTTP_TRANSPORT,
        .readiness_report = &server->admin.readiness,
        .commits = &server->commits,
        .finished = server->requests == NULL ? NULL : request_log_add,
        .finished_context = server->requests,
    };
    struct node_cluster_options cluster = {
        .hosts = &options->cluster,
        .secret = slice_of_text(options->cluster_secret != NULL ? options->cluster_secret : ""),
        .plain = options->cluster_plain,
    };
    if (options->cluster.count > 0)
        node_options.cluster = &cluster;
    struct node *node = NULL;
    struct http_options s3 = s3_options(server, NULL);
    if (options->minio_mounts != NULL)
        TRY(waiting_listener_start(io, &server->waiting, &s3, &server->admin.readiness));
    /* A start may take minutes, and the next one completes what a kill cut off. */
    end_by_signal(server, SIG_UNBLOCK);
    enum err started = node_start(io, &node_options, &node);
    end_by_signal(server, SIG_BLOCK);
    TRY(started);
    (void)storage_forget_added(io, node_storage(node), options->directories,
                               options_drive_count(options)); /* or the next start does */
    admin_report_serve(node, &server->report);
    server->admin.node = node;
    server->admin.releases_node = false;
    struct spare_memory *spare = NULL;
    enum err err = spare_memory_start(io, node_gateway(node), &spare);
    if (err == OK)
        err = choose_dialect(io, server, node);
    if (err == OK)
        err = import(io, server, startup_import_begin);
    if (err == OK)
        err = provision(io, server);
    if (err == OK) /* only now, because provisioning may have created a target */
        err = request_log_start(io, server->requests, node_meta_client(node));
    if (err == OK && !server->restarts)
        err = import(io, server, startup_import_finish);
    if (err == OK && !server->restarts)
        err = serve(io, server, node, admin);
    startup_plans_stop(io, &server->plans);
    spare_memory_stop(io, spare);
    admin_release_node(io, &server->admin);
    request_log_stop(io, server->requests,
                     server->restarts ? 0 : io_now_ns(io) + AUDIT_DRAIN_MS * IO_NS_PER_MS);
    node_stop(io, node);
    return err;
}

/* Until SIGTERM or SIGINT. Only the operator may decide that the drives can be emptied. */
static void wait_as_removed(struct io *io, struct server *server)
{
    struct readiness_report *report = &server->admin.readiness;
    report->state = READINESS_STOPPING;
    (void)snprintf(report->reason, sizeof report->reason,
                   "this host was removed from its cluster; to add it as a new host, restart it "
                   "with empty drives (on Kubernetes, delete the volume claims of this pod and "
                   "then the pod)"); /* it fits */
    log_warn("server: not ready: %s", report->reason);
    while (handle_signals(io, server, NULL) && io_sleep_ms(io, FENCE_POLL_MS) == OK)
        continue;
}

static void server_fiber(struct io *io, void *argument)
{
    struct server *server = argument;
    struct http_options options = admin_options(server);
    admin_init(&server->admin);
    server->console.admin = &server->admin;
    extra_listeners_init(&server->extras, server->options);
    const struct extra_listener *websites = extra_listeners_find(&server->extras, WEBSITE_LISTENER);
    server->console.website_port = websites != NULL ? &websites->port : NULL;
    struct mc_api_options mc = {.admin = &server->admin,
                                .version = SHALE_VERSION,
                                .disabled = server->options->no_mc_admin,
                                .metrics = server->options->minio_metrics};
    enum err err = mc_api_new(io, &mc, &server->mc);
    if (err == OK)
        err = console_listener_start(io, server->options, &options, &server->console);
    if (err == OK)
        err = http_server_start(io, &options, &server->admin_listener);
    if (err == OK) {
        server->drives.added_count = storage_list_added(io, server->options->directories,
                                                        options_drive_count(server->options),
                                                        server->drives.added, &server->drives.fast);
        do {
            server->restarts = false;
            server->restart_requested = false;
            err = run_node(io, server, server->admin_listener);
            if (err == OK) /* its errors do not explain a later start */
                mem_free(recent_log_take_error(server->report.log));
            waiting_listener_stop(io, &server->waiting);
        } while (err == OK && server->restarts);
        if (server->options->waits_if_removed && server->admin.readiness.knew_removal)
            wait_as_removed(io, server);
        http_server_stop(io, server->admin_listener, io_now_ns(io) + IO_NS_PER_S);
    }
    console_listener_stop(io, &server->console);
    mc_api_free(server->mc);
    extra_listeners_deinit(&server->extras);
    mem_free(server->bound_address);
    server->result = err;
}

/* The first process of a container has no handlers but its own. */
static void end_at_once(int number)
{
    _exit(128 + number);
}

/* It also inherits orphans, such as the children of a health check that has timed out. Call this
 * after runtime_new, which waits for a child of its own. */
static void reap_orphans(void)
{
    signal(SIGCHLD, SIG_IGN);
    while (waitpid(-1, NULL, WNOHANG) > 0)
        continue;
}

/* All threads inherit the mask; the signals are read from the descriptor. SIGHUP is one of them
 * where there is something to reload, else it keeps its meaning: the terminal is gone. */
static int signals_to_descriptor(bool reloads, sigset_t *out_signals)
{
    sigemptyset(out_signals);
    sigaddset(out_signals, SIGTERM);
    sigaddset(out_signals, SIGINT);
    if (reloads)
        sigaddset(out_signals, SIGHUP);
    signal(SIGPIPE, SIG_IGN);
    if (getpid() == 1) {
        signal(SIGTERM, end_at_once);
        signal(SIGINT, end_at_once);
    }
    pthread_sigmask(SIG_BLOCK, out_signals, NULL);
    return signalfd(-1, out_signals, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Every line goes on to standard error. */
static void note_errors(void *context, enum log_level level, const char *line)
{
    struct server *server = context;
    recent_log_add(server->report.log, level, line);
    log_to_standard_error(NULL, level, line);
}

static void run(struct server *server)
{
    const struct server_options *options = server->options;
    /* The hosts of a cluster judge each other by their punctuality, so they get no grid. */
    struct runtime_options runtime_options = {.reactor_count = options->resources.reactor_count,
                                              .io_way = options->io_way,
                                              .wake_grid_ms =
                                                  options->cluster.count > 0 ? 0 : WAKE_GRID_MS};
    places_examine(options->directories, options_drive_count(options), server->unfit);
    server->report.settings = server_settings_describe(options);
    server->result = startup_import_open(&server->import, options);
    if (server->result == OK)
        server->result = runtime_new(&runtime_options, &server->runtime);
    if (server->result == OK) {
        if (getpid() == 1)
            reap_orphans();
        server->metrics = metrics_new();
        server->admin.metrics = server->report.metrics = server->metrics;
        register_metrics(server);
        if (options->request_log != NULL || options->audit_target_count > 0)
            server->result =
                request_log_open(options->request_log, options->audit_targets,
                                 options->audit_target_count, server->metrics, &server->requests);
        if (server->result == OK)
            runtime_run(server->runtime, server_fiber, server);
        runtime_free(server->runtime);
    }
    startup_import_deinit(&server->import);
    mem_free(server->report.settings);
    for (uint32_t i = 0; i < options_drive_count(options); i++)
        mem_free(server->unfit[i]);
    for (uint32_t i = 0; i < server->drives.added_count; i++)
        mem_free(server->drives.added[i]);
}

/* Storage must not fail because there are many clients. */
static void share_descriptors(struct server *server)
{
    struct rlimit limit;
    int result = getrlimit(RLIMIT_NOFILE, &limit);
    assert(result == 0);
    rlim_t kept = limit.rlim_cur / 4;
    if (kept < preflight_drive_files(server->options))
        kept = preflight_drive_files(server->options);
    server->descriptors_kept = kept < DESCRIPTORS_KEPT_MAX ? (uint32_t)kept : DESCRIPTORS_KEPT_MAX;
    const struct resource_plan *plan = &server->options->resources;
    rlim_t by_descriptors = (limit.rlim_cur - server->descriptors_kept) / 2; /* each takes two */
    server->connections_max = plan->connections_max * plan->reactor_count;
    if (by_descriptors < server->connections_max)
        server->connections_max = (uint32_t)by_descriptors;
    log_info("server: open files limit=%" PRIu64 " kept_for_drives=%" PRIu32,
             (uint64_t)limit.rlim_cur, server->descriptors_kept);
}

static void log_resources(const struct resource_plan *plan)
{
    log_info("server: resources reactors=%" PRIu32 " memory_mib=%" PRIu64 " body_mib=%" PRIu64
             " cache_mib=%" PRIu64,
             plan->reactor_count, plan->memory_bytes >> 20, plan->body_bytes >> 20,
             plan->cache_bytes >> 20);
    if (plan->warning != NULL)
        log_warn("server: the available memory may not suffice: %s available_mib=%" PRIu64,
                 plan->warning, plan->host.memory_bytes >> 20);
}

/* False: a check has failed, and has said why. Otherwise see `server->result`. */
static bool check_and_run(struct server *server)
{
    const struct server_options *options = server->options;
    if (preflight(options, server->report.log) != OK)
        return false;
    log_set_sink(note_errors, server);
    if (startup_plans_read(options, &server->plans) != OK)
        return false;
    share_descriptors(server);
    log_resources(&options->resources);
    spare_memory_limit(options->resources.memory_bytes);
    bool uses_tls = options->tls_cert != NULL || options->admin_tls_cert != NULL ||
                    options->website_tls_cert != NULL;
    server->signal_fd = signals_to_descriptor(uses_tls, &server->signals);
    if (server->signal_fd < 0) {
        log_print("shale: cannot start: signalfd failed");
        return false;
    }
    server->kv = kv_provider_rocks_new(options->resources.cache_bytes);
    server->kv->write_buffer_bytes = options->resources.write_buffer_bytes;
    run(server);
    kv_provider_rocks_free(server->kv);
    close(server->signal_fd);
    return true;
}

/* Returns the exit status. `error` is the last one in the log, or NULL. */
static int report_end(const struct server *server, bool has_run, const char *error)
{
    if (server->was_removed || server->admin.readiness.was_removed) {
        log_print("shale: this host was removed from its cluster");
        return SERVER_EXIT_REMOVED;
    }
    if (has_run && server->result == OK)
        return 0;
    const char *cause = has_run ? err_text(server->result) : "see its log";
    if (has_run)
        log_print("shale: cannot start: %s", error != NULL ? "see the error above" : cause);
    failed_start_report(server->options, error != NULL ? error : cause);
    return 1;
}

int server_main(const struct server_options *options)
{
    if (server_output_start() != OK) {
        log_print("shale: cannot start: cannot create a thread; raise the limit on processes");
        return 1;
    }
    struct server server = {
        .options = options,
        .drives.examine = examine_directory,
        .admin.drives = &server.drives,
        .admin.restart_requested = &server.restart_requested,
        .admin.guard = {.hosts = options->admin_hosts, .host_count = options->admin_host_count},
        .admin.auth = {.requires_credentials = options->admin_requires_credentials,
                       .metrics_token = options->metrics_token,
                       .proxies = &options->proxies},
    };
    log_set_level(options->log_level);
    server.report.log = recent_log_new();
    bool has_run = check_and_run(&server);
    startup_plans_deinit(&server.plans);
    uint64_t deadline_ms = log_queue_deadline_ms(EXIT_FLUSH_MS);
    request_log_close(server.requests, deadline_ms - LAST_LINES_MS);
    metrics_free(server.metrics);
    log_set_sink(NULL, NULL);
    AUTO_STRING error = recent_log_take_error(server.report.log);
    recent_log_free(server.report.log);
    int status = report_end(&server, has_run, error);
    server_output_flush(deadline_ms);
    return status;
}
