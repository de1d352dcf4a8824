/* See trace_stream.h. */
#include "trace_stream.h"

#include "admin_json.h"
#include "node/host_calls.h"
#include "runtime/deadline.h"
#include "s3/policy_admin.h"
#include "s3/uri.h"

#include <inttypes.h>

enum { POLL_MS = 200, SEND_BYTES = 32 << 10 };
#define HEARTBEAT_NS IO_NS_PER_S
#define RIGHTS_NS_MAX (10 * IO_NS_PER_S) /* outlasts an election */
#define DRAIN_NS_MAX (5 * IO_NS_PER_S)

/* --- rights --- */

static enum s3_error check_administrator(struct io *io, const struct trace_stream *stream)
{
    enum err err = admin_recheck_administrator(io, stream->admin->node, stream->caller);
    return err == OK ? S3_OK : err == ERR_PRECONDITION ? S3_ACCESS_DENIED : S3_SERVICE_UNAVAILABLE;
}

static enum s3_error check_principal(struct io *io, struct principal *principal)
{
    AUTO_VALUE(access_decision) decision = {0};
    struct access_question question = {.action = s3_admin_action_name(ADMIN_SERVER_TRACE)};
    TRY(principal_refresh(io, principal));
    TRY(principal_decide(io, principal, &question, &decision));
    return decision.allowed ? S3_OK : S3_ACCESS_DENIED;
}

static struct trace_refusal check_rights(struct io *io, const struct trace_stream *stream)
{
    SCOPED_TIMEOUT(io, RIGHTS_NS_MAX);
    struct principal *principal = stream->caller->principal;
    enum s3_error error =
        principal != NULL ? check_principal(io, principal) : check_administrator(io, stream);
    if (error == S3_OK)
        return (struct trace_refusal){0};
    if (s3_error_status(error) < 500)
        return (struct trace_refusal){
            403, "access denied: this requires valid credentials with admin:ServerTrace"};
    return (struct trace_refusal){503,
                                  "cannot verify the credentials: the metadata is unavailable; "
                                  "trace from a host, as root or as the server's user"};
}

/* --- lines --- */

static json_t *describe_text(struct slice text)
{
    if (text.bytes == 0)
        return json_null();
    if (s3_utf8_valid(text) && slice_find(text, 0) == text.bytes)
        return json_stringn((const char *)text.data, text.bytes);
    AUTO_VALUE(bytes) encoded = {.max = 3 * text.bytes};
    s3_uri_encode(&encoded, text, true);
    return json_stringn((const char *)encoded.data, encoded.bytes);
}

/* admin_json_time has whole seconds. */
static json_t *describe_time(uint64_t ms)
{
    json_auto_t *whole = admin_json_time(ms);
    return json_sprintf("%.19s.%03uZ", json_string_value(whole), (unsigned)(ms % 1000));
}

static json_t *describe_request(const char *host, const struct trace_record *record)
{
    static const char *const names[TRACE_TEXTS] = {
        [TRACE_PROTOCOL] = "protocol",
        [TRACE_METHOD] = "method",
        [TRACE_OPERATION] = "operation",
        [TRACE_BUCKET] = "bucket",
        [TRACE_KEY] = "key",
        [TRACE_SOURCE_KEY] = "source_key",
        [TRACE_QUERY] = "query",
        [TRACE_ERROR] = "error",
        [TRACE_USER] = "user",
        [TRACE_ACCESS_KEY] = "access_key",
        [TRACE_SOURCE] = "source",
        [TRACE_AGENT] = "agent",
        [TRACE_CAUSE] = "cause",
        [TRACE_WAITED_FOR] = "waited_for",
    };
    json_t *line = json_pack(
        "{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "type", "request", "host",
        admin_json_text(host), "id", json_sprintf("%016" PRIx64, record->id), "time",
        describe_time(record->ended_ms - record->duration_ns / IO_NS_PER_MS), "end_time",
        describe_time(record->ended_ms), "duration_ns", admin_json_number(record->duration_ns),
        "status", admin_json_number(record->status), "received_bytes",
        admin_json_number(record->received_bytes), "sent_bytes",
        admin_json_number(record->sent_bytes));
    for (unsigned i = 0; i < TRACE_TEXTS; i++)
        (void)json_object_set_new(line, names[i], describe_text(record->texts[i]));
    (void)json_object_set_new(line, "waited_ns", admin_json_number(record->waited_ns));
    return line;
}

static json_t *describe_notice(const struct trace_event *event, const char *type, json_t *message)
{
    return json_pack("{s:s, s:o, s:o*, s:o}", "type", type, "host", admin_json_text(event->host),
                     "count", event->count > 0 ? admin_json_number(event->count) : NULL, "message",
                     message);
}

static json_t *describe_event(const struct trace_event *event)
{
    switch (event->kind) {
    case TRACE_REQUEST:
        break;
    case TRACE_DROPPED:
        return describe_notice(
            event, "dropped",
            json_sprintf("%" PRIu64 " lines dropped: they were not read in time", event->count));
    case TRACE_HOST_JOINED:
        return describe_notice(event, "joined",
                               json_string("traced from now on; earlier requests may be missing"));
    case TRACE_HOST_RESUMED:
        return describe_notice(event, "resumed", json_string("traced again"));
    case TRACE_HOST_FAILED:
        return describe_notice(event, "missing",
                               json_sprintf("not traced: %s", event->err == ERR_LIMIT
                                                                  ? "too many traces"
                                                                  : host_call_failure(event->err)));
    }
    return describe_request(event->host, &event->record);
}

