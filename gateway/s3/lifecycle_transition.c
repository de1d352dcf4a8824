/* Validates and evaluates the transitions of lifecycle rules. See s3/lifecycle.h. */
#include "lifecycle_rule.h"

/* Smaller objects are not moved unless the rule has a size filter. */
enum { DEFAULT_BYTES_MIN = 128 << 10 };

unsigned lifecycle_class_rank(struct slice storage_class)
{
    static const char *const names[] = {"STANDARD_IA", "INTELLIGENT_TIERING",
                                        "ONEZONE_IA",  "GLACIER_IR",
                                        "GLACIER",     "DEEP_ARCHIVE"};
    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++)
        if (slice_equal_text(storage_class, names[i]))
            return i + 1;
    return 0;
}

/* --- validation --- */

/* Comparable within a list, which has only dates or only days. */
static uint64_t time_of(const struct lifecycle_transition *transition)
{
    return transition->date_ms != 0 ? transition->date_ms : transition->days;
}

static enum s3_error check_pair(const struct lifecycle_transition *a,
                                const struct lifecycle_transition *b, const char *action,
                                struct s3_failure *failure)
{
    unsigned rank = lifecycle_class_rank(a->storage_class);
    if (slice_equal(a->storage_class, b->storage_class))
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                           "'StorageClass' must be different for '%s' actions in the same rule",
                           action);
    if (rank != 0 && rank < lifecycle_class_rank(b->storage_class) && time_of(b) <= time_of(a))
        return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                           "The '%s' action for StorageClass '%.*s' must come later than the one "
                           "for StorageClass '%.*s'",
                           action, SLICE_PRINT(b->storage_class), SLICE_PRINT(a->storage_class));
    if (time_of(a) == time_of(b))
        return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                           "The '%s' actions of a rule must have different times", action);
    return S3_OK;
}

static enum s3_error check_list(const struct lifecycle_transitions *list, const char *action,
                                struct s3_failure *failure)
{
    for (uint32_t i = 1; i < list->count; i++)
        if ((list->items[i].date_ms != 0) != (list->items[0].date_ms != 0))
            return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                               "Found mixed 'Date' and 'Days' based '%s' actions", action);
    for (uint32_t i = 0; i < list->count; i++)
        for (uint32_t k = 0; k < list->count; k++)
            if (k != i)
                TRY(check_pair(&list->items[i], &list->items[k], action, failure));
    return S3_OK;
}

enum s3_error lifecycle_check_transitions(const struct lifecycle_rule *rule,
                                          struct s3_failure *failure)
{
    TRY(check_list(&rule->transitions, "Transition", failure));
    return check_list(&rule->noncurrent_transitions, "NoncurrentVersionTransition", failure);
}

static bool all_precede(const struct lifecycle_transitions *list, uint32_t days, uint64_t date_ms)
{
    if (days == 0 && date_ms == 0)
        return true;
    for (uint32_t i = 0; i < list->count; i++)
        if (time_of(&list->items[i]) >= (list->items[i].date_ms != 0 ? date_ms : days))
            return false;
    return true;
}

bool lifecycle_moves_before_expiring(const struct lifecycle_rule *rule)
{
    return all_precede(&rule->transitions, rule->days, rule->date_ms) &&
           all_precede(&rule->noncurrent_transitions, rule->noncurrent_days, 0);
}

/* --- evaluation --- */

static bool is_large_enough(const struct lifecycle *lifecycle, const struct lifecycle_rule *rule,
                            uint64_t bytes, unsigned rank)
{
    return bytes >= DEFAULT_BYTES_MIN || rule->has_greater || rule->has_less ||
           (lifecycle->minimum_varies && rank >= lifecycle_class_rank(SLICE_LITERAL("GLACIER")));
}

struct candidate {
    const struct lifecycle_transition *transition; /* NULL: none yet */
    unsigned rank;
    uint64_t due_ms;
};

/* The choice does not depend on the present class, so no version moves back and forth. */
const struct lifecycle_transition *lifecycle_due_transition(const struct lifecycle *lifecycle,
                                                            const struct lifecycle_object *object,
                                                            const struct lifecycle_age *age,
                                                            uint64_t day_ms, uint64_t now_ms)
{
    struct candidate coldest = {0};
    struct candidate custom = {0};
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        const struct lifecycle_transitions *list =
            age->is_noncurrent ? &rule->noncurrent_transitions : &rule->transitions;
        if (list->count == 0 || !lifecycle_rule_matches(rule, object))
            continue;
        for (uint32_t k = 0; k < list->count; k++) {
            const struct lifecycle_transition *item = &list->items[k];
            struct candidate next = {
                .transition = item,
                .rank = lifecycle_class_rank(item->storage_class),
                .due_ms = item->date_ms != 0 ? item->date_ms
                                             : lifecycle_due_ms(age->since_ms, item->days, day_ms),
            };
            if (next.due_ms > now_ms || age->newer < item->newer_noncurrent ||
                !is_large_enough(lifecycle, rule, object->bytes, next.rank))
                continue;
            if (next.rank > coldest.rank)
                coldest = next;
            if (next.rank == 0 && next.due_ms > custom.due_ms)
                custom = next;
        }
    }
    if (custom.due_ms > coldest.due_ms)
        return slice_equal(custom.transition->storage_class, age->storage_class)
                   ? NULL
                   : custom.transition;
    return coldest.rank > lifecycle_class_rank(age->storage_class) ? coldest.transition : NULL;
}
