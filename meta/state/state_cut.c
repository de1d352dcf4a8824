/* The site generation of a range; see state_cut.h. */
#include "state_cut.h"

#include "state_range_work.h"
#include "state_site.h"
#include "state_split.h"

/* Only the buckets that have changed since the last cut, so that idle ones cost nothing. */
static void wake_senders(struct change *change)
{
    struct open_buckets *known = change->open_buckets;
    for (unsigned slot = 1; slot < BUCKET_WORK_SLOTS; slot++) {
        if (known->cut_index == 0 ||
            atomic_load(&known->bucket_work_indexes[slot]) > known->cut_index)
            atomic_store(&known->bucket_work_indexes[slot], change->index);
    }
    range_work_note(change, RANGE_WORK_REPLICATION);
}

static void begin_generation(struct change *change, uint64_t generation, enum cut_stage stage)
{
    struct range_cuts *cuts = &change->applied.cuts;
    assert(generation > cuts->generation); /* I465 */
    if (stage != cuts->stage)
        change->open_buckets->cut_index = 0;
    cuts->generation = generation;
    cuts->stage = stage;
    cuts->sealed_ms = change->wall_ms;
    cuts->is_broken = false;
    cuts->early_bytes = 0;
    if (stage == CUT_OPEN && change->bounds->range.group == META_ROOT_GROUP)
        site_number_write(change, SITE_ROW_CUT_BUCKET, change->applied.bucket_id);
}

void cut_observe(struct change *change, uint64_t generation)
{
    const struct range_cuts *cuts = &change->applied.cuts;
    if (generation == cuts->announced && generation > cuts->generation)
        begin_generation(change, generation, CUT_OPEN);
}

/* Of the commands without a key, only this one can commit a client's change. */
enum err cut_check_command(struct change *change, const struct command *command,
                           struct result *result)
{
    const struct range_cuts *cuts = &change->applied.cuts;
    if (cuts->announced <= cuts->generation || change->bounds->range.group == META_ROOT_GROUP ||
        (command_scope(command->type) != SCOPE_KEY && command->type != COMMAND_PREFIX_ACROSS))
        return OK;
    if (command->site_generation == 0) {
        result->kind = RESULT_CUT_ANNOUNCED;
        return ERR_BUSY;
    }
    cut_observe(change, command->site_generation);
    return OK;
}

enum err cut_admit(struct change *change, uint64_t cut, bool records)
{
    struct range_cuts *cuts = &change->applied.cuts;
    if (cut > SITE_GENERATION_MAX)
        return FAIL(ERR_INVALID, "invalid number of a cut");
    if (cut > cuts->generation)
        begin_generation(change, cut, CUT_RECEIVING);
    if (cut < cuts->generation || cuts->stage != CUT_RECEIVING)
        return FAIL(ERR_FENCED, "the cut is no longer open");
    if (records)
        cuts->recording = cut;
    return OK;
}

static enum err allow_early(struct change *change, const struct command_cut *command)
{
    struct range_cuts *cuts = &change->applied.cuts;
    if (cuts->stage != CUT_OPEN || cuts->generation != command->entry.generation)
        return FAIL(ERR_STALE, "the cut is no longer open");
    if (command->early_bytes > cuts->early_bytes)
        cuts->early_bytes = command->early_bytes;
    wake_senders(change);
    return OK;
}

/* See meta_cut_enter, meta_cut_open and meta_cut_allow_early. */
static enum err apply_cut(struct change *change, const struct command_cut *command)
{
    struct range_cuts *cuts = &change->applied.cuts;
    const struct cut_entry *entry = &command->entry;
    if (entry->generation < CUT_FIRST || entry->generation < cuts->generation ||
        entry->generation < cuts->announced)
        return FAIL(ERR_STALE, "the range has a later site generation");
    if (command->early_bytes != 0)
        return allow_early(change, command);
    if (entry->stage == CUT_OPEN && cuts->early_bytes != 0 &&
        entry->generation == cuts->generation + 1)
        return FAIL(ERR_STALE, "early changes have used the number of the cut"); /* I474 */
    if (command->announces) {
        if (cuts->generation == 0) /* a recovery has taken it back to before the first cut */
            begin_generation(change, CUT_FIRST, CUT_CLOSED);
        cuts->announced = entry->generation;
        return OK;
    }
    if (entry->generation > cuts->generation) {
        begin_generation(change, entry->generation, entry->stage);
        if (entry->stage != CUT_OPEN)
            cuts->recording = entry->records ? entry->generation : 0;
    }
    wake_senders(change);
    change->open_buckets->cut_index = change->index;
    return OK;
}

DEFINE_APPLY(CUT, apply_cut(change, &command->cut))
