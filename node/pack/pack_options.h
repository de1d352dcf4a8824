/* When small objects are packed into blocks; see docs/internals/packing.md. */
#pragma once
#include <stdint.h>

/* The numbers are stored. */
enum pack_mode {
    PACK_MODE_AUTO,   /* if it saves space and makes no object less safe (I86) */
    PACK_MODE_ALWAYS, /* whenever a pack meets the redundancy target of other blocks */
    PACK_MODE_NEVER,
};

enum { PACK_DELAY_S_DEFAULT = 600, PACK_BYTES_MIN_DEFAULT = 256 << 10 };

struct pack_options {
    enum pack_mode mode;
    uint32_t delay_s;   /* the age at which an object is packed; 0: the default */
    uint32_t bytes_min; /* fewer bytes of a bucket stay inline; 0: the default */
};
