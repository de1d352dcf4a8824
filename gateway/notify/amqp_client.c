/* AMQP 0-9-1 with publisher confirms, through librabbitmq; see broker_client.h.
 *
 * The library has no timeout for writes, so `interrupt` shuts the socket down. There are no
 * heartbeats, because nothing runs between batches. Any failure drops the connection. */
#include "broker_client.h"

#include "base/mem.h"

#include <fcntl.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#if __has_include(<rabbitmq-c/amqp.h>) /* from version 0.12 */
#include <rabbitmq-c/amqp.h>
#include <rabbitmq-c/ssl_socket.h>
#include <rabbitmq-c/tcp_socket.h>
#else
#include <amqp.h>
#include <amqp_ssl_socket.h>
#include <amqp_tcp_socket.h>
#endif

enum { CHANNEL = 1, PORT = 5672, TLS_PORT = 5671, CONNECT_TIMEOUT_S = 5, CLOSE_TIMEOUT_S = 1 };

#define CONNECTING "cannot connect to the AMQP broker"
#define PUBLISHING "the AMQP broker did not confirm the message"

struct amqp_client {
    struct broker_client base;
    const struct target_config *config;
    amqp_connection_state_t connection; /* or NULL */
    uint64_t next_tag;                  /* the broker numbers the messages of a channel from 1 */
    pthread_mutex_t mutex;              /* guards the next member */
    int socket; /* a duplicate, because the library closes its own on errors; or -1 */
};

/* The broker's responses to one batch. */
struct confirms {
    struct broker_batch *batch;
    uint64_t first_tag;
    uint32_t settled_count;
    bool is_settled[EVENT_PAGE_MAX], is_returned[EVENT_PAGE_MAX];
    bool is_blocked; /* by a resource alarm of the broker */
};

/* --- errors; each function returns false for one --- */

static bool fail(struct broker_batch *batch, const char *what, struct slice cause)
{
    if (batch->error->bytes == 0)
        bytes_append_format(batch->error, "%s: %.*s", what, SLICE_PRINT(cause));
    return false;
}

static bool check_status(struct broker_batch *batch, const char *what, int status)
{
    return status == AMQP_STATUS_OK ||
           fail(batch, what,
                slice_of_text(batch->is_aborted ? "timed out" : amqp_error_string2(status)));
}

static bool fail_by_method(struct broker_batch *batch, const char *what, amqp_method_t method)
{
    amqp_bytes_t text = amqp_cstring_bytes("unexpected response");
    if (method.id == AMQP_CONNECTION_CLOSE_METHOD)
        text = ((const amqp_connection_close_t *)method.decoded)->reply_text;
    else if (method.id == AMQP_CHANNEL_CLOSE_METHOD)
        text = ((const amqp_channel_close_t *)method.decoded)->reply_text;
    return fail(batch, what, slice_of(text.bytes, text.len));
}

static bool check_reply(struct broker_batch *batch, const char *what, amqp_rpc_reply_t reply)
{
    if (reply.reply_type == AMQP_RESPONSE_LIBRARY_EXCEPTION)
        return check_status(batch, what, reply.library_error);
    return reply.reply_type == AMQP_RESPONSE_NORMAL || fail_by_method(batch, what, reply.reply);
}

/* --- the connection --- */

static void set_socket(struct amqp_client *client, int socket)
{
    pthread_mutex_lock(&client->mutex);
    if (client->socket != -1)
        (void)close(client->socket); /* only confirmations count */
    client->socket = socket;
    pthread_mutex_unlock(&client->mutex);
}

static void interrupt(struct broker_client *base)
{
    struct amqp_client *client = CONTAINER_OF(base, struct amqp_client, base);
    pthread_mutex_lock(&client->mutex);
    if (client->socket != -1)
        (void)shutdown(client->socket, SHUT_RDWR); /* it need not be connected */
    pthread_mutex_unlock(&client->mutex);
}

