/* The extension of the S3 API through which `shale import` writes (struct import_request). Only
 * root can use it, because it sets modification times and skips the default retention. The headers
 * are named x-amz-..., so that every signature must cover them.
 *
 *     x-amz-shale-import             the origin: a text that is stored with the version
 *     x-amz-shale-import-time        its modification time, in milliseconds since 1970
 *     x-amz-shale-import-null        1: it is the null version, whatever the versioning state
 *     x-amz-shale-import-after       the id of the key's latest version; absent: there is none
 *     x-amz-shale-import-after-time  and -after-etag: of that version, if it is the null version
 *     x-amz-shale-import-outcome     and -subject, in a probe: see gateway/import_notices.h
 *
 * Without the first header, each function here does nothing. With it, each can fail with
 * S3_ACCESS_DENIED, S3_INVALID_ARGUMENT or S3_INVALID_REQUEST. */
#pragma once
#include "context.h"

/* Repeat the header in the response, which tells the client that it can import, and report the
 * dialect of policies. */
enum s3_error imported_probe(struct io *io, struct context *context);
/* Add the origin to the attributes of a new version, upload or delete marker. */
enum s3_error imported_add_origin(struct context *context, struct bytes *attributes);
/* Replace the conditions of a write by those of the import. The request can have no others. */
enum s3_error imported_conditions(struct io *io, struct context *context,
                                  struct write_conditions *conditions);
/* Report the origin of a version in a response header, and that of a delete marker in the error. */
enum s3_error imported_report_origin(struct context *context, const struct object *object);
/* Whether the request has the first header. */
bool imported_is_requested(const struct context *context);
/* Whether the caller may use it. Anybody can send it to an operation that does not import. */
bool imported_is_permitted(const struct context *context);
/* S3_PRECONDITION_FAILED unless an import has begun the upload. */
enum s3_error imported_check_upload(struct context *context, const struct upload *upload);
