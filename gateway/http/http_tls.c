/* See http_tls.h. */
#include "http_tls.h"

#include "base/log.h"
#include "base/mem.h"
#include "certificate.h"
#include "client_hello.h"
#include "runtime/task.h"
#include "s3/uri.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <gnutls/crypto.h>
#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    LOOK_MS = 1000,
    DIGEST_BYTES = 32,
    PAIRS_MAX = 64,
    LISTING_BYTES_MAX = 64 << 10,
    SERVER_NAME_BYTES = 256,
    NAME_WARNING_INTERVAL_S = 60,
    TICKET_KEY_S_MAX = 3600,
    UNREADABLE_LOOKS_MAX = 2, /* a file may be away for a moment while it is replaced */
};

/* MinIO's layout: beside these files, each subdirectory can have another pair. */
#define CHAIN_NAME "public.crt"
#define KEY_NAME "private.key"

/* What both files held. */
struct digests {
    uint8_t chain[DIGEST_BYTES];
    uint8_t key[DIGEST_BYTES];
};

/* A certificate's file and that of its key. */
struct pair {
    char *chain_path;
    char *key_path;
    struct digests used;
    struct digests seen;    /* at the last look */
    struct digests refused; /* reported already */
    uint32_t unreadable_looks;
    struct certificate **installed; /* by reactor, which owns its entry; NULL until one is good */
};

struct http_tls {
    struct pair pairs[PAIRS_MAX]; /* the first is the default */
    uint32_t pair_count;
    gnutls_datum_t *ticket_keys; /* by reactor, which owns its entry; all have the same bytes */
    uint64_t ticket_key_ns;      /* when that key was made */
    struct buf *chain_pem;
    struct buf *key_pem;
    bool asked;                       /* to look now */
    _Atomic uint64_t next_warning_ns; /* of a refused server name */
    struct gauge *start, *warning, *expiry;
    struct counter *reloads;
    struct counter *reloads_refused;
};

/* --- sessions --- */

/* A request line, where a TLS record would begin with its type (22). */
static bool is_plain_http(const uint8_t *data)
{
    return data[0] >= 'A' && data[0] <= 'Z';
}

static ssize_t pull(gnutls_transport_ptr_t context, void *data, size_t bytes)
{
    struct connection *connection = context;
    ssize_t count = 0;
    do
        count = recv(connection->fd, data, bytes, MSG_DONTWAIT);
    while (count < 0 && errno == EINTR);
    if (count > 0 && !connection->received && is_plain_http(data)) {
        connection->speaks_plainly = true;
        errno = ECONNRESET;
        return -1;
    }
    connection->received |= count > 0;
    if (count > 0 && connection->tls_established)
        connection->guard.record_bytes += (size_t)count;
    connection->guard.awaits_input = count < 0 && errno == EAGAIN;
    connection->tls_blocked |= connection->guard.awaits_input;
    return count;
}

static int pull_timeout(gnutls_transport_ptr_t context, unsigned timeout_ms)
{
    (void)timeout_ms; /* nobody waits in here */
    const struct connection *connection = context;
    struct pollfd poll_fd = {.fd = connection->fd, .events = POLLIN};
    return poll(&poll_fd, 1, 0);
}

static ssize_t push(gnutls_transport_ptr_t context, const giovec_t *parts, int part_count)
{
    struct connection *connection = context;
    struct msghdr message = {.msg_iov = (struct iovec *)(uintptr_t)parts,
                             .msg_iovlen = (size_t)part_count};
    int flags = MSG_DONTWAIT | MSG_NOSIGNAL | (connection->is_corked ? MSG_MORE : 0);
    ssize_t count = 0;
    do
        count = sendmsg(connection->fd, &message, flags);
    while (count < 0 && errno == EINTR);
    connection->tls_blocked |= count < 0 && errno == EAGAIN;
    return count;
}

