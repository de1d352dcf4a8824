/* See oauth.h. */
#include "oauth.h"

#include "body.h"
#include "credentials.h"
#include "inner_request.h"
#include "protocol.h"
#include "runtime/deadline.h"

#include <inttypes.h>
#include <openssl/crypto.h>

enum { FORM_BYTES_MAX = 16 << 10, PARAMETERS_MAX = 16, DOCUMENT_BYTES_MAX = 8 << 10 };
#define FORM_NS_MAX (10 * IO_NS_PER_S)

struct oauth_request {
    const struct oauth_endpoint *endpoint;
    struct bytes form, arena;
    struct s3_pair parameters[PARAMETERS_MAX];
    uint32_t parameter_count;
    uint8_t basic[BASIC_BYTES_MAX];
    struct bytes client_id, client_secret, scope, token;
    const char *error; /* the code of §5.2 if the current step fails */
};

static void erase(struct bytes *bytes)
{
    if (bytes->data != NULL)
        OPENSSL_cleanse(bytes->data, bytes->bytes);
    bytes_deinit(bytes);
}

static void oauth_request_deinit(struct oauth_request *request)
{
    erase(&request->form);
    erase(&request->arena);
    erase(&request->client_secret);
    erase(&request->token);
    OPENSSL_cleanse(request->basic, sizeof request->basic);
    bytes_deinit(&request->client_id);
    bytes_deinit(&request->scope);
}

struct slice oauth_parameter(const struct oauth_request *request, const char *name)
{
    for (uint32_t i = 0; i < request->parameter_count; i++)
        if (slice_equal_text(request->parameters[i].name, name))
            return request->parameters[i].value;
    return slice_of(NULL, 0);
}

static enum s3_error refuse(struct context *context, const char *why)
{
    return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST, "%s", why);
}

/* Nobody is known yet, so the form gets a share of the requests and little time. */
static enum s3_error read_form(struct io *io, struct context *context,
                               struct oauth_request *request)
{
    TRY(access_enter_form(io, context));
    enum err err =
        WITH_TIMEOUT(io, FORM_NS_MAX, exchange_read_all(io, context->exchange, &request->form));
    access_leave_form(io, context);
    if (err == ERR_LIMIT)
        return refuse(context, "The form is too long.");
    TRY(body_transport_error(err));
    enum s3_error error =
        s3_uri_split_query(bytes_slice(&request->form), &request->arena, request->parameters,
                           PARAMETERS_MAX, &request->parameter_count);
    static_assert(PARAMETERS_MAX == 16, "the message names the limit");
    if (error != S3_OK)
        return refuse(context, error == S3_INVALID_ARGUMENT
                                   ? "The form has more than 16 parameters."
                                   : "The form has a malformed percent escape.");
    for (uint32_t i = 0; i < request->parameter_count; i++)
        for (uint32_t j = 0; j < i; j++)
            if (slice_equal(request->parameters[i].name, request->parameters[j].name))
                return refuse(context, "A parameter must not be repeated.");
    return S3_OK;
}

/* §2.3.1 has the fields of Basic form-encoded, which many clients omit. Without an escape, a plus
 * sign is therefore taken as it is. */
static void decode_basic_field(struct slice text, struct bytes *out)
{
    if (slice_find(text, '%') < text.bytes && s3_uri_decode(out, text, true) == S3_OK)
        return;
    bytes_clear(out);
    bytes_append(out, text);
}

static enum s3_error authenticate_client(struct io *io, struct context *context,
                                         struct oauth_request *request)
{
    struct slice id = oauth_parameter(request, "client_id");
    struct slice secret = oauth_parameter(request, "client_secret");
    struct slice basic = credentials_of_scheme(context, "Basic");
    if (basic.data != NULL && secret.bytes > 0)
        return refuse(context, "Send the secret either as client_secret or as Basic credentials.");
    request->error = "invalid_client";
    if (basic.data != NULL) {
        TRY(credentials_decode_basic(context, basic, request->basic, &id, &secret));
        decode_basic_field(id, &request->client_id);
        decode_basic_field(secret, &request->client_secret);
        id = bytes_slice(&request->client_id);
        secret = bytes_slice(&request->client_secret);
    }
    return credentials_check_secret(io, context, id, secret);
}

static enum s3_error authenticate(struct io *io, struct context *context,
                                  struct oauth_request *request)
{
    const struct oauth_endpoint *endpoint = request->endpoint;
    struct slice type = oauth_parameter(request, "grant_type");
    if (type.bytes == 0)
        return refuse(context, "The parameter grant_type is missing.");
    if (slice_equal_text(type, "client_credentials"))
        return authenticate_client(io, context, request);
    if (endpoint->grant_type == NULL || !slice_equal_text(type, endpoint->grant_type)) {
        request->error = "unsupported_grant_type";
        return refuse(context, "This grant type is not supported; use client_credentials.");
    }
    request->error = "invalid_grant";
    return endpoint->authenticate(io, context, request, &request->scope);
}

