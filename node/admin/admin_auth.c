/* See admin_auth.h. */
#include "admin_auth.h"

#include "admin_guard.h"
#include "admin_json.h"
#include "admin_login.h"
#include "base/hash.h"
#include "base/log.h"
#include "gateway/http.h"
#include "gateway/login_limiter.h"
#include "runtime/deadline.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>

#define METADATA_TIMEOUT_NS (5 * IO_NS_PER_S)
#define WARNING_INTERVAL_NS IO_NS_PER_S

/* --- local callers --- */

bool admin_is_local_caller(const struct exchange *exchange)
{
    return slice_starts_with(exchange->peer, SLICE_LITERAL(HTTP_TRUSTED_PEER_PREFIX));
}

bool admin_is_local_administrator(const struct admin_auth *auth, const struct exchange *exchange,
                                  struct admin_caller *caller)
{
    if (auth->requires_credentials || !admin_is_local_caller(exchange))
        return false;
    /* It fits. */
    (void)snprintf(caller->name, sizeof caller->name, "%.*s", SLICE_PRINT(exchange->peer));
    return true;
}

/* --- credentials --- */

static uint64_t fingerprint(const struct identity *root)
{
    uint64_t hashes[] = {hash64_of(slice_of_text(root->access_key)),
                         hash64_of(slice_of_text(root->secret_key))};
    return hash64_of(slice_of(hashes, sizeof hashes)) | 1;
}

