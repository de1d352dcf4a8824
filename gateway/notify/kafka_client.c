/* Kafka, through librdkafka; see broker_client.h. A message is confirmed when all in-sync replicas
 * of its partition have it. The library retries by itself, which can reorder a batch; that is
 * harmless, because its messages have different keys. */
#include "broker_client.h"

#include "base/mem.h"

#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdio.h>

enum { CAUSE_BYTES = 512, ABORT_CHECK_MS = 100 };
/* A broker applies its limit on messages to each batch of records, and does not tell producers what
 * it is. Batches shrink while it refuses them. One always has at least one record. */
enum { RECORD_BATCH_BYTES_MAX = 64 << 10, RECORD_BATCH_BYTES_MIN = 256, RECORD_BATCH_DIVISOR = 4 };

struct kafka_client {
    struct broker_client base;
    const struct target_config *config;
    rd_kafka_t *producer; /* or NULL */
    unsigned record_batch_bytes;
    rd_kafka_resp_err_t refusal;  /* of a message in the current batch */
    pthread_mutex_t mutex;        /* guards the next member against the library's threads */
    char disconnect[CAUSE_BYTES]; /* why a connection has failed during the batch, or "" */
};

static void set_disconnect(struct kafka_client *client, const char *text)
{
    pthread_mutex_lock(&client->mutex);
    (void)snprintf(client->disconnect, sizeof client->disconnect, "%s", text); /* it may be cut */
    pthread_mutex_unlock(&client->mutex);
}

/* There is no error callback, because its events would pile up while nothing is published. */
static void on_log(const rd_kafka_t *producer, int level, const char *facility, const char *text)
{
    (void)level;
    if (producer != NULL && strcmp(facility, "FAIL") == 0)
        set_disconnect(rd_kafka_opaque(producer), text);
}

/* Called by rd_kafka_flush. */
static void on_delivery(rd_kafka_t *producer, const rd_kafka_message_t *report, void *context)
{
    (void)producer;
    struct kafka_client *client = context;
    struct event_message *message = report->_private;
    message->is_confirmed = report->err == RD_KAFKA_RESP_ERR_NO_ERROR;
    if (!message->is_confirmed)
        client->refusal = report->err;
}

static const char *protocol_of(const struct target_config *config)
{
    if (config->user != NULL)
        return config->uses_tls ? "sasl_ssl" : "sasl_plaintext";
    return config->uses_tls ? "ssl" : "plaintext";
}

static bool configure(rd_kafka_conf_t *conf, const struct kafka_client *client, const char *ca_path,
                      char out_cause[CAUSE_BYTES])
{
    const struct target_config *config = client->config;
    AUTO_STRING batch_size = mem_format("%u", client->record_batch_bytes);
    const char *mechanism = config->sasl_mechanism != NULL ? config->sasl_mechanism : "PLAIN";
    const char *const settings[][2] = {
        {"bootstrap.servers", config->url.address},
        {"client.id", "shale"},
        {"acks", "all"},
        {"batch.size", batch_size},
        /* As in MinIO's client, so that a key keeps its partition when Shale replaces MinIO. */
        {"partitioner", "fnv1a_random"},
        {"allow.auto.create.topics", "true"},
        /* Below EVENT_SEND_TIMEOUT_MS, so that the library reports the cause. */
        {"message.timeout.ms", "7000"},
        {"socket.connection.setup.timeout.ms", "5000"},
        {"topic.metadata.propagation.max.ms", "3000"},
        {"reconnect.backoff.max.ms", "2000"},
        {"receive.message.max.bytes", "8388608"},
        {"socket.nagle.disable", "true"},
        {"socket.keepalive.enable", "true"},
        {"log.thread.name", "false"},
        {"security.protocol", protocol_of(config)},
        {"ssl.endpoint.identification.algorithm", "https"},
        {"ssl.ca.location", ca_path},
        {"ssl.certificate.location", config->certificate_file},
        {"ssl.key.location", config->key_file},
        {"sasl.mechanism", config->user != NULL ? mechanism : NULL},
        {"sasl.username", config->user},
        {"sasl.password", config->password},
    };
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        if (settings[i][1] != NULL && rd_kafka_conf_set(conf, settings[i][0], settings[i][1],
                                                        out_cause, CAUSE_BYTES) != RD_KAFKA_CONF_OK)
            return false;
    }
    return true;
}

