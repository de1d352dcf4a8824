/* `shale admin rebalance`. Each command returns the exit status. */
#pragma once
#include "admin_ask.h"

/* `rebalance [status]` */
int admin_rebalance_status(struct admin_run *run);
/* `rebalance pause` and `rebalance resume` */
int admin_rebalance_pause(struct admin_run *run);
/* `rebalance limit RATE|off` */
int admin_rebalance_limit(struct admin_run *run);
/* `rebalance repair-share PERCENT|auto` */
int admin_rebalance_repair_share(struct admin_run *run);
/* `rebalance wait`: 0 once nothing remains to be moved, ADMIN_CARE after run->timeout_s. */
int admin_rebalance_wait(struct admin_run *run);

/* The line of `shale admin status` for a response to GET /rebalance. Prints nothing for NULL, or if
 * nothing remains and rebalancing is not paused. */
void admin_rebalance_summarize(const json_t *answer, FILE *out);
