/* See gateway/scrape_token.h. */
#include "gateway/scrape_token.h"

#include "credentials.h"
#include "principal_private.h"
#include "s3/json_fields.h"
#include "s3/policy_admin.h"
#include "s3/web_token.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

static enum s3_error verify(struct io *io, struct context *context, const struct identity *key,
                            void *argument)
{
    const struct web_token_parts *token = argument;
    struct slice algorithm = slice_of_text(text_of(token->head, "alg"));
    const EVP_MD *digest = slice_equal_text(algorithm, "HS512")   ? EVP_sha512()
                           : slice_equal_text(algorithm, "HS384") ? EVP_sha384()
                           : slice_equal_text(algorithm, "HS256") ? EVP_sha256()
                                                                  : NULL;
    uint8_t expected[EVP_MAX_MD_SIZE];
    unsigned bytes = 0;
    bool is_correct =
        digest != NULL &&
        HMAC(digest, key->secret_key, (int)strlen(key->secret_key), token->signed_text.data,
             token->signed_text.bytes, expected, &bytes) != NULL &&
        token->signature.bytes == bytes &&
        CRYPTO_memcmp(expected, token->signature.data, bytes) == 0;
    TRY(access_count_sign_in(io, context, slice_of_text(key->access_key), true, is_correct));
    return is_correct ? S3_OK : S3_FAIL(S3_SIGNATURE_DOES_NOT_MATCH, "signature of a scrape token");
}

/* Both limits are optional (RFC 7519 §4.1). */
static bool is_current(const json_t *claims, uint64_t now_ms)
{
    uint64_t ms = 0;
    return (json_object_get(claims, "exp") == NULL ||
            (web_token_time(claims, "exp", &ms) && now_ms < ms)) &&
           (json_object_get(claims, "nbf") == NULL ||
            (web_token_time(claims, "nbf", &ms) && now_ms >= ms));
}

static enum s3_error authenticate(struct io *io, struct context *context, struct slice header)
{
    AUTO_VALUE(web_token_parts) token = {0};
    struct slice scheme = slice_take_field(&header, ' ');
    if (!slice_equal_nocase(scheme, SLICE_LITERAL("Bearer")) ||
        !web_token_split(slice_trim(header), &token) ||
        !slice_equal_text(slice_of_text(text_of(token.claims, "iss")), "prometheus") ||
        !is_current(token.claims, io_wall_ms(io)))
        return S3_FAIL(S3_INVALID_TOKEN, "malformed or expired scrape token");
    TRY(s3_request_new(&context->exchange->head, &context->gateway->options.s3, &context->failure,
                       &context->request));
    enum s3_error error = credentials_check_proof(
        io, context, slice_of_text(text_of(token.claims, "sub")),
        (struct context_proof){.auth_type = AUTH_TYPE_HEADER}, verify, &token);
    return access_is_failed_login(error) ? access_throttle(io, context, error) : error;
}

enum s3_error scrape_token_authorize(struct io *io, struct gateway *gateway,
                                     const struct exchange *exchange)
{
    const struct s3_header *header = s3_head_find(&exchange->head, "authorization");
    if (header == NULL)
        return S3_FAIL(S3_ACCESS_DENIED, "scrape without a token");
    AUTO(principal) principal = principal_new(gateway, exchange);
    AUTO_VALUE(access_decision) decision = {0};
    struct access_question question = {.action = s3_admin_action_name(ADMIN_PROMETHEUS)};
    TRY(authenticate(io, &principal->context, header->value));
    TRY(principal_decide(io, principal, &question, &decision));
    return decision.allowed ? S3_OK
                            : S3_FAIL(S3_ACCESS_DENIED, "scrape without %s", question.action);
}
