/* See trace_record.h. */
#include "trace_record.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/text.h"

#include <ctype.h>

enum { QUERY_BYTES_MAX = 512, STATUS_IS_EXPLAINED = 1 << 10 };

static const uint16_t TEXT_BYTES_MAX[TRACE_TEXTS] = {
    [TRACE_PROTOCOL] = 16,
    [TRACE_METHOD] = 16,
    [TRACE_OPERATION] = 64,
    [TRACE_BUCKET] = 128,
    [TRACE_KEY] = 1024,
    [TRACE_SOURCE_KEY] = 1024,
    [TRACE_QUERY] = QUERY_BYTES_MAX,
    [TRACE_ERROR] = 64,
    [TRACE_USER] = 128,
    [TRACE_ACCESS_KEY] = 128,
    [TRACE_SOURCE] = 64,
    [TRACE_AGENT] = 256,
    [TRACE_CAUSE] = 400,
    [TRACE_WAITED_FOR] = 160,
};

/* --- filters --- */

bool trace_filter_parse_status(struct trace_filter *filter, struct slice text)
{
    uint64_t min = 400;
    uint64_t max = TRACE_STATUS_MAX;
    if (slice_equal_text(slice_skip(text, 1), "xx") &&
        text_parse_u64(slice_first(text, 1), TRACE_STATUS_MAX / 100, &min) == OK) {
        min *= 100;
        max = min + 99;
    } else if (text_parse_u64(text, TRACE_STATUS_MAX, &min) == OK) {
        max = min;
    } else if (!slice_equal_text(text, "errors")) {
        return false;
    }
    filter->status_min = (unsigned)min;
    filter->status_max = (unsigned)max;
    return min >= 100;
}

bool trace_filter_parse_duration(struct trace_filter *filter, struct slice text)
{
    return duration_parse_ns(text, &filter->duration_ns_min) == OK &&
           filter->duration_ns_min <= 86400 * IO_NS_PER_S;
}

bool trace_filter_matches(const struct trace_filter *filter, const struct gateway_request *request)
{
    return request->ns >= filter->duration_ns_min && request->status >= filter->status_min &&
           (filter->status_max == 0 || request->status <= filter->status_max) &&
           (filter->bucket[0] == '\0' || slice_equal_text(request->bucket, filter->bucket)) &&
           (filter->user[0] == '\0' || strcmp(request->user, filter->user) == 0 ||
            strcmp(request->access_key, filter->user) == 0);
}

void trace_filter_code(struct codec *codec, struct trace_filter *filter)
{
    codec_text(codec, filter->bucket, sizeof filter->bucket);
    codec_text(codec, filter->user, sizeof filter->user);
    CODEC_NUMBER(codec, filter->status_min, TRACE_STATUS_MAX);
    CODEC_NUMBER(codec, filter->status_max, TRACE_STATUS_MAX);
    codec_number(codec, &filter->duration_ns_min, UINT64_MAX);
}

/* --- records --- */

static bool ends_with(struct slice text, const char *ending)
{
    size_t bytes = strlen(ending);
    return text.bytes >= bytes &&
           slice_equal_nocase(slice_skip(text, text.bytes - bytes), slice_of_text(ending));
}

/* Whether the text ends with a whole name in a path, like the partition in `trades/token=ETH`. */
static bool ends_with_path_name(struct slice text)
{
    while (text.bytes > 0 && !ends_with(text, "%2F") &&
           (isalnum(text.data[text.bytes - 1]) || ends_with(text, "_")))
        text.bytes--;
    return text.bytes == 0 || ends_with(text, "/") || ends_with(text, "%2F") ||
           ends_with(text, "prefix=");
}

enum text_kind { ANY_TEXT, PATH_TEXT };

/* A client that encodes a signed URL once too often sends its query as part of a key. This returns
 * the text up to the value of the first such parameter. */
static struct slice cut_credentials(struct slice text, enum text_kind kind)
{
    static const char *const endings[] = {"signature",  "credential", "token",
                                          "delegation", "upload_id",  "ticket"};
    for (size_t at = 0; at < text.bytes; at++) {
        struct slice before = slice_first(text, at);
        if (ends_with(before, "?") || ends_with(before, "%3F"))
            kind = ANY_TEXT;
        if (text.data[at] != '=' && text.data[at] != '%')
            continue;
        for (size_t i = 0; i < COUNT_OF(endings); i++) {
            if (ends_with(before, endings[i]) && (kind == ANY_TEXT || !ends_with_path_name(before)))
                return slice_first(text, at + (text.data[at] == '='));
        }
    }
    return text;
}

struct slice trace_cut_text(struct slice text, bool is_path)
{
    return cut_credentials(text, is_path ? PATH_TEXT : ANY_TEXT);
}

