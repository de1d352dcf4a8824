/* The Security Token Service: AssumeRole, GetSessionToken, AssumeRoleWithWebIdentity and
 * GetCallerIdentity (AWS STS API Reference), as SDKs ask for them, or with the parameters in the
 * URL. A session is a role, the user who asked for it, or one that its external identity maps to,
 * and may at most what the policy allows that came with the request. */
#include "base/array.h"
#include "base/log.h"
#include "base/text.h"
#include "caller.h"
#include "context_events.h"
#include "directory_sign_in.h"
#include "external_user.h"
#include "gateway/policy_submit.h"
#include "iam.h"
#include "identity_mapping.h"
#include "operations.h"
#include "query_form.h"
#include "role.h"
#include "s3/date.h"
#include "s3/policy.h"
#include "s3/session.h"
#include "s3/uri.h"
#include "s3/web_token.h"
#include "session_issue.h"
#include "web_identity.h"

#include <openssl/crypto.h>

enum {
    SECONDS_MIN = 900,
    SESSION_SECONDS_DEFAULT = 12 * 3600,
};
static_assert((int)WEB_SUBJECT_BYTES_MAX <= (int)SESSION_SUBJECT_BYTES_MAX);

struct parameters {
    struct query_form form;
    struct s3_policy **policy; /* keeps the text of the session policy until the response */
};

static void parameters_deinit(struct parameters *parameters)
{
    query_form_deinit(&parameters->form);
}

static struct slice parameter(const struct parameters *parameters, const char *name)
{
    return query_form_value(&parameters->form, name);
}

/* Credentials that were issued in spite of these would not be what the caller has asked for. */
static enum s3_error refuse_parameters(struct context *context, const struct parameters *parameters)
{
    static const struct {
        const char *name, *remedy;
        const char *neutral; /* a value that asks for nothing, as an empty one does */
    } refused[] = {
        {"MinimumSessionTokenSize", "leave it out", "0"},
        {"PolicyArns.member.1.arn", "use the Policy parameter instead", ""},
        {"ProvidedContexts.member.1.ContextAssertion", "leave it out", ""},
        {"ProvidedContexts.member.1.ProviderArn", "leave it out", ""},
        {"SerialNumber", "require MFA at an identity provider instead", ""},
        {"Tags.member.1.Key", "restrict the session with the Policy parameter instead", ""},
        {"TokenCode", "require MFA at an identity provider instead", ""},
        {"TransitiveTagKeys.member.1", "leave it out", ""},
    };
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        struct slice value = parameter(parameters, refused[i].name);
        if (value.bytes > 0 && !slice_equal_text(value, refused[i].neutral))
            return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                               "%.*s is not implemented; %s.", (int)strcspn(refused[i].name, "."),
                               refused[i].name, refused[i].remedy);
    }
    return S3_OK;
}

/* --- the answer --- */

static struct xml_writer begin(struct bytes *document, const char *root)
{
    return query_response_begin(document, root,
                                "xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\"");
}