static void disconnect(struct amqp_client *client)
{
    if (client->connection != NULL)
        (void)amqp_destroy_connection(TAKE(client->connection)); /* it is freed regardless */
    set_socket(client, -1);
}

/* OpenSSL checks the name, because the library would reject certificates for IP addresses. */
static bool configure_tls(amqp_socket_t *socket, const char *ca, const char *host,
                          struct broker_batch *batch)
{
    AUTO_VALUE(ca_file) file = {0};
    if (ca != NULL && !ca_file_init(&file, ca, batch->error))
        return false;
    SSL_CTX *context = amqp_ssl_socket_get_context(socket);
    X509_VERIFY_PARAM *expected = SSL_CTX_get0_param(context);
    amqp_ssl_socket_set_verify_peer(socket, true);
    amqp_ssl_socket_set_verify_hostname(socket, false);
    bool is_set = SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
                  (X509_VERIFY_PARAM_set1_ip_asc(expected, host) == 1 ||
                   X509_VERIFY_PARAM_set1_host(expected, host, 0) == 1) &&
                  (ca != NULL ? SSL_CTX_load_verify_locations(context, file.path, NULL)
                              : SSL_CTX_set_default_verify_paths(context)) == 1;
    return is_set || fail(batch, CONNECTING, SLICE_LITERAL("cannot load the CA certificates"));
}

static bool open_socket(struct amqp_client *client, struct broker_batch *batch)
{
    const struct target_config *config = client->config;
    struct slice name = slice_of_text(config->url.host);
    AUTO_STRING host =
        slice_to_text(name.data[0] == '[' ? slice_of(name.data + 1, name.bytes - 2) : name);
    int port = config->uses_tls ? TLS_PORT : PORT;
    if (config->url.address[name.bytes] == ':')
        port = (int)strtol(config->url.address + name.bytes + 1, NULL, 10);
    amqp_socket_t *socket = config->uses_tls ? amqp_ssl_socket_new(client->connection)
                                             : amqp_tcp_socket_new(client->connection);
    if (socket == NULL)
        return check_status(batch, CONNECTING, AMQP_STATUS_NO_MEMORY);
    struct timeval timeout = {.tv_sec = CONNECT_TIMEOUT_S};
    if ((config->uses_tls && !configure_tls(socket, config->ca, host, batch)) ||
        !check_status(batch, CONNECTING, amqp_socket_open_noblock(socket, host, port, &timeout)))
        return false;
    set_socket(client, fcntl(amqp_socket_get_sockfd(socket), F_DUPFD_CLOEXEC, 0));
    /* An earlier `interrupt` has found no socket. */
    return (client->socket != -1 && !batch->is_aborted) ||
           check_status(batch, CONNECTING, AMQP_STATUS_SOCKET_ERROR);
}

static amqp_rpc_reply_t log_in(struct amqp_client *client)
{
    const struct target_config *config = client->config;
    amqp_table_entry_t blocked = {amqp_cstring_bytes("connection.blocked"),
                                  {AMQP_FIELD_KIND_BOOLEAN, .value.boolean = true}};
    amqp_table_entry_t capabilities = {amqp_cstring_bytes("capabilities"),
                                       {AMQP_FIELD_KIND_TABLE, .value.table = {1, &blocked}}};
    /* AMQP has no anonymous login, and its clients default to this account. */
    return amqp_login_with_properties(client->connection, config->virtual_host, CHANNEL,
                                      AMQP_DEFAULT_FRAME_SIZE, 0, &(amqp_table_t){1, &capabilities},
                                      AMQP_SASL_METHOD_PLAIN,
                                      config->user != NULL ? config->user : "guest",
                                      config->user != NULL ? config->password : "guest");
}

static amqp_bytes_t optional(const char *text)
{
    return amqp_cstring_bytes(text != NULL ? text : "");
}

