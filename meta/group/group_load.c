/* See group_load.h. */
#include "group_load.h"

#include "base/mem.h"
#include "split_rows.h"

#include <assert.h>
#include <pthread.h>

enum {
    SAMPLE_ONE_IN = 8,
    PERIOD_SAMPLES_MIN = 8, /* fewer say nothing about the distribution */
    SIDE_PERCENT_MIN = 20,
    PERIOD_PERCENT_MIN = 10, /* of the busiest period; a quieter one is ignored */
};
#define OPERATIONS_MAX (UINT64_C(1) << 40) /* in a period, so that sums cannot overflow */

void host_load_walk(struct codec *codec, struct host_load *load)
{
    for (unsigned p = 0; p < LOAD_PERIODS; p++) {
        struct load_period *period = &load->periods[p];
        codec_number(codec, &period->operations, OPERATIONS_MAX);
        codec_count(codec, &period->count, LOAD_SAMPLES_MAX, 2);
        for (uint32_t i = 0; i < period->count; i++)
            codec_key_bound(codec, &period->samples[i]);
    }
}

/* --- the split point --- */

/* The percentage of the period's operations in `range` that fall on the quieter side of `at`. */
static uint32_t smaller_share(const struct load_period *period, const struct key_range *range,
                              struct key_position at)
{
    uint32_t sides[2] = {0};
    for (uint32_t i = 0; i < period->count; i++) {
        struct key_position sample = key_bound_position(&period->samples[i]);
        if (key_range_contains(range, sample))
            sides[key_position_compare(sample, at) >= 0]++;
    }
    uint32_t smaller = sides[0] < sides[1] ? sides[0] : sides[1];
    return smaller == 0 ? 0 : 100 * smaller / (sides[0] + sides[1]);
}

static bool is_significant(const struct load_period *period, uint64_t operations_max)
{
    return period->count >= PERIOD_SAMPLES_MIN &&
           100 * period->operations >= PERIOD_PERCENT_MIN * operations_max;
}

struct series {
    const struct load_period **periods;
    uint32_t count;
};

/* Only hosts that were busy in all periods count: one period cannot show that keys ascend. */
static void collect_series(const struct host_load *loads, uint32_t count, struct series *series)
{
    uint64_t operations_max = 0;
    for (uint32_t i = 0; i < count * LOAD_PERIODS; i++) {
        uint64_t operations = loads[i / LOAD_PERIODS].periods[i % LOAD_PERIODS].operations;
        operations_max = operations > operations_max ? operations : operations_max;
    }
    for (uint32_t h = 0; h < count; h++) {
        bool is_busy = true;
        for (unsigned p = 0; p < LOAD_PERIODS; p++)
            is_busy = is_busy && is_significant(&loads[h].periods[p], operations_max);
        for (unsigned p = 0; is_busy && p < LOAD_PERIODS; p++)
            series->periods[series->count++] = &loads[h].periods[p];
    }
}

static uint32_t worst_share(const struct series *series, const struct key_range *range,
                            struct key_position at)
{
    uint32_t worst = 100;
    for (uint32_t i = 0; i < series->count && worst >= SIDE_PERCENT_MIN; i++) {
        uint32_t share = smaller_share(series->periods[i], range, at);
        worst = share < worst ? share : worst;
    }
    return worst;
}

enum err load_split_point(const struct host_load *loads, uint32_t count,
                          const struct key_range *range, struct key_bound *out_position)
{
    struct series series = {
        .periods = mem_alloc_array((size_t)count * LOAD_PERIODS, sizeof *series.periods)};
    const struct key_bound *best = NULL;
    uint32_t best_share = SIDE_PERCENT_MIN - 1;
    collect_series(loads, count, &series);
    for (uint32_t p = 0; p < series.count; p++) {
        for (uint32_t i = 0; i < series.periods[p]->count; i++) {
            const struct key_bound *candidate = &series.periods[p]->samples[i];
            uint32_t share = worst_share(&series, range, key_bound_position(candidate));
            if (share > best_share) {
                best = candidate;
                best_share = share;
            }
        }
    }
    mem_free(series.periods);
    if (best == NULL)
        return FAIL(ERR_NOT_FOUND, "no position divides the load");
    *out_position = *best;
    return OK;
}

/* --- counting --- */

struct meter_period {
    uint64_t number; /* of periods since the clock began */
    uint64_t sampled;
    struct key_position samples[LOAD_SAMPLES_MAX]; /* own their keys */
};

struct load_meter {
    pthread_mutex_t mutex; /* guards `periods` */
    struct meter_period periods[LOAD_PERIODS + 1];
    struct {
        uint64_t state;
        uint8_t padding[56]; /* to a cache line */
    } generators[];          /* by reactor */
};

