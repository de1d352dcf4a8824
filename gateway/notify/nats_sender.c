/* NATS; see senders.h. libnats blocks, so every call of it runs on the sender's own lane, and a
 * server that hangs delays no other target. The threads that the library starts from there inherit
 * the lane's signal mask.
 *
 * Concurrent sends share one connection. The library's reconnection is off, because it would accept
 * messages into a buffer; a failure drops the connection, and the next send makes a new one.
 *
 * A wait for a lane cannot be canceled. The library's timeouts end a send within
 * EVENT_SEND_TIMEOUT_MS instead, not counting the resolver's. */
#include "senders.h"

#include "base/mem.h"
#include "runtime/lane.h"
#include "runtime/sync.h"

#include <assert.h>
#include <nats/nats.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

enum { CONNECT_TIMEOUT_MS = 2500, CONFIRM_TIMEOUT_MS = 5000, CAUSE_BYTES = 200 };
/* The library applies the first to the TCP connection, and again to the greeting. */
static_assert(2 * CONNECT_TIMEOUT_MS + CONFIRM_TIMEOUT_MS <= EVENT_SEND_TIMEOUT_MS, "it fits");

struct connection {
    natsConnection *nats;
    jsCtx *jetstream; /* or NULL */
    _Atomic unsigned references;
};

struct nats_sender {
    struct event_sender base;
    struct target_config config;
    struct lane *lane;
    pthread_mutex_t mutex;           /* held while connecting; guards the rest */
    struct connection *connection;   /* or NULL */
    _Atomic uint64_t connect_errors; /* also read without the mutex */
    char connect_cause[CAUSE_BYTES];
};

struct send_job {
    struct nats_sender *sender;
    const struct event_message *message;
    uint64_t connect_errors; /* of the sender, when the send began */
    char cause[CAUSE_BYTES]; /* empty: the server has confirmed the message */
};

/* `detail` can quote the server. The library prefixes it with a place in its source. */
static void set_cause(char out[CAUSE_BYTES], const char *what, const char *detail)
{
    const char *after_place = detail[0] == '(' ? strstr(detail, "): ") : NULL;
    (void)snprintf(out, CAUSE_BYTES, "%s: %s", what,
                   after_place != NULL ? after_place + 3 : detail); /* it may be cut */
    for (char *c = out; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~')
            *c = '?';
    }
}

/* The library's description of this thread's latest error, if that is `status`. */
static const char *describe(natsStatus status)
{
    natsStatus latest = NATS_OK;
    const char *text = nats_GetLastError(&latest);
    return latest == status && text != NULL && text[0] != '\0' ? text : natsStatus_GetText(status);
}

/* --- the connection; on the lane --- */

static void connection_unref(struct connection *connection)
{
    if (connection == NULL || atomic_fetch_sub(&connection->references, 1) > 1)
        return;
    jsCtx_Destroy(connection->jetstream);
    natsConnection_Destroy(connection->nats);
    mem_free(connection);
}

/* The default handler would write to standard error. A send finds the error itself. */
static void ignore_error(natsConnection *nats, natsSubscription *subscription, natsStatus status,
                         void *context)
{
    (void)nats;
    (void)subscription;
    (void)status;
    (void)context;
}

static natsStatus set_tls(natsOptions *options, const struct target_config *config)
{
    struct slice host = slice_of_text(config->url.host);
    AUTO_STRING name =
        slice_to_text(host.data[0] == '[' ? slice_of(host.data + 1, host.bytes - 2) : host);
    TRY(natsOptions_SetSecure(options, true));
    /* Whether the library checks the name by itself depends on how it was built. */
    TRY(natsOptions_SetExpectedHostname(options, name));
    return config->ca != NULL ? natsOptions_SetCATrustedCertificates(options, config->ca) : NATS_OK;
}

static natsStatus set_options(natsOptions *options, const struct target_config *config)
{
    AUTO_STRING url = mem_format("nats://%s", config->url.address);
    TRY(natsOptions_SetURL(options, url));
    TRY(natsOptions_SetName(options, "Shale"));
    TRY(natsOptions_SetAllowReconnect(options, false));
    TRY(natsOptions_SetIgnoreDiscoveredServers(options, true));
    TRY(natsOptions_SetTimeout(options, CONNECT_TIMEOUT_MS));
    TRY(natsOptions_SetWriteDeadline(options, CONNECT_TIMEOUT_MS));
    TRY(natsOptions_SetSendAsap(options, true));
    TRY(natsOptions_SetErrorHandler(options, ignore_error, NULL));
    if (config->token != NULL)
        TRY(natsOptions_SetToken(options, config->token));
    if (config->user != NULL)
        TRY(natsOptions_SetUserInfo(options, config->user, config->password));
    return config->uses_tls ? set_tls(options, config) : NATS_OK;
}

/* NULL after a failure, whose cause is then in `out_cause`. */
static struct connection *connection_open(const struct target_config *config,
                                          char out_cause[CAUSE_BYTES])
{
    struct connection *connection = mem_new(struct connection);
    connection->references = 1;
    natsOptions *options = NULL;
    natsStatus status = natsOptions_Create(&options);
    if (status == NATS_OK)
        status = set_options(options, config);
    if (status == NATS_OK)
        status = natsConnection_Connect(&connection->nats, options);
    if (status == NATS_OK && config->jetstream)
        status = natsConnection_JetStream(&connection->jetstream, connection->nats, NULL);
    if (status != NATS_OK) {
        set_cause(out_cause, "cannot connect to NATS", describe(status));
        connection_unref(TAKE(connection));
    }
    natsOptions_Destroy(options);
    return connection;
}

