/* See site_review.h. */
#include "site_review.h"

#include "site_copy.h"

static void list_differences(struct site_run *run, const struct site_copy *copy)
{
    site_problem(
        run, "the primary may grant access that the standby has withdrawn, so nothing is "
             "copied in either direction; repeat removals of users, keys and permissions "
             "at the primary, then run `shale admin site review` at the standby if this remains");
    for (uint32_t i = 0; i < copy->wider_count; i++) {
        const char *change = json_string_value(json_array_get(copy->wider, i));
        site_problem(run, "`site review` would change at the standby: %s",
                     change != NULL ? change : "");
    }
}

static uint64_t review_id(const struct site_record *record)
{
    return record->epoch ^ record->reviewed_root;
}

bool site_review_is_reported(const struct site_record *record, const struct site_report *report)
{
    return report->review == review_id(record);
}

enum err site_review(struct site_run *run, const struct site_view *peer, struct site_report *report)
{
    struct site_record *record = &run->record;
    assert(site_flags(record).needs_review && record->is_settled);
    json_auto_t *wider = json_array();
    struct site_copy copy = {.run = run,
                             .follows_recovery = record->peer_root != peer->root,
                             .wider = wider,
                             .logs_wider = !site_review_is_reported(record, report)};
    /* If the primary has missed nothing, every difference is its own change. Whoever cancels a
     * promotion gives up the changes that were made during it. */
    if (copy.follows_recovery ||
        (record->copied_version != run->own.version && !site_has_cancelled(record)))
        TRY(site_compare_access(&copy));
    if (copy.wider_count == 0)
        return site_run_apply(run, ON_REVIEWED, NULL);
    list_differences(run, &copy);
    report->review = review_id(record);
    return OK;
}
