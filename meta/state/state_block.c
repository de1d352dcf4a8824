/* Blocks: which are referred to, by whom, and which are given up.
 *
 *     unwritten --(stage, put)--> live --(last reference dropped)--> free --(punched)--> gone
 *         \--(lease closed, nothing refers to it)--> never
 *
 * A block is live while it has a referrer row; the entry that drops the last one puts it on the
 * free list (I22). A block that nothing refers to can become live under an open lease only, so
 * once the object role refuses the lease it never will (I23). */
#include "apply.h"
#include "base/compare.h"
#include "base/hash.h"
#include "meta/chunks.h"
#include "sharing.h"
#include "state_backup.h"
#include "state_pack.h"
#include "state_recovery.h"
#include "state_split.h"
#include "state_volume.h"
#include "state_witness.h"
#include <assert.h>
#include <inttypes.h>

enum { INTENTS_DROPPED_PER_TICK = 8 };

/* --- closed leases --- */

/* Closed ranges of a volume, neighbours merged: key (volume, from), value to. */
static enum err closed_range(struct change *change, uint64_t volume, uint64_t sequence,
                             uint64_t *out_from, uint64_t *out_to)
{
    struct row_key prefix = row_key_1(TABLE_CLOSED, volume);
    struct row_key key = row_key_2(TABLE_CLOSED, volume, sequence);
    struct row_key found;
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    TRY(change_get_before(change, &prefix, &key, &found, &value));
    uint64_t numbers[2];
    TRY(change_check(change,
                     row_key_read_numbers(row_key_slice(&found), TABLE_CLOSED, 2, numbers)));
    TRY(change_check(change, number_row_decode(bytes_slice(&value), out_to)));
    *out_from = numbers[1];
    return OK;
}

enum err apply_lease_refuse(struct change *change, const struct command_lease *command)
{
    uint64_t from = command->from;
    uint64_t to = command->to;
    if (from >= to || to - from > LEASE_SEQUENCES)
        return FAIL(ERR_INVALID, "invalid lease range %" PRIu64 "..%" PRIu64, from, to);
    uint64_t left_from = 0;
    uint64_t left_to = 0;
    enum err err = closed_range(change, command->volume, from, &left_from, &left_to);
    if (err == OK && left_to >= to)
        return OK;
    if (err == OK && left_to >= from)
        from = left_from;
    else if (err != OK && err != ERR_NOT_FOUND)
        return err;
    struct row_key right = row_key_2(TABLE_CLOSED, command->volume, to);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    err = CHANGE_READ(change, &right, number_row, &value, &to);
    if (err == OK)
        change_delete(change, &right);
    else if (err != ERR_NOT_FOUND)
        return err;
    struct row_key key = row_key_2(TABLE_CLOSED, command->volume, from);
    CHANGE_WRITE(change, &key, number_row, to);
    memset(change->unwritten, 0, UNWRITTEN_RUNS_MAX * sizeof *change->unwritten);
    return OK;
}

/* --- unwritten blocks --- */

static struct block_id run_first(struct block_id id)
{
    id.sequence -= id.sequence % UNWRITTEN_RUN_BLOCKS;
    return id;
}

static uint64_t run_bit(struct block_id id)
{
    return UINT64_C(1) << id.sequence % UNWRITTEN_RUN_BLOCKS;
}

/* Another run may be there. */
static struct unwritten_run *run_place(const struct change *change, struct block_id id)
{
    struct block_id first = run_first(id);
    return &change->unwritten[hash64_of(slice_of(&first, sizeof first)) % UNWRITTEN_RUNS_MAX];
}

static bool is_run_unwritten(struct change *change, struct block_id first)
{
    uint64_t last = first.sequence + UNWRITTEN_RUN_BLOCKS - 1;
    uint64_t closed_from = 0;
    uint64_t closed_to = 0;
    enum err err = closed_range(change, first.volume, last, &closed_from, &closed_to);
    if (err != ERR_NOT_FOUND && (err != OK || closed_to > first.sequence))
        return false;
    struct row_key from = row_key_2(TABLE_REFERRER, first.volume, first.sequence);
    struct row_key to = row_key_2(TABLE_REFERRER, first.volume, last);
    row_key_next_prefix(&to);
    struct kv *kv = NULL;
    if (change_store(change, &kv) != OK)
        return false;
    AUTO(kv_iterator) iterator =
        kv_iterator_new(change->lane, kv, NULL, row_key_slice(&from), row_key_slice(&to));
    kv_iterator_seek(iterator, row_key_slice(&from));
    return !kv_iterator_valid(iterator) && change_check(change, kv_iterator_error(iterator)) == OK;
}

