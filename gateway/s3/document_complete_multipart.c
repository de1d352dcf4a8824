/* CompleteMultipartUpload. */
#include "document.h"

#include "base/text.h"
#include "s3/condition.h"
#include <assert.h>

enum { COMPLETE = 1, PART, NUMBER, ETAG, SIZE, CHECKSUM }; /* and on, one for each algorithm */
#define CHECKSUM_ELEMENT(name, algorithm)                                                          \
    {PART, "Checksum" name, CHECKSUM + (algorithm), true, false}
static const struct element elements[] = {
    {0, "CompleteMultipartUpload", COMPLETE, false, false},
    {COMPLETE, "Part", PART, false, true},
    {PART, "PartNumber", NUMBER, true, false},
    {PART, "ETag", ETAG, true, false},
    /* Some SDKs send the parts as ListParts described them. The ETag identifies the content. */
    {PART, "Size", SIZE, true, false},
    DESCRIPTION_ELEMENT(PART, "LastModified"),
    CHECKSUM_ELEMENT("CRC32", CHECKSUM_CRC32),
    CHECKSUM_ELEMENT("CRC32C", CHECKSUM_CRC32C),
    CHECKSUM_ELEMENT("CRC64NVME", CHECKSUM_CRC64NVME),
    CHECKSUM_ELEMENT("SHA1", CHECKSUM_SHA1),
    CHECKSUM_ELEMENT("SHA256", CHECKSUM_SHA256),
    CHECKSUM_ELEMENT("SHA512", CHECKSUM_SHA512),
    CHECKSUM_ELEMENT("MD5", CHECKSUM_MD5),
    CHECKSUM_ELEMENT("XXHASH64", CHECKSUM_XXHASH64),
    CHECKSUM_ELEMENT("XXHASH3", CHECKSUM_XXHASH3),
    CHECKSUM_ELEMENT("XXHASH128", CHECKSUM_XXHASH128),
};

static struct body_part *last_part(struct body_parser *parser)
{
    assert(parser->item_count > 0);
    return (struct body_part *)parser->items + parser->item_count - 1;
}

static void set_number(struct body_parser *parser, struct slice text)
{
    struct slice digits = text;
    bool negative = slice_starts_with(digits, SLICE_LITERAL("-"));
    uint64_t number;
    if (negative)
        digits = slice_skip(digits, 1);
    if (text_parse_u64(digits, UINT32_MAX, &number) != OK)
        return body_malformed(parser, "PartNumber is not a number");
    if (negative || number == 0)
        return body_fail(parser, s3_fail_argument(parser->failure, "PartNumber", text,
                                                  "PartNumber must be >= 1"));
    last_part(parser)->part_number = (uint32_t)number;
}

static void set_checksum(struct body_parser *parser, enum checksum_algorithm algorithm,
                         struct slice text)
{
    struct checksum *checksum = &last_part(parser)->checksum;
    if (text.bytes == 0)
        return;
    bool second = checksum->algorithm != CHECKSUM_NONE;
    if (second || !checksum_parse(algorithm, text, checksum) ||
        checksum->type != CHECKSUM_FULL_OBJECT)
        body_fail(parser,
                  s3_fail_argument(parser->failure, "Checksum", text,
                                   "Invalid Base64 or multiple checksums present in request"));
}

static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    (void)text;
    if (node == NUMBER)
        set_number(parser, trimmed);
    else if (node == ETAG)
        last_part(parser)->etag = body_keep_text(parser, etag_unquote(trimmed));
    else if (node != SIZE)
        set_checksum(parser, (enum checksum_algorithm)(node - CHECKSUM), trimmed);
}

static void end(struct body_parser *parser, unsigned node)
{
    if (node == PART) {
        body_require(parser, NUMBER, "Part without PartNumber");
        body_require(parser, ETAG, "Part without ETag");
    } else if (parser->item_count == 0) {
        body_malformed(parser, "CompleteMultipartUpload without Part");
    }
}

static bool parts_ascend(const struct body_part *parts, uint32_t count)
{
    for (uint32_t i = 1; i < count; i++)
        if (parts[i].part_number <= parts[i - 1].part_number)
            return false;
    return true;
}

static void complete(struct body_parser *parser)
{
    parser->body.complete = (struct body_complete_multipart){
        .part_count = parser->item_count,
        .ascending = parts_ascend(parser->items, parser->item_count),
        .parts = parser->items,
    };
}

const struct document document_complete_multipart = {
    DOCUMENT_ELEMENTS(elements),
    DOCUMENT_ITEMS(PART, struct body_part, BODY_PART_COUNT_MAX),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = 2 << 20,
    .text = take_text,
    .end = end,
    .complete = complete,
};
