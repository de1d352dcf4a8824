/* `shale admin bill`. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/mem.h"
#include "s3/date.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

#include <string.h>

enum { BILL_TIMEOUT_S = 60, CSV_BYTES_MAX = 256 << 20, DAY_MS = 24 * 3600 * 1000 };

/* --- output --- */

static void cell_stored(struct table *table, const json_t *classes)
{
    char size[TABLE_SIZE_BYTES];
    uint64_t total = 0;
    json_auto_t *copy = json_deep_copy(classes); /* jansson iterates over no constant object */
    for (void *at = json_object_iter(copy); at != NULL; at = json_object_iter_next(copy, at))
        total += (uint64_t)json_integer_value(json_object_iter_value(at));
    table_add(table, "%s", classes != NULL ? table_size(total, size) : "unknown");
}

static void cell_classes(struct table *table, const json_t *classes)
{
    char size[TABLE_SIZE_BYTES];
    AUTO_VALUE(bytes) text = {.max = TABLE_BYTES_MAX};
    json_auto_t *copy = json_deep_copy(classes); /* likewise */
    for (void *at = json_object_iter(copy); at != NULL; at = json_object_iter_next(copy, at))
        bytes_append_format(
            &text, "%s%s %s", text.bytes > 0 ? ", " : "", json_object_iter_key(at),
            table_size((uint64_t)json_integer_value(json_object_iter_value(at)), size));
    table_add(table, "%.*s", SLICE_PRINT(bytes_slice(&text)));
}

static bool have_other_classes(const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *classes = json_object_get(json_array_get(rows, i), "stored_bytes");
        if (json_object_size(classes) > (json_object_get(classes, "STANDARD") != NULL))
            return true;
    }
    return false;
}

/* A copy of the rows, in which those without any measured day have no "stored_bytes". */
static json_t *rows_to_show(const json_t *answer)
{
    json_t *rows = json_deep_copy(json_object_get(answer, "rows"));
    const json_t *unsampled = json_object_get(answer, "unsampled_days");
    uint64_t from_ms = 0, to_ms = 0;
    bool has_no_sample = s3_date_parse_extended(text_slice_of(answer, "from"), &from_ms) &&
                         s3_date_parse_extended(text_slice_of(answer, "to"), &to_ms) &&
                         json_array_size(unsampled) > (to_ms - from_ms) / DAY_MS;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        if (has_no_sample || statement_contains(unsampled, text_of(row, "day")))
            (void)json_object_del(row, "stored_bytes"); /* it can be absent */
    }
    return rows;
}

static int show_bill(const json_t *answer, FILE *out)
{
    json_auto_t *rows = rows_to_show(answer);
    const json_t *unsampled = json_object_get(answer, "unsampled_days");
    const struct column columns[] = {
        {"ACCOUNT", "account", cell_text},
        {any_row_sets(rows, "bucket") ? "BUCKET" : NULL, "bucket", cell_text_or_dash},
        {any_row_sets(rows, "day") ? "DAY" : NULL, "day", cell_text},
        {"MEAN STORED", "stored_bytes", cell_stored},
        {"READS", "reads", cell_number},
        {"WRITES", "writes", cell_number},
        {"LISTINGS", "listings", cell_number},
        {"RECEIVED", "bytes_in", cell_size},
        {"SENT", "bytes_out", cell_size},
        {have_other_classes(rows) ? "CLASSES" : NULL, "stored_bytes", cell_classes},
        {0},
    };
    AUTO_STRING title =
        mem_format("%s from %s to %s (UTC)", json_array_size(rows) > 0 ? "Usage" : "No usage",
                   text_of(answer, "from"), text_of(answer, "to"));
    admin_print_text(out, title);
    fputc('\n', out);
    if (json_array_size(rows) > 0)
        columns_print(columns, rows, out);
    size_t count = json_array_size(unsampled);
    if (count == 0)
        return 0;
    AUTO_STRING days =
        count == 1 ? mem_format("%s", statement_text(unsampled, 0))
                   : mem_format("%zu days between %s and %s", count, statement_text(unsampled, 0),
                                statement_text(unsampled, count - 1));
    fputs("The stored bytes were not measured on ", out);
    admin_print_text(out, days);
    fputs(".\n", out);
    return 0;
}

/* --- the command --- */

/* The caller frees it. NULL: `month` is not YYYY-MM. */
static char *last_day_of(const char *month)
{
    for (unsigned day = 31; day >= 28 && strlen(month) == strlen("2027-01"); day--) {
        AUTO_STRING text = mem_format("%s-%u", month, day);
        if (s3_date_parse_extended(slice_of_text(text), &(uint64_t){0}))
            return TAKE(text);
    }
    return NULL;
}

static bool is_day_or_absent(const char *text)
{
    return text == NULL || (strlen(text) == strlen("2027-01-31") &&
                            s3_date_parse_extended(slice_of_text(text), &(uint64_t){0}));
}

/* The cause of a usage error, or NULL. */
static const char *check_flags(const struct admin_run *run, const char *month_end)
{
    if (run->bill.csv && run->json)
        return "specify either --json or --csv";
    if (run->bill.month != NULL && (run->bill.from != NULL || run->to != NULL))
        return "specify either --month, or --from and --to";
    if (run->bill.month != NULL && month_end == NULL)
        return "--month needs a month such as 2027-01";
    if (!is_day_or_absent(run->bill.from) || !is_day_or_absent(run->to))
        return "--from and --to need a day such as 2027-01-31";
    return NULL;
}

/* Nothing is printed unless all has arrived, and a file that lacks rows is a failure. */
static int print_csv(struct admin_run *run, const char *url)
{
    AUTO_VALUE(bytes) text = {.max = CSV_BYTES_MAX};
    int status = admin_ask_text(run, "GET", url, &text);
    if (status != 0)
        return status;
    if (fwrite(text.data, 1, text.bytes, run->out) == text.bytes && fflush(run->out) == 0)
        return 0;
    fprintf(run->errors, "shale: cannot write the bill: %m\n");
    return ADMIN_CARE;
}

int admin_bill(struct admin_run *run)
{
    const char *month = run->bill.month;
    AUTO_STRING month_start = month != NULL ? mem_format("%s-01", month) : NULL;
    AUTO_STRING month_end = month != NULL ? last_day_of(month) : NULL;
    run->usage_error = check_flags(run, month_end);
    if (run->usage_error != NULL)
        return ADMIN_USAGE;
    AUTO_STRING url =
        ADMIN_URL("/bill", "account", run->word_count > 1 ? run->words[1] : NULL, "from",
                  month != NULL ? month_start : run->bill.from, "to",
                  month != NULL ? month_end : run->to, "by", run->bill.by, "per",
                  run->bill.daily ? "day" : NULL, "format", run->bill.csv ? "csv" : NULL);
    run->call_timeout_s = BILL_TIMEOUT_S;
    if (run->bill.csv)
        return print_csv(run, url);
    json_t *answer = NULL;
    int status = admin_ask_pages(run, url, "rows", &answer);
    return status != 0 ? status : admin_show(run, answer, show_bill);
}
