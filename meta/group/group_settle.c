/* Matching applied entries with the proposals that wait for them. */
#include "group_core.h"
#include "group_tasks.h"

static struct slice result_at(const struct applied_batch *batch, uint64_t index)
{
    uint64_t i = index - batch->first_index;
    size_t from = i == 0 ? 0 : batch->entries[i - 1].result_end;
    return slice_of(batch->results.data + from, batch->entries[i].result_end - from);
}

enum fate { FATE_OPEN, FATE_APPLIED, FATE_VOID };

/* Terms never fall along the log, so behind an applied entry of a later term there is no place
 * for the proposal any more. */
static enum fate fate_of(const struct applied_batch *batch, uint64_t index, uint64_t term)
{
    if (index >= batch->first_index && index < batch->first_index + batch->count) {
        uint64_t found = batch->entries[index - batch->first_index].entry.term;
        return found == term ? FATE_APPLIED : FATE_VOID;
    }
    uint64_t newest = batch->entries[batch->count - 1].entry.term;
    return newest > term ? FATE_VOID : FATE_OPEN;
}

static void settle_own(struct meta_group *group, const struct applied_batch *batch)
{
    LIST_EACH(struct call, call, &group->outstanding, node)
    {
        struct proposal *proposal = proposal_of(call);
        if (proposal->forwarded)
            continue;
        switch (fate_of(batch, proposal->index, proposal->term)) {
        case FATE_OPEN:
            break;
        case FATE_APPLIED:
            group_take_out(group, proposal);
            group_settle(group, proposal, result_at(batch, proposal->index));
            break;
        case FATE_VOID:
            group_take_out(group, proposal);
            group_repeat(group, proposal);
            break;
        }
    }
}

static void settle_foreign(struct meta_group *group, const struct applied_batch *batch)
{
    LIST_EACH(struct foreign, foreign, &group->foreign, node)
    {
        enum fate fate = fate_of(batch, foreign->index, foreign->term);
        if (fate == FATE_OPEN)
            continue;
        group_foreign_settle(group, foreign,
                             fate == FATE_APPLIED ? result_at(batch, foreign->index)
                                                  : slice_of(NULL, 0));
    }
}

void group_settle_batch(struct meta_group *group, const struct applied_batch *batch)
{
    settle_own(group, batch);
    settle_foreign(group, batch);
    group_tasks_note_batch(group, batch);
    enum fate opening = group->session_opening
                            ? fate_of(batch, group->opening.index, group->opening.term)
                            : FATE_OPEN;
    if (opening == FATE_OPEN)
        return;
    group_session_opened(group, opening == FATE_APPLIED ? result_at(batch, group->opening.index)
                                                        : slice_of(NULL, 0));
}
