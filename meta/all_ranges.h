/* Sweeps over the whole key space for background work, which must not wait for a group that is
 * down. The ranges are visited in any order, and each position is covered as in client_sweep.
 *
 * Visits run concurrently, on fibers of the caller's reactor and with its deadline. Others may
 * change the context whenever a visit waits, so a visit keeps its query's arguments and results in
 * memory of its own, and merges them afterwards. After an error no further visit begins, and the
 * call returns when the running ones have ended. */
#pragma once
#include "calls.h"

enum { RANGE_VISITS_MAX = 16 }; /* of one sweep at a time */

/* Linearizable, and available at every feature level. */
enum err ranges_are_split(struct io *io, struct meta_client *client, bool *out_is_split);

/* Visit every range, or fail within about a second. Stops at the first error. */
enum err ranges_visit_all(struct io *io, struct meta_client *client, client_visit_fn *visit,
                          void *context);

/* Visit the ranges whose groups respond, those that are known to be up first. A visit returns
 * ERR_EXISTS to end the sweep because it needs no further range. *out_is_complete: no range was
 * skipped, or none is needed. */
enum err ranges_visit_available(struct io *io, struct meta_client *client, client_visit_fn *visit,
                                void *context, bool *out_is_complete);

/* The error of a call that needed a range that was skipped. */
enum err ranges_fail_unavailable(void);
