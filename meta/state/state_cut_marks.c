/* The marks of a site link that uses cuts; see state_cut.h.
 *
 * A mark is queued by the generation of its first change. Within one cut a version has a single
 * state (I466), so its messages and reports can arrive twice and in any order. */
#include "state_cut.h"

#include "state_range_work.h"
#include "state_split.h"

struct link_state *cut_link(struct links *links)
{
    if (links->change->applied.cuts.stage == CUT_OFF)
        return NULL;
    for (uint32_t i = 0; i < links->config.link_count; i++) {
        if (links->config.links[i].is_site)
            return links_find(links, links->config.links[i].id);
    }
    return NULL;
}

static struct pending_mark *find_mark(struct pending *pending)
{
    const struct link_state *link = cut_link(pending->links);
    return link != NULL ? pending_find(pending, link->id) : NULL;
}

/* A rename happens at its commit (I252). */
static uint64_t generation_of(const struct change *change)
{
    uint64_t own = change->applied.cuts.generation, commit = change->rename_commit.site_generation;
    return change->continues_rename && commit < own ? commit : own;
}

/* --- holding --- */

static bool is_held(const struct pending *pending)
{
    const struct range_cuts *cuts = &pending->links->change->applied.cuts;
    return cuts->stage == CUT_OPEN && pending->row.held.cut == cuts->generation;
}

/* A sweep may have dropped the row already, and the cleanup of a split drops a foreign one. */
void cut_drop_held(struct pending *pending)
{
    struct change *change = pending->links->change;
    uint64_t bucket_id = pending->links->bucket_id;
    struct version_ref ref = {VERSION_PRESERVED, pending->row.held.stamp};
    AUTO_VALUE(version) held = {.exists = false};
    struct row_key at;
    pending->row.held = (struct held_version){0};
    if (ref.stamp != 0 && change_owns(change, bucket_id, pending->key) &&
        version_find(change, bucket_id, pending->key, &ref, &held, &at) == OK && held.exists)
        (void)change_check(change, preserved_drop(change, bucket_id, pending->key, &held.row));
}

static enum err hold(struct pending *pending)
{
    struct change *change = pending->links->change;
    struct range_cuts *cuts = &change->applied.cuts;
    struct pending_mark *mark = find_mark(pending);
    if (mark == NULL || is_held(pending))
        return OK;
    cut_drop_held(pending);
    if (cuts->stage != CUT_OPEN || !position_is_due(mark->position, cuts->generation) ||
        generation_of(change) < cuts->generation)
        return OK;
    AUTO_VALUE(version) former = {.exists = false};
    struct row_key at;
    TRY(version_find_by_id(change, pending->links->bucket_id, pending->key, pending->id, &former,
                           &at));
    assert(pending->row.held.stamp == 0); /* a cut has one state of a version (I466) */
    pending->row.held = (struct held_version){.cut = cuts->generation,
                                              .link_id = mark->link_id,
                                              .counter = mark->counter,
                                              .bases = pending->row.bases};
    mark->counter = ++pending->links->row.sequence;
    pending->links->is_changed = true;
    if (former.exists)
        pending->row.held.stamp =
            held_row_add(change, pending->links->bucket_id, pending->key, &former.row);
    return change->broken;
}

enum err pending_prepare_change(struct pending *pending)
{
    TRY(undo_record_version(pending->links->change, pending->links->bucket_id, pending->key,
                            pending->id));
    return hold(pending);
}

enum err version_prepare_change(struct change *change, uint64_t bucket_id, struct slice key,
                                uint64_t id)
{
    if (change->applied.cuts.stage != CUT_OPEN)
        return undo_record_version(change, bucket_id, key, id);
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, &links, key, id));
    TRY(pending_prepare_change(&pending));
    pending_store(&pending);
    return links_store(&links);
}

/* --- marking --- */

static struct pending_mark new_mark(struct pending *pending, uint64_t time_ms,
                                    const struct version_row *row, bool may_exist)
{
    uint64_t counter = ++pending->links->row.sequence;
    return (struct pending_mark){
        .link_id = cut_link(pending->links)->id,
        .position = {QUEUE_CUT + generation_of(pending->links->change), counter},
        .counter = counter,
        .bytes = row != NULL ? row->bytes : 0,
        .may_exist = may_exist,
        .time_ms = time_ms};
}

