/* The --pack and --pack-delay that are in effect in a cluster.
 *
 * Any host with the meta role may become the coordinator, so each one publishes its flags
 * (SETTING_PACK_FLAGS), and all of them follow the most cautious. A host without a row has the
 * defaults. All from reactor 0. */
#pragma once
#include "meta/client.h"
#include "pack_policy.h"

struct pack_agreement {
    const struct cluster *cluster; /* NULL on a single host */
    const struct storage *storage;
    struct meta_client *meta;
    struct pack_flags own;
    struct pack_flags agreed; /* as of the last successful refresh */

    /* The rest starts as zero. */
    struct pack_flags logged;  /* what overrides `own`, according to the log */
    uint64_t differs_since_ns; /* 0: `own` is in effect */
};

/* Publish this host's flags if they have changed, and read those of the others. A host that is
 * alone does neither. */
enum err pack_agreement_refresh(struct io *io, struct pack_agreement *agreement);
