/* The first start after `shale meta recover` or `shale meta restore`: the new incarnation takes the
 * register over (succession.h) before any other host hears of it (I87). */
#pragma once
#include "cluster/cluster.h"
#include "meta/incarnation.h"
#include "register_codec.h"

struct takeover_options {
    const char *const *directories; /* of the drives */
    uint32_t directory_count;
    const struct meta_incarnation *incarnation; /* that the drives have */
    struct register_file *file;                 /* likewise; updated on success */
    uint64_t host;                              /* this one's node id */
    const struct host_list *list;
    /* Says what the start is waiting for. `step` is a string constant. */
    void (*begin_step)(void *context, const char *step);
    void *context;
};

/* Whether the drives hold a recovered replica that has not run yet, and name a register that it has
 * not taken over. */
bool takeover_is_due(struct io *io, const struct takeover_options *options);

/* Waits for a majority of the acceptors as long as it takes. Takes `cluster`, which is open but
 * shows neither a node id nor an incarnation. ERR_MISMATCH, with a log line: this incarnation may
 * not serve. */
enum err takeover_run(struct io *io, const struct takeover_options *options,
                      struct cluster *cluster);
