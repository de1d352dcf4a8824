/* Changes from other sites (meta/replication_receive.h): rules 8 to 12 of
 * tests/models/replication.h. */
#include "state_receive.h"

#include "base/compare.h"
#include "state_events.h"
#include "state_pack.h"
#include "state_rename.h"
#include "state_split.h"
#include "state_usage.h"

enum { FORMAT_11_AHEAD_MS_MAX = 86400 * 1000 };

static void receipt_deinit(struct receipt *receipt)
{
    version_deinit(&receipt->own);
}

/* --- admission --- */

static uint64_t latest_clock(const struct replicated_version *version)
{
    const struct version_clocks *clocks = &version->clocks;
    return MAX(MAX(MAX(version->stamp, clocks->tags), MAX(clocks->acl, clocks->attributes)),
               MAX(clocks->hold, clocks->retention));
}

static bool is_locked_at_all(const struct object_lock *lock)
{
    return lock->hold || lock->mode != LOCK_NONE;
}

/* Later stamps of the range are above the received ones, so some must remain. */
static bool is_too_far_ahead(struct change *change, const struct replicated_version *version)
{
    uint64_t clock_ms = clock_stamp_ms(latest_clock(version));
    return clock_ms > change->wall_ms + REPLICATION_AHEAD_MS_MAX ||
           (clock_ms > change->wall_ms + FORMAT_11_AHEAD_MS_MAX &&
            !change_has_feature(change, FEATURE_WRONG_CLOCKS));
}

static enum err check_form(struct change *change, const struct command_receive *command)
{
    const struct received_change *sent = &command->change;
    const struct replicated_version *version = &sent->version;
    const struct command_put *put = &command->put;
    if (version->stamp == 0 || stamp_is_preserved(version->stamp) || sent->sender == 0 ||
        version->clocks.revivals > UINT32_MAX || is_too_far_ahead(change, version))
        return FAIL(ERR_INVALID, "invalid stamp or clock of a received version");
    if (version->is_marker && (version->bytes > 0 || is_locked_at_all(&version->lock) ||
                               sent->tags.bytes > 0 || sent->acl.bytes > 0))
        return FAIL(ERR_INVALID, "a received delete marker has contents");
    if (command->has_contents &&
        (version->is_marker || sent->is_deletion || put->bucket_id != sent->bucket_id ||
         !slice_equal(put->key, sent->key) || put->bytes != version->bytes))
        return FAIL(ERR_INVALID, "the contents are not those of the received version");
    if (sent->base.serial != 0 && (sent->lost_serial != 0 || put->use_count > 0 ||
                                   command->has_parts != (command->intent != 0)))
        return FAIL(ERR_INVALID, "the received version cannot have a base");
    if (sent->cut == CUT_NONE &&
        sent->read_ms + REPLICATION_WINDOW_MS < change->wall_ms) /* rule 8 */
        return FAIL(ERR_COMPACTED, "the change is older than the tombstones");
    return OK;
}

enum err receipt_check_bucket(struct change *change, const struct received_change *sent)
{
    const struct replicated_version *version = &sent->version;
    struct row_key lock = row_key_bucket_config(sent->bucket_id, BUCKET_CONFIG_OBJECT_LOCK);
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(bucket_versioning(change, sent->bucket_id, &versioning));
    if (versioning == VERSIONING_NEVER && (version->has_id || version->is_marker))
        return FAIL(ERR_PRECONDITION, "the bucket keeps no versions");
    if (is_locked_at_all(&version->lock) && change_has(change, &lock) != OK)
        return FAIL(ERR_PRECONDITION, "the bucket has no object lock");
    return OK;
}

/* Stamps from the counters of two sites can coincide. */
bool version_row_is_same(const struct version_row *row, const struct replicated_version *version)
{
    return row->stamp == version->stamp && row->has_id == version->has_id &&
           row->is_marker == version->is_marker && row->modified_ms == version->modified_ms &&
           row->bytes == version->bytes && object_etag_equal(&row->etag, &version->etag);
}

/* --- merging fields (rule 9) --- */

/* COMPLIANCE ranks as if it were set at its date. It therefore prevails over whatever another site
 * sets before it has expired, whenever the two meet. */
