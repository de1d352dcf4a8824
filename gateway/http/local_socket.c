/* See gateway/local_socket.h. */
#include "gateway/local_socket.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/own.h"
#include "base/text.h"
#include "http_address.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#define NAME_PREFIX "shale/admin/"

enum { BACKLOG = 4096, LINE_BYTES_MAX = 512, DEFAULT_OVERFLOW_UID = 65534 };

/* Columns of the kernel's tables (proc_net(5)). */
enum { TCP_ADDRESS = 1, TCP_STATE = 3, TCP_UID = 7, UNIX_PATH = 7 };
#define TCP_STATE_LISTEN "0A"

static struct slice column(const char *line, unsigned index)
{
    line += strspn(line, " ");
    for (unsigned i = 0; i < index; i++) {
        line += strcspn(line, " ");
        line += strspn(line, " ");
    }
    return slice_of(line, strcspn(line, " \n"));
}

/* --- users --- */

/* The number in a column of a file's first line, or `fallback`. */
static uint64_t read_number(const char *path, unsigned index, uint64_t fallback)
{
    char line[LINE_BYTES_MAX];
    uint64_t number = 0;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return fallback;
    bool valid = fgets(line, sizeof line, file) != NULL &&
                 text_parse_u64(column(line, index), UINT32_MAX, &number) == OK;
    (void)fclose(file); /* read-only */
    return valid ? number : fallback;
}

/* Every user without a mapping in this namespace appears as the overflow uid (user_namespaces(7)),
 * so that uid identifies a user only if all uids are mapped. */
static bool is_ambiguous(uid_t uid)
{
    return uid == read_number("/proc/sys/kernel/overflowuid", 0, DEFAULT_OVERFLOW_UID) &&
           read_number("/proc/self/uid_map", 2, 0) != UINT32_MAX;
}

static bool find_peer(int fd, uid_t *out_uid)
{
    struct ucred peer;
    socklen_t bytes = sizeof peer;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) != 0 || is_ambiguous(peer.uid))
        return false;
    *out_uid = peer.uid;
    return true;
}

static bool may_administer(uid_t client, uid_t server)
{
    return client == 0 || client == server;
}

/* --- the server --- */

/* Returns the length of the address. */
static socklen_t make_address(struct slice name, struct sockaddr_un *out_address)
{
    assert(name.bytes < sizeof out_address->sun_path);
    *out_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(out_address->sun_path + 1, name.data, name.bytes);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + name.bytes);
}

static bool bind_name(int fd, const char *name)
{
    struct sockaddr_un address;
    socklen_t bytes = make_address(slice_of_text(name), &address);
    return bind(fd, (const struct sockaddr *)&address, bytes) == 0;
}

enum err local_socket_listen(const char *address, uint64_t random, int *out_fd)
{
    AUTO_STRING name = mem_format(NAME_PREFIX "%s", address);
    AUTO_STRING other = mem_format("%s/%016" PRIx64, name, random);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool is_bound = fd >= 0 && bind_name(fd, name);
    if (!is_bound && errno == EADDRINUSE) {
        log_warn("http: another process has the name of the admin socket, so a suffix is added; "
                 "`ss -xap` shows the process name=%s",
                 other);
        is_bound = bind_name(fd, other);
    }
    if (is_bound && listen(fd, BACKLOG) == 0) {
        *out_fd = fd;
        return OK;
    }
    log_warn("http: cannot open the admin socket, so `shale admin` needs credentials on this host "
             "too cause=\"%s\"",
             strerrordesc_np(errno));
    if (fd >= 0)
        (void)close(fd); /* nothing was written */
    return ERR_UNSUPPORTED;
}

bool local_socket_trusts(int fd, uid_t *out_uid)
{
    return find_peer(fd, out_uid) && may_administer(*out_uid, geteuid());
}

/* --- finding the TCP listener --- */

struct endpoint {
    int family;
    uint32_t words[4]; /* the address, in network order; IPv4 has one */
    uint16_t port;
};

struct listener {
    struct endpoint endpoint;
    uid_t uid;
};

static struct http_address address_of(const struct endpoint *endpoint)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(endpoint->port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(endpoint->port)};
    memcpy(&v4.sin_addr, endpoint->words, sizeof v4.sin_addr);
    memcpy(&v6.sin6_addr, endpoint->words, sizeof v6.sin6_addr);
    bool is_v4 = endpoint->family == AF_INET;
    struct http_address address = {.bytes = is_v4 ? sizeof v4 : sizeof v6};
    memcpy(&address.storage, is_v4 ? (const void *)&v4 : &v6, address.bytes);
    return address;
}

/* A connection to the wildcard address goes to the loopback interface. */
static bool is_loopback(const struct endpoint *endpoint)
{
    const uint32_t *words = endpoint->words;
    if (endpoint->family == AF_INET)
        return words[0] == 0 || ntohl(words[0]) >> 24 == IN_LOOPBACKNET;
    return (words[0] | words[1] | words[2]) == 0 && ntohl(words[3]) <= 1;
}

