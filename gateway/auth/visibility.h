/* What a caller with limited permissions is told to exist: missing keys and bucket names. */
#pragma once
#include "context.h"
#include "meta/iterators.h"

/* S3_OK if the caller could make a listing that would show `key`, and can therefore be told that it
 * is missing. Otherwise S3_ACCESS_DENIED. */
enum s3_error visibility_of_missing_key(struct io *io, struct context *context,
                                        const struct bucket *bucket, struct slice key);

/* Which buckets ListBuckets returns to the caller. Only root sees those of other accounts. */
struct bucket_filter {
    bool shows_all;           /* s3:ListAllMyBuckets is allowed */
    bool follows_minio;       /* private to visibility.c */
    bool follows_shale;       /* likewise */
    unsigned ignored_actions; /* bit set, private to visibility.c */
    unsigned judged_count;    /* likewise */
    struct bytes terms;       /* likewise: of the buckets to which the caller may have access */
};
void bucket_filter_deinit(struct bucket_filter *filter);
/* `out_filter` starts zeroed. S3_ACCESS_DENIED: s3:ListAllMyBuckets is explicitly denied,
 * except in MinIO's dialect. */
enum s3_error bucket_filter_init(struct io *io, struct context *context,
                                 struct bucket_filter *out_filter);
/* An iterator that supplies what the filter needs. The caller may ask it for more. */
struct bucket_iterator bucket_filter_iterator(const struct context *context,
                                              const struct bucket_filter *filter,
                                              struct slice prefix, struct slice after);
/* Whether the caller has access to some of the present bucket of such an iterator. */
enum s3_error bucket_filter_shows(struct io *io, struct context *context,
                                  struct bucket_filter *filter,
                                  const struct bucket_iterator *listed, bool *out_shown);
/* Whether the caller may make that request of it; a listing is one of the whole bucket. The
 * iterator `looks_up`. */
enum s3_error visibility_of_setting(struct io *io, struct context *context,
                                    const struct bucket_iterator *listed,
                                    enum s3_operation operation, bool *out_allowed);
