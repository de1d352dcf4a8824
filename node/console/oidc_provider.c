/* See oidc_provider.h. */
#include "oidc_provider.h"

#include "base/mem.h"
#include "base/text.h"
#include "gateway/fetch.h"
#include "s3/uri.h"
#include "ticket.h"

#include <jansson.h>
#include <openssl/sha.h>
#include <stdio.h>

enum { CALLS_MAX = 64, RESPONSE_BYTES_MAX = 256 << 10, URL_BYTES_MAX = 16 << 10 };
#define DISCOVERY_NS_MAX (300 * IO_NS_PER_S) /* then it is read again */

struct oidc_provider {
    struct issuer_options options;
    struct lane *lane;
    uint32_t call_count;
    char *authorization_endpoint, *token_endpoint; /* NULL until they are discovered */
    uint64_t discovered_ns;
};

enum err oidc_provider_new(struct io *io, const struct issuer_options *options,
                           struct oidc_provider **out_provider)
{
    struct lane *lane = NULL;
    TRY(lane_new(io, "oidc", 1, &lane));
    *out_provider = mem_new(struct oidc_provider);
    **out_provider = (struct oidc_provider){.options = *options, .lane = lane};
    return OK;
}

void oidc_provider_free(struct oidc_provider *provider)
{
    if (provider == NULL)
        return;
    assert(provider->call_count == 0);
    lane_free(provider->lane);
    mem_free(provider->authorization_endpoint);
    mem_free(provider->token_endpoint);
    mem_free(provider);
}

/* --- requests --- */

struct reply {
    unsigned status;
    json_t *json; /* NULL: the body is not JSON */
};

static void reply_deinit(struct reply *reply)
{
    json_decref(reply->json);
}

static const char *member(const struct reply *reply, const char *name)
{
    const char *text = json_string_value(json_object_get(reply->json, name));
    return text != NULL ? text : "";
}

/* The cause goes to the log, and may quote the provider. */
static enum err fail(enum err err, char cause[OIDC_CAUSE_BYTES], const char *what,
                     const char *detail)
{
    (void)snprintf(cause, OIDC_CAUSE_BYTES, "%s%s", what, detail); /* a long one is cut */
    for (char *c = cause; *c != '\0'; c++)
        if ((uint8_t)*c < ' ' || (uint8_t)*c > '~')
            *c = '?';
    return err;
}

static enum err call(struct io *io, struct oidc_provider *provider,
                     const struct fetch_request *request, struct reply *out_reply,
                     char cause[OIDC_CAUSE_BYTES])
{
    AUTO_VALUE(fetch_response) response = {.body = {.max = RESPONSE_BYTES_MAX}};
    if (provider->call_count == CALLS_MAX)
        return fail(ERR_BUSY, cause, "too many sign-ins are in progress", "");
    provider->call_count++;
    enum err err = fetch(io, provider->lane, request, &response);
    provider->call_count--;
    if (err != OK)
        return fail(ERR_IO, cause, "the identity provider is unreachable: ", response.cause);
    *out_reply = (struct reply){
        .status = response.status,
        .json = json_loadb((const char *)response.body.data, response.body.bytes, 0, NULL),
    };
    return OK;
}

/* --- discovery --- */

static enum err read_discovery(struct io *io, struct oidc_provider *provider,
                               char cause[OIDC_CAUSE_BYTES])
{
    struct slice base = issuer_url(&provider->options);
    base.bytes -= base.data[base.bytes - 1] == '/';
    AUTO_STRING url = mem_format("%.*s/.well-known/openid-configuration", SLICE_PRINT(base));
    AUTO_VALUE(reply) reply = {0};
    struct fetch_request request = {
        .url = provider->options.discovery != NULL ? provider->options.discovery : url,
        .ca_path = provider->options.ca,
        .allows_http = provider->options.is_development};
    TRY(call(io, provider, &request, &reply, cause));
    const char *authorization = member(&reply, "authorization_endpoint");
    const char *token = member(&reply, "token_endpoint");
    if (reply.status != 200 || !json_is_object(reply.json))
        return fail(ERR_IO, cause, "the identity provider has no discovery document", "");
    struct slice issuer = slice_of_text(member(&reply, "issuer"));
    if (!issuer_accepts(&provider->options, issuer, issuer))
        return fail(ERR_IO, cause, "the configured issuer differs from the provider's issuer, ",
                    member(&reply, "issuer"));
    if (!fetch_url_is_usable(authorization, request.allows_http) ||
        !fetch_url_is_usable(token, request.allows_http))
        return fail(ERR_IO, cause,
                    "the identity provider has no HTTPS authorization and token endpoints", "");
    mem_free(provider->authorization_endpoint);
    mem_free(provider->token_endpoint);
    provider->authorization_endpoint = mem_format("%s", authorization);
    provider->token_endpoint = mem_format("%s", token);
    provider->discovered_ns = io_now_ns(io);
    return OK;
}

