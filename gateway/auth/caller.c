/* See caller.h. */
#include "caller.h"

#include "s3/policy.h"

bool caller_is_known(const struct context *context)
{
    return context->is_root || context->permissions != NULL;
}

bool caller_has_role(const struct context *context)
{
    enum session_kind kind = context->session.kind;
    return kind == SESSION_ROLE || kind == SESSION_WEB_IDENTITY ||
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
    else
        bytes_append_text(out, context->long_term_key[0] != '\0' ? context->long_term_key
                                                                 : context->access_key);
}

void caller_append_user_arn(const struct context *context, struct bytes *out)
{
    assert(caller_is_known(context));
    if (context->is_root)
        bytes_append_text(out, "arn:aws:iam::" S3_ACCOUNT_ID ":root");
    else
        bytes_append_format(out, "arn:aws:iam::" S3_ACCOUNT_ID ":user/%s", context->user);
}

void caller_append_role_arn(const struct context *context, struct bytes *out)
{
    assert(caller_role(context).bytes > 0);
    bytes_append_format(out, "arn:aws:iam::" S3_ACCOUNT_ID ":role/%.*s",
                        SLICE_PRINT(caller_role(context)));
}

void caller_append_session_arn(struct slice role, struct slice session_name, struct bytes *out)
{
    bytes_append_format(out, "arn:aws:sts::" S3_ACCOUNT_ID ":assumed-role/%.*s/%.*s",
                        SLICE_PRINT(role), SLICE_PRINT(session_name));
}
