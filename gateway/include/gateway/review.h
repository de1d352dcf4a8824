/* Reviews of access: who can use a bucket, and what needs no credentials
 * (docs/reference/review.md). They ask the decision of requests (auth/decision.h) about all
 * requests at once. The pages are those of /review in the admin API. */
#pragma once
#include "gateway/account.h"
#include "gateway/gateway.h"

struct review_request {
    struct gateway *gateway;
    const struct exchange *origin;
    const struct account_id *viewer; /* a team sees only its own; the caller has authorized it */
    struct slice after;              /* the "next" of the previous page, or empty */
};

/* S3_NO_SUCH_BUCKET. S3_INVALID_ARGUMENT: no page has that "next". Other errors: the metadata is
 * unavailable. */
enum s3_error review_bucket(struct io *io, const struct review_request *request, struct slice name,
                            json_t **out_page);
/* Errors likewise. */
enum s3_error review_public(struct io *io, const struct review_request *request, json_t **out_page);
