/* See session_issue.h. */
#include "session_issue.h"

#include "access.h"
#include "former_access.h"
#include "gateway/cluster_dialect.h"
#include "gateway/permissions.h"
#include "gateway/random_word.h"
#include "gateway/sign_in_options.h"

/* MinIO lets a policy refuse an OpenID sign-in. */
static enum s3_error check_web_identity(struct io *io, struct context *context,
                                        const struct session *session)
{
    struct meta_client *meta = context->gateway->options.meta;
    enum cluster_dialect dialect = DIALECT_UNSET;
    AUTO(permissions) permissions = NULL;
    if (session->kind != SESSION_WEB_IDENTITY ||
        slice_starts_with(session->user, SLICE_LITERAL(PROVIDER_LDAP ":")))
        return S3_OK;
    uint64_t now_ms = io_wall_ms(io);
    uint64_t seconds =
        session->expires_ms > now_ms ? (session->expires_ms - now_ms + 999) / 1000 : 0;
    TRY(s3_error_from(cluster_dialect_find(io, meta, &dialect), "policy dialect"));
    if (dialect == DIALECT_UNSET)
        return S3_OK;
    enum err err = permissions_load(access_view_since(io, context, HORIZON_NONE), session->user,
                                    session->user_id, &permissions);
    if (err == ERR_NOT_FOUND)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "The user or one of its groups is disabled.");
    TRY(s3_error_from(err, "permissions"));
    if (permissions_deny_web_identity(permissions, seconds))
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "A policy denies sts:AssumeRoleWithWebIdentity for this session.");
    return S3_OK;
}

enum s3_error session_issue(struct io *io, struct context *context, struct session *session,
                            struct issued_credentials *out_issued)
{
    AUTO_VALUE(bytes) token = {.max = SESSION_TOKEN_BYTES_MAX};
    TRY(check_web_identity(io, context, session));
    if (session->parent.bytes > 0 && context->key_expires_ms != 0 &&
        context->key_expires_ms < session->expires_ms)
        session->expires_ms = context->key_expires_ms; /* it must not claim to outlive its key */
    out_issued->expires_ms = session->expires_ms;
    random_word(io, out_issued->access_key, ACCESS_KEY_RANDOM_CHARACTERS);
    random_word(io, out_issued->secret_key, SECRET_KEY_RANDOM_CHARACTERS);
    session->access_key = slice_of_text(out_issued->access_key);
    session->secret_key = slice_of_text(out_issued->secret_key);
    session->issued_ms = io_wall_ms(io);
    TRY(access_seal_session(io, context, session, &token));
    assert(!token.overflow);
    memcpy(out_issued->session_token, token.data, token.bytes);
    out_issued->session_token[token.bytes] = '\0';
    return S3_OK;
}
