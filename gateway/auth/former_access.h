/* What the former values of meta/access_history.h allow. Root is exempt from them. */
#pragma once
#include "gateway/account.h"
#include "gateway/cluster_dialect.h"
#include "gateway/key_options.h"
#include "gateway/permissions.h"
#include "meta/access_history.h"

/* Why a former value refuses a request; it completes a sentence. */
#define FORMER_ACCESS_TEXT                                                                         \
    "has changed since this site's recovery point; wait for the next point, or after a promotion " \
    "see `shale admin site status`."

/* Reads users, groups and policies as they were at one moment. Several records can change in any
 * order, so only such states are known to be ones that the primary has had. */
struct access_view {
    struct io *io;
    struct meta_client *meta;
    uint64_t horizon;       /* HORIZON_NONE: the present */
    struct cache *policies; /* where equal policies are shared (access_cache.h); may be NULL */
    struct access_moment at;
    struct access_moment next; /* the first later change of a record that was read, or zeros */
    bool is_unknown;           /* one of them is, and has counted as absent */
    struct cache *memo;        /* the records that have been read, to read none twice; or NULL */
};
#define ACCESS_NOW(io, meta) ((struct access_view){io, meta, .horizon = HORIZON_NONE})
struct context;
/* From `horizon` on, with the policies that this reactor has compiled. */
struct access_view access_view_since(struct io *io, const struct context *context,
                                     uint64_t horizon);
/* Like meta_access_find. */
enum err access_view_find(struct access_view *view, enum access_kind kind, struct slice name,
                          struct bytes *out_value);
/* Put a record from a listing into the memo. */
void access_view_remember(struct access_view *view, enum access_kind kind, struct slice name,
                          struct slice value);
/* Append root's access key. */
enum err access_view_root_key(struct access_view *view, struct bytes *out_key);
/* Like access_view_find, for what `account` calls `name`. */
enum err access_view_find_in(struct access_view *view, const struct account_id *account,
                             enum access_kind kind, struct slice name, struct bytes *out_value);
/* Like account_find. `out_record` may be NULL. */
enum err access_view_team(struct access_view *view, struct slice name,
                          struct account_id *out_account, json_t **out_record);
/* Like account_load. */
enum err access_view_account(struct access_view *view, const struct account_id *account,
                             json_t **out_record);
/* Like cluster_dialect_find. */
enum err access_view_dialect(struct access_view *view, enum cluster_dialect *out_dialect);
/* Move on to `next`. False: there is none, so the view has shown the present. */
bool access_view_advance(struct access_view *view);

/* What `user` may do, limited to what each state since the view's horizon has allowed. A name that
 * no record has counts as no policy. `user_id` selects among the grants of an external user; any
 * other, such as 0, selects the latest.
 * ERR_NOT_FOUND: no such user, or one that is disabled or, in MinIO's dialect, in a disabled group.
 * ERR_LOCKED: in a former state the user could do nothing, or they are unknown or too many. */
enum err permissions_load(struct access_view view, struct slice user, uint64_t user_id,
                          struct permissions **out_permissions);
/* Like permissions_judge, without the former states. */
enum s3_verdict permissions_judge_state(const struct permissions *permissions,
                                        const struct s3_policy_question *question);
/* The verdict of the account's ceiling in that state; an Allow if it has none. */
enum s3_verdict permissions_judge_ceiling(const struct permissions *permissions,
                                          const struct s3_policy_question *question);
/* The state before that of `permissions`, which ended at *out_end. NULL: none is in force. */
const struct permissions *permissions_former(const struct permissions *permissions,
                                             struct access_moment *out_end);
/* Whether every former state of a local user has admitted this subject of a web identity, and every
 * one of a role has had its present trust policy. */
bool permissions_formerly_admit(const struct permissions *permissions, const char *subject);

/* Add the former limits of a user's key, and those of its makers. */
enum err key_limits_add_former(struct io *io, struct meta_client *meta, uint64_t horizon,
                               const struct identity *key, struct key_limits *limits);

/* The settings that a bucket had before the change `first` of its history. */
struct former_bucket {
    const struct access_history *history;
    uint32_t first;
};
/* NULL: it was as it is now. An empty value was not set. */
const struct slice *former_bucket_setting(struct former_bucket bucket,
                                          enum bucket_config_kind kind);