static bool open_connection(struct amqp_client *client, struct broker_batch *batch)
{
    const struct target_config *config = client->config;
    amqp_connection_state_t connection = client->connection = amqp_new_connection();
    assert(connection != NULL); /* out of memory */
    client->next_tag = 1;
    if (!open_socket(client, batch) || !check_reply(batch, CONNECTING, log_in(client)))
        return false;
    if (amqp_channel_open(connection, CHANNEL) == NULL ||
        amqp_confirm_select(connection, CHANNEL) == NULL)
        return check_reply(batch, CONNECTING, amqp_get_rpc_reply(connection));
    if (config->exchange_type == NULL)
        return true;
    amqp_exchange_declare(connection, CHANNEL, optional(config->exchange),
                          optional(config->exchange_type), false, config->durable,
                          config->auto_delete, false, amqp_empty_table);
    return check_reply(batch, "cannot declare the AMQP exchange", amqp_get_rpc_reply(connection));
}

/* False if the broker has closed or blocked the connection since the last batch. */
static bool is_usable(const struct amqp_client *client)
{
    amqp_frame_t frame;
    return client->connection != NULL &&
           amqp_simple_wait_frame_noblock(client->connection, &frame, &(struct timeval){0}) ==
               AMQP_STATUS_TIMEOUT;
}

/* --- publishing --- */

static amqp_bytes_t bytes_of(struct slice slice)
{
    return (amqp_bytes_t){.len = slice.bytes, .bytes = (void *)(uintptr_t)slice.data};
}

static int send_message(struct amqp_client *client, const struct event_message *message)
{
    const struct target_config *config = client->config;
    amqp_basic_properties_t properties = {
        ._flags = AMQP_BASIC_CONTENT_TYPE_FLAG | AMQP_BASIC_DELIVERY_MODE_FLAG |
                  AMQP_BASIC_MESSAGE_ID_FLAG,
        .content_type = amqp_cstring_bytes("application/json"),
        .delivery_mode = AMQP_DELIVERY_PERSISTENT,
        .message_id = amqp_cstring_bytes(message->id),
    };
    AUTO_STRING name =
        message->minio_name != NULL ? mem_format("s3:%s", message->minio_name) : NULL;
    amqp_table_entry_t headers[] = {
        {optional("minio-bucket"),
         {AMQP_FIELD_KIND_UTF8, .value.bytes = bytes_of(message->bucket)}},
        {optional("minio-event"), {AMQP_FIELD_KIND_UTF8, .value.bytes = optional(name)}},
    };
    if (name != NULL) {
        properties._flags |= AMQP_BASIC_HEADERS_FLAG;
        properties.headers = (amqp_table_t){sizeof headers / sizeof headers[0], headers};
    }
    client->next_tag++;
    return amqp_basic_publish(client->connection, CHANNEL, optional(config->exchange),
                              optional(config->routing_key), config->mandatory, false, &properties,
                              bytes_of(message->body));
}

static void settle(struct confirms *confirms, uint64_t tag, bool includes_earlier, bool is_ack)
{
    for (uint32_t i = 0; i < confirms->batch->count && confirms->first_tag + i <= tag; i++) {
        if (confirms->is_settled[i] || (!includes_earlier && confirms->first_tag + i != tag))
            continue;
        confirms->is_settled[i] = true;
        confirms->settled_count++;
        confirms->batch->messages[i].is_confirmed = is_ack && !confirms->is_returned[i];
    }
}

/* The broker returns a mandatory message that no queue takes, and then acknowledges it. */
static bool take_returned(struct confirms *confirms, const amqp_frame_t *header)
{
    const amqp_basic_properties_t *properties = header->payload.properties.decoded;
    struct broker_batch *batch = confirms->batch;
    if (header->payload.properties.class_id != AMQP_BASIC_CLASS ||
        (properties->_flags & AMQP_BASIC_MESSAGE_ID_FLAG) == 0)
        return fail(batch, PUBLISHING, SLICE_LITERAL("it has returned an unknown message"));
    struct slice id = slice_of(properties->message_id.bytes, properties->message_id.len);
    for (uint32_t i = 0; i < batch->count; i++)
        confirms->is_returned[i] |= slice_equal_text(id, batch->messages[i].id);
    return true;
}

