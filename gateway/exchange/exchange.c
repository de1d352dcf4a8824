/* See gateway/exchange.h. */
#include "gateway/exchange.h"

#include "base/log.h"
#include "exchange_pacer.h"
#include "s3/name.h"

#include <stdarg.h>
#include <stdio.h>

enum { HEADER_VALUE_BYTES_MAX = 8192 };

void exchange_header(struct exchange *exchange, const char *name, struct slice value)
{
    assert(!exchange->responded);
    struct slice name_slice = slice_of_text(name);
    size_t line_bytes = name_slice.bytes + value.bytes + sizeof ": ";
    assert(s3_header_name_valid(name_slice));
    if (!s3_header_value_valid(value)) {
        log_warn("exchange: dropped a response header with control characters name=%s", name);
        return;
    }
    if (exchange->header_count == EXCHANGE_HEADERS_MAX ||
        exchange->headers.bytes + line_bytes > EXCHANGE_HEADER_BYTES_MAX) {
        log_warn("exchange: dropped a response header, too many or too long name=%s", name);
        return;
    }
    exchange->headers.max = EXCHANGE_HEADER_BYTES_MAX;
    uint8_t *at = bytes_extend(&exchange->headers, line_bytes);
    assert(at != NULL);
    at = mempcpy(at, name_slice.data, name_slice.bytes);
    *at++ = ':';
    *at++ = ' ';
    if (value.bytes > 0)
        memcpy(at, value.data, value.bytes);
    at[value.bytes] = 0;
    exchange->header_count++;
}

void exchange_header_text(struct exchange *exchange, const char *name, const char *value)
{
    exchange_header(exchange, name, slice_of_text(value));
}

