/* Matching applied entries with the proposals that wait for them. */
#include "base/mem.h"
#include "group_core.h"
#include "group_tasks.h"

struct confirmation {
    struct meta_group *group;
    struct list calls;
};

static void confirm_fiber(struct io *io, void *argument)
{
    struct confirmation *confirmation = argument;
    struct meta_group *group = confirmation->group;
    enum err err = group->confirm(io, group->context);
    struct list_node *node = NULL;
    while ((node = list_pop_front(&confirmation->calls)) != NULL)
        group_answer(group, CONTAINER_OF(node, struct call, node),
                     err == OK ? OK : ERR_OUTCOME_UNKNOWN);
    group_send_answers(group);
    mem_free(confirmation);
}

/* Acknowledge after the incarnation was confirmed. The round began after the requests arrived. */
static void acknowledge(struct io *io, struct meta_group *group, struct list *calls)
{
    struct list_node *node = NULL;
    if (group->confirm == NULL) {
        while ((node = list_pop_front(calls)) != NULL)
            group_answer(group, CONTAINER_OF(node, struct call, node), OK);
        return;
    }
    if (list_empty(calls))
        return;
    struct confirmation *confirmation = mem_new(struct confirmation);
    confirmation->group = group;
    list_init(&confirmation->calls);
    while ((node = list_pop_front(calls)) != NULL)
        list_push_back(&confirmation->calls, node);
    if (fiber_group_spawn(io, &group->fibers, confirm_fiber, confirmation) == OK)
        return;
    while ((node = list_pop_front(&confirmation->calls)) != NULL)
        group_answer(group, CONTAINER_OF(node, struct call, node), ERR_OUTCOME_UNKNOWN);
    mem_free(confirmation);
}

static struct slice result_of(const struct applied_batch *batch, uint32_t i)
{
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

static void settle_own(struct io *io, struct meta_group *group, const struct applied_batch *batch)
{
    struct list done;
    list_init(&done);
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
            group_settle(group, proposal,
                         result_of(batch, (uint32_t)(proposal->index - batch->first_index)), &done);
            break;
        case FATE_VOID:
            group_take_out(group, proposal);
            group_repeat(group, proposal);
            break;
        }
    }
    acknowledge(io, group, &done);
}

static void settle_foreign(struct meta_group *group, const struct applied_batch *batch)
{
    LIST_EACH(struct foreign, foreign, &group->foreign, node)
    {
        enum fate fate = fate_of(batch, foreign->index, foreign->term);
        if (fate == FATE_OPEN)
            continue;
        uint32_t i = (uint32_t)(foreign->index - batch->first_index);
        group_foreign_settle(group, foreign,
                             fate == FATE_APPLIED ? result_of(batch, i) : slice_of(NULL, 0));
    }
}

void group_settle_batch(struct io *io, struct meta_group *group, const struct applied_batch *batch)
{
    settle_own(io, group, batch);
    settle_foreign(group, batch);
    group_tasks_note_batch(group, batch);
    enum fate opening = group->session_opening
                            ? fate_of(batch, group->opening.index, group->opening.term)
                            : FATE_OPEN;
    if (opening == FATE_OPEN)
        return;
    uint32_t i = (uint32_t)(group->opening.index - batch->first_index);
    group_session_opened(group, opening == FATE_APPLIED ? result_of(batch, i) : slice_of(NULL, 0));
}
