/* The estimate of a change (storaged/estimate.h) in responses of the admin API. */
#pragma once
#include "storaged/estimate.h"
#include <jansson.h>

/* The object that responses carry as "estimate": {"before", "after", "move_bytes",
 * "reencode_bytes", "verdict", "refusal", "warning"}. The caller owns it. */
json_t *admin_estimate_json(const struct storage_estimate *estimate);
