/* A site that is read-only, because it is a standby or is being switched. Every user is told so,
 * and is offered no change that the site would refuse. */
#include "admin_routes.h"
#include "base/mem.h"
#include "console_request.h"
#include "meta/lost_found_bucket.h"
#include "meta/site_fence.h"
#include "s3/policy_admin.h"

bool console_check_site(struct io *io, const struct console_request *request, char **out_cause)
{
    enum err err = meta_site_check_open(io, node_meta_client(request->node), out_cause);
    return err == OK || *out_cause != NULL || console_refuse_unavailable(io, request);
}

static bool is_s3_change(struct slice action)
{
    return slice_starts_with(action, SLICE_LITERAL("s3:")) &&
           !slice_starts_with(action, SLICE_LITERAL("s3:Get")) &&
           !slice_starts_with(action, SLICE_LITERAL("s3:List")) &&
           !slice_starts_with(action, SLICE_LITERAL("s3:Read"));
}

bool console_standby_offers(struct io *io, const struct console_request *request,
                            const struct access_question *question)
{
    for (enum admin_action action = 0; action < ADMIN_ACTION_COUNT; action++) {
        if (strcmp(question->action, s3_admin_action_name(action)) == 0)
            return (admin_routes_primary_actions() >> action & 1) == 0;
    }
    if (!is_s3_change(slice_of_text(question->action)))
        return true;
    struct bucket bucket; /* the objects of the lost-and-found bucket are the site's own */
    return question->key.bytes > 0 &&
           meta_bucket_find(io, node_meta_client(request->node), question->bucket, &bucket) == OK &&
           bucket_is_lost_found(&bucket);
}

void console_show_standby(struct io *io, struct console_request *request)
{
    AUTO_STRING cause = NULL;
    if (console_check_site(io, request, &cause))
        admin_respond_json(
            io, request->exchange, 200,
            json_pack("{s:o}", "read_only", console_text_or_null(slice_of_text(cause))));
}
