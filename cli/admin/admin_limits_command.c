/* `shale admin limits`. */
#include "admin_columns.h"
#include "admin_handlers.h"

#include "base/choice.h"
#include "base/mem.h"
#include "meta/rate_limits.h"
#include "table.h"

#include <inttypes.h>
#include <string.h>

int admin_print_limits(const json_t *answer, FILE *out)
{
    static const struct column columns[] = {
        {"KIND", "kind", cell_text_or_dash},
        {"NAME", "name", cell_text_or_dash},
        {"REQUESTS", "requests", cell_requests},
        {"BANDWIDTH", "bytes", cell_bandwidth},
        {0},
    };
    const json_t *entries = json_object_get(answer, "limits");
    if (entries != NULL && json_array_size(entries) == 0) {
        fputs("no bucket or user has a rate limit\n", out);
        return 0;
    }
    columns_print(columns, entries != NULL ? entries : answer, out);
    return 0;
}

/* The value of the parameter for `word`, which the caller frees. NULL after a complaint. */
static char *parameter_of(const char *word, bool (*parse)(const char *, uint64_t *),
                          const char *rule)
{
    uint64_t limit = 0;
    if (choice_is_none(word))
        return mem_format("none");
    if (parse(word, &limit))
        return mem_format("%" PRIu64, limit);
    fputs("shale: cannot set the limit to '", stderr);
    admin_print_text(stderr, word);
    fprintf(stderr, "': specify %s, or none\n", rule);
    return NULL;
}

int admin_limits(struct admin_run *run)
{
    const char *kind = run->words[2];
    const char *name = run->words[3];
    if (strcmp(kind, "bucket") != 0 && strcmp(kind, "user") != 0) {
        run->usage_error = "the first operand must be `bucket` or `user`";
        return ADMIN_USAGE;
    }
    if (strcmp(run->words[1], "show") == 0) {
        AUTO_STRING url = ADMIN_URL("/limits", kind, name);
        return admin_get(run, url, admin_print_limits);
    }
    bool sets = strcmp(run->words[1], "set") == 0;
    AUTO_STRING requests =
        parameter_of(sets ? run->words[4] : "none", rate_requests_parse, RATE_REQUESTS_RULE);
    AUTO_STRING bytes =
        parameter_of(sets ? run->words[5] : "none", rate_bytes_parse, RATE_BYTES_RULE);
    run->usage_reported = requests == NULL || bytes == NULL;
    if (run->usage_reported)
        return ADMIN_USAGE;
    AUTO_STRING url = ADMIN_URL("/limits", kind, name, "requests", requests, "bytes", bytes);
    return admin_post(run, url, admin_print_limits);
}
