/* `shale admin provision check|lint|apply FILE`. */
#include "admin_handlers.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "plan_files.h"
#include "s3/body.h"
#include "s3/json_fields.h"

enum { APPLY_TIMEOUT_S = 3600 }; /* the server limits each step, of which there can be many */

/* NULL after a line on standard error. */
static struct provision_plan *read_plan(const char *path, struct provision_source source)
{
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    body_library_init();
    if (provision_plan_read(plan, &source, path, &error) == OK)
        return TAKE(plan);
    fprintf(stderr, "shale: %s\n", error);
    return NULL;
}

static int check(const char *path, bool omits_secrets)
{
    struct provision_source source = provision_local_source(NULL);
    source.omits_secrets = omits_secrets;
    AUTO(provision_plan) plan = read_plan(path, source);
    if (plan == NULL)
        return ADMIN_CARE;
    for (uint32_t i = 0; i < plan->step_count; i++) {
        const struct provision_step *step = &plan->steps[i];
        if (step->only_lowers)
            continue;
        if (step->kind == STEP_NEEDS_ALLOWED)
            printf("%s: %s must be in the account's %s\n", step->subject,
                   text_of(step->fields, "name"), text_of(step->fields, "list"));
        else if (step->kind >= STEP_POLICY)
            printf("%s\n", step->subject);
        else if (step->kind != STEP_NEEDS_CLASS)
            printf("%s: %s must exist on the server\n", step->subject, step->name);
    }
    puts(omits_secrets ? "The file is valid; its secrets were not read." : "The file is valid.");
    return 0;
}

/* Validates the file without contacting a server. */
int admin_provision_check(struct admin_run *run)
{
    return check(run->words[2], false);
}

/* The same without reading the variables and secret files that it names. */
int admin_provision_lint(struct admin_run *run)
{
    return check(run->words[2], true);
}

static int show_changes(const json_t *response, FILE *out)
{
    const json_t *changes = json_object_get(response, "changes");
    json_int_t count = json_integer_value(json_object_get(response, "change_count"));
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const char *change = json_string_value(json_array_get(changes, i));
        admin_print_text(out, change != NULL ? change : "");
        fputc('\n', out);
    }
    if (count == 0)
        fputs("Nothing to change.\n", out);
    else
        fprintf(out, "%s %" JSON_INTEGER_FORMAT " %s.\n",
                json_is_true(json_object_get(response, "dry_run")) ? "Would make" : "Made", count,
                count == 1 ? "change" : "changes");
    return 0;
}

/* Sends the file, with the files and variables that it names, to the server. */
int admin_provision_apply(struct admin_run *run)
{
    json_t *inputs = json_object();
    AUTO(provision_plan) plan = read_plan(run->words[2], provision_local_source(inputs));
    if (plan == NULL) {
        json_decref(inputs);
        return ADMIN_CARE;
    }
    json_t *request = json_pack("{s:s, s:o, s:b}", "file", run->words[2], "inputs", inputs,
                                "dry_run", run->dry_run);
    char *body = json_dumps(request, JSON_COMPACT);
    json_decref(request);
    json_t *response = NULL;
    run->body = slice_of_text(body);
    run->call_timeout_s = APPLY_TIMEOUT_S;
    int status = admin_ask(run, "POST", "/provision", &response);
    run->body = slice_of(NULL, 0);
    secret_free(body);
    return status != 0 ? status : admin_show(run, response, show_changes);
}
