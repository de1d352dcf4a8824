/* See bill_report.h. The rows are in no useful order, so each page reads all of the scope, and
 * keeps the first lines. */
#include "bill_report.h"

#include "base/array.h"
#include "bill_days.h"
#include "bill_sample.h"
#include "runtime/deadline.h"

#include <stdlib.h>

#define LIVE_SAMPLE_NS (15 * IO_NS_PER_S)
static_assert(STORAGE_CLASS_COUNT <= 64, "a class has one bit");

void bill_report_deinit(struct bill_report *report)
{
    mem_free(report->lines);
    mem_free(report->live);
}

/* Also of lines, which begin with their key. */
static int compare_keys(const void *left, const void *right)
{
    const struct bill_key *a = left, *b = right;
    int order = strcmp(a->account.name, b->account.name);
    order = order != 0 ? order : strcmp(a->account.number, b->account.number);
    order = order != 0 ? order : strcmp(a->bucket, b->bucket);
    return order != 0 ? order : (a->day > b->day) - (a->day < b->day);
}

static void add_values(struct bill_report *report, uint64_t *sums, const uint64_t *values,
                       unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        report->has_overflowed |=
            __builtin_add_overflow(sums[i], values[i], &sums[i]) || sums[i] > INT64_MAX;
}

/* Sort the lines, merge equal ones, and drop those beyond the page. */
static void compact(struct bill_report *report)
{
    struct bill_line *lines = report->lines;
    uint32_t count = 0;
    if (report->count > 0)
        qsort(lines, report->count, sizeof *lines, compare_keys);
    for (uint32_t i = 0; i < report->count; i++) {
        if (count > 0 && compare_keys(&lines[count - 1], &lines[i]) == 0) {
            add_values(report, lines[count - 1].counts, lines[i].counts, METER_COUNTERS);
            add_values(report, lines[count - 1].stored_bytes, lines[i].stored_bytes,
                       STORAGE_CLASS_COUNT);
        } else if (count < BILL_LINES_MAX) {
            lines[count++] = lines[i];
        } else {
            report->is_truncated = true;
            report->last = lines[count - 1].key;
            break;
        }
    }
    report->count = count;
}

/* NULL: the entry belongs to another page. */
static struct bill_line *line_of(struct bill_report *report, const struct bill_entry *entry)
{
    struct bill_key key = {.account = entry->account, .day = report->per_day ? entry->day : 0};
    if (report->by_bucket)
        memcpy(key.bucket, entry->bucket, sizeof key.bucket);
    if (report->count == 2 * BILL_LINES_MAX)
        compact(report);
    if (compare_keys(&key, &report->after) <= 0 ||
        (report->is_truncated && compare_keys(&key, &report->last) > 0))
        return NULL;
    if (report->lines == NULL || report->count == 0 ||
        compare_keys(&key, &report->lines[report->count - 1]) != 0) {
        bool has_room =
            ARRAY_TRY_GROW(report->lines, report->count, report->capacity, 2 * BILL_LINES_MAX);
        assert(has_room);
        assert(report->lines != NULL);
        report->lines[report->count++] = (struct bill_line){.key = key};
    }
    return &report->lines[report->count - 1];
}

static void add_requests(void *context, const struct bill_entry *entry)
{
    struct bill_line *line = line_of(context, entry);
    if (line != NULL)
        add_values(context, line->counts, entry->values, METER_COUNTERS);
}

static void add_sample(void *context, const struct bill_entry *entry)
{
    struct bill_report *report = context;
    if (!report->is_sampled[entry->day - report->scope.from])
        return;
    report->classes |= UINT64_C(1) << entry->storage_class;
    struct bill_line *line = line_of(report, entry);
    if (line != NULL)
        add_values(report, &line->stored_bytes[entry->storage_class], entry->values, 1);
}

static void keep_live(void *context, const struct bill_entry *entry)
{
    struct bill_report *report = context;
    ARRAY_APPEND(report->live, report->live_count, report->live_capacity, *entry);
}

static enum err prepare(struct io *io, struct meta_client *meta, struct bill_report *report)
{
    const struct bill_scope *scope = &report->scope;
    uint32_t last = scope->to - scope->from;
    assert(scope->from <= scope->to);
    assert(last < BILL_PERIOD_DAYS_MAX);
    TRY(bill_find_sampled(io, meta, scope->from, scope->to, report->is_sampled));
    if (scope->to == report->today && !report->is_sampled[last]) {
        SCOPED_TIMEOUT(io, LIVE_SAMPLE_NS);
        /* After any failure the day is reported as not sampled. */
        report->is_sampled[last] = bill_sample_now(io, meta, scope, keep_live, report) == OK;
        report->is_live = true;
    }
    for (uint32_t i = 0; i <= last; i++)
        report->sampled_count += report->is_sampled[i];
    report->is_prepared = true;
    return OK;
}

enum err bill_report_next(struct io *io, struct meta_client *meta, struct bill_report *report)
{
    if (!report->is_prepared)
        TRY(prepare(io, meta, report));
    report->count = 0;
    report->is_truncated = false;
    struct bill_scope closed = report->scope;
    closed.to -= report->is_live; /* a host whose clock is ahead may be sampling that day */
    TRY(bill_rows_read(io, meta, SETTING_BILL_REQUESTS, &report->scope, add_requests, report));
    TRY(bill_rows_read(io, meta, SETTING_BILL_SAMPLES, &closed, add_sample, report));
    for (uint32_t i = 0; i < report->live_count; i++)
        add_sample(report, &report->live[i]);
    compact(report);
    if (report->has_overflowed)
        return FAIL(ERR_LIMIT, "a sum of the bill is too large");
    uint32_t days = report->per_day || report->sampled_count == 0 ? 1 : report->sampled_count;
    for (uint32_t i = 0; i < report->count; i++) {
        uint64_t *bytes = report->lines[i].stored_bytes;
        for (unsigned k = 0; k < STORAGE_CLASS_COUNT; k++)
            bytes[k] = (bytes[k] + days / 2) / days;
    }
    if (report->count > 0)
        report->after = report->lines[report->count - 1].key;
    return OK;
}
