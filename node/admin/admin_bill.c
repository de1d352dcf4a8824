/* GET /bill (docs/reference/bill.md). */
#include "admin_json.h"
#include "admin_scope.h"
#include "base/compare.h"
#include "base/mem.h"
#include "base/text.h"
#include "bill_report.h"
#include "meta/class_names.h"
#include "meta/features.h"
#include "node/metering.h"
#include "runtime/deadline.h"
#include "s3/date.h"

#include <inttypes.h>

#define ACTION "show the bill"
#define STORE_NS (10 * IO_NS_PER_S)
enum { DATE_CHARS = 10, CSV_BYTES_MAX = 64 << 20 };

static const char *const COUNTER_NAMES[METER_COUNTERS] = {
    [REQUEST_READ] = "reads",      [REQUEST_WRITE] = "writes",      [REQUEST_LISTING] = "listings",
    [METER_BYTES_IN] = "bytes_in", [METER_BYTES_OUT] = "bytes_out",
};

struct bill_request {
    struct bill_report report;
    char account[ACCOUNT_NAME_BYTES_MAX + 1], bucket[META_BUCKET_NAME_BYTES_MAX + 1];
    struct class_names classes;
};

static void bill_request_deinit(struct bill_request *request)
{
    bill_report_deinit(&request->report);
}

struct date {
    char text[S3_DATE_EXTENDED_CHARS + 1];
};

static struct date date_of(uint32_t day)
{
    struct date date;
    s3_date_format_extended(day * BILL_DAY_MS, date.text);
    date.text[DATE_CHARS] = '\0';
    return date;
}

/* --- parameters --- */

/* An absent parameter leaves *day as it is. */
static bool parse_day(struct slice text, uint32_t *day)
{
    uint64_t ms = 0;
    if (text.data == NULL)
        return true;
    if (text.bytes != DATE_CHARS || !s3_date_parse_extended(text, &ms))
        return false;
    *day = bill_day_of(ms);
    return true;
}

static uint32_t first_of_month(uint32_t day)
{
    struct date date = date_of(day);
    return day - (uint32_t)(10 * (date.text[8] - '0') + date.text[9] - '0' - 1);
}

static bool copy_name(struct slice name, char *out, size_t out_bytes)
{
    out[0] = '\0';
    if (name.data == NULL)
        return true;
    if (name.bytes >= out_bytes || slice_find(name, 0) < name.bytes)
        return false;
    memcpy(out, name.data, name.bytes);
    out[name.bytes] = '\0';
    return true;
}

/* ACCOUNT/NUMBER/BUCKET/DAY */
static bool parse_after(struct slice text, struct bill_key *key)
{
    uint64_t day = 0;
    bool is_valid =
        copy_name(slice_take_field(&text, '/'), key->account.name, sizeof key->account.name) &&
        copy_name(slice_take_field(&text, '/'), key->account.number, sizeof key->account.number) &&
        copy_name(slice_take_field(&text, '/'), key->bucket, sizeof key->bucket) &&
        text_parse_u64(text, BILL_DAY_MAX, &day) == OK;
    key->day = (uint32_t)day;
    return is_valid;
}

/* The cause of a refusal, or NULL. */
static const char *parse(const struct admin_query *query, struct bill_request *request)
{
    struct bill_report *report = &request->report;
    struct bill_scope *scope = &report->scope;
    struct slice account = admin_query_text(query, "account");
    struct slice after = admin_query_text(query, "after");
    scope->from = first_of_month(report->today);
    scope->to = report->today;
    if (!parse_day(admin_query_text(query, "from"), &scope->from) ||
        !parse_day(admin_query_text(query, "to"), &scope->to) || scope->from == 0)
        return "a day is invalid; write it as YYYY-MM-DD";
    scope->to = MIN(scope->to, report->today);
    if (scope->from > scope->to)
        return "the first day is after the last, or after today; set an earlier first day";
    static_assert(BILL_PERIOD_DAYS_MAX == 500, "the message names it");
    if (scope->to - scope->from >= BILL_PERIOD_DAYS_MAX)
        return "the period is longer than 500 days; the last 13 months are kept";
    if (account.data != NULL && !account_name_is_valid(account) &&
        !slice_equal_text(account, DEFAULT_ACCOUNT_NAME))
        return "no account can have this name";
    if (!copy_name(account, request->account, sizeof request->account) ||
        !copy_name(admin_query_text(query, "bucket"), request->bucket, sizeof request->bucket))
        return "no bucket can have this name";
    if (after.data != NULL && after.bytes > 0 && !parse_after(after, &report->after))
        return "?after= is not the `next` of a page";
    scope->account = request->account[0] != '\0' ? request->account : NULL;
    scope->bucket = request->bucket[0] != '\0' ? request->bucket : NULL;
    report->by_bucket = slice_equal_text(admin_query_text(query, "by"), "bucket");
    report->per_day = slice_equal_text(admin_query_text(query, "per"), "day");
    return NULL;
}

