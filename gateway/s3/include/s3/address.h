/* What a request addresses, for one that s3_request_new or s3_head_check has refused. */
#pragma once
#include "s3/request.h"

/* Append the bucket that s3_request_new would find. It need not be a valid name, and is empty for
 * the service. `head` can be unchecked. False: the target is malformed, or `out` is too small. */
bool s3_address_bucket(const struct s3_head *head, const struct s3_config *config,
                       struct bytes *out);
