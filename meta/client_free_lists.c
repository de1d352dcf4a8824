/* Reading the free lists of many groups as one batch; see meta/collection.h. */
#include "meta/collection.h"

#include "all_ranges.h"
#include "base/array.h"
#include "client_core.h"
#include "free_list_calls.h"
#include "group_led.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "query_references.h"
#include "query_split.h"
#include "references.h"
#include "runtime/fan_out.h"

#include <stdlib.h>

enum {
    BATCH_BLOCKS = 8192,
    PAGE_BLOCKS_MIN = 32,
    JOB_STEPS_MAX = 16, /* of a list in one batch; they free at most about BATCH_BLOCKS */
};

struct free_list {
    uint64_t group;
    uint64_t applied;  /* of this host's leader, when `position` was read */
    uint64_t position; /* state_free_position */
    bool is_empty;     /* since that was read */
    bool is_due;       /* in this round */
    uint64_t after;    /* where it goes on */
    bool has_more;
    /* Of the present batch: */
    struct free_page *page;
    bool is_whole;       /* the page has all entries */
    uint32_t left_count; /* of its entries, that are not forgotten */
    uint64_t last_job;   /* see free_list_read */
};

struct free_cursor {
    struct free_list *lists; /* by ascending group */
    uint32_t count;
    uint64_t directory_version;
    bool has_pending_split;
    bool is_clean; /* no group of that directory has foreign rows */
};

struct free_cursor *free_cursor_new(void)
{
    return mem_new(struct free_cursor);
}

void free_cursor_free(struct free_cursor *cursor)
{
    mem_free(cursor->lists);
    mem_free(cursor);
}

void free_batch_deinit(struct free_batch *batch)
{
    mem_free(batch->blocks);
    *batch = (struct free_batch){0};
}

/* Added if necessary, which moves the others. */
static struct free_list *list_of(struct free_cursor *cursor, uint64_t group)
{
    uint32_t low = 0;
    for (uint32_t high = cursor->count; low < high;) {
        uint32_t middle = (low + high) / 2;
        if (cursor->lists[middle].group < group)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == cursor->count || cursor->lists[low].group != group) {
        ARRAY_RESIZE(cursor->lists, cursor->count + 1);
        memmove(cursor->lists + low + 1, cursor->lists + low,
                (cursor->count++ - low) * sizeof *cursor->lists);
        cursor->lists[low] = (struct free_list){.group = group};
    }
    return &cursor->lists[low];
}

struct round {
    struct meta_client *client;
    struct free_cursor *cursor;
    struct free_batch *batch;
    bool is_coordinator, is_split;
    uint32_t page_max;
    enum err err; /* the first of a single list */
};

/* A range that fails must not hold up the others; the next round returns to it. */
static void note_error(struct round *round, const struct free_list *list, enum err err)
{
    bool is_down = list->group != META_ROOT_GROUP && (meta_err_passes(err) || err == ERR_FENCED);
    if (round->err == OK && !is_down)
        round->err = err;
}

/* --- which lists to read --- */

/* The position is read before the list, so a later entry always changes it. */
static void note_led_group(void *context, uint64_t group, uint64_t applied, struct state *state)
{
    const struct round *round = context;
    if (group == META_ROOT_GROUP && !round->is_coordinator)
        return;
    struct free_list *list = list_of(round->cursor, group);
    if (list->applied != applied) {
        uint64_t position = 0;
        enum err err = state_free_position(NULL, state, &position);
        list->is_empty =
            err == OK && (position == 0 || (list->is_empty && position == list->position));
        list->position = position;
        list->applied = applied;
    }
    list->is_due = !list->is_empty;
}

/* --- reading --- */

static void read_list(struct io *io, uint32_t index, void *context)
{
    struct round *round = context;
    struct free_list *list = &round->cursor->lists[index];
    if (!list->is_due)
        return;
    enum err err = free_list_read(io, round->client, list->group, round->is_split, list->after,
                                  round->page_max, &list->page, &list->last_job);
    note_error(round, list, err);
    if (err != OK)
        return;
    uint32_t count = list->page->count;
    list->has_more = list->last_job != 0 || count == round->page_max;
    list->is_whole = list->after == 0 && !list->has_more;
    list->left_count = count;
    if (!list->has_more)
        list->after = 0;
    else if (count > 0)
        list->after = list->page->entries[count - 1].position;
}

static int compare_by_id(const void *left, const void *right)
{
    return block_id_compare(((const struct freed_block *)left)->entry.block,
                            ((const struct freed_block *)right)->entry.block);
}

