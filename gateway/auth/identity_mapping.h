/* Which users an external identity can act as: its own (external_user.h), if groups admit it or its
 * provider grants it policies, and the local users that admit it.
 *
 * S3_ACCESS_DENIED, with the reason in the context: there is none, or its own user is disabled. */
#pragma once
#include "context.h"
#include "gateway/federation.h"

struct mapped_user {
    char name[META_ACCESS_NAME_BYTES_MAX + 1];
    uint64_t id;
};

struct mapped_users {
    uint32_t count;
    struct mapped_user of[FEDERATION_USERS_MAX];
};

/* All of them: its own first, then the others in the order of their names. */
enum s3_error identity_map_all(struct io *io, struct context *context,
                               const struct external_identity *identity,
                               struct mapped_users *out_users);
/* The user that the role is named after. Without a role: its own, or else the only other one. */
enum s3_error identity_map_role(struct io *io, struct context *context,
                                const struct external_identity *identity, struct slice role_arn,
                                struct mapped_user *out_user);

/* The grant that the groups give the identity now; the caller releases it. Stores nothing. */
enum err identity_map_groups(struct io *io, struct meta_client *meta,
                             const struct external_identity *identity, json_t **out_grant);
