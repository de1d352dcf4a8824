/* See controller_command.h. */
#include "controller_command.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/size.h"
#include "gateway/fetch.h"
#include "gateway/url.h"
#include "meta/quota.h"
#include "pass.h"
#include "runtime/runtime.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define REST_NS_MIN (50 * IO_NS_PER_MS)
#define BACKOFF_NS_MIN (250 * IO_NS_PER_MS)
#define BACKOFF_NS_MAX (8 * IO_NS_PER_S)

enum { EXIT_USAGE = 2, LABEL_BYTES_MAX = 63 };

struct settings {
    struct controller controller;
    struct admin_connect_options admin;
    const char *kubernetes, *service_account, *pod_api_host, *pod_api_port;
    struct url server; /* of Kubernetes */
    struct http_trust *trust;
};

static void settings_deinit(struct settings *settings)
{
    controller_deinit(&settings->controller);
    kube_api_deinit(&settings->controller.kube);
    admin_disconnect(&settings->controller.shale);
    url_deinit(&settings->server);
    http_trust_free(settings->trust);
}

/* --- flags --- */

static enum err set_endpoint(void *settings, const struct flag_value *value)
{
    AUTO_VALUE(url) url = {0};
    if (!url_parse(value->text, &url) || url.has_credentials ||
        (strcmp(url.scheme, "http") != 0 && strcmp(url.scheme, "https") != 0))
        return flag_refuse(value, "http://HOST[:PORT] or https://HOST[:PORT]");
    ((struct settings *)settings)->controller.options.endpoint = value->text;
    return OK;
}

/* RFC 1123, as Kubernetes requires of a namespace. */
static bool is_label(const char *name)
{
    size_t bytes = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");
    return bytes > 0 && bytes <= LABEL_BYTES_MAX && name[bytes] == '\0' && name[0] != '-' &&
           name[bytes - 1] != '-';
}

static enum err set_namespaces(void *settings, const struct flag_value *value)
{
    json_t **served = &((struct settings *)settings)->controller.options.namespaces;
    struct slice rest = slice_of_text(value->text);
    json_decref(*served);
    *served = json_object();
    do {
        AUTO_STRING name = slice_to_text(slice_take_field(&rest, ','));
        if (!is_label(name) || json_object_set_new(*served, name, json_true()) != 0 ||
            json_object_size(*served) > SERVED_NAMESPACES_MAX)
            return flag_refuse(value, "1 to 100 names of namespaces, separated by commas");
    } while (rest.bytes > 0);
    return OK;
}

static enum err set_class(void *settings, const struct flag_value *value)
{
    const char *name = value->text;
    if (!is_label(name))
        return flag_refuse(value, "up to 63 lower-case letters, digits and inner hyphens");
    ((struct settings *)settings)->controller.options.class_name = name;
    return OK;
}

static enum err set_quota(void *settings, const struct flag_value *value)
{
    uint64_t *bytes = &((struct settings *)settings)->controller.options.quota_bytes;
    if (size_parse(value->text, bytes) != OK || *bytes == 0 || *bytes > META_QUOTA_MAX)
        return flag_refuse(value, "a size from 1B to 8PiB, such as 100Gi");
    return OK;
}

#define FIELD(member) FLAG_FIELD(struct settings, member)

