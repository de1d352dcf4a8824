/* See attributes.h. */
#include "attributes.h"

#include "base/encode.h"
#include "base/log.h"
#include "caller.h"
#include "s3/encoded_word.h"
#include "s3/minio_request.h"
#include "s3/name.h"

#include <stdio.h>

enum {
    ATTRIBUTES_VERSION = 1,
    ATTRIBUTES_BYTES_MAX = 8 << 10, /* S3's limit for the head of a PUT; all fits an answer's */
    ATTRIBUTES_COUNT_MAX = S3_HEADERS_MAX, /* more would not fit an answer either */
    ENCODED_BYTES_MAX = 9 << 10,           /* of the same in an answer, with encoded words */
};

/* Standard headers that are kept, each with the query parameter that overrides it in an answer. */
static const struct standard {
    const char *header;   /* as stored, and looked up */
    const char *answer;   /* as sent */
    const char *override; /* or NULL */
} standards[] = {
    {"content-type", "Content-Type", "response-content-type"},
    {"cache-control", "Cache-Control", "response-cache-control"},
    {"content-disposition", "Content-Disposition", "response-content-disposition"},
    {"content-encoding", "Content-Encoding", "response-content-encoding"},
    {"content-language", "Content-Language", "response-content-language"},
    {"expires", "Expires", "response-expires"},
    {"x-amz-website-redirect-location", "x-amz-website-redirect-location", NULL},
};
enum { STANDARD_COUNT = sizeof standards / sizeof standards[0] };

struct collector {
    struct bytes pairs;
    uint32_t count;
    size_t hidden_bytes;
};

static void collector_deinit(struct collector *collector)
{
    bytes_deinit(&collector->pairs);
}

static void collect(struct collector *collector, struct slice name, struct slice value)
{
    encode_slice(&collector->pairs, name);
    encode_slice(&collector->pairs, value);
    collector->count++;
    if (slice_equal_text(name, ATTRIBUTE_HIDDEN_METADATA))
        collector->hidden_bytes = value.bytes;
}

static struct slice default_content_type(const struct context *context)
{
    const char *derived = s3_request_minio_meaning(context->request)->content_type;
    return slice_of_text(derived != NULL ? derived : "binary/octet-stream");
}

static enum s3_error collect_standard(struct context *context, const struct standard *standard,
                                      struct collector *collector)
{
    struct slice value = s3_request_header(context->request, standard->header);
    if (value.data == NULL)
        value = SLICE_LITERAL("");
    else if (!s3_header_value_valid(value))
        return s3_fail_argument(&context->failure, standard->header, value, "invalid header value");
    if (strcmp(standard->header, "content-type") == 0 && value.bytes == 0)
        value = default_content_type(context);
    if (strcmp(standard->header, "x-amz-website-redirect-location") == 0 && value.bytes > 0 &&
        value.data[0] != '/' && !slice_starts_with(value, SLICE_LITERAL("http://")) &&
        !slice_starts_with(value, SLICE_LITERAL("https://")))
        return S3_FAIL(S3_INVALID_REDIRECT_LOCATION, "invalid redirect location");
    if (strcmp(standard->header, "content-encoding") == 0)
        value = s3_content_encoding(value);
    if (value.bytes > 0)
        collect(collector, slice_of_text(standard->header), value);
    return S3_OK;
}

static enum s3_error collect_all(struct context *context, struct collector *collector)
{
    for (unsigned i = 0; i < STANDARD_COUNT; i++)
        TRY(collect_standard(context, &standards[i], collector));
    TRY(s3_request_metadata_check(context->request, &context->failure));
    char name[S3_HEADER_LINE_BYTES_MAX + 16];
    for (uint32_t i = 0; i < s3_request_metadata_count(context->request); i++) {
        struct slice suffix;
        struct slice value;
        s3_request_metadata_at(context->request, i, &suffix, &value);
        int bytes = snprintf(name, sizeof name, "x-amz-meta-%.*s", SLICE_PRINT(suffix));
        collect(collector, slice_of(name, (size_t)bytes), value);
    }
    return S3_OK;
}

