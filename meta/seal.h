/* Secrets of identities as the metadata keeps them: AES-256-GCM (NIST SP 800-38D) under a key of
 * the node. So the store and the log, whose pages and buffers nobody clears, never hold them in the
 * clear, neither in memory nor on disk; the key is in files of its own and in memory that core
 * dumps leave out. */
#pragma once
#include "meta/client.h"

enum { SEAL_NONCE_BYTES = 12 };

/* `out` gets text: a byte 1, then the base64 of nonce, ciphertext and tag. `access_key` is bound to
 * it. `nonce` is random. */
void seal_secret(const uint8_t key[META_SEAL_KEY_BYTES], const uint8_t nonce[SEAL_NONCE_BYTES],
                 const char *access_key, const char *secret, char out[META_SECRET_TEXT_BYTES]);
/* In place; text that is not sealed (earlier releases stored the secret itself) stays.
 * ERR_MISMATCH: sealed with another key, or not by us. */
enum err seal_open_secret(const uint8_t *key, struct identity *identity);

/* Append a binary value, bound to `name`: a byte 1, nonce, ciphertext and tag. With `key` NULL, a
 * byte 0 and the value. `out` has room for it. */
void seal_value(const uint8_t *key, const uint8_t nonce[SEAL_NONCE_BYTES], struct slice name,
                struct slice value, struct bytes *out);
/* Replaces the contents of *out_value. ERR_MISMATCH: sealed with another key or name. ERR_LIMIT. */
enum err seal_open_value(const uint8_t *key, struct slice name, struct slice sealed,
                         struct bytes *out_value);
