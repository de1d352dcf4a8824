/* See ticket.h. */
#include "ticket.h"

#include "base/aead.h"
#include "base/encode.h"
#include "base/text.h"
#include "caller.h"
#include "credentials.h"
#include "s3/policy_dialect.h"

#include <openssl/crypto.h>

enum {
    VERSION = 1,
    SALT_BYTES = 16,
    HEAD_BYTES = 1 + SALT_BYTES,
    RAW_BYTES_MAX = TICKET_BYTES_MAX / 4 * 3,
    PLAIN_BYTES_MAX = RAW_BYTES_MAX - HEAD_BYTES - AEAD_TAG_BYTES,
};
static_assert(TICKET_PAYLOAD_BYTES_MAX + SESSION_POLICY_BYTES_MAX + S3_POLICY_MARK_BYTES +
                  3 * SESSION_WORD_BYTES_MAX + SESSION_NAME_BYTES_MAX + SESSION_SUBJECT_BYTES_MAX +
                  128 <=
              PLAIN_BYTES_MAX);

/* Each ticket has a key of its own, because there can be too many for random nonces. */
static const uint8_t NONCE[AEAD_NONCE_BYTES] = {0};

static enum s3_error find_key(struct io *io, struct context *context,
                              const uint8_t head[HEAD_BYTES], uint8_t out_key[SESSION_SEAL_BYTES])
{
    TRY(access_find_seal_key(io, context, out_key));
    session_seal_key_rotate(out_key, SLICE_LITERAL("shale tickets"));
    session_seal_key_rotate(out_key, slice_of(head, HEAD_BYTES));
    return S3_OK;
}

/* --- base64url without padding (RFC 4648 §5) --- */

static void append_text(struct bytes *out, struct slice raw)
{
    AUTO_VALUE(bytes) text = {.max = TICKET_BYTES_MAX};
    text_base64(&text, raw);
    assert(!text.overflow);
    for (size_t i = 0; i < text.bytes && text.data[i] != '='; i++)
        bytes_append_byte(out, text.data[i] == '+'   ? '-'
                               : text.data[i] == '/' ? '_'
                                                     : text.data[i]);
}

static bool parse_text(struct slice text, uint8_t out[RAW_BYTES_MAX], size_t *out_bytes)
{
    AUTO_VALUE(bytes) padded = {.max = TICKET_BYTES_MAX};
    for (size_t i = 0; i < text.bytes; i++)
        bytes_append_byte(&padded, text.data[i] == '-'   ? '+'
                                   : text.data[i] == '_' ? '/'
                                                         : text.data[i]);
    bytes_append(&padded, slice_of("===", (4 - text.bytes % 4) % 4));
    return !padded.overflow &&
           text_parse_base64(bytes_slice(&padded), out, RAW_BYTES_MAX, out_bytes) == OK;
}

/* --- the caller --- */

static void encode_caller(struct bytes *out, const struct context *context)
{
    const struct context_session *session = &context->session;
    encode_slice(out, slice_of_text(context->access_key));
    encode_slice(out, slice_of_text(context->long_term_key));
    encode_slice(out, slice_of_text(context->user));
    encode_u64(out, context->key_id);
    encode_u64(out, context->user_id);
    encode_u8(out, (uint8_t)session->kind);
    encode_slice(out, slice_of_text(session->name));
    encode_slice(out, slice_of_text(session->subject));
    encode_varint(out, session->issued_ms);
    encode_varint(out, session->expires_ms);
    encode_slice(out,
                 session->has_policy ? s3_policy_text(context->session_policy) : slice_of(NULL, 0));
}

static void decode_word(struct decoder *decoder, char *out, size_t out_bytes)
{
    struct slice word = decode_slice(decoder);
    decoder->failed |= word.bytes >= out_bytes;
    if (!decoder->failed && word.bytes > 0)
        memcpy(out, word.data, word.bytes);
}

/* `out` is zero before. Returns the session's policy. */
static struct slice decode_caller(struct decoder *decoder, struct context *out)
{
    struct context_session *session = &out->session;
    decode_word(decoder, out->access_key, sizeof out->access_key);
    decode_word(decoder, out->long_term_key, sizeof out->long_term_key);
    decode_word(decoder, out->user, sizeof out->user);
    out->key_id = decode_u64(decoder);
    out->user_id = decode_u64(decoder);
    session->kind = (enum session_kind)decode_u8(decoder);
    decode_word(decoder, session->name, sizeof session->name);
    decode_word(decoder, session->subject, sizeof session->subject);
    session->issued_ms = decode_varint(decoder);
    session->expires_ms = decode_varint(decoder);
    struct slice policy = decode_slice(decoder);
    session->has_policy = policy.bytes > 0;
    return policy;
}

