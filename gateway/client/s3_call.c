/* See gateway/s3_call.h. */
#include "gateway/s3_call.h"

#include "base/mem.h"
#include "base/text.h"
#include "s3/date.h"
#include "s3/encoded_word.h"
#include "s3/uri.h"

#include <assert.h>
#include <ctype.h>
#include <libxml/parser.h>
#include <openssl/evp.h>

enum { REGION_CHARS_MAX = 63 };

/* Services disagree about the canonical form of bytes beyond ASCII: Amazon S3 reads them as
 * ISO 8859-1, and MinIO collapses Unicode spaces. These headers need no signature. */
static bool is_signed(const struct s3_header *header)
{
    return !encoded_word_needed(header->value) ||
           !(slice_equal_nocase(slice_first(header->name, strlen("content-")),
                                SLICE_LITERAL("content-")) ||
             slice_equal_nocase(header->name, SLICE_LITERAL("cache-control")) ||
             slice_equal_nocase(header->name, SLICE_LITERAL("expires")));
}

void s3_call_sign(const struct s3_signer *signer, const struct s3_call *call, struct bytes *out,
                  struct s3_chunk_signing *out_signing)
{
    char date[S3_DATE_BASIC_CHARS + 1];
    s3_date_format_basic(signer->now_ms, date);
    struct s3_header headers[S3_HEADERS_MAX] = {
        {SLICE_LITERAL("host"), call->host},
        {SLICE_LITERAL("x-amz-content-sha256"), slice_of_text(call->payload_hash)},
        {SLICE_LITERAL("x-amz-date"), slice_of_text(date)},
        {SLICE_LITERAL("x-amz-security-token"), slice_of_text(call->session_token)},
    };
    uint32_t count = S3_HEADERS_MAX - S3_CALL_HEADERS_MAX;
    if (headers[count - 1].value.bytes == 0)
        count--;
    for (struct slice rest = call->headers; rest.bytes > 0; count++) {
        assert(count < S3_HEADERS_MAX);
        struct slice line = slice_first(rest, slice_find(rest, '\r'));
        size_t colon = slice_find(line, ':');
        headers[count] =
            (struct s3_header){slice_first(line, colon), slice_trim(slice_skip(line, colon + 1))};
        rest = slice_skip(rest, line.bytes + 2);
    }
    for (uint32_t i = 1; i < count; i++) { /* the HTTP client adds Host */
        /* libcurl omits "NAME:", and sends "NAME;" as a header with an empty value. */
        bytes_append_format(out, "%.*s%s%.*s\r\n", SLICE_PRINT(headers[i].name),
                            headers[i].value.bytes > 0 ? ": " : ";", SLICE_PRINT(headers[i].value));
    }
    uint32_t signed_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (is_signed(&headers[i]))
            headers[signed_count++] = headers[i];
    }
    struct s3_head head = {.method = slice_of_text(call->method),
                           .target = slice_of_text(call->target),
                           .version = SLICE_LITERAL("HTTP/1.1"),
                           .headers = headers,
                           .header_count = signed_count};
    bytes_append_text(out, "Authorization: ");
    s3_signer_authorize(signer, &head, out, out_signing);
    bytes_append_text(out, "\r\n");
}

void s3_call_hash(struct slice body, char out_hash[S3_CALL_HASH_CHARS + 1])
{
    uint8_t hash[S3_CALL_HASH_CHARS / 2];
    int done = EVP_Digest(body.data, body.bytes, hash, NULL, EVP_sha256(), NULL);
    assert(done == 1);
    text_hex(slice_of(hash, sizeof hash), out_hash);
}

void s3_call_md5(struct slice body, struct bytes *headers)
{
    uint8_t md5[16];
    int done = EVP_Digest(body.data, body.bytes, md5, NULL, EVP_md5(), NULL);
    assert(done == 1);
    bytes_append_text(headers, "content-md5: ");
    text_base64(headers, slice_of(md5, sizeof md5));
    bytes_append_text(headers, "\r\n");
}

char *s3_call_parameter(const char *name, const char *value)
{
    AUTO_VALUE(bytes) text = {.max = strlen(name) + 3 * strlen(value) + 1};
    bytes_append_format(&text, "%s=", name);
    s3_uri_encode(&text, slice_of_text(value), false);
    return slice_to_text(bytes_slice(&text));
}

bool s3_call_is_transient(unsigned status)
{
    /* Not Implemented and Insufficient Storage last until someone acts. */
    return status == 408 || status == 429 || (status >= 500 && status != 501 && status != 507);
}

struct s3_reply s3_reply_parse(struct slice text)
{
    xmlInitParser();
    /* A service can keep the connection alive with white space, even before the declaration. */
    while (text.bytes > 0 && isspace(text.data[0]))
        text = slice_skip(text, 1);
    xmlDoc *xml = text.bytes == 0
                      ? NULL
                      : xmlReadMemory((const char *)text.data, (int)text.bytes, NULL, NULL,
                                      XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING);
    return (struct s3_reply){.xml = xml, .root = xml != NULL ? xmlDocGetRootElement(xml) : NULL};
}

void s3_reply_deinit(struct s3_reply *reply)
{
    xmlFreeDoc(reply->xml);
}

bool s3_reply_is(const xmlNode *node, const char *name)
{
    return node != NULL && node->type == XML_ELEMENT_NODE &&
           strcmp((const char *)node->name, name) == 0;
}

xmlNode *s3_reply_child(const xmlNode *parent, const char *name)
{
    xmlNode *node = parent != NULL ? parent->children : NULL;
    while (node != NULL && !s3_reply_is(node, name))
        node = node->next;
    return node;
}

const char *s3_reply_text(const xmlNode *parent, const char *name)
{
    const xmlNode *node = s3_reply_child(parent, name);
    bool has_text = node != NULL && node->children != NULL && node->children->type == XML_TEXT_NODE;
    return has_text ? (const char *)node->children->content : "";
}

char *s3_reply_misdirection(const struct s3_reply *reply, unsigned status,
                            struct slice bucket_region, const char *signed_region)
{
    const char *code = s3_reply_text(reply->root, "Code");
    struct slice region = bucket_region.bytes > 0
                              ? bucket_region
                              : slice_of_text(s3_reply_text(reply->root, "Region"));
    bool is_other = region.bytes > 0 && !slice_equal_text(region, signed_region);
    region = slice_first(region, REGION_CHARS_MAX);
    if (status == 301 || status == 307 || strcmp(code, "IllegalLocationConstraintException") == 0)
        return region.bytes > 0
                   ? mem_format("the bucket is in the region %.*s; use that region's endpoint",
                                SLICE_PRINT(region))
                   : mem_format("%s", "the bucket is in another region or at another address; use "
                                      "its own endpoint");
    if (status == 400 && is_other)
        return mem_format("the bucket is in the region %.*s, not %s", SLICE_PRINT(region),
                          signed_region);
    if (strcmp(code, "InvalidRegion") == 0 || strcmp(code, "InvalidRegionName") == 0)
        return mem_format("the service has no region %s", signed_region);
    return NULL;
}
