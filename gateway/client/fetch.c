/* See gateway/fetch.h. */
#include "gateway/fetch.h"

#include "base/mem.h"
#include "gateway/http_client.h"
#include "runtime/deadline.h"
#include "url_part.h"

#include <assert.h>
#include <curl/curl.h>
#include <stdio.h>
#include <string.h>

enum { FORM_BYTES_MAX = 64 << 10, HEADERS_BYTES_MAX = 16 << 10 };

/* --- URLs --- */

/* The parts of an allowed URL. */
struct location {
    CURLU *url;
    bool https, allows_http;
    char *address; /* HOST or HOST:PORT */
    char *target;  /* path and query */
};

static void location_deinit(struct location *location)
{
    curl_url_cleanup(location->url);
    mem_free(location->address);
    mem_free(location->target);
}

/* Go to `url`, which may be relative to the current location, if any. False: it is not allowed. */
static bool location_move(struct location *location, const char *url)
{
    if (location->url == NULL)
        location->url = curl_url();
    if (curl_url_set(location->url, CURLUPART_URL, url, 0) != CURLUE_OK)
        return false;
    AUTO_STRING scheme = url_part(location->url, CURLUPART_SCHEME, "");
    AUTO_STRING host = url_part(location->url, CURLUPART_HOST, "");
    AUTO_STRING port = url_part(location->url, CURLUPART_PORT, ":");
    AUTO_STRING path = url_part(location->url, CURLUPART_PATH, "");
    AUTO_STRING query = url_part(location->url, CURLUPART_QUERY, "?");
    bool https = strcmp(scheme, "https") == 0;
    bool allows_http = !location->https && (location->allows_http || url_is_loopback(host));
    if (!https && (strcmp(scheme, "http") != 0 || !allows_http))
        return false;
    mem_free(location->address);
    mem_free(location->target);
    location->https = https;
    location->address = mem_format("%s%s", host, port);
    location->target = mem_format("%s%s", path, query);
    return true;
}

bool fetch_url_is_allowed(const char *url)
{
    return fetch_url_is_usable(url, false);
}

bool fetch_url_is_usable(const char *url, bool allows_http)
{
    AUTO_VALUE(location) location = {.allows_http = allows_http};
    return location_move(&location, url);
}

/* --- the request --- */

static enum err fail(struct fetch_response *response, enum err err, const char *cause)
{
    (void)snprintf(response->cause, sizeof response->cause, "%s", cause);
    return FAIL(err, "fetch failed cause=\"%s\"", cause);
}

static void append_escaped(struct bytes *out, struct slice text)
{
    if (text.bytes == 0) /* libcurl would take the length from strlen */
        return;
    if (text.bytes > FORM_BYTES_MAX) {
        out->overflow = true;
        return;
    }
    char *escaped = curl_easy_escape(NULL, (const char *)text.data, (int)text.bytes);
    assert(escaped != NULL); /* out of memory */
    bytes_append_text(out, escaped);
    curl_free(escaped);
}

static void encode_form(const struct fetch_request *request, struct bytes *out)
{
    for (unsigned i = 0; i < request->form_count; i++) {
        if (i > 0)
            bytes_append_byte(out, '&');
        append_escaped(out, slice_of_text(request->form[i].name));
        bytes_append_byte(out, '=');
        append_escaped(out, request->form[i].value);
    }
}

static void encode_headers(const struct fetch_request *request, struct bytes *out)
{
    bytes_append_text(out, "User-Agent: Shale\r\nAccept: application/json, */*;q=0.5\r\n");
    if (request->form_count > 0)
        bytes_append_text(out, "Content-Type: application/x-www-form-urlencoded\r\n");
    if (request->json.bytes > 0)
        bytes_append_text(out, "Content-Type: application/json\r\n");
    if (request->authorization != NULL)
        bytes_append_format(out, "Authorization: %s\r\n", request->authorization);
}

/* --- one connection --- */

/* Opened and closed on the lane, since that loads and frees certificates. */
struct hop {
    const char *ca_path;
    const struct location *location;
    struct http_trust *trust;
    struct http_client *client; /* NULL: `ca_cause` says why */
    const char *ca_cause;
};

