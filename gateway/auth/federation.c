/* See gateway/federation.h. */
#include "gateway/federation.h"

#include "directory_sign_in.h"
#include "identity_mapping.h"
#include "session_issue.h"
#include "web_identity.h"

#include <openssl/crypto.h>

/* Hand the context's failure to the caller. */
static enum s3_error finish(struct context *context, enum s3_error error,
                            struct s3_failure *failure)
{
    s3_failure_deinit(failure);
    *failure = context->failure;
    return error;
}

enum s3_error federation_verify_id_token(struct io *io, struct gateway *gateway, unsigned issuer,
                                         struct slice token, struct slice access_token,
                                         const char *nonce, struct s3_failure *failure,
                                         struct external_identity *out_identity)
{
    struct context context = {.gateway = gateway};
    return finish(
        &context,
        web_identity_check_id_token(io, &context, issuer, token, access_token, nonce, out_identity),
        failure);
}

enum s3_error federation_verify_password(struct io *io, struct gateway *gateway,
                                         struct exchange *origin, struct slice name,
                                         struct slice password, struct s3_failure *failure,
                                         struct external_identity *out_identity)
{
    struct context context = {.gateway = gateway, .exchange = origin};
    return finish(&context, directory_sign_in(io, &context, name, password, out_identity), failure);
}

static enum s3_error issue_all(struct io *io, struct context *context,
                               const struct external_identity *identity,
                               const struct federation_receiver *receiver)
{
    struct mapped_users users;
    TRY(identity_map_all(io, context, identity, &users));
    for (uint32_t i = 0; i < users.count; i++) {
        struct issued_credentials credentials;
        struct session session = {
            .expires_ms = receiver->expires_ms,
            .user = slice_of_text(users.of[i].name),
            .user_id = users.of[i].id,
            .kind = SESSION_WEB_IDENTITY,
            .name = SLICE_LITERAL("console"),
            .subject = slice_first(slice_of_text(identity->subject), SESSION_SUBJECT_BYTES_MAX),
        };
        TRY(session_issue(io, context, &session, &credentials));
        receiver->issued(io, receiver->context, users.of[i].name, &credentials);
        OPENSSL_cleanse(&credentials, sizeof credentials);
    }
    return S3_OK;
}

enum s3_error federation_issue_sessions(struct io *io, struct gateway *gateway,
                                        const struct external_identity *identity,
                                        const struct federation_receiver *receiver,
                                        struct s3_failure *failure)
{
    struct context context = {.gateway = gateway};
    return finish(&context, issue_all(io, &context, identity, receiver), failure);
}
