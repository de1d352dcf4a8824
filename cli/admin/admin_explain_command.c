/* shale admin explain. */
#include "admin_handlers.h"

#include "base/mem.h"
#include "s3/json_fields.h"

#include <inttypes.h>

static const char *describe_reason(const char *reason)
{
    static const char *const texts[][2] = {
        {"explicit_deny", "A statement denies it, which overrides every Allow."},
        {"no_allow",
         "No statement in the policies of the user, the user's groups or the bucket allows it."},
        {"user_disabled", "The user is disabled."},
        {"waiting", "It was granted after this site's recovery point, and waits for the next "
                    "point or a review."},
        {"root", "Root can do everything that a bucket policy does not deny."},
        {"policy", "A statement allows it, and none denies it."},
        {"acl", "An ACL grants it."},
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (strcmp(reason, texts[i][0]) == 0)
            return texts[i][1];
    return "";
}

static void show_statement(const json_t *explanation, const json_t *policy, FILE *out)
{
    const json_t *statement = json_object_get(explanation, "statement");
    const char *name = text_of(policy, "name");
    const char *group = text_of(policy, "group");
    AUTO_STRING line = mem_format(
        "Statement %" PRIu64 " of the policy %s%s%s%s%s",
        number_of(explanation, "statement_number"),
        strcmp(text_of(policy, "kind"), "bucket") == 0 ? "of the bucket " : "",
        name[0] != '\0' ? name : "of your key", group[0] != '\0' ? ", through the group " : "",
        group, json_is_object(statement) ? ":" : ", which you may not read.");
    admin_print_text(out, line);
    fputc('\n', out);
    if (json_dumpf(statement, out, JSON_INDENT(2) | JSON_ENSURE_ASCII) == 0)
        fputc('\n', out);
}

static int show_explanation(const json_t *explanation, FILE *out)
{
    const json_t *policy = json_object_get(explanation, "policy");
    bool is_allowed = flag_of(explanation, "allowed");
    fprintf(out, "%s. %s\n", is_allowed ? "Allowed" : "Denied",
            describe_reason(text_of(explanation, "reason")));
    if (json_is_object(policy))
        show_statement(explanation, policy, out);
    return is_allowed ? 0 : ADMIN_CARE;
}

int admin_run_explain(struct admin_run *run)
{
    const char *action = run->words[2];
    struct slice rest = slice_of_text(run->word_count > 3 ? run->words[3] : NULL);
    if (slice_starts_with(rest, SLICE_LITERAL("s3://")))
        rest = slice_skip(rest, strlen("s3://"));
    AUTO_STRING bucket = rest.data != NULL ? slice_to_text(slice_take_field(&rest, '/')) : NULL;
    AUTO_STRING key = slice_to_text(rest);
    bool is_s3 = slice_starts_with(slice_of_text(action), SLICE_LITERAL("s3:"));
    bool is_listing = slice_starts_with(slice_of_text(action), SLICE_LITERAL("s3:ListBucket"));
    if (is_s3 && bucket == NULL && strcmp(action, "s3:ListAllMyBuckets") != 0) {
        run->usage_error = "this action needs a bucket";
        return ADMIN_USAGE;
    }
    AUTO_STRING url =
        ADMIN_URL("/access/explain", "user", run->words[1], "action", action, "bucket", bucket,
                  is_listing ? "prefix" : "key", is_listing || key[0] != '\0' ? key : NULL);
    json_t *explanation = NULL;
    int status = admin_ask(run, "GET", url, &explanation);
    run->usage_reported = status == ADMIN_CARE;
    if (status != 0) /* a script must not take a question without an answer for a denial */
        return status == ADMIN_CARE ? ADMIN_USAGE : status;
    return admin_show(run, explanation, show_explanation);
}
