/* shale admin top. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/mem.h"
#include "s3/json_fields.h"

#include <inttypes.h>

static void show_ranking(const char *title, const json_t *rows, FILE *out)
{
    const struct column columns[] = {
        {title, "name", cell_text},
        {"REQUESTS", "requests", cell_number},
        {"RECEIVED", "received_bytes", cell_size},
        {"SENT", "sent_bytes", cell_size},
        {"4XX", "client_errors", cell_number},
        {"5XX", "server_errors", cell_number},
        {0},
    };
    fputc('\n', out);
    columns_print(columns, rows, out);
}

static int show_top(const json_t *top, FILE *out)
{
    const json_t *missing = json_object_get(top, "missing");
    bool is_idle = json_array_size(json_object_get(top, "users")) == 0;
    fputs(is_idle ? "No requests in the last " : "Requests in the last ", out);
    admin_print_text(out, text_of(top, "period"));
    fputc('\n', out);
    for (size_t i = 0; i < json_array_size(missing); i++) {
        const json_t *host = json_array_get(missing, i);
        AUTO_STRING line =
            mem_format("Not counted: %s (%s)", text_of(host, "host"), text_of(host, "cause"));
        admin_print_text(out, line);
        fputc('\n', out);
    }
    if (!is_idle) {
        show_ranking("BUCKET", json_object_get(top, "buckets"), out);
        show_ranking("USER", json_object_get(top, "users"), out);
    }
    return json_array_size(missing) > 0 ? ADMIN_CARE : 0;
}

int admin_run_top(struct admin_run *run)
{
    AUTO_STRING rows = run->top.rows > 0 ? mem_format("%" PRIu32, run->top.rows) : NULL;
    AUTO_STRING url =
        ADMIN_URL("/top", "sort", run->top.sort, "period", run->top.period, "limit", rows);
    return admin_get(run, url, show_top);
}

int admin_run_traffic_metrics(struct admin_run *run)
{
    return admin_show_text(run, "/metrics/traffic");
}
