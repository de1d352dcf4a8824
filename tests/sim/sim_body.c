/* See sim_body.h. */
#include "sim_body.h"

#include "base/array.h"
#include "base/compare.h"
#include "erasure/geometry.h"
#include "record.h"
#include "sim_body_files.h"

#include <assert.h>
#include <string.h>

enum {
    PAGE_BYTES = RECORD_ALIGN_BYTES,
    SMALL_BLOCK_BYTES = 8 << 20, /* half a segment of sim_node_options */
    SHARED_BODIES = 2,
    LINE_BYTES = 128,
    LINE_NOISE_BYTES = 16,
    MIXED_RUN_BYTES = 700 * LINE_BYTES, /* not aligned with frames */
    /* Less than the quarter of a cell, or of a shorter body, from which a block is compressed. */
    DENSE_RUN_BYTES_MAX = 3 * PAGE_BYTES,
};

enum kind {
    KIND_NOISE,
    KIND_TEXT,
    KIND_MIXED,
    KIND_BLANK,
    KIND_HEAD,
    KIND_TAIL,
    KIND_RUNS,
    KIND_FILE,
    KIND_SHARED,
};

/* splitmix64 */
static uint64_t next(uint64_t *state)
{
    uint64_t z = *state += UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

uint64_t noise_draw(uint64_t *state, uint64_t bound)
{
    return next(state) % bound;
}

void noise_fill(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    for (uint32_t at = 0; at < bytes; at += 8) {
        uint64_t word = next(&seed);
        if (bytes - at >= sizeof word)
            memcpy(out + at, &word, sizeof word); /* one store */
        else
            memcpy(out + at, &word, bytes - at);
    }
}

void text_fill(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    if (bytes > 0)
        memset(out, ' ', bytes);
    for (uint32_t at = 0; at < bytes; at += LINE_BYTES)
        noise_fill(out + at, MIN(bytes - at, (uint32_t)LINE_NOISE_BYTES), next(&seed));
}

/* --- shapes --- */

struct body {
    uint8_t *data;
    uint32_t bytes;
    uint64_t random;
    uint8_t blank;          /* 0 or 0xFF */
    uint32_t run_bytes_max; /* of blank bytes */
    uint32_t period_min;    /* of runs */
};

static uint32_t draw(struct body *body, uint64_t bound)
{
    return (uint32_t)noise_draw(&body->random, bound);
}

/* A few bytes, about one to four pages, or any length. */
static uint32_t draw_run(struct body *body)
{
    uint32_t choice = draw(body, 8);
    uint32_t bytes = choice == 0  ? 1 + draw(body, 64)
                     : choice < 5 ? choice * PAGE_BYTES + draw(body, 3) - 1
                                  : 1 + draw(body, body->bytes);
    return MIN(bytes, body->run_bytes_max);
}

static void blank_out(const struct body *body, uint64_t from, uint64_t to)
{
    to = MIN(to, (uint64_t)body->bytes);
    if (from < to)
        memset(body->data + from, body->blank, to - from);
}

/* Of a stripe that has `bytes` or more. */
static uint32_t unit_of(uint32_t data_shards, uint32_t bytes)
{
    struct geometry geometry;
    enum err err = geometry_make(data_shards, 1, MIN(bytes, (uint32_t)BLOCK_BYTES_MAX), &geometry);
    assert(err == OK);
    return geometry.unit_bytes;
}

/* Runs end at each boundary, begin there, or cross it. The end of the body is one too. */
static void add_runs(struct body *body)
{
    uint32_t data_shards = 1 + draw(body, 6);
    uint32_t unit = unit_of(data_shards, body->bytes);
    bool has_blocks = body->bytes > SMALL_BLOCK_BYTES;
    const uint32_t periods[] = {PAGE_BYTES, RECORD_CELL_BYTES, unit, unit,
                                has_blocks ? SMALL_BLOCK_BYTES : unit * data_shards};
    uint32_t period = periods[draw(body, COUNT_OF(periods))];
    period = MAX(period, body->period_min);
    uint32_t run = draw_run(body);
    run = MIN(run, period / 16 * 3);
    uint32_t before = run - run * (draw(body, 4) % 3) / 2;
    /* A short last stripe has shorter units. */
    uint32_t last_stripe = period == unit ? body->bytes - body->bytes % (unit * data_shards) : 0;
    for (uint64_t end = 0; end < body->bytes;) {
        if (end > 0 && end == last_stripe)
            period = MAX(unit_of(data_shards, body->bytes - last_stripe), body->period_min);
        uint64_t start = end;
        end = MIN(end + period, (uint64_t)body->bytes);
        if (end - start >= MIN(body->period_min, body->bytes))
            blank_out(body, end - MIN((uint64_t)before, end - start), end + run - before);
    }
}

static void add_shape(struct body *body, enum kind kind)
{
    if (kind == KIND_HEAD)
        blank_out(body, 0, draw_run(body));
    else if (kind == KIND_TAIL)
        blank_out(body, body->bytes - draw_run(body), body->bytes);
    else if (kind == KIND_RUNS)
        add_runs(body);
}

/* --- kinds --- */

static enum kind kind_of(uint64_t seed)
{
    static const enum kind kinds[] = {KIND_NOISE, KIND_TEXT, KIND_TEXT,   KIND_MIXED,
                                      KIND_BLANK, KIND_HEAD, KIND_TAIL,   KIND_TAIL,
                                      KIND_TAIL,  KIND_RUNS, KIND_RUNS,   KIND_FILE,
                                      KIND_FILE,  KIND_FILE, KIND_SHARED, KIND_SHARED};
    return kinds[noise_draw(&seed, COUNT_OF(kinds))];
}

static struct body body_begin(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    struct body body = {.data = out, .bytes = bytes, .random = ~seed, .run_bytes_max = bytes};
    body.blank = draw(&body, 4) == 0 ? 0xff : 0;
    return body;
}

static void fill(uint8_t *out, uint32_t bytes, uint64_t seed, enum kind kind)
{
    struct body body = body_begin(out, bytes, seed);
    if (bytes == 0)
        return;
    switch (kind) {
    case KIND_NOISE:
        noise_fill(out, bytes, seed);
        break;
    case KIND_TEXT:
        text_fill(out, bytes, seed);
        break;
    case KIND_MIXED:
        for (uint32_t at = 0, turn = draw(&body, 2); at < bytes; at += MIXED_RUN_BYTES, turn++) {
            uint32_t run = MIN(bytes - at, (uint32_t)MIXED_RUN_BYTES);
            (turn % 2 == 0 ? text_fill : noise_fill)(out + at, run, next(&body.random));
        }
        break;
    case KIND_BLANK:
        blank_out(&body, 0, bytes);
        break;
    case KIND_HEAD:
    case KIND_TAIL:
    case KIND_RUNS:
        (draw(&body, 6) == 0 ? text_fill : noise_fill)(out, bytes, seed);
        add_shape(&body, kind);
        break;
    case KIND_FILE:
        body_file_fill(out, bytes, (enum body_file)draw(&body, BODY_FILE_COUNT), ~seed << 1);
        break;
    case KIND_SHARED:
        body_fill_dense(out, bytes, draw(&body, SHARED_BODIES));
        break;
    }
}

/* Put the seed somewhere in the first half, which leaves a tail as it is. */
static void stamp(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    uint32_t count = MIN(bytes, (uint32_t)sizeof seed);
    uint64_t random = seed;
    if (bytes > 0)
        noise_fill(out + noise_draw(&random, (bytes - count) / 2 + 1), count, seed);
}

uint32_t body_length(uint32_t bytes_max, uint64_t seed)
{
    static const uint32_t boundaries[] = {PAGE_BYTES, RECORD_CELL_BYTES, GEOMETRY_UNIT_BYTES_MAX};
    if (kind_of(seed) == KIND_SHARED) {
        uint32_t bytes = bytes_max > 0 ? 5 : 0;
        while (bytes > 0 && bytes <= bytes_max / 4)
            bytes *= 4;
        return MIN(bytes, bytes_max);
    }
    uint64_t random = seed << 1;
    uint32_t boundary = boundaries[noise_draw(&random, COUNT_OF(boundaries))];
    if (bytes_max <= boundary + 1 || noise_draw(&random, 3) > 0)
        return bytes_max;
    return (bytes_max - 1) / boundary * boundary + (uint32_t)noise_draw(&random, 3) - 1;
}

bool body_run_is_small(uint64_t run_seed)
{
    return run_seed % 11 >= 8;
}

uint64_t body_next_compressible(uint64_t seed)
{
    while (kind_of(seed) != KIND_TEXT && kind_of(seed) != KIND_BLANK)
        seed++;
    return seed;
}

void body_fill(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    fill(out, bytes, seed, kind_of(seed));
}

void body_fill_distinct(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    enum kind kind = kind_of(seed);
    fill(out, bytes, seed, kind == KIND_SHARED ? KIND_NOISE : kind);
    if (kind != KIND_FILE || bytes < BODY_FILE_BYTES_MIN) /* it would damage a whole file */
        stamp(out, bytes, seed);
}

void body_fill_dense(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    static const enum kind kinds[] = {KIND_NOISE, KIND_HEAD, KIND_TAIL, KIND_TAIL, KIND_RUNS};
    struct body body = body_begin(out, bytes, seed);
    body.run_bytes_max = MIN(bytes / 16 * 3, (uint32_t)DENSE_RUN_BYTES_MAX);
    body.period_min = RECORD_CELL_BYTES;
    noise_fill(out, bytes, seed);
    if (body.run_bytes_max > 0)
        add_shape(&body, kinds[draw(&body, COUNT_OF(kinds))]);
}
