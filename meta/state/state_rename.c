/* See state_rename.h. */
#include "state_rename.h"

#include "state_events.h"
#include "state_range_work.h"
#include "state_replication.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"

/* The current version of the source, if it is the one that the gateway has checked. ERR_STALE. */
static enum err read_source(struct change *change, const struct rename_request *request,
                            struct version *out_source)
{
    TRY(version_read(change, request->bucket_id, request->source_key, out_source));
    const struct version_row *row = &out_source->row;
    struct hash128 access = rename_access_hash(row->tags, row->acl, row->attributes);
    if (!out_source->exists || !hash128_equal(&access, &request->source_access) ||
        (request->source_stamp != 0 && request->source_stamp != row->stamp))
        return FAIL(ERR_STALE, "the source of the rename has changed");
    return OK;
}

/* The checks of the destination, whose current version this returns. */
static enum err admit(struct change *change, const struct rename_request *request,
                      struct version *out_old)
{
    if (slice_equal(request->source_key, request->key) ||
        request->conditions.kind == CONDITION_IMPORT)
        return FAIL(ERR_INVALID, "invalid rename");
    TRY(bucket_check_open(change, request->bucket_id));
    TRY(version_read(change, request->bucket_id, request->key, out_old));
    return version_judge(out_old, &request->conditions);
}

/* Make `row` the current version of the destination. It has its stamp, its references and the time
 * of the source. */
static enum err arrive(struct change *change, const struct rename_request *request,
                       const struct version *old, struct version_row *row, struct result *result)
{
    uint64_t source_ms = row->modified_ms;
    row->upload_id = 0;
    row->acl = slice_of(NULL, 0);
    TRY(version_replace(change, request->bucket_id, request->key, old, &request->conditions, row,
                        result));
    event_note_copied(change);
    /* In a history, clients order the versions by time, and retention counts from it. */
    if (result->written.versioning == VERSIONING_NEVER) {
        struct version_row dated = *row;
        dated.renamed_ms = row->modified_ms;
        dated.modified_ms = result->written.modified_ms = source_ms;
        struct row_key at = row_key_current(request->bucket_id, request->key);
        version_store(change, request->bucket_id, request->key, &at, row, &dated);
    }
    return token_store(change, &request->token, &result->written);
}

static enum err delete_source(struct change *change, uint64_t bucket_id, struct slice key)
{
    struct command_delete delete = {.bucket_id = bucket_id, .key = key};
    return apply_object_delete(change, &delete, &(struct result){0});
}

enum err rename_copy_version(struct change *change, const struct rename_request *request,
                             const struct version *old, const struct version_row *source,
                             struct result *result)
{
    struct version_row row = *source;
    version_number(change, &row);
    struct command_copy copy = {.source_bucket_id = request->bucket_id,
                                .source_key = request->source_key,
                                .bucket_id = request->bucket_id,
                                .key = request->key};
    TRY(copy_contents(change, &copy, source, &row));
    return arrive(change, request, old, &row, result);
}

enum err rename_version(struct change *change, const struct rename_request *request,
                        const struct version_row *source, struct result *result)
{
    AUTO_VALUE(version) old = {.exists = false};
    TRY(admit(change, request, &old));
    TRY(rename_copy_version(change, request, &old, source, result));
    TRY(replication_note_base(change, request->bucket_id, request->key, &result->written,
                              request->source_key, source));
    return delete_source(change, request->bucket_id, request->source_key);
}

/* See meta_rename. */
static enum err apply_rename(struct change *change, const struct rename_request *request,
                             struct result *result)
{
    enum err of_token = token_check(change, request, result);
    if (of_token != ERR_WOULD_BLOCK)
        TRY(of_token);
    if (!change_owns(change, request->bucket_id, request->source_key))
        return ERR_MOVED; /* I92 */
    TRY(of_token);
    AUTO_VALUE(version) source = {.exists = false};
    TRY(read_source(change, request, &source));
    return rename_version(change, request, &source.row, result);
}

/* --- between two ranges: the destination --- */

static enum err apply_begin(struct change *change, const struct rename_request *request,
                            struct result *result)
{
    AUTO_VALUE(version) old = {.exists = false};
    uint64_t intent = 0;
    struct intent_row row;
    TRY(token_check(change, request, result));
    TRY(admit(change, request, &old)); /* only to save the copy of the bytes */
    TRY(intent_open(change, request->bucket_id, request->key, &intent, &row));
    struct row_key key = row_key_1(TABLE_INTENT, intent);
    CHANGE_WRITE(change, &key, intent_row, &row);
    result_stamp(result, intent, change->wall_ms);
    return OK;
}

