/* See gcs_signed_url.h. */
#include "gcs_signed_url.h"

#include "base/hmac.h"
#include "base/text.h"
#include "gcs_account.h"
#include "s3/date.h"

#include <stdlib.h>

#define ALGORITHM "GOOG4-RSA-SHA256"
#define EARLY_MS_MAX (UINT64_C(15) * 60 * 1000)
enum {
    EXPIRES_SECONDS_MAX = 7 * 24 * 3600,
    CANONICAL_BYTES_MAX = 4 * S3_TARGET_BYTES_MAX + S3_HEAD_BYTES_MAX,
};

bool gcs_is_signed_url(const struct gcs_call *call)
{
    return call->is_xml && (gcs_has_parameter(call, "X-Goog-Signature") ||
                            gcs_has_parameter(call, "GoogleAccessId"));
}

void gcs_signed_url_deinit(struct gcs_signed_url *url)
{
    bytes_deinit(&url->messages[0]);
    bytes_deinit(&url->messages[1]);
}

/* --- the canonical request --- */

/* Every parameter of the API sorts the same, encoded or not. */
static int compare_names(const void *a, const void *b)
{
    return slice_compare(((const struct s3_pair *)a)->name, ((const struct s3_pair *)b)->name);
}

static void append_query(const struct gcs_call *call, struct bytes *out)
{
    struct s3_pair sorted[GCS_PARAMETERS_MAX];
    memcpy(sorted, call->parameters, sizeof sorted);
    qsort(sorted, call->parameter_count, sizeof sorted[0], compare_names);
    const char *separator = "";
    for (uint32_t i = 0; i < call->parameter_count; i++) {
        if (slice_equal_text(sorted[i].name, "X-Goog-Signature"))
            continue;
        bytes_append_text(out, separator);
        s3_uri_encode(out, sorted[i].name, false);
        bytes_append_byte(out, '=');
        s3_uri_encode(out, sorted[i].value, false);
        separator = "&";
    }
}

static void append_collapsed(struct slice value, struct bytes *out)
{
    bool follows_space = false;
    for (size_t i = 0; i < value.bytes; i++) {
        bool is_space = value.data[i] == ' ' || value.data[i] == '\t';
        if (!is_space || !follows_space)
            bytes_append_byte(out, is_space ? ' ' : value.data[i]);
        follows_space = is_space;
    }
}

static struct slice without_port(struct slice host)
{
    if (slice_starts_with(host, SLICE_LITERAL("[")))
        return slice_skip(slice_first(host, slice_find(host, ']')), 1);
    return slice_first(host, slice_find(host, ':'));
}

static void append_header(const struct s3_head *head, struct slice name, bool drops_port,
                          struct bytes *out)
{
    bytes_append(out, name);
    bytes_append_byte(out, ':');
    const char *separator = "";
    for (uint32_t i = 0; i < head->header_count; i++) {
        struct slice value = head->headers[i].value;
        if (!slice_equal_nocase(head->headers[i].name, name))
            continue;
        bytes_append_text(out, separator);
        append_collapsed(drops_port && slice_equal_text(name, "host") ? without_port(value) : value,
                         out);
        separator = ",";
    }
    bytes_append_byte(out, '\n');
}

static enum s3_error append_message(struct gcs_call *call, struct slice scope, bool drops_port,
                                    struct bytes *out)
{
    AUTO_VALUE(bytes) path = {.max = call->path.bytes + 1};
    AUTO_VALUE(bytes) request = {.max = CANONICAL_BYTES_MAX};
    struct slice names = gcs_parameter(call, "X-Goog-SignedHeaders");
    TRY(s3_uri_decode(&path, call->path, false));
    bytes_append_format(&request, "%.*s\n", SLICE_PRINT(call->head->method));
    s3_uri_encode(&request, bytes_slice(&path), true);
    bytes_append_byte(&request, '\n');
    append_query(call, &request);
    bytes_append_byte(&request, '\n');
    for (struct slice rest = names; rest.bytes > 0 && !request.overflow;)
        append_header(call->head, slice_take_field(&rest, ';'), drops_port, &request);
    bytes_append_byte(&request, '\n');
    bytes_append(&request, names);
    bytes_append_text(&request, "\nUNSIGNED-PAYLOAD");
    if (request.overflow)
        return GCS_INVALID(call, "The signed headers are too long.");
    uint8_t digest[DIGEST_SHA256_BYTES];
    char hex[2 * DIGEST_SHA256_BYTES + 1];
    sha256_of(bytes_slice(&request), digest);
    text_hex(slice_of(digest, sizeof digest), hex);
    out->max = 2 * (size_t)S3_TARGET_BYTES_MAX;
    bytes_append_format(out, ALGORITHM "\n%.*s\n%.*s\n%s",
                        SLICE_PRINT(gcs_parameter(call, "X-Goog-Date")), SLICE_PRINT(scope), hex);
    return S3_OK;
}

