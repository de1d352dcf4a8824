/* See s3/session.h. */
#include "s3/session.h"

#include "base/aead.h"
#include "base/encode.h"
#include "base/hmac.h"
#include "base/text.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <string.h>

enum { VERSION_PLAIN = 1, VERSION_CLAIMS = 2 };
enum { OVERHEAD_BYTES = 1 + SESSION_NONCE_BYTES + AEAD_TAG_BYTES };

void session_seal_key(struct slice root_secret, uint8_t out_key[SESSION_SEAL_BYTES])
{
    hmac_sha256(root_secret, SLICE_LITERAL("shale session tokens 1"), out_key);
}

void session_seal_key_rotate(uint8_t key[SESSION_SEAL_BYTES], struct slice history)
{
    uint8_t derived[SESSION_SEAL_BYTES];
    if (history.bytes == 0)
        return;
    hmac_sha256(slice_of(key, SESSION_SEAL_BYTES), history, derived);
    memcpy(key, derived, sizeof derived);
    OPENSSL_cleanse(derived, sizeof derived);
}

void session_token_seal(const uint8_t key[SESSION_SEAL_BYTES],
                        const uint8_t nonce[SESSION_NONCE_BYTES], const struct session *session,
                        struct bytes *out_token)
{
    uint8_t raw[SESSION_TOKEN_BYTES_MAX];
    AUTO_VALUE(bytes) plain = {.max = sizeof raw - OVERHEAD_BYTES};
    encode_varint(&plain, session->expires_ms);
    encode_slice(&plain, session->secret_key);
    encode_slice(&plain, session->parent);
    encode_slice(&plain, session->user);
    encode_slice(&plain, session->policy);
    assert(session->kind != SESSION_NONE);
    raw[0] = session->kind == SESSION_UNSPECIFIED ? VERSION_PLAIN : VERSION_CLAIMS;
    if (raw[0] == VERSION_CLAIMS) {
        encode_u8(&plain, (uint8_t)session->kind);
        encode_u64(&plain, session->parent_id);
        encode_u64(&plain, session->user_id);
        encode_slice(&plain, session->name);
        encode_slice(&plain, session->subject);
        encode_varint(&plain, session->issued_ms);
    } else {
        assert(session->parent_id == 0);
        assert(session->user_id == 0);
    }
    assert(!plain.overflow);
    memcpy(raw + 1, nonce, SESSION_NONCE_BYTES);
    uint8_t *sealed = raw + 1 + SESSION_NONCE_BYTES;
    aead_seal(AEAD_AES_GCM, key, nonce, session->access_key, bytes_slice(&plain), sealed);
    text_base64(out_token, slice_of(raw, OVERHEAD_BYTES + plain.bytes));
    OPENSSL_cleanse(plain.data, plain.bytes);
}

static bool decode_claims(struct decoder *decoder, struct session *out)
{
    uint8_t kind = decode_u8(decoder);
    out->kind = (enum session_kind)kind;
    out->parent_id = decode_u64(decoder);
    out->user_id = decode_u64(decoder);
    out->name = decode_slice(decoder);
    out->subject = decode_slice(decoder);
    out->issued_ms = decode_varint(decoder);
    return kind >= SESSION_TOKEN && kind <= SESSION_ASSUMED && kind != SESSION_UNSPECIFIED &&
           out->name.bytes <= SESSION_NAME_BYTES_MAX &&
           out->subject.bytes <= SESSION_SUBJECT_BYTES_MAX;
}

/* The version byte is not sealed, but a changed one never matches the length of `plain`. */
static enum s3_error decode(struct slice plain, uint8_t version, struct session *out)
{
    struct decoder decoder = decoder_of(plain);
    out->expires_ms = decode_varint(&decoder);
    out->secret_key = decode_slice(&decoder);
    out->parent = decode_slice(&decoder);
    out->user = decode_slice(&decoder);
    out->policy = decode_slice(&decoder);
    bool fits = out->secret_key.bytes > 0 && out->secret_key.bytes <= SESSION_WORD_BYTES_MAX &&
                out->parent.bytes <= SESSION_WORD_BYTES_MAX &&
                out->user.bytes <= SESSION_WORD_BYTES_MAX;
    uint64_t longest_ms = SESSION_SECONDS_MAX * UINT64_C(1000);
    out->kind = SESSION_UNSPECIFIED;
    out->issued_ms = out->expires_ms > longest_ms ? out->expires_ms - longest_ms : 0;
    if (version == VERSION_CLAIMS)
        fits = decode_claims(&decoder, out) && fits;
    return fits && decode_finish(&decoder, "session") == OK
               ? S3_OK
               : S3_FAIL(S3_INVALID_TOKEN, "unsupported session token version");
}

enum s3_error session_token_open(const uint8_t key[SESSION_SEAL_BYTES], struct slice token,
                                 struct slice access_key, struct bytes *arena,
                                 struct session *out_session)
{
    uint8_t raw[SESSION_TOKEN_BYTES_MAX];
    size_t bytes = 0;
    if (token.bytes > SESSION_TOKEN_BYTES_MAX ||
        text_parse_base64(token, raw, sizeof raw, &bytes) != OK || bytes <= OVERHEAD_BYTES ||
        (raw[0] != VERSION_PLAIN && raw[0] != VERSION_CLAIMS))
        return S3_FAIL(S3_INVALID_TOKEN, "malformed session token");
    const uint8_t *nonce = raw + 1;
    struct slice sealed = slice_skip(slice_of(raw, bytes), 1 + SESSION_NONCE_BYTES);
    size_t plain_bytes = bytes - OVERHEAD_BYTES;
    uint8_t *plain = bytes_extend(arena, plain_bytes);
    assert(plain != NULL);
    if (!aead_open(AEAD_AES_GCM, key, nonce, access_key, sealed, plain))
        return S3_FAIL(S3_INVALID_TOKEN,
                       "session token was issued by another cluster or for another access key");
    *out_session = (struct session){.access_key = access_key};
    return decode(slice_of(plain, plain_bytes), raw[0], out_session);
}
