/* What a request means where Shale has replaced MinIO. gateway/object/minio_names.h decides it. */
#pragma once
#include "s3/request.h"

/* MinIO removes leading and repeated slashes from a key that starts with one. True if that changes
 * `key`; the result is then in *out, which must be empty. A key of only slashes, or with a
 * component "." or "..", which MinIO refuses, stays as it is. */
bool s3_minio_key(struct slice key, struct bytes *out);

/* Set after the signature is verified and before the request is authorized, so that policies and
 * handlers see the same request (I405). */
struct s3_minio_meaning {
    struct bytes key;       /* replaces that of the request, unless it is empty */
    uint64_t version_stamp; /* that a versionId of MinIO stands for; 0: none */
    bool ignores_acl;       /* the ACL headers grant nothing */
};
struct s3_minio_meaning *s3_request_minio_meaning(struct s3_request *request);
