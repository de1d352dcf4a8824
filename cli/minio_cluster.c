/* See minio_cluster.h. */
#include "minio_cluster.h"

#include "base/mem.h"
#include "base/text.h"
#include "cluster/no_secret.h"
#include "expand.h"
#include "mc_crypto.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <openssl/sha.h>
#include <unistd.h>

enum {
    CLUSTER_PORT_OFFSET = 100, /* from the S3 port, so 9000 gives the usual 9100 */
    URLS_MAX = CLUSTER_HOSTS_MAX * OPTIONS_DIRECTORIES_MAX,
    LIST_BYTES_MAX = OPTIONS_DIRECTORIES_MAX * (EXPAND_BYTES_MAX + 1),
};

struct layout {
    const char *s3_address; /* of this host */
    bool has_https;
    /* Maps each host's cluster address to its directories, in the order of the operands. */
    json_t *hosts;
};

/* --- the operands --- */

static bool is_url(const char *text)
{
    return strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0;
}

static struct slice host_of(const char *address)
{
    const char *colon = strrchr(address, ':');
    bool has_port = colon != NULL && strchr(colon, ']') == NULL;
    return slice_of(address, has_port ? (size_t)(colon - address) : strlen(address));
}

/* 0 if it is missing or invalid. */
static unsigned port_of(const char *address)
{
    uint64_t port = 0;
    struct slice text = slice_skip(slice_of_text(address), host_of(address).bytes + 1);
    return text_parse_u64(text, UINT16_MAX, &port) == OK ? (unsigned)port : 0;
}

static enum err add_url(void *context, const char *url)
{
    struct layout *layout = context;
    const char *start = strstr(url, "://") + strlen("://");
    const char *path = start + strcspn(start, "/");
    AUTO_STRING authority = slice_to_text(slice_of(start, (size_t)(path - start)));
    struct slice host = host_of(authority);
    unsigned port = port_of(host.bytes < strlen(authority) ? authority : layout->s3_address);
    if (port == 0 || path[strspn(path, "/")] == '\0')
        return ERR_INVALID;
    AUTO_STRING text = mem_format("%.*s:%u", SLICE_PRINT(host), port + CLUSTER_PORT_OFFSET);
    char address[HOST_ADDRESS_BYTES_MAX];
    TRY(host_address_parse(slice_of_text(text), address));
    if (json_object_get(layout->hosts, address) == NULL)
        (void)json_object_set_new(layout->hosts, address, json_array()); /* only memory can fail */
    json_t *directories = json_object_get(layout->hosts, address);
    (void)json_array_append_new(directories, json_string_nocheck(path)); /* likewise */
    layout->has_https |= strncmp(url, "https:", 6) == 0;
    return json_object_size(layout->hosts) > CLUSTER_HOSTS_MAX ||
                   json_array_size(directories) > OPTIONS_DIRECTORIES_MAX
               ? ERR_LIMIT
               : OK;
}

static enum err read_operands(struct layout *layout, const struct command_line *line)
{
    static_assert(CLUSTER_HOSTS_MAX == 128 && OPTIONS_DIRECTORIES_MAX == 64, "see the message");
    for (uint32_t i = 0; i < line->operand_count; i++) {
        const char *pattern = line->operands[i];
        if (!is_url(pattern) || expand_ranges(pattern, URLS_MAX, add_url, layout) != OK)
            return command_refuse_operand(line->command, pattern,
                                          "only URLs such as http://minio{1...4}/data{1...2}, for "
                                          "at most 128 hosts with 64 directories each");
    }
    return OK;
}

/* --- this host --- */

/* Empty for other families than IPv4 and IPv6. */
static struct slice number_of(const struct sockaddr *address)
{
    const void *any = address;
    if (address != NULL && address->sa_family == AF_INET)
        return slice_of(&((const struct sockaddr_in *)any)->sin_addr, sizeof(struct in_addr));
    if (address != NULL && address->sa_family == AF_INET6)
        return slice_of(&((const struct sockaddr_in6 *)any)->sin6_addr, sizeof(struct in6_addr));
    return slice_of(NULL, 0);
}