struct certificate *http_tls_select(const struct reactor *reactor, const char *name,
                                    unsigned key_types)
{
    enum { FITS = 1, COVERS = 2 };
    const struct http_tls *tls = reactor->server->tls;
    ptrdiff_t index = reactor - reactor->server->reactors;
    struct certificate *best = tls->pairs[0].installed[index];
    unsigned best_rank = 0;
    uint64_t issuer = 0;
    for (uint32_t i = 0; tls->pair_count > 1 && i < tls->pair_count && best_rank < FITS + COVERS;
         i++) {
        struct certificate *certificate = tls->pairs[i].installed[index];
        if (certificate == NULL)
            continue;
        unsigned rank = certificate_fits(certificate, key_types) ? FITS : 0;
        rank += name != NULL && certificate_covers(certificate, name, &issuer) ? COVERS : 0;
        if (rank > best_rank) {
            best = certificate;
            best_rank = rank;
        }
    }
    return best;
}

/* Server Name Indication, RFC 6066 §3. */
static struct certificate *select_for(const struct connection *connection, gnutls_session_t session)
{
    char name[SERVER_NAME_BYTES];
    size_t bytes = sizeof name;
    unsigned type = 0;
    bool has_name =
        gnutls_server_name_get(session, name, &bytes, &type, 0) == 0 && type == GNUTLS_NAME_DNS;
    return http_tls_select(connection->reactor, has_name ? name : NULL, connection->key_types);
}

int http_tls_on_certificate(gnutls_session_t session, const gnutls_datum_t *authorities,
                            int authority_count, const gnutls_pk_algorithm_t *algorithms,
                            int algorithm_count, gnutls_pcert_st **out_chain,
                            unsigned *out_chain_count, gnutls_privkey_t *out_key)
{
    (void)authorities;
    (void)authority_count;
    (void)algorithms;
    (void)algorithm_count;
    struct connection *connection = gnutls_transport_get_ptr(session);
    /* GnuTLS may ask more than once in a handshake and must get the same. */
    if (connection->certificate == NULL)
        connection->certificate = certificate_ref(select_for(connection, session));
    *out_chain = certificate_chain(connection->certificate, out_chain_count);
    *out_key = certificate_key(connection->certificate);
    return 0;
}

/* GnuTLS ends a handshake whose server name has any other character. It has no option for that,
 * lets nobody replace its parser of the extension, and libmicrohttpd drops the error code. */
static bool is_refused_name(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        if (!isalnum(name.data[i]) && name.data[i] != '-' && name.data[i] != '.')
            return true;
    }
    return false;
}

static void warn_of_name(const struct connection *connection, struct slice name)
{
    struct http_tls *tls = connection->reactor->server->tls;
    uint64_t now_ns = io_now_ns(connection->reactor->io);
    uint64_t next_ns = atomic_load(&tls->next_warning_ns);
    if (now_ns < next_ns ||
        !atomic_compare_exchange_strong(&tls->next_warning_ns, &next_ns,
                                        now_ns + NAME_WARNING_INTERVAL_S * IO_NS_PER_S))
        return;
    AUTO_VALUE(bytes) shown = {.max = (size_t)3 * SERVER_NAME_BYTES};
    s3_uri_encode(&shown, slice_first(name, SERVER_NAME_BYTES), false);
    log_warn("tls: cannot serve a client: GnuTLS refuses a server name with an underscore, or "
             "anything else but letters, digits, hyphens and dots; connect by another name, such "
             "as a network alias name=%.*s peer=%s",
             SLICE_PRINT(bytes_slice(&shown)), connection->peer);
}

static int on_handshake(gnutls_session_t session, unsigned type, unsigned when, unsigned incoming,
                        const gnutls_datum_t *message)
{
    struct connection *connection = gnutls_transport_get_ptr(session);
    if (type == GNUTLS_HANDSHAKE_FINISHED && when == GNUTLS_HOOK_POST)
        connection->tls_established |= incoming != 0;
    if (type == GNUTLS_HANDSHAKE_CLIENT_HELLO && when == GNUTLS_HOOK_PRE) {
        struct client_hello hello = client_hello_parse(slice_of(message->data, message->size));
        connection->key_types = hello.key_types;
        if (is_refused_name(hello.server_name))
            warn_of_name(connection, hello.server_name);
    }
    return 0;
}

