/* See meta/bucket_config.h. */
#include "meta/bucket_config.h"

#include <assert.h>

/* Sets of kinds are 32-bit masks, and the numbers have no gaps. */
#define AS_BIT(kind, ...) | UINT64_C(1) << (kind)
static_assert(BUCKET_CONFIG_KIND_MAX < 31);
static_assert((1 BUCKET_CONFIGS(AS_BIT)) == (UINT64_C(2) << BUCKET_CONFIG_KIND_MAX) - 1);

#define AS_ROW(name, number, since, ...) {name, since, .properties = __VA_ARGS__},
const struct bucket_setting BUCKET_SETTINGS[] = {BUCKET_CONFIGS(AS_ROW)};

const struct bucket_setting *bucket_setting_of(enum bucket_config_kind kind)
{
    static const struct bucket_setting unknown = {0};
    for (unsigned i = 0; i < BUCKET_CONFIG_KIND_MAX; i++) {
        if (BUCKET_SETTINGS[i].kind == kind)
            return &BUCKET_SETTINGS[i];
    }
    return &unknown;
}

bool bucket_config_has(enum bucket_config_kind kind, enum config_property property)
{
    return (bucket_setting_of(kind)->properties & property) == property;
}
