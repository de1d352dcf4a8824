/* See gcs_account.h. */
#include "gcs_account.h"

#include "credentials.h"
#include "gcs_call.h"
#include "public_key.h"

#define LIFETIME_MS_MAX (UINT64_C(3600) * 1000)
#define SKEW_MS_MAX (UINT64_C(300) * 1000)
#define SCOPE "https://www.googleapis.com/auth/"
#define REFUSE(failure, ...) S3_FAIL_SAY(failure, S3_INVALID_TOKEN, __VA_ARGS__)

bool gcs_policy_of_scope(struct slice scope, struct slice *out_policy)
{
    bool reads = false;
    while (scope.bytes > 0) { /* the scopes of other services grant nothing here */
        struct slice word = slice_take_field(&scope, ' ');
        if (gcs_list_has(SCOPE "devstorage.full_control " SCOPE "devstorage.read_write " SCOPE
                               "cloud-platform",
                         word)) {
            *out_policy = slice_of(NULL, 0);
            return true;
        }
        reads |= gcs_list_has(SCOPE "devstorage.read_only " SCOPE "cloud-platform.read-only", word);
    }
    *out_policy =
        SLICE_LITERAL("{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Action\":"
                      "[\"s3:Get*\",\"s3:List*\",\"kms:Decrypt\"],\"Resource\":\"*\"}]}");
    return reads;
}

/* --- signatures --- */

struct signed_messages {
    const struct slice *of;
    unsigned count;
    struct slice signature;
};

static enum s3_error verify(struct io *io, struct context *context, const struct identity *key,
                            void *argument)
{
    const struct signed_messages *messages = argument;
    AUTO(public_key) public_key = NULL;
    enum err err = public_key_load(io, context->gateway->options.meta, key, &public_key);
    if (err != ERR_NOT_FOUND)
        TRY(s3_error_from(err, "public key"));
    for (unsigned i = 0; err == OK && i < messages->count; i++)
        if (public_key_verifies(public_key, messages->of[i], messages->signature))
            return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_SIGNATURE_DOES_NOT_MATCH,
                       "The signature does not match the key of this service account.");
}

enum s3_error gcs_account_check(struct io *io, struct context *context, struct slice email,
                                struct context_proof proof, const struct slice *messages,
                                unsigned message_count, struct slice signature)
{
    const uint8_t *at = email.bytes > 0 ? memrchr(email.data, '@', email.bytes) : NULL;
    struct slice access_key = slice_first(email, at != NULL ? (size_t)(at - email.data) : 0);
    return credentials_check_proof(io, context, access_key, proof, verify,
                                   &(struct signed_messages){messages, message_count, signature});
}

/* --- tokens --- */

void gcs_token_deinit(struct gcs_token *token)
{
    web_token_parts_deinit(&token->parts);
}

/* Some clients name the file's token_uri, and others Google's. The host does not matter, because
 * only this cluster knows the key. */
static bool is_token_endpoint(struct slice audience)
{
    struct slice path = SLICE_LITERAL(OAUTH_TOKEN_PATH);
    return gcs_list_has("https://oauth2.googleapis.com/token "
                        "https://accounts.google.com/o/oauth2/token "
                        "https://www.googleapis.com/oauth2/v4/token",
                        audience) ||
           (audience.bytes >= path.bytes &&
            slice_equal(slice_skip(audience, audience.bytes - path.bytes), path));
}

static enum s3_error check_purpose(const struct gcs_token *token, bool is_assertion,
                                   struct s3_failure *failure)
{
    const json_t *claims = token->parts.claims;
    struct slice audience = gcs_member(claims, "aud");
    if (!gcs_is_empty(json_object_get(claims, "sub")) &&
        !slice_equal(gcs_member(claims, "sub"), token->email))
        return REFUSE(failure, "A service account cannot act as another subject.");
    if (is_assertion && (!is_token_endpoint(audience) || token->scope.bytes == 0))
        return REFUSE(failure, "An assertion needs a scope, and the token endpoint as its aud.");
    bool is_for_storage = gcs_is_empty(json_object_get(claims, "aud"))
                              ? token->scope.bytes > 0
                              : slice_equal_text(audience, "https://storage.googleapis.com/");
    if (!is_assertion && !is_for_storage)
        return REFUSE(failure, "A self-signed token needs either a scope, or "
                               "https://storage.googleapis.com/ as its aud.");
    return S3_OK;
}

