/* The return to a recovery point, which every forced promotion is (I468), and so is its
 * cancellation. site_settle does the work, so it continues after a restart. */
#pragma once
#include "site_removal.h"
#include "site_waiting.h"

/* Counts stop at about so many undo records of a bucket in one range. */
enum { SITE_COUNT_MAX = 100000 };

static inline bool site_is_returning(const struct site_run *run)
{
    return site_uses_cuts(run) && run->cuts.wanted.point != 0 &&
           run->cuts.wanted.role_ms == run->record.since_ms &&
           (site_role(&run->record) != SITE_STANDBY || site_has_cancelled(&run->record));
}

/* The point to which a promotion returns by default. NULL: it could only keep the live rows. */
const struct recovery_point *site_preferred_point(const struct site_run *run,
                                                  const struct point_list *points);
/* The point of this time, or for 0 the preferred one. Its generation is 0 if there is none.
 * ERR_INVALID. */
enum err site_choose_point(struct site_run *run, uint64_t time_ms,
                           struct recovery_point *out_point);
/* Set run->own.lacks_point. */
enum err site_find_lack_of_point(struct site_run *run);
/* Mark the states that a cancelled promotion has set aside, and choose the return with which the
 * standby begins. */
enum err site_return_of_cancel(struct site_run *run, struct site_return *out_return);
/* Before the role of `since_ms` is stored, or at a primary with its own. ERR_INVALID. */
enum err site_return_request(struct site_run *run, struct site_promotion promotion,
                             uint64_t since_ms);

/* Add what a return to the point would set aside to the array `buckets`, and count the versions.
 * `access` gets the buckets that would wait for a review, unless it is NULL. */
enum err site_return_describe(struct site_run *run, const struct recovery_point *point,
                              json_t *buckets, const struct waiting_list *access,
                              uint64_t *out_changes);
/* False if the present return is certain to change nothing. */
bool site_return_may_undo(struct site_run *run);
/* Hide the buckets that the point lacks, and at a primary bring back those that it has. */
enum err site_return_buckets(struct site_run *run);
/* Undo the changes of one bucket, unless it is writable already. ERR_BUSY: it is to be hidden. */
enum err site_return_objects(struct io *io, struct site_run *run, const struct bucket *bucket);
