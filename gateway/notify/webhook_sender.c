/* Webhooks; see senders.h. Each concurrent send has a connection of its own, which is kept for the
 * next one. */
#include "senders.h"

#include "base/mem.h"
#include "base/text.h"
#include "gateway/http_client.h"
#include "retry_after.h"

#include <assert.h>
#include <inttypes.h>

enum { HEADERS_BYTES_MAX = 16 << 10 };

struct webhook_sender {
    struct event_sender base;
    struct target_config config;
    char *request_target;
    struct lane *lane; /* for TLS, else NULL */
    struct http_client *idle[EVENT_SENDS_MAX];
    unsigned idle_count;
};

static void append_authorization(struct bytes *out, const struct target_config *config,
                                 bool is_bare)
{
    if (config->token != NULL) {
        /* As in MinIO, a token with a space already names its scheme. */
        bytes_append_format(out, "Authorization: %s%s\r\n",
                            !is_bare && strchr(config->token, ' ') == NULL ? "Bearer " : "",
                            config->token);
    } else if (config->user != NULL) {
        AUTO_STRING pair = mem_format("%s:%s", config->user, config->password);
        bytes_append_text(out, "Authorization: Basic ");
        text_base64(out, slice_of_text(pair));
        bytes_append_text(out, "\r\n");
    }
}

static struct http_client *take_client(struct webhook_sender *sender)
{
    if (sender->idle_count > 0)
        return sender->idle[--sender->idle_count];
    return http_client_new(&(struct http_client_options){
        .address = sender->config.url.address,
        .https = sender->config.uses_tls,
        .trust = sender->config.trust,
        .certificate_file = sender->config.certificate_file,
        .key_file = sender->config.key_file,
        .lane = sender->lane,
    });
}

/* The response body is not quoted: a server can echo the request, with its credentials. */
static enum err check_status(struct io *io, struct event_sender *sender,
                             const struct http_client *client, unsigned status,
                             struct bytes *out_error)
{
    if (status / 100 == 2)
        return OK;
    bytes_append_format(out_error, "the webhook responded with status %u%s", status,
                        status / 100 == 3 ? ", and redirects are not followed" : "");
    /* A header is valid only until the next one is looked up. */
    AUTO_STRING date = slice_to_text(http_client_header(client, "Date"));
    uint64_t pause_s = retry_after_s(http_client_header(client, "Retry-After"), slice_of_text(date),
                                     io_wall_ms(io));
    uint64_t until_ns = io_now_ns(io) + pause_s * IO_NS_PER_S;
    if (pause_s > 0)
        bytes_append_format(out_error, "; Retry-After pauses delivery for %" PRIu64 " s", pause_s);
    if (pause_s > 0 && until_ns > sender->paused_until_ns)
        sender->paused_until_ns = until_ns;
    return FAIL(ERR_IO, "a webhook refused an event status=%u", status);
}

static enum err send_message(struct io *io, struct event_sender *base,
                             const struct event_message *message, struct bytes *out_error)
{
    struct webhook_sender *sender = CONTAINER_OF(base, struct webhook_sender, base);
    AUTO_VALUE(bytes) headers = {.max = HEADERS_BYTES_MAX};
    bytes_append_format(&headers,
                        "User-Agent: Shale\r\nContent-Type: application/json\r\n"
                        "X-Shale-Event-Id: %s\r\n",
                        message->id);
    append_authorization(&headers, &sender->config, message->has_bare_token);
    assert(!headers.overflow);
    /* The response body is discarded as it arrives, so only the deadline has to bound it. */
    struct http_call call = {.method = "POST",
                             .target = sender->request_target,
                             .headers = bytes_slice(&headers),
                             .body = message->body};
    struct http_result result;
    struct http_client *client = take_client(sender);
    enum err err = http_client_call(io, client, &call, &result);
    if (err != OK) {
        bytes_append_text(out_error, http_client_failure(client));
        http_client_free(client); /* a failure to set it up would be permanent */
        return err;
    }
    assert(sender->idle_count < EVENT_SENDS_MAX);
    sender->idle[sender->idle_count++] = client;
    return check_status(io, base, client, result.status, out_error);
}

static void close_sender(struct io *io, struct event_sender *base)
{
    (void)io;
    struct webhook_sender *sender = CONTAINER_OF(base, struct webhook_sender, base);
    for (unsigned i = 0; i < sender->idle_count; i++)
        http_client_free(sender->idle[i]);
    lane_free(sender->lane); /* it is idle */
    target_config_deinit(&sender->config);
    mem_free(sender->request_target);
    mem_free(sender);
}

enum err webhook_sender_open(struct io *io, struct target_config *config,
                             struct event_sender **out_sender)
{
    struct lane *lane = NULL;
    if (config->uses_tls)
        TRY(lane_new(io, "webhook", 1, &lane));
    struct webhook_sender *sender = mem_new(struct webhook_sender);
    *sender = (struct webhook_sender){
        .base = {.send = send_message, .close = close_sender},
        .config = *config,
        .request_target = mem_format("%s%s", config->url.path, config->url.query),
        .lane = lane,
    };
    *config = (struct target_config){0};
    *out_sender = &sender->base;
    return OK;
}
