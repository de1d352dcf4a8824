/* Creating a bucket together with its settings. No lookup finds it without them (I310). */
#pragma once
#include "meta/client.h"

enum { INITIAL_CONFIG_KIND_MAX = BUCKET_CONFIG_SPLITS };

struct new_bucket {
    struct slice name, owner, region;
    /* By kind, as for meta_bucket_config_put; empty: not set. No notification rules. */
    struct slice configs[INITIAL_CONFIG_KIND_MAX + 1];
    uint8_t slash_rule; /* the value of BUCKET_CONFIG_SLASHES; 0: not set */
};

/* One entry stores the name and the settings. If the root has split, the bucket becomes visible
 * only with a later entry, and the next creation of that name completes one that was interrupted.
 * ERR_EXISTS   another call has taken the name, for *out_bucket (I311).
 * ERR_INVALID  a text or a setting is not valid. */
enum err meta_bucket_create_with(struct io *io, struct meta_client *client,
                                 const struct new_bucket *bucket, struct bucket *out_bucket);
/* Complete the creations that were interrupted, so that no bucket of theirs appears later.
 * ERR_BUSY: more remain. */
enum err meta_bucket_finish_creations(struct io *io, struct meta_client *client);
