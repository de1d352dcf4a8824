/* The website endpoint. Each object that it looks at becomes an anonymous GetObject that is built
 * from the key and a few of the client's headers. Policies, ACLs and the public access block thus
 * apply as in the S3 API, and the client's query, signature and x-amz-* headers have no effect. */
#pragma once
#include "context.h"
#include "s3/website.h"

/* The state of one request. It must outlive the context, whose S3 request borrows from it. */
struct website_visit;
/* `domains` is borrowed. */
struct website_visit *website_visit_new(const struct website_domains *domains);
/* Accepts NULL. */
void website_visit_free(struct website_visit *visit);
DEFINE_AUTO(website_visit, website_visit_free)

/* Respond with an object or a redirect, or return an error as an operation does (context.h). */
enum s3_error website_respond(struct io *io, struct context *context, struct website_visit *visit);
/* Respond to `error` with the bucket's error document, or else with a built-in page. */
void website_respond_error(struct io *io, struct context *context, struct website_visit *visit,
                           enum s3_error error);
