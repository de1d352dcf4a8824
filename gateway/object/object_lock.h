/* Object lock in requests and answers. */
#pragma once
#include "context.h"
#include "lock_headers.h"
#include "s3/lock.h"

enum { LOCK_DAYS_PER_YEAR = 365 };

/* The stored form of a bucket's object lock configuration. */
void object_lock_encode_configuration(const struct lock_configuration *given,
                                      uint8_t out[LOCK_DEFAULT_BYTES]);

/* What the x-amz-object-lock headers of a write ask for. S3_INVALID_ARGUMENT; S3_INVALID_REQUEST:
 * the bucket has no object lock. */
enum s3_error object_lock_read(struct io *io, struct context *context, struct object_lock *out);

/* Adds the x-amz-object-lock headers of a response, except those that a Deny hides. */
enum s3_error object_lock_headers(struct io *io, struct context *context,
                                  const struct object *object);

/* S3_INVALID_REQUEST: the bucket has no object lock. */
enum s3_error object_lock_required(struct io *io, struct context *context);

/* Before a request that an expired retention would permit. S3_SERVICE_UNAVAILABLE: the bucket has
 * object lock, and no other host has confirmed this host's time. */
enum s3_error object_lock_check_time(struct io *io, struct context *context);