/* False: not known. */
static bool is_known_unwritten(struct change *change, struct block_id id)
{
    struct unwritten_run *run = run_place(change, id);
    struct block_id first = run_first(id);
    if (!block_id_equal(run->first, first)) {
        if (change_has_table(change, TABLE_REFERRER)) /* the store does not have these yet */
            return false;
        *run = (struct unwritten_run){.first = first,
                                      .bits = is_run_unwritten(change, first) ? UINT64_MAX : 0};
    }
    return (run->bits & run_bit(id)) != 0;
}

/* The block may become live: its lease covers it and is not closed, and it was not written
 * before (I18). */
static enum err use_check(struct change *change, const struct block_use *use)
{
    struct block_id id = use->ref.id;
    bool covered = use->lease_from <= id.sequence && id.sequence < use->lease_to &&
                   use->lease_to - use->lease_from <= LEASE_SEQUENCES;
    if (!covered || id.volume == 0)
        return FAIL(ERR_STALE_EPOCH, "block is outside its lease");
    if (is_known_unwritten(change, id))
        return OK;
    uint64_t from = 0;
    uint64_t to = 0;
    enum err err = closed_range(change, id.volume, id.sequence, &from, &to);
    if (err == OK && id.sequence < to)
        return FAIL(ERR_STALE_EPOCH, "lease is closed volume=%" PRIu64 " sequence=%" PRIu64,
                    id.volume, id.sequence);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    struct row_key referrers = row_key_2(TABLE_REFERRER, id.volume, id.sequence);
    if (!change_empty(change, &referrers)) {
        TRY(change->broken);
        return FAIL(ERR_STALE_EPOCH, "block is in use");
    }
    return OK;
}

/* --- references --- */

/* What compression saves in a live block, as its referrer rows record it (I632). */
static uint64_t saved_bytes_of(struct change *change, const struct block_ref *ref)
{
    if (!ref->framed)
        return 0;
    struct row_key prefix = row_key_2(TABLE_REFERRER, ref->id.volume, ref->id.sequence);
    struct referrer_row row;
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    bool found = change_scan_next(&scan) &&
                 change_check(change, referrer_row_decode(scan.value, &row)) == OK;
    change_scan_deinit(&scan);
    return found ? row.saved_bytes : 0;
}

static void reference_add(struct change *change, const struct block_ref *ref, uint64_t saved_bytes,
                          uint64_t bucket_id, struct slice key, struct referrer owner)
{
    struct row_key row_key = row_key_referrer(ref->id, owner);
    struct referrer_row row = {.bytes = ref->bytes,
                               .missing = ref->missing,
                               .hash = ref->hash,
                               .bucket_id = bucket_id,
                               .key = key,
                               .stamp = owner.stamp,
                               .saved_bytes = saved_bytes};
    CHANGE_WRITE(change, &row_key, referrer_row, &row);
    run_place(change, ref->id)->bits &= ~run_bit(ref->id);
}

/* A block that becomes live with shards missing is first in the queue of repair. */
static void repair_add(struct change *change, const struct block_ref *ref)
{
    if (ref->missing == 0)
        return;
    struct row_key key = row_key_2(TABLE_REPAIR, ref->id.volume, ref->id.sequence);
    CHANGE_WRITE(change, &key, number_row, ref->missing);
}

static enum err free_list_add(struct change *change, struct free_row row)
{
    struct row_key key = row_key_1(TABLE_FREE, ++change->applied.free_position);
    CHANGE_WRITE(change, &key, free_row, row);
    return OK;
}

static enum err block_free(struct change *change, struct block_id id)
{
    assert(change->drop_mode == DROP_OWN); /* I91, I92 */
    bool held = false; /* then the search for orphans finds it once the hold is lifted */
    TRY(recovery_holds_block(change, id, &held));
    if (held)
        return witness_note_release(change, id);
    return free_list_add(change, (struct free_row){.block = id});
}

