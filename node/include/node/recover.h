/* `shale recover`: survey, plan, install the root, recover the other ranges, check the objects.
 *
 * The command keeps no state. Each step follows from what the hosts report, so it can be
 * interrupted and repeated at any point. Every error is reported as a line. ERR_PRECONDITION: the
 * plan needs a consent that the options lack. */
#pragma once
#include "recover_options.h"

/* Recover a cluster whose surviving hosts run, with or without a quorum. The host that gets the
 * root asks for a restart (node_must_restart). */
enum err recover_run(struct io *io, const struct recover_options *options,
                     struct recover_outcome *out_outcome);

/* The drives of one host. */
struct recover_drives {
    const char *const *directories;
    uint32_t count;
    struct kv_provider *kv;
    uint64_t log_segment_bytes; /* 0: the default */
};
/* Recover a stopped single host, whose drives the caller has locked. Its next start checks the
 * objects. */
enum err recover_run_on_drives(struct io *io, const struct recover_options *options,
                               const struct recover_drives *drives,
                               struct recover_outcome *out_outcome);