static bool has_class(const struct bill_request *request, unsigned id)
{
    return (request->report.classes >> id & 1) != 0;
}

/* A recovery can have lost the name. */
static char *name_of_class(const struct bill_request *request, unsigned id)
{
    const char *name = class_name(&request->classes, (uint8_t)id);
    return name != NULL ? mem_format("%s", name) : mem_format("class-%u", id);
}

/* --- JSON --- */

static json_t *describe_line(const struct bill_request *request, const struct bill_line *line)
{
    const struct bill_key *key = &line->key;
    struct date date = date_of(key->day);
    json_t *stored = json_object();
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        AUTO_STRING name = line->stored_bytes[id] > 0 ? name_of_class(request, id) : NULL;
        if (name != NULL)
            (void)json_object_set_new(stored, name, admin_json_number(line->stored_bytes[id]));
    }
    json_t *row = json_pack("{s:s?, s:s, s:s, s:s?, s:o}", "day", key->day != 0 ? date.text : NULL,
                            "account", key->account.name, "number", key->account.number, "bucket",
                            key->bucket[0] != '\0' ? key->bucket : NULL, "stored_bytes", stored);
    for (unsigned i = 0; i < METER_COUNTERS; i++)
        (void)json_object_set_new(row, COUNTER_NAMES[i], admin_json_number(line->counts[i]));
    return row;
}

static json_t *describe(const struct bill_request *request)
{
    const struct bill_report *report = &request->report;
    const struct bill_key *last = &report->after;
    json_t *rows = json_array(), *unsampled = json_array();
    for (uint32_t i = 0; i < report->count; i++)
        (void)json_array_append_new(rows, describe_line(request, &report->lines[i]));
    for (uint32_t day = report->scope.from; day <= report->scope.to; day++) {
        if (!report->is_sampled[day - report->scope.from])
            (void)json_array_append_new(unsampled, json_string(date_of(day).text));
    }
    AUTO_STRING next = report->is_truncated
                           ? mem_format("%s/%s/%s/%" PRIu32, last->account.name,
                                        last->account.number, last->bucket, last->day)
                           : NULL;
    return json_pack("{s:s, s:s, s:o, s:o, s:s?}", "from", date_of(report->scope.from).text, "to",
                     date_of(report->scope.to).text, "rows", rows, "unsampled_days", unsampled,
                     "next", next);
}

/* --- CSV (RFC 4180) --- */

/* A spreadsheet turns even a quoted 1e5 or 00123 into a number, but not the formula ="1e5". No name
 * has a quote that could end that text. */
static void append_name(struct bytes *out, const char *name)
{
    assert(strchr(name, '"') == NULL);
    if (name[0] != '\0')
        bytes_append_format(out, "\"=\"\"%s\"\"\"", name);
    bytes_append_byte(out, ',');
}

/* As days and FIRST/LAST intervals. False: there are no other days. */
static bool append_unsampled(struct bytes *out, const struct bill_report *report)
{
    uint32_t from = report->scope.from, to = report->scope.to;
    const char *separator = "";
    bool has_sampled = false;
    for (uint32_t day = from; day <= to; day++) {
        uint32_t first = day;
        if (report->is_sampled[day - from]) {
            has_sampled = true;
            continue;
        }
        while (day < to && !report->is_sampled[day + 1 - from])
            day++;
        bytes_append_format(out, "%s%s", separator, date_of(first).text);
        if (day > first)
            bytes_append_format(out, "/%s", date_of(day).text);
        separator = " ";
    }
    return has_sampled;
}

static void append_header(struct bytes *out, const struct bill_request *request)
{
    bytes_append_text(out, "from,to,account,number,bucket,stored_bytes,");
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        AUTO_STRING name = has_class(request, id) ? name_of_class(request, id) : NULL;
        if (name != NULL)
            bytes_append_format(out, "stored_bytes_%s,", name);
    }
    for (unsigned i = 0; i < METER_COUNTERS; i++)
        bytes_append_format(out, "%s,", COUNTER_NAMES[i]);
    bytes_append_text(out, "unsampled_days\r\n");
}

static void append_size(struct bytes *out, bool is_known, uint64_t bytes)
{
    if (is_known)
        bytes_append_format(out, "%" PRIu64, bytes);
    bytes_append_byte(out, ',');
}