void http_tls_attach(struct connection *connection)
{
    gnutls_session_t session =
        MHD_get_connection_info(connection->library, MHD_CONNECTION_INFO_GNUTLS_SESSION)
            ->tls_session;
    connection->tls = session;
    gnutls_transport_set_ptr(session, connection);
    gnutls_transport_set_pull_function(session, pull);
    gnutls_transport_set_pull_timeout_function(session, pull_timeout);
    gnutls_transport_set_vec_push_function(session, push);
    gnutls_handshake_set_hook_function(session, GNUTLS_HANDSHAKE_ANY, GNUTLS_HOOK_BOTH,
                                       on_handshake);
    const struct reactor *reactor = connection->reactor;
    const gnutls_datum_t *key = &reactor->server->tls->ticket_keys[io_reactor_index(reactor->io)];
    gnutls_db_set_cache_expiration(session, TICKET_KEY_S_MAX);
    if (key->data != NULL)
        (void)gnutls_session_ticket_enable_server(session, key); /* or the handshake is full */
}

void http_tls_detach(struct connection *connection)
{
    connection->tls = NULL;
    connection->tls_established = false;
    certificate_unref(TAKE(connection->certificate));
}

/* --- session tickets --- */

static void ticket_key_deinit(gnutls_datum_t *key)
{
    if (key->data != NULL)
        explicit_bzero(key->data, key->size);
    mem_free(key->data);
    *key = (gnutls_datum_t){0};
}

struct rotation {
    struct http_tls *tls;
    gnutls_datum_t key; /* empty: none could be made */
};

static void rotate_on(struct io *io, void *argument)
{
    const struct rotation *rotation = argument;
    gnutls_datum_t *key = &rotation->tls->ticket_keys[io_reactor_index(io)];
    ticket_key_deinit(key);
    if (rotation->key.data != NULL)
        *key = (gnutls_datum_t){(unsigned char *)mem_copy(rotation->key.data, rotation->key.size),
                                rotation->key.size};
}

/* GnuTLS derives changing keys from this one, but whoever learns it could derive them all. A
 * session takes only one key, so all earlier tickets become void. */
static void rotate_ticket_key(struct io *io, struct http_server *server)
{
    struct rotation rotation = {.tls = server->tls};
    int code = gnutls_session_ticket_key_generate(&rotation.key);
    if (code < 0)
        log_warn("tls: cannot make a key for session tickets; no session is resumed for now: %s",
                 gnutls_strerror(code));
    for (unsigned i = 0; i < server->reactor_count; i++)
        io_call(io, io_reactor(io, i), rotate_on, &rotation);
    server->tls->ticket_key_ns = io_now_ns(io);
    if (code < 0)
        return;
    explicit_bzero(rotation.key.data, rotation.key.size);
    gnutls_free(rotation.key.data);
}

/* --- the files --- */

static enum err read_file(struct io *io, const char *path, struct buf *buf, size_t *out_bytes,
                          uint8_t out_digest[DIGEST_BYTES])
{
    AUTO(file) file = NULL;
    TRY(io_open(io, path, 0, &file));
    TRY(io_read(io, file, buf, 0, CERTIFICATE_FILE_BYTES_MAX + 1, 0, out_bytes));
    if (*out_bytes > CERTIFICATE_FILE_BYTES_MAX)
        return FAIL(ERR_LIMIT, "certificate or key file is too large path=%s", path);
    int code = gnutls_hash_fast(GNUTLS_DIG_SHA256, buf->data, *out_bytes, out_digest);
    assert(code == 0);
    return OK;
}

