/* Marking changes pending, and the reports that end that; see state_replication.h. */
#include "state_replication.h"

#include "meta/unsent_count.h"
#include "state_bucket.h"
#include "state_cut.h"
#include "state_split.h"

/* --- clock stamps --- */

enum {
    SITE_MASK = (1 << CLOCK_SITE_BITS) - 1,
    TERM_MODULUS = 65521, /* a prime, because a recovery may change only the term's high bits */
};

static uint64_t with_site(uint64_t stamp, uint64_t site)
{
    return (stamp & ~(uint64_t)SITE_MASK) | (site & SITE_MASK);
}

uint64_t clock_stamp_next(struct change *change)
{
    uint64_t *last = &change->applied.clock_stamp;
    assert(*last >= STAMP_CLOCK);
    uint64_t now = with_site(clock_stamp_of_ms(change->wall_ms), *last);
    *last = now > *last ? now : *last + SITE_MASK + 1;
    /* While a peer's clock keeps the stamps ahead of this one, they only count up. A recovery would
     * then issue those of the lost entries again, which the peer may have. */
    return with_site(*last, *last + change->applied.term % TERM_MODULUS);
}

void clock_stamps_begin(struct change *change, uint16_t site, uint64_t seen)
{
    uint64_t *last = &change->applied.clock_stamp;
    if (*last == 0)
        *last = STAMP_CLOCK | site;
    if (seen > *last)
        *last = with_site(seen, *last);
}

/* --- which links --- */

const struct replication_rule *link_rule_for(const struct links *links, uint64_t link_id,
                                             struct slice key, const struct version_row *row)
{
    const struct replication_rule *rule =
        replication_rule_find(&links->config, link_id, key, row->tags);
    return rule != NULL && (!row->is_marker || rule->has_markers) ? rule : NULL;
}

bool link_has_deletions(const struct links *links, uint64_t link_id, struct slice key)
{
    const struct replication_rule *rule =
        replication_rule_find(&links->config, link_id, key, slice_of(NULL, 0));
    return rule != NULL && rule->has_deletions;
}

/* A write is acknowledged after this time, up to the tolerance of the clocks (I261). */
static uint64_t time_of_change(const struct change *change)
{
    return change->continues_rename ? change->rename_commit.wall_ms : change->wall_ms;
}

static bool leads_to(const struct link_state *link, uint64_t sender)
{
    return sender != 0 && link->peer.id == sender;
}

/* The change that takes a version out of a rule is sent too. Otherwise its replica would keep the
 * tags that the source has withdrawn, and with them perhaps its readers. */
static bool is_selected(const struct pending *pending, uint64_t link_id,
                        const struct version_row *row, uint64_t sender)
{
    const struct version_row *former = pending->former;
    const struct replication_rule *rule = link_rule_for(pending->links, link_id, pending->key, row);
    if (rule == NULL && former != NULL && former->replication.status != REPLICATION_NONE)
        rule = link_rule_for(pending->links, link_id, pending->key, former);
    return rule != NULL && !(rule->skips_replicas && row->replication.is_replica && sender == 0);
}

/* A mark can be older than its version, because a null version inherits it. If that has been
 * removed already, the mark alone decides. */
static bool is_overdue(const struct pending *pending, const struct pending_mark *mark)
{
    struct change *change = pending->links->change;
    const struct version_row *row = pending->former;
    struct version_ref ref = version_ref_of_id(pending->id);
    AUTO_VALUE(version) stored = {.exists = false};
    struct row_key at;
    if (position_is_at_back(mark->position) ||
        mark_time_ms(mark) + UNSENT_OVERDUE_MS > change->wall_ms)
        return false;
    if (row == NULL &&
        version_find(change, pending->links->bucket_id, pending->key, &ref, &stored, &at) == OK &&
        stored.exists)
        row = &stored.row;
    return row == NULL || (row->modified_ms + UNSENT_OVERDUE_MS <= change->wall_ms &&
                           row->renamed_ms + UNSENT_OVERDUE_MS <= change->wall_ms);
}

/* Before the mark of a version that is being deleted or replaced changes. */
static void count_unsent(struct pending *pending, struct link_state *link)
{
    const struct pending_mark *mark = pending_find(pending, link->id);
    if (mark != NULL && mark->bytes > 0 &&
        change_has_feature(pending->links->change, FEATURE_ORDERED_DELETIONS))
        link->unsent_deleted += is_overdue(pending, mark) ? UNSENT_OVERDUE_WEIGHT : 1;
}