void trace_cut_credentials(struct gateway_request *request)
{
    request->bucket = cut_credentials(request->bucket, ANY_TEXT);
    request->key = cut_credentials(request->key, PATH_TEXT);
    request->source_key = cut_credentials(request->source_key, PATH_TEXT);
    request->agent = cut_credentials(request->agent, ANY_TEXT);
}

static void append_allowed_query(struct bytes *out, struct slice query)
{
    static const char *const allowed[] = {
        "prefix",    "delimiter",  "list-type",  "max-keys",   "start-after",
        "versionId", "partNumber", "op",         "offset",     "length",
        "recursive", "alt",        "uploadType", "generation", "maxResults",
    };
    while (query.bytes > 0) {
        struct slice pair = slice_take_field(&query, '&');
        struct slice name = slice_first(pair, slice_find(pair, '='));
        for (size_t i = 0; i < COUNT_OF(allowed); i++) {
            if (!slice_equal_text(name, allowed[i]))
                continue;
            if (out->bytes > 0)
                bytes_append_byte(out, '&');
            bytes_append(out, slice_first(pair, out->max - out->bytes));
        }
    }
}

static void code_record(struct codec *codec, struct trace_record *record)
{
    codec_u64(codec, &record->id);
    codec_number(codec, &record->ended_ms, UINT64_MAX);
    codec_number(codec, &record->duration_ns, UINT64_MAX);
    bool is_explained =
        record->texts[TRACE_CAUSE].bytes + record->texts[TRACE_WAITED_FOR].bytes > 0;
    uint64_t status = record->status | (is_explained ? STATUS_IS_EXPLAINED : 0);
    codec_number(codec, &status, UINT64_MAX);
    is_explained = (status & STATUS_IS_EXPLAINED) != 0;
    record->status = status % STATUS_IS_EXPLAINED;
    codec_number(codec, &record->received_bytes, UINT64_MAX);
    codec_number(codec, &record->sent_bytes, UINT64_MAX);
    for (unsigned i = 0; i < (is_explained ? TRACE_TEXTS : TRACE_CAUSE); i++)
        codec_slice(codec, &record->texts[i], TEXT_BYTES_MAX[i]);
    if (is_explained)
        codec_number(codec, &record->waited_ns, UINT64_MAX);
}

/* The parameters that are no secret, as sent. It borrows from `memory`, which is empty. */
static struct slice trace_query(const struct s3_head *head, struct bytes *memory)
{
    memory->max = QUERY_BYTES_MAX;
    append_allowed_query(memory, slice_skip(head->target, slice_find(head->target, '?') + 1));
    return cut_credentials(bytes_slice(memory), PATH_TEXT);
}

void trace_record_write(const struct gateway_request *request, uint64_t now_ms, struct bytes *out)
{
    AUTO_VALUE(bytes) query = {0};
    struct gateway_request cut = *request;
    trace_cut_credentials(&cut);
    struct trace_record record = {
        .id = request->id,
        .ended_ms = now_ms,
        .duration_ns = request->ns,
        .status = request->status,
        .received_bytes = request->received_bytes,
        .sent_bytes = request->sent_bytes,
        .waited_ns = request->waited_ns,
        .texts =
            {
                [TRACE_PROTOCOL] =
                    slice_of_text(request->protocol != NULL ? request->protocol : "s3"),
                [TRACE_METHOD] = request->head->method,
                [TRACE_OPERATION] = slice_of_text(request->operation),
                [TRACE_BUCKET] = cut.bucket,
                [TRACE_KEY] = cut.key,
                [TRACE_SOURCE_KEY] = cut.source_key,
                [TRACE_QUERY] = trace_query(request->head, &query),
                [TRACE_ERROR] = slice_of_text(request->error),
                [TRACE_USER] = slice_of_text(request->user),
                [TRACE_ACCESS_KEY] = slice_of_text(request->access_key),
                [TRACE_SOURCE] = request->source,
                [TRACE_AGENT] = cut.agent,
                [TRACE_CAUSE] = slice_of_text(request->cause),
                [TRACE_WAITED_FOR] = slice_of_text(request->waited_for),
            },
    };
    for (unsigned i = 0; i < TRACE_TEXTS; i++)
        record.texts[i] = slice_first(record.texts[i], TEXT_BYTES_MAX[i]);
    struct codec codec = codec_writer(out);
    code_record(&codec, &record);
}

bool trace_record_take(struct slice *records, struct trace_record *out_record)
{
    struct codec codec = codec_reader(*records);
    *out_record = (struct trace_record){0};
    code_record(&codec, out_record);
    *records = codec.in.rest;
    return !codec.in.failed;
}
