/* What the files of gateway/review.h share. */
#pragma once
#include "context.h"
#include "gateway/permissions.h"
#include "gateway/review.h"

/* --- the bucket (review_bucket.c) --- */

struct reviewed_bucket {
    struct io *io;
    struct context *context; /* of an anonymous request; it borrows the lookup */
    const struct bucket *bucket;
    struct s3_policy *policy; /* or NULL */
    bool is_policy_blocked;   /* for anonymous clients and other accounts */
    bool has_acls;            /* they are not switched off */
    json_t *principals;       /* a set: the users, roles and keys that the policy names */
    json_t *grantees;         /* a set: the users that an ACL names, as they are stored */
    /* Whom the ACL of some version lets read. */
    bool everybody_reads, authenticated_read;
    json_t *readers;       /* a set of INCARNATION/USER */
    bool has_unknown_acls; /* there are too many versions, so that may be anybody */
};
/* `lookup` has DECISION_KINDS, and outlives the bucket. Deinit it after an error too.
 * `for_everyone`: no other subject will be judged. */
enum s3_error reviewed_bucket_init(struct io *io, struct context *context,
                                   const struct bucket_lookup *lookup, bool for_everyone,
                                   struct reviewed_bucket *reviewed);
void reviewed_bucket_deinit(struct reviewed_bucket *reviewed);
/* Append an encoded ACL that lets the context's caller read if that of some version may. */
void reviewed_bucket_widest_acl(const struct reviewed_bucket *reviewed, struct bytes *out);

/* --- the rights of one subject (review_rights.c) --- */

enum subject_kind {
    SUBJECT_EVERYONE,
    SUBJECT_ROOT,
    SUBJECT_USER,
    SUBJECT_ROLE,
    SUBJECT_GROUP,   /* the external identities that it admits */
    SUBJECT_ACCOUNT, /* the members that another account chooses */
};

struct group_policies {
    uint32_t count;
    struct s3_policy *of[PERMISSIONS_POLICIES_MAX];
    const char *names[PERMISSIONS_POLICIES_MAX];
};

struct subject {
    enum subject_kind kind;
    const char *name;                      /* of a user or role as it is stored; root's key */
    struct permissions *permissions;       /* of a user or role */
    const json_t *keys;                    /* of a user: those that the policy names; or NULL */
    const struct account_id *account;      /* of a group or an account */
    const struct group_policies *policies; /* of a group */
};

/* Sets of the actions that a review asks about. */
struct rights {
    unsigned possible, certain; /* for some request, and for every one */
    json_t *through;            /* an array, or NULL */
    bool is_personal;           /* a policy has asked for the name or a claim of the subject */
};
void rights_deinit(struct rights *rights);

/* Add what the subject can do to `rights`, which starts zeroed. */
enum s3_error rights_add(const struct reviewed_bucket *reviewed, const struct subject *subject,
                         struct rights *rights);
/* Add the fields read, list, write, manage and through to `row`. */
void rights_describe(const struct rights *rights, json_t *row);