static const struct flag flags[] = {
    {.name = "endpoint",
     .value = "URL",
     .set = set_endpoint,
     .help = "S3 endpoint to write into the Secrets. It is required."},
    {.name = "class",
     .value = "NAME",
     .set = set_class,
     .default_value = "default",
     .help = "Serve only the resources with this `className`."},
    {.name = "namespaces",
     .value = "NAME,...",
     .set = set_namespaces,
     .default_text = "all",
     .help = "Serve only these namespaces, and access no Secret elsewhere. The keys of other "
             "namespaces are revoked."},
    {.name = "bucket-quota",
     .value = "SIZE",
     .set = set_quota,
     .default_text = "none",
     .help = "Quota of each new bucket."},
    {.name = "namespace-limit",
     .value = "N",
     FIELD(controller.options.namespace_limit),
     .min = 1,
     .max = 10000,
     .default_value = "100",
     .help = "Number of buckets, and of keys, that one namespace can have."},
    {.name = "resync",
     .value = "SECONDS",
     FIELD(controller.options.resync_s),
     .min = 1,
     .max = 3600,
     .default_value = "30",
     .help = "Interval at which changes in Shale are noticed. Changes of resources are noticed at "
             "once."},
    {.heading = "Kubernetes"},
    {.name = "kubernetes",
     .value = "URL",
     FIELD(kubernetes),
     .default_text = "the cluster of the pod",
     .help = "API server. An `http://` URL, such as that of `kubectl proxy`, must be a loopback "
             "address, and is used without the service account."},
    {.name = "service-account",
     .value = "DIR",
     FIELD(service_account),
     .default_value = "/var/run/secrets/kubernetes.io/serviceaccount",
     .help = "Directory with the files `token` and `ca.crt`."},
    {.variable = "KUBERNETES_SERVICE_HOST",
     FIELD(pod_api_host),
     .help = "Address of the API server, which Kubernetes sets in every pod."},
    {.variable = "KUBERNETES_SERVICE_PORT", FIELD(pod_api_port), .help = "Its port, likewise."},
    {.heading = "Shale"},
    {.name = "admin-address",
     .value = "HOST:PORT",
     FIELD(admin.address),
     .default_text = ADMIN_DEFAULT_ADDRESS,
     .help = "Admin listener of any host that serves S3. Write `https://HOST:PORT` to use TLS."},
    {.name = "ca",
     .value = "FILE",
     FIELD(admin.ca_path),
     .help = "CA certificates (PEM) of the admin listener, in place of the system's."},
    {.variable = "SHALE_ROOT_USER",
     FIELD(admin.user),
     .has_file = true,
     .help = "Access key of root, or of a user who is allowed `admin:*`."},
    {.variable = "SHALE_ROOT_PASSWORD",
     FIELD(admin.password),
     .secret = true,
     .help = "Secret key for SHALE_ROOT_USER."},
    {0},
};

/* --- start --- */

/* NULL outside a pod. */
static char *url_of_own_cluster(const struct settings *settings)
{
    const char *host = settings->pod_api_host;
    const char *port = settings->pod_api_port;
    if (host == NULL || port == NULL)
        return NULL;
    return mem_format(strchr(host, ':') != NULL ? "https://[%s]:%s" : "https://%s:%s", host, port);
}

static enum err connect_kubernetes(struct settings *settings)
{
    struct kube_api *kube = &settings->controller.kube;
    AUTO_STRING own = url_of_own_cluster(settings);
    const char *url = settings->kubernetes != NULL ? settings->kubernetes : own;
    if (url == NULL)
        return command_refuse(&controller_command,
                              "cannot find Kubernetes: this is not a pod; pass --kubernetes URL");
    if (!fetch_url_is_allowed(url) || !url_parse(url, &settings->server) ||
        settings->server.has_credentials || strcmp(settings->server.path, "/") != 0)
        return command_refuse(&controller_command,
                              "cannot use the URL of Kubernetes: expected https://HOST[:PORT], or "
                              "http:// with a loopback address");
    bool https = strcmp(settings->server.scheme, "https") == 0;
    if (https) {
        AUTO_STRING ca_path = mem_format("%s/ca.crt", settings->service_account);
        const char *cause = NULL;
        if (http_trust_load_authorities(ca_path, &settings->trust, &cause) != OK)
            return command_refuse(&controller_command, "cannot load certificates from %s: %s",
                                  ca_path, cause);
        kube->token_path = mem_format("%s/token", settings->service_account);
    }
    kube->server = (struct http_client_options){
        .address = settings->server.address, .https = https, .trust = settings->trust};
    kube->client = http_client_new(&kube->server);
    return OK;
}

