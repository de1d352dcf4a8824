/* The routes for the rate limits of buckets and users (gateway/request/rate_limiter.h). */
#pragma once
#include "admin_call.h"

/* GET /limits/all */
admin_handler_fn admin_list_limits;
/* GET /limits?bucket=NAME, or ?user=NAME */
admin_handler_fn admin_show_limits;
/* POST of the same with &requests=N|none&bytes=N|none */
admin_handler_fn admin_set_limits;
