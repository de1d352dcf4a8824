/* api/s3: any S3 operation under the credentials of the session.
 *
 * The bucket and the key arrive as query parameters, because browsers and proxies normalize paths
 * and would turn the key "a/../b" into "b". */
#include "base/mem.h"
#include "relay.h"
#include "s3/name.h"
#include "s3/uri.h"

/* NULL, or what is wrong with the query. */
static const char *build_target(const struct console_request *request, struct bytes *out)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    AUTO_VALUE(bytes) query = {.max = S3_TARGET_BYTES_MAX};
    struct s3_pair pairs[S3_QUERY_PAIRS_MAX];
    struct slice bucket = slice_of(NULL, 0);
    struct slice key = slice_of(NULL, 0);
    uint32_t count = 0;
    enum s3_error error =
        s3_uri_split_query(console_query(request), &arena, pairs, S3_QUERY_PAIRS_MAX, &count);
    static_assert(S3_QUERY_PAIRS_MAX == 128, "the message names the limit");
    if (error != S3_OK)
        return error == S3_INVALID_ARGUMENT ? "the query has more than 128 parameters"
                                            : "the query is malformed";
    for (uint32_t i = 0; i < count; i++) {
        struct slice *part = slice_equal_text(pairs[i].name, "bucket") ? &bucket
                             : slice_equal_text(pairs[i].name, "key")  ? &key
                                                                       : NULL;
        /* An empty key must not turn DeleteObject into DeleteBucket. */
        if (part != NULL && (part->data != NULL || pairs[i].value.bytes == 0))
            return "the bucket or the key is empty or repeated";
        if (part != NULL) {
            *part = pairs[i].value;
            continue;
        }
        bytes_append_byte(&query, query.bytes == 0 ? '?' : '&');
        s3_uri_encode(&query, pairs[i].name, false);
        bytes_append_text(&query, pairs[i].has_equals ? "=" : "");
        s3_uri_encode(&query, pairs[i].value, false);
    }
    if (slice_find(bucket, '/') < bucket.bytes)
        return "a bucket name cannot contain a slash";
    if (bucket.bytes == 0 &&
        (key.bytes > 0 || !slice_equal_text(request->exchange->head.method, "GET")))
        return "the bucket is missing";
    relay_append_path(out, bucket, key);
    bytes_append(out, bytes_slice(&query));
    return query.overflow || out->overflow ? "the query is too long" : NULL;
}

static bool is_passed_amz_header(struct slice name)
{
    return slice_equal_nocase(slice_first(name, 6), SLICE_LITERAL("x-amz-")) &&
           !slice_equal_nocase(name, SLICE_LITERAL("x-amz-date")) &&
           !slice_equal_nocase(name, SLICE_LITERAL("x-amz-security-token"));
}

/* nginx drops headers whose names contain anything but letters, digits and hyphens. The browser
 * therefore repeats such metadata as "X-Shale-Meta-N: NAME=VALUE". False: one is malformed. */
static bool restore_metadata(struct relay *relay)
{
    const struct s3_head *head = &relay->outer->head;
    struct slice carrier = SLICE_LITERAL("x-shale-meta-");
    struct slice prefix = SLICE_LITERAL("x-amz-meta-");
    for (uint32_t i = 0; i < head->header_count; i++) {
        if (!slice_equal_nocase(slice_first(head->headers[i].name, carrier.bytes), carrier))
            continue;
        struct slice field = head->headers[i].value;
        struct slice name = slice_first(field, slice_find(field, '='));
        if (!slice_starts_with(name, prefix) || !s3_header_name_valid(name))
            return false;
        AUTO_STRING text = slice_to_text(name);
        if (s3_head_find(&relay->exchange.head, text) == NULL)
            relay_add_header(relay, name, slice_trim(slice_skip(field, name.bytes + 1)));
    }
    return true;
}

static void add_operation_headers(struct relay *relay)
{
    static const char *const stored[] = {"content-disposition", "content-encoding",
                                         "content-language", "expires"};
    const struct exchange *outer = relay->outer;
    for (size_t i = 0; i < sizeof stored / sizeof stored[0]; i++)
        relay_copy_header(relay, stored[i], stored[i]);
    /* Browsers send a Cache-Control of their own, which must not be stored with an object. */
    relay_copy_header(relay, "cache-control", "X-Shale-Cache-Control");
    for (uint32_t i = 0; i < outer->head.header_count; i++)
        if (is_passed_amz_header(outer->head.headers[i].name))
            relay_add_header(relay, outer->head.headers[i].name, outer->head.headers[i].value);
    bool has_body = outer->framing.chunked || outer->framing.content_length > 0;
    if (has_body && s3_head_find(&outer->head, "x-amz-content-sha256") == NULL)
        relay_add_header(relay, SLICE_LITERAL("x-amz-content-sha256"),
                         SLICE_LITERAL("UNSIGNED-PAYLOAD"));
}

void console_relay_s3(struct io *io, struct console_request *request)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    const char *problem = build_target(request, &target);
    if (problem != NULL) {
        (void)console_refuse(io, request, 400, "cannot forward the request: %s",
                             problem); /* always false */
        return;
    }
    AUTO_VALUE(relay) relay;
    relay_init(&relay, request->exchange, bytes_slice(&target));
    add_operation_headers(&relay);
    if (!restore_metadata(&relay)) {
        (void)console_refuse(
            io, request, 400,
            "cannot forward the request: a metadata name is not valid"); /* always false */
        return;
    }
    relay_sign(io, request, &relay);
    relay_run(io, request, &relay);
}
