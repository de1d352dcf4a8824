/* See admin_sessions.h. */
#include "admin_sessions.h"

#include "admin_json.h"
#include "base/log.h"
#include "base/mem.h"
#include "gateway/random_word.h"
#include "runtime/deadline.h"

#include <openssl/crypto.h>

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

struct admin_result admin_end_session(struct io *io, struct node *node,
                                      const struct revocation *revocation)
{
    enum err err = WITH_DETACHED_TIMEOUT(io, METADATA_TIMEOUT_NS,
                                         revocation_add(io, node_meta_client(node), revocation));
    gateway_forget_access(node_gateway(node));
    if (err == OK) {
        log_info("admin: session revoked session=%.*s", SLICE_PRINT(revocation->session));
        return admin_ok(json_object());
    }
    if (err == ERR_LIMIT)
        return admin_error(409,
                           "cannot revoke the session: too many are revoked already; remove the "
                           "key that requested it, or disable its user");
    return admin_error(503, "cannot revoke the session: the metadata is unavailable; retry when "
                            "the cluster has a quorum");
}

/* OK: it is a long-term key. */
static enum err find_key(struct io *io, struct node *node, struct slice access_key)
{
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    if (key == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err = meta_identity_find(io, node_meta_client(node), access_key, key);
    OPENSSL_secure_clear_free(key, sizeof *key);
    return err;
}

/* Sessions are not stored, so only what cannot be one is refused. */
struct admin_result admin_revoke_session(struct io *io, const struct admin_call *call)
{
    static const char action[] = "revoke the session";
    struct revocation revocation = {.session = admin_query_text(call->query, "session")};
    AUTO_STRING text = slice_to_text(revocation.session);
    if (revocation.session.bytes != ACCESS_KEY_RANDOM_CHARACTERS ||
        !is_random_word(text, ACCESS_KEY_RANDOM_CHARACTERS))
        return admin_failure(
            400, action,
            "expected the access key of temporary credentials, which has %d capital "
            "letters and digits",
            ACCESS_KEY_RANDOM_CHARACTERS);
    enum err err = find_key(io, call->node, revocation.session);
    if (err == ERR_NOT_FOUND)
        return admin_end_session(io, call->node, &revocation);
    if (err == OK)
        return admin_failure(
            400, action, "this is a long-term access key; remove it with `shale admin key remove`");
    return admin_failure_of(action, err);
}
