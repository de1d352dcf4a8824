/* A return to a recovery point brings back objects and tags, but not the settings that have
 * protected them. Where those may differ, a statement in the bucket's policy admits only root
 * until an operator agrees (I471).
 *
 * SETTING_SITE_ACCESS has the SITE_ROW_VERSION of the last change of a bucket's access settings. */
#pragma once
#include "site_run.h"

/* Whether the bucket's access settings have changed after this SITE_ROW_VERSION. */
enum err site_access_changed_after(struct io *io, struct site_run *run, const struct bucket *bucket,
                                   uint64_t version, bool *out_has_changed);
/* Whether a return to the point needs that statement in the bucket. */
enum err site_find_exposure(struct io *io, struct site_run *run, const struct bucket *bucket,
                            const struct recovery_point *point, bool undoes_tags,
                            bool *out_is_exposed);
/* Add it, before the bucket's changes are undone. */
enum err site_restrict_exposed(struct io *io, struct site_run *run, const struct bucket *bucket);
/* Whether any bucket has that statement. */
enum err site_find_exposed(struct site_run *run, bool *out_has_any);
/* Make each such bucket a problem of the run, and add it to the array. Not for the task, whose
 * problems are stored. */
enum err site_report_exposed(struct site_run *run, json_t *buckets);
/* Remove it from the bucket, or with NULL from all. ERR_INVALID: the bucket does not have it. */
enum err site_release_exposed(struct site_run *run, const struct bucket *bucket, bool is_dry_run);
/* Of two stored policies, apart from their layout, which that statement changes. */
bool site_policies_are_equal(struct slice one, struct slice other);
