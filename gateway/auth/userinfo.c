/* See userinfo.h. */
#include "userinfo.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/fetch.h"
#include "gateway/key_document.h"
#include "s3/web_claims.h"

#include <ctype.h>

enum { RESPONSE_BYTES_MAX = 256 << 10 };

#define REFUSE(failure, ...) S3_FAIL_SAY(failure, S3_INVALID_IDENTITY_TOKEN, __VA_ARGS__)

static bool is_token(struct slice text)
{
    for (size_t i = 0; i < text.bytes; i++)
        if (!isgraph(text.data[i]))
            return false;
    return text.bytes > 0 && text.bytes <= WEB_TOKEN_BYTES_MAX;
}

static enum s3_error fail_unavailable(const struct issuer_options *options, const char *cause,
                                      struct s3_failure *failure)
{
    log_warn("gateway: cannot read UserInfo through %s: %s", options->discovery, cause);
    return S3_FAIL_SAY(failure, S3_SERVICE_UNAVAILABLE,
                       "The UserInfo endpoint of the identity provider %s is unavailable.",
                       options->name);
}

enum s3_error userinfo_complete(struct io *io, struct lane *lane,
                                const struct issuer_options *options, struct slice access_token,
                                json_t *claims, struct s3_failure *failure)
{
    AUTO_STRING url = NULL;
    AUTO_VALUE(fetch_response) response = {.body.max = RESPONSE_BYTES_MAX};
    char reason[WEB_KEYS_REASON_BYTES];
    if (!is_token(access_token))
        return REFUSE(failure,
                      "The provider's UserInfo claims need a valid WebIdentityAccessToken.");
    if (key_document_discover(io, lane, options, "userinfo_endpoint", &url, reason) != OK)
        return fail_unavailable(options, reason, failure);
    AUTO_STRING authorization = mem_format("Bearer %.*s", SLICE_PRINT(access_token));
    struct fetch_request request = {.url = url,
                                    .ca_path = options->ca,
                                    .allows_http = options->is_development,
                                    .authorization = authorization};
    if (fetch(io, lane, &request, &response) != OK)
        return fail_unavailable(options, response.cause, failure);
    if (response.status == 400 || response.status == 401 || response.status == 403)
        return REFUSE(failure, "The provider's UserInfo endpoint refuses the access token.");
    json_auto_t *userinfo =
        json_loadb((const char *)response.body.data, response.body.bytes, 0, NULL);
    if (response.status != 200 || !json_is_object(userinfo))
        return fail_unavailable(options, "the response is an error, or not a JSON object", failure);
    if (!json_equal(json_object_get(userinfo, "sub"), json_object_get(claims, "sub"))) /* §5.3.2 */
        return REFUSE(failure, "The access token belongs to another subject.");
    web_claims_complete(claims, userinfo);
    return S3_OK;
}
