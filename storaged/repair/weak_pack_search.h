/* The coordinator's search for weak packs (storaged/weak_packs.h), a few pages in each round. It
 * waits at the first one until that is gone, so it ends only when none is left. */
#pragma once
#include "snapshot.h"

/* Zero-initialized, it has not begun. */
struct weak_pack_search {
    uint64_t classes; /* that are searched, a bit each */
    bool has_ended;
    uint64_t group;
    struct block_id after;
    struct block_id found; /* the pack that it waits for, */
    uint64_t found_ns;     /* and since when; 0: none */
};

/* Continue the search, and mark the snapshot's targets that may have weak packs. */
void weak_pack_search_step(struct io *io, struct storage *storage, struct weak_pack_search *search,
                           struct snapshot *snapshot);