/* The group has dropped its last referrer. A block that another group may refer to is listed as
 * shared, so that the collector asks the other groups first (I92). */
static enum err block_release(struct change *change, const struct block_ref *ref,
                              uint64_t saved_bytes, struct referrer owner)
{
    struct row_key mark = sharing_block_key(ref->id);
    uint64_t marks = 0;
    TRY(sharing_read(change, &mark, &marks));
    bool backed_up = false;
    bool was_own = change->drop_mode != DROP_FOREIGN || (marks & MARK_RELEASED) != 0;
    if (was_own)
        TRY(backup_hold_block(change, ref, saved_bytes, owner, &backed_up));
    if (backed_up)
        return sharing_note_drop(change, &mark);
    if (marks != 0)
        change_delete(change, &mark);
    volume_size_remove(change, ref, saved_bytes);
    if (ref->missing != 0) {
        struct row_key repair = row_key_2(TABLE_REPAIR, ref->id.volume, ref->id.sequence);
        change_delete(change, &repair);
    }
    bool is_exclusive = change->drop_mode == DROP_OWN && (marks & MARK_SHARED) == 0;
    if (is_exclusive)
        return block_free(change, ref->id);
    if (was_own && change_has_feature(change, FEATURE_INCREMENTAL_GC))
        return free_list_add(change, (struct free_row){.block = ref->id, .is_shared = true});
    return change->broken;
}

static enum err reference_drop(struct change *change, const struct block_ref *ref,
                               struct referrer owner)
{
    uint64_t saved_bytes = saved_bytes_of(change, ref);
    struct row_key own = row_key_referrer(ref->id, owner);
    change_delete(change, &own);
    struct row_key all = row_key_2(TABLE_REFERRER, ref->id.volume, ref->id.sequence);
    bool last = change_empty(change, &all);
    TRY(change->broken);
    if (last)
        return block_release(change, ref, saved_bytes, owner);
    struct row_key mark = sharing_block_key(ref->id);
    return sharing_note_drop(change, &mark);
}

enum err blocks_share(struct change *change, struct slice blocks, uint64_t bucket_id,
                      struct slice key, struct referrer owner)
{
    for (uint32_t i = 0; i < row_block_count(blocks); i++) {
        struct block_ref ref = row_block(blocks, i);
        reference_add(change, &ref, saved_bytes_of(change, &ref), bucket_id, key, owner);
    }
    return change->broken;
}

enum err blocks_unlink(struct change *change, struct slice blocks, struct referrer owner)
{
    for (uint32_t i = 0; i < row_block_count(blocks); i++) {
        struct block_ref ref = row_block(blocks, i);
        TRY(reference_drop(change, &ref, owner));
    }
    return OK;
}

void blocks_encode(struct bytes *out, const struct command_put *command)
{
    for (uint32_t i = 0; i < command->use_count; i++) {
        uint8_t *at = bytes_extend(out, BLOCK_REF_BYTES);
        if (at != NULL)
            block_ref_store(at, &command->uses[i].ref);
    }
}

enum err put_check(const struct command_put *command)
{
    uint64_t bytes = command->inline_bytes.bytes;
    if (bytes > 0 && command->use_count > 0)
        return FAIL(ERR_INVALID, "put has both inline data and blocks");
    for (uint32_t i = 0; i < command->use_count; i++) {
        const struct block_ref *ref = &command->uses[i].ref;
        if (ref->bytes == 0 || ref->bytes > META_BLOCK_BYTES_MAX)
            return FAIL(ERR_INVALID, "invalid block bytes=%u", ref->bytes);
        if (command->encrypted && i + 1 < command->use_count && ref->bytes % CHUNK_BYTES != 0)
            return FAIL(ERR_INVALID, "block ends inside a chunk bytes=%u", ref->bytes);
        uint32_t covered =
            block_plain_bytes(ref, false, command->bytes - MIN(bytes, command->bytes));
        if (ref->framed && (command->encrypted || ref->bytes >= covered)) /* I620 */
            return FAIL(ERR_INVALID, "invalid framed block bytes=%u plain=%u", ref->bytes, covered);
        bytes += covered;
        for (uint32_t j = 0; j < i; j++)
            if (block_id_equal(ref->id, command->uses[j].ref.id))
                return FAIL(ERR_INVALID, "block named twice");
    }
    uint64_t expected = command->encrypted ? chunks_stored_bytes(command->bytes) : command->bytes;
    if (bytes != expected || command->bytes > bytes)
        return FAIL(ERR_INVALID, "put size mismatch bytes=%" PRIu64 " has=%" PRIu64, command->bytes,
                    bytes);
    return OK;
}

