/* See mc_trace.h. */
#include "mc_trace.h"

#include "base/mem.h"
#include "s3/json_fields.h"
#include "trace_stream.h"

enum { TYPE_OS = 1, TYPE_S3 = 4 }; /* bits of madmin's TraceType */

/* mc prints what it receives, so all but printable ASCII is percent-encoded, and so is `also`. */
static json_t *printable(const char *text, const char *also)
{
    AUTO_VALUE(bytes) out = {.max = 3 * strlen(text) + 1};
    for (; *text != '\0'; text++) {
        if (*text < ' ' || *text > '~' || strchr(also, *text) != NULL)
            bytes_append_format(&out, "%%%02X", (uint8_t)*text);
        else
            bytes_append_byte(&out, (uint8_t)*text);
    }
    bytes_append_byte(&out, 0);
    return json_string((const char *)out.data);
}

static json_t *field(const json_t *line, const char *name)
{
    return printable(text_of(line, name), "");
}

/* NULL if the field is empty. */
static json_t *header(const json_t *line, const char *name)
{
    return text_of(line, name)[0] != '\0' ? json_pack("[o]", field(line, name)) : NULL;
}

static json_t *translate_request(const json_t *line)
{
    const char *key = text_of(line, "key");
    AUTO_STRING name = mem_format("/%s%s%s", text_of(line, "bucket"), *key != '\0' ? "/" : "", key);
    json_auto_t *path = printable(name, "%? ");
    json_t *duration = json_object_get(line, "duration_ns");
    json_t *request =
        json_pack("{s:s, s:s, s:o, s:O, s:o, s:o, s:{s:o*, s:o*, s:o*}}", "time",
                  text_of(line, "time"), "proto", "HTTP/1.1", "method", field(line, "method"),
                  "path", path, "rawquery", field(line, "query"), "client", field(line, "source"),
                  "headers", "Host", header(line, "host"), "User-Agent", header(line, "agent"),
                  "X-Shale-User", header(line, "user"));
    json_t *response =
        json_pack("{s:s, s:O, s:{s:o*, s:o*}}", "time", text_of(line, "end_time"), "statuscode",
                  json_object_get(line, "status"), "headers", "X-Amz-Request-Id",
                  header(line, "id"), "X-Shale-Error", header(line, "error"));
    return json_pack("{s:i, s:o, s:s++, s:s, s:O, s:O, s:{s:o, s:o, s:{s:O, s:O, s:O}}}", "type",
                     TYPE_S3, "nodename", field(line, "host"), "funcname",
                     text_of(line, "protocol"), ".", text_of(line, "operation"), "time",
                     text_of(line, "time"), "path", path, "dur", duration, "http", "request",
                     request, "response", response, "stats", "inputbytes",
                     json_object_get(line, "received_bytes"), "outputbytes",
                     json_object_get(line, "sent_bytes"), "latency", duration);
}

/* The protocol has no notices. Of a call that is not HTTP, mc prints the function and the path. */
static json_t *translate(struct io *io, const json_t *line)
{
    if (strcmp(text_of(line, "type"), "request") == 0)
        return translate_request(line);
    if (json_object_get(line, "message") == NULL)
        return NULL;
    return json_pack("{s:i, s:o, s:s+, s:o, s:o}", "type", TYPE_OS, "nodename", field(line, "host"),
                     "funcname", "trace.", text_of(line, "type"), "time", mc_time(io_wall_ms(io)),
                     "path", field(line, "message"));
}

static bool is_set(const struct mc_call *call, const char *name)
{
    return strcmp(mc_parameter(call, name), "true") == 0;
}

void mc_trace(struct io *io, struct mc_call *call, struct exchange *exchange,
              struct principal *principal)
{
    assert(principal != NULL);
    struct trace_stream stream = {.admin = call->admin,
                                  .exchange = exchange,
                                  .caller = &(struct admin_caller){.principal = principal},
                                  .filter = {.status_min = is_set(call, "err") ? 400 : 0},
                                  .translate = translate};
    struct slice threshold = slice_of_text(mc_parameter(call, "threshold"));
    const char *first_byte = mc_parameter(call, "threshold-ttfb");
    if (!is_set(call, "s3") && !is_set(call, "all"))
        MC_REFUSE(call, "cannot trace these calls: Shale traces only the call type s3");
    if (threshold.bytes > 0 && !trace_filter_parse_duration(&stream.filter, threshold))
        MC_REFUSE(call, "cannot trace: the duration is invalid, or longer than 24h");
    if (first_byte[0] != '\0' && strcmp(first_byte, "0s") != 0)
        MC_REFUSE(call, "cannot trace: Shale does not measure the time to the first byte");
    if (call->status != 0)
        return;
    struct trace_refusal refusal = trace_stream_run(io, &stream);
    if (refusal.status != 0)
        mc_fail(call, refusal.status,
                refusal.status == 403   ? "AccessDenied"
                : refusal.status == 503 ? "ServiceUnavailable"
                                        : "OperationAborted",
                "%s", refusal.message);
}
