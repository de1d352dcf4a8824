/* See request_secrets.h. */
#include "request_secrets.h"

#include "base/mem.h"
#include "trace_record.h"

#define REDACTED "REDACTED"

/* Both lists have patterns in lower case, separated by spaces. "*" ends a prefix. */
static const char PUBLIC_NAMES[] =
    "x-amz-* content-* accept* user-agent amz-sdk-* etag last-modified date expect connection "
    "range if-* cache-control pragma expires transfer-encoding te origin vary via allow "
    "retry-after access-control-* sec-fetch-* x-content-type-options x-minio-* x-goog-* "
    "forwarded x-forwarded-for x-forwarded-host x-forwarded-port x-forwarded-proto x-real-ip "
    "x-request-id x-correlation-id x-amzn-trace-id traceparent x-b3-* "
    /* in queries */
    "versionid partnumber uploadid delimiter list-type encoding-type fetch-owner metadata max-* "
    "part-number-marker upload-id-marker version-id-marker response-* x-id events action version "
    "rolearn rolesessionname durationseconds op offset length recursive overwrite alt uploadtype "
    "generation maxresults";
/* Their values are keys, in which "token=" can be part of a name. */
static const char KEY_NAMES[] = "x-amz-copy-source x-amz-rename-source prefix suffix marker "
                                "key-marker start-after destination name";

static bool is_listed(const char *patterns, struct slice name)
{
    for (struct slice rest = slice_of_text(patterns); rest.bytes > 0;) {
        struct slice pattern = slice_take_field(&rest, ' ');
        bool is_prefix = pattern.data[pattern.bytes - 1] == '*';
        pattern.bytes -= is_prefix;
        if (slice_equal_nocase(is_prefix ? slice_first(name, pattern.bytes) : name, pattern))
            return true;
    }
    return false;
}

/* For the families of names, such as x-amz-*, which also has the keys of SSE-C. */
static bool suggests_secret(struct slice name)
{
    static const char *const words[] = {"token", "secret", "passw", "signature",   "credential",
                                        "auth",  "cookie", "jwt",   "customer-key"};
    if (name.bytes >= strlen("key") &&
        is_listed("key", slice_skip(name, name.bytes - strlen("key"))))
        return true;
    AUTO_STRING text = slice_to_text(name);
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (strcasestr(text, words[i]) != NULL)
            return true;
    }
    return false;
}

/* Receivers read the access key and the region from it. In a request that has failed to
 * authenticate, the access key may be a secret in the wrong place. */
static struct slice before_signature(struct slice value, bool is_authenticated)
{
    struct slice mark = SLICE_LITERAL("Signature=");
    const uint8_t *found = memmem(value.data, value.bytes, mark.data, mark.bytes);
    bool is_shown = is_authenticated && found != NULL &&
                    slice_starts_with(value, SLICE_LITERAL("AWS4-HMAC-SHA256 "));
    return slice_first(value, is_shown ? (size_t)(found - value.data) + mark.bytes : 0);
}

static struct slice shown_part(struct slice name, struct slice value, bool is_authenticated)
{
    if (is_listed(KEY_NAMES, name))
        return trace_cut_text(value, true);
    if (is_listed(PUBLIC_NAMES, name) && !suggests_secret(name))
        return trace_cut_text(value, false);
    if (is_listed("referer location", name)) /* the query may be that of a signed URL */
        return trace_cut_text(slice_first(value, slice_find(value, '?') + 1), true);
    return is_listed("authorization", name) ? before_signature(value, is_authenticated)
                                            : slice_first(value, 0);
}

void request_secrets_append_shown(struct bytes *out, struct slice name, struct slice value,
                                  bool is_authenticated)
{
    if (value.bytes == 0)
        return;
    struct slice shown = shown_part(name, value, is_authenticated);
    bytes_append(out, shown);
    if (shown.bytes < value.bytes)
        bytes_append_text(out, REDACTED);
}
