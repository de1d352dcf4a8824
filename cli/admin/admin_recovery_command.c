/* See admin_recovery_command.h. */
#include "admin_recovery_command.h"

#include <string.h>

static void print_field(FILE *out, const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    admin_print_text(out, text != NULL ? text : "");
}

static void print_replica(FILE *out, const json_t *replica)
{
    fputs("set aside with changes that the cluster lacks: ", out);
    print_field(out, replica, "directory");
    fputs(" on host ", out);
    print_field(out, replica,
                json_is_string(json_object_get(replica, "address")) ? "address" : "host");
    fputs(json_is_true(json_object_get(replica, "accepted")) ? " (loss accepted)\n" : "\n", out);
}

static int show(const json_t *answer, FILE *out)
{
    json_int_t incarnation = json_integer_value(json_object_get(answer, "incarnation"));
    bool holds = json_is_true(json_object_get(answer, "hold"));
    bool conflict = json_is_true(json_object_get(answer, "conflict"));
    size_t index = 0;
    json_t *replica = NULL;
    if (incarnation == 0) {
        fputs("no metadata recovery has been performed\n", out);
        return 0;
    }
    fprintf(out, "incarnation %" JSON_INTEGER_FORMAT ", created by recovery ", incarnation);
    print_field(out, answer, "recovery");
    fputc('\n', out);
    json_array_foreach(json_object_get(answer, "set_aside"), index, replica)
    {
        print_replica(out, replica);
    }
    if (conflict)
        fputs("conflict: another host was recovered independently and serves different data; stop "
              "the side to be discarded and run `shale meta set-aside` there\n",
              out);
    if (holds)
        fputs("hold: the space of data written before the recovery is not reclaimed; save what you "
              "need with `shale extract`, then run `shale admin recovery accept`\n",
              out);
    return holds || conflict ? ADMIN_CARE : 0;
}

int admin_recovery(struct admin_run *run)
{
    if (run->word_count == 1)
        return admin_get(run, "/recovery", show);
    bool forced = run->word_count == 3;
    if (strcmp(run->words[1], "accept") != 0 || (forced && strcmp(run->words[2], "force") != 0))
        return ADMIN_USAGE;
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", forced ? "/recovery/accept?force=true" : "/recovery/accept",
                           &answer);
    run->word_count = 1; /* --watch must not accept what is reported later */
    return status != 0 ? status : admin_show(run, answer, show);
}
