/* See base/md5.h. The same text of the 64 steps serves one stream and vectors of them. */
#include "md5_lanes.h"
#include <assert.h>
#include <string.h>

#if __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "MD5 is little endian, and words are taken as they lie in memory"
#endif

/* --- the rounds: RFC 1321, 3.4 --- */

#define MIX1(b, c, d) ((d) ^ ((b) & ((c) ^ (d))))
/* The same value twice: as a sum only one operation waits for b, as a choice it is one instruction
 * of AVX-512. */
#define MIX2_SUM(b, c, d) (((c) & ~(d)) + ((b) & (d)))
#define MIX2_CHOICE(b, c, d) ((c) ^ ((d) & ((b) ^ (c))))
#define MIX3(b, c, d) ((b) ^ ((c) ^ (d)))
#define MIX4(b, c, d) ((c) ^ ((b) | ~(d)))

/* Hides how a value was computed, or the compiler reorders the sums of a step and makes one more
 * addition wait for b. */
#define PIN_SCALAR(value) __asm__("" : "+r"(value))
#ifdef __x86_64__
#define PIN_VECTOR(value) __asm__("" : "+v"(value))
#else
#define PIN_VECTOR(value) (void)(value)
#endif

/* What does not need b, the result of the step before, comes first. */
#define STEP(mix, a, b, c, d, word, constant, shift)                                               \
    (a) += words[word] + (uint32_t)(constant);                                                     \
    PIN(a);                                                                                        \
    (a) += mix(b, c, d);                                                                           \
    (a) = ((a) << (shift) | (a) >> (32 - (shift))) + (b);
#define FOUR(mix, s1, s2, s3, s4, w1, k1, w2, k2, w3, k3, w4, k4)                                  \
    STEP(mix, a, b, c, d, w1, k1, s1)                                                              \
    STEP(mix, d, a, b, c, w2, k2, s2)                                                              \
    STEP(mix, c, d, a, b, w3, k3, s3)                                                              \
    STEP(mix, b, c, d, a, w4, k4, s4)

/* clang-format off */
#define ROUNDS(mix2)                                                                               \
    FOUR(MIX1, 7, 12, 17, 22,  0, 0xd76aa478,  1, 0xe8c7b756,  2, 0x242070db,  3, 0xc1bdceee)      \
    FOUR(MIX1, 7, 12, 17, 22,  4, 0xf57c0faf,  5, 0x4787c62a,  6, 0xa8304613,  7, 0xfd469501)      \
    FOUR(MIX1, 7, 12, 17, 22,  8, 0x698098d8,  9, 0x8b44f7af, 10, 0xffff5bb1, 11, 0x895cd7be)      \
    FOUR(MIX1, 7, 12, 17, 22, 12, 0x6b901122, 13, 0xfd987193, 14, 0xa679438e, 15, 0x49b40821)      \
    FOUR(mix2, 5, 9, 14, 20,   1, 0xf61e2562,  6, 0xc040b340, 11, 0x265e5a51,  0, 0xe9b6c7aa)      \
    FOUR(mix2, 5, 9, 14, 20,   5, 0xd62f105d, 10, 0x02441453, 15, 0xd8a1e681,  4, 0xe7d3fbc8)      \
    FOUR(mix2, 5, 9, 14, 20,   9, 0x21e1cde6, 14, 0xc33707d6,  3, 0xf4d50d87,  8, 0x455a14ed)      \
    FOUR(mix2, 5, 9, 14, 20,  13, 0xa9e3e905,  2, 0xfcefa3f8,  7, 0x676f02d9, 12, 0x8d2a4c8a)      \
    FOUR(MIX3, 4, 11, 16, 23,  5, 0xfffa3942,  8, 0x8771f681, 11, 0x6d9d6122, 14, 0xfde5380c)      \
    FOUR(MIX3, 4, 11, 16, 23,  1, 0xa4beea44,  4, 0x4bdecfa9,  7, 0xf6bb4b60, 10, 0xbebfbc70)      \
    FOUR(MIX3, 4, 11, 16, 23, 13, 0x289b7ec6,  0, 0xeaa127fa,  3, 0xd4ef3085,  6, 0x04881d05)      \
    FOUR(MIX3, 4, 11, 16, 23,  9, 0xd9d4d039, 12, 0xe6db99e5, 15, 0x1fa27cf8,  2, 0xc4ac5665)      \
    FOUR(MIX4, 6, 10, 15, 21,  0, 0xf4292244,  7, 0x432aff97, 14, 0xab9423a7,  5, 0xfc93a039)      \
    FOUR(MIX4, 6, 10, 15, 21, 12, 0x655b59c3,  3, 0x8f0ccc92, 10, 0xffeff47d,  1, 0x85845dd1)      \
    FOUR(MIX4, 6, 10, 15, 21,  8, 0x6fa87e4f, 15, 0xfe2ce6e0,  6, 0xa3014314, 13, 0x4e0811a1)      \
    FOUR(MIX4, 6, 10, 15, 21,  4, 0xf7537e82, 11, 0xbd3af235,  2, 0x2ad7d2bb,  9, 0xeb86d391)
