/* SHA-256 (FIPS 180-4) of bodies, which signed uploads ask for. One stream is OpenSSL's. Where the
 * processor has no instructions for it, several streams share the lanes of vector registers, as in
 * base/md5.h. */
#pragma once
#include "base/slice.h"
#include <openssl/sha.h>
#include <stdint.h>

enum {
    SHA256_BYTES = 32,
    SHA256_BLOCK_BYTES = 64,
    SHA256_LANES_MAX = 16,
};

/* One stream; holds nothing that must be released. */
struct sha256 {
    SHA256_CTX context;
};

/* A stream of no bytes. */
void sha256_init(struct sha256 *sha256);
/* The next bytes, of any number. */
void sha256_update(struct sha256 *sha256, struct slice data);
/* The hash of everything so far; more may follow. */
void sha256_value(const struct sha256 *sha256, uint8_t out[SHA256_BYTES]);

struct sha256_job {
    struct sha256 *sha256; /* a stream of its own for each job */
    struct slice data;
};
/* sha256_update for each of 0..SHA256_LANES_MAX jobs; fastest when their lengths are alike. */
void sha256_update_all(const struct sha256_job *jobs, unsigned count);
