/* See admin_report.h. */
#include "admin_report.h"

#include "admin_json.h"
#include "admin_traffic.h"

#include <inttypes.h>

enum report_part { PART_SETTINGS, PART_LOG, PART_METRICS, PART_COUNT };
enum { PAGE_BYTES_MAX = RECENT_LOG_BYTES_MAX, PART_BYTES_MAX = 1 << 20, PAGES_MAX = 32 };
static_assert(PAGE_BYTES_MAX + 16 <= HOST_CALL_BYTES_MAX, "a page fits into a response");

/* Pages are found by line, because the values of metrics change their lengths between calls. */
struct cursor {
    enum report_part part;
    uint64_t line;
};

static void code_cursor(struct codec *codec, struct cursor *cursor)
{
    codec_version(codec, 1);
    CODEC_NUMBER(codec, cursor->part, PART_COUNT - 1);
    codec_number(codec, &cursor->line, PART_BYTES_MAX);
}

static void code_page(struct codec *codec, struct slice *text, bool *has_more)
{
    CODEC_FLAGS(codec, has_more);
    codec_slice(codec, text, PAGE_BYTES_MAX);
}

static enum err handle_report(struct io *io, void *context, struct codec *in, struct codec *out)
{
    const struct report_sources *sources = context;
    AUTO_VALUE(bytes) text = {.max = PART_BYTES_MAX};
    struct cursor cursor = {0};
    code_cursor(in, &cursor);
    TRY(codec_finish(in, "request for a report"));
    if (cursor.part == PART_SETTINGS) {
        bytes_append_text(&text, sources->settings);
    } else if (cursor.part == PART_LOG) {
        recent_log_read(sources->log, &text);
    } else {
        admin_render_task_metrics(io, &text);
        metrics_render(sources->metrics, &text);
    }
    struct slice rest = bytes_slice(&text);
    for (uint64_t i = 0; i < cursor.line; i++)
        (void)slice_take_field(&rest, '\n');
    bool has_more = rest.bytes > PAGE_BYTES_MAX;
    struct slice page = slice_first(rest, PAGE_BYTES_MAX);
    while (page.bytes > 0 && page.data[page.bytes - 1] != '\n')
        page.bytes--;
    code_page(out, &page, &has_more);
    return OK;
}

void admin_report_serve(struct node *node, struct report_sources *sources)
{
    host_calls_handle(node, HOST_CALL_REPORT, (struct host_handler){handle_report, sources});
}

struct reading {
    struct cursor cursor;
    struct bytes *text;
    bool has_more;
};

/* The text becomes printable ASCII, because its reader will show it in a terminal. */
static enum err read_page(void *context, const struct callee *callee, struct codec *in)
{
    (void)callee;
    struct reading *reading = context;
    struct slice page = {0};
    code_page(in, &page, &reading->has_more);
    TRY(codec_finish(in, "page of a report"));
    for (size_t i = 0; i < page.bytes; i++) {
        uint8_t byte = page.data[i];
        reading->cursor.line += byte == '\n';
        if (byte == '\n' || (byte >= ' ' && byte <= '~'))
            bytes_append_byte(reading->text, byte);
        else
            bytes_append_format(reading->text, "%%%02X", byte);
    }
    return OK;
}

static enum err read_part(struct io *io, struct node *node, struct callees *host,
                          enum report_part part, struct bytes *out)
{
    assert(host->count == 1);
    struct reading reading = {.cursor = {.part = part}, .text = out, .has_more = true};
    for (unsigned i = 0; i < PAGES_MAX && reading.has_more; i++) {
        AUTO_VALUE(bytes) request = {.max = HOST_CALL_BYTES_MAX};
        struct codec codec = codec_writer(&request);
        code_cursor(&codec, &reading.cursor);
        struct host_call call = {HOST_CALL_REPORT, bytes_slice(&request), read_page, &reading};
        host_calls_run(io, node, host, &call);
        TRY(host->of[0].result);
    }
    return OK;
}

static struct admin_result list_hosts(const struct callees *callees)
{
    json_t *hosts = json_array();
    for (uint32_t i = 0; i < callees->count; i++)
        (void)json_array_append_new(hosts, json_pack("{s:o, s:o}", "id",
                                                     json_sprintf("%016" PRIx64, callees->of[i].id),
                                                     "name", admin_json_text(callees->of[i].name)));
    return admin_ok(
        json_pack("{s:o, s:o}", "hosts", hosts, "missing", admin_describe_missing(callees)));
}

struct admin_result admin_show_report(struct io *io, const struct admin_call *call)
{
    static const char *const names[PART_COUNT] = {"settings", "log", "metrics"};
    AUTO(callees) callees = admin_find_callees(io, call);
    if (callees == NULL)
        return admin_failure(404, "read the host's report", "no host has this id");
    if (admin_query_text(call->query, "host").data == NULL)
        return list_hosts(callees);
    json_auto_t *parts = json_object();
    for (enum report_part part = 0; part < PART_COUNT; part++) {
        AUTO_VALUE(bytes) text = {.max = PART_BYTES_MAX};
        enum err err = read_part(io, call->node, callees, part, &text);
        if (err != OK)
            return admin_failure(503, "read the host's report", "%s", host_call_failure(err));
        AUTO_STRING string = slice_to_text(bytes_slice(&text));
        (void)json_object_set_new(parts, names[part], json_string(string));
    }
    return admin_ok(json_incref(parts));
}