static enum err read_pair(struct io *io, struct http_tls *tls, struct pair *pair,
                          struct slice *out_chain, struct slice *out_key,
                          struct digests *out_digests)
{
    size_t chain_bytes = 0;
    size_t key_bytes = 0;
    const char *path = pair->chain_path;
    enum err err = read_file(io, path, tls->chain_pem, &chain_bytes, out_digests->chain);
    if (err == OK) {
        path = pair->key_path;
        err = read_file(io, path, tls->key_pem, &key_bytes, out_digests->key);
    }
    if (err != OK) {
        bool reported = pair->unreadable_looks >= UNREADABLE_LOOKS_MAX;
        pair->unreadable_looks = tls->asked ? UNREADABLE_LOOKS_MAX : pair->unreadable_looks + 1;
        if (tls->asked || (!reported && pair->unreadable_looks == UNREADABLE_LOOKS_MAX)) {
            counter_add(tls->reloads_refused, 1);
            log_error("tls: cannot read the file; it must exist, be readable by this user and not "
                      "exceed 64 KiB path=%s: %s",
                      path, err_text(err));
        }
        return err;
    }
    pair->unreadable_looks = 0;
    *out_chain = buf_slice(tls->chain_pem, 0, chain_bytes);
    *out_key = buf_slice(tls->key_pem, 0, key_bytes);
    return OK;
}

