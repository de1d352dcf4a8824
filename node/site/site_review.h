/* The standby's review of the users of a promoted primary.
 *
 * That primary may have missed the removal of a user, a key or a permission, and may lack versions
 * that were written afterwards. If so, the sites exchange nothing until the removals are repeated
 * there or an operator agrees (I275). */
#pragma once
#include "site_run.h"

/* At a settled standby whose record needs a review: clear that flag, or report why it stays. */
enum err site_review(struct site_run *run, const struct site_view *peer);
