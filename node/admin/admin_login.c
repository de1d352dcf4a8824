/* See admin_login.h. */
#include "admin_login.h"

#include "gateway/login_limiter.h"
#include "runtime/deadline.h"

#include <openssl/crypto.h>

#define METADATA_TIMEOUT_NS (5 * IO_NS_PER_S)

/* The time does not depend on where the secrets differ. */
static bool has_secret(const struct identity *identity, struct slice secret)
{
    return strlen(identity->secret_key) == secret.bytes &&
           CRYPTO_memcmp(identity->secret_key, secret.data, secret.bytes) == 0;
}

static enum err compare_secret(struct io *io, struct node *node, struct slice secret,
                               struct login_attempt *attempt)
{
    struct identity *identity = OPENSSL_secure_zalloc(sizeof *identity);
    if (identity == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    struct slice key = attempt->access_key;
    enum err err = key.bytes == 0 || key.bytes >= sizeof identity->access_key
                       ? ERR_NOT_FOUND
                       : meta_identity_find(io, node_meta_client(node), key, identity);
    attempt->key_exists = err == OK;
    attempt->is_correct = err == OK && has_secret(identity, secret);
    OPENSSL_secure_clear_free(identity, sizeof *identity);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err admin_login(struct io *io, struct node *node, const struct exchange *origin,
                     const struct credentials *credentials, struct principal **out_principal)
{
    SCOPED_TIMEOUT(io, METADATA_TIMEOUT_NS);
    struct login_attempt attempt = {.peer = origin->peer, .access_key = credentials->access_key};
    if (compare_secret(io, node, credentials->secret_key, &attempt) != OK)
        return ERR_TIMEOUT;
    TRY(login_limiter_admit(io, gateway_login_limiter(node_gateway(node)), &attempt));
    enum s3_error error =
        principal_authenticate(io, node_gateway(node), origin, credentials, out_principal);
    if (error == S3_SIGNATURE_DOES_NOT_MATCH) { /* another host has just replaced the secret */
        gateway_forget_access(node_gateway(node));
        error = principal_authenticate(io, node_gateway(node), origin, credentials, out_principal);
    }
    if (error == S3_OK)
        return OK;
    if (error == S3_ACCESS_DENIED)
        return ERR_LOCKED;
    return s3_error_status(error) < 500 ? ERR_PRECONDITION : ERR_TIMEOUT;
}
