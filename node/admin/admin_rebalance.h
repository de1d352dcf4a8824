/* Progress and control of rebalancing on the admin listener (storaged/rebalance.h). */
#pragma once
#include "admin_call.h"

/* GET /rebalance[?cached=true] */
admin_handler_fn admin_show_rebalance;
/* POST /rebalance/pause */
admin_handler_fn admin_pause_rebalance;
/* POST /rebalance/resume */
admin_handler_fn admin_resume_rebalance;
/* POST /rebalance/limit?bytes_per_second=N|none */
admin_handler_fn admin_limit_rebalance;
/* POST /rebalance/repair-share?percent=N|auto */
struct admin_result admin_set_repair_share(struct io *io, const struct admin_call *call);
