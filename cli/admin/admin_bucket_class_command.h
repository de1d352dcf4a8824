/* The default storage class of a bucket. */
#pragma once
#include "admin_ask.h"

/* buckets class BUCKET [CLASS] */
int admin_bucket_class(struct admin_run *run);