static bool outranks(const struct object_lock *a, uint64_t a_clock, const struct object_lock *b,
                     uint64_t b_clock)
{
    uint64_t a_ms = MAX(clock_stamp_ms(a_clock), a->mode == LOCK_COMPLIANCE ? a->until_ms : 0);
    uint64_t b_ms = MAX(clock_stamp_ms(b_clock), b->mode == LOCK_COMPLIANCE ? b->until_ms : 0);
    return a_ms != b_ms ? a_ms > b_ms : a_clock > b_clock;
}

/* ERR_LOCKED: it would lift a lock without the right to (I29). */
static enum err merge_lock(const struct receipt *receipt, struct version_row *row)
{
    const struct replicated_version *version = receipt->version;
    struct version_clocks *clocks = &row->replication.clocks;
    const struct object_lock before = row->lock;
    if (version->clocks.hold > clocks->hold) {
        row->lock.hold = version->lock.hold;
        clocks->hold = version->clocks.hold;
    }
    if (outranks(&version->lock, version->clocks.retention, &before, clocks->retention)) {
        row->lock.mode = version->lock.mode;
        row->lock.until_ms = version->lock.until_ms;
        clocks->retention = version->clocks.retention;
    }
    bool retained = before.mode != LOCK_NONE && before.until_ms > receipt->change->wall_ms;
    bool is_weaker =
        retained && (row->lock.mode < before.mode || row->lock.until_ms < before.until_ms);
    if ((is_weaker && before.mode == LOCK_COMPLIANCE) ||
        ((is_weaker || (before.hold && !row->lock.hold)) && !receipt->sent->may_unlock))
        return FAIL(ERR_LOCKED, "the received lock is weaker");
    return OK;
}

static void merge_field(struct slice *field, uint64_t *clock, struct slice sent,
                        uint64_t sent_clock)
{
    if (sent_clock <= *clock)
        return;
    *field = sent;
    *clock = sent_clock;
}

void receipt_store_own(struct receipt *receipt, struct version_row *row, uint64_t sender)
{
    receipt->pending->former = &receipt->own.row;
    pending_queue_version(receipt->pending, row, false, sender);
    if (row->replication.status == REPLICATION_NONE) /* nothing is left to send */
        row->replication.status = receipt->own.row.replication.status;
    version_store(receipt->change, receipt->sent->bucket_id, receipt->sent->key, &receipt->at,
                  &receipt->own.row, row);
}

/* Only a change is passed on, which ends every loop of links. */
static enum err merge_fields(struct receipt *receipt)
{
    const struct received_change *sent = receipt->sent;
    const struct version_clocks *theirs = &receipt->version->clocks;
    const struct version_row *before = &receipt->own.row;
    struct version_row row = *before;
    struct version_clocks *clocks = &row.replication.clocks;
    TRY(merge_lock(receipt, &row));
    merge_field(&row.tags, &clocks->tags, sent->tags, theirs->tags);
    merge_field(&row.acl, &clocks->acl, sent->acl, theirs->acl);
    merge_field(&row.attributes, &clocks->attributes, sent->attributes, theirs->attributes);
    clocks->revivals = MAX(clocks->revivals, theirs->revivals);
    /* The sender has deleted the version since, and got it back without these fields. */
    uint64_t sender = theirs->revivals < clocks->revivals ? 0 : sent->sender;
    if (memcmp(clocks, &before->replication.clocks, sizeof *clocks) != 0 ||
        row.lock.until_ms != before->lock.until_ms)
        receipt_store_own(receipt, &row, sender);
    return OK;
}

/* --- versions --- */

/* The stamps of null versions can come from the counters of different clusters, which say nothing
 * about their order. Outside a pair, versioning is enabled, so only a repair changes a null
 * version, and that keeps its time and size. */
static bool is_unrelated(const struct receipt *receipt, uint64_t modified_ms, uint64_t bytes)
{
    return !receipt->sent->is_from_site &&
           (modified_ms != receipt->version->modified_ms || bytes != receipt->version->bytes) &&
           change_has_feature(receipt->change, FEATURE_WRONG_CLOCKS);
}

bool receipt_is_buried(const struct receipt *receipt)
{
    const struct replicated_version *version = receipt->version;
    const struct replicated_version *deleted = &receipt->pending->row.tombstone;
    if (!receipt->pending->row.has_tombstone)
        return false;
    if (deleted->stamp != version->stamp)
        return deleted->stamp > version->stamp &&
               !is_unrelated(receipt, deleted->modified_ms, deleted->bytes);
    return deleted->modified_ms == version->modified_ms &&
           deleted->clocks.revivals >= version->clocks.revivals;
}

