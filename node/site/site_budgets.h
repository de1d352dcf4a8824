/* The totals of teams after a return to a recovery point (gateway/budget.h, I741).
 *
 * A bucket that returns has the quota with which it was deleted, and an interrupted copy has the
 * quotas of several moments. Together they can exceed what the team was ever allowed. */
#pragma once
#include "site_run.h"

/* budget_provide for every team. */
enum err site_fit_budgets(struct site_run *run);
