/* Signing in through OpenID Connect: the authorization code flow with PKCE, state and nonce.
 *
 * The server keeps nothing between the two steps, so they can reach different hosts. The browser
 * that began holds the flow as a ticket, which never appears in a URL. A code that was stolen, or
 * planted in another browser, is useless without it. */
#include "base/codec.h"
#include "base/mem.h"
#include "console_request.h"
#include "gateway/federation.h"

enum {
    FLOW_VERSION = 1,
    FLOW_MS_MAX = 15 * 60 * 1000,
    WORD_CHARACTERS = 43, /* 32 bytes in base64url, as RFC 7636 §4.1 recommends */
    REDIRECT_BYTES_MAX = 1024,
    CODE_BYTES_MAX = 4096,
};

static void code_flow(struct codec *codec, struct oidc_flow *flow, uint64_t *expires_ms)
{
    codec_version(codec, FLOW_VERSION);
    codec_u64(codec, expires_ms);
    codec_slice(codec, &flow->redirect_uri, REDIRECT_BYTES_MAX);
    codec_slice(codec, &flow->state, WORD_CHARACTERS);
    codec_slice(codec, &flow->nonce, WORD_CHARACTERS);
    codec_slice(codec, &flow->verifier, WORD_CHARACTERS);
    /* Absent for the default provider, so that hosts of older releases can finish its flows. */
    if (codec_reading(codec) ? codec->in.rest.bytes > 0 : flow->provider.bytes > 0)
        codec_slice(codec, &flow->provider, PROVIDER_NAME_BYTES_MAX);
}

/* The number of the provider with that name and a client; otherwise it has responded. */
static bool find_provider(struct io *io, const struct console_request *request, struct slice name,
                          unsigned *out_issuer)
{
    const struct console *console = request->console;
    for (unsigned i = 0; i < ISSUERS_MAX; i++) {
        *out_issuer = i;
        if (console->oidc[i] != NULL &&
            (name.bytes > 0 ? slice_equal_text(name, console->options.sign_in->issuers[i].name)
                            : i == 0))
            return true;
    }
    return console_refuse(io, request, 404,
                          "cannot sign in: this OpenID Connect provider is not configured; start "
                          "the server with --web-identity-client-id");
}

static bool refuse(struct io *io, const struct console_request *request, unsigned status,
                   const char *cause)
{
    session_warn_failed(io, request, cause);
    return console_refuse(io, request, status, "cannot sign in: %s", cause);
}

static unsigned status_of(enum err err)
{
    return err == ERR_PRECONDITION ? 401 : err == ERR_BUSY ? 503 : 502;
}

/* --- the first step --- */

static char *new_word(struct io *io)
{
    uint8_t random[32];
    io_random(io, random, sizeof random);
    return ticket_base64url(slice_of(random, sizeof random));
}

static void respond_start(struct io *io, const struct console_request *request,
                          struct oidc_flow *flow, const char *url)
{
    AUTO_VALUE(bytes) payload = {.max = TICKET_PAYLOAD_BYTES_MAX};
    uint64_t expires_ms = io_wall_ms(io) + FLOW_MS_MAX;
    struct codec codec = codec_writer(&payload);
    code_flow(&codec, flow, &expires_ms);
    assert(!payload.overflow);
    AUTO_STRING ticket = ticket_seal(&request->key, TICKET_OIDC_FLOW, bytes_slice(&payload));
    admin_respond_json(io, request->exchange, 200,
                       json_pack("{s:s, s:s}", "url", url, "flow", ticket));
}

/* `page` is the URL of the console. Release the result with mem_free. */
static char *redirect_uri_of(const struct issuer_options *options, const char *page)
{
    const char *wanted = options->redirect_uri != NULL ? options->redirect_uri : page;
    if (wanted == page || strstr(wanted, "://") != NULL)
        return mem_format("%s", wanted);
    const char *last = NULL;
    for (const char *at = page; (at = strstr(at, "/console/")) != NULL; at++)
        last = at;
    return last != NULL ? mem_format("%.*s/%s", (int)(last - page), page, wanted)
                        : mem_format("%s", page);
}

