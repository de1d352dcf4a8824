/* Changes between sites that use cuts; see state_receive.h. */
#include "state_receive.h"

static bool has_version(const struct receipt *receipt)
{
    return !receipt->sent->is_deletion && receipt->own.exists &&
           version_row_is_same(&receipt->own.row, receipt->version);
}

static bool has_state(const struct receipt *receipt)
{
    const struct received_change *sent = receipt->sent;
    const struct version_row *own = &receipt->own.row;
    const struct object_lock *lock = &sent->version.lock;
    if (sent->is_deletion)
        return !receipt->own.exists;
    return has_version(receipt) && slice_equal(own->tags, sent->tags) &&
           slice_equal(own->acl, sent->acl) && slice_equal(own->attributes, sent->attributes) &&
           own->lock.hold == lock->hold && own->lock.mode == lock->mode &&
           own->lock.until_ms == lock->until_ms;
}

static bool is_compliance(const struct change *change, const struct object_lock *lock)
{
    return lock->mode == LOCK_COMPLIANCE && lock->until_ms > change->wall_ms;
}

/* --- at the standby --- */

/* The primary has replaced a null version that was locked here while the sites had no contact. Its
 * stamp becomes its id, under which it is offered again (I469). */
static enum err give_id(struct receipt *receipt)
{
    struct change *change = receipt->change;
    struct pending *null = receipt->pending;
    struct version_row row = receipt->own.row;
    AUTO_VALUE(pending) pending;
    TRY(pending_prepare_change(null));
    TRY(pending_open(&pending, null->links, null->key, row.stamp));
    TRY(pending_prepare_change(&pending));
    row.has_id = true;
    row.serial = change_stamp(change);
    TRY(copy_within_key(change, receipt->sent->bucket_id, null->key, &receipt->own.row, &row));
    change->follows_site = true;
    TRY(pending_remove_version(null, &receipt->at, &receipt->own.row));
    change->follows_site = receipt->own.exists = false;
    pending_queue_version(&pending, &row, true, 0);
    return version_insert(change, receipt->sent->bucket_id, null->key, &row);
}

static enum err assign(struct receipt *receipt, const struct command_receive *command,
                       bool *out_is_stored)
{
    const struct received_change *sent = receipt->sent;
    const struct object_lock *lock = &sent->version.lock;
    struct version_row row = receipt->own.row;
    if (has_state(receipt))
        return OK;
    if (receipt->own.exists && !row.has_id && !sent->is_deletion &&
        row.stamp != sent->version.stamp && object_lock_holds(&row.lock, receipt->change->wall_ms))
        TRY(give_id(receipt));
    if (receipt->own.exists && is_compliance(receipt->change, &row.lock) &&
        (!has_version(receipt) || lock->mode != LOCK_COMPLIANCE ||
         lock->until_ms < row.lock.until_ms))
        return FAIL(ERR_LOCKED, "the retention has not expired by this site's clock"); /* I29 */
    receipt->change->follows_site = true;
    TRY(pending_prepare_change(receipt->pending));
    if (sent->is_deletion)
        return pending_remove_version(receipt->pending, &receipt->at, &row);
    TRY(receipt_check_bucket(receipt->change, sent));
    if (!has_version(receipt))
        return receipt_insert(receipt, command, out_is_stored);
    row.tags = sent->tags;
    row.acl = sent->acl;
    row.attributes = sent->attributes;
    row.lock = *lock;
    row.replication.clocks = sent->version.clocks;
    receipt_store_own(receipt, &row, 0);
    return OK;
}

/* The primary may want this site's state, so that is offered first. */
static enum err admit(struct receipt *receipt)
{
    TRY(cut_admit(receipt->change, receipt->sent->cut, receipt->sent->records));
    struct link_state *link = cut_link(receipt->pending->links);
    if (link != NULL && !has_state(receipt) && pending_find(receipt->pending, link->id) != NULL)
        return FAIL(ERR_FENCED, "the version has not been offered yet");
    if (link != NULL && link->peer.incarnation == 0) {
        link->peer.incarnation = INCARNATION_UNSEEN;
        receipt->pending->links->is_changed = true;
    }
    return OK;
}

