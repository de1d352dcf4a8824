/* `shale admin ranges recover` and `abandon`. */
#include "admin_handlers.h"

#include "base/mem.h"
#include "base/text.h"

#include <inttypes.h>

enum { FIRST_OPERAND = 2, RECOVERY_TIMEOUT_S = 6 * 3600 /* the server copies the range */ };
enum { TARGET_BYTES_MAX = 64 + 24 * ADMIN_WORDS_MAX };

static json_int_t number_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static void show_range(const json_t *range, FILE *out)
{
    json_int_t source = number_of(range, "source");
    fprintf(out, "range %" JSON_INTEGER_FORMAT ": ", number_of(range, "id"));
    if (source != 0 && source != number_of(range, "id"))
        fprintf(out, "from a replica of range %" JSON_INTEGER_FORMAT ", ", source);
    if (json_is_null(json_object_get(range, "source")))
        fputs("all its objects are given up\n", out);
    else
        fprintf(out,
                "last term %" JSON_INTEGER_FORMAT ", last index %" JSON_INTEGER_FORMAT
                "; changes acknowledged after it may be lost\n",
                number_of(range, "last_term"), number_of(range, "last_index"));
    if (json_is_true(json_object_get(range, "dry_run")))
        fputs("dry run, nothing was changed\n", out);
    else
        fprintf(out,
                "done: it continues as range %" JSON_INTEGER_FORMAT
                "; no space is reclaimed until you run `shale admin recovery accept`\n",
                number_of(range, "successor"));
}

static int show(const json_t *range, FILE *out)
{
    const char *failures = json_string_value(json_object_get(range, "failures"));
    show_range(range, out);
    if (failures != NULL)
        fprintf(stderr, "shale: %s\n", failures);
    return failures != NULL ? ADMIN_CARE : 0;
}

/* With --json, each range is a document of its own. Takes `answer`. */
static int show_all(struct admin_run *run, json_t *answer)
{
    json_t *others = json_incref(json_object_get(answer, "others"));
    json_object_del(answer, "others");
    int status = admin_show(run, answer, show);
    for (size_t i = 0; i < json_array_size(others); i++)
        (void)admin_show(run, json_incref(json_array_get(others, i)), show); /* it succeeded */
    json_decref(others);
    return status;
}

static int recover(struct admin_run *run, const char *parameters, const char *warning)
{
    AUTO_VALUE(bytes) target = {.max = TARGET_BYTES_MAX};
    bytes_append_format(&target, "/ranges/recover?%s%s=true&id", parameters,
                        run->dry_run ? "dry_run" : "accept_loss");
    for (unsigned i = FIRST_OPERAND; i < run->word_count; i++) {
        uint64_t id = 0;
        if (text_parse_u64(slice_of_text(run->words[i]), UINT64_MAX, &id) != OK)
            return ADMIN_USAGE;
        bytes_append_format(&target, "%s%" PRIu64, i == FIRST_OPERAND ? "=" : "%2C", id);
    }
    bytes_append_byte(&target, 0);
    if (!run->dry_run && !run->accept_loss) {
        run->usage_error = warning;
        return ADMIN_USAGE;
    }
    run->call_timeout_s = RECOVERY_TIMEOUT_S;
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", (const char *)target.data, &answer);
    return status != 0 ? status : show_all(run, answer);
}

int admin_ranges_recover(struct admin_run *run)
{
    return recover(run, "",
                   "a recovery can lose acknowledged changes; compare the hosts with --dry-run, "
                   "and then specify --accept-loss");
}

int admin_ranges_abandon(struct admin_run *run)
{
    return recover(run, "abandon=true&",
                   "an abandoned range loses all its objects; if no replica or backup of it is "
                   "left, specify --accept-loss");
}
