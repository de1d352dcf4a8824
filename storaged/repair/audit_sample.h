/* Chooses the few volumes that an audit must read from the metadata.
 *
 * Volumes of one class and profile, whose slots are on the same hosts and in the same states, have
 * the same shape: their complete blocks tolerate the same failures. One such volume with a live
 * block stands for all, and the number of shapes depends on the hosts, not on the data. */
#pragma once
#include "volumes.h"

struct volume_ids {
    uint64_t *ids; /* ascending */
    uint32_t count, capacity;
};
/* Append an id. */
void volume_ids_add(struct volume_ids *list, uint64_t id);
/* Frees the array. */
void volume_ids_deinit(struct volume_ids *list);

/* Zero-initialized. */
struct audit_sample {
    struct shape *shapes; /* a hash table */
    uint32_t count, capacity;
    uint64_t last_id; /* the newest volume that the last choice saw */
};
/* Frees the table. */
void audit_sample_deinit(struct audit_sample *sample);

/* Up to `max` volumes of each shape that is not covered yet. It reads memory only, and yields. */
enum err audit_sample_choose(struct io *io, const struct storage *storage,
                             struct audit_sample *sample, uint32_t max, struct volume_ids *out_ids);

/* The volume has a live block and was assessed. */
void audit_sample_cover(struct audit_sample *sample, const struct volume_entry *entry);

/* Whether the last choice, made with this `max`, left out a volume that no other covers. */
bool audit_sample_has_gaps(const struct storage *storage, const struct audit_sample *sample,
                           uint32_t max);
