/* A bucket together with some of its configuration. On a host without a replica, this takes one
 * round trip instead of one for each value. */
#pragma once
#include "base/bytes.h"
#include "meta/client.h"

#define BUCKET_CONFIG_BIT(kind) (UINT32_C(1) << (kind))

struct bucket_lookup {
    struct bucket bucket;
    uint32_t kinds;                                  /* BUCKET_CONFIG_BIT of those that were read */
    struct bytes values[BUCKET_CONFIG_KIND_MAX + 1]; /* by kind; empty: not set */
};

static inline void bucket_lookup_deinit(struct bucket_lookup *lookup)
{
    for (unsigned kind = 0; lookup->kinds >> kind != 0; kind++)
        bytes_deinit(&lookup->values[kind]);
}

/* Like meta_bucket_find, and reads the values of `kinds` too. `lookup` starts zeroed. Its `kinds`
 * can lack some of them, which the caller then reads with meta_bucket_config_find. */
enum err meta_bucket_lookup(struct io *io, struct meta_client *client, struct slice name,
                            uint32_t kinds, struct bucket_lookup *lookup);
