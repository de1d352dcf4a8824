/* See gateway/s3_call.h. */
#include "gateway/s3_call.h"

#include "base/text.h"
#include "s3/date.h"
#include "s3/uri.h"

#include <assert.h>
#include <libxml/parser.h>
#include <openssl/evp.h>

void s3_call_sign(const struct s3_signer *signer, const struct s3_call *call, struct bytes *out,
                  struct s3_chunk_signing *out_signing)
{
    char date[S3_DATE_BASIC_CHARS + 1];
    s3_date_format_basic(signer->now_ms, date);
    struct s3_header headers[S3_HEADERS_MAX] = {
        {SLICE_LITERAL("host"), call->host},
        {SLICE_LITERAL("x-amz-content-sha256"), slice_of_text(call->payload_hash)},
        {SLICE_LITERAL("x-amz-date"), slice_of_text(date)},
    };
    uint32_t count = S3_HEADERS_MAX - S3_CALL_HEADERS_MAX;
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
    struct s3_head head = {.method = slice_of_text(call->method),
                           .target = slice_of_text(call->target),
                           .version = SLICE_LITERAL("HTTP/1.1"),
                           .headers = headers,
                           .header_count = count};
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

char *s3_call_parameter(const char *name, const char *value)
{
    AUTO_VALUE(bytes) text = {.max = strlen(name) + 3 * strlen(value) + 1};
    bytes_append_format(&text, "%s=", name);
    s3_uri_encode(&text, slice_of_text(value), false);
    return slice_to_text(bytes_slice(&text));
}

struct s3_reply s3_reply_parse(struct slice text)
{
    xmlInitParser();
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