/* --- the loop --- */

/* A pass, and the wait until the next one is needed. */
static enum err run_round(struct io *io, struct controller *controller)
{
    uint64_t start_ns = io_now_ns(io);
    uint64_t next_ns = 0;
    TRY(controller_run_pass(io, controller, &next_ns));
    /* Resources that change all the time keep the controller busy for at most half of the time. */
    uint64_t busy_ns = io_now_ns(io) - start_ns;
    uint64_t rest_ns = busy_ns < BACKOFF_NS_MAX ? busy_ns : BACKOFF_NS_MAX;
    TRY(io_sleep_until(io, io_now_ns(io) + (rest_ns > REST_NS_MIN ? rest_ns : REST_NS_MIN)));
    if (next_ns <= io_now_ns(io))
        return OK;
    enum err err = kube_watch(io, &controller->kube, controller->collections,
                              controller->collection_count, next_ns);
    if (err != OK)
        log_warn("controller: cannot watch; polling instead cause=\"%s\"",
                 controller->kube.failure);
    return err;
}

/* Returns only if the certificates of the admin listener have become unreadable. */
static void run_loop(struct io *io, void *argument)
{
    struct settings *settings = argument;
    struct controller *controller = &settings->controller;
    uint64_t backoff_ns = BACKOFF_NS_MIN;
    controller->shale.io = io;
    log_info("controller: started class=%s", controller->options.class_name);
    do {
        while (run_round(io, controller) == OK)
            backoff_ns = BACKOFF_NS_MIN;
        (void)io_sleep_until(io, io_now_ns(io) + backoff_ns); /* nothing cancels this fiber */
        backoff_ns = backoff_ns < BACKOFF_NS_MAX ? 2 * backoff_ns : backoff_ns;
        admin_disconnect(&controller->shale); /* a new connection can reach another host */
    } while (admin_connect(&controller->shale, &settings->admin));
}

/* The first process of a container ignores the signals that it does not handle. */
static void exit_at_once(int number)
{
    (void)number;
    _exit(0);
}

static int controller_main(int argc, char **argv)
{
    struct command_line line;
    AUTO_VALUE(settings) settings = {0};
    AUTO(runtime) runtime = NULL;
    if (!command_parse(&controller_command, argc, argv, &settings, &line))
        return line.status;
    if (settings.controller.options.endpoint == NULL) {
        (void)command_refuse(&controller_command, "cannot start: pass --endpoint URL, the address "
                                                  "at which applications reach S3");
        return EXIT_USAGE;
    }
    settings.admin.ca_is_flag = settings.admin.ca_path != NULL;
    if (connect_kubernetes(&settings) != OK ||
        !admin_connect(&settings.controller.shale, &settings.admin))
        return EXIT_USAGE;
    controller_init(&settings.controller);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, exit_at_once);
    signal(SIGINT, exit_at_once);
    /* It reads no files through the runtime, and the default seccomp profile forbids io_uring. */
    struct runtime_options options = {.reactor_count = 1, .io_way = IO_WAY_THREADS};
    if (runtime_new(&options, &runtime) == OK)
        runtime_run(runtime, run_loop, &settings);
    return EXIT_FAILURE;
}

static const struct exit_status statuses[] = {
    {0, "It was stopped by SIGTERM or SIGINT."},
    {EXIT_FAILURE, "It could not continue."},
    {EXIT_USAGE, "Usage error."},
    {0},
};

const struct command controller_command = {
    .name = "shale controller",
    .summary = "provide buckets and keys to Kubernetes namespaces",
    .description =
        "Create a bucket for each Bucket resource of a Kubernetes cluster, and a key and "
        "a Secret for each BucketAccess. Deleting a resource revokes its keys and keeps "
        "the data. The Helm chart runs this command with `controller.enabled`.",
    .flags = flags,
    .statuses = statuses,
    .usage_status = EXIT_USAGE,
    .main = controller_main,
};
