/* What a caller with delegated credentials may do to keys (I143, docs/reference/credentials.md).
 *
 * Credentials are delegated unless they are root's key, a password, or a key of a user without a
 * password that is no service account. A policy, an expiry or a maker of their own makes those
 * delegated too, and temporary credentials always are. These rules apply on top of the admin
 * actions that a request needs.
 *
 * Every function accepts a NULL delegation, which stands for any other caller. A refusal is
 * S3_ACCESS_DENIED, with the reason in `failure`; other errors mean unavailable metadata. */
#pragma once
#include "gateway/principal.h"

#include <jansson.h>

/* Root has only one key, so its service accounts belong to this ordinary user. */
#define ROOT_SERVICE_ACCOUNTS_USER "root-service-accounts"

struct delegation;

/* The delegation of `principal`, which it borrows; NULL if `principal` is NULL or not delegated.
 * Unless `is_temporary`, a session stands for the key that requested it, as in the console. */
enum s3_error delegation_new(struct io *io, struct principal *principal, bool is_temporary,
                             struct s3_failure *failure, struct delegation **out_delegation);
void delegation_free(struct delegation *delegation);
DEFINE_AUTO(delegation, delegation_free)

struct key_change {
    const char *user, *access_key; /* the key is empty if it is yet to be generated */
    bool sets_secret;              /* the key is new, or gets another secret */
};
/* Authorize storing the key. */
enum s3_error delegation_check_key(struct io *io, const struct delegation *delegation,
                                   const struct key_change *change, struct s3_failure *failure);
/* Authorize it, and apply `changes` to its `options` with the errors of key_options_change. Whoever
 * sets the secret becomes the maker of the key, and passes its expiry and policy on. */
enum s3_error delegation_change_key(struct io *io, struct meta_client *meta,
                                    const struct delegation *delegation,
                                    const struct key_change *change, json_t *options,
                                    json_t *changes, struct s3_failure *failure);

/* Authorize the removal of a key, or of a user with all its keys. */
enum s3_error delegation_check_key_removal(struct io *io, const struct delegation *delegation,
                                           struct slice access_key, struct s3_failure *failure);
enum s3_error delegation_check_user_removal(const struct delegation *delegation, struct slice user,
                                            struct s3_failure *failure);

/* Authorize an `act`, such as "apply a provisioning file", that yields access which cannot end with
 * the caller's credentials. */
enum s3_error delegation_check_lasting(const struct delegation *delegation, const char *act,
                                       struct s3_failure *failure);
/* The same for admitting web identities, except that those can admit others. */
enum s3_error delegation_check_subjects(const struct delegation *delegation,
                                        struct s3_failure *failure);