/* A bucket's own null version is unrelated to the sender's, except between the sites of a pair. */
static bool is_foreign_to_sender(const struct receipt *receipt)
{
    const struct version_row *own = &receipt->own.row;
    return own->stamp == receipt->version->stamp ||
           is_unrelated(receipt, own->modified_ms, own->bytes) ||
           (!own->replication.is_replica && !receipt->sent->is_from_site);
}

/* Rule 12. */
static enum err remove_older_null(struct receipt *receipt)
{
    if (object_lock_holds(&receipt->own.row.lock, receipt->change->wall_ms))
        return FAIL(ERR_LOCKED, "the null version is protected by object lock");
    return version_remove(receipt->change, receipt->sent->bucket_id, receipt->sent->key,
                          &receipt->at, &receipt->own.row);
}

static enum err check_stamp_is_free(const struct receipt *receipt)
{
    const struct received_change *sent = receipt->sent;
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = sent->version.stamp};
    AUTO_VALUE(version) other = {.exists = false};
    struct row_key at;
    TRY(version_find(receipt->change, sent->bucket_id, sent->key, &ref, &other, &at));
    return other.exists ? FAIL(ERR_MISMATCH, "another version has the stamp") : OK;
}

/* Without its contents. */
static struct version_row row_of(struct receipt *receipt, const struct command_receive *command)
{
    struct change *change = receipt->change;
    const struct received_change *sent = receipt->sent;
    const struct replicated_version *version = receipt->version;
    return (struct version_row){.stamp = version->stamp,
                                .serial = change_stamp(change),
                                .has_id = version->has_id,
                                .is_marker = version->is_marker,
                                .lock = version->lock,
                                .modified_ms = version->modified_ms,
                                .renamed_ms = version->renamed_ms,
                                .bytes = version->bytes,
                                .etag = version->etag,
                                .checksum = command->put.checksum,
                                .layout = LAYOUT_INLINE,
                                .origin_session = change->session,
                                .origin_sequence = change->sequence,
                                .attributes = sent->attributes,
                                .tags = sent->tags,
                                .acl = sent->acl,
                                .encryption = command->put.encryption,
                                .storage_class = command->put.storage_class,
                                .replication = {.is_replica = true, .clocks = version->clocks}};
}

static enum err insert_row(struct receipt *receipt, struct version_row *row)
{
    const struct received_change *sent = receipt->sent;
    pending_queue_version(receipt->pending, row, true, sent->sender);
    event_note(receipt->change, row->is_marker ? EVENT_REMOVED_MARKER : EVENT_CREATED_PUT,
               sent->bucket_id, sent->key, row);
    return version_insert(receipt->change, sent->bucket_id, sent->key, row);
}

static enum err insert(struct receipt *receipt, const struct command_receive *command)
{
    struct version_row row = row_of(receipt, command);
    AUTO_VALUE(bytes) blocks = {.max = META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES};
    if (command->has_contents)
        TRY(copy_claim_contents(receipt->change, &command->put, command->intent, command->has_parts,
                                &blocks, &row));
    return insert_row(receipt, &row);
}

/* I269: the storage that the gateway has examined, or ERR_WOULD_BLOCK. */
static enum err find_base(struct change *change, const struct command_receive *command,
                          struct version *out_base)
{
    const struct received_base *named = &command->change.base;
    const struct command_put *put = &command->put;
    const struct version_row *row = &out_base->row;
    struct version_ref ref = {VERSION_STAMPED, named->stamp};
    if (command->change.cut != CUT_NONE) /* it can be an undo record */
        ref = version_ref_of_stored(named->stamp);
    struct row_key at;
    if (!change_owns(change, put->bucket_id, named->key)) /* I92 */
        return ERR_WOULD_BLOCK;
    TRY(version_find(change, put->bucket_id, named->key, &ref, out_base, &at));
    if (!out_base->exists || version_row_serial(row) != named->serial ||
        (version_row_has_blocks(row) && row->storage_class != put->storage_class))
        return ERR_WOULD_BLOCK;
    if (row->is_marker || put->encrypted != (row->encryption.bytes > 0) ||
        (command->has_parts ? layout_is_small(row->layout) : row->bytes != put->bytes))
        return FAIL(ERR_INVALID, "the base does not fit the received version");
    return OK;
}

