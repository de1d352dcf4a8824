/* Access keys that last as long as an LDAP account, as MinIO's do (I553).
 *
 * The record of their external user has, from feature level 12,
 *
 *     "account": {"entry": ENTRY, "until": MS, "logins": {TYPED_NAME: USER_ID...}}
 *
 * A key carries one of those user ids, which selects its ldap:username. Its groups are those that
 * admit the entry (gateway/external_identity.h) now. A task keeps the entry current, so no request
 * waits for the directory. It removes "account" if the entry is gone, which ends the keys.
 * They are suspended while "until" has passed or is absent. An entry that only fails the user
 * filter suspends them, because a mistake in the settings must not destroy keys. */
#pragma once
#include "gateway/directory.h"
#include "meta/client.h"
#include "runtime/task.h"

enum { DIRECTORY_KEYS_LOGINS_MAX = 16, DIRECTORY_KEYS_ENTRY_BYTES_MAX = 24 << 10 };

/* The user id for a key of `identity`, which is from directory_look_up. Creates the user.
 * ERR_LOCKED: the user is disabled. ERR_LIMIT: there
 * are too many groups or typed names. */
enum err directory_keys_enroll(struct io *io, struct meta_client *meta,
                               const struct external_identity *identity, const char *typed_name,
                               uint64_t *out_user_id);
/* The typed name of `user_id` in the record of a user; NULL if no lasting key can have that id. */
const char *directory_keys_login(const json_t *user, uint64_t user_id);
bool directory_keys_are_suspended(struct io *io, const json_t *user);
/* The present grant (gateway/auth/external_user.h) of such an id, which the caller releases.
 * ERR_NOT_FOUND: the keys are suspended. */
enum err directory_keys_grant(struct io *io, struct meta_client *meta, const json_t *user,
                              uint64_t user_id, json_t **out_grant);
/* Put what the directory has just said into the record, if it has an account. True: it changed. */
bool directory_keys_confirm(struct io *io, json_t *user, json_t *entry);

/* Its owner is a gateway that has a directory. */
extern const struct task_type DIRECTORY_KEYS_TASK;
