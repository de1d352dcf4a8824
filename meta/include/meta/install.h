/* Copies of the root's rows in the other key ranges.
 *
 * Apply needs some rows that have no object key. They form scopes: one for each bucket (whether it
 * is open, versioning, object lock, lifecycle, notification rules, quota) and one for the cluster
 * (event targets, whether backup holds are on, the recovery record, the feature level). When a root
 * that has split changes a scope, it gives the scope a new version and marks it pending. The mark
 * is cleared once every range concerned has installed that version.
 *
 * Calls that change a bucket's scope install it before they return OK (I98). If they cannot, they
 * fail with ERR_OUTCOME_UNKNOWN, and the coordinator completes the change. Until the first split
 * these functions do nothing. Other errors: meta/client.h. */
#pragma once
#include "meta/client.h"

/* Complete all earlier changes of the cluster's scope. Fails while any range is unavailable. */
enum err meta_install_cluster(struct io *io, struct meta_client *client);
/* Likewise, but goes on past unavailable ranges. ERR_BUSY: there was one. */
enum err meta_install_cluster_available(struct io *io, struct meta_client *client);
/* As meta_install_cluster, for a bucket. Call it after reading a setting from the root and before
 * telling anyone, who may rely on it for every key although its writer is not acknowledged. */
enum err meta_install_bucket(struct io *io, struct meta_client *client, uint64_t bucket_id);
/* Mark every scope pending, in bounded steps, because a recovery or a restore may have left ranges
 * behind the root or ahead of it. Repeat it after a failure. */
enum err meta_install_all(struct io *io, struct meta_client *client);
/* For the coordinator, about once a second: install pending scopes in the ranges that are
 * available, and abort abandoned bucket deletions. Sets its own deadlines. *out_pending: the scopes
 * that an unavailable range still lacks. */
enum err meta_install_resume(struct io *io, struct meta_client *client, uint32_t *out_pending);