static void append_line(struct bytes *out, const struct bill_request *request,
                        const struct bill_line *line, struct slice unsampled, bool has_sampled)
{
    const struct bill_report *report = &request->report;
    uint32_t day = line->key.day;
    bool is_known = day != 0 ? report->is_sampled[day - report->scope.from] : has_sampled;
    uint64_t total = 0;
    bytes_append_format(out, "%s,%s,", date_of(day != 0 ? day : report->scope.from).text,
                        date_of(day != 0 ? day : report->scope.to).text);
    append_name(out, line->key.account.name);
    append_name(out, line->key.account.number);
    append_name(out, line->key.bucket);
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++)
        total += line->stored_bytes[id];
    append_size(out, is_known, total);
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        if (has_class(request, id))
            append_size(out, is_known, line->stored_bytes[id]);
    }
    for (unsigned i = 0; i < METER_COUNTERS; i++)
        bytes_append_format(out, "%" PRIu64 ",", line->counts[i]);
    bytes_append(out, unsampled);
    bytes_append_text(out, "\r\n");
}

/* The report has its first page. ERR_LIMIT. */
static enum err write_csv(struct io *io, struct meta_client *meta, struct bill_request *request,
                          struct bytes *out)
{
    struct bill_report *report = &request->report;
    AUTO_VALUE(bytes) unsampled = {.max = BILL_PERIOD_DAYS_MAX * (DATE_CHARS + 1)};
    bool has_sampled = append_unsampled(&unsampled, report);
    append_header(out, request);
    for (;;) {
        for (uint32_t i = 0; i < report->count; i++)
            append_line(out, request, &report->lines[i], bytes_slice(&unsampled), has_sampled);
        if (out->overflow)
            return FAIL(ERR_LIMIT, "the CSV is too long");
        if (!report->is_truncated)
            return OK;
        TRY(bill_report_next(io, meta, report));
    }
}

/* --- the route --- */

static enum err read_first_page(struct io *io, const struct admin_call *call,
                                struct bill_request *request)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, call->meta, &level));
    if (!level_has(level, FEATURE_ACCOUNTS))
        return FAIL(ERR_UNSUPPORTED, "the bill needs feature level %d", FEATURE_ACCOUNTS);
    /* What is stored can be shown in any case, such as on full drives. */
    if (request->report.scope.to + 1 >= request->report.today)
        (void)WITH_TIMEOUT(io, STORE_NS, metering_store_everywhere(io, call->node));
    TRY(bill_report_next(io, call->meta, &request->report));
    return meta_class_names(io, call->meta, &request->classes);
}

/* One that has been removed still has a bill. */
static bool is_unknown_account(struct io *io, const struct admin_call *call,
                               const struct bill_request *request)
{
    const char *name = request->report.scope.account;
    return name != NULL && request->report.count == 0 && strcmp(name, DEFAULT_ACCOUNT_NAME) != 0 &&
           account_find(io, call->meta, slice_of_text(name), &(struct account_id){0}) ==
               ERR_NOT_FOUND;
}

struct admin_result admin_show_bill(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(bill_request) request = {.report.today = bill_day_of(io_wall_ms(io))};
    AUTO_VALUE(bytes) csv = {.max = CSV_BYTES_MAX};
    struct bill_scope *scope = &request.report.scope;
    const struct account_id *caller = admin_account(call);
    bool is_csv = slice_equal_text(admin_query_text(call->query, "format"), "csv");
    const char *cause = parse(call->query, &request);
    if (cause != NULL)
        return admin_failure(400, ACTION, "%s", cause);
    if (account_is_team(caller)) {
        if (scope->account != NULL && strcmp(scope->account, caller->name) != 0)
            return admin_failure(403, ACTION, "the account '%s' can see only its own",
                                 caller->name);
        scope->account = caller->name;
        scope->number = caller->number;
    }
    enum err err = read_first_page(io, call, &request);
    if (err == OK && is_unknown_account(io, call, &request))
        return admin_failure(404, ACTION, "the account '%s' does not exist", scope->account);
    if (err == OK && is_csv)
        err = write_csv(io, call->meta, &request, &csv);
    if (err == ERR_LIMIT)
        return admin_failure(400, ACTION, "it is too large; ask for one account, or fewer days");
    if (err != OK)
        return admin_failure_of(ACTION, err);
    if (!is_csv)
        return admin_ok(describe(&request));
    exchange_header_text(call->exchange, "Content-Type", "text/csv; charset=utf-8");
    (void)exchange_respond(io, call->exchange, 200, bytes_slice(&csv)); /* or the client left */
    return ADMIN_RESPONDED;
}
