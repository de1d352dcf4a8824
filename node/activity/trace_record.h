/* What a trace shows of a request, and which requests it shows. Pure.
 *
 * A record is built from an allow-list on the host that served the request: it has no body, no
 * header but User-Agent, and only query parameters that cannot be credentials. */
#pragma once
#include "base/codec.h"
#include "gateway/gateway.h"

enum { TRACE_NAME_BYTES_MAX = 128, TRACE_RECORD_BYTES_MAX = 4096, TRACE_STATUS_MAX = 599 };

/* All zero matches every request. */
struct trace_filter {
    char bucket[TRACE_NAME_BYTES_MAX + 1];
    char user[TRACE_NAME_BYTES_MAX + 1]; /* or access key */
    unsigned status_min, status_max;
    uint64_t duration_ns_min;
};

/* "404", "4xx" or "errors". */
bool trace_filter_parse_status(struct trace_filter *filter, struct slice text);
/* A duration of at most a day, such as "250ms" or "1m2.5s". */
bool trace_filter_parse_duration(struct trace_filter *filter, struct slice text);
bool trace_filter_matches(const struct trace_filter *filter, const struct gateway_request *request);
void trace_filter_code(struct codec *codec, struct trace_filter *filter);

enum trace_text {
    TRACE_PROTOCOL,
    TRACE_METHOD,
    TRACE_OPERATION,
    TRACE_BUCKET,
    TRACE_KEY,
    TRACE_SOURCE_KEY,
    TRACE_QUERY, /* as the client has encoded it */
    TRACE_ERROR,
    TRACE_USER,
    TRACE_ACCESS_KEY,
    TRACE_SOURCE,
    TRACE_AGENT,
    TRACE_CAUSE,
    TRACE_WAITED_FOR,
    TRACE_TEXTS,
};

struct trace_record {
    uint64_t id, ended_ms, duration_ns, status, received_bytes, sent_bytes, waited_ns;
    struct slice texts[TRACE_TEXTS]; /* any bytes */
};

/* Shorten the texts into which a client may have put the query of a signed URL. */
void trace_cut_credentials(struct gateway_request *request);
/* The same for one text, which with `is_path` is a key or contains one. */
struct slice trace_cut_text(struct slice text, bool is_path);

/* Append the encoded record of a request, at most TRACE_RECORD_BYTES_MAX. */
void trace_record_write(const struct gateway_request *request, uint64_t now_ms, struct bytes *out);
/* Decode and remove the first of `records`. False: there is no valid one. */
bool trace_record_take(struct slice *records, struct trace_record *out_record);