static void add_credentials(struct xml_writer *xml, const struct session *session,
                            struct slice token)
{
    char until[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(session->expires_ms, until);
    xml_open(xml, "Credentials");
    xml_element(xml, "AccessKeyId", session->access_key);
    xml_element(xml, "SecretAccessKey", session->secret_key);
    xml_element(xml, "SessionToken", token);
    xml_element_text(xml, "Expiration", until);
    xml_close(xml);
}

/* --- sessions --- */

static enum s3_error fail_validation(struct context *context, const char *name, const char *wanted)
{
    return S3_FAIL_SAY(&context->failure, S3_VALIDATION_ERROR, "%s must be %s.", name, wanted);
}

static enum s3_error read_duration(struct io *io, struct context *context,
                                   const struct parameters *parameters, uint64_t missing,
                                   uint64_t max, uint64_t *out_expires_ms)
{
    struct slice text = parameter(parameters, "DurationSeconds");
    uint64_t seconds = missing;
    if (text.bytes > 0 && (text_parse_u64(text, max, &seconds) != OK || seconds < SECONDS_MIN))
        return S3_FAIL_SAY(&context->failure, S3_VALIDATION_ERROR,
                           "DurationSeconds must be between %d and %" PRIu64 ".", SECONDS_MIN, max);
    *out_expires_ms = io_wall_ms(io) + seconds * 1000;
    return S3_OK;
}

static enum s3_error read_policy(struct io *io, struct context *context,
                                 const struct parameters *parameters, struct slice user,
                                 struct slice *out_text)
{
    *out_text = parameter(parameters, "Policy");
    if (out_text->bytes == 0)
        return S3_OK;
    if (out_text->bytes > SESSION_POLICY_BYTES_MAX)
        return fail_validation(context, "Policy", "at most 2048 characters long");
    enum s3_error error =
        policy_submit(io, context->gateway->options.meta, account_prefix(user).bytes > 0, *out_text,
                      slice_of(NULL, 0), &context->failure, parameters->policy);
    if (error == S3_MALFORMED_POLICY)
        return S3_FAIL(S3_MALFORMED_POLICY_DOCUMENT, "session policy");
    TRY(error);
    *out_text = s3_policy_text(*parameters->policy);
    if (out_text->bytes > SESSION_POLICY_BYTES_MAX + S3_POLICY_MARK_BYTES)
        return fail_validation(context, "Policy", "shorter until the upgrade is finished");
    return S3_OK;
}

/* What every action that makes a session answers, but for the elements in front. */
struct answer {
    const char *root, *result;
    struct slice subject;      /* of a web identity; else empty */
    struct slice name;         /* of the role's session; empty: it has no role */
    struct account_id account; /* of that role */
};

/* AssumedRoleId is the session's aws:userid. Below level 5 a token records no session name. */
static void add_role_user(struct xml_writer *xml, const struct account_id *account,
                          const struct session *session)
{
    AUTO_VALUE(bytes) text = {.max = 1024};
    struct slice role = caller_role_of_user(session->user);
    xml_open(xml, "AssumedRoleUser");
    caller_append_session_arn(account, role, session->name, &text);
    xml_element(xml, "Arn", bytes_slice(&text));
    bytes_clear(&text);
    if (session->kind != SESSION_UNSPECIFIED)
        bytes_append_format(&text, "%.*s:%.*s", SLICE_PRINT(role), SLICE_PRINT(session->name));
    else
        bytes_append(&text, session->parent.bytes > 0 ? session->parent : session->access_key);
    xml_element(xml, "AssumedRoleId", bytes_slice(&text));
    xml_close(xml);
}

/* The record ties the key of later requests to this one. */
static void note_issued(struct context *context, const struct session *session)
{
    struct request_trail *trail = context_trail(context);
    if (trail == NULL)
        return;
    trail->issued.access_key = slice_to_text(session->access_key);
    trail->issued.parent = slice_to_text(session->user.bytes > 0 ? session->user : session->parent);
    trail->issued.subject = slice_to_text(session->subject);
    trail->issued.expires_ms = session->expires_ms;
}

static enum s3_error grant(struct io *io, struct context *context, struct session *session,
                           const struct answer *answer)
{
    struct issued_credentials issued;
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    if (context->session_policy != NULL && session->policy.bytes > 0)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "An access key that has a policy cannot request a session policy.");
    session->name = answer->name;
    session->subject = answer->subject;
    TRY(session_issue(io, context, session, &issued));
    note_issued(context, session);
    if (session->kind == SESSION_WEB_IDENTITY) /* `session revoke` needs the key */
        log_info("gateway: signed in through STS user=%.*s session=%s", SLICE_PRINT(session->user),
                 issued.access_key);
    struct xml_writer xml = begin(&document, answer->root);
    xml_open(&xml, answer->result);
    if (answer->subject.bytes > 0)
        xml_element(&xml, "SubjectFromWebIdentityToken", answer->subject);
    if (answer->name.bytes > 0)
        add_role_user(&xml, &answer->account, session);
    add_credentials(&xml, session, slice_of_text(issued.session_token));
    OPENSSL_cleanse(issued.secret_key, sizeof issued.secret_key);
    return query_response_send(io, context, &xml);
}

/* A session of a session would outlive it, and forget what it may not. */
static enum s3_error require_user(struct context *context)
{
    if (!context->is_root && context->permissions == NULL)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, "The request is not signed.");
    if (s3_request_credential(context->request)->session_token.bytes > 0)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "Temporary credentials cannot be used to request new credentials.");
    return S3_OK;
}

