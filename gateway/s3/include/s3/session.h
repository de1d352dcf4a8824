/* Temporary credentials: the session token says what they are, so that nothing is stored and any
 * host can read it. Sealed with AES-256-GCM under a key that only hosts have, bound to the access
 * key:
 *
 *     base64 { version u8 | nonce 12 | sealed { expires ms varint | secret | parent | user |
 *              policy slices | claims } | tag 16 }
 *
 * Version 1 has no claims. In version 2 they are: kind u8 | parent id u64 | user id u64 | name |
 * subject slices | issued ms varint. */
#pragma once
#include "base/bytes.h"
#include "base/slice.h"
#include "s3/error.h"
#include <stdint.h>

enum {
    SESSION_SEAL_BYTES = 32, /* the key */
    SESSION_NONCE_BYTES = 12,
    SESSION_POLICY_BYTES_MAX = 2048, /* as STS has it */
    SESSION_TOKEN_BYTES_MAX = 4096,
    SESSION_WORD_BYTES_MAX = 128,
    SESSION_NAME_BYTES_MAX = 64,
    SESSION_SUBJECT_BYTES_MAX = 255,
    SESSION_SECONDS_MAX = 36 * 3600,
};

/* The request that issued the credentials. The numbers are stored in tokens. */
enum session_kind {
    SESSION_NONE = 0,         /* not temporary credentials; never in a token */
    SESSION_TOKEN = 1,        /* GetSessionToken */
    SESSION_ROLE = 2,         /* AssumeRole */
    SESSION_WEB_IDENTITY = 3, /* AssumeRoleWithWebIdentity */
    SESSION_UNSPECIFIED = 4,  /* a version 1 token, which has no claims */
    SESSION_ASSUMED = 5,      /* AssumeRole of a role, so the parent key is another user's */
};

struct session {
    uint64_t expires_ms;
    struct slice access_key; /* not in the token */
    struct slice secret_key;
    struct slice parent; /* access key that it was asked for with, and ends with; or empty */
    struct slice user;   /* who it is; empty: root */
    struct slice policy; /* what it may at most; empty: all that the user may */
    enum session_kind kind;
    /* The incarnations of the parent key and of the user (struct identity). */
    uint64_t parent_id, user_id;
    struct slice name;    /* RoleSessionName; empty without a role */
    struct slice subject; /* of a web identity, else empty */
    uint64_t issued_ms;   /* of a version 1 token: the earliest that it can have been issued */
};

/* The key of all sessions, made of the root identity's secret: a new one ends them all. */
void session_seal_key(struct slice root_secret, uint8_t out_key[SESSION_SEAL_BYTES]);
/* Derive another key from it, which depends on `history` too. An empty one changes nothing. */
void session_seal_key_rotate(uint8_t key[SESSION_SEAL_BYTES], struct slice history);
/* Append the token. Each word has at most SESSION_WORD_BYTES_MAX bytes; a nonce is used once.
 * SESSION_UNSPECIFIED produces version 1, which every release reads; both ids must then be 0. */
void session_token_seal(const uint8_t key[SESSION_SEAL_BYTES],
                        const uint8_t nonce[SESSION_NONCE_BYTES], const struct session *session,
                        struct bytes *out_token);
/* Slices point into `arena`, which is empty and has room for SESSION_TOKEN_BYTES_MAX; it holds a
 * secret. S3_INVALID_TOKEN: nobody here made it for this access key. */
enum s3_error session_token_open(const uint8_t key[SESSION_SEAL_BYTES], struct slice token,
                                 struct slice access_key, struct bytes *arena,
                                 struct session *out_session);
