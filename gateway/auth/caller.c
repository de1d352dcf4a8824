/* See caller.h. */
#include "caller.h"

#include "gateway/permissions.h"

bool caller_is_known(const struct context *context)
{
    return context->is_root || context->permissions != NULL;
}

const struct account_id *caller_account(const struct context *context)
{
    return context->permissions != NULL ? permissions_account(context->permissions)
                                        : &DEFAULT_ACCOUNT;
}

struct slice caller_name(const struct context *context)
{
    return account_local_name(caller_account(context), slice_of_text(context->user));
}

bool caller_has_role(const struct context *context)
{
    enum session_kind kind = context->session.kind;
    return kind == SESSION_ROLE || kind == SESSION_ASSUMED || kind == SESSION_WEB_IDENTITY ||
           (kind == SESSION_UNSPECIFIED && context->long_term_key[0] == '\0');
}

struct slice caller_role_of_user(struct slice user)
{
    return user.bytes > 0 ? user : SLICE_LITERAL("root");
}

struct slice caller_role_of_arn(struct slice arn)
{
    for (size_t i = arn.bytes; i > 0; i--)
        if (arn.data[i - 1] == '/')
            return slice_skip(arn, i);
    return arn;
}

struct slice caller_role(const struct context *context)
{
    if (!caller_has_role(context) && context->session.kind != SESSION_UNSPECIFIED)
        return slice_of(NULL, 0);
    return caller_role_of_user(slice_of_text(context->user));
}

void caller_append_id(const struct context *context, struct bytes *out)
{
    assert(caller_is_known(context));
    if (context->session.name[0] != '\0')
        bytes_append_format(out, "%.*s:%s", SLICE_PRINT(caller_role(context)),
                            context->session.name);
    else if (context->has_self_named_key)
        bytes_append_format(out, "%s:%s", context->user, context->long_term_key);
    else
        bytes_append_text(out, context->long_term_key[0] != '\0' ? context->long_term_key
                                                                 : context->access_key);
}

static void append_arn(const struct context *context, const char *type, struct bytes *out)
{
    bytes_append_format(out, "arn:aws:iam::%s:%s%s%.*s", caller_account(context)->number, type,
                        context->is_root ? "/" : permissions_path(context->permissions),
                        SLICE_PRINT(caller_role_of_user(caller_name(context))));
}

void caller_append_user_arn(const struct context *context, struct bytes *out)
{
    assert(caller_is_known(context));
    if (context->is_root)
        bytes_append_text(out, "arn:aws:iam::" S3_ACCOUNT_ID ":root");
    else
        append_arn(context, "user", out);
}

void caller_append_role_arn(const struct context *context, struct bytes *out)
{
    assert(caller_is_known(context));
    append_arn(context, "role", out);
}

void caller_append_session_arn(const struct account_id *account, struct slice role,
                               struct slice session_name, struct bytes *out)
{
    bytes_append_format(out, "arn:aws:sts::%s:assumed-role/%.*s/%.*s", account->number,
                        SLICE_PRINT(account_local_name(account, role)), SLICE_PRINT(session_name));
}
