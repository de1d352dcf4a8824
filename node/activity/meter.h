/* The charged requests of one host that have yet to be stored, by day, owner and bucket. The table
 * of loads feeds it (load_table.h). Unlike that, it forgets nothing until it is emptied. All
 * functions may be called from any thread. */
#pragma once
#include "gateway/gateway.h"

/* The kinds of requests come first. The order is stored. */
enum { METER_BYTES_IN = REQUEST_KINDS, METER_BYTES_OUT, METER_COUNTERS };

/* Beyond this, further buckets count as METER_OTHER_BUCKETS of their owner, up to twice as many. */
enum { METER_READINGS_MAX = 32768 };
#define METER_OTHER_BUCKETS "(other)"

struct meter_reading {
    uint32_t day;
    char owner[sizeof((struct bucket *)NULL)->owner];
    char bucket[META_BUCKET_NAME_BYTES_MAX + 1];
    uint64_t counts[METER_COUNTERS];
};

struct meter *meter_new(uint32_t day);
void meter_free(struct meter *meter);
DEFINE_AUTO(meter, meter_free)

/* The day of what is added from now on. */
void meter_set_day(struct meter *meter, uint32_t day);
/* Ignores reading->day. */
void meter_add(struct meter *meter, const struct meter_reading *reading);
uint32_t meter_count(const struct meter *meter);

typedef void meter_visit_fn(void *context, const struct meter_reading *reading);
/* Pass each reading to `visit`, and remove it. Returns the number of requests that have found no
 * room since the last call. */
uint64_t meter_empty(struct meter *meter, meter_visit_fn *visit, void *context);