void exchange_header_format(struct exchange *exchange, const char *name, const char *format, ...)
{
    char value[HEADER_VALUE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    int bytes = vsnprintf(value, sizeof value, format, arguments);
    va_end(arguments);
    assert(bytes >= 0);
    if ((size_t)bytes >= sizeof value) {
        log_warn("exchange: dropped a response header, too long name=%s", name);
        return;
    }
    exchange_header(exchange, name, slice_of(value, (size_t)bytes));
}

void exchange_reset_answer(struct exchange *exchange)
{
    assert(!exchange->responded);
    exchange->status = 0;
    exchange->header_count = 0;
    bytes_clear(&exchange->headers);
}

bool exchange_next_header(const struct exchange *exchange, size_t *offset, struct slice *out_name,
                          struct slice *out_value)
{
    if (*offset >= exchange->headers.bytes)
        return false;
    const char *line = (const char *)exchange->headers.data + *offset;
    size_t line_bytes = strlen(line);
    size_t name_bytes = strcspn(line, ":");
    assert(name_bytes + 2 <= line_bytes);
    *out_name = slice_of(line, name_bytes);
    *out_value = slice_of(line + name_bytes + 2, line_bytes - name_bytes - 2);
    *offset += line_bytes + 1;
    return true;
}

void exchange_remove_header(struct exchange *exchange, const char *name)
{
    struct bytes *headers = &exchange->headers;
    struct slice found;
    struct slice value;
    for (size_t at = 0, next = 0; exchange_next_header(exchange, &next, &found, &value);
         at = next) {
        if (!slice_equal_text(found, name))
            continue;
        memmove(headers->data + at, headers->data + next, headers->bytes - next);
        headers->bytes -= next - at;
        exchange->header_count--;
        return;
    }
}

bool exchange_is_head(const struct exchange *exchange)
{
    return slice_equal_text(exchange->head.method, "HEAD");
}

bool exchange_has_content(const struct exchange *exchange)
{
    return !exchange_is_head(exchange) && exchange->status != 304;
}

enum err exchange_read(struct io *io, struct exchange *exchange, uint8_t *dst, size_t bytes,
                       size_t *out_bytes)
{
    assert(!exchange->responded);
    assert(bytes > 0);
    if (exchange->pacer != NULL)
        TRY(exchange_pace_read(io, exchange, &bytes));
    TRY(exchange->transport->read(io, exchange, dst, bytes, out_bytes));
    assert(*out_bytes <= bytes);
    exchange->body_bytes_read += *out_bytes;
    return OK;
}

enum err exchange_read_all(struct io *io, struct exchange *exchange, struct bytes *out)
{
    uint8_t piece[4096];
    for (size_t got = 1; got > 0;) {
        TRY(exchange_read(io, exchange, piece, sizeof piece, &got));
        bytes_append(out, slice_of(piece, got));
        explicit_bzero(piece, got); /* it can hold a secret */
        if (out->overflow)
            return ERR_LIMIT;
    }
    return OK;
}

/* 0: there is no limit. */
static size_t next_step(struct io *io, struct exchange *exchange)
{
    return exchange->pacer != NULL ? exchange->pacer->next_step(io, exchange->pacer) : 0;
}

static enum err send_in_steps(struct io *io, struct exchange *exchange, struct slice rest)
{
    exchange->is_withdrawn = false;
    while (rest.bytes > 0 && !exchange->is_withdrawn) {
        struct slice step = slice_first(rest, EXCHANGE_SEND_BYTES_MAX);
        if (next_step(io, exchange) > 0)
            TRY(exchange->pacer->await_step(io, exchange->pacer, &step.bytes));
        rest = slice_skip(rest, step.bytes);
        exchange->body_bytes_sent += step.bytes;
        assert(exchange->body_bytes_sent <= exchange->content_bytes);
        TRY(exchange->transport->send(io, exchange, step));
    }
    return OK;
}

static enum err respond(struct io *io, struct exchange *exchange, struct slice body, bool streamed)
{
    if (exchange->times_response)
        exchange->responded_ns = io_now_ns(io);
    return exchange->transport->respond(io, exchange, body, streamed);
}

enum err exchange_respond(struct io *io, struct exchange *exchange, unsigned status,
                          struct slice body)
{
    assert(!exchange->responded);
    assert(body.bytes <= EXCHANGE_BODY_BYTES_MAX);
    exchange->status = status;
    size_t bytes = exchange_has_content(exchange) ? body.bytes : 0;
    size_t step_bytes = bytes > 0 ? next_step(io, exchange) : 0;
    if (step_bytes > 0 && step_bytes < bytes) {
        TRY(exchange_begin(io, exchange, status, bytes));
        return send_in_steps(io, exchange, body);
    }
    exchange->content_bytes = body.bytes;
    exchange->responded = true;
    exchange->body_bytes_sent = bytes;
    if (step_bytes > 0) /* it must respond in any case */
        (void)exchange->pacer->await_step(io, exchange->pacer, &bytes);
    return respond(io, exchange, body, false);
}

enum err exchange_begin(struct io *io, struct exchange *exchange, unsigned status,
                        uint64_t content_bytes)
{
    assert(!exchange->responded);
    exchange->status = status;
    assert(content_bytes != EXCHANGE_LENGTH_UNKNOWN || exchange_allows_unknown_length(exchange));
    exchange->content_bytes = content_bytes;
    exchange->responded = true;
    return respond(io, exchange, slice_of(NULL, 0), true);
}

enum err exchange_send(struct io *io, struct exchange *exchange, struct slice bytes)
{
    assert(exchange->responded);
    assert(bytes.bytes > 0);
    assert(bytes.bytes <= EXCHANGE_SEND_BYTES_MAX);
    assert(exchange_has_content(exchange));
    return send_in_steps(io, exchange, bytes);
}

bool exchange_withdraw(struct exchange *exchange, struct exchange_withdrawal *out_withdrawal)
{
    if (exchange->transport->withdraw == NULL ||
        !exchange->transport->withdraw(exchange, out_withdrawal))
        return false;
    assert(out_withdrawal->unsent_bytes <= exchange->body_bytes_sent);
    exchange->body_bytes_sent -= out_withdrawal->unsent_bytes;
    exchange->is_withdrawn = true;
    return true;
}

bool exchange_allows_unknown_length(const struct exchange *exchange)
{
    return exchange->transport->end != NULL;
}

enum exchange_state exchange_state(struct exchange *exchange)
{
    const struct exchange_transport *transport = exchange->transport;
    return transport->state != NULL ? transport->state(exchange) : EXCHANGE_OPEN;
}

bool exchange_should_end(struct exchange *exchange)
{
    assert(exchange->content_bytes == EXCHANGE_LENGTH_UNKNOWN);
    return exchange_state(exchange) != EXCHANGE_OPEN;
}

enum err exchange_end(struct io *io, struct exchange *exchange)
{
    assert(exchange->content_bytes == EXCHANGE_LENGTH_UNKNOWN);
    assert(exchange_has_content(exchange));
    return exchange->transport->end(io, exchange);
}
