/* See gateway/principal.h: authentication. */
#include "principal_private.h"

#include "access.h"
#include "base/mem.h"
#include "caller.h"
#include "former_access.h"
#include "gateway/permissions.h"
#include "meta/access_history.h"
#include "s3/admin_request.h"
#include "s3/sigv4.h"
#include "session_issue.h"

#include <stdio.h>

enum { AUTHORIZATION_BYTES_MAX = 1024 };
#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

struct s3_signer principal_signer(struct io *io, const struct gateway *gateway,
                                  const struct credentials *credentials)
{
    const char *region = gateway->options.s3.region;
    return (struct s3_signer){
        .access_key = credentials->access_key,
        .secret = credentials->secret_key,
        .region = slice_of_text(region != NULL ? region : "us-east-1"),
        .now_ms = io_wall_ms(io),
    };
}

static void add_header(struct principal *principal, const char *name, struct slice value)
{
    uint32_t index = principal->exchange.head.header_count++;
    assert(index < PRINCIPAL_HEADERS_MAX);
    principal->headers[index] = (struct s3_header){slice_of_text(name), value};
}

uint32_t principal_inherit_headers(const struct s3_head *origin, struct forwarded_claims *room,
                                   struct s3_header out_headers[PRINCIPAL_INHERITED_HEADERS_MAX])
{
    static const char *const copied[] = {"user-agent", "referer"};
    uint32_t count = 0;
    out_headers[count++] = (struct s3_header){SLICE_LITERAL("host"), SLICE_LITERAL(PRINCIPAL_HOST)};
    for (size_t i = 0; i < sizeof copied / sizeof copied[0]; i++) {
        const struct s3_header *header = s3_head_find(origin, copied[i]);
        if (header != NULL)
            out_headers[count++] = (struct s3_header){slice_of_text(copied[i]), header->value};
    }
    struct slice claimed = forwarded_claimed_addresses(origin, room);
    if (claimed.bytes > 0)
        out_headers[count++] = (struct s3_header){SLICE_LITERAL(FORWARDED_REAL_IP), claimed};
    assert(count <= PRINCIPAL_INHERITED_HEADERS_MAX);
    return count;
}

struct principal *principal_new(struct gateway *gateway, const struct exchange *origin)
{
    struct principal *principal = mem_new(struct principal);
    (void)snprintf(principal->peer, sizeof principal->peer, "%.*s",
                   SLICE_PRINT(origin->peer)); /* it fits */
    principal->context = (struct context){.gateway = gateway, .exchange = &principal->exchange};
    principal->authorization.max = AUTHORIZATION_BYTES_MAX;
    principal->exchange = (struct exchange){
        .head = {.method = SLICE_LITERAL("GET"),
                 .target = SLICE_LITERAL("/"),
                 .version = SLICE_LITERAL("HTTP/1.1"),
                 .headers = principal->headers,
                 .tls = origin->head.tls},
        .peer = slice_of_text(principal->peer),
        .tls_version = origin->tls_version,
        .request_id = origin->request_id,
    };
    principal->exchange.head.header_count =
        principal_inherit_headers(&origin->head, &principal->claims, principal->headers);
    return principal;
}

static void forget_caller(struct context *context)
{
    permissions_unref(context->permissions);
    s3_policy_unref(context->session_policy);
    s3_request_free(context->request);
    s3_failure_deinit(&context->failure);
    *context = (struct context){.gateway = context->gateway, .exchange = context->exchange};
}

void principal_free(struct principal *principal)
{
    if (principal == NULL)
        return;
    forget_caller(&principal->context);
    bytes_deinit(&principal->authorization);
    mem_free(principal);
}

/* Parse the request, signed with `credentials` unless they are NULL. */
static enum s3_error make_request(struct io *io, struct principal *principal,
                                  const struct credentials *credentials)
{
    struct context *context = &principal->context;
    if (credentials != NULL) {
        struct s3_signer signer = principal_signer(io, context->gateway, credentials);
        s3_date_format_basic(signer.now_ms, principal->date);
        add_header(principal, "x-amz-date", slice_of_text(principal->date));
        add_header(principal, "x-amz-content-sha256", SLICE_LITERAL(EMPTY_SHA256));
        if (credentials->session_token.bytes > 0)
            add_header(principal, "x-amz-security-token", credentials->session_token);
        s3_signer_authorize(&signer, &principal->exchange.head, &principal->authorization, NULL);
        add_header(principal, "authorization", bytes_slice(&principal->authorization));
    }
    return s3_request_new(&principal->exchange.head, &context->gateway->options.s3,
                          &context->failure, &context->request);
}