/* --- the parameters --- */

static bool is_signed(const struct gcs_call *call, struct slice name)
{
    for (struct slice rest = gcs_parameter(call, "X-Goog-SignedHeaders"); rest.bytes > 0;)
        if (slice_equal_nocase(slice_take_field(&rest, ';'), name))
            return true;
    return false;
}

/* Otherwise the holder of the URL could add metadata or choose a storage class. */
static enum s3_error check_headers(struct gcs_call *call)
{
    for (uint32_t i = 0; i < call->head->header_count; i++) {
        struct slice name = call->head->headers[i].name;
        if (gcs_list_has("authorization", name))
            return GCS_INVALID(call, "A signed URL cannot have an Authorization header.");
        if (gcs_list_has("host x-goog-*", name) && !is_signed(call, name))
            return S3_FAIL_SAY(&call->context->failure, S3_ACCESS_DENIED,
                               "The header %.*s is not among X-Goog-SignedHeaders.",
                               SLICE_PRINT(slice_first(name, 100)));
    }
    return S3_OK;
}

static enum s3_error check_time(struct gcs_call *call, uint64_t now_ms, uint64_t *out_signed_ms)
{
    uint64_t seconds = 0;
    if (!s3_date_parse_basic(gcs_parameter(call, "X-Goog-Date"), out_signed_ms) ||
        text_parse_u64(gcs_parameter(call, "X-Goog-Expires"), EXPIRES_SECONDS_MAX, &seconds) != OK)
        return GCS_INVALID(call, "A signed URL needs X-Goog-Date, and X-Goog-Expires up to %d.",
                           EXPIRES_SECONDS_MAX);
    if (*out_signed_ms > now_ms + EARLY_MS_MAX)
        return S3_FAIL_SAY(&call->context->failure, S3_ACCESS_DENIED, "The URL is not valid yet.");
    if (*out_signed_ms + seconds * 1000 < now_ms)
        return S3_FAIL_SAY(&call->context->failure, S3_EXPIRED_TOKEN, "The URL has expired.");
    return S3_OK;
}

enum s3_error gcs_signed_url_parse(struct gcs_call *call, uint64_t now_ms,
                                   struct gcs_signed_url *url)
{
    if (!slice_equal_text(gcs_parameter(call, "X-Goog-Algorithm"), ALGORITHM))
        return S3_FAIL_SAY(&call->context->failure, S3_NOT_IMPLEMENTED,
                           "Only URLs signed with version 4 (" ALGORITHM ") are supported.");
    TRY(check_time(call, now_ms, &url->signed_ms));
    TRY(check_headers(call));
    struct slice scope = gcs_parameter(call, "X-Goog-Credential");
    url->email = slice_take_field(&scope, '/');
    struct slice rest = scope;
    struct slice day = slice_take_field(&rest, '/');
    (void)slice_take_field(&rest, '/'); /* any location */
    if (!slice_equal(day, slice_first(gcs_parameter(call, "X-Goog-Date"), 8)) ||
        !slice_equal_text(rest, "storage/goog4_request"))
        return GCS_INVALID(call,
                           "X-Goog-Credential must be EMAIL/DATE/LOCATION/storage/goog4_request.");
    struct slice hex = gcs_parameter(call, "X-Goog-Signature");
    url->signature_bytes = hex.bytes / 2;
    if (url->signature_bytes > sizeof url->signature ||
        text_parse_hex(hex, url->signature, url->signature_bytes) != OK)
        return GCS_INVALID(call, "X-Goog-Signature is malformed.");
    TRY(append_message(call, scope, false, &url->messages[0]));
    return append_message(call, scope, true, &url->messages[1]);
}

enum s3_error gcs_signed_url_authenticate(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(gcs_signed_url) url = {0};
    TRY(gcs_signed_url_parse(call, io_wall_ms(io), &url));
    struct context_proof proof = {
        .auth_type = AUTH_TYPE_QUERY, .signature_version = ALGORITHM, .signed_ms = url.signed_ms};
    struct slice messages[] = {bytes_slice(&url.messages[0]), bytes_slice(&url.messages[1])};
    return gcs_account_check(io, call->context, url.email, proof, messages, 2,
                             slice_of(url.signature, url.signature_bytes));
}