void pending_queue_version(struct pending *pending, struct version_row *row, bool is_new,
                           uint64_t sender)
{
    struct links *links = pending->links;
    pending_set_tombstone(pending, NULL);
    pending->row.is_gone = false;
    for (uint32_t i = 0; i < links->row.count; i++) {
        struct link_state *link = &links->row.of[i];
        const struct pending_mark *mark = pending_find(pending, link->id);
        if (mark == NULL &&
            (leads_to(link, sender) || !is_selected(pending, link->id, row, sender)))
            continue;
        /* The sender of a received version may have a link to this target too. */
        bool may_exist = is_new ? sender != 0 : mark == NULL || mark->may_exist;
        if (link == cut_link(links)) {
            cut_mark_change(pending, time_of_change(links->change), row, may_exist);
            continue;
        }
        if (is_new)
            count_unsent(pending, link);
        pending_mark_version(pending, link, time_of_change(links->change), row, may_exist);
    }
    row->replication.status = pending_status(pending);
    pending_store(pending);
}

/* Rule 5. A received deletion leaves a tombstone even if it goes no further. */
void pending_queue_deletion(struct pending *pending, const struct replicated_version *deleted,
                            uint64_t sender)
{
    struct links *links = pending->links;
    bool needs_tombstone = sender != 0;
    for (uint32_t i = 0; i < links->row.count; i++) {
        struct link_state *link = &links->row.of[i];
        struct pending_mark *mark = pending_find(pending, link->id);
        bool is_sent = !leads_to(link, sender) && link_has_deletions(links, link->id, pending->key);
        if (is_sent && link == cut_link(links)) {
            cut_mark_change(pending, time_of_change(links->change), NULL, true);
        } else if (is_sent) {
            needs_tombstone = true;
            count_unsent(pending, link);
            pending_mark_deletion(pending, link, time_of_change(links->change));
        } else if (mark != NULL) {
            pending_unmark(pending, mark);
        }
    }
    if (needs_tombstone)
        pending_set_tombstone(pending, deleted);
    pending->row.is_received =
        sender != 0 && change_has_feature(links->change, FEATURE_SITE_HISTORY);
    pending_store(pending);
}

enum err pending_store_status(const struct pending *pending, enum replication_status status)
{
    struct links *links = pending->links;
    struct version_ref ref = version_ref_of_id(pending->id);
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key at;
    TRY(version_find(links->change, links->bucket_id, pending->key, &ref, &version, &at));
    if (!version.exists || version.row.replication.status == status)
        return OK;
    struct version_row row = version.row;
    row.replication.status = status;
    version_store(links->change, links->bucket_id, pending->key, &at, &version.row, &row);
    return OK;
}

/* --- changes by this site's clients (I260) --- */

enum err bucket_check_writable(struct change *change, uint64_t bucket_id)
{
    if (!change_may_have(change, BUCKET_CONFIG_READ_ONLY) || change->continues_rename)
        return OK;
    struct row_key key = row_key_bucket_config(bucket_id, BUCKET_CONFIG_READ_ONLY);
    return change_has(change, &key) == OK ? FAIL(ERR_FENCED, "the bucket is read-only")
                                          : change->broken;
}

static enum err note_version(struct change *change, uint64_t bucket_id, struct slice key,
                             const struct version_row *former, struct version_row *row)
{
    TRY(bucket_check_writable(change, bucket_id));
    TRY(undo_record_version(change, bucket_id, key, version_row_id(row)));
    if (!change_may_have(change, BUCKET_CONFIG_REPLICATION))
        return OK;
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    if (!links.has_row)
        return OK;
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, &links, key, version_row_id(row)));
    TRY(pending_prepare_change(&pending));
    pending.former = former;
    pending_queue_version(&pending, row, former == NULL, 0);
    return links_store(&links);
}

enum err replication_note_new(struct change *change, uint64_t bucket_id, struct slice key,
                              struct version_row *row)
{
    return note_version(change, bucket_id, key, NULL, row);
}

static void add_base(struct version_bases *bases, struct slice key, uint64_t stamp)
{
    if (bases->count == 0 || !slice_equal(bases->of[bases->count - 1].key, key)) {
        bases->count += bases->count < VERSION_BASES_MAX;
        bases->of[bases->count - 1] = (struct version_base){.key = key, .first = stamp};
    }
    bases->of[bases->count - 1].last = stamp;
}

