/* Issuing temporary credentials. */
#pragma once
#include "context.h"
#include "gateway/principal.h"

/* Give `session` random credentials, which point into `out_issued`, and seal its token. */
enum s3_error session_issue(struct io *io, struct context *context, struct session *session,
                            struct issued_credentials *out_issued);
