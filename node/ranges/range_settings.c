/* See range_settings.h. Each threshold has a row of its own, and none while it is the default. */
#include "range_settings.h"

#include "base/codec.h"
#include "meta/large_host.h"
#include "meta/settings.h"

#include <assert.h>

static const struct {
    uint64_t standard, min;
} LIMITS[RANGE_THRESHOLD_COUNT] = {
    [RANGE_SPLIT_BYTES] = {.standard = UINT64_C(8) << 30, .min = 16 << 10},
    [RANGE_SPLIT_OPERATIONS] = {.standard = 20000, .min = 10},
};

/* A group reaches its limit at about 10,000 writes a second with five replicas in one process. A
 * single host gains no capacity from a split. */
static uint64_t default_of(struct io *io, enum range_threshold threshold, bool is_single_host)
{
    enum { LARGE_HOST_OPERATIONS = 5000 };
    if (host_is_large(io) && threshold == RANGE_SPLIT_OPERATIONS)
        return LARGE_HOST_OPERATIONS;
    return host_is_large(io) && is_single_host ? RANGE_THRESHOLD_OFF : LIMITS[threshold].standard;
}

uint64_t range_threshold_min(enum range_threshold threshold)
{
    return LIMITS[threshold].min;
}

static void row_walk(struct codec *codec, uint64_t *value)
{
    codec_version(codec, 1);
    codec_number(codec, value, UINT64_MAX);
}

enum err range_settings_read(struct io *io, struct meta_client *meta, bool is_single_host,
                             struct range_settings *out_settings)
{
    AUTO(setting_page) page = NULL;
    struct range_settings settings;
    for (unsigned i = 0; i < RANGE_THRESHOLD_COUNT; i++)
        settings.thresholds[i] = default_of(io, i, is_single_host);
    TRY(meta_setting_list(io, meta, SETTING_RANGES, 0, &page));
    for (uint32_t i = 0; i < page->count && page->settings[i].id < RANGE_THRESHOLD_COUNT; i++) {
        struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
        row_walk(&codec, &settings.thresholds[page->settings[i].id]);
        TRY(codec_finish(&codec, "range setting"));
    }
    *out_settings = settings;
    return OK;
}

enum err range_threshold_put(struct io *io, struct meta_client *meta,
                             enum range_threshold threshold, uint64_t value)
{
    assert(value >= LIMITS[threshold].min || value == RANGE_THRESHOLD_DEFAULT);
    assert(value <= RANGE_THRESHOLD_MAX || value == RANGE_THRESHOLD_OFF);
    AUTO_VALUE(bytes) encoded = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&encoded);
    if (value != RANGE_THRESHOLD_DEFAULT)
        row_walk(&codec, &value);
    return meta_setting_put(io, meta, SETTING_RANGES, threshold, NULL, bytes_slice(&encoded));
}
