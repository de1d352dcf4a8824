/* The record of the user that stands for an external identity. Sign-ins write it, and everything
 * else treats it as any user's (gateway/permissions.h).
 *
 * A grant is what one sign-in yields: {"policies": [NAME...], "groups": [NAME...], "matched":
 * [PATTERN...]}, the last being the patterns by which those groups admitted the identity. Each
 * distinct grant has a user id of its own, which its sessions carry, so a session never gains the
 * rights of another token of the same subject (I211). The latest grant is the record itself, along
 * with "subject"; "earlier" lists the others, each "until" its sessions have expired.
 *
 * From feature level 12, a grant also has "claims" (identity_claims.h). Without them, all values
 * are unknown. */
#pragma once
#include "gateway/external_identity.h"
#include "meta/client.h"

enum { EXTERNAL_SESSION_SECONDS_MAX = 12 * 3600, EXTERNAL_GRANTS_MAX = 16 };

struct stored_grant {
    uint64_t user_id; /* 0: the grant is empty, and the identity has no user */
    bool revokes;     /* earlier credentials may have lost rights */
};
/* Make `grant` the latest one of the identity's user, which is created unless the grant is empty.
 * Writes only if that changes the record. A directory describes the person as of now, and not one
 * token, so a grant of it that has lost something ends the earlier ones.
 * ERR_LOCKED: the user is disabled. ERR_EXISTS: another subject has its name. ERR_LIMIT: the grant
 * is too large. */
enum err external_user_store(struct io *io, struct meta_client *meta,
                             const struct external_identity *identity, json_t *grant,
                             struct stored_grant *out_stored);
/* ERR_LOCKED if the identity has a user and that is disabled. */
enum err external_user_check(struct io *io, struct meta_client *meta,
                             const struct external_identity *identity);

/* For other writers of the record (gateway/directory_keys.h). */

/* *out_record stays NULL if there is none; release it in any case. ERR_LOCKED: it is disabled. */
enum err external_user_load(struct io *io, struct meta_client *meta, const char *name,
                            struct bytes *stored, json_t **out_record);
/* Whether the record, which can be NULL, has the identity's subject. */
bool external_user_is(const json_t *record, const struct external_identity *identity);
/* A record with an empty grant, to replace `before`, which can be NULL. */
enum err external_user_new(struct io *io, struct meta_client *meta,
                           const struct external_identity *identity, const json_t *before,
                           json_t **out_record);
json_int_t external_user_new_id(struct io *io);
/* ERR_PRECONDITION: the record is no longer `stored`. ERR_LIMIT: it is too large. */
enum err external_user_replace(struct io *io, struct meta_client *meta, const char *name,
                               struct slice stored, json_t *record);

/* Whether an array of strings has `text`. */
bool names_include(const json_t *names, const char *text);
