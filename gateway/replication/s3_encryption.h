/* How another S3 service is asked to encrypt the replica of an encrypted object.
 *
 * A request that names only an algorithm overrides the bucket's default key, and one that names
 * nothing may be stored as plaintext. So each request names the bucket's default. If there is none,
 * it names the object's algorithm, once the service has shown that it obeys. */
#pragma once
#include "s3/sse.h"
#include "s3_replica.h"

enum { ENCRYPTION_HEADERS_BYTES_MAX = 512 };

/* What a link has last found out. Zero: nothing. */
struct encryption_choice {
    uint64_t until_ns;
    char headers[ENCRYPTION_HEADERS_BYTES_MAX]; /* lines; empty: the target does not encrypt */
};
struct encryption_choices {
    struct encryption_choice for_sse_s3, for_sse_kms;
};

/* Append the header lines for an object with this mode, SSE_S3 or SSE_KMS. May ask the target, and
 * update `choices`. Fails as the functions of s3_replica.h do. */
enum err s3_encryption_append(struct io *io, struct remote_key *key, enum sse_mode mode,
                              struct encryption_choices *choices, struct bytes *headers);
/* Adopt what a job has found out. */
void encryption_choices_merge(struct encryption_choices *own,
                              const struct encryption_choices *other);
