/* The standby's review of the users of a promoted primary.
 *
 * That primary may have missed the removal of a user, a key or a permission, and may lack versions
 * that were written afterwards. If so, the sites exchange nothing until the removals are repeated
 * there or an operator agrees (I275). */
#pragma once
#include "site_run.h"

/* At a settled standby whose record needs a review: clear that flag, or report why it stays.
 * `progress` is SITE_ROW_PROGRESS, which the caller stores together with the problems. */
enum err site_review(struct site_run *run, const struct site_view *peer, json_t *progress);
/* Whether status has shown the differences that the present review has found. */
bool site_review_is_reported(const struct site_record *record, const json_t *progress);