enum s3_error principal_authenticate(struct io *io, struct gateway *gateway,
                                     const struct exchange *origin,
                                     const struct credentials *credentials,
                                     struct principal **out_principal)
{
    assert(credentials->access_key.bytes <= S3_ACCESS_KEY_BYTES_MAX);
    assert(credentials->secret_key.bytes > 0);
    assert(credentials->secret_key.bytes <= S3_SECRET_BYTES_MAX);
    AUTO(principal) principal = principal_new(gateway, origin);
    TRY(make_request(io, principal, credentials));
    TRY(access_authenticate(io, &principal->context));
    *out_principal = TAKE(principal);
    return S3_OK;
}

enum s3_error principal_refresh(struct io *io, struct principal *principal)
{
    struct context *context = &principal->context;
    const struct s3_head *head = &principal->exchange.head;
    assert(context->access_key[0] != '\0');
    forget_caller(context);
    TRY(s3_is_admin_request(head) ? s3_request_new_admin(head, &context->failure, &context->request)
                                  : s3_request_new(head, &context->gateway->options.s3,
                                                   &context->failure, &context->request));
    s3_auth_ignore_age(context->request);
    return access_authenticate(io, context);
}

/* Conditions such as s3:signatureversion must see a signed request, so it gets a signature. */
static enum s3_error become_user(struct io *io, struct principal *principal, struct slice user)
{
    struct context *context = &principal->context;
    struct credentials any = {.access_key = SLICE_LITERAL("any"),
                              .secret_key = SLICE_LITERAL("any")};
    if (user.bytes >= sizeof context->user || slice_find(user, 0) < user.bytes)
        return S3_FAIL(S3_ACCESS_DENIED, "no user has such a name");
    TRY(make_request(io, principal, &any));
    TRY(s3_auth_verify(context->request, any.secret_key, NULL, io_wall_ms(io), &context->failure));
    struct meta_client *meta = context->gateway->options.meta;
    struct access_horizon since;
    enum err err = meta_horizon_find(io, meta, &since);
    if (err == OK)
        err = permissions_load(access_view_since(io, context, since.generation), user, 0,
                               &context->permissions);
    principal->is_waiting = err == ERR_LOCKED;
    if (principal->is_waiting)
        err = permissions_load(access_view_since(io, context, HORIZON_NONE), user, 0,
                               &context->permissions);
    if (err == ERR_NOT_FOUND)
        return S3_FAIL(S3_ACCESS_DENIED, "user does not exist or is disabled");
    TRY(s3_error_from(err, "permissions"));
    memcpy(context->user, user.data, user.bytes);
    context->user_id = permissions_user_id(context->permissions);
    return S3_OK;
}

enum s3_error principal_impersonate(struct io *io, struct gateway *gateway,
                                    const struct exchange *origin, struct slice user,
                                    struct principal **out_principal)
{
    AUTO(principal) principal = principal_new(gateway, origin);
    if (user.bytes > 0) {
        TRY(become_user(io, principal, user));
    } else {
        TRY(make_request(io, principal, NULL));
        TRY(access_authenticate(io, &principal->context));
    }
    *out_principal = TAKE(principal);
    return S3_OK;
}

bool principal_is_root(const struct principal *principal)
{
    return principal->context.is_root;
}

bool principal_is_limited(const struct principal *principal)
{
    return principal->context.session_policy != NULL || principal->context.key_expires_ms != 0;
}

const char *principal_user(const struct principal *principal)
{
    return principal->context.user;
}

const struct account_id *principal_account(const struct principal *principal)
{
    return principal != NULL ? caller_account(&principal->context) : &DEFAULT_ACCOUNT;
}

uint64_t principal_user_id(const struct principal *principal)
{
    return principal->context.user_id;
}

enum s3_error principal_issue_session(struct io *io, struct principal *principal,
                                      uint64_t expires_ms, struct issued_credentials *out_issued)
{
    struct context *context = &principal->context;
    assert(context->access_key[0] != '\0');
    assert(context->session.kind == SESSION_NONE);
    struct session session = {
        .expires_ms = expires_ms,
        .parent = slice_of_text(context->access_key),
        .user = slice_of_text(context->user),
        .kind = SESSION_TOKEN,
        .parent_id = context->key_id,
        .user_id = context->user_id,
    };
    return session_issue(io, context, &session, out_issued);
}
