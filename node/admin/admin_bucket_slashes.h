/* The route /buckets/slashes: what the leading slash of a key means (gateway/bucket_slashes.h). */
#pragma once
#include "admin_call.h"

/* GET ?bucket=NAME, and POST ?bucket=NAME&slashes=strip|keep|mixed */
admin_handler_fn admin_serve_bucket_slashes;