/* The blocks of the put may be staged under another intent. ERR_STALE_EPOCH. */
static enum err check_intent(struct change *change, uint64_t intent, const struct command_put *put)
{
    struct intent_row row;
    TRY(intent_read(change, intent, &row));
    if (row.bucket_id != put->bucket_id || !slice_equal_text(put->key, row.key) ||
        put->intent == intent)
        return FAIL(ERR_INVALID, "not the intent of this rename");
    return OK;
}

/* The intent's id becomes that of the manifest. If it ends without one, the parts are freed. */
static enum err apply_part(struct change *change, const struct command_put *put)
{
    uint32_t number = 0;
    TRY(part_check(change, put, &number));
    TRY(check_intent(change, put->upload_id, put));
    struct row_key key = row_key_part(put->upload_id, number);
    if (change_has(change, &key) == OK)
        return FAIL(ERR_INVALID, "repeated part number=%u", number);
    TRY(part_store(change, put, put->upload_id, &(struct part_row){0}));
    return apply_intent_renew(change, put->upload_id);
}

enum err copy_claim_contents(struct change *change, const struct command_put *put, uint64_t intent,
                             bool has_parts, struct bytes *blocks, struct version_row *row)
{
    if (has_parts) {
        TRY(check_intent(change, intent, put));
        TRY(manifest_of_all_parts(change, intent, row));
    } else {
        TRY(put_check(put));
        TRY(put_contents(change, put, row, blocks));
    }
    return intent != 0 ? apply_intent_drop(change, intent) : OK;
}

enum err rename_claim_copy(struct change *change, const struct command_across *command,
                           struct bytes *blocks, struct version_row *out_row)
{
    *out_row = put_row(change, &command->put);
    out_row->modified_ms = command->modified_ms;
    return copy_claim_contents(change, &command->put, command->intent, command->has_parts, blocks,
                               out_row);
}

static enum err apply_commit(struct change *change, const struct command_across *command,
                             struct result *result)
{
    const struct rename_request *request = &command->request;
    const struct command_put *put = &command->put;
    if (put->bucket_id != request->bucket_id || !slice_equal(put->key, request->key))
        return FAIL(ERR_INVALID, "the copy is not for the destination");
    TRY(token_check(change, request, result));
    TRY(check_intent(change, command->intent, put)); /* I201 */
    AUTO_VALUE(version) old = {.exists = false};
    TRY(admit(change, request, &old));

    struct version_row row;
    AUTO_VALUE(bytes) blocks = {.max = META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES};
    TRY(rename_claim_copy(change, command, &blocks, &row));
    struct row_key receipt = row_key_rename_receipt(put->bucket_id, put->key, command->intent);
    struct rename_receipt_row committed = {.source_key = request->source_key,
                                           .site_generation = change->applied.cuts.generation};
    TRY(generation_read(change, put->bucket_id, &committed.generation));
    CHANGE_WRITE(change, &receipt, rename_receipt_row, &committed);
    range_work_note(change, RANGE_WORK_RENAMES);
    TRY(arrive(change, request, &old, &row, result));
    if (result->written.versioning != VERSIONING_ENABLED && !command->source_has_id)
        usage_waive_quota(change, put->bucket_id);
    struct version_row source = {.stamp = request->source_stamp, .has_id = command->source_has_id};
    return replication_note_base(change, put->bucket_id, put->key, &result->written,
                                 request->source_key, &source);
}

static enum err apply_forget(struct change *change, const struct command_across *command)
{
    const struct rename_request *request = &command->request;
    struct row_key key = row_key_rename_receipt(request->bucket_id, request->key, command->intent);
    change_delete(change, &key);
    return OK;
}

/* --- between two ranges: the source --- */

static void set_lock(struct change *change, const struct rename_request *request,
                     const struct version_row *source, bool is_locked)
{
    struct row_key at = row_key_current(request->bucket_id, request->source_key);
    struct version_row row = *source;
    row.has_rename_lock = is_locked;
    version_store(change, request->bucket_id, request->source_key, &at, source, &row);
}

/* The deletion cannot be refused later, so this checks what could refuse it. The result's stamp is
 * the range's generation, if it has one, which the commit has to carry (I252). */
