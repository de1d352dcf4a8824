/* Removing the buckets that the primary has deleted.
 *
 *     linked -> discarded -> hidden -> deleted, once no recovery point has it
 *
 * Hiding frees the name (meta/retained.h). A bucket with snapshots keeps its name, and with it
 * their aliases, until another bucket needs it. */
#pragma once
#include "site_links.h"

enum err site_discarded_find(struct io *io, struct site_run *run, const struct bucket *bucket,
                             struct discarded_bucket *out_discarded);
/* A change of role can interrupt site_discard_bucket between the record and the link. The bucket
 * then stays, but its record would hide it from all later points. For the worker only. */
enum err site_undo_unfinished_discard(struct io *io, struct site_run *run,
                                      const struct bucket *bucket);

enum err site_discard_bucket(struct site_run *run, const struct bucket *bucket, uint64_t link_id);
/* A bounded step towards freeing the name of a discarded bucket. ERR_NOT_EMPTY: it needs further
 * steps. ERR_LOCKED: snapshots or versions under COMPLIANCE retention remain. */
enum err site_remove_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            bool needs_name);
/* One such step for each. *out_remaining counts those that still have their name. */
enum err site_remove_discarded(struct site_run *run, uint32_t *out_remaining);
/* The same towards deleting a hidden bucket, if it was discarded before this time and no point has
 * it. */
enum err site_expire_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            const struct point_list *points, uint64_t before_ms);
/* At a settled primary: make a discarded bucket an ordinary one. If its name is taken, it gets
 * another, and admits only root. */
enum err site_return_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            const char *name);