static bool is_local(struct slice number)
{
    struct ifaddrs *all = NULL;
    bool found = number.bytes == sizeof(struct in_addr) && number.data[0] == IN_LOOPBACKNET;
    if (getifaddrs(&all) != 0)
        return found;
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next)
        found |= slice_equal(number_of(one->ifa_addr), number);
    freeifaddrs(all);
    return found;
}

typedef bool host_test_fn(const struct layout *layout, struct slice host);

static bool is_listened_on(const struct layout *layout, struct slice host)
{
    return slice_equal_nocase(host, host_of(layout->s3_address));
}

/* A new pod is not in the DNS yet, but has the first label of its name there as its host name. */
static bool has_own_name(const struct layout *layout, struct slice host)
{
    (void)layout;
    char name[HOST_NAME_BYTES_MAX + 1] = "";
    (void)gethostname(name, sizeof name - 1); /* an empty name matches nothing */
    return slice_equal_nocase(host, slice_of_text(name)) ||
           slice_equal_nocase(slice_first(host, slice_find(host, '.')), slice_of_text(name));
}

static bool resolves_to_this_machine(const struct layout *layout, struct slice host)
{
    (void)layout;
    AUTO_STRING name =
        slice_to_text(host.data[0] == '[' ? slice_of(host.data + 1, host.bytes - 2) : host);
    struct addrinfo *all = NULL;
    bool found = false;
    if (getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all) != 0)
        return false;
    for (const struct addrinfo *one = all; one != NULL; one = one->ai_next)
        found |= is_local(number_of(one->ai_addr));
    freeaddrinfo(all);
    return found;
}

/* The first test that singles out one of the hosts with this server's port decides. Else NULL. */
static const char *find_own(const struct layout *layout)
{
    static host_test_fn *const tests[] = {is_listened_on, has_own_name, resolves_to_this_machine};
    for (size_t i = 0; i < sizeof tests / sizeof tests[0]; i++) {
        const char *own = NULL;
        unsigned count = 0;
        for (void *at = json_object_iter(layout->hosts); at != NULL;
             at = json_object_iter_next(layout->hosts, at)) {
            const char *address = json_object_iter_key(at);
            if (port_of(address) == port_of(layout->s3_address) + CLUSTER_PORT_OFFSET &&
                tests[i](layout, host_of(address))) {
                own = address;
                count++;
            }
        }
        if (count == 1)
            return own;
    }
    return NULL;
}

/* --- the translation --- */

static char *list_mounts(const struct command_line *line)
{
    AUTO_VALUE(bytes) list = {.max = LIST_BYTES_MAX};
    for (uint32_t i = 0; i < line->operand_count; i++)
        bytes_append_format(&list, " '/mnt/%s'", strstr(line->operands[i], "://") + strlen("://"));
    return slice_to_text(bytes_slice(&list));
}

static enum err set_hosts(struct server_options *options, struct command_line *line, json_t *hosts,
                          const char *own)
{
    AUTO_VALUE(bytes) list = {.max = LIST_BYTES_MAX};
    options->minio_mounts = options_keep(options, list_mounts(line));
    if (!command_line_lacks(line, "cluster"))
        return OK;
    for (void *at = json_object_iter(hosts); at != NULL; at = json_object_iter_next(hosts, at))
        bytes_append_format(&list, "%s,", json_object_iter_key(at));
    TRY(command_line_set(line, options, "cluster",
                         options_keep(options, slice_to_text(bytes_slice(&list))), "the URLs"));
    if (!command_line_lacks(line, "cluster-address"))
        return OK;
    return command_line_set(line, options, "cluster-address", own, "the URLs");
}