static enum err apply_lock(struct change *change, const struct command *command,
                           struct result *result)
{
    const struct rename_request *request = &command->across.request;
    AUTO_VALUE(version) source = {.exists = false};
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(read_source(change, request, &source));
    TRY(bucket_check_writable(change, request->bucket_id));
    TRY(bucket_versioning(change, request->bucket_id, &versioning));
    TRY(events_check_room(
        change, versioning == VERSIONING_NEVER ? EVENT_REMOVED_DELETE : EVENT_REMOVED_MARKER,
        request->bucket_id, request->source_key, result));
    atomic_store(&change->open_buckets->any_rename_lock, true);
    set_lock(change, request, &source.row, true);
    struct row_key key = row_key_rename_lock(request->bucket_id, request->source_key);
    struct rename_lock_row lock = {.stamp = source.row.stamp,
                                   .key = request->key,
                                   .intent = command->across.intent,
                                   .locked_ms = change->wall_ms,
                                   .origin = command->origin,
                                   .site_generation = change->applied.cuts.generation};
    CHANGE_WRITE(change, &key, rename_lock_row, &lock);
    uint64_t generation = 0;
    TRY(generation_read(change, request->bucket_id, &generation));
    if (generation != 0)
        result_stamp(result, generation, change->wall_ms);
    return OK;
}

/* OK also if somebody else has ended the lock. */
static enum err apply_end(struct change *change, const struct command_across *command)
{
    const struct rename_request *request = &command->request;
    struct row_key key = row_key_rename_lock(request->bucket_id, request->source_key);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct rename_lock_row lock;
    enum err err = CHANGE_READ(change, &key, rename_lock_row, &value, &lock);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (lock.intent != command->intent || !slice_equal(lock.key, request->key))
        return OK;
    change_delete(change, &key);
    AUTO_VALUE(version) source = {.exists = false};
    TRY(version_read(change, request->bucket_id, request->source_key, &source));
    if (!source.row.has_rename_lock) /* a recovery has kept a half-cleaned range */
        return OK;
    set_lock(change, request, &source.row, false);
    if (!command->is_committed)
        return OK;
    TRY(change_continue_rename(change, request->bucket_id,
                               (struct rename_commit_point){
                                   command->generation, command->site_generation, lock.locked_ms}));
    return delete_source(change, request->bucket_id, request->source_key);
}

enum err rename_block(const struct change *change, enum result_kind kind,
                      struct key_position locked, struct result *result)
{
    assert(!change->keep);
    result->kind = kind;
    key_bound_set(&result->locked, locked);
    return FAIL(ERR_BUSY, "a rename has locked the key");
}

enum err rename_check_lock(struct change *change, const struct command *command, enum err verdict,
                           struct result *result)
{
    /* Packing, rewrapping and the status of replication change nothing that a rename depends on,
     * and keep the lock. A prefix is checked only up to a locked version, so the end of that lock
     * cannot disturb it. A return to a recovery point begins after all renames have ended. */
    if (command->type == COMMAND_PACK_COMMIT || command->type == COMMAND_REWRAP ||
        command->type == COMMAND_REPLICATION_REPORT || command->type == COMMAND_REPLICATION_STEP ||
        command->type == COMMAND_RENAME_END || command->type == COMMAND_PREFIX_MOVE ||
        command->type == COMMAND_PREFIX_ACROSS || command->type == COMMAND_UNDO)
        return verdict;
    if (change->prefix_lock.key.bytes > 0)
        return rename_block(change, RESULT_PREFIX_LOCKED, change->prefix_lock, result);
    if (change->rename_lock.key.bytes > 0)
        return rename_block(change, RESULT_RENAMING, change->rename_lock, result);
    return verdict;
}

DEFINE_APPLY(RENAME, apply_rename(change, &command->rename, result))
DEFINE_APPLY(RENAME_BEGIN, apply_begin(change, &command->rename, result))
DEFINE_APPLY(RENAME_PART, apply_part(change, &command->put))
DEFINE_APPLY(RENAME_LOCK, apply_lock(change, command, result))
DEFINE_APPLY(RENAME_COMMIT, apply_commit(change, &command->across, result))
DEFINE_APPLY(RENAME_END, apply_end(change, &command->across))
DEFINE_APPLY(RENAME_FORGET, apply_forget(change, &command->across))
