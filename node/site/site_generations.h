/* The generations of a site, and how its key ranges follow a change of its role
 * (docs/internals/site-cuts.md#changes-of-role).
 *
 * Each change takes three generations: the point with the former state, the undo records of what
 * is set aside, and the first writes of the new role. */
#pragma once
#include "site_run.h"

/* A new generation, above `seen` too. ERR_INVALID: that is implausibly high. */
enum err site_next_generation(struct site_run *run, uint64_t seen, uint64_t *out_generation);
/* Begin one in every range, which ends the open cut. `cuts` are stored with it. Errors:
 * meta_cut_enter. */
enum err site_end_cut(struct site_run *run, struct site_cuts cuts);

/* Give a new pair, or one that an earlier release has stored without cuts, its first generation.
 * It needs no contact, and precedes every round, command and request of the peer. */
enum err site_adopt_cuts(struct site_run *run);
/* Whether site_settle has work for the functions below. */
bool site_must_enter(const struct site_run *run);
/* At a settled site that has been recovered: its ranges may have gone back to another role. */
enum err site_reenter(struct site_run *run);

/* The parts of site_settle: first, for each bucket before it becomes writable, and last. */
enum err site_enter_begin(struct site_run *run);
enum err site_enter_bucket(struct io *io, struct site_run *run, const struct bucket *bucket);
enum err site_enter_end(struct site_run *run);
