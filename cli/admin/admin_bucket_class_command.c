/* See admin_bucket_class_command.h. */
#include "admin_bucket_class_command.h"

#include "base/mem.h"
#include "table.h"

static int show(const json_t *response, FILE *out)
{
    AUTO_VALUE(table) table = {.columns = 2};
    table_add(&table, "BUCKET");
    table_add(&table, "DEFAULT CLASS");
    for (unsigned i = 0; i < table.columns; i++) {
        const char *text =
            json_string_value(json_object_get(response, i == 0 ? "bucket" : "class"));
        table_add(&table, "%s", text != NULL ? text : "-");
    }
    table_print(&table, out);
    return 0;
}

int admin_bucket_class(struct admin_run *run)
{
    bool sets = run->word_count > 3;
    AUTO_STRING url =
        ADMIN_URL("/buckets/class", "bucket", run->words[2], "class", sets ? run->words[3] : NULL);
    run->word_count = 3; /* --watch must not undo the changes of other administrators */
    return sets ? admin_post(run, url, show) : admin_get(run, url, show);
}
