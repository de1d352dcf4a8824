/* Requests to the other site. Each is a POST of a JSON object to SITE_PATH and the name of an
 * operation, on the S3 listener, signed with an empty region and the site's key or the root
 * credentials. */
#pragma once
#include "gateway/remote.h"
#include "site_record.h"

/* No bucket can have this name. */
#define SITE_PATH_BUCKET "_shale-site"
#define SITE_PATH "/" SITE_PATH_BUCKET "/"

enum { SITE_PROTOCOL = 1 };
enum { SITE_REQUEST_BYTES_MAX = 64 << 10, SITE_RESPONSE_BYTES_MAX = 12 << 20 };

struct site_peer {
    struct replication_credentials credentials;
    char address[256];
    struct service service;
    struct lane *lane;
    struct remote remote; /* its `cause` explains the last failure */
};

/* Opens no connection. ERR_INVALID: the CA is malformed. */
enum err site_peer_new(struct io *io, const struct http_transport *transport,
                       const struct replication_target *target,
                       const struct replication_credentials *credentials,
                       struct site_peer **out_peer);
/* Accepts NULL. */
void site_peer_free(struct site_peer *peer);
DEFINE_AUTO(site_peer, site_peer_free)

/* ERR_INVALID: the peer has refused the operation. ERR_IO: any other failure. */
enum err site_peer_call(struct io *io, struct site_peer *peer, const char *operation,
                        const json_t *request, json_t **out_response);