/* If the source is pending too, a target may have only one of its bases. */
enum err replication_note_base(struct change *change, uint64_t bucket_id, struct slice key,
                               const struct object_written *written, struct slice source_key,
                               const struct version_row *source)
{
    if (!change_may_have(change, BUCKET_CONFIG_REPLICATION) || source->stamp == 0 ||
        !change_has_feature(change, FEATURE_REPLICA_REPAIR))
        return change->broken;
    uint64_t id = written->versioning == VERSIONING_ENABLED ? written->stamp : 0;
    struct row_key at = row_key_pending(bucket_id, key, id);
    struct row_key from = row_key_pending(bucket_id, source_key, version_row_id(source));
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) source_value = {.max = ROW_VALUE_BYTES_MAX};
    struct pending_version_row row, earlier;
    if (CHANGE_READ(change, &at, pending_version_row, &value, &row) != OK)
        return change->broken;
    row.bases.count = 0;
    if (change_owns(change, bucket_id, source_key) &&
        CHANGE_READ(change, &from, pending_version_row, &source_value, &earlier) == OK &&
        earlier.bases.stamp == source->stamp)
        row.bases = earlier.bases;
    row.bases.stamp = written->stamp;
    add_base(&row.bases, source_key, source->stamp);
    CHANGE_WRITE(change, &at, pending_version_row, &row);
    return change->broken;
}

static bool retains_alike(const struct object_lock *a, const struct object_lock *b)
{
    return a->mode == b->mode && a->until_ms == b->until_ms;
}

bool version_advance_clocks(struct change *change, const struct version_row *before,
                            struct version_row *after)
{
    struct version_clocks *clocks = &after->replication.clocks;
    const struct {
        bool differs;
        uint64_t *clock;
    } fields[] = {
        {!slice_equal(before->tags, after->tags), &clocks->tags},
        {!slice_equal(before->acl, after->acl), &clocks->acl},
        {!slice_equal(before->attributes, after->attributes), &clocks->attributes},
        {before->lock.hold != after->lock.hold, &clocks->hold},
        {!retains_alike(&before->lock, &after->lock), &clocks->retention},
    };
    bool differs = false;
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        differs |= fields[i].differs;
        if (fields[i].differs && change->applied.clock_stamp != 0)
            *fields[i].clock = clock_stamp_next(change);
    }
    return differs;
}

enum err replication_note_change(struct change *change, uint64_t bucket_id, struct slice key,
                                 const struct version_row *before, struct version_row *after)
{
    if (!version_advance_clocks(change, before, after))
        return bucket_check_writable(change, bucket_id);
    after->replication.status = REPLICATION_NONE; /* unless a link still selects it */
    return note_version(change, bucket_id, key, before, after);
}

/* Rule 1: a bypass clears the retention, or the target would take it for a lock that this site had
 * not seen. */
static struct replicated_version tombstone_of(struct change *change, const struct version_row *row)
{
    struct replicated_version deleted = {.stamp = row->stamp,
                                         .has_id = row->has_id,
                                         .is_marker = row->is_marker,
                                         .modified_ms = row->modified_ms,
                                         .bytes = row->bytes,
                                         .etag = row->etag,
                                         .lock = row->lock,
                                         .clocks = row->replication.clocks};
    if (object_lock_holds(&row->lock, change->wall_ms)) {
        deleted.lock = (struct object_lock){.mode = LOCK_NONE};
        deleted.clocks.retention = clock_stamp_next(change);
    }
    return deleted;
}

enum err pending_remove_version(struct pending *pending, const struct row_key *at,
                                const struct version_row *row)
{
    struct links *links = pending->links;
    struct replicated_version deleted = tombstone_of(links->change, row);
    pending_queue_deletion(pending, &deleted, 0);
    TRY(links_store(links));
    TRY(version_remove(links->change, links->bucket_id, pending->key, at, row));
    links_deinit(links); /* a pass may have marked the version that has become current */
    return links_open(links, links->change, links->bucket_id);
}

enum err replication_note_deletion(struct change *change, uint64_t bucket_id, struct slice key,
                                   const struct version_row *row)
{
    TRY(bucket_check_writable(change, bucket_id));
    TRY(undo_record_version(change, bucket_id, key, version_row_id(row)));
    if (!change_may_have(change, BUCKET_CONFIG_REPLICATION))
        return OK;
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    if (links.row.count == 0)
        return OK;
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, &links, key, version_row_id(row)));
    TRY(pending_prepare_change(&pending));
    struct replicated_version deleted = tombstone_of(change, row);
    pending.former = row;
    pending_queue_deletion(&pending, &deleted, 0);
    return links_store(&links);
}

