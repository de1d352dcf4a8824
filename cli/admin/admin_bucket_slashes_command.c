/* What the leading slash of a key means in a bucket. */
#include "admin_handlers.h"

#include "base/mem.h"

static int show(const json_t *response, FILE *out)
{
    const char *rule = json_string_value(json_object_get(response, "slashes"));
    fprintf(out, "leading slashes: %s%s\n", rule != NULL ? rule : "-",
            json_is_true(json_object_get(response, "stored")) ? "" : " (not stored)");
    const json_t *pending = json_object_get(response, "pending");
    const char *next = json_string_value(json_object_get(pending, "slashes"));
    const char *cause = json_string_value(json_object_get(pending, "cause"));
    if (next != NULL)
        fprintf(out, "will be stored as: %s, because %s has a key that starts with a slash\n", next,
                cause != NULL ? cause : "nothing");
    return 0;
}

int admin_bucket_slashes(struct admin_run *run)
{
    bool sets = run->word_count > 3;
    AUTO_STRING url = ADMIN_URL("/buckets/slashes", "bucket", run->words[2], "slashes",
                                sets ? run->words[3] : NULL);
    return sets ? admin_post(run, url, show) : admin_get(run, url, show);
}
