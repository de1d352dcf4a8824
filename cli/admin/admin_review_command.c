/* `shale admin review`. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

#include <inttypes.h>

enum { REVIEW_TIMEOUT_S = 60 };

/* --- output --- */

/* Unlike names, these can have spaces. */
static void cell_sources(struct table *table, const json_t *sources)
{
    AUTO_VALUE(bytes) text = {.max = TABLE_BYTES_MAX};
    for (size_t i = 0; i < json_array_size(sources); i++)
        bytes_append_format(&text, "%s%s", i > 0 ? ", " : "", statement_text(sources, i));
    table_add(table, "%.*s", SLICE_PRINT(bytes_slice(&text)));
}

/* After two columns that say whose rights they are. */
static void print_rights(struct column first, struct column second, const json_t *rows, FILE *out)
{
    const struct column columns[] = {
        first,
        second,
        {"READ", "read", cell_text},
        {"LIST", "list", cell_text},
        {"WRITE", "write", cell_text},
        {"MANAGE", "manage", cell_text},
        {"THROUGH", "through", cell_sources},
        {0},
    };
    columns_print(columns, rows, out);
}

static int show_bucket(const json_t *answer, FILE *out)
{
    print_rights((struct column){"KIND", "kind", cell_text},
                 (struct column){"NAME", "name", cell_text_or_dash},
                 json_object_get(answer, "grants"), out);
    return 0;
}

static void print_public(const json_t *buckets, FILE *out)
{
    bool has_teams = false;
    for (size_t i = 0; i < json_array_size(buckets); i++)
        has_teams |=
            !slice_equal_text(text_slice_of(json_array_get(buckets, i), "account"), "default");
    fputs(json_array_size(buckets) > 0 ? "Public buckets:\n" : "No bucket is public.\n", out);
    if (json_array_size(buckets) > 0)
        print_rights((struct column){"BUCKET", "bucket", cell_text},
                     (struct column){has_teams ? "ACCOUNT" : NULL, "account", cell_text}, buckets,
                     out);
}

static int show_overview(const json_t *answer, FILE *out)
{
    static const struct column columns[] = {
        {"ACCESS KEY", "access_key", cell_text},
        {"USER", "user", cell_text},
        {"STATE", "disabled", cell_state},
        {"CREATED", "created", cell_text_or_dash},
        {"LAST USED", "last_used", cell_text_or_dash},
        {0},
    };
    const json_t *keys = json_object_get(answer, "keys");
    const char *since = text_or(answer, "recorded_since", NULL);
    uint64_t days = number_of(answer, "days");
    print_public(json_object_get(answer, "buckets"), out);
    fprintf(out, "\n%s for %" PRIu64 " day%s%s\n",
            json_array_size(keys) > 0 ? "Keys without a recorded use"
                                      : "No key is known to be unused",
            days, days == 1 ? "" : "s", json_array_size(keys) > 0 ? ":" : ".");
    if (json_array_size(keys) > 0)
        columns_print(columns, keys, out);
    fputs(since != NULL ? "Uses are recorded since " : "Uses are not recorded yet", out);
    admin_print_text(out, since != NULL ? since : "");
    fputs(".\n", out);
    return 0;
}

/* --- the command --- */

static int review_bucket(struct admin_run *run)
{
    json_t *answer = NULL;
    AUTO_STRING url = ADMIN_URL("/review/bucket", "bucket", run->words[1]);
    int status = admin_ask_pages(run, url, "grants", &answer);
    return status != 0 ? status : admin_show(run, answer, show_bucket);
}

int admin_review(struct admin_run *run)
{
    run->call_timeout_s = REVIEW_TIMEOUT_S;
    if (run->word_count > 1 && run->review.has_days) {
        run->usage_error = "--days is for the unused keys, which are listed without a bucket";
        return ADMIN_USAGE;
    }
    if (run->word_count > 1)
        return review_bucket(run);
    json_auto_t *answer = NULL;
    json_auto_t *keys = NULL;
    AUTO_STRING url = mem_format("/review/keys?days=%" PRIu32, run->review.days);
    int status = admin_ask_pages(run, "/review/public", "buckets", &answer);
    if (status == 0)
        status = admin_ask_pages(run, url, "keys", &keys);
    if (status != 0)
        return status;
    /* These fail only without memory. */
    (void)json_object_set_new(answer, "days", json_integer(run->review.days));
    (void)json_object_update(answer, keys);
    return admin_show(run, TAKE(answer), show_overview);
}
