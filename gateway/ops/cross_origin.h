/* Answers to pages of other origins (s3/cors.h): which of them a browser may show to its page. */
#pragma once
#include "context.h"

/* The Origin header of the request; data NULL: none, so nothing of this applies. Before
 * verification: nobody signs it. */
struct slice cross_origin_of(const struct context *context);
/* Look up what the bucket grants the origin of a request that is no preflight, for
 * cross_origin_headers. Before anything can refuse the request: a page is to see its errors too.
 * When the look-up fails the answer goes without those headers. */
void cross_origin_prepare(struct io *io, struct context *context);
/* The same with the request's bucket, so that context->request can be NULL. */
void cross_origin_prepare_for(struct io *io, struct context *context, struct slice bucket);
/* Prepare the headers for `error`, which parsing an S3 request has given, and return it. A
 * preflight that the rules allow gets its response instead, or the page would not see the error of
 * the request itself. */
enum s3_error cross_origin_refuse_unparsed(struct io *io, struct context *context,
                                           enum s3_error error);
/* Add the headers of what was found to the answer. */
void cross_origin_headers(struct context *context);
/* What a preflight asks. */
struct cors_question cross_origin_question(const struct context *context);
/* Respond to a preflight for which context->cors holds a grant. */
enum s3_error cross_origin_admit(struct io *io, struct context *context);
/* The rules of the request's bucket, or else those of --cors-origin. *out_rules is empty and has
 * room for META_BUCKET_CONFIG_BYTES_MAX. ERR_NOT_FOUND: there are neither; *out_exists tells
 * whether the bucket exists. */
enum err cross_origin_rules(struct io *io, struct context *context, bool *out_exists,
                            struct bytes *out_rules);
