/* Signing in to the console, and recognizing its sessions. */
#include "admin_login.h"
#include "admin_sessions.h"
#include "base/codec.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "console_request.h"
#include "gateway/login_limiter.h"
#include "s3/policy_admin.h"
#include "s3/sigv4.h"

#include <inttypes.h>

enum { SESSION_VERSION = 1 };
#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S) /* outlasts an election */
#define WARNING_INTERVAL_NS IO_NS_PER_S

static void code_session(struct codec *codec, struct console_session *session)
{
    codec_version(codec, SESSION_VERSION);
    codec_u64(codec, &session->expires_ms);
    codec_slice(codec, &session->credentials.access_key, SESSION_WORD_BYTES_MAX);
    codec_slice(codec, &session->credentials.secret_key, SESSION_WORD_BYTES_MAX);
    codec_slice(codec, &session->credentials.session_token, SESSION_TOKEN_BYTES_MAX);
    codec_slice(codec, &session->access_key, S3_ACCESS_KEY_BYTES_MAX);
    codec_slice(codec, &session->fingerprint, SESSION_FINGERPRINT_BYTES);
    codec_slice(codec, &session->subject, SESSION_SUBJECT_BYTES_MAX);
    CODEC_NUMBER(codec, session->had_server_info, 1);
}

void session_fingerprint(const struct console_request *request, struct slice secret,
                         uint8_t out[SESSION_FINGERPRINT_BYTES])
{
    ticket_mac(&request->key, TICKET_FINGERPRINT, secret, out);
}

uint64_t session_link_seconds_max(struct io *io, const struct console_session *session)
{
    uint64_t now_ms = io_wall_ms(io);
    if (session->access_key.bytes > 0)
        return S3_PRESIGN_SECONDS_MAX;
    return session->expires_ms > now_ms ? (session->expires_ms - now_ms) / 1000 : 0;
}

/* --- describing --- */

/* Null while the S3 listener is not running. */
static json_t *s3_port(const struct admin *admin)
{
    uint64_t port = 0;
    const char *colon = admin->s3 == NULL ? NULL : strrchr(http_server_address(admin->s3), ':');
    if (colon == NULL || text_parse_u64(slice_of_text(colon + 1), UINT16_MAX, &port) != OK)
        return json_null();
    return admin_json_number(port);
}

static json_t *describe_websites(const struct console_options *options)
{
    if (options->website_domain == NULL)
        return json_null();
    json_t *port = options->website_port != NULL ? admin_json_number(*options->website_port)
                                                 : s3_port(options->admin);
    return json_pack("{s:s, s:o, s:b}", "domain", options->website_domain, "port", port, "tls",
                     options->website_has_tls);
}

static const char *method_of(const struct console_session *session, const char *user)
{
    if (session->access_key.bytes > 0)
        return "key";
    return slice_starts_with(slice_of_text(user), SLICE_LITERAL(PROVIDER_LDAP ":")) ? "ldap"
                                                                                    : "oidc";
}

/* A team's member has the name that the admin API shows to the team. */
static json_t *describe(struct io *io, const struct console_request *request,
                        const struct console_session *session, const char *user)
{
    const struct console_options *options = &request->console->options;
    struct slice team = account_prefix(slice_of_text(user));
    struct slice name = slice_skip(slice_of_text(user), team.bytes > 0 ? team.bytes + 1 : 0);
    return json_pack(
        "{s:o, s:o, s:b, s:s, s:o, s:o, s:o, s:o, s:s, s:o, s:o, s:s?, s:o, s:b, s:b, s:o}", "user",
        console_text_or_null(name), "account", console_text_or_null(team), "root", user[0] == '\0',
        "method", method_of(session, user), "access_key", console_text_or_null(session->access_key),
        "subject", console_text_or_null(session->subject), "expires_ms",
        admin_json_number(session->expires_ms), "now_ms", admin_json_number(io_wall_ms(io)),
        "version", options->version, "region",
        admin_json_text(options->region != NULL ? options->region : "us-east-1"),
        "link_seconds_max", admin_json_number(session_link_seconds_max(io, session)), "s3_url",
        options->s3_url, "s3_port", s3_port(options->admin), "s3_tls", options->s3_has_tls,
        "needs_payload_hash", options->refuses_unsigned_payload && !request->exchange->head.tls,
        "website", describe_websites(options));
}

