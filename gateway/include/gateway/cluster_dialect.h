/* The dialect in which a cluster reads the policies that arrive, and the names of built-in ones
 * (docs/reference/minio-policies.md). A policy that is stored keeps its own. */
#pragma once
#include "meta/client.h"

enum cluster_dialect {
    DIALECT_UNSET, /* like DIALECT_AWS, until the cluster replaces a MinIO */
    DIALECT_AWS,
    DIALECT_MINIO,
    DIALECT_MINIO_LATE, /* chosen when there were users, who must not gain by it */
};

static inline bool dialect_is_minio(enum cluster_dialect dialect)
{
    return dialect == DIALECT_MINIO || dialect == DIALECT_MINIO_LATE;
}

static inline const char *dialect_name(enum cluster_dialect dialect)
{
    return dialect_is_minio(dialect) ? "minio" : "aws";
}

/* A linearizable read. */
enum err cluster_dialect_find(struct io *io, struct meta_client *meta,
                              enum cluster_dialect *out_dialect);
/* ERR_FENCED: this is a standby, which gets the dialect of its primary. */
enum err cluster_dialect_set(struct io *io, struct meta_client *meta, bool is_minio);
/* Choose MinIO's dialect, unless one was chosen before or this is a standby. */
enum err cluster_dialect_default_to_minio(struct io *io, struct meta_client *meta);