/* --- intents: blocks of objects still being written --- */

bool intent_is_owned(const struct change *change, const struct intent_row *row)
{
    return change_owns(change, row->bucket_id, slice_of_text(row->key));
}

enum err intent_read(struct change *change, uint64_t intent, struct intent_row *out_row)
{
    struct row_key key = row_key_1(TABLE_INTENT, intent);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    enum err err = CHANGE_READ(change, &key, intent_row, &value, out_row);
    if (err == ERR_NOT_FOUND || (err == OK && !intent_is_owned(change, out_row)))
        return FAIL(ERR_STALE_EPOCH, "intent=%" PRIu64 " no longer exists", intent);
    return err;
}

enum err intent_open(struct change *change, uint64_t bucket_id, struct slice key,
                     uint64_t *out_intent, struct intent_row *out_row)
{
    if (change->applied.intent_count == INTENTS_MAX)
        return FAIL(ERR_BUSY, "too many intents open=%u", INTENTS_MAX);
    change->applied.intent_count++;
    *out_intent = change_stamp(change);
    *out_row = (struct intent_row){.bucket_id = bucket_id, .renewed_ms = change->applied.clock_ms};
    if (key.bytes > 0)
        memcpy(out_row->key, key.data, key.bytes);
    return OK;
}

static enum err apply_block_stage(struct change *change, const struct command_stage *command,
                                  struct result *result)
{
    uint64_t intent = command->intent;
    struct intent_row row;
    TRY(intent == 0 ? intent_open(change, command->bucket_id, command->key, &intent, &row)
                    : intent_read(change, intent, &row));
    if (row.block_count == META_OBJECT_BLOCKS_MAX)
        return FAIL(ERR_LIMIT, "intent is full blocks=%u", row.block_count);
    TRY(use_check(change, &command->use));
    row.block_count++;
    row.renewed_ms = change->applied.clock_ms;
    struct row_key key = row_key_1(TABLE_INTENT, intent);
    CHANGE_WRITE(change, &key, intent_row, &row);
    const struct block_ref *ref = &command->use.ref;
    struct row_key block = row_key_3(TABLE_INTENT_BLOCK, intent, ref->id.volume, ref->id.sequence);
    CHANGE_WRITE(change, &block, block_row, ref);
    reference_add(change, ref, 0, command->bucket_id, slice_of(NULL, 0),
                  (struct referrer){.kind = REFERRER_INTENT, .id = intent});
    repair_add(change, ref);
    volume_size_add(change, ref, 0);
    result_stamp(result, intent, change->wall_ms);
    return OK;
}

static struct row_key open_file_key(const struct intent_row *row, uint64_t intent)
{
    return row_key_pack_queue(TABLE_OPEN_FILE, row->bucket_id, slice_of_text(row->key), intent);
}

static enum err apply_file_open(struct change *change, const struct command_intent *command,
                                struct result *result)
{
    uint64_t intent = 0;
    struct intent_row row;
    TRY(intent_open(change, command->bucket_id, command->key, &intent, &row));
    struct row_key key = row_key_1(TABLE_INTENT, intent);
    CHANGE_WRITE(change, &key, intent_row, &row);
    key = open_file_key(&row, intent);
    CHANGE_WRITE(change, &key, number_row, change->wall_ms);
    result_stamp(result, intent, change->wall_ms);
    return OK;
}

