/* The cluster-wide thresholds at which a key range splits. */
#pragma once
#include "meta/client.h"

/* The numbers are stored, as ids of SETTING_RANGES. */
enum range_threshold { RANGE_SPLIT_BYTES = 0, RANGE_SPLIT_OPERATIONS = 1, RANGE_THRESHOLD_COUNT };

/* Each value is from its minimum to RANGE_THRESHOLD_MAX, or RANGE_THRESHOLD_OFF. */
#define RANGE_THRESHOLD_MAX (UINT64_C(1) << 53)
#define RANGE_THRESHOLD_OFF UINT64_MAX
#define RANGE_THRESHOLD_DEFAULT 0 /* only for range_threshold_put */

struct range_settings {
    uint64_t thresholds[RANGE_THRESHOLD_COUNT];
};

uint64_t range_threshold_min(enum range_threshold threshold);

/* Linearizable. The defaults depend on this host. */
enum err range_settings_read(struct io *io, struct meta_client *meta, bool is_single_host,
                             struct range_settings *out_settings);
/* Errors: meta_setting_put. */
enum err range_threshold_put(struct io *io, struct meta_client *meta,
                             enum range_threshold threshold, uint64_t value);