static bool has_server_info(struct io *io, const struct console_request *request,
                            const struct credentials *credentials)
{
    AUTO(principal) principal = NULL;
    AUTO_VALUE(access_decision) decision = {0};
    struct access_question question = {.action = s3_admin_action_name(ADMIN_SERVER_INFO)};
    return principal_authenticate(io, node_gateway(request->node), request->exchange, credentials,
                                  &principal) == S3_OK &&
           principal_decide(io, principal, &question, &decision) == S3_OK && decision.allowed;
}

json_t *session_grant(struct io *io, const struct console_request *request,
                      const struct console_session *session, const char *user)
{
    AUTO_VALUE(bytes) payload = {.max = TICKET_PAYLOAD_BYTES_MAX};
    struct console_session copy = *session;
    copy.had_server_info = has_server_info(io, request, &session->credentials);
    struct codec codec = codec_writer(&payload);
    code_session(&codec, &copy);
    assert(!payload.overflow);
    AUTO_STRING ticket = ticket_seal(&request->key, TICKET_SESSION, bytes_slice(&payload));
    json_t *description = describe(io, request, session, user);
    (void)json_object_set_new(description, "token", json_string(ticket)); /* it is an object */
    return description;
}

/* "oidc" offers the default provider; "providers" lists those that have a name to show. */
void console_show_info(struct io *io, struct console_request *request)
{
    const struct sign_in_options *sign_in = request->console->options.sign_in;
    json_t *info = json_pack("{s:b}", "oidc", request->console->oidc[0] != NULL);
    json_auto_t *providers = json_array();
    for (unsigned i = 0; i < ISSUERS_MAX; i++) {
        const struct issuer_options *issuer = &sign_in->issuers[i];
        const char *label = issuer->display_name != NULL ? issuer->display_name : issuer->name;
        if (request->console->oidc[i] != NULL && (i > 0 || issuer->display_name != NULL))
            (void)json_array_append_new(providers, json_pack("{s:s, s:o}", "name", issuer->name,
                                                             "label", admin_json_text(label)));
    }
    if (json_array_size(providers) > 0)
        (void)json_object_set(info, "providers", providers);
    if (sign_in->ldap.server != NULL)
        (void)json_object_set_new(info, "ldap", json_true());
    admin_respond_json(io, request->exchange, 200, info);
}

void console_show_session(struct io *io, struct console_request *request)
{
    admin_respond_json(
        io, request->exchange, 200,
        describe(io, request, &request->session, principal_user(request->principal)));
}

/* --- signing in --- */

void session_warn_failed(struct io *io, const struct console_request *request, const char *cause)
{
    struct console *console = request->console;
    console->failed_count++;
    if (io_now_ns(io) < console->next_warning_ns)
        return;
    log_warn("console: sign-in failed source=%.*s count=%" PRIu64 " cause=%s",
             SLICE_PRINT(request->exchange->peer), console->failed_count, cause);
    console->failed_count = 0;
    console->next_warning_ns = io_now_ns(io) + WARNING_INTERVAL_NS;
}

static bool refuse_login(struct io *io, const struct console_request *request, enum err err)
{
    if (err == ERR_TIMEOUT)
        return console_refuse_unavailable(io, request);
    /* The access key is not logged: people type secrets into the wrong field. */
    session_warn_failed(io, request,
                        err == ERR_LOCKED  ? "disabled user"
                        : err == ERR_LIMIT ? "throttled"
                                           : "wrong credentials");
    if (err == ERR_LOCKED)
        return console_refuse(io, request, 403,
                              "cannot sign in: this user is disabled; ask an administrator");
    if (err != ERR_LIMIT)
        return console_refuse(io, request, 401,
                              "cannot sign in: the access key or the secret key is wrong");
    exchange_header_format(request->exchange, "Retry-After", "%d", LOGIN_KEY_INTERVAL_MS / 1000);
    return console_refuse(io, request, 429,
                          "cannot sign in: too many failed attempts; retry in %d seconds",
                          LOGIN_KEY_INTERVAL_MS / 1000);
}