enum s3_error gcs_token_parse(struct slice text, bool is_assertion, uint64_t now_ms,
                              struct s3_failure *failure, struct gcs_token *token)
{
    struct web_token_parts *parts = &token->parts;
    if (!web_token_split(text, parts))
        return REFUSE(failure, "The token is not a valid JSON Web Token.");
    if (!slice_equal_text(gcs_member(parts->head, "alg"), "RS256") ||
        json_object_get(parts->head, "crit") != NULL)
        return REFUSE(failure, "The token must be signed with RS256, without extensions.");
    token->email = gcs_member(parts->claims, "iss");
    token->scope = gcs_member(parts->claims, "scope");
    TRY(check_purpose(token, is_assertion, failure));
    uint64_t issued_ms = 0;
    uint64_t expires_ms = 0;
    uint64_t not_before_ms = 0;
    if (!web_token_time(parts->claims, "iat", &issued_ms) ||
        !web_token_time(parts->claims, "exp", &expires_ms) ||
        expires_ms > issued_ms + LIFETIME_MS_MAX + SKEW_MS_MAX)
        return REFUSE(failure, "The token needs iat and exp claims at most an hour apart.");
    (void)web_token_time(parts->claims, "nbf", &not_before_ms); /* it is optional */
    if (issued_ms > now_ms + SKEW_MS_MAX || not_before_ms > now_ms + SKEW_MS_MAX)
        return REFUSE(failure, "The token is not valid yet; check the client's clock.");
    return expires_ms > now_ms ? S3_OK : S3_FAIL(S3_EXPIRED_TOKEN, "token of a service account");
}

static enum s3_error check_token(struct io *io, struct context *context,
                                 const struct gcs_token *token)
{
    return gcs_account_check(io, context, token->email,
                             (struct context_proof){.auth_type = AUTH_TYPE_HEADER},
                             &token->parts.signed_text, 1, bytes_slice(&token->parts.signature));
}

enum s3_error gcs_account_grant(struct io *io, struct context *context,
                                const struct oauth_request *request, struct bytes *scope)
{
    AUTO_VALUE(gcs_token) token = {0};
    TRY(gcs_token_parse(oauth_parameter(request, "assertion"), true, io_wall_ms(io),
                        &context->failure, &token));
    bytes_clear(scope); /* only the signed one counts */
    bytes_append(scope, token.scope);
    return check_token(io, context, &token);
}

enum s3_error gcs_account_authenticate(struct io *io, struct context *context)
{
    struct slice bearer = credentials_of_scheme(context, "Bearer");
    return bearer.data != NULL ? gcs_account_check_bearer(io, context, bearer)
                               : credentials_check_header(io, context);
}

enum s3_error gcs_account_check_bearer(struct io *io, struct context *context, struct slice bearer)
{
    if (slice_find(bearer, '.') == bearer.bytes)
        return credentials_check_bearer(io, context, bearer);
    TRY(credentials_require_privacy(context));
    AUTO_VALUE(gcs_token) token = {0};
    TRY(gcs_token_parse(bearer, false, io_wall_ms(io), &context->failure, &token));
    struct slice policy = {0};
    if (token.scope.bytes > 0 && !gcs_policy_of_scope(token.scope, &policy))
        return REFUSE(&context->failure, "The scope of the token does not include storage.");
    if (policy.bytes > 0) /* authentication adds the policy of the key to it */
        TRY(access_limit_session(io, context, policy));
    return check_token(io, context, &token);
}