static enum err read_lists(struct io *io, struct round *round)
{
    struct free_cursor *cursor = round->cursor;
    struct free_batch *batch = round->batch;
    round->page_max = BATCH_BLOCKS / batch->list_count;
    if (round->page_max < PAGE_BLOCKS_MIN)
        round->page_max = PAGE_BLOCKS_MIN;
    enum err err = fan_out(io, cursor->count, RANGE_VISITS_MAX, read_list, round);
    for (struct free_list *list = cursor->lists; list < cursor->lists + cursor->count; list++) {
        AUTO(free_page) page = TAKE(list->page);
        if (page == NULL)
            continue;
        batch->has_more |= list->has_more;
        batch->has_jobs |= list->last_job != 0;
        ARRAY_RESIZE(batch->blocks, batch->count + page->count + 1);
        for (uint32_t i = 0; i < page->count; i++)
            batch->blocks[batch->count++] = (struct freed_block){list->group, page->entries[i]};
    }
    if (batch->count > 0)
        qsort(batch->blocks, batch->count, sizeof *batch->blocks, compare_by_id);
    return err != OK || batch->count > 0 || batch->has_jobs ? err : round->err;
}

/* --- forgetting --- */

static void forget_in_list(struct io *io, uint32_t index, void *context)
{
    struct round *round = context;
    struct free_list *list = &round->cursor->lists[index];
    if (list->left_count == 0)
        return;
    AUTO_FREE uint64_t *positions = mem_alloc_array(list->left_count, sizeof *positions);
    uint32_t count = 0;
    for (uint32_t i = 0; i < round->batch->count && count < list->left_count; i++) {
        if (round->batch->blocks[i].group == list->group)
            positions[count++] = round->batch->blocks[i].entry.position;
    }
    enum err err = free_list_forget(io, round->client, list->group, positions, count);
    note_error(round, list, err);
    if (err == OK)
        list->left_count -= count;
}

static void advance_jobs_of_list(struct io *io, uint32_t index, void *context)
{
    struct round *round = context;
    struct free_list *list = &round->cursor->lists[index];
    if (list->last_job == 0)
        return;
    enum err err = jobs_advance(io, round->client, list->group, list->last_job, JOB_STEPS_MAX);
    note_error(round, list, err);
    list->has_more &= err == OK;
}

enum err meta_free_batch_done(struct io *io, struct meta_client *client, struct free_cursor *cursor,
                              struct free_batch *batch)
{
    struct round round = {.client = client, .cursor = cursor, .batch = batch};
    if (batch->count > 0)
        TRY(fan_out(io, cursor->count, RANGE_VISITS_MAX, forget_in_list, &round));
    if (batch->has_jobs)
        TRY(fan_out(io, cursor->count, RANGE_VISITS_MAX, advance_jobs_of_list, &round));
    for (struct free_list *list = cursor->lists; list < cursor->lists + cursor->count; list++)
        list->is_empty |= list->is_whole && list->left_count == 0;
    return round.err;
}

/* --- blocks that another group may refer to --- */

static enum err survey_range(struct io *io, struct meta_client *client,
                             const struct key_range *range, void *has_foreign_rows)
{
    struct collection_query query = {0};
    TRY(client_query_in(io, client, range, &collection_query, &query));
    *(bool *)has_foreign_rows |= query.has_foreign_rows;
    return OK;
}

/* A group gets foreign rows only from a split, which the directory records first. So the groups
 * need not be asked again until that has changed. */
static enum err find_foreign_rows(struct io *io, const struct round *round, bool *out_has,
                                  bool *out_is_clean)
{
    struct free_cursor *cursor = round->cursor;
    struct directory_query query = {.known_version = cursor->directory_version};
    enum err err = client_query(io, round->client, &directory_query, &query);
    if (err != ERR_EXISTS) {
        TRY(err);
        AUTO(range_directory) directory = query.directory;
        cursor->directory_version = directory->version;
        cursor->is_clean = cursor->has_pending_split = false;
        for (uint32_t i = 0; i < directory->count; i++)
            cursor->has_pending_split |= directory->entries[i].pending_child != 0;
    }
    bool has_foreign_rows = false;
    bool is_complete = true;
    if (!cursor->is_clean)
        TRY(ranges_visit_available(io, round->client, survey_range, &has_foreign_rows,
                                   &is_complete));
    *out_has = has_foreign_rows;
    *out_is_clean = is_complete && !has_foreign_rows;
    cursor->is_clean = *out_is_clean && !cursor->has_pending_split;
    return OK;
}

static enum err was_any_recovered(struct io *io, struct meta_client *client, bool *out_was)
{
    AUTO(setting_page) retired = NULL;
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, client, &recovery));
    TRY(meta_setting_list(io, client, SETTING_RETIRED_GROUP, 0, &retired));
    *out_was = recovery.incarnation > 0 || retired->count > 0;
    return OK;
}

/* What the groups say about the blocks of a batch, after it was read. */
struct evidence {
    /* Groups that continue from different points of their common history can share a block without
     * a mark (I123). */
    bool was_recovered;
    /* A foreign row lists a freed block as live. Repair would report it as lost if its shards went
     * first. */
    bool has_foreign_rows;
    bool is_clean;    /* certainly none has, so each referrer is its group's own */
    bool is_complete; /* all have answered */
    bool holds;       /* a recovery may have lost referrers */
    struct block_id *ids;
    bool *is_referenced; /* for each block that needs_search */
};

