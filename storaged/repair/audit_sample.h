/* Chooses the few volumes that an audit must read from the metadata.
 *
 * Volumes whose complete blocks have the same assessment form a stratum. One of them with a live
 * block, the witness, stands for all. The number of strata depends on neither the data nor the
 * number of hosts. A sample is kept from one audit to the next, which then reads only the witnesses
 * and the strata that had none. */
#pragma once
#include "storaged/tolerance.h"
#include "volumes.h"

struct volume_ids {
    uint64_t *ids; /* ascending */
    uint32_t count, capacity;
};
/* Append an id. */
void volume_ids_add(struct volume_ids *list, uint64_t id);
/* Frees the array. */
void volume_ids_deinit(struct volume_ids *list);

/* Zero-initialized. For one audit at a time. */
struct audit_sample {
    struct stratum *strata;
    uint32_t count;
    /* Of the last sorting. */
    uint64_t map_version; /* 0: it cannot be reused */
    uint64_t conditions;
    uint64_t last_id; /* of the newest volume */
};
/* Frees the strata. */
void audit_sample_deinit(struct audit_sample *sample);

struct assessor {
    struct assessment (*assess)(const void *context, const struct volume_entry *entry);
    uint64_t (*conditions)(const void *context); /* a hash of all else that `assess` depends on */
    const void *context;
};

/* Begin an audit: no stratum is covered. */
void audit_sample_begin(struct audit_sample *sample);

/* Sort the volumes into strata, unless the map and the conditions are unchanged. It reads memory
 * only, and yields. */
enum err audit_sample_sort(struct io *io, const struct storage *storage,
                           struct audit_sample *sample, struct assessor assessor);

/* Some volumes of each stratum that is not covered yet. `out_ids` starts empty. */
void audit_sample_choose(const struct audit_sample *sample, struct volume_ids *out_ids);

/* The volume has a live block, and its complete blocks have this assessment. */
void audit_sample_cover(struct audit_sample *sample, uint64_t volume,
                        const struct assessment *assessment);

/* After the chosen volumes were read. True: a stratum is neither covered nor read entirely, and the
 * next choice takes more of it. */
bool audit_sample_widen(struct audit_sample *sample);

/* Whether a volume has been created since the last sorting. */
bool audit_sample_is_behind(const struct storage *storage, const struct audit_sample *sample);
