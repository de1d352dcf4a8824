/* The buckets of the primary as of its open cut (I472).
 *
 * A client's deletion only hides a bucket of that cut, and lists it in SETTING_SITE_DELETED. It
 * keeps its link until the standby has gone on to a later cut. */
#pragma once
#include "site_run.h"

struct deleted_bucket {
    struct bucket hidden;
    struct bucket former; /* the same under the name that the standby knows */
    uint64_t cut;         /* that has it */
};
typedef enum err deleted_bucket_fn(struct site_run *run, const struct deleted_bucket *bucket,
                                   void *context);
enum err site_visit_deleted(struct site_run *run, deleted_bucket_fn *visit, void *context);

/* Whether the open cut may still have to send this hidden bucket. */
enum err site_cut_has_deleted(struct io *io, struct site_run *run, uint64_t bucket_id,
                              bool *out_has_it);
/* Unlink those of the cuts before this one, and delete them unless a recovery point has them. */
enum err site_release_deleted(struct site_run *run, uint64_t cut);
