/* See base/sha256.h. A stream goes back and forth between OpenSSL and the lanes here. That takes
 * OpenSSL's older interface: EVP does not show the state. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "sha256_lanes.h"
#include <assert.h>
#ifdef __x86_64__
#include <sys/platform/x86.h>
#endif

enum {
    STATE_WORDS = 8,
    ROUNDS = 64,
};

/* --- one stream --- */

void sha256_init(struct sha256 *sha256)
{
    int started = SHA256_Init(&sha256->context);
    assert(started == 1);
}

void sha256_update(struct sha256 *sha256, struct slice data)
{
    int updated = SHA256_Update(&sha256->context, data.data, data.bytes);
    assert(updated == 1);
}

void sha256_value(const struct sha256 *sha256, uint8_t out[SHA256_BYTES])
{
    SHA256_CTX last = sha256->context;
    int finished = SHA256_Final(out, &last);
    assert(finished == 1);
}

/* --- many streams --- */

/* Word by word as the vectors want it: states[0] is a of every lane. */
typedef uint32_t lane_states[STATE_WORDS][SHA256_LANES_MAX];

struct kernel {
    unsigned lanes; /* 0: there is none that gains anything */
    void (*hash)(lane_states states, const uint8_t *const data[], size_t bytes);
};

#ifdef __x86_64__
/* FIPS 180-4, 4.2.2. */
static const uint32_t round_constants[ROUNDS] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

/* FIPS 180-4, 4.1.2. */
#define ROTATE(x, bits) ((x) >> (bits) | (x) << (32 - (bits)))
#define CHOICE(x, y, z) ((z) ^ ((x) & ((y) ^ (z))))
#define MAJORITY(x, y, z) (((x) & (y)) | ((z) & ((x) | (y))))
#define SUM0(x) (ROTATE(x, 2) ^ ROTATE(x, 13) ^ ROTATE(x, 22))
#define SUM1(x) (ROTATE(x, 6) ^ ROTATE(x, 11) ^ ROTATE(x, 25))
#define SIGMA0(x) (ROTATE(x, 7) ^ ROTATE(x, 18) ^ (x) >> 3)
#define SIGMA1(x) (ROTATE(x, 17) ^ ROTATE(x, 19) ^ (x) >> 10)
#define SWAP_BYTES(x) CHOICE(0xff00ff00U, ROTATE(x, 8), ROTATE(x, 24))

/* FIPS 180-4, 6.2.2. `words` holds the last 16 of the schedule. */
#define DEFINE_HASH_LANES(name, n, target)                                                         \
    target static void name(lane_states states, const uint8_t *const data[], size_t bytes)         \
    {                                                                                              \
        vector##n sum[STATE_WORDS];                                                                \
        for (int i = 0; i < STATE_WORDS; i++)                                                      \
            memcpy(&sum[i], states[i], sizeof sum[i]);                                             \
        for (size_t at = 0; at < bytes; at += SHA256_BLOCK_BYTES) {                                \
            LOAD_WORDS(n, data, at)                                                                \
            vector##n a = sum[0], b = sum[1], c = sum[2], d = sum[3];                              \
            vector##n e = sum[4], f = sum[5], g = sum[6], h = sum[7];                              \
            _Pragma("GCC unroll 64") for (int t = 0; t < ROUNDS; t++)                              \
            {                                                                                      \
                vector##n word = words[t % WORDS];                                                 \
                if (t < WORDS)                                                                     \
                    word = SWAP_BYTES(word);                                                       \
                else                                                                               \
                    word += SIGMA0(words[(t - 15) % WORDS]) + words[(t - 7) % WORDS] +             \
                            SIGMA1(words[(t - 2) % WORDS]);                                        \
                words[t % WORDS] = word;                                                           \
                vector##n first = h + word + round_constants[t] + CHOICE(e, f, g) + SUM1(e);       \
                vector##n second = SUM0(a) + MAJORITY(a, b, c);                                    \
                h = g, g = f, f = e, e = d + first, d = c, c = b, b = a, a = first + second;       \
            }                                                                                      \
            sum[0] += a, sum[1] += b, sum[2] += c, sum[3] += d;                                    \
            sum[4] += e, sum[5] += f, sum[6] += g, sum[7] += h;                                    \
        }                                                                                          \
        for (int i = 0; i < STATE_WORDS; i++)                                                      \
            memcpy(states[i], &sum[i], sizeof sum[i]);                                             \
    }