static void respond(struct io *io, struct exchange *exchange, unsigned status,
                    struct bytes *document)
{
    assert(!document->overflow);
    exchange_header_text(exchange, "Content-Type", "application/json");
    exchange_header_text(exchange, "Cache-Control", "no-store");
    exchange_header_text(exchange, "Pragma", "no-cache");
    (void)exchange_respond(io, exchange, status, bytes_slice(document)); /* or the client left */
    erase(document);
}

static enum s3_error handle(struct io *io, struct context *context, void *state)
{
    struct oauth_request *request = state;
    const struct oauth_endpoint *endpoint = request->endpoint;
    /* The metrics and the request log show it as a request for temporary credentials. */
    struct s3_pair action = {.name = SLICE_LITERAL("Action"),
                             .value = SLICE_LITERAL("GetSessionToken")};
    TRY(inner_request_open(
        io, context,
        &(struct inner_request){.method = "POST", .query = &action, .query_count = 1}));
    TRY(credentials_require_privacy(context));
    TRY(read_form(io, context, request));
    bytes_append(&request->scope, oauth_parameter(request, "scope"));
    TRY(authenticate(io, context, request));

    struct slice policy = {0};
    request->error = "invalid_scope";
    if (request->scope.overflow ||
        (request->scope.bytes > 0 &&
         (endpoint->policy_of_scope == NULL ||
          !endpoint->policy_of_scope(bytes_slice(&request->scope), &policy))))
        return refuse(context, "This scope is not supported.");
    uint64_t now_ms = io_wall_ms(io);
    uint64_t expires_ms = 0;
    TRY(credentials_issue_bearer(io, context, policy, &request->token, &expires_ms));
    /* Hadoop requires expires_in, as an integer. */
    struct bytes document = {.max = DOCUMENT_BYTES_MAX};
    bytes_append_format(
        &document,
        "{\"access_token\":\"%.*s\",\"token_type\":\"Bearer\",\"expires_in\":%" PRIu64 "}",
        SLICE_PRINT(bytes_slice(&request->token)),
        expires_ms > now_ms ? (expires_ms - now_ms) / 1000 : 0);
    respond(io, context->exchange, 200, &document);
    return S3_OK;
}

static void respond_error(struct io *io, struct context *context, void *state, enum s3_error error)
{
    const struct oauth_request *request = state;
    struct exchange *exchange = context->exchange;
    unsigned status = s3_error_status(error);
    const char *code = status == 503   ? "temporarily_unavailable"
                       : status >= 500 ? "server_error"
                                       : request->error;
    if (status < 500)
        status = strcmp(code, "invalid_client") == 0 ? 401 : 400;
    if (status == 401)
        exchange_header_text(exchange, "WWW-Authenticate", "Basic realm=\"shale\"");
    if (status == 503)
        exchange_header_text(exchange, "Retry-After", "1");
    struct bytes document = {.max = DOCUMENT_BYTES_MAX};
    bytes_append_format(&document, "{\"error\":\"%s\",\"error_description\":\"", code);
    struct slice message = s3_failure_message(&context->failure, error);
    for (size_t i = 0; i < message.bytes; i++) { /* §5.2 allows only these characters */
        uint8_t c = message.data[i];
        bytes_append_byte(&document, c >= ' ' && c <= '~' && c != '"' && c != '\\' ? c : '?');
    }
    bytes_append_text(&document, "\"}");
    respond(io, exchange, status, &document);
}

bool oauth_serve(struct io *io, struct gateway *gateway, struct exchange *exchange,
                 const struct oauth_endpoint *endpoint)
{
    if (!slice_equal_text(exchange->head.method, "POST") ||
        !slice_equal_text(exchange->head.target, OAUTH_TOKEN_PATH))
        return false;
    struct protocol protocol = {
        .name = endpoint->protocol, .handle = handle, .respond_error = respond_error};
    AUTO_VALUE(oauth_request)
    request = {
        .endpoint = endpoint,
        .form.max = FORM_BYTES_MAX,
        .arena.max = FORM_BYTES_MAX + 1,
        .client_id.max = BASIC_BYTES_MAX,
        .client_secret.max = BASIC_BYTES_MAX,
        .scope.max = FORM_BYTES_MAX,
        .token.max = BEARER_BYTES_MAX,
        .error = "invalid_request",
    };
    protocol_serve(io, gateway, exchange, &protocol, &request);
    return true;
}