struct load_meter *load_meter_new(unsigned reactor_count)
{
    struct load_meter *meter =
        mem_alloc(sizeof *meter + reactor_count * sizeof meter->generators[0]);
    int result = pthread_mutex_init(&meter->mutex, NULL);
    assert(result == 0);
    for (unsigned i = 0; i < reactor_count; i++)
        meter->generators[i].state = i;
    return meter;
}

static void clear_period(struct meter_period *period, uint64_t number)
{
    for (uint32_t i = 0; i < LOAD_SAMPLES_MAX; i++)
        mem_free((void *)(uintptr_t)period->samples[i].key.data);
    *period = (struct meter_period){.number = number};
}

void load_meter_reset(struct load_meter *meter)
{
    if (meter == NULL)
        return;
    pthread_mutex_lock(&meter->mutex);
    for (unsigned p = 0; p <= LOAD_PERIODS; p++)
        clear_period(&meter->periods[p], 0);
    pthread_mutex_unlock(&meter->mutex);
}

void load_meter_free(struct load_meter *meter)
{
    if (meter == NULL)
        return;
    load_meter_reset(meter);
    pthread_mutex_destroy(&meter->mutex);
    mem_free(meter);
}

/* Knuth's linear congruential generator: a fixed stride could fall in step with the workload. */
static uint32_t draw(struct io *io, struct load_meter *meter)
{
    uint64_t *state = &meter->generators[io_reactor_index(io)].state;
    *state = *state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(*state >> 32);
}

static bool is_sampled(struct io *io, struct load_meter *meter)
{
    return meter != NULL && draw(io, meter) % SAMPLE_ONE_IN == 0;
}

static uint64_t period_number(struct io *io)
{
    return LOAD_PERIODS + io_now_ns(io) / (LOAD_PERIOD_S * IO_NS_PER_S);
}

/* Reservoir sampling (Vitter 1985, algorithm R). */
static void note(struct io *io, struct load_meter *meter, struct key_position position)
{
    uint64_t number = period_number(io);
    struct meter_period *period = &meter->periods[number % (LOAD_PERIODS + 1)];
    if (position.key.bytes > META_KEY_BYTES_MAX || slice_find(position.key, 0) < position.key.bytes)
        return; /* no bound can be there */
    pthread_mutex_lock(&meter->mutex);
    if (period->number != number)
        clear_period(period, number);
    uint64_t seen = period->sampled++;
    uint64_t at = seen < LOAD_SAMPLES_MAX ? seen : draw(io, meter) % (seen + 1);
    if (at < LOAD_SAMPLES_MAX) {
        mem_free((void *)(uintptr_t)period->samples[at].key.data);
        position.key.data = mem_copy(position.key.data, position.key.bytes);
        period->samples[at] = position;
    }
    pthread_mutex_unlock(&meter->mutex);
}

void load_meter_note_query(struct io *io, struct load_meter *meter, const struct query_type *type,
                           const void *query)
{
    if (type->position != NULL && is_sampled(io, meter))
        note(io, meter, type->position(query));
}

void load_meter_note_command(struct io *io, struct load_meter *meter, struct slice encoded)
{
    struct command command;
    struct key_position position;
    if (!is_sampled(io, meter) || command_decode(encoded, &command) != OK)
        return;
    if (command_position(&command, &position))
        note(io, meter, position);
    command_deinit(&command);
}

static void read_period(const struct meter_period *period, bool with_samples,
                        struct load_period *out)
{
    out->operations = period->sampled * SAMPLE_ONE_IN;
    while (with_samples && out->count < LOAD_SAMPLES_MAX && out->count < period->sampled) {
        key_bound_set(&out->samples[out->count], period->samples[out->count]);
        out->count++;
    }
}

void load_meter_read(struct io *io, struct load_meter *meter, bool with_samples,
                     struct host_load *out_load)
{
    uint64_t first = period_number(io) - LOAD_PERIODS;
    for (unsigned p = 0; p < LOAD_PERIODS; p++)
        out_load->periods[p].operations = out_load->periods[p].count = 0;
    if (meter == NULL)
        return;
    pthread_mutex_lock(&meter->mutex);
    for (unsigned p = 0; p < LOAD_PERIODS; p++) {
        const struct meter_period *period = &meter->periods[(first + p) % (LOAD_PERIODS + 1)];
        if (period->number == first + p)
            read_period(period, with_samples, &out_load->periods[p]);
    }
    pthread_mutex_unlock(&meter->mutex);
}
