/* The key ranges of the metadata on the admin listener (docs/reference/ranges.md). */
#pragma once
#include "admin_call.h"

/* GET /ranges */
admin_handler_fn admin_list_ranges;
/* POST /ranges/split?bucket=BUCKET[&key=KEY] */
admin_handler_fn admin_split_range;
/* POST /ranges/settings?split_bytes=N|off|default, or the same with split_operations */
admin_handler_fn admin_set_range_threshold;
/* GET /ranges/bucket?bucket=BUCKET */
admin_handler_fn admin_show_bucket_ranges;
/* POST /ranges/bucket?bucket=BUCKET&keep_together=on|off|auto */
admin_handler_fn admin_keep_bucket_together;