static struct role_request read_role_request(const struct parameters *parameters,
                                             struct slice session_name)
{
    static_assert(ROLE_SECONDS_DEFAULT == 3600);
    struct role_request role = {
        .arn = parameter(parameters, "RoleArn"),
        .duration_seconds = parameter(parameters, "DurationSeconds"),
        .external_id = parameter(parameters, "ExternalId"),
        .session_name = session_name,
        .source_identity = parameter(parameters, "SourceIdentity"),
    };
    if (role.duration_seconds.bytes == 0)
        role.duration_seconds = SLICE_LITERAL("3600"); /* omitting it must not avoid a limit */
    return role;
}

static enum s3_error session_of_asker(struct io *io, struct context *context,
                                      const struct parameters *parameters, struct answer answer,
                                      bool has_role)
{
    struct session session = {
        .parent = slice_of_text(context->access_key),
        .user = slice_of_text(context->user),
        .kind = has_role ? SESSION_ROLE : SESSION_TOKEN,
        .parent_id = context->key_id,
        .user_id = context->user_id,
    };
    struct role_request request = read_role_request(parameters, answer.name);
    struct role_grant role = {.seconds_max = SESSION_SECONDS_MAX};
    TRY(require_user(context));
    if (has_role)
        TRY(role_admit_caller(io, context, &request, &role));
    answer.account = role.account;
    if (role.role.name[0] != '\0') {
        session.kind = SESSION_ASSUMED;
        session.user = slice_of_text(role.role.name);
        session.user_id = role.role.id;
    }
    TRY(read_duration(io, context, parameters,
                      has_role ? ROLE_SECONDS_DEFAULT : SESSION_SECONDS_DEFAULT, role.seconds_max,
                      &session.expires_ms));
    TRY(read_policy(io, context, parameters, session.user, &session.policy));
    return grant(io, context, &session, &answer);
}

static bool is_session_name(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++)
        if (name.data[i] <= ' ' || name.data[i] > '~')
            return false;
    return name.bytes >= 2 && name.bytes <= SESSION_NAME_BYTES_MAX;
}

static enum s3_error read_session_name(struct context *context, const struct parameters *parameters,
                                       struct slice *out_name)
{
    *out_name = parameter(parameters, "RoleSessionName");
    if (out_name->bytes == 0)
        *out_name = SLICE_LITERAL("session"); /* clients of other servers send none */
    return is_session_name(*out_name)
               ? S3_OK
               : fail_validation(context, "RoleSessionName", "2 to 64 printable characters");
}

static enum s3_error assume_role(struct io *io, struct context *context,
                                 const struct parameters *parameters)
{
    struct answer answer = {.root = "AssumeRoleResponse", .result = "AssumeRoleResult"};
    TRY(read_session_name(context, parameters, &answer.name));
    return session_of_asker(io, context, parameters, answer, true);
}

static enum s3_error get_session_token(struct io *io, struct context *context,
                                       const struct parameters *parameters)
{
    struct answer answer = {.root = "GetSessionTokenResponse", .result = "GetSessionTokenResult"};
    return session_of_asker(io, context, parameters, answer, false);
}

static enum s3_error read_external_session(struct io *io, struct context *context,
                                           const struct parameters *parameters,
                                           struct session *out_session)
{
    static_assert((int)ROLE_SECONDS_MAX <= (int)EXTERNAL_SESSION_SECONDS_MAX);
    *out_session = (struct session){.kind = SESSION_WEB_IDENTITY};
    TRY(read_session_name(context, parameters, &out_session->name));
    /* A role can have a lower limit, but a malformed request must not cost a sign-in. */
    return read_duration(io, context, parameters, ROLE_SECONDS_DEFAULT, ROLE_SECONDS_MAX,
                         &out_session->expires_ms);
}