static enum err record_key(struct receipt *receipt)
{
    const struct received_change *sent = receipt->sent;
    AUTO_VALUE(version) current = {.exists = false};
    TRY(version_read(receipt->change, sent->bucket_id, sent->key, &current));
    undo_record_current(receipt->change, sent->bucket_id, sent->key,
                        current.exists ? &current.row : NULL);
    return undo_record_version(receipt->change, sent->bucket_id, sent->key, receipt->pending->id);
}

/* The undo records tell a merge what is set aside, and what clients have changed since (I473). What
 * the primary has undone is therefore recorded like what this site had not sent. */
static enum err assign_and_record(struct receipt *receipt, const struct command_receive *command,
                                  bool *out_is_stored)
{
    struct change *change = receipt->change;
    const struct received_change *sent = receipt->sent;
    struct range_cuts *cuts = &change->applied.cuts;
    uint64_t of_range = cuts->recording, id = receipt->pending->id;
    uint64_t recording = sent->is_early && of_range != 0 ? sent->cut + 1 : of_range; /* I474 */
    cuts->recording = recording;
    if (sent->aside != 0 && sent->aside < recording) {
        cuts->recording = sent->aside;
        if (sent->causes.is_undone && !has_state(receipt))
            TRY(record_key(receipt));
        if (sent->causes.is_edited || !undo_is_recorded(change, sent->bucket_id, sent->key, id))
            cuts->recording = recording;
    }
    /* A key that was written and erased within one cut changes no row here. */
    if (sent->causes.is_edited && sent->is_deletion && !receipt->own.exists &&
        undo_has_key(change, sent->bucket_id, sent->key))
        TRY(record_key(receipt));
    enum err err = assign(receipt, command, out_is_stored);
    cuts->recording = of_range;
    return err;
}

/* --- at the primary (I470) --- */

static enum err mark_own_state(struct receipt *receipt)
{
    struct pending *pending = receipt->pending;
    AUTO_VALUE(version) own = {.exists = false};
    struct row_key at;
    TRY(version_find_by_id(receipt->change, receipt->sent->bucket_id, pending->key, pending->id,
                           &own, &at));
    cut_mark_again(pending, receipt->change->wall_ms, own.exists ? &own.row : NULL);
    pending_store(pending);
    TRY(pending_store_status(pending, pending_status(pending)));
    return links_store(pending->links);
}

static void strengthen_lock(struct receipt *receipt)
{
    const struct replicated_version *version = receipt->version;
    const struct object_lock *lock = &version->lock;
    struct version_row row = receipt->own.row;
    const struct version_clocks *clocks = &row.replication.clocks;
    row.lock.hold |= lock->hold && version->clocks.hold > clocks->hold;
    bool is_wanted =
        is_compliance(receipt->change, lock) || version->clocks.retention > clocks->retention;
    bool is_stronger = lock->mode != row.lock.mode ? lock->mode > row.lock.mode
                                                   : lock->until_ms > row.lock.until_ms;
    if (is_wanted && is_stronger) {
        row.lock.mode = lock->mode;
        row.lock.until_ms = lock->until_ms > row.lock.until_ms ? lock->until_ms : row.lock.until_ms;
    }
    if (version_advance_clocks(receipt->change, &receipt->own.row, &row))
        receipt_store_own(receipt, &row, 0);
}

