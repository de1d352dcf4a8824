/* The usage and quota of a bucket, for those who could add it up from a listing. Sharing a bucket
 * does not share its quota, or what its snapshots keep, with another account. */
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
    struct bucket found = {0};
    if (!console_confine(io, request, bucket))
        return;
    enum err err = meta_bucket_find(io, node_meta_client(request->node), bucket, &found);
    if (err != OK && err != ERR_NOT_FOUND) {
        (void)console_refuse_unavailable(io, request);
        return;
    }
    bool is_foreign = err == OK && !account_owns(principal_account(request->principal), &found);
    /* The listing has neither prefix nor delimiter: users who are limited to a prefix are often
     * allowed to list the top level. */
    const struct access_question questions[] = {
        {.action = "s3:ListBucket", .bucket = bucket},
        {.action = s3_admin_action_name(ADMIN_GET_BUCKET_QUOTA)},
        {.action = s3_admin_action_name(ADMIN_DATA_USAGE_INFO)},
    };
    for (size_t i = is_foreign ? 1 : 0; i < sizeof questions / sizeof questions[0]; i++) {
        AUTO_VALUE(access_decision) decision = {0};
        if (!console_decide(io, request, request->principal, &questions[i], &decision))
            return;
        if (decision.allowed) {
            admin_respond(io, request->exchange, admin_usage_of(io, request->node, bucket));
            return;
        }
    }
    (void)console_refuse(io, request, 403, "access denied: this requires %s",
                         is_foreign ? questions[1].action : "s3:ListBucket on the whole bucket");
}