DEFINE_HASH_LANES(sha256_8_avx2, 8, AVX2)
DEFINE_HASH_LANES(sha256_8_avx512, 8, AVX512)
DEFINE_HASH_LANES(sha256_16_avx512, 16, AVX512)
#endif

/* Lanes cost the same whether they are filled or not. */
static struct kernel choose_kernel(enum vector_unit unit, unsigned count)
{
#ifdef __x86_64__
    if (unit == VECTOR_UNIT_AVX512 && count > 8)
        return (struct kernel){16, sha256_16_avx512};
    if (unit == VECTOR_UNIT_AVX512 && count >= 2)
        return (struct kernel){8, sha256_8_avx512};
    if (unit == VECTOR_UNIT_AVX2 && count >= 4)
        return (struct kernel){8, sha256_8_avx2};
#endif
    (void)unit;
    (void)count;
    return (struct kernel){0};
}

static void count_bytes(SHA256_CTX *context, size_t bytes)
{
    uint64_t bits = ((uint64_t)context->Nh << 32 | context->Nl) + 8 * (uint64_t)bytes;
    context->Nl = (uint32_t)bits;
    context->Nh = (uint32_t)(bits >> 32);
}

/* Whole blocks, as many as the shortest job has; spare lanes repeat the first. */
static void hash_together(struct kernel kernel, struct sha256_job *jobs, unsigned count)
{
    assert(count <= kernel.lanes);
    lane_states states;
    const uint8_t *data[SHA256_LANES_MAX];
    size_t bytes = SIZE_MAX;
    for (unsigned lane = 0; lane < kernel.lanes; lane++) {
        const struct sha256_job *job = &jobs[lane < count ? lane : 0];
        assert(job->sha256->context.num == 0);
        data[lane] = job->data.data;
        bytes = job->data.bytes < bytes ? job->data.bytes : bytes;
        for (int i = 0; i < STATE_WORDS; i++)
            states[i][lane] = job->sha256->context.h[i];
    }
    bytes -= bytes % SHA256_BLOCK_BYTES;
    kernel.hash(states, data, bytes);
    for (unsigned lane = 0; lane < count; lane++) {
        SHA256_CTX *context = &jobs[lane].sha256->context;
        for (int i = 0; i < STATE_WORDS; i++)
            context->h[i] = states[i][lane];
        count_bytes(context, bytes);
        jobs[lane].data = slice_skip(jobs[lane].data, bytes);
    }
}

/* Bring each job to the start of a block, and end those that have no whole one left then. Returns
 * the number of the others, which are in `out`; that may be `jobs`. */
static unsigned keep_whole(const struct sha256_job *jobs, unsigned count, struct sha256_job *out)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < count; i++) {
        struct sha256_job job = jobs[i];
        size_t lacking = (SHA256_BLOCK_BYTES - job.sha256->context.num) % SHA256_BLOCK_BYTES;
        bool ends = job.data.bytes < lacking + SHA256_BLOCK_BYTES;
        sha256_update(job.sha256, ends ? job.data : slice_first(job.data, lacking));
        if (!ends)
            out[kept++] = (struct sha256_job){job.sha256, slice_skip(job.data, lacking)};
    }
    return kept;
}

void sha256_update_all_on(enum vector_unit unit, const struct sha256_job *jobs, unsigned count)
{
    assert(count <= SHA256_LANES_MAX);
    struct sha256_job left[SHA256_LANES_MAX];
    count = keep_whole(jobs, count, left);
    for (struct kernel kernel = choose_kernel(unit, count); kernel.lanes > 0;
         kernel = choose_kernel(unit, count)) {
        hash_together(kernel, left, count < kernel.lanes ? count : kernel.lanes);
        count = keep_whole(left, count, left);
    }
    for (unsigned i = 0; i < count; i++)
        sha256_update(left[i].sha256, left[i].data);
}

void sha256_update_all(const struct sha256_job *jobs, unsigned count)
{
    enum vector_unit unit = vector_unit_best();
#ifdef __x86_64__
    if (CPU_FEATURE_ACTIVE(SHA))
        unit = VECTOR_UNIT_ANY; /* OpenSSL uses these instructions */
#endif
    sha256_update_all_on(unit, jobs, count);
}
