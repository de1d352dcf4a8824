/* The part of Amazon's S3 Control API that has the tags of buckets and the public access block of
 * an account (docs/reference/iam-api.md). */
#pragma once
#include "context.h"

/* By its header and its path, because SDKs put the account before the host name, and the path could
 * also be that of an object. */
bool s3_control_is_requested(const struct s3_head *head);
/* Parse, authenticate and serve it. */
operation_fn s3_control_serve;