/* The standby could not give the version up, so both sites keep it (I469). */
static enum err keep_locked(struct receipt *receipt, const struct command_receive *command,
                            bool *out_is_stored)
{
    struct change *change = receipt->change;
    const struct received_change *sent = receipt->sent;
    AUTO_VALUE(version) current = {.exists = false};
    if (has_version(receipt))
        strengthen_lock(receipt);
    if (receipt->own.exists)
        return mark_own_state(receipt);
    change->mutes_events = change->undoes = true;
    TRY(version_read(change, sent->bucket_id, sent->key, &current));
    TRY(receipt_insert(receipt, command, out_is_stored));
    TRY(mark_own_state(receipt));
    return version_cover(change, sent->bucket_id, sent->key,
                         current.exists ? current.row.stamp : 0);
}

static enum err take_offer(struct receipt *receipt, const struct command_receive *command,
                           bool *out_is_stored)
{
    struct change *change = receipt->change;
    const struct received_change *sent = receipt->sent;
    const struct object_lock *lock = &sent->version.lock;
    if (change->applied.cuts.stage == CUT_RECEIVING)
        return FAIL(ERR_FENCED, "the range is not that of a primary yet");
    if (has_state(receipt))
        return links_store(receipt->pending->links);
    bool is_deleted = receipt->pending->row.is_gone || receipt->pending->row.has_tombstone;
    /* No point would have a replaced write of this site, whereas the sender's is set aside. */
    struct pending *pending = receipt->pending;
    bool replaces_own = receipt->own.exists && !has_version(receipt) &&
                        !receipt->own.row.replication.is_replica && pending->row.causes.is_edited &&
                        pending_find(pending, cut_link(pending->links)->id) != NULL;
    bool merges =
        (sent->cut == CUT_OFFER_LOST || (sent->cut == CUT_OFFER_MERGE && !replaces_own)) &&
        !sent->is_void && !is_deleted;
    /* A return may have removed it before its lock arrived. Only a client's deletion prevails. */
    bool is_undone = pending->row.causes.is_undone && !pending->row.causes.is_edited;
    bool keeps =
        is_compliance(change, lock) || (sent->cut != CUT_OFFER && (!is_deleted || is_undone) &&
                                        object_lock_holds(lock, change->wall_ms));
    if (sent->is_deletion || (!merges && !keeps))
        return mark_own_state(receipt);
    if (receipt_check_bucket(change, sent) != OK)
        return FAIL(ERR_FENCED, "the bucket has yet to get the versioning or lock of the standby");
    TRY(pending_prepare_change(receipt->pending));
    if (!merges)
        return keep_locked(receipt, command, out_is_stored);
    TRY(receipt_merge_version(receipt, command, out_is_stored));
    return mark_own_state(receipt);
}

enum err receipt_apply_cut(struct receipt *receipt, const struct command_receive *command,
                           bool *out_is_stored)
{
    const struct received_change *sent = receipt->sent;
    struct version *own = &receipt->own;
    bool assigns = sent->cut >= CUT_FIRST || sent->cut == CUT_ERASE;
    if (own->exists && version_row_id(&own->row) != receipt->pending->id) {
        if (!sent->is_deletion)
            return FAIL(ERR_MISMATCH, "the null version has the stamp");
        own->exists = false;
    }
    if (sent->cut == CUT_ERASE && own->exists && own->row.stamp != sent->version.stamp)
        return OK;
    if (sent->cut >= CUT_FIRST)
        TRY(admit(receipt));
    if (!assigns && cut_link(receipt->pending->links) == NULL)
        return FAIL(ERR_FENCED, "the range has no site link with cuts");
    if (sent->cut == CUT_RESEND)
        return mark_own_state(receipt);
    bool repairs = has_version(receipt) && command->has_contents &&
                   sent->lost_serial == version_row_serial(&own->row);
    if (repairs)
        TRY(receipt_replace_lost_data(receipt, command));
    TRY(assigns ? assign_and_record(receipt, command, out_is_stored)
                : take_offer(receipt, command, out_is_stored));
    *out_is_stored |= repairs;
    return assigns ? links_store(receipt->pending->links) : OK;
}
