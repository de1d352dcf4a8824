/* How well an open volume suits a new block. */
#pragma once
#include "volumes.h"

/* From best to worst; the last two are no choice of their own. */
enum fitness {
    FITS_BEST,      /* the best rung, every drive well */
    FITS_SLOW,      /* the same, a drive is slow */
    FITS_SATURATED, /* the same, a host or drive lags and the rung fits without it (I83) */
    FITS_OTHER,     /* another profile with the promised parity */
    FITS_UNSURE,    /* a drive is to be emptied, hangs, or is nearly full */
    FITS_WEAKER,    /* less parity than the best rung, or badly spread during an upgrade */
    FITS_DEGRADED,  /* k + 1 slots, no more */
    FULL,
    BROKEN,
};

/* A profile as one number, which can be atomic. */
static inline uint32_t fitness_pack_rung(struct redundancy rung)
{
    return (uint32_t)rung.data_shards << 8 | rung.parity_shards;
}

/* For a block of `bytes` that may use hosts with a penalty of up to `penalty_max` (saturation.h).
 * *out_load is the number of shards that its drives are writing. With storage->mutex held. */
enum fitness fitness_judge(struct storage *storage, const struct volume_entry *entry,
                           uint32_t bytes, uint8_t penalty_max, uint32_t *out_load);