/* The base can be the null version that this one replaces, so its blocks are shared first. */
static enum err insert_on_base(struct receipt *receipt, const struct command_receive *command)
{
    struct change *change = receipt->change;
    const struct command_put *put = &command->put;
    AUTO_VALUE(version) base = {.exists = false};
    TRY(find_base(change, command, &base));
    if (command->has_parts)
        TRY(manifest_share_contents(change, put, &base.row, command->intent));
    struct version_row row =
        row_of(receipt, command); /* its serial is above the ids of its parts */
    if (command->has_parts) {
        TRY(copy_claim_contents(change, put, command->intent, true, NULL, &row));
    } else {
        struct command_copy copy = {.source_bucket_id = put->bucket_id,
                                    .source_key = receipt->sent->base.key,
                                    .bucket_id = put->bucket_id,
                                    .key = put->key};
        row.layout = base.row.layout;
        row.manifest = base.row.manifest;
        row.write_id = base.row.write_id;
        row.blocks = base.row.blocks;
        row.pack = base.row.pack;
        row.body = base.row.body;
        TRY(copy_contents(change, &copy, &base.row, &row));
    }
    /* An append destroys nothing, and a copy for each would keep a manifest for each. */
    if (command->has_parts && receipt->own.exists &&
        version_row_serial(&receipt->own.row) == version_row_serial(&base.row))
        change->retains = false;
    if (receipt->own.exists)
        TRY(remove_older_null(receipt));
    return insert_row(receipt, &row);
}

/* I268. Everything but the storage stays, so a lock is no obstacle. */
enum err receipt_replace_lost_data(struct receipt *receipt, const struct command_receive *command)
{
    struct change *change = receipt->change;
    const struct received_change *sent = receipt->sent;
    struct version_row old = receipt->own.row;
    struct version_row row = row_of(receipt, command);
    row.lock = old.lock;
    row.attributes = old.attributes;
    row.tags = old.tags;
    row.acl = old.acl;
    row.replication = old.replication;
    AUTO_VALUE(bytes) blocks = {.max = META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES};
    TRY(version_release(change, sent->bucket_id, sent->key, &old));
    TRY(copy_claim_contents(change, &command->put, command->intent, command->has_parts, &blocks,
                            &row));
    old.serial = row.serial; /* snapshots get the new data too, and preserve nothing */
    version_store(change, sent->bucket_id, sent->key, &receipt->at, &old, &row);
    TRY(pack_enqueue_inline(change, sent->bucket_id, sent->key, &row));
    struct version_ref ref = {VERSION_STAMPED, row.stamp};
    version_deinit(&receipt->own);
    return version_find(change, sent->bucket_id, sent->key, &ref, &receipt->own, &receipt->at);
}

enum err receipt_merge_version(struct receipt *receipt, const struct command_receive *command,
                               bool *out_is_stored)
{
    const struct replicated_version *version = receipt->version;
    const struct version *own = &receipt->own;
    if (own->exists && version_row_is_same(&own->row, version)) {
        *out_is_stored =
            command->has_contents && receipt->sent->lost_serial == version_row_serial(&own->row);
        if (*out_is_stored)
            TRY(receipt_replace_lost_data(receipt, command));
        return merge_fields(receipt);
    }
    if (own->exists && is_foreign_to_sender(receipt))
        return FAIL(ERR_MISMATCH, "another version has the id");
    if (own->exists && own->row.stamp > version->stamp)
        return OK;
    if (receipt_is_buried(receipt)) /* rule 10 */
        return FAIL(ERR_STALE, "the version has been deleted");
    if (receipt->sent->is_void && !own->exists && !receipt->pending->row.has_tombstone) /* I288 */
        return FAIL(ERR_STALE, "the version was deleted before the oldest tombstone");
    return receipt_insert(receipt, command, out_is_stored);
}

enum err receipt_insert(struct receipt *receipt, const struct command_receive *command,
                        bool *out_is_stored)
{
    const struct replicated_version *version = receipt->version;
    const struct version *own = &receipt->own;
    if (!version->has_id && (!own->exists || own->row.stamp != version->stamp))
        TRY(check_stamp_is_free(receipt));
    if (receipt->sent->base.serial != 0) {
        *out_is_stored = true;
        return insert_on_base(receipt, command);
    }
    if (own->exists)
        TRY(remove_older_null(receipt));
    if (!command->has_contents && !version->is_marker)
        return ERR_WOULD_BLOCK;
    *out_is_stored = command->has_contents;
    return insert(receipt, command);
}

