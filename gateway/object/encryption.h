/* Server-side encryption of one version or upload during a request: its settings, and its data key
 * if the request needs it. Plaintext and data keys exist only in the gateway (I64).
 *
 * Errors of the key service, which every function that takes `io` can return: S3_KMS_NOT_FOUND,
 * S3_KMS_DISABLED, S3_KMS_UNAVAILABLE. Headers are refused as s3/sse.h describes, and the use of
 * a named key as authorize_kms.h does. */
#pragma once
#include "context.h"
#include "kms/envelope.h"
#include "s3/sse.h"

/* Declare it with AUTO_VALUE(encryption) and zero, which means "not encrypted". */
struct encryption {
    struct sse_settings settings;
    struct sse_customer_key customer;
    bool has_key;
    struct kms_secret data_key;
    struct bytes envelope;
    struct bytes bucket_rule; /* that `settings` may borrow from */
};
/* Erases the keys. */
void encryption_deinit(struct encryption *encryption);

/* --- new objects and uploads --- */

/* The default of a bucket, which borrows from the empty `value`. Its mode may be SSE_NONE. */
enum s3_error encryption_find_rule(struct io *io, struct context *context,
                                   const struct bucket *bucket, struct bytes *value,
                                   struct sse_bucket_rule *out_rule);
/* The settings for what the request creates in context->bucket: those of its headers, otherwise the
 * bucket's default. */
enum s3_error encryption_requested(struct io *io, struct context *context,
                                   struct encryption *encryption);
/* Then draw and wrap a data key, unless none is needed or there is one. */
enum s3_error encryption_create_key(struct io *io, struct context *context,
                                    struct encryption *encryption);
/* Instead, wrap the `data_key` that the caller has set, for `settings` of SSE-S3 or SSE-KMS. */
enum s3_error encryption_wrap_key(struct io *io, struct context *context,
                                  struct encryption *encryption);
/* Whether a bucket can have this rule: the feature level suffices, and its key is usable. */
enum s3_error encryption_check_rule(struct io *io, struct context *context,
                                    const struct sse_bucket_rule *rule);

/* --- existing ones; the key of SSE-C is verified in any case --- */

enum encryption_need {
    ENCRYPTION_NEED_SETTINGS,  /* works while the named key is unavailable */
    ENCRYPTION_NEED_CHECKSUMS, /* the data key, if the checksums are masked */
    ENCRYPTION_NEED_DATA,
};

/* For a read of the request's object. Unmasks object->checksum, or clears it if that would need a
 * key that `need` does not ask for. S3_INVALID_REQUEST: the headers do not fit the object;
 * S3_ACCESS_DENIED: a wrong customer key; S3_INVALID_ARGUMENT: an anonymous read of SSE-KMS. */
enum s3_error encryption_open_object(struct io *io, struct context *context, struct object *object,
                                     enum encryption_need need, struct encryption *encryption);
/* The same for the data of a copy source. A wrong customer key is S3_INVALID_REQUEST. */
enum s3_error encryption_open_source(struct io *io, struct context *context,
                                     const struct bucket *bucket, struct slice key,
                                     struct object *source, struct encryption *encryption);
/* For an upload; ENCRYPTION_NEED_DATA is for writing a part. As in S3, other operations need the
 * customer key only if the upload has a checksum algorithm; otherwise `has_key` may stay false.
 * S3_INVALID_REQUEST: the headers do not fit the upload. */
enum s3_error encryption_open_upload(struct io *io, struct context *context,
                                     const struct upload *upload, enum encryption_need need,
                                     struct encryption *encryption);

/* --- ETags, checksums and responses --- */

/* SSE-KMS and SSE-C store nothing that identifies the content: ETags are random, as in S3, and
 * checksums are masked (I65). */
static inline bool encryption_hides_digests(const struct encryption *encryption)
{
    return encryption->settings.mode == SSE_KMS || encryption->settings.mode == SSE_CUSTOMER;
}

/* Convert the checksum of the object or part with this ETag from its stored form to the client's,
 * or back. Without the key that this needs, the result is no checksum. */
struct object_checksum encryption_convert_checksum(const struct encryption *encryption,
                                                   const struct object_etag *etag,
                                                   const struct object_checksum *checksum);
/* Unmask the checksums of all parts of the page, likewise. */
void encryption_unmask_parts(const struct encryption *encryption, struct part_page *page);

/* Whether an object that is encrypted like `source` satisfies the settings of `target`. */
bool encryption_is_same(const struct encryption *source, const struct encryption *target);

/* Add the x-amz-server-side-encryption* headers to the response. */
void encryption_headers(struct context *context, const struct encryption *encryption);