enum err replication_check_expiry(struct change *change, uint64_t bucket_id,
                                  const struct version_row *row)
{
    enum replication_status status = row->replication.status;
    bool must_stay = status == REPLICATION_PENDING || status == REPLICATION_FAILED ||
                     bucket_check_writable(change, bucket_id) != OK;
    if (!must_stay && change_may_have(change, BUCKET_CONFIG_REPLICATION)) {
        AUTO_VALUE(links) links;
        TRY(links_open(&links, change, bucket_id));
        must_stay = links_are_copying(&links.row);
    }
    return must_stay ? FAIL(ERR_LOCKED, "the version waits for replication") : OK;
}

/* --- reports (rule 7) --- */

/* The target has the state as of `read_ms`, unless the clock has gone back since. */
static void note_earlier_state(struct pending *pending, struct pending_mark *mark, uint64_t read_ms)
{
    struct change *change = pending->links->change;
    if (read_ms > change->wall_ms + REPLICATION_TOLERANCE_MS &&
        change_has_feature(change, FEATURE_WRONG_CLOCKS))
        return;
    if (read_ms > mark_time_ms(mark))
        pending_requeue(pending, mark, read_ms | (mark->position.queued_ms & QUEUE_BACK),
                        mark->reason);
}

/* If deletions waited for a version that the target has deleted, two sites could wait for each
 * other. */
static void note_refusal(struct pending *pending, struct pending_mark *mark,
                         const struct replication_result *result)
{
    bool is_at_back = (pending->row.has_tombstone || result->read_ms == QUEUE_BACK) &&
                      change_has_feature(pending->links->change, FEATURE_ORDERED_DELETIONS);
    pending_requeue(pending, mark, mark_time_ms(mark) | (is_at_back ? QUEUE_BACK : 0),
                    result->reason);
}

static enum err take_result(struct links *links, uint64_t link_id,
                            const struct replication_result *result)
{
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, links, result->key, version_ref_id(&result->ref)));
    struct pending_mark *mark = pending_find(&pending, link_id);
    bool is_confirmed = false;
    if ((result->read_ms & RESULT_ESTIMATE) != 0 &&
        change_has_feature(links->change, FEATURE_EARLY_CHANGES)) {
        pending.row.arrival_ms = result->read_ms - RESULT_ESTIMATE;
    } else if (mark != NULL && links_find(links, link_id) == cut_link(links)) {
        TRY(cut_take_result(&pending, result, &is_confirmed));
    } else if (mark != NULL && mark->counter != result->counter) {
        if (result->reason.bytes == 0)
            note_earlier_state(&pending, mark, result->read_ms);
    } else if (mark != NULL && result->reason.bytes > 0) {
        note_refusal(&pending, mark, result);
    } else if (mark != NULL) {
        pending_unmark(&pending, mark);
        is_confirmed = true;
    }
    if (is_confirmed && pending.row.has_tombstone) /* rule 13 */
        pending_set_tombstone(&pending, &pending.row.tombstone);
    pending_store(&pending);
    if (mark == NULL || pending.row.has_tombstone)
        return OK;
    enum replication_status status = pending_status(&pending);
    return pending_store_status(&pending,
                                status == REPLICATION_NONE ? REPLICATION_COMPLETED : status);
}

/* ERR_NOT_FOUND: the link has been removed. */
static enum err apply_report(struct change *change, const struct replication_report *report)
{
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, report->bucket_id));
    struct link_state *link = links_find(&links, report->link_id);
    if (link == NULL)
        return FAIL(ERR_NOT_FOUND, "no such link");
    links.is_changed = true;
    bool has_contacts = change_has_feature(change, (enum feature)FEATURE_LEVEL_15);
    if ((report->error.bytes > 0) != (link->error.bytes > 0))
        link->error_ms = report->error.bytes > 0 ? change->wall_ms : 0;
    else if (has_contacts && report->error.bytes == 0 && report->count == 0 &&
             report->peer.incarnation != 0)
        link->error_ms = change->wall_ms;
    link->error = report->error;
    if (report->peer.incarnation != 0) {
        bool is_first =
            link->peer.incarnation == 0 || (link->peer.incarnation == INCARNATION_UNSEEN &&
                                            change->applied.cuts.stage == CUT_RECEIVING);
        bool is_redated = has_contacts && report->peer.id == 0;
        if (!is_first && !is_redated && link->peer.incarnation != report->peer.incarnation)
            link_begin_pass(&links, link);
        link->peer = report->peer;
    }
    for (uint32_t i = 0; report->pass == link->pass && i < report->count; i++) {
        if (change_owns(change, report->bucket_id, report->results[i].key))
            TRY(take_result(&links, link->id, &report->results[i]));
    }
    return links_store(&links);
}

DEFINE_APPLY(REPLICATION_REPORT, apply_report(change, &command->report))
