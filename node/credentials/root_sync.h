/* Keeps the hosts of a cluster in agreement about the root credentials.
 *
 * SHALE_ROOT_USER and SHALE_ROOT_PASSWORD replace the credentials of the whole cluster, so a host
 * that restarts with outdated variables would reinstate a revoked password. Each host therefore
 * records a fingerprint of its variables in the metadata and applies them only if they change.
 * Credentials that were replaced are recorded too, and return only through a host whose variables
 * change to them from the ones in force. */
#pragma once
#include "meta/client.h"

enum { ROOT_SYNC_FINGERPRINT_BYTES = 32 };

/* Starts all zero. Used on one reactor. It owns a task (runtime/task.h). */
struct root_sync {
    /* Set by the owner. */
    struct meta_client *meta;
    uint64_t host_id;
    struct identity *root; /* the owner's copy of the root identity, which is kept current */
    /* Called after `root` has changed, and again each second until it returns OK. */
    enum err (*changed)(struct io *io, void *context);
    void *context;

    /* Set by root_sync_examine. */
    bool has_variables;
    bool outdated; /* the variables must not be applied */
    bool replaces; /* applying them revokes other credentials */

    bool only_follows, is_recorded, must_notify;
    _Atomic bool key_is_outdated; /* a gateway's seal key no longer decrypts the root identity */
    uint8_t fingerprint[ROOT_SYNC_FINGERPRINT_BYTES];
};

/* Decide what the variables mean; `user` and `password` are NULL if they are not set. Can be
 * repeated after an error.
 * seal_key  META_SEAL_KEY_BYTES that key the fingerprint.
 * joins     this host starts with empty drives, so its variables are no request for a change. */
enum err root_sync_examine(struct io *io, struct root_sync *sync, const uint8_t *seal_key,
                           bool joins, const char *user, const char *password);
/* Call before `user` and `password` are applied, on a single host too. If they replace other
 * credentials, those are added to SETTING_REVOKED_ROOTS. The key of session tokens depends on that
 * setting, so sessions stay revoked even if an earlier password returns. */
enum err root_sync_revoke(struct io *io, struct meta_client *meta, const uint8_t *seal_key,
                          const char *user, const char *password);
/* Start watching, once `root` is established. If this host has replaced the credentials, return
 * only when no other host can still have the old ones cached. */
enum err root_sync_start(struct io *io, struct root_sync *sync);
/* In place of all the above, on a gateway: it cannot tell whether its variables have changed, so it
 * never applies or records them. `root` is the current identity. */
enum err root_sync_follow(struct io *io, struct root_sync *sync, const char *user,
                          const char *password);