/* --- deletions (rule 11) --- */

/* *out_stays: a lock that the sender had not seen protects the version (I263). */
static enum err remove_unless_locked(struct receipt *receipt, bool *out_stays)
{
    struct change *change = receipt->change;
    const struct replicated_version *version = receipt->version;
    struct version_row row = receipt->own.row;
    *out_stays = row.replication.clocks.revivals > version->clocks.revivals;
    if (*out_stays)
        return OK;
    TRY(merge_lock(receipt, &row));
    if (!object_lock_holds(&row.lock, change->wall_ms))
        return version_remove(change, receipt->sent->bucket_id, receipt->sent->key, &receipt->at,
                              &receipt->own.row);
    if (object_lock_holds(&version->lock, change->wall_ms))
        return FAIL(ERR_LOCKED, "the retention has not expired by this site's clock");
    *out_stays = true;
    row.replication.clocks.revivals = version->clocks.revivals + 1;
    receipt_store_own(receipt, &row, 0);
    return OK;
}

static enum err receive_deletion(struct receipt *receipt)
{
    const struct received_change *sent = receipt->sent;
    const struct version *own = &receipt->own;
    if (own->exists) {
        bool is_same = version_row_is_same(&own->row, receipt->version);
        bool stays =
            !is_same && (is_foreign_to_sender(receipt) || own->row.stamp > sent->version.stamp);
        if (!stays)
            TRY(is_same ? remove_unless_locked(receipt, &stays) : remove_older_null(receipt));
        if (stays)
            return OK;
        event_note(receipt->change, EVENT_REMOVED_DELETE, sent->bucket_id, sent->key, &own->row);
    } else if (receipt_is_buried(receipt)) {
        return OK;
    }
    pending_queue_deletion(receipt->pending, receipt->version, sent->sender);
    return OK;
}

/* --- the command --- */

/* The result tells whether the contents were stored. */
static enum err apply_receive(struct change *change, const struct command_receive *command,
                              struct result *result)
{
    const struct received_change *sent = &command->change;
    uint64_t id = sent->version.has_id ? sent->version.stamp : 0;
    TRY(check_form(change, command));
    TRY(bucket_check_open(change, sent->bucket_id));
    if (!sent->is_from_site)
        TRY(bucket_check_writable(change, sent->bucket_id));
    if (sent->is_from_site && sent->cut == CUT_NONE && change->applied.cuts.stage != CUT_OFF)
        return FAIL(ERR_FENCED, "the site has changed to cuts");
    if (sent->cut == CUT_NONE)
        TRY(receipt_check_bucket(change, sent));
    clock_stamps_begin(change, sent->site, latest_clock(&sent->version));
    change->mutes_events = bucket_check_writable(change, sent->bucket_id) != OK;
    if (sent->is_from_site)
        usage_waive_quota(change, sent->bucket_id);

    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, sent->bucket_id));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, &links, sent->key, id));
    pending_store(&pending); /* it may have lost the marks of removed links */
    AUTO_VALUE(receipt)
    receipt = {.change = change, .sent = sent, .version = &sent->version, .pending = &pending};
    struct version_ref ref = version_ref_of_id(id);
    TRY(version_find(change, sent->bucket_id, sent->key, &ref, &receipt.own, &receipt.at));
    result->kind = RESULT_DELETED;
    result->deleted = false;
    if (sent->cut != CUT_NONE)
        return receipt_apply_cut(&receipt, command, &result->deleted);
    TRY(pending_prepare_change(&pending));
    pending_store(&pending);
    if (sent->is_void && (sent->is_deletion || sent->version.is_marker))
        TRY(receipt_undo_at_sender(&receipt, &result->deleted));
    change->retains = sent->is_from_site && change_has_feature(change, FEATURE_SITE_HISTORY);
    if (!result->deleted)
        TRY(sent->is_deletion ? receive_deletion(&receipt)
                              : receipt_merge_version(&receipt, command, &result->deleted));
    return links_store(&links);
}

DEFINE_APPLY(REPLICATION_RECEIVE, apply_receive(change, &command->receive, result))
DEFINE_APPLY(REPLICATION_UPDATE, apply_receive(change, &command->receive, result))