static bool digests_equal(const struct digests *a, const struct digests *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

struct install {
    struct pair *pair;
    struct certificate *certificate;
};

static void install_on(struct io *io, void *argument)
{
    struct install *install = argument;
    struct certificate **entry = &install->pair->installed[io_reactor_index(io)];
    certificate_unref(*entry);
    *entry = certificate_ref(install->certificate);
}

/* The period in which all certificates are valid. */
static void publish_validity(struct http_tls *tls)
{
    /* Short-lived certificates are usually renewed when a third of their lifetime remains. */
    enum { NOTICE_S_MAX = 14 * 24 * 3600, NOTICE_SHARE = 6 };
    int64_t start_s = INT64_MIN, warning_s = INT64_MAX, expiry_s = INT64_MAX;
    for (uint32_t i = 0; i < tls->pair_count; i++) {
        const struct certificate *certificate = tls->pairs[i].installed[0];
        if (certificate == NULL)
            continue;
        int64_t begins_s = certificate_begins_s(certificate);
        int64_t expires_s = certificate_expires_s(certificate);
        int64_t notice_s = (expires_s - begins_s) / NOTICE_SHARE;
        int64_t warns_s = expires_s - (notice_s < NOTICE_S_MAX ? notice_s : NOTICE_S_MAX);
        start_s = begins_s > start_s ? begins_s : start_s;
        warning_s = warns_s < warning_s ? warns_s : warning_s;
        expiry_s = expires_s < expiry_s ? expires_s : expiry_s;
    }
    gauge_set(tls->warning, warning_s);
    gauge_set(tls->start, start_s);
    gauge_set(tls->expiry, expiry_s);
}

static void install(struct io *io, struct http_server *server, struct pair *pair,
                    struct certificate *certificate)
{
    for (unsigned i = 0; i < server->reactor_count; i++)
        io_call(io, io_reactor(io, i), install_on, &(struct install){pair, certificate});
    rotate_ticket_key(io, server); /* a resumed session is not shown the new certificate */
    publish_validity(server->tls);
    int64_t begins_s = certificate_begins_s(certificate);
    int64_t expires_s = certificate_expires_s(certificate);
    int64_t now_s = (int64_t)(io_wall_ms(io) / 1000);
    log_info("tls: certificate loaded serial=%s days_left=%" PRId64,
             certificate_serial(certificate), (expires_s - now_s) / (24 * 3600));
    if (expires_s <= now_s)
        log_warn("tls: the certificate has expired; clients will reject it path=%s",
                 pair->chain_path);
    if (begins_s > now_s)
        log_warn("tls: the certificate is not valid yet; clients will reject it path=%s",
                 pair->chain_path);
}

/* Parse what was read and take it. */
static enum err take_pair(struct io *io, struct http_server *server, struct pair *pair,
                          struct slice chain, struct slice key, const struct digests *digests)
{
    struct http_tls *tls = server->tls;
    AUTO(certificate) certificate = NULL;
    const char *why = NULL;
    enum err err = certificate_parse(chain, key, &certificate, &why);
    if (err != OK) {
        pair->refused = *digests;
        counter_add(tls->reloads_refused, 1);
        log_error("tls: %s certificate=%s key=%s", why, pair->chain_path, pair->key_path);
        return err;
    }
    pair->used = *digests;
    install(io, server, pair, certificate);
    return OK;
}

/* Fails for as long as the files cannot be read, or hold a pair that was refused. */
static enum err look(struct io *io, struct http_server *server, struct pair *pair)
{
    struct http_tls *tls = server->tls;
    struct digests found;
    struct slice chain;
    struct slice key;
    enum err err = read_pair(io, tls, pair, &chain, &key, &found);
    if (err == OK) {
        bool settled = digests_equal(&found, &pair->seen) && !digests_equal(&found, &pair->refused);
        pair->seen = found;
        if (digests_equal(&found, &pair->used)) {
            if (tls->asked)
                log_info("tls: reload requested, but the files are unchanged");
        } else if (tls->asked || settled) {
            if (take_pair(io, server, pair, chain, key, &found) == OK)
                counter_add(tls->reloads, 1);
            else
                log_error("tls: reload failed; keeping the current certificate");
        }
        err = digests_equal(&found, &pair->refused) ? ERR_INVALID : OK;
    }
    explicit_bzero(tls->key_pem->data, CERTIFICATE_FILE_BYTES_MAX + 1);
    return err;
}

static enum err watch(struct io *io, struct task *task)
{
    struct http_server *server = task->owner;
    struct http_tls *tls = server->tls;
    enum err err = OK;
    if (io_now_ns(io) - tls->ticket_key_ns >= TICKET_KEY_S_MAX * IO_NS_PER_S)
        rotate_ticket_key(io, server);
    task->subject = tls->pairs[0].chain_path;
    for (struct pair *pair = tls->pairs; pair < tls->pairs + tls->pair_count; pair++) {
        enum err found = look(io, server, pair);
        if (found != OK) {
            err = found;
            task->subject = pair->chain_path;
        }
    }
    server->tls->asked = task->is_woken; /* a request during the look gets one of its own */
    return err;
}

static const struct task_type WATCH_TASK =
    TASK("certificate", watch, LOOK_MS, .delay_ms = LOOK_MS, .completes_step = true);

/* --- start and stop --- */

static struct http_tls *tls_new(const struct http_options *options)
{
    struct http_tls *tls = mem_new(struct http_tls);
    tls->chain_pem = buf_new(CERTIFICATE_FILE_BYTES_MAX + 1);
    tls->key_pem = buf_new(CERTIFICATE_FILE_BYTES_MAX + 1);
    /* Where the kernel has larger pages only clearing it keeps the key out of core dumps. */
    (void)madvise(tls->key_pem->data, tls->key_pem->capacity, MADV_DONTDUMP);
    AUTO_STRING labels = mem_format("server=\"%s\"", options->name);
    AUTO_STRING taken = mem_format("server=\"%s\",result=\"taken\"", options->name);
    AUTO_STRING refused = mem_format("server=\"%s\",result=\"refused\"", options->name);
    const char *help =
        "Certificate reloads by result. A failed reload leaves the previous certificate in use.";
    tls->start = metrics_gauge(
        options->metrics, "shale_tls_certificate_start_seconds", labels,
        "Start of the current certificate's validity in seconds since the Unix epoch.");
    tls->warning = metrics_gauge(
        options->metrics, "shale_tls_certificate_warning_seconds", labels,
        "Time from which the status warns of the expiry, in seconds since the Unix epoch.");
    tls->expiry =
        metrics_gauge(options->metrics, "shale_tls_certificate_expiry_seconds", labels,
                      "Expiry time of the current certificate in seconds since the Unix epoch.");
    tls->reloads = metrics_counter(options->metrics, "shale_tls_reloads_total", taken, help);
    tls->reloads_refused =
        metrics_counter(options->metrics, "shale_tls_reloads_total", refused, help);
    return tls;
}

/* After an error, which is logged, the pair is still watched. */
static enum err add_pair(struct io *io, struct http_server *server, const char *chain_path,
                         const char *key_path)
{
    struct http_tls *tls = server->tls;
    assert(tls->pair_count < PAIRS_MAX);
    struct pair *pair = &tls->pairs[tls->pair_count++];
    *pair = (struct pair){.chain_path = mem_format("%s", chain_path),
                          .key_path = mem_format("%s", key_path),
                          .installed =
                              mem_alloc_array(server->reactor_count, sizeof(struct certificate *))};
    struct slice chain;
    struct slice key;
    struct digests found;
    enum err err = read_pair(io, tls, pair, &chain, &key, &found);
    if (err == OK)
        err = take_pair(io, server, pair, chain, key, &found);
    explicit_bzero(tls->key_pem->data, CERTIFICATE_FILE_BYTES_MAX + 1);
    return err;
}

static void add_subdirectories(struct io *io, struct http_server *server)
{
    const char *first = server->tls->pairs[0].chain_path, *slash = strrchr(first, '/');
    if (strcmp(slash != NULL ? slash + 1 : first, CHAIN_NAME) != 0)
        return;
    AUTO_STRING directory =
        slash != NULL ? mem_copy(first, (size_t)(slash - first) + 1) : mem_format("./");
    AUTO_VALUE(bytes) names = {.max = LISTING_BYTES_MAX};
    enum err err = io_list_directory(io, directory, &names);
    if (err != OK)
        log_warn("tls: cannot look for further certificates directory=%s: %s", directory,
                 err_text(err));
    for (struct slice rest = bytes_slice(&names); err == OK && rest.bytes > 0;) {
        const char *name = (const char *)slice_take_field(&rest, 0).data;
        AUTO_STRING chain = mem_format("%s%s/" CHAIN_NAME, directory, name);
        AUTO_STRING key = mem_format("%s%s/" KEY_NAME, directory, name);
        struct file_info info;
        /* Kubernetes keeps the files that it mounts in "..data". */
        if (name[0] == '.' || strcmp(name, "CAs") == 0 || io_stat(io, chain, &info) != OK)
            continue;
        if (server->tls->pair_count == PAIRS_MAX)
            log_error("tls: cannot serve more than %d certificates; combine their names path=%s",
                      PAIRS_MAX, chain);
        else
            (void)add_pair(io, server, chain, key); /* the other names are still served */
    }
}

enum err http_tls_start(struct io *io, struct http_server *server)
{
    struct http_tls *tls = tls_new(&server->options);
    server->tls = tls;
    tls->ticket_keys = mem_alloc_array(server->reactor_count, sizeof *tls->ticket_keys);
    tls->asked = true; /* report at once */
    /* The paths are not borrowed. */
    if (add_pair(io, server, TAKE(server->options.tls_certificate_path),
                 TAKE(server->options.tls_key_path)) != OK)
        return ERR_INVALID;
    add_subdirectories(io, server);
    tls->asked = false;
    return task_start(io, &WATCH_TASK, server, NULL);
}

void http_tls_stop(struct io *io, struct http_server *server)
{
    struct http_tls *tls = server->tls;
    task_stop(io, NULL, server);
    for (struct pair *pair = tls->pairs; pair < tls->pairs + tls->pair_count; pair++) {
        for (unsigned i = 0; i < server->reactor_count; i++)
            certificate_unref(pair->installed[i]);
        mem_free(pair->installed);
        mem_free(pair->chain_path);
        mem_free(pair->key_path);
    }
    for (unsigned i = 0; i < server->reactor_count; i++)
        ticket_key_deinit(&tls->ticket_keys[i]);
    mem_free(tls->ticket_keys);
    buf_unref(tls->chain_pem);
    (void)madvise(tls->key_pem->data, tls->key_pem->capacity, MADV_DODUMP);
    buf_unref(tls->key_pem);
    mem_free(tls);
    server->tls = NULL;
}

void http_tls_reload(struct io *io, struct http_server *server)
{
    server->tls->asked = true;
    task_wake(io, NULL, server);
}