/* Start reading; 0 pairs when the blob is empty or of a later version. */
static uint64_t read_begin(struct slice attributes, struct decoder *out_decoder)
{
    *out_decoder = decoder_of(attributes);
    if (attributes.bytes == 0 || decode_u8(out_decoder) != ATTRIBUTES_VERSION)
        return 0;
    uint64_t count = decode_varint(out_decoder);
    return out_decoder->failed || count > ATTRIBUTES_COUNT_MAX ? 0 : count;
}

static const struct standard *redirect_location(void)
{
    return &standards[STANDARD_COUNT - 1];
}

static bool is_copied(struct slice name)
{
    return !slice_equal_text(name, redirect_location()->header);
}

static void collect_kept(struct slice source, bool (*keeps)(struct slice name),
                         struct collector *collector)
{
    struct decoder decoder;
    for (uint64_t count = read_begin(source, &decoder); count > 0 && !decoder.failed; count--) {
        struct slice name = decode_slice(&decoder);
        struct slice value = decode_slice(&decoder);
        if (!decoder.failed && keeps(name))
            collect(collector, name, value);
    }
}

static enum s3_error collected(const struct collector *collector, struct bytes *out)
{
    if (collector->pairs.overflow ||
        collector->pairs.bytes > ATTRIBUTES_BYTES_MAX + collector->hidden_bytes ||
        collector->count > ATTRIBUTES_COUNT_MAX)
        return S3_FAIL(S3_METADATA_TOO_LARGE, "too many attributes count=%u", collector->count);
    bytes_clear(out);
    encode_u8(out, ATTRIBUTES_VERSION);
    encode_varint(out, collector->count);
    bytes_append(out, bytes_slice(&collector->pairs));
    if (out->overflow)
        return S3_FAIL(S3_METADATA_TOO_LARGE, "attributes too large bytes=%zu", out->bytes);
    return S3_OK;
}

enum s3_error attributes_from_request(struct context *context, struct bytes *out)
{
    AUTO_VALUE(collector) collector = {.pairs = {.max = META_ATTRIBUTES_BYTES_MAX}};
    TRY(collect_all(context, &collector));
    return collected(&collector, out);
}

enum s3_error attributes_for_copy(struct context *context, struct slice source, struct bytes *out)
{
    AUTO_VALUE(collector) collector = {.pairs = {.max = META_ATTRIBUTES_BYTES_MAX}};
    collect_kept(source, is_copied, &collector);
    TRY(collect_standard(context, redirect_location(), &collector));
    return collected(&collector, out);
}

enum s3_error attributes_filter(struct slice source, bool (*keeps)(struct slice name),
                                struct bytes *out)
{
    AUTO_VALUE(collector) collector = {.pairs = {.max = META_ATTRIBUTES_BYTES_MAX}};
    collect_kept(source, keeps, &collector);
    return collected(&collector, out);
}

enum s3_error attributes_add(struct bytes *attributes, const char *name, struct slice value)
{
    AUTO_VALUE(collector) collector = {.pairs = {.max = META_ATTRIBUTES_BYTES_MAX}};
    struct decoder decoder;
    for (uint64_t count = read_begin(bytes_slice(attributes), &decoder); count > 0; count--) {
        struct slice former = decode_slice(&decoder);
        collect(&collector, former, decode_slice(&decoder));
    }
    assert(!decoder.failed);
    collect(&collector, slice_of_text(name), value);
    return collected(&collector, attributes);
}

struct slice attributes_find(struct slice attributes, const char *name)
{
    struct decoder decoder;
    for (uint64_t count = read_begin(attributes, &decoder); count > 0 && !decoder.failed; count--) {
        struct slice found = decode_slice(&decoder);
        struct slice value = decode_slice(&decoder);
        if (!decoder.failed && slice_equal_text(found, name))
            return value;
    }
    return slice_of(NULL, 0);
}

struct slice attributes_redirect_location(struct slice attributes)
{
    return attributes_find(attributes, redirect_location()->header);
}

static enum s3_error answer_standard(struct context *context, const struct standard *standard,
                                     struct slice value)
{
    struct slice override = slice_of(NULL, 0);
    if (standard->override != NULL)
        override = s3_request_query(context->request, standard->override);
    if (override.data != NULL) {
        if (!caller_is_known(context))
            return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                               "Request specific response headers cannot be used for anonymous "
                               "GET requests.");
        if (!s3_header_value_valid(override))
            return s3_fail_argument(&context->failure, standard->override, override,
                                    "invalid header value");
        value = override;
    }
    if (value.bytes > 0)
        exchange_header(context->exchange, standard->answer, value);
    return S3_OK;
}

