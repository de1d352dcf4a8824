/* MinIO's admin protocol on the S3 listener. Requests are authenticated like S3
 * requests and then translated into calls of the admin API, which authorizes and audits them. */
#pragma once
#include "admin.h"

struct mc_api;

struct mc_api_options {
    struct admin *admin;
    const char *version; /* of this server; static */
    bool disabled;       /* refuse every admin request */
    const char *metrics; /* access to minio_scrape.h: "jwt", "public", "off" or NULL */
};

/* On reactor 0. */
enum err mc_api_new(struct io *io, const struct mc_api_options *options, struct mc_api **out_api);
/* After the S3 listener has stopped. Accepts NULL. */
void mc_api_free(struct mc_api *api);
DEFINE_AUTO(mc_api, mc_api_free)

/* Respond to a scrape or an admin request, supported or not. False: it is an S3 request. On any
 * reactor, while the admin has its node. */
bool mc_api_serve(struct io *io, struct mc_api *api, struct exchange *exchange);
