/* In format 13, a return closed a bucket by adding a statement to its policy that
 * admits only root. Such buckets remain after the upgrade, until an operator opens them. */
#pragma once
#include "site_waiting.h"

/* Whether any bucket has that statement. */
enum err site_find_closed(struct site_run *run, bool *out_has_any);
enum err site_list_closed(struct site_run *run, struct waiting_list list);
/* Remove it from the bucket, or with NULL from all. Sets *has_any if one had it. */
enum err site_open_closed(struct site_run *run, const struct bucket *bucket, bool is_dry_run,
                          bool *has_any);
/* Of two stored policies, apart from their layout, which that statement changes. */
bool site_policies_are_equal(struct slice one, struct slice other);
