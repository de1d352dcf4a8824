/* Hellos and refusals. */
#include "greeting.h"
#include "base/crc.h"
#include "base/encode.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

enum {
    PREFIX_BYTES = 3,
    TLS_HANDSHAKE_BYTE = 0x16, /* what a connection with TLS begins with */
};
#define REFUSAL_NS IO_NS_PER_S
/* Part of the protocol: callers recognize it. */
#define TLS_MISMATCH "one host uses TLS and the other does not"
#define TLS_REMEDY "; give --cluster-plain to all hosts or to none"

void greeting_deinit(struct greeting *greeting)
{
    bytes_deinit(&greeting->hello);
}

static enum err send_frame(struct io *io, struct link *link, enum frame_type type,
                           struct slice head)
{
    struct frame frame = {
        .type = type, .head_bytes = (uint32_t)head.bytes, .payload_crc = crc32c_update(0, head)};
    uint8_t header[FRAME_HEADER_BYTES];
    frame_encode(&frame, header);
    return link_send(io, link, (struct slice[]){slice_of(header, sizeof header), head}, 2);
}

static enum err read_head(struct io *io, struct receiver *receiver, const struct frame *frame,
                          struct bytes *out)
{
    uint8_t *at = bytes_extend(out, frame->head_bytes);
    if (at == NULL)
        return FAIL(ERR_LIMIT, "frame is too long for its type bytes=%u", frame->head_bytes);
    uint32_t crc = 0;
    TRY(receiver_take(io, receiver, at, frame->head_bytes, &crc));
    return crc == frame->payload_crc ? OK : FAIL(ERR_CORRUPT, "frame checksum mismatch");
}

enum err greeting_read_refusal(struct io *io, struct receiver *receiver, const struct frame *frame,
                               struct bytes *out_reason)
{
    TRY(read_head(io, receiver, frame, out_reason));
    for (size_t i = 0; i < out_reason->bytes; i++)
        if (out_reason->data[i] < ' ' || out_reason->data[i] > '~')
            out_reason->data[i] = '?';
    return OK;
}

/* Say no, and wait until it was heard: a socket that is closed with unread bytes is reset, which
 * takes what was sent from the other side. */
static void refuse(struct io *io, struct link *link, struct slice reason)
{
    uint8_t rest[1024];
    size_t bytes = 0;
    (void)io_set_deadline(io, io_now_ns(io) + REFUSAL_NS);
    enum err result = send_frame(io, link, FRAME_REFUSAL, reason);
    while (result == OK)
        result = link_receive(io, link, rest, sizeof rest, &bytes);
}

bool greeting_is_tls_mismatch(struct slice reason)
{
    return slice_equal_text(slice_first(reason, strlen(TLS_MISMATCH)), TLS_MISMATCH);
}

/* Who called and gets a plain frame was refused. */
static enum err secure(struct io *io, struct rpc *rpc, struct link *link, bool calls,
                       struct slice received, struct bytes *out_reason)
{
    enum err result = link_secure(io, link, rpc->identity, rpc->wire_pool, calls, received);
    if (result == ERR_MISMATCH)
        bytes_append_text(out_reason, TLS_MISMATCH TLS_REMEDY);
    if (result == ERR_MISMATCH && !calls)
        refuse(io, link, bytes_slice(out_reason));
    return result;
}

static enum err send_hello(struct io *io, struct rpc *rpc, struct link *link, enum rpc_class class)
{
    AUTO_VALUE(bytes) head = {.max = PREFIX_BYTES + RPC_HELLO_BYTES_MAX};
    encode_u8(&head, FRAME_VERSION_MIN);
    encode_u8(&head, FRAME_VERSION_MAX);
    encode_u8(&head, (uint8_t)class);
    bool is_plain = rpc->prefers_plain && !link_is_secure(link);
    pthread_mutex_lock(&rpc->hello_mutex);
    encode_raw(&head, bytes_slice(is_plain ? &rpc->plain_hello : &rpc->hello));
    pthread_mutex_unlock(&rpc->hello_mutex);
    return send_frame(io, link, FRAME_HELLO, bytes_slice(&head));
}

/* The hello of the other side; what it says was not looked at yet. */
static enum err read_hello(struct io *io, struct receiver *receiver, const struct frame *frame,
                           struct greeting *greeting)
{
    greeting->hello = (struct bytes){.max = PREFIX_BYTES + RPC_HELLO_BYTES_MAX};
    TRY(read_head(io, receiver, frame, &greeting->hello));
    if (greeting->hello.bytes < PREFIX_BYTES)
        return FAIL(ERR_CORRUPT, "hello is too short");
    greeting->class = greeting->hello.data[2];
    greeting->identity.version_max = greeting->hello.data[1];
    greeting->identity.hello = slice_skip(bytes_slice(&greeting->hello), PREFIX_BYTES);
    greeting->identity.address = greeting->address;
    memcpy(greeting->identity.key, link_peer_key(receiver->link), RPC_KEY_BYTES);
    return OK;
}