static bool open_producer(struct kafka_client *client, struct bytes *out_error)
{
    AUTO_VALUE(ca_file) ca = {0};
    char cause[CAUSE_BYTES] = "";
    if (client->config->ca != NULL && !ca_file_init(&ca, client->config->ca, out_error))
        return false;
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set_opaque(conf, client);
    rd_kafka_conf_set_log_cb(conf, on_log);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    if (configure(conf, client, ca.path, cause))
        client->producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, cause, sizeof cause);
    if (client->producer != NULL)
        return true; /* it has taken `conf` */
    rd_kafka_conf_destroy(conf);
    bytes_append_format(out_error, "cannot create a Kafka producer: %s", cause);
    return false;
}

static rd_kafka_resp_err_t produce(struct kafka_client *client, struct event_message *message)
{
    AUTO_VALUE(bytes) key = {.max = message->bucket.bytes + 1 + message->key.bytes};
    bytes_append(&key, message->bucket);
    bytes_append_byte(&key, '/');
    bytes_append(&key, message->key);
    const rd_kafka_vu_t fields[] = {
        {RD_KAFKA_VTYPE_TOPIC, .u.cstr = client->config->topic},
        {RD_KAFKA_VTYPE_KEY, .u.mem = {key.data, key.bytes}},
        {RD_KAFKA_VTYPE_VALUE,
         .u.mem = {(void *)(uintptr_t)message->body.data, message->body.bytes}},
        {RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
        {RD_KAFKA_VTYPE_HEADER, .u.header = {"X-Shale-Event-Id", message->id, -1}},
        {RD_KAFKA_VTYPE_OPAQUE, .u.ptr = message},
    };
    rd_kafka_error_t *error =
        rd_kafka_produceva(client->producer, fields, sizeof fields / sizeof fields[0]);
    rd_kafka_resp_err_t code = rd_kafka_error_code(error);
    rd_kafka_error_destroy(error);
    return code;
}

static void explain(struct kafka_client *client, struct bytes *out_error)
{
    pthread_mutex_lock(&client->mutex);
    /* Earlier versions send a wrong nonce, which only Kafka 3 tolerates. */
    if (rd_kafka_version() < 0x020601ff && strstr(client->disconnect, "mechanism SCRAM") != NULL)
        bytes_append_text(out_error, "SCRAM with Kafka 4 needs librdkafka 2.6.1; ");
    if (client->refusal == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT && client->disconnect[0] != '\0')
        bytes_append_format(out_error, "cannot connect to Kafka: %s", client->disconnect);
    else
        bytes_append_format(out_error, "Kafka did not confirm the message: %s",
                            rd_kafka_err2str(client->refusal));
    pthread_mutex_unlock(&client->mutex);
}

static void publish(struct broker_client *base, struct broker_batch *batch)
{
    struct kafka_client *client = CONTAINER_OF(base, struct kafka_client, base);
    client->refusal = RD_KAFKA_RESP_ERR_NO_ERROR;
    set_disconnect(client, "");
    if (client->producer == NULL && !open_producer(client, batch->error))
        return;
    for (uint32_t i = 0; i < batch->count; i++) {
        rd_kafka_resp_err_t code = produce(client, &batch->messages[i]);
        if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
            client->refusal = code;
    }
    while (rd_kafka_flush(client->producer, ABORT_CHECK_MS) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        if (batch->is_aborted) {
            client->refusal = RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
            break;
        }
    }
    if (client->refusal == RD_KAFKA_RESP_ERR_NO_ERROR)
        return;
    explain(client, batch->error);
    bool is_too_large = client->refusal == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ||
                        client->refusal == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE;
    if (is_too_large && batch->count > 1 && client->record_batch_bytes > RECORD_BATCH_BYTES_MIN)
        client->record_batch_bytes /= RECORD_BATCH_DIVISOR;
    /* This drops the remaining messages without reports, and any cached error of the topic. */
    rd_kafka_destroy(TAKE(client->producer));
}

static void destroy(struct broker_client *base)
{
    struct kafka_client *client = CONTAINER_OF(base, struct kafka_client, base);
    if (client->producer != NULL)
        rd_kafka_destroy(client->producer);
    pthread_mutex_destroy(&client->mutex);
    mem_free(client);
}

struct broker_client *kafka_client_new(const struct target_config *config)
{
    struct kafka_client *client = mem_new(struct kafka_client);
    client->base = (struct broker_client){.publish = publish, .destroy = destroy};
    client->config = config;
    client->record_batch_bytes = RECORD_BATCH_BYTES_MAX;
    pthread_mutex_init(&client->mutex, NULL);
    return &client->base;
}