/* Delete the row of an intent, which may be foreign, and that of its open file if it is one. */
static enum err intent_delete(struct change *change, uint64_t intent)
{
    struct row_key key = row_key_1(TABLE_INTENT, intent);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct intent_row row;
    TRY(change_check(change, CHANGE_READ(change, &key, intent_row, &value, &row)));
    change_delete(change, &key);
    change->applied.intent_count--;
    key = open_file_key(&row, intent);
    if (change_has(change, &key) == OK)
        change_delete(change, &key);
    return change->broken;
}

/* Free the parts that a relocation stored under its intent, unless a version has taken them. */
static enum err intent_release_parts(struct change *change, uint64_t intent)
{
    struct row_key parts = row_key_1(TABLE_PART, intent);
    struct row_key referrers = row_key_1(TABLE_MANIFEST_REFERRER, intent);
    if (change_empty(change, &parts) || !change_empty(change, &referrers))
        return change->broken;
    return job_release_parts(change, intent);
}

enum err intent_end(struct change *change, uint64_t intent)
{
    struct row_key prefix = row_key_1(TABLE_INTENT_BLOCK, intent);
    struct referrer owner = {.kind = REFERRER_INTENT, .id = intent};
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        struct block_ref ref;
        if (change_check(change, block_row_decode(scan.value, &ref)) != OK)
            break;
        change_delete_at(change, scan.key);
        if (reference_drop(change, &ref, owner) != OK || pack_finish(change, &ref) != OK)
            break;
    }
    change_scan_deinit(&scan);
    TRY(change->broken);
    TRY(intent_delete(change, intent));
    return intent_release_parts(change, intent);
}

enum err apply_intent_drop(struct change *change, uint64_t intent)
{
    struct intent_row row;
    enum err err = intent_read(change, intent, &row);
    if (err == ERR_STALE_EPOCH)
        return OK;
    TRY(err);
    return intent_end(change, intent);
}

enum err apply_intent_renew(struct change *change, uint64_t intent)
{
    struct intent_row row;
    TRY(intent_read(change, intent, &row));
    row.renewed_ms = change->applied.clock_ms;
    struct row_key key = row_key_1(TABLE_INTENT, intent);
    CHANGE_WRITE(change, &key, intent_row, &row);
    return OK;
}

enum err intents_expire(struct change *change)
{
    struct row_key prefix = row_key_table(TABLE_INTENT);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    for (uint32_t dropped = 0; dropped < INTENTS_DROPPED_PER_TICK && change_scan_next(&scan);) {
        uint64_t intent = 0;
        struct intent_row row;
        if (change_check(change, row_key_read_numbers(scan.key, TABLE_INTENT, 1, &intent)) != OK ||
            change_check(change, intent_row_decode(scan.value, &row)) != OK)
            break;
        if (change->applied.clock_ms - row.renewed_ms < INTENT_IDLE_MS ||
            !intent_is_owned(change, &row))
            continue;
        if (intent_end(change, intent) != OK)
            break;
        dropped++;
    }
    change_scan_deinit(&scan);
    return change->broken;
}

static enum err block_claim_new(struct change *change, const struct block_use *use,
                                uint64_t saved_bytes)
{
    TRY(use_check(change, use));
    repair_add(change, &use->ref);
    volume_size_add(change, &use->ref, saved_bytes);
    return OK;
}

/* A block staged under `intent` passes to the owner; any other is new. */
static enum err block_claim(struct change *change, const struct block_use *use,
                            uint64_t saved_bytes, uint64_t intent)
{
    if (intent == 0)
        return block_claim_new(change, use, saved_bytes);
    struct block_id id = use->ref.id;
    struct row_key key = row_key_3(TABLE_INTENT_BLOCK, intent, id.volume, id.sequence);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct block_ref staged;
    enum err err = CHANGE_READ(change, &key, block_row, &value, &staged);
    if (err == ERR_NOT_FOUND)
        return block_claim_new(change, use, saved_bytes);
    TRY(err);
    if (!block_contents_equal(&staged, &use->ref))
        return FAIL(ERR_INVALID, "block differs from what was staged");
    change_delete(change, &key);
    struct row_key referrer =
        row_key_referrer(id, (struct referrer){.kind = REFERRER_INTENT, .id = intent});
    change_delete(change, &referrer);
    volume_size_add_saved(change, &use->ref, saved_bytes);
    return OK;
}

