/* The two hashes of an object, as clients send them and are told them. */
#pragma once
#include "gcs_call.h"

/* In base64; empty: not known. */
struct gcs_hashes {
    char md5[25], crc32c[9];
};

/* `checksum` is not masked. If `hides_digests`, the ETag is random (encryption_hides_digests). */
struct gcs_hashes gcs_hashes_of(const struct object_etag *etag,
                                const struct object_checksum *checksum, uint64_t bytes,
                                bool hides_digests);
bool gcs_hashes_are_hidden(const struct object *object);
/* Of a version as it is stored, so none if its digests are hidden. */
struct gcs_hashes gcs_hashes_of_stored(const struct object *object);

/* Add a hash that the client has sent, unless `text` is empty. S3_INVALID_ARGUMENT: it is
 * malformed, or differs from the one that is there. */
enum s3_error gcs_hashes_add(struct gcs_call *call, struct gcs_hashes *hashes, bool is_md5,
                             struct slice text);
/* The same for the headers X-Goog-Hash and Content-MD5. */
enum s3_error gcs_hashes_add_headers(struct gcs_call *call, struct gcs_hashes *hashes);

/* The two headers with which an inner request has its body verified. They borrow `hashes`. */
void gcs_hashes_to_inner(const struct gcs_hashes *hashes, struct s3_header out_headers[2]);
/* Add X-Goog-Hash to the response, if one is known. */
void gcs_hashes_to_response(const struct gcs_hashes *hashes, struct exchange *exchange);
