/* Key wrapping: how one host sends a key to another, encrypted with the cluster secret so that it
 * is safe on a plain connection too. Pure.
 *
 * The request names the newest format that its sender can read; there is only one so far:
 *
 *     request   format u8 = 1
 *     response  format u8 = 1, nonce 12 bytes, AES-256-GCM ciphertext 32 bytes, tag 16 bytes
 *
 * The AES key is HKDF-SHA256 of the secret, and the format byte is the additional data. */
#pragma once
#include "base/aead.h"
#include "base/bytes.h"
#include "base/err.h"

enum { KEY_WRAP_KEY_BYTES = 32 };

/* What to send to ask for a wrapped key. */
struct slice key_wrap_request(void);
/* Append the response. `nonce` must be fresh for every call. */
void key_wrap(struct slice secret, const uint8_t nonce[AEAD_NONCE_BYTES],
              const uint8_t key[KEY_WRAP_KEY_BYTES], struct bytes *out);
/* ERR_CORRUPT: `response` is malformed, was modified, or was made with another secret. */
enum err key_unwrap(struct slice secret, struct slice response,
                    uint8_t out_key[KEY_WRAP_KEY_BYTES]);
