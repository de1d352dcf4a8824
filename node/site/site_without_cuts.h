/* What a pair needs only while one of its sites is below FEATURE_SITE_CUTS. */
#pragma once
#include "site_cuts.h"
#include "site_progress.h"
#include "site_rounds.h"

/* At a primary that steps down: take the snapshot before-epoch-N. */
enum err site_save_bucket(struct io *io, struct site_run *run, const struct bucket *bucket);
/* At the primary: whether the writes that preceded the deletion of a bucket have arrived. */
enum err site_removal_is_due(struct site_run *run, const struct site_removal *removal,
                             bool is_replaced, bool *out_is_due);
/* At the standby: the latest round that has become complete, if any. */
struct site_moment site_advance_rounds(struct site_run *run, struct site_rounds *rounds,
                                       uint64_t greeted_ns, const struct site_view *peer,
                                       const struct site_progress *progress);