/* Known endpoints stay in use if the document cannot be read again. */
static enum err discover(struct io *io, struct oidc_provider *provider,
                         char cause[OIDC_CAUSE_BYTES])
{
    if (provider->token_endpoint == NULL)
        return read_discovery(io, provider, cause);
    if (io_now_ns(io) - provider->discovered_ns > DISCOVERY_NS_MAX) {
        provider->discovered_ns = io_now_ns(io);
        (void)read_discovery(io, provider, cause); /* see above */
    }
    return OK;
}

/* --- the flow --- */

static void add_parameter(struct bytes *url, const char *name, struct slice value)
{
    bool is_first = slice_find(bytes_slice(url), '?') == url->bytes;
    bytes_append_format(url, "%c%s=", is_first ? '?' : '&', name);
    s3_uri_encode(url, value, false);
}

static void add_scopes(struct bytes *url, const char *list)
{
    add_parameter(url, "scope", SLICE_LITERAL("openid"));
    for (struct slice rest = slice_of_text(list); rest.bytes > 0;) {
        struct slice scope = slice_trim(slice_take_field(&rest, ','));
        if (scope.bytes == 0 || slice_equal_text(scope, "openid"))
            continue;
        bytes_append_text(url, "%20");
        s3_uri_encode(url, scope, false);
    }
}

enum err oidc_authorization_url(struct io *io, struct oidc_provider *provider,
                                const struct oidc_flow *flow, char **out_url,
                                char cause[OIDC_CAUSE_BYTES])
{
    AUTO_VALUE(bytes) url = {.max = URL_BYTES_MAX};
    uint8_t digest[SHA256_DIGEST_LENGTH];
    TRY(discover(io, provider, cause));
    (void)SHA256(flow->verifier.data, flow->verifier.bytes, digest); /* it returns `digest` */
    AUTO_STRING challenge = ticket_base64url(slice_of(digest, sizeof digest));
    bytes_append_text(&url, provider->authorization_endpoint);
    add_parameter(&url, "response_type", SLICE_LITERAL("code"));
    add_scopes(&url, provider->options.scopes);
    add_parameter(&url, "client_id", slice_of_text(provider->options.client_id));
    add_parameter(&url, "redirect_uri", flow->redirect_uri);
    add_parameter(&url, "state", flow->state);
    add_parameter(&url, "nonce", flow->nonce);
    add_parameter(&url, "code_challenge", slice_of_text(challenge));
    add_parameter(&url, "code_challenge_method", SLICE_LITERAL("S256"));
    if (url.overflow)
        return fail(ERR_IO, cause, "the URL of the identity provider is too long", "");
    *out_url = slice_to_text(bytes_slice(&url));
    return OK;
}

/* RFC 6749 §2.3.1; NULL for a public client. Release it with mem_free. */
static char *client_authorization(const struct issuer_options *options)
{
    if (options->client_secret == NULL)
        return NULL;
    size_t bytes = 3 * (strlen(options->client_id) + strlen(options->client_secret)) + 1;
    AUTO_VALUE(bytes) pair = {.max = bytes};
    AUTO_VALUE(bytes) value = {.max = 2 * bytes + 16};
    s3_uri_encode(&pair, slice_of_text(options->client_id), false);
    bytes_append_byte(&pair, ':');
    s3_uri_encode(&pair, slice_of_text(options->client_secret), false);
    bytes_append_text(&value, "Basic ");
    text_base64(&value, bytes_slice(&pair));
    return slice_to_text(bytes_slice(&value));
}

enum err oidc_redeem_code(struct io *io, struct oidc_provider *provider,
                          const struct oidc_flow *flow, struct slice code, char **out_id_token,
                          char **out_access_token, char cause[OIDC_CAUSE_BYTES])
{
    TRY(discover(io, provider, cause));
    AUTO_STRING url = mem_format("%s", provider->token_endpoint); /* another call may replace it */
    AUTO_STRING authorization = client_authorization(&provider->options);
    AUTO_VALUE(reply) reply = {0};
    const struct fetch_field form[] = {
        {"grant_type", SLICE_LITERAL("authorization_code")},
        {"code", code},
        {"redirect_uri", flow->redirect_uri},
        {"code_verifier", flow->verifier},
        {"client_id", slice_of_text(provider->options.client_id)}, /* of a public client only */
    };
    struct fetch_request request = {
        .url = url,
        .ca_path = provider->options.ca,
        .allows_http = provider->options.is_development,
        .form = form,
        .form_count = (unsigned)(sizeof form / sizeof form[0]) - (authorization != NULL),
        .authorization = authorization,
    };
    TRY(call(io, provider, &request, &reply, cause));
    const char *error = member(&reply, "error");
    if (reply.status != 200 && error[0] != '\0')
        return fail(strcmp(error, "invalid_grant") == 0 ? ERR_PRECONDITION : ERR_IO, cause,
                    "the identity provider responded with ", error);
    if (reply.status != 200 || member(&reply, "id_token")[0] == '\0')
        return fail(ERR_IO, cause, "the identity provider returned no ID token", "");
    *out_access_token = mem_format("%s", member(&reply, "access_token"));
    *out_id_token = mem_format("%s", member(&reply, "id_token"));
    return OK;
}
