/* Requests of MinIO's admin protocol. They are signed like S3 requests, and their paths are those
 * of objects in a bucket named minio. */
#pragma once
#include "s3/request.h"

/* Whether an admin client sent the request, and not an S3 client that uses such a bucket. Admin
 * clients name their library in the User-Agent, or sign with an empty region. */
bool s3_is_admin_request(const struct s3_head *head);

/* As s3_request_new, but only for authentication: it accepts any region, path and parameters, also
 * repeated ones, and its operation is ListBuckets. */
enum s3_error s3_request_new_admin(const struct s3_head *head, struct s3_failure *failure,
                                   struct s3_request **out_request);
/* The same for a request to S3 Control, which has neither a bucket nor an operation. */
enum s3_error s3_request_new_control(const struct s3_head *head, struct s3_failure *failure,
                                     struct s3_request **out_request);