static void open_hop(struct lane *lane, void *argument)
{
    struct hop *hop = argument;
    if (hop->location->https && hop->ca_path != NULL &&
        http_trust_load_authorities(hop->ca_path, &hop->trust, &hop->ca_cause) != OK)
        return;
    hop->client = http_client_new(&(struct http_client_options){.address = hop->location->address,
                                                                .https = hop->location->https,
                                                                .trust = hop->trust,
                                                                .lane = lane});
}

static void close_hop(struct lane *lane, void *argument)
{
    (void)lane;
    struct hop *hop = argument;
    http_client_free(hop->client);
    http_trust_free(hop->trust);
}

static bool is_redirect(unsigned status)
{
    return (status >= 301 && status <= 303) || status == 307 || status == 308;
}

/* `*out_redirect` is set, for the caller to free, if the response redirects. */
static enum err call_once(struct io *io, struct lane *lane, struct hop *hop,
                          const struct http_call *call, struct fetch_response *response,
                          char **out_redirect)
{
    struct http_result result;
    enum err err = lane_run(io, lane, open_hop, hop);
    if (err != OK)
        return fail(response, err, err_text(err));
    if (hop->client == NULL) {
        AUTO_STRING cause = mem_format("cannot load the CA file: %s", hop->ca_cause);
        return fail(response, ERR_INVALID, cause);
    }
    bytes_clear(&response->body);
    err = http_client_call(io, hop->client, call, &result);
    if (err != OK) {
        err = fail(response, err, http_client_failure(hop->client));
    } else {
        struct slice redirect = http_client_header(hop->client, "Location");
        response->status = result.status;
        if (is_redirect(result.status) && redirect.bytes > 0)
            *out_redirect = slice_to_text(redirect);
    }
    if (lane_run(io, lane, close_hop, hop) != OK)
        close_hop(lane, hop); /* canceled; closing does not wait */
    return err;
}

static enum err follow(struct io *io, struct lane *lane, const struct fetch_request *request,
                       struct http_call call, struct fetch_response *response)
{
    bool is_public = call.body.bytes == 0 && request->authorization == NULL;
    AUTO_VALUE(location) location = {.allows_http = request->allows_http};
    if (!location_move(&location, request->url))
        return fail(response, ERR_INVALID, "the URL is neither https:// nor on a loopback address");
    for (unsigned i = 0; i <= FETCH_REDIRECTS_MAX; i++) {
        AUTO_STRING redirect = NULL;
        struct hop hop = {.ca_path = request->ca_path, .location = &location};
        call.target = location.target;
        TRY(call_once(io, lane, &hop, &call, response, &redirect));
        /* Credentials go to another URL only if the caller allows it. */
        bool repeats = request->trusts_redirects && response->status >= 307;
        if (redirect == NULL || !(is_public || repeats))
            return OK;
        if (!location_move(&location, redirect))
            return fail(response, ERR_INVALID,
                        "the server redirects to a URL that is not https://");
    }
    return fail(response, ERR_LIMIT, "too many redirects");
}

enum err fetch(struct io *io, struct lane *lane, const struct fetch_request *request,
               struct fetch_response *response)
{
    assert(response->body.max > 0);
    assert(request->form_count == 0 || request->json.bytes == 0);
    AUTO_VALUE(bytes) form = {.max = FORM_BYTES_MAX};
    AUTO_VALUE(bytes) headers = {.max = HEADERS_BYTES_MAX};
    if (request->authorization != NULL && strpbrk(request->authorization, "\r\n") != NULL)
        return fail(response, ERR_INVALID, "the authorization contains a line break");
    encode_form(request, &form);
    encode_headers(request, &headers);
    if (form.overflow || headers.overflow)
        return fail(response, ERR_LIMIT, "the request is too long");
    struct slice body = request->form_count > 0 ? bytes_slice(&form) : request->json;
    struct http_call call = {.method = body.bytes > 0 ? "POST" : "GET",
                             .headers = bytes_slice(&headers),
                             .body = body,
                             .response_body = &response->body};
    return WITH_TIMEOUT(io, FETCH_SECONDS_MAX * IO_NS_PER_S,
                        follow(io, lane, request, call, response));
}

void fetch_response_deinit(struct fetch_response *response)
{
    bytes_deinit(&response->body);
}
