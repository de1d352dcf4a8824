/* Single HTTP requests that the server makes to other services, such as an identity provider.
 *
 * Every request is bounded in time and size, ends at once when its fiber is canceled, and uses
 * HTTPS unless it stays on this machine or the caller allows plain HTTP. The caller bounds how
 * many run at a time. */
#pragma once
#include "base/bytes.h"
#include "runtime/lane.h"

enum { FETCH_SECONDS_MAX = 5, FETCH_REDIRECTS_MAX = 5, FETCH_CAUSE_BYTES = 160 };

/* Whether `url` is https://, or http:// with the host localhost or a loopback address. */
bool fetch_url_is_allowed(const char *url);
/* The same for a request with this value of `allows_http`. */
bool fetch_url_is_usable(const char *url, bool allows_http);

struct fetch_field {
    const char *name;
    struct slice value; /* not yet encoded */
};

struct fetch_request {
    const char *url;     /* a user name and password in it are not sent */
    const char *ca_path; /* PEM file of the only authorities to trust; NULL: the system's */
    /* With fields, a POST of application/x-www-form-urlencoded; without, a GET. */
    const struct fetch_field *form;
    unsigned form_count;
    struct slice json;         /* instead of fields: the body of a POST of application/json */
    const char *authorization; /* value of the Authorization header, or NULL */
    /* Repeat the request, with its body and authorization, where a 307 or 308 redirects it. */
    bool trusts_redirects;
    bool allows_http; /* to any host */
};

struct fetch_response {
    unsigned status;
    struct bytes body;             /* the caller sets its `max` */
    char cause[FETCH_CAUSE_BYTES]; /* of an error, in printable ASCII */
};
/* Frees the body. */
void fetch_response_deinit(struct fetch_response *response);

/* Send the request and fill in `response`. OK for any status. `lane` does the blocking work, but is
 * not occupied while the request waits for the network, so one thread serves many requests.
 *
 * A GET without authorization follows redirects, and other requests only with `trusts_redirects`.
 * A redirect must lead to an allowed URL, and never from HTTPS to HTTP.
 * ERR_INVALID: the URL is not allowed, or `ca_path` is unusable. ERR_LIMIT: the response or the
 * form is too long, or there are too many redirects. Others as for http_client_call. */
enum err fetch(struct io *io, struct lane *lane, const struct fetch_request *request,
               struct fetch_response *response);
