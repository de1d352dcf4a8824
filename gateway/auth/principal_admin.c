/* See gateway/principal.h: requests of MinIO's admin protocol. */
#include "principal_private.h"

#include "access.h"
#include "caller.h"
#include "gateway/site_key.h"
#include "s3/admin_request.h"

static enum s3_error authenticate(struct io *io, struct context *context, bool accepts_site)
{
    TRY(s3_request_new_admin(&context->exchange->head, &context->failure, &context->request));
    if (s3_request_credential(context->request)->kind != S3_AUTH_V4_HEADER)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "An admin request must have a Signature Version 4 in its headers.");
    /* The User-Agent is not signed, so without this check an upload that was signed for a bucket
     * named minio could be sent as an admin command. */
    if (s3_request_credential(context->request)->region.bytes > 0)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "An admin request must be signed with an empty region.");
    TRY(accepts_site ? access_authenticate_or_site(io, context) : access_authenticate(io, context));
    if (account_is_team(caller_account(context)))
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "MinIO's admin protocol has no accounts; use the IAM API, shale admin "
                           "or the console.");
    if (s3_request_payload(context->request)->mode != S3_PAYLOAD_SIGNED)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "An admin request must sign the SHA-256 of its body.");
    return S3_OK;
}

static enum s3_error find_signer(struct io *io, struct gateway *gateway,
                                 const struct exchange *exchange, bool accepts_site,
                                 struct s3_failure *failure, struct principal **out_principal)
{
    AUTO(principal) principal = principal_new(gateway, exchange);
    principal->exchange.head = exchange->head;
    enum s3_error error = authenticate(io, &principal->context, accepts_site);
    if (access_is_failed_login(error))
        error = access_throttle(io, &principal->context, error);
    if (error != S3_OK)
        return S3_FAIL_SAY(failure, error, "%.*s",
                           SLICE_PRINT(s3_failure_message(&principal->context.failure, error)));
    *out_principal = TAKE(principal);
    return S3_OK;
}

enum s3_error principal_of_admin_request(struct io *io, struct gateway *gateway,
                                         const struct exchange *exchange,
                                         struct s3_failure *failure,
                                         struct principal **out_principal)
{
    return find_signer(io, gateway, exchange, false, failure, out_principal);
}

enum s3_error principal_of_site_request(struct io *io, struct gateway *gateway,
                                        const struct exchange *exchange, struct s3_failure *failure,
                                        struct principal **out_principal, uint64_t *out_key_id)
{
    TRY(find_signer(io, gateway, exchange, true, failure, out_principal));
    const struct context *context = &(*out_principal)->context;
    *out_key_id = context->is_site ? context->key_id : 0;
    return S3_OK;
}

enum s3_error principal_check_body(const struct principal *principal, struct slice body)
{
    uint8_t sha256[DIGEST_SHA256_BYTES];
    digest_sha256(principal->context.gateway->methods, body, sha256);
    if (memcmp(sha256, s3_request_payload(principal->context.request)->sha256, sizeof sha256) != 0)
        return S3_FAIL(S3_X_AMZ_CONTENT_SHA256_MISMATCH, "body of an admin request");
    return S3_OK;
}

enum s3_error principal_find_secret(struct io *io, struct principal *principal,
                                    char out_secret[S3_SECRET_BYTES_MAX + 1])
{
    return access_find_secret(io, &principal->context, out_secret);
}

const char *principal_access_key(const struct principal *principal)
{
    const struct context *context = &principal->context;
    return context->long_term_key[0] != '\0' ? context->long_term_key : context->access_key;
}

bool principal_is_session(const struct principal *principal)
{
    return s3_request_credential(principal->context.request)->session_token.bytes > 0;
}