/* clang-format on */

/* --- one stream --- */

#define PIN PIN_SCALAR
static void hash_blocks(uint32_t state[4], const uint8_t *data, size_t bytes)
{
    assert(bytes % MD5_BLOCK_BYTES == 0);
    uint32_t a = state[0], b = state[1], c = state[2], d = state[3];
    for (const uint8_t *end = data + bytes; data < end; data += MD5_BLOCK_BYTES) {
        uint32_t words[WORDS];
        memcpy(words, data, sizeof words);
        uint32_t a0 = a, b0 = b, c0 = c, d0 = d;
        ROUNDS(MIX2_SUM)
        a += a0, b += b0, c += c0, d += d0;
    }
    state[0] = a, state[1] = b, state[2] = c, state[3] = d;
}

void md5_init(struct md5 *md5)
{
    *md5 = (struct md5){.state = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476}};
}

/* Bytes up to the end of the block that was begun, or of `data`. */
static size_t fill_rest(struct md5 *md5, struct slice data)
{
    size_t at = md5->bytes % MD5_BLOCK_BYTES;
    size_t count = slice_first(data, MD5_BLOCK_BYTES - at).bytes;
    if (count == 0)
        return 0;
    memcpy(md5->rest + at, data.data, count);
    md5->bytes += count;
    if (at + count == MD5_BLOCK_BYTES)
        hash_blocks(md5->state, md5->rest, MD5_BLOCK_BYTES);
    return count;
}

void md5_update(struct md5 *md5, struct slice data)
{
    if (md5->bytes % MD5_BLOCK_BYTES != 0)
        data = slice_skip(data, fill_rest(md5, data));
    size_t whole = data.bytes - data.bytes % MD5_BLOCK_BYTES;
    hash_blocks(md5->state, data.data, whole);
    md5->bytes += whole;
    (void)fill_rest(md5, slice_skip(data, whole)); /* all of it */
}

void md5_value(const struct md5 *md5, uint8_t out[MD5_BYTES])
{
    static const uint8_t padding[MD5_BLOCK_BYTES] = {0x80};
    struct md5 last = *md5;
    uint64_t bits = md5->bytes * 8;
    size_t at = md5->bytes % MD5_BLOCK_BYTES;
    size_t room = MD5_BLOCK_BYTES - sizeof bits;
    md5_update(&last, slice_of(padding, (at < room ? room : MD5_BLOCK_BYTES + room) - at));
    md5_update(&last, slice_of(&bits, sizeof bits));
    memcpy(out, last.state, MD5_BYTES);
}

/* --- many streams --- */

/* Word by word as the vectors want it: state[0] is a of every lane. */
typedef uint32_t lane_states[4][MD5_LANES_MAX];
typedef void hash_lanes_fn(lane_states states, const uint8_t *const data[], size_t bytes);

#undef PIN
#define PIN PIN_VECTOR
#define DEFINE_HASH_LANES(name, n, target)                                                         \
    target static void name(lane_states states, const uint8_t *const data[], size_t bytes)         \
    {                                                                                              \
        vector##n a, b, c, d;                                                                      \
        memcpy(&a, states[0], sizeof a);                                                           \
        memcpy(&b, states[1], sizeof b);                                                           \
        memcpy(&c, states[2], sizeof c);                                                           \
        memcpy(&d, states[3], sizeof d);                                                           \
        for (size_t at = 0; at < bytes; at += MD5_BLOCK_BYTES) {                                   \
            LOAD_WORDS(n, data, at)                                                                \
            vector##n a0 = a, b0 = b, c0 = c, d0 = d;                                              \
            ROUNDS(MIX2_CHOICE)                                                                    \
            a += a0, b += b0, c += c0, d += d0;                                                    \
        }                                                                                          \
        memcpy(states[0], &a, sizeof a);                                                           \
        memcpy(states[1], &b, sizeof b);                                                           \
        memcpy(states[2], &c, sizeof c);                                                           \
        memcpy(states[3], &d, sizeof d);                                                           \
    }