static enum s3_error become_caller(struct io *io, struct context *context,
                                   const struct context *issuer, struct slice policy)
{
    assert(context->access_key[0] == '\0');
    TRY(credentials_require_privacy(context));
    if (issuer->session.kind != SESSION_NONE && issuer->session.expires_ms <= io_wall_ms(io))
        return S3_FAIL(S3_EXPIRED_TOKEN, "the session of a ticket");
    memcpy(context->access_key, issuer->access_key, sizeof context->access_key);
    memcpy(context->long_term_key, issuer->long_term_key, sizeof context->long_term_key);
    memcpy(context->user, issuer->user, sizeof context->user);
    context->key_id = issuer->key_id;
    context->user_id = issuer->user_id;
    context->session = issuer->session;
    context->proof = (struct context_proof){.auth_type = AUTH_TYPE_QUERY};
    if (policy.bytes > 0)
        TRY(access_limit_session(io, context, policy));
    return access_resume(io, context);
}

/* --- tickets --- */

enum s3_error ticket_issue(struct io *io, struct context *context, const char *purpose,
                           struct slice payload, uint64_t expires_ms, struct bytes *out_text)
{
    assert(payload.bytes <= TICKET_PAYLOAD_BYTES_MAX);
    assert(caller_is_known(context) || context->access_key[0] == '\0'); /* no failed login */
    if (caller_is_known(context))
        TRY(credentials_require_privacy(context));
    AUTO_VALUE(bytes) plain = {.max = PLAIN_BYTES_MAX};
    encode_varint(&plain, expires_ms);
    encode_slice(&plain, payload);
    encode_caller(&plain, context);
    assert(!plain.overflow);
    uint8_t raw[RAW_BYTES_MAX] = {VERSION};
    uint8_t key[SESSION_SEAL_BYTES];
    io_random(io, raw + 1, SALT_BYTES);
    TRY(find_key(io, context, raw, key));
    aead_seal(AEAD_AES_GCM, key, NONCE, slice_of_text(purpose), bytes_slice(&plain),
              raw + HEAD_BYTES);
    OPENSSL_cleanse(key, sizeof key);
    append_text(out_text, slice_of(raw, HEAD_BYTES + plain.bytes + AEAD_TAG_BYTES));
    return S3_OK;
}

static enum s3_error unseal(struct io *io, struct context *context, const char *purpose,
                            struct slice text, struct bytes *out_plain)
{
    uint8_t raw[RAW_BYTES_MAX];
    uint8_t key[SESSION_SEAL_BYTES];
    size_t bytes = 0;
    if (!parse_text(text, raw, &bytes) || bytes <= HEAD_BYTES + AEAD_TAG_BYTES || raw[0] != VERSION)
        return S3_FAIL(S3_INVALID_TOKEN, "malformed ticket");
    TRY(find_key(io, context, raw, key));
    struct slice sealed = slice_skip(slice_of(raw, bytes), HEAD_BYTES);
    bool is_authentic = aead_open(AEAD_AES_GCM, key, NONCE, slice_of_text(purpose), sealed,
                                  bytes_extend(out_plain, sealed.bytes - AEAD_TAG_BYTES));
    OPENSSL_cleanse(key, sizeof key);
    return is_authentic ? S3_OK : S3_FAIL(S3_INVALID_TOKEN, "the ticket is not authentic");
}

enum s3_error ticket_redeem(struct io *io, struct context *context, const char *purpose,
                            struct slice text, struct bytes *out_payload)
{
    AUTO_VALUE(bytes) plain = {.max = PLAIN_BYTES_MAX};
    TRY(unseal(io, context, purpose, text, &plain));
    struct decoder decoder = decoder_of(bytes_slice(&plain));
    struct context issuer = {0};
    uint64_t expires_ms = decode_varint(&decoder);
    struct slice payload = decode_slice(&decoder);
    struct slice policy = decode_caller(&decoder, &issuer);
    if (decode_finish(&decoder, "ticket") != OK)
        return S3_FAIL(S3_INVALID_TOKEN, "malformed ticket");
    if (expires_ms <= io_wall_ms(io))
        return S3_FAIL(S3_EXPIRED_TOKEN, "ticket");
    if (issuer.access_key[0] != '\0') {
        if (!caller_is_known(context))
            TRY(become_caller(io, context, &issuer, policy));
        else if (strcmp(context->user, issuer.user) != 0 || context->user_id != issuer.user_id)
            return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                               "This URL was issued to another user.");
    }
    bytes_append(out_payload, payload);
    return S3_OK;
}
