/* See exchange_pacer.h.
 *
 * A client sees an upload progress only while its own socket takes more bytes. Once the rest fits
 * into the buffers of the two kernels, it hears nothing until the response, and may time out. So
 * the receive buffer is kept small, and the end of the body is paid for in advance: the beginning
 * is read more slowly than the limit allows, and the end at once.
 *
 * A body that is too short for that leaves its client in silence. Before the client gives up, the
 * rest is borrowed, so that it need not overtake other transfers. */
#include "exchange_pacer.h"

#include "base/text.h"

enum {
    /* Linux's largest send buffer by default (tcp_wmem), and a small receive buffer. */
    BUFFERED_BYTES_MAX = (4 << 20) + (512 << 10),
    SLOWDOWN_MAX = 4, /* of the beginning, which has to keep moving too */
    /* A small buffer would hold back a transfer with larger steps on a long link. */
    SLOW_STEP_BYTES_MAX = 256 << 10,
};

static void set_small_buffer(struct exchange *exchange, bool is_small)
{
    if (exchange->pacer->has_small_buffer != is_small &&
        exchange->transport->set_small_buffer != NULL)
        exchange->transport->set_small_buffer(exchange, is_small);
    exchange->pacer->has_small_buffer = is_small;
}

/* 0: unknown. A wrong header changes only when the bytes are paid for. */
static uint64_t expected_bytes(const struct exchange *exchange)
{
    if (!exchange->framing.chunked)
        return exchange->framing.content_length;
    const struct s3_header *header = s3_head_find(&exchange->head, "x-amz-decoded-content-length");
    uint64_t bytes = 0;
    return header != NULL && text_parse_u64(header->value, INT64_MAX, &bytes) == OK ? bytes : 0;
}

/* How much of a step of `step_bytes` may be read now; the rest pays for the end of the body. */
static uint64_t readable_part(size_t step_bytes, uint64_t unread_bytes, uint64_t unpaid_bytes)
{
    uint64_t visible = unread_bytes > BUFFERED_BYTES_MAX ? unread_bytes - BUFFERED_BYTES_MAX : 0;
    if (visible >= unpaid_bytes)
        return step_bytes;
    uint64_t bytes = (uint64_t)((double)step_bytes * (double)visible / (double)unpaid_bytes);
    return bytes > step_bytes / SLOWDOWN_MAX ? bytes : step_bytes / SLOWDOWN_MAX + 1;
}

/* Borrow the rest of the body if its client is about to time out. Most clients wait for a minute,
 * but AWS's SDK for C++, which pyarrow uses, only for 3 s. Half of the credit is kept for it,
 * because the small uploads of other clients could use up any amount. */
static bool borrow_rest(struct io *io, const struct exchange *exchange, uint64_t bytes)
{
    const struct s3_header *agent = s3_head_find(&exchange->head, "user-agent");
    bool is_impatient =
        agent != NULL && slice_starts_with(agent->value, SLICE_LITERAL("aws-sdk-cpp/"));
    uint64_t wait_ns = (is_impatient ? 2 : 45) * IO_NS_PER_S;
    uint64_t debt_bytes_max = is_impatient ? 2 * BUFFERED_BYTES_MAX : BUFFERED_BYTES_MAX;
    return io_now_ns(io) >= exchange->started_ns + wait_ns &&
           exchange->pacer->borrow(exchange->pacer, bytes, debt_bytes_max);
}

static enum err pay_for_step(struct io *io, struct exchange *exchange, size_t step_bytes)
{
    struct exchange_pacer *pacer = exchange->pacer;
    uint64_t read = exchange->body_bytes_read;
    uint64_t expected = expected_bytes(exchange);
    if (pacer->paid_bytes < read) /* there was no limit until now */
        pacer->paid_bytes = read;
    uint64_t unpaid = expected > pacer->paid_bytes ? expected - pacer->paid_bytes : 0;
    if (unpaid > 0)
        step_bytes = unpaid;
    TRY(pacer->await_step(io, pacer, &step_bytes));
    if (step_bytes < unpaid && expected - read <= BUFFERED_BYTES_MAX &&
        borrow_rest(io, exchange, unpaid - step_bytes))
        step_bytes = unpaid;
    pacer->paid_bytes += step_bytes;
    pacer->readable_bytes = step_bytes < unpaid
                                ? read + readable_part(step_bytes, expected - read, unpaid)
                                : pacer->paid_bytes;
    assert(pacer->readable_bytes <= pacer->paid_bytes);
    return OK;
}

enum err exchange_pace_read(struct io *io, struct exchange *exchange, size_t *bytes)
{
    struct exchange_pacer *pacer = exchange->pacer;
    uint64_t read = exchange->body_bytes_read;
    if (!exchange->framing.chunked && read == exchange->framing.content_length)
        return OK;
    if (pacer->readable_bytes <= read) {
        size_t step_bytes = pacer->next_step(io, pacer);
        if (step_bytes == 0 || step_bytes == EXCHANGE_SEND_BYTES_MAX)
            set_small_buffer(exchange, false);
        if (step_bytes == 0)
            return OK;
        if (step_bytes <= SLOW_STEP_BYTES_MAX)
            set_small_buffer(exchange, true);
        TRY(pay_for_step(io, exchange, step_bytes));
    }
    if (*bytes > pacer->readable_bytes - read)
        *bytes = pacer->readable_bytes - read;
    return OK;
}
