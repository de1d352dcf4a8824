/* The reviews of gateway/review.h. */
#include "admin_scope.h"
#include "gateway/review.h"

static struct review_request request_of(const struct admin_call *call)
{
    return (struct review_request){.gateway = node_gateway(call->node),
                                   .origin = call->exchange,
                                   .viewer = admin_account(call),
                                   .after = admin_query_text(call->query, "after")};
}

/* Takes `page`. */
static struct admin_result result_of(const char *action, enum s3_error error, json_t *page)
{
    if (error == S3_NO_SUCH_BUCKET)
        return admin_failure(404, action, "no such bucket");
    if (error == S3_INVALID_ARGUMENT)
        return admin_failure(400, action, "`after` is not the `next` of a page");
    return error == S3_OK ? admin_ok(page) : admin_failure_of(action, ERR_TIMEOUT);
}

struct admin_result admin_review_bucket(struct io *io, const struct admin_call *call)
{
    struct review_request request = request_of(call);
    json_t *page = NULL;
    enum s3_error error =
        review_bucket(io, &request, admin_query_text(call->query, "bucket"), &page);
    return result_of("review the bucket", error, page);
}

struct admin_result admin_review_public(struct io *io, const struct admin_call *call)
{
    struct review_request request = request_of(call);
    json_t *page = NULL;
    enum s3_error error = review_public(io, &request, &page);
    return result_of("list the public buckets", error, page);
}
