/* See meter.h. A chained hash table, whose stripes have a mutex each. */
#include "meter.h"

#include "base/hash.h"
#include "base/mem.h"

#include <pthread.h>
#include <stdatomic.h>

enum { STRIPES = 16, CHAINS = 512 };

struct link {
    struct link *next;
    struct meter_reading reading;
};

struct stripe {
    pthread_mutex_t mutex;
    struct link *chains[CHAINS];
};

struct meter {
    _Atomic uint32_t day, count;
    _Atomic uint64_t dropped;
    struct stripe stripes[STRIPES];
};

struct meter *meter_new(uint32_t day)
{
    struct meter *meter = mem_new(struct meter);
    meter->day = day;
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_init(&meter->stripes[i].mutex, NULL);
    return meter;
}

static void ignore(void *, const struct meter_reading *)
{
}

void meter_free(struct meter *meter)
{
    if (meter == NULL)
        return;
    (void)meter_empty(meter, ignore, NULL); /* a count, not a result */
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_destroy(&meter->stripes[i].mutex);
    mem_free(meter);
}

void meter_set_day(struct meter *meter, uint32_t day)
{
    meter->day = day;
}

uint32_t meter_count(const struct meter *meter)
{
    return meter->count;
}

/* False: it needs a new link, and there are `count_max`. */
static bool add(struct meter *meter, const struct meter_reading *reading, uint32_t count_max)
{
    uint32_t day = meter->day;
    uint64_t hash = hash64_of(slice_of(reading->bucket, strlen(reading->bucket))) +
                    3 * hash64_of(slice_of(reading->owner, strlen(reading->owner))) + day;
    struct stripe *stripe = &meter->stripes[hash % STRIPES];
    struct link **chain = &stripe->chains[hash / STRIPES % CHAINS];
    pthread_mutex_lock(&stripe->mutex);
    struct link *link = *chain;
    while (link != NULL &&
           (link->reading.day != day || strcmp(link->reading.bucket, reading->bucket) != 0 ||
            strcmp(link->reading.owner, reading->owner) != 0))
        link = link->next;
    if (link != NULL) {
        for (unsigned i = 0; i < METER_COUNTERS; i++)
            link->reading.counts[i] += reading->counts[i];
    } else if (meter->count < count_max) {
        link = mem_new(struct link);
        *link = (struct link){*chain, *reading};
        link->reading.day = day;
        *chain = link;
        meter->count++;
    }
    pthread_mutex_unlock(&stripe->mutex);
    return link != NULL;
}

void meter_add(struct meter *meter, const struct meter_reading *reading)
{
    if (add(meter, reading, METER_READINGS_MAX))
        return;
    struct meter_reading other = *reading;
    memcpy(other.bucket, METER_OTHER_BUCKETS, sizeof METER_OTHER_BUCKETS);
    if (add(meter, &other, 2 * METER_READINGS_MAX))
        return;
    for (unsigned kind = 0; kind < REQUEST_KINDS; kind++)
        meter->dropped += reading->counts[kind];
}

uint64_t meter_empty(struct meter *meter, meter_visit_fn *visit, void *context)
{
    for (struct stripe *stripe = meter->stripes; stripe < meter->stripes + STRIPES; stripe++) {
        pthread_mutex_lock(&stripe->mutex);
        for (struct link **chain = stripe->chains; chain < stripe->chains + CHAINS; chain++) {
            while (*chain != NULL) {
                struct link *link = *chain;
                *chain = link->next;
                visit(context, &link->reading);
                mem_free(link);
                meter->count--;
            }
        }
        pthread_mutex_unlock(&stripe->mutex);
    }
    return atomic_exchange(&meter->dropped, 0);
}