static void evidence_deinit(struct evidence *evidence)
{
    mem_free(evidence->ids);
    mem_free(evidence->is_referenced);
}

static bool needs_search(const struct evidence *evidence, const struct free_entry *entry)
{
    return entry->is_shared || evidence->was_recovered || evidence->has_foreign_rows;
}

static enum err gather_evidence(struct io *io, const struct round *round, struct evidence *evidence)
{
    const struct free_batch *batch = round->batch;
    TRY(was_any_recovered(io, round->client, &evidence->was_recovered));
    TRY(find_foreign_rows(io, round, &evidence->has_foreign_rows, &evidence->is_clean));
    uint32_t count = 0;
    evidence->ids = mem_alloc_array(batch->count, sizeof *evidence->ids);
    evidence->is_referenced = mem_alloc_array(batch->count, sizeof(bool));
    for (uint32_t i = 0; i < batch->count; i++) {
        if (needs_search(evidence, &batch->blocks[i].entry))
            evidence->ids[count++] = batch->blocks[i].entry.block;
    }
    if (count == 0)
        return OK;
    TRY(references_exist(io, round->client, evidence->ids, count, evidence->is_referenced,
                         &evidence->is_complete));
    struct meta_recovery recovery; /* last: a recovered group answers only once the hold is on */
    TRY(meta_recovery_find(io, round->client, &recovery));
    evidence->holds = recovery.holds;
    return OK;
}

enum verdict { VERDICT_FREE, VERDICT_WAIT, VERDICT_FORGET };

/* A group that still refers to the block lists it when it releases it (I190), and the end of a hold
 * is followed by a search for orphans. Leases do not matter, since the block was committed. */
static enum verdict verdict_of(const struct evidence *evidence, const struct free_entry *entry,
                               bool is_referenced)
{
    if (is_referenced)
        return evidence->is_clean ? VERDICT_FORGET : VERDICT_WAIT;
    if (!evidence->is_complete && (entry->is_shared || evidence->was_recovered))
        return VERDICT_WAIT;
    return entry->is_shared && evidence->holds ? VERDICT_FORGET : VERDICT_FREE;
}

static enum err keep_unreferenced(struct io *io, const struct round *round)
{
    struct free_batch *batch = round->batch;
    AUTO_VALUE(evidence) evidence = {0};
    TRY(gather_evidence(io, round, &evidence));
    AUTO_VALUE(free_batch)
    others = {.blocks = mem_alloc_array(batch->count, sizeof *batch->blocks)};
    uint32_t kept = 0;
    for (uint32_t i = 0, searched = 0; i < batch->count; i++) {
        struct freed_block block = batch->blocks[i];
        enum verdict verdict = VERDICT_FREE;
        if (needs_search(&evidence, &block.entry))
            verdict = verdict_of(&evidence, &block.entry, evidence.is_referenced[searched++]);
        if (verdict == VERDICT_FREE)
            batch->blocks[kept++] = block;
        else if (verdict == VERDICT_FORGET)
            others.blocks[others.count++] = block;
    }
    batch->count = kept;
    return meta_free_batch_done(io, round->client, round->cursor, &others);
}

static enum err locate_blocks(struct io *io, struct meta_client *client, struct free_batch *batch)
{
    AUTO_FREE struct block_id *ids = mem_alloc_array(batch->count, sizeof *ids);
    AUTO_FREE uint64_t *volumes = mem_alloc_array(batch->count, sizeof *volumes);
    for (uint32_t i = 0; i < batch->count; i++)
        ids[i] = batch->blocks[i].entry.block;
    enum err err = references_locate(io, client, ids, batch->count, volumes);
    for (uint32_t i = 0; i < batch->count; i++)
        batch->blocks[i].entry.block.volume = volumes[i];
    return err;
}

enum err meta_free_batch_read(struct io *io, struct meta_client *client, struct free_cursor *cursor,
                              bool is_coordinator, enum free_round which, struct free_batch *batch)
{
    struct round round = {
        .client = client, .cursor = cursor, .batch = batch, .is_coordinator = is_coordinator};
    for (struct free_list *list = cursor->lists; list < cursor->lists + cursor->count; list++) {
        list->is_due = which == FREE_ROUND_NEXT && list->has_more;
        list->has_more = list->is_whole = false;
        list->left_count = 0;
        list->last_job = 0;
    }
    if (which == FREE_ROUND_FIRST)
        TRY(group_visit_led(io, client->root, note_led_group, &round));
    for (uint32_t i = 0; i < cursor->count; i++)
        batch->list_count += cursor->lists[i].is_due;
    if (batch->list_count == 0)
        return OK;
    TRY(ranges_are_split(io, client, &round.is_split));
    TRY(read_lists(io, &round));
    if (batch->count == 0)
        return OK;
    if (round.is_split) {
        TRY(keep_unreferenced(io, &round));
        return locate_blocks(io, client, batch);
    }
    TRY(ranges_are_split(io, client, &round.is_split));
    if (round.is_split) /* meanwhile: the entries wait for the checks above */
        batch->count = 0;
    return OK;
}