enum s3_error attributes_to_not_modified(struct context *context, struct slice attributes)
{
    for (unsigned i = 0; i < STANDARD_COUNT; i++)
        if (strcmp(standards[i].header, "cache-control") == 0 ||
            strcmp(standards[i].header, "expires") == 0)
            TRY(answer_standard(context, &standards[i],
                                attributes_find(attributes, standards[i].header)));
    return S3_OK;
}

/* The next entry of user metadata; false at the end. */
static bool next_metadata(struct decoder *decoder, uint64_t *count, struct slice *out_name,
                          struct slice *out_value)
{
    while (*count > 0) {
        --*count;
        *out_name = decode_slice(decoder);
        *out_value = decode_slice(decoder);
        if (decoder->failed)
            return false;
        if (slice_starts_with(*out_name, SLICE_LITERAL("x-amz-meta-")))
            return true;
    }
    return false;
}

/* Encoded words are longer than what they stand for: with so much metadata that the head of the
 * answer would not take them, all values go out as they came in. */
static bool encoded_words_fit(struct slice attributes)
{
    struct decoder decoder;
    struct slice name;
    struct slice value;
    size_t bytes = attributes.bytes;
    if (bytes > S3_METADATA_BYTES_MAX)
        bytes -= attributes_find(attributes, ATTRIBUTE_HIDDEN_METADATA).bytes;
    uint64_t count = read_begin(attributes, &decoder);
    while (next_metadata(&decoder, &count, &name, &value))
        if (encoded_word_needed(value))
            bytes += encoded_word_bytes(value) - value.bytes;
    return bytes <= ENCODED_BYTES_MAX;
}

/* Fills the empty `values` in one pass. Returns whether there are other attributes. */
static bool find_standards(struct slice attributes, struct slice values[STANDARD_COUNT])
{
    struct decoder decoder;
    bool has_others = false;
    for (uint64_t count = read_begin(attributes, &decoder); count > 0 && !decoder.failed; count--) {
        struct slice name = decode_slice(&decoder);
        struct slice value = decode_slice(&decoder);
        unsigned i = 0;
        while (i < STANDARD_COUNT && !slice_equal_text(name, standards[i].header))
            i++;
        if (i == STANDARD_COUNT)
            has_others = true;
        else if (values[i].data == NULL)
            values[i] = value;
    }
    return has_others;
}

enum s3_error attributes_to_answer(struct context *context, struct slice attributes)
{
    struct slice values[STANDARD_COUNT] = {0};
    bool has_others = find_standards(attributes, values);
    for (unsigned i = 0; i < STANDARD_COUNT; i++)
        TRY(answer_standard(context, &standards[i], values[i]));
    if (!has_others)
        return S3_OK;
    struct decoder decoder;
    struct slice name;
    struct slice value;
    char text[S3_HEADER_LINE_BYTES_MAX];
    bool encode = encoded_words_fit(attributes);
    uint64_t count = read_begin(attributes, &decoder);
    while (next_metadata(&decoder, &count, &name, &value)) {
        AUTO_VALUE(bytes) word = {.max = ENCODED_BYTES_MAX};
        if (encode && encoded_word_needed(value)) {
            encoded_word_append(&word, value);
            value = bytes_slice(&word);
        }
        snprintf(text, sizeof text, "%.*s", SLICE_PRINT(name));
        exchange_header(context->exchange, text, value);
    }
    return S3_OK;
}

static bool is_sent_to_clients(struct slice name)
{
    for (unsigned i = 0; i < STANDARD_COUNT; i++)
        if (slice_equal_text(name, standards[i].header))
            return true;
    return slice_starts_with(name, SLICE_LITERAL("x-amz-meta-"));
}

void attributes_for_each(struct slice attributes,
                         void (*found)(void *context, struct slice name, struct slice value),
                         void *context)
{
    struct decoder decoder;
    for (uint64_t count = read_begin(attributes, &decoder); count > 0 && !decoder.failed; count--) {
        struct slice name = decode_slice(&decoder);
        struct slice value = decode_slice(&decoder);
        if (!decoder.failed && is_sent_to_clients(name))
            found(context, name, value);
    }
}
