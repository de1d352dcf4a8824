/* One connection to a target, for a command of an administrator. Errors are explained as in
 * gateway/replication_setup.h. */
#pragma once
#include "gateway/replication_setup.h"
#include "sender.h"

/* Starts zeroed, and must not move. */
struct target_session {
    struct replication_target target; /* can borrow from `sealed` and from the settings */
    struct bytes sealed;
    struct replication_credentials credentials;
    struct service service;
    struct lane *lane;
    struct remote remote;
    struct heartbeat heartbeat;
    bool keeps_deadline; /* that of the fiber also limits the requests */
};
void target_session_deinit(struct target_session *session);

/* Lay `settings` over session->target, and check the result. Credentials that have not changed keep
 * their sealed form. */
enum err target_session_configure(struct io *io, struct target_session *session,
                                  struct gateway *gateway, const struct link_settings *settings,
                                  struct bytes *out_error);
/* Then connect, and set the heartbeat, the target's region, and its kind if that is 0. */
enum err target_session_probe(struct io *io, struct target_session *session,
                              struct gateway *gateway, struct slice storage_class,
                              struct bytes *out_error);
/* Then send a request to the bucket. `action` follows "cannot". */
enum err target_session_call(struct io *io, struct target_session *session, const char *action,
                             struct remote_request request, struct bytes *out_error);
