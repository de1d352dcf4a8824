/* Runs an S3 request on behalf of a console request. Both bodies are streamed, and the response
 * gets the headers of safe_content.h. The gateway authenticates, authorizes, limits and logs the
 * request like any other. */
#pragma once
#include "console_request.h"
#include "gateway/forwarded.h"
#include "s3/date.h"

/* How a successful response is presented. */
struct presentation {
    struct slice content_type; /* replaces the stored one, unless it is empty */
    struct slice key;          /* whose last segment names the file; may be empty */
    bool is_download;
};

/* The request to the gateway; set it up with relay_init. */
struct relay {
    struct exchange exchange;
    struct exchange *outer;
    struct s3_header headers[S3_HEADERS_MAX];
    struct forwarded_claims claims;
    bool has_too_many_headers;
    struct presentation presentation;
    char date[S3_DATE_BASIC_CHARS + 1]; /* this and `authorization`: set by relay_sign */
    struct bytes authorization;
};

/* A request for `target`, which is borrowed, with the method, body and client of `outer`. It has
 * the headers that describe these, ranges and preconditions. */
void relay_init(struct relay *relay, struct exchange *outer, struct slice target);
/* A GET of the whole `target` for the client of `outer`, whose response goes to `transport`. */
void relay_init_get(struct relay *relay, struct exchange *outer, struct slice target,
                    const struct exchange_transport *transport);
/* The `state` of such a transport. */
enum exchange_state relay_state(struct exchange *exchange);
/* Accepts a zeroed relay. */
void relay_deinit(struct relay *relay);
/* Add a header; name and value are borrowed. */
void relay_add_header(struct relay *relay, struct slice name, struct slice value);
/* Add the header `name` with the value of the outer request's `outer_name`, if it has one. */
void relay_copy_header(struct relay *relay, const char *name, const char *outer_name);
/* Sign it with the session's credentials, after the last header has been added. */
void relay_sign(struct io *io, const struct console_request *request, struct relay *relay);
/* Run it. An error means that its head is not valid, and that nothing has responded. */
enum s3_error relay_serve(struct io *io, const struct console_request *request, struct relay *relay,
                          struct s3_failure *failure);
/* Run it and respond to the outer request. */
void relay_run(struct io *io, const struct console_request *request, struct relay *relay);
/* A header of the gateway's response; empty if there is none. */
struct slice relay_response_header(const struct relay *relay, const char *wanted);

/* Name the response after the last segment of `key`, which has at most S3_KEY_BYTES_MAX bytes. */
void relay_add_disposition(struct exchange *outer, bool is_inline, struct slice key);
/* Append "/BUCKET/KEY", percent-encoded; a shorter path if the key or both are empty. */
void relay_append_path(struct bytes *out, struct slice bucket, struct slice key);