/* Only the browser knows the console's public URL. The provider accepts only registered ones. */
void console_start_oidc(struct io *io, struct console_request *request)
{
    const char *page = NULL;
    const char *name = "";
    unsigned issuer = 0;
    if (!console_unpack(io, request, request->body, "{s:s, s?s}", "redirect_uri", &page, "provider",
                        &name) ||
        !find_provider(io, request, slice_of_text(name), &issuer))
        return;
    AUTO_STRING redirect =
        redirect_uri_of(&request->console->options.sign_in->issuers[issuer], page);
    if (strlen(redirect) > REDIRECT_BYTES_MAX ||
        (strncmp(redirect, "http://", 7) != 0 && strncmp(redirect, "https://", 8) != 0)) {
        (void)console_refuse(io, request, 400,
                             "cannot sign in: redirect_uri is not the URL of the console");
        return;
    }
    AUTO_STRING state = new_word(io);
    AUTO_STRING nonce = new_word(io);
    AUTO_STRING verifier = new_word(io);
    struct oidc_flow flow = {
        .redirect_uri = slice_of_text(redirect),
        .state = slice_of_text(state),
        .nonce = slice_of_text(nonce),
        .verifier = slice_of_text(verifier),
        .provider = slice_of_text(issuer > 0 ? name : ""),
    };
    AUTO_STRING url = NULL;
    char cause[OIDC_CAUSE_BYTES];
    enum err err = oidc_authorization_url(io, request->console->oidc[issuer], &flow, &url, cause);
    if (err == OK)
        respond_start(io, request, &flow, url);
    else
        (void)refuse(io, request, status_of(err), cause);
}

/* --- the second step --- */

static enum err open_flow(struct io *io, struct console_request *request, const char *ticket,
                          const char *state, struct oidc_flow *out_flow)
{
    uint64_t expires_ms = 0;
    TRY(ticket_open(&request->key, TICKET_OIDC_FLOW, slice_of_text(ticket), &request->ticket));
    struct codec codec = codec_reader(bytes_slice(&request->ticket));
    code_flow(&codec, out_flow, &expires_ms);
    TRY(codec_finish(&codec, "sign-in flow"));
    if (expires_ms <= io_wall_ms(io) || !slice_equal_text(out_flow->state, state))
        return FAIL(ERR_INVALID, "sign-in flow has expired or has another state");
    return OK;
}

static bool verify_token(struct io *io, const struct console_request *request,
                         const struct oidc_flow *flow, unsigned issuer, const char *id_token,
                         const char *access_token, struct external_identity *out_identity)
{
    AUTO_STRING nonce = slice_to_text(flow->nonce);
    AUTO_VALUE(s3_failure) failure = {0};
    enum s3_error error =
        federation_verify_id_token(io, node_gateway(request->node), issuer, slice_of_text(id_token),
                                   slice_of_text(access_token), nonce, &failure, out_identity);
    if (error == S3_OK)
        return true;
    if (s3_error_status(error) >= 500)
        return refuse(io, request, 502,
                      "the keys or claims of the identity provider are unavailable");
    AUTO_STRING cause = mem_format("the ID token is not valid: %.*s",
                                   SLICE_PRINT(s3_failure_message(&failure, error)));
    return refuse(io, request, 401, cause);
}

void console_finish_oidc(struct io *io, struct console_request *request)
{
    const char *ticket = NULL;
    const char *code = NULL;
    const char *state = NULL;
    struct oidc_flow flow = {0};
    unsigned issuer = 0;
    if (!console_unpack(io, request, request->body, "{s:s, s:s, s:s}", "flow", &ticket, "code",
                        &code, "state", &state))
        return;
    if (open_flow(io, request, ticket, state, &flow) != OK || strlen(code) > CODE_BYTES_MAX) {
        (void)refuse(io, request, 400,
                     "the sign-in has expired or was not started in this browser tab; start again");
        return;
    }
    if (!find_provider(io, request, flow.provider, &issuer))
        return;
    AUTO_STRING id_token = NULL;
    AUTO_STRING access_token = NULL;
    AUTO_VALUE(external_identity) identity = {0};
    char cause[OIDC_CAUSE_BYTES];
    enum err err = oidc_redeem_code(io, request->console->oidc[issuer], &flow, slice_of_text(code),
                                    &id_token, &access_token, cause);
    if (err != OK)
        (void)refuse(io, request, status_of(err), cause);
    else if (verify_token(io, request, &flow, issuer, id_token, access_token, &identity))
        console_respond_sessions(io, request, &identity);
}