enum err block_adopt(struct change *change, uint64_t intent, struct block_id id,
                     const struct block_ref *original, uint64_t bucket_id, struct slice key,
                     struct referrer owner, struct block_ref *out_ref)
{
    struct intent_row row;
    TRY(intent_read(change, intent, &row));
    struct row_key staged = row_key_3(TABLE_INTENT_BLOCK, intent, id.volume, id.sequence);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    enum err err = CHANGE_READ(change, &staged, block_row, &value, out_ref);
    if (err == ERR_NOT_FOUND)
        return FAIL(ERR_INVALID, "block is not staged under intent=%" PRIu64, intent);
    TRY(err);
    if (!block_contents_equal(out_ref, original))
        return FAIL(ERR_INVALID, "relocated block differs from its original");
    uint64_t saved_bytes = saved_bytes_of(change, original);
    TRY(block_claim(change, &(struct block_use){.ref = *out_ref}, saved_bytes, intent));
    reference_add(change, out_ref, saved_bytes, bucket_id, key, owner);
    row.block_count--;
    struct row_key intent_key = row_key_1(TABLE_INTENT, intent);
    CHANGE_WRITE(change, &intent_key, intent_row, &row);
    return OK;
}

enum err blocks_claim(struct change *change, const struct command_put *command,
                      struct referrer owner)
{
    if (command->intent != 0) {
        struct intent_row row;
        TRY(intent_read(change, command->intent, &row));
        if (row.bucket_id != command->bucket_id)
            return FAIL(ERR_STALE_EPOCH, "intent belongs to another bucket");
    }
    uint64_t rest = command->bytes;
    for (uint32_t i = 0; i < command->use_count; i++) {
        const struct block_ref *ref = &command->uses[i].ref;
        uint32_t covered = block_plain_bytes(ref, false, rest);
        uint64_t saved_bytes = covered - MIN(ref->bytes, covered);
        rest -= MIN(covered, rest);
        TRY(block_claim(change, &command->uses[i], saved_bytes, command->intent));
        reference_add(change, ref, saved_bytes, command->bucket_id, command->key, owner);
    }
    return command->intent == 0 ? OK : intent_end(change, command->intent);
}

static enum err apply_blocks_repaired(struct change *change, const struct command_repaired *command)
{
    for (uint32_t i = 0; i < command->count; i++) {
        const struct block_ref *ref = &command->blocks[i];
        struct row_key key = row_key_2(TABLE_REPAIR, ref->id.volume, ref->id.sequence);
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        uint64_t missing = 0;
        enum err err = CHANGE_READ(change, &key, number_row, &value, &missing);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        missing &= ~(uint64_t)ref->missing;
        if (missing == 0)
            change_delete(change, &key);
        else
            CHANGE_WRITE(change, &key, number_row, missing);
    }
    return OK;
}

static enum err apply_free_done(struct change *change, const struct command_free_done *command)
{
    for (uint32_t i = 0; i < command->count; i++) {
        struct row_key key = row_key_1(TABLE_FREE, command->positions[i]);
        change_delete(change, &key);
    }
    return OK;
}

DEFINE_APPLY(BLOCK_STAGE, apply_block_stage(change, &command->stage, result))
DEFINE_APPLY(BLOCK_STAGE_KEYED, apply_block_stage(change, &command->stage, result))
DEFINE_APPLY(INTENT_DROP, apply_intent_drop(change, command->intent))
DEFINE_APPLY(INTENT_RENEW, apply_intent_renew(change, command->intent))
DEFINE_APPLY(INTENT_DROP_KEYED, apply_intent_drop(change, command->keyed_intent.intent))
DEFINE_APPLY(INTENT_RENEW_KEYED, apply_intent_renew(change, command->keyed_intent.intent))
DEFINE_APPLY(FILE_OPEN, apply_file_open(change, &command->keyed_intent, result))
DEFINE_APPLY(LEASE_REFUSE, apply_lease_refuse(change, &command->lease))
DEFINE_APPLY(FREE_DONE, apply_free_done(change, &command->free_done))
DEFINE_APPLY(BLOCKS_REPAIRED, apply_blocks_repaired(change, &command->repaired))
