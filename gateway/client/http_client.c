/* See gateway/http_client.h. libcurl's multi-socket interface names the sockets to watch; they go
 * into an epoll set, for which the fiber waits. */
#include "gateway/http_client.h"

#include "base/mem.h"
#include "gateway/url.h"
#include "runtime/runtime.h"
#include "url_part.h"

#include <assert.h>
#include <curl/curl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { EVENTS_MAX = 4, TRANSFER_BUFFER_BYTES = 64 << 10 };

struct http_client {
    char *address;
    const char *proxy_variable;    /* the name of the one that is set; NULL: it connects directly */
    const char *unchecked_ca_file; /* left to the lane, because a look at it can wait for a disk */
    bool https;
    struct lane *lane;
    CURL *easy;
    CURLM *multi; /* owns the connection */
    int epoll_fd;
    int unix_fd; /* libcurl's latest Unix socket; -1: it uses TCP */
    uint32_t socket_owner;
    enum err setup_error; /* returned by every call */
    char failure[CURL_ERROR_SIZE];
};

/* One call in progress. */
struct transfer {
    struct http_client *client;
    const struct http_call *call;
    uint64_t body_bytes;
    struct slice piece; /* the unsent part of the upload's current piece */
    bool paused;        /* libcurl waits for the next piece */
    long wait_ms;       /* until libcurl's next timer; negative: none */
    unsigned attempts;  /* to send the request */
    bool done;
    CURLcode code; /* once done */
};

/* For options that every build of libcurl has. */
#define SET(client, option, value)                                                                 \
    do {                                                                                           \
        CURLcode set_ = curl_easy_setopt((client)->easy, option, value);                           \
        assert(set_ == CURLE_OK);                                                                  \
    } while (0)

static enum err fail(struct http_client *client, enum err err, const char *cause)
{
    if (cause != client->failure)
        (void)snprintf(client->failure, sizeof client->failure, "%s", cause);
    size_t length = strlen(client->failure);
    if (client->proxy_variable != NULL)
        (void)snprintf(client->failure + length, sizeof client->failure - length,
                       " (%s applies, unless NO_PROXY names the host)", client->proxy_variable);
    for (char *c = client->failure; *c != '\0'; c++) { /* it can quote the server */
        if (*c < ' ' || *c > '~')
            *c = '?';
    }
    return FAIL(err, "HTTP request failed cause=\"%s\"", client->failure);
}

/* --- libcurl's callbacks --- */