static void open_session(struct io *io, struct console_request *request,
                         const struct credentials *key)
{
    struct issued_credentials issued;
    uint8_t fingerprint[SESSION_FINGERPRINT_BYTES];
    uint64_t expires_ms = io_wall_ms(io) + CONSOLE_SESSION_MS;
    if (principal_issue_session(io, request->principal, expires_ms, &issued) != S3_OK) {
        (void)console_refuse_unavailable(io, request); /* always false */
        return;
    }
    session_fingerprint(request, key->secret_key, fingerprint);
    struct console_session session = {
        .expires_ms = issued.expires_ms,
        .credentials = {.access_key = slice_of_text(issued.access_key),
                        .secret_key = slice_of_text(issued.secret_key),
                        .session_token = slice_of_text(issued.session_token)},
        .access_key = key->access_key,
        .fingerprint = slice_of(fingerprint, sizeof fingerprint),
    };
    log_info("console: signed in access_key=%.*s session=%s source=%.*s",
             SLICE_PRINT(key->access_key), issued.access_key, SLICE_PRINT(request->exchange->peer));
    admin_respond_json(io, request->exchange, 200,
                       session_grant(io, request, &session, principal_user(request->principal)));
}

void console_login(struct io *io, struct console_request *request)
{
    const char *access_key = NULL;
    const char *secret_key = NULL;
    if (!console_unpack(io, request, request->body, "{s:s, s:s}", "access_key", &access_key,
                        "secret_key", &secret_key))
        return;
    struct credentials key = {.access_key = slice_of_text(access_key),
                              .secret_key = slice_of_text(secret_key)};
    enum err err = admin_login(io, request->node, request->exchange, &key, &request->principal);
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    if (err == OK)
        open_session(io, request, &key);
    else
        (void)refuse_login(io, request, err); /* always false */
    (void)io_set_deadline(io, former_ns);     /* a value, not a result */
    explicit_bzero((void *)(uintptr_t)secret_key, key.secret_key.bytes);
}

void console_logout(struct io *io, struct console_request *request)
{
    struct revocation revocation = {.session = request->session.credentials.access_key,
                                    .expires_ms = request->session.expires_ms,
                                    .user = principal_user(request->principal)};
    admin_respond(io, request->exchange, admin_end_session(io, request->node, &revocation));
}

/* --- recognizing a session --- */

static bool challenge(struct io *io, const struct console_request *request, const char *cause)
{
    exchange_header_text(request->exchange, "WWW-Authenticate", "Bearer realm=\"shale\"");
    return console_refuse(io, request, 401, "cannot authenticate: %s; sign in", cause);
}

/* `out_session` points into `payload`. */
static enum err open_ticket(const struct console_request *request, struct bytes *payload,
                            struct console_session *out_session)
{
    struct slice scheme = SLICE_LITERAL("Bearer ");
    struct slice value = console_header(request->exchange, "Authorization");
    struct slice token = slice_equal_nocase(slice_first(value, scheme.bytes), scheme)
                             ? slice_skip(value, scheme.bytes)
                             : request->form_token;
    if (token.bytes == 0)
        return FAIL(ERR_INVALID, "no bearer ticket");
    TRY(ticket_open(&request->key, TICKET_SESSION, token, payload));
    struct codec codec = codec_reader(bytes_slice(payload));
    code_session(&codec, out_session);
    return codec_finish(&codec, "console session");
}

bool session_may_watch_outage(struct io *io, const struct console_request *request)
{
    AUTO_VALUE(bytes) payload = {0};
    struct console_session session = {0};
    return !meta_group_ready(node_meta(request->node)) &&
           !request->console->options.admin->auth.requires_credentials &&
           open_ticket(request, &payload, &session) == OK && session.had_server_info &&
           session.expires_ms > io_wall_ms(io);
}

bool session_authenticate(struct io *io, struct console_request *request)
{
    if (open_ticket(request, &request->ticket, &request->session) != OK)
        return challenge(io, request, "the request has no session of this cluster");
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum s3_error error =
        principal_authenticate(io, node_gateway(request->node), request->exchange,
                               &request->session.credentials, &request->principal);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (error == S3_OK)
        return true;
    if (s3_error_status(error) >= 500)
        return console_refuse_unavailable(io, request);
    return challenge(io, request,
                     error == S3_EXPIRED_TOKEN ? "the session has expired"
                                               : "the session has been revoked");
}
