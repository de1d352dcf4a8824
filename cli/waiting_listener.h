/* Stands in for the S3 listener while a host in MinIO's place waits for its cluster. Liveness
 * probes that were written for MinIO would otherwise kill it before the other hosts arrive. */
#pragma once
#include "gateway/http.h"
#include "node/readiness_report.h"

/* Starts all zero. */
struct waiting_listener {
    struct http_options options;
    struct http_server *http;
    const struct readiness_report *readiness;
    _Atomic uint32_t absence_count; /* consecutive checks at which other hosts were missing */
};

/* It listens only after a few seconds: during an ordinary restart, a refused connection is better
 * than a 503, because proxies then try the next host. */
enum err waiting_listener_start(struct io *io, struct waiting_listener *listener,
                                const struct http_options *s3_options,
                                const struct readiness_report *readiness);
/* Also if it was not started. */
void waiting_listener_stop(struct io *io, struct waiting_listener *listener);

/* Respond to the liveness probe, and to any other request with 503 and `message`, which is XML. */
void waiting_listener_respond(struct io *io, struct exchange *exchange, const char *message);