/* False: no more confirmations will come. */
static bool take_method(struct confirms *confirms, amqp_method_t method)
{
    const amqp_basic_ack_t *ack = method.decoded;
    const amqp_basic_nack_t *nack = method.decoded;
    switch (method.id) {
    case AMQP_BASIC_ACK_METHOD:
        settle(confirms, ack->delivery_tag, ack->multiple, true);
        return true;
    case AMQP_BASIC_NACK_METHOD:
        settle(confirms, nack->delivery_tag, nack->multiple, false);
        fail(confirms->batch, PUBLISHING, SLICE_LITERAL("a queue is full or unavailable"));
        return true;
    case AMQP_BASIC_RETURN_METHOD:
        fail(confirms->batch, PUBLISHING, SLICE_LITERAL("no queue is bound for it"));
        return true;
    case AMQP_CONNECTION_BLOCKED_METHOD:
    case AMQP_CONNECTION_UNBLOCKED_METHOD:
        confirms->is_blocked = method.id == AMQP_CONNECTION_BLOCKED_METHOD;
        return true;
    default: /* the protocol has dozens of methods */
        return fail_by_method(confirms->batch, PUBLISHING, method);
    }
}

static bool take_frame(struct amqp_client *client, struct confirms *confirms)
{
    amqp_frame_t frame;
    amqp_maybe_release_buffers(client->connection);
    int status = amqp_simple_wait_frame(client->connection, &frame);
    if (status != AMQP_STATUS_OK && confirms->is_blocked)
        return fail(confirms->batch, PUBLISHING,
                    SLICE_LITERAL("it is low on memory or disk space"));
    if (status != AMQP_STATUS_OK)
        return check_status(confirms->batch, PUBLISHING, status);
    if (frame.frame_type == AMQP_FRAME_HEADER)
        return take_returned(confirms, &frame);
    return frame.frame_type != AMQP_FRAME_METHOD || take_method(confirms, frame.payload.method);
}

static void send_and_confirm(struct amqp_client *client, struct broker_batch *batch)
{
    struct confirms confirms = {.batch = batch, .first_tag = client->next_tag};
    int status = AMQP_STATUS_OK;
    assert(batch->count <= EVENT_PAGE_MAX);
    for (uint32_t i = 0; i < batch->count && status == AMQP_STATUS_OK; i++)
        status = send_message(client, &batch->messages[i]);
    /* After a failed write too, because the broker may have confirmed some, or said why. */
    while (confirms.settled_count < batch->count && take_frame(client, &confirms))
        continue;
}

static void publish(struct broker_client *base, struct broker_batch *batch)
{
    struct amqp_client *client = CONTAINER_OF(base, struct amqp_client, base);
    if (!is_usable(client))
        disconnect(client);
    if (client->connection != NULL || open_connection(client, batch))
        send_and_confirm(client, batch);
    if (batch->error->bytes > 0)
        disconnect(client);
}

static void destroy(struct broker_client *base)
{
    struct amqp_client *client = CONTAINER_OF(base, struct amqp_client, base);
    struct timeval timeout = {.tv_sec = CLOSE_TIMEOUT_S};
    if (is_usable(client) && amqp_set_rpc_timeout(client->connection, &timeout) == AMQP_STATUS_OK)
        (void)amqp_connection_close(client->connection, AMQP_REPLY_SUCCESS); /* for its log only */
    disconnect(client);
    pthread_mutex_destroy(&client->mutex);
    mem_free(client);
}

struct broker_client *amqp_client_new(const struct target_config *config)
{
    struct amqp_client *client = mem_new(struct amqp_client);
    client->base =
        (struct broker_client){.publish = publish, .interrupt = interrupt, .destroy = destroy};
    client->config = config;
    client->socket = -1;
    pthread_mutex_init(&client->mutex, NULL);
    return &client->base;
}
