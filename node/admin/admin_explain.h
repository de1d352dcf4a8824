/* Why a request would be allowed or denied, for the admin API and the console. */
#pragma once
#include "admin_call.h"

struct explain_request {
    struct node *node;
    const struct exchange *origin; /* whose address and headers conditions see */
    struct principal *caller;      /* NULL: an administrator */
    struct slice user; /* a name or a REQUEST_USER_*; empty: anonymous; data NULL: the caller */
    struct access_question question;
};

/* The caller has been authorized to ask about this user. */
struct admin_result admin_explain_request(struct io *io, const struct explain_request *request);
/* The response to an error of principal_decide. */
struct admin_result admin_refuse_question(const struct access_question *question,
                                          enum s3_error error);

admin_handler_fn admin_explain;
