/* See admin_range_recovery_command.h. */
#include "admin_range_recovery_command.h"

#include "base/mem.h"
#include "base/text.h"

#include <inttypes.h>

enum { FIRST_OPERAND = 2, RECOVERY_TIMEOUT_S = 6 * 3600 /* the server copies the range */ };

static json_int_t number_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static int show(const json_t *answer, FILE *out)
{
    fprintf(out,
            "range %" JSON_INTEGER_FORMAT ": last term %" JSON_INTEGER_FORMAT
            ", last index %" JSON_INTEGER_FORMAT "; changes acknowledged after it may be lost\n",
            number_of(answer, "id"), number_of(answer, "last_term"),
            number_of(answer, "last_index"));
    if (json_is_true(json_object_get(answer, "dry_run")))
        fputs("dry run, nothing was changed\n", out);
    else
        fprintf(out,
                "done: it continues as range %" JSON_INTEGER_FORMAT
                "; no space is reclaimed until you run `shale admin recovery accept`\n",
                number_of(answer, "successor"));
    return 0;
}

static int recover(struct admin_run *run, uint64_t id)
{
    AUTO_STRING target = mem_format("/ranges/recover?id=%" PRIu64 "&%s=true", id,
                                    run->dry_run ? "dry_run" : "accept_loss");
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", target, &answer);
    return status != 0 ? status : admin_show(run, answer, show);
}

int admin_ranges_recover(struct admin_run *run)
{
    uint64_t ids[ADMIN_WORDS_MAX];
    for (unsigned i = FIRST_OPERAND; i < run->word_count; i++) {
        if (text_parse_u64(slice_of_text(run->words[i]), UINT64_MAX, &ids[i]) != OK)
            return ADMIN_USAGE;
    }
    if (!run->dry_run && !run->accept_loss) {
        run->usage_error = "a recovery can lose acknowledged changes; compare the hosts with "
                           "--dry-run, and then specify --accept-loss";
        return ADMIN_USAGE;
    }
    run->call_timeout_s = RECOVERY_TIMEOUT_S;
    int worst = 0;
    for (unsigned i = FIRST_OPERAND; i < run->word_count && worst < ADMIN_USAGE; i++) {
        int status = recover(run, ids[i]);
        worst = status > worst ? status : worst;
    }
    return worst;
}
