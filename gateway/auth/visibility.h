/* What a caller with limited permissions is told to exist: missing keys and bucket names. */
#pragma once
#include "context.h"

/* S3_OK if the caller could make a listing that would show `key`, and can therefore be told that it
 * is missing. Otherwise S3_ACCESS_DENIED. */
enum s3_error visibility_of_missing_key(struct io *io, struct context *context,
                                        const struct bucket *bucket, struct slice key);

/* Which buckets ListBuckets returns to the caller. */
struct bucket_filter {
    bool shows_all;           /* s3:ListAllMyBuckets is allowed */
    bool follows_minio;       /* private to visibility.c */
    bool follows_shale;       /* likewise */
    unsigned ignored_actions; /* bit set, private to visibility.c */
};
/* S3_ACCESS_DENIED: s3:ListAllMyBuckets is explicitly denied, except in MinIO's dialect. */
enum s3_error bucket_filter_init(struct io *io, struct context *context,
                                 struct bucket_filter *out_filter);
/* Whether the caller has access to some of a bucket that meta_bucket_list returned. */
enum s3_error bucket_filter_shows(struct io *io, struct context *context,
                                  const struct bucket_filter *filter, const struct bucket *listed,
                                  bool *out_shown);
