/* The input as each message of node/activity, as a filter, and as every text of a request. */
#include "load_list.h"
#include "trace_queues.h"
#include "traffic_history.h"

static void decode(struct slice input)
{
    static struct traffic_intervals intervals;
    AUTO_VALUE(load_list) list = {0};
    struct codec codec = codec_reader(input);
    load_list_code(&codec, &list);
    load_list_rank(&list, LOAD_BY_BYTES, 3);
    codec = codec_reader(input);
    traffic_intervals_code(&codec, &intervals);
    codec = codec_reader(input);
    trace_poll_code(&codec, &(struct trace_poll){0});
    codec = codec_reader(input);
    trace_page_code(&codec, &(struct trace_page){0});
    for (struct trace_record record; trace_record_take(&input, &record);)
        assert(record.texts[TRACE_KEY].bytes <= 1024);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice input = slice_of(data, bytes);
    struct trace_filter filter = {0};
    decode(input);
    assert(!trace_filter_parse_status(&filter, input) || filter.status_max <= TRACE_STATUS_MAX);
    assert(!trace_filter_parse_duration(&filter, input) ||
           filter.duration_ns_min <= 86400 * IO_NS_PER_S);

    AUTO_VALUE(bytes) encoded = {.max = TRACE_RECORD_BYTES_MAX};
    struct s3_head head = {.target = input};
    struct gateway_request request = {
        .head = &head, .bucket = input, .key = input, .source_key = input, .agent = input};
    trace_record_write(&request, 1, &encoded);
    struct slice rest = bytes_slice(&encoded);
    struct trace_record record;
    assert(trace_record_take(&rest, &record));
    assert(rest.bytes == 0);
    for (unsigned i = 0; i < TRACE_TEXTS; i++) {
        AUTO_STRING text = slice_to_text(record.texts[i]);
        bool is_path = i == TRACE_KEY || i == TRACE_SOURCE_KEY || i == TRACE_QUERY;
        const char *signature = strcasestr(is_path ? strchrnul(text, '?') : text, "signature=");
        const char *prefixed = strcasestr(text, "-signature=");
        assert(prefixed == NULL || strlen(prefixed) == strlen("-signature="));
        assert(signature == NULL || strlen(signature) == strlen("signature="));
    }
    return 0;
}