/* Leave the version's present state to the next cut. */
static enum err defer(struct pending *pending, uint64_t time_ms)
{
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key at;
    TRY(version_find_by_id(pending->links->change, pending->links->bucket_id, pending->key,
                           pending->id, &version, &at));
    cut_drop_held(pending);
    pending_put_mark(pending,
                     new_mark(pending, time_ms, version.exists ? &version.row : NULL, true));
    return OK;
}

void cut_mark_change(struct pending *pending, uint64_t time_ms, const struct version_row *row,
                     bool may_exist)
{
    if (pending->links->change->follows_site)
        return;
    const struct pending_mark *old = find_mark(pending);
    struct pending_mark mark = new_mark(pending, time_ms, row, may_exist);
    if (old != NULL && mark_time_ms(old) < time_ms)
        mark.time_ms = mark_time_ms(old);
    if (old != NULL && !position_has_generation(old->position))
        mark.position.queued_ms = QUEUE_CUT;
    else if (old != NULL && old->position.queued_ms <= mark.position.queued_ms)
        mark.position = old->position;
    if (old != NULL && is_held(pending)) {
        mark.bytes = old->bytes;
        mark.may_exist = old->may_exist;
    }
    struct change_causes *causes = &pending->row.causes;
    bool undoes = pending->links->change->undoes;
    causes->is_edited = !undoes || (old != NULL && causes->is_edited);
    causes->is_undone = undoes || (old != NULL && causes->is_undone);
    pending->row.is_gone = row == NULL;
    pending_put_mark(pending, mark);
}

static void retry(struct pending *pending, struct pending_mark mark)
{
    mark.reason = slice_of(NULL, 0);
    mark.may_exist = true;
    pending_put_mark(pending, mark);
}

/* A mark that exists keeps its generation, or the open cut could send a second state. */
void cut_mark_again(struct pending *pending, uint64_t time_ms, const struct version_row *row)
{
    const struct pending_mark *old = find_mark(pending);
    pending->row.is_gone = row == NULL;
    if (old == NULL)
        pending->row.causes = (struct change_causes){0};
    retry(pending, old != NULL ? *old : new_mark(pending, time_ms, row, true));
}

/* --- reports --- */

/* Clients get rid of a version that cannot be sent by replacing it, so it is not held. */
static enum err take_refusal(struct pending *pending, struct pending_mark *mark,
                             struct slice reason)
{
    if (!is_held(pending)) {
        pending_requeue(pending, mark, mark->position.queued_ms, reason);
        return OK;
    }
    pending->links->change->applied.cuts.is_broken = true;
    return defer(pending, mark_time_ms(mark));
}

/* The states that are sent early can overtake each other, so the mark stays for the next cut. It
 * moves behind those that have yet to be sent early, and a further change brings it back. A refusal
 * must not make it a failed mark, which would hold the open cut back. */
static void take_early_result(struct pending *pending, struct pending_mark mark,
                              const struct replication_result *result)
{
    const struct range_cuts *cuts = &pending->links->change->applied.cuts;
    uint64_t early_ms = QUEUE_CUT + cuts->generation + 1;
    bool has_arrived = result->reason.bytes == 0 && result->read_ms == early_ms;
    if (cuts->early_bytes == 0 || result->counter != mark.counter ||
        (!has_arrived && result->reason.bytes == 0))
        return;
    mark.position.queued_ms = early_ms;
    mark.bytes = has_arrived ? 0 : mark.bytes;
    retry(pending, mark);
}

enum err cut_take_result(struct pending *pending, const struct replication_result *result,
                         bool *out_is_confirmed)
{
    const struct range_cuts *cuts = &pending->links->change->applied.cuts;
    struct pending_mark *mark = find_mark(pending);
    assert(mark != NULL);
    bool is_offer = cuts->stage == CUT_RECEIVING;
    *out_is_confirmed = false;
    if (!is_offer && cuts->stage != CUT_OPEN)
        return OK;
    if (!is_offer && !position_is_due(mark->position, cuts->generation)) {
        take_early_result(pending, *mark, result);
        return OK;
    }
    bool is_fresh = is_held(pending) ? result->counter > pending->row.held.counter
                                     : result->counter == mark->counter;
    if (result->reason.bytes > 0 && is_fresh)
        return take_refusal(pending, mark, result->reason);
    if (result->reason.bytes > 0 || (is_offer && !is_fresh) ||
        result->read_ms != QUEUE_CUT + (is_offer ? CUT_OFFER : cuts->generation)) {
        retry(pending, *mark);
        return OK;
    }
    if (is_held(pending))
        return defer(pending, cuts->sealed_ms);
    pending_unmark(pending, mark);
    *out_is_confirmed = true;
    return OK;
}
