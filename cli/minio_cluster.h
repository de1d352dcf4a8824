/* The cluster that MinIO's operands describe, as in `http://minio{1...4}/data{1...2}`.
 *
 * They are only translated into --cluster, --cluster-address, a secret and local directories. The
 * hosts then bootstrap like any others, so they never form two clusters (I28).
 *
 * These functions block. ERR_INVALID after a usage error has been printed. */
#pragma once
#include "options.h"

/* If the operands are URLs, replace them by this host's directories, and set the flags. */
enum err minio_cluster_find_hosts(struct server_options *options, struct command_line *line);

/* Once the root credentials are known: give such a cluster a secret, unless it has one. */
enum err minio_cluster_find_secret(struct server_options *options, const struct command *command);
/* That secret, which lives as long as the process. ERR_BUSY, without a message: out of memory. */
enum err minio_cluster_derive_secret(const char *user, const char *password,
                                     const char **out_secret);
