/* The resources of a MinIO statement, as patterns that match the same requests in Shale.
 *
 * In the policy of a user, MinIO matches a request for a bucket as "BUCKET/", so a pattern for all
 * objects of a bucket also covers the bucket. In any policy, a pattern without wildcards also
 * matches its name followed by a slash. */
#pragma once
#include "minio_action.h"

struct minio_resources {
    bool is_inverted;       /* they are those of NotResource */
    bool is_acl_inexact;    /* the patterns for object ACLs are stricter than MinIO */
    bool is_folder_inexact; /* releases of MinIO differ on whether a pattern covers "NAME/" */
    json_t *scoped[MINIO_SCOPE_COUNT]; /* patterns without the ARN prefix, valid for one scope */
    json_t *shared; /* used for each scope in which they mean the same, or NULL */
};

/* Fill zeroed resources. False: the statement has one that is not of S3.
 * covers_buckets  it has actions on buckets, so the shared patterns should serve those too. */
bool minio_resources_init(struct minio_resources *resources, json_t *statement,
                          bool of_bucket_policy, bool covers_buckets);
/* Accepts zeroed resources. */
void minio_resources_deinit(struct minio_resources *resources);

/* Give `statement` the resources for actions of `scope`. False: no request can match them. */
bool minio_resources_apply(const struct minio_resources *resources, enum minio_scope scope,
                           json_t *statement);
/* Whether the resources of such a statement can match a request of `scope`. */
bool minio_resources_reach(const json_t *statement, enum minio_scope scope);