static enum err judge(struct io *io, struct rpc *rpc, struct greeting *greeting,
                      struct bytes *out_reason)
{
    const uint8_t *versions = greeting->hello.data;
    if (versions[0] > FRAME_VERSION_MAX || versions[1] < FRAME_VERSION_MIN) {
        bytes_append_format(out_reason, "the releases share no frame protocol version");
        return ERR_UNSUPPORTED;
    }
    if ((unsigned)greeting->class >= RPC_CLASS_COUNT) {
        bytes_append_format(out_reason, "unknown connection class");
        return ERR_UNSUPPORTED;
    }
    enum err result = rpc->judge(io, rpc->judge_context, &greeting->identity, out_reason);
    if (result != OK && out_reason->bytes == 0)
        bytes_append_text(out_reason, err_text(result));
    return result;
}

/* Judge the other side, and tell it when the answer is no. */
static enum err admit(struct io *io, struct rpc *rpc, struct link *link, struct greeting *greeting,
                      struct bytes *out_reason)
{
    assert(link_is_secure(link) || rpc->identity == NULL || rpc->prefers_plain); /* I147 */
    enum err result = judge(io, rpc, greeting, out_reason);
    if (result != OK && result != ERR_CANCELED)
        refuse(io, link, bytes_slice(out_reason));
    return result;
}

/* --- the side that connected --- */

/* What the server sent behind TLS and our hello: its own. */
static enum err read_server(struct io *io, struct receiver *receiver, struct greeting *greeting,
                            struct bytes *out_reason)
{
    struct frame frame;
    TRY(receiver_frame(io, receiver, &frame));
    if (frame.type == FRAME_REFUSAL) {
        TRY(greeting_read_refusal(io, receiver, &frame, out_reason));
        return ERR_MISMATCH;
    }
    if (frame.type != FRAME_HELLO)
        return FAIL(ERR_CORRUPT, "expected a hello frame type=%d", (int)frame.type);
    return read_hello(io, receiver, &frame, greeting);
}

enum err greet_as_caller(struct io *io, struct rpc *rpc, struct receiver *receiver, bool uses_tls,
                         struct greeting *greeting, struct bytes *out_reason)
{
    enum rpc_class class = greeting->class;
    if (uses_tls)
        TRY(secure(io, rpc, receiver->link, true, slice_of(NULL, 0), out_reason));
    TRY(send_hello(io, rpc, receiver->link, class));
    TRY(read_server(io, receiver, greeting, out_reason));
    greeting->class = class;
    return admit(io, rpc, receiver->link, greeting, out_reason);
}

/* --- the side that accepted --- */

/* Ports of those who connect differ each time, and logs need not. */
static void copy_host(const char *address, char *out, size_t size)
{
    const char *port = strrchr(address, ':');
    (void)snprintf(out, size, "%.*s", port == NULL ? (int)size : (int)(port - address), address);
}

/* I147: the caller chooses only if this host does not require TLS. */
static enum err accept_transport(struct io *io, struct rpc *rpc, struct receiver *receiver,
                                 struct bytes *out_reason)
{
    static_assert(sizeof receiver->buffer <= TLS_FEED_BYTES_MAX);
    struct slice received = {0};
    if (rpc->identity == NULL)
        return OK;
    if (rpc->prefers_plain) {
        TRY(receiver_peek(io, receiver, &received));
        if (received.data[0] != TLS_HANDSHAKE_BYTE)
            return OK;
        receiver->from += received.bytes;
    }
    return secure(io, rpc, receiver->link, false, received, out_reason);
}

enum err greet_as_server(struct io *io, struct rpc *rpc, struct receiver *receiver,
                         struct greeting *greeting, struct bytes *out_reason)
{
    copy_host(link_peer_address(receiver->link), greeting->address, sizeof greeting->address);
    TRY(accept_transport(io, rpc, receiver, out_reason));
    struct frame frame;
    enum err result = receiver_frame(io, receiver, &frame);
    if (result == ERR_CORRUPT && receiver->buffer[0] == TLS_HANDSHAKE_BYTE) {
        bytes_append_text(out_reason, TLS_MISMATCH TLS_REMEDY);
        refuse(io, receiver->link, bytes_slice(out_reason));
    }
    TRY(result);
    if (frame.type != FRAME_HELLO)
        return FAIL(ERR_CORRUPT, "expected a hello frame type=%d", (int)frame.type);
    TRY(read_hello(io, receiver, &frame, greeting));
    TRY(admit(io, rpc, receiver->link, greeting, out_reason));
    return send_hello(io, rpc, receiver->link, greeting->class);
}
