/* What the leading slash of a key means in a bucket. */
#pragma once
#include "admin_ask.h"

/* buckets slashes BUCKET [strip|keep|mixed] */
int admin_bucket_slashes(struct admin_run *run);