/* --- sending --- */

struct sender {
    const struct trace_stream *stream;
    struct bytes text;
    uint64_t sent_ns;
    enum err err; /* the reader has left, or has stalled */
};

static void flush(struct io *io, struct sender *sender)
{
    assert(!sender->text.overflow);
    if (sender->err == OK && sender->text.bytes > 0) {
        sender->err = exchange_send(io, sender->stream->exchange, bytes_slice(&sender->text));
        sender->sent_ns = io_now_ns(io);
    }
    if (sender->err == OK)
        sender->err = io_yield(io); /* to the requests of this reactor */
    bytes_clear(&sender->text);
}

/* Takes `line`. */
static void send_line(struct io *io, struct sender *sender, json_t *line)
{
    const struct trace_stream *stream = sender->stream;
    json_auto_t *own = line;
    json_auto_t *sent = stream->translate != NULL ? stream->translate(io, own) : json_incref(own);
    AUTO_STRING text = json_dumps(sent, JSON_COMPACT | JSON_ENSURE_ASCII);
    bytes_append(&sender->text, slice_of_text(text));
    bytes_append_byte(&sender->text, '\n');
    if (sender->text.bytes >= SEND_BYTES)
        flush(io, sender);
}

static void send_batch(struct io *io, struct sender *sender, const struct trace_batch *batch)
{
    for (uint32_t i = 0; i < batch->count && sender->err == OK; i++)
        send_line(io, sender, describe_event(&batch->events[i]));
    if (batch->count == 0 && io_now_ns(io) - sender->sent_ns >= HEARTBEAT_NS)
        bytes_append_byte(&sender->text, '\n');
    flush(io, sender);
}

static bool is_stopping(struct io *io, const struct trace_stream *stream)
{
    return exchange_should_end(stream->exchange) ||
           (io_reactor_index(io) == 0 && stream->admin->releases_node);
}

/* Returns why the trace has ended early, or NULL. */
static const char *follow(struct io *io, struct sender *sender, struct trace *trace,
                          struct trace_batch batch)
{
    const struct trace_stream *stream = sender->stream;
    uint64_t polled_ns = io_now_ns(io);
    uint64_t end_ns = stream->seconds > 0 ? polled_ns + stream->seconds * IO_NS_PER_S : UINT64_MAX;
    for (;;) {
        send_batch(io, sender, &batch);
        if (sender->err != OK || (polled_ns >= end_ns && !batch.has_more))
            return NULL;
        if (polled_ns >= end_ns && polled_ns - end_ns >= DRAIN_NS_MAX)
            return "cannot send the last lines: they were not read in time; use a filter";
        if (is_stopping(io, stream) || (!batch.has_more && io_sleep_ms(io, POLL_MS) != OK))
            return "cannot continue the trace: this host is stopping";
        polled_ns = io_now_ns(io);
        if (trace_poll(io, trace, &batch) != OK)
            return "cannot continue the trace: this host is overloaded";
        struct trace_refusal refusal = check_rights(io, stream);
        if (refusal.status != 0)
            return refusal.message;
    }
}

static void respond(struct io *io, const struct trace_stream *stream, struct trace *trace,
                    struct trace_batch first)
{
    struct exchange *exchange = stream->exchange;
    exchange_header_text(exchange, "Content-Type", "application/x-ndjson");
    exchange_header_text(exchange, "Cache-Control", "no-store");
    exchange_header_text(exchange, "X-Accel-Buffering", "no"); /* for nginx */
    struct sender sender = {.stream = stream,
                            .text = {.max = EXCHANGE_SEND_BYTES_MAX},
                            .err = exchange_begin(io, exchange, 200, EXCHANGE_LENGTH_UNKNOWN)};
    send_line(io, &sender,
              json_pack("{s:s, s:i}", "type", "start", "hosts", (int)first.host_count));
    const char *cause = follow(io, &sender, trace, first);
    send_line(io, &sender, json_pack("{s:s, s:s*}", "type", "end", "message", cause));
    flush(io, &sender);
    if (sender.err == OK)
        (void)exchange_end(io, exchange); /* fails if the reader has left */
    bytes_deinit(&sender.text);
}

struct trace_refusal trace_stream_run(struct io *io, const struct trace_stream *stream)
{
    static_assert(TRACES_MAX == 8, "the message names it");
    struct trace_refusal refusal = check_rights(io, stream);
    if (refusal.status != 0)
        return refusal;
    if (exchange_is_head(stream->exchange) || !exchange_allows_unknown_length(stream->exchange))
        return (struct trace_refusal){400, "cannot trace: this request cannot stream; use GET"};
    io_set_urgent(io, false);
    struct trace *trace = trace_new(io, stream->admin->node, &stream->filter);
    struct trace_batch first;
    enum err err = trace_poll(io, trace, &first);
    if (err == OK)
        respond(io, stream, trace, first);
    else if (err == ERR_LIMIT)
        refusal = (struct trace_refusal){409, "cannot trace: 8 traces are running; end one"};
    else
        refusal = (struct trace_refusal){503, "cannot trace: this host is overloaded; try again"};
    trace_close(io, trace);
    return refusal;
}