enum err admin_recheck_administrator(struct io *io, struct node *node,
                                     const struct admin_caller *caller)
{
    assert(caller->principal == NULL);
    if (caller->root_fingerprint == 0)
        return OK;
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    if (root == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err = meta_identity_root(io, node_meta_client(node), root);
    if (err == OK && fingerprint(root) != caller->root_fingerprint)
        err = FAIL(ERR_PRECONDITION, "the root credentials were replaced");
    OPENSSL_secure_clear_free(root, sizeof *root);
    return err;
}

/* Root's access key can contain a colon. */
static bool names_key(struct slice given, struct slice access_key)
{
    return slice_starts_with(given, access_key) &&
           slice_starts_with(slice_skip(given, access_key.bytes), SLICE_LITERAL(":"));
}

/* Right and wrong passwords reach the limiter by the same steps, or the right one of many
 * concurrent guesses would overtake the others. Callers whom the kernel vouches for are exempt, so
 * that no client on the loopback interface can lock them out. */
static enum err admit_root(struct io *io, struct node *node, struct exchange *exchange,
                           const struct exchange *origin, const struct identity *root)
{
    struct login_attempt attempt = {
        .peer = origin->peer,
        .access_key = slice_of_text(root->access_key),
        .key_exists = true,
        .is_correct = admin_guard_knows(exchange, root->access_key, root->secret_key),
    };
    if (admin_is_local_caller(exchange))
        return attempt.is_correct ? OK : FAIL(ERR_PRECONDITION, "wrong credentials");
    return login_limiter_check(io, gateway_login_limiter(node_gateway(node)), &attempt);
}

/* Reads the root identity for every request, because any host can replace it at any time.
 * ERR_NOT_FOUND: `given` names another key. */
static enum err verify_root(struct io *io, struct node *node, struct exchange *exchange,
                            const struct exchange *origin, struct slice given,
                            struct admin_caller *caller)
{
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    if (root == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err =
        WITH_TIMEOUT(io, METADATA_TIMEOUT_NS, meta_identity_root(io, node_meta_client(node), root));
    if (err == OK)
        err = names_key(given, slice_of_text(root->access_key))
                  ? admit_root(io, node, exchange, origin, root)
                  : ERR_NOT_FOUND;
    if (err == OK)
        (void)snprintf(caller->name, sizeof caller->name, "root:%s",
                       root->access_key); /* it fits */
    caller->root_fingerprint = err == OK ? fingerprint(root) : 0;
    OPENSSL_secure_clear_free(root, sizeof *root);
    if (err == ERR_PRECONDITION && !admin_is_local_caller(exchange))
        TRY(login_limiter_throttle(io, gateway_login_limiter(node_gateway(node)), origin->peer));
    return err;
}

/* `given` is ACCESS_KEY:SECRET. */
static enum err verify_user(struct io *io, struct node *node, const struct exchange *origin,
                            struct slice given, struct admin_caller *caller)
{
    struct credentials key = {.access_key = slice_first(given, slice_find(given, ':'))};
    key.secret_key = slice_skip(given, key.access_key.bytes + 1);
    enum err err = admin_login(io, node, origin, &key, &caller->principal);
    if (err == OK)
        admin_caller_describe(caller, origin->peer, key.access_key);
    return err == ERR_LOCKED ? ERR_PRECONDITION : err;
}

/* ERR_PRECONDITION: the credentials are wrong. ERR_LIMIT: too many attempts have failed. */
static enum err verify_credentials(struct io *io, struct node *node, struct exchange *exchange,
                                   const struct exchange *origin, struct admin_caller *caller)
{
    uint8_t given[ADMIN_CREDENTIALS_BYTES_MAX];
    size_t bytes = 0;
    enum err err = admin_guard_decode(exchange, given, &bytes)
                       ? verify_root(io, node, exchange, origin, slice_of(given, bytes), caller)
                       : FAIL(ERR_PRECONDITION, "malformed credentials");
    admin_guard_erase(exchange);
    if (err == ERR_NOT_FOUND)
        err = verify_user(io, node, origin, slice_of(given, bytes), caller);
    OPENSSL_cleanse(given, sizeof given);
    return err;
}

static void warn_rejected(struct io *io, struct admin_auth *auth, const struct admin_caller *caller)
{
    auth->rejected_count++;
    if (io_now_ns(io) < auth->next_warning_ns)
        return;
    log_warn("admin: wrong credentials rejected source=%s count=%" PRIu64, caller->source,
             auth->rejected_count);
    auth->rejected_count = 0;
    auth->next_warning_ns = io_now_ns(io) + WARNING_INTERVAL_NS;
}

static void challenge(struct io *io, struct exchange *exchange, const char *message)
{
    exchange_header_text(exchange, "WWW-Authenticate", "Basic realm=\"shale\", charset=\"UTF-8\"");
    admin_respond_error(io, exchange, 401, message);
}

static bool check_credentials(struct io *io, struct admin_auth *auth, struct node *node,
                              struct exchange *exchange, const struct exchange *origin,
                              struct admin_caller *caller)
{
    if (s3_head_find(&exchange->head, "Authorization") == NULL) {
        challenge(io, exchange,
                  auth->requires_credentials
                      ? "cannot authenticate: this listener requires the root credentials or the "
                        "key of a user with admin rights; set "
                        "SHALE_ROOT_USER and SHALE_ROOT_PASSWORD, or use curl -u USER:PASSWORD"
                      : "cannot authenticate: this request requires the root credentials or the "
                        "key of a user with admin rights; set "
                        "SHALE_ROOT_USER and SHALE_ROOT_PASSWORD, use curl -u USER:PASSWORD, or "
                        "run shale admin on the server's host as root or as the server's user");
        return false;
    }
    enum err err = verify_credentials(io, node, exchange, origin, caller);
    if (err == ERR_PRECONDITION) {
        warn_rejected(io, auth, caller);
        challenge(io, exchange,
                  "cannot authenticate: these are not the current root credentials, nor the key of "
                  "an enabled user");
    } else if (err == ERR_LIMIT) {
        warn_rejected(io, auth, caller);
        exchange_header_format(exchange, "Retry-After", "%d", LOGIN_KEY_INTERVAL_MS / 1000);
        admin_respond_error(io, exchange, 429,
                            "cannot authenticate: too many attempts from this address have failed; "
                            "check the access key and the secret key, and retry in 30 seconds");
    } else if (err != OK) {
        admin_respond_error(io, exchange, 503,
                            "cannot verify the credentials: the metadata is unavailable; retry "
                            "when the cluster has a quorum");
    }
    return err == OK;
}

bool admin_authenticate(struct io *io, struct admin_auth *auth, struct node *node,
                        struct exchange *exchange, struct admin_caller *out_caller)
{
    struct forwarded_client client;
    enum err found = forwarded_find_client(auth->proxies, exchange->peer, &exchange->head, &client);
    bool forwarded = found == OK;
    struct slice source = forwarded                         ? slice_of_text(client.peer)
                          : admin_is_local_caller(exchange) ? SLICE_LITERAL(HTTP_LOCAL_PEER)
                                                            : exchange->peer;
    /* It fits. */
    (void)snprintf(out_caller->source, sizeof out_caller->source, "%.*s", SLICE_PRINT(source));
    /* The request as policy conditions see it. */
    struct exchange origin = {
        .head = exchange->head,
        .peer = source,
        .tls_version = forwarded ? NULL : exchange->tls_version,
        .request_id = exchange->request_id,
    };
    origin.head.tls =
        forwarded ? client.tls : exchange->head.tls || admin_is_local_caller(exchange);
    /* A client must not pass for its proxy in a condition by sending a malformed header. */
    if (found != OK && found != ERR_NOT_FOUND) {
        origin.peer = SLICE_LITERAL("unknown:0");
        origin.head.tls = false;
    }
    return admin_is_local_administrator(auth, exchange, out_caller) ||
           check_credentials(io, auth, node, exchange, &origin, out_caller);
}

void admin_caller_describe(struct admin_caller *caller, struct slice peer, struct slice access_key)
{
    bool is_root = principal_is_root(caller->principal);
    /* Both fit. */
    (void)snprintf(caller->name, sizeof caller->name, "%s%s:%.*s",
                   is_root ? "root" : "user:", principal_user(caller->principal),
                   SLICE_PRINT(access_key));
    (void)snprintf(caller->source, sizeof caller->source, "%.*s", SLICE_PRINT(peer));
}

void admin_caller_deinit(struct admin_caller *caller)
{
    principal_free(TAKE(caller->principal));
}