/* A reference to the connection, or NULL. Sends that waited for a failed attempt share its result,
 * since one attempt each would exceed their deadlines. */
static struct connection *acquire(struct send_job *job)
{
    struct nats_sender *sender = job->sender;
    pthread_mutex_lock(&sender->mutex);
    if (sender->connection != NULL && natsConnection_IsClosed(sender->connection->nats))
        connection_unref(TAKE(sender->connection));
    if (sender->connection == NULL && sender->connect_errors == job->connect_errors) {
        sender->connection = connection_open(&sender->config, sender->connect_cause);
        sender->connect_errors += sender->connection == NULL;
    }
    struct connection *connection = sender->connection;
    if (connection != NULL)
        connection->references++;
    else
        memcpy(job->cause, sender->connect_cause, sizeof job->cause);
    pthread_mutex_unlock(&sender->mutex);
    return connection;
}

/* --- publishing; on the lane --- */

static natsStatus publish_core(natsConnection *nats, const char *subject, struct slice body)
{
    TRY(natsConnection_Publish(nats, subject, body.data, (int)body.bytes));
    return natsConnection_FlushTimeout(nats, CONFIRM_TIMEOUT_MS);
}

static natsStatus publish_to_stream(jsCtx *jetstream, const char *subject,
                                    const struct event_message *message)
{
    jsPubOptions options;
    jsPubAck *ack = NULL;
    TRY(jsPubOptions_Init(&options));
    options.MaxWait = CONFIRM_TIMEOUT_MS;
    options.MsgId = message->id;
    TRY(js_Publish(&ack, jetstream, subject, message->body.data, (int)message->body.bytes, &options,
                   NULL));
    /* An ordinary subscriber can reply, too, but names no stream. */
    bool is_stored = ack->Stream != NULL && ack->Stream[0] != '\0';
    jsPubAck_Destroy(ack);
    return is_stored ? NATS_OK : NATS_NO_RESPONDERS;
}

static void publish(struct send_job *job, const struct connection *connection)
{
    const char *subject = job->sender->config.subject;
    natsStatus status = connection->jetstream != NULL
                            ? publish_to_stream(connection->jetstream, subject, job->message)
                            : publish_core(connection->nats, subject, job->message->body);
    /* A server that refuses a message still responds to the PING, after it has sent the error. */
    const char *text = NULL;
    natsStatus refusal = natsConnection_GetLastError(connection->nats, &text);
    if (refusal == NATS_NOT_PERMITTED)
        set_cause(job->cause, "NATS refused the message", "permissions violation");
    else if (status == NATS_NO_RESPONDERS)
        set_cause(job->cause, "cannot publish to JetStream", "no stream stores the subject");
    else if (status != NATS_OK || refusal != NATS_OK)
        set_cause(job->cause, "NATS did not confirm the message",
                  describe(status != NATS_OK ? status : refusal));
}

static void run_send(struct lane *lane, void *argument)
{
    (void)lane;
    struct send_job *job = argument;
    struct nats_sender *sender = job->sender;
    struct connection *connection = acquire(job);
    if (connection == NULL)
        return;
    publish(job, connection);
    if (job->cause[0] != '\0') {
        pthread_mutex_lock(&sender->mutex);
        if (sender->connection == connection) {
            sender->connection = NULL;
            connection->references--; /* ours remains */
        }
        pthread_mutex_unlock(&sender->mutex);
    }
    connection_unref(connection);
}

static void run_disconnect(struct lane *lane, void *argument)
{
    (void)lane;
    struct nats_sender *sender = argument;
    connection_unref(TAKE(sender->connection));
}

/* --- on the reactor --- */

static enum err send_message(struct io *io, struct event_sender *base,
                             const struct event_message *message, struct bytes *out_error)
{
    struct nats_sender *sender = CONTAINER_OF(base, struct nats_sender, base);
    struct send_job job = {
        .sender = sender, .message = message, .connect_errors = sender->connect_errors};
    enum err err = lane_run(io, sender->lane, run_send, &job);
    if (err == OK && job.cause[0] != '\0')
        err = FAIL(ERR_IO, "cannot publish an event cause=\"%s\"", job.cause);
    if (err != OK)
        bytes_append_text(out_error, job.cause[0] != '\0' ? job.cause : err_text(err));
    return err;
}

static void disconnect(struct io *io, void *argument)
{
    struct nats_sender *sender = argument;
    (void)lane_run(io, sender->lane, run_disconnect, sender); /* close_sender checks the result */
}

static void close_sender(struct io *io, struct event_sender *base)
{
    struct nats_sender *sender = CONTAINER_OF(base, struct nats_sender, base);
    /* On another fiber, because a canceled one cannot queue a job. */
    struct fiber_group group;
    fiber_group_init(&group);
    if (fiber_group_spawn(io, &group, disconnect, sender) == OK)
        fiber_group_wait(io, &group);
    connection_unref(sender->connection); /* NULL, unless fibers have run out */
    lane_free(sender->lane);              /* it is idle */
    pthread_mutex_destroy(&sender->mutex);
    target_config_deinit(&sender->config);
    mem_free(sender);
}

enum err nats_sender_open(struct io *io, struct target_config *config,
                          struct event_sender **out_sender)
{
    struct lane *lane = NULL;
    TRY(lane_new(io, "nats", EVENT_SENDS_MAX, &lane));
    struct nats_sender *sender = mem_new(struct nats_sender);
    sender->base = (struct event_sender){.send = send_message, .close = close_sender};
    sender->config = *config;
    sender->lane = lane;
    pthread_mutex_init(&sender->mutex, NULL);
    *config = (struct target_config){0};
    *out_sender = &sender->base;
    return OK;
}