static int watch_socket(CURL *easy, curl_socket_t fd, int what, void *context, void *socket_context)
{
    (void)easy;
    (void)socket_context;
    const struct http_client *client = context;
    if (what == CURL_POLL_REMOVE) {
        (void)epoll_ctl(client->epoll_fd, EPOLL_CTL_DEL, fd, NULL); /* it may be closed already */
        return 0;
    }
    struct epoll_event event = {
        .events = ((what & CURL_POLL_IN) != 0 ? EPOLLIN : 0) |
                  ((what & CURL_POLL_OUT) != 0 ? EPOLLOUT : 0),
        .data.fd = fd,
    };
    if (epoll_ctl(client->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0)
        return 0;
    return epoll_ctl(client->epoll_fd, EPOLL_CTL_MOD, fd, &event);
}

static size_t receive_body(char *data, size_t size, size_t count, void *context)
{
    struct transfer *transfer = context;
    struct bytes *body = transfer->call->response_body;
    size_t bytes = size * count;
    transfer->body_bytes += bytes;
    if (transfer->call->ends_at_body)
        return CURL_WRITEFUNC_ERROR;
    if (body == NULL)
        return bytes;
    bytes_append(body, slice_of(data, bytes));
    return body->overflow ? CURL_WRITEFUNC_ERROR : bytes;
}

static size_t send_piece(char *out, size_t size, size_t count, void *context)
{
    struct transfer *transfer = context;
    struct slice part = slice_first(transfer->piece, size * count);
    if (part.bytes == 0) {
        transfer->paused = true;
        return CURL_READFUNC_PAUSE;
    }
    memcpy(out, part.data, part.bytes);
    transfer->piece = slice_skip(transfer->piece, part.bytes);
    return part.bytes;
}

static int note_unix_socket(void *context, curl_socket_t fd, curlsocktype purpose)
{
    (void)purpose;
    struct http_client *client = context;
    client->unix_fd = fd;
    return CURL_SOCKOPT_OK;
}

static bool has_expected_owner(const struct http_client *client)
{
    struct ucred peer;
    socklen_t bytes = sizeof peer;
    return getsockopt(client->unix_fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0 &&
           peer.uid == client->socket_owner;
}

/* --- setup --- */

static void start_libcurl(void)
{
    CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
    assert(started == CURLE_OK);
}

static bool is_visible_ascii(const char *text)
{
    while (*text > ' ' && *text <= '~')
        text++;
    return *text == '\0';
}

/* Unlike OpenSSL, libcurl does not read these variables itself. */
static CURLcode trust_system(struct http_client *client)
{
    const char *directory = getenv("SSL_CERT_DIR");
    client->unchecked_ca_file = getenv("SSL_CERT_FILE");
    if (directory == NULL || directory[0] == '\0')
        return CURLE_OK;
    return curl_easy_setopt(client->easy, CURLOPT_CAPATH, directory);
}

static CURLcode set_trust(struct http_client *client, const struct http_trust *trust)
{
    SET(client, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    if (trust == NULL)
        return trust_system(client);
    /* libcurl would trust the system's authorities in addition. */
    SET(client, CURLOPT_CAINFO, NULL);
    (void)curl_easy_setopt(client->easy, CURLOPT_CAPATH, NULL); /* not every TLS library has one */
    if (trust->pin != NULL) {
        SET(client, CURLOPT_SSL_VERIFYPEER, 0L); /* the pin is checked regardless */
        SET(client, CURLOPT_SSL_VERIFYHOST, 0L);
        return curl_easy_setopt(client->easy, CURLOPT_PINNEDPUBLICKEY,
                                strcmp(trust->pin, "*") != 0 ? trust->pin : NULL);
    }
    struct curl_blob pem = {trust->authorities.data, trust->authorities.bytes, CURL_BLOB_NOCOPY};
    return curl_easy_setopt(client->easy, CURLOPT_CAINFO_BLOB, &pem);
}

/* libcurl applies NO_PROXY itself. It would not read HTTP_PROXY, and its message about a malformed
 * proxy would show the password. */
static enum err set_proxy(struct http_client *client, const char *server_url)
{
    static const char *const names[][2] = {{"http_proxy", "HTTP_PROXY"},
                                           {"https_proxy", "HTTPS_PROXY"}};
    const char *name = NULL, *value = NULL;
    for (unsigned i = 0; i < 2 && (value == NULL || value[0] == '\0'); i++) {
        name = names[client->https][i];
        value = getenv(name);
    }
    AUTO_VALUE(url) server = {0};
    AUTO_VALUE(url) proxy = {0};
    if (value == NULL || value[0] == '\0' || !url_parse(server_url, &server) ||
        url_is_loopback(server.host))
        return OK;
    AUTO_STRING text = mem_format("%s%s", strstr(value, "://") == NULL ? "http://" : "", value);
    AUTO_STRING cause =
        mem_format("%s is not of the form http[s]://[USER:PASSWORD@]HOST[:PORT]", name);
    if (!url_parse(text, &proxy) ||
        (strcmp(proxy.scheme, "http") != 0 && strcmp(proxy.scheme, "https") != 0))
        return fail(client, ERR_INVALID, cause);
    SET(client, CURLOPT_PROXY, text);
    SET(client, CURLOPT_PATH_AS_IS, 1L);
    client->proxy_variable = name;
    return OK;
}

/* libcurl repeats a request if a reused connection is closed without a response. */
/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl prescribes the signature */
static int begin_attempt(void *context, char *address, char *own_address, int port, int own_port)
{
    (void)address, (void)own_address, (void)port, (void)own_port;
    struct transfer *transfer = context;
    if (transfer->client->unix_fd >= 0 && !has_expected_owner(transfer->client))
        return CURL_PREREQFUNC_ABORT;
    return transfer->attempts++ > 0 && transfer->call->is_sent_once ? CURL_PREREQFUNC_ABORT
                                                                    : CURL_PREREQFUNC_OK;
}

static enum err set_up(struct http_client *client, const struct http_client_options *options)
{
    const char *address = options->address;
    if (address[0] == '\0' || !is_visible_ascii(address) || strpbrk(address, "/?#@\\") != NULL)
        return fail(client, ERR_INVALID, "the address is not of the form HOST:PORT");
    client->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    client->easy = curl_easy_init();
    client->multi = curl_multi_init();
    if (client->epoll_fd < 0 || client->easy == NULL || client->multi == NULL ||
        curl_multi_setopt(client->multi, CURLMOPT_SOCKETFUNCTION, watch_socket) != CURLM_OK ||
        curl_multi_setopt(client->multi, CURLMOPT_SOCKETDATA, client) != CURLM_OK)
        return fail(client, ERR_BUSY, "out of file descriptors or memory");
    AUTO_STRING url = mem_format("%s://%s/", options->https ? "https" : "http", address);
    SET(client, CURLOPT_URL, url);
    SET(client, CURLOPT_PROTOCOLS_STR, options->https ? "https" : "http");
    SET(client, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(client, CURLOPT_PROXY, "");
    SET(client, CURLOPT_NOSIGNAL, 1L);
    SET(client, CURLOPT_QUICK_EXIT, 1L); /* abandon a name lookup rather than join its thread */
    SET(client, CURLOPT_BUFFERSIZE, (long)TRANSFER_BUFFER_BYTES);
    SET(client, CURLOPT_UPLOAD_BUFFERSIZE, (long)TRANSFER_BUFFER_BYTES);
    SET(client, CURLOPT_ERRORBUFFER, client->failure);
    SET(client, CURLOPT_WRITEFUNCTION, receive_body);
    SET(client, CURLOPT_READFUNCTION, send_piece);
    SET(client, CURLOPT_PREREQFUNCTION, begin_attempt);
    if (options->socket_name != NULL) {
        SET(client, CURLOPT_ABSTRACT_UNIX_SOCKET, options->socket_name);
        SET(client, CURLOPT_SOCKOPTFUNCTION, note_unix_socket);
        SET(client, CURLOPT_SOCKOPTDATA, client);
    }
    if (options->certificate_file != NULL) {
        SET(client, CURLOPT_SSLCERT, options->certificate_file);
        SET(client, CURLOPT_SSLKEY, options->key_file);
        SET(client, CURLOPT_KEYPASSWD, ""); /* never prompt */
    }
    TRY(options->uses_proxy ? set_proxy(client, url) : OK);
    CURLcode code = options->https ? set_trust(client, options->trust) : CURLE_OK;
    return code == CURLE_OK ? OK : fail(client, ERR_MISMATCH, curl_easy_strerror(code));
}

struct http_client *http_client_new(const struct http_client_options *options)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, start_libcurl);
    struct http_client *client = mem_new(struct http_client);
    client->address = mem_format("%s", options->address);
    client->https = options->https;
    client->lane = options->lane;
    client->epoll_fd = client->unix_fd = -1;
    client->socket_owner = options->socket_owner;
    client->setup_error = set_up(client, options);
    return client;
}

void http_client_free(struct http_client *client)
{
    if (client == NULL)
        return;
    curl_easy_cleanup(client->easy);
    (void)curl_multi_cleanup(client->multi); /* fails for NULL only */
    if (client->epoll_fd >= 0)
        (void)close(client->epoll_fd); /* nothing was written */
    mem_free(client->address);
    mem_free(client);
}

/* --- the request --- */

static struct curl_slist *add_header(struct curl_slist *list, const char *line)
{
    list = curl_slist_append(list, line);
    assert(list != NULL); /* out of memory */
    return list;
}

static struct curl_slist *list_headers(const struct http_client *client,
                                       const struct http_call *call)
{
    struct slice lines = call->headers;
    AUTO_STRING host = mem_format("Host: %s", client->address);
    struct curl_slist *list = add_header(NULL, host);
    while (lines.bytes > 0) {
        size_t end = slice_find(lines, '\r');
        assert(end + 2 <= lines.bytes);
        AUTO_STRING line = slice_to_text(slice_first(lines, end));
        list = add_header(list, line);
        lines = slice_skip(lines, end + 2);
    }
    /* A server that refuses a long body can close the connection before its response is read. */
    list = add_header(list, call->upload != NULL ? "Expect: 100-continue" : "Expect:");
    /* A name without a value suppresses the header that libcurl would add. */
    return add_header(add_header(list, "Accept:"), "Content-Type:");
}

static void set_method(struct http_client *client, const struct http_call *call)
{
    bool has_body = strcmp(call->method, "PUT") == 0 || strcmp(call->method, "POST") == 0;
    assert(has_body || call->body.bytes == 0);
    SET(client, CURLOPT_HTTPGET, 1L); /* undoes the previous call's choice */
    SET(client, CURLOPT_CUSTOMREQUEST, call->method);
    if (strcmp(call->method, "HEAD") == 0)
        SET(client, CURLOPT_NOBODY, 1L);
    if (!has_body)
        return;
    if (call->upload != NULL) {
        SET(client, CURLOPT_UPLOAD, 1L);
        SET(client, CURLOPT_INFILESIZE_LARGE, (curl_off_t)call->upload->bytes);
        return;
    }
    SET(client, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)call->body.bytes);
    /* With NULL, libcurl would read the body from standard input. */
    SET(client, CURLOPT_POSTFIELDS, call->body.bytes > 0 ? (const char *)call->body.data : "");
}

/* libcurl would normalize a URL. But a proxy of plain HTTP needs the absolute form (RFC 9112
 * §3.2.2), which libcurl builds only from a URL, and it alone knows whether NO_PROXY applies. */
static void set_target(struct http_client *client, const char *target)
{
    if (client->proxy_variable == NULL || client->https) {
        SET(client, CURLOPT_REQUEST_TARGET, target);
        return;
    }
    AUTO_STRING url = mem_format("http://%s%s", client->address, target);
    SET(client, CURLOPT_URL, url);
}

/* --- the transfer --- */

/* Let libcurl do what it can without waiting. */
static void advance(struct lane *lane, void *argument)
{
    (void)lane;
    struct transfer *transfer = argument;
    CURLM *multi = transfer->client->multi;
    const char *file = TAKE(transfer->client->unchecked_ca_file);
    if (file != NULL)
        SET(transfer->client, CURLOPT_CAINFO, access(file, R_OK) == 0 ? file : NULL);
    if (transfer->paused && transfer->piece.bytes > 0) {
        transfer->paused = false;
        (void)curl_easy_pause(transfer->client->easy, CURLPAUSE_CONT); /* or the transfer fails */
    }
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(transfer->client->epoll_fd, events, EVENTS_MAX, 0);
    int remaining = 0;
    CURLMcode code = CURLM_OK;
    if (count <= 0)
        code = curl_multi_socket_action(multi, CURL_SOCKET_TIMEOUT, 0, &remaining);
    for (int i = 0; i < count && code == CURLM_OK; i++) {
        /* A read or write finds out about an error or a hang-up. */
        int ready = ((events[i].events & ~EPOLLOUT) != 0 ? CURL_CSELECT_IN : 0) |
                    ((events[i].events & EPOLLOUT) != 0 ? CURL_CSELECT_OUT : 0);
        code = curl_multi_socket_action(multi, events[i].data.fd, ready, &remaining);
    }
    if (code == CURLM_OK)
        code = curl_multi_timeout(multi, &transfer->wait_ms);
    const CURLMsg *message = curl_multi_info_read(multi, &remaining);
    transfer->done = message != NULL || code != CURLM_OK;
    transfer->code = message != NULL ? message->data.result : CURLE_OUT_OF_MEMORY;
}

static unsigned status_of(const struct http_client *client)
{
    long status = 0;
    (void)curl_easy_getinfo(client->easy, CURLINFO_RESPONSE_CODE, &status); /* always known */
    return (unsigned)status;
}

static enum err drive(struct io *io, struct transfer *transfer, struct poller *poller)
{
    uint64_t end_ns = io_deadline(io);
    if (end_ns == 0)
        end_ns = io_now_ns(io) + IO_DEFAULT_TIMEOUT_NS;
    uint64_t limit_ns = end_ns - io_now_ns(io);
    const struct http_upload *upload = transfer->call->upload;
    uint64_t supplied_bytes = 0;
    const struct http_download *download = transfer->call->download;
    for (;;) {
        uint64_t former_bytes = transfer->body_bytes;
        if (transfer->client->lane != NULL)
            TRY(lane_run(io, transfer->client->lane, advance, transfer));
        else
            advance(NULL, transfer);
        if (download != NULL && transfer->body_bytes > former_bytes &&
            status_of(transfer->client) == 200) {
            TRY(download->consume(download->context, transfer->call->response_body));
            end_ns = io_now_ns(io) + limit_ns;
            (void)io_set_deadline(io, end_ns); /* the caller restores its own */
        }
        if (transfer->done)
            return OK;
        if (transfer->paused && supplied_bytes < upload->bytes) {
            TRY(upload->next(io, upload->context, &transfer->piece));
            assert(transfer->piece.bytes > 0);
            supplied_bytes += transfer->piece.bytes;
            end_ns = io_now_ns(io) + limit_ns;
            (void)io_set_deadline(io, end_ns); /* the caller restores its own */
            continue;
        }
        uint64_t now_ns = io_now_ns(io);
        if (now_ns >= end_ns)
            return ERR_TIMEOUT;
        uint64_t wake_ns =
            transfer->wait_ms < 0 ? end_ns : now_ns + (uint64_t)transfer->wait_ms * IO_NS_PER_MS;
        enum err err = poller_wait(io, poller, wake_ns < end_ns ? wake_ns : end_ns);
        if (err != OK && err != ERR_TIMEOUT)
            return err;
    }
}

static enum err perform(struct io *io, struct transfer *transfer)
{
    struct http_client *client = transfer->client;
    struct poller *poller = NULL;
    TRY(poller_new(io, client->epoll_fd, &poller));
    enum err err = ERR_BUSY;
    if (curl_multi_add_handle(client->multi, client->easy) == CURLM_OK) {
        err = drive(io, transfer, poller);
        /* Closes the connection of an unfinished transfer. */
        (void)curl_multi_remove_handle(client->multi, client->easy);
    }
    poller_free(io, poller);
    return err;
}

static enum err err_of_curl(CURLcode code)
{
    switch (code) {
    case CURLE_URL_MALFORMAT:
        return ERR_INVALID;
    case CURLE_COULDNT_RESOLVE_HOST:
        return ERR_NOT_FOUND;
    case CURLE_OPERATION_TIMEDOUT:
        return ERR_TIMEOUT;
    case CURLE_OUT_OF_MEMORY:
        return ERR_BUSY;
    case CURLE_SSL_CONNECT_ERROR:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_SSL_PINNEDPUBKEYNOTMATCH:
    case CURLE_PEER_FAILED_VERIFICATION:
        return ERR_MISMATCH;
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_WEIRD_SERVER_REPLY:
        return ERR_CORRUPT;
    default: /* libcurl has a hundred codes */
        return ERR_CLOSED;
    }
}

enum err http_client_call(struct io *io, struct http_client *client, const struct http_call *call,
                          struct http_result *out_result)
{
    TRY(client->setup_error);
    if (call->target[0] != '/' || !is_visible_ascii(call->target))
        return fail(client, ERR_INVALID, "the path or query is not percent-encoded");
    struct transfer transfer = {.client = client, .call = call};
    struct curl_slist *headers = list_headers(client, call);
    set_method(client, call);
    set_target(client, call->target);
    SET(client, CURLOPT_HTTPHEADER, headers);
    SET(client, CURLOPT_WRITEDATA, &transfer);
    SET(client, CURLOPT_READDATA, &transfer);
    SET(client, CURLOPT_PREREQDATA, &transfer);
    client->failure[0] = '\0';
    enum err err = perform(io, &transfer);
    SET(client, CURLOPT_HTTPHEADER, NULL);
    curl_slist_free_all(headers);
    if (err != OK)
        return fail(client, err, err == ERR_TIMEOUT ? "the request timed out" : err_text(err));
    if (call->response_body != NULL && call->response_body->overflow)
        return fail(client, ERR_LIMIT, "the response is too long");
    if (transfer.attempts > 1 && call->is_sent_once)
        return fail(client, ERR_CLOSED, "the connection was closed without a response");
    if (transfer.code != CURLE_OK && !(call->ends_at_body && transfer.body_bytes > 0))
        return fail(client, err_of_curl(transfer.code),
                    client->failure[0] != '\0' ? client->failure
                                               : curl_easy_strerror(transfer.code));
    *out_result = (struct http_result){status_of(client), transfer.body_bytes};
    return OK;
}

const char *http_client_failure(const struct http_client *client)
{
    return client->failure;
}

bool http_client_sent_request(const struct http_client *client)
{
    long bytes = 0;
    return curl_easy_getinfo(client->easy, CURLINFO_REQUEST_SIZE, &bytes) == CURLE_OK && bytes > 0;
}

struct slice http_client_header(const struct http_client *client, const char *name)
{
    struct curl_header *header = NULL;
    if (curl_easy_header(client->easy, name, 0, CURLH_HEADER, -1, &header) != CURLHE_OK)
        return slice_of(NULL, 0);
    return slice_of_text(header->value);
}

void http_client_each_header(const struct http_client *client,
                             void (*visit)(void *context, const char *name, const char *value),
                             void *context)
{
    struct curl_header *header = NULL;
    while ((header = curl_easy_nextheader(client->easy, CURLH_HEADER, -1, header)) != NULL)
        visit(context, header->name, header->value);
}