DEFINE_HASH_LANES(hash4, 4, )
#ifdef __x86_64__
DEFINE_HASH_LANES(hash4_avx2, 4, AVX2)
DEFINE_HASH_LANES(hash8_avx2, 8, AVX2)
DEFINE_HASH_LANES(hash4_avx512, 4, AVX512)
DEFINE_HASH_LANES(hash8_avx512, 8, AVX512)
DEFINE_HASH_LANES(hash16_avx512, 16, AVX512)
#endif

struct kernel {
    unsigned lanes;
    hash_lanes_fn *hash;
};

/* The narrowest that has room for `count`, else the widest: narrow ones are faster for the same
 * number of streams. */
static struct kernel choose_kernel(enum vector_unit unit, unsigned count)
{
#ifdef __x86_64__
    if (unit == VECTOR_UNIT_AVX512)
        return count <= 4   ? (struct kernel){4, hash4_avx512}
               : count <= 8 ? (struct kernel){8, hash8_avx512}
                            : (struct kernel){16, hash16_avx512};
    if (unit == VECTOR_UNIT_AVX2)
        return count <= 4 ? (struct kernel){4, hash4_avx2} : (struct kernel){8, hash8_avx2};
#endif
    (void)unit;
    (void)count;
    return (struct kernel){4, hash4};
}

/* Hash `bytes` of each job side by side; spare lanes repeat the first. */
static void hash_together(const struct kernel *kernel, struct md5_job *const *jobs, unsigned count,
                          size_t bytes)
{
    assert(count <= kernel->lanes);
    lane_states states;
    const uint8_t *data[MD5_LANES_MAX];
    for (unsigned lane = 0; lane < kernel->lanes; lane++) {
        const struct md5_job *job = jobs[lane < count ? lane : 0];
        data[lane] = job->data.data;
        for (int i = 0; i < 4; i++)
            states[i][lane] = job->md5->state[i];
    }
    kernel->hash(states, data, bytes);
    for (unsigned lane = 0; lane < count; lane++) {
        struct md5 *md5 = jobs[lane]->md5;
        for (int i = 0; i < 4; i++)
            md5->state[i] = states[i][lane];
        md5->bytes += bytes;
        jobs[lane]->data = slice_skip(jobs[lane]->data, bytes);
    }
}

void md5_advance_on(enum vector_unit unit, struct md5_job *jobs, unsigned count, size_t bytes_max)
{
    assert(count <= MD5_LANES_MAX);
    assert(bytes_max >= MD5_BLOCK_BYTES);
    struct md5_job *whole[MD5_LANES_MAX]; /* those at the start of a block, with one or more left */
    unsigned whole_count = 0;
    size_t bytes = bytes_max;
    for (unsigned i = 0; i < count; i++) {
        struct md5_job *job = &jobs[i];
        if (job->md5->bytes % MD5_BLOCK_BYTES != 0 || job->data.bytes < MD5_BLOCK_BYTES)
            job->data = slice_skip(job->data, fill_rest(job->md5, job->data));
        if (job->data.bytes < MD5_BLOCK_BYTES)
            continue;
        whole[whole_count++] = job;
        bytes = job->data.bytes < bytes ? job->data.bytes : bytes;
    }
    bytes -= bytes % MD5_BLOCK_BYTES;
    if (whole_count == 1) {
        md5_update(whole[0]->md5, slice_first(whole[0]->data, bytes));
        whole[0]->data = slice_skip(whole[0]->data, bytes);
        return;
    }
    struct kernel kernel = choose_kernel(unit, whole_count);
    for (unsigned done = 0; done < whole_count; done += kernel.lanes) {
        unsigned left = whole_count - done;
        hash_together(&kernel, whole + done, left < kernel.lanes ? left : kernel.lanes, bytes);
    }
}

void md5_advance(struct md5_job *jobs, unsigned count, size_t bytes_max)
{
    md5_advance_on(vector_unit_best(), jobs, count, bytes_max);
}
