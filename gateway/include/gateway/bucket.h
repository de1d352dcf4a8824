/* Creating, configuring and deleting buckets. The caller authorizes and records the change. Every
 * function can also fail as meta/client.h describes, and with ERR_FENCED on a standby site. */
#pragma once
#include "gateway/bucket_setting.h"
#include "meta/bucket_create.h"

struct gateway;

/* What a bucket gets if the holder of the access `key` creates it and chooses nothing. */
struct bucket_draft {
    struct new_bucket bucket; /* borrows from the other members */
    char owner[sizeof(((struct bucket *)NULL)->owner)];
    uint8_t ownership;
};
void bucket_draft_init(struct bucket_draft *draft, const struct gateway *gateway, struct slice name,
                       struct slice key);

/* Create the bucket with all of its settings, which must agree with each other, or not at all.
 * ERR_EXISTS: *out_bucket has the name. For a team, also the errors of budget_claim. */
enum err bucket_create(struct io *io, struct meta_client *meta, const struct new_bucket *bucket,
                       struct bucket *out_bucket);

/* Store a validated value. Always sets *out_conflict, which is NULL unless it explains an
 * ERR_INVALID. ERR_NOT_FOUND: the bucket is gone. */
enum err bucket_configure(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                          enum bucket_config_kind kind, struct slice value,
                          const struct setting_conflict **out_conflict);

/* The owner of a bucket that was created for a tenant (node/tenancy/tenancy.h) begins with this. */
#define TENANT_OWNER_PREFIX "tenant/"
/* Whether the bucket belongs to a tenant, or can still have the keys of one. */
enum err bucket_has_tenant(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                           bool *out_has);

/* ERR_LOCKED, with *out_cause for the caller to free: something other than objects keeps it. */
enum err bucket_check_deletion(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                               char **out_cause);
/* Check that, and delete the bucket with its open uploads. ERR_NOT_EMPTY, ERR_NOT_FOUND. */
enum err bucket_delete(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                       char **out_cause);
