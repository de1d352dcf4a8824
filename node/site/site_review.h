/* The standby's review of the users of a promoted primary.
 *
 * That primary may have missed the removal of a user, a key or a permission, and a copy of its
 * settings would erase the only record of that. The sites therefore exchange nothing until the
 * removals are repeated there or an operator agrees (I275). */
#pragma once
#include "site_run.h"

/* At a settled standby whose phase needs a review: end it, or report why it stays.
 * The caller stores `report` together with the problems. */
enum err site_review(struct site_run *run, const struct site_view *peer,
                     struct site_report *report);
/* Whether status has shown the differences that the present review has found. */
bool site_review_is_reported(const struct site_record *record, const struct site_report *report);
