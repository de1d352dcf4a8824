/* The usage and quota of a bucket, for those who could add it up from a listing. */
#include "admin_usage.h"
#include "console_request.h"
#include "s3/policy_admin.h"

void console_show_usage(struct io *io, struct console_request *request)
{
    struct slice query = console_query(request);
    struct slice parameter = SLICE_LITERAL("bucket=");
    struct slice bucket = slice_skip(query, parameter.bytes); /* a valid name is never encoded */
    if (!slice_starts_with(query, parameter) || bucket.bytes == 0) {
        (void)console_refuse(io, request, 400, "cannot show the usage: specify ?bucket=NAME");
        return;
    }
    /* The listing has neither prefix nor delimiter: users who are limited to a prefix are often
     * allowed to list the top level. */
    const struct access_question questions[] = {
        {.action = "s3:ListBucket", .bucket = bucket},
        {.action = s3_admin_action_name(ADMIN_GET_BUCKET_QUOTA)},
        {.action = s3_admin_action_name(ADMIN_DATA_USAGE_INFO)},
    };
    for (size_t i = 0; i < sizeof questions / sizeof questions[0]; i++) {
        AUTO_VALUE(access_decision) decision = {0};
        if (!console_decide(io, request, request->principal, &questions[i], &decision))
            return;
        if (decision.allowed && i > 0 && !console_confine(io, request, bucket))
            return;
        if (decision.allowed) {
            admin_respond(io, request->exchange, admin_usage_of(io, request->node, bucket));
            return;
        }
    }
    (void)console_refuse(io, request, 403,
                         "access denied: this requires s3:ListBucket on the whole bucket");
}