/* That an address can be bound would prove nothing, because of ip_nonlocal_bind. */
static bool is_local(const struct endpoint *endpoint)
{
    struct ifaddrs *all = NULL;
    bool found = is_loopback(endpoint);
    if (found || getifaddrs(&all) != 0)
        return found;
    for (const struct ifaddrs *one = all; one != NULL && !found; one = one->ifa_next) {
        if (one->ifa_addr == NULL || one->ifa_addr->sa_family != endpoint->family)
            continue;
        const struct sockaddr_in *v4 = (const void *)one->ifa_addr;
        const struct sockaddr_in6 *v6 = (const void *)one->ifa_addr;
        found = endpoint->family == AF_INET
                    ? v4->sin_addr.s_addr == endpoint->words[0]
                    : memcmp(&v6->sin6_addr, endpoint->words, sizeof v6->sin6_addr) == 0;
    }
    freeifaddrs(all);
    return found;
}

static char *format_as_table(const struct endpoint *endpoint)
{
    const uint32_t *words = endpoint->words;
    return endpoint->family == AF_INET ? mem_format("%08X:%04X", words[0], endpoint->port)
                                       : mem_format("%08X%08X%08X%08X:%04X", words[0], words[1],
                                                    words[2], words[3], endpoint->port);
}

/* The listener on `wanted` or on the wildcard address of its family; there cannot be both. */
static bool search_table(const struct endpoint *wanted, struct listener *out_listener)
{
    struct endpoint any = {.family = wanted->family, .port = wanted->port};
    AUTO_STRING wanted_text = format_as_table(wanted);
    AUTO_STRING any_text = format_as_table(&any);
    FILE *table = fopen(any.family == AF_INET ? "/proc/self/net/tcp" : "/proc/self/net/tcp6", "re");
    if (table == NULL)
        return false;
    bool found = false;
    for (char line[LINE_BYTES_MAX]; !found && fgets(line, sizeof line, table) != NULL;) {
        struct slice address = column(line, TCP_ADDRESS);
        bool is_exact = slice_equal_text(address, wanted_text);
        uint64_t uid = 0;
        found = (is_exact || slice_equal_text(address, any_text)) &&
                slice_equal_text(column(line, TCP_STATE), TCP_STATE_LISTEN) &&
                text_parse_u64(column(line, TCP_UID), UINT32_MAX, &uid) == OK;
        if (found)
            *out_listener = (struct listener){is_exact ? *wanted : any, (uid_t)uid};
    }
    (void)fclose(table); /* read-only */
    return found;
}

/* In the kernel's order of preference: [::] also takes the IPv4 connections that are left. */
static bool find_listener(const char *host, uint16_t port, struct listener *out_listener)
{
    struct endpoint wanted = {.family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET,
                              .port = port};
    if (inet_pton(wanted.family, host, wanted.words) != 1 || !is_local(&wanted))
        return false;
    return search_table(&wanted, out_listener) ||
           (wanted.family == AF_INET &&
            search_table(&(struct endpoint){.family = AF_INET6, .port = port}, out_listener));
}

/* --- the client --- */

static bool is_owned_by(struct slice name, uid_t owner)
{
    struct sockaddr_un address;
    if (name.bytes >= sizeof address.sun_path)
        return false;
    socklen_t bytes = make_address(name, &address);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    uid_t uid = 0;
    bool is_known =
        connect(fd, (const struct sockaddr *)&address, bytes) == 0 && find_peer(fd, &uid);
    (void)close(fd); /* nothing was written */
    return is_known && uid == owner;
}

static char *find_with_suffix(const char *name, uid_t owner)
{
    AUTO_STRING prefix = mem_format("@%s/", name);
    FILE *table = fopen("/proc/self/net/unix", "re");
    if (table == NULL)
        return NULL;
    char *found = NULL;
    for (char line[LINE_BYTES_MAX]; found == NULL && fgets(line, sizeof line, table) != NULL;) {
        struct slice path = column(line, UNIX_PATH);
        if (slice_starts_with(path, slice_of_text(prefix)) &&
            is_owned_by(slice_skip(path, 1), owner))
            found = slice_to_text(slice_skip(path, 1));
    }
    (void)fclose(table); /* read-only */
    return found;
}

char *local_socket_find(const char *address, uid_t *out_owner)
{
    const char *colon = strrchr(address, ':');
    uint64_t port = 0;
    if (colon == NULL || text_parse_u64(slice_of_text(colon + 1), UINT16_MAX, &port) != OK)
        return NULL;
    address += address[0] == '[';
    const char *bracket = strchr(address, ']');
    const char *end = bracket != NULL ? bracket : colon;
    AUTO_STRING host = slice_to_text(slice_of(address, (size_t)(end - address)));
    struct listener listener;
    bool found = strcasecmp(host, "localhost") == 0
                     ? find_listener("127.0.0.1", (uint16_t)port, &listener) ||
                           find_listener("::1", (uint16_t)port, &listener)
                     : find_listener(host, (uint16_t)port, &listener);
    if (!found || !may_administer(geteuid(), listener.uid))
        return NULL;
    char text[HTTP_ADDRESS_TEXT_BYTES_MAX];
    struct http_address bound = address_of(&listener.endpoint);
    http_address_format((const struct sockaddr *)&bound.storage, text);
    AUTO_STRING name = mem_format(NAME_PREFIX "%s", text);
    *out_owner = listener.uid;
    return is_owned_by(slice_of_text(name), listener.uid) ? TAKE(name)
                                                          : find_with_suffix(name, listener.uid);
}
