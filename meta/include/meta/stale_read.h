/* Reads of this host's own replica of the root, for the plan of a recovery. They need no leader,
 * and their results can be arbitrarily old. From the home reactor. ERR_NOT_LEADER: no replica runs
 * here. */
#pragma once
#include "meta/settings.h"

struct meta_group;

/* As meta_setting_find. */
enum err meta_stale_setting_find(struct io *io, struct meta_group *root, enum setting_kind kind,
                                 uint64_t id, struct bytes *out_value);
/* The first `max` buckets by name. */
enum err meta_stale_bucket_list(struct io *io, struct meta_group *root, uint32_t max,
                                struct bucket_page **out_page);
