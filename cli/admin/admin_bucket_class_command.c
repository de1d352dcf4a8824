/* The default storage class of a bucket. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/mem.h"

static int show(const json_t *response, FILE *out)
{
    static const struct column columns[] = {
        {"BUCKET", "bucket", cell_text_or_dash},
        {"DEFAULT CLASS", "class", cell_text_or_dash},
        {0},
    };
    columns_print(columns, response, out);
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