enum err minio_cluster_find_hosts(struct server_options *options, struct command_line *line)
{
    bool has_url = false;
    for (uint32_t i = 0; i < line->operand_count; i++)
        has_url |= is_url(line->operands[i]);
    if (!has_url)
        return OK;
    options->minio_hosts = json_object();
    struct layout layout = {.s3_address =
                                command_line_has(line, "address") ? options->address : ":9000",
                            .hosts = options->minio_hosts};
    TRY(read_operands(&layout, line));
    if (layout.has_https && options->tls_cert == NULL)
        return command_refuse(line->command,
                              "cannot use https:// URLs: there is no certificate; put public.crt "
                              "and private.key into the directory of --certs-dir");
    const char *own = find_own(&layout);
    if (own == NULL)
        return command_refuse(line->command,
                              "cannot tell which URL is this host's: none or several have its name "
                              "or address and the port %u; set its host name, or --address "
                              "HOST:PORT, as in its URL",
                              port_of(layout.s3_address));
    if (json_object_size(layout.hosts) > 1)
        TRY(set_hosts(options, line, layout.hosts, own));
    const json_t *directories = json_object_get(layout.hosts, own);
    line->operand_count = (uint32_t)json_array_size(directories);
    for (uint32_t i = 0; i < line->operand_count; i++)
        line->operands[i] = json_string_value(json_array_get(directories, i));
    return OK;
}

/* --- the secret --- */

/* Loopback, link-local, RFC 1918 and RFC 4193. */
static bool is_private(struct slice number)
{
    const uint8_t *n = number.data;
    if (number.bytes == sizeof(struct in_addr))
        return n[0] == IN_LOOPBACKNET || n[0] == 10 || (n[0] == 172 && n[1] >> 4 == 1) ||
               (n[0] == 192 && n[1] == 168) || (n[0] == 169 && n[1] == 254);
    return number.bytes == 0 || n[0] == 0 || n[0] >= 0xfc;
}

/* Like the network of a compose file: bare service names, and no public address. */
static bool is_on_closed_network(const struct host_list *hosts)
{
    struct ifaddrs *all = NULL;
    bool is_closed = true;
    if (getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next)
        is_closed &= is_private(number_of(one->ifa_addr));
    freeifaddrs(all);
    for (uint32_t i = 0; i < hosts->count; i++)
        is_closed &= strpbrk(hosts->hosts[i], ".[") == NULL;
    return is_closed;
}

/* MinIO's hosts also admit each other by the root credentials. A hello lets its receiver test
 * guesses offline, so the derivation is slow. Hosts of different releases must agree on it. */
enum err minio_cluster_derive_secret(const char *user, const char *password,
                                     const char **out_secret)
{
    struct mc_header header = {.suite = MC_ARGON2_AES_GCM};
    uint8_t key[MC_KEY_BYTES];
    AUTO_STRING label = mem_format("shale cluster %s", user);
    static_assert(MC_SALT_BYTES == SHA256_DIGEST_LENGTH);
    (void)SHA256((const uint8_t *)label, strlen(label), header.salt); /* it returns the salt */
    TRY(mc_derive_key(&header, slice_of_text(password), key));
    static char text[2 * MC_KEY_BYTES + 1]; /* options_take_secret erases it, or returns it */
    text_hex(slice_of(key, sizeof key), text);
    explicit_bzero(key, sizeof key);
    *out_secret = options_take_secret(text);
    return OK;
}

enum err minio_cluster_find_secret(struct server_options *options, const struct command *command)
{
    if (options->minio_mounts == NULL || options->cluster_secret != NULL)
        return OK;
    bool has_root = options->root_user != NULL && options->root_password != NULL;
    if (!has_root && (options->root_user != NULL || options->root_password != NULL ||
                      !is_on_closed_network(&options->cluster)))
        return command_refuse(command, "cannot form a cluster without a secret: set "
                                       "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD on every host");
    options->lacks_secret = !has_root;
    if (!has_root) {
        command_warn("the cluster has no secret, so its hosts trust each other's addresses; set "
                     "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD on every host");
        options->cluster_secret = CLUSTER_NO_SECRET;
        return OK;
    }
    if (minio_cluster_derive_secret(options->root_user, options->root_password,
                                    &options->cluster_secret) != OK)
        return command_refuse(command, "cannot derive the cluster secret: out of memory");
    return OK;
}