static enum s3_error grant_external(struct io *io, struct context *context,
                                    const struct parameters *parameters,
                                    const struct external_identity *identity,
                                    struct session session, struct answer answer)
{
    struct role_request request = read_role_request(parameters, session.name);
    struct role_grant role;
    TRY(role_admit_identity(io, context, identity, &request, &role));
    TRY(read_duration(io, context, parameters, ROLE_SECONDS_DEFAULT, role.seconds_max,
                      &session.expires_ms));
    TRY(read_policy(io, context, parameters, slice_of_text(role.role.name), &session.policy));
    if (role.role.name[0] == '\0')
        TRY(identity_map_role(io, context, identity, request.arn, &role.role));
    session.user = slice_of_text(role.role.name);
    session.user_id = role.role.id;
    answer.account = role.account;
    answer.name = session.name;
    return grant(io, context, &session, &answer);
}

static enum s3_error assume_role_with_web_identity(struct io *io, struct context *context,
                                                   const struct parameters *parameters)
{
    AUTO_VALUE(external_identity) identity = {0};
    struct session session;
    TRY(read_external_session(io, context, parameters, &session));
    TRY(web_identity_check(io, context, parameter(parameters, "WebIdentityToken"),
                           parameter(parameters, "WebIdentityAccessToken"), &identity));
    struct answer answer = {.root = "AssumeRoleWithWebIdentityResponse",
                            .result = "AssumeRoleWithWebIdentityResult",
                            .subject = slice_of_text(identity.subject)};
    return grant_external(io, context, parameters, &identity, session, answer);
}

/* MinIO's extension of STS. */
static enum s3_error assume_role_with_ldap_identity(struct io *io, struct context *context,
                                                    const struct parameters *parameters)
{
    AUTO_VALUE(external_identity) identity = {0};
    struct session session;
    TRY(read_external_session(io, context, parameters, &session));
    TRY(directory_sign_in(io, context, parameter(parameters, "LDAPUsername"),
                          parameter(parameters, "LDAPPassword"), &identity));
    struct answer answer = {.root = "AssumeRoleWithLDAPIdentityResponse",
                            .result = "AssumeRoleWithLDAPIdentityResult"};
    return grant_external(io, context, parameters, &identity, session, answer);
}

static enum s3_error get_caller_identity(struct io *io, struct context *context,
                                         const struct parameters *parameters)
{
    (void)parameters;
    AUTO_VALUE(bytes) arn = {.max = 1024};
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    if (!context->is_root && context->permissions == NULL)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, "The request is not signed.");
    AUTO_VALUE(bytes) id = {.max = 1024};
    caller_append_id(context, &id);
    if (context->session.name[0] != '\0')
        caller_append_session_arn(caller_account(context), caller_role(context),
                                  slice_of_text(context->session.name), &arn);
    else
        caller_append_user_arn(context, &arn);
    struct xml_writer xml = begin(&document, "GetCallerIdentityResponse");
    xml_open(&xml, "GetCallerIdentityResult");
    xml_element(&xml, "Arn", bytes_slice(&arn));
    xml_element(&xml, "UserId", bytes_slice(&id));
    xml_element_text(&xml, "Account", caller_account(context)->number);
    return query_response_send(io, context, &xml);
}

enum s3_error op_security_token(struct io *io, struct context *context)
{
    static const struct {
        const char *name;
        enum s3_error (*run)(struct io *io, struct context *context,
                             const struct parameters *parameters);
    } actions[] = {
        {"AssumeRole", assume_role},
        {"AssumeRoleWithLDAPIdentity", assume_role_with_ldap_identity},
        {"AssumeRoleWithWebIdentity", assume_role_with_web_identity},
        {"GetCallerIdentity", get_caller_identity},
        {"GetSessionToken", get_session_token},
    };
    if (s3_request_credential(context->request)->is_for_iam)
        return iam_serve(io, context);
    AUTO(s3_policy) policy = NULL;
    AUTO_VALUE(parameters) parameters = {.policy = &policy};
    enum s3_error error = query_form_read(io, context, &parameters.form);
    struct slice action = parameter(&parameters, "Action");
    size_t index = 0;
    while (index < COUNT_OF(actions) && !slice_equal_text(action, actions[index].name))
        index++;
    context->action = index < COUNT_OF(actions) ? actions[index].name : NULL;
    TRY(error);
    TRY(refuse_parameters(context, &parameters));
    if (context->action == NULL)
        return S3_FAIL(S3_INVALID_ACTION, "unknown STS action bytes=%zu", action.bytes);
    return actions[index].run(io, context, &parameters);
}
