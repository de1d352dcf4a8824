/* The Authorization header, session tokens, tickets and the form of the token endpoint. The input
 * is "AUTHORIZATION\nFORM\nTICKET\nSEALED"; the last is read as the plaintext of a ticket and of a
 * session token. The linker replaces the cipher, so that every text is authentic, and whatever
 * needs a running gateway. */
#include "base/aead.h"
#include "base/text.h"
#include "credentials.h"
#include "gateway/exchange_memory.h"
#include "inner_request.h"
#include "oauth.h"
#include "protocol.h"
#include "s3/policy.h"
#include "ticket.h"

#include <jansson.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

#pragma GCC diagnostic ignored "-Wunused-parameter"

bool __wrap_aead_open(enum aead_cipher cipher, const uint8_t *key, const uint8_t *nonce,
                      struct slice associated, struct slice sealed, uint8_t *out)
{
    assert(sealed.bytes >= AEAD_TAG_BYTES);
    if (sealed.bytes > AEAD_TAG_BYTES)
        memcpy(out, sealed.data, sealed.bytes - AEAD_TAG_BYTES);
    return true;
}

uint64_t __wrap_io_wall_ms(struct io *io)
{
    return 1;
}
uint64_t __wrap_io_now_ns(struct io *io)
{
    return 1;
}
uint64_t __wrap_io_deadline(struct io *io)
{
    return 0;
}
uint64_t __wrap_io_set_deadline(struct io *io, uint64_t deadline_ns)
{
    return 0;
}
enum s3_error __wrap_access_enter_form(struct io *io, struct context *context)
{
    return S3_OK;
}
void __wrap_access_leave_form(struct io *io, struct context *context)
{
}
enum s3_error __wrap_access_resume(struct io *io, struct context *context)
{
    return S3_OK;
}

enum s3_error __wrap_access_limit_session(struct io *io, struct context *context, struct slice text)
{
    return s3_policy_load(text, slice_of(NULL, 0), &context->session_policy);
}

enum s3_error __wrap_inner_request_open(struct io *io, struct context *context,
                                        const struct inner_request *request)
{
    return S3_OK;
}

enum s3_error __wrap_access_find_seal_key(struct io *io, struct context *context, uint8_t *out_key)
{
    memset(out_key, 0, SESSION_SEAL_BYTES);
    return S3_OK;
}

static void open_session(struct slice token, struct slice access_key)
{
    AUTO_VALUE(bytes) arena = {.max = SESSION_TOKEN_BYTES_MAX};
    struct session session;
    if (session_token_open((uint8_t[SESSION_SEAL_BYTES]){0}, token, access_key, &arena, &session) ==
        S3_OK)
        assert(session.policy.bytes <= arena.bytes);
}

/* The message has the client's text, which the error response must escape. */
enum s3_error __wrap_access_check_secret(struct io *io, struct context *context,
                                         struct slice access_key, struct slice secret,
                                         struct slice token)
{
    open_session(token, access_key);
    return S3_FAIL_SAY(&context->failure, S3_SIGNATURE_DOES_NOT_MATCH, "key %.*s",
                       SLICE_PRINT(access_key));
}

void __wrap_protocol_serve(struct io *io, struct gateway *gateway, struct exchange *exchange,
                           const struct protocol *protocol, void *state)
{
    struct context context = {.exchange = exchange};
    protocol->respond_error(io, &context, state, protocol->handle(io, &context, state));
    s3_failure_deinit(&context.failure);
}

static void redeem(struct exchange *exchange, struct slice text)
{
    struct context context = {.exchange = exchange};
    AUTO_VALUE(bytes) payload = {.max = TICKET_PAYLOAD_BYTES_MAX};
    if (ticket_redeem(NULL, &context, "fuzz", text, &payload) == S3_OK)
        assert(strnlen(context.user, sizeof context.user) < sizeof context.user);
    s3_policy_unref(context.session_policy);
    s3_failure_deinit(&context.failure);
}

/* In base64, behind a version and `filler_bytes` for the salt or nonce, and with a tag. */
static struct bytes seal(uint8_t version, size_t filler_bytes, struct slice plain)
{
    static const uint8_t zeros[32];
    AUTO_VALUE(bytes) raw = {.max = plain.bytes + 64};
    struct bytes text = {.max = 2 * raw.max};
    bytes_append_byte(&raw, version);
    bytes_append(&raw, slice_of(zeros, filler_bytes));
    bytes_append(&raw, plain);
    bytes_append(&raw, slice_of(zeros, AEAD_TAG_BYTES));
    text_base64(&text, bytes_slice(&raw));
    return text;
}

static struct slice take_line(struct slice *rest)
{
    struct slice line = slice_first(*rest, slice_find(*rest, '\n'));
    *rest = slice_skip(*rest, line.bytes + 1);
    return line;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice rest = slice_of(data, bytes);
    struct slice authorization = take_line(&rest);
    struct memory_exchange memory;
    memory_exchange_init(&memory, "POST", SLICE_LITERAL(OAUTH_TOKEN_PATH), take_line(&rest),
                         1 << 16);
    memory.exchange.head.tls = true;
    memory_exchange_header(&memory, "host", SLICE_LITERAL("fuzz"));
    memory_exchange_header(&memory, "transfer-encoding", SLICE_LITERAL("chunked"));
    if (authorization.bytes > 0)
        memory_exchange_header(&memory, "authorization", authorization);
    if (memory_exchange_ready(&memory, NULL) == S3_OK) {
        struct context context = {.exchange = &memory.exchange};
        enum s3_error error = credentials_check_header(NULL, &context);
        assert((error == S3_OK) == (authorization.bytes == 0));
        s3_failure_deinit(&context.failure);

        bool is_served = oauth_serve(NULL, NULL, &memory.exchange, &(struct oauth_endpoint){0});
        json_t *response = json_loadb((char *)memory.answer.data, memory.answer.bytes, 0, NULL);
        assert(is_served && memory.exchange.status / 100 == 4);
        assert(json_is_string(json_object_get(response, "error")));
        json_decref(response);
    }
    redeem(&memory.exchange, take_line(&rest));
    AUTO_VALUE(bytes) ticket = seal(1, 16, rest);
    redeem(&memory.exchange, bytes_slice(&ticket));
    for (uint8_t version = 1; version <= 3; version++) {
        AUTO_VALUE(bytes) token = seal(version, SESSION_NONCE_BYTES, rest);
        open_session(bytes_slice(&token), SLICE_LITERAL("KEY"));
    }
    memory_exchange_deinit(&memory);
    return 0;
}
